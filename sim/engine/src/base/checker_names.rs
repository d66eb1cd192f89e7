//! The name and the property of a checker, and the names that several layers share.

/// The checker that limits how much the state of a node grows in long runs.
pub const GROWTH: &str = "growth";

/// The checker for runs that would never end. It cannot be switched off.
pub(crate) const RUNAWAY: &str = "runaway";
/// The name that a failure has in place of a checker's if a program keeps reconnecting without backoff.
pub const NO_BACKOFF: &str = "runaway: no backoff";

/// What reports call the first task of a `Program`, and that of a host of a `Test`.
pub const RUN_OF_PROGRAM: &str = "Program::run";
pub const MAIN_TASK: &str = "the main task";

/// A checker's name and the property that it checks.
#[derive(Clone, Copy, Debug)]
pub struct About {
    /// The name in reports.
    pub name: &'static str,
    /// The property, in a sentence.
    pub property: &'static str,
}
