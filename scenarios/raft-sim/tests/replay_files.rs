//! The options of `replay` for cores, system calls and dumps of threads.

use crate::project::{Project, assert_has};

/// The first command for gdb that `replay` has printed.
fn gdb_command(text: &str) -> &str {
    let line = text.lines().find(|line| line.starts_with("Wrote a core")).expect(text);
    line.split_once(": ").expect(text).1
}

#[test]
fn gdb_opens_the_core_of_a_crash() {
    let Some(project) = Project::in_c() else { return };
    project.describe(3, "segfault", "");
    let text = project.replay("--cores cores", 4);
    assert_has(&text, "of a crash…cores/n1-server-…cores/n2-server-…cores/n3-server-");
    let shown = project.run_gdb(gdb_command(&text), "print writes; print mistake; thread 3; backtrace", 0);
    let (crash, idle) = (project.line("segfault"), project.line("idle"));
    assert_has(&shown, &format!("signal SIGSEGV…{crash}…$1 = 3\n…\"segfault\"…usleep…{idle}"));
    assert_has(&project.replay("--cores cores", 2), "--cores: cores: it is not empty");
}

#[test]
fn go_gives_a_core_and_its_goroutines_at_any_time() {
    let Some(project) = Project::in_go() else { return };
    project.describe(3, "none", "");
    let text = project.replay("--until 200ms --cores cores --dump-threads QUIT", 0);
    let dump = format!("prints:\nSIGQUIT…goroutine 1 …{}", project.line("accept"));
    assert_has(&text, &format!("of n1 {dump}…of n3 {dump}"));
    let shown = project.run_gdb(gdb_command(&text), "print 'main.writes' > 0; thread apply all backtrace 3", 0);
    assert_has(&shown, "$1 = true…runtime.sysmon");
}

#[test]
fn the_log_of_calls_has_times_arguments_and_results() {
    let Some(project) = Project::in_c() else { return };
    project.describe(1, "segfault", "");
    let report = project.replay("--syscalls calls", 4);
    let log = std::fs::read_to_string(project.folder.join("calls")).unwrap();
    let calls = "= -1 ENOENT (…openat(AT_FDCWD, \"values\", O_RDWR|O_CREAT, 0600) = 3\n…0.0.0.0:8000, 16) = 0\n…\
                 accept(4<socket:…<unfinished ...>\n…<... resumed> accept(…\"PUT /k…pwrite64(3</data/values>, \"";
    assert_has(&log, calls);
    let crash: Vec<_> =
        log.lines().find(|line| line.ends_with("--- SIGSEGV ---")).unwrap().split_whitespace().collect();
    assert_eq!(crash[2], "n1");
    assert_has(&report, &format!("thread {} of server has got SIGSEGV", crash[3]));
    // Calls take time, so the next millisecond may have begun.
    let ms: u64 = crash[0].split_once('.').unwrap().0.parse().unwrap();
    assert!(
        [ms, ms - 1].iter().any(|ms| report.contains(&format!("after event {}, at {ms} ms", crash[1]))),
        "{report}"
    );
    assert!(!project.replay("--syscalls calls", 4).contains("keeping"));
    std::fs::write(project.folder.join("calls"), log.replace("pwrite64", "MY NOTE pwrite64")).unwrap();
    assert_has(&project.replay("--syscalls calls", 4), "keeping calls…writing to calls-2");
    assert_has(&project.replay("--syscalls cluster.toml", 4), "keeping cluster.toml…writing to cluster-2.toml");
    assert_has(&project.replay("--syscalls one --html one --history one", 2), "all name one");
    assert_has(&project.replay("--syscalls /dev/full", 4), "warning: --syscalls: No space left");
    assert_has(&project.run("./raft-sim replay 1 --syscalls calls", 2), "--syscalls is for real servers");
}
