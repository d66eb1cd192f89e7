//! One server; the test plays all the others.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{
    AppendOutcome, Config, ConfigError, Effect, Input, InputError, LogIndex, LogPosition, MemberChange, Message,
    NodeId, ProposalId, Raft, ReadId, ReadMode, Restored, RoleName, Sequence, Snapshot, SnapshotId, Term, TermAndVote,
    Time,
};
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};

use super::effects::Effects;
use super::messages::{Command, accepted, entry, heartbeat, pre_vote_granted, vote};

/// The interval at which a leader sends heartbeats.
pub(crate) const HEARTBEAT_MS: u64 = 50;
const NS_PER_MS: u64 = 1_000_000;

/// Node 1 of three voters, with an empty log: the Raft of Figure 2, without pre-votes and without the check of the
/// quorum.
pub(crate) fn node() -> Builder {
    let config = figure_2(NodeId(1), voters(3));
    Builder { config, term: None, voted_for: None, snapshot: None, base: None, log: Vec::new(), staged: None, seed: 1 }
}

/// A configuration for the Raft of Figure 2: everything that the dissertation adds to it is off.
pub(crate) fn figure_2(id: NodeId, voters: Vec<NodeId>) -> Config {
    Config { pre_vote: false, check_quorum: false, ..Config::new(id, voters) }
}

/// The ids from 1 on.
pub(crate) fn voters(count: u64) -> Vec<NodeId> {
    (1..=count).map(NodeId).collect()
}

/// The configuration and the disk of a server that has not started yet.
#[derive(Clone)]
pub(crate) struct Builder {
    config: Config,
    term: Option<u64>,
    voted_for: Option<u64>,
    snapshot: Option<Arc<Snapshot>>,
    base: Option<LogPosition>,
    log: Vec<u64>,
    staged: Option<(Arc<Snapshot>, u64)>,
    seed: u64,
}

impl Builder {
    /// Changes anything in the configuration.
    pub(crate) fn configured(mut self, change: impl FnOnce(&mut Config)) -> Self {
        change(&mut self.config);
        self
    }

    /// Turns on pre-votes and the check of the quorum, as in [`Config::new`].
    pub(crate) fn with_defaults(self) -> Self {
        self.configured(|config| (config.pre_vote, config.check_quorum) = (true, true))
    }

    /// The server's own id.
    pub(crate) fn id(mut self, id: u64) -> Self {
        self.config.id = NodeId(id);
        self
    }

    /// Sets the number of voters. Their ids start at 1.
    pub(crate) fn of(mut self, count: u64) -> Self {
        self.config.voters = voters(count);
        self
    }

    /// The server's term. Without it, the term of the last entry; for candidates and leaders, the one after it.
    pub(crate) fn term(mut self, term: u64) -> Self {
        self.term = Some(term);
        self
    }

    /// The candidate that has the server's vote.
    pub(crate) fn voted_for(mut self, candidate: u64) -> Self {
        self.voted_for = Some(candidate);
        self
    }

    /// A snapshot that the log begins after.
    pub(crate) fn snapshot(mut self, snapshot: Arc<Snapshot>) -> Self {
        self.snapshot = Some(snapshot);
        self
    }

    /// Where the log begins, if that is before the end of the snapshot.
    pub(crate) fn base(mut self, base: LogPosition) -> Self {
        self.base = Some(base);
        self
    }

    /// An incomplete snapshot from a leader, and how many of its bytes are on the disk.
    pub(crate) fn staged(mut self, snapshot: Arc<Snapshot>, received: u64) -> Self {
        self.staged = Some((snapshot, received));
        self
    }

    /// A durable log with an entry of each of these terms, after the base.
    pub(crate) fn log(mut self, terms: impl Into<Vec<u64>>) -> Self {
        self.log = terms.into();
        self
    }

    /// The seed of the server's random timeouts.
    pub(crate) fn seed(mut self, seed: u64) -> Self {
        self.seed = seed;
        self
    }

