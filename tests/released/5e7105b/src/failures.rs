//! Failing runs: recorded, described by a user's own code, shrunk, explained, and written to a folder.

use std::fs;

use sim::explain::{self, Explanation, MOST_DECISIONS, Necessity, Part, REROLLS, Share, TurningPoint, Turns};
use sim::tape::Decisions;
use sim::trace::{
    Change, Difference, Divergence, Length, MOST_ON_A_PAGE, Message, Record, Request, SHIVIZ_PARSER, Sent, Slice,
    StateChange, What, mermaid, shiviz, timeline,
};
use sim::{
    Blocks, Campaign, ClientOp, Failure, FailureKind, History, NodeId, Role, Scenario, Shrinking, Shrunk, Stamp,
    Subject, USUAL_EVENTS, Violation, World,
};

use crate::plans;
use crate::raft::Server;
use crate::sequencer::{self, Sequencer};

type Hasty = Sequencer<true>;

fn hasty() -> Scenario<Hasty> {
    sequencer::scenario::<true>()
}

fn failing_seed() -> (u64, Failure) {
    let campaign = Campaign { seeds: 0..1_000, jobs: 1, fail_fast: true };
    let mut report = campaign.run(&hasty(), |_| true).expect("plans that make sense");
    report.failures.pop().expect("a crash takes back what was sent too early")
}

/// Describes an event. The matches have no `_` arm: `What` and `Change` get no new variants.
fn told(record: &Record) -> String {
    let Record { event, at_ns, node, what, cause, changes, sent, .. } = record;
    let what = match what {
        What::Begins => "begins".to_owned(),
        What::Delivery(Message { from, to, message, says }) => format!("{from} to {to}: {message} {says}"),
        What::Drop { message, why } => format!("dropped, {why}: {}", message.says),
        What::Held(message) => format!("held: {}", message.says),
        What::Waits { says } => format!("waits: {says}"),
        What::Timer => "timer".to_owned(),
        What::Written => "written".to_owned(),
        What::WriteFails { error } => format!("write fails: {error}"),
        What::StaleWrite => "stale write".to_owned(),
        What::Ask(Request { client, number, to, says, is_lost }) => {
            format!("client {client} asks {to} #{number} {says}, lost: {is_lost}")
        }
        What::Request(request) => format!("request: {}", request.says),
        What::Answer { client, number, says } => format!("client {client} is told #{number} {says}"),
        What::GivesUp { client, number } => format!("client {client} gives up #{number}"),
        What::FaultWaits { number, says } => format!("fault {number} waits: {says}"),
        What::Fault { number, says } => format!("fault {number}: {says}"),
        What::FaultEnds { number, says } => format!("fault {number} ends: {says}"),
        What::Operation { number, says, is_dropped } => format!("operation {number} {says}, dropped: {is_dropped}"),
        What::Heals => "heals".to_owned(),
        What::Lapses => "lapses".to_owned(),
    };
    let changes: String = changes.iter().map(changed).collect();
    let sent: String =
        sent.iter().map(|Sent { to, message, says, copies }| format!(" > {to} {message} {says} x{copies}")).collect();
    format!("{event} {at_ns} {node:?} {cause:?} {what}{changes}{sent}")
}

fn changed(change: &Change) -> String {
    match change {
        Change::State(StateChange {
            node,
            role,
            term,
            voted_for,
            log_from,
            last_index,
            dropped,
            commit_index,
            snapshot_index,
            membership,
        }) => {
            let log = (log_from, last_index, dropped, commit_index, snapshot_index);
            let role = role.map(|role| match role {
                Role::Follower => "follows",
                Role::PreCandidate => "asks around",
                Role::Candidate => "campaigns",
                Role::Leader => "leads",
            });
            format!(" {node} {role:?} {term:?} {voted_for:?} {log:?} {membership:?}")
        }
        Change::Crashes { node } => format!(" {node} crashes"),
        Change::Starts { node } => format!(" {node} starts"),
        Change::Pauses { node } => format!(" {node} pauses"),
        Change::GoesOn { node } => format!(" {node} goes on"),
        Change::Remark { says } => format!(" ({says})"),
    }
}

