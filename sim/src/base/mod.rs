//! Small parts that know nothing of runs: ids, random numbers, containers, text and threads.

pub(crate) mod blocks;
pub mod choices;
pub(crate) mod clock;
pub mod environment;
pub(crate) mod failure;
pub(crate) mod fingerprint;
pub(crate) mod json_path;
pub(crate) mod membership;
pub(crate) mod node;
pub(crate) mod panics;
pub(crate) mod parallel;
pub mod queue;
pub(crate) mod sorting;
pub mod text_file;
pub(crate) mod wrapping;
