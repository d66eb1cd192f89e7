//! `members_serve`, `changes_end` and `leftovers`, with a single voter that leads for ever, and two learners.

use serde::{Deserialize, Serialize};
use sim::checkers::{About, CHANGES_END, MEMBERS_SERVE};
use sim::linearizability::{Access, Verb};
use sim::plan::{Operation, Outside, TimedOperation};
use sim::subject::{Membership, Observation, Role, TermAndVote};
use sim::{Choice, Input, LogEntry, NodeId, NodeSet, Options, Outputs, Response, Setup, Subject};

use crate::harness::healed::{MS, healed, plan};
use crate::harness::toy::NoDisk;

const LEADER: NodeId = NodeId(0);
const FIRST: Membership = Membership { voters: NodeSet(0b001), outgoing: NodeSet(0), learners: NodeSet(0b110) };

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Habit {
    Usual,
    /// A learner refuses so many reads in a row before it redirects one.
    RefusesReads(u32),
    NamesNoLeader,
    DoesNotApply,
    /// The leader accepts a change of members, but its entry changes nothing.
    KeepsMembers(Says),
    /// The leader ends the operation of its second change at once, and appends the entry with its next heartbeat.
    DefersSecondChange,
    /// The same, but that entry is only a first step, which removes all learners. No other follows.
    HalvesSecondChange,
    /// After each change, the leader removes all learners without being asked.
    DropsLearners,
    /// The leader has bytes in flight, except in one of so many election timeouts.
    IsBusy(u64),
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Says {
    Ended,
    GivenUp,
    Nothing,
}

type Log = Vec<(u64, Option<Membership>)>;

#[derive(Clone, Debug)]
struct Monarchy<const ASKS: bool> {
    node: NodeId,
    habit: Habit,
    log: Log,
    deferred: Option<Membership>,
    refused: u32,
    heartbeat_ns: u64,
}

impl<const ASKS: bool> Subject for Monarchy<ASKS> {
    type Settings = Habit;
    type Message = Log;
    /// Odd numbers are reads.
    type Command = u64;
    type Answer = ();
    type Disk = NoDisk;

    const NAME: &'static str = "monarchy";
    const CHECKERS: &'static [About] =
        if ASKS { &[MEMBERS_SERVE, CHANGES_END] } else { &[About { name: "members_serve", property: "its own" }] };
    const OPTIONS: Options = Options::new().empty_when_idle(if ASKS { &["bytes in flight"] } else { &[] });

    fn start(setup: Setup<'_, Habit>, _: &NoDisk) -> Result<Self, String> {
        Ok(Self {
            node: setup.node,
            habit: *setup.settings,
            log: Vec::new(),
            deferred: None,
            refused: 0,
            heartbeat_ns: 0,
        })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Receive { message, .. } if message.len() > self.log.len() => self.log = message,
            Input::Request { id, command } if self.node == LEADER => {
                let is_write = command.is_multiple_of(2);
                self.log.extend(is_write.then_some((command, None)));
                out.respond(id, Response::Done { answer: (), index: is_write.then_some(self.log.len() as u64) });
            }
            Input::Request { id, command } => {
                let refuses =
                    matches!(self.habit, Habit::RefusesReads(most) if command % 2 == 1 && self.refused < most);
                self.refused = if refuses { self.refused + 1 } else { 0 };
                let leader = (self.habit != Habit::NamesNoLeader).then_some(LEADER);
                out.respond(id, if refuses { Response::NoEffect } else { Response::NotLeader { leader } });
            }
            Input::Operate { operation: Operation::ChangeMembership { learners, .. } } => {
                let keeps = matches!(self.habit, Habit::KeepsMembers(_));
                let goal = Some(if keeps { FIRST } else { Membership { learners, ..FIRST } });
                let (is_second, alone) = (self.log.iter().any(|entry| entry.1.is_some()), Membership::of_all(1));
                match self.habit {
                    Habit::DefersSecondChange if is_second => self.deferred = goal,
                    Habit::HalvesSecondChange if is_second => self.deferred = Some(alone),
                    _ => self.log.push((LogEntry::NO_COMMAND, goal)),
                }
                if self.habit == Habit::DropsLearners {
                    self.deferred = Some(alone);
                }
                match self.habit {
                    Habit::KeepsMembers(Says::GivenUp) => out.give_up_operation(),
                    Habit::KeepsMembers(Says::Nothing) => {}
                    _ => out.end_operation(),
                }
            }
            Input::DeadlineReached => {
                self.log.extend(self.deferred.take().map(|goal| (LogEntry::NO_COMMAND, Some(goal))));
                self.heartbeat_ns = now_ns + 50 * MS;
                (1..3).for_each(|to| out.send(NodeId(to), self.log.clone()));
            }
            _ => {}
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        (self.node == LEADER).then_some(self.heartbeat_ns)
    }

    fn draw_command(_: &Habit, client: u16, number: u32, choice: &mut Choice) -> u64 {
        u64::from(client + 1) << 32 | u64::from(number) << 1 | choice.below(2)
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn access(command: &u64) -> Option<Access> {
        (command % 2 == 1).then_some(Access { key: 0, verb: Verb::Get })
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        let is_busy =
            matches!(self.habit, Habit::IsBusy(every) if !(self.heartbeat_ns / (200 * MS)).is_multiple_of(every));
        vec![("bytes in flight", 7 * u64::from(is_busy)), ("entries", self.log.len() as u64)]
    }

    fn observe(&mut self) -> Option<Observation> {
        let (last_index, leads) = (self.log.len() as u64, self.node == LEADER);
        Some(Observation {
            term_and_vote: TermAndVote { term: 1, voted_for: Some(LEADER) },
            role: if leads && self.heartbeat_ns > 0 { Role::Leader } else { Role::Follower },
            commit_index: last_index,
            applied_index: if leads || self.habit != Habit::DoesNotApply { last_index } else { 0 },
            last_index,
            membership: self.log.iter().rev().find_map(|(_, membership)| *membership).or(Some(FIRST)),
            ..Observation::default()
        })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.log.get(index as usize - 1).map(|(digest, _)| LogEntry { term: 1, digest: *digest })
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        self.log.get(index as usize - 1)?.1
    }
}

/// The checker and its words, or an empty text. An operator asks for changes to `goals`, and the learners end up `outside`.
fn verdict_of<const ASKS: bool>(habit: Habit, goals: &[Membership], outside: Outside, seed: u64) -> String {
    let mut plan = plan(3, habit, &[outside]);
    for (Membership { voters, learners, .. }, at_ms) in goals.iter().copied().zip([500, 1_000]) {
        let operation = Operation::ChangeMembership { voters, learners };
        plan.operations.push(TimedOperation { at_ns: at_ms * MS, operation });
    }
    let (world, _) = healed::<Monarchy<ASKS>>(plan, seed);
    world.failure().map_or(String::new(), |failure| format!("{}: {}", failure.checker, failure.detail))
}

/// Without the checkers, every habit passes.
fn verdict_after(habit: Habit, goals: &[Membership]) -> String {
    assert_eq!(verdict_of::<false>(habit, goals, Outside::Connected, 1), "");
    verdict_of::<true>(habit, goals, Outside::Connected, 1)
}

fn verdict(habit: Habit) -> String {
    verdict_after(habit, &[FIRST])
}

/// How many of 40 runs fail if the plan cuts off all nodes outside the healed set.
fn failures_without_bystanders(habit: Habit, goal: Membership) -> usize {
    (0..40).filter(|seed| !verdict_of::<true>(habit, &[goal], Outside::CutOff, *seed).is_empty()).count()
}

#[track_caller]
fn assert_begins(verdict: &str, words: &str) {
    assert!(verdict.starts_with(words), "{verdict:?}");
}

#[test]
fn a_learner_must_serve_or_redirect_one_of_five_attempts() {
    assert_eq!([verdict(Habit::Usual), verdict(Habit::RefusesReads(4))], ["", ""]);
    let words = "members_serve: the learner n3 has neither carried out nor redirected any of 5 reads";
    assert_begins(&verdict(Habit::RefusesReads(u32::MAX)), words);
    assert_begins(&verdict(Habit::NamesNoLeader), words);
}

#[test]
fn a_learner_must_apply_what_is_committed() {
    assert_begins(&verdict(Habit::DoesNotApply), "members_serve: n2 has applied only up to index 0");
}

#[test]
fn learners_are_judged_in_some_runs_although_the_plan_has_no_bystanders() {
    assert_eq!(failures_without_bystanders(Habit::Usual, FIRST), 0);
    assert!((20..40).contains(&failures_without_bystanders(Habit::NamesNoLeader, FIRST)));
}

#[test]
fn an_accepted_change_must_reach_its_goal_unless_it_is_given_up() {
    let after = |habit| verdict_after(habit, &[Membership { learners: NodeSet(0b010), ..FIRST }]);
    assert_eq!([after(Habit::Usual), after(Habit::KeepsMembers(Says::GivenUp))], ["", ""]);
    for says in [Says::Ended, Says::Nothing] {
        assert_begins(&after(Habit::KeepsMembers(says)), "changes_end: n1 has accepted the change to");
    }
}

#[test]
fn a_change_may_wait_as_a_whole_but_only_while_a_new_voter_is_broken() {
    let goal = Membership { voters: NodeSet(0b011), ..Membership::default() };
    assert!((10..30).contains(&failures_without_bystanders(Habit::KeepsMembers(Says::Ended), goal)));
    assert_begins(&verdict_after(Habit::KeepsMembers(Says::Ended), &[goal]), "changes_end: ");
}

#[test]
fn the_goal_of_a_later_change_counts_even_if_its_entry_comes_after_its_operation() {
    assert_eq!(
        verdict_after(Habit::DefersSecondChange, &[FIRST, Membership { learners: NodeSet(0b010), ..FIRST }]),
        ""
    );
}

#[test]
fn a_change_that_has_reached_its_goal_is_not_blamed_for_an_interrupted_later_one() {
    let goals = [0b010, 0b100].map(|learners| Membership { learners: NodeSet(learners), ..FIRST });
    assert_eq!(verdict_after(Habit::HalvesSecondChange, &goals), "");
    assert_begins(&verdict_after(Habit::DropsLearners, &goals[..1]), "changes_end: ");
}

#[test]
fn a_checker_of_the_subject_may_have_the_name_of_ours() {
    assert_eq!(Monarchy::<false>::CHECKERS[0].name, MEMBERS_SERVE.name);
    assert_eq!(verdict_of::<false>(Habit::NamesNoLeader, &[], Outside::Connected, 1), "");
}

#[test]
fn work_in_progress_must_end_now_and_then() {
    assert_eq!(verdict(Habit::IsBusy(8)), "");
    assert_begins(&verdict(Habit::IsBusy(1_000)), "leftovers: n1 still has 7 bytes in flight");
}
