//! The options `--nodes` and `--faults`, which narrow a scenario to one size of cluster and to some classes of faults.

use clap::Args as ClapArgs;
use serde::{Deserialize, Serialize};

use crate::analysis::report::active_checkers::ActiveCheckers;
use crate::analysis::run::AnyScenario;
use sim_engine::base::{Fixed, MAX_HOSTS, MAX_NODES};
use sim_engine::model::plan::FaultClass;

/// The value of `--faults` for runs without any.
const NONE: &str = "none";
/// So many plans show whether a scenario follows `--nodes`.
const SAMPLE: u64 = 16;

#[derive(ClapArgs, Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Narrowing {
    /// Give every cluster this many nodes [default: as the scenario draws them]
    #[arg(id = "fixed_nodes", long = "nodes", value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=MAX_HOSTS as i64))]
    nodes: Option<u8>,
    /// Inject only these of the scenario's fault classes, and enable them in every run: crash,partition. `list` shows
    /// all. `none` injects no faults
    ///
    /// Some classes need another class. For example, `lost_write` happens only in a `crash`.
    ///
    /// `--faults` does not switch off the faults that have no class, such as preempted tasks and buggify.
    ///
    /// Even with `--faults none`, the summary may count faults. At the end of a run, the simulator shuts down or cuts
    /// off servers that are not members of the cluster.
    ///
    /// With `--nodes` or `--faults`, a campaign may pass without reaching the scenario's coverage goals.
    #[arg(id = "fixed_faults", long = "faults", value_name = "CLASSES", value_delimiter = ',', value_parser = parse_class)]
    faults: Vec<String>,
}

/// The name of a class as `list` has it, or [`NONE`].
fn parse_class(text: &str) -> Result<String, String> {
    let name = text.trim().to_lowercase().replace(['-', ' '], "_");
    if name == NONE || FaultClass::ALL.iter().any(|class| class.name() == name) {
        return Ok(name);
    }
    let is_similar =
        |class: &&FaultClass| name.contains(class.name()) || class.name().split('_').any(|word| word == name);
    let similar = names(FaultClass::ALL.iter().filter(is_similar));
    Err(match similar.is_empty() {
        true => "there is no such fault class; `list` shows all".to_owned(),
        false => format!("there is no such fault class; did you mean {}?", similar.replace(", ", " or ")),
    })
}

fn names<'a>(classes: impl Iterator<Item = &'a FaultClass>) -> String {
    classes.map(|class| class.name()).collect::<Vec<_>>().join(", ")
}

impl Narrowing {
    /// The name of the first option that the user has given.
    pub(super) fn given(&self) -> Option<&'static str> {
        self.nodes.map(|_| "nodes").or(self.faults.first().map(|_| "faults"))
    }

    /// The options as the user can type them again. Empty, or with a space at the front.
    pub(super) fn options(&self) -> String {
        let nodes = self.nodes.map_or(String::new(), |nodes| format!(" --nodes {nodes}"));
        if self.faults.is_empty() { nodes } else { format!("{nodes} --faults {}", self.faults.join(",")) }
    }

    /// What a summary says of the options. `None` without them.
    pub(super) fn remark(&self) -> Option<String> {
        let recovery = match self.faults.is_empty() {
            true => "",
            false => ". A recovery phase still crashes or cuts off the servers that are no members",
        };
        let options = self.options();
        self.given().map(|_| format!("{}: the rest of the scenario was NOT TESTED{recovery}", options.trim_start()))
    }

    /// The same scenario with only the chosen size and classes.
    ///
    /// # Errors
    /// If the scenario cannot have them. The message is one line and names the option.
    pub(super) fn apply(&self, mut scenario: AnyScenario) -> Result<AnyScenario, String> {
        let Some(option) = self.given() else { return Ok(scenario) };
        if scenario.subject().platform.has_kernel {
            let key = if option == "nodes" { "`nodes`" } else { "`classes` under [faults]" };
            return Err(format!("--{option}: for real servers, set {key} in the cluster file"));
        }
        let nodes = self.nodes.map(|nodes| hosts_for(&scenario, nodes)).transpose()?;
        let classes = self.classes_for(&scenario, nodes)?;
        let is_kept = |class: &FaultClass| {
            classes.as_ref().is_none_or(|classes| classes.contains(class))
                && nodes.is_none_or(|nodes| class.least_nodes() <= nodes)
        };
        scenario.faults.retain(is_kept);
        scenario.source.faults.retain(is_kept);
        let class_bits = classes.map(|classes| classes.iter().fold(0, |bits, class| bits | 1 << *class as u8));
        scenario.source.fixed = Fixed { nodes, class_bits, ..scenario.source.fixed };
        if nodes.is_some_and(|nodes| (0..SAMPLE).any(|seed| scenario.plan(seed).nodes != nodes)) {
            return Err(has_own_size(&scenario));
        }
        Ok(scenario)
    }

    /// The classes of `--faults`, for clusters of `nodes`. `None` without that option.
    fn classes_for(&self, scenario: &AnyScenario, nodes: Option<u8>) -> Result<Option<Vec<FaultClass>>, String> {
        let is_named = |name: &str| self.faults.iter().any(|named| named == name);
        let classes: Vec<FaultClass> = FaultClass::ALL.iter().copied().filter(|class| is_named(class.name())).collect();
        let mut own = scenario.source.faults.clone();
        own.retain(|class| !class.needs_sockets() || scenario.subject().uses_tcp);
        for class in &classes {
            let (name, least) = (class.name(), class.least_nodes());
            if is_named(NONE) {
                return Err(format!("--faults: {NONE} cannot be combined with {name}"));
            }
            if !own.contains(class) {
                let own = if own.is_empty() { NONE.to_owned() } else { names(own.iter()) };
                return Err(format!("--faults: the scenario {} has no {name}; its classes are: {own}", scenario.name));
            }
            if nodes.is_some_and(|nodes| nodes < least) {
                return Err(format!("--faults: {name} needs at least {least} nodes; raise --nodes"));
            }
        }
        Ok((!self.faults.is_empty()).then_some(classes))
    }
}

/// The size of a cluster of `nodes` in `scenario`, with its client hosts.
fn hosts_for(scenario: &AnyScenario, nodes: u8) -> Result<u8, String> {
    if scenario.plan(0).settings.layout().is_some() {
        return Err(has_own_size(scenario));
    }
    let hosts = nodes.saturating_add(scenario.subject().client_hosts);
    let is_raft = || ActiveCheckers::of(scenario, 0..1).is_ok_and(|checkers| checkers.is_raft);
    match usize::from(hosts) {
        count if count > MAX_HOSTS => Err(format!("--nodes: with its clients, a run has at most {MAX_HOSTS} hosts")),
        count if count > MAX_NODES && is_raft() => Err(format!("--nodes: a Raft has at most {MAX_NODES} nodes")),
        _ => Ok(hosts),
    }
}

fn has_own_size(scenario: &AnyScenario) -> String {
    format!("--nodes: the scenario {}, or a file that it reads, sets the size of its clusters", scenario.name)
}
