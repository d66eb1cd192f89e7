//! The clients of each workload bring about the classic races of its operations. `simulated/racing.c` has those bugs.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};

use sim::plan::{ClientModel, Clients};
use sim::run::{World, finish, run_seed};
use sim::tape::Tape;
use sim::{Campaign, CampaignReport, Scenario};
use sim_exec::Server;

use crate::c_program::CProgram;

const REGISTER: &str = "operations = ['get', 'put', 'cas', 'delete'], value_bytes = 72";
/// Short runs, in which only the clients can cause a race.
const NO_FAULTS: &str = "faults = { classes = [], runs = 'dense', requests = 300 }";
/// Most bugs take one or two seeds. A search ends at its first failure.
const SEARCHED_SEEDS: u64 = 100;

fn compile() -> Option<CProgram> {
    sim_exec::is_available().then(|| CProgram::compile("simulated/racing.c"))
}

/// One server with this `bug`. `workload` has further keys of that table, and `keys` further lines.
fn cluster(program: &CProgram, bug: &str, workload: &str, keys: &str) -> Scenario<Server> {
    let text = format!(
        "nodes = 1\ncommand = './program serve {bug}'\ntimeout = '100ms'\nmay_exit = true\n{keys}\n\
         workload = {{ protocol = 'program', command = './program ask {{server}}', machines = 1, {workload} }}"
    );
    let file = program.folder.join("cluster.toml");
    fs::write(&file, text).expect("the folder is writable");
    sim_exec::scenario(file).expect("the file is valid")
}

fn campaign(scenario: &Scenario<Server>, seeds: u64) -> CampaignReport {
    Campaign { seeds: 1..1 + seeds, jobs: 1, fail_fast: true }.run(scenario, |_| true).expect("the plans are valid")
}

/// The correct server passes with `workload`, and each of the `bugs` fails with a text that contains its second part.
#[track_caller]
fn assert_finds(workload: &str, bugs: &[(&str, &str)]) {
    let Some(program) = compile() else { return };
    assert_eq!(campaign(&cluster(&program, "none", workload, NO_FAULTS), 1).failures, []);
    for (bug, text) in bugs {
        let failure = campaign(&cluster(&program, bug, workload, NO_FAULTS), SEARCHED_SEEDS).failures.pop();
        assert!(failure.as_ref().is_some_and(|(_, it)| it.detail.contains(text)), "{bug}: {failure:?}");
    }
}

#[test]
fn the_races_of_gets_puts_and_deletes_are_found() {
    assert_finds(REGISTER, &["stale-cache", "early-reply", "torn-put", "read-repair"].map(|bug| (bug, "✗ client")));
}

#[test]
fn the_races_of_compare_and_sets_are_found() {
    assert_finds(REGISTER, &["cas-twice", "cas-over-put", "cas-over-delete"].map(|bug| (bug, "✗ client")));
}

#[test]
fn each_broken_guarantee_of_a_session_is_found() {
    for (promise, bug) in [
        ("read-your-writes", "lagging-replica"),
        ("monotonic-reads", "two-replicas"),
        ("monotonic-writes", "lagging-shard"),
        ("writes-follow-reads", "lagging-shard"),
    ] {
        assert_finds(&format!("promises = ['{promise}']"), &[(bug, promise)]);
    }
}

#[test]
fn the_races_of_sets_logs_and_queues_are_found() {
    assert_finds("kind = 'set'", &[("same-slot", "lost"), ("moving-scan", "stale")]);
    assert_finds("kind = 'log'", &[("same-slot", "conflict"), ("skips-holes", "gap")]);
    assert_finds("kind = 'queue'", &[("same-slot", "lost"), ("peek-then-pop", "duplicated")]);
}

#[test]
fn the_races_of_transactions_are_found() {
    let snapshots = "kind = 'list-append', promises = ['snapshot-isolation']";
    assert_finds(snapshots, &[("lost-update", "transaction"), ("read-skew", "transaction")]);
    assert_finds("kind = 'list-append', promises = ['serializable']", &[("write-skew", "G2")]);
}

