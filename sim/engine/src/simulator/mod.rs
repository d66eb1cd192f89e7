//! One run: the subject that it steps, the event loop, what it records, and the checkers that watch it.

pub mod context;

pub mod subject;

pub mod trace;

pub(crate) mod texts;

pub mod world;

pub mod checkers;
