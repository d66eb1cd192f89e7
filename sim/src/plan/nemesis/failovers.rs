//! Runs that depose one leader after the other, for a Raft that [states facts](crate::Options::with_raft_facts).
//!
//! Most rules of Raft matter only when logs differ. For that, a leader must go before it has repaired the log of its
//! predecessor, which then returns for the next election. Faults that are drawn one by one seldom fit together so, and
//! services and real servers make too few runs to wait for it.

use super::cuts::split;
use crate::base::{Choice, Choices, NodeSet};
use crate::plan::{Fault, Plan, TimedFault, Trigger};
use crate::schedule::{Aim, FaultClass, Injection, Moment, Shape};

/// How many of a million plans become such runs.
const FAILOVER_RUN_PPM: u32 = 500_000;
/// How many of a million other faults they keep.
const KEPT_PPM: u32 = 125_000;
/// How many of a million of them are [varied](vary).
const VARIED_PPM: u32 = 333_333;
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
pub struct Failovers(Vec<Outage>);

impl Failovers {
    /// `None` for a run of another kind. `classes` are the faults that the scenario allows.
    pub fn draw(classes: &[FaultClass], servers: u8, choice: &mut Choice) -> Option<Self> {
        let fixed = choice.fixed.classes();
        let is_on = |class| classes.contains(&class) && fixed.as_ref().is_none_or(|fixed| fixed.contains(&class));
        let outages: Vec<Outage> = OUTAGES.iter().filter(|(class, _)| is_on(*class)).map(|(_, make)| *make).collect();
        let is_possible = servers >= 3 && is_on(FaultClass::Ambush) && !outages.is_empty();
        (is_possible && choice.chance_ppm(FAILOVER_RUN_PPM)).then_some(Self(outages))
    }

    /// Replaces most faults of `plan`. `timeout_ns` is the longest election timeout. `hold` is the fault that holds the
    /// threads or tasks of a node, if the subject may have one.
    pub fn add_to<Settings>(
        &self,
        plan: &mut Plan<Settings>,
        timeout_ns: u64,
        hold: Option<Fault>,
        choice: &mut Choice,
    ) {
        let timeouts = (plan.duration_ns / timeout_ns).min(MOST_TIMEOUTS);
        let has_victims = |Injection { effect, .. }| effect.has_hosts() || effect.closes_links();
        plan.faults.retain(|timed| {
            let is_in_the_way = timed.at_ns < timeouts * timeout_ns && timed.fault.injection().is_some_and(has_victims);
            !is_in_the_way || choice.chance_ppm(KEPT_PPM)
        });

        let (all, commit_ns) = (NodeSet::all(plan.groups()), 2 * (plan.network.latency_ns.1 + plan.disk.write_ns.1));
        let mut depose = |at_ns, moment, nth, aim| {
            // The leader's first entries have reached nobody, some servers, or all.
            let latest_ns = *choice.pick(&[0, commit_ns, 2 * commit_ns, 4 * commit_ns, timeout_ns]);
            let trigger = Some(Trigger { moment, nth, after_ns: choice.within((0, latest_ns)), aim });
            let for_ns = choice.within((timeout_ns, 5 * timeout_ns / 2));
            plan.faults.push(TimedFault { at_ns, trigger, fault: choice.pick(&self.0)(NodeSet::all(1), all, for_ns) });
        };
        for nth in 1..=timeouts as u32 / 2 {
            depose(0, Moment::LeaderElected, nth, Aim::There);
        }
        // Some Rafts state no commits, and others have no disk.
        let moments = [Moment::LeaderCommits, Moment::WriteStarts].into_iter().cycle();
        for (timeout, moment) in (0..timeouts).step_by(REIGN_IN_TIMEOUTS).zip(moments) {
            depose(timeout * timeout_ns, moment, 1, Aim::Leader);
        }
        let own = &mut Choices::new(choice.clone().below(u64::MAX)).plan();
        if own.chance_ppm(VARIED_PPM) {
            vary(&mut plan.faults, (timeouts, timeout_ns), hold, own);
        }
    }
}

/// Changes the load and the threads around the failovers of the first `timeouts`, each way in half of the calls.
fn vary(faults: &mut Vec<TimedFault>, (timeouts, timeout_ns): (u64, u64), hold: Option<Fault>, choice: &mut Choice) {
    let [has_tails, has_comebacks, has_lulls, has_holds] = [(); 4].map(|()| choice.chance_ppm(500_000));
    for at_ns in (0..timeouts).step_by(REIGN_IN_TIMEOUTS).map(|timeout| timeout * timeout_ns) {
        // A leader whose followers go instead has the longest log, and mostly leads again.
        if has_comebacks && choice.chance_ppm(500_000) {
            let due = faults.iter_mut().filter(|timed| timed.at_ns == at_ns);
            if let Some(trigger) = due.filter_map(|timed| timed.trigger.as_mut()).rfind(|it| it.aim == Aim::Leader) {
                trigger.aim = Aim::Followers;
            }
        }
        // It takes requests that it cannot commit.
        if has_tails {
            faults.push(TimedFault::at(at_ns, Fault::Burst { think_ns: timeout_ns / 32, for_ns: timeout_ns }));
        }
    }
    for nth in 1..=timeouts as u32 / 2 {
        let mut at_win = |after_ns, aim, fault| {
            let trigger = Some(Trigger { moment: Moment::LeaderElected, nth, after_ns, aim });
            faults.push(TimedFault { at_ns: 0, trigger, fault });
        };
        // The old leader is among the followers, and is about to hear from its successor.
        if let Some(hold) = hold.filter(|_| has_holds) {
            at_win(0, *choice.pick(&[Aim::There, Aim::Followers, Aim::Followers]), hold);
        }
        // It then catches up without new entries.
        if has_lulls && choice.chance_ppm(333_333) {
            at_win(choice.within((0, timeout_ns / 2)), Aim::Named, Fault::Lull { for_ns: 2 * timeout_ns });
        }
    }
}
