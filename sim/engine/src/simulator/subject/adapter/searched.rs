//! What an exhaustive search needs of an adapter: steps that can be taken back, and fingerprints.

use std::collections::VecDeque;
use std::marker::PhantomData;
use std::mem;

use super::slots::Checkpoint;
use super::{Adapter, AnyAdapter, AnySettings, Handle};
use crate::base::{Fingerprint, NodeId, ignore_panic};
use crate::simulator::subject::{Explorable, Subject};

/// Makes the adapters of a search, on any thread.
pub trait SearchedSubject: Sync {
    fn adapter(&self, settings: &AnySettings, nodes: u8) -> Box<dyn SearchedAdapter + '_>;
}

/// The adapter of an [`Explorable`] subject.
pub trait SearchedAdapter: AnyAdapter {
    /// Keeps everything that an event on `node` may change. Of all that is under way, the event may use up only
    /// `message` and `writes`.
    fn save(&mut self, node: NodeId, message: Option<&Handle>, writes: &VecDeque<Handle>);
    /// Goes back to the latest [`save`](Self::save) that is not restored yet. Returns false if there is none.
    fn restore(&mut self) -> bool;
    /// Adds the node, if it is up, and its disk.
    fn fingerprint_node(&self, node: NodeId, into: &mut Fingerprint);
    fn fingerprint_message(&self, message: &Handle, into: &mut Fingerprint);
    fn fingerprint_write(&self, write: &Handle, into: &mut Fingerprint);
}

/// What an adapter had before an event on one node. Commands and answers do not outlast the event.
#[derive(Clone, Debug)]
pub(super) struct Saved<S: Subject> {
    node: NodeId,
    subject: Option<Box<S>>,
    disk: S::Disk,
    messages: Checkpoint,
    writes: Checkpoint,
}

/// The subject `S` as a value.
pub struct Searched<S>(pub PhantomData<fn() -> S>);

impl<S: Explorable> SearchedSubject for Searched<S> {
    fn adapter(&self, settings: &AnySettings, nodes: u8) -> Box<dyn SearchedAdapter + '_> {
        Box::new(Adapter::<S>::new(settings, nodes))
    }
}

impl<S: Explorable> SearchedAdapter for Adapter<S> {
    fn save(&mut self, node: NodeId, message: Option<&Handle>, writes: &VecDeque<Handle>) {
        self.saved.push(Saved {
            node,
            subject: self.nodes[node.index()].clone(),
            disk: self.disks[node.index()].clone(),
            messages: self.messages.checkpoint(message),
            writes: self.writes.checkpoint(writes),
        });
    }

    fn restore(&mut self) -> bool {
        let Some(Saved { node, subject, disk, messages, writes }) = self.saved.pop() else { return false };
        let mut changed = mem::replace(&mut self.nodes[node.index()], subject);
        ignore_panic(&mut || changed = None);
        self.disks[node.index()] = disk;
        self.messages.roll_back(messages);
        self.writes.roll_back(writes);
        true
    }

    fn fingerprint_node(&self, node: NodeId, into: &mut Fingerprint) {
        if let Some(subject) = &self.nodes[node.index()] {
            subject.fingerprint(into);
        }
        S::fingerprint_disk(&self.disks[node.index()], into);
    }

    fn fingerprint_message(&self, message: &Handle, into: &mut Fingerprint) {
        S::fingerprint_message(self.messages.get(message), into);
    }

    fn fingerprint_write(&self, write: &Handle, into: &mut Fingerprint) {
        into.words(self.writes.get(write));
    }
}
