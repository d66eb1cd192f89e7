//! `printed/` has what small programs have printed with Go 1.19, Rust, Java, Python 3.11, Node 20 and GCC 12.

use super::{error_before_dump, error_before_usage, frame_of_faulthandler, last_trace, without_varying_parts};
use crate::kernel::{Ending, Sink};
use crate::server::reports::Reports;

fn printed(name: &str) -> String {
    let text = std::fs::read_to_string(format!("src/server/causes/printed/{name}.txt"));
    text.expect("the file exists").replace('\t', " ")
}

fn lines(text: &str) -> Vec<&str> {
    text.lines().filter(|line| !line.is_empty()).collect()
}

/// Its name. The text is written in small parts.
fn first_report(text: &str) -> Option<String> {
    let mut reports = Reports::default();
    text.split_inclusive(' ').for_each(|part| reports.add(Sink::Device, part, 0));
    reports.end();
    Some(reports.found?.name)
}

/// The file, the exit code, and the name.
const CRASHES: [(&str, u8, &str); 10] = [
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
    ("python-group", 1, "AssertionError: next_index # beyond last_index, in bad (store.py)"),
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
        let text = printed(file);
        let around = |before: &str, after| text.lines().flat_map(|line| [before, line, after]).collect::<String>();
        for text in [
            around("", "\n"),
            around("", "\\n") + "\n",
            around("\x1b[1m\x1b[31m", "\x1b[0m\r\n"),
            around("08:00:01 [n1] ", "\n"),
            ".".repeat(5_000) + text.trim(),
            text.replace("SUMMARY", ""),
        ] {
            assert_eq!(first_report(&text).expect(&text), name);
        }
    }
}

#[test]
fn undefined_behaviour_may_be_in_any_file() {
    for (place, file) in [
        ("/usr/include/c++/12/numeric:1:2", "numeric"),
        ("my src/a:b/log.inl:1:2", "log.inl"),
        ("log.c(1,2)", "log.c"),
        ("grammar.y:7", "grammar.y"),
        ("(/bin/server+0x1f)", "server"),
        ("<unknown>", "<unknown>"),
    ] {
        let name = first_report(&format!("{place}: runtime error: shift exponent -1 is negative\n")).expect(place);
        assert_eq!(name, format!("UndefinedBehaviorSanitizer: shift exponent # is negative, in {file}"));
    }
}

#[test]
fn an_exit_is_named_by_the_error_before_its_usage() {
    let name = |text: &str| error_before_usage(&lines(text)).map(|trace| trace.name());
    for usage in [
        "Usage of ./server:\n  -id int\n     the id",
        "Usage:\n  server [flags]\nFlags:\n  -h\nUse \"server [command] --help\" for more information.",
        "  tip: a similar argument exists\nUsage: server --id <ID>\nFor more information, try '--help'.",
        "Did you mean this?\n get",
        "Try 'server --help' for more information.",
        "usage: server [-v]\nReport bugs to us.",
    ] {
        assert_eq!(name(&format!("starting\ninvalid id 7\n{usage}")).expect(usage), "invalid id #");
    }
    for usage in ["  -id int\n     the id", "NAME:\n  server\nUSAGE:\n  server", "Usage: server\nReport bugs to us."] {
        assert_eq!(name(&format!("a bad segment\n{usage}")).expect(usage), "a bad segment");
    }
    assert_eq!(name("error: it needs:\n  --id\nUsage: server").expect("an error"), "error: it needs: --id");
    for text in ["a dial failed\nusage: a [-h]\na: error: no id", "error\nusage: 45%\n  of the disk", "Usage:\n  -v"] {
        assert_eq!(name(text), None);
    }
}

#[test]
fn faulthandler_names_the_function_of_a_fatal_signal() {
    let text = "Fatal Python error: Segmentation fault\nCurrent thread 0x7f (most recent call first):\n  \
        File \"/usr/lib/python3.11/ctypes/a.py\", line 5 in string_at\n  File \"/src/store.py\", line 2 in load";
    assert_eq!(frame_of_faulthandler(&lines(text)).expect("a frame"), "load (store.py)");
}

#[test]
fn lines_that_only_resemble_a_report_are_none() {
    let text = "==================\nWelcome\n==================\nSUMMARY: AddressSanitizer: off\nWARNING: DATA RACE\n\
        main.go:12: runtime error: index out of range\nrule.lua:3:4: runtime error: division by zero\n\
        ubsan: on\nubsan: no-recover\n\
        ERROR: HtmlSanitizer: bad tag\n==2==WARNING: ThreadSanitizer: memory layout is incompatible\n\
        http: panic serving 10.0.0.1:80: runtime error: slice bounds out of range";
    assert!(first_report(text).is_none());
}

#[test]
fn numbers_ids_and_paths_vary() {
    let text = "é: a bad entry -3 of n12 in /data/log.a: [1 22 3] at 0xff from 550e8400-e29b-41d4, read/write";
    assert_eq!(without_varying_parts(text), "é: a bad entry # of n# in #: [#] at # from #, read/write");
    assert_eq!(without_varying_parts("/bin/server: no id"), "#: no id");
}

