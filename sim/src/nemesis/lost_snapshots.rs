//! Ends some plans with the loss of a snapshot.
//!
//! Random faults seldom hit a snapshot. If they do, the next change of leader hides that nobody has sent it again. So
//! the loss comes after all other faults: the plan gives the cluster a reason to send a snapshot, and loses it.

use super::allows;
use sim_engine::base::{Choice, NodeId, NodeSet};
use sim_engine::model::plan::{
    Aim, Effect, Fault, FaultClass, LONGEST_NS, Moment, Operation, Plan, Step, TimedOperation, Trigger,
};

/// The scenario must allow all these faults.
const NEEDED: [FaultClass; 3] = [FaultClass::Partition, FaultClass::OneWayPartition, FaultClass::Ambush];
/// The chance that a plan with a recovery phase loses a snapshot, in ppm.
const LOST_PPM: u32 = 250_000;
/// The time for the cluster to recover from the other faults, in election timeouts.
const CALM: u64 = 2;
/// The time for removed voters to rejoin, in election timeouts.
const GROWTH: u64 = 3;
/// How long a node is cut off, in election timeouts.
const ABSENCE: u64 = 6;
/// How long the plan waits for the snapshot, in election timeouts.
const WAIT: u64 = 3;
/// The chance that a loss hits the reply instead of the snapshot, in ppm.
const REPLY_PPM: u32 = 200_000;

/// What is needed to draw such a loss.
pub(crate) struct LostSnapshot<'a> {
    /// The message type of snapshots.
    pub(crate) kind: u8,
    /// The faults that the scenario allows.
    pub(crate) classes: &'a [FaultClass],
    /// True if the scenario may make [knobs](crate::knob) small.
    pub(crate) has_knobs: bool,
    /// The longest election timeout.
    pub(crate) timeout_ns: u64,
}

impl LostSnapshot<'_> {
    pub(crate) fn add_to<S>(&self, plan: &mut Plan<S>, choice: &mut Choice) {
        let is_allowed = |class: &FaultClass| allows(self.classes, choice.fixed, *class);
        let fits = self.timeout_ns.saturating_mul(CALM + GROWTH + ABSENCE + WAIT)
            <= LONGEST_NS.saturating_sub(plan.duration_ns);
        if plan.groups() < 3 || !fits || !NEEDED.iter().all(is_allowed) {
            return;
        }
        let Some(heal) = plan.recovery.as_mut().filter(|_| choice.chance_ppm(LOST_PPM)) else { return };
        // All voters recover, so that the receiver is among those that must make progress.
        heal.outside.clear();
        plan.end_faults_by(plan.duration_ns);
        plan.duration_ns += CALM * self.timeout_ns;
        self.restore_voters(plan);
        self.add_absence(plan, choice);
        add_loss(plan, self.kind, 1, choice);
        // A retry, or a later part of a snapshot.
        add_loss(plan, self.kind, choice.within((2, 4)) as u32, choice);
        plan.duration_ns += WAIT * self.timeout_ns;
    }

    /// If members change, an operator asks for all nodes as voters. Otherwise the receiver may be no member, or the
    /// others no quorum. A request may add only one voter, so there are several.
    fn restore_voters<S>(&self, plan: &mut Plan<S>) {
        if plan.operations.iter().any(|timed| matches!(timed.operation, Operation::ChangeMembership { .. })) {
            let operation = Operation::ChangeMembership { voters: NodeSet::all(plan.groups()), learners: NodeSet(0) };
            for _ in 0..plan.groups() {
                plan.operations.push(TimedOperation { at_ns: plan.duration_ns, operation });
                plan.duration_ns += GROWTH * self.timeout_ns / u64::from(plan.groups());
            }
        }
    }

    /// Cuts a node off while the others compact their logs.
    fn add_absence<S>(&self, plan: &mut Plan<S>, choice: &mut Choice) {
        let side = NodeSet::default().with(NodeId(choice.below(plan.groups().into()) as u8));
        let for_ns = ABSENCE * self.timeout_ns;
        plan.steps.push(Step::at(plan.duration_ns, Fault::new(side, Effect::Partition { peers: None }, for_ns)));
        // Make all knobs small, since any of them may be the threshold for compaction.
        if self.has_knobs {
            plan.small_knobs = u64::MAX;
        }
        plan.duration_ns += for_ns;
    }
}

/// Loses the `nth` message of this type after the end of `plan`, or the reply to it. The receiver is cut off in one
/// direction, too briefly for an election.
fn add_loss<S>(plan: &mut Plan<S>, kind: u8, nth: u32, choice: &mut Choice) {
    let hits_reply = choice.chance_ppm(REPLY_PPM);
    let latency_ns = plan.links.iter().map(|link| link.latency_ns.1).fold(plan.network.latency_ns.1, u64::max);
    let for_ns = 1 + if hits_reply { 2 * latency_ns + plan.disk.write_ns.1 } else { latency_ns };
    // Node 0 is a placeholder: the trigger replaces the smaller side by the receiver of the snapshot.
    let (one, others) = (NodeSet::default().with(NodeId(0)), NodeSet::all(plan.groups()).without(NodeId(0)));
    let (from, to) = if hits_reply { (one, others) } else { (others, one) };
    let trigger = Some(Trigger { nth, ..Trigger::new(Moment::Sent { kind }, Aim::Peer) });
    plan.steps.push(Step::new(
        plan.duration_ns,
        trigger,
        Fault::new(from, Effect::OneWayPartition { to: to.into() }, for_ns),
    ));
}
