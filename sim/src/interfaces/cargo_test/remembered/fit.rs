//! Makes a remembered run into one that its test could produce today.
//!
//! A user may cure a failure by changing the test: with other settings, fewer faults, or a longer bound. The tape must
//! not fail the test then, but it must still do so after any other change. So the run gets today's settings and bounds,
//! and loses each thing that is in no plan that the test draws.

use std::mem::{Discriminant, discriminant};

use serde_json::Value;

use crate::analysis::run::goals::contains;
use crate::nemesis::harms_its_hosts;
use crate::stored::tape::{RememberedTape, StoredRun};
use sim_engine::base::{HostSet, MAX_NODES, NodeId, NodeSet};
use sim_engine::model::plan::{
    Clients, Decision, Decisions, Effect, Fault, FaultClass, LONGEST_NS, Operation, OperationClass, Otherwise, Outside,
    RecoveryPhase,
};
use sim_engine::simulator::subject::{AnyPlan, AnySettings};

/// So many plans are looked at. They begin at the seed that has failed, and cover all that shrinking has tried.
pub(crate) const PLANS: usize = 512;

/// Something that a run has, and that a test may lose. It comes with an amount, which is 0 unless it says otherwise.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Nodes(u8),
    /// Nodes that are no members at the start.
    Spares,
    Class(FaultClass),
    /// With the length of the fault. Some effects, such as fault points, have no class.
    Effect(Discriminant<Effect>),
    SmallKnobs,
    LostMessages,
    AnyOrder,
    /// With the longest one. Like the time of writes, it must suit the timeouts.
    Latency,
    /// With the longest one.
    Writes,
    /// With the largest one.
    Drift,
    /// With their number.
    Clients,
    Operation(OperationClass),
    /// The timeouts and the bound of the recovery phase.
    Recovery((u64, u64), u64),
    InRecovery(Outside),
    /// A part of the recovery phase that a plan must ask for, by its index in [`asked`].
    Asked(usize),
}

/// The plans of a test. It draws only as many as a tape needs.
pub(crate) struct Today<'a> {
    /// Never empty.
    drawn: Vec<AnyPlan>,
    rest: Box<dyn Iterator<Item = AnyPlan> + 'a>,
    /// The parts of the drawn plans, each with its largest amount.
    parts: Vec<(Part, u64)>,
    /// For each effect, the hosts that it may hit in those plans.
    targets: Vec<(Discriminant<Effect>, HostSet)>,
}

impl<'a> Today<'a> {
    /// `None` if there is no plan.
    pub(crate) fn new(plans: Box<dyn Iterator<Item = AnyPlan> + 'a>) -> Option<Self> {
        let mut today = Self { drawn: Vec::new(), rest: plans, parts: Vec::new(), targets: Vec::new() };
        today.draw().map(|()| today)
    }

    fn draw(&mut self) -> Option<()> {
        let plan = self.rest.next()?;
        for (part, amount) in parts(&plan) {
            match self.parts.iter_mut().find(|(known, _)| *known == part) {
                Some((_, most)) => *most = amount.max(*most),
                None => self.parts.push((part, amount)),
            }
        }
        for step in &plan.steps {
            for fault in step.faults() {
                let aimed = step.trigger().map(|trigger| HostSet::all(plan.nodes).difference(trigger.spared));
                let (effect, hosts) = (discriminant(&fault.effect), aimed.unwrap_or(fault.hosts));
                match self.targets.iter_mut().find(|(known, _)| *known == effect) {
                    Some((_, all)) => *all = all.union(hosts),
                    None => self.targets.push((effect, hosts)),
                }
            }
        }
        self.drawn.push(plan);
        Some(())
    }

    /// As much of the `wanted` amount as the test has. `None` if it lacks the part.
    fn limit(&mut self, part: Part, wanted: u64) -> Option<u64> {
        loop {
            let most = self.parts.iter().find(|(known, _)| *known == part).map(|(_, most)| wanted.min(*most));
            if most == Some(wanted) || self.draw().is_none() {
                return most;
            }
        }
    }

    fn has(&mut self, part: Part) -> bool {
        self.limit(part, 0).is_some()
    }

