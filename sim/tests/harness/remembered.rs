//! A test remembers its failures in the user's crate. Each test here runs `users_test` in a crate of its own.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::Value;
use sim::faults::{Effect, Fault, Step};
use sim::strategies::{check_plan, config};
use sim::{Clients, Network, NodeSet, Scenario};

use super::pings::{Bug, Pings, is_set};
use super::{Habit, MS};

/// One run in 100 has a crash.
fn scenario(bug: Bug) -> Scenario<Pings> {
    let has_crashes = !is_set("NO_CRASHES");
    let down_ns = if is_set("SHORT_CRASHES") { MS / 1_000 } else { MS };
    Scenario::new(if is_set("OTHER_SCENARIO") { "seldom" } else { "rare" }, "", &[], move |choice| {
        let faults = Vec::from_iter((choice.below(100) == 0 && has_crashes).then(|| crash(20, down_ns)));
        let clients = Clients::Closed { count: 0, think_ns: (MS, MS), timeout_ns: MS };
        // After the edit, the runs of the seeds end before the first message.
        let duration_ns = if is_set("EDITED") { 30 * MS } else { 100 * MS };
        let network = Network { keeps_order: true, ..plan(bug).network };
        let plan = sim::Plan { steps: faults, clients, duration_ns, network, ..plan(bug) };
        let nodes = [("MORE_NODES", 5), ("FEWER_NODES", 2)].iter().find(|(name, _)| is_set(name)).map_or(3, |it| it.1);
        sim::Plan { nodes, members: NodeSet::all(nodes), clock_drift_ppm: vec![0; nodes.into()], ..plan }
    })
}

fn crash(at_ms: u64, down_ns: u64) -> Step {
    Step::at(at_ms * MS, Fault::new(NodeSet(if is_set("OTHER_NODE_CRASHES") { 2 } else { 1 }), Effect::Crash, down_ns))
}

pub(super) fn plan(settings: Bug) -> sim::Plan<Bug> {
    let mut plan = super::plan(Habit::Chats).with_settings(settings);
    plan.clear_faults();
    sim::Plan { operations: Vec::new(), recovery: None, ..plan }
}

#[test]
#[ignore = "the other tests run it"]
fn users_test() {
    if !is_set("AS_USER") {
        return;
    }
    if is_set("OPTS_OUT") {
        sim::do_not_remember();
    }
    if is_set("TWO_CHECKS") {
        sim::check(&scenario(Bug::OnDuplicate), 3);
    }
    let mut scenario = scenario(if is_set("OTHER_SETTINGS") { Bug::AlsoAfterRestart } else { Bug::AfterRestart });
    if is_set("KNOWN") {
        scenario = scenario.with_known_failures(&["crash: panic: too early [...]"]);
    }
    let check = || _ = sim::check(&scenario, if is_set("EDITED") { 300 } else { 3 });
    if is_set("PROPERTY") {
        // A crash in every case, but only a few leave time for a message after it.
        let crashing = |at_ms| sim::Plan { steps: vec![crash(at_ms, MS)], ..scenario.plan(0) };
        let times = prop_oneof![1_000 => Just(100), 1 => Just(20)];
        let mut runner = TestRunner::new(Config { failure_persistence: None, ..config(20) });
        let result = runner.run(&(times, any::<u64>()), |(at_ms, seed)| check_plan::<Pings>(&crashing(at_ms), seed));
        result.unwrap_or_else(|error| panic!("{error}"));
    } else if is_set("THREAD") {
        std::thread::scope(|scope| _ = scope.spawn(check));
    } else {
        check();
    }
}

struct Crate(PathBuf);

