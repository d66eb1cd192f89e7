//! What a program sees of the faults of its machine.

use std::collections::BTreeSet;

use crate::c_program::CProgram;

/// The different outputs of `faults.c` in eight seeds, with a fault of this class after one second.
fn outputs(argument: &str, class: &str, length: &str) -> Vec<String> {
    let program = CProgram::compile("simulated/faults.c");
    let planned = format!("{{ class = '{class}', at = '1s', for = '{length}' }}");
    let outputs = (0..8)
        .map(|seed| {
            if seed == 0 {
                program.simulate(argument, &planned, seed)
            } else {
                program.simulate_once(argument, &planned, seed)
            }
        })
        .map(|run| run.lines.join("; "));
    outputs.collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
fn a_power_failure_may_lose_a_store_that_was_not_synced() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(outputs("none", "crash", "1s"), ["kept", "lost"]);
}

#[test]
fn a_power_failure_keeps_a_store_that_was_synced() {
    if !sim_exec::is_available() {
        return;
    }
    for call in ["msync", "own-write", "fsync", "syncfs", "sync"] {
        assert_eq!(outputs(call, "crash", "1s"), ["kept"], "{call}");
    }
}

#[test]
fn msync_finds_a_mapping_that_has_moved() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(outputs("mremap", "crash", "1s"), ["kept"]);
}

#[test]
fn a_kill_keeps_a_store_that_was_not_synced() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(outputs("none", "process_crash", "1s"), ["kept"]);
}

#[test]
fn a_sync_fails_while_the_disk_has_errors() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(outputs("append", "io_error", "1s"), ["ok; Input/output error; ok"]);
}

#[test]
fn a_write_fails_while_the_disk_is_full() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(outputs("append", "disk_full", "1s"), ["ok; No space left on device; ok"]);
}

#[test]
fn the_wall_clock_jumps_and_the_monotonic_one_does_not() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(outputs("clocks", "clock_forward", "55s"), ["wall 57, monotonic 2; wall 60, monotonic 5"]);
}

#[test]
fn a_sync_of_another_page_does_not_save_a_store() {
    if !sim_exec::is_available() {
        return;
    }
    for call in ["other-page", "other-write"] {
        assert_eq!(outputs(call, "crash", "1s"), ["kept", "lost"], "{call}");
    }
}

#[test]
fn a_pause_holds_up_a_timer() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(outputs("sleep", "pause", "3s"), ["4 s"]);
}

#[test]
fn a_fault_outlasts_an_equal_one_that_began_earlier() {
    if !sim_exec::is_available() {
        return;
    }
    let planned = "{ class = 'pause', at = '1s', for = '3s' }, { class = 'pause', at = '2s', for = '3s' }";
    assert_eq!(CProgram::compile("simulated/faults.c").simulate("sleep", planned, 0).lines, ["5 s"]);
}

#[test]
fn a_disk_fault_that_a_server_has_not_met_does_not_excuse_its_end() {
    if !sim_exec::is_available() {
        return;
    }
    let run =
        CProgram::compile("simulated/faults.c").simulate("sleep", "{ class = 'disk_full', at = '1s', for = '1s' }", 0);
    assert_eq!(run.output().len(), 1);
}
