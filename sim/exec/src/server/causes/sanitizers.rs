//! The reports of sanitizers, and of Go's race detector. A process may go on after one.

use super::runtimes::go_frame;
use super::{Trace, starts_with_any};

/// Go prints this line before and after a race.
const RULE: &str = "==================";
const GO_RACE: &str = "WARNING: DATA RACE";
const UNDEFINED: &str = "runtime error: ";
/// Clang's `-fsanitize-minimal-runtime` prints only this and the name of a check.
const MINIMAL: &str = "ubsan: ";

/// A quick test for all text that a server writes. It may have colours.
pub(in crate::server) fn may_begin_report(text: &str) -> bool {
    ["Sanitizer: ", UNDEFINED, MINIMAL, GO_RACE].iter().any(|mark| text.contains(mark))
}

/// True if `line` looks like the first of a report. Any line may follow an unfinished one, or a logger's prefix.
pub(in crate::server) fn begins_report(line: &str) -> bool {
    line.ends_with(GO_RACE) || headline(line).is_some() || undefined_behaviour(line).is_some()
}

/// True if a report has nothing of interest after `line`.
pub(in crate::server) fn ends_report(line: &str) -> bool {
    line.ends_with(RULE) || is_summary(line) || undefined_behaviour(line).is_some()
}

fn is_summary(line: &str) -> bool {
    line.split_once("SUMMARY: ").is_some_and(|(_, rest)| rest.contains("Sanitizer: "))
}

/// The report that `lines` begin with. Its end may be missing. `None` if they only resemble one.
pub(in crate::server) fn report(lines: &[&str]) -> Option<Trace> {
    let first = lines.first()?;
    let (message, frame) = if let Some((file, what)) = undefined_behaviour(first) {
        (format!("UndefinedBehaviorSanitizer: {what}"), Some(file.to_owned()))
    } else if first.ends_with(GO_RACE) {
        lines.iter().find(|line| line.contains(" at 0x") && line.contains("goroutine"))?;
        let calls: Vec<&str> = lines.iter().map(|line| line.rsplit("  ").next().unwrap_or(line)).collect();
        ("DATA RACE".to_owned(), racer(&calls, go_frame))
    } else {
        // Sanitizers also print harmless warnings, such as about the layout of memory.
        let is_certain = ["==ERROR: ", "(pid=", "use-of-uninitialized"].iter().any(|mark| first.contains(mark));
        let message = headline(first).filter(|_| is_certain || lines.last().is_some_and(|last| is_summary(last)))?;
        (message.to_owned(), if message.ends_with("data race") { racer(lines, c_frame) } else { c_frame(lines) })
    };
    Some(Trace { message, frame, lines: 0..lines.len(), is_fatal: true, runtime: super::Runtime::Other })
}

/// The name of the file and the message of a line such as `src/log.c:4:9: runtime error: division by zero`.
///
/// Go and interpreters report errors in the same form. So the file must be C or C++, or the words must be the
/// sanitizer's own.
fn undefined_behaviour(line: &str) -> Option<(&str, &str)> {
    const SOURCES: &str = "c h cc hh cpp hpp cxx hxx c++ h++ C H cppm inc inl ipp tcc tpp txx def";
    const PHRASES: &str = "cannot be represented in type|out of bounds for type|null pointer of type|\
        misaligned address 0x|an object of type '|not a valid value for type|range of representable values|\
        shift exponent |left shift of |declared to never |execution reached |variable length array bound|\
        which is not a valid argument|zero offset |overflowed to 0x|implicit conversion from type|\
        byte alignment|incorrect function type|control flow integrity check";
    const CHECKS: &str = "overflow mismatch bounds unreachable return invalid nonnull nullability conversion \
        assumption vla cfi";
    if let Some(check) = line.split_once(MINIMAL).and_then(|(_, rest)| rest.split(" by 0x").next())
        && check.contains('-')
        && !check.contains(' ')
        && check.split('-').any(|word| CHECKS.split(' ').any(|known| known == word))
    {
        return Some(("<unknown>", check));
    }
    let (before, what) = line.split_once(UNDEFINED)?;
    let place = before.strip_suffix(": ")?;
    let without_number = |text| str::rsplit_once(text, ':').filter(|(_, end)| end.parse::<u32>().is_ok());
    let (path, has_column) = match without_number(place) {
        Some((rest, _)) => without_number(rest).map_or((rest, false), |(path, _)| (path, true)),
        None if place.ends_with("<unknown>") => ("<unknown>", false),
        None if let Some((module, _)) = place.rsplit_once("+0x") => (module, false),
        // With `symbolize_vs_style`, it is `log.c(4,9)`.
        None => place.rsplit_once('(').map(|(path, numbers)| (path, numbers.contains(',')))?,
    };
    let file = path.rsplit(['/', ' ', ':', ']', '"']).next()?.rsplit("...").next()?;
    let is_source = path.contains("/c++/")
        || file.rsplit_once('.').is_some_and(|(_, extension)| SOURCES.split(' ').any(|known| known == extension));
    (has_column && is_source || PHRASES.split('|').any(|phrase| what.contains(phrase))).then_some((file, what))
}

