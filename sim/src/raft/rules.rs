//! What a Raft declares about itself.

use std::time::Duration;

use super::backtracking::BACKTRACKING;
use super::messages::{KINDS, Meaning};
use super::nanos;
use crate::base::About;
use crate::checkers::{CALM, CHANGES_END, LATER_TERMS, MEMBERS_SERVE, SPLIT_VOTES, STRANDED_REQUESTS};
use crate::plan::{Nemesis, Outside};
use crate::schedule::OperationClass;
use crate::subject::{Options, Silence};

/// The election timeouts and the features of a [`Raft`](super::Raft). Each method declares one feature, and switches on
/// its checkers.
///
/// ```
/// # use std::time::Duration;
/// # use sim::raft::Rules;
/// const RULES: Rules = Rules::new(Duration::from_millis(150), Duration::from_millis(300)).pre_vote().snapshots();
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Rules {
    pub(crate) election_timeout_ns: (u64, u64),
    pub(super) heartbeat_ns: Option<u64>,
    check_quorum_ns: Option<u64>,
    /// One bit for each [`Feature`].
    features: u8,
    pub(crate) is_sticky: bool,
    pub(super) has_fast_backtracking: bool,
    has_exact_timer: bool,
    counts_ticks: bool,
    /// The length of a tick, if it reports them.
    pub(super) tick_ns: Option<u64>,
    pub(crate) changes_one_member: bool,
    pub(super) applies_members: bool,
    has_leader_hints: bool,
    has_lasting_faults: bool,
    pub(crate) has_small_clusters: bool,
    has_puts_once: bool,
    pub(crate) retries_succeed: bool,
    empty_when_idle: &'static [&'static str],
    is_strict: bool,
}

/// A feature that runs can be seen to use.
#[derive(Clone, Copy)]
pub(crate) enum Feature {
    PreVote,
    CheckQuorum,
    ReadIndex,
    Snapshots,
    Members,
    Transfers,
    Learners,
}

/// By [`Feature`]: what a run has done if it has used it.
pub(super) const FEATURES: &[&str] = &[
    "a pre-vote is granted",
    "a leader without a quorum steps down",
    "a read is answered",
    "a snapshot is sent",
    "a change of members is done",
    "a leader hands over",
    "a change of members leaves a learner",
];

impl Rules {
    /// A Raft with the rules of Figure 2, whose election timeouts lie between these two.
    #[must_use]
    pub const fn new(shortest: Duration, longest: Duration) -> Self {
        Self {
            election_timeout_ns: (nanos(shortest), nanos(longest)),
            heartbeat_ns: None,
            check_quorum_ns: None,
            features: 0,
            is_sticky: false,
            has_fast_backtracking: false,
            has_exact_timer: false,
            counts_ticks: false,
            tick_ns: None,
            changes_one_member: false,
            applies_members: false,
            has_leader_hints: false,
            has_lasting_faults: false,
            has_small_clusters: false,
            has_puts_once: false,
            retries_succeed: false,
            empty_when_idle: &[],
            is_strict: false,
        }
    }

    /// A server begins a term only if a quorum has granted it a pre-vote (dissertation §9.6).
    #[must_use]
    pub const fn pre_vote(self) -> Self {
        self.with(Feature::PreVote)
    }

    /// A leader ignores candidates, and so does a server that has heard from a leader within the shortest election
    /// timeout. They grant neither votes nor pre-votes (dissertation §4.2.3).
    #[must_use]
    pub const fn sticky_leaders(self) -> Self {
        Self { is_sticky: true, ..self }
    }

    /// A leader steps down if it has not heard from a quorum for `timeout`, and not sooner. It may take nearly as long
    /// again to notice that (dissertation §6.2).
    #[must_use]
    pub const fn check_quorum(self, timeout: Duration) -> Self {
        Self { check_quorum_ns: Some(nanos(timeout)), ..self.with(Feature::CheckQuorum) }
    }

    /// A leader answers gets without a log entry, once a quorum has confirmed that it leads. It begins its term with an
    /// entry of its own (dissertation §6.4).
    #[must_use]
    pub const fn read_index(self) -> Self {
        self.with(Feature::ReadIndex)
    }

    /// Servers compact their logs, and leaders send snapshots (§7). Some runs end with a lost snapshot, and have
    /// all [knobs](crate::knob) small.
    #[must_use]
    pub const fn snapshots(self) -> Self {
        self.with(Feature::Snapshots)
    }

    /// An operator may [ask](super::Input::ChangeMembers) for any set of voters. The leader gets there through a joint
    /// configuration (§6), or by steps of its own. A configuration takes effect when it is in the log.
    #[must_use]
    pub const fn changes_members(self) -> Self {
        self.with(Feature::Members)
    }

