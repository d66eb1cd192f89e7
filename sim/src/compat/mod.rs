//! The types that released versions have promised, and their conversion to and from those of the engine.
//!
//! ```text
//! Plan, old tape ──lowering.rs──▶ Schedule ──▶ simulator, checkers, shrinker
//! Plan, new tape ◀──raising.rs─── Schedule ◀── shrinker
//! Failure        ◀──failure.rs─── Finding  ◀── simulator, checkers
//! ```
//!
//! A promised type gets no new field, so plans have put some facts wherever there was room. Only this layer knows
//! where.

mod fault;
mod groups;
mod heal;
mod lowering;
mod names;
mod plan;
mod raising;
mod step_fault;
#[cfg(test)]
mod tests;

pub use self::fault::{Fault, TimedFault, Trigger};
pub use self::groups::GroupFault;
pub(crate) use self::groups::{Groups, single_nodes};
pub use self::heal::{Heal, Outside};
pub(crate) use self::names::{host_named, split_label, static_name};
pub use self::plan::Plan;
pub use self::step_fault::StepFault;
