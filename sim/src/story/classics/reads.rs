//! When a leader may answer a read.

use super::elections::leader_of_all;
use crate::story::{Answer, Script};

/// A leader that is cut off does not know that it is deposed. It must hear from a majority before it answers a read
/// (paper §8; etcd#741, found by Jepsen).
pub(super) fn stale_leader_reads(s: &mut Script<'_>) {
    leader_of_all(s);
    s.partition("n1", "n2 n3");
    s.elect("n2", "n3");
    let new = s.propose("n2");
    s.commit(new, "n3");
    let read = s.read("n1");
    s.heal();
    s.settle();
    if let Some(Answer::Found(found)) = s.answer(read) {
        assert_eq!(found, Some(new), "the read is stale");
    }
}

/// A reply confirms only the reads that had arrived when its request was sent. Since then, its sender may have elected
/// another leader (dissertation §6.4).
pub(super) fn late_reply_and_a_read(s: &mut Script<'_>) {
    leader_of_all(s);
    s.read("n1");
    s.time_out("n1");
    // Some servers send only at a later timer, and have no reply that could be late.
    if s.messages("n1", "n2").count() > 0 {
        s.messages("n1", "n2").deliver();
    }
    let has_replied = s.messages("n2", "n1").count() > 0;
    if has_replied {
        s.messages("n2", "n1").hold();
    }
    s.elect("n2", "n3");
    let new = s.propose("n2");
    s.commit(new, "n3");
    let read = s.read("n1");
    if has_replied {
        s.held("n2", "n1").deliver();
    }
    s.settle();
    if let Some(Answer::Found(found)) = s.answer(read) {
        assert_eq!(found, Some(new), "the read is stale");
    }
}

/// A new leader has all committed entries, but does not know which they are. It must commit an entry of its own term
/// before it answers a read (paper §8).
pub(super) fn new_leader_reads(s: &mut Script<'_>) {
    leader_of_all(s);
    let last = s.propose("n1");
    s.commit(last, "n2");
    s.crash("n1");
    s.elect("n2", "n3");
    let read = s.read("n2");
    s.settle();
    let mut again = s.read("n2");
    s.run_until("the second read is answered", |s| s.answer(again).is_some());
    // It may refuse reads until it has applied that entry too.
    if s.answer(again) == Some(Answer::Refused) {
        s.run(s.timeouts(2));
        again = s.read("n2");
        s.run_until("the third read is answered", |s| s.answer(again).is_some());
    }
    if let Some(Answer::Found(found)) = s.answer(read) {
        assert_eq!(found, Some(last), "the read is stale");
    }
    assert_eq!(s.answer(again), Some(Answer::Found(Some(last))));
}
