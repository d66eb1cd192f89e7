//! Tests of the rules, with facts that are written by hand. Each rule gets histories that it must reject, and correct
//! ones that come as close to them as possible. The tests that play whole runs are in `sim/tests/checkers`.
//!
//! The figures and sections are those of the extended Raft paper (Ongaro and Ousterhout, "In Search of an
//! Understandable Consensus Algorithm").

// `sim/tests/checkers` includes these three too. So they take the types of `sim` from their parent module.
mod configurations;
#[expect(dead_code, reason = "only whole runs write a term and vote")]
mod disks;
mod entries;

mod acknowledged;
mod applied;
mod check_quorum;
mod commit_rule;
mod decided;
mod durability;
mod election_quorum;
mod election_restriction;
mod election_safety;
mod election_timeout;
mod handovers;
mod leader_append_only;
mod leader_completeness;
mod leader_hints;
mod leases;
mod linearizable_reads;
mod log_matching;
mod membership;
mod monotonic;
mod one_vote;
mod pre_vote;
mod progress_order;
mod promises;
mod read_confirmation;
mod recording;
mod same_state;
mod silence;
mod snapshots;
mod state_machine_safety;
mod steady_leader;
mod twins;
mod twins_of_changes;

use std::fmt::Debug;

use crate::base::{HostSet, Membership, NodeId, NodeSet};
use crate::model::findings::{Checked, Finding};
use crate::simulator::subject::{AppliedDigest, Disk, LogEntry, TermAndVote};

const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);
const N3: NodeId = NodeId(2);
const N4: NodeId = NodeId(3);
const N5: NodeId = NodeId(4);

/// The set of these nodes, as findings have it.
fn hosts(nodes: &[NodeId]) -> HostSet {
    nodes.iter().copied().collect::<NodeSet>().into()
}

/// Asserts that a rule has returned the `expected` finding, and that reports name `checker` for it.
#[track_caller]
fn assert_rejected<T: Debug>(result: Checked<T>, checker: &str, expected: &Finding) {
    let finding = result.expect_err("the rule accepts the history");
    assert_eq!(*finding, *expected);
    assert_eq!(finding.checker(), checker);
}
