//! Every checker can fail. Each is given whole runs that it must reject, and correct ones that come as close to
//! them as possible. The tests of single rules are in `sim/engine/src/simulator/checkers/tests`.
//!
//! The figures and sections are those of the extended Raft paper (Ongaro and Ousterhout, "In Search of an
//! Understandable Consensus Algorithm").

pub(crate) mod advice;
mod applied_members;
mod cast_votes;
#[path = "../../engine/src/simulator/checkers/tests/configurations.rs"]
mod configurations;
mod decided;
#[expect(dead_code, reason = "only the unit tests build disks by hand")]
#[path = "../../engine/src/simulator/checkers/tests/disks.rs"]
mod disks;
mod duties;
mod election_safety;
#[path = "../../engine/src/simulator/checkers/tests/entries.rs"]
mod entries;
mod first_snapshots;
mod freedoms;
mod hung_disks;
mod independence;
mod marks;
mod nodes;
mod own_term_pre_votes;
mod positions;
mod puppets;
mod relayed_reads;
mod relied_on;
mod restarted_leaders;
mod scripted_raft;
mod sides;
mod ticks;
mod unfinished_steps;
mod whole_runs;
mod whole_runs_of_changes;

// For the three files that the unit tests share.
use sim::subject::{AppliedDigest, Membership, TermAndVote};
use sim::{Disk, LogEntry, NodeId, NodeSet};
