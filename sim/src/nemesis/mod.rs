//! The nemesis: draws from a seed which faults happen in a run, and when.
//!
//! It uses swarm testing (Groce et al., ISSTA 2012): each class of faults is on or off for a whole run. So some runs
//! have only one class of faults, and others have combinations that would be lost in a run with all classes on.

mod aimed_errors;
mod aimed_writes;
pub(crate) mod around_facts;
mod busy_operator;
mod compound_writes;
mod cuts;
mod fault_points;
mod faults;
mod held_tasks;
mod holds;
mod long_runs;
pub(crate) mod lost_disks;
mod lost_snapshots;
mod operations;
mod pace;
mod race_runs;
mod ready_made;
mod roles;
pub(crate) mod services;
pub(crate) mod short_plans;
mod stragglers;
mod surroundings;

pub(crate) use aimed_errors::AimedErrors;
pub(crate) use aimed_writes::{AimedWrites, add_crashes_at_wrong_disks};
pub(crate) use busy_operator::{add_busy_operator, aim_at_changes};
pub(crate) use compound_writes::{add_compound_crashes, add_sync_crashes};
pub(crate) use fault_points::{add_fault_points, shrink_knobs_of_first_fault_points};
use faults::{Draw, draw_faults, is_frequent};
pub(crate) use held_tasks::{add_first_hold, add_held_tasks, vary_held_tasks};
pub(crate) use holds::add_holds;
pub(crate) use long_runs::lengthen;
pub(crate) use lost_snapshots::LostSnapshot;
use operations::{draw_members, draw_operations};
pub(crate) use pace::Pace;
pub(crate) use race_runs::{draw_place, make_burst_run, make_race_run};
pub(crate) use roles::{harms_its_hosts, hasten, spread};
pub(crate) use stragglers::{add_last_cut, make_long_absence};
pub(crate) use surroundings::fit_latencies;
use surroundings::{draw_disk, draw_drift, draw_links, draw_network};

use sim_engine::base::{Choice, Fixed, MAX_HOSTS, MAX_NODES, NodeId, NodeSet};
use sim_engine::model::plan::{
    Clients, FaultClass, LONGEST_NS, MAX_CLIENTS, OperationClass, Outside, Plan, PlanError, Recipe, RecoveryPhase,
    is_timely,
};

const US: u64 = 1_000;
const MS: u64 = 1_000_000;
/// The smallest value for the longest election timeout.
const SHORTEST_TIMEOUT_NS: u64 = 100_000;

/// True if `class` is among the `classes` of a scenario, and neither `--faults` nor an opt-out removes it.
pub(crate) fn allows(classes: &[FaultClass], fixed: Fixed, class: FaultClass) -> bool {
    classes.contains(&class) && !fixed.removes(class) && fixed.classes().is_none_or(|chosen| chosen.contains(&class))
}

/// The election timeouts at the start of `plan` that get aimed faults. After them, a long run keeps its usual faults.
fn aimed_timeouts<Settings>(plan: &Plan<Settings>, timeout_ns: u64) -> u64 {
    (plan.duration_ns / timeout_ns).min(200)
}

