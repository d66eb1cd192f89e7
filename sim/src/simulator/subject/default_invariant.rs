//! Finds out whether a subject has an invariant of its own.

use std::cell::Cell;

use super::SubjectInfo;
use crate::model::plan::PlanError;

thread_local! {
    /// Whether the default of [`Subject::invariant`](super::Subject::invariant) was called.
    static WAS_CALLED: Cell<bool> = const { Cell::new(false) };
}

pub(crate) fn was_called() {
    WAS_CALLED.set(true);
}

/// True if `ask`, which calls the invariant of a subject, does not end in the default.
pub(crate) fn has_own_invariant(ask: impl FnOnce() -> Result<(), String>) -> bool {
    WAS_CALLED.set(false);
    // What the invariant says of the nodes does not matter here.
    let _ = ask();
    !WAS_CALLED.get()
}

/// Refuses a subject that has an invariant, but has not set the constant that lets the simulator call it.
pub(crate) fn check_invariant_is_asked(
    subject: &SubjectInfo,
    ask: impl FnOnce() -> Result<(), String>,
) -> Result<(), PlanError> {
    if !subject.options.has_invariant && has_own_invariant(ask) {
        let problem =
            format!("{} has an invariant that is never checked: add with_invariant() to its OPTIONS", subject.name);
        return Err(PlanError { field: "invariant", problem });
    }
    Ok(())
}
