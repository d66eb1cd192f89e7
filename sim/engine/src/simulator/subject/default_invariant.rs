//! Finds out whether a subject has an invariant of its own.

use std::cell::Cell;

use super::SubjectInfo;
use crate::model::plan::PlanError;

thread_local! {
    /// Whether the default of [`Subject::invariant`](super::Subject::invariant) was called.
    static WAS_CALLED: Cell<bool> = const { Cell::new(false) };
}

/// Records that the default of `Subject::invariant` has run. Only the default implementations call this.
pub fn was_called() {
    WAS_CALLED.set(true);
}

/// True if the subject overrides the default invariant. `ask` must call the subject's invariant once.
pub fn has_own_invariant(ask: impl FnOnce() -> Result<(), String>) -> bool {
    WAS_CALLED.set(false);
    // Only the flag matters here, not whether the invariant holds.
    let _ = ask();
    !WAS_CALLED.get()
}

/// Returns an error if the subject implements an invariant, but its options lack `with_invariant`, so that the
/// simulator would never check it. `ask` must call the subject's invariant once.
pub fn check_invariant_is_asked(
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
