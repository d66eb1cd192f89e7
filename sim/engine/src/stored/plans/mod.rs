//! Reads the plans of all formats.
//!
//! Up to format 4, a plan had one list `faults` for its steps, bursts and small knobs, and `heal` for its recovery
//! phase. `faults.rs` and `heal.rs` have their types, and `steps.rs` converts the list.

mod faults;
mod heal;
mod steps;

use serde::{Deserialize, Deserializer, de};

use self::faults::TimedFault;
use self::heal::Heal;
use crate::base::NodeSet;
use crate::model::plan::{
    Burst, ClientModel, Clients, DiskPlan, Engine, LinkLatency, Network, Plan, PlanError, Recipe, RecoveryPhase, Step,
    TimedOperation,
};

/// The JSON of a [`Plan`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoredPlan<Settings> {
    nodes: u8,
    members: NodeSet,
    duration_ns: u64,
    pub settings: Settings,
    network: Network,
    #[serde(default)]
    links: Vec<LinkLatency>,
    disk: DiskPlan,
    clock_drift_ppm: Vec<i32>,
    clients: Clients,
    #[serde(default)]
    bursts: Vec<Burst>,
    recipe: Option<Recipe>,
    steps: Option<Vec<Step>>,
    operations: Vec<TimedOperation>,
    #[serde(default)]
    small_knobs: u64,
    recovery: Option<RecoveryPhase>,
    #[serde(default)]
    engine: Engine,
    date_s: Option<u64>,
    faults: Option<Vec<TimedFault>>,
    heal: Option<Heal>,
}

impl<Settings> StoredPlan<Settings> {
    /// The plan, for a cluster whose machines have this number of `roles`.
    pub fn into_plan(self, roles: usize) -> Result<Plan<Settings>, PlanError> {
        let wrong = |field, problem: &str| Err(PlanError { field, problem: problem.to_owned() });
        match (&self.steps, &self.faults) {
            (None, None) => return wrong("steps", "the field is missing"),
            (Some(_), Some(_)) => return wrong("faults", "this plan has its faults under \"steps\""),
            _ => {}
        }
        if self.recovery.is_some() && self.heal.is_some() {
            return wrong("heal", "this plan has its recovery phase under \"recovery\"");
        }
        let mut plan = Plan {
            nodes: self.nodes,
            members: self.members,
            duration_ns: self.duration_ns,
            settings: self.settings,
            network: self.network,
            links: self.links,
            disk: self.disk,
            clock_drift_ppm: self.clock_drift_ppm,
            clients: self.clients,
            client_model: ClientModel::default(),
            bursts: self.bursts,
            recipe: self.recipe,
            steps: self.steps.unwrap_or_default(),
            operations: self.operations,
            small_knobs: self.small_knobs,
            recovery: self.recovery.or(self.heal.map(RecoveryPhase::from)),
            without: Vec::new(),
            engine: self.engine,
            date_s: self.date_s,
        };
        let added = steps::add_faults(&mut plan, &self.faults.unwrap_or_default(), roles);
        added.map(|()| plan).map_err(|problem| PlanError { field: "faults", problem })
    }

    /// A line for each of its `faults` that names a node beyond the cluster. Releases have played such plans, so that
    /// is no error.
    pub fn absent_nodes(&self) -> Vec<String> {
        let line = |(index, timed): (usize, &TimedFault)| {
            let node = timed.fault.absent_node(self.nodes)?;
            Some(format!("plan.faults[{index}]: there is no {node}; the last node is n{}", self.nodes))
        };
        self.faults.iter().flatten().enumerate().filter_map(line).collect()
    }
}

impl<'de, Settings: Deserialize<'de>> Deserialize<'de> for Plan<Settings> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        StoredPlan::deserialize(deserializer)?.into_plan(0).map_err(de::Error::custom)
    }
}

/// The number of roles in the `settings` of a tape of this `subject`. Only real servers have roles.
pub fn count_roles(subject: &str, settings: &str) -> usize {
    #[derive(Deserialize)]
    struct OfServers {
        role: Vec<de::IgnoredAny>,
    }
    let of_servers = (subject == "cluster").then(|| serde_json::from_str::<OfServers>(settings).ok()).flatten();
    of_servers.map_or(0, |settings| settings.role.len())
}
