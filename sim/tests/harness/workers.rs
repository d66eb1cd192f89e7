//! A long test runs its seeds on several processes, with the same result. Each test here runs `users_test`.
#![expect(clippy::disallowed_methods, reason = "the variables choose the case of the test")]

use std::cell::Cell;
use std::process::{self, Command};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::{env, fs};

use sim::{Input, NoClients, Outputs, Plan, Scenario, Setup, Subject};

use super::MS;
use super::pings::is_set;
use super::toy::NoDisk;

const SEEDS: u64 = 400;

thread_local! {
    static HAS_BUG: Cell<bool> = const { Cell::new(false) };
}

/// The rare runs that the process has made, and the node that runs now. Two threads would disturb each other.
static RARE_RUNS: AtomicU64 = AtomicU64::new(0);
static IS_IN_STEP: AtomicBool = AtomicBool::new(false);

/// A lone node whose timer fires often. Its setting is true in the rare runs.
struct Ticker {
    is_rare: bool,
    deadline_ns: u64,
}

impl Subject for Ticker {
    type Settings = bool;
    type Message = ();
    type Command = NoClients;
    type Answer = NoClients;
    type Disk = NoDisk;

    const NAME: &'static str = "ticker";

    fn start(setup: Setup<'_, bool>, _: &NoDisk) -> Result<Self, String> {
        RARE_RUNS.fetch_add(u64::from(*setup.settings), Ordering::Relaxed);
        Ok(Self { is_rare: *setup.settings, deadline_ns: MS })
    }

    fn step(&mut self, now_ns: u64, _: Input<Self>, _: &mut impl Outputs<Self>) {
        assert!(!IS_IN_STEP.swap(true, Ordering::Relaxed), "two runs share a process");
        self.deadline_ns = now_ns + MS;
        IS_IN_STEP.store(false, Ordering::Relaxed);
        assert!(!(self.is_rare && HAS_BUG.get()), "the rare bug");
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
    }
}

/// `rare` is the first number that one seed draws for its plan.
fn scenario(rare: Option<u64>) -> Scenario<Ticker> {
    Scenario::new("ticks", "", &[], move |choice| {
        let number = choice.below(u64::MAX);
        let mut plan = Plan { duration_ns: (4_000 + number % 1_000) * MS, ..Plan::new(1, Some(number) == rare) };
        plan.network.keeps_order = !is_set("PCT");
        plan
    })
}

fn is_worker() -> bool {
    is_set("RAFT_SIM_WORKER")
}

#[test]
#[ignore = "the other tests run it"]
fn users_test() {
    let Ok(folder) = env::var("PROCESSES") else { return };
    fs::write(format!("{folder}/{}", process::id()), "").expect("a file");
    sim::do_not_remember();
    HAS_BUG.set(is_set("BUG") || is_set("BUG_IN_WORKERS") && is_worker());
    let seed = env::var("RARE").ok().map(|seed| seed.parse().expect("a seed"));
    let rare = seed.map(|seed| sim::choices::Choices::new(seed).plan().below(u64::MAX));
    if is_set("TWO_CHECKS") {
        sim::check(&scenario(None), SEEDS);
    }
    if is_set("WORKERS_END") && is_worker() {
        process::exit(0);
    }
    let mut scenario = scenario(rare);
    if is_set("KNOWN") {
        scenario =
            scenario.with_known_failures(&["crash/panics: panic: the rare bug at sim/tests/harness/workers.rs:#"]);
    }
    let report = sim::check(&scenario, SEEDS);
    assert!(!is_set("ASSERTS") || RARE_RUNS.load(Ordering::Relaxed) == 0, "a rare run was made");
    println!("{report:?}");
}

