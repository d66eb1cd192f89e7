//! What a server may do after a disk error.

use crate::c_program::CProgram;

const DISK_ERROR: &str = "{ class = 'io_error', at = '1s', for = '1s' }";

fn program() -> CProgram {
    CProgram { least_ns: 5_000_000_000, ..CProgram::compile("simulated/failing.c") }
}

#[test]
fn a_server_may_exit_or_abort_because_of_the_error() {
    if !sim_exec::is_available() {
        return;
    }
    let program = program();
    for how in ["exits", "pool-exits", "aborts", "says-goodbye", "asserts-sync", "pool-passes-error", "pool-in-go"] {
        let run = program.simulate_once(how, DISK_ERROR, 0);
        assert_eq!((&*run.failure, run.lines.len()), ("", 1), "{how}");
    }
}

#[test]
fn any_other_abort_fails_and_names_the_way_out() {
    if !sim_exec::is_available() {
        return;
    }
    let program = program();
    for how in ["asserts-other", "frees-twice", "syncs", "writes", "reads", "pool-aborts", "pool-logs", "pool-panics"] {
        let failure = program.simulate_once(how, DISK_ERROR, 0).failure;
        assert!(failure.starts_with("crash: ") && failure.contains("with --known"), "{how}: {failure}");
    }
}

#[test]
fn stored_files_and_early_tapes_keep_their_excuses() {
    if !sim_exec::is_available() {
        return;
    }
    let mut program = program();
    for (keys, model, how, fails) in [
        ("excuse_aborts = true", None, "asserts-other", false),
        ("excuse_aborts = false", None, "aborts", true),
        ("excuse_aborts = false", None, "exits", false),
        ("", Some(6), "asserts-other", false),
        ("excuse_aborts = false", Some(6), "aborts", true),
    ] {
        (program.keys, program.model) = (keys, model);
        assert_eq!(program.simulate_once(how, DISK_ERROR, 0).failure.starts_with("crash: "), fails, "{keys} {how}");
    }
}

#[test]
fn a_retried_sync_saves_nothing_except_in_the_file_system_of_early_tapes() {
    if !sim_exec::is_available() {
        return;
    }
    let (mut program, faults) = (program(), format!("{DISK_ERROR}, {{ class = 'crash', at = '3s', for = '10ms' }}"));
    for (keys, model, log) in [
        ("", None, "old"),
        ("file_system = 'journalling'", None, "new"),
        ("file_system = 'journalling'", Some(6), "new"),
        ("file_system = 'ext4'", Some(6), "old"),
        ("", Some(6), "new"),
    ] {
        (program.keys, program.model) = (keys, model);
        assert_eq!(program.simulate_once("retries", &faults, 0).lines, [log], "{keys} {model:?}");
    }
}
