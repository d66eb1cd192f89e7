//! What the seed of a dense run chooses for its clients and machines, where the file leaves that open.

use std::sync::Arc;

use sim::faults::{Effect, Fault};
use sim::plan::Plan;
use sim::{Choice, FaultClass};

use super::{Cluster, Description, Operation, Protocol, Span, Workload};

/// A number from `least` to `most`, each order of magnitude equally likely.
pub(super) fn draw_size(choice: &mut Choice, least: u64, most: u64) -> u64 {
    let most = most.max(least);
    let from = least << choice.below(u64::from((most / least).ilog2()) + 1);
    choice.within((from, most.min(2 * from)))
}

/// The settings for a dense run with the faults of `plan`.
pub(super) fn draw_settings(plan: &Plan<Cluster>, choice: &mut Choice) -> Cluster {
    let has = |is_meant: &dyn Fn(&Fault) -> bool| !plan.settings.0.has_groups() && plan.faults().any(is_meant);
    // One processor and late timers save many system calls. But pauses look for races, which need two processors.
    let has_pauses = has(&|fault| matches!(fault.effect, Effect::Pause));
    let has_failing_writes = has(&|fault| matches!(fault.effect, Effect::FailWrites { .. }));
    draw_workload(&plan.settings.0, choice).changed(|cluster| {
        // The next small record would write the page of a failed one again.
        if let Some(most) = cluster.workload.most_value_bytes.filter(|_| has_failing_writes && choice.below(4) > 0) {
            cluster.workload.value_bytes = most;
        }
        cluster.cpus = cluster.cpus.or((choice.below(4) > 0 && !has_pauses).then_some(1));
        // A late timer is a short pause, so the file must allow those.
        let is_chosen = choice.fixed.classes().is_none_or(|chosen| chosen.contains(&FaultClass::Pause));
        let may_pause = cluster.fault_classes().contains(&FaultClass::Pause)
            && !cluster.opts_out_of(FaultClass::Pause, choice)
            && (is_chosen || cluster.draws_early_plans);
        cluster.timer_slack = (choice.below(4) > 0 && may_pause).then_some(Span(cluster.timeout.0 / 50));
    })
}

/// True if each open request needs its own copy of a client program.
pub(super) fn needs_many_processes(workload: &Workload) -> bool {
    workload.protocol == Protocol::Program && !workload.concurrent
}

/// Chooses the number of clients, how many keys they share, their operations, and the length of values.
fn draw_workload(cluster: &Description, choice: &mut Choice) -> Cluster {
    let mut workload = cluster.workload.clone();
    let most = if needs_many_processes(&workload) { 8 } else { 24 };
    let clients = choice.within((workload.clients().into(), most.max(workload.clients().into()))) as u16;
    workload.clients.get_or_insert(clients);
    let keys = draw_size(choice, 1, workload.keys.into()) as u16;
    match workload.calls() {
        // On few keys, most transactions abort, and those that commit form no cycle.
        Some(_) if workload.kind() == "list-append" => workload.keys -= keys - 1,
        Some(_) => workload.keys = keys,
        None => workload.hot_keys = workload.hot_keys.or(Some(keys)),
    }
    let read_percent = *choice.pick(&[20, 50, 80, 80]);
    workload.read_percent = workload.read_percent.or(workload.calls().is_none().then_some(read_percent));
    let without_cas_one_in = if cluster.draws_early_plans { 2 } else { 4 };
    for (operation, one_in) in [(Operation::Cas, without_cas_one_in), (Operation::Delete, 2)] {
        if workload.calls().is_none() && workload.operations().contains(&operation) && choice.below(one_in) == 0 {
            workload.switch_off(operation);
        }
    }
    if let Some(most) = workload.most_value_bytes {
        workload.value_bytes = most.min(draw_size(choice, workload.value_bytes.max(16).into(), most.into()) as u32);
    }
    Cluster(Arc::new(Description { workload, ..cluster.clone() }))
}