    /// The most entries of one append.
    pub(crate) fn max_entries_per_append(self, count: usize) -> Self {
        self.configured(|config| config.max_entries_per_append = count)
    }

    /// The most appends that a leader sends without waiting for an acknowledgement.
    pub(crate) fn max_appends_in_flight(self, count: usize) -> Self {
        self.configured(|config| config.max_appends_in_flight = count)
    }

    fn last_term(&self) -> u64 {
        let base = self.snapshot.as_ref().map(|snapshot| snapshot.last.term.0);
        self.log.last().copied().or(base).unwrap_or(0)
    }

    /// Starts the server.
    ///
    /// # Errors
    /// Where the configuration or the disk is invalid.
    pub(crate) fn try_start(self) -> Result<LoneNode, ConfigError> {
        let term = self.term.unwrap_or(self.last_term());
        let last_of_snapshot = self.snapshot.as_ref().map_or(LogPosition::ORIGIN, |snapshot| snapshot.last);
        let restored = Restored {
            term_and_vote: TermAndVote { term: Term(term), voted_for: self.voted_for.map(NodeId) },
            snapshot: self.snapshot,
            base: self.base.unwrap_or(last_of_snapshot),
            entries: self.log.into_iter().map(entry).collect(),
            staged: self.staged,
        };
        let raft = Raft::new(&self.config, restored, Time(0), ChaCha8Rng::seed_from_u64(self.seed))?;
        Ok(LoneNode { raft, now: Time(0), unwritten: VecDeque::new() })
    }

    /// A server that has just started.
    pub(crate) fn follower(self) -> LoneNode {
        self.try_start().expect("the test's configuration is valid")
    }

    /// A follower that knows `leader`: it has heard a heartbeat, and answered.
    pub(crate) fn follower_of(self, leader: u64) -> LoneNode {
        let mut node = self.follower();
        let beat = heartbeat(node.raft.term().0, node.raft.log().last_position(), 0);
        node.receive(leader, beat);
        node
    }

    /// A server that has asked for pre-votes. Its configuration must turn them on.
    pub(crate) fn pre_candidate(self) -> LoneNode {
        let mut node = self.follower();
        node.deadline();
        assert_eq!(node.role(), RoleName::PreCandidate);
        node
    }

    /// A candidate whose own vote is not durable yet.
    pub(crate) fn candidate_with_unwritten_vote(mut self) -> LoneNode {
        let term = self.term.unwrap_or(self.last_term() + 1);
        let voters = self.config.voters.len() as u64;
        self.term = Some(term - 1);
        let mut node = self.follower();
        node.deadline();
        if node.role() == RoleName::PreCandidate {
            for voter in 2..=voters / 2 + 1 {
                node.receive(voter, pre_vote_granted(term));
            }
        }
        assert_eq!((node.role(), node.term()), (RoleName::Candidate, term));
        node
    }

    /// A candidate that has asked for votes.
    pub(crate) fn candidate(self) -> LoneNode {
        let mut node = self.candidate_with_unwritten_vote();
        node.persist();
        node
    }

    /// A leader that has just won: its first entry has been sent, and is not on its disk yet.
    pub(crate) fn new_leader(self) -> LoneNode {
        let voters = self.config.voters.len() as u64;
        let mut node = self.candidate();
        let term = node.term();
        for voter in 2..=voters / 2 + 1 {
            node.receive(voter, vote(term));
        }
        assert_eq!(node.role(), RoleName::Leader);
        node
    }

    /// A leader whose first entry is on its own disk, and not acknowledged by any follower.
    pub(crate) fn leader(self) -> LoneNode {
        let mut node = self.new_leader();
        node.persist();
        node
    }

    /// A leader whose whole log is committed, and on all followers.
    pub(crate) fn steady_leader(self) -> LoneNode {
        let voters = self.config.voters.len() as u64;
        let mut node = self.leader();
        for follower in 2..=voters {
            node.receive(follower, accepted(node.term(), node.last()));
        }
        assert_eq!(node.commit(), node.last());
        node
    }
}

