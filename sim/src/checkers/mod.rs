//! The properties that must hold, one in each file.
//!
//! The simulator tells each checker the facts of a run (`Observer` in `facts.rs`). A checker compares them with what it
//! remembers and with the view of the cluster, and returns a [`Violation`] if they break its property. The public
//! functions of each module are the same rules. Each is called when its fact happens. Tests call them with facts that
//! are written by hand.
//!
//! To add a checker, write a file with a type `Checker` that implements `Observer` and a list `ABOUT` of the properties
//! that it holds a run to, and name it in `checkers!` below.

mod about;
pub mod acknowledged;
pub mod applied;
pub mod check_quorum;
pub mod commit_rule;
pub mod decided;
pub mod durability;
pub mod election_quorum;
pub mod election_restriction;
pub mod election_safety;
pub mod election_timeout;
pub mod handovers;
mod invariant;
pub mod leader_append_only;
pub mod leader_completeness;
pub mod leader_hints;
pub mod leases;
mod linearizability;
pub mod linearizable_reads;
pub mod log_matching;
mod marks;
pub mod membership;
pub mod monotonic;
pub mod one_vote;
pub mod pre_vote;
pub mod progress_order;
pub mod promises;
pub mod read_confirmation;
mod restarts;
pub mod same_state;
pub mod silence;
pub mod snapshots;
pub mod state_machine_safety;
pub mod steady_leader;

pub use about::About;

use crate::base::failure::Violation;
use crate::base::node::NodeId;
use crate::plan::error::PlanError;
use crate::subject::adapter::{AnyAdapter, AnyDisk, AnyNode, DiskChange, Invariant};
use crate::subject::{Claim, LogEntry, Observation, TermAndVote};
use crate::trace::history::{History, Stamp};
use crate::trace::marks::MarkCounts;
use crate::world::facts::{
    Answered, Appended, Arrival, Change, Checked, Envelope, LogChange, Observer, Question, SnapshotChange, Start,
};
use crate::world::view::{Cluster, VoteRequest};

/// Tells one checker a fact. If the checker returns a violation and is not switched off, the method around this returns
/// the violation.
macro_rules! tell {
    ($checkers:ident.$checker:ident.$fact:ident($($argument:expr),*)) => {
        if let Err(violation) = Observer::$fact(&mut $checkers.$checker, $($argument),*) {
            $checkers.judge(violation)?;
        }
    };
}

