//! The time that checkers use for the timeouts of a node.
//!
//! That is the time on its clock, with two exceptions. A node that [waits for its writes](crate::subject::Synchronous)
//! knows only the time at which its step began. A node that [reports ticks](crate::Options::reports_ticks) knows only
//! their number.

use std::hash::{Hash, Hasher};

use super::{Cluster, VoteRequest};
use crate::base::NodeId;

#[derive(Clone, Debug, Default)]
pub(crate) struct Timers {
    /// The ticks that the node has reported in the whole run.
    pub(crate) ticks: u64,
    /// `None` unless the node waits for a write in the middle of a step.
    pub(crate) open_step: Option<Box<OpenStep>>,
}

/// The hash ignores everything: a search has no times.
impl Hash for Timers {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A step that waits for a write. It keeps what the checkers are told only at the end of the step.
#[derive(Clone, Debug)]
pub(crate) struct OpenStep {
    /// When the step began, in the simulator's time.
    pub(crate) began_ns: u64,
    pub(crate) vote_request: Option<VoteRequest>,
    /// True if the step handles a deadline.
    pub(crate) is_woken: bool,
}

impl Cluster {
    #[inline]
    pub(crate) fn open_step(&self, node: NodeId) -> Option<&OpenStep> {
        self.view.nodes[node].timers.open_step.as_deref()
    }

    /// The vote request that `node` is handling.
    pub(crate) fn vote_request_of(&self, node: NodeId) -> Option<&VoteRequest> {
        let current = self.view.vote_request.as_ref().filter(|request| request.voter == node);
        current.or_else(|| self.open_step(node)?.vote_request.as_ref())
    }

    /// True if the timeouts of nodes can be checked. Ticks do not depend on faults of clocks.
    pub(crate) fn knows_timers(&self) -> bool {
        self.keeps_time || self.subject.options.tick_ns.is_some() && !self.is_searched
    }

    /// The length of all ticks of `node`. `None` if the subject reports none.
    #[inline]
    fn ticks_ns(&self, node: NodeId) -> Option<u64> {
        Some(self.subject.options.tick_ns?.saturating_mul(self.view.nodes[node].timers.ticks))
    }

    /// The time by which `node` measures its timeouts in its current step.
    #[inline]
    pub(crate) fn timer_ns(&self, node: NodeId) -> u64 {
        let began_ns = || self.open_step(node).map_or(self.now_ns, |step| step.began_ns);
        self.ticks_ns(node).unwrap_or_else(|| self.clocks.local_ns(node, began_ns()))
    }

    /// Marks the moment at which `node` gets a message. That is cheaper than [`timer_ns`](Self::timer_ns), and can be
    /// compared only with [`moment_before`](Self::moment_before).
    #[inline]
    pub(crate) fn moment(&self, node: NodeId) -> u64 {
        self.ticks_ns(node).unwrap_or(self.now_ns)
    }

    /// The moment that lies `span_ns` before the current step, by the timers of `node`. `None` if less time than that
    /// has passed on them.
    pub(crate) fn moment_before(&self, node: NodeId, span_ns: u64) -> Option<u64> {
        let timer_ns = self.timer_ns(node).checked_sub(span_ns)?;
        Some(if self.subject.options.tick_ns.is_some() { timer_ns } else { self.clocks.world_ns(node, timer_ns) })
    }
}
