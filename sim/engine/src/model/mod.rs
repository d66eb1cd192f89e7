//! What goes into a run, and what can come out of it, as plain data: the plan and the findings.

pub mod findings;

pub mod plan;
