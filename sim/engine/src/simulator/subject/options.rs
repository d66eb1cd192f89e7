//! The options that a [`Subject`](super::Subject) and a `Program` share.

use std::time::Duration;

use crate::model::plan::without::Without;

/// Choices about how a protocol is run. A [`Subject`](super::Subject) and a `Program` name them in
/// `OPTIONS`.
///
/// ```
/// const OPTIONS: sim::Options = sim::Options::new().on_one_thread();
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Options {
    #[doc(hidden)]
    pub uses_tokio: bool,
    /// True if all tasks of a node may end without failing the run.
    #[doc(hidden)]
    pub may_end: bool,
    pub is_on_one_thread: bool,
    #[doc(hidden)]
    pub allows_held_tasks: bool,
    pub has_shutdowns: bool,
    #[doc(hidden)]
    pub empty_when_idle: &'static [&'static str],
    pub(crate) outpaces_stale_voters: bool,
    pub(crate) keeps_next_above_match: bool,
    pub(crate) relays_reads: bool,
    #[doc(hidden)]
    pub has_raft_facts: bool,
    pub definitions: &'static [(&'static str, &'static str)],
    /// The length of a tick in nanoseconds. `None` if nodes report none.
    #[doc(hidden)]
    pub tick_ns: Option<u64>,
    pub without: Without,
    pub(crate) only_members_campaign: bool,
    pub(crate) leads_without_vote: bool,
    pub(crate) redirects_joint_changes: bool,
    pub(crate) learns_commits_while_leading: bool,
    #[doc(hidden)]
    pub has_invariant: bool,
    pub shows_decided: bool,
    #[doc(hidden)]
    pub has_limits: bool,
    pub ends_requests: bool,
    pub(crate) reads_when_idle: bool,
    #[doc(hidden)]
    pub is_paced: bool,
    pub(crate) progresses_under_load: bool,
    pub(crate) promotes_by_rounds: bool,
    #[doc(hidden)]
    pub writes_may_overtake: bool,
    pub(crate) applies_only_durable: bool,
    pub(crate) leads_only_by_durable_votes: bool,
    /// True for a `Test` with an operator.
    #[doc(hidden)]
    pub has_operator_host: bool,
    // The rest are set by the rules of a `sim::raft::Raft`.
    /// False if a node may restart its election timer on any input other than its deadline.
    #[doc(hidden)]
    pub has_exact_timer: bool,
    /// True if some plans have a busy operator, who gets many more operations done than usual.
    #[doc(hidden)]
    pub has_busy_operator: bool,
    /// The message type of snapshots, as an index into `MESSAGE_KINDS`. If it is set, some plans lose a snapshot.
    #[doc(hidden)]
    pub snapshot_kind: Option<u8>,
    /// False if operators ask for no learners.
    #[doc(hidden)]
    pub has_learners: bool,
    /// True if each request of an operator changes at most one member.
    #[doc(hidden)]
    pub changes_one_member: bool,
    /// True if a configuration takes effect when its entry is applied.
    #[doc(hidden)]
    pub applies_members: bool,
    /// False if a follower may refuse a request without naming its leader.
    #[doc(hidden)]
    pub has_leader_hints: bool,
    /// True if clients only put and get, and each committed put takes effect.
    #[doc(hidden)]
    pub has_plain_puts: bool,
    /// The largest drift of a clock that its leases allow. If it is set, a leader needs no confirmation for a read
    /// while a quorum vouches for its lease.
    #[doc(hidden)]
    pub lease_drift_ppm: Option<u32>,
    /// True if the checkers assume that a node uses PreVote once it has sent its first request for a pre-vote.
    #[doc(hidden)]
    pub infers_pre_vote: bool,
    /// Features that a campaign must exercise if the Raft is connected to the simulator correctly.
    #[doc(hidden)]
    pub signs: &'static [Sign],
    /// True if the checkers see a node before [`after_start`](super::Subject::after_start) too.
    #[doc(hidden)]
    pub shows_start: bool,
    /// True if the applied index 0 means that nothing is applied. If false, 0 may also mean that the subject does not
    /// report the index.
    #[doc(hidden)]
    pub shows_applied_index: bool,
    /// `None` if every finding fails its run. Otherwise findings that can cost only time are warnings, and so are the
    /// findings of the checkers in this list.
    #[doc(hidden)]
    pub advice: Option<&'static [&'static str]>,
}

