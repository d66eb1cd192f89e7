//! From a plan to its schedule.

use super::{Fault, Plan, TimedFault, Trigger, single_nodes};
use crate::base::{HostSet, MAX_HOSTS, MAX_NODES, NodeId, NodeSet};
use crate::schedule::{
    Action, Aim, Burst, CallTrigger, CutLinks, Direction, Effect, Entry, Injection, MomentTrigger, PlanError, Schedule,
    Shape, StartOrder, Step, Wording,
};

/// In a kill or a pause without a role of its own, the digits of the length below this choose the role.
const ROLE_DIGITS: u64 = 1_000;

/// What the meaning of a fault depends on.
#[derive(Clone, Copy)]
pub(super) struct Cluster {
    pub(super) nodes: u8,
    /// The number of [roles](crate::subject::Deployment::roles).
    pub(super) roles: usize,
}

impl Cluster {
    /// For a fault whose plan is not known.
    pub(super) const ANY: Self = Self { nodes: MAX_NODES as u8, roles: 0 };
}

impl<Settings> Plan<Settings> {
    /// The schedule of a cluster whose machines have so many `roles`. All checkers are on. Call
    /// [`check_faults`](Self::check_faults) first, if a user has made the plan.
    pub(crate) fn lower(self, roles: usize) -> Schedule<Settings> {
        let (steps, bursts, small_knobs) = lower_faults(&self.faults, Cluster { nodes: self.nodes, roles });
        Schedule {
            nodes: self.nodes,
            members: self.members,
            duration_ns: self.duration_ns,
            settings: self.settings,
            network: self.network,
            links: self.links,
            disk: self.disk,
            clock_drift_ppm: self.clock_drift_ppm,
            clients: self.clients,
            bursts,
            steps,
            operations: self.operations,
            small_knobs,
            recovery: self.heal.map(super::Heal::lower),
            without: Vec::new(),
            engine: self.engine,
        }
    }

    /// Refuses the mistakes that a schedule would no longer show.
    pub(crate) fn check_faults(&self) -> Result<(), PlanError> {
        let problem = self.faults.iter().find_map(|timed| timed.problem(self.nodes));
        problem.map_or(Ok(()), |problem| Err(PlanError { field: "faults", problem }))
    }

    /// A line for each fault that names a node beyond the cluster. Released versions play such plans, so this is no
    /// error.
    pub(crate) fn absent_nodes(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (index, timed) in self.faults.iter().enumerate() {
            let named = timed.fault.injection().map_or(HostSet::NONE, |fault| fault.named());
            if let Some(node) = named.difference(HostSet::all(self.nodes)).first() {
                lines.push(format!("plan.faults[{index}]: there is no {node}; the last node is n{}", self.nodes));
            }
        }
        lines
    }
}

/// The steps, the bursts and the small knobs that a plan lists as its faults.
fn lower_faults(faults: &[TimedFault], cluster: Cluster) -> (Vec<Step>, Vec<Burst>, u64) {
    let (mut steps, mut bursts, mut small_knobs) = (Vec::<Step>::with_capacity(faults.len()), Vec::new(), 0);
    // True while the last step takes the faults that follow it.
    let mut is_open = false;
    for timed in faults {
        small_knobs |= timed.small_knobs();
        let action = match timed.entry(cluster) {
            None => continue,
            Some(Entry::Burst(burst)) => {
                bursts.push(Burst { after_steps: steps.len(), ..burst });
                is_open = false;
                continue;
            }
            Some(Entry::Wait(trigger, _)) => Action::OnCall(trigger, Vec::new()),
            Some(Entry::OnMoment(trigger, fault)) => Action::OnMoment(trigger, fault),
            Some(Entry::Now(fault) | Entry::OnCall(fault)) => match steps.last_mut() {
                Some(Step { at_ns, action: Action::OnCall(_, waiting) })
                    if is_open
                        && *at_ns == timed.at_ns
                        && !matches!(timed.fault, Fault::Step(step) if step.at_once) =>
                {
                    waiting.push(fault);
                    continue;
                }
                _ => Action::Now(fault),
            },
        };
        is_open = true;
        steps.push(Step { at_ns: timed.at_ns, action });
    }
    (steps, bursts, small_knobs)
}

impl TimedFault {
    /// What it is in a schedule, regardless of the faults around it. `None` for small knobs.
    pub(super) fn entry(&self, cluster: Cluster) -> Option<Entry> {
        let mut fault = match self.fault {
            Fault::Burst { think_ns, for_ns } => {
                return Some(Entry::Burst(Burst { at_ns: self.at_ns, for_ns, think_ns, after_steps: 0 }));
            }
            Fault::AtCall { calls, nth, for_ns } => return Some(Entry::Wait(CallTrigger { calls, nth, for_ns }, 0)),
            _ => self.fault.injection()?,
        };
        if fault.effect.may_have_role() && !matches!(self.fault, Fault::Step(_)) {
            let digits = (fault.for_ns % ROLE_DIGITS) as usize;
            fault.role = (digits % (cluster.roles + 1)).checked_sub(1).map(|role| role as u8);
        }
        Some(match self.trigger {
            Some(trigger) => Entry::OnMoment(self.fault.lower_trigger(trigger, cluster), fault),
            None => Entry::Now(fault),
        })
    }

