//! What a snapshot replaces.

use super::elections::{any_leader_of_all, leader_of_all};
use crate::story::Script;

/// A deposed leader has a long log that conflicts with the snapshot that it gets. All of that log must go, also the
/// entries after the snapshot's last index (paper, Figure 13).
pub(super) fn snapshot_over_a_conflicting_log(s: &mut Script<'_>) {
    leader_of_all(s);
    s.propose_many("n1", 200);
    s.restart("n1");
    s.elect("n2", "n3");
    let entry = s.propose("n2");
    s.compact(entry, "n3");
    s.catch_up("n2", "n1");
    assert_eq!(s.log("n1"), s.log("n2"));
}

/// A copy of a snapshot arrives when the follower has gone on. It must not take the follower back (paper §7).
pub(super) fn late_snapshot(s: &mut Script<'_>) {
    let (leader, laggard) = snapshot_is_under_way(s);
    s.messages(leader, laggard).of("snapshot").duplicate().hold();
    s.catch_up(leader, laggard);
    let entry = s.propose(leader);
    s.commit(entry, laggard);
    s.catch_up(leader, laggard);
    s.held(leader, laggard).deliver();
    assert!(s.holds(laggard, entry), "{laggard} has lost a committed entry");
}

/// A snapshot can be lost like any message. A leader that waits for its acknowledgement for ever leaves the follower
/// behind (dissertation §5.1).
pub(super) fn lost_snapshot(s: &mut Script<'_>) {
    let (leader, laggard) = snapshot_is_under_way(s);
    s.messages(leader, laggard).of("snapshot").drop();
    s.settle();
}

/// Returns its sender and its receiver.
fn snapshot_is_under_way(s: &mut Script<'_>) -> (&'static str, &'static str) {
    let [leader, other, laggard] = any_leader_of_all(s);
    s.crash(laggard);
    let entry = s.propose(leader);
    s.compact(entry, other);
    s.restart(laggard);
    s.run_until(&format!("{leader} sends {laggard} a snapshot"), |s| {
        s.messages(leader, laggard).of("snapshot").count() > 0
    });
    (leader, laggard)
}
