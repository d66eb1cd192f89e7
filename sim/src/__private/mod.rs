//! What only the other crates of raft-sim call. It is no promise: any version may change or remove it.

use crate::base::Choice;
pub use crate::base::logs::MachineFact;
pub use crate::base::outputs::{Reason, named_file, new_folder};
use crate::plan::Plan;
use crate::run::Scenario;
use crate::subject::Subject;

/// For a scenario that draws its plans with another one: a plan of `inner`, whose seed comes from `choice`. Unlike
/// [`Scenario::plan`], it follows the `--nodes` and `--faults` of the outer scenario.
#[must_use]
pub fn draw_within<S: Subject>(inner: &Scenario<S>, choice: &mut Choice) -> Plan<S::Settings> {
    inner.erased().draw_within(choice).typed()
}

/// The name that the `test.rs` of a failing run gives the type `S`.
#[must_use]
pub fn name_in_tests<S>() -> String {
    crate::shrink::test_source::public_path(std::any::type_name::<S>())
}
