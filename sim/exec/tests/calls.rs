//! Each program in `calls/` prints the same on the real kernel and in the simulator.

use std::collections::BTreeSet;
use std::fs;

use syscalls::Sysno;

use crate::c_program::{CProgram, SOURCES};

fn compare(source: &str) {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram::compile(&format!("calls/{source}"));
    let real = program.run_for_real();
    assert!(!real.is_empty());
    for seed in 0..3 {
        let run = program.simulate("", "", seed);
        let only = |name: &str, one: &[String], other: &[String]| -> String {
            one.iter().filter(|line| !other.contains(line)).map(|line| format!("{name:>9} {line}\n")).collect()
        };
        let differences = only("real", &real, &run.lines) + &only("simulated", &run.lines, &real);
        let ending = run.failure.lines().next().unwrap_or("it does not end");
        assert!(differences.is_empty(), "{source} differs with the seed {seed}:\n{differences}{ending}");
        assert_eq!(run.output(), real, "{source} prints its lines in another order with the seed {seed}");
    }
}

#[test]
fn descriptors_are_as_in_linux() {
    compare("descriptors.c");
}

#[test]
fn contents_of_files_are_as_in_linux() {
    compare("contents.c");
}

#[test]
fn names_of_files_are_as_in_linux() {
    compare("names.c");
}

#[test]
fn locks_are_as_in_linux() {
    compare("locks.c");
}

#[test]
fn mappings_are_as_in_linux() {
    compare("mappings.c");
}

#[test]
fn pipes_are_as_in_linux() {
    compare("pipes.c");
}

#[test]
fn polls_are_as_in_linux() {
    compare("polling.c");
}

#[test]
fn tcp_sockets_are_as_in_linux() {
    compare("tcp.c");
}

#[test]
fn udp_sockets_are_as_in_linux() {
    compare("udp.c");
}

#[test]
fn socket_options_are_as_in_linux() {
    compare("socket_options.c");
}

#[test]
fn asynchronous_io_is_as_in_linux() {
    compare("aio.c");
}

#[test]
fn unix_sockets_are_as_in_linux() {
    compare("unix_sockets.c");
}

#[test]
fn ipv6_is_as_in_linux() {
    // Many containers have no IPv6 to compare with.
    if std::net::TcpListener::bind("[::1]:0").is_ok() {
        compare("ipv6.c");
    }
}

#[test]
fn copies_between_descriptors_are_as_in_linux() {
    compare("copies.c");
}

#[test]
fn proc_is_as_in_linux() {
    compare("proc.c");
}

#[test]
fn wakeups_are_as_in_linux() {
    compare("wakeups.c");
}

#[test]
fn processes_are_as_in_linux() {
    compare("processes.c");
}

#[test]
fn threads_are_as_in_linux() {
    compare("threads.c");
}

#[test]
fn signals_are_as_in_linux() {
    compare("signals.c");
}

#[test]
fn clocks_and_timers_are_as_in_linux() {
    compare("time.c");
}

#[test]
fn facts_about_the_machine_are_as_in_linux() {
    compare("machine.c");
}

#[test]
fn paths_and_permissions_are_as_in_linux() {
    compare("paths.c");
}

#[test]
fn named_pipes_are_as_in_linux() {
    compare("named_pipes.c");
}

#[test]
fn timers_with_signals_are_as_in_linux() {
    compare("alarms.c");
}

#[test]
fn what_databases_rely_on_is_as_in_linux() {
    compare("databases.c");
}

#[test]
fn refused_calls_fail_with_their_errors() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(CProgram::compile("calls/refused.c").simulate("", "", 0).output(), [""; 0]);
}

