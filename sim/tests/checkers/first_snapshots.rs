//! A snapshot that a cluster begins with counts as committed.

use sim::{LogEntry, NodeId};

use crate::checkers::entries::log;
use crate::checkers::freedoms::checker;
use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::puppets::Act::{Crashes, Shows, Snapshots, Stores};
use crate::checkers::puppets::{Act, play, shows};
use crate::checkers::whole_runs::{elected, then};

/// `node` has a snapshot of entries of these terms.
fn begins(node: NodeId, terms: &'static [u64]) -> Vec<(NodeId, Act)> {
    let index = terms.len() as u64;
    let shown = shows(1).log(terms).committed(index).applied(index).given(&log(terms)).compacted_in(index, terms[0]);
    vec![(node, Snapshots(index, terms)), (node, Shows(shown))]
}

#[test]
fn the_committed_log_continues_after_the_first_snapshot() {
    let applies = |given: &[LogEntry]| {
        let mut acts = then(begins(N1, &[1, 1]), begins(N2, &[1, 1]));
        acts.extend(elected(N1, 2, N3, &[]).into_iter().take(2));
        acts.extend([(N1, Stores(3, &[1, 1, 2])), (N2, Stores(3, &[1, 1, 2])), (N2, Crashes)]);
        let leads = shows(2).voted_for(N1).leads().log(&[1, 1, 2]).compacted(2);
        play(then(acts, [(N1, Shows(leads.committed(3).applied(3).given(given)))]))
    };
    assert_eq!(applies(&log(&[1, 1, 2])), None);
    assert_eq!(checker(applies(&log(&[1, 1]))), "applied");
}

#[test]
fn servers_may_not_begin_with_different_snapshots() {
    for other in [&[2][..], &[1, 1]] {
        assert_eq!(checker(play(then(begins(N1, &[1]), begins(N2, other)))), "snapshots");
    }
}

#[test]
fn a_leader_must_have_the_first_snapshot() {
    assert_eq!(checker(play(then(begins(N1, &[1]), elected(N2, 2, N3, &[])))), "leader_completeness");
}

#[test]
fn a_snapshot_after_an_election_or_an_entry_is_not_the_first() {
    assert_eq!(checker(play(then(elected(N2, 1, N3, &[]), begins(N1, &[1])))), "snapshots");
    assert_eq!(checker(play(then(vec![(N2, Shows(shows(1).log(&[1])))], begins(N1, &[1])))), "snapshots");
}
