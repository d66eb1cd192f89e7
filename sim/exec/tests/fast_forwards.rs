//! Plans that skip ahead at a milestone.

use sim::faults::{CallTrigger, Calls, Effect, Fault, Milestone, Step};
use sim::plan::{Clients, Plan};
use sim::run::{World, finish};
use sim::subject::{HostSet, NodeSet};
use sim::trace::What;
use sim_exec::Server;

use crate::servers::edited;

const MS: u64 = 1_000_000;

/// A pause of `nodes` and a wait for `milestone` begin at 200 ms, and are planned for a second. The plan ends at
/// 1,300 ms. n1 has the data, and n2 redirects to it.
fn run(servers: u8, nodes: NodeSet, milestone: Milestone) -> World<Server> {
    let faults = [
        Fault::new(nodes, Effect::Pause, 1_000 * MS),
        Fault::new(HostSet::NONE, Effect::FastForward { at: milestone }, 1_000 * MS),
    ];
    let mut faults = faults.map(|fault| Step::at(200 * MS, fault)).to_vec();
    faults.push(Step::at_call(200 * MS, CallTrigger { calls: Calls::Syncs, nth: 1, for_ns: 1_000 * MS }, Vec::new()));
    let clients = Clients::Closed { count: 2, think_ns: (20 * MS, 30 * MS), timeout_ns: 20 * MS };
    let plan = edited(
        "tests/servers/deployed.toml",
        &[("nodes = 1", &format!("nodes = {servers}")), ("port = 80", "port = 80\nnodes = [1, 2]")],
    )
    .plan(1);
    let mut plan = Plan { bursts: Vec::new(), steps: faults, clients, duration_ns: 1_300 * MS, recovery: None, ..plan };
    (plan.network.latency_ns, plan.disk.write_ns) = ((MS, MS), (1_000, 1_000));
    let mut world = World::<Server>::recording(plan, 1).expect("the plan is valid");
    finish(&mut world);
    assert_eq!(world.failure(), None);
    world
}

/// For how many ms the pause of that [`run`] lasts.
fn paused_ms(servers: u8, nodes: NodeSet, milestone: Milestone) -> u64 {
    let world = run(servers, nodes, milestone);
    let end = world.records().iter().find(|record| matches!(record.what, What::FaultEnds { .. })).expect("it ends");
    assert_eq!(world.now_ns(), end.at_ns + 100 * MS, "the rest of the plan keeps its length");
    end.at_ns / MS - 200
}

#[test]
fn a_fault_ends_early_only_if_the_milestone_is_reached() {
    if !sim_exec::is_available() {
        return;
    }
    let [n1, n2, n3] = [1, 2, 4].map(NodeSet);
    for milestone in [Milestone::Call, Milestone::Sync, Milestone::Write, Milestone::Compaction] {
        assert!(paused_ms(2, n2, milestone) < 600, "{milestone:?}");
        assert_eq!(paused_ms(2, n1, milestone), 1_000, "{milestone:?}");
    }
    // Clients do not ask n3.
    assert!(paused_ms(3, n3, Milestone::Recovery) < 600);
    assert_eq!(paused_ms(2, n2, Milestone::Recovery), 1_000);
}

#[test]
fn the_plan_ends_if_a_required_write_does_not_come() {
    if !sim_exec::is_available() {
        return;
    }
    let [n1, n2] = [1, 2].map(NodeSet);
    assert!(paused_ms(2, n2, Milestone::RequiredWrite) < 600);
    assert_eq!(run(2, n1, Milestone::RequiredWrite).now_ns(), 1_200 * MS);
}