#[test]
fn a_recorded_run_is_told_in_a_users_own_words() {
    let mut plan = plans::plan();
    plan.faults.truncate(8);
    let mut world = World::<Server>::recording(plan, 3).expect("a plan that makes sense");
    sim::finish(&mut world);
    assert_eq!((world.failure(), world.plan().nodes), (None, 5));
    let records = world.records();
    let story: Vec<String> = records.iter().map(told).collect();
    let count = |words: &str| story.iter().filter(|line| line.contains(words)).count();
    assert!(
        count("heals") == 1
            && count("leads") > 0
            && count("AppendEntries") > 0
            && count(" starts") > 0
            && count("fault 7") > 0
    );

    let leads = |change: &Change| matches!(change, Change::State(StateChange { role: Some(Role::Leader), .. }));
    let election = records.iter().find(|record| record.changes.iter().any(leads)).expect("an election");
    let leader = election.changes.iter().find(|change| leads(change)).and_then(Change::node).expect("a leader");
    let state = election.state_change(leader).expect("its state changed");
    assert!(election.concerns(leader) && state.term.is_some() && !state.changes_entry(u64::MAX));
    assert!(!election.happening().is_empty() && !election.changes_in_words().is_empty());

    let history: &History = world.history();
    let ops: &Blocks<ClientOp> = history.ops();
    let answered = ops.iter().filter(|op| op.returned.is_some()).count();
    let ClientOp { client: _, number, access: _, called, returned: _, open_attempts: _ } = ops[0].clone();
    let Stamp { event, at_ns } = called.expect("the first request came to a node");
    assert!(answered > 0 && number == 0 && event > 0 && at_ns > 0 && history.explanation().is_none());
}

#[test]
fn a_failure_is_made_short_and_needs_all_that_is_left() {
    let (seed, failure) = failing_seed();
    let Failure { kind, checker, signature, detail, event, virtual_ms: _ } = &failure;
    assert_eq!((*kind, checker.as_str(), kind.to_string().as_str()), (FailureKind::Safety, "decided", "safety"));
    assert!(signature.starts_with("decided: ") && !detail.is_empty() && *event > 0);

    let go_on = || true;
    let how = Shrinking { jobs: 2, most_events: USUAL_EVENTS, may_go_on: &go_on };
    let shrunk = sim::shrink_seed(&hasty(), seed, &how).expect("a plan that makes sense").expect("it fails");
    let Shrunk { tape, failure: short, steps: (before, after), tries, is_done } = &shrunk;
    assert_eq!(&short.signature, signature);
    assert!(after < before && *tries > 0 && *is_done, "{}", sim::how_far(&shrunk));
    assert_eq!(tape.expects, *signature);

    let once_more = sim::shrink_tape::<Hasty>(tape.clone(), &Shrinking::usual()).expect("a plan").expect("it fails");
    assert!(once_more.steps.1 <= *after);

    let folder = std::env::temp_dir().join(format!("compatibility-{}", std::process::id()));
    sim::write_folder::<Hasty>(&folder, &shrunk, "cargo test").expect("a folder that can be written");
    for (name, about) in sim::FILES {
        assert!(folder.join(name).is_file() && !about.is_empty(), "{name}");
    }
    let report = fs::read_to_string(folder.join("report.json")).expect("it was written");
    let tape = fs::read_to_string(folder.join("tape.json")).expect("it was written");
    fs::remove_dir_all(&folder).expect("no other process uses it");
    let report: serde_json::Value = serde_json::from_str(&report).expect("JSON");
    for field in ["subject", "scenario", "seed", "nodes", "steps", "trace_hash", "replay", "is_minimal"] {
        assert!(report.get(field).is_some(), "report.json has no field {field}: {report}");
    }
    for field in ["kind", "checker", "signature", "detail", "event", "virtual_ms"] {
        assert!(report["failure"].get(field).is_some(), "report.json has no field failure.{field}: {report}");
    }
    let played = sim::replay_tape::<Hasty>(&tape).expect("a tape").failure.expect("it fails");
    assert_eq!(&played.signature, signature);
}

