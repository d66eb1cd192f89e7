//! Faults: how they start, what they do, and how they end.

pub(crate) mod ambush;
pub(crate) mod budget;
pub(crate) mod calls;
pub(crate) mod clocks;
pub(crate) mod damage;
pub(crate) mod fast_forward;
pub(crate) mod injection;
pub(crate) mod lost_disks;
mod outages;
pub(crate) mod processes;
mod reseeding;
pub(crate) mod steps;
