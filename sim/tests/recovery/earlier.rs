//! Rare commands and keys, which a few fresh probes would miss.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::linearizability::{Access, Value, Verb};
use sim::program::{Node, Process, Program, Request};
use sim::{Choice, Nemesis, NodeId, Scenario};

use super::{TIMEOUTS_NS, passes};

/// The faults last for two seconds. The service locks the key of its first write, and then acts like this.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Habit {
    UnlocksLate,
    LeaksLock,
    IgnoresCompactionAfterFirst,
    RefusesCompaction,
    NeverDrawsKeyAgain,
}

#[derive(Clone, Debug)]
enum Command {
    Write(u64, u64),
    Compact(#[expect(dead_code, reason = "it makes the digest unique")] u64),
}

struct Store;

impl Program for Store {
    type Settings = Habit;
    type Message = ();
    type Command = Command;
    type Answer = ();
    type Disk = ();
    type View = ();

    const NAME: &'static str = "store";
    const OPTIONS: sim::Options = sim::Options::new().without(&["rounds"]);

    async fn run(node: Node<Self>) -> Result<(), String> {
        let (habit, mut locked, mut has_compacted) = (*node.settings(), None, false);
        loop {
            let Request { command, client } = node.recv_request().await;
            let is_early = node.now() < Duration::from_secs(10);
            match (habit, command) {
                _ if node.id() != NodeId(0) => client.redirect(Some(NodeId(0))),
                (Habit::RefusesCompaction, Command::Compact(_)) => client.refuse(),
                (Habit::IgnoresCompactionAfterFirst, Command::Compact(_)) if has_compacted => drop(client),
                (_, Command::Compact(_)) => {
                    has_compacted = true;
                    client.answer(());
                }
                (_, Command::Write(key, _)) if *locked.get_or_insert(key) != key => client.answer(()),
                (Habit::LeaksLock, _) => client.refuse(),
                (Habit::UnlocksLate | Habit::NeverDrawsKeyAgain, _) if is_early => client.refuse(),
                _ => client.answer(()),
            }
        }
    }

    fn draw_command(habit: &Habit, client: u16, number: u32, choice: &mut Choice) -> Command {
        let unique = u64::from(client) << 32 | u64::from(number);
        let key = if *habit == Habit::NeverDrawsKeyAgain { unique } else { choice.below(512) };
        if choice.chance_ppm(10_000) { Command::Compact(unique) } else { Command::Write(key, unique) }
    }

    fn access(command: &Command) -> Option<Access> {
        let Command::Write(key, value) = *command else { return None };
        Some(Access { key, verb: Verb::Put(Value::of(&value.to_le_bytes())) })
    }
}

fn scenario(habit: Habit) -> Scenario<Process<Store>> {
    let nemesis = Nemesis { duration: (10, 10), clients: (3, 3), open_ppm: 0, ..Nemesis::plain(&[]) };
    Scenario::standard("store", nemesis, habit, TIMEOUTS_NS).without(&["linearizability"])
}

/// How many of ten runs fail with these `words`.
fn failures(habit: Habit, words: &str) -> usize {
    let failure = |seed| sim::run_seed(&scenario(habit), seed).expect("a plan").failure;
    (0..10).filter_map(failure).filter(|failure| failure.detail.contains(words)).count()
}

#[test]
fn a_key_that_was_refused_during_the_faults_must_be_served() {
    assert_eq!(failures(Habit::LeaksLock, "like Write("), 10);
}

#[test]
fn a_rare_kind_of_command_must_be_served() {
    let failures = failures(Habit::IgnoresCompactionAfterFirst, "like Compact(");
    assert!(failures >= 5, "{failures}");
}

#[test]
fn a_key_may_stay_locked_for_a_while() {
    passes(&scenario(Habit::UnlocksLate));
}

#[test]
fn a_rare_kind_of_command_may_be_refused() {
    passes(&scenario(Habit::RefusesCompaction));
}

#[test]
fn a_key_that_cannot_be_drawn_again_is_no_goal() {
    passes(&scenario(Habit::NeverDrawsKeyAgain));
}
