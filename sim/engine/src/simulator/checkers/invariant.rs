//! The subject's [own condition](crate::Subject::invariant) on all of its nodes and disks.

use super::{Definition, Part};
use crate::model::findings::Finding;
use crate::simulator::subject::Invariant;
use crate::simulator::world::{Checked, Observer};

const NAME: &str = "invariant";

pub(super) const DEFINITIONS: &[Definition] =
    &[Definition::new(NAME, "the protocol's own invariant over all nodes and disks holds").needs(&[Part::Invariant])];

/// The checker. It remembers nothing.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker;

impl Observer for Checker {
    fn invariant_due(&mut self, invariant: Invariant<'_>) -> Checked {
        invariant().map_err(|problem| Finding::BrokenInvariant { problem }.boxed())
    }
}
