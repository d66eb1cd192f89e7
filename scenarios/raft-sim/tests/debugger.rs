//! `debug`, driven through gdb.

use crate::project::{Project, assert_has};

fn goes_back_and_ends_as_a_plain_replay(project: &Project, prefix: &str) {
    project.describe(3, "none", "");
    let print = format!("print '{prefix}writes'");
    let script = format!(
        "break {prefix}store; continue; continue; continue; {print}; reverse-continue; {print}; info threads; \
         next; next; finish; {print}; continue; {print}; ignore 1 100000; continue"
    );
    let expected = format!("$1 = 2\n…$2 = 1\n…(runs)…$3 = 2\n…$4 = 2\n…{}\nNothing was violated", project.hash(0));
    let text = project.debug("", &script);
    assert_has(&text, &expected);
    assert!(!text.contains("changes the run"), "{text}");
}

#[test]
fn gdb_goes_back_in_c_and_ends_as_a_plain_replay() {
    Project::in_c().inspect(|project| goes_back_and_ends_as_a_plain_replay(project, ""));
}

#[test]
fn gdb_goes_back_in_go_and_ends_as_a_plain_replay() {
    Project::in_go().inspect(|project| goes_back_and_ends_as_a_plain_replay(project, "main."));
}

#[test]
fn a_tape_begins_at_its_crash_and_conditions_and_steps_work_backwards() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "segfault", "");
    project.run("./raft-sim shrink 1 --cluster cluster.toml --shrink-time 1s --out shrunk", 4);
    let script = format!(
        "break {} if writes == 1; reverse-continue; print writes; next; print writes; \
                  reverse-next; print writes; continue; continue",
        project.line("count")
    );
    let text = project.run_gdb("./raft-sim debug shrunk/tape.json --", &script, 0);
    let line = project.line("segfault");
    assert_has(
        &text,
        &format!("gets SIGSEGV…{line}…$1 = 1\n…$2 = 2\n…$3 = 1\n…received signal SIGSEGV…FAILED…is gone"),
    );
}

#[test]
fn a_crash_in_a_handler_begins_at_the_faulting_instruction() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "handled", "");
    let expected = format!("gets SIGSEGV…#0 …compact () at {}…received signal SIGABRT", project.line("segfault"));
    assert_has(&project.debug("", "backtrace 1; continue"), &expected);
}

#[test]
fn a_watchpoint_finds_writes_in_both_directions() {
    let Some(project) = Project::in_c() else { return };
    // Some virtual machines have no debug registers.
    if !project.run("./raft-sim doctor", 0).contains("ok       hardware watchpoints") {
        return;
    }
    project.describe(1, "segfault", "");
    let text =
        project.debug("", "watch writes; reverse-continue; reverse-continue; continue; delete; continue; continue");
    let (line, hash) = (project.line("count"), project.hash(4));
    assert_has(&text, &format!("New value = 2…{line}…New value = 1…{line}…New value = 2…{hash}"));
}

#[test]
fn breakpoints_in_libraries_follow_a_server_through_its_restart() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "none", "faults.planned = [{ class = 'process_crash', at = '100ms', for = '20ms' }]");
    let script = "break listen; continue; monitor when 0; reverse-continue; monitor when 0; delete; continue";
    let expected = format!("in listen…At 12…in listen…ms, in event 1.…{}", project.hash(0));
    assert_has(&project.debug("--at 50ms", script), &expected);
}

#[test]
fn the_monitor_shows_events_and_goes_to_them_on_the_named_host() {
    let Some(project) = Project::in_c() else { return };
    project.describe(3, "none", "names = ['a', 'b', 'c']");
    let script = "thread 1; frame function main; print words[1]; monitor goto 40; monitor when 2; monitor goto 99999; \
                  monitor goto 0; print mistake; monitor goto 90; print mistake";
    let expected = "the server of b…before event 70…\"2\"…before event 40… 39 … 40 …the run ends with event…\
                    $2 = 0x0\n…before event 90…\"none\"";
    assert_has(&project.debug("--host b --at 70", script), expected);
}

#[test]
fn a_change_is_announced_and_going_back_undoes_it() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "segfault", "");
    for change in ["set var mistake = mistake + 1", "return"] {
        let script = format!("tbreak compact; continue; {change}; continue; monitor goto 0; continue");
        let expected = "this changes the run…Nothing was violated…ends otherwise…are undone…received signal SIGSEGV";
        assert_has(&project.debug("--at 0", &script), expected);
    }
}

#[test]
fn a_breakpoint_in_a_spin_changes_nothing() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "endless-loop", "");
    let script = "thread apply all -s frame function compact; break compact; reverse-continue; stepi 300; break; \
                  continue; continue; reverse-continue; delete; continue";
    assert_has(&project.debug("", script), &format!("Breakpoint 2,…Breakpoint 2,…Breakpoint 2,…{}", project.hash(3)));
}

#[test]
fn the_socket_is_private_and_a_killed_gdb_leaves_nothing_behind() {
    let Some(project) = Project::in_c() else { return };
    project.describe(3, "none", "");
    let script = "break store; continue; shell ls -ld raft-sim-*; shell kill -KILL $PPID";
    let text = project.run_gdb("./raft-sim debug 1 --cluster cluster.toml --", script, 2);
    assert_has(&text, "drwx------…gdb has ended with signal: 9");
    assert_has(&project.debug("", "kill"), "killed");
}

#[test]
fn wrong_arguments_get_one_line() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "segfault", "");
    for (options, error) in [
        ("--host n7", "--host: no server has 'n7'; choose among: n1"),
        ("--role proxy", "--role: no server has 'proxy'"),
        ("--pid 77", "--pid: no server has '77'; choose among: "),
        ("--at 1h", "--at: the run ends with event"),
        ("--at soon", "'soon' is neither an event"),
        ("--gdb ./none", "cannot start ./none"),
    ] {
        let text = project.run(&format!("./raft-sim debug 1 --cluster cluster.toml {options}"), 2);
        assert!(text.contains(error) && text.lines().filter(|line| !line.contains("cpuid")).count() == 1, "{text}");
    }
    assert_has(&project.run("./raft-sim debug 1", 2), "debug is for real servers: add --cluster");
}

/// The build may have no debug information, so this names the first argument by its register.
#[test]
fn gdb_stops_an_in_process_run_at_an_event() {
    let Some(project) = Project::in_c() else { return };
    let script =
        "rbreak ^sim.*::trace::current::event_begins; condition 1 $rdi == 8; run replay 1 --until 1s; print $rdi";
    assert_has(&project.run_gdb("gdb --readnever raft-sim", script, 0), "hit Breakpoint 1…$1 = 8\n");
}
