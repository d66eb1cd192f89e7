//! Lasting faults and the checker `calm`, with a single server that misbehaves only in the calm time.

use serde::{Deserialize, Serialize};
use sim::checkers::{About, CALM};
use sim::linearizability::{Access, Verb};
use sim::subject::{Observation, Role, TermAndVote};
use sim::{Choice, Input, LogEntry, NodeId, Outputs, RequestId, Response, Setup, Subject, run_plan};

use crate::harness::healed::{MS, plan};
use crate::harness::toy::NoDisk;

/// The clients before this one are that of the plan and the probe.
const FIRST_CALM_CLIENT: u16 = 2;

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Habit {
    Usual,
    GivesUp,
    RefusesReads,
    RefusesWrites,
    /// It answers after so many milliseconds. A round trip takes up to 12.
    Waits(u64),
    BeginsTerms,
}

#[derive(Clone, Debug)]
struct Hermit<const IS_STRICT: bool> {
    habit: Habit,
    term: u64,
    /// The term and the command of each entry.
    log: Vec<(u64, u64)>,
    waiting: Vec<(u64, RequestId, u64)>,
}

impl<const IS_STRICT: bool> Hermit<IS_STRICT> {
    fn serve(&mut self, id: RequestId, command: u64, out: &mut impl Outputs<Self>) {
        let is_write = !Self::is_confirmed_read(&command);
        self.log.extend(is_write.then_some((self.term, command)));
        out.respond(id, Response::Done { answer: (), index: is_write.then_some(self.log.len() as u64) });
    }
}

impl<const IS_STRICT: bool> Subject for Hermit<IS_STRICT> {
    type Settings = Habit;
    type Message = ();
    /// Odd numbers are reads.
    type Command = u64;
    type Answer = ();
    type Disk = NoDisk;

    const NAME: &'static str = "hermit";
    const CHECKERS: &'static [About] = if IS_STRICT { &[CALM] } else { &[] };

    fn start(setup: Setup<'_, Habit>, _: &NoDisk) -> Result<Self, String> {
        Ok(Self { habit: *setup.settings, term: 0, log: Vec::new(), waiting: Vec::new() })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        self.term = self.term.max(1);
        while let Some((_, id, command)) = self.waiting.pop_if(|(due_ns, ..)| *due_ns <= now_ns) {
            self.serve(id, command, out);
        }
        let Input::Request { id, command } = input else { return };
        let is_read = Self::is_confirmed_read(&command);
        match self.habit {
            _ if id.client < FIRST_CALM_CLIENT => self.serve(id, command, out),
            Habit::GivesUp => out.give_up(id),
            Habit::RefusesReads if is_read => out.respond(id, Response::NoEffect),
            Habit::RefusesWrites if !is_read => out.respond(id, Response::NoEffect),
            Habit::Waits(ms) => self.waiting.insert(0, (now_ns + ms * MS, id, command)),
            habit => {
                self.term += u64::from(habit == Habit::BeginsTerms && !is_read);
                self.serve(id, command, out);
            }
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        if self.term == 0 { Some(0) } else { self.waiting.last().map(|(due_ns, ..)| *due_ns) }
    }

    fn draw_command(_: &Habit, client: u16, number: u32, choice: &mut Choice) -> u64 {
        u64::from(client + 1) << 32 | u64::from(number) << 1 | choice.below(2)
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn access(command: &u64) -> Option<Access> {
        Self::is_confirmed_read(command).then_some(Access { key: 0, verb: Verb::Get })
    }

    fn is_confirmed_read(command: &u64) -> bool {
        command % 2 == 1
    }

    fn observe(&mut self) -> Option<Observation> {
        let (last_index, leads) = (self.log.len() as u64, self.term > 0);
        Some(Observation {
            term_and_vote: TermAndVote { term: self.term, voted_for: leads.then_some(NodeId(0)) },
            role: if leads { Role::Leader } else { Role::Follower },
            commit_index: last_index,
            applied_index: last_index,
            last_index,
            ..Observation::default()
        })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.log.get(index as usize - 1).map(|&(term, digest)| LogEntry { term, digest })
    }
}

/// The distinct signatures of the failures in 40 runs.
fn failures<const IS_STRICT: bool>(habit: Habit) -> Vec<String> {
    let failure = |seed| run_plan::<Hermit<IS_STRICT>>(&plan(1, habit, &[]), seed).expect("a plan").failure;
    let mut all: Vec<String> = (0..40).filter_map(failure).map(|failure| failure.signature).collect();
    all.dedup();
    all
}

#[test]
fn a_calm_leader_may_refuse_writes_and_take_a_few_round_trips() {
    for habit in [Habit::Usual, Habit::RefusesWrites, Habit::Waits(60)] {
        assert_eq!(failures::<true>(habit), [""; 0], "{habit:?}");
    }
}

#[test]
fn a_lost_request_a_slow_one_or_a_new_term_fails_only_if_the_checker_is_named() {
    for (habit, signature) in [
        (Habit::GivesUp, "calm/lost_in_calm"),
        (Habit::RefusesReads, "calm/lost_in_calm"),
        (Habit::Waits(500), "calm/late_in_calm"),
        (Habit::BeginsTerms, "calm/deposed_in_calm"),
    ] {
        assert_eq!(failures::<true>(habit), [signature], "{habit:?}");
        assert_eq!(failures::<false>(habit), [""; 0], "{habit:?}");
    }
}
