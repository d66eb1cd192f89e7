//! What a snapshot replaces.

use super::elections::leader_of_all;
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
    snapshot_is_under_way_to_n3(s);
    s.messages("n1", "n3").of("snapshot").duplicate().hold();
    s.catch_up("n1", "n3");
    let entry = s.propose("n1");
    s.commit(entry, "n3");
    s.catch_up("n1", "n3");
    s.held("n1", "n3").deliver();
    assert!(s.holds("n3", entry), "n3 has lost a committed entry");
}

/// A snapshot can be lost like any message. A leader that waits for its acknowledgement for ever leaves the follower
/// behind (dissertation §5.1).
pub(super) fn lost_snapshot(s: &mut Script<'_>) {
    snapshot_is_under_way_to_n3(s);
    s.messages("n1", "n3").of("snapshot").drop();
    s.settle();
}

fn snapshot_is_under_way_to_n3(s: &mut Script<'_>) {
    leader_of_all(s);
    s.crash("n3");
    let entry = s.propose("n1");
    s.compact(entry, "n2");
    s.restart("n3");
    s.run_until("n1 sends n3 a snapshot", |s| s.messages("n1", "n3").of("snapshot").count() > 0);
}
