//! Detects which features of `raft-core` a run exercises, so that they are counted. Fuzzing says nothing about a
//! feature that no run reaches.
//!
//! An effect counts only if nothing but the feature can have caused it. So a core without the feature has a count of 0.

use raft_core::{
    AppendOutcome, Config, Effect, Input, LogIndex, MemberRole, Membership, Message, NodeId, ProposalOutcome, Raft,
    ReadMode, RequestVote,
};
use raft_core::{ReadId, ReadOutcome, RejectReason, RoleName, Term, TransferOutcome};
use sim::{Choice, NodeSet, Outputs};

use super::RaftCore;
use super::ids::{OPERATION, sim_id};
use crate::kv::Command;

macro_rules! features {
    (
        features { $($feature:ident $name:literal $about:literal,)* }
        marks { $($mark:ident $mark_name:literal $mark_about:literal,)* }
    ) => {
        #[derive(Clone, Copy, PartialEq, Debug)]
        pub(super) enum Feature {
            $($feature,)*
            $($mark,)*
        }

        impl Feature {
            pub(super) const NAMES: &'static [&'static str] = &[$($name,)* $($mark_name),*];
            pub(super) const MARKS: &'static [&'static str] = &[$($mark_name),*];
            pub(super) const DEFINITIONS: &'static [(&'static str, &'static str)] =
                &[$(($name, $about),)* $(($mark_name, $mark_about)),*];

            /// Counts the feature if it `is_used`, where there are no [`Outputs`] to tell.
            pub(super) fn count_if(self, is_used: bool) {
                if is_used {
                    sim::count_feature(true, Self::NAMES[self as usize]);
                }
            }
        }
    };
}

