//! Tells operators of each limit that refuses or drops work, in the log and in `/metrics`.
//!
//! An error carries its [`LimitKind`], and counts when it is sent to the client. A script may hide an error, and a
//! server repeats a command that the leader has put off. So scripts and the replica keep a [`Tally`].

use std::fmt;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;
use tracing::warn;

use super::metrics::{Counter, Gauge};
use super::node::since_1970;
use kvstore_core::limit_kind::{LimitKind, NAMES, Tally};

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
        count.inc_by(times);
        let minute = since_1970().as_secs() / 60;
        if times > 0 && warned.set(minute) != minute {
            warn!(limit, times = count.get(), ?error, "a limit is reached");
        }
    }
}

/// Unlike the library's `Family`, this keeps the order of the limits, and counts without a lock.
impl EncodeMetric for Limits {
    fn encode(&self, mut out: MetricEncoder<'_>) -> fmt::Result {
        let mut all = NAMES.iter().zip(&self.0);
        all.try_for_each(|(limit, (count, _))| count.encode(out.encode_family(&[("limit", *limit)])?))
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Counter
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