#[test]
fn an_abort_is_named_by_the_error_before_its_stack() {
    let dump = "up\n2:M 15 Jan 2027 08:00:01.001 'a < b' is false\n--- STACK TRACE ---\nBacktrace:\n0x1\nGoodbye";
    assert_eq!(error_before_dump(&lines(dump)), Some(" 'a < b' is false"));
    assert_eq!(error_before_dump(&lines(&format!("{dump}\nAssertion `c' failed."))), None);
}

#[test]
fn a_report_is_not_named_by_the_runtime_that_clang_links_into_a_program() {
    for (stack, frame) in [
        ("  #0 0x1 in strspn (/s+0x1) (BuildId: 1f)\n  #1 0x2 in parse /s.c:6:2", "parse"),
        ("  #0 0x1 in strcmp (/s+0x1)\n  #1 0x2 in parse (/s+0x2)\nfreed by\n  #0 0x3 in drop /s.c:1", "parse"),
        ("  #0 0x1 in strcmp (/s+0x1)\n  #1 0x2  (/bin/s+0x2) (BuildId: 1f)", "s+0x2"),
    ] {
        let name = first_report(&format!("==2==ERROR: AddressSanitizer: SEGV\n{stack}\n")).expect(stack);
        assert_eq!(name, format!("AddressSanitizer: SEGV, in {frame}"));
    }
    assert_eq!(
        first_report("ubsan: add-overflow\n").expect("a report"),
        "UndefinedBehaviorSanitizer: add-overflow, in <unknown>"
    );
}

#[test]
fn a_group_that_ends_with_an_interrupt_or_an_exit_is_no_crash() {
    for stop in ["KeyboardInterrupt", "SystemExit", "SystemExit: 0"] {
        let text = printed("python-group").replace("AssertionError: next_index 9 beyond last_index", stop);
        assert!(!last_trace(&lines(&text), Ending::Code(1)).expect("a trace").is_fatal, "{stop}");
    }
}

#[test]
fn a_long_assertion_is_named_by_its_condition() {
    let name = |function: &str| super::long_assertion(&format!("s: a.cc:7: {function}: Assertion `a < 2' failed."));
    assert_eq!(name("cut"), None);
    let long = name(&format!("cut({})", "std::vector<T>, ".repeat(30))).expect("it is long");
    assert!(long.starts_with("s: a.cc:#: cut(std::") && long.ends_with(": Assertion `a < #' failed."), "{long}");
    assert!(long.len() < 200, "{long}");
}

#[test]
fn a_failed_assertion_is_told_from_other_failures() {
    let assertions = [
        "server: log.c:7: append: Assertion `index > 0' failed.",
        "F0115 08:00:00.1 2 log.cc:7] Check failed: index > 0",
        "2:M 15 Jan 2027 08:00:00.410 # ==> aof.c:7 'index > 0' is not true",
    ];
    assert_eq!(assertions.map(super::is_failed_assertion), [true; 3]);
    assert_eq!(["health check failed: EOF", "  #3 __assert_fail"].map(super::is_failed_assertion), [false; 2]);
}

#[test]
fn labels_of_goroutines_and_further_lines_of_a_message_change_nothing() {
    for (file, code, name) in CRASHES {
        let text = match file {
            "python" => printed(file) + &"at index 3\n".repeat(30),
            _ => printed(file).replace("[running]:", "[running] {role: leader}:"),
        };
        let trace = last_trace(&lines(&text), Ending::Code(code)).expect(file);
        assert_eq!((trace.name().as_str(), trace.is_fatal), (name, true));
    }
}

#[test]
fn each_trace_is_noticed_once() {
    let messages = |text: &str| {
        let all = lines(text);
        let new = (1..=all.len()).filter_map(|end| super::message_of_new_trace(all[..end].iter().rev().copied()));
        Vec::from_iter(new.map(str::to_owned))
    };
    for (file, word) in [
        ("go-nil", "nil pointer"),
        ("go-recovered", "panic"),
        ("rust-backtrace", "assertion"),
        ("java", "Exception"),
        ("node", "TypeError"),
    ] {
        let found = messages(&printed(file));
        assert!(found.len() == 1 && found[0].contains(word), "{file}: {found:?}");
    }
    let python = "Traceback (most recent call last):\n  File \"a.py\", line 9, in f\n    g()\nKeyError: 7\nserving\n";
    assert_eq!(messages(&python.repeat(2)), ["KeyError: 7"; 2]);
    assert_eq!(messages("peers:\n  n2\n  n3\nError: no leader\nit waits\n at least\ngoroutine 3 [select]:"), [""; 0]);
}

#[test]
fn node_crashes_whatever_it_throws() {
    for (thrown, name) in [
        ("{ code: 5 }", "{ code: # }"),
        ("plain\n(Use `node --trace-uncaught ...`)", "plain"),
        ("Corrupt [Error]: no log\n    at apply (/src/store.js:1:38)", "Corrupt [Error]: no log, in apply (store.js)"),
    ] {
        let logged = "TypeError: survived\n    at load (/src/store.js:9:1)";
        let text = format!("{logged}\n/src/store.js:1\n  throw it\n  ^\n{thrown}\nNode.js v26.15.1");
        let trace = last_trace(&lines(&text), Ending::Code(1)).expect(thrown);
        assert_eq!((trace.name().as_str(), trace.is_fatal), (name, true));
    }
}
