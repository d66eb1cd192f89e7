//! Every committed entry stays with a quorum, whatever crashes: [durability](super::durability) for subjects whose disk
//! does not show its log ([`Disk::log_entry`](crate::Disk::log_entry)).
//!
//! Only the protocol itself can read such a disk. So the checker starts a copy of each node from its disk, as after a
//! crash at this moment, and reads the log of the copy. In the same way, a node that [promises](super::promises) its
//! vote must still know the term.

use super::Definition;
use crate::base::logs::OutsideNodes;
use crate::base::{Aside, Choices, NodeId, NodeSet, PerNode, ignore_panic};
use crate::model::findings::Finding;
use crate::model::plan::Effect;
use crate::simulator::context::RunContext;
use crate::simulator::subject::{AnyAdapter, AnyNode, Claim, Promise};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Checked, Cluster, Observer};

/// The property has the name `durability`, and is listed there.
pub(super) const DEFINITIONS: &[Definition] = &[];

/// Remembers how much of the committed log each node would still have after a restart.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker {
    /// By node: the last index up to which a copy had the committed log. A node never loses what it has of that log, so
    /// this never falls.
    held: PerNode<u64>,
}

impl Checker {
    /// Checks that a quorum of the nodes would still have the entry that a node has just committed after a crash.
    #[inline(never)]
    fn check_decided_commit(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let Change { before, now, .. } = change;
        let latest = now.membership.unwrap_or(cluster.view.everyone);
        let under = [latest, before.membership.unwrap_or(latest)];
        // A lone voter that crashes shows at once what it has lost.
        if latest.voters.len() < 2 {
            return Ok(());
        }
        let mut holders = NodeSet::default();
        let mut has_any_log = false;
        // Starting a copy is slow, so stop as soon as a quorum has the entry.
        for node in NodeId::all(cluster.view.servers) {
            if self.held[node] < now.commit_index
                && let Some(copy) = AfterRestart::of(cluster, change.adapter, node)
            {
                has_any_log |= copy.last_index > 0;
                self.held[node] = self.held[node].max(copy.held);
            }
            has_any_log |= self.held[node] > 0;
            if self.held[node] >= now.commit_index {
                holders = holders.with(node);
            }
            if under.iter().any(|membership| membership.is_quorum(holders)) {
                return Ok(());
            }
        }
        // A protocol without a disk restarts empty, as a new server.
        if !has_any_log {
            return Ok(());
        }
        let holders = holders.intersection(latest.voters).len() as u64;
        let voters = latest.voters.len() as u64;
        Err(Finding::LostInCrash { index: now.commit_index, holders, voters }.boxed())
    }
}

impl Observer for Checker {
    #[inline(always)]
    fn stepped(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        if change.decides_commit() && is_needed(cluster, change.adapter) {
            self.check_decided_commit(cluster, change)
        } else {
            Ok(())
        }
    }

    fn claimed(&mut self, cluster: &Cluster, node: NodeId, claim: Claim, adapter: &dyn AnyAdapter) -> Checked {
        let Claim::Promises(Promise::Vote { term, candidate }) = claim else { return Ok(()) };
        if !is_needed(cluster, adapter) {
            return Ok(());
        }
        let Some(copy) = AfterRestart::of(cluster, adapter, node) else { return Ok(()) };
        // If the copy has no log, the protocol may have no disk.
        if copy.last_index == 0 || copy.term >= term {
            return Ok(());
        }
        Err(Finding::VoteLostInCrash { node, candidate, term, known: copy.term }.boxed())
    }
}

/// True if nodes may restart, and only a copy of a node can read its disk.
fn is_needed(cluster: &Cluster, adapter: &dyn AnyAdapter) -> bool {
    !cluster.is_searched && !adapter.shows_disks() && (cluster.plan.disk.loses || cluster.plan.has(loses_memory))
}

/// True if a node starts again from its disk after this effect.
fn loses_memory(effect: &Effect) -> bool {
    matches!(effect, Effect::Crash | Effect::CrashTogether { .. } | Effect::Kill)
}

/// False if a start would also find cached writes, or if the run is a search, which cannot start copies.
pub(super) fn start_shows_what_is_durable(cluster: &Cluster, adapter: &dyn AnyAdapter, node: NodeId) -> bool {
    !cluster.is_searched && !adapter.disk(node).has_cached_writes()
}

/// Starts a copy of `node` from its disk, and passes it to `ask`. `None` if it does not start.
pub(super) fn ask_copy<T>(
    cluster: &Cluster,
    adapter: &dyn AnyAdapter,
    node: NodeId,
    ask: &dyn Fn(&mut dyn AnyNode) -> Option<T>,
) -> Option<T> {
    // The run goes on without the copy, so it must use up no random numbers or faults, and show no log lines.
    let _isolation = (Aside::new(), OutsideNodes::begin(), RunContext::set_aside());
    let setup = cluster.setup(node, Choices::new(0).plan());
    let mut copy = adapter.start_copy(setup).ok()?;
    let answer = ask(&mut *copy);
    // Drop the copy here, so that a panic in its destructor does not end the run.
    let mut copy = Some(copy);
    ignore_panic(&mut || copy = None);
    answer
}

/// What a node would know if it had crashed just now.
pub(super) struct AfterRestart {
    term: u64,
    /// The last index of its log.
    last_index: u64,
    /// The last index up to which its log is the committed one.
    pub(super) held: u64,
}

impl AfterRestart {
    /// Starts a copy of `node` from its disk, and reads its state. `None` if it does not start, or shows no log.
    pub(super) fn of(cluster: &Cluster, adapter: &dyn AnyAdapter, node: NodeId) -> Option<Self> {
        ask_copy(cluster, adapter, node, &|copy| Self::read_from(cluster, copy))
    }

    /// Compares the log of `copy` with the committed log. `None` if it shows no state.
    fn read_from(cluster: &Cluster, copy: &mut dyn AnyNode) -> Option<Self> {
        let shown = copy.observe()?;
        let committed = cluster.view.committed.log();
        let mut held = shown.snapshot_index.min(committed.len() as u64);
        while let Some(entry) = committed.get(held as usize)
            && held < shown.last_index
            && copy.log_entry(held + 1) == Some(*entry)
        {
            held += 1;
        }
        Some(Self { term: shown.term_and_vote.term, last_index: shown.last_index, held })
    }
}
