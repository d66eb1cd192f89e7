//! How long writes take when others have failed, and after a disk was repaired.

use std::collections::VecDeque;

use sim::faults::{Effect, Fault, Step, WriteError};
use sim::run::World;
use sim::subject::Observation;
use sim::trace::What;
use sim::{Choice, Disk, DiskPlan, Input, LogEntry, NodeSet, Outputs, Plan, Setup, Subject, run_plan};

use crate::harness::healed::{FAULTS_END_NS, MS, healed, plan, since_healed};

const WRITE_NS: u64 = 10 * MS;
const WRITES_EVERY_NS: u64 = 3 * MS;

/// A node that writes all the time, goes on if writes fail, and stops if a write takes less time than its settings say.
#[derive(Clone, Debug)]
struct Writer {
    shortest_ns: u64,
    next_ns: u64,
    /// When each unfinished write was started, the oldest first.
    started_ns: VecDeque<u64>,
}

#[derive(Clone, Debug, Default)]
struct Paper;

impl Disk for Paper {
    type Write = ();

    fn write(&mut self, (): &()) {}
}

impl Subject for Writer {
    type Settings = u64;
    type Message = ();
    type Command = ();
    type Answer = ();
    type Disk = Paper;

    const NAME: &'static str = "writer";
    const MESSAGE_KINDS: &'static [&'static str] = &["none"];

    fn start(setup: Setup<'_, u64>, _: &Paper) -> Result<Self, String> {
        Ok(Self { shortest_ns: *setup.settings, next_ns: setup.now_ns, started_ns: VecDeque::new() })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::DeadlineReached => {
                self.next_ns = now_ns + WRITES_EVERY_NS;
                self.started_ns.push_back(now_ns);
                out.write(());
            }
            Input::Written => match self.started_ns.pop_front() {
                Some(started_ns) if now_ns < started_ns + self.shortest_ns => {
                    out.stop(format!("a write took {} ns", now_ns - started_ns));
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn write_failed(&mut self, _: u64, _: WriteError, _: &mut impl Outputs<Self>) -> bool {
        self.started_ns.clear();
        true
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.next_ns)
    }

    fn message_kind((): &()) -> u8 {
        0
    }

    fn draw_command(_: &u64, _: u16, _: u32, _: &mut Choice) {}

    fn command_digest((): &()) -> u64 {
        1
    }

    fn observe(&mut self) -> Option<Observation> {
        Some(Observation::default())
    }

    fn log_entry(&self, _: u64) -> Option<LogEntry> {
        None
    }
}

fn writers(shortest_ns: u64, fault: Step) -> Plan<u64> {
    let disk = DiskPlan { write_ns: (WRITE_NS, WRITE_NS), ..DiskPlan::default() };
    Plan { disk, steps: vec![fault], ..plan(3, shortest_ns, &[]) }
}

#[test]
fn a_write_takes_its_time_although_earlier_ones_have_failed() {
    let nodes = NodeSet::all(3);
    let fails = Fault::new(nodes, Effect::FailWrites { error: WriteError::Io, down_ns: MS }, MS);
    let plan = Plan { recovery: None, ..writers(WRITE_NS, Step::at(100 * MS, fails)) };
    assert_eq!(run_plan::<Writer>(&plan, 1).expect("a plan that makes sense").failure, None);
}

#[test]
fn a_repaired_disk_does_not_wait_for_the_end_of_its_stall() {
    let stall = Fault::new(NodeSet::all(3), Effect::StallDisk, 60_000 * MS);
    let (world, _): (World<Writer>, _) = healed(writers(0, Step::at(FAULTS_END_NS - 10 * MS, stall)), 1);
    let written = since_healed(&world).filter(|record| record.what == What::Written).count();
    assert!(written > 1_000, "{written} writes in 4 s of three nodes");
}
