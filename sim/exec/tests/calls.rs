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
fn refused_calls_fail_with_their_errors() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(CProgram::compile("calls/refused.c").simulate("", "", 0).output(), [""; 0]);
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
