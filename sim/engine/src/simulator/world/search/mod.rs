//! Support for searches: orders of events other than by time, and abstract states.

pub mod abstraction;
pub(crate) mod by_priority;
pub(crate) mod exploring;
pub mod moves;
pub(crate) mod parts;
pub(crate) mod priorities;
mod undo;
