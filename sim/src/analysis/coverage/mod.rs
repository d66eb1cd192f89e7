//! Measures which states the runs of a campaign reached, and searches all orders of events exhaustively.

pub mod engine;
pub mod states;
