//! The healed phase: which nodes are in the core, what happens to the others, and what the core must achieve.

use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::faults::{Effect, Fault, Step};
use sim::plan::{Outside, RecoveryPhase};
use sim::run::{Failure, World};
use sim::trace::{Record, Request, What};
use sim::{FailureKind, NodeSet, OperationClass, Plan, RunReport, run_plan};

use crate::harness::flawed::{BAD, Flaw, Flawed};
use crate::harness::healed::{FAULTS_END_NS, MS, TEMPO_NS, TIMEOUTS_MS, heal, healed, plan, since_healed};

fn raft_settings() -> Settings {
    Settings {
        election_timeout_ms: TIMEOUTS_MS,
        heartbeat_ms: 40,
        append: (8, 1 << 20),
        in_flight: (8, 1 << 20),
        keys: 4,
        ..Settings::default()
    }
}

/// A fault from 1 s on, until all faults end.
fn lasting(fault: Fault) -> Step {
    Step::at(1_000 * MS, fault)
}

fn run(plan: &Plan<Settings>, seed: u64) -> RunReport {
    run_plan::<RaftCore>(plan, seed).expect("a plan that makes sense")
}

/// The failure of a run of three servers with a flaw, all of them in the core.
fn end_of(flaw: Flaw, faults: Vec<Step>, seed: u64) -> Option<Failure> {
    let settings = Flawed::settings(raft_settings(), flaw, FAULTS_END_NS);
    let plan = Plan { steps: faults, ..plan(3, settings, &[]) };
    run_plan::<Flawed>(&plan, seed).expect("a plan that makes sense").failure
}

#[track_caller]
fn assert_no_liveness(flaw: Flaw, faults: &[Step], words: &str) {
    for seed in 0..5 {
        let failure = end_of(flaw, faults.to_vec(), seed).expect("a failure");
        assert_eq!((failure.kind, failure.checker.as_str()), (FailureKind::Liveness, "liveness"), "{}", failure.detail);
        assert!(failure.detail.contains(words), "\"{words}\" is not in \"{}\"", failure.detail);
    }
}

/// All servers are down when the faults end, so that one of them must campaign.
fn all_down() -> Step {
    lasting(Fault::new(NodeSet::all(3), Effect::Crash, u64::MAX))
}

/// The server with the flaw misses so much that the others do not elect it.
fn bad_down() -> Step {
    lasting(Fault::new(NodeSet::default().with(BAD), Effect::Crash, u64::MAX))
}

#[test]
fn sound_servers_recover_from_any_fault_that_lasts() {
    let (nodes, for_ns) = (NodeSet::all(3), u64::MAX);
    for fault in [
        Fault::new(nodes, Effect::Crash, u64::MAX),
        Fault::new(nodes, Effect::Pause, for_ns),
        Fault::new(NodeSet(1), Effect::Partition { peers: None }, for_ns),
        Fault::new(NodeSet(1), Effect::OneWayPartition { to: NodeSet(2).into() }, for_ns),
        Fault::new(nodes, Effect::SlowDisk { extra_ns: 200 * MS }, for_ns),
    ] {
        for seed in 0..5 {
            assert_eq!(end_of(Flaw::Sound, vec![lasting(fault)], seed), None, "{fault:?}");
        }
    }
}

#[test]
fn a_core_in_which_nobody_campaigns_fails() {
    assert_no_liveness(Flaw::Sleeps, &[all_down()], "no node of the healthy quorum leads");
}

/// Each of them has a vote, and some have all committed entries, so nothing but a bug explains that none is elected.
#[test]
fn a_core_in_which_servers_vote_only_for_themselves_fails_without_excuse() {
    assert_no_liveness(
        Flaw::IgnoresCandidates,
        &[all_down()],
        "no node of the healthy quorum leads; the faults do not explain it",
    );
}

#[test]
fn a_core_that_answers_no_client_fails() {
    assert_no_liveness(Flaw::IgnoresClients, &[], "no write that was sent after the faults ended was answered");
}

