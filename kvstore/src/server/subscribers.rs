//! Passes the applied commands on to the program that embeds the server, in the order of the log.

use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};

use raft_core::{LogIndex, Payload, Raft};

use crate::bytes::Bytes;
use crate::machine::StateMachine;

/// So many commands wait in the queue of a subscriber. Further ones wait in the log, until it is compacted.
const QUEUE: usize = 4_096;

/// What a subscriber gets, with the index of its entry.
#[derive(Debug)]
pub(crate) enum Applied {
    /// The whole state. It comes first, and stands for any entries that the log no longer has.
    State(LogIndex, Box<StateMachine>),
    Command(LogIndex, Bytes),
}

#[derive(Debug)]
pub(super) struct Subscriber {
    sender: SyncSender<Applied>,
    /// The last entry that it has got.
    last: Option<LogIndex>,
}

impl Subscriber {
    pub(super) fn new() -> (Self, Receiver<Applied>) {
        let (sender, receiver) = sync_channel(QUEUE);
        (Self { sender, last: None }, receiver)
    }

    /// The replica's thread calls this after each flush. Returns false once nobody listens.
    pub(super) fn feed<R>(&mut self, raft: &Raft<Bytes, R>, machine: &StateMachine) -> bool {
        !matches!(self.send_news(raft, machine), Err(TrySendError::Disconnected(())))
    }

    fn send_news<R>(&mut self, raft: &Raft<Bytes, R>, machine: &StateMachine) -> Result<(), TrySendError<()>> {
        let (log, applied) = (raft.log(), raft.last_applied());
        let send = |news| {
            self.sender.try_send(news).map_err(|error| match error {
                TrySendError::Full(_) => TrySendError::Full(()),
                TrySendError::Disconnected(_) => TrySendError::Disconnected(()),
            })
        };
        match self.last {
            Some(last) if last == applied => {}
            Some(last) if last >= log.base().index => {
                for (index, entry) in (last.0 + 1..).map(LogIndex).zip(log.slice(last.next()..=applied)) {
                    if let Payload::Command(command) = &entry.payload {
                        send(Applied::Command(index, command.clone()))?;
                    }
                    self.last = Some(index);
                }
            }
            _ => {
                send(Applied::State(applied, Box::new(machine.clone())))?;
                self.last = Some(applied);
            }
        }
        Ok(())
    }
}