impl Crate {
    fn new(name: &str) -> Self {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("remembered").join(name);
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).expect("a folder");
        Self(folder)
    }

    /// A crate whose test has found the bug once, with more seeds than it usually runs.
    fn after_failure(name: &str) -> Self {
        Self::after_failure_with(name, &[])
    }

    fn after_failure_with(name: &str, variables: &[&str]) -> Self {
        let user = Self::new(name);
        assert!(user.test(variables).0, "the usual seeds miss the bug");
        let (passes, text) = user.test(&[variables, &["RAFT_SIM_SEEDS=5000"]].concat());
        assert!(!passes && text.contains("\nstored: ") && user.tapes().len() == 1, "{text}");
        user
    }

    /// Returns whether the test passes, and what it prints.
    fn test(&self, variables: &[&str]) -> (bool, String) {
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command.args(["--exact", "harness::remembered::users_test", "--ignored"]);
        for name in ["RAFT_SIM_SEED", "RAFT_SIM_SEEDS", "RAFT_SIM_REMEMBER", "RAFT_SIM_SHRINK"] {
            command.env_remove(name);
        }
        command.env("CARGO_MANIFEST_DIR", &self.0).env("RAFT_SIM_ARTIFACTS", self.0.join("target"));
        command.envs(variables.iter().map(|it| it.split_once('=').unwrap_or((it, "1"))));
        let output = command.env("AS_USER", "1").env("RUST_BACKTRACE", "0").output().expect("it runs");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (
            output.status.success(),
            text.split_whitespace().collect::<Vec<_>>().join(" ").replace(" stored: ", "\nstored: "),
        )
    }

    fn tapes(&self) -> Vec<PathBuf> {
        let entries = |folder| fs::read_dir(folder).into_iter().flatten().map(|entry| entry.expect("an entry").path());
        entries(self.0.join("raft-sim-failures")).flat_map(entries).flat_map(entries).collect()
    }

    fn texts(&self) -> Vec<String> {
        self.tapes().iter().map(|file| fs::read_to_string(file).expect("a tape")).collect()
    }

    fn edit(&self, change: fn(&mut Value)) {
        let mut tape = self.texts()[0].parse().expect("JSON");
        change(&mut tape);
        fs::write(&self.tapes()[0], tape.to_string()).expect("a file");
    }

    /// The test is red, and stores nothing more.
    fn assert_fails(&self, variables: &[&str]) -> String {
        let (before, (passes, text)) = (self.texts(), self.test(variables));
        assert!(!passes && text.contains("raft-sim-failures") && self.texts() == before, "{variables:?}: {text}");
        text
    }

    fn assert_is_quiet(&self, variables: &[&str]) {
        let (passes, text) = self.test(variables);
        assert!(passes && !text.contains("remembered failure"), "{variables:?}: {text}");
    }

    fn assert_warns_once(&self, variables: &[&str], reason: &str) {
        let (passes, text) = self.test(variables);
        assert!(passes && text.matches("is not tried").count() == 1 && text.contains(reason), "{text}");
        assert!(text.contains("delete its file") && text.contains(".json"), "{text}");
    }
}

#[test]
fn a_failure_that_was_found_once_fails_the_test_until_it_is_fixed() {
    let user = Crate::after_failure("fixed");
    let stored = fs::read_to_string(&user.tapes()[0]).expect("a tape");
    let (passes, text) = user.test(&[]);
    assert!(!passes && text.contains("crash") && text.contains("too early"), "{text}");
    assert!(text.contains("files: ") && !text.contains("Looking for a short run"), "{text}");
    assert!(!user.test(&["REWORDED"]).0);
    assert_eq!((user.tapes().len(), fs::read_to_string(&user.tapes()[0]).expect("a tape")), (1, stored.clone()));
    user.assert_is_quiet(&["FIXED"]);
    assert!(sim::replay_tape::<Pings>(&stored).expect("an ordinary tape").failure.is_some());
}

#[test]
fn the_counts_of_variations_are_reused_only_for_the_same_failure() {
    let user = Crate::after_failure("counts");
    user.edit(|tape| tape["variations"] = serde_json::json!({ "tried": 977, "failed": 11 }));
    assert!(user.assert_fails(&[]).contains("11 of 977 variations"));
    let text = user.assert_fails(&["OTHER_CHECKER"]);
    assert!(text.contains("variations of the run fail too") && !text.contains("of 977"), "{text}");
}