/// By its deadline, the run would have 36 million events.
#[test]
fn a_core_in_a_livelock_fails_while_the_run_is_short_enough_for_a_tape() {
    let mut plan = plan(3, Flawed::settings(raft_settings(), Flaw::Spins, FAULTS_END_NS), &[]);
    plan.recovery = Some(RecoveryPhase { catch_up_ns: 600_000 * MS, ..heal(&[]) });
    let failure = run_plan::<Flawed>(&plan, 1).expect("a plan that makes sense").failure.expect("a failure");
    assert_eq!(failure.checker, "liveness");
    assert!(failure.detail.contains("no write that was sent after"), "{}", failure.detail);
    assert!(failure.detail.contains("the recovery was cut short as a livelock"), "{}", failure.detail);
    assert!(failure.virtual_ms > FAULTS_END_NS / MS + 40 * TIMEOUTS_MS.1, "a busy cluster keeps the usual time");
    assert!(failure.event < 2_000_000, "{}", failure.event);
}

#[test]
fn a_core_in_which_only_the_leader_answers_fails() {
    assert_no_liveness(Flaw::IgnoresClientsOfFollowers, &[], "never answered it");
}

#[test]
fn a_core_that_lost_a_request_long_before_and_never_answered_it_fails() {
    assert_no_liveness(Flaw::LosesOneRequest, &[], "nor given it up");
}

#[test]
fn a_core_whose_leader_refuses_to_read_fails() {
    assert_no_liveness(Flaw::RefusesReads, &[], "which has recovered, but refused");
}

#[test]
fn a_core_that_answers_no_read_before_somebody_writes_fails() {
    let end_of = |flaw, seed| {
        // Followers would pass reads on, past the flaw of the leader.
        let settings = Settings { reads: true, forward_reads: false, ..raft_settings() };
        let settings = Flawed::settings(settings, flaw, FAULTS_END_NS);
        run_plan::<Flawed>(&plan(3, settings, &[]), seed).expect("a plan that makes sense").failure
    };
    // Some of the runs begin their healed phase with reads alone.
    let is_idle = |seed: &u64| {
        end_of(Flaw::RefusesReads, *seed).is_some_and(|failure| failure.detail.contains("while no client wrote"))
    };
    let idle: Vec<u64> = (0..20).filter(is_idle).collect();
    assert!(!idle.is_empty() && idle.len() < 20, "{idle:?}");
    assert!(idle.iter().all(|seed| end_of(Flaw::Sound, *seed).is_none()));
}

#[test]
fn a_server_whose_disk_hangs_for_good_does_not_keep_the_core_from_recovering() {
    let mut hung = 0;
    for seed in 0..30 {
        let (world, words) = healed::<RaftCore>(plan(3, raft_settings(), &[Outside::HungDisk]), seed);
        assert_eq!(world.failure(), None, "seed {seed}: {words}");
        hung += u64::from(words.contains("HungDisk"));
    }
    assert!(hung > 10, "{hung} of 30 runs have such a server");
}

#[test]
fn a_core_whose_leader_refuses_to_write_once_it_has_settled_fails() {
    assert_no_liveness(Flaw::RefusesSecondWrite, &[], "which has recovered, but refused");
}

/// A leader may be too busy for a moment, for example when a learner has just become a voter.
#[test]
fn a_core_whose_leader_refuses_to_write_once_is_asked_again() {
    for seed in 0..5 {
        assert_eq!(end_of(Flaw::RefusesOneWrite, Vec::new(), seed), None);
    }
}

#[test]
fn a_core_of_which_one_node_stays_behind_fails() {
    // It is behind in its log or in its commit index, depending on the stage.
    assert_no_liveness(Flaw::IgnoresEntries, &[bad_down()], &format!("{BAD} "));
}

#[test]
fn a_core_whose_leader_is_deposed_again_and_again_fails() {
    assert_no_liveness(Flaw::IgnoresLeaders, &[bad_down()], "");
}