/// Makes the type that has all checkers. Each fact is told to them in the order of this list. If a step breaks several
/// rules at once, the first violation is reported.
macro_rules! checkers {
    ($($checker:ident)*) => {
        /// All checkers of a run.
        #[derive(Clone, Hash, Debug, Default)]
        pub(crate) struct Checkers {
            $($checker: $checker::Checker,)*
            /// The names of checkers whose violations are ignored.
            off: Vec<&'static str>,
        }

        const PARTS: &[&[About]] = &[$($checker::ABOUT,)* about::OF_SIMULATOR];

        impl Observer for Checkers {
            fn started(&mut self, cluster: &Cluster, start: &Start) -> Checked {
                $(tell!(self.$checker.started(cluster, start));)*
                Ok(())
            }

            fn stopped(&mut self, cluster: &Cluster, node: NodeId) {
                $(Observer::stopped(&mut self.$checker, cluster, node);)*
            }

            fn crashed(&mut self, cluster: &Cluster, node: NodeId, subject: Option<&dyn AnyNode>) -> Checked {
                $(tell!(self.$checker.crashed(cluster, node, subject));)*
                Ok(())
            }

            fn ended(&mut self, cluster: &Cluster, node: NodeId, subject: &dyn AnyNode) -> Checked {
                $(tell!(self.$checker.ended(cluster, node, subject));)*
                Ok(())
            }

            // Inlined, since almost no checker uses it and it is called for every message.
            #[inline(always)]
            fn sent(&mut self, cluster: &Cluster, envelope: &Envelope, event: u64) {
                $(Observer::sent(&mut self.$checker, cluster, envelope, event);)*
            }

            #[inline]
            fn delivered(&mut self, cluster: &Cluster, envelope: &Envelope) {
                $(Observer::delivered(&mut self.$checker, cluster, envelope);)*
            }

            #[inline]
            fn followed(&mut self, cluster: &Cluster, leader: NodeId, follower: NodeId, term: u64) {
                $(Observer::followed(&mut self.$checker, cluster, leader, follower, term);)*
            }

            #[inline]
            fn acknowledged(
                &mut self,
                cluster: &Cluster,
                node: NodeId,
                term: u64,
                index: u64,
                subject: &dyn AnyNode,
                disk: &dyn AnyDisk,
            ) -> Checked {
                $(tell!(self.$checker.acknowledged(cluster, node, term, index, subject, disk));)*
                Ok(())
            }

            fn claimed(&mut self, cluster: &Cluster, node: NodeId, claim: Claim, adapter: &dyn AnyAdapter) -> Checked {
                $(tell!(self.$checker.claimed(cluster, node, claim, adapter));)*
                Ok(())
            }

            fn vote_request_handled(&mut self, cluster: &Cluster, request: &VoteRequest) -> Checked {
                $(tell!(self.$checker.vote_request_handled(cluster, request));)*
                Ok(())
            }

            #[inline(always)]
            fn leads(&mut self, cluster: &Cluster, node: NodeId, now: &Observation, subject: &dyn AnyNode) -> Checked {
                $(tell!(self.$checker.leads(cluster, node, now, subject));)*
                Ok(())
            }

            fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
                $(tell!(self.$checker.role_changed(cluster, change));)*
                Ok(())
            }

            fn snapshot_changed(&mut self, cluster: &Cluster, change: &Change, snapshot: &SnapshotChange) -> Checked {
                $(tell!(self.$checker.snapshot_changed(cluster, change, snapshot));)*
                Ok(())
            }

            #[inline]
            fn log_changed(&mut self, cluster: &Cluster, change: &Change, log: &LogChange) -> Checked {
                $(tell!(self.$checker.log_changed(cluster, change, log));)*
                Ok(())
            }

            #[inline]
            fn appended(&mut self, cluster: &Cluster, change: &Change, appended: &Appended) -> Checked {
                $(tell!(self.$checker.appended(cluster, change, appended));)*
                Ok(())
            }

            #[inline(always)]
            fn log_recorded(&mut self, cluster: &Cluster, change: &Change) -> Checked {
                $(tell!(self.$checker.log_recorded(cluster, change));)*
                Ok(())
            }

            #[inline]
            fn commit_moved(&mut self, cluster: &Cluster, change: &Change) -> Checked {
                $(tell!(self.$checker.commit_moved(cluster, change));)*
                Ok(())
            }

            #[inline]
            fn committed(&mut self, cluster: &Cluster, change: &Change, index: u64, entry: LogEntry) -> Checked {
                $(tell!(self.$checker.committed(cluster, change, index, entry));)*
                Ok(())
            }

            #[inline(always)]
            fn stepped(&mut self, cluster: &Cluster, change: &Change) -> Checked {
                $(tell!(self.$checker.stepped(cluster, change));)*
                Ok(())
            }

            #[inline]
            fn applied(&mut self, cluster: &Cluster, node: NodeId, index: u64, subject: &dyn AnyNode) -> Checked {
                $(tell!(self.$checker.applied(cluster, node, index, subject));)*
                Ok(())
            }

            fn decides(&mut self, cluster: &Cluster, node: NodeId, subject: &dyn AnyNode) -> Checked {
                $(tell!(self.$checker.decides(cluster, node, subject));)*
                Ok(())
            }

            fn invariant_due(&mut self, invariant: Invariant<'_>) -> Checked {
                $(tell!(self.$checker.invariant_due(invariant));)*
                Ok(())
            }

            #[inline]
            fn step_ended(&mut self, cluster: &Cluster, node: NodeId, deadline_ns: Option<u64>) -> Checked {
                $(tell!(self.$checker.step_ended(cluster, node, deadline_ns));)*
                Ok(())
            }

            #[inline]
            fn woken(&mut self, cluster: &Cluster, node: NodeId) {
                $(Observer::woken(&mut self.$checker, cluster, node);)*
            }

            #[inline]
            fn deadline_handled(&mut self, cluster: &Cluster, node: NodeId) -> Checked {
                $(tell!(self.$checker.deadline_handled(cluster, node));)*
                Ok(())
            }

            fn vote_written(&mut self, cluster: &Cluster, node: NodeId, durable: TermAndVote) -> Checked {
                $(tell!(self.$checker.vote_written(cluster, node, durable));)*
                Ok(())
            }

            #[inline(always)]
            fn disk_changed(&mut self, cluster: &Cluster, node: NodeId, disk: &DiskChange) -> Checked {
                $(tell!(self.$checker.disk_changed(cluster, node, disk));)*
                Ok(())
            }

            fn disk_lost(&mut self, cluster: &Cluster, node: NodeId, disk: &dyn AnyDisk) -> Checked {
                $(tell!(self.$checker.disk_lost(cluster, node, disk));)*
                Ok(())
            }

            fn asked(&mut self, cluster: &Cluster, question: &Question) {
                $(Observer::asked(&mut self.$checker, cluster, question);)*
            }

            fn arrived(&mut self, cluster: &Cluster, arrival: &Arrival) {
                $(Observer::arrived(&mut self.$checker, cluster, arrival);)*
            }

            fn answered(&mut self, cluster: &Cluster, answered: &Answered<'_>) -> Checked {
                $(tell!(self.$checker.answered(cluster, answered));)*
                Ok(())
            }

            fn judge_run(&mut self, cluster: &Cluster) -> Option<(Box<Violation>, Stamp)> {
                $(if let Some((violation, at)) = Observer::judge_run(&mut self.$checker, cluster)
                    && let Err(violation) = self.judge(violation)
                {
                    return Some((violation, at));
                })*
                None
            }

            fn ignores(&self, checker: &str) -> bool {
                self.off.contains(&checker)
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
    leases
    read_confirmation
    check_quorum
    steady_leader
    election_timeout
    invariant
}

/// All checkers, with the property that each holds a run to.
pub const ALL: &[About] = &about::joined::<{ about::count(PARTS) }>(PARTS);

/// The checker that ends a run which would never end by itself. It cannot be switched off.
const RUNAWAY: &str = "runaway";

/// Looks up the checkers that are to be switched off, and returns their names.
///
/// # Errors
/// Where there is no such checker, or it cannot be switched off.
pub(crate) fn to_switch_off(names: &[&str]) -> Result<Vec<&'static str>, PlanError> {
    let problem = |problem: String| PlanError { field: "without", problem };
    let find = |name: &&str| match ALL.iter().find(|about| about.name == *name) {
        Some(About { name: RUNAWAY, .. }) => {
            Err(problem(format!("the checker {RUNAWAY} cannot be switched off: a run might never end")))
        }
        Some(about) => Ok(about.name),
        None => Err(problem(format!("there is no checker '{name}'; the list is in `sim::checkers::ALL`"))),
    };
    names.iter().map(find).collect()
}

impl Checkers {
    /// All checkers. Violations of those in `off` are ignored.
    pub(crate) fn without(off: &[&'static str]) -> Self {
        Self { off: off.to_vec(), ..Self::default() }
    }

    /// Passes a violation on, unless its checker is switched off.
    #[cold]
    fn judge(&self, violation: Box<Violation>) -> Checked {
        if self.off.contains(&violation.checker) { Ok(()) } else { Err(violation) }
    }

    /// What clients asked for and were told.
    pub(crate) fn history(&self) -> &History {
        &self.linearizability.history
    }

    /// The number of client operations that are judged, on keys or by the subject's model.
    pub(crate) fn operations(&self) -> u64 {
        (self.linearizability.history.ops().len() + self.linearizability.of_model.len()) as u64
    }

    /// The number of keys that were too costly to check for linearizability.
    pub(crate) fn keys_left_open(&self) -> u64 {
        self.linearizability.keys_left_open
    }

    /// How often each [rare state](crate::trace::marks) was reached.
    pub(crate) fn marks(&self) -> &MarkCounts {
        &self.marks.counts
    }
}