#[test]
fn a_failure_is_remembered_even_if_the_test_ends_while_it_shrinks() {
    let user = Crate::new("stopped");
    let (_, text) = user.test(&["RAFT_SIM_SEEDS=1000", "STOPPED"]);
    assert!(text.contains("Looking for a short run") && !text.contains("fails in the same way:"), "{text}");
    let (passes, text) = user.test(&[]);
    assert!(!passes && text.contains("shrunk from") && user.tapes().len() == 1, "{text}");
}

#[test]
fn a_variation_finds_a_bug_that_an_edit_has_moved() {
    assert!(Crate::new("not-moved").test(&["EDITED"]).0, "the seeds miss the bug");
    let user = Crate::after_failure("moved");
    // The seed and the run before shrinking last long enough to find it.
    user.edit(|tape| (tape["origin"]["seed"], tape["original"]) = ("0x0".into(), Value::Null));
    let (passes, text) = user.test(&["EDITED"]);
    assert!(!passes && text.contains("a variation of a remembered run") && text.contains("too early"), "{text}");
    user.assert_is_quiet(&["EDITED", "FIXED"]);
}

#[test]
fn a_tape_is_played_with_the_settings_and_the_faults_of_today() {
    let user = Crate::after_failure("today");
    for edit in ["OTHER_SETTINGS", "SHORT_CRASHES", "OTHER_SCENARIO", "OTHER_CHECKER"] {
        user.assert_fails(&[edit]);
        user.assert_is_quiet(&[edit, "FIXED"]);
    }
    user.assert_is_quiet(&["NO_CRASHES"]);
    user.assert_is_quiet(&["OTHER_NODE_CRASHES"]);
    user.edit(|tape| tape["origin"]["under_pct"] = true.into());
    user.assert_warns_once(&["NO_CRASHES"], "no longer has runs under PCT");
    user.assert_warns_once(&["NO_CRASHES", "TWO_CHECKS"], "no longer has runs under PCT");
}

/// The ring of pings is another one, so the stored messages never come. The run that fails now gets a file of its own.
#[test]
fn a_failure_outlasts_another_size_of_the_cluster() {
    for edit in ["MORE_NODES", "FEWER_NODES"] {
        let user = Crate::after_failure(edit);
        let (passes, text) = user.test(&[edit]);
        assert!(!passes && text.contains("too early"), "{text}");
        user.assert_fails(&[edit]);
        user.assert_is_quiet(&[edit, "FIXED"]);
    }
}

#[test]
fn a_test_plays_the_tapes_of_other_names_that_have_its_subject_and_scenario() {
    let user = Crate::after_failure("renamed");
    let (old, file) = (user.0.join("raft-sim-failures/old-program/old-test"), &user.tapes()[0]);
    fs::create_dir_all(&old).and_then(|()| fs::rename(file, old.join("a.json"))).expect("it is moved");
    user.assert_fails(&[]);
    user.assert_is_quiet(&["FIXED"]);
    user.assert_is_quiet(&["OTHER_SCENARIO"]);
    user.edit(|tape| tape["origin"]["under_pct"] = true.into());
    user.assert_is_quiet(&["NO_CRASHES"]);
}

#[test]
fn a_tape_that_cannot_be_read_fails_the_test_and_stays() {
    let user = Crate::after_failure("unreadable");
    let (file, json) = (&user.tapes()[0], &user.texts()[0]);
    let later_original = json.replace("\"original\": {\"version\": 6", "\"original\": {\"version\": 99");
    for text in ["<<<<<<< HEAD", "", &json.replacen("\"version\": 6", "\"version\": 99", 1), &later_original] {
        fs::write(file, text).expect("a file");
        let text = user.assert_fails(&["FIXED", "RAFT_SIM_SEEDS=1000"]);
        assert!(text.contains("cannot be read") && text.contains("delete its file"), "{text}");
    }
}

#[test]
fn a_tape_outlasts_a_new_name_of_a_message() {
    let user = Crate::after_failure("message");
    fs::write(&user.tapes()[0], user.texts()[0].replace("Ping", "Pong")).expect("a file");
    user.assert_fails(&[]);
    user.assert_is_quiet(&["FIXED"]);
}

