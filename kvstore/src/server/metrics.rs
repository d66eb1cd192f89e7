//! Counters and histograms for `/metrics`, in the text format of OpenMetrics.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, text};
pub(super) use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::metrics::{MetricType, gauge};
use prometheus_client::registry::Registry;

use super::log_output;
use super::overload::Limits;

pub(super) const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// The upper bounds of the buckets, in seconds.
const BUCKETS: [f64; 13] = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 5.0];

pub(super) type Gauge = gauge::Gauge<u64, AtomicU64>;

/// What this server has counted since it started.
#[derive(Debug, Default)]
pub(super) struct Metrics {
    pub(super) commands: Counter,
    pub(super) reads: Counter,
    pub(super) messages_sent: Counter,
    pub(super) messages_received: Counter,
    pub(super) messages_dropped: Counter,
    pub(super) connections_refused: Counter,
    pub(super) clients: Counter,
    pub(super) snapshots: Counter,
    pub(super) slow_writes: Counter,
    pub(super) refused_writes: Counter,
    pub(super) time_corrections: Counter,
    pub(super) is_disk_slow: Gauge,
    pub(super) is_disk_full: Gauge,
    pub(super) waits_for_room: Gauge,
    pub(super) free_bytes: Gauge,
    pub(super) room_bytes: Gauge,
    pub(super) clock_error_ms: Gauge,
    pub(super) open_clients: Gauge,
    pub(super) most_clients: Gauge,
    pub(super) has_reload_failed: Gauge,
    /// 0 without TLS.
    pub(super) certificate_expiry: Gauge,
    pub(super) is_certificate_expiring: Gauge,
    pub(super) peers_without_password: Gauge,
    pub(super) refusing_peers: Gauge,
    pub(super) old_password_connections: Gauge,
    pub(super) old_password_uses: Counter,
    pub(super) limits: Limits,
    pub(super) fsyncs: Durations,
    pub(super) answers: Durations,
}

/// How often something took how long.
#[derive(Debug)]
pub(super) struct Durations(Histogram);

impl Default for Durations {
    fn default() -> Self {
        Self(Histogram::new(BUCKETS))
    }
}

impl Durations {
    pub(super) fn observe(&self, took: Duration) {
        self.0.observe(took.as_secs_f64());
    }
}

/// What one request for `/metrics` shows.
#[derive(Debug)]
pub(super) struct Page {
    /// Gauges from the server's status, each with its name, help text and value.
    pub(super) gauges: Vec<(&'static str, &'static str, u64)>,
    pub(super) metrics: Arc<Metrics>,
}

impl Page {
    pub(super) fn into_text(self) -> String {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(self));
        let mut page = String::new();
        text::encode(&mut page, &registry).expect("writing to a string does not fail");
        page
    }
}

impl Collector for Page {
    fn encode(&self, mut out: DescriptorEncoder<'_>) -> fmt::Result {
        for (name, about, value) in &self.gauges {
            out.encode_descriptor(name, about, None, MetricType::Gauge)?.encode_gauge(value)?;
        }
        self.metrics.encode(&mut out)
    }
}

fn encode(name: &str, about: &str, metric: &dyn EncodeMetric, out: &mut DescriptorEncoder<'_>) -> fmt::Result {
    metric.encode(out.encode_descriptor(name, about, None, metric.metric_type())?)
}

