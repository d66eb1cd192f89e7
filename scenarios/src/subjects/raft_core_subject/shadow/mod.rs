//! Finds numbers that wrap. A run is too short to count to 2^16, so some servers get a shadow: a second core whose term,
//! log indexes, rounds, writes and clock start just below such a limit.
//!
//! Raft depends only on the order of these numbers, and on their differences. So the shadow gets every input of its server
//! with shifted numbers, and must have the same effects and the same deadline. Its effects are not carried out.

mod shift;

use raft_core::{Config, Effect, Input, InputError, LogIndex, Message, Raft, Restored, Term, Time};
use sim::Choice;

use self::shift::Shift;
use super::features::Feature;
use super::snapshot_faults::end_check;
use super::start_core;
use crate::kv::Command;

/// Where a number no longer fits into `i16`, `u16`, `i32`, `u32` and `f64`, and the most that the core accepts from a peer.
const LIMITS: [u64; 6] = [1 << 15, 1 << 16, 1 << 31, 1 << 32, 1 << 53, Term::LIMIT.0];

/// Where a time no longer fits: as milliseconds into `u16`, `i32` and `u32`, as microseconds into `u32`, as seconds into
/// `i32`, and as nanoseconds into `f64` and `i64`. Runs pass 2^32 ns by themselves.
const CLOCK_LIMITS_NS: [u64; 7] =
    [1_000_000 << 16, 1_000_000 << 31, 1_000_000 << 32, 1_000 << 32, 1_000_000_000 << 31, 1 << 53, 1 << 63];

/// Most limits are passed within so many steps.
const MAX_STEPS: u32 = 200;

/// A second core that follows a server with large numbers.
#[derive(Clone, Debug)]
pub(super) struct Shadow {
    raft: Raft<Command, Choice>,
    shift: Shift,
    clock_shift_ns: u64,
    /// The limits of the term, the last index, the leader's round and the clock, until they are reached.
    limits: [Option<u64>; 4],
    index_limit: LogIndex,
    /// The core has reached [`Term::LIMIT`] or [`LogIndex::LIMIT`], beyond which it refuses to go.
    is_exhausted: bool,
    steps: u32,
    effects: Vec<Effect<Command>>,
}

impl Shadow {
    /// The shadow of a server that starts with these arguments. `choice` draws the limits. The restored term must not be 0:
    /// a core treats its first start differently.
    ///
    /// # Errors
    /// If the core does not start with large numbers.
    pub(super) fn start(
        config: &Config,
        mut restored: Restored<Command>,
        now: Time,
        jitter: Choice,
        choice: &mut Choice,
    ) -> Result<Self, String> {
        let mut below_limit = |limits: &[u64], number: u64, most_distance: u64| {
            let limit = *choice.pick(limits);
            (limit, limit.saturating_sub(number.saturating_add(choice.within((1, most_distance)))))
        };
        let (term_limit, terms) = below_limit(&LIMITS, restored.term_and_vote.term.0, 3);
        let (index_limit, indexes) = below_limit(&LIMITS, restored.base.index.0 + restored.entries.len() as u64, 30);
        let (round_limit, rounds) = below_limit(&LIMITS, 0, 30);
        let timeout_ns = config.election_timeout.end.as_nanos() as u64;
        let (clock_limit, clock_shift_ns) = below_limit(&CLOCK_LIMITS_NS, now.0, timeout_ns.saturating_mul(5));
        let (_, writes) = below_limit(&LIMITS, 0, 30);
        // A log that was never compacted begins at index 1.
        let indexes = if restored.base.index.0 == 0 { 0 } else { indexes };
        let shift =
            Shift { terms: terms as i64, indexes: indexes as i64, rounds: rounds as i64, writes: writes as i64 };
        shift.restored(&mut restored);
        let mut raft = start_core(config, restored, Time(now.0 + clock_shift_ns), jitter)
            .map_err(|error| format!("it does not start with large numbers: {error}"))?;
        raft.skip_write_numbers(writes);
        let limits = [term_limit, index_limit, round_limit, clock_limit].map(Some);
        let index_limit = LogIndex(index_limit);
        Ok(Self {
            raft,
            shift,
            clock_shift_ns,
            limits,
            index_limit,
            is_exhausted: false,
            steps: 0,
            effects: Vec::new(),
        })
    }

    /// True once further steps are unlikely to show anything.
    pub(super) fn is_done(&self) -> bool {
        self.steps >= MAX_STEPS
    }

    /// True once the entry at the limit of indexes is applied, or if the shadow cannot get there.
    pub(super) fn has_applied_index_limit(&self) -> bool {
        self.is_exhausted || self.raft.term() >= Term::LIMIT || self.raft.last_applied() >= self.index_limit
    }

    /// Repeats the step that `server` has just made with `input`, and that had `effects`. Calls `count` for each limit that is
    /// reached.
    ///
    /// # Errors
    /// What the shadow does differently.
    pub(super) fn follow(
        &mut self,
        server: &Raft<Command, Choice>,
        now: Time,
        mut input: Input<Command>,
        effects: &[Effect<Command>],
        count: impl FnMut(Feature),
    ) -> Result<(), String> {
        if self.is_exhausted || self.raft.term() >= Term::LIMIT {
            return Ok(());
        }
        self.steps += 1;
        let now = Time(now.0.saturating_add(self.clock_shift_ns));
        self.shift.input(&mut input);
        self.count_limits(now, &input, count);
        self.effects.clear();
        let difference = match self.raft.step(now, input, &mut self.effects) {
            Ok(()) => self.other_effect(effects).or_else(|| self.other_deadline(server)),
            Err(error) => {
                self.is_exhausted = is_beyond_limit(error);
                (!self.is_exhausted).then(|| format!("it refuses the input: {error}"))
            }
        };
        // A campaign that skips terms stops at the limit.
        let skips_to = |effect: &Effect<Command>| match effect {
            Effect::Send { message: Message::PreVote(request), .. } => request.term,
            _ => server.term(),
        };
        self.is_exhausted |= effects.iter().any(|effect| skips_to(effect).0 + self.shift.terms as u64 > Term::LIMIT.0);
        let Some(difference) = difference.filter(|_| !self.is_exhausted) else { return Ok(()) };
        let (term, index, rounds) = (self.raft.term().0, self.raft.log().last_index().0, self.shift.rounds);
        Err(format!(
            "it acts differently with large numbers (term {term:#x}, last index {index:#x}, rounds from {rounds:#x}, \
             writes from {:#x}, clock {} ns): {difference}",
            self.shift.writes, now.0
        ))
    }

