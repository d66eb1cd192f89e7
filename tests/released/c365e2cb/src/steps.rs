//! Tapes with the faults of format 2.

use std::io;
use std::sync::Mutex;
use std::time::Duration;

use serde_json::{Value, json};
use sim::faults::{Fault, Milestone, StepFault, TimedFault};
use sim::net::{TcpListener, TcpStream};
use sim::plan::{Clients, DiskPlan, Network, Plan};
use sim::script::PerRun;
use sim::tape::{CLEAN, Decisions, Tape};
use sim::{FaultClass, Test};
use tokio::io::AsyncReadExt;
use tokio::time::sleep;

use crate::{MS, assert_fails_as_before, store, stored};

/// The subject of every `Test`.
type Hosts = sim::program::Process<sim::script::System>;

/// So many hosts note what they notice in one second. The run then fails with their notes, so its signature shows what
/// each fault has done. A signature has no numbers, so the notes name the hosts by letters, from A.
fn noticing(hosts: u8) -> Test {
    let notes = PerRun::new(|| Mutex::new((Vec::new(), [false; 11])));
    let host = async move |number: u8| -> io::Result<()> {
        let note = |text| notes.get().lock().expect("no panic").0.push(format!("{} {text}", char::from(64 + number)));
        if std::mem::replace(&mut notes.get().lock().expect("no panic").1[usize::from(number)], true) {
            note("restarts");
        }
        if number == 1 {
            if sim::knob("limit", false, true) {
                note("has a small knob");
            }
            let listener = TcpListener::bind("0.0.0.0:7").await?;
            let _first = listener.accept().await?;
            if listener.accept().await.is_err() {
                note("cannot accept");
            }
        } else if number == 2 {
            sleep(Duration::from_millis(50)).await;
            let read = TcpStream::connect("host-1:7").await?.read(&mut [0]).await;
            if read.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionReset) {
                note("is reset");
            }
            sleep(Duration::from_millis(200)).await;
            let _second = TcpStream::connect("host-1:7").await;
        }
        std::future::pending().await
    };
    let wait = async |_| {
        sleep(Duration::from_secs(1)).await;
        Ok(())
    };
    // A tape expects the first line of a failure. A second line keeps the path of this file out of it.
    let report = move || Err((notes.get().lock().expect("no panic").0.join(", ") + "\nare the notes").into());
    Test::new().hosts("host", hosts, host).client("app", wait).after(report)
}

#[test]
fn steps_hit_their_hosts() {
    // A tape has no code. It finds that in the scenarios that this thread has made.
    let _scenario = noticing(10).scenario("hosts");
    assert_fails_as_before::<Hosts>("steps", "invariant");
    let notes = "A has a small knob, B is reset, A cannot accept, I restarts, C restarts, J restarts";
    assert!(stored("steps").contains(notes));
}

#[test]
fn the_new_fault_classes_are_in_a_ready_made_nemesis() {
    assert_ne!(FaultClass::ConnectionReset, FaultClass::AcceptError);
    assert!(sim::Nemesis::crashes().faults.contains(&FaultClass::ConnectionReset));
}

fn step(ms: u64, step: Value) -> TimedFault {
    TimedFault::at(ms * MS, Fault::Step(serde_json::from_value::<StepFault>(step).expect("a step")))
}

