//! A small Raft, as an outsider writes it, with one known mistake after the other: the ready-made plan finds each.

mod pre_votes;
pub(crate) mod raft;

use std::panic::catch_unwind;
use std::process::Command;

use raft::{ELECTION_TIMEOUT_NS, Mistake, Raft};
use sim::faults::{Effect, Fault, Step};
use sim::shrink::Shrinking;
use sim::{FaultClass, Nemesis, NodeSet, Scenario};

/// The number of seeds that a user's first test runs.
const SEEDS: u64 = 300;

fn scenario(nemesis: Nemesis, mistake: Mistake) -> Scenario<Raft> {
    Scenario::from_nemesis("small_raft", nemesis, mistake, ELECTION_TIMEOUT_NS)
}

/// Runs the usual test on a Raft with a mistake. Returns the text of its failure, which must fit one screen.
fn failure(mistake: Mistake) -> String {
    sim::do_not_remember();
    let panic = catch_unwind(|| sim::check(&scenario(Nemesis::raft(), mistake), SEEDS));
    let panic = panic.err().unwrap_or_else(|| panic!("{mistake:?} is not found"));
    let text = panic.downcast_ref::<String>().expect("a text").clone();
    assert!(text.lines().count() <= 57, "{mistake:?}: {text}");
    // The command and the paths at the end are never wrapped, so that users can copy them.
    for line in text.lines().take_while(|line| !line.starts_with("replay: ") && !line.starts_with("warning: keeping "))
    {
        assert!(line.chars().count() <= 100, "{mistake:?}: {line}");
    }
    text
}

#[test]
fn a_raft_without_a_mistake_passes_under_each_ready_made_plan() {
    for nemesis in [Nemesis::raft(), Nemesis::crashes(), Nemesis::network()] {
        sim::check(&scenario(nemesis, Mistake::Nothing), SEEDS);
    }
}

#[test]
fn a_raft_may_show_its_whole_log_each_time() {
    sim::check(&scenario(Nemesis::raft(), Mistake::ShowsAll), SEEDS);
}

#[test]
fn mistakes_in_elections_are_found() {
    use Mistake::{ComparesLastTermAlone, CountsLateVotes, CountsReplies, HalfIsQuorum, IgnoresTermOfVotes};
    for mistake in [CountsReplies, CountsLateVotes, IgnoresTermOfVotes, ComparesLastTermAlone, HalfIsQuorum] {
        let text = failure(mistake);
        let rules = ["election_safety", "leader_completeness", "durability"];
        assert!(rules.iter().any(|rule| text.contains(rule)), "{mistake:?}: {text}");
        assert!(!text.contains("Warning"), "the adapter is right: {text}");
    }
}

#[test]
fn mistakes_in_replication_are_found() {
    for (mistake, rule) in [
        (Mistake::CommitsEarlierTerms, "commit_rule"),
        (Mistake::IgnoresTermOfReplies, "later_terms"),
        (Mistake::CommitsWhatDiffers, "state_machine_safety"),
        (Mistake::AcknowledgesEarly, "durability"),
        (Mistake::CountsItselfEarly, "durability"),
    ] {
        let text = failure(mistake);
        assert!(text.contains(rule), "{mistake:?}: {text}");
        assert!(!text.contains("Warning"), "the adapter is right: {text}");
    }
}

#[test]
fn with_equal_timers_a_timeout_that_is_drawn_once_splits_the_vote_for_ever() {
    let run = |mistake, groups| {
        let mut plan = crate::harness::healed::plan(2, mistake, &[]);
        plan.clear_faults();
        plan.small_knobs = groups;
        plan.recovery.iter_mut().for_each(|heal| heal.catch_up_ns = 100 * ELECTION_TIMEOUT_NS.1);
        (plan.network.loss_ppm, plan.network.latency_ns) = (0, (10_000_000, 12_000_000));
        sim::run_plan::<Raft>(&plan, 1).expect("a plan").failure.map(|failure| failure.checker)
    };
    assert_eq!(run(Mistake::DrawsTimeoutOnce, u64::MAX).as_deref(), Some("split_votes"));
    assert_eq!([run(Mistake::DrawsTimeoutOnce, 0), run(Mistake::Nothing, u64::MAX)], [None, None]);
}

