//! The error for a plan that cannot be run.

use std::fmt;

/// Why a plan cannot be run. Faults and operations are fields of a plan too.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlanError {
    /// The name of the field.
    pub field: &'static str,
    /// What is wrong with its value.
    pub problem: String,
}

impl fmt::Display for PlanError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "plan: {}: {}", self.field, self.problem)
    }
}

impl std::error::Error for PlanError {}

/// The longest duration of a run, and the largest time in a plan. Clocks then stay far from the ends of their range.
pub const LONGEST_NS: u64 = 1 << 53;
