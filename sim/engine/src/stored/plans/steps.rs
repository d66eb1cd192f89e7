//! Converts the list `faults` of formats 1 to 4 to steps, bursts and small knobs.

use super::faults::{OldFault, OldTrigger, TimedFault};
use crate::base::{HostSet, MAX_HOSTS, MAX_NODES};
use crate::model::plan::{Action, Aim, CallTrigger, Fault, Plan, Shape, Step, Trigger};

/// In a kill or a pause without a role of its own, the digits of the length below this choose the role.
const ROLE_DIGITS: u64 = 1_000;

/// Adds `faults` to `plan`. The machines of its cluster have this number of `roles`.
pub(super) fn add_faults<Settings>(
    plan: &mut Plan<Settings>,
    faults: &[TimedFault],
    roles: usize,
) -> Result<(), String> {
    // True while the last step takes the faults that follow it, if it waits for a call.
    let mut is_open = false;
    for timed in faults {
        if let Some(problem) = timed.problem(plan.nodes) {
            return Err(problem);
        }
        let at_ns = timed.at_ns;
        match timed.fault {
            OldFault::SmallKnobs { groups } => plan.small_knobs |= groups,
            OldFault::Buggify { groups, .. } if at_ns == 0 && timed.trigger.is_none() => plan.small_knobs |= groups,
            OldFault::Burst { think_ns, for_ns } => {
                plan.add_burst(at_ns, for_ns, think_ns);
                is_open = false;
            }
            OldFault::AtCall { calls, nth, for_ns } => {
                plan.steps.push(Step::at_call(at_ns, CallTrigger { calls, nth, for_ns }, Vec::new()));
                is_open = true;
            }
            _ => {}
        }
        let Some(fault) = timed.fault.in_cluster(plan.nodes, roles) else { continue };
        let may_wait = is_open && !matches!(&timed.fault, OldFault::Step(step) if step.at_once);
        match (timed.trigger, plan.steps.last_mut()) {
            (Some(trigger), _) => {
                let trigger = timed.fault.complete(trigger, plan.nodes);
                plan.steps.push(Step { at_ns, action: Action::OnMoment(trigger, fault) });
            }
            (None, Some(Step { at_ns: waits_from_ns, action: Action::OnCall(_, waiting) }))
                if may_wait && *waits_from_ns == at_ns =>
            {
                waiting.push(fault);
            }
            (None, _) => plan.steps.push(Step::at(at_ns, fault)),
        }
    }
    Ok(())
}

impl TimedFault {
    /// The mistakes that its step would no longer show.
    fn problem(&self, nodes: u8) -> Option<String> {
        let unknown = |hosts: HostSet| Some(format!("there is no {}", hosts.difference(HostSet::all(nodes)).first()?));
        match &self.fault {
            OldFault::Burst { .. } | OldFault::AtCall { .. } => {
                self.trigger.map(|_| "burst and at_call take no trigger".to_owned())
            }
            OldFault::SmallKnobs { .. } => self.trigger.map(|_| "small_knobs takes no trigger".to_owned()),
            OldFault::LoseLog { node, .. }
            | OldFault::Wipe { node, .. }
            | OldFault::LyingSync { node, .. }
            | OldFault::BitRot { node, .. } => (node.0 >= nodes).then(|| format!("there is no {node}")),
            OldFault::OnGroups(outer) => {
                let names_nodes = |fault: Fault| fault.effect.has_hosts() || fault.effect.closes_links();
                let is_plain = !matches!(outer.fault, OldFault::OnGroups(_) | OldFault::Step(_));
                if !is_plain
                    || !outer.fault.fault().is_some_and(|it| names_nodes(it) && !it.effect.loses_durable_data())
                {
                    return Some("this fault names no set of nodes, so it cannot hit groups".to_owned());
                }
                let hosts = outer.hosts_of(HostSet::all(MAX_NODES as u8));
                let has_overlap = outer.groups.iter().map(|group| group.len()).sum::<usize>() > hosts.len();
                unknown(hosts).or_else(|| has_overlap.then(|| "a node is in two groups of one fault".to_owned()))
            }
            OldFault::Step(step) => {
                if let Some(problem) = unknown(self.fault.fault()?.named().union(step.spared)) {
                    return Some(format!("{problem}: the hosts of a step count from 0"));
                }
                let lacks_hosts = step.effect.has_hosts() && step.hosts.is_none() && self.trigger.is_none();
                lacks_hosts.then(|| format!("the step at {} ns has no \"hosts\"", self.at_ns))
            }
            _ => None,
        }
    }
}

impl OldFault {
    /// Like [`fault`](Self::fault), with its role, and without the nodes that the cluster lacks.
    fn in_cluster(&self, nodes: u8, roles: usize) -> Option<Fault> {
        let mut fault = self.fault()?;
        if fault.effect.may_have_role() && !matches!(self, Self::Step(_)) {
            let digits = (fault.for_ns % ROLE_DIGITS) as usize;
            fault.role = (digits % (roles + 1)).checked_sub(1).map(|role| role as u8);
        }
        if self.absent_node(nodes).is_some() {
            fault.leave_out(HostSet::all(MAX_HOSTS as u8).difference(HostSet::all(nodes)));
        }
        Some(fault)
    }

    /// Adds to the trigger of this fault what its variant and the sizes of its sets have implied.
    fn complete(&self, OldTrigger { moment, nth, after_ns, aim }: OldTrigger, nodes: u8) -> Trigger {
        let mut trigger = Trigger { nth, after_ns, ..Trigger::new(moment, aim) };
        let mut has_groups = usize::from(nodes) > MAX_NODES;
        let mut inner = self;
        if let Self::OnGroups(outer) = self {
            has_groups = true;
            inner = &outer.fault;
            trigger.spared = outer.spared;
        }
        match inner {
            Self::CrashInCompoundWrite { .. } => trigger.needs_compound_write = true,
            Self::OneWayPartition { from, to, .. } | Self::Clog { from, to, .. } => {
                trigger.aims_at_receivers = from.len() > to.len();
            }
            Self::Cut { shape: Shape::Link, .. } if has_groups => trigger.aim = Aim::Named,
            Self::Step(step) => {
                trigger.spared = step.spared;
                trigger.needs_compound_write = step.needs_compound_write;
                trigger.aims_at_receivers = step.aims_at_receivers;
                trigger.longest_wait_ns = step.longest_wait_ns;
            }
            _ => {}
        }
        trigger
    }
}
