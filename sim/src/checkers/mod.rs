//! The checkers: code that fails a run if it breaks a property.
//!
//! [`ALL`] lists them. Most are active as soon as the subject exposes the state that they need. The other constants of
//! this module name optional checkers, which a subject enables in [`Subject::CHECKERS`](crate::Subject::CHECKERS).

// Each file has one checker. The simulator tells it what happens in a run, through the trait `Observer`. The checker
// compares that with what it remembers and with the view of the cluster, and returns a `Finding` if its property is
// broken. Its rules are the functions `check_*`, and the tests in `tests/` call them directly.
//
// To add a checker, write a file with a type `Checker` that implements `Observer` and a list `ABOUT` of the properties
// that it checks, and name it in `checkers!` below.

mod about;
mod acknowledged;
mod advice;
mod applied;
mod check_quorum;
mod commit_rule;
mod decided;
mod durability;
mod election_quorum;
mod election_restriction;
mod election_safety;
mod election_timeout;
mod handovers;
mod heartbeats;
mod hung_disks;
mod invariant;
mod later_terms;
mod leader_append_only;
mod leader_completeness;
mod leader_duties;
mod leader_hints;
mod leases;
mod linearizability;
mod linearizable_reads;
mod log_matching;
mod lone_commits;
mod marks;
mod membership;
mod monotonic;
mod one_vote;
mod opting_out;
mod pre_vote;
mod progress_order;
mod promises;
mod read_confirmation;
mod relayed_reads;
mod repeated_puts;
mod restarts;
mod same_state;
mod silence;
mod snapshots;
mod state_machine_safety;
mod steady_leader;
mod stranded_requests;
#[cfg(test)]
mod tests;

pub use crate::base::checker_names::About;
pub use crate::world::recovery::{CALM, CHANGES_END, MEMBERS_SERVE, SPLIT_VOTES};
// `world::view` declares these types `pub`, so the lint `unreachable_pub` requires a public path to them.
#[doc(hidden)]
pub use crate::world::view::{Acknowledgements, CommittedLog, Configurations, LeaderContacts, LogLinks};
pub(crate) use about::{all_of, rule_of};
pub use hung_disks::HUNG_DISKS;
pub use later_terms::LATER_TERMS;
pub use leader_duties::LEADER_DUTIES;
pub(crate) use opting_out::to_switch_off;
pub use stranded_requests::STRANDED_REQUESTS;

use self::advice::Adviser;
use crate::base::{Fingerprint, NodeId};
use crate::findings::Finding;
use crate::subject::{
    AnyAdapter, AnyDisk, AnyNode, Candidacy, Claim, DiskChange, Invariant, LogEntry, Observation, RequestId,
    SubjectInfo, TermAndVote,
};
use crate::trace::advice::Advice;
use crate::trace::{History, MarkCounts, Stamp};
use crate::world::facts::Change;
use crate::world::facts::with_facts;
use crate::world::view::LoneCommit;
use crate::world::{
    Answered, Appended, Arrival, Checked, Cluster, Envelope, LogChange, Observer, Parts, Question, SearchedObserver,
    SnapshotChange, Start, VoteRequest,
};