    /// Those of the hosts of `fault` that the test hits with its effect.
    fn targets_of(&mut self, fault: &Fault) -> HostSet {
        loop {
            let all = self.targets.iter().find(|(effect, _)| *effect == discriminant(&fault.effect));
            let hosts = all.map_or(HostSet::NONE, |(_, all)| all.intersection(fault.hosts));
            if hosts == fault.hosts || self.draw().is_none() {
                return hosts;
            }
        }
    }

    fn find(&mut self, is_meant: &dyn Fn(&AnyPlan) -> bool) -> Option<&AnyPlan> {
        let mut place = 0;
        while !is_meant(&self.drawn[place]) {
            place += 1;
            if place == self.drawn.len() {
                self.draw()?;
            }
        }
        self.drawn.get(place)
    }

    pub(crate) fn first(&self) -> &AnyPlan {
        &self.drawn[0]
    }

    /// The settings for `run`, which is one of `tape`: its own, or else the most similar ones that the test has.
    pub(super) fn settings(&mut self, tape: &RememberedTape, run: &StoredRun) -> AnySettings {
        // The settings of real servers name folders and the hashes of programs, which change with each clone and fix.
        if self.first().settings.deployment.is_some() {
            return self.first().settings.clone();
        }
        let differences = |stored: &Value, plan: &AnyPlan| differences(stored, &as_value(&plan.settings));
        let is_simplified = run.settings != *tape.drawn_settings();
        let of_origin = is_simplified.then(|| self.find(&|plan| differences(tape.drawn_settings(), plan) == 0));
        of_origin.flatten().and_then(|plan| run.own_settings(&plan.settings.subject)).unwrap_or_else(|| {
            self.find(&|plan| differences(&run.settings, plan) == 0);
            let nearest = self.drawn.iter().min_by_key(|plan| differences(&run.settings, plan));
            nearest.unwrap_or(self.first()).settings.clone()
        })
    }

    /// Removes from a run what the test does not have. An error names something that the run cannot do without.
    pub(crate) fn fit(&mut self, plan: &mut AnyPlan, decisions: &mut Decisions) -> Result<(), String> {
        self.fit_cluster(plan, decisions);
        self.fit_decisions(plan, decisions)?;
        self.fit_faults(plan);
        self.fit_times(plan);
        plan.date_s = self.first().date_s;
        plan.operations.retain(|timed| self.has(Part::Operation(class_of(&timed.operation))));
        if decisions.otherwise != Otherwise::Nothing {
            match (self.limit(Part::Clients, client_count(plan.clients)), &mut plan.clients) {
                (Some(u64::MAX), _) => {}
                (most, Clients::Closed { count, .. }) => *count = most.unwrap_or(0) as u16,
                _ => plan.clients = self.first().clients,
            }
        }
        plan.recovery = plan.recovery.take().and_then(|recovery| self.fit_recovery(recovery, &plan.settings));
        plan.validate().map_err(|problem| format!("its plan ({problem})"))
    }

    /// If the test lacks the size of the run's cluster, that gets the next larger one, or else the largest.
    fn fit_cluster(&mut self, plan: &mut AnyPlan, decisions: &mut Decisions) {
        if self.has(Part::Nodes(plan.nodes)) && (!has_spares(plan) || self.has(Part::Spares)) {
            return;
        }
        let nearest = self.drawn.iter().min_by_key(|it| (it.nodes < plan.nodes, it.nodes.abs_diff(plan.nodes)));
        let AnyPlan { nodes, members, .. } = *nearest.unwrap_or(self.first());
        while plan.nodes > nodes {
            plan.remove_node(NodeId(plan.nodes - 1));
        }
        (plan.nodes, plan.members, plan.links, plan.operations) = (nodes, members, Vec::new(), Vec::new());
        plan.clock_drift_ppm.resize(nodes.into(), 0);
        decisions.values.retain(|decision, value| decision.check(*value, nodes, LONGEST_NS).is_ok());
    }

