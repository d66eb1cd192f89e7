//! Reports say where a server has crashed or hangs.

use crate::project::{Project, assert_has};

#[test]
fn a_crash_a_deadlock_and_an_endless_loop_name_their_lines() {
    let Some(project) = Project::in_c() else { return };
    for (mistake, code, activity) in
        [("segfault", 4, "has got SIGSEGV"), ("deadlock", 3, "waits for a futex"), ("endless-loop", 3, "spins")]
    {
        project.describe(1, mistake, "");
        let (inner, outer) = (project.line(mistake), project.line("store"));
        let stack = format!("thread … of server {activity}…compact ({inner})…store ({outer})…main (");
        assert_has(&project.replay("--json", code), &stack);
    }
}

#[test]
fn a_stack_leads_through_a_handler_and_the_signature_names_the_fault() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "handled", "");
    let signature = "\"crash/stops: the server has ended by SIGABRT, in compact\"";
    let (handler, fault) = (project.line("give_up"), project.line("segfault"));
    assert_has(&project.replay("--json", 4), &format!("{signature}…give_up ({handler})…compact ({fault})…main ("));
    for (end, code) in [("and has printed nothing", 0), ("in store", 4)] {
        let entry = format!("crash: n# stops: the server has ended by SIGABRT, {end}");
        std::fs::write(project.folder.join("known"), entry).expect("the folder is writable");
        project.run("./raft-sim fuzz --cluster cluster.toml --seeds 1..2 --no-shrink --known known", code);
    }
}

#[test]
fn a_stall_quotes_an_earlier_panic_and_folds_the_frames_of_the_runtime() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "panic", "");
    let text = project.replay("--json", 3);
    assert_has(&text, "is stalled…printed this earlier:…| panic: no room…frames of the runtime, from sleep…compact (");
    assert!(!text.contains("_start"), "{text}");
}

#[test]
fn a_refusal_to_stop_shows_all_threads_and_groups_equal_ones() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "deaf", "faults.planned = [{ class = 'rolling_upgrade', at = '50ms', for = '10ms' }]");
    let (accept, idle) = (project.line("accept"), project.line("idle"));
    let idlers = format!("thread … (idler) of server sleeps in clock_nanosleep, like 1 more:…idle ({idle})");
    assert_has(&project.replay("--json", 3), &format!("does not end after SIGTERM…waits in accept…{accept}…{idlers}"));
}

#[test]
fn machines_that_hang_alike_before_they_are_ready_share_a_stack() {
    let Some(project) = Project::in_c() else { return };
    project.describe(2, "early", "ready = true");
    assert_has(&project.replay("--json", 3), &format!("is not ready…on {{n1 n2}}:…main ({})", project.line("early")));
}

#[test]
fn a_long_computation_has_a_stack_in_c_and_go() {
    for project in [Project::in_c(), Project::in_go()].into_iter().flatten() {
        project.describe(1, "computation", "longest_computation = '200ms'");
        let stack = format!("server computes:…compact (store.…store ({})…main", project.line("store"));
        assert_has(
            &project.replay("--json", 6),
            &format!("\"simulator_limit/meets_limit: a thread has run for…{stack}"),
        );
    }
}

#[test]
fn a_preempted_run_says_so_and_gets_neither_a_tape_nor_a_verdict_on_liveness() {
    let Some(project) = Project::in_c() else { return };
    let fuzz = |mistake: &str, code| {
        project.describe(1, &format!("{mistake}+wait"), "longest_computation = '400ms'");
        project.run(&format!("./raft-sim fuzz --cluster cluster.toml --count 1 --out out-{mistake}"), code)
    };
    assert_has(&fuzz("none", 0), "was preempted…may not replay");
    assert_has(&fuzz("deadlock", 6), "no verdict on liveness…no tape");
    assert_has(&fuzz("segfault", 4), "SIGSEGV…may not replay…no tape");
    assert_has(&project.run("./raft-sim shrink 0 --cluster cluster.toml", 2), "gets no tape");
    assert_eq!(project.run("find . -name tape.json -o -name original.json", 0).trim(), "");
}

#[test]
fn a_wait_with_a_long_inner_loop_is_preempted() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "nested", "longest_computation = '400ms'");
    assert_has(&project.run("./raft-sim fuzz --cluster cluster.toml --count 1", 0), "may not replay");
}

#[test]
fn optimised_cpp_and_rust_have_readable_names() {
    let Some(cpp) = Project::new("g++ -g -O2", "throwing.cpp") else { return };
    cpp.describe(1, "", "");
    assert_has(
        &cpp.replay("--json", 4),
        &format!(", in storage::Log::compact\"…storage::Log::compact ({})…main (", cpp.line("compact")),
    );
    let Some(rust) = Project::new("rustc -g -O", "recursing.rs") else { return };
    rust.describe(1, "", "");
    assert_has(
        &rust.replay("--json", 4),
        &format!("SIGABRT, in recursing::compact\"…recursing::compact ({}) × ", rust.line("compact")),
    );
}

#[test]
fn a_stripped_program_has_offsets_that_its_symbols_explain() {
    let Some(project) = Project::in_c() else { return };
    project.run("mv server symbols", 0);
    project.run("strip -o server symbols", 0);
    project.describe(1, "segfault", "");
    let report = project.replay("--json", 4);
    let (signature, stack) = report.split_once("output and error are empty").expect("the stack follows these words");
    let offsets: Vec<_> = stack.split("server+").skip(1).take(2).filter_map(|rest| rest.split(',').next()).collect();
    assert_has(signature, &format!("by SIGSEGV, in server+{}\"", offsets[0]));
    let lines = project.run(&format!("addr2line -e symbols {}", offsets.join(" ")), 0);
    assert_has(&lines, &format!("{}…{}", project.line("segfault"), project.line("store")));
}

/// gdb runs `raft-sim` itself here, with an illegal instruction in the function that describes stacks. It would remove
/// a breakpoint at the first `clone`.
#[test]
fn only_a_failing_campaign_unwinds_stacks_or_reads_symbols() {
    let Some(project) = Project::in_c() else { return };
    let script = "handle all nostop noprint pass; starti fuzz --cluster cluster.toml --seeds 1..2 --no-shrink; \
                  rbreak ^sim_exec.*::stacks::describe; info breakpoints 1; delete; set *(short *) $_ = 0x0b0f; continue";
    project.describe(1, "segfault", "may_exit = true\nwithout = ['rounds']");
    let passing = project.run_gdb("gdb --readnever raft-sim", script, 0);
    assert_has(&passing, "Breakpoint 1 at…has ended by SIGSEGV…exited normally");
    project.describe(1, "segfault", "");
    let failing = project.run_gdb("gdb --readnever raft-sim", script, 0);
    assert_has(&failing, "terminated with signal SIGILL");
}
