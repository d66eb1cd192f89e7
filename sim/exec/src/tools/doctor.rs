//! `doctor`: tries what real servers need of this machine, and says how to get what it lacks.

use std::process::{Command, ExitCode};

use clap::Parser;
use sim::command_line::print;

use crate::host::probes;

/// Tries what real servers need of this machine, and prints the remedy for each lack. Exits with 2 if they cannot run.
#[derive(Parser)]
pub(super) struct Args {}

/// What is needed, how it is tried, and the lines of the remedy.
type Need = (&'static str, fn() -> Result<(), String>, &'static [&'static str]);

const IN_CONTAINERS: &str =
    "In Docker or Podman, use the seccomp profile of sim/exec/README.md, or --security-opt seccomp=unconfined.";

const REQUIRED: [Need; 5] = [
    ("Linux 5.9 or later", probes::close_range, &["Use a newer kernel, or allow the system call close_range."]),
    (
        "user namespaces",
        probes::namespaces,
        &[
            "On the host, set those of these sysctls that it has: user.max_user_namespaces=15000,",
            "kernel.unprivileged_userns_clone=1, kernel.apparmor_restrict_unprivileged_userns=0.",
            IN_CONTAINERS,
        ],
    ),
    (
        "ptrace of child processes",
        probes::ptrace,
        &[
            "On the host, set the sysctl kernel.yama.ptrace_scope=1. In Docker, add --cap-add SYS_PTRACE.",
            "Do not run under strace -f, or under an emulator of x86-64 programs such as Rosetta.",
        ],
    ),
    ("fixed addresses", probes::personality, &["Allow the system call personality(ADDR_NO_RANDOMIZE).", IN_CONTAINERS]),
    ("seccomp filters", probes::seccomp, &["Allow the system call seccomp, in a kernel with CONFIG_SECCOMP_FILTER."]),
];

const PROGRAM: Need = (
    "loading a traced program",
    probes::program,
    &["Mount /proc, and allow the system calls process_vm_readv, process_vm_writev and memfd_create."],
);

const WATCHPOINTS: Need = (
    "hardware watchpoints",
    probes::watchpoints,
    &["In `debug`, use breakpoints, or gdb's much slower `set can-use-hw-watchpoints 0`."],
);

const OPTIONAL: [Need; 3] = [
    (
        "trapping cpuid",
        probes::cpuid,
        &["A server that uses rdrand or rdseed will not repeat its runs. Use a processor with the flag cpuid_fault."],
    ),
    (
        "CPU times of threads",
        || std::fs::read("/proc/self/schedstat").map(drop).map_err(|error| error.to_string()),
        &["A server that spins will hang its run. Use a kernel with CONFIG_SCHED_INFO."],
    ),
    (
        "gdb",
        || Command::new("gdb").arg("--version").output().map(drop).map_err(|error| error.to_string()),
        &["Only `debug` needs it. On Debian or Ubuntu: apt-get install gdb"],
    ),
];

pub(super) fn run(_: &Args) -> Result<ExitCode, String> {
    let mut lines = Vec::new();
    let mut check = |(name, probe, remedy): Need, word: &str| {
        let result = probe();
        lines.push(match &result {
            Ok(()) => format!("ok       {name}"),
            Err(problem) => format!("{word:8} {name}: {problem}\n         {}", remedy.join("\n         ")),
        });
        result.is_ok()
    };
    let works = !REQUIRED.map(|need| check(need, "FAILED")).contains(&false) && check(PROGRAM, "FAILED");
    for need in OPTIONAL.into_iter().chain(works.then_some(WATCHPOINTS)) {
        check(need, "warning");
    }
    print(&lines.join("\n"))?;
    if !works {
        return Err("this machine cannot run real servers; the remedies are above".to_owned());
    }
    print("This machine can run real servers.").map(|()| ExitCode::SUCCESS)
}
