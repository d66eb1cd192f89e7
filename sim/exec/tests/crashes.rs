//! A crash names its cause.

use std::fs;
use std::process::ExitCode;

use sim::Scenario;
use sim::run::{Failure, finish, run_seed};
use sim_exec::Server;

use crate::c_program::CProgram;
use crate::servers::{edited, folder, run_command};
use crate::stories::assert_in_order;

/// `deployed.py`, which gets SIGTERM once, and then runs these statements. `top` is a further line of its file.
fn stopping_with(statements: &str, top: &str) -> Scenario<Server> {
    let script = format!(
        "import os, runpy, signal, sys, traceback\ndef close(*_):\n    {statements}\n\
         signal.signal(signal.SIGTERM, close)\nrunpy.run_path(sys.argv.pop(1), run_name='__main__')"
    );
    let file = format!("{top}\n[files]\n'main.py' = '''{script}\n'''\n[workload]");
    let upgrade = "classes = []\nplanned = [{ class = 'rolling_upgrade', at = '500ms', for = '10ms' }]";
    let edits = [("{dir}/", "main.py {dir}/"), ("[workload]", &file), ("classes = []", upgrade)];
    edited("tests/servers/deployed.toml", &edits)
}

fn failure_of(scenario: &Scenario<Server>) -> Option<Failure> {
    run_seed(scenario, 1).expect("the plan is valid").failure
}

#[test]
fn an_uncaught_exception_during_a_shutdown_fails_the_run() {
    if !sim_exec::is_available() {
        return;
    }
    let failure = failure_of(&stopping_with("raise KeyError(17)", "")).expect("the run fails");
    let cause = "after KeyError: #, in close (main.py)";
    assert_eq!(failure.signature, format!("crash/stops: the server has ended with exit code #, {cause}"));
    assert_in_order(&failure.detail, &["line 3, in close", "KeyError: 17", "shutting down after SIGTERM"]);
}

#[test]
fn a_server_that_only_logs_a_trace_may_exit_with_an_error() {
    if !sim_exec::is_available() {
        return;
    }
    let logs =
        "print('panic: no', flush=True)\n    try: 1 / 0\n    except Exception: traceback.print_exc(); os._exit(1)";
    assert_eq!(failure_of(&stopping_with(logs, "")), None);
}

#[test]
fn a_campaign_counts_the_exits_that_its_file_allows() {
    if !sim_exec::is_available() {
        return;
    }
    let _ = fs::remove_dir_all(folder());
    stopping_with("raise KeyError(17)", "may_exit = true");
    assert_eq!(run_command("fuzz --cluster @cluster.toml --seeds 1..3 --shard 0/1 --out @out"), ExitCode::SUCCESS);
    let shard = fs::read_dir(folder().join("out")).unwrap().next().unwrap().unwrap().path();
    let progress = fs::read_to_string(shard.join("progress.json")).unwrap();
    assert!(progress.contains("exit code 1 on SIGTERM, after KeyError: #, in close (main.py)\":2"), "{progress}");
}

#[test]
fn a_known_failure_may_be_named_by_its_last_line() {
    if !sim_exec::is_available() {
        return;
    }
    stopping_with("raise KeyError(17)", "ready = true\nfirst_starts = 'all'");
    let code_with = |line| {
        let entry = format!("crash: n# stops: the server has ended with exit code #: {line} (in a first start)");
        fs::write(folder().join("known"), entry).unwrap();
        run_command("fuzz --cluster @cluster.toml --seeds 1..2 --no-shrink --known @known")
    };
    assert_eq!(["KeyError: #", "IndexError: #"].map(code_with), [0, 4].map(ExitCode::from));
}

#[test]
fn the_report_of_a_sanitizer_fails_even_a_server_that_may_exit() {
    if !sim_exec::is_available() {
        return;
    }
    for (option, mistake, cause) in [
        ("-fsanitize=address", "use-after-free", "code 1, after AddressSanitizer: heap-use-after-free, in compact\n"),
        ("-fsanitize=thread", "race", "the server reports ThreadSanitizer: data race, in serve\n"),
    ] {
        let program = CProgram { keys: "may_exit = true", ..CProgram::compile_with("simulated/crashing.c", &[option]) };
        assert_in_order(&program.simulate_once(mistake, "", 0).failure, &["crash: ", cause, "#0 "]);
        assert_eq!(program.simulate_once("correct", "", 0).failure, "");
    }
}

