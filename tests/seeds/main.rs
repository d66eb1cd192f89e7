//! Seeds of every scenario: a few hundred each, or those that `RAFT_SIM_SEED` and `RAFT_SIM_SEEDS` ask for.
//!
//! A failure prints `cargo test NAME` as its replay command, so no other test may have such a name as a part of its own.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::environment::Environment;
use sim::faults::Effect;
use sim::{CampaignReport, FaultClass, Scenario};

#[global_allocator]
static ALLOCATOR: sim::CountingAllocator = sim::CountingAllocator::new(std::alloc::System);

fn scenario(name: &str) -> Scenario<RaftCore> {
    catalogue::find(name, None).expect("the catalogue has it")
}

/// Runs the seeds; where the environment has not chosen them, there must have been something to look at.
fn check(name: &str, seeds: u64, enough: impl FnOnce(&CampaignReport)) {
    let report = sim::check(&scenario(name), seeds);
    if Environment::read() == Ok(Environment::default()) {
        enough(&report);
    }
}

#[test]
fn elections_are_safe_under_faults() {
    check("elections", 300, |report| {
        assert!(report.totals.elections > 4 * report.runs, "{} elections", report.totals.elections);
        assert_eq!(report.nodes, Some((2, 7)));
    });
}

#[test]
fn replication_is_safe_under_faults() {
    check("replication", 200, |report| {
        assert!(report.totals.commits > 200 * report.runs, "{} commits", report.totals.commits);
    });
}

#[test]
fn the_swarm_is_clean_and_meets_every_fault() {
    check("swarm", 400, |report| {
        assert!(report.totals.elections > 2 * report.runs, "{} elections", report.totals.elections);
        assert!(report.totals.commits > report.totals.events / 85, "{} commits", report.totals.commits);
        assert_eq!(report.nodes, Some((1, 7)));
        // Its writes complete in order, by its contract with its driver, and its disk has no page cache. It has no
        // sockets either.
        use FaultClass::{AcceptError, ConnectionReset, ProcessCrash, ReorderedWrites};
        let is_known = |class| !matches!(class, ReorderedWrites | ProcessCrash | ConnectionReset | AcceptError);
        let meets = |class: &FaultClass| class.must_survive() && is_known(*class);
        for class in FaultClass::ALL.iter().copied().filter(meets) {
            assert!(report.totals.faults[class] > 0, "{} never happened", class.name());
        }
    });
}

#[test]
fn the_bench_workload_is_clean_too() {
    check("bench", 2, |report| {
        assert!(report.totals.commits > 10_000 * report.runs, "{} commits", report.totals.commits);
    });
}

#[test]
fn these_seeds_raise_no_false_alarm() {
    for (seed, about) in [
        (0x1df54, "one step sends chunks of two snapshots"),
        (0x23c82, "steady writes meet a follower that gets one entry per round trip"),
        (0xe54a7, "a promotion ends the load just before the deadline"),
    ] {
        // These runs had no holds, which come last in a plan.
        let mut plan = scenario("swarm").plan(seed);
        let holds = plan.steps.iter().position(|step| step.has(|effect| matches!(effect, Effect::Hold { .. })));
        plan.steps.truncate(holds.unwrap_or(usize::MAX));
        assert_eq!(sim::run_plan::<RaftCore>(&plan, seed).unwrap().failure, None, "{about}");
    }
}

#[test]
fn a_member_may_fall_behind_by_writes_that_are_answered_after_recovery() {
    let seed = 0x528a;
    assert_eq!(sim::run_plan::<RaftCore>(&scenario("swarm").plan(seed), seed).unwrap().failure, None);
}
