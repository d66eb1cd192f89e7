//! `sim::story`: each step, each way in which a story fails, and the seeds after it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use sim::raft::{Connected, Role, Rules};
use sim::story::{Answer, Script, Story};

use super::Server;
use super::bug::Bug;

pub(super) fn story(bug: Bug) -> Story {
    Story::new::<Server>(bug as usize, Server::RULES)
}

/// The text with which `script` fails.
pub(super) fn failure(story: &Story, script: impl Fn(&mut Script<'_>) + Sync) -> String {
    let panic = catch_unwind(AssertUnwindSafe(|| story.play(script))).expect_err("the story fails");
    panic.downcast_ref::<String>().expect("a text").replace('\n', " ")
}

#[track_caller]
pub(super) fn assert_has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} in {text}");
}

#[test]
fn a_cluster_that_has_settled_has_committed_its_log_unless_disks_are_stalled() {
    story(Bug::None).play(|s| {
        s.elect("n1", "n2 n3");
        let entry = s.propose("n1");
        s.settle();
        assert!(s.is_committed(entry));
        s.stall_disk("n2 n3");
        let entry = s.propose("n1");
        s.settle();
        assert!(!s.is_committed(entry));
    });
}

#[test]
fn a_server_whose_writes_fail_restarts_without_them_unless_it_goes_on() {
    let script = |s: &mut Script<'_>| {
        s.elect("n1", "n2");
        s.stall_disk("n1");
        let lost = s.propose_many("n1", 2);
        s.fail_writes("n1");
        assert_eq!((s.role("n1"), s.holds("n1", lost)), (Role::Follower, false));
        assert!(!s.manages(|s| s.fail_writes("n1")), "no write is left");
        s.elect("n1", "n2");
    };
    story(Bug::None).play(script);
    assert_has(&failure(&story(Bug::FailedWriteTruncates), script), &["`fail the writes of n1`", "leader_append_only"]);
}

#[test]
fn seeds_go_on_after_failed_writes() {
    story(Bug::None).play(|s| {
        s.elect("n1", "n2");
        s.stall_disk("n2");
        s.propose("n1");
        s.exchange("n1", "n2");
        s.fail_writes("n2");
        s.try_seeds(2);
    });
}

#[test]
fn a_story_can_have_learners_if_the_rules_do() {
    let transcript = story(Bug::None).servers(4).voters(3).play(|s| {
        let leader = s.settle();
        s.change_members_with_learners(leader, "n1 n2 n3", "n4");
        s.settle();
        assert_eq!((s.voters("n4"), s.learners("n4")), ("n1 n2 n3".to_owned(), "n4".to_owned()));
    });
    assert_has(&transcript.to_string(), &["change the voters to n1 n2 n3 and the learners to n4 at"]);
    let asks = |story: &Story, voters| failure(story, |s| _ = s.change_members_with_learners("n1", voters, "n3"));
    assert_has(&asks(&story(Bug::None), "n1 n2 n3"), &["n3 cannot be a voter and a learner"]);
    let without = Rules::new(Duration::from_millis(150), Duration::from_millis(300)).changes_members();
    assert_has(&asks(&Story::new::<Server>(0, without), "n1 n2"), &["the Rules declare no learners"]);
}

#[test]
fn a_relayed_put_is_found_in_the_logs() {
    story(Bug::RelaysPuts).play(|s| {
        s.elect("n1", "n2 n3");
        s.catch_up("n1", "n2 n3");
        let entry = s.propose("n2");
        assert_eq!((s.index(entry), s.holds("n1", entry)), (None, false));
        s.messages("n2", "n1").deliver();
        assert_eq!((s.index(entry), s.holds("n1", entry), s.is_committed(entry)), (Some(2), true, false));
        s.settle();
        assert!(s.is_committed(entry) && s.holds("n3", entry));
    });
}

#[test]
fn a_leader_may_refuse_reads_until_it_has_committed_in_its_term() {
    story(Bug::RefusesEarlyReads).check_classics();
}

#[test]
fn a_transcript_has_each_step_and_what_it_has_changed() {
    let transcript = story(Bug::None).play(|s| {
        s.elect("n1", "n2");
        let entry = s.propose("n1");
        s.commit(entry, "n2");
        s.crash("n1");
        s.never(s.timeouts(2), |s| s.campaign("n3", "n2"));
    });
    let expected = "\
elect n1 by n2
    n1  leader         term 1  commit 0  log 1
    n2  follower       term 1  commit 0  log empty
#1 = propose at n1
    n1  leader         term 1  commit 0  log 1 1
commit #1 with n2
    n1  leader         term 1  commit 2  log 1 1
    n2  follower       term 1  commit 1  log 1 1
    #1 is stored
crash n1
    n1  down
never within 600ms:
  let n3 campaign among n2
      n2  pre-candidate  term 1  commit 1  log 1 1
      n3  pre-candidate  term 1  commit 0  log empty
  (n3 began no term within 600ms)
";
    assert_eq!(transcript.to_string(), expected);
    assert_has(&transcript.timeline(), &["STEP: elect n1 by n2", "n1 crashes"]);
    assert_has(&transcript.page(), &["<html"]);
}

#[test]
fn an_entry_reaches_only_the_named_followers_and_a_crash_loses_a_stalled_write() {
    story(Bug::None).servers(5).play(|s| {
        s.elect("n1", "n2 n3");
        let entry = s.propose("n1");
        s.replicate(entry, "n2");
        assert_eq!(["n2", "n3", "n4", "n5"].map(|server| s.holds(server, entry)), [true, false, false, false]);
        assert!(!s.is_committed(entry) && s.answer(entry).is_none());
        s.stall_disk("n1");
        let kept = s.propose("n1");
        s.finish_write("n1");
        let lost = s.propose("n1");
        assert!(s.holds("n1", lost));
        s.restart("n1");
        assert_eq!((s.holds("n1", kept), s.holds("n1", lost), s.role("n1")), (true, false, Role::Follower));
    });
}

