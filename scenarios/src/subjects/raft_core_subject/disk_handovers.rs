//! Checks the transfers that a leader begins by itself. Only a write that hangs is a reason for one. If that transfer fails,
//! the leader must step down.

use std::collections::VecDeque;

use raft_core::{Config, Effect, Input, Raft, RoleName, Sequence, Term, Time};
use sim::Choice;

use crate::kv::Command;

type Core = Raft<Command, Choice>;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct DiskHandovers {
    /// How long a leader waits for its disk.
    disk_timeout_ns: u64,
    /// The latest time so far. A clock may be set back.
    now_ns: u64,
    /// The writes that are not durable yet, and when each began.
    writes: VecDeque<(Sequence, u64)>,
    /// True during a timer of a leader that waits for its disk, and has no transfer under way.
    may_begin: bool,
    /// The term of the last handover, and the write that caused it.
    last: Option<(Term, Sequence)>,
}

#[cold]
fn is_transferring(raft: &Core) -> bool {
    raft.status().transfer_to.is_some()
}

impl DiskHandovers {
    pub(super) fn new(config: &Config, now: Time) -> Self {
        let disk_timeout_ns = config.election_timeout.end.as_nanos() as u64;
        Self { disk_timeout_ns, now_ns: now.0, writes: VecDeque::new(), may_begin: false, last: None }
    }

    /// Called before `raft` gets `input`.
    #[inline(always)]
    pub(super) fn before_step(&mut self, raft: &Core, input: &Input<Command>) {
        match input {
            Input::Persisted { sequence } => {
                while self.writes.pop_front_if(|(open, _)| *open <= *sequence).is_some() {}
            }
            Input::DeadlineReached if raft.role() == RoleName::Leader && !self.writes.is_empty() => {
                self.may_begin = !is_transferring(raft);
            }
            _ => {}
        }
    }

    /// Checks the step that `raft` has just made.
    ///
    /// # Errors
    /// If it has begun a transfer too early, or a second one for the same write.
    #[inline(always)]
    pub(super) fn after_step(&mut self, raft: &Core, now: Time, effects: &[Effect<Command>]) -> Result<(), String> {
        self.now_ns = self.now_ns.max(now.0);
        for effect in effects {
            if let Effect::Persist(write) = effect {
                self.writes.push_back((write.sequence, self.now_ns));
            }
        }
        if std::mem::take(&mut self.may_begin) && is_transferring(raft) {
            self.check_handover(raft.term())
        } else {
            Ok(())
        }
    }

    #[cold]
    fn check_handover(&mut self, term: Term) -> Result<(), String> {
        let Some(&(write, began_ns)) = self.writes.front() else { return Ok(()) };
        let waited_ns = self.now_ns - began_ns;
        if waited_ns < self.disk_timeout_ns {
            return Err(format!(
                "it hands over its leadership, although its oldest write began only {waited_ns} ns ago"
            ));
        }
        if self.last.replace((term, write)) == Some((term, write)) {
            return Err("its disk hangs and its handover has failed, but it does not step down".to_owned());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting_since(began_ns: u64) -> DiskHandovers {
        let writes = [(Sequence(1), began_ns)].into();
        DiskHandovers { disk_timeout_ns: 300, now_ns: 1_000, writes, may_begin: false, last: None }
    }

    #[test]
    fn only_a_write_that_hangs_allows_a_handover() {
        assert_eq!(waiting_since(700).check_handover(Term(1)), Ok(()));
        assert!(waiting_since(701).check_handover(Term(1)).unwrap_err().contains("only 299 ns ago"));
    }

    #[test]
    fn one_write_allows_one_handover_in_each_term() {
        let mut hanging = waiting_since(0);
        assert_eq!((hanging.check_handover(Term(1)), hanging.check_handover(Term(2))), (Ok(()), Ok(())));
        assert!(hanging.check_handover(Term(2)).unwrap_err().contains("does not step down"));
    }
}
