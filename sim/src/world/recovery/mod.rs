//! The healed phase of any protocol: all faults end, and all nodes work normally. First the
//! service must answer new requests (`service.rs`). Then the subject's condition must become true, and stay true, and busy
//! nodes must come to rest (`rest.rs`). Last, requests must not keep failing (`errors.rs`). `report.rs` has the texts of the failures.
//!
//! A Raft has its own phase, in `healed/`. Its conditions are checked here afterwards, on the healed set.
//!
//! | Limit | Value | For real servers |
//! |---|---|---|
//! | The default bound | 100 longest timeouts, plus the length of the faults | the same |
//! | How long `EVENTUALLY` must stay true | a quarter of the bound | a fortieth |
//! | Runs that last the whole bound, although `EVENTUALLY` is true earlier | one in eight | none |
//! | Kinds of commands from the time of the faults that are tried again (`earlier.rs`) | up to 16 | none |
//! | Keys whose requests failed then, and that are tried again | up to 4 | none |
//! | Keys that were written, and are read before anything else | none | all |
//! | Requests that must succeed in a row (`errors.rs`) | 16, and up to 512 after failures | none |
//! | Rounds of them that may fail after the bound | 3 | |

mod earlier;
mod errors;
pub(crate) mod kinds;
mod report;
mod rest;
mod service;

pub(crate) use self::earlier::EarlierRequests;
pub(crate) use self::service::{Responders, ResponseKind};

use self::errors::Rounds;
use self::rest::Restless;
use self::service::Probes;
use crate::base::{HostSet, Kind, NodeId};
use crate::findings::Finding;
use crate::schedule::RecoveryPhase;
use crate::subject::{AnyAdapter, AnyNode, ConditionKind, ToMachine};
use crate::trace::{Source, What};
use crate::world::{Checked, Observer, Simulator};

/// The default bound is this many longest timeouts, plus the length of the faults: a protocol may have backed off for as
/// long as they lasted.
const TIMEOUTS_IN_BOUND: u64 = 100;
/// So many of a million runs last for the whole bound, although the condition is true earlier. It may break again late.
const WHOLE_BOUND_PPM: u32 = 125_000;
/// The end of a run is put off at most this often, until no node is in the middle of a step.
const MOST_DELAYS: u8 = 100;

/// The state of the phase. Times are nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Recovery {
    /// The nodes that work normally.
    nodes: HostSet,
    /// Those of them that get probes: the client hosts, if there are any.
    probed: HostSet,
    /// The bound that the user has set, or the default.
    bound_ns: u64,
    /// When the service must have made progress, or the condition must be true.
    deadline_ns: u64,
    /// `None` once the service has done all that it must.
    probes: Option<Probes>,
    /// Why the condition was false when it was last checked. `None` if it was true.
    problem: Option<Finding>,
    lasts_whole_bound: bool,
    /// True while requests wait until the servers have [caught up](Simulator::begin_catch_up).
    is_quiet: bool,
    /// True until machines are told to run their own checks, if they have any.
    has_checks_left: bool,
    /// True from then on. The condition has already stayed true, so the run ends with the checks.
    is_in_checks: bool,
    /// How often the end of the run was put off.
    delays: u8,
    restless: Restless,
    /// The nodes that have responded to no probe, although several others have.
    silent: HostSet,
    /// `None` until the probes are over, and if the service may fail requests.
    rounds: Option<Rounds>,
}

impl Recovery {
    fn is_in_rounds(&self) -> bool {
        self.rounds.as_ref().is_some_and(Rounds::have_begun)
    }

    pub(crate) fn has_succeeded(&self) -> bool {
        self.probes.is_none() && self.problem.is_none()
    }
}

impl<O: Observer> Simulator<O> {
    /// True if the plan has this phase, and the subject cannot have that of a Raft.
    pub(crate) fn recovers_all_nodes(&self) -> bool {
        self.cluster.schedule.recovery.as_ref().is_some_and(|phase| phase.is_for_any_protocol) && !self.heals_as_raft()
    }