/// A run of three servers with a flaw. An operator asks their settled core for `then`.
fn asked(flaw: Flaw, then: OperationClass, seed: u64) -> RunReport {
    let settings = Flawed::settings(raft_settings(), flaw, FAULTS_END_NS);
    let mut plan = plan(3, settings, &[]);
    plan.recovery = Some(RecoveryPhase { then: Some(then), ..heal(&[]) });
    run_plan::<Flawed>(&plan, seed).expect("a plan that makes sense")
}

#[test]
fn a_settled_core_that_is_asked_for_something_settles_once_more() {
    for then in [OperationClass::TransferLeadership, OperationClass::ChangeMembership] {
        for seed in 0..5 {
            let report = asked(Flaw::Sound, then, seed);
            assert_eq!((report.failure, report.totals.recoveries), (None, 1), "{then:?}, seed {seed}");
            let healed_ns = report.totals.virtual_ns - FAULTS_END_NS;
            assert!(healed_ns > 20 * TEMPO_NS, "{then:?}, seed {seed}: {healed_ns}");
        }
    }
}

#[test]
fn an_operation_that_never_ends_fails() {
    for then in [OperationClass::TransferLeadership, OperationClass::ChangeMembership] {
        for seed in 0..5 {
            let failure = asked(Flaw::IgnoresClientsOnceAsked, then, seed).failure.expect("a failure");
            assert_eq!((failure.kind, failure.checker.as_str()), (FailureKind::Liveness, "liveness"));
            assert!(failure.detail.contains("no write that was sent after"), "{}", failure.detail);
        }
    }
}

#[test]
fn an_operator_who_is_never_told_what_became_of_it_is_noticed() {
    for seed in 0..5 {
        let failure = asked(Flaw::LosesOperations, OperationClass::ChangeMembership, seed).failure.expect("a failure");
        assert_eq!((failure.kind, failure.checker.as_str()), (FailureKind::Liveness, "liveness"));
        assert!(failure.detail.contains("not reported the outcome of an operator's request"), "{}", failure.detail);
    }
}

#[test]
fn a_plan_without_a_healed_phase_ends_with_its_faults() {
    let plan = Plan { recovery: None, ..plan(3, raft_settings(), &[]) };
    let report = run(&plan, 1);
    assert_eq!((report.totals.virtual_ns, report.totals.recoveries), (FAULTS_END_NS, 0));
}

#[test]
fn a_recovery_is_counted_and_takes_ten_longest_election_timeouts_at_least() {
    let report = run(&plan(3, raft_settings(), &[]), 1);
    assert_eq!((report.failure, report.totals.recoveries), (None, 1));
    let healed_ns = report.totals.virtual_ns - FAULTS_END_NS;
    assert!((10 * TEMPO_NS..20 * TEMPO_NS).contains(&healed_ns), "{healed_ns}");
}

#[test]
fn a_recovery_costs_few_events() {
    // A calm time is load, and has its own checker.
    let has_calm_time = |seed: &u64| {
        let (world, _) = healed::<RaftCore>(plan(5, raft_settings(), &[Outside::Down]), *seed);
        world.records().iter().flat_map(|record| &record.changes).any(|change| change.to_string().starts_with("CALM"))
    };
    let seeds: Vec<u64> = (0..40).filter(|seed| !has_calm_time(seed)).take(10).collect();
    assert_eq!(seeds.len(), 10);
    let events = |heal: bool| -> u64 {
        let mut plan = plan(5, raft_settings(), &[Outside::Down]);
        plan.recovery = plan.recovery.filter(|_| heal);
        seeds.iter().map(|seed| run(&plan, *seed).totals.events).sum()
    };
    // The faults of this plan take 15 longest election timeouts, which is less than any scenario's.
    assert!(events(true) < events(false) * 18 / 10, "{} and {}", events(true), events(false));
}

