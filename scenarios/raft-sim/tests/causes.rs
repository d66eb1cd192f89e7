//! No summary or report hides why a server has ended, has stalled, or was not checked.

use std::fs;

use crate::project::{Project, assert_has};

const DISK_ERROR: &str = "faults.planned = [{ class = 'io_error', at = '100ms', for = '200ms' }]";

fn project() -> Option<Project> {
    Project::new("cc -g", "ailing.c")
}

/// What a campaign of one seed prints, with one space for each sequence of spaces and line breaks.
fn fuzz(project: &Project, options: &str, code: i32) -> String {
    let command = format!("./raft-sim fuzz --cluster cluster.toml --seeds 1..2 --no-shrink {options}");
    unwrapped(&project.run(&command, code))
}

fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_campaign_warns_of_empty_replies_without_a_length() {
    let Some(project) = project() else { return };
    for (ailment, warns) in [("empty", true), ("none", false)] {
        project.describe(1, ailment, "without = ['rounds']");
        assert_eq!(fuzz(&project, "", 0).contains("send Content-Length"), warns, "{ailment}");
    }
}

/// Calls the function of `engine.c` that its first argument names, with its second one.
const LOADER: &str = "
import ctypes, sys
library = ctypes.CDLL(sys.argv[1])
def load(name, which):
    method = ctypes.CFUNCTYPE(None, ctypes.c_int)(ctypes.c_void_p.in_dll(library, 'table').value)
    (method if name == 'method' else library[name])(int(which))
print('loads entry 7', flush=True)
load(*sys.argv[2:])
";

#[test]
fn crashes_in_a_stripped_library_or_an_extension_have_different_signatures() {
    let Some(project) = Project::new("cc -shared -fPIC -s", "engine.c") else { return };
    fs::write(project.folder.join("loader.py"), LOADER).expect("the folder is writable");
    for (options, function, old) in [
        ("", "run", "SIGSEGV, in run"),
        ("", "check", "SIGABRT, after loads entry #, in check"),
        ("", "verify", "SIGABRT, after loads entry #, in verify"),
        ("-X faulthandler", "method", "SIGSEGV, in load (loader.py)"),
        ("", "__pyx_pw_6engine_run", "SIGSEGV, after loads entry #"),
    ] {
        let describe = |which: u8| {
            let command = format!("/usr/bin/python3 -S {options} {{dir}}/loader.py {{dir}}/server {function} {which}");
            project.describe(1, "", "");
            let file = project.folder.join("cluster.toml");
            let text = fs::read_to_string(&file).expect("it was just written").replace("./server {id}", &command);
            fs::write(file, text).expect("the folder is writable");
        };
        describe(0);
        fuzz(&project, &format!("--out {function}"), 4);
        describe(1);
        fuzz(&project, &format!("--known {function}"), 4);
        let entry = format!("crash: n# stops: the server has ended by {old}");
        fs::write(project.folder.join("known"), entry).expect("the folder is writable");
        assert_has(&fuzz(&project, "--known known", 0), "is an old signature");
    }
}

#[test]
fn a_stall_quotes_the_last_error_whole_and_before_the_stacks() {
    let Some(project) = project() else { return };
    project.describe(1, "stall", &format!("{DISK_ERROR}\nfaults.recovery = '4s'"));
    let error = "7|ERROR|not accepting writes 000…0 until 0…0 a restart";
    assert_has(
        &fuzz(&project, "", 3),
        &format!("last errors and warnings of the server: …{error} Their threads…thread … of server"),
    );
    assert_has(&unwrapped(&project.replay("", 3)), &format!("failure summary…n1: {error}…✗"));
}

#[test]
fn a_contradiction_shows_the_faults_near_both_of_its_lines() {
    let Some(project) = project() else { return };
    let fault = |class, ms| format!("{{ class = '{class}', at = '{ms}ms', for = '10ms', nodes = [2] }},");
    let pauses: String = (0..8).map(|step| fault("pause", 200 + 20 * step)).collect();
    project.describe(2, "forget", &format!("faults.planned = [{}{pauses}]", fault("crash", 50)));
    let summary = "failure summary…n2: raft-fact: committed…FAULT power failure…FAULT pause…n1: raft-fact: leader…✗";
    assert_has(&unwrapped(&project.replay("", 1)), summary);
}

#[test]
fn a_summary_quotes_the_cause_of_each_end_after_a_disk_error() {
    let Some(project) = project() else { return };
    for (ailment, cause, code) in [
        ("assert", "by SIGABRT on a disk error: server: …Assertion `next_index <= last_index' failed.", 4),
        ("panic", "on a disk error, after panic: no log", 0),
        ("silent", "by SIGABRT on a disk error, in meet_disk_error", 0),
        ("python", "on a disk error, after AssertionError: no log", 4),
        ("exit", "with exit code 1 on a disk error: the disk has failed", 0),
        ("long", "with exit code 1 on a disk error: the disk has failed for good", 0),
    ] {
        project.describe(1, ailment, DISK_ERROR);
        assert_has(&fuzz(&project, "", code), &format!("exits…{cause}"));
    }
}

#[test]
fn one_key_fails_an_abort_after_a_disk_error_but_no_exit() {
    let Some(project) = project() else { return };
    for (ailment, more, code) in [
        ("assert", "", 4),
        ("panic", "", 4),
        ("python", "", 4),
        ("handled", "", 4),
        ("assert", "may_exit = true", 4),
        ("exit", "", 0),
    ] {
        project.describe(1, ailment, &format!("excuse_aborts = false\n{more}\n{DISK_ERROR}"));
        assert_eq!(fuzz(&project, "", code).contains("This end is not excused"), code == 4);
    }
}

#[test]
fn a_script_that_starts_the_server_does_not_change_what_a_disk_error_excuses() {
    let Some(project) = project() else { return };
    fs::write(project.folder.join("start.sh"), "\"$@\"\nexit $?").expect("the folder is writable");
    for (ailment, code) in [("segv", 4), ("assert", 4), ("silent", 0)] {
        project.describe(1, ailment, DISK_ERROR);
        let file = project.folder.join("cluster.toml");
        let text = fs::read_to_string(&file).expect("it was just written");
        fs::write(file, text.replace("./server", "sh {dir}/start.sh {dir}/server")).expect("the folder is writable");
        assert_has(&fuzz(&project, "", code), "has ended with exit code 13");
    }
}