    fn fit_decisions(&mut self, plan: &mut AnyPlan, decisions: &mut Decisions) -> Result<(), String> {
        decisions.values.retain(|decision, _| match decision {
            Decision::Again(_) => self.has(Part::Class(FaultClass::Duplication)),
            Decision::Stale(_) => self.has(Part::Class(FaultClass::StaleReplay)),
            Decision::Loss(_) => self.has(Part::LostMessages),
            _ => true,
        });
        let is_spelled_out = decisions.otherwise == Otherwise::Nothing;
        if !plan.network.keeps_order && !self.has(Part::AnyOrder) {
            if !decisions.values.is_empty() {
                return Err("messages that overtake each other".to_owned());
            }
            plan.network.keeps_order = true;
        }
        // A shrunk run leaves most messages out. TCP makes up for that, but scripts cannot wait for ever.
        let subject = plan.subject();
        if is_spelled_out && !(subject.platform.shrinks_steps && (subject.uses_tcp || self.has(Part::LostMessages))) {
            return Err("lost messages".to_owned());
        }
        let mut asking: Vec<u16> = (decisions.values.keys())
            .filter_map(|decision| if let Decision::Asks(request) = decision { Some(request.client) } else { None })
            .collect();
        asking.dedup();
        match is_spelled_out && self.limit(Part::Clients, asking.len() as u64) < Some(asking.len() as u64) {
            true => Err("so many clients".to_owned()),
            false => Ok(()),
        }
    }

    fn fit_faults(&mut self, plan: &mut AnyPlan) {
        let mut kept = FaultClass::ALL.to_vec();
        kept.retain(|class| !has_class(plan, *class) || self.has(Part::Class(*class)));
        if kept.len() < FaultClass::ALL.len() {
            plan.keep_only(&kept);
        }
        let roles = plan.settings.layout().map(|layout| layout.roles.clone()).unwrap_or_default();
        let mut struck = HostSet::NONE;
        plan.retain_steps(&mut |step| {
            let is_aimed = step.trigger().is_some();
            step.retain_faults(&mut |fault| {
                let Some(lasts_ns) = self.limit(Part::Effect(discriminant(&fault.effect)), fault.lasts_ns()) else {
                    return false;
                };
                if lasts_ns < fault.lasts_ns() {
                    fault.set_lasts_ns(lasts_ns);
                }
                if harms_its_hosts(fault) && !is_aimed && !fault.hosts.is_empty() {
                    fault.hosts = self.targets_of(fault);
                    if fault.hosts.is_empty() {
                        return false;
                    }
                }
                let with_it = if harms_its_hosts(fault) { struck.union(fault.hosts) } else { struck };
                let is_allowed = roles.iter().all(|role| role.hosts.intersection(with_it).len() <= role.most_struck);
                struck = if is_allowed { with_it } else { struck };
                is_allowed
            })
        });
        if plan.small_knobs != 0 && !self.has(Part::SmallKnobs) {
            plan.small_knobs = 0;
        }
    }

    fn fit_times(&mut self, plan: &mut AnyPlan) {
        let within = |(least, most): (u64, u64), limit: u64| (least.min(limit), most.min(limit));
        let longest_ns = self.limit(Part::Latency, longest_latency_ns(plan)).unwrap_or(0);
        plan.network.latency_ns = within(plan.network.latency_ns, longest_ns);
        plan.links.iter_mut().for_each(|link| link.latency_ns = within(link.latency_ns, longest_ns));
        plan.disk.write_ns = within(plan.disk.write_ns, self.limit(Part::Writes, plan.disk.write_ns.1).unwrap_or(0));
        plan.limit_drift(self.limit(Part::Drift, largest_drift_ppm(plan)).unwrap_or(0));
    }

    /// `None` if the test has no recovery phase.
    fn fit_recovery(&mut self, mut recovery: RecoveryPhase, settings: &AnySettings) -> Option<RecoveryPhase> {
        if !self.has(Part::Recovery(recovery.election_timeout_ns, recovery.catch_up_ns)) {
            // The bounds may depend on the settings.
            let (settings, recovering) = (as_value(settings), self.drawn.iter().filter(|it| it.recovery.is_some()));
            let today = recovering.min_by_key(|plan| differences(&settings, &as_value(&plan.settings)))?;
            let RecoveryPhase { election_timeout_ns, catch_up_ns, .. } = *today.recovery.as_ref()?;
            recovery = RecoveryPhase { election_timeout_ns, catch_up_ns, ..recovery };
        }
        recovery.outside.retain(|state| self.has(Part::InRecovery(*state)));
        recovery.then = recovery.then.filter(|class| self.has(Part::Operation(*class)));
        for (index, is_asked) in asked(&mut recovery).into_iter().enumerate() {
            *is_asked = *is_asked && self.has(Part::Asked(index));
        }
        Some(recovery)
    }
}

