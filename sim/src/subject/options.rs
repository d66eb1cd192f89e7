//! The options that a [`Subject`](super::Subject) and a [`Program`](crate::Program) share.

use std::time::Duration;

use crate::schedule::without::Without;

/// Choices about how a protocol is run. A [`Subject`](super::Subject) and a [`Program`](crate::Program) name them in `OPTIONS`.
///
/// ```
/// const OPTIONS: sim::Options = sim::Options::new().on_one_thread();
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Options {
    pub(crate) uses_tokio: bool,
    /// True if a node may be left without tasks.
    pub(crate) may_end: bool,
    pub(crate) is_on_one_thread: bool,
    pub(crate) allows_held_tasks: bool,
    pub(crate) has_shutdowns: bool,
    pub(crate) empty_when_idle: &'static [&'static str],
    pub(crate) outpaces_stale_voters: bool,
    pub(crate) keeps_next_above_match: bool,
    pub(crate) relays_reads: bool,
    pub(crate) has_raft_facts: bool,
    pub(crate) definitions: &'static [(&'static str, &'static str)],
    /// The length of a tick. `None` if nodes report none.
    pub(crate) tick_ns: Option<u64>,
    pub(crate) without: Without,
    // The rest are set by the rules of a `sim::raft::Raft`.
    /// False if a node may restart its election timer at any input but its deadline.
    pub(crate) has_exact_timer: bool,
    /// True if some plans have many more operations.
    pub(crate) has_busy_operator: bool,
    /// The message type of snapshots, if some plans are to lose one.
    pub(crate) snapshot_kind: Option<u8>,
    /// False if operators ask for no learners.
    pub(crate) has_learners: bool,
    /// True if each request of an operator changes at most one member.
    pub(crate) changes_one_member: bool,
    /// True if a configuration takes effect when its entry is applied.
    pub(crate) applies_members: bool,
    /// False if a follower may refuse a request without naming its leader.
    pub(crate) has_leader_hints: bool,
    /// True if clients only put and get, and each committed put takes effect.
    pub(crate) has_plain_puts: bool,
    /// True if a node has PreVote from its first request for a pre-vote on.
    pub(crate) infers_pre_vote: bool,
    /// What runs must show if the connection of the Raft is right.
    pub(crate) signs: &'static [Sign],
    /// True if the checkers see a node before [`after_start`](super::Subject::after_start) too.
    pub(crate) shows_start: bool,
    /// True if the applied index 0 means that nothing is applied.
    pub(crate) shows_applied_index: bool,
    /// `None` if every finding fails its run. Otherwise those that cost only time are advice, and so are those of these
    /// own checkers.
    pub(crate) advice: Option<&'static [&'static str]>,
}

/// A campaign that has exercised the feature `after` must also have exercised `shown`. Both are indexes of features.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Sign {
    pub(crate) after: u8,
    pub(crate) shown: u8,
    /// What is wrong otherwise, and what to change.
    pub(crate) problem: &'static str,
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
            infers_pre_vote: false,
            signs: &[],
            has_exact_timer: true,
            has_busy_operator: false,
            snapshot_kind: None,
            has_learners: true,
            changes_one_member: false,
            applies_members: false,
            has_leader_hints: true,
            has_plain_puts: false,
            shows_start: false,
            shows_applied_index: false,
            advice: None,
        }
    }

    /// Every test of the subject opts out of these `names`, as [`Scenario::without`](crate::Scenario::without)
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

    /// For a program on tokio whose tasks share one thread in production, as on a `current_thread` runtime or in a `LocalSet`.
    /// No task is then [held up](crate::program#held-tasks) alone. All tasks of a node still wait together now and then, so
    /// that several inputs arrive before they run.
    #[must_use]
    pub const fn on_one_thread(self) -> Self {
        Self { is_on_one_thread: true, ..self }
    }

    /// Tasks on tokio are never [held up](crate::program#held-tasks): they handle each input at once. Most races between them are
    /// then not found.
    #[must_use]
    pub const fn without_held_tasks(self) -> Self {
        Self { allows_held_tasks: false, ..self }
    }

    /// For a server that survives a graceful shutdown, but no crash. It then [gets SIGTERM](crate::faults::Effect::Terminate) although its
    /// scenario has no crashes. With crashes, it does so anyway.
    #[must_use]
    pub const fn with_shutdowns(self) -> Self {
        Self { has_shutdowns: true, ..self }
    }

    /// For a Raft: the `names` of those [sizes](crate::Subject::sizes) that measure work in progress, such as `"bytes in flight"`. Once
    /// the cluster has recovered and is idle, each must come down to 0 on each member that works (`leftovers`).
    ///
    /// Other members may stay broken, so do not count what waits for them. For a size with a limit, count what is above the limit.
    #[must_use]
    pub const fn empty_when_idle(self, names: &'static [&'static str]) -> Self {
        Self { empty_when_idle: names, ..self }
    }

    /// For a Raft in which a new voter is elected even if it needs the vote of a server that has missed the change of
    /// members, and campaigns more often. In plain Raft that server can stay a term ahead for ever, so without this
    /// option no [recovery phase](crate::plan::RecoveryPhase) depends on such a vote.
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
    /// leader stickiness are then judged by the sum of its ticks, and not by its clock.
    #[must_use]
    pub const fn reports_ticks(self, length: Duration) -> Self {
        let tick_ns = if length.as_nanos() > u64::MAX as u128 { u64::MAX } else { length.as_nanos() as u64 };
        Self { tick_ns: Some(tick_ns), ..self }
    }

    /// For a protocol whose followers may pass a read on to another server, and its answer back to the client. Such a
    /// follower need not have applied what is committed, if it has since heard from a server that has
    /// (`linearizable_reads`).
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