#[test]
fn a_report_fails_the_run_from_a_file_without_a_summary_and_across_a_fault() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram {
        keys: "env.ASAN_OPTIONS = 'log_path=report:color=always:print_summary=0:halt_on_error=0'",
        ..CProgram::compile_with("simulated/crashing.c", &["-fsanitize=address", "-fsanitize-recover=address"])
    };
    let fault = |class| format!("{{ class = '{class}', at = '500ms', for = '10ms' }}");
    for planned in [String::new(), fault("crash"), fault("process_crash")] {
        let failure = program.simulate_once("use-after-free", &planned, 0).failure;
        assert_in_order(&failure, &["crash: ", "reports AddressSanitizer: heap-use-after-free, in compact\n"]);
    }
}

#[test]
fn an_end_is_named_by_the_function_or_the_error_that_has_caused_it() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram::compile("simulated/dying.c");
    for (arguments, end) in [
        ("libc", "by SIGSEGV, in apply"),
        ("jump", "by SIGSEGV, in apply"),
        ("libc raises", "by SIGSEGV, in apply"),
        ("libc crashes", "by SIGSEGV, in apply"),
        ("libc exits", "with exit code 2, in apply"),
        ("term crashes", "by SIGSEGV, in handle"),
        ("overflow", "by SIGSEGV, in descend"),
        ("assert", "by SIGABRT, after program: #:#: apply: Assertion `nowhere' failed., in apply"),
        ("helper raises", "by SIGABRT, after entry #, in apply"),
        ("raise", "by SIGABRT, after entry #, in apply"),
        ("trap", "by SIGILL, after entry #, in apply"),
        ("dump", "by SIGABRT, after entry #, in apply"),
        ("leader", "by SIGSEGV, after entry #, in assert_leader from apply"),
        ("colour", "with exit code 1, after entry #"),
        ("usage", "with exit code 1, after entry #"),
    ] {
        let failure = program.simulate_once(arguments, "", 0).failure;
        assert!(failure.contains(&format!("the server has ended {end}\n")), "{arguments}: {failure}");
    }
}

#[test]
fn the_report_of_a_command_fails_the_run_although_the_command_succeeds() {
    if !sim_exec::is_available() {
        return;
    }
    let keys = "setup = ['echo a.c:1:2: runtime error: division by zero']";
    let failure =
        CProgram { keys, ..CProgram::compile("simulated/crashing.c") }.simulate_once("correct", "", 0).failure;
    assert_in_order(&failure, &["crash: ", "a command reports UndefinedBehaviorSanitizer: division by zero"]);
}

#[test]
fn functions_that_differ_in_a_digit_or_have_no_names_have_different_signatures() {
    if !sim_exec::is_available() {
        return;
    }
    for (option, site) in [("-g", ", in parse_v1"), ("-s", ", in program+0x"), ("-fsanitize=address", ", in parse_v1")]
    {
        let program = CProgram::compile_with("simulated/dying.c", &[option]);
        let [first, again, second] = [("v1", 0), ("v1", 1), ("v2", 0)].map(|(argument, seed)| {
            let mut world = program.world(argument, "", seed);
            finish(&mut world);
            world.failure().expect("the run fails").signature.clone()
        });
        assert!(first.contains(site) && first == again && first != second, "{first}\n{again}\n{second}");
    }
}

#[test]
fn the_report_of_a_client_is_a_crash_although_the_client_goes_on() {
    if !sim_exec::is_available() {
        return;
    }
    for report in ["a.c:1:2: runtime error: division by zero", "==1==ERROR: AddressSanitizer: SEGV"] {
        let prints = format!("print('{report}', file=sys.stderr)\ncancelled = set()");
        let failure = failure_of(&edited("tests/servers/calls.toml", &[("cancelled = set()", &prints)]));
        assert_in_order(&failure.expect("the run fails").signature, &["crash/stops: ", "the client program reports "]);
    }
}

#[test]
fn a_report_fails_the_run_even_if_a_pipe_swallows_it() {
    let server = "\"sh -c '(echo a.c:1:2: runtime error: division by zero >&2) 2>&1 | sleep 1000' ";
    if sim_exec::is_available() {
        let failure = failure_of(&edited("tests/servers/calls.toml", &[("\"redis-server ", server)]));
        assert_in_order(&failure.expect("the run fails").signature, &["crash/stops: ", "the server reports Undefined"]);
    }
}
