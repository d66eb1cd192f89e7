//! Real servers inherit the limits of the user's process. Such a limit is never their failure.

use crate::project::{Project, assert_has};

const ADDRESSES: &str = "ulimit -v 1500000";
const DATA: &str = "ulimit -d 1500000";

fn project() -> Option<Project> {
    Project::new("cc", "hungry.c")
}

/// Replays a server that asks for memory in this `way`, after the shell command `limit`.
#[track_caller]
fn replay(project: &Project, way: &str, limit: &str, code: i32) -> String {
    project.describe(1, way, "longest_computation = '500ms'");
    let line = format!("{limit}; exec ./raft-sim replay 1 --cluster cluster.toml --json");
    project.run_words(&["sh", "-c", &line], code)
}

#[test]
fn memory_that_a_limit_refuses_is_no_crash_of_the_server() {
    let Some(project) = project() else { return };
    let of_addresses = ["mmap", "mremap", "brk", "file", "shmat"].map(|way| (way, ADDRESSES));
    for (way, limit) in of_addresses.into_iter().chain([("mprotect", DATA), ("stack", "ulimit -s 4096")]) {
        assert_has(&replay(&project, way, limit, 6), &format!("simulator_limit…`{limit}`"));
    }
    replay(&project, "mmap", ":", 0);
    replay(&project, "stack", ADDRESSES, 0);
}

#[test]
fn a_run_below_the_limit_is_the_same_as_without_it() {
    let Some(project) = project() else { return };
    for (way, limit, code) in [
        ("little", ADDRESSES, 0),
        ("shmat", DATA, 0),
        ("absurd", ADDRESSES, 4),
        ("unmapped", DATA, 4),
        ("overflow", ADDRESSES, 4),
    ] {
        assert_eq!(replay(&project, way, limit, code), replay(&project, way, ":", code), "{way}");
    }
}

#[test]
fn a_loop_that_only_allocates_ends_under_a_limit_too() {
    let Some(project) = project() else { return };
    assert_has(&replay(&project, "endless", ADDRESSES, 6), "without a system call");
}
