//! Changes of members.

use super::elections::leader_of_all;
use crate::story::Script;

/// Two leaders each change one server, and the majorities of their configurations do not overlap. So a leader may
/// change members only when it has committed an entry in its own term (Ongaro, "bug in single-server membership
/// changes", raft-dev, July 2015).
pub(super) fn single_server_changes(s: &mut Script<'_>) {
    s.elect("n1", "n2 n3 n4");
    let entry = s.propose("n1");
    s.commit(entry, "n2 n3 n4");
    s.catch_up("n1", "n2 n3 n4");
    // Only n1 has this change. Under it, n1, n4 and n5 are a majority.
    s.change_members("n1", "n1 n2 n3 n4 n5");
    s.restart("n1");
    s.elect("n2", "n3 n4");
    // Under this one, n2 and n3 are a majority.
    let removal = s.change_members("n2", "n2 n3 n4");
    let is_committed = s.manages(|s| s.commit(removal, "n3"));
    s.crash("n2");
    s.manages(|s| s.elect("n1", "n4 n5"));
    assert!(!is_committed, "two of four voters have committed a change");
}

/// A configuration counts from when it is in the log. If its entry is overwritten, the server goes back to the one
/// before (dissertation §4.1).
pub(super) fn change_is_rolled_back(s: &mut Script<'_>) {
    leader_of_all(s);
    let change = s.change_members("n1", "n1 n2");
    s.run_until("n1 has appended the change", |s| s.holds("n1", change));
    s.elect("n2", "n3");
    let entry = s.propose("n2");
    s.commit(entry, "n3");
    s.catch_up("n2", "n1");
    assert_eq!(s.voters("n1"), "n1 n2 n3");
}

/// A removed server may never learn that it is removed. It times out and campaigns. Servers that hear their leader must
/// ignore it (dissertation §4.2.3).
pub(super) fn removed_server_campaigns(s: &mut Script<'_>) {
    let term = leader_of_all(s);
    s.partition_one_way("n1", "n3");
    s.change_members("n1", "n1 n2");
    s.run(s.timeouts(5));
    assert_eq!(s.voters("n1"), "n1 n2");
    assert_eq!((s.leader(), s.term("n1")), (Some("n1"), term), "n3 has deposed the leader");
}