/// What the test prints, whether it passes, and the number of its processes.
fn run(variables: &[(&str, &str)]) -> (String, bool, usize) {
    let name = format!("workers-{}", std::thread::current().name().expect("a test").replace("::", "-"));
    let folder = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(folder.join("processes")).expect("a folder");
    let mut command = Command::new(env::current_exe().expect("this test"));
    command.args(["harness::workers::users_test", "--exact", "--ignored", "--show-output"]);
    for name in ["RAFT_SIM_SEED", "RAFT_SIM_SEEDS", "RAFT_SIM_JOBS", "RUST_BACKTRACE"] {
        command.env_remove(name);
    }
    command.env("PROCESSES", folder.join("processes")).env("RAFT_SIM_ARTIFACTS", folder.join("artifacts"));
    let output = command.envs(variables.iter().copied()).output().expect("this test runs again");
    let text = String::from_utf8_lossy(&output.stdout);
    // These lines have the id of the thread, and the time.
    let lines = text.lines().filter(|line| !line.starts_with("thread '") && !line.starts_with("test result"));
    let processes = fs::read_dir(folder.join("processes")).expect("a folder").count();
    (Vec::from_iter(lines).join("\n"), output.status.success(), processes)
}

/// Runs the test on one process and on three, which must print the same. Returns that, and whether they pass.
fn on_one_and_three(variables: &[(&str, &str)]) -> (String, bool) {
    let with = |jobs| run(&[variables, &[("RAFT_SIM_JOBS", jobs)]].concat());
    let ((alone, passes, one), (shared, also_passes, several)) = (with("1"), with("3"));
    assert!(one == 1 && several >= 3, "{one} and {several} processes: {shared}");
    assert_eq!((&alone, passes), (&shared, also_passes));
    (alone, passes)
}

/// One seed from the share of each of three processes.
const RARE_SEEDS: [&str; 3] = ["200", "216", "232"];

#[test]
fn a_test_has_workers_only_on_request_and_only_if_it_is_long() {
    assert_eq!(run(&[]).2, 1);
    assert_eq!(run(&[("RAFT_SIM_SEEDS", "60"), ("RAFT_SIM_JOBS", "3")]).2, 1);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    assert_eq!(run(&[("RAFT_SIM_SEEDS", "400")]).2, cores);
    let (text, passes, _) = run(&[("RAFT_SIM_JOBS", "0")]);
    assert!(!passes && text.contains("RAFT_SIM_JOBS: '0' is no number from 1 to 1024"), "{text}");
}

#[test]
fn the_report_of_a_passing_test_has_all_runs_in_their_order() {
    for variable in ["PCT", "TWO_CHECKS", "WORKERS_END"] {
        let (text, passes) = on_one_and_three(&[(variable, "1")]);
        assert!(passes && text.contains(&format!("runs: {SEEDS},")), "{text}");
    }
}

#[test]
fn a_bug_that_a_thread_local_switches_on_is_found_in_every_share() {
    for seed in RARE_SEEDS {
        let (text, passes) = on_one_and_three(&[("BUG", "1"), ("RARE", seed)]);
        let expected = format!("fails with seed {:#x}", seed.parse::<u64>().expect("a seed"));
        assert!(!passes && text.contains(&expected), "{text}");
    }
}

#[test]
fn a_known_failure_in_any_share_is_counted() {
    for seed in RARE_SEEDS {
        let (text, passes) = on_one_and_three(&[("BUG", "1"), ("KNOWN", "1"), ("RARE", seed)]);
        assert!(passes && text.contains(&format!("failures: [({seed}, ")), "{text}");
    }
}

#[test]
fn an_assertion_about_a_static_sees_the_runs_of_every_share() {
    for seed in RARE_SEEDS {
        let (text, passes) = on_one_and_three(&[("ASSERTS", "1"), ("RARE", seed)]);
        assert!(!passes && text.contains("a rare run was made"), "{text}");
    }
}

#[test]
fn a_seed_that_fails_only_in_a_worker_fails_no_test() {
    for seed in RARE_SEEDS {
        assert!(on_one_and_three(&[("BUG_IN_WORKERS", "1"), ("RARE", seed)]).1);
    }
}