    /// Like [`entry`](Self::entry), in any cluster without roles.
    pub(crate) fn entry_alone(&self) -> Option<Entry> {
        self.entry(Cluster::ANY)
    }

    /// When it happens and what it does, in a cluster of so many `nodes`.
    pub(crate) fn in_words(&self, nodes: u8, wording: Wording<'_>) -> String {
        let entry = self.entry(Cluster { nodes, roles: wording.roles.len() });
        entry.map_or_else(|| "some knobs are small".to_owned(), |entry| entry.in_words(self.at_ns, wording))
    }

    /// The groups of knobs that it makes small.
    pub(super) fn small_knobs(&self) -> u64 {
        match self.fault {
            Fault::Buggify { groups, .. } if self.at_ns == 0 && self.trigger.is_none() => groups,
            Fault::SmallKnobs { groups } => groups,
            _ => 0,
        }
    }

    fn problem(&self, nodes: u8) -> Option<String> {
        let unknown = |hosts: HostSet| Some(format!("there is no {}", hosts.difference(HostSet::all(nodes)).first()?));
        match &self.fault {
            Fault::Burst { .. } | Fault::AtCall { .. } => {
                self.trigger.map(|_| "burst and at_call take no trigger".into())
            }
            Fault::SmallKnobs { .. } => self.trigger.map(|_| "small_knobs takes no trigger".to_owned()),
            Fault::LoseLog { node, .. }
            | Fault::Wipe { node, .. }
            | Fault::LyingSync { node, .. }
            | Fault::BitRot { node, .. } => (node.0 >= nodes).then(|| format!("there is no {node}")),
            Fault::OnGroups(outer) => unknown(outer.hosts()).or_else(|| {
                let sizes = outer.groups.iter().map(|group| group.len());
                (sizes.sum::<usize>() > outer.hosts().len()).then(|| "a node is in two groups of one fault".to_owned())
            }),
            Fault::Step(step) => {
                let fault = step.injection();
                let lacks_hosts = fault.effect.has_hosts() && step.hosts.is_none() && self.trigger.is_none();
                let problem = unknown(fault.named().union(step.spared));
                let problem = problem.map(|problem| format!("{problem}: the hosts of a step count from 0"));
                problem.or_else(|| lacks_hosts.then(|| format!("the step at {} ns has no \"hosts\"", self.at_ns)))
            }
            _ => None,
        }
    }
}

impl Fault {
    /// Its effect, hosts and length. Only a [`Step`](Self::Step) gets a role here. `None` for what is no step of its
    /// own.
    pub(crate) fn injection(&self) -> Option<Injection> {
        match self {
            Self::Step(step) => Some(step.injection()),
            Self::OnGroups(outer) => outer.inner().on_hosts(&|nodes| {
                let named = nodes.iter().filter_map(|node| outer.groups.get(node.index()));
                named.fold(HostSet::NONE, |all, group| all.union(*group)).difference(outer.spared)
            }),
            _ => self.on_hosts(&HostSet::from),
        }
    }

    /// The hosts that it never hits.
    pub(super) fn spared(&self) -> HostSet {
        match self {
            Self::OnGroups(outer) => outer.spared,
            Self::Step(step) => step.spared,
            _ => HostSet::NONE,
        }
    }

