//! How the simulator treats a machine: a subject whose nodes are real servers, as in `sim-exec`. A machine carries out some
//! faults itself, and its runs are slow. Most tests compare a fake machine with the same code as an ordinary subject.

mod campaigns;
mod command_line;
mod fake;
mod faults;
mod recovery;
mod shrinking;

use std::path::{Path, PathBuf};
use std::time::Duration;

use sim::faults::{Effect, Fault, Step};
use sim::run::Failure;
use sim::{Clients, Network, NodeSet, Plan, Scenario, run_seed};

use self::fake::{Behaviour, Fake, Settings};

const MS: u64 = 1_000_000;
const FAULTS_END_NS: u64 = 100 * MS;
const CRASH_AT_NS: u64 = 60 * MS;
/// `run_seed` runs seed 0 twice. It runs this seed once, unless the run fails.
const SEED: u64 = 1;

/// One node, one client and no faults.
fn plan(behaviour: Behaviour) -> Plan<Settings> {
    Plan {
        duration_ns: FAULTS_END_NS,
        network: Network { latency_ns: (MS / 10, MS / 5), ..Network::default() },
        clock_drift_ppm: vec![0],
        clients: Clients::Closed { count: 1, think_ns: (4 * MS, 5 * MS), timeout_ns: 20 * MS },
        ..Plan::new(1, Settings::new(behaviour))
    }
}

/// Like [`plan`], but the node loses power once. The simulator carries out that fault, also for a machine.
fn plan_with_crash(behaviour: Behaviour) -> Plan<Settings> {
    let crash = Fault::new(NodeSet::all(1), Effect::Crash, 10 * MS);
    Plan { steps: vec![Step::at(CRASH_AT_NS, crash)], ..plan(behaviour) }
}

/// Every seed has `plan`. The bound for recovery is short, so that a stalled run has few events.
fn scenario<const IS_MACHINE: bool>(plan: &Plan<Settings>) -> Scenario<Fake<IS_MACHINE>> {
    let plan = plan.clone();
    Scenario::new("fixed", "", &[], move |_| plan.clone()).with_liveness_within(Duration::from_millis(100))
}

fn machine(plan: &Plan<Settings>) -> Scenario<Fake<true>> {
    scenario(plan)
}

fn ordinary(plan: &Plan<Settings>) -> Scenario<Fake<false>> {
    scenario(plan)
}

fn failure<const IS_MACHINE: bool>(scenario: &Scenario<Fake<IS_MACHINE>>) -> Option<Failure> {
    run_seed(scenario, SEED).expect("a plan").failure
}

/// Each test uses its own `name`.
fn empty_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("machines").join(name);
    if folder.exists() {
        std::fs::remove_dir_all(&folder).expect("the old folder is removed");
    }
    std::fs::create_dir_all(&folder).expect("a new folder");
    folder
}
