//! Runs that depose one leader after the other, for a Raft that [states facts](crate::Options::with_raft_facts).
//!
//! Most rules of Raft matter only when logs differ. For that, a leader must go before it has repaired the log of its
//! predecessor, which then returns for the next election. Faults that are drawn one by one seldom fit together so, and
//! services and real servers make too few runs to wait for it.

use super::cuts::split;
use super::held_tasks::{longest_hold_ns, small};
use crate::base::{Choice, HostSet, NodeSet};
use crate::plan::{Fault, Plan, TimedFault, Trigger};
use crate::schedule::{Aim, Clients, Entry, FaultClass, Injection, Moment, MomentTrigger, Shape};

/// How many of a million plans become such runs.
const FAILOVER_RUN_PPM: u32 = 500_000;
/// How many of a million other faults they keep.
const KEPT_PPM: u32 = 125_000;
/// In how many of a million such runs of a service clients give up early, and in how many tasks are held.
const IMPATIENT_PPM: u32 = 250_000;
const HELD_PPM: u32 = 500_000;
/// So many tasks are held when a leader returns.
const HOLDS: u32 = 16;
/// In a longer run, the usual faults go on after so many timeouts.
const MOST_TIMEOUTS: u64 = 200;
/// A leader that was elected earlier, or has outlasted its fault, is hit after so many timeouts.
const REIGN_IN_TIMEOUTS: usize = 4;

/// Makes a fault on some nodes of all, for so many ns.
type Outage = fn(NodeSet, NodeSet, u64) -> Fault;

const OUTAGES: [(FaultClass, Outage); 6] = [
    (FaultClass::Partition, |side, _, for_ns| Fault::Partition { side, for_ns }),
    (FaultClass::Isolation, |one, all, for_ns| Fault::Cut { shape: Shape::Isolated, deaf: split(one, all), for_ns }),
    (FaultClass::OneWayPartition, |from, all, for_ns| Fault::OneWayPartition {
        from,
        to: all.difference(from),
        for_ns,
    }),
    (FaultClass::Pause, |nodes, _, for_ns| Fault::Pause { nodes, for_ns }),
    (FaultClass::Crash, |nodes, _, down_ns| Fault::Crash { nodes, down_ns }),
    (FaultClass::ProcessCrash, |nodes, _, down_ns| Fault::ProcessCrash { nodes, down_ns }),
];

/// The ways in which a run deposes its leaders.
#[derive(Debug)]
pub struct Failovers {
    outages: Vec<Outage>,
    /// Client hosts come after them.
    servers: u8,
    /// The longest hold of a task, if this run holds any.
    hold_ns: Option<u64>,
    has_impatient_clients: bool,
}

impl Failovers {
    /// `None` for a run of another kind. `classes` are the faults that the scenario allows.
    pub fn draw(classes: &[FaultClass], servers: u8, choice: &mut Choice) -> Option<Self> {
        let fixed = choice.fixed.classes();
        let is_on = |class| classes.contains(&class) && fixed.as_ref().is_none_or(|fixed| fixed.contains(&class));
        let outages: Vec<Outage> = OUTAGES.iter().filter(|(class, _)| is_on(*class)).map(|(_, make)| *make).collect();
        let is_possible = servers >= 3 && is_on(FaultClass::Ambush) && !outages.is_empty();
        let failovers = Self { outages, servers, hold_ns: None, has_impatient_clients: false };
        (is_possible && choice.chance_ppm(FAILOVER_RUN_PPM)).then_some(failovers)
    }

    /// Varies the clients, and the tasks if it `may_hold` them. Real servers have dense runs for that.
    pub(crate) fn of_service(self, may_hold: bool, shortest_timeout_ns: u64, choice: &mut Choice) -> Self {
        let hold_ns = (choice.chance_ppm(HELD_PPM) && may_hold).then(|| longest_hold_ns(shortest_timeout_ns));
        Self { hold_ns, has_impatient_clients: choice.chance_ppm(IMPATIENT_PPM), ..self }
    }

    /// Replaces most faults of `plan`. `timeout_ns` is the longest election timeout.
    pub fn add_to<Settings>(&self, plan: &mut Plan<Settings>, timeout_ns: u64, choice: &mut Choice) {
        let timeouts = (plan.duration_ns / timeout_ns).min(MOST_TIMEOUTS);
        let has_victims = |Injection { effect, .. }| effect.has_hosts() || effect.closes_links();
        plan.faults.retain(|timed| {
            let is_in_the_way = timed.at_ns < timeouts * timeout_ns && timed.fault.injection().is_some_and(has_victims);
            !is_in_the_way || choice.chance_ppm(KEPT_PPM)
        });

        let (all, commit_ns) = (NodeSet::all(plan.groups()), 2 * (plan.network.latency_ns.1 + plan.disk.write_ns.1));
        // A client that waits for its reply gives a leader without a quorum only one entry.
        if self.has_impatient_clients
            && let Clients::Closed { timeout_ns: patience_ns, .. } = &mut plan.clients
        {
            *patience_ns = (timeout_ns / 8).max(2 * commit_ns).min(*patience_ns);
        }
        let clients = HostSet::all(plan.nodes).difference(HostSet::all(self.servers));
        let mut depose = |at_ns, moment, nth, aim| {
            // The leader's first entries have reached nobody, some servers, or all.
            let latest_ns = *choice.pick(&[0, commit_ns, 2 * commit_ns, 4 * commit_ns, timeout_ns]);
            let trigger = Trigger { moment, nth, after_ns: choice.within((0, latest_ns)), aim };
            let for_ns = choice.within((timeout_ns, 5 * timeout_ns / 2));
            let fault = choice.pick(&self.outages)(NodeSet::all(1), all, for_ns);
            plan.faults.push(sparing(TimedFault { at_ns, trigger: Some(trigger), fault }, clients));
            // A task that has seen its server lead goes on when that has heard from its successor.
            if let Some(each_ns) = self.hold_ns {
                let after_ns = trigger.after_ns + for_ns - choice.within((0, each_ns));
                // If the first task of each step were always held too, the successor's message could overtake nothing.
                let (polls, after) = (u64::MAX << choice.below(2), small(choice));
                let fault = Fault::HoldTasks { nodes: NodeSet::all(1), polls, after, each_ns, times: HOLDS };
                plan.faults.push(TimedFault { at_ns, trigger: Some(Trigger { after_ns, ..trigger }), fault });
            }
        };
        for nth in 1..=timeouts as u32 / 2 {
            depose(0, Moment::LeaderElected, nth, Aim::There);
        }
        // Some Rafts state no commits, and others have no disk.
        let moments = [Moment::LeaderCommits, Moment::WriteStarts].into_iter().cycle();
        for (timeout, moment) in (0..timeouts).step_by(REIGN_IN_TIMEOUTS).zip(moments) {
            depose(timeout * timeout_ns, moment, 1, Aim::Leader);
        }
    }
}

/// Lets the `clients` reach a leader that is isolated, or cut off in one direction, so that its log grows.
fn sparing(timed: TimedFault, clients: HostSet) -> TimedFault {
    match (timed.fault, timed.entry_alone()) {
        (Fault::Cut { .. } | Fault::OneWayPartition { .. }, Some(Entry::OnMoment(trigger, fault))) => {
            TimedFault::of(timed.at_ns, Entry::OnMoment(MomentTrigger { spared: clients, ..trigger }, fault))
        }
        _ => timed,
    }
}