pub(super) fn as_value(settings: &AnySettings) -> Value {
    settings.to_json().ok().and_then(|json| json.parse().ok()).unwrap_or_default()
}

/// The number of `stored` values that are not among the `drawn` ones. Those may have further fields.
fn differences(stored: &Value, drawn: &Value) -> usize {
    match (stored, drawn) {
        (Value::Object(stored), Value::Object(drawn)) => {
            stored.iter().map(|(key, value)| drawn.get(key).map_or(1, |other| differences(value, other))).sum()
        }
        _ => usize::from(stored != drawn),
    }
}

fn parts(plan: &AnyPlan) -> Vec<(Part, u64)> {
    let classes = FaultClass::ALL.iter().copied().filter(|class| has_class(plan, *class));
    let mut parts: Vec<Part> = [Part::Nodes(plan.nodes)].into_iter().chain(classes.map(Part::Class)).collect();
    parts.extend(has_spares(plan).then_some(Part::Spares));
    parts.extend((plan.small_knobs != 0).then_some(Part::SmallKnobs));
    parts.extend((!plan.network.keeps_order).then_some(Part::AnyOrder));
    let cuts_links = plan.has(|effect| effect.closes_links() && !matches!(effect, Effect::Clog { .. }));
    parts.extend((contains(plan, FaultClass::Loss) || cuts_links).then_some(Part::LostMessages));
    parts.extend(plan.operations.iter().map(|timed| Part::Operation(class_of(&timed.operation))));
    if let Some(mut recovery) = plan.recovery.clone() {
        parts.push(Part::Recovery(recovery.election_timeout_ns, recovery.catch_up_ns));
        parts.extend(recovery.outside.iter().copied().map(Part::InRecovery).chain(recovery.then.map(Part::Operation)));
        let asked = asked(&mut recovery);
        parts.extend((0..asked.len()).filter(|index| *asked[*index]).map(Part::Asked));
    }
    let lengths = plan.faults().map(|fault| (Part::Effect(discriminant(&fault.effect)), fault.lasts_ns()));
    let amounts = [
        (Part::Clients, client_count(plan.clients)),
        (Part::Latency, longest_latency_ns(plan)),
        (Part::Writes, plan.disk.write_ns.1),
        (Part::Drift, largest_drift_ppm(plan)),
    ];
    parts.into_iter().map(|part| (part, 0)).chain(lengths).chain(amounts).collect()
}

pub(crate) fn has_class(plan: &AnyPlan, class: FaultClass) -> bool {
    use FaultClass::{Ambush, CrashInWrite, ShuffledRestart};
    // These only say when and how many nodes crash, which a shrunk run spells out.
    ![Ambush, CrashInWrite, ShuffledRestart].contains(&class) && contains(plan, class)
}

fn has_spares(plan: &AnyPlan) -> bool {
    plan.members != NodeSet::all(plan.nodes.min(MAX_NODES as u8))
}

fn class_of(operation: &Operation) -> OperationClass {
    match operation {
        Operation::TransferLeadership { .. } => OperationClass::TransferLeadership,
        Operation::ChangeMembership { .. } => OperationClass::ChangeMembership,
    }
}

fn client_count(clients: Clients) -> u64 {
    match clients {
        Clients::Closed { count, .. } => count.into(),
        Clients::Stream { .. } | Clients::Open { .. } => u64::MAX,
    }
}

fn longest_latency_ns(plan: &AnyPlan) -> u64 {
    plan.links.iter().map(|link| link.latency_ns.1).fold(plan.network.latency_ns.1, u64::max)
}

fn largest_drift_ppm(plan: &AnyPlan) -> u64 {
    plan.clock_drift_ppm.iter().map(|ppm| ppm.unsigned_abs().into()).max().unwrap_or(0)
}

fn asked(RecoveryPhase { is_for_any_protocol, asks_for, .. }: &mut RecoveryPhase) -> [&mut bool; 4] {
    [is_for_any_protocol, &mut asks_for.following, &mut asks_for.stable_leader, &mut asks_for.failover]
}
