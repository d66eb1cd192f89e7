//! How users connect their code, and test it: async programs, `cargo test`, the interface for a Raft, and stories.

pub mod program;

pub(crate) mod cargo_test;

pub mod raft;

pub mod story;
