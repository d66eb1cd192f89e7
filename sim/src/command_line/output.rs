//! Standard output, as all commands write it.

use std::borrow::Cow;
use std::io::{self, IsTerminal, Write};
use std::process::ExitCode;

use clap::error::ContextKind;
use serde::Serialize;
use sim_system::Muted;

use super::exit;
use sim_engine::base::WIDTH;
use sim_engine::base::private_paths::hide;
use sim_engine::simulator::subject::SubjectInfo;

/// Prints `text` and a newline to standard output, in colour on a terminal. If the reader has closed the pipe, as
/// `head` does, that is no error.
///
/// # Errors
/// A one-line message, if the text cannot be written.
pub fn print(text: &str) -> Result<(), String> {
    let out = io::stdout();
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let is_plain =
        !out.is_terminal() || is_set("NO_COLOR") || std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    let text = if is_plain { Cow::Borrowed(text) } else { Cow::Owned(coloured(text)) };
    match writeln!(out.lock(), "{text}") {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(format!("standard output: {error}")),
        _ => Ok(()),
    }
}

/// The number of columns for timelines: those of the terminal, if it is narrower than usual.
pub(super) fn width() -> usize {
    terminal_size::terminal_size_of(io::stdout()).map_or(WIDTH, |(columns, _)| usize::from(columns.0).clamp(40, WIDTH))
}

/// Marks what matters most, for a terminal: failures, the events that led to one, and faults.
fn coloured(text: &str) -> String {
    let (red, bold, yellow, green) = ("1;31", "1", "33", "32");
    let colour = |line: &str| match line {
        _ if line.contains("FAILED") => Some(red),
        _ if line.starts_with('*') => Some(bold),
        _ if line.contains(" FAULT ") => Some(yellow),
        _ if line.starts_with("Nothing was violated") => Some(green),
        _ => None,
    };
    let lines = text.lines().map(|line| match colour(line) {
        Some(colour) => format!("\x1b[{colour}m{line}\x1b[0m"),
        None => line.to_owned(),
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Prints `document` as JSON.
///
/// # Errors
/// As for [`print`].
pub fn print_json(document: &impl Serialize) -> Result<(), String> {
    let text = serde_json::to_string_pretty(document).map_err(|error| error.to_string())?;
    print(&hide(&text))
}

/// Calls `runs`, and discards what the code of the subject prints meanwhile.
pub(super) fn muted<T>(subject: &SubjectInfo, runs: impl FnOnce() -> T) -> T {
    // In a test, other tests print to the same streams.
    let _muted = (subject.platform.is_users_code && std::thread::current().name() == Some("main")).then(Muted::begin);
    runs()
}

/// A trace hash as 16 hexadecimal digits.
#[must_use]
pub fn hex(hash: u64) -> String {
    format!("{hash:016x}")
}

/// Prints a line about something that went wrong and does not stop the command.
pub(super) fn warn(problem: &str) {
    // The command goes on even if nobody can be told.
    let _ = writeln!(io::stderr(), "warning: {problem}");
}

/// Prints news of a long command to standard error. On a terminal, it replaces the line of progress.
pub(super) fn tell(news: &str) {
    let clear = if io::stderr().is_terminal() { "\r\x1b[K" } else { "" };
    // The command goes on even if nobody can be told.
    let _ = writeln!(io::stderr(), "{clear}{news}");
}

/// Condenses clap's error to one line: what is wrong, and what the user may have meant. The rest of clap's message is
/// dropped, since it repeats parts of `--help`.
#[must_use]
pub fn usage_error(error: &clap::Error) -> String {
    let text = error.to_string();
    let lines: Vec<&str> = text.lines().take_while(|line| !line.is_empty()).map(str::trim).collect();
    let line = lines.join(" ").replace("invalid digit found in string", "this is not a whole number");
    let similar = [ContextKind::SuggestedArg, ContextKind::SuggestedSubcommand, ContextKind::SuggestedValue];
    let tip =
        similar.into_iter().find_map(|kind| error.get(kind)).map(ToString::to_string).filter(|tip| !tip.is_empty());
    let tip = tip.map_or(String::new(), |names| format!("; did you mean {}?", names.replace(", ", " or ")));
    let is_one_seed = error.get(ContextKind::InvalidArg).is_some_and(|option| option.to_string() == "--seed");
    let tip = if is_one_seed && !tip.is_empty() { tip + " To run one seed, use `replay SEED`" } else { tip };
    format!("{}{tip} (see --help)", line.trim_start_matches("error: "))
}

/// Ends a command: prints the line of an error, and returns the exit code for `main`.
pub(super) fn end(program: &str, outcome: Result<ExitCode, String>) -> ExitCode {
    outcome.unwrap_or_else(|problem| {
        let _ = writeln!(io::stderr(), "{program}: {problem}");
        ExitCode::from(exit::USAGE)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_red_and_ordinary_lines_have_no_colour() {
        assert_eq!(coloured("20 seeds\n1 run FAILED"), "20 seeds\n\x1b[1;31m1 run FAILED\x1b[0m");
    }
}
