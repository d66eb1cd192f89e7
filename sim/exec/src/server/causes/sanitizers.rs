//! The reports of sanitizers, and of Go's race detector. A process may go on after one.

use super::runtimes::go_frame;
use super::{Trace, file_of, starts_with_any};

/// Go prints this line before and after a race.
const RULE: &str = "==================";

/// False if no report ends with `line`. It is called for each line of a server.
pub(in crate::server) fn may_end_report(line: &str) -> bool {
    line == RULE || line.starts_with("SUMMARY: ") || undefined_behaviour(line).is_some()
}

/// The report that ends with the last of `lines`.
pub(in crate::server) fn report_at_end(lines: &[&str]) -> Option<Trace> {
    let (last, earlier) = lines.split_last()?;
    let (head, message, frame) = if let Some((file, what)) = undefined_behaviour(last) {
        (earlier.len(), format!("UndefinedBehaviorSanitizer: {what}"), Some(file_of(file).to_owned()))
    } else if *last == RULE {
        let head = earlier.iter().rposition(|line| *line == RULE)? + 1;
        (lines[head] == "WARNING: DATA RACE")
            .then(|| (head, "DATA RACE".to_owned(), racer(&lines[head..], go_frame)))?
    } else {
        last.strip_prefix("SUMMARY: ")?.split_once("Sanitizer: ")?;
        let (head, message) = (0..earlier.len()).rev().find_map(|head| Some((head, headline(lines[head])?)))?;
        let frame =
            if message.ends_with("data race") { racer(&lines[head..], c_frame) } else { c_frame(&lines[head..]) };
        (head, message.to_owned(), frame)
    };
    Some(Trace { message, frame, lines: head..lines.len(), is_fatal: true })
}

/// The file and the message of a line such as `log.c:4:9: runtime error: division by zero`.
fn undefined_behaviour(line: &str) -> Option<(&str, &str)> {
    // Interpreters report the errors of scripts in the same form.
    const SOURCES: [&str; 11] = ["c", "h", "cc", "hh", "cpp", "hpp", "cxx", "hxx", "inc", "ipp", "tcc"];
    let (place, rest) = line.split_once(' ')?;
    let what = rest.strip_prefix("runtime error: ")?;
    let [file, row, column, ""] = place.split(':').collect::<Vec<_>>()[..] else { return None };
    let is_place = [row, column].iter().all(|number| number.parse::<u32>().is_ok());
    (is_place && SOURCES.contains(&file.rsplit_once('.')?.1)).then_some((file, what))
}

/// The sanitizer and the kind of error, if `line` is the first of a report.
fn headline(line: &str) -> Option<&str> {
    let line = line.trim_start_matches(|one: char| one == '=' || one.is_ascii_digit());
    let text = line.strip_prefix("ERROR: ").or(line.strip_prefix("WARNING: "))?;
    let end = [" on ", " (", " 0x"].iter().filter_map(|details| text.find(details)).min().unwrap_or(text.len());
    text.split(' ').next()?.ends_with("Sanitizer:").then_some(&text[..end])
}

/// The functions of both accesses of a race. They are sorted, since either may come first.
fn racer(report: &[&str], frame: fn(&[&str]) -> Option<String>) -> Option<String> {
    let accesses = report.splitn(2, |line| line.trim_start().starts_with("Previous "));
    let mut functions: Vec<String> = accesses.filter_map(frame).collect();
    functions.sort();
    functions.dedup();
    (!functions.is_empty()).then(|| functions.join(" and "))
}

/// The first of the user's functions in lines such as `#1 0x5596 in apply /src/store.c:4`.
fn c_frame(lines: &[&str]) -> Option<String> {
    const RUNTIMES: [&str; 7] =
        ["libsanitizer/", "compiler-rt/", "san.so", "libc.so", "libstdc++", "sysdeps/", "/include/c++/"];
    // Clang links the functions that it intercepts into the program.
    const INTERCEPTED: [&str; 6] = ["malloc", "calloc", "realloc", "free", "operator", "strlen"];
    lines.iter().filter(|line| !RUNTIMES.iter().any(|runtime| line.contains(runtime))).find_map(|line| {
        let (_, frame) = line.trim_start().strip_prefix('#')?.split_once(' ')?;
        let frame = if frame.starts_with("0x") { frame.split_once(" in ")?.1 } else { frame };
        let function = frame.trim_start_matches("(anonymous namespace)::").split([' ', '(']).next()?;
        (!starts_with_any(function, "__ <null> std::") && !INTERCEPTED.contains(&function)).then(|| function.to_owned())
    })
}