    /// Accepts or refuses a snapshot as its server has. A difference shows in the next steps.
    pub(super) fn end_check(&mut self, now: Time, is_sound: bool) {
        end_check(&mut self.raft, Time(now.0.saturating_add(self.clock_shift_ns)), is_sound, &mut self.effects);
    }

    fn count_limits(&mut self, now: Time, input: &Input<Command>, mut count: impl FnMut(Feature)) {
        let round = match input {
            Input::Receive { message: Message::AppendEntries(append), .. } => append.round.0,
            _ => 0,
        };
        let numbers = [
            (self.raft.term().0, Feature::LargeTerm),
            (self.raft.log().last_index().0, Feature::LargeIndex),
            (round, Feature::LargeRound),
            (now.0, Feature::LargeTime),
        ];
        for (limit, (number, feature)) in self.limits.iter_mut().zip(numbers) {
            if limit.take_if(|limit| number >= *limit).is_some() {
                count(feature);
            }
        }
    }

    /// The first effect that is not as `expected`, in the server's numbers.
    fn other_effect(&mut self, expected: &[Effect<Command>]) -> Option<String> {
        self.effects.iter_mut().for_each(|effect| self.shift.back().effect(effect));
        (0..expected.len().max(self.effects.len())).find_map(|place| {
            match (self.effects.get(place), expected.get(place)) {
                (Some(Effect::Fatal(_)), Some(Effect::Fatal(_))) => None,
                (found, expected) if found == expected => None,
                (found, expected) => {
                    let [found, expected] = [found, expected]
                        .map(|effect| effect.map_or("no effect".to_owned(), |effect| format!("{effect:?}")));
                    Some(format!("{found} instead of {expected}"))
                }
            }
        })
    }

    fn other_deadline(&self, server: &Raft<Command, Choice>) -> Option<String> {
        let found = self.raft.next_deadline().map_or(u64::MAX, |time| time.0);
        let expected = server.next_deadline().map_or(u64::MAX, |time| time.0.saturating_add(self.clock_shift_ns));
        (found != expected).then(|| format!("its deadline is {found} ns instead of {expected} ns"))
    }
}

/// True if the core is right to refuse a number as too large.
fn is_beyond_limit(error: InputError) -> bool {
    match error {
        InputError::TermOutOfRange(term) => term > Term::LIMIT,
        InputError::IndexOutOfRange(index) => index > LogIndex::LIMIT,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{NodeId, Sequence, TermAndVote};
    use sim::choices::Choices;

    use super::*;

    /// Lets a voter campaign four times, without a reply. `change` alters what the server does at each timeout. Returns
    /// what was counted.
    fn campaigns(
        seed: u64,
        change: impl Fn(&mut Raft<Command, Choice>, &mut Vec<Effect<Command>>),
    ) -> Result<Vec<Feature>, String> {
        let config = Config { pre_vote: false, ..Config::new(NodeId(1), vec![NodeId(1), NodeId(2)]) };
        let restored =
            || Restored { term_and_vote: TermAndVote { term: Term(7), voted_for: None }, ..Restored::default() };
        let choice = || Choices::new(seed).plan();
        let mut server = Raft::new(&config, restored(), Time(0), choice()).unwrap();
        let mut shadow = Shadow::start(&config, restored(), Time(0), choice(), &mut choice())?;
        let mut counted = Vec::new();
        for write in 1..=4 {
            let (now, mut effects) = (server.next_deadline().unwrap(), Vec::new());
            server.step(now, Input::DeadlineReached, &mut effects).unwrap();
            change(&mut server, &mut effects);
            shadow.follow(&server, now, Input::DeadlineReached, &effects, |feature| counted.push(feature))?;
            let written = Input::Persisted { sequence: Sequence(write) };
            effects.clear();
            server.step(now, written.clone(), &mut effects).unwrap();
            shadow.follow(&server, now, written, &effects, |feature| counted.push(feature))?;
        }
        assert!(counted.contains(&Feature::LargeTerm) || shadow.raft.term() == Term::LIMIT);
        Ok(counted)
    }

    #[test]
    fn a_few_campaigns_reach_the_limit_of_terms_and_not_that_of_indexes() {
        for seed in 0..50 {
            assert!(!campaigns(seed, |_, _| {}).unwrap().contains(&Feature::LargeIndex));
        }
    }

    #[test]
    fn an_effect_that_only_the_shadow_has_is_reported() {
        let error = campaigns(0, |_, effects| effects.truncate(1)).unwrap_err();
        assert!(error.ends_with("instead of no effect"), "{error}");
    }

    #[test]
    fn another_deadline_is_reported() {
        let error = campaigns(0, |server, _| {
            server.step(server.next_deadline().unwrap(), Input::DeadlineReached, &mut Vec::new()).unwrap();
        });
        assert!(error.unwrap_err().contains("its deadline is"));
    }
}
