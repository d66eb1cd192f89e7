//! A failing case is saved, and its replay line works. The failing test runs in a process of its own, as `cargo test`
//! would run it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use proptest::prelude::*;
use sim::faults::{Effect, Fault};
use sim::shrink::FILES;
use sim::strategies::{any_plan, check_plan};
use sim::subject::RequestId;
use sim::tape::Tape;
use sim::{Choice, Disk, Input, Outputs, Response, Setup, Subject, replay_tape, run_tape};

/// Stores commands on its disk. Its mistake: it must never restart once it has stored one.
struct Fragile {
    waiting: Vec<RequestId>,
    is_broken: bool,
}

#[derive(Clone, Default, Debug)]
struct Stored(Vec<u64>);

impl Disk for Stored {
    type Write = u64;

    fn write(&mut self, command: &u64) {
        self.0.push(*command);
    }
}

impl Subject for Fragile {
    type Settings = ();
    type Message = ();
    type Command = u64;
    type Answer = ();
    type Disk = Stored;

    const NAME: &'static str = "fragile store";
    const MESSAGE_KINDS: &'static [&'static str] = &["None"];
    const OPTIONS: sim::Options = sim::Options::new().with_invariant();

    fn start(_: Setup<'_, ()>, disk: &Stored) -> Result<Self, String> {
        Ok(Self { waiting: Vec::new(), is_broken: !disk.0.is_empty() })
    }

    fn step(&mut self, _now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Request { id, command } => {
                self.waiting.push(id);
                out.write(command);
            }
            Input::Written => out.respond(self.waiting.remove(0), Response::Done { answer: (), index: None }),
            _ => {}
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        None
    }

    fn message_kind((): &()) -> u8 {
        0
    }

    fn draw_command((): &(), client: u16, number: u32, _: &mut Choice) -> u64 {
        u64::from(client) << 32 | u64::from(number + 1)
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn invariant(nodes: &[Option<&Self>], _: &[Stored]) -> Result<(), String> {
        match nodes.iter().flatten().any(|node| node.is_broken) {
            true => Err("a node has restarted with commands on its disk".to_owned()),
            false => Ok(()),
        }
    }
}

proptest! {
    #![proptest_config(crate::property(256))]

    #[test]
    #[ignore = "it fails, and other tests look at how"]
    fn the_fragile_store_survives_any_plan(plan in any_plan(Just(())), seed: u64) {
        sim::do_not_remember();
        check_plan::<Fragile>(&plan, seed)?;
    }
}

const FAILING: &str = "strategies::saved::the_fragile_store_survives_any_plan";
const FOLDER: &str = "fragile-store-saved-strategies-saved-the_fragile_store_survives_any_plan";

