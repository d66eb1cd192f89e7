//! Scenarios, and runs of many seeds.

use std::path::{Path, PathBuf};

use sim::environment::{Environment, parse_seed};
use sim::{
    Campaign, CampaignReport, Choice, Engine, FaultClass, FaultCounts, FeatureCounts, Mark, MarkCounts, Nemesis,
    NodeId, NodeSet, OperationClass, Outside, Pct, RUNS_THAT_MEET_ALL, RUNS_THAT_REACH_ALL, RunReport, Scenario,
    Subject, Synchronous, Totals, World, never_met,
};

use crate::raft::{Server, Settings};
use crate::register::{self, Register};
use crate::sequencer::{self, Sequencer};

fn nemesis() -> Nemesis {
    Nemesis {
        nodes: vec![(3, 2), (4, 1), (5, 1)],
        faults: vec![
            FaultClass::Loss,
            FaultClass::Duplication,
            FaultClass::StaleReplay,
            FaultClass::Partition,
            FaultClass::Isolation,
            FaultClass::Crash,
            FaultClass::CrashInWrite,
            FaultClass::RollingUpgrade,
            FaultClass::LostWrite,
            FaultClass::TornWrite,
            FaultClass::Pause,
            FaultClass::IoError,
            FaultClass::Ambush,
        ],
        about: vec![FaultClass::Crash],
        message_kinds: Server::MESSAGE_KINDS.len() as u8,
        operations: vec![OperationClass::TransferLeadership, OperationClass::ChangeMembership],
        operations_ppm: 500_000,
        heal_ppm: 500_000,
        outside: vec![Outside::Down, Outside::CutOff],
        duration: (5, 15),
        clients: (1, 4),
        quiet_ppm: 100_000,
        open_ppm: 100_000,
        keeps_order: false,
    }
}

fn draw_settings(choice: &mut Choice) -> Settings {
    Settings {
        pre_vote: choice.chance_ppm(750_000),
        has_leases: choice.chance_ppm(500_000),
        snapshot_every: Some(choice.within((2, 30))),
        preferred: NodeSet(1 << choice.below(3)),
        ..Settings::default()
    }
}

fn raft() -> Scenario<Server> {
    let nemesis = nemesis();
    Scenario::new("raft", "a user's Raft under faults", &nemesis.faults.clone(), move |choice| {
        let settings = draw_settings(choice);
        let nodes = nemesis.draw_nodes(choice);
        let timeout_ns = settings.election_timeout_ns();
        let mut plan = nemesis.draw(choice, nodes, settings, timeout_ns);
        if let Some(heal) = &mut plan.heal {
            // Snapshots are sent in small parts.
            heal.catch_up_ns = 20_000_000_000;
        }
        plan
    })
}

#[test]
fn a_users_raft_survives_its_seeds() {
    let CampaignReport { runs, nodes, trace_hash, totals, unknown: _, failures } = sim::check(&raft(), 200);
    assert_eq!((runs, nodes, failures.len()), (200, Some((3, 5)), 0));
    assert_ne!(trace_hash, 0);
    let Totals {
        events,
        deliveries,
        virtual_ns,
        elections,
        commits,
        recoveries,
        operations,
        repeats,
        keys_left_open: _,
        faults,
        most_chains,
        features,
        marks,
    } = totals;
    assert!(events > deliveries && virtual_ns > 0 && elections > 0 && commits > 0 && recoveries > 0 && operations > 0);
    assert_eq!((repeats, most_chains), (0, 0), "no command takes effect once, and no run went by priorities");
    assert!(faults[FaultClass::Crash] > 0);
    assert!((0..4).all(|feature| features.of(feature) > 0), "{features:?}");
    assert!(marks[Mark::TailTruncated] > 0);
}

#[test]
fn a_campaign_stops_when_it_is_told_to_and_says_what_it_has_not_met() {
    let mut scenario = raft();
    assert_eq!(scenario.features, ["leads", "snapshot_sent", "members_changed", "read"]);
    scenario.marks.push("lost_log_found");
    let campaign = Campaign { seeds: 7..1_000, jobs: 2, fail_fast: false };
    let mut report = campaign.run(&scenario, |report| report.runs < 5).expect("plans that make sense");
    assert_eq!(report.runs, 5);
    report.runs = RUNS_THAT_MEET_ALL.max(RUNS_THAT_REACH_ALL);
    report.totals.features = FeatureCounts::default();
    report.totals.features.count(0);
    let never = never_met(&scenario, &report);
    assert!(never.contains(&"snapshot_sent") && never.contains(&"lost_log_found"), "{never:?}");
    assert!(!never.contains(&"leads"));
}

