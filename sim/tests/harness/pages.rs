//! What the page of a run is given to show.

use std::path::Path;

use sim::run::World;
use sim::shrink::{Shrinking, shrink_seed};
use sim::subject::{Observation, Role, TermAndVote};
use sim::trace::Change;
use sim::{Choice, Disk, Input, LogEntry, Outputs, Plan, Scenario, Setup, Subject};

use crate::harness::{Habit, MS, plan};

/// Appends an entry and starts a write every millisecond. With its last entry it leads term 1, as all other nodes do.
#[derive(Clone, Debug)]
struct Usurper {
    entries: u64,
    last_entry: u64,
}

#[derive(Clone, Debug, Default)]
struct Nothing;

impl Disk for Nothing {
    type Write = ();

    fn write(&mut self, (): &()) {}
}

impl Subject for Usurper {
    /// The number of entries, in tens.
    type Settings = u8;
    type Message = ();
    type Command = ();
    type Answer = ();
    type Disk = Nothing;

    const NAME: &'static str = "usurper";
    const MESSAGE_KINDS: &'static [&'static str] = &["none"];

    fn start(setup: Setup<'_, u8>, _: &Nothing) -> Result<Self, String> {
        Ok(Self { entries: 0, last_entry: u64::from(*setup.settings) * 10 })
    }

    fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        if let Input::DeadlineReached = input {
            self.entries += 1;
            out.write(());
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some((self.entries + 1) * MS)
    }

    fn message_kind((): &()) -> u8 {
        0
    }

    fn draw_command(_: &u8, _: u16, _: u32, _: &mut Choice) {}

    fn command_digest((): &()) -> u64 {
        1
    }

    fn observe(&mut self) -> Option<Observation> {
        let term_and_vote = TermAndVote { term: 1, voted_for: None };
        let role = if self.entries >= self.last_entry { Role::Leader } else { Role::Follower };
        Some(Observation { term_and_vote, role, last_index: self.entries, ..Observation::default() })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        (index <= self.entries).then_some(LogEntry { term: 1, digest: LogEntry::NO_COMMAND })
    }
}

fn usurpers(tens_of_entries: u8) -> Plan<u8> {
    let mut plan = Plan { settings: tens_of_entries, duration_ns: 3_000 * MS, ..plan(Habit::Chats) };
    plan.disk.write_ns = (MS / 2, MS / 2);
    plan
}

#[test]
fn the_failing_event_has_the_entries_that_it_appended() {
    let mut world = World::<Usurper>::recording(usurpers(1), 1).expect("a plan");
    world.run();
    assert_eq!(world.failure().expect("two leaders").checker, "election_safety");
    let changes = &world.records().last().expect("an event").changes;
    let [Change::State(change)] = &changes[..] else { panic!("{changes:?}") };
    assert_eq!((change.role, change.log_from, change.last_index), (Some(Role::Leader), Some(10), Some(10)));
}

// The browser tests open the pages that this test writes.
#[test]
fn the_page_of_a_long_shrunk_run_is_under_300_kb() {
    let scenario = Scenario::<Usurper>::new("long", "fails late", &[], |_| usurpers(100));
    let shrunk = shrink_seed(&scenario, 1, &Shrinking { most_events: 1, ..Shrinking::usual() })
        .expect("a plan")
        .expect("it fails");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("../raft-sim/usurper");
    sim::shrink::write_folder::<Usurper>(&folder, &shrunk, "").expect("a folder");
    let bytes = |name| folder.join(name).metadata().expect("a page").len();
    assert!((200_000..300_000).contains(&bytes("run.html")));
    assert!(bytes("whole.html") > 300_000);
}
