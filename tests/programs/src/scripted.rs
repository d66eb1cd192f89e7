//! A `Subject` for cases that need no async program. Its settings name what it does.
// These programs use on purpose what the project itself must not.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use std::collections::HashSet;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use sim::{Choice, Input, Nemesis, NodeId, Outputs, Scenario, Setup, Subject};

const TICK_NS: u64 = 50_000_000;

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum Script {
    /// Its destructor panics.
    Bomb,
    /// As `Bomb`, and its first tick panics.
    BombAndPanic,
    ExitsInStart,
    ExitsInDrop,
    ExitsInDrawCommand,
    /// Sends to the first node of a `HashSet`. Its `describe` and its invariant create hash sets too.
    HashOrder,
    /// Stops when `Instant` says that 200 ms have passed.
    Expires,
}

#[derive(Debug)]
pub struct Scripted {
    script: Script,
    nodes: u8,
    next_ns: u64,
    began: Instant,
}

/// Fails the test if it is dropped.
pub struct Bomb;

impl Drop for Bomb {
    fn drop(&mut self) {
        panic!("dropped without commit");
    }
}

impl Drop for Scripted {
    fn drop(&mut self) {
        match self.script {
            Script::Bomb | Script::BombAndPanic => drop(Bomb),
            Script::ExitsInDrop => std::process::exit(0),
            _ => {}
        }
    }
}

fn first_of_hash_set(count: u8) -> u8 {
    (0..count).collect::<HashSet<u8>>().into_iter().next().unwrap()
}

impl Subject for Scripted {
    type Settings = Script;
    type Message = u8;
    type Command = (u64, u8);
    type Answer = ();
    type Disk = ();

    const NAME: &'static str = "scripted";
    const MESSAGE_KINDS: &'static [&'static str] = &["Number"];
    const OPTIONS: sim::Options = sim::Options::new().with_invariant();

    fn start(setup: Setup<'_, Script>, (): &()) -> Result<Self, String> {
        if *setup.settings == Script::ExitsInStart {
            std::process::exit(0);
        }
        Ok(Self { script: *setup.settings, nodes: setup.nodes, next_ns: setup.now_ns + TICK_NS, began: Instant::now() })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        if let (Input::Request { command: (_, to), .. }, Script::HashOrder) = (&input, self.script) {
            out.send(NodeId(to % self.nodes), 0);
        }
        if !matches!(input, Input::DeadlineReached) {
            return;
        }
        self.next_ns = now_ns + TICK_NS;
        match self.script {
            Script::BombAndPanic => panic!("the first panic"),
            Script::HashOrder => out.send(NodeId(first_of_hash_set(self.nodes)), first_of_hash_set(100)),
            Script::Expires if self.began.elapsed() >= Duration::from_millis(200) => out.stop("expired".to_owned()),
            _ => {}
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.next_ns)
    }

    fn message_kind(_: &u8) -> u8 {
        0
    }

    fn describe(number: &u8) -> String {
        format!("{}", HashSet::from([*number]).iter().sum::<u8>())
    }

    fn invariant(_: &[Option<&Self>], _: &[()]) -> Result<(), String> {
        first_of_hash_set(1);
        Ok(())
    }

    fn command_digest((number, _): &(u64, u8)) -> u64 {
        number + 1
    }

    fn draw_command(script: &Script, client: u16, number: u32, _: &mut Choice) -> (u64, u8) {
        if *script == Script::ExitsInDrawCommand {
            std::process::exit(0);
        }
        (
            u64::from(client) << 32 | u64::from(number),
            if *script == Script::HashOrder { first_of_hash_set(7) } else { 0 },
        )
    }
}

pub fn scripted(script: Script) -> Scenario<Scripted> {
    Scenario::from_nemesis("scripted", Nemesis::crashes(), script, (100_000_000, 200_000_000))
}
