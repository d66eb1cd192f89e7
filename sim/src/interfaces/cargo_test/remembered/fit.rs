//! Decides whether a remembered tape is still a run that its test could produce.
//!
//! A user may cure a failure by changing the test: with other settings, fewer faults, or a longer bound. The tape must
//! not fail the test then. So each thing that the tape needs must be in some plan that the scenario draws today.

use std::mem::{Discriminant, discriminant};

use serde_json::Value;

use crate::analysis::run::AnyScenario;
use crate::analysis::run::goals::contains;
use crate::nemesis::harms_its_hosts;
use sim_engine::base::HostSet;
use sim_engine::model::plan::{
    Clients, Decision, Decisions, Effect, Engine, FaultClass, Operation, OperationClass, Otherwise, Outside,
};
use sim_engine::simulator::subject::{AnyPlan, AnySettings};

/// So many plans are drawn at most. They begin at the seed that has failed, and cover all that shrinking has tried.
const PLANS: u64 = 512;

/// Something that a run has, and that a test may lose. It comes with an amount, which is 0 unless it says otherwise.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Nodes(u8),
    Class(FaultClass),
    /// With the length of the fault. Some effects, such as fault points, have no class.
    Effect(Discriminant<Effect>),
    SmallKnobs,
    /// A shrunk run leaves most messages out.
    LostMessages,
    AnyOrder,
    /// With their number.
    Clients,
    Operation(OperationClass),
    /// The timeouts and the bound of the recovery phase.
    Recovery((u64, u64), u64),
    InRecovery(Outside),
    /// A part of the recovery phase that a plan must ask for, by its index.
    Asked(usize),
}

/// The plans that `scenario` draws from `seed` on.
fn plans(scenario: &AnyScenario, seed: u64) -> impl Iterator<Item = AnyPlan> {
    (0..PLANS).map(move |number| scenario.plan(seed.wrapping_add(number)))
}

/// The settings of the first plan that has the `stored` ones. It may have further fields.
pub(super) fn drawn_settings(scenario: &AnyScenario, seed: u64, stored: &Value) -> Option<AnySettings> {
    // The settings of real servers name folders and the hashes of programs, which change with each clone and each fix.
    let is_same =
        |drawn: &AnySettings| drawn.deployment.is_some() || as_value(drawn).is_some_and(|it| is_within(stored, &it));
    plans(scenario, seed).map(|plan| plan.settings).find(is_same)
}

pub(super) fn as_value(settings: &AnySettings) -> Option<Value> {
    settings.to_json().ok()?.parse().ok()
}

fn is_within(stored: &Value, drawn: &Value) -> bool {
    match (stored, drawn) {
        (Value::Object(stored), Value::Object(drawn)) => {
            stored.iter().all(|(key, value)| drawn.get(key).is_some_and(|other| is_within(value, other)))
        }
        _ => stored == drawn,
    }
}

/// Names something that the run of `plan` and `decisions` has, but no run of `scenario`. `None` if that run fits.
pub(super) fn lacking(scenario: &AnyScenario, seed: u64, plan: &AnyPlan, decisions: &Decisions) -> Option<String> {
    if let Some(role) = spared_role(plan) {
        return Some(format!("so many faults on {role}"));
    }
    let mut needed = parts(plan, decisions);
    // Other orders of events show nothing about a protocol that trusts its clocks.
    let may_be_run = |plan: &AnyPlan| scenario.engine() == Engine::Time || plan.allows_any_order();
    for drawn in plans(scenario, seed).filter(may_be_run) {
        let has = parts(&drawn, &Decisions::default());
        needed.retain(|(part, amount)| !has.iter().any(|(other, most)| other == part && most >= amount));
        if needed.is_empty() {
            break;
        }
    }
    needed.first().map(|(part, _)| part.in_words())
}