#[test]
fn a_timeline_names_the_cause_of_a_reset_and_the_options_without_effect() {
    if !sim_exec::is_available() {
        return;
    }
    let text = CProgram::compile("simulated/effects.c").timeline("socket");
    let lines_with =
        |mark: &str| -> Vec<&str> { text.lines().filter_map(|row| Some(row.split_once(mark)?.1)).collect() };
    assert_eq!(
        lines_with("127.0.0.1:80 has reset its connection with 127.0.0.1:81: "),
        ["the socket was closed with unread bytes"]
    );
    assert_eq!(
        lines_with("WARN machine: the socket option "),
        [
            "SO_RCVLOWAT is not simulated: it has no effect",
            "SO_LINGER is not simulated: with a time above 0, close does not wait",
            "TCP_INFO is not simulated: the call fails with ENOPROTOOPT",
            "999 of level 6 is not simulated: it has no effect",
        ]
    );
}

#[test]
fn a_broadcast_reaches_all_machines() {
    if !sim_exec::is_available() {
        return;
    }
    let mut senders =
        CProgram { nodes: 2, ..CProgram::compile("simulated/effects.c") }.simulate("broadcast", "", 0).lines;
    senders.sort();
    assert_eq!(senders, ["10.0.0.1", "10.0.0.1", "10.0.0.2", "10.0.0.2"]);
}

/// What `effects.c` prints in eight seeds, with a fault of this class after one second.
fn under_fault(argument: &str, class: &str, length: &str) -> Vec<String> {
    let (program, planned) =
        (CProgram::compile("simulated/effects.c"), format!("{{ class = '{class}', at = '1s', for = '{length}' }}"));
    let outputs: BTreeSet<String> =
        (0..8).map(|seed| program.simulate_once(argument, &planned, seed).lines.join("; ")).collect();
    outputs.into_iter().collect()
}

#[test]
fn an_asynchronous_write_is_durable_only_after_a_sync() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(under_fault("plain", "crash", "1s"), ["kept", "lost"]);
    assert_eq!(under_fault("flag", "crash", "1s"), ["kept"]);
    assert_eq!(under_fault("sync", "crash", "1s"), ["kept"]);
}

#[test]
fn the_error_of_a_disk_is_in_the_event_of_a_request() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(under_fault("append", "io_error", "1s"), ["ok; EIO; ok"]);
    assert_eq!(under_fault("append", "disk_full", "1s"), ["ok; ENOSPC; ok"]);
}

#[test]
fn a_direct_write_uses_its_buffer_after_io_submit() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(CProgram::compile("simulated/effects.c").simulate("in-flight", "", 0).output(), ["reused"]);
}

#[test]
fn a_direct_write_that_must_not_wait_cannot_make_a_file_longer() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(CProgram::compile("simulated/effects.c").simulate("nowait", "", 0).output(), ["ok", "EAGAIN"]);
}

#[test]
fn a_timer_for_a_time_of_the_wall_clock_follows_its_jump() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(under_fault("timers", "clock_forward", "55s"), ["EPERM; ECANCELED at 1 s; ok at 3 s; ok at 4 s"]);
}

#[test]
fn every_call_in_the_table_is_made_by_a_program() {
    let calls_in = |text: &str| -> BTreeSet<Sysno> {
        text.split(|one: char| !one.is_ascii_alphanumeric() && one != '_')
            .filter_map(|word| word.parse().ok())
            .collect()
    };
    let (_, table) = include_str!("../src/kernel/calls.rs").split_once("fn dispatch").unwrap();
    let patterns = table.lines().filter_map(|line| line.split("//").next()?.split("=>").next());
    let mut unused = calls_in(&patterns.collect::<Vec<_>>().join(" "));
    assert!(unused.len() > 150, "the table was not found");
    for entry in fs::read_dir(format!("{SOURCES}/calls")).unwrap() {
        let source = fs::read_to_string(entry.unwrap().path()).unwrap();
        for rest in
            ["CALL(", "QUIET(", "REFUSED(", "STATUS(", "SYS_"].iter().flat_map(|mark| source.split(mark).skip(1))
        {
            unused = &unused - &calls_in(rest.split([',', ')', ' ', '\n']).next().unwrap());
        }
    }
    // A real `sync` would wait for all disks of the machine. `machine_faults.rs` tests it.
    assert_eq!(unused, BTreeSet::from([Sysno::sync]), "add these calls to a program in tests/calls");
}
