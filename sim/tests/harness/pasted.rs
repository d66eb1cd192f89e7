//! The test in a failing run's folder works. `pasted/test.rs` is such a test, pasted here with its tape as a user
//! would. It must be the same as the one that is written today.

use std::cell::Cell;
use std::fs;
use std::panic::catch_unwind;
use std::path::Path;

use sim::shrink::Shrinking;
use sim::subject::{Observation, Role, TermAndVote};
use sim::{Choice, Input, LogEntry, Outputs, Scenario, Setup, Subject};

use crate::harness::toy::NoDisk;

include!("pasted/test.rs");

thread_local! {
    /// Whether the bug is there, for the tests of this thread.
    static IS_FLAWED: Cell<bool> = const { Cell::new(false) };
}

/// With the bug, it leads as soon as it has woken up twice, whatever other nodes do.
#[derive(Clone, Debug)]
pub(crate) struct Usurper {
    deadline_ns: u64,
    wakes: u64,
}

impl Subject for Usurper {
    type Settings = u8;
    type Message = ();
    type Command = ();
    type Answer = ();
    type Disk = NoDisk;

    const NAME: &'static str = "usurper";
    const MESSAGE_KINDS: &'static [&'static str] = &["nothing"];

    fn start(mut setup: Setup<'_, u8>, _: &NoDisk) -> Result<Self, String> {
        Ok(Self { deadline_ns: setup.now_ns + setup.jitter.within((10_000_000, 20_000_000)), wakes: 0 })
    }

    fn step(&mut self, now_ns: u64, _: Input<Self>, _: &mut impl Outputs<Self>) {
        if now_ns >= self.deadline_ns {
            self.wakes += 1;
            self.deadline_ns = now_ns + 10_000_000;
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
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
        let role = if self.wakes > 1 && IS_FLAWED.get() { Role::Leader } else { Role::Follower };
        Some(Observation { term_and_vote, role, ..Observation::default() })
    }

    fn log_entry(&self, _: u64) -> Option<LogEntry> {
        None
    }
}

fn scenario() -> Scenario<Usurper> {
    Scenario::new("a night of sleep", "nodes that sleep", &[], |_| crate::harness::plan(crate::harness::Habit::Chats))
}

fn while_flawed<T>(run: impl FnOnce() -> T) -> T {
    IS_FLAWED.set(true);
    let result = run();
    IS_FLAWED.set(false);
    result
}

#[test]
fn the_test_of_a_failing_runs_folder_is_the_one_that_was_pasted_here() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pasted");
    while_flawed(|| {
        let shrunk =
            sim::shrink::shrink_seed(&scenario(), 0x2a, &Shrinking::usual()).expect("a plan").expect("two leaders");
        sim::shrink::write_folder::<Usurper>(&folder, &shrunk, "again").expect("the test's folder can be written to");
    });
    let written = fs::read_to_string(folder.join("test.rs")).expect("it was written");
    assert_eq!(written, include_str!("pasted/test.rs"), "what is to be pasted now is in {}", folder.display());
}

#[test]
fn a_pasted_test_fails_as_its_run_did_as_long_as_the_bug_is_there() {
    let panic = while_flawed(|| catch_unwind(a_night_of_sleep_2a_stays_fixed)).expect_err("the bug is there");
    let text = panic.downcast_ref::<String>().expect("a message");
    assert!(text.contains("election_safety (safety): two leaders in term") && text.contains("LEADER"), "{text}");
}

#[test]
fn a_failing_test_keeps_a_file_that_the_user_has_edited() {
    sim::do_not_remember();
    let fail = || {
        let panic = while_flawed(|| catch_unwind(|| drop(sim::check(&scenario(), 1)))).expect_err("the bug is there");
        let text = panic.downcast_ref::<String>().expect("a message").clone();
        let folder = text.lines().find_map(|line| line.strip_prefix("files:  ")).expect(&text);
        (Path::new(&std::env::var_os("PWD").unwrap_or_default()).join(folder), text.contains("warning: keeping"))
    };
    let (usual, _) = fail();
    assert_eq!(fail().0, usual);
    fs::write(usual.join("test.rs"), "mine").expect("a file");
    let (other, has_warning) = fail();
    let kept = fs::read_to_string(usual.join("test.rs")).expect("a file");
    let _ = (fs::remove_dir_all(&usual), fs::remove_dir_all(&other));
    assert!(other != usual && has_warning && kept == "mine", "{}", other.display());
}

/// This compiles only if another crate can name the types in this way.
#[test]
fn a_pasted_test_names_the_types_of_the_simulator_by_their_public_paths() {
    macro_rules! assert_named {
        ($($type:ty),*) => { $(assert_eq!(sim::__private::name_in_tests::<$type>(), stringify!($type));)* };
    }
    assert_named!(
        sim::Synchronous<main::harness::pasted::Usurper>,
        sim::Replayed<main::harness::pasted::Usurper>,
        sim::raft::Node<main::full_raft::lone_voter::Lone>,
        sim::program::Process<main::harness::program::Sample>,
        std::collections::BTreeSet<u8>
    );
}
