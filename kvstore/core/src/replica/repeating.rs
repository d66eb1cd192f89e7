//! The first write of a server that starts again: the last batch of its log, once more.
//!
//! The process before this one may have left that batch in the page cache only (see
//! [`Log::take_unproven`](crate::storage::Log)). Until it is durable, the core hears no peer and notices no deadline. So it
//! stays a follower that knows no leader: it cannot vote, acknowledge or campaign, and tells clients that it does not lead.

use raft_core::Time;
use rand_chacha::rand_core::Rng;

use super::{Input, Output, Replica};
use crate::storage::{Batch, Files};

/// How far the last batch of the process before this one is.
#[derive(Clone, Debug)]
pub(super) enum Repeat {
    /// It is to be written again, at once: the server started at `since`.
    Due { batch: Batch, since: Time },
    /// The disk is writing it.
    UnderWay,
    /// It is durable, or there was none.
    Done,
}

impl Repeat {
    pub(super) fn of(unproven: Option<Batch>, since: Time) -> Self {
        unproven.map_or(Self::Done, |batch| Self::Due { batch, since })
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// Whether the core must not be told of `input`. A message that is dropped here counts as lost on the network.
    pub(super) fn withholds(&mut self, input: &Input) -> bool {
        match (&self.repeat, input) {
            (Repeat::Done, _) => false,
            (Repeat::UnderWay, Input::Written) => {
                self.repeat = Repeat::Done;
                true
            }
            (_, Input::Receive { .. } | Input::DeadlineReached) => true,
            _ => false,
        }
    }

    /// Asks for the write where it is due. Returns whether the log has to wait for it.
    pub(super) fn repeat_last_batch(&mut self, outputs: &mut Vec<Output>) -> bool {
        match std::mem::replace(&mut self.repeat, Repeat::UnderWay) {
            Repeat::Due { batch, .. } => outputs.push(Output::Write(batch)),
            Repeat::UnderWay => {}
            Repeat::Done => self.repeat = Repeat::Done,
        }
        !matches!(self.repeat, Repeat::Done)
    }
}
