//! Stories of our own, and the classics.

use sim::Nemesis;
use sim::raft::{Connected, Role};
use sim::story::{Answer, Story, Verdict};

use crate::Raft;

#[test]
fn a_committed_entry_survives_its_leader() {
    let transcript = Story::of::<Raft>().servers(3).voters(3).faults(Nemesis::crashes()).play(|s| {
        s.elect("n1", "n2");
        let entry = s.propose("n1");
        s.commit(entry, "n2");
        assert_eq!((s.answer(entry), s.index(entry)), (Some(Answer::Stored), Some(s.commit_index("n1"))));
        assert!(s.holds("n2", entry) && !s.holds("n3", entry));
        s.crash("n1");
        s.never(s.timeouts(5), |s| s.elect("n3", "n2"));
        s.try_seeds(1);
        assert!(s.manages(|s| s.elect("n2", "n3")));
        s.restart("n1");
        let leader = s.settle();
        let read = s.read(leader);
        s.run_until("the read ends", |s| s.answer(read).is_some());
        assert_eq!(s.answer(read), Some(Answer::Found(Some(entry))));
    });
    assert!(transcript.to_string().contains("elect n1 by n2"));
    assert!(transcript.timeline().contains("n1") && transcript.page().contains("<html"));
}

#[test]
fn a_script_controls_messages_disks_and_links() {
    Story::of::<Raft>().servers(3).small_knobs().without(&["liveness"]).play(|s| {
        s.campaign("n1", "n2 n3");
        s.messages("n1", "n3").drop();
        s.stall_disk("n2");
        s.messages("n1", "n2").of("AsksVote").first().deliver();
        assert_eq!(s.messages("n2", "n1").count(), 0);
        s.repair_disk("n2");
        s.messages("n2", "n1").containing("Vote").last().hold();
        assert_eq!((s.role("n1"), s.vote("n2"), s.term("n2")), (Role::Candidate, Some("n1"), 1));
        s.held("n2", "n1").deliver();
        assert_eq!(s.leader(), Some("n1"));

        s.partition("n1 n2", "n3");
        let last = s.propose_many("n1", 3);
        s.replicate(last, "n2");
        assert!(!s.is_committed(last));
        s.exchange("n1", "n2");
        s.heal();
        s.catch_up("n1", "n2 n3");
        assert!(s.is_committed(last) && s.log("n3") == s.log("n1"));
    });
}

#[test]
fn a_classic_finds_the_bug() {
    let verdicts = Story::new::<Raft>(true, Raft::RULES).classics();
    let of = |story| &verdicts.iter().find(|(name, _)| *name == story).expect(story).1;
    assert!(matches!(of("split_vote"), Verdict::Passed));
    assert!(matches!(of("late_vote"), Verdict::Failed(why) if why.contains("election_safety")));
    assert!(matches!(of("lost_snapshot"), Verdict::NotApplicable(_)));
}
