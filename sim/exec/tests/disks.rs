//! Reads that take time, the shrinking of a loss after a failed sync, and the way back after the loss of a disk.

use sim::Scenario;
use sim::faults::Effect;
use sim::plan::Plan;
use sim::run::run_plan;
use sim::shrink::{Shrinking, shrink_seed};
use sim_exec::Server;

use crate::servers::edited;

/// A server that begins with a shell `script`, and has these lines in `[faults]`.
fn scripted(script: &str, faults: &str) -> Scenario<Server> {
    let command = format!("files.script = '''{script}\nexec \"$@\"'''\ncommand = \"sh script ");
    edited("tests/servers/deployed.toml", &[("command = \"", &command), ("classes = []", faults)])
}

#[test]
fn reads_take_time_while_the_faults_last_if_the_file_allows_pauses() {
    if !sim_exec::is_available() {
        return;
    }
    let script = "seq 300 > table; sleep 0.2; began=$(date +%s%N); dd if=table of=/dev/null bs=1\n\
        [ $(($(date +%s%N) - began)) -lt 100000000 ] || exit 1";
    let slowest_plan = |class: &str| {
        let scenario = scripted(script, &format!("runs = 'dense'\nclasses = ['{class}']"));
        (0..100).map(|seed| scenario.plan(seed)).find(|plan| serde_json::json!(plan.settings)["read_time"] == "100us")
    };
    assert!(slowest_plan("crash").is_none());
    let plan =
        Plan { bursts: Vec::new(), steps: Vec::new(), ..slowest_plan("pause").expect("some plan has slow reads") };
    let failure =
        |duration_ns| run_plan::<Server>(&Plan { duration_ns, ..plan.clone() }, 1).expect("it is valid").failure;
    assert!(failure(1_000_000_000).is_some_and(|failure| failure.detail.contains("exit code 1")));
    assert_eq!(failure(100_000_000), None);
}

#[test]
fn shrinking_first_tries_a_failed_sync_with_the_power_failure_that_lost_its_write() {
    if !sim_exec::is_available() {
        return;
    }
    let script = "if [ -e log ]; then tr -d '\\0' < log | cmp - log || exit 1; fi\n\
        while sleep 0.05; do seq 3000 >> log; sync log; done &";
    let classes = ["pause", "pause", "io_error", "pause", "pause", "pause", "pause", "crash"];
    let fault = |(step, class)| format!("{{ class = '{class}', at = '{}ms', for = '100ms' }},", 200 * step);
    let planned: String = (1..).zip(classes).map(fault).collect();
    let scenario = scripted(script, &format!("classes = []\nplanned = [{planned}]"));
    // It ends with the first try that passes.
    let how = Shrinking { most_events: 1, jobs: 1, ..Shrinking::usual() };
    let shrunk = shrink_seed(&scenario, 1, &how).expect("the plan is valid").expect("the seed fails");
    assert_eq!(shrunk.tape.plan.steps.len(), 2, "{:?}", shrunk.tape.plan.steps);
}

#[test]
fn a_server_that_has_lost_its_disk_runs_rejoin_and_must_work_again() {
    if !sim_exec::is_available() {
        return;
    }
    let failure_with = |rejoin: &str| {
        let keys = format!("nodes = 3\nrejoin = \"{rejoin}\"");
        let classes = "classes = ['empty_disk', 'partition']";
        let scenario = edited("tests/servers/deployed.toml", &[("nodes = 1", &keys), ("classes = []", classes)]);
        // Only n1 has data.
        let spares_n1 = |plan: &Plan<_>| {
            plan.faults().any(|it| matches!(it.effect, Effect::EmptyDisk { .. }) && !it.hosts.contains(sim::NodeId(0)))
        };
        let plan = (0..100).map(|seed| scenario.plan(seed)).find(spares_n1).expect("some plan loses such a disk");
        run_plan::<Server>(&plan, 1).expect("it is valid").failure
    };
    let python = if std::path::Path::new("/usr/bin/python3").exists() { "/usr/bin/python3" } else { "python3" };
    assert_eq!(failure_with(&format!("{python} {{dir}}/deployed.py plain")), None);
    let failure = failure_with("sh -c 'echo it cannot rejoin; exit 1'").expect("one server never works again");
    assert!(failure.checker == "liveness" && failure.detail.contains("it cannot rejoin"), "{failure:?}");
}
