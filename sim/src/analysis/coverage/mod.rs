//! How thorough runs were, and searches that try all orders of events.

pub mod engine;
pub mod states;