    /// Ends all faults of the seed, and lets all nodes work normally that no script has stopped.
    pub(crate) fn begin_recovery(&mut self, adapter: &mut dyn AnyAdapter, heal: &RecoveryPhase) -> Checked {
        self.trace.note(self.cluster.now_ns, None, Source::Plan, || What::Heals);
        self.end_faults(adapter)?;
        let nodes = HostSet::all(self.cluster.schedule.nodes).difference(self.damage_budget.gone().into());
        self.links.calm(nodes);
        let nodes = nodes.difference(self.halted_by_scripts());
        for node in self.cluster.members(nodes) {
            self.recover(adapter, node)?;
            self.keep_faults_of_scripts(node);
        }
        let is_quiet = self.begin_catch_up(nodes);
        self.begin_stage(adapter, heal, nodes, is_quiet)
    }

    /// Begins the requests and the conditions, or the quiet time before them.
    fn begin_stage(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        heal: &RecoveryPhase,
        nodes: HostSet,
        is_quiet: bool,
    ) -> Checked {
        if self.cluster.subject.platform.ends_own_faults {
            self.notify_machines(adapter, nodes, if is_quiet { ToMachine::Quiet } else { ToMachine::Healed })?;
        }
        if !is_quiet {
            self.begin_conditions(adapter)?;
        }
        self.is_healed = true;
        if self.taped.is_some() {
            self.reset_all_alarms(adapter);
        }
        let probes = if is_quiet { None } else { self.begin_probes(heal) };
        self.watch_recovery(adapter, heal, nodes, probes);
        if let Some(recovery) = self.recovery.as_mut().filter(|_| is_quiet) {
            (recovery.is_quiet, self.ends_ns) = (true, recovery.deadline_ns);
        }
        Ok(())
    }

    /// Called when the servers have caught up, or their time is over. Returns true if the run goes on.
    fn end_quiet_time(&mut self, adapter: &mut dyn AnyAdapter, nodes: HostSet) -> bool {
        if let Some(problem) = self.find_lagging_server() {
            self.fail_to_catch_up(adapter, problem);
        }
        let Some(heal) = self.cluster.schedule.recovery.clone().filter(|_| self.failure.is_none()) else {
            return false;
        };
        self.note_next_stage("CAUGHT UP: requests go on");
        let result = self.begin_stage(adapter, &heal, nodes, false);
        self.end_event(result);
        true
    }

    /// Begins the event in which the phase goes on to its next stage.
    fn note_next_stage(&mut self, says: &str) {
        self.trace.events += 1;
        self.trace.fold(self.cluster.now_ns);
        self.trace.note(self.cluster.now_ns, Some(NodeId(0)), Source::Plan, || What::Timer);
        self.trace.turning_point(|| says.to_owned());
    }

    /// Called when the healed set of a Raft has done all that it must. Returns true if the run goes on, because the subject
    /// has conditions or a node is busy.
    pub(crate) fn begin_conditions_of_raft(&mut self, adapter: &dyn AnyAdapter) -> bool {
        let Some(healed) = self.healed_phase.as_ref().map(|phase| phase.healed.into()) else { return false };
        let goes_on = self.cluster.subject.has_conditions() || !self.busy_nodes(adapter, healed).is_empty();
        let Some(heal) = self.cluster.schedule.recovery.as_ref().filter(|_| goes_on).cloned() else { return false };
        let Some(phase) = self.healed_phase.take_if(|_| self.failure.is_none()) else { return false };
        let probes = if self.history.workload.is_some() { self.begin_probes(&heal) } else { None };
        self.watch_recovery(adapter, &heal, phase.healed.into(), probes);
        true
    }

