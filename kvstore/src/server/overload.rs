//! Tells operators of each limit that refuses or drops work, in the log and in `/metrics`.
//!
//! A limit is recognised by the words of its error. So it counts on the server that has the client, wherever it was reached: in a
//! connection, at the leader, or in the state machine.

use std::fmt::{self, Write as _};

use tracing::warn;

use super::metrics::{Counter, Gauge};
use super::node::since_1970;
use crate::client::TOO_MANY_CLIENTS;
use crate::replica::DISK_IS_FULL;

pub(super) const TOO_MANY_PEERS: &str = "max number of connections of peers reached";
pub(super) const TOO_MANY_OPERATORS: &str = "max number of connections of operators reached";
pub(super) const DISPLACED: &str = "it has not authenticated, and others need its place";
pub(super) const CANNOT_ACCEPT: &str = "the system refuses to accept a connection";
pub(super) const PEER_QUEUE: &str = "a message is dropped, since too many wait for its peer";
pub(super) const SCRIPT_DROPPED: &str = "a script is dropped from the full cache";
pub(super) const SESSION_DROPPED: &str = "a session is closed, since too many are open";

/// Errors may be long, and say what they are at their start.
pub(super) const SEARCHED_BYTES: usize = 256;

/// The name of each limit, and words of its errors. The first that matches counts.
const LIMITS: [(&str, &[&str]); 31] = [
    ("clients", &[TOO_MANY_CLIENTS, "this server has too many connections"]),
    ("peers", &[TOO_MANY_PEERS]),
    ("operators", &[TOO_MANY_OPERATORS, "too many commands wait for their outcome", "others came while this request"]),
    ("open_files", &[CANNOT_ACCEPT]),
    ("unauthenticated", &[DISPLACED, "unauthenticated bulk length"]),
    ("key_size", &["a key is longer than"]),
    ("value_size", &["a value is longer than", "an argument is longer than", "the value would be longer than"]),
    ("command_size", &["the command is longer than", "too big inline request", "the command has more than"]),
    ("command_time", &["the command is too slow"]),
    ("command_memory", &["take all memory there is for large ones"]),
    ("transaction_size", &["the transaction has more than"]),
    ("transaction_work", &["the transaction appends too often", "the transaction fills gaps"]),
    ("transaction_memory", &["open transactions take all the memory"]),
    ("reply_size", &["the values have more than"]),
    ("reply_time", &["it does not take its answers"]),
    ("reply_memory", &["the replies to other clients take all the memory"]),
    ("pipeline", &["too many commands were sent before"]),
    ("pattern", &["the pattern is longer than", "pattern too complex"]),
    ("script_size", &["the script is longer than", "too many nested data structures", "excessive nesting"]),
    ("script_work", &["the script was stopped and had no effect"]),
    ("script_wait", &["too many scripts wait to run"]),
    ("script_conflicts", &["other clients keep changing its keys", "slow scripts use the keys"]),
    ("script_cache", &[SCRIPT_DROPPED]),
    ("sessions", &[SESSION_DROPPED]),
    ("session_memory", &["MiB of answers already"]),
    ("uncommitted", &["bytes wait to be committed already"]),
    ("answer_time", &["whether the command took effect is not known", "the leader does not answer"]),
    ("leader_wait", &["CLUSTERDOWN no leader is known"]),
    ("disk", &[DISK_IS_FULL]),
    ("peer_queue", &[PEER_QUEUE]),
    ("backups", &["a backup is being taken"]),
];

/// For each limit: how often it was reached, and the minute of its last warning.
#[derive(Debug, Default)]
pub(super) struct Limits([(Counter, Gauge); LIMITS.len()]);

impl Limits {
    /// Counts an error if it is that of a limit. Each limit is logged once a minute.
    pub(super) fn note(&self, error: &str) {
        self.note_times(error, 1);
    }

    pub(super) fn note_times(&self, error: &str, times: u64) {
        let start = &error[..error.floor_char_boundary(SEARCHED_BYTES)];
        let find = |words: &[&str]| words.iter().any(|words| start.contains(words));
        let Some(((limit, _), (count, warned))) = LIMITS.iter().zip(&self.0).find(|((_, words), _)| find(words)) else {
            return;
        };
        count.add(times);
        let minute = since_1970().as_secs() / 60;
        if times > 0 && warned.replace(minute) != minute {
            warn!(limit, times = count.get(), error = ?start, "a limit is reached");
        }
    }

    pub(super) fn write(&self, out: &mut String) -> fmt::Result {
        const NAME: &str = "kvstore_limit_reached_total";
        writeln!(out, "# HELP {NAME} How often a limit has refused or dropped work.\n# TYPE {NAME} counter")?;
        let mut all = LIMITS.iter().zip(&self.0);
        all.try_for_each(|((limit, _), (count, _))| writeln!(out, "{NAME}{{limit=\"{limit}\"}} {}", count.get()))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// The code in `folder`, without tests and without this file.
    fn code(folder: &Path) -> String {
        let paths = std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("a file").path());
        let read = |path: std::path::PathBuf| match path.file_name().and_then(|name| name.to_str()) {
            _ if path.is_dir() => code(&path),
            Some(name) if name.ends_with("tests.rs") || name == "overload.rs" => String::new(),
            _ => std::fs::read_to_string(&path).expect("text").split("mod tests {").take(1).collect(),
        };
        paths.map(read).collect()
    }

    #[test]
    fn each_limit_is_in_the_readme_and_its_words_are_in_the_code() {
        let code = code(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
        let own = include_str!("overload.rs");
        for (limit, all) in LIMITS {
            assert!(include_str!("../../README.md").contains(&format!("`{limit}`")), "{limit}");
            for words in all {
                assert!(code.contains(words) || own.contains(&format!("&str = \"{words}\"")), "{limit}: {words}");
            }
        }
    }
}
