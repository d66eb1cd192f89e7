//! Checks that every read ends in time. It may wait one longest election timeout for a leader, and one for the state
//! machine.

use raft_core::{Config, Effect, Input, ReadId, Time};

use crate::kv::Command;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct OpenReads {
    timeout_ns: u64,
    /// The oldest first.
    open: Vec<OpenRead>,
    /// The step that is under way is that of a deadline.
    is_deadline: bool,
}

#[derive(Clone, Copy, Debug)]
struct OpenRead {
    id: ReadId,
    /// When its current wait is over.
    until: Time,
    /// A server may notice the end of the first wait late, so the second counts from then.
    is_second_wait: bool,
}

impl OpenReads {
    pub(super) fn new(config: &Config) -> Self {
        Self { timeout_ns: config.election_timeout.end.as_nanos() as u64, open: Vec::new(), is_deadline: false }
    }

    /// Called before the core gets `input`. `now` is the latest time that it has been told.
    pub(super) fn before_step(&mut self, now: Time, input: &Input<Command>) {
        self.is_deadline = matches!(input, Input::DeadlineReached);
        if let Input::Read { id, .. } = *input {
            self.open.push(OpenRead { id, until: Time(now.0 + self.timeout_ns), is_second_wait: false });
        }
    }

    /// # Errors
    /// If a read is still open after both waits.
    #[inline(always)]
    pub(super) fn after_step(&mut self, now: Time, effects: &[Effect<Command>]) -> Result<(), String> {
        for effect in effects {
            if let Effect::ReadOutcome { id, .. } = effect
                && let Some(place) = self.open.iter().position(|read| read.id == *id)
            {
                self.open.remove(place);
            }
        }
        if !self.is_deadline {
            return Ok(());
        }
        for read in self.open.iter_mut().filter(|read| read.until <= now) {
            if std::mem::replace(&mut read.is_second_wait, true) {
                return Err("a read is still open after two election timeouts".to_owned());
            }
            read.until = Time(now.0 + self.timeout_ns);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{NodeId, ReadMode, ReadOutcome};

    use super::*;

    #[test]
    fn a_read_may_wait_for_two_timeouts_and_no_longer() {
        let mut reads = OpenReads::new(&Config::joining(NodeId(1)));
        reads.before_step(Time(0), &Input::Read { id: ReadId(7), mode: ReadMode::Lease });
        reads.before_step(Time(0), &Input::DeadlineReached);
        let at_ms = |ms: u64| Time(ms * 1_000_000);
        assert_eq!((reads.after_step(at_ms(300), &[]), reads.after_step(at_ms(599), &[])), (Ok(()), Ok(())));
        let ends = [Effect::ReadOutcome { id: ReadId(7), outcome: ReadOutcome::Lost }];
        assert_eq!(reads.clone().after_step(at_ms(600), &ends), Ok(()));
        assert!(reads.after_step(at_ms(600), &[]).is_err());
    }
}
