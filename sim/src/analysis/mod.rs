//! Runs plans and campaigns, and works on their results: coverage, reports and shrinking.

pub mod run;

pub(crate) mod coverage;

pub(crate) mod report;

pub mod shrink;
