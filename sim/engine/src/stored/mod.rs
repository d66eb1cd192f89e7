//! Reads the plans, failures and signatures that releases have stored, and converts them to today's types. No other
//! part of the simulator has a branch for a version.

mod failures;
pub mod plans;
pub mod signatures;