/// A campaign that has exercised the feature `after` must also have exercised `shown`. Both are indexes of features.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Sign {
    pub after: u8,
    pub shown: u8,
    /// The message for a campaign that has exercised `after` but not `shown`: what is wrong, and what to change.
    pub problem: &'static str,
}

impl Options {
    /// The defaults.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            uses_tokio: false,
            may_end: false,
            is_on_one_thread: false,
            allows_held_tasks: true,
            has_shutdowns: false,
            empty_when_idle: &[],
            outpaces_stale_voters: false,
            keeps_next_above_match: false,
            relays_reads: false,
            has_raft_facts: false,
            definitions: &[],
            tick_ns: None,
            without: Without::NOTHING,
            only_members_campaign: false,
            leads_without_vote: false,
            redirects_joint_changes: false,
            learns_commits_while_leading: false,
            has_invariant: false,
            shows_decided: false,
            has_limits: false,
            ends_requests: false,
            reads_when_idle: false,
            is_paced: false,
            progresses_under_load: false,
            promotes_by_rounds: false,
            writes_may_overtake: false,
            applies_only_durable: false,
            leads_only_by_durable_votes: false,
            infers_pre_vote: false,
            signs: &[],
            has_exact_timer: true,
            has_busy_operator: false,
            has_operator_host: false,
            snapshot_kind: None,
            has_learners: true,
            changes_one_member: false,
            applies_members: false,
            has_leader_hints: true,
            has_plain_puts: false,
            lease_drift_ppm: None,
            shows_start: false,
            shows_applied_index: false,
            advice: None,
        }
    }

    /// Every test of the subject opts out of these `names`, as `Scenario::without`
    /// describes. Further calls add to them.
    ///
    /// ```
    /// // A service that sheds load may fail requests although nothing is wrong.
    /// const OPTIONS: sim::Options = sim::Options::new().without(&["rounds"]);
    /// ```
    #[must_use]
    pub const fn without(self, names: &'static [&'static str]) -> Self {
        Self { without: self.without.and(names), ..self }
    }

    /// For a program on tokio whose tasks share one thread in production, as on a `current_thread` runtime or in a
    /// `LocalSet`. No task is then held up alone. All tasks of a node still wait together
    /// now and then, so that several inputs arrive before they run.
    #[must_use]
    pub const fn on_one_thread(self) -> Self {
        Self { is_on_one_thread: true, ..self }
    }

    /// Tasks on tokio are never held up: they handle each input at once. Most races
    /// between them are then not found.
    #[must_use]
    pub const fn without_held_tasks(self) -> Self {
        Self { allows_held_tasks: false, ..self }
    }

    /// For a server that survives a graceful shutdown, but no crash. It then [gets
    /// SIGTERM](crate::faults::Effect::Terminate) although its scenario has no crashes. A scenario with crashes sends
    /// SIGTERM without this option too.
    #[must_use]
    pub const fn with_shutdowns(self) -> Self {
        Self { has_shutdowns: true, ..self }
    }

    /// For a Raft: the `names` of those [sizes](crate::Subject::sizes) that measure work in progress, such as
    /// `"bytes in flight"`. Once the cluster has recovered and is idle, each must come down to 0 on each member that
    /// works (`leftovers`).
    ///
    /// Other members may stay broken, so do not count what waits for them. For a size with a limit, count what is above
    /// the limit.
    ///
    /// The checker sees only the sizes that you name. Name each table and counter that a request adds to, since these
    /// often leak when the request is rejected or superseded. If `sizes` destructures your node without `..`, the
    /// compiler reminds you of each new field. `kvstore/core/src/replica/work_in_progress.rs` does that.
    #[must_use]
    pub const fn empty_when_idle(self, names: &'static [&'static str]) -> Self {
        Self { empty_when_idle: names, ..self }
    }

    /// For a Raft that can elect a new voter even if the election needs the vote of a stale voter: a server that has
    /// missed the membership change. In plain Raft, a stale voter that campaigns more often than the new voter can stay
    /// a term ahead for ever. So without this option no [recovery phase](crate::plan::RecoveryPhase) depends on such a
    /// vote.
    ///
    /// `raft-core` avoids that stall by letting a candidate skip terms.
    #[must_use]
    pub const fn outpaces_stale_voters(self) -> Self {
        Self { outpaces_stale_voters: true, ..self }
    }

    /// For a Raft whose leader never sends a follower entries that it has acknowledged: each
    /// [next index](crate::Subject::observe_progress) stays above its match index (`progress_order`). In plain Raft a
    /// late rejection can lower it, which only costs time.
    #[must_use]
    pub const fn keeps_next_above_match(self) -> Self {
        Self { keeps_next_above_match: true, ..self }
    }

    /// For a Raft that measures its timeouts in ticks of this `length`, and may lose some in a pause. It calls
    /// [`Outputs::tick`](crate::Outputs::tick) for each one that it counts. Its election timeouts, CheckQuorum and
    /// leader stickiness are then checked against the sum of its ticks, and not against its clock.
    #[must_use]
    pub const fn reports_ticks(self, length: Duration) -> Self {
        let tick_ns = if length.as_nanos() > u64::MAX as u128 { u64::MAX } else { length.as_nanos() as u64 };
        Self { tick_ns: Some(tick_ns), ..self }
    }

    /// For a protocol whose followers may pass a read on to another server, and its answer back to the client. Such a
    /// follower may answer without having applied all committed entries, if it has since heard from a server that has
    /// applied them (`linearizable_reads`). `sim::raft` always sets this option.
    #[must_use]
    pub const fn relays_reads(self) -> Self {
        Self { relays_reads: true, ..self }
    }

    /// Declares that nodes log facts of Raft with `tracing` or `log`, such as `raft-fact: leader term=3 :end`. A
    /// campaign without any fact is then inconclusive, and some plans wait for elections and commits.
    /// `docs/raft-facts.md` has the format.
    ///
    /// Facts are checked without this call too, unless the disk shows a term and a vote. At the level debug, such a
    /// fact must begin its message. All this needs the feature `logs`.
    #[must_use]
    pub const fn with_raft_facts(self) -> Self {
        Self { has_raft_facts: true, ..self }
    }

    /// For a Raft in which a node never campaigns when its own configuration does not name it (`membership`). Raft does
    /// not ask for that: such a node may have to win one more election, to commit the very configuration that leaves it
    /// out (dissertation §4.2.2).
    #[must_use]
    pub const fn only_members_campaign(self) -> Self {
        Self { only_members_campaign: true, ..self }
    }

    /// For a Raft whose leader may go on leading after it has committed a configuration that gives it no vote. In plain
    /// Raft, such a leader steps down (dissertation §4.2.2). Staying leader is safe, as long as the leader does not
    /// count itself in a quorum.
    #[must_use]
    pub const fn leads_without_vote(self) -> Self {
        Self { leads_without_vote: true, ..self }
    }

    /// For a Raft in which a joint configuration may be followed by any configuration that keeps one of its two sets of
    /// voters. So a change that is half done may be taken back, or lead into the next one. Raft allows only the new
    /// voters to follow (§6).
    #[must_use]
    pub const fn redirects_joint_changes(self) -> Self {
        Self { redirects_joint_changes: true, ..self }
    }

    /// For a Raft whose leader may take over the commit index of an earlier leader, for example from a delayed message.
    /// It may then move its commit index to an entry of an earlier term, but only if some node has shown that entry as
    /// committed before.
    #[must_use]
    pub const fn learns_commits_while_leading(self) -> Self {
        Self { learns_commits_while_leading: true, ..self }
    }

    /// The simulator calls [`invariant`](crate::Subject::invariant).
    #[must_use]
    pub const fn with_invariant(self) -> Self {
        Self { has_invariant: true, ..self }
    }

    /// The simulator calls [`decided`](crate::Subject::decided). It then calls [`observe`](crate::Subject::observe)
    /// only when a node starts, and not after steps. For a `Program`, the type of its view decides this.
    #[must_use]
    pub const fn shows_decided(self) -> Self {
        Self { shows_decided: true, ..self }
    }

    /// The simulator calls [`over_limit`](crate::Subject::over_limit) for every message.
    #[must_use]
    pub const fn with_limits(self) -> Self {
        Self { has_limits: true, ..self }
    }

    /// Promises that a node ends every request and every operation that it takes, while it is up and its cluster makes
    /// progress (`liveness`). It answers a request or [gives it up](crate::Outputs::give_up), and it
    /// [ends an operation](crate::Outputs::end_operation).
    #[must_use]
    pub const fn ends_requests(self) -> Self {
        Self { ends_requests: true, ..self }
    }

    /// For a Raft whose new leader answers [confirmed reads](crate::Subject::is_confirmed_read) before any client has
    /// written. A leader can do so if it begins its term with an entry of its own (dissertation §6.4). With this
    /// option, some runs begin their recovery phase with reads alone.
    #[must_use]
    pub const fn reads_when_idle(self) -> Self {
        Self { reads_when_idle: true, ..self }
    }

    /// Runs spend fewer events on a cluster that cannot make progress. Use this only for a protocol that answers its
    /// clients. It does not always find bugs sooner: it suits `raft-core` and `kvstore`, but perhaps not your protocol.
    /// Compare both settings on a bug that you know.
    ///
    /// - A client doubles its pause with each attempt in a row that is refused or gets no answer, up to 32 times the
    ///   usual pause.
    /// - A scenario that is made from a `Nemesis` has faults further apart, but more classes of them,
    ///   more operations, more late messages, and longer latencies and writes. In your own function that draws plans,
    ///   call `Nemesis::draw_paced`.
    ///
    /// For a Raft, also set the nemesis fields `duration: (10, 25)`, `clients: (2, 6)` and `heal_ppm: 500_000`.
    ///
    /// This option changes the run of every seed, so first save the failures that you want to keep as tapes.
    #[must_use]
    pub const fn paced(self) -> Self {
        Self { is_paced: true, ..self }
    }

    /// For a Raft whose progress needs neither a pause between writes nor another write. In some recovery phases, a
    /// client then writes all the time while followers catch up or leadership is transferred. In others, nobody writes
    /// during a promotion.
    #[must_use]
    pub const fn progresses_under_load(self) -> Self {
        Self { progresses_under_load: true, ..self }
    }

    /// Declares that a leader promotes a learner once a round of catching up is short (dissertation §4.2.1). With
    /// [`progresses_under_load`](Self::progresses_under_load), even a lone voter must then promote one while a client
    /// writes all the time. By default it need not: many Rafts wait until a learner has all committed entries, and
    /// under load a lone voter always has more.
    #[must_use]
    pub const fn promotes_by_rounds(self) -> Self {
        Self { promotes_by_rounds: true, ..self }
    }

    /// Writes may complete in another order than they were started, as writes to independent files or sectors do. The
    /// node learns of a write that completes early by [`overtaken`](crate::Subject::overtaken). For a `Program`, its
    /// files decide this.
    #[must_use]
    pub const fn writes_may_overtake(self) -> Self {
        Self { writes_may_overtake: true, ..self }
    }

    /// For a Raft whose nodes apply only entries that are on their own disk (`applied`). Raft does not ask for that.
    #[must_use]
    pub const fn applies_only_durable(self) -> Self {
        Self { applies_only_durable: true, ..self }
    }

    /// For a Raft in which the only voter leads only after its vote for itself is on disk (`election_safety`). Raft
    /// lets such a node lead earlier, if no other node hears of the term and nothing is committed in it until the vote
    /// is on disk.
    #[must_use]
    pub const fn leads_only_by_durable_votes(self) -> Self {
        Self { leads_only_by_durable_votes: true, ..self }
    }

    /// Says what the [coverage goals](crate::Subject::FEATURES) of a protocol count. Each pair has the name of a goal,
    /// and the sentence that the command `list` shows for it.
    ///
    /// ```
    /// const OPTIONS: sim::Options = sim::Options::new().defining(&[("retries", "a client sent a request again")]);
    /// ```
    #[must_use]
    pub const fn defining(self, goals: &'static [(&'static str, &'static str)]) -> Self {
        Self { definitions: goals, ..self }
    }
}

impl Default for Options {
    fn default() -> Self {
        Self::new()
    }
}
