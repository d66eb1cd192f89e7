//! Passes the applied commands on to the program that embeds the server, in the order of the log.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Weak};

use raft_core::{LogIndex, Payload, Raft};

use crate::Bytes;
use crate::StateMachine;

/// So many bytes of commands wait in the queue of a subscriber. Further ones wait in the log, until it is compacted.
const QUEUE_BYTES: usize = 16 << 20;
/// Each item counts at least so many bytes, so a queue has at most 4,096.
const LEAST_BYTES: usize = QUEUE_BYTES / 4_096;

/// What a subscriber gets, with the index of its entry.
#[derive(Debug)]
pub(crate) enum Applied {
    /// The whole state. It comes first, and stands for any entries that the log no longer has.
    State(LogIndex, Box<StateMachine>),
    Command(LogIndex, Bytes),
}

impl Applied {
    fn counted_bytes(&self) -> usize {
        match self {
            // A queue has at most one. The commands after it need room, or the next state would follow at once.
            Self::State(..) => LEAST_BYTES,
            Self::Command(_, command) => command.len().max(LEAST_BYTES),
        }
    }
}

/// The program's end of the queue. It waits for each item, and ends when the server has stopped.
#[derive(Debug)]
pub(crate) struct Subscription {
    receiver: Receiver<Applied>,
    queued_bytes: Arc<AtomicUsize>,
}

impl Iterator for Subscription {
    type Item = Applied;

    fn next(&mut self) -> Option<Applied> {
        let news = self.receiver.recv().ok()?;
        self.queued_bytes.fetch_sub(news.counted_bytes(), Relaxed);
        Some(news)
    }
}

/// The server's end of the queue.
#[derive(Debug)]
pub(super) struct Subscriber {
    sender: Sender<Applied>,
    queued_bytes: Weak<AtomicUsize>,
    /// The last entry that it has got.
    last: Option<LogIndex>,
}

impl Subscriber {
    pub(super) fn new() -> (Self, Subscription) {
        let ((sender, receiver), queued_bytes) = (channel(), Arc::default());
        let subscriber = Self { sender, queued_bytes: Arc::downgrade(&queued_bytes), last: None };
        (subscriber, Subscription { receiver, queued_bytes })
    }

    /// The replica's thread calls this after each flush. Returns false once nobody listens.
    pub(super) fn feed<R>(&mut self, raft: &Raft<Bytes, R>, machine: &StateMachine) -> bool {
        let Some(queued_bytes) = self.queued_bytes.upgrade() else { return false };
        let (log, applied) = (raft.log(), raft.last_applied());
        let send = |news: Applied| {
            queued_bytes.fetch_add(news.counted_bytes(), Relaxed);
            // The next call notices if the receiver is gone.
            let _ = self.sender.send(news);
        };
        match self.last {
            Some(last) if last == applied => {}
            Some(last) if last >= log.base().index => {
                let entries = (last.0 + 1..).map(LogIndex).zip(log.slice(last.next()..=applied));
                for (index, entry) in entries.take_while(|_| queued_bytes.load(Relaxed) < QUEUE_BYTES) {
                    if let Payload::Command(command) = &entry.payload {
                        send(Applied::Command(index, command.clone()));
                    }
                    self.last = Some(index);
                }
            }
            // A state keeps all its values alive, so it waits until the queue is empty.
            _ if queued_bytes.load(Relaxed) > 0 => {}
            _ => {
                send(Applied::State(applied, Box::new(machine.clone())));
                self.last = Some(applied);
            }
        }
        true
    }
}
