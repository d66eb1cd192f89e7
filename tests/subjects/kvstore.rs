//! The workload of the subject `kvstore`.

use scenarios::catalogue;
use scenarios::subjects::kvstore_subject::{Commands, KvstoreServer, ServerSettings, WrongClocks};
use scenarios::subjects::raft_core_subject::Settings;
use sim::faults::Effect;
use sim::tape::{CLEAN, Decisions, Tape};
use sim::{Clients, DiskPlan, Network, Scenario, run_plan, run_seed};

fn swarm() -> Scenario<KvstoreServer> {
    catalogue::find(catalogue::DEFAULT, None).expect("every subject takes part")
}

/// The first seed whose clients send `commands`.
fn seed_with(commands: Commands) -> u64 {
    let swarm = swarm();
    (0..1_000).find(|seed| swarm.plan(*seed).settings.mode.commands == commands).expect("the swarm has each mode")
}

fn tape_with(commands: Commands) -> Tape<ServerSettings> {
    let (seed, decisions) = (seed_with(commands), Decisions::default());
    Tape { scenario: "swarm".into(), seed, expects: CLEAN.into(), plan: swarm().plan(seed), decisions }
}

#[test]
fn the_number_of_keys_does_not_select_the_commands() {
    let Tape { mut plan, seed, .. } = tape_with(Commands::Drills);
    // Drills use keys of their own.
    let before = run_plan::<KvstoreServer>(&plan, seed).expect("a plan");
    plan.settings.cluster.keys += 1;
    assert_eq!(run_plan::<KvstoreServer>(&plan, seed).expect("a plan"), before);
}

#[test]
fn a_tape_names_its_mode() {
    let json = tape_with(Commands::Drills).write::<KvstoreServer>();
    let edited = Tape::read::<KvstoreServer>(&json.replace("\"drills\"", "\"mixed\"")).expect("a tape");
    assert_eq!(edited.plan.settings.mode.commands, Commands::Mixed);
}

#[test]
fn a_tape_without_a_mode_has_the_one_that_its_keys_imply() {
    let tape = tape_with(Commands::Drills);
    let mut json: serde_json::Value = serde_json::from_str(&tape.write::<KvstoreServer>()).expect("JSON");
    json["plan"]["settings"].as_object_mut().and_then(|settings| settings.remove("mode")).expect("a mode");
    assert_eq!(Tape::read::<KvstoreServer>(&json.to_string()), Ok(tape));
}

#[test]
fn wrong_settings_of_a_tape_are_refused_with_their_field() {
    let problem = |json: &str| Tape::read::<KvstoreServer>(json).expect_err("it makes no sense").to_string();
    let mut tape = tape_with(Commands::KeyValue);
    let json = tape.write::<KvstoreServer>();
    assert!(problem(&json.replace("\"key_value\"", "\"all\"")).contains("plan.settings.mode.commands"));
    assert!(problem(&json.replace("\"keys\": ", "\"keys\": -")).contains("plan.settings.keys"));
    tape.plan.settings.mode.wrong_clocks = WrongClocks::All;
    assert!(problem(&tape.write::<KvstoreServer>()).contains("mode.wrong_clocks"));
}

/// A session keeps up to 1,024 answers until its client confirms them. Clients that never confirm would look like a leak.
#[test]
fn the_answers_that_sessions_keep_level_off_in_a_long_run() {
    let swarm = swarm();
    let (seed, plan) = (0x846b, swarm.plan(0x846b));
    assert!(
        plan.steps.iter().any(|timed| timed.has(|effect| matches!(effect, Effect::MeasureGrowth))),
        "the run must be long"
    );
    let cluster = &plan.settings.cluster;
    assert!(cluster.snapshots.is_some() && !cluster.sessions, "clients must send unconfirmed commands");
    assert_eq!(run_seed(&swarm, seed).expect("a plan").failure, None);
}

/// The clients outnumber the sessions, and many of their requests arrive late.
#[test]
fn a_retry_stays_in_its_session_after_that_is_evicted() {
    const MS: u64 = 1_000_000;
    let mut plan = tape_with(Commands::KeyValue).plan;
    plan.settings.cluster = Settings { sessions: true, lease_clock_drift_ppm: None, ..Settings::default() };
    plan.clients = Clients::Closed { count: 14, think_ns: (10 * MS, 40 * MS), timeout_ns: 50 * MS };
    plan.network = Network { latency_ns: (MS, 2 * MS), stale_ppm: 300_000, stale_ns: 800 * MS, ..Network::default() };
    plan.clear_faults();
    plan.small_knobs = u64::MAX;
    (plan.duration_ns, plan.disk, plan.recovery) = (8_000 * MS, DiskPlan::default(), None);
    (plan.links, plan.operations) = (Vec::new(), Vec::new());
    let report = run_plan::<KvstoreServer>(&plan, 1).expect("a plan");
    assert_eq!(report.failure, None);
    assert!(report.totals.commits > 100, "{} commits", report.totals.commits);
}
