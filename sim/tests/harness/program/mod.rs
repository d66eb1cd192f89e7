//! `sim::Program`: async programs under the simulator.
//!
//! Nearly all tests share one program type, [`Sample`], since each subject takes seconds to compile. The settings say
//! which of the programs in these files it runs.

mod baton;
mod calls;
mod chain;
mod files;
mod journal;
mod misuse;
mod model;
mod order;
pub(crate) mod register;
mod whole_runs;

use serde::{Deserialize, Serialize};
use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::program::{Node, Process, Program, RaftView, View};
use sim::subject::Observation;
use sim::{Choice, Clients, DiskPlan, LogEntry, Network, Plan, RunReport, run_plan};

use baton::Hand;
use register::Versioned;

const MS: u64 = 1_000_000;

pub(crate) struct Sample;

/// Which program the nodes run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Settings {
    Register(register::Habit),
    Journal(journal::Habit),
    Baton(baton::Habit),
    Caller(calls::Patience),
    Chain,
    Writer(files::OnError),
    Mistaken(misuse::Mistake),
}

#[derive(Clone, Debug)]
pub(crate) enum Message {
    Number(u64),
    Read {
        key: u64,
    },
    Found {
        found: Versioned,
    },
    Store {
        key: u64,
        new: Versioned,
    },
    Stored,
    /// [`MESSAGE_KINDS`](Program::MESSAGE_KINDS) does not name it.
    Nameless,
}

#[derive(Clone, Debug)]
pub(crate) enum Record {
    Value { key: u64, new: Versioned },
    Hand(Hand),
    Term(u64),
    Entry(LogEntry),
    Numbered { file: u8, number: u64 },
}

/// What the checkers see of a node.
#[derive(Default, Debug)]
pub(crate) struct Shown {
    hand: Hand,
    /// Only of a journal.
    raft: Option<RaftView>,
}

impl View for Shown {
    fn observe(&mut self) -> Option<Observation> {
        self.raft.as_mut()?.observe()
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.raft.as_ref()?.log_entry(index)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Command {
    key: u64,
    /// Different for each command.
    number: u64,
    is_read: bool,
}

impl Program for Sample {
    type Settings = Settings;
    type Message = Message;
    type Command = Command;
    type Answer = Outcome;
    type Disk = Vec<Record>;
    type View = Shown;

    const NAME: &'static str = "sample";
    const MESSAGE_KINDS: &'static [&'static str] = &["Number", "Read", "Found", "Store", "Stored"];
    const FEATURES: &'static [&'static str] = FEATURES;
    /// The tests do not exercise all of them in each run.
    const MARKS: &'static [&'static str] = FEATURES;
    const FILES: u8 = 2;
    const OPTIONS: sim::Options = sim::Options::new().with_invariant().with_limits();

    async fn run(node: Node<Self>) -> Result<(), String> {
        match *node.settings() {
            Settings::Register(habit) => register::run(node, habit).await,
            Settings::Journal(habit) => journal::run(node, habit).await,
            Settings::Baton(habit) => baton::run(node, habit).await,
            Settings::Caller(patience) => calls::run(node, patience).await,
            Settings::Chain => chain::run(node).await,
            Settings::Writer(on_error) => files::run(node, on_error).await,
            Settings::Mistaken(mistake) => misuse::run(node, mistake).await,
        }
    }

    fn over_limit(settings: &Settings, message: &Message) -> Option<String> {
        let is_over = matches!((settings, message), (Settings::Mistaken(_), Message::Number(10..)));
        is_over.then(|| format!("{message:?}, and its settings allow 9"))
    }

    fn file(record: &Record) -> u8 {
        if let Record::Numbered { file, .. } = record { *file } else { 0 }
    }

    fn invariant(nodes: &[Option<&Shown>], disks: &[Vec<Record>]) -> Result<(), String> {
        baton::has_one_holder(nodes, disks)
    }

    fn draw_command(_: &Settings, client: u16, number: u32, choice: &mut Choice) -> Command {
        let number = u64::from(client) << 32 | u64::from(number);
        Command { key: choice.below(2), number, is_read: choice.chance_ppm(500_000) }
    }

    fn access(Command { key, number, is_read }: &Command) -> Option<Access> {
        Some(Access { key: *key, verb: if *is_read { Verb::Get } else { Verb::Put(value(*number)) } })
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

fn value(number: u64) -> Value {
    Value::of(&number.to_le_bytes())
}

/// What the programs count, each by its place here.
const FEATURES: &[&str] =
    &["reply", "timeout", "broken", "heard", "durable", "overtakes", "write fails", "restarts", "gap"];

fn count(report: &RunReport, feature: u8) -> u64 {
    report.totals.features.of(feature.into())
}

/// Three nodes for a second, without any fault. Messages take 1 to 2 ms, and so do writes.
fn plan(settings: Settings) -> Plan<Settings> {
    Plan {
        duration_ns: 1_000 * MS,
        network: Network { latency_ns: (MS, 2 * MS), ..Network::default() },
        disk: DiskPlan { write_ns: (MS, 2 * MS), loses: true, ..DiskPlan::default() },
        clients: Clients::Closed { count: 1, think_ns: (5 * MS, 10 * MS), timeout_ns: 100 * MS },
        ..Plan::new(3, settings)
    }
}

fn run(plan: &Plan<Settings>, seed: u64) -> RunReport {
    run_plan::<Process<Sample>>(plan, seed).expect("a plan that makes sense")
}
