//! How thorough runs were, and searches that make them more thorough.

pub mod engine;
pub mod guided;
pub mod states;