/// Draws plans from seeds: which faults a run has, how many nodes and clients, and what operators ask for.
///
/// Start from [`Nemesis::plain`] and change the fields that your test is about. Fields that end with `_ppm` say in how
/// many of a million runs something happens.
///
/// # Which classes a run has
///
/// Each run enables a random subset of the classes. `connection_reset` and `accept_error` are each enabled in about one
/// run in four of a `Test` or a standard scenario, even if they are in [`about`](Self::about).
///
/// If the protocol returns true from `trusts_clocks`, its clocks only drift: they never jump or stop.
///
/// A nemesis with `crash` gets three more classes, if the subject supports them:
///
/// - `torn_write` needs `Disk::torn`, and the class `lost_write`.
/// - `rolling_upgrade` needs `upgraded`.
/// - `process_crash` needs `Disk::HAS_CACHE` or `sim::fs`. It kills a sans-IO node only during a write, and a service
///   on tokio or a real server at any time.
///
/// No ready-made nemesis has `reordered_writes`, `accept_error`, `wipe`, or the six classes that are outside Raft's
/// contract: `lying_sync`, `bit_rot`, `lost_log`, `empty_disk`, `empty_majority` and `old_disk`. Add them to
/// [`faults`](Self::faults) if your protocol promises to survive them. Most of them need a method of `Disk` or
/// `Subject`. If that method is missing, the test's output names it.
///
/// A cluster of more than seven [nodes](Self::nodes) gets no membership changes or leadership transfers, and no `wipe`,
/// `lying_sync`, `bit_rot` or `lost_log`.
#[derive(Clone, Debug)]
pub struct Nemesis {
    /// The possible sizes of the cluster, each with a weight: `[(3, 2), (5, 1)]` gives three nodes in two of three
    /// runs. A Raft has at most 7 nodes, and any other protocol at most 64.
    ///
    /// With more than seven nodes, each fault divides the nodes into up to seven groups, and treats each group as one
    /// node. A group is a single node, a minority, a role of a `Test`, or a random set.
    pub nodes: Vec<(u8, u64)>,
    /// The classes of faults that may happen.
    pub faults: Vec<FaultClass>,
    /// Those of `faults` that the scenario is about. They are on in every run, and are injected as often as crashes
    /// are.
    pub about: Vec<FaultClass>,
    /// The number of message types of the protocol, for faults that wait until a certain message is sent.
    pub message_kinds: u8,
    /// The classes of operations that an operator may ask for.
    pub operations: Vec<OperationClass>,
    /// In how many of a million runs each class of operations is on.
    pub operations_ppm: u32,
    /// How many of a million runs of a Raft have a [recovery phase](RecoveryPhase) after the faults. In a scenario
    /// [with liveness](crate::Scenario::with_liveness), all runs of any protocol have one.
    pub heal_ppm: u32,
    /// The states that nodes outside the healthy quorum may be in.
    pub outside: Vec<Outside>,
    /// The shortest and the longest length of the fault phase, `Plan::duration_ns`, as multiples of the longest
    /// election timeout.
    pub duration: (u64, u64),
    /// The smallest and the largest number of clients. Both may be 0.
    pub clients: (u64, u64),
    /// In how many of a million runs clients send few requests. Then the logs of several nodes are often equal during
    /// an election.
    pub quiet_ppm: u32,
    /// In how many of a million runs one client sends requests at a fixed rate without waiting for answers
    /// ([`Clients::Stream`]).
    pub open_ppm: u32,
    /// True if messages on a link arrive [in order](crate::plan::Network::keeps_order), as on a TCP connection.
    /// `faults` must then contain no class in which messages arrive twice or late.
    pub keeps_order: bool,
}

impl Nemesis {
    /// A nemesis for any protocol, with these classes of faults. Clusters have three or five nodes and a few clients.
    /// There are no operators.
    #[must_use]
    pub fn plain(faults: &[FaultClass]) -> Self {
        Self {
            nodes: vec![(3, 2), (5, 1)],
            faults: faults.to_vec(),
            about: Vec::new(),
            message_kinds: 1,
            operations: Vec::new(),
            operations_ppm: 0,
            heal_ppm: 0,
            outside: Vec::new(),
            duration: (10, 40),
            clients: (1, 4),
            quiet_ppm: 0,
            open_ppm: 0,
            keeps_order: false,
        }
    }

