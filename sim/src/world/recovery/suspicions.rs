//! A service that works, but refuses one kind of command or leaves some requests without a response.
//!
//! That may be the bug of a lock that is never released, or the habit of a shop that is sold out. One run cannot tell. So
//! the probes go on for a while, and what persists becomes a [`Suspicion`]. `run/suspicions.rs` compares it with runs without
//! faults.

use super::service::{Goal, OpenProbe, Probes};
use crate::base::{NodeId, NodeSet};
use crate::subject::AnyAdapter;
use crate::world::{Observer, Simulator};

/// A node that has skipped a probe is trusted again once it has responded to so many in a row.
const STREAK: u32 = 32;
/// The pause between rounds grows by its first length in so many rounds.
const ROUNDS_A_STEP: u64 = 8;

/// Something that a service still does when its bound is over.
#[derive(Clone, Debug)]
pub(crate) enum Suspicion {
    /// No node has carried out a command of this kind since the faults, and some have refused it.
    Refused(Goal),
    /// The node responds to some probes, and not to others. The text is one of the others.
    Skips(NodeId, String),
    /// These nodes have not responded since the faults, although several others have. They did not get the whole bound.
    Silent(NodeSet),
}

impl Suspicion {
    /// True if both are about the same behaviour, whatever the node and the key.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Refused(one), Self::Refused(other)) => one.name == other.name,
            _ => std::mem::discriminant(self) == std::mem::discriminant(other),
        }
    }
}

/// The probes after the roll call. They end as soon as no suspicion is left.
#[derive(Clone, Copy, Debug)]
pub(super) struct Watch {
    /// In ns.
    began_ns: u64,
    rounds: u64,
}

impl Probes {
    /// Returns the watch, which begins at `now_ns` unless it has begun.
    pub(super) fn begin_watch(&mut self, now_ns: u64) -> Watch {
        self.goals.append(&mut self.refused);
        *self.watch.get_or_insert(Watch { began_ns: now_ns, rounds: 0 })
    }

    fn without_response(&self) -> impl Iterator<Item = &OpenProbe> {
        self.open.iter().chain(&self.given_up)
    }

    /// True if `node` has lately responded to a probe, and not to an earlier one.
    fn is_skipping(&self, node: NodeId) -> bool {
        let Some(latest) = self.latest_response[node] else { return false };
        self.without_response()
            .any(|probe| probe.node == node && probe.id.number < latest && latest - probe.id.number <= STREAK)
    }
}

impl<O: Observer> Simulator<O> {
    /// Called after the roll call, and then after each pause. Sends a round of probes, and returns the next pause in ns.
    /// `None` if the probes are over.
    pub(super) fn continue_watch(&mut self, adapter: &mut dyn AnyAdapter, probes: &mut Probes) -> Option<u64> {
        let (nodes, bound_ns) = self.recovery.as_ref().map(|recovery| (recovery.probed, recovery.bound_ns))?;
        let now_ns = self.cluster.now_ns;
        let Watch { began_ns, rounds } = probes.begin_watch(now_ns);
        probes.watch = Some(Watch { began_ns, rounds: rounds + 1 });
        let is_skipping = |node: &NodeId| probes.is_skipping(*node);
        let skipping = self.cluster.members(nodes).filter(is_skipping).fold(NodeSet::default(), NodeSet::with);
        let asked = if probes.goals.is_empty() { skipping } else { nodes };
        if asked.is_empty() || now_ns - began_ns >= bound_ns.saturating_add(bound_ns / 2) {
            self.note_suspicions(probes, skipping, began_ns.saturating_add(bound_ns));
            return None;
        }
        // Every second round has random commands. One of them may be what the goal waits for.
        let is_random = rounds % 2 == 1;
        if !is_random && !probes.goals.is_empty() {
            probes.goals.rotate_left(1);
        }
        for node in self.cluster.members(asked) {
            if probes.patience[node].1 <= now_ns {
                if skipping.contains(node) {
                    // This node is not slow, so its client need not back off.
                    probes.patience[node] = (probes.longest_response_ns.max(probes.timeout_ns).saturating_mul(2), 0);
                }
                self.send_probe_to(adapter, probes, node, is_random);
            }
        }
        Some((probes.timeout_ns / 8).saturating_mul(1 + rounds / ROUNDS_A_STEP).min(bound_ns / 16).max(1))
    }

    /// A probe counts as skipped if it was sent after `bound_ends_ns`, and has waited for a quarter of the bound.
    fn note_suspicions(&mut self, probes: &Probes, skipping: NodeSet, bound_ends_ns: u64) {
        let Some(recovery) = &mut self.recovery else { return };
        recovery.suspicions.extend(probes.goals.iter().cloned().map(Suspicion::Refused));
        let sent_ns = bound_ends_ns..self.cluster.now_ns.saturating_sub(recovery.bound_ns / 4);
        let skipped =
            probes.without_response().find(|probe| skipping.contains(probe.node) && sent_ns.contains(&probe.sent_ns));
        recovery.suspicions.extend(skipped.map(|probe| Suspicion::Skips(probe.node, probe.kind.example.clone())));
        let silent = recovery.probed.difference(probes.responded);
        if probes.responded.len() > 1 && !silent.is_empty() {
            recovery.suspicions.push(Suspicion::Silent(silent));
        }
    }

    /// The suspicions of a run that has not failed.
    pub(crate) fn suspicions(&self) -> &[Suspicion] {
        self.recovery.as_ref().filter(|_| self.failure.is_none()).map_or(&[], |recovery| &recovery.suspicions)
    }

    /// Returns true once, after the end of a run that has suspicions.
    pub(crate) fn has_suspicions_to_settle(&mut self) -> bool {
        !self.suspicions().is_empty()
            && self.recovery.as_mut().is_some_and(|recovery| std::mem::take(&mut recovery.has_just_ended))
    }
}