features! {
    features {
        PreVote "pre_votes" "a server begins a round of PreVote",
        StepDown "step_downs" "a leader steps down because it has not heard from a quorum (CheckQuorum)",
        Transfer "transfers" "a leader sends TimeoutNow, because an operator has asked for a leadership transfer",
        TransferDone "transfers_done" "a leader steps down because the target of its transfer campaigns",
        SlowDiskHandover "slow_disk_handovers" "a leader whose disk is stalled asks another server to take over",
        MembershipChange "membership_changes" "a membership change that an operator has asked for is committed",
        JointConfiguration "joint_configurations" "a leader enters a joint configuration",
        MembershipRolledBack "memberships_rolled_back"
            "a server returns to an earlier configuration, because the entry of the later one is overwritten",
        Promotion "promotions" "a leader promotes a learner that has caught up",
        PriorityRefusal "priority_refusals"
            "a server refuses a vote or pre-vote only because the candidate has a lower priority",
        SnapshotTaken "snapshots_taken" "a server takes a snapshot",
        SnapshotSent "snapshots_sent" "a leader sends the last chunk of a snapshot",
        SnapshotInstalled "snapshots_installed" "a follower installs a snapshot from its leader",
        ReadIndexRead "read_index_reads" "a leader serves a read after a round of heartbeats (ReadIndex)",
        LeaseRead "lease_reads" "a leader serves a read under its lease, without a round of heartbeats",
        ForwardedRead "forwarded_reads" "a follower serves a read, with a read index from its leader",
        LostRead "lost_reads" "a server gives up a read that it has accepted",
        Backpressure "backpressure" "a leader refuses a proposal because too much of its log is uncommitted",
        LostLog "lost_logs" "a server learns that it has lost entries that it acknowledged, and stops",
        LostLogNoticed "lost_logs_noticed" "a leader reports that a follower has lost entries that it acknowledged",
        RefusedSnapshot "refused_snapshots" "a follower refuses a snapshot that has arrived damaged",
        ReplacedSnapshot "replaced_snapshots" "a leader replaces a snapshot that it cannot read",
        LargeTerm "large_terms"
            "the term reaches a boundary such as 2^32, in a copy of a server that tests for overflows",
        LargeIndex "large_indexes"
            "the log index reaches a boundary such as 2^32, in a copy of a server that tests for overflows",
        LargeRound "large_rounds"
            "the heartbeat counter reaches a boundary such as 2^32, in a copy of a server that tests for overflows",
        LargeTime "large_times"
            "the clock reaches a boundary such as 2^32, in a copy of a server that tests for overflows",
        OwnTimeouts "own_timeouts" "a server starts with other election timeouts than the cluster's",
        OwnHeartbeats "own_heartbeats" "a server starts with another heartbeat interval than the cluster's",
        OwnLeases "own_leases" "a server starts without leases in a cluster that uses them",
        OwnDriftBound "own_drift_bounds"
            "a server starts with another limit on clock drift for its leases than the cluster's",
        OwnSnapshotLimits "own_snapshot_limits"
            "a server starts with other limits for sending snapshots than the cluster's",
        OwnTrailingEntries "own_trailing_entries"
            "a server is set to keep another number of entries after compaction than the cluster",
        LargestLimits "largest_limits"
            "a server starts with its limits for AppendEntries at the largest possible value",
        HighPriority "high_priorities" "a server starts with an election priority above 1",
        FirstLearners "first_learners" "a server starts with learners in its initial configuration",
        ReorderedLoad "reordered_loads"
            "the application reads snapshot chunks for a leader in another order than requested",
        DroppedLoad "dropped_loads"
            "the application drops pending reads of snapshot chunks, because its server is deposed",
        LoadOfEarlierTerm "loads_of_earlier_terms"
            "a read of a snapshot chunk from an earlier term completes while that snapshot is sent again",
        LateSnapshotReport "late_snapshot_reports"
            "the application reports a snapshot late, after it has applied further entries",
        EmptySnapshot "empty_snapshots" "a follower installs a snapshot of zero bytes",
        JoinedWriteReport "joined_write_reports" "the application reports several writes as durable at once",
        LargeCommand "large_commands" "a leader sends an entry that alone exceeds the size limit of AppendEntries",
        EmptyBatch "empty_batches" "the application proposes a batch without any command",
        SharedId "shared_ids" "the application gives a proposal the id of another one that is still pending",
        LearnerToPromote "learners_to_promote" "an operator asks a leader to promote a learner once it has caught up",
        DeletedSnapshot "deleted_snapshots" "the application deletes an old snapshot as soon as Raft allows it",
        EarlierBase "earlier_bases"
            "a disk keeps entries that Raft has compacted, so a restart would find a longer log",
        LaterBase "later_bases" "a server restarts without the stored entries that its snapshot covers",
        RememberedState "remembered_states"
            "a server restarts with a durable state machine that is ahead of its snapshot",
        NewClockOrigin "new_clock_origins" "a server restarts with a monotonic clock that begins at 0 again",
    }
    // These are too rare to be expected in every 2,000 runs.
    marks {
        EqualTermYield "equal_term_yield" "a candidate learns that another server has won the election of its term",
        HintSkipsTerm "hint_skips_term"
            "a follower rejects AppendEntries with a hint that skips its entries of a later term",
        LeaderSkipsTerm "leader_skips_term"
            "a leader backs up further than a follower's hint, past entries that the follower cannot have",
        ShorterLogRefused "shorter_log_refused"
            "a vote is refused only because the candidate's log is shorter, with the same last term",
        OlderLogRefused "older_log_refused"
            "a vote is refused only because the candidate's log, though no shorter, ends in an earlier term",
        ReadLostAtStepDown "read_lost_at_step_down" "a leader is deposed before it can answer a read",
        BareTruncation "bare_truncation"
            "a server restarts after a torn write that truncated its log but appended nothing",
    }
}

/// Detects features from outside the core, by the inputs and effects of each step.
#[derive(Clone, Debug)]
pub(super) struct FeatureTracker {
    priority: u32,
    /// With CheckQuorum, a server also refuses pre-votes because it hears from a leader.
    checks_quorum: bool,
    /// The term in which this server leads.
    leading_term: Option<Term>,
    membership_index: LogIndex,
    /// The learners that are to be promoted.
    promotable: NodeSet,
    /// The term in which this server is a candidate.
    campaign_term: Option<Term>,
    /// This server led until this step.
    is_deposed: bool,
    /// How many transfers that an operator requested have not ended.
    requested_transfers: u32,
    /// The open reads that only one feature can serve.
    reads: Vec<(ReadId, Feature)>,
    /// The cause of the effects of this step.
    cause: Cause,
}

