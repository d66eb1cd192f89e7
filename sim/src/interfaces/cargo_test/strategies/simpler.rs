//! What counts as simpler: fewer, shorter and earlier faults, fewer nodes, a network and disks that do nothing bad.

use super::shrinking::{Groups, Simplification};
use sim_engine::base::{HostSet, NodeId, NodeSet};
use sim_engine::model::plan::{
    AskedStages, Background, Clients, DiskPlan, Effect, Fault, Network, Operation, Plan, RecoveryPhase, Step,
    TimedOperation,
};

const MS: u64 = 1_000_000;

/// Simpler versions of a plan. Clusters shrink only to one of the given `sizes`.
pub(super) fn plan(plan: &Plan<()>, sizes: &[u8]) -> Groups<Plan<()>> {
    type P = Plan<()>;
    let mut groups: Groups<P> = vec![
        // Many failures need hardly anything to go wrong. Then this saves most of the work.
        vec![Box::new(|plan| {
            (plan.steps, plan.operations, plan.links) = (Vec::new(), Vec::new(), Vec::new());
            plan.network = without_faults(plan.network);
            plan.clock_drift_ppm.fill(0);
        })],
        shorter(plan),
    ];
    groups.extend(within(removals(plan.steps.len()), |plan: &mut P| &mut plan.steps));
    groups.extend(within(removals(plan.operations.len()), |plan: &mut P| &mut plan.operations));
    groups.push(fewer_nodes(plan, sizes));
    groups.extend(within(heal(&plan.recovery), |plan: &mut P| &mut plan.recovery));
    groups.push(vec![Box::new(|plan| plan.links.clear())]);
    groups.extend(within(network(&plan.network), |plan: &mut P| &mut plan.network));
    groups.extend(within(disk(&plan.disk), |plan: &mut P| &mut plan.disk));
    groups.extend(within(clocks(&plan.clock_drift_ppm), |plan: &mut P| &mut plan.clock_drift_ppm));
    groups.extend(within(clients(&plan.clients), |plan: &mut P| &mut plan.clients));
    groups.extend(within(each(&plan.steps, fault), |plan: &mut P| &mut plan.steps));
    groups.extend(within(each(&plan.operations, operation), |plan: &mut P| &mut plan.operations));
    groups
}

pub(super) fn nodes(sizes: &[u8], nodes: u8) -> Groups<u8> {
    let smaller = sizes.iter().copied().filter(|size| *size < nodes);
    vec![smaller.map(|size| -> Simplification<u8> { Box::new(move |nodes| *nodes = size) }).collect()]
}

pub(super) fn network(_: &Network) -> Groups<Network> {
    let without = |part: Background| -> Simplification<Network> { Box::new(move |it| part.remove_from_network(it)) };
    vec![vec![
        Box::new(|network| *network = without_faults(*network)),
        without(Background::Loss),
        without(Background::StaleReplay),
        without(Background::Reordering),
        without(Background::Duplication),
        Box::new(|network| network.first_ppm = 0),
        Box::new(|network| network.latency_ns.1 = network.latency_ns.0),
    ]]
}

/// The same latencies, but every message arrives once.
fn without_faults(network: Network) -> Network {
    Network { latency_ns: network.latency_ns, keeps_order: network.keeps_order, ..Network::default() }
}

pub(super) fn disk(_: &DiskPlan) -> Groups<DiskPlan> {
    let without = |part: Background| -> Simplification<DiskPlan> { Box::new(move |it| part.remove_from_disk(it)) };
    vec![vec![
        Box::new(|disk| *disk = DiskPlan::default()),
        Box::new(|disk| disk.overtakes = false),
        without(Background::TornWrites),
        without(Background::LostWrites),
        without(Background::DiskLatency),
        Box::new(|disk| disk.write_ns.1 = disk.write_ns.0),
    ]]
}