/// Runs the failing test. Returns whether it passed, and what it printed.
fn run_failing_test(artifacts: &Path, tape: Option<&Path>) -> (bool, String) {
    let mut command = Command::new(std::env::current_exe().expect("this test"));
    command.args([FAILING, "--exact", "--ignored"]).env("RAFT_SIM_ARTIFACTS", artifacts);
    // With fewer cases, the test might pass.
    command.env_remove("PROPTEST_CASES").env_remove("RAFT_SIM_SEEDS");
    if let Some(tape) = tape {
        command.env("RAFT_SIM_TAPE", tape);
    }
    let output = command.output().expect("this test runs again");
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

fn empty_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

fn names_in(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("a folder");
    let mut names: Vec<String> =
        entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

#[test]
fn the_simplest_failing_case_is_saved_and_its_replay_line_fails_in_the_same_way() {
    let artifacts = empty_folder("a_case_is_saved");
    let (passed, text) = run_failing_test(&artifacts, None);
    assert!(!passed && text.contains("a node has restarted with commands on its disk"), "{text}");
    assert_eq!(names_in(&artifacts), [FOLDER]);
    let folder = artifacts.join(FOLDER);
    assert_eq!(names_in(&folder), [".raft-sim-checksums", "case.json"]);
    let case = folder.join("case.json");
    assert!(
        text.contains(&format!("replay: RAFT_SIM_TAPE={} cargo test {FAILING} -- --ignored\n", case.display())),
        "{text}"
    );

    // The case is the last one that proptest found: with a single crash.
    let json = fs::read_to_string(&case).expect("a case");
    let mut tape = Tape::read::<Fragile>(&json).expect("a tape");
    let faults: Vec<Fault> = tape.plan.faults().copied().collect();
    assert!(matches!(faults[..], [Fault { effect: Effect::Crash, for_ns: 0, .. }]), "{faults:?}");
    let failure = replay_tape::<Fragile>(&json).expect("a tape").failure.expect("a failure");
    assert_eq!(failure.signature, tape.expects);

    let (passed, text) = run_failing_test(&artifacts, Some(&case));
    assert!(!passed && text.contains(&failure.detail), "{text}");
    // With some seeds, the saved run has no step to remove.
    assert!(text.contains("shrunk from") || text.contains("no shorter run"), "{text}");
    for (name, _) in FILES {
        assert!(folder.join(name).is_file(), "{name}");
    }
    assert_eq!(fs::read_to_string(&case).expect("a case"), json, "the replay leaves the case as it was");

    // A tape that no longer fails, as after a fix.
    tape.plan.steps.clear();
    assert_eq!(run_tape::<Fragile>(&tape).expect("a plan").failure, None);
    let mended = artifacts.join("mended.json");
    fs::write(&mended, tape.write::<Fragile>()).expect("a file");
    let (passed, text) = run_failing_test(&artifacts, Some(&mended));
    assert!(passed, "{text}");

    // The next failure replaces everything.
    run_failing_test(&artifacts, None);
    assert_eq!(names_in(&folder), [".raft-sim-checksums", "case.json"]);

    // But not a case that the user has edited.
    fs::write(&case, json.clone() + "\n").expect("a file");
    assert!(run_failing_test(&artifacts, None).1.contains("case.json, which has other content"));
    assert_eq!(fs::read_to_string(&case).expect("a case"), json + "\n");
}

#[test]
fn a_case_that_cannot_be_saved_is_a_warning_beside_the_failure() {
    let folder = empty_folder("a_case_is_not_saved");
    let file = folder.join("file");
    fs::write(&file, "").expect("a file");
    let (passed, text) = run_failing_test(&file, None);
    assert!(!passed && text.contains("a node has restarted with commands on its disk"), "{text}");
    assert!(text.contains("warning: the case is not saved"), "{text}");
}

#[test]
fn a_tape_that_cannot_be_read_fails_the_test_with_the_reason() {
    let folder = empty_folder("a_tape_is_not_there");
    let (passed, text) = run_failing_test(&folder, Some(&folder.join("none.json")));
    assert!(!passed && text.contains("none.json: "), "{text}");
}

#[test]
fn the_plan_of_a_failing_case_is_shown_in_words() {
    let (_, text) = run_failing_test(&empty_folder("a_plan_in_words"), None);
    let (_, plan) = text.split_once("minimal failing input: plan = ").expect("proptest shows the case");
    assert!(plan.starts_with("a cluster of 3 for ") && plan.contains("  fault     "), "{plan}");
    assert!(plan.contains("crash of") && !plan.contains("_ns"), "{plan}");
}

#[test]
fn a_case_keeps_another_failure_and_its_replay_keeps_the_files_beside_it() {
    let artifacts = empty_folder("a_case_keeps_files");
    run_failing_test(&artifacts, None);
    let (case, tests) = (artifacts.join(FOLDER).join("case.json"), empty_folder("a_replay_keeps_files"));
    let json = fs::read_to_string(&case).expect("a case");
    fs::write(&case, json.replace("has restarted", "has melted")).expect("a file");
    let (_, text) = run_failing_test(&artifacts, None);
    assert!(text.contains("case.json, which belongs to another failure"), "{text}");
    assert_eq!(names_in(&artifacts), [FOLDER.to_owned(), format!("{FOLDER}-2")]);

    fs::write(tests.join("tape.json"), &json).expect("a file");
    let (_, text) = run_failing_test(&artifacts, Some(&tests.join("tape.json")));
    assert!(text.contains("tape.json, which this command also uses"), "{text}");
    assert_eq!(fs::read_to_string(tests.join("tape.json")).expect("a tape"), json);
}