/// Implements each fact by telling it to the `$checkers`.
macro_rules! tell_all {
    ($checkers:tt $($(#[$attribute:meta])* $fact:ident($($name:ident: $type:ty),*) $(-> $result:ty)?;)*) => {
        $($(#[$attribute])*
        fn $fact(&mut self, $($name: $type),*) $(-> $result)? {
            tell!(self, $checkers, $fact, ($($name),*) $(-> $result)?)
        })*
    };
}

/// Tells one fact to each checker. Returns the first violation of a checker that is not switched off.
macro_rules! tell {
    ($all:ident, [$($checker:ident)*], $fact:ident, $arguments:tt) => {{
        $(tell!(@one $all.$checker, $fact, $arguments);)*
    }};
    ($all:ident, [$($checker:ident)*], $fact:ident, $arguments:tt -> $result:ty) => {{
        $(if let Err(violation) = tell!(@one $all.$checker, $fact, $arguments) {
            $all.judge(violation)?;
        })*
        Ok(())
    }};
    (@one $checker:expr, $fact:ident, ($($argument:ident),*)) => {
        Observer::$fact(&mut $checker, $($argument),*)
    };
}

/// Makes the type that has all checkers. Each fact is told to them in the order of this list. If a step breaks several
/// rules at once, the first violation is reported.
macro_rules! checkers {
    ($($checker:ident)*) => {
        /// All checkers of a run.
        #[derive(Clone, Debug, Default)]
        pub(crate) struct Checkers {
            $($checker: $checker::Checker,)*
            /// The names of checkers whose violations are ignored.
            off: Vec<&'static str>,
            adviser: Adviser,
        }

        const PARTS: &[&[About]] = &[$($checker::ABOUT,)* about::OF_SIMULATOR];

        impl Observer for Checkers {
            with_facts!(tell_all [$($checker)*]);

            fn judge_run(&mut self, cluster: &Cluster, history: &History) -> Option<(Box<Finding>, Stamp)> {
                $(if let Some((violation, at)) = Observer::judge_run(&mut self.$checker, cluster, history)
                    && let Err(violation) = self.judge(violation)
                {
                    return Some((violation, at));
                })*
                None
            }

            fn tolerates(&mut self, finding: &Finding) -> bool {
                self.ignores(finding.checker()) || self.adviser.keep(finding)
            }

            fn ignores(&self, checker: &str) -> bool {
                // A failing node has the name of a fault class, and opting out of that must not hide it.
                self.off.contains(&checker) && checker != crate::schedule::FaultClass::Crash.name()
                    || self.has_missed_entries() && NEED_ALL_ENTRIES.contains(&checker)
            }
        }

        /// The number of each checker as a part of [`Checkers`].
        #[expect(non_camel_case_types)]
        enum Part {
            $($checker,)*
        }

        impl SearchedObserver for Checkers {
            fn differences(&self, other: &Self) -> Parts {
                Parts::NONE$(.with_if(Part::$checker as u8, self.$checker != other.$checker))*
            }

            fn copy_parts(&mut self, parts: Parts, from: &Self) {
                $(if parts.contains(Part::$checker as u8) {
                    self.$checker.clone_from(&from.$checker);
                })*
            }

            fn fingerprint_parts(&self, parts: Parts, into: &mut [u64; Parts::MOST]) {
                $(if parts.contains(Part::$checker as u8) {
                    into[Part::$checker as usize] = Fingerprint::of((Part::$checker as u8, &self.$checker));
                })*
            }
        }
    };
}

checkers! {
    marks
    silence
    promises
    monotonic
    one_vote
    pre_vote
    election_safety
    election_quorum
    election_restriction
    snapshots
    leader_append_only
    log_matching
    state_machine_safety
    membership
    commit_rule
    leader_completeness
    durability
    lone_commits
    restarts
    applied
    same_state
    decided
    progress_order
    handovers
    leader_hints
    linearizable_reads
    acknowledged
    linearizability
    repeated_puts
    leases
    read_confirmation
    check_quorum
    steady_leader
    election_timeout
    heartbeats
    leader_duties
    stranded_requests
    later_terms
    hung_disks
    invariant
}

/// These checkers would blame a node for entries that the view has missed, so they are ignored from then on.
pub(crate) const NEED_ALL_ENTRIES: &[&str] = &[
    "acknowledged",
    "applied",
    CHANGES_END.name,
    "commit_rule",
    "durability",
    "leader_completeness",
    LEADER_DUTIES.name,
    "membership",
    "promises",
    "snapshots",
];

/// All checkers, with the property that each holds a run to.
pub const ALL: &[About] = &about::joined::<{ about::count(PARTS) }>(PARTS);

impl Checkers {
    /// All checkers. Violations of those in `off` are ignored.
    pub(crate) fn of(subject: &SubjectInfo, off: &[&'static str]) -> Self {
        Self { off: off.to_vec(), adviser: Adviser::of(subject), ..Self::default() }
    }

    /// Passes a violation on, unless its checker is switched off or it is advice.
    #[cold]
    fn judge(&mut self, violation: Box<Finding>) -> Checked {
        if self.tolerates(&violation) { Ok(()) } else { Err(violation) }
    }

    pub(crate) fn advice(&self, seed: u64) -> Vec<Advice> {
        self.adviser.found(seed).collect()
    }

    /// True once the checkers that [`NEED_ALL_ENTRIES`] are ignored.
    pub(crate) fn has_missed_entries(&self) -> bool {
        self.log_matching.has_missed_entries
    }

    /// The number of keys that were too costly to check for linearizability.
    pub(crate) fn keys_left_open(&self) -> u64 {
        self.linearizability.keys_left_open
    }

    /// The number of puts that were committed again, and that a state machine was seen to skip.
    pub(crate) fn skipped_puts(&self) -> u64 {
        self.repeated_puts.skipped
    }

    /// How often each [rare state](crate::trace::marks) was reached.
    pub(crate) fn marks(&self) -> &MarkCounts {
        &self.marks.counts
    }
}
