//! Tells operators of each limit that refuses or drops work, in the log and in `/metrics`.
//!
//! An error carries its [`LimitKind`], and counts when it is sent to the client. A script may hide an error, and a
//! server repeats a command that the leader has put off. So scripts and the replica keep a [`Tally`].

use std::fmt::{self, Write as _};

use tracing::warn;

use super::metrics::{Counter, Gauge};
use super::node::since_1970;
use crate::limit_kind::{LimitKind, NAMES, Tally};

/// For each limit: how often it was reached, and the minute of its last warning.
#[derive(Debug, Default)]
pub(super) struct Limits([(Counter, Gauge); NAMES.len()]);

impl Limits {
    /// Counts a limit that is reached. Each limit is logged once a minute.
    pub(super) fn note(&self, limit: LimitKind, error: &str) {
        self.note_times(limit, error, 1);
    }

    pub(super) fn note_all(&self, tally: &Tally) {
        tally.0.iter().for_each(|(limit, error, times)| self.note_times(*limit, error, *times));
    }

    pub(super) fn note_times(&self, limit: LimitKind, error: &str, times: u64) {
        let (limit, (count, warned)) = (NAMES[limit as usize], &self.0[limit as usize]);
        count.add(times);
        let minute = since_1970().as_secs() / 60;
        if times > 0 && warned.replace(minute) != minute {
            warn!(limit, times = count.get(), ?error, "a limit is reached");
        }
    }

    pub(super) fn write(&self, out: &mut String) -> fmt::Result {
        const NAME: &str = "kvstore_limit_reached_total";
        writeln!(out, "# HELP {NAME} How often a limit has refused or dropped work.\n# TYPE {NAME} counter")?;
        let mut all = NAMES.iter().zip(&self.0);
        all.try_for_each(|(limit, (count, _))| writeln!(out, "{NAME}{{limit=\"{limit}\"}} {}", count.get()))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_limit_is_in_the_readme() {
        for limit in super::NAMES {
            assert!(include_str!("../../README.md").contains(&format!("`{limit}`")), "{limit}");
        }
    }
}
