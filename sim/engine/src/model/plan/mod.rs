//! What one run is given, as plain data: the [`Plan`], and the types of its fields.
//!
//! A plan decides the large things of a run, and the seed the small ones, such as each latency and each loss. Both
//! together are the whole run. A plan can be printed, edited and shrunk.

// | What | Files |
// |---|---|
// | When faults are injected | `step.rs`, `triggers.rs`, and `short_plan.rs` for faults that take turns |
// | Their effects, hosts and lengths | `effect.rs`, `fault.rs`, and `words.rs` for their text |
// | What lasts for the whole run | `surroundings.rs`, `latency.rs`, `order.rs` |
// | Operators, and the time after the faults | `operation.rs`, `recovery.rs` |
// | How seeds draw plans | `nemesis/`, `recipe.rs`, and `narrowing.rs` for what a test leaves out |
// | Plans in words | `text.rs`, `parts.rs` |
// | What a tape adds | `decisions/` |
// | The JSON of steps | `json.rs` |

mod classes;
mod client_model;
#[doc(hidden)]
pub mod decisions;
mod effect;
mod error;
mod fault;
#[doc(hidden)]
pub mod faults;
mod host_roles;
mod json;
mod latency;
mod limits;
mod narrowing;
mod operation;
#[doc(hidden)]
pub mod order;
pub mod parts;
mod recipe;
mod recovery;
#[doc(hidden)]
pub mod short_plan;
mod step;
mod surroundings;
pub(crate) mod text;
mod triggers;
mod validation;
#[doc(hidden)]
pub mod without;
mod words;

use std::ops::Range;

use serde::Serialize;

pub(crate) use self::classes::class_of;
#[doc(hidden)]
pub use self::classes::{FaultClass, FaultCounts};
#[doc(hidden)]
pub use self::client_model::ClientModel;
#[doc(hidden)]
pub use self::decisions::{Decision, Decisions, Jitter, Otherwise};
pub(crate) use self::effect::{CutLinks, Direction};
#[doc(hidden)]
pub use self::effect::{Effect, HoldPoint, Shape, StartOrder, WriteError};
#[doc(hidden)]
pub use self::error::LONGEST_NS;
pub use self::error::PlanError;
#[doc(hidden)]
pub use self::fault::Fault;
#[doc(hidden)]
pub use self::host_roles::HostRole;
pub use self::latency::{LatencyShape, LinkLatency};
#[doc(hidden)]
pub use self::limits::{MAX_CLIENTS, MAX_EVENTS_BY_PRIORITY, MAX_PLANNED};
pub use self::operation::{Operation, OperationClass, TimedOperation};
#[doc(hidden)]
pub use self::order::{Engine, Pct};
pub use self::recipe::Recipe;
#[doc(hidden)]
pub use self::recovery::is_timely;
pub use self::recovery::{AskedStages, Outside, RecoveryPhase};
pub use self::step::Burst;
pub(crate) use self::step::Entry;
#[doc(hidden)]
pub use self::step::{Action, Step};
#[doc(hidden)]
pub use self::surroundings::Background;
pub use self::surroundings::{Clients, DiskPlan, Network};
pub(crate) use self::triggers::Milestone;
#[doc(hidden)]
pub use self::triggers::{Aim, CallTrigger, Calls, FactKind, MAX_KINDS, Moment, Trigger, WriteKind};
pub(crate) use self::words::{ProcessRole, Wording, clocks_in_words};
#[doc(hidden)]
pub use classes::Family;

use crate::base::{MAX_NODES, NodeId, NodeSet, sort_by_key};

/// The factor by which a long run is extended to confirm that a size keeps growing.
#[doc(hidden)]
pub const PROLONGED: u64 = 4;

