//! Set-up, readiness, roles, client machines, and the verdicts at the end of a run.

use std::fs;
use std::process::ExitCode;

use sim::Scenario;
use sim::run::record_seed;
use sim::trace::{Length, Slice, timeline};
use sim_exec::Server;

use crate::servers::{assert_clean, assert_found, assert_never_passes, edited, folder};

const NO_FIRST_STARTS: &str = "first_starts = 'none'";
const CRASH: &str = "planned = [{ class = 'crash', at = '800ms', for = '10ms' }]";
const UPGRADE: &str = "planned = [{ class = 'rolling_upgrade', at = '500ms', for = '10ms' }]";

/// `deployed.py` with these habits, and with further lines at the top of its file, in `[workload]` and in `[faults]`.
fn deployed(habits: &str, [top, workload, faults]: [&str; 3]) -> Scenario<Server> {
    let nodes = if top.contains("nodes =") { "" } else { "nodes = 1" };
    edited(
        "tests/servers/deployed.toml",
        &[
            ("py plain", &format!("py {habits}")),
            ("nodes = 1", &format!("{nodes}\n{top}")),
            ("port = 80", &format!("port = 80\n{workload}")),
            ("classes = []", &format!("classes = []\n{faults}")),
        ],
    )
}

/// The timeline of a clean run.
fn clean_timeline(scenario: &Scenario<Server>) -> String {
    let (world, report) = record_seed(scenario, 1).expect("the plan is valid");
    assert_eq!(report.failure, None);
    timeline(1, world.records(), &Slice::default(), Length::Full)
}

#[test]
fn seeds_start_from_the_disks_of_the_set_up_and_a_first_start_repeats_it() {
    if !sim_exec::is_available() {
        return;
    }
    let with = |starts| deployed("needs-set-up", [&format!("setup = ['touch installed']\n{starts}"), "", CRASH]);
    assert!(!clean_timeline(&with(NO_FIRST_STARTS)).contains("touch installed"));
    assert!(clean_timeline(&with("first_starts = 'all'")).contains("touch installed"));
}

#[test]
fn a_failure_in_a_first_start_is_marked() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = deployed("needs-set-up", ["ready = true\nfirst_starts = 'all'", "", ""]);
    assert_never_passes(&scenario, "crash", "(in a first start)");
}

#[test]
fn a_command_of_the_set_up_that_fails_is_reported_with_its_output() {
    if !sim_exec::is_available() {
        return;
    }
    let top = format!("cluster_setup = ['ls no-such-file']\n{NO_FIRST_STARTS}");
    assert_never_passes(&deployed("", [&top, "", ""]), "liveness", "cannot access 'no-such-file'");
}

#[test]
fn faults_wait_until_the_cluster_is_ready() {
    if !sim_exec::is_available() {
        return;
    }
    let text = clean_timeline(&deployed("slow", [&format!("ready = true\n{NO_FIRST_STARTS}"), "", CRASH]));
    let ms_of = |mark: &str| -> u32 {
        let row = text.lines().find(|row| row.contains(mark)).expect("it is in the timeline");
        row.trim().split('.').next().and_then(|ms| ms.parse().ok()).expect("a row begins with its time")
    };
    assert!(
        ms_of("READY") >= 20_000 && (800..=801).contains(&(ms_of("FAULT power failure") - ms_of("READY"))),
        "{text}"
    );
}

#[test]
fn a_cluster_that_is_never_ready_is_reported_with_the_last_lines_of_its_servers() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = deployed("slow", [&format!("ready = true\nready_within = '5s'\n{NO_FIRST_STARTS}"), "", ""]);
    assert_never_passes(&scenario, "liveness", "the cluster is not ready after 5000 ms");
    assert_never_passes(&scenario, "liveness", "warming up");
}

/// The timeline of a run with two roles and a planned kill with these keys, and how often each role starts in it.
fn run_with_kill(keys: &str) -> (String, [usize; 2]) {
    let roles = "[[role]]\nname = 'store'\ncommand = \"/usr/bin/env python3 {dir}/deployed.py\"\n\
                 [[role]]\nname = 'agent'\ncommand = 'sleep 1000'\n[workload]";
    let kill = format!("classes = []\nplanned = [{{ class = 'process_crash', at = '500ms', {keys} }}]");
    let edits = [("command =", "# "), ("[workload]", roles), ("classes = []", &kill)];
    let text = clean_timeline(&edited("tests/servers/deployed.toml", &edits));
    let starts = |word| text.lines().filter(|row| row.contains("machine: starts") && row.contains(word)).count();
    let counts = ["deployed.py", "sleep"].map(starts);
    (text, counts)
}

#[test]
fn one_process_of_a_machine_is_killed_alone_and_the_timeline_names_it() {
    if !sim_exec::is_available() {
        return;
    }
    let (text, starts) = run_with_kill("role = 'agent', for = '10ms'");
    assert_eq!(starts, [1, 2], "{text}");
    assert!(text.contains("crash of the process agent of {n1}"), "{text}");
}

#[test]
fn a_kill_without_a_role_hits_all_processes_whatever_its_length() {
    if !sim_exec::is_available() {
        return;
    }
    for length in ["10ms 1ns", "10ms 2ns"] {
        let (text, starts) = run_with_kill(&format!("for = '{length}'"));
        assert_eq!(starts, [2, 2], "{text}");
    }
}

