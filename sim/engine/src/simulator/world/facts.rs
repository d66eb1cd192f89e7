//! The facts that the simulator reports while a run goes on, and the trait [`Observer`] that receives them.

use super::view::{Link, LoneCommit};
use crate::base::{Membership, NodeId};
use crate::histories::linearizability::Access;
pub(crate) use crate::model::findings::Checked;
use crate::model::findings::Finding;
use crate::simulator::subject::{
    AnyAdapter, AnyDisk, AnyNode, Candidacy, Claim, DiskChange, Handle, Invariant, LogEntry, Observation, RequestId,
    Response, Role, TermAndVote,
};
use crate::simulator::trace::{History, Stamp};
use crate::simulator::world::{Cluster, VoteRequest};

/// Passes the list of all facts to the macro `$then`. The list makes both the trait [`Observer`] and its implementation
/// for all checkers together.
macro_rules! with_facts {
    ($then:ident $($first:tt)?) => { $then! { $($first)?
        // ---- Nodes ----
        /// A node has started, for the first time or again.
        started(cluster: &Cluster, start: &Start) -> Checked;
        /// A node says that it is broken and stops. The run ends after this step.
        stopped(cluster: &Cluster, node: NodeId);
        /// A node has crashed. `subject` is the node as it was before, and `None` if it was not running or did not
        /// [show its state](crate::Subject::shows_state). Its disk has what the crash has left.
        crashed(cluster: &Cluster, node: NodeId, subject: Option<&dyn AnyNode>) -> Checked;
        /// The run is over. Called for each node that is up and [shows its state](crate::Subject::shows_state).
        ended(cluster: &Cluster, node: NodeId, subject: &dyn AnyNode) -> Checked;

        // ---- Messages ----
        /// A node sends a message. Called once, even if the network loses or duplicates it.
        #[inline(always)] speaks(cluster: &Cluster, from: NodeId, to: NodeId);
        /// A copy of a message is sent. `event` is the number of the event in which this happens.
        #[inline(always)] sent(cluster: &Cluster, envelope: &Envelope, event: u64);
        /// A node asks for votes with this `candidacy`.
        asks_for_votes(node: NodeId, candidacy: Candidacy, disk: &dyn AnyDisk) -> Checked;
        /// A node that was no leader before its step sends a message as the leader of `term`.
        claims_to_lead(cluster: &Cluster, node: NodeId, term: u64) -> Checked;
        /// A message arrives at a node, which is about to be stepped with it.
        #[inline(always)] delivered(cluster: &Cluster, envelope: &Envelope);
        /// `node` handles a message that was delivered while it waited for a write.
        taken_up(cluster: &Cluster, from: NodeId, node: NodeId);
        /// `leader` handles a message that says that `follower` follows it in `term`.
        #[inline(always)] followed(cluster: &Cluster, leader: NodeId, follower: NodeId, term: u64);
        /// A node has acknowledged to the leader of `term` that it holds the log up to `index`. Called before the
        /// node's next write completes.
        #[inline(always)]
        acknowledged(cluster: &Cluster, node: NodeId, term: u64, index: u64, subject: &dyn AnyNode, adapter: &dyn AnyAdapter) -> Checked;
        /// A node has sent a message that binds it to `claim`, which is no acknowledgement. Called before the node's
        /// next write completes.
        claimed(cluster: &Cluster, node: NodeId, claim: Claim, adapter: &dyn AnyAdapter) -> Checked;
        /// `candidate` handles a pre-vote that names no election, and may count it for `term`.
        got_pre_vote(candidate: NodeId, voter: NodeId, term: u64);
        /// `candidate` handles a pre-vote for an earlier election. Its next one is that of `term`.
        got_old_pre_vote(candidate: NodeId, voter: NodeId, term: u64);
        /// A node has been stepped with a vote request.
        vote_request_handled(cluster: &Cluster, request: &VoteRequest) -> Checked;
        /// A node has [heard](crate::Outputs::hears_term) of a later term, has ended that step, and waits for no write.
        term_handled(cluster: &Cluster, node: NodeId, heard: u64) -> Checked;

        // ---- Steps ----
        /// A node that leads has been stepped. Called before all methods below, even if the node shows nothing new.
        #[inline(always)] leads(cluster: &Cluster, node: NodeId, now: &Observation, subject: &dyn AnyNode) -> Checked;
        /// A node shows a changed role, term or vote.
        role_changed(cluster: &Cluster, change: &Change) -> Checked;
        /// A snapshot has replaced more of the node's log.
        snapshot_changed(cluster: &Cluster, change: &Change, snapshot: &SnapshotChange) -> Checked;
        /// The node's log has changed.
        #[inline(always)] log_changed(cluster: &Cluster, change: &Change, log: &LogChange) -> Checked;
        /// The node's log has one more entry.
        #[inline(always)] appended(cluster: &Cluster, change: &Change, appended: &Appended) -> Checked;
        /// The node's log is recorded as it is now.
        #[inline(always)] log_recorded(cluster: &Cluster, change: &Change) -> Checked;
        /// The node's commit index has moved.
        #[inline(always)] commit_moved(cluster: &Cluster, change: &Change) -> Checked;
        /// The node is the first to commit the entry at `index`, or commits another entry there than the cluster has.
        #[inline(always)] committed(cluster: &Cluster, change: &Change, index: u64, entry: LogEntry) -> Checked;
        /// All that the step has changed is recorded.
        #[inline(always)] stepped(cluster: &Cluster, change: &Change) -> Checked;
        /// A node has applied entries up to `index`, or a snapshot up to there. Called last.
        #[inline(always)] applied(cluster: &Cluster, node: NodeId, index: u64, subject: &dyn AnyNode) -> Checked;
        /// A node of a protocol that shows only what it has [decided](crate::Subject::decided) has been stepped.
        decides(cluster: &Cluster, node: NodeId, subject: &dyn AnyNode) -> Checked;
        /// A node has crashed, was stepped, or shows its state in the middle of a step. Called last, for subjects that
        /// have an [invariant](crate::Subject::invariant).
        invariant_due(invariant: Invariant<'_>) -> Checked;
        /// A node has been stepped, and asks to be woken at `deadline_ns` on its own clock.
        #[inline(always)] step_ended(cluster: &Cluster, node: NodeId, deadline_ns: Option<u64>) -> Checked;
        /// A node has been stepped, and has neither a deadline nor an unfinished write. It has not answered the `open`
        /// requests.
        waits_for_peers(cluster: &Cluster, node: NodeId, open: &[(RequestId, bool)]) -> Checked;
        /// A node is about to be stepped because its deadline has come.
        #[inline] woken(cluster: &Cluster, node: NodeId);
        /// A node has [counted a tick](crate::Outputs::tick).
        ticked(cluster: &Cluster, node: NodeId);
        /// A node has been stepped because its deadline had come.
        #[inline] deadline_handled(cluster: &Cluster, node: NodeId) -> Checked;

        // ---- Disks ----
        /// The term or vote on the disk of a node has changed to `durable`.
        vote_written(cluster: &Cluster, node: NodeId, durable: TermAndVote) -> Checked;
        /// The disk of a node has changed: a write has become durable, or a fault has removed log entries.
        #[inline(always)] disk_changed(cluster: &Cluster, node: NodeId, disk: &DiskChange) -> Checked;
        /// Follows `disk_changed`, when the nodes can be reached again.
        #[inline(always)] after_disk_changed(cluster: &Cluster, adapter: &dyn AnyAdapter) -> Checked;
        /// More of the entries that a node has [committed alone](Change::commits_alone) are durable on its `disk`.
        lone_commit_written(cluster: &Cluster, lone: &LoneCommit, disk: &dyn AnyDisk) -> Checked;
        /// A crash has lost the lone commits that were not durable. The committed log now ends at `last`.
        lone_commit_lost(last: u64);
        /// Nothing is left of a node's disk, and the node never starts again.
        disk_lost(cluster: &Cluster, node: NodeId, disk: &dyn AnyDisk) -> Checked;

        // ---- Clients ----
        /// A client asks for a command: for the first time, or again.
        asked(cluster: &Cluster, question: &Question);
        /// A request arrives at a node that is up.
        arrived(cluster: &Cluster, arrival: &Arrival);
        /// A node answers a request. Called even if the answer never reaches the client.
        answered(cluster: &Cluster, answered: &Answered<'_>) -> Checked;
        /// A node ends a request without an answer.
        gave_up(node: NodeId, id: RequestId);
    }};
}
pub(crate) use with_facts;

macro_rules! observer {
    ($($(#[$attribute:meta])* $fact:ident($($name:ident: $type:ty),*) $(-> $result:ty)?;)*) => {
        /// Receives every fact of a run. Each checker implements this, and so does
        /// [`Checkers`](crate::checkers::Checkers), which passes the facts on to all of them.
        ///
        /// The simulator calls each method when the fact happens. The [`Cluster`] is then as it was just before: the
        /// simulator records the fact after the call. An observer implements the methods of the facts that it needs.
        /// The others are inlined, and cost nothing.
        ///
        /// A step in which a node shows a changed state is reported part by part, in this order. A part that is the
        /// same as before is left out.
        ///
        /// | Part | What is recorded by then |
        /// |---|---|
        /// | [`role_changed`](Self::role_changed) | the new [`Observation`] |
        /// | [`snapshot_changed`](Self::snapshot_changed) | the same |
        /// | [`log_changed`](Self::log_changed), and [`appended`](Self::appended) for each new entry | the log up to that entry |
        /// | [`log_recorded`](Self::log_recorded), always | the whole log |
        /// | [`commit_moved`](Self::commit_moved), and [`committed`](Self::committed) for each entry that no node had committed before | the committed log up to that entry |
        /// | [`stepped`](Self::stepped), always | everything |
        ///
        /// A method returns an error if the fact violates a property. The run then ends, unless the checker is switched
        /// off.
        pub(crate) trait Observer {
            $($(#[$attribute])*
            fn $fact(&mut self, $(_: $type),*) $(-> $result)? {
                $(<$result>::Ok(()))?
            })*

            /// The run is over. Returns what is wrong with it as a whole, and the moment that shows it.
            #[inline(always)]
            fn judge_run(&mut self, _: &Cluster, _: &History) -> Option<(Box<Finding>, Stamp)> {
                None
            }

            /// Whether violations of the checker of this name are to be ignored.
            #[inline(always)]
            fn ignores(&self, _checker: &str) -> bool {
                false
            }

            /// True if the run goes on after `finding`: its checker is ignored, or it is only a warning.
            fn tolerates(&mut self, _finding: &Finding) -> bool {
                false
            }
        }
    };
}
with_facts!(observer);

/// A node starts.
pub(crate) struct Start<'a> {
    pub(crate) node: NodeId,
    /// The state that it shows. `None` for a protocol that shows no state of a Raft.
    pub(crate) found: Option<Observation>,
    pub(crate) disk: &'a dyn AnyDisk,
}

/// A copy of a message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Envelope {
    /// A number that identifies the copy while it is under way. Later copies may get the same number.
    pub(crate) place: u32,
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
}

/// A node shows a changed state.
pub(crate) struct Change<'a> {
    /// The disks, and the other nodes.
    pub(crate) adapter: &'a dyn AnyAdapter,
    pub(crate) node: NodeId,
    pub(crate) before: &'a Observation,
    pub(crate) now: &'a Observation,
    /// Whether the node leads, and did not lead this term before.
    pub(crate) is_elected: bool,
    /// Whether the node goes on leading a term that it has won earlier, without a campaign. openraft does so after a
    /// restart.
    pub(crate) resumes: bool,
    /// Whether the node's commit index has changed.
    pub(crate) moves_commit: bool,
    /// Whether the node shows a changed configuration.
    pub(crate) reconfigures: bool,
    /// Whether the node's state machine has applied more, or a snapshot has replaced more of the log.
    pub(crate) applies: bool,
    /// Whether the node is the first to commit some entry. Known from [`Observer::stepped`] on.
    pub(crate) commits_first: bool,
    /// Whether it does so as the only voter, and its disk [may follow later](LoneCommit). Known from
    /// [`Observer::commit_moved`] on.
    pub(crate) commits_alone: bool,
}

impl<'a> Change<'a> {
    #[inline]
    pub(crate) fn new(
        adapter: &'a dyn AnyAdapter,
        node: NodeId,
        before: &'a Observation,
        now: &'a Observation,
    ) -> Self {
        let is_new_term = before.term_and_vote.term != now.term_and_vote.term;
        Self {
            is_elected: now.role == Role::Leader && (before.role != Role::Leader || is_new_term),
            reconfigures: before.membership != now.membership,
            ..Self::of_indexes(adapter, node, before, now)
        }
    }

    /// Like [`new`](Self::new), for a node that keeps its role, term and configuration.
    #[inline]
    pub(crate) fn of_indexes(
        adapter: &'a dyn AnyAdapter,
        node: NodeId,
        before: &'a Observation,
        now: &'a Observation,
    ) -> Self {
        let applied = |seen: &Observation| (seen.applied_index, seen.applied, seen.snapshot_index);
        Self {
            adapter,
            node,
            is_elected: false,
            resumes: false,
            moves_commit: before.commit_index != now.commit_index,
            applies: applied(before) != applied(now),
            reconfigures: false,
            commits_first: false,
            commits_alone: false,
            before,
            now,
        }
    }

    /// True if the step says something new about the disks. A follower that only repeats a known commit does not.
    #[inline]
    pub(crate) fn decides_commit(&self) -> bool {
        self.moves_commit && (self.commits_first || self.now.role == Role::Leader)
    }

    pub(crate) fn term(&self) -> u64 {
        self.now.term_and_vote.term
    }

    /// Whether the node's term has changed.
    pub(crate) fn is_new_term(&self) -> bool {
        self.before.term_and_vote.term != self.term()
    }

    /// Whether the node leads the same term as before.
    pub(crate) fn stays_leader(&self) -> bool {
        self.now.role == Role::Leader && !self.is_elected
    }
}

/// A snapshot has replaced more of a log.
#[derive(Debug)]
pub(crate) struct SnapshotChange {
    /// The term of the last entry in the snapshot, as the node remembers it.
    pub(crate) last_term: Option<u64>,
    /// Whether a leader compacts entries of its own log, which it may commit in this very step.
    pub(crate) is_own: bool,
    /// Whether the snapshot holds what the log did not: the leader sent it, or it was found on the disk.
    pub(crate) is_installed: bool,
    /// Whether the cluster begins with this snapshot, and no node has shown it before. The committed log already has
    /// entries that stand in for it. They are not reported as [committed](Observer::committed).
    pub(crate) is_first: bool,
}

/// A log has changed.
#[derive(Debug)]
pub(crate) struct LogChange {
    /// The first index whose entry has changed.
    pub(crate) from: u64,
    /// Whether entries were removed, other than by a snapshot.
    pub(crate) is_truncated: bool,
}

/// A log has one more entry.
#[derive(Debug)]
pub(crate) struct Appended {
    pub(crate) index: u64,
    pub(crate) entry: LogEntry,
    /// The term of the entry before it; 0 for the first entry.
    pub(crate) previous_term: u64,
    /// The entry of the same index and term that some log had before.
    pub(crate) known: Option<Link>,
    /// The configuration that the entry holds, according to the node. The node is not asked if another log had the same
    /// entry without a configuration.
    pub(crate) membership: Option<Membership>,
    /// True if the node is carrying out a request of an operator.
    pub(crate) is_operated: bool,
}

/// A client asks for a command.
#[derive(Debug)]
pub(crate) struct Question {
    pub(crate) id: RequestId,
    /// The [digest](crate::Subject::command_digest) of the command.
    pub(crate) digest: u64,
    /// What the command does to a key.
    pub(crate) access: Option<Access>,
    /// Whether the client has asked for it before.
    pub(crate) is_repeated: bool,
}

/// A request arrives at a node.
#[derive(Debug)]
pub(crate) struct Arrival {
    pub(crate) node: NodeId,
    pub(crate) id: RequestId,
    pub(crate) at: Stamp,
    /// Whether it only reads.
    pub(crate) is_read: bool,
    /// Whether a leader must [confirm](crate::Subject::is_confirmed_read) that it leads before it answers.
    pub(crate) is_confirmed_read: bool,
    /// Whether it is a retry, and the node has not ended an earlier attempt.
    pub(crate) is_open_here: bool,
}

/// A node answers a request.
pub(crate) struct Answered<'a> {
    /// The adapter, which holds the contents of the answer.
    pub(crate) adapter: &'a dyn AnyAdapter,
    pub(crate) node: NodeId,
    pub(crate) subject: &'a dyn AnyNode,
    pub(crate) id: RequestId,
    pub(crate) response: &'a Response<Handle>,
    /// How the answer contradicts the request or an earlier answer to it, according to the history.
    pub(crate) contradiction: Option<&'a Finding>,
    /// Whether the request only reads.
    pub(crate) is_read: bool,
}