    fn watch_recovery(
        &mut self,
        adapter: &dyn AnyAdapter,
        heal: &RecoveryPhase,
        nodes: HostSet,
        probes: Option<Probes>,
    ) {
        let faults_ns = self.cluster.schedule.duration_ns.saturating_sub(self.fast_forward.skipped_ns());
        let usual_ns = (TIMEOUTS_IN_BOUND * heal.election_timeout_ns.1).saturating_add(faults_ns);
        let is_set = heal.catch_up_ns > 0 && !self.heals_as_raft();
        let bound_ns = if is_set { heal.catch_up_ns } else { usual_ns.saturating_add(heal.catch_up_ns) };
        let is_drawn = self.choices.of_node(Kind::HealIdle, NodeId(0)).chance_ppm(WHOLE_BOUND_PPM);
        let subject = &self.cluster.subject;
        // Without `EVENTUALLY`, nothing tells when the cluster is ready for `AT_END`.
        let lasts_whole_bound =
            if subject.has_eventually { is_drawn && subject.platform.has_long_recovery } else { subject.has_at_end };
        let problem = Some(Finding::AlwaysInStep {});
        self.recovery = Some(Box::new(Recovery {
            nodes,
            probed: nodes.difference(HostSet::all(subject.first_asked(self.cluster.schedule.nodes).0)),
            bound_ns,
            deadline_ns: 0,
            probes,
            problem,
            lasts_whole_bound,
            is_quiet: false,
            has_checks_left: self
                .cluster
                .schedule
                .settings
                .deployment
                .as_ref()
                .is_some_and(|deployment| deployment.has_checks),
            is_in_checks: false,
            delays: 0,
            silent: HostSet::default(),
            rounds: None,
            restless: Restless::new(self.busy_nodes(adapter, nodes)),
        }));
        // What the faults have left under way does not count against the bound. Neither does the time that a clock needs
        // to catch up after it was set back.
        let schedule = &self.cluster.schedule;
        let tail_ns = schedule.links.iter().map(|link| link.tail_ns.max(link.latency_ns.1)).max().unwrap_or(0);
        let lag_ns = |node| self.cluster.clocks[node].lag_ns(self.cluster.now_ns);
        let lag_ns = self.cluster.members(nodes).map(lag_ns).max().unwrap_or(0);
        self.restart_bound((tail_ns + schedule.network.reordering_ns + self.slowed_by_ns).saturating_add(lag_ns));
        if self.recovery.as_ref().is_some_and(|recovery| recovery.probes.is_none()) {
            // A cluster without events must not wait for the deadline.
            self.ends_ns = self.cluster.now_ns + 1;
        }
    }

    /// Gives the cluster at least its bound from now on, and `extra_ns` more.
    fn restart_bound(&mut self, extra_ns: u64) {
        self.forget_repeated_work();
        if let Some(recovery) = &mut self.recovery {
            let deadline_ns = self.cluster.now_ns.saturating_add(recovery.bound_ns).saturating_add(extra_ns);
            recovery.deadline_ns = recovery.deadline_ns.max(deadline_ns);
            self.ends_ns = recovery.deadline_ns;
        }
    }

    /// Called after each event of the phase. Notes when the condition becomes true, and when it becomes false again.
    #[inline(never)]
    pub(crate) fn check_condition(&mut self, adapter: &dyn AnyAdapter) {
        let Some(Recovery { nodes, probes: None, is_quiet, .. }) =
            self.recovery.as_deref().filter(|it| !it.is_in_rounds())
        else {
            return;
        };
        if *is_quiet {
            if self.find_lagging_server().is_none() {
                self.ends_ns = self.cluster.now_ns + 1;
            } else if self.take_advance() {
                self.restart_bound(0);
            }
            return;
        }
        let Some(result) = self.evaluate(adapter, *nodes) else { return };
        let (now_ns, subject, round_trip_ns) = (self.cluster.now_ns, &self.cluster.subject, self.request_trip_ns());
        let Some(recovery) = &mut self.recovery else { return };
        let was_true = std::mem::replace(&mut recovery.problem, result.err()).is_none();
        match &recovery.problem {
            None if !was_true => {
                let from_ns = if recovery.lasts_whole_bound { recovery.deadline_ns.max(now_ns) } else { now_ns };
                let stable_ns = if subject.has_eventually && !recovery.is_in_checks {
                    recovery.bound_ns / subject.platform.stable_part
                } else {
                    0
                };
                self.ends_ns = from_ns.saturating_add(stable_ns + round_trip_ns + 1);
                if subject.has_eventually {
                    self.trace.turning_point(|| "CONDITION true".to_owned());
                }
            }
            Some(_) if was_true && now_ns >= recovery.deadline_ns => self.fail_to_converge(adapter, true),
            Some(problem) if was_true => {
                self.trace.turning_point(|| format!("CONDITION false: {}", problem.text()));
                self.ends_ns = recovery.deadline_ns;
            }
            _ => {}
        }
    }

