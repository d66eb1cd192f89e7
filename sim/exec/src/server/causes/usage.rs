//! Many programs print their usage or their stack after an error. Their last line is then the same for all errors.

use super::{Trace, is_indented};

/// The message before the usage text or the hint at `--help` with which `lines` end.
pub(in crate::server) fn error_before_usage(lines: &[&str]) -> Option<Trace> {
    let last = lines.last()?;
    let hint = lines.iter().rposition(|line| !is_indented(line)).filter(|at| is_hint(lines[*at]));
    // Go's `flag.PrintDefaults` prints no heading.
    let indented = lines.iter().rposition(|line| !is_indented(line))? + 1;
    let options = lines.get(indented).filter(|line| is_option(line) && !lines[indented - 1].ends_with(':'));
    let usage = lines.iter().rposition(|line| is_heading(line)).or(hint).or(options.map(|_| indented))?;
    let head = lines[..usage]
        .iter()
        .rposition(|line| !is_indented(line) && !is_heading(line) && !is_hint(line) && *line != "NAME:")?;
    // Any other last line is either prose that ends the usage, or the error, as with argparse.
    let has_footer = lines[usage..].iter().any(|line| is_footer(line)) && !is_error(last);
    let ends_with_usage = last.starts_with([' ', '-']) || is_heading(last) || is_hint(last) || has_footer;
    (ends_with_usage || is_error(lines[head]) && !is_error(last)).then(|| {
        // clap lists the missing arguments below its message.
        let list = lines[head + 1..usage].iter().take_while(|line| lines[head].ends_with(':') && is_indented(line));
        let message = list.fold(lines[head].to_owned(), |message, line| message + " " + line.trim());
        Trace { message, frame: None, lines: head..usage, is_fatal: false, runtime: super::Runtime::Other }
    })
}

/// The message before the stack that a program dumps when it aborts, as Redis and glog do. It lacks the time of day,
/// and what a logger puts before that.
pub(in crate::server) fn error_before_dump<'a>(lines: &[&'a str]) -> Option<&'a str> {
    let begins_dump = |line: &&str| {
        let words = line.trim_end_matches([' ', '-', '=', '*', ':']).to_lowercase();
        ["stack trace", "stacktrace", "backtrace"].iter().any(|heading| words.ends_with(heading))
    };
    lines.last().filter(|last| is_indented(last) || !is_error(&last.replace('.', " ")))?;
    // A dump may have a second heading a few lines after its first.
    let last = lines.iter().rposition(begins_dump)?;
    let message = *lines[..(last.saturating_sub(4)..=last).find(|at| begins_dump(&lines[*at]))?].last()?;
    let is_time = |word: &&str| word.matches(':').count() == 2 && !word.contains(char::is_alphabetic);
    let time = message.split(' ').take(5).find(is_time);
    Some(time.and_then(|time| message.split_once(time)).map_or(message, |(_, rest)| rest))
}

fn is_option(line: &str) -> bool {
    line.trim_start()
        .strip_prefix('-')
        .is_some_and(|name| name.trim_start_matches('-').starts_with(char::is_alphabetic))
}

fn is_footer(line: &str) -> bool {
    let line = line.to_lowercase();
    line.contains("report") && line.contains("bugs") || line.contains("home page") || line.contains("online help")
}

/// True for `Usage: server [flags]` and `Usage of server:`, but not for `usage: 45%`.
fn is_heading(line: &str) -> bool {
    line.to_lowercase().strip_prefix("usage").is_some_and(|rest| match rest.strip_prefix(':') {
        Some(synopsis) => !synopsis.trim_start().starts_with(char::is_numeric),
        None => rest.is_empty() || rest.starts_with(" of ") && rest.ends_with(':'),
    })
}

fn is_hint(line: &str) -> bool {
    let line = line.to_lowercase();
    let is_advice = ["try ", "run ", "see ", "use ", "type ", "for more "].iter().any(|start| line.starts_with(start));
    is_advice && (line.contains("help") || line.contains(" -h")) || line.starts_with("did you mean")
}

fn is_error(line: &str) -> bool {
    const WORDS: &str = "error fatal failed cannot invalid illegal unknown unrecognized missing requires defined";
    line.to_lowercase().split([' ', ':', '[', ']']).any(|word| WORDS.split(' ').any(|known| known == word))
}
