//! Where the rules of the checkers can be read.

/// The publication and the section of the rule that `checker` enforces. Empty for rules that no publication states.
///
/// "Paper" is "In Search of an Understandable Consensus Algorithm (Extended Version)", and "dissertation" is "Consensus:
/// Bridging Theory and Practice".
pub(super) fn of(checker: &str) -> &'static str {
    match checker {
        "election_safety" | "one_vote" | "election_quorum" => "Raft paper, section 5.2 and figure 3",
        "leader_append_only" | "log_matching" => "Raft paper, section 5.3 and figure 3",
        "commit_rule" => "Raft paper, section 5.4.2 and figure 8",
        "election_restriction" => "Raft paper, section 5.4.1",
        "leader_completeness" | "state_machine_safety" => "Raft paper, section 5.4.3 and figure 3",
        "monotonic_term" | "later_terms" => "Raft paper, section 5.1",
        "monotonic_commit" | "monotonic_applied" | "applied" | "progress_order" => "Raft paper, figure 2",
        "durability" | "promises" => "Raft paper, figure 2: persistent state",
        "same_state" => "Raft paper, section 2: replicated state machines",
        "snapshots" => "Raft paper, section 7",
        "membership" => "Raft paper, section 6; dissertation, section 4.3",
        "exactly_once" | "linearizability" | "acknowledged" => "Raft paper, section 8; dissertation, section 6.3",
        "linearizable_reads" | "read_confirmation" => "Raft paper, section 8; dissertation, section 6.4",
        "leases" => "Raft dissertation, section 6.4.1",
        "check_quorum" => "Raft dissertation, section 6.2",
        "silence" => "Raft paper, section 6; dissertation, section 4.2.3",
        "pre_vote" | "steady_leader" => "Raft dissertation, section 9.6",
        "handovers" => "Raft dissertation, section 3.10",
        "leader_duties" => "Raft dissertation, sections 4.2.1, 4.3 and 6.4.1",
        "election_timeout" | "heartbeats" | "split_votes" => "Raft paper, section 5.2",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulator::checkers::ALL;

    /// These are rules of the harness, or of the protocol under test.
    const OWN: &[&str] = &[
        "runaway",
        "liveness",
        "limits",
        "honest_peers",
        "invariant",
        "decided",
        "leader_hints",
        "restarts",
        "growth",
        "stranded_requests",
        "members_serve",
        "changes_end",
        "leftovers",
        "calm",
        "hung_disks",
    ];

    #[test]
    fn every_rule_has_a_reference_or_is_our_own() {
        for checker in ALL {
            assert_eq!(of(checker.name).is_empty(), OWN.contains(&checker.name), "{}", checker.name);
        }
    }
}
