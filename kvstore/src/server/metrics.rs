//! Counters and histograms for `/metrics`, in Prometheus' text format.

use std::fmt::{self, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::log_output;
use super::overload::Limits;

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
    pub(super) fsyncs: Histogram,
    pub(super) answers: Histogram,
}

#[derive(Debug, Default)]
pub(super) struct Counter(AtomicU64);

impl Counter {
    pub(super) const fn new() -> Self {
        Self(AtomicU64::new(0))
    }

    pub(super) fn add(&self, count: u64) {
        self.0.fetch_add(count, Ordering::Relaxed);
    }

    pub(super) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Sets it to 0, and returns what it was.
    pub(super) fn take(&self) -> u64 {
        self.0.swap(0, Ordering::Relaxed)
    }
}

#[derive(Debug, Default)]
pub(super) struct Gauge(AtomicU64);

impl Gauge {
    pub(super) fn set(&self, value: u64) {
        self.0.store(value, Ordering::Relaxed);
    }

    pub(super) fn replace(&self, value: u64) -> u64 {
        self.0.swap(value, Ordering::Relaxed)
    }

    pub(super) fn add(&self, change: i64) {
        self.0.fetch_add(change.cast_unsigned(), Ordering::Relaxed);
    }

    pub(super) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The upper bounds of the buckets, in microseconds.
const BUCKETS_US: [u64; 13] =
    [100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 1_000_000, 5_000_000];

/// How often something took how long.
#[derive(Debug, Default)]
pub(super) struct Histogram {
    /// The last one has no bound. The count is their sum, so no scrape sees it below a bucket.
    buckets: [Counter; BUCKETS_US.len() + 1],
    sum_us: Counter,
}

impl Histogram {
    pub(super) fn observe(&self, took: Duration) {
        let took_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.buckets[BUCKETS_US.partition_point(|bound| *bound < took_us)].add(1);
        self.sum_us.add(took_us);
    }

    fn write(&self, name: &str, about: &str, out: &mut String) -> fmt::Result {
        writeln!(out, "# HELP {name} {about}\n# TYPE {name} histogram")?;
        let mut below = 0;
        for (bound_us, bucket) in BUCKETS_US.iter().zip(&self.buckets) {
            below += bucket.get();
            writeln!(out, "{name}_bucket{{le=\"{}\"}} {below}", seconds(*bound_us))?;
        }
        let count = below + self.buckets[BUCKETS_US.len()].get();
        writeln!(out, "{name}_bucket{{le=\"+Inf\"}} {count}")?;
        writeln!(out, "{name}_sum {}\n{name}_count {count}", seconds(self.sum_us.get()))
    }
}

fn seconds(micros: u64) -> String {
    format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000)
}

impl Metrics {
    /// The page: first these gauges, each with its name, help text and value, then all counters and histograms.
    pub(super) fn text(&self, gauges: &[(&str, &str, u64)]) -> String {
        let mut out = String::new();
        // Writing to a string does not fail.
        let _ = self.write(gauges, &mut out);
        out
    }

    fn write(&self, gauges: &[(&str, &str, u64)], out: &mut String) -> fmt::Result {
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
        let own = own.into_iter().chain(of_tls.into_iter().filter(|_| self.certificate_expiry.get() > 0));
        for (name, about, value) in
            gauges.iter().copied().chain(own.map(|(name, about, gauge)| (name, about, gauge.get())))
        {
            writeln!(out, "# HELP {name} {about}\n# TYPE {name} gauge\n{name} {value}")?;
        }
        let counters = [
            ("kvstore_commands_total", "Commands received from clients.", &self.commands),
            ("kvstore_reads_total", "Reads received from clients.", &self.reads),
            ("kvstore_peer_messages_sent_total", "Raft messages sent to peers.", &self.messages_sent),
            ("kvstore_peer_messages_received_total", "Raft messages received from peers.", &self.messages_received),
            (
                "kvstore_peer_messages_dropped_total",
                "Raft messages dropped because the queue for their peer was full.",
                &self.messages_dropped,
            ),
            (
                "kvstore_connections_refused_total",
                "Connections closed because of an invalid, refused or slow request.",
                &self.connections_refused,
            ),
            ("kvstore_client_connections_total", "Connections accepted from clients.", &self.clients),
            (
                "kvstore_old_password_uses_total",
                "How often clients and operators gave the first of two passwords.",
                &self.old_password_uses,
            ),
            ("kvstore_snapshots_total", "Snapshots taken by this server.", &self.snapshots),
            ("kvstore_disk_slow_writes_total", "Writes of the log that were slow.", &self.slow_writes),
            (
                "kvstore_disk_refused_writes_total",
                "Writes that this leader refused for a full disk.",
                &self.refused_writes,
            ),
            (
                "kvstore_time_corrections_total",
                "Corrections of the cluster's time by this leader.",
                &self.time_corrections,
            ),
            (
                "kvstore_log_lines_dropped_total",
                "Log lines dropped because the log output was full or closed.",
                &log_output::DROPPED,
            ),
        ];
        for (name, about, counter) in counters {
            writeln!(out, "# HELP {name} {about}\n# TYPE {name} counter\n{name} {}", counter.get())?;
        }
        self.limits.write(out)?;
        self.fsyncs.write("kvstore_batch_seconds", "Time to write a batch to the disk and sync it.", out)?;
        self.answers.write("kvstore_answer_seconds", "Time from a request of a client or operator to its answer.", out)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use super::*;

    #[test]
    fn no_scrape_sees_a_bucket_above_the_next() {
        let (histogram, is_over) = (Histogram::default(), AtomicBool::new(false));
        histogram.observe(Duration::from_secs(60));
        let is_ordered = || {
            let mut page = String::new();
            histogram.write("h", "", &mut page).expect("a page");
            let counts = page.lines().filter(|line| line.starts_with("h_bucket") || line.starts_with("h_count"));
            let counts: Vec<u64> = counts.filter_map(|line| line.rsplit(' ').next()?.parse().ok()).collect();
            counts.is_sorted() && counts[13..] == [counts[12] + 1; 2]
        };
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    histogram.observe(Duration::from_micros(100));
                }
            });
            let is_always_ordered = (0..2_000).all(|_| is_ordered());
            is_over.store(true, Ordering::Relaxed);
            assert!(is_always_ordered);
        });
    }
}