    /// Like [`changes_members`](Self::changes_members), but each request adds, removes, promotes or demotes at most one
    /// server (dissertation §4.1).
    #[must_use]
    pub const fn changes_one_member(self) -> Self {
        Self { changes_one_member: true, ..self.changes_members() }
    }

    /// For a Raft that [changes members](Self::changes_members): a configuration takes effect only when its entry is
    /// applied, as in etcd. Show the whole configuration in [`Entry::members`](super::Entry::members), even if the
    /// entry stores only a difference.
    #[must_use]
    pub const fn members_when_applied(self) -> Self {
        Self { applies_members: true, ..self }
    }

    /// An operator who changes members may also ask for learners, which get the log and have no vote.
    #[must_use]
    pub const fn learners(self) -> Self {
        self.with(Feature::Learners)
    }

    /// An operator may [ask](super::Input::Transfer) a leader to hand over to another voter (dissertation §3.10).
    #[must_use]
    pub const fn transfers_leadership(self) -> Self {
        self.with(Feature::Transfers)
    }

    /// A follower that knows its leader names it in [`NotLeader`](super::Reply::NotLeader). By default it may leave the
    /// search to the client (dissertation §6.2).
    #[must_use]
    pub const fn leader_hints(self) -> Self {
        Self { has_leader_hints: true, ..self }
    }

    /// If a follower rejects entries, its leader goes back by a whole term or more, or searches by halves (§5.3).
    #[must_use]
    pub const fn fast_backtracking(self) -> Self {
        Self { has_fast_backtracking: true, ..self }
    }

    /// A leader sends each member a message at least this often, also while it writes. Under
    /// [`Synchronous`](crate::subject::Synchronous), the time in which it waits for its disk is excused.
    #[must_use]
    pub const fn heartbeats(self, interval: Duration) -> Self {
        Self { heartbeat_ns: Some(nanos(interval)), ..self }
    }

    /// A follower restarts its election timer only when it hears from its leader or grants a vote, as in Figure 2. By
    /// default it may do so at any input but its deadline, for example at a later term.
    #[must_use]
    pub const fn exact_timer(self) -> Self {
        Self { has_exact_timer: true, ..self }
    }

    /// A server measures its timeouts in ticks of this `length`, and [reports](super::Outputs::tick) each one. It may
    /// lose ticks in a pause, or catch up on them. So its election timeouts, CheckQuorum and leader stickiness are
    /// judged by its ticks, and not by its clock.
    #[must_use]
    pub const fn reports_ticks(self, length: Duration) -> Self {
        Self { tick_ns: Some(nanos(length)), ..self }
    }

    /// Like [`reports_ticks`](Self::reports_ticks), for a server that cannot report them. The lengths of those timeouts
    /// are then not checked.
    #[must_use]
    pub const fn counts_ticks(self) -> Self {
        Self { counts_ticks: true, ..self }
    }

    /// A cluster may have one server, or two. One run in six then has such a cluster, unless the test has chosen other
    /// [sizes](Nemesis::nodes) than the default.
    #[must_use]
    pub const fn small_clusters(self) -> Self {
        Self { has_small_clusters: true, ..self }
    }

    /// No put is committed twice, even if a relayed one is duplicated. By default that is only a warning, since the
    /// state machine may skip the second entry.
    #[must_use]
    pub const fn puts_once(self) -> Self {
        Self { has_puts_once: true, ..self }
    }

    /// After the faults, one of five attempts succeeds: at a transfer, at a change of voters that keeps the leader, and
    /// at a request that a follower relays. By default, a server may refuse each of them for ever.
    ///
    /// With [sticky leaders](Self::sticky_leaders), servers without a vote may [stay connected](Outside::Connected)
    /// then, and be added as voters.
    #[must_use]
    pub const fn retries_succeed(self) -> Self {
        Self { retries_succeed: true, ..self }
    }

