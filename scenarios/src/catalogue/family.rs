//! How an entry of the catalogue becomes a scenario for a subject, and how the plans of its runs are drawn.

use sim::faults::Effect;
use sim::plan::Outside;
use sim::{Choice, Disk, FaultClass, Nemesis, OperationClass, Plan, Scenario};

use super::families::families;
use crate::cluster_files::{self, ClusterFiles, Timeouts};
use crate::subjects::{CatalogueSubject, Focus};

/// Nanoseconds in a millisecond.
pub(super) const MS: u64 = 1_000_000;

/// One run of the swarm in so many comes from each scenario that it [visits](CatalogueSubject::SWARM_VISITS).
const VISIT_ONE_IN: u64 = 25;

/// A scenario, before a subject is chosen for it.
pub(super) struct Family {
    /// The name by which users choose it.
    pub(super) name: &'static str,
    /// What `raft-sim list` says of it.
    pub(super) about: &'static str,
    /// What plans are drawn from. A subject's scenario leaves out the faults and operations that do not apply to it.
    pub(super) nemesis: Nemesis,
    /// The features of the subject that any 2,000 runs must exercise. Names that the subject does not have are ignored.
    /// `None` stands for every feature that does not need a fault outside of Raft's contract.
    pub(super) features: Option<&'static [&'static str]>,
    /// What the settings of its runs are drawn to exercise.
    pub(super) focus: Focus,
}

impl Family {
    /// Whether the subject `S` takes part.
    pub(super) fn includes<S: CatalogueSubject>(&self) -> bool {
        self.focus == Focus::Everything || S::FOCUSES.contains(&self.focus)
    }

    /// The scenario for the subject `S`. With `files`, its runs have the cluster size and timeouts from these
    /// configuration files of a real cluster.
    pub(super) fn scenario<S: CatalogueSubject>(self, files: Option<&ClusterFiles>) -> Scenario<S> {
        let Self { name, about, mut nemesis, features, focus } = self;
        let has_one_server = files.is_some_and(|files| cluster_files::nodes(files) == 1);
        if features.is_none() {
            nemesis.faults.extend(S::SURVIVES);
        }
        let has_upgrades = S::VARY_NODES.is_some() && nemesis.about.is_empty();
        if has_upgrades && !nemesis.faults.contains(&FaultClass::RollingUpgrade) {
            nemesis.faults.push(FaultClass::RollingUpgrade);
        }
        leave_out_what_does_not_apply::<S>(&mut nemesis);
        let most_nodes = files.map_or(sim::subject::MAX_NODES as u8, cluster_files::nodes);
        let has_effect = |class: &FaultClass| class.least_nodes() <= most_nodes && !S::WITHOUT_EFFECT.contains(class);
        // The cluster of a user's files may be too small for them.
        let visits = features.is_none() && files.is_none() && !S::SWARM_VISITS.is_empty();
        let mut visited = if visits { families(sim::__private::is_paced::<S>()) } else { Vec::new() };
        visited.retain(|family| S::SWARM_VISITS.contains(&family.name));
        let mut faults = nemesis.faults.clone();
        for family in &mut visited {
            leave_out_what_does_not_apply::<S>(&mut family.nemesis);
            faults.extend(family.nemesis.about.iter().filter(|class| !nemesis.faults.contains(class)));
        }
        faults.retain(has_effect);
        let loses_logs = faults.contains(&FaultClass::LostLog);
        let draws_cluster = files.is_none();
        let files = files.cloned();
        let mut scenario = Scenario::new(name, about, &faults, move |choice| {
            let guest = visited.get((choice.clone().below(u64::MAX) % VISIT_ONE_IN) as usize);
            let (nemesis, has_upgrades) = guest.map_or((&nemesis, has_upgrades), |family| (&family.nemesis, false));
            let drawn_nodes = nemesis.draw_nodes(choice);
            let mut settings = S::draw_settings(choice);
            S::bring_out(focus, &mut settings, choice);
            let timeouts = files.as_ref().and_then(ClusterFiles::timeouts);
            if let Some(timeouts) = timeouts {
                S::set_timeouts(&mut settings, timeouts);
            }
            let nodes = files.as_ref().map_or(drawn_nodes, cluster_files::nodes);
            let mut plan = draw_plan::<S>(nemesis, choice, nodes, settings, has_upgrades && timeouts.is_none());
            // A scenario with a focus has only the faults that it names.
            if features.is_none() && guest.is_none() {
                let timeout_ns = S::timeouts(&plan.settings).election_ms.1 * MS;
                sim::__private::aim_at_writes::<S>(&mut plan, &nemesis.faults, timeout_ns, choice);
            }
            plan
        })
        .with_late_messages(&S::late_messages());
        if features.is_none() {
            scenario = scenario.with_long_runs(S::LONG_ONE_IN);
            if S::HAS_FAULT_POINTS {
                scenario = scenario.with_buggify();
            }
        } else {
            // A scenario with a focus has only the faults that it names.
            scenario = scenario.without_buggify();
        }
        // A scenario reaches all rare states only if it tests all features and draws the cluster size.
        if features.is_none() && draws_cluster {
            let of_any_raft = S::REACHES.iter().map(|mark| mark.name());
            scenario.marks = of_any_raft.chain(S::MARKS.iter().copied()).collect();
        }
        match features {
            // Most features need a second server.
            _ if has_one_server => scenario.features.clear(),
            Some(features) => scenario.features.retain(|feature| features.contains(feature)),
            None => scenario.features.retain(|feature| loses_logs || !feature.starts_with("lost_logs")),
        }
        scenario
    }
}