    /// Checks that the fields make sense together with these election timeouts.
    ///
    /// # Errors
    /// The first field with a value that makes no sense.
    pub(crate) fn validate(&self, election_timeout_ns: (u64, u64)) -> Result<(), PlanError> {
        let wrong = |field, problem: String| Err(PlanError { field, problem });
        let (shortest_ns, longest_ns) = election_timeout_ns;
        if let Some((nodes, _)) = self.nodes.iter().find(|(nodes, _)| !(1..=MAX_HOSTS as u8).contains(nodes)) {
            return wrong("nemesis.nodes", format!("a cluster of {nodes}; it must have 1 to {MAX_HOSTS} nodes"));
        }
        if self.nodes.iter().all(|(_, weight)| *weight == 0) {
            return wrong("nemesis.nodes", "there is no size with a weight above 0".to_owned());
        }
        for (field, (least, most)) in [("nemesis.duration", self.duration), ("nemesis.clients", self.clients)] {
            if least > most {
                return wrong(
                    field,
                    format!("({least}, {most}): the first number must not be greater than the second"),
                );
            }
        }
        if self.clients.1 > MAX_CLIENTS.into() {
            return wrong("nemesis.clients", format!("{} clients; the limit is {MAX_CLIENTS}", self.clients.1));
        }
        let range = format!("({shortest_ns}, {longest_ns})");
        if shortest_ns > longest_ns {
            return wrong("election_timeout_ns", format!("{range}: the shortest timeout comes first"));
        }
        if longest_ns < SHORTEST_TIMEOUT_NS {
            return wrong(
                "election_timeout_ns",
                format!("{range}: these are nanoseconds, and the second must be at least {SHORTEST_TIMEOUT_NS}"),
            );
        }
        if longest_ns > LONGEST_NS {
            return wrong("election_timeout_ns", format!("{range}: the longest time is {LONGEST_NS}"));
        }
        if self.duration.1.saturating_mul(longest_ns) > LONGEST_NS {
            let most = self.duration.1;
            return wrong(
                "nemesis.duration",
                format!("{most} times {longest_ns} ns; the longest run has {LONGEST_NS}"),
            );
        }
        Ok(())
    }

    /// Adds `hosts` client hosts to each cluster size, and drops the sizes above 64. If a size of at most seven is
    /// left, it also drops the sizes that the client hosts have pushed above seven.
    ///
    /// # Errors
    /// If no size with a weight above 0 is left.
    pub(crate) fn add_client_hosts(&mut self, hosts: u8) -> Result<(), PlanError> {
        self.nodes.iter_mut().for_each(|(nodes, _)| *nodes = nodes.saturating_add(hosts));
        let has_small = self.nodes.iter().any(|(nodes, weight)| usize::from(*nodes) <= MAX_NODES && *weight > 0);
        let has_grown = |nodes: usize| nodes > MAX_NODES && nodes <= MAX_NODES + usize::from(hosts);
        self.nodes.retain(|(nodes, _)| usize::from(*nodes) <= MAX_HOSTS && !(has_small && has_grown((*nodes).into())));
        if self.nodes.iter().all(|(_, weight)| *weight == 0) {
            let problem =
                format!("with {hosts} client hosts, each cluster has more than the limit of {MAX_HOSTS} nodes");
            return Err(PlanError { field: "nemesis.nodes", problem });
        }
        Ok(())
    }

    /// The sizes of clusters with their weights. If `lacks_small` is true, clusters of one or two nodes are left out,
    /// unless there are no others.
    fn sizes(&self, lacks_small: bool) -> impl Iterator<Item = (u8, u64)> + Clone {
        let is_large = |(nodes, weight): &(u8, u64)| *nodes > 2 && *weight > 0;
        let keeps_all = !lacks_small || !self.nodes.iter().any(is_large);
        self.nodes.iter().copied().filter(move |size| keeps_all || is_large(size))
    }

    /// Removes what a test opts out of with these `names`.
    #[cfg(feature = "proptest")]
    pub(crate) fn remove(&mut self, names: &[&str]) {
        self.nodes = self.sizes(names.contains(&sim_engine::model::plan::without::SMALL_CLUSTERS)).collect();
        self.faults.retain(|class| !class.is_removed_by(names));
        self.outside.retain(|state| !state.is_removed_by(names));
    }

    /// Draws the size of the cluster.
    pub fn draw_nodes(&self, choice: &mut Choice) -> u8 {
        if let Some(nodes) = choice.fixed.nodes {
            return nodes;
        }
        let sizes = self.sizes(choice.fixed.lacks_small_clusters);
        let total = sizes.clone().fold(0, |total: u64, (_, weight)| total.saturating_add(weight));
        let mut drawn = choice.below(total);
        for (nodes, weight) in sizes {
            if drawn < weight {
                return nodes;
            }
            drawn -= weight;
        }
        1
    }