/// A role of which the faults strike more hosts than the test allows.
fn spared_role(plan: &AnyPlan) -> Option<&str> {
    let harmful = plan.faults().filter(|fault| harms_its_hosts(fault));
    let struck = harmful.fold(HostSet::NONE, |all, fault| all.union(fault.hosts));
    let mut roles = plan.settings.layout()?.roles.iter();
    roles.find(|role| role.hosts.intersection(struck).len() > role.most_struck).map(|role| role.name.as_str())
}

fn parts(plan: &AnyPlan, decisions: &Decisions) -> Vec<(Part, u64)> {
    use FaultClass::{Ambush, CrashInWrite, Duplication, Loss, ShuffledRestart, StaleReplay};
    // These only say when and how many nodes crash, which a shrunk run spells out.
    let is_own_fault = |class: &FaultClass| ![Ambush, CrashInWrite, ShuffledRestart].contains(class);
    let classes = FaultClass::ALL.iter().copied().filter(|class| is_own_fault(class) && contains(plan, *class));
    let mut parts: Vec<Part> = [Part::Nodes(plan.nodes)].into_iter().chain(classes.map(Part::Class)).collect();
    parts.extend((plan.small_knobs != 0).then_some(Part::SmallKnobs));
    parts.extend((!plan.network.keeps_order).then_some(Part::AnyOrder));
    let is_spelled_out = decisions.otherwise == Otherwise::Nothing;
    let loses_messages = contains(plan, Loss)
        || plan.has(|effect| effect.closes_links() && !matches!(effect, Effect::Clog { .. }))
        || is_spelled_out && !plan.subject().uses_tcp;
    parts.extend(loses_messages.then_some(Part::LostMessages));
    let mut asking = Vec::new();
    for decision in decisions.values.keys() {
        match decision {
            Decision::Again(_) => parts.push(Part::Class(Duplication)),
            Decision::Stale(_) => parts.push(Part::Class(StaleReplay)),
            Decision::Asks(request) if !asking.contains(&request.client) => asking.push(request.client),
            _ => {}
        }
    }
    let clients = match plan.clients {
        _ if is_spelled_out => asking.len() as u64,
        Clients::Closed { count, .. } => count.into(),
        Clients::Stream { .. } | Clients::Open { .. } => u64::MAX,
    };
    parts.extend(plan.operations.iter().map(|timed| match timed.operation {
        Operation::TransferLeadership { .. } => Part::Operation(OperationClass::TransferLeadership),
        Operation::ChangeMembership { .. } => Part::Operation(OperationClass::ChangeMembership),
    }));
    if let Some(heal) = &plan.recovery {
        parts.push(Part::Recovery(heal.election_timeout_ns, heal.catch_up_ns));
        parts.extend(heal.outside.iter().copied().map(Part::InRecovery).chain(heal.then.map(Part::Operation)));
        let asked = heal.asks_for;
        let are_asked = [heal.is_for_any_protocol, asked.following, asked.stable_leader, asked.failover];
        parts.extend((0..are_asked.len()).filter(|index| are_asked[*index]).map(Part::Asked));
    }
    let lengths = plan.faults().map(|fault| (Part::Effect(discriminant(&fault.effect)), fault.lasts_ns()));
    parts.into_iter().map(|part| (part, 0)).chain(lengths).chain([(Part::Clients, clients)]).collect()
}

impl Part {
    fn in_words(self) -> String {
        match self {
            Self::Nodes(count) => return format!("clusters of {count}"),
            Self::Class(class) => return format!("the fault {}", class.name()),
            Self::Effect(_) => "one of its faults, or not for so long",
            Self::SmallKnobs => "small knobs",
            Self::LostMessages => "lost messages",
            Self::AnyOrder => "messages that overtake each other",
            Self::Clients => "so many clients",
            Self::Operation(OperationClass::TransferLeadership) => "transfers of leadership",
            Self::Operation(OperationClass::ChangeMembership) => "changes of members",
            Self::Recovery(..) | Self::InRecovery(_) | Self::Asked(_) => "its recovery phase",
        }
        .to_owned()
    }
}