#[test]
fn the_nodes_outside_the_core_stay_broken_and_the_core_does_not_care() {
    for fate in [Outside::Down, Outside::Paused, Outside::CutOff, Outside::Mute] {
        let mut seen = 0;
        for seed in 0..20 {
            let (world, words) = healed::<RaftCore>(plan(5, raft_settings(), &[fate]), seed);
            assert_eq!(world.failure(), None, "{fate:?}, seed {seed}");
            seen += words.matches(&format!("{fate:?}")).count();
        }
        assert!(seen > 10, "{fate:?}: {seen}");
    }
}

/// The sender and the receiver of every message that arrives after the heal.
fn arrivals(world: &World<RaftCore>) -> Vec<(String, String)> {
    let arrives = |record: &Record| match &record.what {
        What::Delivery(message) => Some((message.from.to_string(), message.to.to_string())),
        _ => None,
    };
    since_healed(world).filter_map(arrives).collect()
}

#[test]
fn a_node_that_is_cut_off_neither_sends_nor_receives_and_a_mute_or_deaf_one_does_one_of_both() {
    for (fate, speaks, hears) in
        [(Outside::CutOff, false, false), (Outside::Mute, false, true), (Outside::Deaf, true, false)]
    {
        let (mut spoke, mut heard) = (false, false);
        for seed in 0..10 {
            let (world, words) = healed::<RaftCore>(plan(5, raft_settings(), &[fate]), seed);
            let has_fate = |name: &str| words.contains(&format!("{name} {fate:?}"));
            spoke |= arrivals(&world).iter().any(|(from, _)| has_fate(from));
            heard |= arrivals(&world).iter().any(|(_, to)| has_fate(to));
        }
        assert_eq!((spoke, heard), (speaks, hears), "{fate:?}");
    }
}

#[test]
fn a_node_that_is_down_when_the_faults_end_stays_down_or_starts_for_good() {
    let mut plan = plan(5, raft_settings(), &[Outside::Down]);
    plan.steps = vec![Step::at(FAULTS_END_NS - 200 * MS, Fault::new(NodeSet::all(5), Effect::Crash, 400 * MS))];
    for seed in 0..10 {
        let (world, words) = healed::<RaftCore>(plan.clone(), seed);
        assert_eq!(world.failure(), None);
        let up = sim::NodeId::all(5).filter(|node| world.node(*node).is_some()).count();
        assert_eq!(up, 5 - words.matches("Down").count(), "{words}");
    }
}

#[test]
fn the_same_seed_has_the_same_core_and_others_have_others() {
    let core = |seed| healed::<RaftCore>(plan(5, raft_settings(), &[Outside::Down]), seed).1;
    assert_eq!(core(1), core(1));
    assert!((2..10).any(|seed| core(seed) != core(1)));
}

#[test]
fn faults_clients_and_operations_end_when_the_core_is_healed() {
    let mut plan = plan(3, raft_settings(), &[]);
    let crash = Fault::new(NodeSet::all(3), Effect::Crash, MS);
    plan.steps = vec![Step::at(FAULTS_END_NS + 100 * MS, crash)];
    let (world, _) = healed::<RaftCore>(plan, 1);
    assert_eq!(world.failure(), None);
    for record in since_healed(&world) {
        let is_fault = matches!(record.what, What::Fault { .. } | What::FaultEnds { .. });
        assert!(!is_fault && !matches!(record.what, What::Ask(Request { client: 0, .. })), "{record}");
    }
}

#[test]
fn timeouts_that_make_no_sense_are_refused() {
    for wrong in [(0, 1), (2, 1), (1, u64::MAX)] {
        let mut plan = plan(3, raft_settings(), &[]);
        plan.recovery = Some(RecoveryPhase { election_timeout_ns: wrong, ..heal(&[]) });
        let error = run_plan::<RaftCore>(&plan, 1).expect_err("must be refused");
        assert_eq!(error.field, "recovery.election_timeout_ns");
    }
}
