//! What code inside a node adds to the record of the current event.

use super::RunContext;
use crate::base::{NodeId, RequestId};

/// A note on the current event. Timelines show the text `says`. Other reports select remarks by their `kind`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Remark {
    pub(crate) kind: RemarkKind,
    pub(crate) says: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RemarkKind {
    /// A fault has taken effect inside a node: a fault point has returned true, a knob is small, or a task is held.
    Fault,
    /// The server that a client machine asks. It is not in timelines.
    AskedServer(NodeId),
    /// The note of a client program about this request. It is not in timelines either.
    OnRequest(RequestId),
    Other,
}

impl RunContext {
    /// Keeps remarks from now on.
    pub(crate) fn record(&mut self) {
        self.remarks = Some(Vec::new());
    }

    /// True if the run is recorded.
    #[inline]
    pub fn is_recorded() -> bool {
        Self::with(|context| context.remarks.is_some())
    }

    /// Adds a remark to the current event, if the run is recorded.
    pub fn remark(kind: RemarkKind, says: &dyn Fn() -> String) {
        Self::with(|context| context.remarks.iter_mut().for_each(|all| all.push(Remark { kind, says: says() })));
    }

    /// Removes and returns the remarks that were added since the last call.
    pub(crate) fn take_remarks() -> Vec<Remark> {
        Self::with(|context| context.remarks.as_mut().map(std::mem::take).unwrap_or_default())
    }
}
