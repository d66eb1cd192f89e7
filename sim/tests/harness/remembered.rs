//! A test remembers its failures in the user's crate. Each test here runs `users_test` in a crate of its own.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use sim::faults::{Effect, Fault, Step};
use sim::{Clients, Network, NodeSet, Scenario};

use super::pings::{Bug, Pings, is_set};
use super::{Habit, MS};

/// One run in 100 has a crash.
fn scenario(bug: Bug) -> Scenario<Pings> {
    let has_crashes = !is_set("NO_CRASHES");
    let down_ns = if is_set("SHORT_CRASHES") { MS / 1_000 } else { MS };
    Scenario::new("rare", "", &[], move |choice| {
        let crash = Step::at(20 * MS, Fault::new(NodeSet(1), Effect::Crash, down_ns));
        let faults = Vec::from_iter((choice.below(100) == 0 && has_crashes).then_some(crash));
        let clients = Clients::Closed { count: 0, think_ns: (MS, MS), timeout_ns: MS };
        // After the edit, the runs of the seeds end before the first message.
        let duration_ns = if is_set("EDITED") { 30 * MS } else { 100 * MS };
        let network = Network { keeps_order: true, ..plan(bug).network };
        sim::Plan { steps: faults, clients, duration_ns, network, ..plan(bug) }
    })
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
    sim::check(&scenario, if is_set("EDITED") { 300 } else { 3 });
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
        let user = Self::new(name);
        assert!(user.test(&[]).0, "the usual seeds miss the bug");
        let (passes, text) = user.test(&["RAFT_SIM_SEEDS=1000"]);
        assert!(!passes && text.contains("\nstored: ") && user.tapes().len() == 1, "{text}");
        user
    }

    /// Returns whether the test passes, and what it prints.
    fn test(&self, variables: &[&str]) -> (bool, String) {
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command.args(["--exact", "harness::remembered::users_test", "--ignored"]);
        for name in ["RAFT_SIM_SEED", "RAFT_SIM_SEEDS", "RAFT_SIM_REMEMBER"] {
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
        let folder = self.0.join("raft-sim-failures/main/harness-remembered-users_test");
        fs::read_dir(folder).into_iter().flatten().map(|entry| entry.expect("an entry").path()).collect()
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
    let (passes, text) = user.test(&["EDITED"]);
    assert!(!passes && text.contains("a variation of a remembered run") && text.contains("too early"), "{text}");
    user.assert_is_quiet(&["EDITED", "FIXED"]);
}

#[test]
fn a_tape_that_no_longer_fits_only_warns() {
    let user = Crate::after_failure("unfit");
    user.assert_warns_once(&["NO_CRASHES"], "no longer has the fault crash");
    user.assert_warns_once(&["SHORT_CRASHES"], "not for so long");
    user.assert_warns_once(&["OTHER_SETTINGS"], "no longer has its settings");
    user.assert_warns_once(&["OTHER_SETTINGS", "TWO_CHECKS"], "no longer has its settings");
    let (file, json) = (&user.tapes()[0], fs::read_to_string(&user.tapes()[0]).expect("a tape"));
    fs::write(file, json.replace("Ping", "Pong")).expect("a file");
    user.assert_warns_once(&[], "cannot be read");
    fs::write(file, "<<<<<<< HEAD").expect("a file");
    user.assert_warns_once(&[], "cannot be read");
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
