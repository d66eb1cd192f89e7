//! The trace hashes of a few runs of a real server with two roles. CONTRIBUTING.md says when they change.
//!
//! A run usually depends on the server's machine code, on its libraries and on the processor. This server has no
//! library, and makes all system calls from one fixed address. So its hashes hold with any compiler and in any folder.

use std::fs;
use std::path::Path;

use crate::c_program::{CProgram, SOURCES};

const COMPILER_OPTIONS: [&str; 5] =
    ["-nostdlib", "-static", "-ffreestanding", "-fno-stack-protector", "-Wl,--section-start=.calls=0x10000000"];

fn compile(optimisation: &str) -> CProgram {
    CProgram::compile_with("simulated/freestanding.c", &[&COMPILER_OPTIONS[..], &[optimisation]].concat())
}

/// One line for each seed. It ends with the checker that has failed the run, if any.
fn hashes(program: &CProgram, nodes: u8, runs: &str, seeds: u64) -> String {
    let common = fs::read_to_string(Path::new(SOURCES).join("simulated/freestanding.toml")).expect("the file exists");
    let file = program.folder.join("cluster.toml");
    fs::write(&file, format!("nodes = {nodes}\n{common}\n[faults]\nruns = '{runs}'\n")).expect("a writable folder");
    let scenario = sim_exec::scenario(file).expect("the file is valid");
    let line = |seed| {
        let report = sim::run::run_seed(&scenario, seed).expect("a valid plan");
        let checker = report.failure.map_or(String::new(), |failure| format!("  {}", failure.checker));
        let (hash, events) = (report.trace_hash, report.totals.events);
        format!("{nodes} servers, {runs}  seed {seed}  {hash:016x}  {events:>6} events{checker}\n")
    };
    (0..seeds).map(line).collect()
}

#[test]
fn trace_hashes_of_a_server_with_roles() {
    if !sim_exec::is_available() {
        return;
    }
    let program = compile("-O1");
    insta::assert_snapshot!(hashes(&program, 3, "light", 8) + &hashes(&program, 3, "dense", 8));
}

/// Faults are drawn in another way for more than seven machines.
#[test]
fn trace_hashes_of_nine_servers() {
    if !sim_exec::is_available() {
        return;
    }
    let program = compile("-O1");
    insta::assert_snapshot!(hashes(&program, 9, "light", 4) + &hashes(&program, 9, "dense", 4));
}

#[test]
fn the_hashes_do_not_depend_on_the_code_that_the_compiler_generates() {
    if !sim_exec::is_available() {
        return;
    }
    let [plain, optimised] = ["-O0", "-O2"].map(|level| hashes(&compile(level), 3, "dense", 2));
    assert_eq!(plain, optimised);
}