#[test]
fn the_report_of_a_stall_has_the_last_message_of_each_kind_of_the_stuck_node() {
    let text = failure(Mistake::IgnoresRejections);
    let (_, timeline) = text.split_once("SETTLED").or(text.split_once("RECOVERY PHASE")).expect("a timeline");
    let words = timeline.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("AppendEntries {") && words.contains("success: false"), "{text}");
}

#[test]
fn a_failure_of_durability_before_the_first_crash_is_shrunk() {
    let scenario = Scenario::<Raft>::new("late_crash", "", &[], |choice| {
        let mut plan = Nemesis::plain(&[]).draw(choice, 3, Mistake::AcknowledgesEarly, ELECTION_TIMEOUT_NS);
        plan.disk.write_ns = (1_000_000, 50_000_000);
        plan.steps = vec![Step::at(plan.duration_ns - 1, Fault::new(NodeSet(1), Effect::Crash, 0))];
        plan
    });
    let shrunk = sim::shrink::shrink_seed(&scenario, 0, &Shrinking::usual()).expect("a plan").expect("a failure");
    assert!(shrunk.failure.detail.contains("after a crash"), "{}", shrunk.failure.detail);
    assert!(shrunk.is_done && shrunk.steps.1 <= 10, "{}", sim::shrink::shrink_summary(&shrunk));
}

#[test]
fn a_mistake_of_the_adapter_is_named_beside_the_failure_that_it_causes() {
    let text = failure(Mistake::HidesChanges);
    assert!(text.contains("Observation::log_changed_from did not report it"), "{text}");
    let text = failure(Mistake::RepeatsDigests);
    assert!(text.contains("Subject::draw_command returns 1 for two requests"), "{text}");
}

#[test]
fn log_indexes_that_count_from_zero_are_named() {
    let text = failure(Mistake::EntriesFromZero);
    assert!(text.contains("Subject::log_entry counts from 0"), "{text}");
    let text = failure(Mistake::LastIndexFromZero);
    assert!(text.contains("Observation::last_index is too low"), "{text}");
}

#[test]
fn a_raft_passes_although_its_disk_supports_no_torn_writes() {
    let mut nemesis = Nemesis::raft();
    nemesis.faults.push(FaultClass::TornWrite);
    sim::check(&scenario(nemesis, Mistake::Nothing), 100);
}

/// The test above runs in a process of its own, to see what it prints.
#[test]
fn a_test_that_passes_names_the_checkers_and_the_faults_that_need_more_from_the_subject() {
    let mut tests = Command::new(std::env::current_exe().expect("this program"));
    let output =
        tests.args(["--exact", "small_raft::a_raft_passes_although_its_disk_supports_no_torn_writes", "--show-output"]);
    let text = String::from_utf8(output.output().expect("it starts").stdout).expect("text");
    assert!(text.contains("checkers were active") && text.contains("Subject::claim"), "{text}");
    assert!(text.contains("Observation::applied           applied\n"), "without a digest, nothing judges: {text}");
    assert!(text.contains("With ends_requests() in Subject::OPTIONS, liveness also finds"), "{text}");
    let faults = "Some faults of the scenario never happened. They need more from the subject:\n  Disk::torn";
    assert!(text.contains(faults) && text.contains("torn_write"), "{text}");
}

#[test]
fn a_tape_that_ends_too_soon_still_finds_its_mistake_and_passes_without_it() {
    for mistake in [Mistake::CountsReplies, Mistake::CommitsWhatDiffers, Mistake::AcknowledgesEarly] {
        let scenario = scenario(Nemesis::raft(), mistake);
        let shrunk =
            (0..).find_map(|seed| sim::shrink::shrink_seed(&scenario, seed, &Shrinking::usual()).expect("a plan"));
        let sim::shrink::Shrunk { mut tape, failure, .. } = shrunk.expect("a failure");
        let whole_ns = std::mem::replace(&mut tape.plan.duration_ns, (failure.virtual_ms - 30) * 1_000_000);
        let json = tape.write::<Raft>();
        let panic = catch_unwind(|| sim::check_tape::<Raft>(&json)).expect_err("the mistake is there");
        assert!(panic.downcast_ref::<String>().expect("a text").contains("nearby"), "{mistake:?}");
        (tape.plan.settings, tape.plan.duration_ns) = (Mistake::Nothing, whole_ns);
        let counts = r#""variations": {"tried": 10, "failed": 10}, "expects""#;
        sim::check_tape::<Raft>(&tape.write::<Raft>().replacen(r#""expects""#, counts, 1));
    }
}
