//! The last errors and warnings that a process has printed. After them, a stalled server may print routine lines for
//! minutes. They are recognised by their words, so they serve only reports, and no verdict depends on them.

use super::causes::kind_of;
use super::output::{quoted, whole};

/// So many kinds of each level are kept. A cluster that is stalled repeats warnings, which must not displace an error.
const MAX_OF_LEVEL: usize = 3;

/// The words by which loggers name levels.
const ERRORS: [&str; 9] = ["error", "err", "eror", "erro", "fatal", "panic", "crit", "critical", "severe"];
const WARNINGS: [&str; 3] = ["warn", "warning", "wrn"];
const ROUTINE: [&str; 8] = ["info", "inf", "notice", "note", "debug", "dbg", "debg", "trace"];
/// A line without a level counts as a warning if it has one of these.
const TROUBLE: [&str; 6] = ["failed", "failure", "cannot", "unable", "exception", "corrupt"];
/// What counts in a line in which no word names a level: the levels of Tarantool and of pino, and two common phrases.
/// The phrases lack their first letter, which may be a capital.
const MARKS: [(&str, Level); 8] = [
    (" F> ", Level::Error),
    (" E> ", Level::Error),
    (" W> ", Level::Warning),
    (r#""level":60"#, Level::Error),
    (r#""level":50"#, Level::Error),
    (r#""level":40"#, Level::Warning),
    ("o space left", Level::Warning),
    ("an't ", Level::Warning),
];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Level {
    Error,
    Warning,
}

/// The last line of each kind, the oldest first.
#[derive(Default)]
pub(super) struct LastErrors(Vec<Entry>);

struct Entry {
    level: Level,
    /// The line without its numbers and ids.
    kind: String,
    line: String,
}

impl LastErrors {
    /// Called with each line of the process, without its colours.
    pub(super) fn add(&mut self, line: &str) {
        let Some(level) = level_of(line) else { return };
        let line = whole(line);
        let kind = kind_of(&line);
        self.0.retain(|entry| entry.kind != kind);
        if self.0.iter().filter(|entry| entry.level == level).count() == MAX_OF_LEVEL
            && let Some(oldest) = self.0.iter().position(|entry| entry.level == level)
        {
            self.0.remove(oldest);
        }
        self.0.push(Entry { level, kind, line });
    }

    /// Further lines for a report, or nothing. `name` stands for the process.
    pub(super) fn text(&self, name: &str) -> String {
        match quoted(self.0.iter().map(|entry| entry.line.as_str())) {
            lines if lines.is_empty() => lines,
            lines => format!("\nthe last errors and warnings of {name}:{lines}"),
        }
    }
}

/// The first word that names a level decides. `None` for a routine line.
fn level_of(line: &str) -> Option<Level> {
    // glog begins a line with a letter for the level, and the date.
    if let [letter, a, b, c, d, ..] = line.as_bytes()
        && [a, b, c, d].iter().all(|byte| byte.is_ascii_digit())
    {
        match letter {
            b'E' | b'F' => return Some(Level::Error),
            b'W' => return Some(Level::Warning),
            b'I' => return None,
            _ => {}
        }
    }
    let mut level = None;
    for word in line.split(|one: char| !one.is_ascii_alphanumeric() && one != '_') {
        let is_among = |words: &[&str]| words.iter().any(|known| known.eq_ignore_ascii_case(word));
        match word.len() {
            ..3 => {}
            _ if is_among(&ERRORS) => return Some(Level::Error),
            _ if is_among(&WARNINGS) => return Some(Level::Warning),
            _ if is_among(&ROUTINE) => return level,
            _ if is_among(&TROUBLE) => level = Some(Level::Warning),
            _ => {}
        }
    }
    MARKS.iter().find(|(mark, _)| line.contains(mark)).map(|(_, level)| *level).or(level)
}

#[cfg(test)]
mod tests {
    use super::{LastErrors, Level, level_of};

    #[test]
    fn the_first_level_in_a_line_decides() {
        for (line, level) in [
            ("08:00:01|7|store|ERROR|no info", Some(Level::Error)),
            (r#"{"level":"warn","error":"EOF"}"#, Some(Level::Warning)),
            ("E0115 08:00:01.5 log.cc:7] it is full", Some(Level::Error)),
            ("the write failed", Some(Level::Warning)),
            ("[INFO] a probe has failed with an error", None),
            ("error_count=0", None),
            ("08:00:01.123 [12] main/103/x F> the write failed", Some(Level::Error)),
            (r#"{"level":50,"msg":"not accepting writes"}"#, Some(Level::Error)),
            ("write wal: no space left on device", Some(Level::Warning)),
            ("INFO it can't be later", None),
        ] {
            assert_eq!(level_of(line), level, "{line}");
        }
    }

    #[test]
    fn neither_repetitions_nor_warnings_displace_an_error() {
        let mut errors = LastErrors::default();
        errors.add("ERROR the log is closed");
        (0..9).for_each(|term| errors.add(&format!("ERROR no vote in term {term}")));
        for peer in ["w", "x", "y", "z"] {
            errors.add(&format!("WARN {peer}"));
        }
        let lines = "| ERROR the log is closed\n| ERROR no vote in term 8\n| WARN x\n| WARN y\n| WARN z";
        assert_eq!(errors.text("it"), format!("\nthe last errors and warnings of it:\n{lines}"));
    }
}
