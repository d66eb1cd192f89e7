//! Lines that say something about the lines below them.

use std::collections::BTreeMap;

/// Each line with a [`file_of_tail`] has this text.
pub(super) const LITERAL: &str = "==> ";

/// `==> n1.log <==`, which `tail` and `head` print above the lines of each file.
pub(super) fn file_of_tail(line: &str) -> Option<&str> {
    line.strip_prefix(LITERAL)?.strip_suffix(" <==").filter(|name| name.len() <= 400)
}

/// The compact format of slog, which raft-rs uses by default, prints the fields of a logger only when they change. Each
/// has a line, and is indented by one space more than the one before:
///
/// ```text
/// case: elects
///  raft_id: 1
///   Jan 04 12:00:00.123 INFO became leader at term 2, term: 2
/// ```
#[derive(Default)]
pub(super) struct Fields(BTreeMap<String, Vec<(usize, String)>>);

/// A quick look at the end of a line. No line with a field fails it. No prefix ends as a message does.
pub(super) fn may_be_field(line: &[u8]) -> bool {
    let before_last_word = |bytes| Some(&line[..memchr::memrchr(b' ', bytes)?]);
    let Some(start @ [.., b':']) = before_last_word(line) else { return false };
    !matches!(before_last_word(start), Some([.., b',' | b'a'..=b'z']))
}

fn indentation(line: &str) -> usize {
    line.bytes().take_while(|byte| *byte == b' ').count()
}

impl Fields {
    /// `line` is what follows `prefix`, which may be empty.
    pub(super) fn add(&mut self, prefix: &str, line: &str) {
        let (depth, field) = (indentation(line), line.trim_start_matches(' '));
        let is_key = |key: &str| key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
        let is_field = field.split_once(": ").is_some_and(|(key, value)| is_key(key) && !value.contains(' '));
        if is_field && line.len() <= 200 {
            let fields = self.0.entry(prefix.to_owned()).or_default();
            fields.retain(|(outer, _)| *outer < depth);
            fields.push((depth, field.to_owned()));
        }
    }

    /// The fields that `line` stands below, as slog's full format prints them after a message.
    pub(super) fn above(&self, prefix: &str, line: &str) -> String {
        let (depth, fields) = (indentation(line), self.0.get(prefix).map_or(&[][..], Vec::as_slice));
        let count = fields.iter().position(|(outer, _)| outer + 1 == depth).map_or(0, |last| last + 1);
        fields[..count].iter().flat_map(|(_, field)| [", ", field]).collect()
    }
}

/// The name of the test in the `fields` of the default logger of raft-rs.
pub(super) fn test_in(fields: &str) -> Option<&str> {
    fields.strip_prefix(", case: ")?.split(',').next()
}