#[test]
fn held_messages_outlast_goals_and_copies_arrive_too() {
    story(Bug::None).play(|s| {
        s.campaign("n1", "n2");
        assert_eq!((s.vote("n1"), s.vote("n2")), (Some("n1"), None));
        s.messages("n1", "n2").of("asksvote").duplicate().hold();
        s.messages("n1", "n2").last().drop();
        s.campaign("n3", "n2");
        assert_eq!((s.messages("n1", "n2 n3").count(), s.held("n1", "n2").count()), (0, 1));
        assert_eq!(s.held("n1", "n2").containing("no message has this").count(), 0);
        s.held("n1", "n2").first().deliver();
        s.exchange("n1", "n2");
        assert_eq!((s.leader(), s.vote("n2")), (Some("n1"), Some("n1")));
    });
}

#[test]
fn repair_ends_only_its_part_of_a_partition() {
    story(Bug::None).play(|s| {
        s.partition("n1", "n1 n2 n3");
        s.repair("n1", "n3");
        s.never(s.timeouts(3), |s| s.elect("n1", "n2"));
        s.elect("n1", "n3");
        s.heal();
        let entry = s.propose("n1");
        assert_eq!(s.settle(), "n1");
        let (read, refused) = (s.read("n1"), s.propose("n2"));
        s.run(s.timeouts(1));
        assert_eq!([read, refused].map(|it| s.answer(it)), [Some(Answer::Found(Some(entry))), Some(Answer::Refused)]);
    });
}

#[test]
fn a_step_that_cannot_happen_names_its_line_and_what_happened_instead() {
    let line = line!() + 5;
    let text = failure(&story(Bug::None), |s| {
        s.elect("n1", "n2");
        let entry = s.propose("n1");
        s.commit(entry, "n2");
        s.elect("n3", "n2");
        unreachable!("the script has ended");
    });
    let place = format!("`elect n3 by n2`, at {}:{line}:", file!());
    assert_has(
        &text,
        &[&place, "n3 was not elected within 15s", "n3 is a pre-candidate", "AsksPreVote from n3", ".html"],
    );
}

#[test]
fn a_mistake_in_a_script_fails_it_even_where_nothing_should_happen() {
    let fails = |script: fn(&mut Script<'_>), parts: &[&str]| assert_has(&failure(&story(Bug::None), script), parts);
    fails(|_| {}, &["no step"]);
    fails(|s| s.never(s.timeouts(1), |s| s.elect("n1", "n4")), &["stories.rs", "none of the nodes \"n1\" to \"n3\""]);
    fails(|s| s.never(s.timeouts(3), |s| s.elect("n1", "n2")), &["`elect n1 by n2` has happened"]);
    fails(|s| s.messages("n1", "n2").deliver(), &["There is no such message"]);
    fails(|s| s.messages("n1", "n2").of("Gossip").drop(), &["AsksVote, GrantsVote"]);
    fails(|s| s.try_seeds(0), &["no seed is run"]);
    fails(|s| s.transfer("n1", "n2"), &["declare no transfers"]);
    let asks_the_dead = |s: &mut Script<'_>| {
        s.crash("n2");
        s.never(s.timeouts(1), |s| s.elect("n1", "n2"));
    };
    fails(asks_the_dead, &["n2 is down"]);
    let asserts = |s: &mut Script<'_>| {
        s.time_out("n1");
        assert_eq!(s.term("n1"), 7, "my words");
    };
    fails(asserts, &["the script panics at", "my words", "time out n1"]);
    assert_has(&failure(&story(Bug::None).servers(8), |s| s.heal()), &["1 to 7 servers"]);
}

/// Leaves something of each kind under way.
fn beginning(s: &mut Script<'_>) {
    s.elect("n1", "n2");
    let entry = s.propose("n1");
    s.replicate(entry, "n2");
    s.messages("n2", "n1").duplicate().hold();
    s.stall_disk("n1");
    s.propose("n1");
    s.partition("n1", "n3");
    s.crash("n2");
}

#[test]
fn seeds_go_on_from_each_place_and_the_script_goes_on_too() {
    let transcript = story(Bug::None).play(|s| {
        beginning(s);
        s.try_seeds(4);
        s.restart("n1 n2");
        s.try_seeds(4);
    });
    assert_eq!(transcript.to_string().matches("try 4 seeds").count(), 2);
}

#[test]
fn the_failure_of_a_seed_is_shrunk_to_a_tape_that_replays() {
    sim::do_not_remember();
    let text = failure(&story(Bug::FailedWriteTruncates), |s| {
        beginning(s);
        s.try_seeds(500);
    });
    assert_has(&text, &["after the story at", "leader_append_only", "shrunk from", "replay: RAFT_SIM_SEED=0x"]);
    let folder = text.split("files:").nth(1).and_then(|rest| rest.split_whitespace().next()).expect("a folder");
    // The path is relative to the folder in which cargo was called.
    #[allow(clippy::disallowed_methods)]
    let folder = std::path::Path::new(&std::env::var("PWD").unwrap_or_default()).join(folder);
    for name in ["original.json", "tape.json"] {
        let tape = std::fs::read_to_string(folder.join(name)).expect("a tape");
        let failure = sim::replay_tape::<Server>(&tape).expect("a tape").failure;
        assert_eq!(failure.expect("a failure").checker, "leader_append_only", "{name}");
    }
}
