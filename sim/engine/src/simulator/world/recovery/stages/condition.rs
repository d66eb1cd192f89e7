//! The subject's condition must become true before the deadline, and then stay true for a part of the bound: a quarter,
//! or a fortieth for real servers. The next stages go on watching it, up to the [rounds](super::rounds).

use crate::base::{HostSet, NodeId};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, AnyNode, ConditionKind};
use crate::simulator::texts::{Miss, TurningPoint};
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::Draw;
use crate::simulator::world::recovery::runner::{Poll, Stage};

/// This many of a million runs last for the whole bound, although the condition is true earlier. It may break late.
const WHOLE_BOUND_PPM: u32 = 125_000;

/// What is known of the condition.
#[derive(Clone, Debug)]
pub(in crate::simulator::world::recovery) struct Condition {
    /// Why it was false when it was last checked. `None` if it was true.
    pub(super) problem: Option<Finding>,
    /// True if the condition is watched until the recovery deadline, even if it holds earlier.
    lasts_whole_bound: bool,
    /// True if the condition must stay true for a while. False once only the checks of hosts are left.
    pub(super) must_stay_true: bool,
    /// The nodes that have been busy since the stages of a service began, each with the local time at which it became
    /// busy.
    pub(super) restless: Vec<(NodeId, u64)>,
}

impl Condition {
    pub(super) fn new(sim: &Simulator, restless: Vec<(NodeId, u64)>) -> Self {
        let subject = &sim.cluster.subject;
        let lasts_whole_bound = match subject.has_eventually {
            true => subject.platform.has_long_recovery && sim.stream_for(Draw::Start).chance_ppm(WHOLE_BOUND_PPM),
            // Nothing tells when the cluster is ready for `AT_END`.
            false => subject.has_at_end,
        };
        let problem = Some(Finding::AlwaysInStep {});
        Self { problem, lasts_whole_bound, must_stay_true: subject.has_eventually, restless }
    }

    pub(in crate::simulator::world::recovery) fn holds(&self) -> bool {
        self.problem.is_none()
    }
}

/// The stage that only waits until the condition has held.
#[derive(Clone, Debug)]
pub(super) struct Converge;

pub(super) fn begin(sim: &mut Simulator, _: &mut dyn AnyAdapter) -> Poll {
    // A cluster without events must not wait for the deadline.
    if sim.recovery.condition.is_some() { Poll::begins(Converge, sim.cluster.now_ns + 1) } else { Poll::NotDue }
}

impl Stage for Converge {
    fn after_event(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        sim.watch_condition(adapter)
    }

    fn time_is_up(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        sim.wait_for_condition(adapter).unwrap_or(Poll::Done)
    }

    fn is_counted(&self, sim: &Simulator) -> bool {
        sim.cluster.subject.has_eventually || sim.cluster.subject.options.ends_requests
    }

    fn waits_for(&self, sim: &Simulator) -> Option<Finding> {
        sim.recovery.condition.as_ref()?.problem.clone()
    }
}

impl Simulator {
    pub(super) fn condition(&mut self) -> &mut Condition {
        self.recovery.condition.as_mut().expect("the stages of a service have begun")
    }

    /// Called after each event. Notes when the condition becomes true, and when it becomes false again.
    pub(super) fn watch_condition(&mut self, adapter: &dyn AnyAdapter) -> Poll {
        let Some(result) = self.evaluate(adapter) else { return Poll::Waiting };
        let now_ns = self.cluster.now_ns;
        let deadline_ns = self.recovery_deadline_ns();
        let condition = self.condition();
        let Condition { lasts_whole_bound, must_stay_true, .. } = *condition;
        let was_true = condition.holds();
        condition.problem = result.err();
        match (was_true, condition.holds()) {
            (false, true) => {
                let from_ns = if lasts_whole_bound { deadline_ns.max(now_ns) } else { now_ns };
                let stable_part = self.cluster.subject.platform.stable_part;
                let stable_ns = if must_stay_true { self.bound_ns() / stable_part } else { 0 };
                if self.cluster.subject.has_eventually {
                    self.trace.note_turning_point(TurningPoint::ConditionTrue);
                }
                Poll::WakeAt(from_ns.saturating_add(stable_ns + self.round_trip_ns() + 1))
            }
            (true, false) if now_ns >= deadline_ns => self.fail_to_converge(adapter, Miss::SoAgain),
            (true, false) => {
                let problem = self.recovery.condition.as_ref().and_then(|condition| condition.problem.as_ref());
                self.trace.note_turning_point(TurningPoint::ConditionFalse(problem));
                Poll::WakeAt(deadline_ns)
            }
            _ => Poll::Waiting,
        }
    }

    /// Called when the time of a stage is up. `None` if the condition has held for long enough.
    pub(super) fn wait_for_condition(&mut self, adapter: &dyn AnyAdapter) -> Option<Poll> {
        // The condition may depend on the time.
        match self.watch_condition(adapter) {
            Poll::Waiting if self.condition().holds() => None,
            Poll::Waiting if self.cluster.now_ns >= self.recovery_deadline_ns() => {
                Some(self.fail_to_converge(adapter, Miss::StillSo))
            }
            Poll::Waiting => Some(Poll::WakeAt(self.recovery_deadline_ns())),
            change => Some(change),
        }
    }

    /// Evaluates the condition, and the guarantee to end all requests. `None` if a node is in the middle of a step.
    fn evaluate(&self, adapter: &dyn AnyAdapter) -> Option<Result<(), Finding>> {
        if let Some(problem) = self.find_open_request() {
            return Some(Err(problem));
        }
        if !self.cluster.subject.has_eventually {
            return Some(Ok(()));
        }
        let check = || {
            let result = adapter.condition(ConditionKind::Eventually, self.recovery.working, self.cluster.now_ns);
            result.map_err(|mut problem| {
                problem.truncate(problem.trim_end().len());
                Finding::FalseCondition { problem }
            })
        };
        self.are_visible(adapter).then(check)
    }

    /// Names a request that a node has not ended, if the subject [guarantees](crate::Options::ends_requests) to end
    /// all.
    fn find_open_request(&self) -> Option<Finding> {
        // For a healthy quorum, the stage `stable leader` has checked this already.
        let must_end = self.cluster.subject.options.ends_requests && !self.exposes_raft();
        let mut nodes = self.cluster.members(self.recovery.working).filter(|_| must_end);
        nodes.find_map(|node| Some(Finding::OpenRequest { node, id: self.hosts[node].requests.first()?.0 }))
    }

    /// False if a working node is in the middle of a step.
    pub(super) fn are_visible(&self, adapter: &dyn AnyAdapter) -> bool {
        let mut nodes = self.cluster.members(self.recovery.working);
        nodes.all(|node| self.cluster.node(adapter, node).is_none_or(AnyNode::shows_state))
    }

    /// Fails because the condition is false after the recovery deadline. `miss` says whether it is so still or again.
    fn fail_to_converge(&mut self, adapter: &dyn AnyAdapter, miss: Miss<'_>) -> Poll {
        let problem = self.condition().problem.clone().expect("the condition is false").boxed();
        let more = self.describe_stall(adapter, miss, HostSet::NONE);
        Poll::Failed(Finding::NotConverged { problem, more }.boxed())
    }
}