    /// Draws a plan for a cluster of `nodes` nodes. `election_timeout_ns` are the shortest and the longest election
    /// timeout of the protocol. Latencies, the lengths of faults and the gaps between them are drawn relative to the
    /// longest election timeout.
    ///
    /// A protocol without elections gives the range of its most important timeouts instead.
    pub fn draw<Settings>(
        &self,
        choice: &mut Choice,
        nodes: u8,
        settings: Settings,
        election_timeout_ns: (u64, u64),
    ) -> Plan<Settings> {
        self.draw_plan(choice, nodes, election_timeout_ns, false).with_settings(settings)
    }

    /// Like [`draw`](Self::draw), for a subject that is [paced](crate::Options::paced).
    pub fn draw_paced<Settings>(
        &self,
        choice: &mut Choice,
        nodes: u8,
        settings: Settings,
        election_timeout_ns: (u64, u64),
    ) -> Plan<Settings> {
        self.draw_plan(choice, nodes, election_timeout_ns, true).with_settings(settings)
    }

    fn draw_plan(&self, choice: &mut Choice, nodes: u8, election_timeout_ns: (u64, u64), is_paced: bool) -> Plan<()> {
        let mut plan = self.draw_for_groups(choice, nodes, election_timeout_ns, is_paced);
        spread(&mut plan, &[], 0, true, choice);
        plan
    }

    /// Draws a plan whose faults are yet to be [spread] over its nodes.
    pub(crate) fn draw_for_groups(
        &self,
        choice: &mut Choice,
        nodes: u8,
        election_timeout_ns: (u64, u64),
        is_paced: bool,
    ) -> Plan<()> {
        let Some(mut faults) = choice.fixed.classes() else {
            return self.draw_with_own_classes(choice, nodes, election_timeout_ns, is_paced);
        };
        // With a few classes, swarm testing would leave many runs without any fault.
        faults.retain(|class| self.faults.contains(class));
        let narrowed = Self { about: faults.clone(), faults, ..self.clone() };
        narrowed.draw_with_own_classes(choice, nodes, election_timeout_ns, is_paced)
    }

    fn draw_with_own_classes(
        &self,
        choice: &mut Choice,
        nodes: u8,
        election_timeout_ns: (u64, u64),
        is_paced: bool,
    ) -> Plan<()> {
        let (pace, is_large) = (Pace::of(is_paced), usize::from(nodes) > MAX_NODES);
        // Nothing overflows with these numbers. If they are too large, the plan is refused for its duration.
        let tempo_ns = election_timeout_ns.1.min(LONGEST_NS);
        let mut on = self.draw_classes(choice, nodes, pace);
        on.retain(|class| !(is_large && class.needs_raft()));
        let is_on = |class| on.contains(&class);
        let duration_ns = choice.within(self.duration).saturating_mul(election_timeout_ns.1);
        let planned_ns = if duration_ns > LONGEST_NS { tempo_ns } else { duration_ns };
        let mut network = draw_network(choice, is_on, tempo_ns, pace);
        let links = match is_on(FaultClass::UnevenLatency) {
            true => draw_links(choice, &network, nodes, tempo_ns),
            false => Vec::new(),
        };
        let disk = draw_disk(choice, is_on, tempo_ns, pace);
        let most_drift = if is_on(FaultClass::ClockDrift) { *choice.pick(&[500, 10_000, 100_000]) } else { 0 };
        let clock_drift_ppm = NodeId::all(nodes).map(|_| draw_drift(choice, most_drift)).collect();
        let mut clients = self.draw_clients(choice, tempo_ns);
        let draw = Draw {
            nodes: nodes.min(MAX_NODES as u8),
            is_large,
            tempo_ns,
            message_kinds: self.message_kinds,
            latency_ns: network.latency_ns.1,
            write_ns: disk.write_ns.1,
        };
        let faults = draw_faults(choice, &on, self, &draw, planned_ns, pace);
        // These come last, so that another class of operations does not change the faults of existing seeds.
        let asked: Vec<OperationClass> =
            self.operations.iter().copied().filter(|_| !is_large && choice.chance_ppm(self.operations_ppm)).collect();
        let mut members = draw_members(choice, &asked, nodes);
        // There must be a node that can replace the wiped one.
        if is_on(FaultClass::Wipe) && members == NodeSet::all(nodes) {
            members = members.without(NodeId(choice.below(u64::from(nodes)) as u8));
        }
        let operations = draw_operations(choice, &asked, nodes, members, planned_ns, tempo_ns, pace);
        let mut heal =
            self.draw_heal(choice, election_timeout_ns).filter(|_| is_timely(&network, &disk, election_timeout_ns));
        if let Some(heal) = &mut heal
            && !self.operations.is_empty()
            && let has_bystanders = heal.outside.contains(&Outside::Connected)
            && choice.chance_ppm(if has_bystanders { pace.then_with_bystanders_ppm } else { pace.then_ppm })
        {
            heal.then = Some(*choice.pick(&self.operations));
        }
        // Many commands at once, from a client that does not wait for answers.
        if choice.chance_ppm(self.open_ppm)
            && let Clients::Closed { count: 1.., timeout_ns, .. } = clients
        {
            clients = Clients::Stream { every_ns: choice.within((tempo_ns / 40, tempo_ns / 4)), timeout_ns };
        }
        network.first_ppm = *choice.pick(&[0, 150_000, 400_000, 700_000]);
        network.keeps_order = self.keeps_order;
        Plan {
            members,
            duration_ns,
            network,
            links,
            disk,
            clock_drift_ppm,
            clients,
            recipe: Some(Recipe::Swarm),
            steps: faults,
            operations,
            recovery: heal,
            ..Plan::new(nodes, ())
        }
    }

