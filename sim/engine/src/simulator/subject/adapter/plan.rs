//! Plans for any subject.

use serde_json::value::RawValue;

use super::{AnySettings, SubjectInfo};
use crate::base::MAX_NODES;
use crate::model::plan::{Effect, Engine, Plan, PlanError};
use crate::simulator::subject::Subject;

/// A plan for any subject. Its settings say for which.
pub type AnyPlan = Plan<AnySettings>;

impl AnyPlan {
    /// All that its run opts out of: what the plan names, and what its subject does.
    pub fn opt_outs(&self) -> impl Iterator<Item = &'static str> {
        let skipped_stages = self.settings.deployment.iter().flat_map(|deployment| &deployment.skipped_stages);
        self.without.iter().chain(skipped_stages).copied().chain(self.subject().options.without.names())
    }

    /// The same plan, which opts out of nothing itself.
    pub fn with_all_checkers(self) -> Self {
        Self { without: Vec::new(), ..self }
    }

    pub fn opts_out_of(&self, name: &str) -> bool {
        self.opt_outs().any(|other| other == name)
    }

    pub fn of<S: Subject>(plan: &Plan<S::Settings>) -> Self {
        plan.with_settings(AnySettings::of::<S>(plan.settings.clone()))
    }

    pub fn subject(&self) -> &SubjectInfo {
        &self.settings.subject
    }

    /// Refuses a plan in which something may happen that the subject does not allow.
    pub(crate) fn check_against_subject(&self) -> Result<(), PlanError> {
        if self.settings.trusts_clocks() && self.has(Effect::breaks_clocks) {
            let problem = "clocks that are set or stopped, under settings that trust clocks".to_owned();
            return Err(PlanError { field: "steps", problem });
        }
        if !self.subject().platform.has_other_orders && self.engine != Engine::Time {
            let who = if self.subject().has_scripts {
                "scripts"
            } else if self.settings.layout().is_some() {
                "tests with `after`"
            } else {
                "real servers"
            };
            return Err(PlanError { field: "engine", problem: format!("{who} run only in the order of time") });
        }
        if usize::from(self.nodes) > MAX_NODES && self.settings.promises_timing(self.nodes) {
            let problem =
                format!("{} nodes, but the checkers for the timers of a Raft take at most {MAX_NODES}", self.nodes);
            return Err(PlanError { field: "nodes", problem });
        }
        if let Some(hosts) = self.settings.layout().map(|layout| layout.names.all().len())
            && hosts != usize::from(self.nodes)
        {
            return Err(PlanError {
                field: "nodes",
                problem: format!("{} nodes, but the test has {hosts} hosts", self.nodes),
            });
        }
        if self.nodes <= self.subject().client_hosts {
            let problem = format!(
                "{} nodes leave no server, since the last {} are client hosts",
                self.nodes,
                self.subject().client_hosts
            );
            return Err(PlanError { field: "nodes", problem });
        }
        if self.date_s.is_some() && self.subject().platform.has_kernel {
            let problem = "real servers take their date from the key `date` of their cluster file".to_owned();
            return Err(PlanError { field: "date_s", problem });
        }
        let roles = self.settings.roles();
        if let Some(role) = self.faults().filter_map(|fault| fault.role).find(|role| usize::from(*role) >= roles.len())
        {
            let known: Vec<String> =
                roles.iter().enumerate().map(|(role, (name, _))| format!("{role} ({name})")).collect();
            let known = if known.is_empty() { "has no roles".to_owned() } else { format!("has {}", known.join(", ")) };
            return Err(PlanError { field: "steps", problem: format!("there is no role {role}; the cluster {known}") });
        }
        if self.disk.overtakes && !self.subject().options.writes_may_overtake {
            let problem = format!("writes that overtake each other, which {} does not allow", self.subject().name);
            return Err(PlanError { field: "disk.overtakes", problem });
        }
        Ok(())
    }

    /// False if not every order of its events is possible, so that it has no runs under random priorities.
    pub fn allows_any_order(&self) -> bool {
        !self.network.keeps_order && !self.settings.trusts_clocks()
    }

    /// Switches on the check of liveness if the subject has conditions. `timeout_ns` is as for
    /// [`check_liveness`](Plan::check_liveness).
    pub fn check_conditions(&mut self, timeout_ns: Option<(u64, u64)>) {
        if self.subject().has_conditions() {
            self.check_liveness(timeout_ns, None);
        }
    }

    /// The same plan with the subject's own type of settings.
    pub fn typed<Settings: Clone + 'static>(&self) -> Plan<Settings> {
        self.with_settings(self.settings.get::<Settings>().clone())
    }

    /// The plan as it is serialised, with `indent` before each further line of its settings.
    pub fn with_json_settings(&self, indent: &str) -> serde_json::Result<Plan<Box<RawValue>>> {
        let settings = RawValue::from_string(self.settings.to_json()?.replace('\n', &format!("\n{indent}")))?;
        Ok(self.with_settings(settings))
    }
}
