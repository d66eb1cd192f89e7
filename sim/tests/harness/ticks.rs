//! Timelines fold the timer events that change nothing.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use sim::command_line::{Program, Protocol};
use sim::shrink::{Shrinking, shrink_seed, write_folder};
use sim::{Choice, Clients, Disk, Input, NodeId, NodeSet, Outputs, Plan, Scenario, Setup, Subject};

use crate::harness::toy::Habit;
use crate::harness::{MS, plan};

const LAST_TICK: u64 = 20;
/// The variable with the options of `replay` for the child process.
const OPTIONS: &str = "OPTIONS_OF_TICKER";

/// Counts ticks. Few of them do anything, and the last one fails.
#[derive(Debug)]
struct Ticker {
    ticks: u64,
    last_ns: u64,
}

#[derive(Clone, Debug, Default)]
struct Blank;

impl Disk for Blank {
    type Write = ();

    fn write(&mut self, (): &()) {}
}

impl Subject for Ticker {
    type Settings = u8;
    type Message = ();
    type Command = ();
    type Answer = ();
    type Disk = Blank;

    const NAME: &'static str = "ticker";

    fn start(_: Setup<'_, u8>, _: &Blank) -> Result<Self, String> {
        Ok(Self { ticks: 0, last_ns: 0 })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        if matches!(input, Input::DeadlineReached) {
            (self.ticks, self.last_ns) = (self.ticks + 1, now_ns);
            match self.ticks {
                5 | 7 => out.send(NodeId(0), ()),
                10 => out.write(()),
                LAST_TICK => panic!("the last tick"),
                _ => {}
            }
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.last_ns + 10 * MS)
    }

    fn draw_command(_: &u8, _: u16, _: u32, _: &mut Choice) {}

    fn command_digest((): &()) -> u64 {
        1
    }
}

fn scenario() -> Scenario<Ticker> {
    let clients = Clients::Closed { count: 0, think_ns: (MS, MS), timeout_ns: MS };
    let mut plan = Plan { nodes: 1, members: NodeSet::all(1), clock_drift_ppm: vec![0], clients, ..plan(Habit::Chats) };
    plan.disk.write_ns = (MS, MS);
    Scenario::new("ticks", "one node counts ticks", &[], move |_| plan.clone())
}

/// The numbers of the ticks that have a line of their own.
fn shown_ticks(text: &str) -> Vec<u64> {
    let ms = |line: &str| line[1..].split('.').next()?.trim().parse::<u64>().ok();
    text.lines().filter(|line| line.contains("timer fires")).filter_map(ms).map(|ms| ms / 10).collect()
}

#[test]
#[ignore = "the other tests of this file start it"]
fn child_process() {
    let Some(options) = env::var_os(OPTIONS).and_then(|text| text.into_string().ok()) else { return };
    let protocol = Protocol::from_files("", |_| Ok([scenario()].into_iter().collect()));
    let line = format!("ticker replay 1 {options}");
    let _code = Program::new("ticker", "1").with(protocol).run(line.split_whitespace().map(Into::into));
}

/// The command prints past the capture of the test harness, so it runs in a child process.
fn replay(options: &str) -> String {
    let mut child = Command::new(env::current_exe().expect("this program"));
    child.args(["--exact", "--ignored", "--nocapture", "harness::ticks::child_process"]).env(OPTIONS, options);
    String::from_utf8(child.output().expect("it starts").stdout).expect("text")
}

#[test]
fn a_replay_shows_only_the_ticks_that_send_write_fail_or_stand_alone() {
    for text in ["--trace short", "--slice"].map(replay) {
        assert_eq!(shown_ticks(&text), [5, 6, 7, 10, LAST_TICK], "{text}");
        assert!(text.contains("... 9 timers without visible effect\n"), "{text}");
    }
}

#[test]
fn a_full_trace_has_every_tick() {
    for text in ["--trace full", "--trace full --slice"].map(replay) {
        assert_eq!(shown_ticks(&text), Vec::from_iter(1..=LAST_TICK), "{text}");
    }
}

#[test]
fn a_failing_test_folds_the_ticks_of_its_slice_and_keeps_their_mark() {
    sim::do_not_remember();
    let panic = std::panic::catch_unwind(|| sim::check(&scenario(), 1)).expect_err("it fails");
    let text = panic.downcast_ref::<String>().expect("a message");
    assert!(text.contains("\n*               ... 4 timers without visible effect\n"), "{text}");
}

#[test]
fn the_timeline_in_the_folder_has_every_tick() {
    let shrunk = shrink_seed(&scenario(), 1, &Shrinking::usual()).expect("a plan").expect("a failure");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("ticks");
    write_folder::<Ticker>(&folder, &shrunk, "").expect("a folder");
    let text = fs::read_to_string(folder.join("timeline.txt")).expect("a timeline");
    assert_eq!(shown_ticks(&text), Vec::from_iter(1..=LAST_TICK), "{text}");
}