/// Everything that a run is given, apart from its seed. Times are nanoseconds of virtual time since the cluster was
/// ready.
///
/// A `Scenario` draws plans from seeds. To write one yourself, start from [`Plan::new`]:
///
/// ```
/// use sim::faults::{Effect, Fault, Step};
/// use sim::{NodeId, Plan};
///
/// let crash = Fault::new(NodeId(0), Effect::Crash, 300_000_000);
/// let plan = Plan { duration_ns: 2_000_000_000, steps: vec![Step::at(500_000_000, crash)], ..Plan::new(3, ()) };
/// assert_eq!(plan.validate(), Ok(()));
/// ```
///
/// `{:?}` prints every field. `{:#?}` prints a summary in words: proptest shows a failing case in this format.
// `stored/plans/` implements `Deserialize`.
#[derive(Clone, PartialEq, Serialize)]
pub struct Plan<Settings> {
    /// The number of nodes: 1 to 7 for a Raft, and up to 64 for other protocols.
    pub nodes: u8,
    /// The members of the cluster at the start, all of them voters. The other nodes run too, but belong to no cluster
    /// until an operator adds them. A cluster of more than seven nodes has no operators, and this is its first seven.
    pub members: NodeSet,
    /// When the faults end. The run ends then too, unless it has a [recovery phase](Self::recovery).
    pub duration_ns: u64,
    /// The configuration of the protocol, the same for all nodes.
    pub settings: Settings,
    /// How the network behaves during the whole run.
    pub network: Network,
    /// The latency of each link while the faults last, ordered by sender, then receiver. Where the list is empty, all
    /// links have [`Network::latency_ns`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkLatency>,
    /// How the disks behave during the whole run.
    pub disk: DiskPlan,
    /// For each node, how much its clock gains in microseconds a second. A negative number is a slow clock.
    pub clock_drift_ppm: Vec<i32>,
    /// How many clients there are, and how often they send requests.
    pub clients: Clients,
    /// A tape stores it in a field of its own, outside the plan.
    #[doc(hidden)]
    #[serde(skip)]
    pub client_model: ClientModel,
    /// The times in which the clients send requests faster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bursts: Vec<Burst>,
    /// How the faults were drawn. `None` if no nemesis has drawn them. It has no effect on the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recipe: Option<Recipe>,
    /// The faults, and when each of them strikes.
    pub steps: Vec<Step>,
    /// What an operator asks the cluster to do, and when.
    pub operations: Vec<TimedOperation>,
    /// Which [knobs](crate::knob) are small. Knobs are divided into 64 groups by the hash of their names. If bit `g` is
    /// set, the knobs of group `g` are small.
    #[serde(skip_serializing_if = "json::is_default")]
    pub small_knobs: u64,
    /// The phase after the faults, in which the cluster must recover. If it is `None`, the run ends at `duration_ns`.
    pub recovery: Option<RecoveryPhase>,
    /// The checkers and stages that the run opts out of, besides those that its subject
    /// names. A tape stores them in a field of its own, outside the plan.
    #[serde(skip)]
    pub without: Vec<&'static str>,
    /// How the next event is chosen.
    pub engine: Engine,
    /// What `SystemTime` shows at the start with the feature `hermetic`, in seconds since 1970. By default, that is
    /// 2030-01-01. Real servers have their date in their settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub date_s: Option<u64>,
}

impl<Settings> Plan<Settings> {
    /// A plan in which nothing goes wrong for one second. All `nodes` are voters, messages and writes take no time,
    /// and there are no clients.
    pub fn new(nodes: u8, settings: Settings) -> Self {
        Self {
            nodes,
            members: NodeSet::all(nodes),
            duration_ns: 1_000_000_000,
            settings,
            network: Network::default(),
            links: Vec::new(),
            disk: DiskPlan::default(),
            clock_drift_ppm: vec![0; nodes.into()],
            clients: Clients::Closed { count: 0, think_ns: (1, 1), timeout_ns: 1 },
            client_model: ClientModel::default(),
            bursts: Vec::new(),
            recipe: None,
            steps: Vec::new(),
            operations: Vec::new(),
            small_knobs: 0,
            recovery: None,
            without: Vec::new(),
            engine: Engine::Time,
            date_s: None,
        }
    }

    /// A copy of the plan with other settings.
    #[must_use]
    pub fn with_settings<T>(&self, settings: T) -> Plan<T> {
        Plan {
            nodes: self.nodes,
            members: self.members,
            duration_ns: self.duration_ns,
            settings,
            network: self.network,
            links: self.links.clone(),
            disk: self.disk,
            clock_drift_ppm: self.clock_drift_ppm.clone(),
            clients: self.clients,
            client_model: self.client_model,
            bursts: self.bursts.clone(),
            recipe: self.recipe,
            steps: self.steps.clone(),
            operations: self.operations.clone(),
            small_knobs: self.small_knobs,
            recovery: self.recovery.clone(),
            without: self.without.clone(),
            engine: self.engine,
            date_s: self.date_s,
        }
    }

    /// Adds a burst, in which clients pause for at most `think_ns`. It begins at `at_ns`, after any existing step with
    /// the same time, and lasts for `for_ns`.
    pub fn add_burst(&mut self, at_ns: u64, for_ns: u64, think_ns: u64) {
        self.bursts.push(Burst { at_ns, for_ns, think_ns, after_steps: self.steps.len() });
    }

