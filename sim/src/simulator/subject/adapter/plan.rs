//! Plans for any subject.

use serde_json::value::RawValue;

use super::{AnySettings, SubjectInfo};
use crate::model::plan::Plan;
use crate::simulator::subject::Subject;

/// A plan for any subject. Its settings say for which.
pub(crate) type AnyPlan = Plan<AnySettings>;

impl AnyPlan {
    /// All that its run opts out of: what the plan names, and what its subject does.
    pub(crate) fn opt_outs(&self) -> impl Iterator<Item = &'static str> {
        let skipped_stages = self.settings.deployment.iter().flat_map(|deployment| &deployment.skipped_stages);
        self.without.iter().chain(skipped_stages).copied().chain(self.subject().options.without.names())
    }

    /// The same plan, which opts out of nothing itself.
    pub(crate) fn with_all_checkers(self) -> Self {
        Self { without: Vec::new(), ..self }
    }

    pub(crate) fn opts_out_of(&self, name: &str) -> bool {
        self.opt_outs().any(|other| other == name)
    }

    pub(crate) fn of<S: Subject>(plan: &Plan<S::Settings>) -> Self {
        plan.with_settings(AnySettings::of::<S>(plan.settings.clone()))
    }

    pub(crate) fn subject(&self) -> &SubjectInfo {
        &self.settings.subject
    }

    /// False if not every order of its events is possible, so that it has no runs under random priorities.
    pub(crate) fn allows_any_order(&self) -> bool {
        !self.network.keeps_order && !self.settings.trusts_clocks()
    }

    /// Switches on the check of liveness if the subject has conditions. `timeout_ns` is as for
    /// [`check_liveness`](Plan::check_liveness).
    pub(crate) fn check_conditions(&mut self, timeout_ns: Option<(u64, u64)>) {
        if self.subject().has_conditions() {
            self.check_liveness(timeout_ns, None);
        }
    }

    /// The same plan with the subject's own type of settings.
    pub(crate) fn typed<Settings: Clone + 'static>(&self) -> Plan<Settings> {
        self.with_settings(self.settings.get::<Settings>().clone())
    }

    /// The plan as it is serialised, with `indent` before each further line of its settings.
    pub(crate) fn with_json_settings(&self, indent: &str) -> serde_json::Result<Plan<Box<RawValue>>> {
        let settings = RawValue::from_string(self.settings.to_json()?.replace('\n', &format!("\n{indent}")))?;
        Ok(self.with_settings(settings))
    }
}
