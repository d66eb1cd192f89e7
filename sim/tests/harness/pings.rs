//! A protocol whose nodes send each other numbered messages, with bugs that tests switch on.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};

use serde::{Deserialize, Serialize};
use sim::{Input, NoClients, NodeId, Outputs, Setup, Subject};

use super::MS;
use super::toy::NoDisk;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Bug {
    /// It panics if it gets a message after a restart, unless the variable `FIXED` is set.
    AfterRestart,
    /// The same bug, under another name.
    AlsoAfterRestart,
    /// It panics if it gets a message twice.
    OnDuplicate,
    /// It panics at its 36th message, with many lines.
    Late,
    /// It panics at once, with a word that depends on the seed.
    Wordy,
    /// It never moves its deadline.
    KeepsDeadline,
}

#[derive(Clone, Debug)]
#[expect(dead_code, reason = "timelines show the fields")]
pub(super) struct Ping {
    number: u64,
    padding: [u32; 64],
}

pub(super) struct Pings {
    bug: Bug,
    peer: NodeId,
    has_restarted: bool,
    deadline_ns: u64,
    received: usize,
    /// Only `Bug::OnDuplicate` fills it.
    numbers: BTreeSet<u64>,
    word: &'static str,
}

impl Subject for Pings {
    type Settings = Bug;
    type Message = Ping;
    type Command = NoClients;
    type Answer = ();
    type Disk = NoDisk;

    const NAME: &'static str = "pings";
    const MESSAGE_KINDS: &'static [&'static str] = &["Ping"];

    fn start(mut setup: Setup<'_, Bug>, _: &NoDisk) -> Result<Self, String> {
        // An edit that has nothing to do with the bug: the first message comes later.
        let delay_ns = if is_set("EDITED") { 40 * MS } else { 0 };
        Ok(Self {
            bug: *setup.settings,
            peer: NodeId((setup.node.0 + 1) % setup.nodes),
            has_restarted: setup.now_ns > 0 && setup.node == NodeId(0),
            deadline_ns: setup.now_ns + delay_ns + setup.jitter.within((MS, 2 * MS)),
            received: 0,
            numbers: BTreeSet::new(),
            word: ["red", "green", "dark blue"][setup.jitter.below(3) as usize],
        })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let Input::Receive { message: Ping { number, .. }, .. } = input else {
            if self.bug != Bug::KeepsDeadline {
                out.send(self.peer, Ping { number: now_ns, padding: [7; 64] });
                self.deadline_ns = now_ns + 2 * MS;
            }
            return;
        };
        match self.bug {
            // Another bug with the same signature, which takes a longer run.
            Bug::AfterRestart if self.has_restarted && is_set("LATE_TOO") && self.received == 20 => too_early(),
            Bug::AfterRestart | Bug::AlsoAfterRestart if !self.has_restarted || is_set("FIXED") => {}
            Bug::AfterRestart if is_set("OTHER_CHECKER") => out.send(NodeId(9), Ping { number, padding: [7; 64] }),
            Bug::AfterRestart | Bug::AlsoAfterRestart => {
                // The seed fails twice and its tape once, before shrinking begins.
                static FAILURES: AtomicU32 = AtomicU32::new(0);
                if FAILURES.fetch_add(1, Ordering::Relaxed) == 4 && is_set("STOPPED") {
                    std::process::exit(3);
                }
                too_early();
            }
            Bug::OnDuplicate => assert!(self.numbers.insert(number), "it came twice"),
            Bug::Late => assert!(
                self.received < 35,
                "too many{}the end",
                format!("\na line |{} 7\n", " cell |".repeat(15)).repeat(50)
            ),
            Bug::Wordy => panic!("the colour {} is wrong", self.word),
            Bug::KeepsDeadline => {}
        }
        self.received += 1;
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
    }
}

fn too_early() -> ! {
    if is_set("EXITS") {
        std::process::exit(0);
    }
    while is_set("HANGS") {
        std::thread::park();
    }
    panic!("too {}", if is_set("REWORDED") { "soon" } else { "early" });
}

/// The variables stand for edits of the code.
pub(super) fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some()
}
