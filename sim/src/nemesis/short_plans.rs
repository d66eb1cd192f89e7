//! Runs with [short plans](crate::plan::short_plan), for a Raft with [facts](crate::Options::with_raft_facts).
//!
//! Most rules of Raft matter only when logs differ. For that, a leader must be deposed before it has repaired the log
//! of its predecessor, which then returns for the next election. Independent random faults seldom form this sequence,
//! and services and real servers make too few runs to hit it by chance.

use super::held_tasks::{longest_hold_ns, small};
use super::{aimed_timeouts, allows};
use sim_engine::base::{Choice, Fixed, HostSet};
use sim_engine::model::plan::short_plan::{ISOLATION, Scale};
use sim_engine::model::plan::{Action, Clients, Effect, Fault, FaultClass, Plan, Step, Trigger};

/// The chance that such a run keeps one of its other faults, in ppm.
const KEPT_PPM: u32 = 125_000;
/// In how many of a million such runs of a service clients give up early, and in how many tasks are held.
const IMPATIENT_PPM: u32 = 250_000;
const HELD_PPM: u32 = 500_000;
/// The number of task holds when a deposed leader returns.
const HOLDS: u32 = 16;
/// The time from one short plan to the next, in election timeouts, for real servers and for services. A usual run of
/// real servers has room for one plan. The races of a service need many tries, and its steps can be shrunk one by one,
/// so its plans follow each other without a pause.
const PLAN_IN_TIMEOUTS: usize = 16;
const PLAN_OF_SERVICE_IN_TIMEOUTS: usize = 4;

const EFFECTS: [(FaultClass, Effect); 6] = [
    (FaultClass::Partition, Effect::Partition { peers: None }),
    (FaultClass::Isolation, ISOLATION),
    (FaultClass::OneWayPartition, Effect::OneWayPartition { to: HostSet::NONE }),
    (FaultClass::Pause, Effect::Pause),
    (FaultClass::Crash, Effect::Crash),
    (FaultClass::ProcessCrash, Effect::Kill),
];

/// The ways in which a run deposes its leaders.
#[derive(Debug)]
pub struct ShortPlans {
    effects: Vec<Effect>,
    /// The number of servers. They have the lowest ids, and client hosts follow.
    servers: u8,
    /// The longest hold of a task, if this run holds any.
    hold_ns: Option<u64>,
    has_impatient_clients: bool,
    every_timeouts: usize,
}

impl ShortPlans {
    /// `None` if `classes`, the faults that the scenario allows, cannot depose the leader of so many `servers`.
    #[must_use]
    pub fn of(classes: &[FaultClass], servers: u8, fixed: Fixed) -> Option<Self> {
        let is_on = |class| allows(classes, fixed, class);
        let effects: Vec<Effect> = EFFECTS.iter().filter(|(class, _)| is_on(*class)).map(|(_, it)| *it).collect();
        let is_possible = servers >= 3 && is_on(FaultClass::Ambush) && !effects.is_empty();
        let plans =
            Self { effects, servers, hold_ns: None, has_impatient_clients: false, every_timeouts: PLAN_IN_TIMEOUTS };
        is_possible.then_some(plans)
    }

    /// Adapts the plans to a service: they come more often, some runs have impatient clients, and if `may_hold` is
    /// true, some hold tasks. Real servers get such variety from dense runs.
    pub(crate) fn of_service(self, may_hold: bool, shortest_timeout_ns: u64, choice: &mut Choice) -> Self {
        let hold_ns = (choice.chance_ppm(HELD_PPM) && may_hold).then(|| longest_hold_ns(shortest_timeout_ns));
        Self {
            hold_ns,
            has_impatient_clients: choice.chance_ppm(IMPATIENT_PPM),
            every_timeouts: PLAN_OF_SERVICE_IN_TIMEOUTS,
            ..self
        }
    }

    /// Replaces most faults of `plan`. `timeout_ns` is the longest election timeout.
    pub fn add_to<Settings>(&self, plan: &mut Plan<Settings>, timeout_ns: u64, choice: &mut Choice) {
        let timeouts = aimed_timeouts(plan, timeout_ns);
        let has_victims = |effect: &Effect| effect.has_hosts() || effect.closes_links();
        plan.retain_steps(&mut |step| {
            let is_in_the_way = step.at_ns < timeouts * timeout_ns && step.has(has_victims);
            !is_in_the_way || choice.chance_ppm(KEPT_PPM)
        });

        let scale = Scale::new(&plan.network, &plan.disk, (plan.nodes, self.servers), timeout_ns);
        // A client that waits for its reply gives a leader without a quorum only one entry.
        if self.has_impatient_clients
            && let Clients::Closed { timeout_ns: patience_ns, .. } = &mut plan.clients
        {
            *patience_ns = (timeout_ns / 8).max(2 * scale.commit_ns).min(*patience_ns);
        }
        for at_ns in (0..timeouts.max(1)).step_by(self.every_timeouts).map(|timeout| timeout * timeout_ns) {
            for outage in scale.draw_plan(&self.effects, choice) {
                let (trigger, fault) = scale.parts(&outage);
                plan.steps.push(Step::of_action(at_ns, Action::OnMoment(trigger, fault)));
                // Hold tasks just before the fault ends. A task that has seen its server as leader then continues after
                // the server has heard from its successor.
                if let Some(each_ns) = self.hold_ns {
                    let after_ns = trigger.after_ns + fault.for_ns - choice.within((0, each_ns));
                    // If the first task of each step were always held too, the successor's message could overtake
                    // nothing.
                    let (polls, after) = (u64::MAX << choice.below(2), small(choice));
                    let effect = Effect::HoldTasks { polls, after, each_ns, times: HOLDS, at: None };
                    let trigger = Trigger { after_ns, longest_wait_ns: Some(0), ..trigger };
                    plan.steps.push(Step::new(at_ns, Some(trigger), Fault::new(HostSet::all(1), effect, 0)));
                }
            }
        }
    }
}