/// The input of a step, where only that tells which feature its effects belong to.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Cause {
    /// A read by the leader's lease.
    LeaseRead(ReadId),
    /// A request for a vote or a pre-vote, by a candidate with an equal log and a lower priority. There is no other reason
    /// to refuse it.
    LowerPriority,
    /// A request for a vote by this candidate, which its leader asked to campaign.
    Successor(NodeId),
    /// An operator's request to change the membership.
    RequestedChange,
    /// A chunk of the leader's snapshot.
    SnapshotChunk,
    /// A request for a vote in this later term, by a candidate whose log is behind. There is no other reason to refuse
    /// it.
    OlderLog(Feature, Term),
    /// This follower refused an append. Its log may match the leader's up to this index.
    RefusedAppend(NodeId, LogIndex),
    Other,
}

impl FeatureTracker {
    pub(super) fn new(config: &Config, raft: &Raft<Command, Choice>) -> Self {
        Self {
            priority: config.priority,
            checks_quorum: config.check_quorum,
            leading_term: None,
            membership_index: LogIndex(0),
            promotable: promotable(raft.membership()),
            campaign_term: None,
            is_deposed: false,
            requested_transfers: 0,
            reads: Vec::new(),
            cause: Cause::Other,
        }
    }

    /// Called before a step of the core. Each step follows this, [`Self::on_message`] or [`Self::on_plain_input`].
    #[inline]
    pub(super) fn on_input(&mut self, raft: &Raft<Command, Choice>, input: &Input<Command>) {
        self.on_plain_input();
        match input {
            Input::Receive { from, message } => self.on_message(raft, *from, message),
            Input::Read { id, mode } => self.cause = self.read_began(raft, *id, *mode),
            Input::ChangeMembership { .. } => self.cause = Cause::RequestedChange,
            Input::TransferLeadership { .. } => self.requested_transfers += 1,
            _ => {}
        }
    }

    /// Called before a step whose effects alone tell the features, such as that of a completed write.
    #[inline(always)]
    pub(super) fn on_plain_input(&mut self) {
        (self.is_deposed, self.cause) = (false, Cause::Other);
    }

    /// Called before the core gets `message`.
    #[inline(always)]
    pub(super) fn on_message(&mut self, raft: &Raft<Command, Choice>, from: NodeId, message: &Message<Command>) {
        self.on_plain_input();
        match message {
            Message::AppendEntries(_) => {}
            Message::AppendEntriesReply(reply) => {
                if let AppendOutcome::Conflict { hint, .. } = reply.outcome {
                    self.cause = Cause::RefusedAppend(from, hint.index);
                }
            }
            _ => self.cause = self.cause_of(raft, from, message),
        }
    }

    /// Called before the driver accepts or refuses a snapshot.
    pub(super) fn on_snapshot_check(&mut self) {
        (self.is_deposed, self.cause) = (false, Cause::SnapshotChunk);
    }

    /// Returns the cause of the effects that the step with this rare message will have.
    #[inline(never)]
    fn cause_of(&self, raft: &Raft<Command, Choice>, from: NodeId, message: &Message<Command>) -> Cause {
        match message {
            Message::PreVote(request) if !self.checks_quorum && request.term > raft.term() => {
                self.vote_request(raft, request.last, request.priority)
            }
            Message::RequestVote(request) => match older_log(raft, request) {
                Some(how) => Cause::OlderLog(how, request.term),
                None if request.is_transfer => Cause::Successor(from),
                None if request.term > raft.term() => self.vote_request(raft, request.last, request.priority),
                None => Cause::Other,
            },
            Message::InstallSnapshot(_) => Cause::SnapshotChunk,
            _ => Cause::Other,
        }
    }

    fn read_began(&mut self, raft: &Raft<Command, Choice>, id: ReadId, mode: ReadMode) -> Cause {
        let members = raft.membership();
        match mode {
            _ if raft.role() != RoleName::Leader => self.reads.push((id, Feature::ForwardedRead)),
            // A sole voter needs neither a lease nor heartbeats.
            _ if members.voters().chain(members.outgoing()).all(|voter| voter == raft.id()) => {}
            ReadMode::ReadIndex => self.reads.push((id, Feature::ReadIndexRead)),
            ReadMode::Lease => return Cause::LeaseRead(id),
        }
        Cause::Other
    }