/// The sanitizer and the kind of error in a line such as `==7==ERROR: AddressSanitizer: SEGV on unknown address`.
fn headline(line: &str) -> Option<&str> {
    let (level, _) = line.split_once("Sanitizer: ")?.0.rsplit_once(' ')?;
    let text = &line[level.len() + 1..];
    let end = [" on ", " (", " 0x"].iter().filter_map(|details| text.find(details)).min().unwrap_or(text.len());
    (level.ends_with("ERROR:") || level.ends_with("WARNING:")).then_some(&text[..end])
}

/// The functions of both accesses of a race. They are sorted, since either may come first.
fn racer(report: &[&str], frame: fn(&[&str]) -> Option<String>) -> Option<String> {
    let accesses = report.splitn(2, |line| line.contains("Previous "));
    let mut functions: Vec<String> = accesses.filter_map(frame).collect();
    functions.sort();
    functions.dedup();
    (!functions.is_empty()).then(|| functions.join(" and "))
}

/// The first of the user's functions in lines such as `#1 0x5596 in apply /src/store.c:4`. For a stripped program, it
/// is an address such as `server+0x1596`.
fn c_frame(lines: &[&str]) -> Option<String> {
    const RUNTIMES: &str =
        "libsanitizer/ compiler-rt/ san.so _interceptors libc.so libstdc++ sysdeps/ nptl/ /include/c++/";
    // Clang links the functions that it intercepts into the program. There are many more, but none has a source line.
    const INTERCEPTED: &str = "malloc calloc realloc free operator strlen strcmp strncmp strcpy strncpy strcat strchr \
        strdup memcmp bcmp memcpy memmove memset printf fprintf sprintf snprintf vsnprintf puts _start";
    let all: Vec<(&str, &str)> = lines.iter().filter_map(|line| line.split_once("  #")?.1.split_once(' ')).collect();
    all.chunk_by(|_, (number, _)| *number != "0").find_map(|stack| {
        let frames =
            stack.iter().map(|(_, frame)| *frame).filter(|it| !RUNTIMES.split(' ').any(|own| it.contains(own)));
        let name = |frame: &str| {
            let frame = if frame.starts_with("0x") { frame.split_once(" in ")?.1 } else { frame };
            let function = frame.trim_start_matches("(anonymous namespace)::").split([' ', '(']).next()?;
            let is_intercepted = INTERCEPTED.split(' ').any(|name| name == function);
            (!starts_with_any(function, "__ <null> std::") && !is_intercepted).then(|| function.to_owned())
        };
        let has_line = |frame: &&str| frame.split(':').skip(1).any(|rest| rest.starts_with(char::is_numeric));
        let address = |frame: &str| {
            let is_nameless = frame.starts_with("<null>") || frame.starts_with("0x") && !frame.contains(" in ");
            frame.split(['(', '/', ')']).find(|part| is_nameless && part.contains("+0x")).map(str::to_owned)
        };
        frames
            .clone()
            .filter(has_line)
            .chain(frames.clone())
            .find_map(name)
            .or_else(|| frames.clone().find_map(address))
    })
}