    /// `hosts` returns the hosts that its nodes stand for.
    fn on_hosts(&self, hosts: &dyn Fn(NodeSet) -> HostSet) -> Option<Injection> {
        let on = |nodes, effect, for_ns| Injection::new(hosts(nodes), effect, for_ns);
        let on_node = |node, effect, for_ns| Injection::new(HostSet::only(node), effect, for_ns);
        let anywhere = |effect, for_ns| Injection::new(HostSet::NONE, effect, for_ns);
        let groups = || single_nodes().into_iter().map(|node| hosts(node.narrow()));
        Some(match *self {
            Self::Partition { side, for_ns } => on(side, Effect::Partition { peers: None }, for_ns),
            Self::OneWayPartition { from, to, for_ns } => on(from, Effect::OneWayPartition { to: hosts(to) }, for_ns),
            Self::Cut { shape, deaf, for_ns } => {
                let links = CutLinks::new(&mut groups().zip(deaf).map(|(from, to)| Direction { from, to: hosts(to) }));
                anywhere(Effect::Cut { shape, links }, for_ns)
            }
            Self::ClientPartition { nodes, for_ns } => on(nodes, Effect::ClientPartition, for_ns),
            Self::Clog { from, to, room, is_swizzled, for_ns } => {
                on(from, Effect::Clog { to: hosts(to), room, is_swizzled }, for_ns)
            }
            Self::Hold { kind, room, until, after_ns, for_ns } => {
                anywhere(Effect::Hold { kind, room, until, after_ns }, for_ns)
            }
            Self::Crash { nodes, down_ns } | Self::CrashInCompoundWrite { nodes, down_ns } => {
                on(nodes, Effect::Crash, down_ns)
            }
            Self::CrashTogether { nodes, down_ns, apart_ns, order: turns } => {
                let mut order = StartOrder([0; MAX_HOSTS]);
                for (group, turn) in groups().zip(turns) {
                    group.iter().for_each(|host: NodeId| order.0[host.index()] = turn);
                }
                on(nodes, Effect::CrashTogether { apart_ns, order }, down_ns)
            }
            Self::ProcessCrash { nodes, down_ns } => on(nodes, Effect::Kill, down_ns),
            Self::Terminate { nodes, down_ns } => on(nodes, Effect::Terminate, down_ns),
            Self::Upgrade { nodes, down_ns } => on(nodes, Effect::Upgrade, down_ns),
            Self::Pause { nodes, for_ns } => on(nodes, Effect::Pause, for_ns),
            Self::ReorderingPause { nodes, for_ns, apart_ns } => {
                on(nodes, Effect::ReorderingPause { apart_ns }, for_ns)
            }
            Self::HoldThreads { nodes, one_in, longest_ns, for_ns } => {
                on(nodes, Effect::HoldThreads { one_in, longest_ns }, for_ns)
            }
            Self::HoldCaller { nodes, for_ns } => on(nodes, Effect::HoldCaller, for_ns),
            Self::Lull { for_ns } => anywhere(Effect::Lull, for_ns),
            Self::HoldTasks { nodes, polls, after, each_ns, times } => {
                on(nodes, Effect::HoldTasks { polls, after, each_ns, times, at: None }, 0)
            }
            Self::Buggify { groups, calls } => anywhere(Effect::FaultPoints { groups, calls }, 0),
            Self::StallDisk { nodes, for_ns } => on(nodes, Effect::StallDisk, for_ns),
            Self::SlowDisk { nodes, extra_ns, for_ns } => on(nodes, Effect::SlowDisk { extra_ns }, for_ns),
            Self::FailWrites { nodes, error, for_ns, down_ns } => {
                on(nodes, Effect::FailWrites { error, down_ns }, for_ns)
            }
            Self::FillDisk { nodes, room_bytes, for_ns } => on(nodes, Effect::FillDisk { room_bytes }, for_ns),
            Self::DelayFiles { nodes, operations, each_ns } => on(nodes, Effect::DelayFiles { operations, each_ns }, 0),
            Self::Wipe { node, ask_every_ns } => on_node(node, Effect::Wipe { ask_every_ns }, 0),
            Self::LyingSync { node, for_ns } => on_node(node, Effect::LyingSync, for_ns),
            Self::BitRot { node, down_ns } => on_node(node, Effect::BitRot, down_ns),
            Self::LoseLog { node, down_ns } => on_node(node, Effect::LoseLog, down_ns),
            Self::StepClock { nodes, by_ns } => on(nodes, Effect::StepClock { by_ns }, 0),
            Self::FreezeClock { nodes, for_ns } => on(nodes, Effect::FreezeClock, for_ns),
            Self::Redraw { salt } => anywhere(Effect::Reseed { salt }, 0),
            Self::MeasureGrowth {} => anywhere(Effect::MeasureGrowth, 0),
            Self::Burst { .. } | Self::AtCall { .. } | Self::SmallKnobs { .. } | Self::OnGroups(_) | Self::Step(_) => {
                return None;
            }
        })
    }

    /// Adds what a plan leaves to the variant of the fault, and to the sizes of its sets.
    fn lower_trigger(&self, Trigger { moment, nth, after_ns, aim }: Trigger, cluster: Cluster) -> MomentTrigger {
        let (needs_compound_write, aims_at_receivers, spared, longest_wait_ns) = (false, false, self.spared(), None);
        let mut trigger = MomentTrigger {
            moment,
            nth,
            after_ns,
            aim,
            needs_compound_write,
            spared,
            aims_at_receivers,
            longest_wait_ns,
        };
        let has_groups = matches!(self, Self::OnGroups(_)) || usize::from(cluster.nodes) > MAX_NODES;
        match if let Self::OnGroups(outer) = self { outer.inner() } else { *self } {
            Self::CrashInCompoundWrite { .. } => trigger.needs_compound_write = true,
            // The aim takes the place of the smaller side.
            Self::OneWayPartition { from, to, .. } | Self::Clog { from, to, .. } => {
                trigger.aims_at_receivers = from.len() > to.len();
            }
            Self::Cut { shape: Shape::Link, .. } if has_groups => trigger.aim = Aim::Named,
            Self::Step(step) => {
                (trigger.needs_compound_write, trigger.aims_at_receivers, trigger.longest_wait_ns) =
                    (step.needs_compound_write, step.aims_at_receivers, step.longest_wait_ns);
            }
            _ => {}
        }
        trigger
    }
}