    fn vote_request(&self, raft: &Raft<Command, Choice>, last: raft_core::LogPosition, priority: u32) -> Cause {
        let is_equal_but_lower = last == raft.log().last_position() && priority < self.priority;
        if is_equal_but_lower { Cause::LowerPriority } else { Cause::Other }
    }

    /// Called before a leader sends `to` an append that follows the entry at `prev`.
    #[inline]
    pub(super) fn on_append(&mut self, to: NodeId, prev: LogIndex, out: &mut impl Outputs<RaftCore>) {
        // The first append that the leader sends because of the hint.
        if let Cause::RefusedAppend(from, hint) = self.cause
            && from == to
        {
            self.cause = Cause::Other;
            if prev < hint {
                out.exercised(Feature::LeaderSkipsTerm as u8);
            }
        }
    }

    /// Called before each effect but the frequent ones. `is_writing`: a write of the core is not durable yet.
    #[inline(always)]
    pub(super) fn on_rare_effect(
        &mut self,
        raft: &Raft<Command, Choice>,
        effect: &Effect<Command>,
        is_writing: bool,
        out: &mut impl Outputs<RaftCore>,
    ) {
        let feature = match effect {
            Effect::Send { to, message } => self.sent(raft, *to, message),
            Effect::RoleChanged { term, role, leader } => self.role_changed(raft, *term, *role, *leader, is_writing),
            Effect::MembershipChanged { index, membership } => self.membership_changed(raft, *index, membership),
            Effect::Fatal(raft_core::FatalError::LogLost { .. }) => Some(Feature::LostLog),
            Effect::FollowerLostLog { .. } => Some(Feature::LostLogNoticed),
            Effect::RestoreSnapshot(_) => Some(Feature::SnapshotInstalled),
            Effect::Persist(write) if write.snapshot.is_some() => match write.snapshot.as_deref() {
                Some(raft_core::SnapshotWrite::Taken { .. }) => Some(Feature::SnapshotTaken),
                _ => None,
            },
            Effect::ReadOutcome { id, outcome } => self.read_ended(*id, *outcome),
            Effect::TransferOutcome { to, outcome } => {
                self.requested_transfers = self.requested_transfers.saturating_sub(1);
                (*outcome == TransferOutcome::SteppedDown && self.cause == Cause::Successor(*to))
                    .then_some(Feature::TransferDone)
            }
            Effect::ProposalOutcome { id: OPERATION, outcome: ProposalOutcome::Committed { .. } } => {
                Some(Feature::MembershipChange)
            }
            Effect::ProposalOutcome {
                outcome: ProposalOutcome::Rejected(RejectReason::TooMuchUncommitted { .. }),
                ..
            } => Some(Feature::Backpressure),
            _ => None,
        };
        if let Some(feature) = feature {
            out.exercised(feature as u8);
        }
        if let Some(state) = self.rare_state(raft, effect) {
            out.exercised(state as u8);
        }
    }

    /// The rare state that an effect shows, if any.
    fn rare_state(&self, raft: &Raft<Command, Choice>, effect: &Effect<Command>) -> Option<Feature> {
        match effect {
            Effect::Send { message: Message::RequestVoteReply(reply), .. } if !reply.granted => match self.cause {
                // The server has just entered this term, so it has voted for no other candidate in it.
                Cause::OlderLog(how, term) if term == reply.term => Some(how),
                _ => None,
            },
            Effect::ReadOutcome { outcome: ReadOutcome::Lost, .. } => {
                let led = self.is_deposed || self.leading_term.is_some();
                (led && raft.role() != RoleName::Leader).then_some(Feature::ReadLostAtStepDown)
            }
            _ => None,
        }
    }

