//! The rules of the checkers under their released names, with a `Violation` in place of a finding.

#![allow(missing_docs)]

use super::log_matching::LogMatching;
use super::state_machine_safety::StateMachineSafety;
use crate::base::{Membership, NodeId, NodeSet, RequestId, Violation};
use crate::subject::{AppliedDigest, Candidacy, Disk, LogEntry, Promise, Role, TermAndVote};

pub(super) mod acknowledged {
    use super::*;
    use crate::checkers::acknowledged::*;

    impl Acknowledged {
        #[doc(hidden)]
        pub fn done_somewhere(&mut self, id: RequestId, committed: &[LogEntry]) -> Result<Option<u64>, Box<Violation>> {
            Self::check_done_somewhere(self, id, committed).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn refused(&mut self, id: RequestId, committed: &[LogEntry]) -> Result<Option<u64>, Box<Violation>> {
            Self::check_refused(self, id, committed).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn buried(
            id: RequestId,
            digest: u64,
            node: NodeId,
            log: &[LogEntry],
            committed: &[LogEntry],
        ) -> Result<(), Box<Violation>> {
            Self::check_buried(id, digest, node, log, committed).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn committed(&self, entry: LogEntry) -> Result<(), Box<Violation>> {
            Self::check_committed(self, entry).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn done(&mut self, id: RequestId, index: u64, committed: &[LogEntry]) -> Result<(), Box<Violation>> {
            Self::check_done(self, id, index, committed).map_err(Violation::of)
        }
    }
}

pub(super) mod applied {
    use super::*;
    use crate::checkers::applied::*;

    #[doc(hidden)]
    pub fn durable(node: NodeId, index: u64, last_durable: u64) -> Result<(), Box<Violation>> {
        check_durable(node, index, last_durable).map_err(Violation::of)
    }

    impl Applied {
        #[doc(hidden)]
        pub fn given(&self, node: NodeId, index: u64, digest: AppliedDigest) -> Result<(), Box<Violation>> {
            Self::check_given(self, node, index, digest).map_err(Violation::of)
        }
    }
}

pub(super) mod check_quorum {
    use super::*;
    use crate::checkers::check_quorum::*;

    impl Contacts {
        #[doc(hidden)]
        pub fn goes_on(
            &mut self,
            node: NodeId,
            term: u64,
            configuration: (u64, Membership),
            silent_since_ns: u64,
            now_ns: u64,
        ) -> Result<(), Box<Violation>> {
            Self::check_goes_on(self, node, term, configuration, silent_since_ns, now_ns).map_err(Violation::of)
        }
    }
}

pub(super) mod commit_rule {
    use super::*;
    use crate::checkers::commit_rule::*;

    #[doc(hidden)]
    pub fn leader_committed(node: NodeId, term: u64, index: u64, entry_term: u64) -> Result<(), Box<Violation>> {
        check_leader_committed(node, term, index, entry_term).map_err(Violation::of)
    }
}

pub(super) mod decided {
    use super::*;
    use crate::checkers::decided::*;

    impl Decided {
        #[doc(hidden)]
        pub fn shows(
            &mut self,
            node: NodeId,
            from: u64,
            digests: impl Iterator<Item = u64>,
        ) -> Result<&[(u64, NodeId)], Box<Violation>> {
            Self::check_shows(self, node, from, digests).map_err(Violation::of)
        }
    }
}

pub(super) mod durability {
    use super::*;
    use crate::checkers::durability::*;

    impl Durability {
        #[doc(hidden)]
        pub fn disk_changed(
            &mut self,
            node: NodeId,
            first: u64,
            disk: &impl Disk,
            committed: &StateMachineSafety,
        ) -> Result<(), Box<Violation>> {
            Self::check_disk_changed(self, node, first, disk, committed).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn disk_gone(
            &mut self,
            node: NodeId,
            disk: &impl Disk,
            in_force: &[Membership],
            committed: &StateMachineSafety,
        ) -> Result<(), Box<Violation>> {
            Self::check_disk_gone(self, node, disk, in_force, committed).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn committed(
            &mut self,
            index: u64,
            under: &[Membership],
            disks: &[impl Disk],
            committed: &StateMachineSafety,
        ) -> Result<(), Box<Violation>> {
            Self::check_committed(self, index, under, disks, committed).map_err(Violation::of)
        }
    }
}

pub(super) mod election_quorum {
    use super::*;
    use crate::checkers::election_quorum::*;

    #[doc(hidden)]
    pub fn elected(node: NodeId, term: u64, membership: Membership, voters: NodeSet) -> Result<(), Box<Violation>> {
        check_elected(node, term, membership, voters).map_err(Violation::of)
    }
}

pub(super) mod election_restriction {
    use super::*;
    use crate::checkers::election_restriction::*;

    #[doc(hidden)]
    pub fn votes(
        voter: NodeId,
        candidate: NodeId,
        candidacy: Candidacy,
        own_last: (u64, u64),
    ) -> Result<(), Box<Violation>> {
        check_votes(voter, candidate, candidacy, own_last).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn would_vote(
        voter: NodeId,
        candidate: NodeId,
        candidacy: Candidacy,
        own_last: (u64, u64),
    ) -> Result<(), Box<Violation>> {
        check_would_vote(voter, candidate, candidacy, own_last).map_err(Violation::of)
    }
}

pub(super) mod election_safety {
    use super::*;
    use crate::checkers::election_safety::*;

    impl ElectionSafety {
        #[doc(hidden)]
        pub fn sole_leader(&mut self, node: NodeId, term: u64) -> Result<(), Box<Violation>> {
            Self::check_sole_leader(self, node, term).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn lone_leader(&mut self, node: NodeId, term: u64) -> Result<(), Box<Violation>> {
            Self::check_lone_leader(self, node, term).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn entry_received(&self, node: NodeId, term: u64) -> Result<(), Box<Violation>> {
            Self::check_entry_received(self, node, term).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn entry_committed(&self, term: u64) -> Result<(), Box<Violation>> {
            Self::check_entry_committed(self, term).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn leader(&mut self, node: NodeId, term: u64, membership: Membership) -> Result<(), Box<Violation>> {
            Self::check_leader(self, node, term, membership).map_err(Violation::of)
        }
    }
}

pub(super) mod election_timeout {
    use super::*;
    use crate::checkers::election_timeout::*;

    impl ElectionTimeouts {
        #[doc(hidden)]
        pub fn turns(
            &mut self,
            node: NodeId,
            role: (Role, u64),
            is_asked_to: bool,
            now_ns: u64,
        ) -> Result<(), Box<Violation>> {
            Self::check_turns(self, node, role, is_asked_to, now_ns).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn sleeps(&self, node: NodeId, deadline_ns: Option<u64>, now_ns: u64) -> Result<(), Box<Violation>> {
            Self::check_sleeps(self, node, deadline_ns, now_ns).map_err(Violation::of)
        }
    }
}

pub(super) mod handovers {
    use super::*;
    use crate::checkers::handovers::*;

    #[doc(hidden)]
    pub fn to_voter(leader: NodeId, to: NodeId, membership: Membership) -> Result<(), Box<Violation>> {
        check_to_voter(leader, to, membership).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn asked(leader: NodeId, to: NodeId, last_index: u64, acknowledged: u64) -> Result<(), Box<Violation>> {
        check_asked(leader, to, last_index, acknowledged).map_err(Violation::of)
    }
}

pub(super) mod leader_append_only {
    use super::*;
    use crate::checkers::leader_append_only::*;

    #[doc(hidden)]
    pub fn log_changed(node: NodeId, term: u64, last_before: u64, changed_from: u64) -> Result<(), Box<Violation>> {
        check_log_changed(node, term, last_before, changed_from).map_err(Violation::of)
    }
}

pub(super) mod leader_completeness {
    use super::*;
    use crate::checkers::leader_completeness::*;

    impl LeaderCompleteness {
        #[doc(hidden)]
        pub fn elected(
            &mut self,
            node: NodeId,
            term: u64,
            log: &[LogEntry],
            committed: &[LogEntry],
        ) -> Result<(), Box<Violation>> {
            Self::check_elected(self, node, term, log, committed).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn committed(
            &mut self,
            term: u64,
            index: u64,
            entry: LogEntry,
            logs: &LogMatching,
        ) -> Result<(), Box<Violation>> {
            Self::check_committed(self, term, index, entry, logs).map_err(Violation::of)
        }
    }
}

pub(super) mod leader_hints {
    use super::*;
    use crate::checkers::leader_hints::*;

    #[doc(hidden)]
    pub fn named(node: NodeId, role: Role, leader: NodeId) -> Result<(), Box<Violation>> {
        check_named(node, role, leader).map_err(Violation::of)
    }
}

pub(super) mod leases {
    use super::*;
    use crate::checkers::leases::*;

    #[doc(hidden)]
    pub fn voted(
        voter: NodeId,
        candidate: NodeId,
        term: u64,
        leader: NodeId,
        vouchers: NodeSet,
    ) -> Result<(), Box<Violation>> {
        check_voted(voter, candidate, term, leader, vouchers).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn outlasts(leader: NodeId, voter: NodeId, vouchers: NodeSet) -> Result<(), Box<Violation>> {
        check_outlasts(leader, voter, vouchers).map_err(Violation::of)
    }
}

pub(super) mod linearizable_reads {
    use super::*;
    use crate::checkers::linearizable_reads::*;

    impl LinearizableReads {
        #[doc(hidden)]
        pub fn served(
            &self,
            node: NodeId,
            id: RequestId,
            applied: u64,
            leads: Option<u64>,
        ) -> Result<(), Box<Violation>> {
            Self::check_served(self, node, id, applied, leads).map_err(Violation::of)
        }
    }
}

pub(super) mod log_matching {
    use super::*;
    use crate::checkers::log_matching::*;

    #[doc(hidden)]
    pub fn unchanged(node: NodeId, index: u64, entry: LogEntry, shown: Option<LogEntry>) -> Result<(), Box<Violation>> {
        check_unchanged(node, index, entry, shown).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn present(node: NodeId, index: u64, last: u64, shown: Option<LogEntry>) -> Result<LogEntry, Box<Violation>> {
        check_present(node, index, last, shown).map_err(Violation::of)
    }

    impl LogMatching {
        #[doc(hidden)]
        pub fn appended(
            &mut self,
            node: NodeId,
            index: u64,
            entry: LogEntry,
            previous_term: u64,
        ) -> Result<bool, Box<Violation>> {
            Self::check_appended(self, node, index, entry, previous_term).map_err(Violation::of)
        }
    }
}

pub(super) mod membership {
    use super::*;
    use crate::checkers::membership::*;

    #[doc(hidden)]
    pub fn stands(node: NodeId, membership: Membership, only_members: bool) -> Result<(), Box<Violation>> {
        check_stands(node, membership, only_members).map_err(Violation::of)
    }

    impl Memberships {
        #[doc(hidden)]
        pub fn created(
            &mut self,
            node: NodeId,
            index: (u64, u64),
            membership: Membership,
        ) -> Result<(), Box<Violation>> {
            Self::check_created(self, node, index, membership).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn proposed(
            &self,
            node: NodeId,
            index: (u64, u64),
            membership: Membership,
            committed: (u64, u64),
        ) -> Result<(), Box<Violation>> {
            Self::check_proposed(self, node, index, membership, committed).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn leads(&self, node: NodeId, committed: u64) -> Result<(), Box<Violation>> {
            Self::check_leads(self, node, committed).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn copied(
            &mut self,
            node: NodeId,
            index: (u64, u64),
            told: impl FnOnce() -> Option<Membership>,
        ) -> Result<(), Box<Violation>> {
            Self::check_copied(self, node, index, told).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn audit(
            &self,
            node: NodeId,
            snapshot_index: u64,
            told: impl Fn(u64) -> Option<Membership>,
        ) -> Result<(), Box<Violation>> {
            Self::check_audit(self, node, snapshot_index, told).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn committed(&mut self, index: u64, term: u64) -> Result<(), Box<Violation>> {
            Self::check_committed(self, index, term).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn shown(&mut self, node: NodeId, shown: Membership) -> Result<(), Box<Violation>> {
            Self::check_shown(self, node, shown).map_err(Violation::of)
        }
    }
}

pub(super) mod monotonic {
    use super::*;
    use crate::checkers::monotonic::*;

    #[doc(hidden)]
    pub fn term(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
        check_term(node, before, now).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn term_on_disk(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
        check_term_on_disk(node, before, now).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn term_after_restart(node: NodeId, durable: u64, found: u64) -> Result<(), Box<Violation>> {
        check_term_after_restart(node, durable, found).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn commit(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
        check_commit(node, before, now).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn applied(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
        check_applied(node, before, now).map_err(Violation::of)
    }
}

pub(super) mod one_vote {
    use super::*;
    use crate::checkers::one_vote::*;

    impl OneVote {
        #[doc(hidden)]
        pub fn given(&mut self, voter: NodeId, term: u64, candidate: NodeId) -> Result<(), Box<Violation>> {
            Self::check_given(self, voter, term, candidate).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn remembered(&self, node: NodeId, before: TermAndVote, now: TermAndVote) -> Result<(), Box<Violation>> {
            Self::check_remembered(self, node, before, now).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn restarted(&self, node: NodeId, durable: TermAndVote, found: TermAndVote) -> Result<(), Box<Violation>> {
            Self::check_restarted(self, node, durable, found).map_err(Violation::of)
        }
    }
}

pub(super) mod pre_vote {
    use super::*;
    use crate::checkers::pre_vote::*;

    impl PreVotes {
        #[doc(hidden)]
        pub fn campaigns(&self, node: NodeId, term: u64, membership: Membership) -> Result<(), Box<Violation>> {
            Self::check_campaigns(self, node, term, membership).map_err(Violation::of)
        }
    }
}

pub(super) mod progress_order {
    use super::*;
    use crate::checkers::progress_order::*;

    impl Acknowledgements {
        #[doc(hidden)]
        pub fn back(
            &self,
            leader: NodeId,
            term: u64,
            follower: NodeId,
            match_index: u64,
        ) -> Result<(), Box<Violation>> {
            Self::check_back(self, leader, term, follower, match_index).map_err(Violation::of)
        }
    }

    impl ProgressOrder {
        #[doc(hidden)]
        pub fn observed(
            &mut self,
            leader: NodeId,
            term: u64,
            follower: NodeId,
            match_index: u64,
            next_index: u64,
        ) -> Result<(), Box<Violation>> {
            Self::check_observed(self, leader, term, follower, match_index, next_index).map_err(Violation::of)
        }
    }
}

pub(super) mod promises {
    use super::*;
    use crate::checkers::promises::*;

    #[doc(hidden)]
    pub fn made(
        node: NodeId,
        promise: Promise,
        entry: Option<LogEntry>,
        term_now: u64,
        disk: &impl Disk,
    ) -> Result<(), Box<Violation>> {
        check_made(node, promise, entry, term_now, disk).map_err(Violation::of)
    }
}

pub(super) mod read_confirmation {
    use super::*;
    use crate::checkers::read_confirmation::*;

    impl Confirmations {
        #[doc(hidden)]
        pub fn answered(
            &self,
            id: RequestId,
            leader: NodeId,
            term: u64,
            membership: Membership,
        ) -> Result<(), Box<Violation>> {
            Self::check_answered(self, id, leader, term, membership).map_err(Violation::of)
        }
    }
}

pub(super) mod same_state {
    use super::*;
    use crate::checkers::same_state::*;

    impl SameState {
        #[doc(hidden)]
        pub fn shown(&mut self, node: NodeId, index: u64, digest: u64) -> Result<(), Box<Violation>> {
            Self::check_shown(self, node, index, digest).map_err(Violation::of)
        }
    }
}

pub(super) mod silence {
    use super::*;
    use crate::checkers::silence::*;

    #[doc(hidden)]
    pub fn breach(voter: NodeId, candidate: NodeId, term: u64, how: Listens, led: u64) -> Box<Violation> {
        Violation::of(check_breach(voter, candidate, term, how, led))
    }

    impl Silences {
        #[doc(hidden)]
        pub fn listens(
            &self,
            voter: NodeId,
            candidate: NodeId,
            term: u64,
            how: Listens,
            local_ns: u64,
            stickiness_ns: u64,
        ) -> Result<(), Box<Violation>> {
            Self::check_listens(self, voter, candidate, term, how, local_ns, stickiness_ns).map_err(Violation::of)
        }
    }
}

pub(super) mod snapshots {
    use super::*;
    use crate::checkers::snapshots::*;

    #[doc(hidden)]
    pub fn replaced(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
        check_replaced(node, before, now).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn installed(
        node: NodeId,
        index: u64,
        last_term: Option<u64>,
        committed: &[LogEntry],
    ) -> Result<(), Box<Violation>> {
        check_installed(node, index, last_term, committed).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn followed(node: NodeId, index: u64, last_before: u64, last: u64) -> Result<(), Box<Violation>> {
        check_followed(node, index, last_before, last).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn applied(node: NodeId, index: u64, applied: u64) -> Result<(), Box<Violation>> {
        check_applied(node, index, applied).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn on_disk(node: NodeId, before: u64, now: u64, last: u64, acknowledged: u64) -> Result<(), Box<Violation>> {
        check_on_disk(node, before, now, last, acknowledged).map_err(Violation::of)
    }

    #[doc(hidden)]
    pub fn restarted(node: NodeId, durable: u64, found: u64) -> Result<(), Box<Violation>> {
        check_restarted(node, durable, found).map_err(Violation::of)
    }
}

pub(super) mod state_machine_safety {
    use super::*;
    use crate::checkers::state_machine_safety::*;

    impl StateMachineSafety {
        #[doc(hidden)]
        pub fn committed(&mut self, node: NodeId, index: u64, entry: LogEntry) -> Result<bool, Box<Violation>> {
            Self::check_committed(self, node, index, entry).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn kept(node: NodeId, committed: u64, last: u64) -> Result<(), Box<Violation>> {
            Self::check_kept(node, committed, last).map_err(Violation::of)
        }

        #[doc(hidden)]
        pub fn indexes(node: NodeId, applied: u64, committed: u64, last: u64) -> Result<(), Box<Violation>> {
            Self::check_indexes(node, applied, committed, last).map_err(Violation::of)
        }
    }
}

pub(super) mod steady_leader {
    use super::*;
    use crate::checkers::steady_leader::*;

    impl Answers {
        #[doc(hidden)]
        pub fn steps_down(
            &self,
            leader: NodeId,
            term: u64,
            membership: Membership,
            since_ns: u64,
        ) -> Result<(), Box<Violation>> {
            Self::check_steps_down(self, leader, term, membership, since_ns).map_err(Violation::of)
        }
    }
}