#[test]
fn a_second_bug_of_the_same_signature_and_seed_gets_a_file_of_its_own() {
    let user = Crate::after_failure_with("second", &["LATE_TOO"]);
    let first = user.texts().remove(0);
    let (passes, text) = user.test(&["LATE_TOO", "FIXED"]);
    assert!(!passes && user.texts().len() == 2 && user.texts().contains(&first), "{text}");
    user.assert_fails(&["LATE_TOO", "FIXED", "RAFT_SIM_SEEDS=1000"]);
    user.assert_is_quiet(&["FIXED"]);
}

#[test]
fn the_run_before_shrinking_is_played_even_if_its_seed_now_gives_another() {
    let user = Crate::after_failure_with("original", &["LATE_TOO"]);
    user.edit(|tape| tape["origin"]["seed"] = "0x0".into());
    let text = user.assert_fails(&["LATE_TOO", "FIXED"]);
    assert!(text.contains("fails in a remembered run as it was before shrinking"), "{text}");
}

#[test]
fn the_failure_of_a_thread_a_property_test_an_exit_or_a_hang_is_remembered() {
    for kind in [&["THREAD"][..], &["PROPERTY"], &["EXITS"], &["HANGS", "RAFT_SIM_WATCHDOG=1"], &["PROPERTY", "EXITS"]]
    {
        let user = Crate::after_failure_with(&kind.concat().replace('=', ""), kind);
        user.assert_fails(kind);
        user.assert_fails(&[kind, &["RAFT_SIM_SEEDS=5000"]].concat());
        user.assert_is_quiet(&[kind, &["FIXED"]].concat());
    }
}

#[test]
fn a_test_that_must_not_shrink_ends_at_its_first_failure_and_a_later_one_shrinks_it() {
    let user = Crate::new("unshrunk");
    let (_, text) = user.test(&["RAFT_SIM_SEEDS=1000", "RAFT_SIM_SHRINK=0"]);
    assert!(text.contains("1 of the first") && text.contains("shrink: RAFT_SIM_SHRINK=1 RAFT_SIM_SEED="), "{text}");
    assert!(!text.contains("shrunk from") && !user.texts()[0].contains("\"original\""), "{text}");
    let (file, whole) = (&user.tapes()[0], &user.texts()[0]);
    fs::write(file, whole.clone() + "\n").expect("an edit");
    user.assert_fails(&[]);
    fs::write(file, whole).expect("a file");
    assert!(!user.test(&[]).0 && user.tapes().len() == 1 && user.texts()[0].contains("\"original\""));
}

#[test]
fn a_tape_still_works_with_windows_line_ends_and_after_another_check() {
    let user = Crate::after_failure("checks");
    let (file, json) = (&user.tapes()[0], fs::read_to_string(&user.tapes()[0]).expect("a tape"));
    fs::write(file, format!("\u{feff}{}", json.replace('\n', "\r\n"))).expect("a file");
    user.assert_is_quiet(&["TWO_CHECKS", "FIXED"]);
    assert!(!user.test(&["TWO_CHECKS"]).0);
}

#[test]
fn a_test_that_opts_out_or_knows_the_failure_stores_nothing_and_tries_nothing() {
    let (empty, with_tape) = (Crate::new("opted-out"), Crate::after_failure("opted-out-later"));
    for variable in ["OPTS_OUT", "RAFT_SIM_REMEMBER=0", "KNOWN"] {
        assert_eq!(empty.test(&[variable, "RAFT_SIM_SEEDS=300"]).0, variable == "KNOWN", "{variable}");
        assert!(!empty.0.join("raft-sim-failures").exists(), "{variable}");
        with_tape.assert_is_quiet(&[variable]);
    }
}

#[test]
fn a_folder_that_cannot_be_written_is_only_a_warning() {
    let user = Crate::new("unwritable");
    fs::write(user.0.join("raft-sim-failures"), "a file").expect("a file");
    let (_, text) = user.test(&["RAFT_SIM_SEEDS=1000"]);
    assert!(text.contains("too early") && text.contains("warning: this failure is not remembered"), "{text}");
    user.assert_is_quiet(&[]);
}
