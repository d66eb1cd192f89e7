//! Many programs print their usage after an error. Their last line is then the same for all errors.

use super::{Trace, is_indented};

/// The message before the usage text or the hint at `--help` with which `lines` end.
pub(in crate::server) fn error_before_usage(lines: &[&str]) -> Option<Trace> {
    let last = lines.last()?;
    let hint = lines.iter().rposition(|line| !is_indented(line)).filter(|at| is_hint(lines[*at]));
    let usage = lines.iter().rposition(|line| is_heading(line)).or(hint)?;
    let head = lines[..usage].iter().rposition(|line| !is_indented(line) && !is_heading(line) && !is_hint(line))?;
    // Any other last line is either prose that ends the usage, or the error, as with argparse.
    let ends_with_usage = last.starts_with([' ', '-']) || is_heading(last) || is_hint(last);
    (ends_with_usage || is_error(lines[head]) && !is_error(last)).then(|| {
        // clap lists the missing arguments below its message.
        let list = lines[head + 1..usage].iter().take_while(|line| lines[head].ends_with(':') && is_indented(line));
        let message = list.fold(lines[head].to_owned(), |message, line| message + " " + line.trim());
        Trace { message, frame: None, lines: head..usage, is_fatal: false }
    })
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