    /// Keeps the steps for which `is_kept` returns true. Each burst stays between the same steps.
    pub fn retain_steps(&mut self, is_kept: &mut dyn FnMut(&mut Step) -> bool) {
        let mut removed = Vec::new();
        for (index, mut step) in std::mem::take(&mut self.steps).into_iter().enumerate() {
            if is_kept(&mut step) {
                self.steps.push(step);
            } else {
                removed.push(index);
            }
        }
        for burst in &mut self.bursts {
            burst.after_steps -= removed.partition_point(|index| *index < burst.after_steps);
        }
    }

    /// Removes all steps and bursts, and lets all knobs have their usual values.
    pub fn clear_faults(&mut self) {
        self.steps.clear();
        self.bursts.clear();
        self.small_knobs = 0;
    }

    /// Shortens the faults that would last beyond `end_ns` if they began at the time of their step.
    #[doc(hidden)]
    pub fn end_faults_by(&mut self, end_ns: u64) {
        for step in &mut self.steps {
            let left_ns = end_ns.saturating_sub(step.at_ns);
            for fault in step.faults_mut() {
                fault.set_lasts_ns(fault.lasts_ns().min(left_ns));
            }
        }
    }

    /// The faults of all steps.
    pub fn faults(&self) -> impl Iterator<Item = &Fault> {
        self.steps.iter().flat_map(Step::faults)
    }

    /// Mutable references to the faults of all steps.
    pub fn faults_mut(&mut self) -> impl Iterator<Item = &mut Fault> {
        self.steps.iter_mut().flat_map(Step::faults_mut)
    }

    /// True if `is_meant` returns true for the effect of some fault.
    #[doc(hidden)]
    pub fn has(&self, is_meant: fn(&Effect) -> bool) -> bool {
        self.steps.iter().any(|step| step.has(is_meant))
    }

    /// The number of faults that break something.
    #[doc(hidden)]
    pub fn fault_count(&self) -> u64 {
        self.faults().filter(|fault| fault.effect.is_fault()).count() as u64
    }

    /// Calls `each` with all entries and their times, in the order of their numbers.
    pub(crate) fn for_entries(&self, each: &mut dyn FnMut(u64, Entry)) {
        step::for_entries(&self.steps, &self.bursts, each);
    }

    #[doc(hidden)]
    pub fn entry_count(&self) -> usize {
        let of_step = |step: &Step| step.faults().len() + usize::from(step.waits_for_call());
        self.bursts.len() + self.steps.iter().map(of_step).sum::<usize>()
    }

    /// When each fault, wait and burst begins, and when it would end without a trigger.
    #[doc(hidden)]
    pub fn spans_ns(&self) -> Vec<(u64, u64)> {
        let mut spans = Vec::new();
        self.for_entries(&mut |at_ns, entry| {
            let lasts_ns = match entry {
                Entry::Wait(CallTrigger { for_ns, .. }, _) | Entry::Burst(Burst { for_ns, .. }) => for_ns,
                Entry::Now(fault) | Entry::OnMoment(_, fault) | Entry::OnCall(fault) => fault.lasts_ns(),
            };
            spans.push((at_ns, at_ns.saturating_add(lasts_ns)));
        });
        spans
    }

    /// Maps the times of all steps, bursts and operations, and the plan's duration, through `moved`, which must be
    /// monotonic. Lengths follow from the mapped ends, but only shrink unless `may_grow` is true.
    #[doc(hidden)]
    pub fn retime(&mut self, moved: &dyn Fn(u64) -> u64, may_grow: bool) {
        let length = |at_ns: u64, for_ns: u64| {
            let new_ns = moved(at_ns.saturating_add(for_ns)).saturating_sub(moved(at_ns));
            if may_grow { new_ns } else { new_ns.min(for_ns) }
        };
        for step in &mut self.steps {
            let at_ns = step.at_ns;
            step.faults_mut().iter_mut().for_each(|fault| fault.set_lasts_ns(length(at_ns, fault.lasts_ns())));
            if let Action::OnCall(trigger, _) = &mut step.action {
                trigger.for_ns = length(at_ns, trigger.for_ns);
            }
            step.at_ns = moved(at_ns);
        }
        for burst in &mut self.bursts {
            (burst.at_ns, burst.for_ns) = (moved(burst.at_ns), length(burst.at_ns, burst.for_ns));
        }
        self.operations.iter_mut().for_each(|timed| timed.at_ns = moved(timed.at_ns));
        self.duration_ns = moved(self.duration_ns).max(1);
    }

    /// Keeps the steps and bursts for whose `at_ns` `is_kept` returns true.
    #[doc(hidden)]
    pub fn retain_times(&mut self, is_kept: &dyn Fn(u64) -> bool) {
        self.steps.retain(|step| is_kept(step.at_ns));
        self.bursts.retain(|burst| is_kept(burst.at_ns));
    }

