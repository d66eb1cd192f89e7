//! A driver that answers effects late: it reports writes and snapshots some time after they are durable, and loads many
//! parts of snapshots at once, in any order.
//!
//! It does so only in a few short periods after each start, so that a healed cluster still recovers within its bound.

use raft_core::{Config, NodeId, SnapshotId, Time};
use sim::engine::Fingerprint;

use super::features::Feature;

/// What the driver owes the core.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Answer {
    /// Which writes are durable by then.
    Writes,
    /// That the application's snapshot is durable.
    Snapshot,
    Load(Load),
}

/// A part of a snapshot that the core has asked for.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Load {
    pub(super) to: NodeId,
    pub(super) snapshot: SnapshotId,
    pub(super) offset: u64,
    pub(super) length: u64,
}

/// The periods in which one kind of answer is late.
#[derive(Clone, Debug)]
struct Periods {
    left: u8,
    /// One answer in so many begins a period.
    one_in: u64,
    length_ns: u64,
    ends: Time,
}

#[derive(Clone, Debug)]
struct Held {
    answer: Answer,
    /// `None` for a load of an ended transfer. It is due when the same snapshot goes to the same follower again.
    due: Option<Time>,
    /// The core certainly still waits for it.
    is_awaited: bool,
}

#[derive(Clone, Debug)]
pub(super) struct LateAnswers {
    writes: Periods,
    snapshots: Periods,
    loads: Periods,
    /// The oldest first.
    held: Vec<Held>,
    random: u64,
}

impl LateAnswers {
    pub(super) fn new(config: &Config, random: u64) -> Self {
        let [heartbeat_ns, longest_ns] =
            [config.heartbeat_interval, config.election_timeout.end].map(|time| time.as_nanos() as u64);
        let periods = |left, one_in, length_ns| Periods { left, one_in, length_ns, ends: Time(0) };
        Self {
            // A vote must be reported well within the timeout of any node. Faults of the disk test longer waits.
            writes: periods(4, 8, heartbeat_ns / 2),
            snapshots: periods(2, 2, 2 * longest_ns),
            loads: periods(2, 1, 2 * longest_ns),
            held: Vec::new(),
            random,
        }
    }

    fn periods_of(&mut self, answer: Answer) -> &mut Periods {
        match answer {
            Answer::Writes => &mut self.writes,
            Answer::Snapshot => &mut self.snapshots,
            Answer::Load(_) => &mut self.loads,
        }
    }

    /// A random share of `bound`. A tape moves events by nanoseconds, which must not change it much.
    fn below(&mut self, bound: u64) -> u64 {
        self.random = self.random.wrapping_add(1);
        ((u128::from(Fingerprint::of(Fingerprint::of(self.random))) * u128::from(bound)) >> 64) as u64
    }

    /// Returns true if `answer` is held back. Otherwise the caller gives it at once.
    pub(super) fn hold(&mut self, answer: Answer, now: Time) -> bool {
        match answer {
            Answer::Writes if self.held.iter().any(|held| held.answer == answer) => return true,
            Answer::Load(load) => self.release_old_loads(load, now),
            _ => {}
        }
        let Periods { mut left, one_in, length_ns, mut ends } = *self.periods_of(answer);
        if ends <= now {
            if left == 0 || self.below(one_in) > 0 {
                return false;
            }
            (left, ends) = (left - 1, Time(now.0.saturating_add(length_ns)));
            *self.periods_of(answer) = Periods { left, one_in, length_ns, ends };
        }
        // In every second period, all answers come at its end.
        let spread_ns = if left.is_multiple_of(2) { ends.0 - now.0 } else { 0 };
        let due = Some(Time(ends.0 - self.below(spread_ns)));
        self.held.push(Held { answer, due, is_awaited: true });
        true
    }

    /// Makes the loads of ended transfers due that the core could take for answers to the transfer of `load`.
    fn release_old_loads(&mut self, load: Load, now: Time) {
        for held in self.held.iter_mut().filter(|held| held.due.is_none()) {
            let is_like =
                matches!(held.answer, Answer::Load(old) if (old.to, old.snapshot) == (load.to, load.snapshot));
            held.due = is_like.then_some(now);
            Feature::LoadOfEarlierTerm.count_if(is_like);
        }
    }