#[test]
fn a_failure_is_drawn_and_explained() {
    let (seed, failure) = failing_seed();
    let scenario = hasty();
    let (world, report) = sim::record_seed(&scenario, seed).expect("a plan that makes sense");
    assert_eq!(report.failure.as_ref(), Some(&failure));
    let (records, nodes) = (world.records(), report.nodes);
    let slice = Slice::of(records, &failure);
    assert!(slice.contains(failure.event) && slice.events().count() == slice.len() && !slice.is_empty());
    for length in [Length::Slice, Length::Short, Length::Page, Length::Full] {
        let lines = timeline(nodes, records, &slice, length).lines().count();
        let least = match length {
            Length::Slice | Length::Short => slice.len(),
            Length::Page => slice.len().min(MOST_ON_A_PAGE),
            Length::Full => records.len() / 2,
        };
        assert!(lines > least, "{length:?}: {lines} lines");
    }
    assert!(mermaid(nodes, records, &slice).contains("sequenceDiagram"));
    assert!(shiviz(records, Some(&slice)).len() < shiviz(records, None).len() && SHIVIZ_PARSER.contains("clock"));

    let plan = scenario.plan(seed);
    let decisions = Decisions::default();
    let explanation = explain::explain::<Hasty>(&plan, seed, &decisions, &failure).expect("a plan that makes sense");
    let Explanation { necessary, needless: _, with_all, decisions, turns, reruns } = explanation;
    assert!(decisions.len() <= MOST_DECISIONS && with_all.of == REROLLS && reruns > 0);
    for Necessity { part, words, without } in &necessary {
        assert_eq!(*words, part.words(&plan, Hasty::MESSAGE_KINDS));
        assert!(without.failing <= without.of);
    }
    assert!(necessary.iter().any(|necessity| kind(&necessity.part) == "fault"), "{necessary:?}");
    let Turns { at_the_start: _, likely, certain } = turns;
    let TurningPoint { event, before: _, after } = likely;
    assert!(event <= certain.event && after.is_likely());
    assert!(Share { failing: 1, of: 1 }.is_likely());
}

fn kind(part: &Part) -> &'static str {
    match part {
        Part::Loss | Part::Duplication | Part::Reordering | Part::StaleReplay | Part::UnevenLatency => "network",
        Part::DiskLatency | Part::LostWrites | Part::TornWrites => "disk",
        Part::ClockDrift => "clock",
        Part::Fault(_) => "fault",
        Part::Operation(_) => "operation",
    }
}

#[test]
fn failures_can_be_built_for_a_users_own_tools() {
    let failure = Failure {
        kind: FailureKind::Divergence,
        checker: "mine".to_owned(),
        signature: "mine: n# differs".to_owned(),
        detail: "n1 differs".to_owned(),
        event: 3,
        virtual_ms: 7,
    };
    let kinds = [FailureKind::Safety, FailureKind::Liveness, FailureKind::Crash, FailureKind::Divergence];
    let codes = kinds.map(|kind| match kind {
        FailureKind::Safety => 2,
        FailureKind::Liveness => 3,
        FailureKind::Crash => 4,
        FailureKind::Divergence => 5,
    });
    assert_eq!(codes, [2, 3, 4, 5]);
    assert_eq!(serde_json::to_value(&failure).expect("plain data")["kind"], "divergence");
    let divergence = Divergence { event: 3, difference: Difference::OrderOfSends, first: None, second: None };
    let differences = [
        Difference::Event,
        Difference::Change,
        Difference::Sent,
        Difference::OrderOfSends,
        Difference::End,
        Difference::Hidden,
    ];
    let matching = differences.into_iter().find(|difference| match difference {
        Difference::OrderOfSends => true,
        Difference::Event | Difference::Change | Difference::Sent | Difference::End | Difference::Hidden => false,
    });
    assert_eq!(matching, Some(divergence.difference));
    assert!(divergence.to_string().contains(divergence.difference.name()));
    let violation = Violation { checker: "mine", detail: failure.detail };
    assert_eq!(violation.clone(), violation);
    assert_eq!(NodeId(0).to_string(), "n1");
}