/// A server, its clock and its pending writes.
#[derive(Clone)]
pub(crate) struct LoneNode {
    /// The server.
    pub(crate) raft: Raft<Command>,
    /// Its clock.
    pub(crate) now: Time,
    unwritten: VecDeque<Sequence>,
}

impl LoneNode {
    /// One step.
    ///
    /// # Errors
    /// Where the input is refused.
    pub(crate) fn try_step(&mut self, input: Input<Command>) -> Result<Effects, InputError> {
        let mut effects = Vec::new();
        let result = self.raft.step(self.now, input, &mut effects);
        if result.is_err() {
            assert_eq!(effects, [], "a refused input has no effects");
        }
        result.map(|()| self.begin_writes(effects))
    }

    fn begin_writes(&mut self, effects: Vec<Effect<Command>>) -> Effects {
        let effects = Effects(effects);
        self.unwritten.extend(effects.writes().iter().map(|write| write.sequence));
        effects
    }

    /// The driver finds the staged snapshot intact.
    pub(crate) fn accept_snapshot(&mut self, id: SnapshotId) -> Effects {
        let mut effects = Vec::new();
        self.raft.accept_snapshot(self.now, id, &mut effects);
        self.begin_writes(effects)
    }

    /// One step with an input that the server must accept.
    pub(crate) fn step(&mut self, input: Input<Command>) -> Effects {
        self.try_step(input).expect("the input is a proper one")
    }

    /// The driver forbids it to lead, or allows that again.
    pub(crate) fn abstain(&mut self, abstains: bool) -> Effects {
        let mut effects = Vec::new();
        self.raft.abstain(self.now, abstains, &mut effects);
        self.begin_writes(effects)
    }

    /// A message arrives.
    pub(crate) fn receive(&mut self, from: u64, message: Message<Command>) -> Effects {
        self.step(Input::Receive { from: NodeId(from), message })
    }

    /// Proposes `command`, with the same number as its id.
    pub(crate) fn propose(&mut self, command: Command) -> Effects {
        self.step(Input::Propose { id: ProposalId(command), command })
    }

    /// A client reads under this id.
    pub(crate) fn read(&mut self, id: u64, mode: ReadMode) -> Effects {
        self.step(Input::Read { id: ReadId(id), mode })
    }

    /// An operator changes the members, under this id.
    pub(crate) fn change_membership(&mut self, id: u64, changes: &[MemberChange]) -> Effects {
        self.step(Input::ChangeMembership { id: ProposalId(id), changes: changes.to_vec() })
    }

    /// An operator wants `to` to lead.
    pub(crate) fn transfer_leadership(&mut self, to: u64) -> Effects {
        self.step(Input::TransferLeadership { to: NodeId(to) })
    }

    /// The application took a snapshot of `size` bytes. Its checksum is the same number.
    pub(crate) fn snapshot_taken(&mut self, last_index: u64, size: u64) -> Effects {
        self.step(Input::SnapshotTaken { last_index: LogIndex(last_index), size, checksum: size })
    }

    /// Moves the clock to the next deadline, and reports it.
    pub(crate) fn deadline(&mut self) -> Effects {
        self.now = self.raft.next_deadline().expect("the node waits for something");
        self.step(Input::DeadlineReached)
    }

    /// Moves the clock on, without telling the server.
    pub(crate) fn wait_ms(&mut self, ms: u64) {
        self.now = Time(self.now.0 + ms * NS_PER_MS);
    }

    /// Moves the clock on, and reports each deadline on the way when it comes.
    pub(crate) fn run_for_ms(&mut self, ms: u64) -> Effects {
        let end = Time(self.now.0 + ms * NS_PER_MS);
        let mut all = Effects::default();
        while let Some(deadline) = self.raft.next_deadline().filter(|deadline| *deadline <= end) {
            self.now = self.now.max(deadline);
            all.0.extend(self.step(Input::DeadlineReached).0);
        }
        self.now = end;
        all
    }