    fn sent(&self, raft: &Raft<Command, Choice>, to: NodeId, message: &Message<Command>) -> Option<Feature> {
        match message {
            // A leader that has removed itself also names a successor, but without a transfer.
            Message::TimeoutNow(_) if raft.status().transfer_to == Some(to) => {
                Some(if self.requested_transfers > 0 { Feature::Transfer } else { Feature::SlowDiskHandover })
            }
            Message::InstallSnapshot(part) if part.offset + part.data.len() as u64 == part.snapshot.size => {
                Some(Feature::SnapshotSent)
            }
            Message::PreVoteReply(reply) if !reply.granted && self.cause == Cause::LowerPriority => {
                Some(Feature::PriorityRefusal)
            }
            Message::RequestVoteReply(reply) if !reply.granted && self.cause == Cause::LowerPriority => {
                Some(Feature::PriorityRefusal)
            }
            _ => None,
        }
    }

    fn role_changed(
        &mut self,
        raft: &Raft<Command, Choice>,
        term: Term,
        role: RoleName,
        leader: Option<NodeId>,
        is_writing: bool,
    ) -> Option<Feature> {
        let led = std::mem::replace(&mut self.leading_term, (role == RoleName::Leader).then_some(term));
        let stood = std::mem::replace(&mut self.campaign_term, (role == RoleName::Candidate).then_some(term));
        self.is_deposed |= led.is_some() && role != RoleName::Leader;
        match role {
            RoleName::PreCandidate => Some(Feature::PreVote),
            RoleName::Follower if led == Some(term) && leader.is_none() => {
                // A leader also steps down if it has removed itself, or if its disk hangs.
                (raft.membership().is_voter(raft.id()) && !is_writing).then_some(Feature::StepDown)
            }
            RoleName::Follower if stood == Some(term) && leader.is_some() => Some(Feature::EqualTermYield),
            _ => None,
        }
    }

    fn membership_changed(
        &mut self,
        raft: &Raft<Command, Choice>,
        index: LogIndex,
        membership: &Membership,
    ) -> Option<Feature> {
        let waited = std::mem::replace(&mut self.promotable, promotable(membership));
        let before = std::mem::replace(&mut self.membership_index, index);
        if index < before {
            (self.cause != Cause::SnapshotChunk).then_some(Feature::MembershipRolledBack)
        } else if raft.role() != RoleName::Leader {
            None
        } else if membership.is_joint() {
            Some(Feature::JointConfiguration)
        } else if self.cause != Cause::RequestedChange
            && membership.voters().any(|voter| waited.contains(sim_id(voter)))
        {
            Some(Feature::Promotion)
        } else {
            None
        }
    }

    fn read_ended(&mut self, id: ReadId, outcome: ReadOutcome) -> Option<Feature> {
        let place = self.reads.iter().position(|(read, _)| *read == id);
        let served_by = place.map(|place| self.reads.swap_remove(place).1);
        match outcome {
            ReadOutcome::Lost => Some(Feature::LostRead),
            // Answered within the step that asked.
            ReadOutcome::Ready { .. } if self.cause == Cause::LeaseRead(id) => Some(Feature::LeaseRead),
            ReadOutcome::Ready { .. } => served_by,
            _ => None,
        }
    }
}

/// True if a follower refuses an append, and its entries after the hint are of a later term than the leader's entry.
pub(super) fn skips_term(raft: &Raft<Command, Choice>, outcome: AppendOutcome) -> bool {
    let AppendOutcome::Conflict { prev_index, hint, .. } = outcome else { return false };
    hint.index.next() < prev_index && raft.log().entry(hint.index.next()).is_some()
}

/// The learners that become voters once they have caught up.
fn promotable(membership: &Membership) -> NodeSet {
    let learners =
        membership.members().iter().filter(|member| member.role == MemberRole::Learner { is_promoted: true });
    learners.map(|member| sim_id(member.id)).fold(NodeSet::default(), NodeSet::with)
}

/// In what single way a candidate's log is behind this server's: it is shorter, or its last entry is from an earlier
/// term. `None` if it is neither or both, or if the candidate's term is not later.
fn older_log(raft: &Raft<Command, Choice>, request: &RequestVote) -> Option<Feature> {
    let own = raft.log().last_position();
    if request.term <= raft.term() {
        None
    } else if request.last.term == own.term && request.last.index < own.index {
        Some(Feature::ShorterLogRefused)
    } else if request.last.term < own.term && request.last.index >= own.index {
        Some(Feature::OlderLogRefused)
    } else {
        None
    }
}