#[expect(clippy::ptr_arg, reason = "strategies take it as a function of the whole value")]
pub(super) fn clocks(drifts: &Vec<i32>) -> Groups<Vec<i32>> {
    let mut simpler: Vec<Simplification<Vec<i32>>> = vec![Box::new(|drifts| drifts.fill(0))];
    simpler
        .extend((0..drifts.len()).map(|node| -> Simplification<Vec<i32>> { Box::new(move |drifts| drifts[node] = 0) }));
    vec![simpler]
}

pub(super) fn clients(_: &Clients) -> Groups<Clients> {
    let fewer = |divisor: u16| -> Simplification<Clients> {
        Box::new(move |clients| {
            if let Clients::Closed { count, .. } = clients {
                *count = (*count / divisor).max((*count).min(1));
            }
        })
    };
    vec![vec![fewer(u16::MAX), fewer(2)]]
}

pub(super) fn heal(_: &Option<RecoveryPhase>) -> Groups<Option<RecoveryPhase>> {
    let change = |change: fn(&mut RecoveryPhase)| -> Simplification<Option<RecoveryPhase>> {
        Box::new(move |heal| {
            heal.as_mut().map(change);
        })
    };
    vec![vec![
        Box::new(|heal| *heal = None),
        change(|heal| heal.then = None),
        change(|heal| {
            heal.outside.clear();
            heal.asks_for = AskedStages::default();
        }),
        change(|heal| heal.outside.truncate(1)),
    ]]
}

#[expect(clippy::ptr_arg, reason = "strategies take it as a function of the whole value")]
pub(super) fn faults(faults: &Vec<Step>) -> Groups<Vec<Step>> {
    let mut groups = removals(faults.len());
    groups.extend(each(faults, fault));
    groups
}

#[expect(clippy::ptr_arg, reason = "strategies take it as a function of the whole value")]
pub(super) fn operations(operations: &Vec<TimedOperation>) -> Groups<Vec<TimedOperation>> {
    let mut groups = removals(operations.len());
    groups.extend(each(operations, operation));
    groups
}

pub(super) fn fault(step: &Step) -> Groups<Step> {
    let on_faults = |change: Box<dyn Fn(&mut Fault)>| -> Simplification<Step> {
        Box::new(move |step| step.faults_mut().iter_mut().for_each(&change))
    };
    let named = step.faults().iter().fold(HostSet::NONE, |all, fault| all.union(fault.named()));
    let without_host = |gone: NodeId| {
        on_faults(Box::new(move |fault| {
            let mut smaller = *fault;
            smaller.leave_out(HostSet::only(gone));
            if !smaller.hits_nobody() {
                *fault = smaller;
            }
        }))
    };
    let fewer_hosts = Vec::from_iter(named.iter()).into_iter().rev().map(without_host).collect();

    let mut trigger: Vec<Simplification<Step>> = vec![
        Box::new(Step::remove_trigger),
        Box::new(|step| step.trigger_mut().into_iter().for_each(|trigger| trigger.nth = 1)),
    ];
    trigger.extend(smaller(|step: &mut Step| Some(&mut step.trigger_mut()?.after_ns)));
    let length = SHARES.map(|part| on_faults(Box::new(move |fault| fault.set_lasts_ns(part.of(fault.lasts_ns())))));
    vec![trigger, fewer_hosts, smaller(|step: &mut Step| Some(&mut step.at_ns)), length.into(), smaller(other_time)]
}

/// The time in a fault that is not its length.
fn other_time(step: &mut Step) -> Option<&mut u64> {
    match &mut step.faults_mut().first_mut()?.effect {
        Effect::SlowDisk { extra_ns: time_ns }
        | Effect::CrashTogether { apart_ns: time_ns, .. }
        | Effect::Hold { after_ns: time_ns, .. }
        | Effect::FailWrites { down_ns: time_ns, .. } => Some(time_ns),
        _ => None,
    }
}

pub(super) fn operation(_: &TimedOperation) -> Groups<TimedOperation> {
    let without_learners: Simplification<TimedOperation> = Box::new(|timed| {
        if let Operation::ChangeMembership { learners, .. } = &mut timed.operation {
            *learners = NodeSet::default();
        }
    });
    vec![vec![without_learners], smaller(|timed: &mut TimedOperation| Some(&mut timed.at_ns))]
}

