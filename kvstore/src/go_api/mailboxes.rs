//! The way of a command from the outbox to the inbox. Each gets one outcome, and both boxes have a bound in bytes.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, mpsc};

use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::{Delivered, LogEntry};
use crate::replica::{Outcome, Request};
use crate::server::Server;
use crate::{LONGEST_VALUE, Operation};

/// The outbox waits while the commands without an outcome have so many bytes.
const MAX_OPEN_BYTES: usize = 64 << 20;
/// The outbox may refuse a command if the unread outcomes have more bytes.
const MAX_UNREAD_BYTES: usize = 64 << 20;
/// The inbox is measured once it may have so many bytes. The distance to its limit keeps that rare.
const MEASURE_AT_BYTES: usize = 80 << 20;
/// About what the queues need for an open command, besides its text.
const BYTES_PER_COMMAND: usize = 512;

/// The user's side. It outlasts the runs of the server.
#[derive(Debug)]
pub(super) struct Mailboxes {
    pub(super) inbox: mpsc::Receiver<Delivered>,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    has_room: Condvar,
}

#[derive(Debug)]
struct State {
    deliver: mpsc::Sender<Delivered>,
    open_bytes: usize,
    /// An upper bound, since the channel does not tell when the user reads.
    unread_bytes: usize,
}

/// A command that has room, and must get an outcome.
#[derive(Debug)]
pub(super) struct Accepted {
    entry: LogEntry,
    bytes: usize,
    shared: Arc<Shared>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Mailboxes {
    pub(super) fn new() -> Self {
        let (deliver, inbox) = mpsc::channel();
        let state = Mutex::new(State { deliver, open_bytes: 0, unread_bytes: 0 });
        Self { inbox, shared: Arc::new(Shared { state, has_room: Condvar::new() }) }
    }

    /// Waits for the server to make room. A full inbox is an error instead, since only the caller can empty it.
    pub(super) fn accept(&self, entry: LogEntry, operation: &Operation) -> Result<Accepted, String> {
        let state = self.shared.has_room.wait_while(self.shared.lock(), |state| state.open_bytes >= MAX_OPEN_BYTES);
        let mut state = state.unwrap_or_else(PoisonError::into_inner);
        if state.unread_bytes >= MEASURE_AT_BYTES {
            let unread = self.measure_inbox(&state);
            if unread > MAX_UNREAD_BYTES {
                return Err(format!("the inbox has {} MiB of unread outcomes: read them first", unread >> 20));
            }
            state.unread_bytes = unread;
        }
        // The server has its own copy of a value. The answer to a view may be any value.
        let value = if matches!(operation, Operation::View { .. }) { LONGEST_VALUE } else { entry.data.len() };
        let bytes = BYTES_PER_COMMAND + entry.data.capacity() + value;
        state.open_bytes += bytes;
        Ok(Accepted { entry, bytes, shared: self.shared.clone() })
    }

    /// Takes all outcomes out, and puts them back. Nobody sees that: the lock keeps new ones out, and no other thread
    /// can read, since a receiver is not `Sync`.
    fn measure_inbox(&self, state: &State) -> usize {
        let unread: Vec<Delivered> = self.inbox.try_iter().collect();
        unread.into_iter().map(|outcome| state.deliver(outcome)).sum()
    }
}

impl State {
    /// Returns the bytes that `outcome` takes in the inbox.
    fn deliver(&self, outcome: Delivered) -> usize {
        let texts = match &outcome {
            Delivered::Replicated { entry, answer: text } | Delivered::Failed { entry, reason: text } => {
                entry.data.capacity() + text.capacity()
            }
            Delivered::Refused { entry, .. } => entry.data.capacity(),
        };
        // The inbox outlasts the server.
        let _ = self.deliver.send(outcome);
        size_of::<Delivered>() + texts
    }
}

impl Accepted {
    fn end(self, outcome: Option<Outcome>) {
        let Self { entry, bytes, shared } = self;
        let outcome = match outcome {
            Some(Outcome::Done { answer, .. }) => Delivered::Replicated { entry, answer: answer.to_string() },
            Some(Outcome::NotLeader { leader }) => Delivered::Refused { entry, leader: leader.map(|id| id.0) },
            Some(Outcome::Again(reason) | Outcome::Refused(reason)) => Delivered::Failed { entry, reason },
            _ => Delivered::Failed { entry, reason: "whether it took effect is not known".to_owned() },
        };
        let mut state = shared.lock();
        state.unread_bytes += state.deliver(outcome);
        if state.open_bytes >= MAX_OPEN_BYTES {
            shared.has_room.notify_one();
        }
        state.open_bytes -= bytes;
    }
}

/// Hands the `commands` to the server one after the other, without waiting for their outcomes. Returns once their
/// sender is dropped, and all have an outcome.
pub(super) async fn serve_outbox(server: Arc<Server>, mut commands: UnboundedReceiver<(Accepted, Operation)>) {
    let (server, (open, mut oldest_first)) = (&server, unbounded_channel());
    let hand_in = async move {
        while let Some((command, operation)) = commands.recv().await {
            let outcome = server.hand_in(Request::Command { stamp: None, trace: 0, operation }).await;
            // Its receiver lives as long as this function.
            let _ = open.send((command, outcome));
        }
    };
    let hand_out = async {
        while let Some((command, mut outcome)) = oldest_first.recv().await {
            command.end(tokio::select! {
                biased;
                outcome = &mut outcome => outcome.ok(),
                // A request that enters the server's queue just as that closes stays there.
                _ = server.ended() => outcome.try_recv().ok(),
            });
        }
    };
    tokio::join!(hand_in, hand_out);
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    fn accept(boxes: &Mailboxes, index: i64, data: &str) -> Result<Accepted, String> {
        let entry = LogEntry { index, data: data.to_owned() };
        let operation = super::super::operation(&entry)?;
        boxes.accept(entry, &operation)
    }

    fn one_mib() -> String {
        format!("update|{}", "v".repeat(1 << 20))
    }

    #[test]
    fn a_full_inbox_refuses_commands_until_it_is_read_and_keeps_its_order() {
        let (boxes, data) = (Mailboxes::new(), one_mib());
        let send = |index| accept(&boxes, index, &data).map(|command| command.end(None));
        let is_next =
            |index| matches!(boxes.inbox.try_recv(), Ok(Delivered::Failed { entry, .. }) if entry.index == index);
        assert_eq!((0..100).try_for_each(send), Err("the inbox has 80 MiB of unread outcomes: read them first".into()));
        assert!((0..20).all(is_next));
        assert!((80..150).all(|index| send(index).is_ok() && is_next(index - 60)));
    }

    #[test]
    fn a_full_outbox_waits_for_an_outcome() {
        for (data, room) in [(one_mib(), 32), ("view|".to_owned(), 16)] {
            let boxes = Mailboxes::new();
            let mut open: Vec<_> = (0..room).map(|index| accept(&boxes, index, &data).unwrap()).collect();
            assert!(boxes.shared.lock().open_bytes >= MAX_OPEN_BYTES);
            let server = thread::Builder::new().spawn(move || open.remove(0).end(None)).unwrap();
            assert!(accept(&boxes, room, &data).is_ok() && boxes.inbox.try_recv().is_ok());
            server.join().unwrap();
        }
    }
}