    /// When the next answer is due, or `deadline` if that is earlier.
    #[inline(never)]
    pub(super) fn next_due_or(&self, deadline: Option<Time>) -> Option<Time> {
        self.held.iter().filter_map(|held| held.due).chain(deadline).min()
    }

    /// Removes an answer that is due. Writes are reported at any deadline: the checkers know only when the disk had
    /// them.
    pub(super) fn pop_due(&mut self, now: Time) -> Option<Answer> {
        let is_due = |held: &Held| held.due.is_some_and(|due| due <= now) || held.answer == Answer::Writes;
        let place = self.held.iter().position(is_due)?;
        let answer = self.held.remove(place).answer;
        let is_load = |answer| matches!(answer, Answer::Load(_));
        Feature::ReorderedLoad.count_if(is_load(answer) && self.held[..place].iter().any(|held| is_load(held.answer)));
        Some(answer)
    }

    /// The loads that the core waits for, of the transfer that `load` belongs to.
    fn awaited_like(&mut self, load: Load) -> impl Iterator<Item = (Load, &mut bool)> {
        self.held.iter_mut().filter_map(move |held| match held.answer {
            Answer::Load(open) if held.is_awaited && (open.to, open.snapshot) == (load.to, load.snapshot) => {
                Some((open, &mut held.is_awaited))
            }
            _ => None,
        })
    }

    /// Checks a load that the core asks for.
    ///
    /// # Errors
    /// If an open load has some of the same bytes. A slow reader would fall further and further behind.
    pub(super) fn check(&mut self, load: Load) -> Result<(), String> {
        let end = |load: Load| load.offset + load.length.max(1);
        match self.awaited_like(load).find(|(open, _)| open.offset < end(load) && load.offset < end(*open)) {
            Some((open, _)) => Err(format!(
                "it asks again for byte {} of a snapshot for {:?}, although its load of that byte is still open",
                open.offset.max(load.offset),
                load.to
            )),
            None => Ok(()),
        }
    }

    /// `load` is answered. The core takes that for the answer to any load of the same place, also of a later transfer.
    pub(super) fn answered(&mut self, load: Load) {
        self.awaited_like(load).for_each(|(open, is_awaited)| *is_awaited &= open.offset != load.offset);
    }

    /// The server has another role or other followers, so its transfers may begin anew.
    /// A server that `is_deposed` may drop its open loads, or answer them only when it sends the same snapshot again.
    pub(super) fn forget_transfers(&mut self, is_deposed: bool) {
        let is_open_load = |held: &Held| matches!(held.answer, Answer::Load(_)) && held.due.is_some();
        if is_deposed && self.held.iter().any(is_open_load) {
            match self.below(4) {
                0 => {
                    self.held.retain(|held| !is_open_load(held));
                    Feature::DroppedLoad.count_if(true);
                }
                1 => {}
                _ => self.held.iter_mut().filter(|held| is_open_load(held)).for_each(|held| held.due = None),
            }
        }
        self.held.iter_mut().for_each(|held| held.is_awaited = false);
    }
}

#[cfg(test)]
mod tests {
    use raft_core::LogPosition;

    use super::*;

    fn load(offset: u64, length: u64) -> Load {
        Load {
            to: NodeId(2),
            snapshot: SnapshotId { last: LogPosition::ORIGIN, size: 99, checksum: 0 },
            offset,
            length,
        }
    }

    #[test]
    fn bytes_must_not_be_asked_for_again_while_their_load_is_open() {
        let mut late = LateAnswers::new(&Config::joining(NodeId(1)), 0);
        assert!(late.hold(Answer::Load(load(10, 10)), Time(0)));
        assert_eq!((late.check(load(0, 10)), late.check(load(20, 10))), (Ok(()), Ok(())));
        assert_eq!(late.check(Load { to: NodeId(3), ..load(10, 10) }), Ok(()));
        assert!(late.check(load(19, 5)).unwrap_err().contains("byte 19"));
        late.forget_transfers(false);
        assert_eq!(late.check(load(10, 10)), Ok(()));
    }

    #[test]
    fn answers_are_late_only_in_a_few_periods() {
        let mut late = LateAnswers::new(&Config::joining(NodeId(1)), 0);
        let seconds = (0..100).map(|second| Time(second * 1_000_000_000));
        assert_eq!(seconds.filter(|now| late.hold(Answer::Load(load(0, 1)), *now)).count(), 2);
    }
}