    /// The [sizes](super::Raft::sizes) with these `names` measure work in progress. Each must
    /// [come down to 0](Options::empty_when_idle) once the cluster has recovered and is idle.
    #[must_use]
    pub const fn empty_when_idle(self, names: &'static [&'static str]) -> Self {
        Self { empty_when_idle: names, ..self }
    }

    /// Some runs end with a long time under load, in which [faults last](Options::with_lasting_faults). What
    /// [`CALM`] finds then is advice. For links with limited bandwidth, implement
    /// [`message_bytes`](super::Raft::message_bytes).
    #[must_use]
    pub const fn lasting_faults(self) -> Self {
        Self { has_lasting_faults: true, ..self }
    }

    /// Advice fails a run too. By default, a deviation that can cost only time, such as a late heartbeat, is counted
    /// and shown once, and the run goes on.
    #[must_use]
    pub const fn strict(self) -> Self {
        Self { is_strict: true, ..self }
    }

    const fn with(self, feature: Feature) -> Self {
        Self { features: self.features | 1 << feature as u8, ..self }
    }

    // ---- What follows for the simulator ----

    pub(crate) const fn has(self, feature: Feature) -> bool {
        self.features & 1 << feature as u8 != 0
    }

    /// The names of the declared [`FEATURES`].
    pub(super) fn feature_names(self) -> Vec<&'static str> {
        let declared = FEATURES.iter().enumerate().filter(|(bit, _)| self.features & 1 << bit != 0);
        declared.map(|(_, name)| *name).collect()
    }

    /// What the runs of a [fitted](Self::fit) `nemesis` leave out, each with the method that declares it.
    pub(super) fn untried(self, nemesis: &Nemesis) -> Vec<&'static str> {
        let has_small = self.has_small_clusters || nemesis.nodes.iter().any(|(size, _)| *size <= 2);
        let lacks_new_voters =
            self.retries_succeed && self.has(Feature::Members) && !nemesis.outside.contains(&Outside::Connected);
        let all = [
            (!has_small, "clusters of 1 or 2 (Rules::small_clusters)"),
            (!self.retries_succeed, "retries (Rules::retries_succeed)"),
            (lacks_new_voters, "retries that add a voter (Rules::sticky_leaders)"),
        ];
        all.into_iter().filter_map(|(is_untried, words)| is_untried.then_some(words)).collect()
    }

    /// `nemesis` with the operations of these rules, and with all else that they allow.
    pub(crate) fn fit(self, mut nemesis: Nemesis) -> Nemesis {
        if self.has_small_clusters && nemesis.nodes == Nemesis::raft().nodes {
            nemesis.nodes.extend([(1, 1), (2, 1)]);
        }
        // Only a server that works can be added. Until then, it would depose a leader that is not sticky.
        let may_add_voters = self.retries_succeed && self.has(Feature::Members) && self.is_sticky;
        if may_add_voters && nemesis.outside == Nemesis::raft().outside {
            nemesis.outside.push(Outside::Connected);
        }
        let operations_ppm = nemesis.operations_ppm.max(Nemesis::raft().operations_ppm);
        Nemesis { operations: self.operations(), operations_ppm, message_kinds: KINDS.len() as u8, ..nemesis }
    }

    fn operations(self) -> Vec<OperationClass> {
        let transfers = self.has(Feature::Transfers).then_some(OperationClass::TransferLeadership);
        transfers.into_iter().chain(self.has(Feature::Members).then_some(OperationClass::ChangeMembership)).collect()
    }

    pub(super) const fn checkers(self) -> &'static [About] {
        const ALL: &[About] =
            &[CHANGES_END, CALM, LATER_TERMS, MEMBERS_SERVE, SPLIT_VOTES, STRANDED_REQUESTS, BACKTRACKING];
        let (_, rest) = ALL.split_at(!self.has(Feature::Members) as usize);
        rest.split_at(rest.len() - !self.has_fast_backtracking as usize).0
    }

    pub(super) const fn options(self) -> Options {
        let mut options = Options::new().catches_up_when_idle().relays_reads().keeps_next_above_match();
        options.tick_ns = self.tick_ns;
        options.retries_succeed = self.retries_succeed;
        options.empty_when_idle = self.empty_when_idle;
        options.has_puts_once = self.has_puts_once;
        (options.shows_start, options.shows_applied_index) = (true, true);
        options.has_exact_timer = self.has_exact_timer;
        options.snapshot_kind = if self.has(Feature::Snapshots) { Some(Meaning::SendsSnapshot.kind()) } else { None };
        options.has_busy_operator = true;
        options.has_learners = self.has(Feature::Learners);
        options.changes_one_member = self.changes_one_member;
        options.advice = if self.is_strict { None } else { Some(&[BACKTRACKING.name, CALM.name]) };
        options.has_lasting_faults = self.has_lasting_faults;
        options.has_plain_puts = true;
        options.has_leader_hints = self.has_leader_hints;
        options.applies_members = self.applies_members;
        options
    }

    pub(super) fn hides_timers(self) -> bool {
        self.counts_ticks && self.tick_ns.is_none()
    }

    pub(super) fn checked_timeout_ns(self) -> Option<(u64, u64)> {
        (!self.hides_timers()).then_some(self.election_timeout_ns)
    }

    /// A leader that looks back once in each timeout notices silence after up to two of them. `steady_leader` lets it
    /// step down after half of this time, which must be less than its timeout.
    pub(super) fn patience_ns(self) -> Option<u64> {
        self.check_quorum_ns.filter(|_| !self.hides_timers()).map(|timeout_ns| timeout_ns.saturating_mul(2).max(2) - 2)
    }

    pub(super) fn stickiness(self) -> Option<Silence> {
        let for_ns = self.election_timeout_ns.0;
        (self.is_sticky && !self.hides_timers()).then_some(Silence { for_ns, outlives_restart: false })
    }
}
