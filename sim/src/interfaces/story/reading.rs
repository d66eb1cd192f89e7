//! Queries about servers and requests, for the assertions of a script.

use super::script::Asked;
use super::steps::names;
use super::{Request, Script};
use sim_engine::base::{HostSet, MAX_NODES, NodeId};
use sim_engine::histories::linearizability::{Outcome, Verb};
use sim_engine::simulator::subject::{LogEntry, Role};

const NAMES: [&str; MAX_NODES] = ["n1", "n2", "n3", "n4", "n5", "n6", "n7"];

/// What a server has told a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Answer {
    /// The proposal has taken effect.
    Stored,
    /// The read returned the value that this proposal wrote. `None` if the key had no value.
    Found(Option<Request>),
    /// The request has no effect, as when the server does not lead.
    Refused,
}

/// The state, for assertions. A server that is down shows its state at the crash.
impl Script<'_> {
    /// The role of `server`.
    #[must_use]
    #[track_caller]
    pub fn role(&self, server: &str) -> Role {
        self.world.cluster().seen(self.node(server)).role
    }

    /// The current term of `server`.
    #[must_use]
    #[track_caller]
    pub fn term(&self, server: &str) -> u64 {
        self.term_of(self.node(server))
    }

    /// The candidate that `server` has voted for in its current term, if any.
    #[must_use]
    #[track_caller]
    pub fn vote(&self, server: &str) -> Option<&'static str> {
        self.world.cluster().seen(self.node(server)).term_and_vote.voted_for.and_then(name_of)
    }

    /// The term of each entry in the log of `server`, including the entries that a snapshot has replaced.
    #[must_use]
    #[track_caller]
    pub fn log(&self, server: &str) -> Vec<u64> {
        self.world.cluster().view.nodes[self.node(server)].log.iter().map(|entry| entry.term).collect()
    }

    /// The commit index of `server`.
    #[must_use]
    #[track_caller]
    pub fn commit_index(&self, server: &str) -> u64 {
        self.world.cluster().seen(self.node(server)).commit_index
    }

    /// The last index that the snapshot of `server` covers, or 0 if it has no snapshot.
    #[must_use]
    #[track_caller]
    pub fn snapshot_index(&self, server: &str) -> u64 {
        self.world.cluster().seen(self.node(server)).snapshot_index
    }

    /// The voters in the configuration that `server` uses, as in `"n1 n2 n3"`. For a joint configuration, the old and
    /// the new voters together.
    #[must_use]
    #[track_caller]
    pub fn voters(&self, server: &str) -> String {
        let cluster = self.world.cluster();
        let members = cluster.membership_of(self.node(server));
        names(HostSet::from(members.voters.union(members.outgoing)))
    }

    /// The learners in the configuration that `server` uses, as in `"n4 n5"`.
    #[must_use]
    #[track_caller]
    pub fn learners(&self, server: &str) -> String {
        names(HostSet::from(self.world.cluster().membership_of(self.node(server)).learners))
    }

    /// The running server that leads the latest term.
    #[must_use]
    pub fn leader(&self) -> Option<&'static str> {
        self.world.current_leader().and_then(name_of)
    }

    /// True if the log or the snapshot of `server` has the entry of `request`.
    #[must_use]
    #[track_caller]
    pub fn holds(&self, server: &str, request: Request) -> bool {
        self.find_in(&self.world.cluster().view.nodes[self.node(server)].log, request).is_some()
    }

    /// The log index at which the server that received `request` appended it. For a forwarded proposal, its index in
    /// the committed log, or else in any server's log. `None` if no server has appended it.
    #[must_use]
    pub fn index(&self, request: Request) -> Option<u64> {
        let (cluster, own) = (self.world.cluster(), self.requests[request.0].entry.map(|(index, _)| index));
        own.or_else(|| self.find_in(cluster.view.committed.log(), request))
            .or_else(|| cluster.all().iter().find_map(|node| self.find_in(&cluster.view.nodes[node].log, request)))
    }

    /// True if any server has ever committed the entry of `request`.
    #[must_use]
    pub fn is_committed(&self, request: Request) -> bool {
        self.find_in(self.world.cluster().view.committed.log(), request).is_some()
    }

    /// The answer to a proposal or a read. `None` while the client does not know the outcome, and for a membership
    /// change.
    #[must_use]
    pub fn answer(&self, request: Request) -> Option<Answer> {
        let (id, access, _) = self.requests[request.0].command?;
        let stored = |value| {
            self.requests.iter().position(|it| it.command.is_some_and(|(_, access, _)| access.verb == Verb::Put(value)))
        };
        Some(match self.world.history().end_of(id)? {
            None => Answer::Refused,
            Some(Outcome::Found(value)) if access.is_read() => Answer::Found(value.and_then(stored).map(Request)),
            Some(_) => Answer::Stored,
        })
    }

    pub(super) fn term_of(&self, node: NodeId) -> u64 {
        self.world.cluster().seen(node).term_and_vote.term
    }

    pub(super) fn leads(&self, node: NodeId) -> bool {
        self.is_running(node) && self.world.cluster().seen(node).role == Role::Leader
    }

    /// The index of the entry of `request` in `log`. Any leader may have appended a command, since it can be relayed.
    fn find_in(&self, log: &[LogEntry], request: Request) -> Option<u64> {
        let Asked { command, entry, .. } = self.requests[request.0];
        let own = entry.filter(|(index, entry)| log.get(*index as usize - 1) == Some(entry)).map(|(index, _)| index);
        own.or_else(|| {
            let (.., digest) = command?;
            (1..).zip(log).find(|(_, entry)| entry.digest == digest).map(|(index, _)| index)
        })
    }

    /// True if `node` has the entry that the server which was asked has appended.
    pub(super) fn has_entry(&self, node: NodeId, request: Request) -> bool {
        let log = &self.world.cluster().view.nodes[node].log;
        self.requests[request.0].entry.is_some_and(|(index, entry)| log.get(index as usize - 1) == Some(&entry))
    }
}

fn name_of(node: NodeId) -> Option<&'static str> {
    NAMES.get(node.index()).copied()
}