/// Removes the faults that cannot affect the subject `S`, and the operations that it does not support.
fn leave_out_what_does_not_apply<S: CatalogueSubject>(nemesis: &mut Nemesis) {
    // A node with a wiped disk is replaced by a new member, which takes a change of membership.
    let replaces_members = S::performs(OperationClass::ChangeMembership);
    nemesis.faults.retain(|class| match class {
        FaultClass::Wipe => replaces_members && S::meets(*class),
        FaultClass::ReorderedWrites => sim::__private::writes_may_overtake::<S>(),
        FaultClass::ProcessCrash => <S::Disk as Disk>::HAS_CACHE,
        class => S::meets(*class),
    });
    nemesis.operations.retain(|class| S::performs(*class));
    nemesis.message_kinds = S::MESSAGE_KINDS.len() as u8;
}

/// Draws the plan of one run, for a cluster of `nodes` with these settings.
fn draw_plan<S: CatalogueSubject>(
    nemesis: &Nemesis,
    choice: &mut Choice,
    nodes: u8,
    settings: S::Settings,
    varies_nodes: bool,
) -> Plan<S::Settings> {
    let Timeouts { election_ms: (shortest_ms, longest_ms), heartbeat_ms } = S::timeouts(&settings);
    // With fewer than two heartbeats in the shortest election timeout, no leader can be expected to stay in office.
    let keeps_leaders = 2 * heartbeat_ms <= shortest_ms;
    let outside = nemesis.outside.iter().copied().chain(S::lives_with(&settings)).collect();
    let mut nemesis = Nemesis { outside, ..nemesis.clone() };
    if S::trusts_clocks(&settings) {
        nemesis.faults.retain(|class| !class.breaks_clocks());
    }
    let draw = if sim::__private::is_paced::<S>() { Nemesis::draw_paced } else { Nemesis::draw };
    let mut plan = draw(&nemesis, choice, nodes, settings, (shortest_ms * MS, longest_ms * MS));
    plan.recovery = plan.recovery.filter(|_| keeps_leaders);
    if let Some(vary_nodes) = S::VARY_NODES.filter(|_| varies_nodes) {
        vary_nodes(&mut plan, choice);
    }
    let catch_up_ns = S::catch_up_ns(&plan);
    let is_upgraded = plan.steps.iter().any(|timed| timed.has(|effect| matches!(effect, Effect::Upgrade)));
    if let Some(heal) = &mut plan.recovery {
        heal.catch_up_ns = catch_up_ns;
        if is_upgraded {
            // By then, an upgrade may have turned off what protects the cluster from such nodes (PreVote, CheckQuorum).
            heal.outside.retain(|fate| !matches!(fate, Outside::Deaf | Outside::Connected));
        }
    }
    let drift_ppm = largest_drift_ppm(&plan.clock_drift_ppm);
    S::trust_clocks(&mut plan.settings, drift_ppm);
    S::adjust(&mut plan, choice);
    plan
}

/// How many microseconds the slowest clock loses against the fastest in each second that the fastest shows, rounded up.
fn largest_drift_ppm(drifts: &[i32]) -> u32 {
    const MILLION: i64 = 1_000_000;
    let drifts = || drifts.iter().map(|drift| i64::from(*drift));
    let (slowest, fastest) = (drifts().min().unwrap_or(0), drifts().max().unwrap_or(0));
    let apart = (fastest - slowest) * MILLION;
    ((apart + MILLION + fastest - 1) / (MILLION + fastest)) as u32
}
