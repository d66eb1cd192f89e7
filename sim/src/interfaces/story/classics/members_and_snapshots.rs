//! Built-in stories about the rule that a snapshot holds the configuration as of its last entry (paper §7).

use super::common::*;
use crate::interfaces::story::Script;

/// The snapshot that a new member needs may be older than its membership. It must still catch up, and know the members
/// after a restart (paper §7).
pub(super) fn new_member_needs_a_snapshot(s: &mut Script<'_>) {
    any_leader_of_all::<3>(s);
    compacts_all(s, &["n1", "n2", "n3"]);
    changes_to(s, &ALL, &[]);
    s.restart("n1 n2 n3 n4");
    assert_members(s, "n4", &ALL, &[]);
}

/// A follower learns of a change only from a snapshot. After a restart, all servers have only their snapshots to tell
/// them (paper §7).
pub(super) fn change_in_a_snapshot(s: &mut Script<'_>) {
    let [leader, one, other, laggard] = any_leader_of_all(s);
    let all = [leader, one, other, laggard, "n5"];
    s.crash(laggard);
    changes_to(s, &all, &[]);
    compacts_all(s, &[leader, one, other, "n5"]);
    s.restart(laggard);
    assert_members(s, laggard, &all, &[]);
    s.restart(&list(&all));
    assert_members(s, leader, &all, &[]);
}

/// A voter gets a snapshot in which it is a learner. It has been demoted, and must install it (etcd#10864).
pub(super) fn demoted_by_a_snapshot(s: &mut Script<'_>) {
    let [leader, other, demoted] = any_leader_of_all(s);
    s.crash(demoted);
    changes_to(s, &[leader, other], &[demoted]);
    compacts_all(s, &[leader, other]);
    s.restart(demoted);
    assert_members(s, demoted, &[leader, other], &[demoted]);
}

/// A learner gets a snapshot in which it is a voter. From then on the others may need its vote (paper §7).
pub(super) fn promoted_by_a_snapshot(s: &mut Script<'_>) {
    any_leader_of_all::<3>(s);
    changes_to(s, &["n1", "n2", "n3"], &["n4"]);
    s.crash("n4");
    changes_to(s, &ALL, &[]);
    let leader = compacts_all(s, &["n1", "n2", "n3"]);
    s.restart("n4");
    assert_members(s, "n4", &ALL, &[]);
    if leader != "n4" {
        s.crash(leader);
    }
    commits_again(s);
}

/// A joint configuration needs a majority of the old voters too. One of them is on its way out, and needs a snapshot
/// that names it only as an old voter (paper §6; raft-rs#416).
pub(super) fn outgoing_voter_needs_a_snapshot(s: &mut Script<'_>) {
    let [leader, other, outgoing] = any_leader_of_all(s);
    s.crash(outgoing);
    compacts_all(s, &[leader, other]);
    let change = s.change_members(leader, &list(&[leader, other, "n4"]));
    if !s.manages(|s| s.commit(change, &list(&[other, "n4"]))) {
        declines_change(s);
    }
    // The new member may make the leader take a new snapshot.
    s.manages(|s| s.catch_up(leader, "n4"));
    s.crash(other);
    s.restart(outgoing);
    s.run(s.timeouts(5));
    // A removed server could disturb the others for ever.
    if !s.voters(leader).contains(outgoing) {
        s.crash(outgoing);
    }
    commits_again(s);
}

const ALL: [&str; 4] = ["n1", "n2", "n3", "n4"];

/// Once the cluster has committed again, `server` has these members.
#[track_caller]
fn assert_members(s: &mut Script<'_>, server: &str, voters: &[&str], learners: &[&str]) {
    commits_again(s);
    assert_eq!((s.voters(server), s.learners(server)), (list(voters), list(learners)), "the members of {server}");
}
