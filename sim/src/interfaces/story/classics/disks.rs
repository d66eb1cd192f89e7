//! Built-in stories about writes that fail or complete late.

use super::common::*;
use super::elections::{second_candidate_asks_after_a_crash, two_candidates};
use crate::interfaces::story::Script;

/// A leader has sent an entry that it then fails to write. If it drops the entry and leads on, its term has two entries
/// at one index (paper §5.3; canonical/raft#320).
pub(super) fn leader_write_fails(s: &mut Script<'_>) {
    leader_of_all(s);
    entry_is_not_written(s, "n1");
    s.propose("n1");
    commits_again(s);
}

/// A follower that has failed to write an entry does not acknowledge it, also when later writes succeed (paper,
/// Figure 2).
pub(super) fn follower_write_fails(s: &mut Script<'_>) {
    leader_of_all(s);
    entry_is_not_written(s, "n2");
    s.crash("n3");
    let (_, entry) = commits_again(s);
    s.crash("n1");
    s.restart("n2 n3");
    let (leader, _) = commits_again(s);
    assert!(s.holds(leader, entry), "{leader} lacks a committed entry");
}

fn entry_is_not_written(s: &mut Script<'_>, server: &str) {
    s.stall_disk(server);
    s.propose("n1");
    s.manages(|s| s.time_out("n1"));
    s.exchange("n1", "n2");
    fail_any_writes(s, server);
}

/// A vote whose write has failed must not leave (paper, Figure 2).
pub(super) fn vote_write_fails(s: &mut Script<'_>) {
    two_candidates(s);
    s.stall_disk("n2");
    s.exchange("n1", "n2");
    fail_any_writes(s, "n2");
    s.exchange("n1", "n2");
    second_candidate_asks_after_a_crash(s);
}

/// A server that writes only at a timer, or after another server has, may have no write yet.
pub(super) fn fail_any_writes(s: &mut Script<'_>, server: &str) {
    s.manages(|s| s.fail_writes(server));
    s.repair_disk(server);
}

/// A follower's write ends when a new leader has replaced its entries. That does not make the new entries durable
/// (paper, Figure 2; ra#516).
pub(super) fn late_write(s: &mut Script<'_>) {
    s.elect("n1", "n2 n3");
    s.propose("n1");
    s.catch_up("n1", "n2 n3 n4 n5");
    s.stall_disk("n5");
    s.propose_many("n1", 3);
    s.manages(|s| s.time_out("n1"));
    s.exchange("n1", "n5");
    s.crash("n1");
    s.elect("n2", "n3 n4");
    s.propose("n2");
    // Each write that ends lets the follower say more.
    for _ in 0..8 {
        s.manages(|s| s.time_out("n2"));
        s.exchange("n2", "n5");
        s.manages(|s| s.finish_write("n5"));
    }
    s.restart("n5");
    commits_again(s);
}
