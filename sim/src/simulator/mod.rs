//! One run: the subject that it steps, the event loop, what it records, and the checkers that watch it.

pub(crate) mod context;

pub mod subject;

pub(crate) use crate::trace;

pub(crate) mod texts;

pub(crate) mod world;

pub(crate) mod log_facts;

pub mod checkers;