#[test]
fn the_races_of_locks_are_found() {
    let bugs = ["check-then-grant", "frees-any", "check-then-free"].map(|bug| (bug, "two-holders"));
    assert_finds("kind = 'lock'", &bugs);
    assert_finds("kind = 'lock', promises = ['mutual-exclusion', 'fencing']", &[("early-token", "stale-token")]);
}

#[test]
fn a_quarter_of_the_compare_and_sets_succeed_among_many_clients_on_one_key() {
    let Some(program) = compile() else { return };
    let workload = "operations = ['get', 'put', 'cas'], keys = 1, clients = 8, read_percent = 20";
    let scenario = cluster(&program, "none", workload, "faults = { classes = [], runs = 'dense', requests = 400 }");
    // Some dense runs have no compare-and-set.
    let of_run = |seed| run_seed(&scenario, seed).ok()?.totals.features.requests.0[0].operations.get("cas").copied();
    let cas = (1..SEARCHED_SEEDS).find_map(of_run).expect("some run has them");
    assert!(4 * cas.succeeded >= cas.tried && cas.succeeded < cas.tried, "{cas:?}");
}

#[test]
fn a_tape_that_names_no_clients_keeps_the_early_ones() {
    let Some(program) = compile() else { return };
    let plan = cluster(&program, "none", REGISTER, "faults = { classes = [], runs = 'light' }").plan(1);
    let (scenario, expects) = ("cluster".to_owned(), "clean".to_owned());
    let json = Tape { scenario, seed: 1, expects, plan, decisions: Default::default() }.write::<Server>();
    let read = |json: &str| Tape::read::<Server>(json).expect("a valid tape");
    assert_eq!(read(&json).plan.client_model, ClientModel::Racing);

    let early = read(&json.replace("\"client_model\": \"racing\",", ""));
    let mut world = World::<Server>::recording(read(&early.write::<Server>()).plan, 1).expect("the plan is valid");
    finish(&mut world);
    let swaps = world.history().ops().iter().filter_map(|op| match op.access.verb {
        sim::linearizability::Verb::CompareAndSet { expected, .. } => Some((op, expected)),
        _ => None,
    });
    let expects_previous = swaps.map(|(op, expected)| {
        let previous = (u64::from(op.client) + 1) * 10_000_000 + u64::from(op.number);
        expected == Some(sim::linearizability::Value::of(previous.to_string().as_bytes()))
    });
    assert_eq!(expects_previous.reduce(|all, next| all && next), Some(true));
}

/// A client program whose requests each take 350 ms. Its argument is the path of the program.
const SLOW: &str = r#"while read -r call; do sleep 0.35; echo "$call" | "$1" ask n1; done"#;

#[test]
fn a_campaign_whose_requests_the_simulator_mostly_refuses_is_no_pass_until_it_has_a_longer_timeout() {
    let Some(program) = compile() else { return };
    fs::write(program.folder.join("slow.sh"), SLOW).expect("the folder is writable");
    let complaint = |timeout_ms: u64| {
        let text = format!(
            "nodes = 1\ncommand = './program serve none'\ntimeout = '{timeout_ms}ms'\n\
             faults = {{ classes = [], runs = 'light', duration = '3s' }}\n\
             workload = {{ protocol = 'program', command = 'sh {{dir}}/slow.sh {{dir}}/program', machines = 1 }}"
        );
        fs::write(program.folder.join("cluster.toml"), text).expect("the folder is writable");
        let mut plan = sim_exec::scenario(program.folder.join("cluster.toml")).expect("the file is valid").plan(1);
        // The least patient clients that a seed can draw.
        let timeout_ns = timeout_ms * 1_000_000 / 4;
        (plan.clients, plan.recovery) = (Clients::Closed { count: 3, think_ns: (1, 1_000), timeout_ns }, None);
        let scenario = Scenario::<Server>::new("slow", "", &[], move |_| plan.clone());
        let panic = catch_unwind(AssertUnwindSafe(|| sim::check(&scenario, 1))).err()?;
        Some(panic.downcast::<String>().expect("a text").split_whitespace().collect::<Vec<_>>().join(" "))
    };
    let text = complaint(100).unwrap_or_default();
    assert!(text.contains("the simulator has refused") && text.contains("Raise `timeout` to four times"), "{text}");
    assert_eq!(complaint(4 * 350), None);
}