impl Metrics {
    fn encode(&self, out: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let own = [
            ("kvstore_disk_slow", "1 if a write of the log was slow in the last 10 seconds.", &self.is_disk_slow),
            ("kvstore_disk_full", "1 if this server's disk has no room for more data.", &self.is_disk_full),
            (
                "kvstore_disk_waits_for_room",
                "1 if the log cannot be written until there is room.",
                &self.waits_for_room,
            ),
            ("kvstore_disk_free_bytes", "Free bytes on the disk of the data directory.", &self.free_bytes),
            ("kvstore_disk_room_bytes", "Bytes that clients may still write to this server's disk.", &self.room_bytes),
            (
                "kvstore_clock_error_milliseconds",
                "How far this server's clock is from the cluster's time; 0 if they agree.",
                &self.clock_error_ms,
            ),
            ("kvstore_client_connections", "Open connections of clients.", &self.open_clients),
            ("kvstore_client_connections_limit", "The most connections of clients.", &self.most_clients),
            (
                "kvstore_reload_failed",
                "1 if a changed file for passwords or TLS cannot be used.",
                &self.has_reload_failed,
            ),
            ("kvstore_peers_without_password", "Members that need no password yet.", &self.peers_without_password),
            (
                "kvstore_peers_refusing",
                "Members with which a new connection fails for a certificate or password.",
                &self.refusing_peers,
            ),
            (
                "kvstore_old_password_connections",
                "Open connections of clients that gave another password than the last in the file.",
                &self.old_password_connections,
            ),
        ];
        let of_tls = [
            (
                "kvstore_certificate_expiry_timestamp_seconds",
                "When the first certificate of this server's chain expires.",
                &self.certificate_expiry,
            ),
            (
                "kvstore_certificate_expires_soon",
                "1 if one of that chain is near its end.",
                &self.is_certificate_expiring,
            ),
        ];
        let of_tls = of_tls.into_iter().filter(|_| self.certificate_expiry.get() > 0);
        for (name, about, gauge) in own.into_iter().chain(of_tls) {
            encode(name, about, gauge, out)?;
        }
        // The encoder appends `_total` to these names.
        let counters = [
            ("kvstore_commands", "Commands received from clients.", &self.commands),
            ("kvstore_reads", "Reads received from clients.", &self.reads),
            ("kvstore_peer_messages_sent", "Raft messages sent to peers.", &self.messages_sent),
            ("kvstore_peer_messages_received", "Raft messages received from peers.", &self.messages_received),
            (
                "kvstore_peer_messages_dropped",
                "Raft messages dropped because the queue for their peer was full.",
                &self.messages_dropped,
            ),
            (
                "kvstore_connections_refused",
                "Connections closed because of an invalid, refused or slow request.",
                &self.connections_refused,
            ),
            (
                "kvstore_old_password_uses",
                "How often clients and operators gave the first of two passwords.",
                &self.old_password_uses,
            ),
            ("kvstore_snapshots", "Snapshots taken by this server.", &self.snapshots),
            ("kvstore_disk_slow_writes", "Writes of the log that were slow.", &self.slow_writes),
            ("kvstore_disk_refused_writes", "Writes that this leader refused for a full disk.", &self.refused_writes),
            ("kvstore_time_corrections", "Corrections of the cluster's time by this leader.", &self.time_corrections),
            (
                "kvstore_log_lines_dropped",
                "Log lines dropped because the log output was full or closed.",
                &log_output::DROPPED,
            ),
        ];
        for (name, about, counter) in counters {
            encode(name, about, counter, out)?;
        }
        // OpenMetrics forbids a counter of this name beside the gauge `kvstore_client_connections`, so it has no type.
        let (name, about) = ("kvstore_client_connections_total", "Connections accepted from clients.");
        out.encode_descriptor(name, about, None, MetricType::Unknown)?.encode_gauge(&self.clients.get())?;
        encode("kvstore_limit_reached", "How often a limit has refused or dropped work.", &self.limits, out)?;
        encode("kvstore_batch_seconds", "Time to write a batch to the disk and sync it.", &self.fsyncs.0, out)?;
        let about = "Time from a request of a client or operator to its answer.";
        encode("kvstore_answer_seconds", about, &self.answers.0, out)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// A scraper of OpenMetrics may refuse the whole page otherwise.
    #[test]
    fn no_two_families_have_the_same_name() {
        let page = Page { gauges: Vec::new(), metrics: Arc::default() }.into_text();
        let mut names = BTreeSet::new();
        for name in page.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()) {
            assert!(names.insert(name), "{name}");
        }
        assert!(page.contains("\nkvstore_client_connections 0\n"));
        assert!(page.contains("\nkvstore_client_connections_total 0\n"));
    }
}
