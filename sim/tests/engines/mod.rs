//! The engines keep their promises.

mod pct;
mod search;
mod toys;