    /// The result of the condition, and of the promise to end all requests. `None` if a node is in the middle of a step.
    fn evaluate(&self, adapter: &dyn AnyAdapter, nodes: HostSet) -> Option<Result<(), Finding>> {
        if let Some(problem) = self.find_open_request(nodes) {
            return Some(Err(problem));
        }
        if !self.cluster.subject.has_eventually {
            return Some(Ok(()));
        }
        let check = || {
            let result = adapter.condition(ConditionKind::Eventually, nodes, self.cluster.now_ns);
            result.map_err(|mut problem| {
                problem.truncate(problem.trim_end().len());
                Finding::FalseCondition { problem }
            })
        };
        self.are_visible(adapter, nodes).then(check)
    }

    fn are_visible(&self, adapter: &dyn AnyAdapter, nodes: HostSet) -> bool {
        self.cluster.members(nodes).all(|node| self.cluster.node(adapter, node).is_none_or(AnyNode::shows_state))
    }

    /// The longest time for a request, one write and the answer.
    fn request_trip_ns(&self) -> u64 {
        2 * self.cluster.schedule.network.latency_ns.1 + self.cluster.schedule.disk.write_ns.1
    }

    /// Called when the time is up: the deadline, or the time for which the condition must stay true. Returns true if the
    /// run goes on.
    pub(crate) fn end_recovery(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        if let Some(&Recovery { is_quiet: true, nodes, .. }) = self.recovery.as_deref() {
            return self.end_quiet_time(adapter, nodes);
        }
        if self.recovery.as_ref().is_some_and(|recovery| recovery.probes.is_some()) {
            return self.end_probes(adapter);
        }
        if self.recovery.as_deref().is_some_and(Recovery::is_in_rounds) {
            return self.continue_rounds(adapter);
        }
        // The condition may depend on the time.
        self.check_condition(adapter);
        let now_ns = self.cluster.now_ns;
        let Some(recovery) = self.recovery.as_deref().filter(|_| self.failure.is_none()) else { return false };
        if recovery.problem.is_some() && now_ns >= recovery.deadline_ns {
            self.fail_to_converge(adapter, false);
            return false;
        }
        if recovery.problem.is_some() {
            self.ends_ns = recovery.deadline_ns;
        }
        self.ends_ns > now_ns
            || self.begin_checks_of_machines(adapter)
            || self.waits_for_rest(adapter)
            || self.check_at_end(adapter)
            || self.failure.is_none() && self.continue_rounds(adapter)
    }

    /// Lets machines run their own checks, once. Returns true if the run goes on, to wait for them.
    fn begin_checks_of_machines(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(recovery) = self.recovery.as_mut().filter(|recovery| recovery.has_checks_left) else { return false };
        let nodes = recovery.nodes;
        (recovery.has_checks_left, recovery.problem) = (false, Some(Finding::ChecksNotBegun {}));
        recovery.is_in_checks = true;
        self.restart_bound(0);
        self.note_next_stage("RECOVERED: the checks begin");
        let result = self.notify_machines(adapter, nodes, ToMachine::Recovered);
        self.end_event(result);
        self.check_condition(adapter);
        true
    }

    /// The nodes of a run that has passed that have not responded since the faults, although several others have.
    pub(crate) fn silent_nodes(&self) -> HostSet {
        self.recovery.as_ref().filter(|_| self.failure.is_none()).map(|recovery| recovery.silent).unwrap_or_default()
    }

    /// Checks `AT_END`. Returns true if that must wait, because a node is in the middle of a step.
    fn check_at_end(&mut self, adapter: &dyn AnyAdapter) -> bool {
        let Some(&Recovery { nodes, delays, .. }) = self.recovery.as_deref() else { return false };
        if !self.cluster.subject.has_at_end {
            return false;
        }
        if delays < MOST_DELAYS && !self.are_visible(adapter, nodes) {
            self.recovery.iter_mut().for_each(|recovery| recovery.delays += 1);
            self.ends_ns = self.cluster.now_ns + self.cluster.schedule.disk.write_ns.1 / 3 + 1;
            return true;
        }
        if let Err(problem) = adapter.condition(ConditionKind::AtEnd, nodes, self.cluster.now_ns) {
            self.fail_at_end(&problem);
        }
        false
    }
}
