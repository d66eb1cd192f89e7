//! Servers that return with an empty disk, or with an earlier one.

use sim::plan::Recipe;
use sim::raft::scenario;
use sim::run::run_seed;
use sim::story::Script;
use sim::{FaultClass, Nemesis};

use super::Server;
use super::bug::Bug;
use super::stories::{assert_has, failure, story};

/// n1 commits an entry that only n2 has too. Then n2 loses it.
fn loses_an_entry(s: &mut Script<'_>, lose: fn(&mut Script<'_>)) {
    s.elect("n1", "n2 n3");
    s.catch_up("n1", "n2 n3");
    s.restart("n2");
    let earlier = s.log("n2");
    s.partition("n3", "n1 n2");
    let entry = s.propose("n1");
    s.commit(entry, "n2");
    lose(s);
    s.restart("n2");
    assert!(!s.holds("n2", entry) && (s.log("n2").is_empty() || s.log("n2") == earlier));
}

const LOSSES: [fn(&mut Script<'_>); 2] = [|s| s.empty_disk("n2"), |s| s.roll_back_disk("n2")];

#[test]
fn a_server_that_has_forgotten_an_entry_fails_a_story_only_once_that_does_harm() {
    for lose in LOSSES {
        story(Bug::None).play(|s| loses_an_entry(s, lose));
        let text = failure(&story(Bug::None), |s| {
            loses_an_entry(s, lose);
            s.crash("n1");
            s.heal();
            s.elect("n3", "n2");
        });
        assert_has(&text, &["leader_completeness"]);
    }
}

#[test]
fn a_lost_disk_excuses_no_promise_of_another_server() {
    let text = failure(&story(Bug::TermFileRewritten), |s| {
        s.empty_disk("n3");
        s.elect("n1", "n2");
        s.elect("n2", "n1");
    });
    assert_has(&text, &["monotonic_term"]);
}

#[test]
fn a_rollback_keeps_what_the_server_had_at_its_last_start() {
    story(Bug::None).play(|s| {
        loses_an_entry(s, LOSSES[1]);
        assert!(!s.log("n2").is_empty());
    });
}

#[test]
fn a_server_with_an_empty_disk_can_rejoin_as_a_new_member() {
    story(Bug::None).play(|s| {
        s.elect("n1", "n2 n3");
        s.catch_up("n1", "n2 n3");
        s.empty_disk("n3");
        let removal = s.change_members("n1", "n1 n2");
        s.commit(removal, "n2");
        s.restart("n3");
        s.change_members("n1", "n1 n2 n3");
        s.run(s.timeouts(5));
        let leader = s.settle();
        assert_eq!((s.voters(leader).as_str(), s.log("n3")), ("n1 n2 n3", s.log(leader)));
    });
}

#[test]
fn seeds_lose_disks_only_on_request_and_then_find_that_plain_raft_does_not_survive_it() {
    let usual = scenario::<Server>(Nemesis::raft(), Bug::None as usize);
    assert!((0..200).all(|seed| usual.plan(seed).recipe != Some(Recipe::LostDisk)));
    for class in [FaultClass::EmptyDisk, FaultClass::EmptyMajority, FaultClass::OldDisk] {
        let nemesis = Nemesis { faults: vec![FaultClass::Partition, class], ..Nemesis::raft() };
        let scenario = scenario::<Server>(nemesis, Bug::None as usize);
        let seeds = (0..60).filter(|seed| scenario.plan(*seed).recipe == Some(Recipe::LostDisk));
        let failures = Vec::from_iter(seeds.filter_map(|seed| run_seed(&scenario, seed).expect("a plan").failure));
        // The Raft itself may panic, but not the simulator.
        let is_explained = |it: &sim::run::Failure| {
            !["promises", "durability", "monotonic_term"].contains(&&*it.checker) && !it.detail.contains("sim/engine")
        };
        assert!(!failures.is_empty() && failures.iter().all(is_explained), "{class:?}: {failures:#?}");
    }
}
