//! Draws the faults that only programs with files, sockets or signals can have.

use super::held_tasks::small;
use sim_engine::base::{Choice, HostSet, NodeId, NodeSet};
use sim_engine::model::plan::{
    Aim, Clients, Effect, Fault, FaultClass, LONGEST_NS, Moment, Plan, Step, Trigger, WriteError,
};

/// A plan with very long faults gets no more crashes than this.
const MAX_VANISHINGS: u64 = 200;

/// Lets one node lose its power again and again. Its peers keep their ends of its connections. All other faults are
/// left out, since a restart would free what the peers have leaked.
///
/// That node is one of the last `client_hosts`, if there are any. `timeout_ns` is the longest timeout of the protocol.
pub(crate) fn add_vanishing_peer<Settings>(
    plan: &mut Plan<Settings>,
    client_hosts: u8,
    timeout_ns: u64,
    choice: &mut Choice,
) {
    let is_long = plan.has(|effect| *effect == Effect::MeasureGrowth);
    plan.clear_faults();
    plan.steps.extend(is_long.then(|| Step::at(0, Fault::new(HostSet::NONE, Effect::MeasureGrowth, 0))));
    let candidates = if client_hosts > 0 { client_hosts.min(plan.groups()) } else { plan.groups() };
    let nodes = NodeSet::default().with(NodeId(plan.groups() - 1 - choice.below(candidates.into()) as u8));
    let gap_ns =
        if is_long { plan.duration_ns / MAX_VANISHINGS } else { choice.within((timeout_ns / 2, timeout_ns)) }.max(2);
    let crashes = (plan.duration_ns.min(LONGEST_NS) / gap_ns).min(MAX_VANISHINGS);
    // Only a connection that is idle is left behind: bytes that are sent again get a reset. And a client whose request
    // is lost in one crash must ask again before the next.
    if let Clients::Closed { think_ns, timeout_ns, .. } = &mut plan.clients
        && !is_long
    {
        (*think_ns, *timeout_ns) = ((gap_ns / 2, gap_ns), gap_ns);
    }
    for number in 0..crashes {
        let (at_ns, down_ns) = (number * gap_ns + choice.within((0, gap_ns)), choice.within((0, gap_ns / 8)));
        plan.steps.push(Step::at(at_ns, Fault::new(nodes, Effect::Crash, down_ns)));
    }
}

/// Removes the trigger from half of the kills, so that they happen at the time of their step, and not during a write.
pub(crate) fn kill_at_any_time<Settings>(plan: &mut Plan<Settings>, choice: &mut Choice) {
    for step in &mut plan.steps {
        let waits = step.trigger().is_some() && !step.takes_turns();
        if waits && step.has(|effect| *effect == Effect::Kill) && choice.chance_ppm(500_000) {
            step.remove_trigger();
        }
    }
}

/// Adds the failures of files that `classes` allow.
pub(crate) fn add_file_errors<Settings>(plan: &mut Plan<Settings>, classes: &[FaultClass], choice: &mut Choice) {
    let may_crash = classes.contains(&FaultClass::Crash);
    fill_disks(plan, may_crash, choice);
    if may_crash && [FaultClass::IoError, FaultClass::LostWrite].iter().all(|class| classes.contains(class)) {
        crash_after_failed_syncs(plan, choice);
    }
}

/// Turns two thirds of the full disks into `FillDisk`, which fails writes instead of syncs. If `may_crash` is true,
/// half of those also restart their nodes, since programs rewrite their files at a start.
fn fill_disks<Settings>(plan: &mut Plan<Settings>, may_crash: bool, choice: &mut Choice) {
    let mut crashes = Vec::new();
    for step in &mut plan.steps {
        let (at_ns, trigger) = (step.at_ns, step.trigger());
        for fault in step.faults_mut() {
            if matches!(fault.effect, Effect::FailWrites { error: WriteError::Full, .. }) && choice.chance_ppm(666_667)
            {
                let room_bytes = if choice.chance_ppm(500_000) { 0 } else { choice.below(256) as u32 };
                fault.effect = Effect::FillDisk { room_bytes };
                if may_crash && choice.chance_ppm(500_000) {
                    crashes.push(Step::new(at_ns, trigger, Fault::new(fault.hosts, Effect::Crash, 0)));
                }
            }
        }
    }
    plan.steps.append(&mut crashes);
}

/// Adds failed syncs, each followed by a crash, to a third of the plans whose writes take time. The data that a failed
/// sync has lost is missed only if the power fails before those pages are written again.
fn crash_after_failed_syncs<Settings>(plan: &mut Plan<Settings>, choice: &mut Choice) {
    if plan.disk.write_ns.1 == 0 || !choice.chance_ppm(333_333) {
        return;
    }
    plan.disk.loses = true;
    let (nodes, for_ns) = (NodeSet::all(1), plan.disk.write_ns.1 + 1);
    for _ in 0..choice.within((2, 8)) {
        let at_ns = choice.below(plan.duration_ns.max(1));
        let at_write = |nth| Some(Trigger { nth, ..Trigger::new(Moment::WriteStarts, Aim::There) });
        let fails = Fault::new(nodes, Effect::FailWrites { error: WriteError::Io, down_ns: 0 }, for_ns);
        plan.steps.push(Step::new(at_ns, at_write(1), fails));
        // Mostly right after the next sync, which may be a retry that has written nothing.
        let trigger = at_write(*choice.pick(&[2, 3, 3, 3, 3, 4, 5]));
        plan.steps.push(Step::new(at_ns, trigger, Fault::new(nodes, Effect::Crash, 0)));
    }
}

/// Lets operations on files take time in most plans: a few of them long, or many of them a short time.
pub(crate) fn add_file_delays<Settings>(plan: &mut Plan<Settings>, shortest_timeout_ns: u64, choice: &mut Choice) {
    let longest_ns = shortest_timeout_ns.min(LONGEST_NS) / 4;
    for number in 0..*choice.pick(&[0, 1, 1, 4]) {
        let at_ns = if number == 0 { 0 } else { choice.below(plan.duration_ns.max(1)) };
        let (single, some) = (1 << small(choice), choice.below(u64::MAX));
        let (operations, shift) =
            *choice.pick(&[(0, 0), (single, 0), (single, 0), (single, 3), (some, 3), (u64::MAX, 7)]);
        let fault =
            Fault::new(HostSet::all(plan.nodes), Effect::DelayFiles { operations, each_ns: longest_ns >> shift }, 0);
        plan.steps.push(Step::at(at_ns, fault));
    }
}

/// Asks some of the first `servers` nodes to shut down, in half of the plans.
pub(crate) fn add_terminations<Settings>(plan: &mut Plan<Settings>, servers: u8, choice: &mut Choice) {
    for _ in 0..*choice.pick(&[0, 0, 2, 8]) {
        let nodes = NodeSet::default().with(NodeId(choice.below(servers.max(1).into()) as u8));
        let (at_ns, down_ns) = (choice.below(plan.duration_ns.max(1)), choice.within((0, plan.duration_ns / 20)));
        plan.steps.push(Step::at(at_ns, Fault::new(nodes, Effect::Terminate, down_ns)));
    }
}