    /// Calls `is_kept` once for each entry, first for those of the steps and then for the bursts, and removes the
    /// entries for which it returns false. If a wait for a call is removed, its faults are injected at the time of
    /// their step.
    #[doc(hidden)]
    pub fn retain_entries(&mut self, is_kept: &mut dyn FnMut() -> bool) {
        for mut step in std::mem::take(&mut self.steps) {
            let loses_wait = step.waits_for_call() && !is_kept();
            let is_left = step.retain_faults(&mut |_| is_kept());
            if loses_wait {
                self.steps.extend(step.faults().iter().map(|fault| Step::at(step.at_ns, *fault)));
            } else if is_left {
                self.steps.push(step);
            }
        }
        self.bursts.retain(|_| is_kept());
    }

    /// Sorts the bursts by time, and places each before the first step that does not begin earlier. A tape then lists
    /// steps and bursts in the order of time.
    #[doc(hidden)]
    pub fn order_bursts(&mut self) {
        sort_by_key(&mut self.bursts, |burst| burst.at_ns);
        for burst in &mut self.bursts {
            burst.after_steps = self.steps.iter().take_while(|step| step.at_ns < burst.at_ns).count();
        }
    }

    /// Removes `gone` from a cluster of at least two, with everything that hits only this node. The nodes after it get
    /// the next lower numbers.
    #[doc(hidden)]
    pub fn remove_node(&mut self, gone: NodeId) {
        let (before, mut pair) = (usize::from(self.nodes), 0..);
        self.links.retain(|_| pair.next().is_none_or(|pair| ![pair / before, pair % before].contains(&gone.index())));
        self.nodes -= 1;
        self.clock_drift_ppm.remove(gone.index());
        self.members = self.members.renumbered_without(gone);
        if self.members.is_empty() || self.nodes >= MAX_NODES as u8 {
            self.members = NodeSet::all(self.nodes);
        }
        self.steps.retain_mut(|step| {
            if let Action::OnMoment(trigger, _) = &mut step.action {
                trigger.spared = trigger.spared.renumbered_without(gone);
            }
            step.retain_faults(&mut |fault| {
                fault.remove_host(gone);
                !fault.hits_nobody()
            })
        });
        self.operations.retain_mut(|timed| {
            timed.operation.renumber_without(gone);
            timed.operation.validate(self.nodes).is_ok()
        });
    }

    /// Switches off something that lasts for the whole run.
    #[doc(hidden)]
    pub fn remove(&mut self, background: Background) {
        background.remove_from(&mut self.network, &mut self.disk, &mut self.links, &mut self.clock_drift_ppm);
    }

    /// Keeps only the steps and bursts that begin within `period`, and repeats them so that they occur `times` times in
    /// a row. Cuts each fault at the end of its period, and extends the plan by the added periods.
    #[doc(hidden)]
    pub fn repeat(&mut self, times: u32, period: &Range<u64>) {
        self.retain_times(&|at_ns| period.contains(&at_ns));
        let (mut steps, bursts) = (std::mem::take(&mut self.steps), std::mem::take(&mut self.bursts));
        for step in &mut steps {
            let left_ns = period.end - step.at_ns;
            let outlasting = step.faults_mut().iter_mut().filter(|fault| fault.lasts_ns() > left_ns);
            outlasting.for_each(|fault| fault.set_lasts_ns(left_ns));
        }
        let duration_ns = self.duration_ns;
        for number in 0..u64::from(times) {
            let later = |at_ns: u64| at_ns.saturating_add(number.saturating_mul(period.end - period.start));
            self.steps.extend(steps.iter().map(|step| Step { at_ns: later(step.at_ns), ..step.clone() }));
            self.bursts.extend(bursts.iter().map(|burst| Burst { at_ns: later(burst.at_ns), ..*burst }));
            self.duration_ns = later(duration_ns);
        }
        self.order_bursts();
    }

    /// Makes a long run [`PROLONGED`] times as long, by repeating the steps of its second half.
    #[doc(hidden)]
    pub fn prolong(&mut self) {
        let half_ns = self.duration_ns / 2;
        for place in 0..self.steps.len() {
            for round in 1..2 * PROLONGED - 1 {
                let step = &self.steps[place];
                if step.at_ns >= half_ns {
                    self.steps.push(Step { at_ns: step.at_ns.saturating_add(round * half_ns), ..step.clone() });
                }
            }
        }
        self.duration_ns = self.duration_ns.saturating_mul(PROLONGED);
    }
}