#[test]
fn runs_can_be_added_up_by_hand() {
    let scenario = raft();
    let mut all = CampaignReport::default();
    let mut faults = FaultCounts::default();
    let mut marks = MarkCounts::default();
    for seed in 0..3 {
        let run = sim::run_seed(&scenario, seed).expect("a plan that makes sense");
        let RunReport { seed: of, nodes, trace_hash: _, totals, failure, divergence } = &run;
        assert_eq!((*of, *nodes), (seed, scenario.plan(seed).nodes));
        assert!(failure.is_none() && divergence.is_none());
        faults.add(&totals.faults);
        marks.add(&totals.marks);
        all.add(run);
    }
    assert_eq!((all.totals.faults, all.totals.marks), (faults, marks));
    let campaign = Campaign { seeds: 0..3, jobs: 1, fail_fast: true }.run(&scenario, |_| true).expect("plans");
    assert_eq!((all.trace_hash, all.totals), (campaign.trace_hash, campaign.totals));
}

#[test]
fn priorities_choose_the_order_of_events_too() {
    let scenario = raft().under(Engine::Pct(Pct { depth: 3, events: 300 }));
    assert_eq!(scenario.engine(), Engine::Pct(Pct { depth: 3, events: 300 }));
    let report = sim::check(&scenario, 30);
    assert!(report.totals.most_chains > 0);
    let engines: Vec<&str> = sim::engine::ALL.iter().map(|(name, _)| *name).collect();
    assert!(["time", "pct", "explore"].iter().all(|known| engines.contains(known)));
}

#[test]
fn a_protocol_that_shows_what_it_decides_survives_its_seeds() {
    let campaign = Campaign { seeds: 0..100, jobs: 1, fail_fast: true };
    let report = campaign.run(&sequencer::scenario::<false>(), |_| true).expect("plans that make sense");
    assert_eq!(report.failures, []);
    assert!(report.totals.commits > 0 && report.totals.faults[FaultClass::ReorderedWrites] > 0);
}

#[test]
fn a_core_that_writes_inside_its_step_survives_its_seeds() {
    let campaign = Campaign { seeds: 0..50, jobs: 1, fail_fast: true };
    let scenario = register::scenario::<Synchronous<Register>>();
    let CampaignReport { totals, failures, .. } = campaign.run(&scenario, |_| true).expect("plans that make sense");
    assert_eq!(failures, []);
    assert!(totals.operations > 0 && totals.faults[FaultClass::LostWrite] > 0);
}

#[test]
fn a_world_is_stepped_by_hand_and_looked_into() {
    let plan = sequencer::scenario::<false>().plan(0);
    let mut world = World::<Sequencer<false>>::new(plan, 0).expect("a plan that makes sense");
    while world.step() {}
    assert_eq!(world.failure(), None);
    assert!(world.totals().commits > 0 && world.events() > 0 && world.now_ns() > 0);
    let longest = NodeId::all(world.plan().nodes).filter_map(|node| Some(world.node(node)?.decided(1).count())).max();
    assert_eq!(longest, Some(world.totals().commits as usize));
}

#[test]
fn variables_choose_the_seeds() {
    let read = |pairs: &[(&str, &str)]| {
        Environment::from_variables(pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())))
    };
    assert_eq!(read(&[("RAFT_SIM_SEED", "0x2a")]).expect("a seed").seeds_or(0..9), 42..43);
    assert_eq!(read(&[("RAFT_SIM_SEEDS", "100")]).expect("a count").seeds_or(0..9), 0..100);
    let artifacts = Environment { seed: None, seeds: None, artifacts: Some(PathBuf::from("there")) };
    assert_eq!(read(&[("RAFT_SIM_ARTIFACTS", "there")]), Ok(artifacts.clone()));
    assert_eq!(artifacts.folder("raft", 0x2a), Path::new("there/raft-0x2a"));
    assert!(read(&[("RAFT_SIM_NONSENSE", "1")]).is_err() && parse_seed("x").is_err());
    assert!(Environment::read().is_ok());
}