/// Ends the faults earlier, and removes what would strike after the end.
fn shorter(_: &Plan<()>) -> Vec<Simplification<Plan<()>>> {
    let mut simpler: Vec<Simplification<Plan<()>>> = Vec::new();
    for part in SHARES {
        simpler.push(Box::new(move |plan| {
            let ends_ns = part.of(plan.duration_ns).max(1);
            plan.duration_ns = ends_ns;
            plan.steps.retain(|timed| timed.at_ns < ends_ns);
            plan.operations.retain(|timed| timed.at_ns < ends_ns);
        }));
    }
    simpler
}

/// Removes the last nodes or the first ones, down to each smaller size.
fn fewer_nodes(plan: &Plan<()>, sizes: &[u8]) -> Vec<Simplification<Plan<()>>> {
    let mut simpler: Vec<Simplification<Plan<()>>> = Vec::new();
    for size in sizes.iter().copied().filter(|size| *size < plan.nodes) {
        for is_first in [false, true] {
            simpler.push(Box::new(move |plan| {
                while plan.nodes > size {
                    let gone = if is_first { 0 } else { plan.nodes - 1 };
                    plan.remove_node(NodeId(gone));
                }
            }));
        }
    }
    simpler
}

/// Removes the whole list, then halves of it, quarters, and so on down to single elements.
fn removals<T: 'static>(len: usize) -> Groups<Vec<T>> {
    let sizes = std::iter::successors(Some(len), |size| (*size > 1).then_some(size.div_ceil(2)));
    let of_size = |size: usize| {
        let starts = (0..len).step_by(size.max(1));
        starts.map(move |from| -> Simplification<Vec<T>> {
            Box::new(move |list| {
                list.drain(from.min(list.len())..(from + size).min(list.len()));
            })
        })
    };
    sizes.map(|size| of_size(size).collect()).collect()
}

/// The simplifications of each element of a list.
fn each<T: 'static>(list: &[T], simpler: fn(&T) -> Groups<T>) -> Groups<Vec<T>> {
    let mut groups = Vec::new();
    for (place, element) in list.iter().enumerate() {
        for group in simpler(element) {
            let at_place = |simplify: Simplification<T>| -> Simplification<Vec<T>> {
                Box::new(move |list: &mut Vec<T>| list.get_mut(place).into_iter().for_each(&simplify))
            };
            groups.push(group.into_iter().map(at_place).collect());
        }
    }
    groups
}

/// The simplifications of a field as those of the whole.
fn within<T: 'static, F: 'static>(groups: Groups<F>, field: fn(&mut T) -> &mut F) -> Groups<T> {
    let of_whole = |simplify: Simplification<F>| -> Simplification<T> { Box::new(move |whole| simplify(field(whole))) };
    groups.into_iter().map(|group| group.into_iter().map(of_whole).collect()).collect()
}

/// A smaller time is tried as this part of the present one.
#[derive(Clone, Copy)]
struct Share(u64);

/// 0, a half, three quarters, and seven eighths.
const SHARES: [Share; 4] = [Share(0), Share(4), Share(6), Share(7)];

impl Share {
    /// This part of `ns`, in whole milliseconds where it is long enough.
    fn of(self, ns: u64) -> u64 {
        let part_ns = u64::try_from(u128::from(ns) * u128::from(self.0) / 8).unwrap_or(ns);
        if part_ns > 10 * MS { part_ns / MS * MS } else { part_ns }
    }
}

/// Makes a time smaller. `time_ns` returns `None` where there is none.
fn smaller<T: 'static>(time_ns: fn(&mut T) -> Option<&mut u64>) -> Vec<Simplification<T>> {
    let to_part = |part: Share| -> Simplification<T> {
        Box::new(move |whole| {
            if let Some(time_ns) = time_ns(whole) {
                *time_ns = part.of(*time_ns);
            }
        })
    };
    SHARES.map(to_part).into()
}
