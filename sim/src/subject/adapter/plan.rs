//! Plans for any subject.

use serde_json::value::RawValue;

use super::{AnySettings, SubjectInfo};
use crate::compat::Plan;
use crate::schedule::{PlanError, Schedule};
use crate::subject::Subject;

/// A plan for any subject. Its settings say for which.
pub(crate) type AnyPlan = Plan<AnySettings>;

/// The same for a schedule.
pub(crate) type AnySchedule = Schedule<AnySettings>;

impl AnySchedule {
    pub(crate) fn subject(&self) -> &SubjectInfo {
        &self.settings.subject
    }

    /// The plan with the same run. It does not say which checkers are off.
    pub(crate) fn into_plan(self) -> AnyPlan {
        let roles = self.settings.roles().len();
        Plan::raise(self, roles)
    }
}

impl AnyPlan {
    /// The schedule of its run with these checkers and stages switched off, and with those that its subject names.
    pub(crate) fn schedule(self, without: &[&'static str]) -> Result<AnySchedule, PlanError> {
        self.check_faults()?;
        let roles = self.settings.roles().len();
        let skipped = self.settings.deployment.iter().flat_map(|deployment| &deployment.skipped_stages);
        let without = without.iter().chain(skipped).copied().chain(self.subject().options.without.names()).collect();
        Ok(Schedule { without, ..self.lower(roles) })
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
