//! All that the simulator and its reports know of a checker, apart from its code.

use crate::base::About;

/// One property that a checker checks, and what it needs for that. The file of each checker lists its `DEFINITIONS`.
#[derive(Clone, Copy, Debug)]
pub struct Definition {
    pub about: About,
    /// The publication and the section that state the property. Empty if none does.
    ///
    /// "Paper" is "In Search of an Understandable Consensus Algorithm (Extended Version)", and "dissertation" is
    /// "Consensus: Bridging Theory and Practice".
    pub source: &'static str,
    /// The checker is idle without one of these. A report names the first that is missing.
    pub needs: &'static [Part],
    /// The checker checks only some of its rules without one of these.
    pub uses: &'static [Part],
    /// True if the checker would raise false alarms once the view of the cluster has missed a log entry. Its findings
    /// are ignored from then on.
    pub needs_all_entries: bool,
    /// True if the checker compares a request with the state of the server that has got it. Client hosts hide which
    /// server that is.
    pub needs_requests_at_servers: bool,
}

impl Definition {
    /// A checker that is always active.
    pub(super) const fn new(name: &'static str, property: &'static str) -> Self {
        Self::of(About { name, property })
    }

    pub(super) const fn of(about: About) -> Self {
        Self { about, source: "", needs: &[], uses: &[], needs_all_entries: false, needs_requests_at_servers: false }
    }

    pub(super) const fn source(self, source: &'static str) -> Self {
        Self { source, ..self }
    }

    pub(super) const fn needs(self, needs: &'static [Part]) -> Self {
        Self { needs, ..self }
    }

    pub(super) const fn uses(self, uses: &'static [Part]) -> Self {
        Self { uses, ..self }
    }

    pub(super) const fn needs_all_entries(self) -> Self {
        Self { needs_all_entries: true, ..self }
    }

    pub(super) const fn needs_requests_at_servers(self) -> Self {
        Self { needs_requests_at_servers: true, ..self }
    }

    /// The definitions of all checkers of `sim`, in the order of [`ALL`](super::ALL).
    pub fn all() -> impl Iterator<Item = &'static Self> {
        super::DEFINITIONS.iter().copied().flatten()
    }

    /// The definition of the checker `name`. For a checker of a subject or a workload, it is one that needs nothing.
    pub fn named(name: &str) -> &'static Self {
        const OTHER: &Definition = &Definition::new("", "");
        Self::all().find(|definition| definition.about.name == name).unwrap_or(OTHER)
    }
}

/// Something that a subject or its scenario can expose to checkers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Part {
    /// Its role, term and log.
    State,
    /// The term and the vote on its disk.
    Disks,
    /// The index that it has applied.
    AppliedIndex,
    /// The entries that it has applied.
    Applied,
    /// What it has decided.
    Decided,
    /// The index of its snapshot.
    Snapshots,
    /// The configurations in its log.
    Membership,
    /// The nodes show their members, but no operator asks for others.
    Changes,
    /// A hash of its state machine.
    Digest,
    /// A leader's match and next indexes.
    Progress,
    /// The nodes on which a leader's lease rests.
    Leases,
    /// An invariant of its own.
    Invariant,
    /// What each message promises, such as a vote.
    Claims,
    /// What each message says of the leader.
    Leadership,
    /// How long a follower ignores candidates.
    Stickiness,
    /// That it uses PreVote.
    PreVote,
    /// The timeout of CheckQuorum.
    CheckQuorum,
    /// The leader that a node follows.
    Following,
    /// Whether a message is too large.
    Limits,
    /// Its election timeout.
    Timeout,
    /// Which key a command reads or writes.
    Access,
    /// The same, together with the state of the server that answers.
    ReadsByState,
    /// That a repeated command takes effect once.
    Once,
    /// Which reads a quorum must confirm.
    ConfirmedReads,
    /// Its runs have a recovery phase.
    Heal,
    /// The commands are of several kinds, or of known ones.
    Kinds,
    /// Its heartbeat interval.
    Heartbeats,
    /// The terms that a node hears of.
    HeardTerms,
    /// The subject enables the optional checker of this name.
    Asked(&'static str),
    /// The sizes that must be 0 in an idle cluster.
    Leftovers,
    /// The seeds include a long run.
    LongRuns,
    /// The scenario has long runs, but these seeds have none.
    MoreSeeds,
    /// The sizes of its memory or disk.
    Sizes,
}