    /// Draws which classes of faults are on. First draws the probability that a class is on. With a fixed probability
    /// and this many classes, about the same number would be on in every run.
    fn draw_classes(&self, choice: &mut Choice, nodes: u8, pace: &Pace) -> Vec<FaultClass> {
        let usual_ppm = *choice.pick(&pace.class_ppm);
        let on_ppm = |class| match class {
            // Faults that wait for a certain moment find the most bugs, so they are on in most runs.
            FaultClass::Ambush => 950_000,
            class if pace.favoured.contains(&class) => usual_ppm * 7 / 4,
            // These change which messages arrive, and in which order. So they are on more often, as crashes and
            // partitions are.
            FaultClass::Duplication | FaultClass::Reordering | FaultClass::StaleReplay => usual_ppm * 3 / 2,
            class if is_frequent(class) => usual_ppm * 3 / 2,
            _ => usual_ppm,
        };
        let mut on = self.faults.clone();
        on.retain(|class| !class.needs_sockets() && !class.replaces_disks() && !choice.fixed.removes(*class));
        on.retain(|class| choice.chance_ppm(on_ppm(*class)) || self.about.contains(class));
        on.retain(|class| class.least_nodes() <= nodes);
        on
    }

    /// Draws whether the run has a recovery phase, and the states that nodes outside the healthy quorum may have.
    fn draw_heal(&self, choice: &mut Choice, election_timeout_ns: (u64, u64)) -> Option<RecoveryPhase> {
        if !choice.chance_ppm(self.heal_ppm) {
            return None;
        }
        let outside = self.outside.iter().copied().filter(|_| choice.chance_ppm(500_000)).collect();
        Some(RecoveryPhase { outside, ..RecoveryPhase::new(election_timeout_ns) })
    }

    fn draw_clients(&self, choice: &mut Choice, tempo_ns: u64) -> Clients {
        let longest_ns = choice.within((tempo_ns / 60, tempo_ns / 4));
        let longest_ns = if choice.chance_ppm(self.quiet_ppm) { 12 * longest_ns } else { longest_ns };
        Clients::Closed {
            count: u16::try_from(choice.within(self.clients)).unwrap_or(u16::MAX),
            think_ns: (longest_ns / 8, longest_ns),
            timeout_ns: choice.within((tempo_ns / 2, 4 * tempo_ns)),
        }
    }
}
