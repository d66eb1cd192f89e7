//! What earlier releases have stored, and its conversion to today's types. No other part of the simulator has a branch
//! for a version.

mod failures;
pub(crate) mod plans;
pub(crate) mod signatures;
#[cfg(test)]
mod tests;
