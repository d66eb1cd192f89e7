//! Looks up the names that a test opts out of.

use super::all_of;
use crate::base::{RUNAWAY, one_line};
use crate::model::plan::without::PARTS_OF_PLANS;
use crate::model::plan::{FaultClass, PlanError};
use crate::simulator::subject::SubjectInfo;
use crate::simulator::world::recovery::optional_stages;

/// Validates the `names` of checkers, fault classes, recovery stages and parts of plans. Returns static copies.
///
/// # Errors
/// If a name is unknown, or names a checker that cannot be switched off.
pub fn to_switch_off(subject: &SubjectInfo, names: &[&str]) -> Result<Vec<&'static str>, PlanError> {
    let others = || optional_stages().chain(PARTS_OF_PLANS).map(|about| about.name);
    let find = |name: &&str| {
        let classes = FaultClass::ALL.iter().map(|class| class.name());
        let mut known = all_of(subject).map(|about| about.name).chain(classes).chain(others());
        match known.find(|known| known == name) {
            Some(RUNAWAY) => Err(format!("the checker {RUNAWAY} cannot be switched off: a run might never end")),
            Some(name) => Ok(name),
            None => Err(format!(
                "there is no checker or fault class '{}'. The stages and parts of plans are: {}",
                one_line(name),
                Vec::from_iter(others()).join(", ")
            )),
        }
    };
    let found: Result<Vec<_>, String> = names.iter().map(find).collect();
    found.map_err(|problem| PlanError { field: "without", problem })
}
