//! Plans for any subject.

use serde_json::value::RawValue;

use super::{AnySettings, SubjectInfo};
use crate::plan::Plan;
use crate::subject::Subject;

/// A plan for any subject. Its settings say for which.
pub(crate) type AnyPlan = Plan<AnySettings>;

impl AnyPlan {
    pub(crate) fn of<S: Subject>(plan: &Plan<S::Settings>) -> Self {
        plan.with_settings(AnySettings::of::<S>(plan.settings.clone()))
    }

    pub(crate) fn subject(&self) -> &'static SubjectInfo {
        self.settings.subject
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
