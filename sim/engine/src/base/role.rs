//! The roles of Raft.

use serde::{Deserialize, Serialize};

/// The role of a Raft node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Follows a leader, and answers candidates.
    #[default]
    Follower,
    /// Asks who would vote for it before it begins a term (PreVote, dissertation §9.6).
    PreCandidate,
    /// Has begun a term, and asks for votes. A node may also report this role, in its old term, while it asks for
    /// pre-votes.
    Candidate,
    /// Leads the cluster, and serves clients.
    Leader,
}
