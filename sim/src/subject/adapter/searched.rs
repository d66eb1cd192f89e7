//! What an exhaustive search needs of an adapter: copies and fingerprints.

use std::marker::PhantomData;

use super::{Adapter, AnyAdapter, AnySettings, Handle};
use crate::base::{Fingerprint, NodeId};
use crate::subject::Explorable;

/// Makes the adapters of a search, on any thread.
pub(crate) trait SearchedSubject: Sync {
    fn adapter(&self, settings: &AnySettings, nodes: u8) -> Box<dyn SearchedAdapter + '_>;
}

/// The adapter of an [`Explorable`] subject.
pub(crate) trait SearchedAdapter: AnyAdapter {
    fn copy<'a>(&self) -> Box<dyn SearchedAdapter + 'a>
    where
        Self: 'a;
    /// Adds the node, if it is up, and its disk.
    fn fingerprint_node(&self, node: NodeId, into: &mut Fingerprint);
    fn fingerprint_message(&self, message: &Handle, into: &mut Fingerprint);
    fn fingerprint_write(&self, write: &Handle, into: &mut Fingerprint);
}

/// The subject `S` as a value.
pub(crate) struct Searched<S>(pub(crate) PhantomData<fn() -> S>);

impl<S: Explorable> SearchedSubject for Searched<S> {
    fn adapter(&self, settings: &AnySettings, nodes: u8) -> Box<dyn SearchedAdapter + '_> {
        Box::new(Adapter::<S>::new(settings, nodes))
    }
}

impl<S: Explorable> SearchedAdapter for Adapter<S> {
    fn copy<'a>(&self) -> Box<dyn SearchedAdapter + 'a>
    where
        Self: 'a,
    {
        Box::new(self.clone())
    }

    fn fingerprint_node(&self, node: NodeId, into: &mut Fingerprint) {
        if let Some(subject) = &self.nodes[node.index()] {
            subject.fingerprint(into);
        }
        into.words(&self.disks[node.index()]);
    }

    fn fingerprint_message(&self, message: &Handle, into: &mut Fingerprint) {
        into.words(self.messages.get(message));
    }

    fn fingerprint_write(&self, write: &Handle, into: &mut Fingerprint) {
        into.words(self.writes.get(write));
    }
}