/// A step with each effect. They are only loaded, since no subject has them all.
fn all_effects() -> Vec<TimedFault> {
    let on_hosts = r#"[
        {"partition": {}}, {"partition": {"peers": [1]}}, {"one_way_partition": {"to": [1]}}, "client_partition",
        {"clog": {"to": [1], "room": 2, "is_swizzled": true}}, "reset_connections", "fail_accepts",
        "crash", {"crash_together": {"apart_ns": 5, "order": [1]}}, "kill", "terminate", "upgrade", "pause",
        {"reordering_pause": {"apart_ns": 5}}, {"hold_threads": {"one_in": 2, "longest_ns": 5}},
        {"hold_tasks": {"polls": 1, "after": 2, "each_ns": 5, "times": 3, "at": "operation"}},
        {"hold_tasks": {"polls": 1, "after": 2, "each_ns": 5, "times": 3, "at": "taken_lock"}},
        {"hold_tasks": {"polls": 1, "after": 2, "each_ns": 5, "times": 3, "at": "write"}},
        {"hold_tasks": {"polls": 1, "after": 2, "each_ns": 5, "times": 3, "at": "spawn"}},
        "stall_disk", {"slow_disk": {"extra_ns": 5}}, {"fail_writes": {"error": "full", "down_ns": 5}},
        {"fill_disk": {"room_bytes": 2}}, {"fail_append": {"after": 2, "is_partial": true}},
        {"delay_files": {"operations": 2, "each_ns": 5}}, {"wipe": {"ask_every_ns": 1000000}},
        "lying_sync", "bit_rot", "lose_log", {"step_clock": {"by_ns": -5}}, "freeze_clock"
    ]"#;
    let on_cluster = r#"[
        {"cut": {"shape": "isolated", "links": [{"from": [0], "to": [1]}]}},
        {"hold": {"kind": 0, "room": 2, "until": "restarted", "after_ns": 5}},
        {"fault_points": {"groups": 1, "calls": 2}}, {"reseed": {"salt": 2}}, "measure_growth"
    ]"#;
    let list = |text| serde_json::from_str::<Vec<Value>>(text).expect("a list").into_iter();
    let mut steps: Vec<_> = list(on_hosts).map(|effect| step(1, json!({"hosts": [0], "effect": effect}))).collect();
    steps.extend(list(on_cluster).map(|effect| step(1, json!({"effect": effect}))));
    let mut all_keys = json!({"hosts": [0], "role": 1, "effect": "kill", "for_ns": 5, "spared": [2], "at_once": true});
    (all_keys["needs_compound_write"], all_keys["aims_at_receivers"]) = (true.into(), true.into());
    steps.push(step(1, all_keys));
    let milestones = [Milestone::Call, Milestone::Sync, Milestone::Write, Milestone::Compaction, Milestone::Recovery];
    steps.extend(milestones.map(|at| TimedFault::at(MS, Fault::fast_forward(at, 5))));
    steps
}

#[test]
fn a_tape_with_every_effect_loads() {
    let _scenario = noticing(3).scenario("hosts");
    assert_eq!(Tape::read::<Hosts>(&stored("effects")).expect("a tape").plan.faults, all_effects());
}

/// A tape of one second in which nothing goes wrong except for `faults`. It has no recovery phase.
pub fn quiet_tape<S>(scenario: &str, plan: Plan<S>, faults: Vec<TimedFault>) -> Tape<S> {
    let plan = Plan {
        duration_ns: 1_000 * MS,
        network: Network { latency_ns: (MS / 10, MS / 10), ..Network::default() },
        links: Vec::new(),
        disk: DiskPlan { write_ns: (MS / 10, MS / 10), ..DiskPlan::default() },
        clock_drift_ppm: vec![0; plan.nodes.into()],
        clients: Clients::Closed { count: 0, think_ns: (MS, MS), timeout_ns: 200 * MS },
        faults,
        heal: None,
        ..plan
    };
    Tape { scenario: scenario.to_owned(), seed: 1, expects: CLEAN.to_owned(), plan, decisions: Decisions::default() }
}

#[test]
#[ignore = "it shows how the stored tapes were made"]
fn tapes_can_be_written() {
    let plan = noticing(3).scenario("hosts").plan(1);
    store("effects", &quiet_tape("hosts", plan, all_effects()).write::<Hosts>());
    let scenario = noticing(10).scenario("hosts");
    let faults = vec![
        TimedFault::at(0, serde_json::from_value(json!({"small_knobs": {"groups": u64::MAX}})).expect("a fault")),
        step(100, json!({"hosts": [0], "effect": "reset_connections"})),
        step(200, json!({"hosts": [0], "effect": "fail_accepts", "for_ns": 200 * MS})),
        step(500, json!({"hosts": [2], "effect": "crash", "for_ns": 200 * MS})),
        step(550, json!({"hosts": [8], "effect": "kill", "for_ns": 50 * MS})),
        step(800, json!({"hosts": [9], "effect": "terminate", "for_ns": 50 * MS})),
    ];
    let mut tape = quiet_tape("hosts", scenario.plan(1), faults);
    tape.expects = sim::run::run_tape::<Hosts>(&tape).expect("a valid plan").failure.expect("the notes").signature;
    store("steps", &tape.write::<Hosts>());
}
