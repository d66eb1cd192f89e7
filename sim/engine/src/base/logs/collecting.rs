//! Turns what a node logs into [lines](Line) of a limited size.

use std::fmt::{self, Write};
use std::sync::LazyLock;

use super::{
    COLLECTED, FACT_BEGINS, Heard, LEVELS, LISTENS, Line, Listening, MachineFact, NODE, VARIABLE, parse_levels,
};
use crate::base::{Aside, NodeId};

/// A longer text is cut.
const MAX_BYTES: usize = 4_096;
/// If an event has more lines than this, only the last ones are kept.
const MAX_LINES: usize = 1_000;

/// The number of levels that timelines show.
// The variable decides what is shown, and nothing else.
#[allow(clippy::disallowed_methods)]
pub(super) fn levels() -> usize {
    static SHOWN: LazyLock<usize> = LazyLock::new(|| {
        std::env::var(VARIABLE).ok().and_then(|value| parse_levels(&value).ok()).unwrap_or(LEVELS.len())
    });
    *SHOWN
}

/// The running node, if its lines of this level and from this module are collected. tokio's own lines never are.
pub(super) fn collects(level: usize, module: Option<&str>) -> Option<NodeId> {
    let node =
        NODE.get().filter(|_| level < levels() && !module.is_some_and(|module| module.starts_with("tokio::")))?;
    COLLECTED.with_borrow_mut(|lines| _ = lines.get_or_insert_default());
    Some(node)
}

/// The number of levels that are read for Raft facts: all but `TRACE`, whose lines would cost most of a run's time.
pub(super) const HEARD_LEVELS: usize = 4;

/// True if the running node's lines of this level are read for facts.
pub(super) fn hears(level: usize) -> bool {
    level < HEARD_LEVELS && LISTENS.get() != Listening::Not
}

/// True if `message` begins with a fact of Raft. Only its beginning is formatted.
pub(super) fn begins_with_fact(message: fmt::Arguments<'_>) -> bool {
    /// The part of the marker that must still come.
    struct Rest(&'static [u8]);

    impl Write for Rest {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            match self.0.strip_prefix(text.as_bytes()) {
                Some(rest) => self.0 = rest,
                None if text.as_bytes().starts_with(self.0) => self.0 = &[],
                None => return Err(fmt::Error),
            }
            if self.0.is_empty() { Err(fmt::Error) } else { Ok(()) }
        }
    }

    let mut rest = Rest(FACT_BEGINS.as_bytes());
    // An error only ends the formatting.
    let _ = rest.write_fmt(message);
    rest.0.is_empty()
}

/// Handles one log line: collects it for the timeline, passes it to the reader of Raft facts, or both, as the run
/// needs.
///
/// The closures are called only if necessary. `line` formats the target, message and fields, and `spans` the prefix.
/// `is_fact` says whether the message [begins with a fact](begins_with_fact).
pub(super) fn take_line(
    level: usize,
    module: Option<&str>,
    is_fact: &dyn Fn() -> bool,
    spans: &dyn Fn() -> Text,
    line: &dyn Fn() -> Text,
) {
    let node = collects(level, module);
    let is_heard = hears(level) && (level + 1 < HEARD_LEVELS || LISTENS.get() == Listening::Fully || is_fact());
    if node.is_none() && !is_heard {
        return;
    }
    let line = line();
    if let Some(node) = node {
        let mut text = spans();
        text.append(&line);
        add(node, level, text);
    }
    if is_heard {
        Heard::Line { process: 0, text: line.kept, is_cut: line.cut_bytes > 0 }.tell();
    }
}

fn add(node: NodeId, level: usize, text: Text) {
    COLLECTED.with_borrow_mut(|lines| {
        let lines = lines.get_or_insert_default();
        if lines.kept.len() == MAX_LINES {
            lines.kept.pop_front();
            lines.dropped += 1;
        }
        lines.kept.push_back(Line { node, level, fact: None, text: text.finish() });
    });
}

impl MachineFact {
    /// Logs `text`. If the run collects the line, the line carries this fact.
    pub fn log(self, text: &str) {
        let (target, level) = match self {
            Self::Stdout => ("stdout", log::Level::Info),
            Self::Stderr => ("stderr", log::Level::Info),
            Self::Operation => ("operation", log::Level::Info),
            Self::FailedSync => ("failed-sync", log::Level::Info),
            Self::LostWrites => ("disk", log::Level::Warn),
            Self::Damage => ("disk", log::Level::Error),
        };
        let count = || COLLECTED.with_borrow(|all| all.as_ref().map_or(0, |all| all.kept.len() + all.dropped));
        let before = count();
        log::log!(target: target, level, "{text}");
        if count() > before {
            COLLECTED.with_borrow_mut(|all| all.as_mut()?.kept.back_mut()?.fact.replace(self));
        }
    }
}

/// A text that is safe to print in a terminal, and not too long.
#[derive(Default)]
pub(super) struct Text {
    kept: String,
    cut_bytes: usize,
}

impl Text {
    /// Ignores errors of the user's `Debug` and `Display`.
    pub(super) fn push(&mut self, text: fmt::Arguments<'_>) {
        let _aside = Aside::new();
        let _ = self.write_fmt(text);
    }

    pub(super) fn append(&mut self, other: &Self) {
        let _ = self.write_str(&other.kept);
        self.cut_bytes += other.cut_bytes;
    }

    /// The first characters, for the fields of a span. They must leave room for the message.
    pub(super) fn beginning(&self) -> String {
        const MAX_CHARACTERS: usize = 200;
        let text = self.kept.trim_start();
        text.char_indices()
            .nth(MAX_CHARACTERS)
            .map_or_else(|| text.to_owned(), |(end, _)| format!("{}...", &text[..end]))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    fn finish(mut self) -> String {
        self.kept.truncate(self.kept.trim_end().len());
        if self.cut_bytes > 0 {
            let _ = write!(self.kept, "... ({} more bytes)", self.cut_bytes);
        }
        self.kept
    }
}

impl Write for Text {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for (place, c) in text.char_indices() {
            if self.kept.len() >= MAX_BYTES {
                self.cut_bytes += text.len() - place;
                break;
            }
            if c.is_control() && c != '\n' {
                self.kept.extend(c.escape_default());
            } else {
                self.kept.push(c);
            }
        }
        Ok(())
    }
}