    /// The time left until the next deadline.
    pub(crate) fn patience(&self) -> Duration {
        Duration::from_nanos(self.raft.next_deadline().expect("the node waits for something").0 - self.now.0)
    }

    /// Completes the oldest write that is under way.
    pub(crate) fn persist_oldest(&mut self) -> Effects {
        let sequence = self.unwritten.pop_front().expect("a write is under way");
        self.step(Input::Persisted { sequence })
    }

    /// Completes all writes, and those that follow from them. Does nothing where there are none.
    pub(crate) fn persist(&mut self) -> Effects {
        let mut all = Effects::default();
        while let Some(sequence) = self.unwritten.pop_back() {
            self.unwritten.clear();
            all.0.extend(self.step(Input::Persisted { sequence }).0);
        }
        all
    }

    /// Answers the loads that `effects` ask for, with zeros.
    pub(crate) fn load(&mut self, effects: &Effects) -> Effects {
        let mut all = Effects::default();
        for (to, snapshot, offset, length) in effects.loads() {
            let data = Some(vec![0; length as usize].into());
            all.0.extend(self.step(Input::SnapshotChunkLoaded { to: NodeId(to), snapshot, offset, data }).0);
        }
        all
    }

    /// How many writes are not complete.
    pub(crate) fn writes_under_way(&self) -> usize {
        self.unwritten.len()
    }

    /// The whole state as text, to compare before and after a step.
    pub(crate) fn portrait(&self) -> String {
        format!("{:?}", self.raft)
    }

    /// The role.
    pub(crate) fn role(&self) -> RoleName {
        self.raft.role()
    }

    /// The term.
    pub(crate) fn term(&self) -> u64 {
        self.raft.term().0
    }

    /// The leader, where known.
    pub(crate) fn leader(&self) -> Option<u64> {
        self.raft.leader().map(|leader| leader.0)
    }

    /// The commit index.
    pub(crate) fn commit(&self) -> u64 {
        self.raft.commit_index().0
    }

    /// The index of the last entry.
    pub(crate) fn last(&self) -> u64 {
        self.raft.log().last_index().0
    }

    /// The last entry on the disk.
    pub(crate) fn durable(&self) -> u64 {
        self.raft.durable_index().0
    }

    /// The terms of the log's entries.
    pub(crate) fn log(&self) -> Vec<u64> {
        self.raft.log().slice(LogIndex(1)..=self.raft.log().last_index()).iter().map(|entry| entry.term.0).collect()
    }

    /// What this leader knows of `follower`: the match index and the next index.
    pub(crate) fn progress_of(&self, follower: u64) -> (u64, u64) {
        let (_, progress) = self.raft.progress().find(|(id, _)| id.0 == follower).expect("a follower of this leader");
        (progress.match_index().0, progress.next_index().0)
    }
}

/// Carries messages between a leader and a follower, from the leader's next heartbeat on, until neither sends any.
/// Returns how many appends the follower refused.
pub(crate) fn bring_in_line(leader: &mut LoneNode, follower: &mut LoneNode) -> usize {
    let (leader_id, follower_id) = (leader.raft.id().0, follower.raft.id().0);
    let mut refusals = 0;
    let mut appends = leader.deadline().sends_to(follower_id);
    for _round in 0..100 {
        if appends.is_empty() {
            return refusals;
        }
        let mut replies = Vec::new();
        for append in appends.drain(..) {
            replies.extend(follower.receive(leader_id, append).sends_to(leader_id));
            replies.extend(follower.persist().sends_to(leader_id));
        }
        for reply in replies {
            if let Message::AppendEntriesReply(reply) = &reply
                && let AppendOutcome::Conflict { .. } = reply.outcome
            {
                refusals += 1;
            }
            appends.extend(leader.receive(follower_id, reply).sends_to(follower_id));
        }
    }
    panic!("the two never stop talking");
}
