//! `printed/` has what small programs have printed with Go 1.19, Rust, Java, Python 3.11, Node 20 and GCC 12.

use super::{Trace, last_trace, may_end_report, report_at_end, without_varying_parts};
use crate::kernel::Ending;

fn printed(name: &str) -> String {
    let text = std::fs::read_to_string(format!("src/server/causes/printed/{name}.txt"));
    text.expect("the file exists").replace('\t', " ")
}

fn lines(text: &str) -> Vec<&str> {
    text.lines().filter(|line| !line.is_empty()).collect()
}

fn first_report(text: &str) -> Option<Trace> {
    let lines = lines(text);
    (0..lines.len()).filter(|last| may_end_report(lines[*last])).find_map(|last| report_at_end(&lines[..=last]))
}

/// The file, the exit code, and the name.
const CRASHES: [(&str, u8, &str); 9] = [
    ("go-nil", 2, "panic: runtime error: invalid memory address or nil pointer dereference, in main.(*Store).apply"),
    ("go-log", 2, "panic: member # has no entry \"k#\", in main.(*Store).apply"),
    ("go-fatal", 2, "fatal error: sync: unlock of unlocked mutex, in main.(*Store).apply"),
    ("rust-backtrace", 101, "panic: assertion `left == right` failed, in store::apply"),
    (
        "rust",
        101,
        "panic: called `Result::unwrap()` on an `Err` value: Os { code: #, kind: NotFound, message: \"No such file or \
         directory\" }, in store.rs",
    ),
    ("java", 1, "java.lang.IndexOutOfBoundsException: Index # out of bounds for length #, in Store.apply"),
    (
        "python",
        1,
        "json.decoder.JSONDecodeError: Expecting property name enclosed in double quotes: line # column # (char #), in \
         load (store.py)",
    ),
    ("node", 1, "TypeError: Cannot read properties of undefined (reading 'term'), in apply (store.js)"),
    ("node-system", 1, "Error: ENOENT: no such file or directory, open 'log.#', in load (store.js)"),
];

#[test]
fn a_crash_is_named_by_its_message_and_the_first_frame_of_the_program() {
    for (file, code, name) in CRASHES {
        let trace = last_trace(&lines(&printed(file)), Ending::Code(code)).expect(file);
        assert_eq!((trace.name().as_str(), trace.is_fatal), (name, true));
    }
}

#[test]
fn a_trace_that_a_program_has_survived_explains_nothing() {
    for (file, ..) in CRASHES {
        let text = printed(file);
        assert!(first_report(&text).is_none(), "{file}");
        for ending in [Ending::Code(0), Ending::Signal(libc::SIGSEGV), Ending::Signal(libc::SIGTERM)] {
            assert!(last_trace(&lines(&text), ending).is_none(), "{file}");
        }
        assert!(last_trace(&lines(&(text + &"serving\n".repeat(5))), Ending::Code(3)).is_none(), "{file}");
    }
    assert!(!last_trace(&lines(&printed("go-recovered")), Ending::Code(2)).expect("a trace").is_fatal);
}

#[test]
fn any_part_of_a_trace_can_be_read() {
    for (file, code, _) in CRASHES {
        let text = printed(file);
        let all = lines(&text);
        for part in (1..all.len()).flat_map(|length| all.windows(length)) {
            assert!(last_trace(part, Ending::Code(code)).is_none_or(|trace| part.get(trace.lines).is_some()));
        }
    }
}

#[test]
fn a_report_is_named_by_its_kind_and_the_first_frame_of_the_program() {
    for (file, name) in [
        ("go-race", "DATA RACE, in main.(*Store).apply and main.(*Store).apply.func1"),
        ("leak", "LeakSanitizer: detected memory leaks, in apply"),
        (
            "undefined",
            "UndefinedBehaviorSanitizer: signed integer overflow: # + # cannot be represented in type 'int', in store.c",
        ),
    ] {
        assert_eq!(first_report(&printed(file)).expect(file).name(), name);
    }
}

#[test]
fn lines_that_only_resemble_a_report_are_none() {
    let text = "==================\nWelcome\n==================\nSUMMARY: AddressSanitizer: off\nWARNING: DATA RACE\n\
        main.go:12: runtime error: index out of range\nrule.lua:3:4: runtime error: nil";
    assert!(first_report(text).is_none());
}

#[test]
fn numbers_ids_and_paths_vary() {
    let text = "é: a bad entry -3 of n12 in /data/log.a: [1 22 3] at 0xff from 550e8400-e29b-41d4, read/write";
    assert_eq!(without_varying_parts(text), "é: a bad entry # of n# in #: [#] at # from #, read/write");
}
