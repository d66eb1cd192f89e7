//! The linearizability checker: against a twin that tries everything, and on histories from small to large.

#[path = "../../benches/linearizability/histories.rs"]
mod histories;

mod agreement;
mod large;
mod other_models;
mod small;
mod sources;
mod twin;