#[test]
fn a_kill_that_was_drawn_for_a_client_machine_hits_a_server_with_roles() {
    if !sim_exec::is_available() {
        return;
    }
    let kills = |command: &str| {
        let tables = format!("{command}\n[workload]\nmachines = 3");
        let edits = [("command =", "# "), ("[workload]", &tables), ("classes = []", "classes = ['process_crash']")];
        let scenario = edited("tests/servers/deployed.toml", &edits);
        let in_seed = |seed| {
            let (_, report) = record_seed(&scenario, seed).expect("the plan is valid");
            report.totals.faults[sim::FaultClass::ProcessCrash]
        };
        [1, 2, 3, 4].map(in_seed)
    };
    let without_roles = kills("command = 'sleep 1000'");
    assert_ne!(without_roles, [0; 4]);
    assert_eq!(kills("[[role]]\nname = 'store'\ncommand = 'sleep 1000'"), without_roles);
}

#[test]
fn a_client_on_its_own_machine_follows_redirects() {
    if !sim_exec::is_available() {
        return;
    }
    assert_clean(&deployed("", ["nodes = 2", "machines = 1\nnodes = [2]", ""]));
}

#[test]
fn a_write_that_is_answered_with_303_has_happened_even_if_its_result_cannot_be_fetched() {
    if !sim_exec::is_available() {
        return;
    }
    assert_clean(&deployed("points-to-a-closed-port points-to-the-value", ["without = ['rounds']", "", ""]));
}

#[test]
fn a_server_that_detaches_is_told_to_stay_in_the_foreground() {
    if !sim_exec::is_available() {
        return;
    }
    let detail = |command: &str, top: &str| {
        let command = format!("{top}\ncommand = \"sh -c '{command}'\"\n#");
        let scenario = edited("tests/servers/deployed.toml", &[("command =", &command)]);
        record_seed(&scenario, 1).expect("the plan is valid").1.failure.expect("the run fails").detail
    };
    let advice = "A server must stay in the foreground";
    assert!(detail("sleep 1000 &", "").contains(advice));
    assert!(detail("sleep 1000 &", "may_exit = true").contains(advice));
    assert!(!detail("exit 0", "").contains(advice) && !detail("sleep 1000 & exit 1", "").contains(advice));
}

#[test]
fn a_server_that_takes_one_read_for_a_whole_request_is_found() {
    if !sim_exec::is_available() {
        return;
    }
    assert_found(&deployed("one-read", [""; 3]), "linearizability");
}

#[test]
fn every_written_key_is_read_at_the_end() {
    if !sim_exec::is_available() {
        return;
    }
    assert_never_passes(&deployed("forgets-first", ["", "keys = 1000", CRASH]), "linearizability", "");
}

#[test]
fn every_server_must_read_every_key_at_the_end() {
    if !sim_exec::is_available() {
        return;
    }
    assert_never_passes(&deployed("fails-one-key", ["nodes = 2", "", ""]), "liveness", "the last try, of k5");
}

#[test]
fn a_write_must_succeed_at_the_end() {
    if !sim_exec::is_available() {
        return;
    }
    assert_never_passes(&deployed("read-only-later", ["", "", CRASH]), "liveness", "503");
}

#[test]
fn a_server_that_ignores_sigterm_fails_unless_the_file_lets_it_be_killed() {
    if !sim_exec::is_available() {
        return;
    }
    assert_never_passes(&deployed("ignores-sigterm", ["", "", UPGRADE]), "liveness", "does not end after SIGTERM");
    assert_clean(&deployed("ignores-sigterm", ["kill_after = '1s'", "", UPGRADE]));
    assert_clean(&deployed("ignores-sigterm", ["stop_signal = 'int'", "", UPGRADE]));
}

#[test]
fn run_is_empty_after_a_boot() {
    if !sim_exec::is_available() {
        return;
    }
    assert_clean(&deployed("locks", ["", "", CRASH]));
}

#[test]
fn a_replay_stops_at_a_time_and_leaves_the_disks() {
    if !sim_exec::is_available() {
        return;
    }
    deployed("", [""; 3]);
    let paths = ["cluster.toml", "disks"].map(|name| folder().join(name).display().to_string());
    let [file, disks] = paths.each_ref().map(String::as_str);
    let files_at = |time| {
        // An earlier replay may have left it.
        let _ = fs::remove_dir_all(disks);
        let arguments = ["servers", "replay", "1", "--cluster", file, "--until", time, "--disks", disks];
        let program = sim_exec::add_to(sim::command_line::Program::new("servers", "1"));
        assert_eq!(program.run(arguments.iter().map(Into::into)), ExitCode::SUCCESS);
        fs::read_dir(format!("{disks}/n1")).expect("the disk was written").count()
    };
    assert!(files_at("1ms") == 0 && files_at("100ms") > 0);
}

#[test]
fn a_replay_that_stops_at_a_time_checks_the_history_so_far() {
    if !sim_exec::is_available() {
        return;
    }
    deployed("cuts-values", ["", "value_bytes = 100", ""]);
    let file = folder().join("cluster.toml").display().to_string();
    let exit_code_at = |time| {
        let arguments = ["servers", "replay", "1", "--cluster", &file, "--until", time, "--json"];
        sim_exec::add_to(sim::command_line::Program::new("servers", "1")).run(arguments.iter().map(Into::into))
    };
    assert_eq!(["1ms", "900ms"].map(exit_code_at), [ExitCode::SUCCESS, ExitCode::FAILURE]);
}
