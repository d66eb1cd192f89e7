//! Tells peers about this server's clock and disk, and tells operators of wrong clocks, of disks that are slow or full, and of other
//! states that need them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raft_core::{Message, NodeId};
use rand_chacha::ChaCha8Rng;
use tracing::{info, warn};

use super::lagging::Lagging;
use super::link::{Links, Outgoing};
use super::metrics::Metrics;
use super::node::now;
use crate::Bytes;
use crate::replica::Clock;
use crate::storage::DirectoryReader;
use kvstore_core::limit_kind::LimitKind;

type Replica = crate::replica::Replica<DirectoryReader, ChaCha8Rng>;

/// How often a server reports to all members.
const INTERVAL: Duration = Duration::from_millis(250);
/// A warning is repeated after this time, if its cause is still there.
const REPETITION: Duration = Duration::from_secs(60);
/// A disk counts as slow for this long after a slow write.
const SLOW_FOR: Duration = Duration::from_secs(10);
/// A disk counts as full if clients may write less than this.
const FULL_BYTES: u64 = 256 << 10;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Warning {
    Clock(NodeId),
    Behind(NodeId),
    SlowDisk,
    FullDisk,
    Paused,
    RefusedWrites,
    PeersWithoutPassword,
}

pub(super) struct Health {
    /// When [`check`](Self::check) has work again.
    pub(super) due: Instant,
    /// A write is slow if it takes this long.
    slow: Duration,
    writing_since: Option<Instant>,
    last_slow_write: Option<Instant>,
    /// When each warning was last logged.
    warned: BTreeMap<Warning, Instant>,
    /// The state machine's count at the last check.
    dropped_sessions: u64,
    lagging: Lagging,
}

impl Health {
    /// `election` is the shortest election timeout. An election needs two writes in a row.
    pub(super) fn new(election: Duration) -> Self {
        let slow = (election / 2).clamp(Duration::from_millis(100), Duration::from_secs(1));
        Self {
            due: now(),
            slow,
            writing_since: None,
            last_slow_write: None,
            warned: BTreeMap::new(),
            dropped_sessions: 0,
            lagging: Lagging::default(),
        }
    }

    pub(super) fn begin_write(&mut self) {
        self.writing_since = Some(now());
    }

    /// `took` is the time on the disk's thread.
    pub(super) fn end_write(&mut self, took: Duration, metrics: &Metrics) {
        self.writing_since = None;
        if took >= self.slow {
            metrics.slow_writes.inc();
            self.note_slow_write(took);
        }
    }

    fn note_slow_write(&mut self, took: Duration) {
        self.last_slow_write = Some(now());
        if self.may_warn(Warning::SlowDisk) {
            warn!(
                took_ms = took.as_millis() as u64,
                limit_ms = self.slow.as_millis() as u64,
                "the disk is slow to write and sync the log. Clients wait for it, and elections may fail: use a faster disk, or \
                 longer election timeouts"
            );
        }
    }

    fn may_warn(&mut self, warning: Warning) -> bool {
        let is_due = self.warned.get(&warning).is_none_or(|at| *at + REPETITION <= now());
        if is_due {
            self.warned.insert(warning, now());
        }
        is_due
    }

    /// The replica's thread calls this after each flush.
    pub(super) fn check(&mut self, replica: &mut Replica, links: &mut Links, clock: impl Fn() -> Clock) {
        if let Some(by_ms) = replica.take_correction() {
            links.metrics.time_corrections.inc();
            warn!(
                by_ms,
                "the cluster's time was far from the clocks, and is corrected. Keys keep the time that they had left"
            );
        }
        if let Some((file, problem)) = replica.take_damaged_snapshot() {
            warn!(%file, problem, "a snapshot is damaged, and is replaced from memory. Check disk and permissions");
        }
        if now() < self.due {
            return;
        }
        self.due = now() + INTERVAL;
        let (own, members) = (replica.raft().id(), replica.raft().membership());
        // A server that was removed does not keep its connections busy.
        if members.role_of(own).is_some() {
            let peers = members.members().iter().map(|member| member.id).filter(|id| *id != own);
            peers.for_each(|peer| report(replica, links, clock(), peer));
        }
        self.check_clocks(replica, &links.metrics);
        self.check_speed(&links.metrics);
        self.check_room(replica, &links.metrics);
        self.check_passwords(links);
        for (peer, reason) in self.lagging.check(replica, now(), clock().now) {
            if self.may_warn(Warning::Behind(peer)) {
                warn!(peer = peer.0, reason, "a follower stays behind");
            }
        }
        let before = std::mem::replace(&mut self.dropped_sessions, replica.machine().dropped_sessions());
        let (limits, dropped) = (&links.metrics.limits, self.dropped_sessions.saturating_sub(before));
        limits.note_times(LimitKind::Sessions, "a session is closed, since too many are open", dropped);
        limits.note_all(&replica.take_reached_limits());
    }

    fn check_passwords(&mut self, links: &Links) {
        let peers = links.book.peers_without_password();
        links.metrics.peers_without_password.set(peers.len() as u64);
        if !peers.is_empty() && self.may_warn(Warning::PeersWithoutPassword) {
            warn!(
                ?peers,
                "these members have not proved the password yet, so any user of this machine can pass for them. Start them with \
                 this version and --password-file, or remove them"
            );
        }
    }

    fn check_clocks(&mut self, replica: &Replica, metrics: &Metrics) {
        let (own, wrong) = (replica.raft().id(), replica.wrong_clocks());
        metrics.clock_error_ms.set(wrong.iter().find(|(id, _)| *id == own).map_or(0, |(_, ms)| ms.unsigned_abs()));
        for (id, ahead_ms) in &wrong {
            if self.may_warn(Warning::Clock(*id)) {
                warn!(
                    server = id.0,
                    ahead_ms, "a server's clock disagrees with the cluster's time, and is not used: set it right"
                );
            }
        }
        if wrong.iter().all(|(id, _)| *id != own) && self.warned.remove(&Warning::Clock(own)).is_some() {
            info!("this server's clock agrees with the cluster's time again");
        }
    }

    fn check_speed(&mut self, metrics: &Metrics) {
        // A write that hangs has no end at which it could be reported.
        let waited = self.writing_since.map(|since| now() - since);
        if let Some(waited) = waited.filter(|waited| *waited >= 2 * self.slow && metrics.waits_for_room.get() == 0) {
            self.note_slow_write(waited);
        }
        metrics.is_disk_slow.set(self.last_slow_write.is_some_and(|at| now() < at + SLOW_FOR).into());
    }

    fn check_room(&mut self, replica: &mut Replica, metrics: &Metrics) {
        let Some(room_bytes) = replica.room_bytes() else { return };
        let is_full = room_bytes < FULL_BYTES || replica.is_paused() || metrics.waits_for_room.get() > 0;
        metrics.room_bytes.set(room_bytes);
        metrics.is_disk_full.set(is_full.into());
        if is_full && self.may_warn(Warning::FullDisk) {
            let free_bytes = metrics.free_bytes.get();
            warn!(
                free_bytes,
                "the disk is full, apart from the room for the next snapshot: delete keys, or make room on it"
            );
        }
        if replica.is_paused() && self.may_warn(Warning::Paused) {
            warn!(
                "this server takes no entries while its disk is full, and the others go on without it: make room on the disk"
            );
        }
        let refused = replica.take_refused_writes();
        metrics.refused_writes.inc_by(refused);
        if refused > 0 && self.may_warn(Warning::RefusedWrites) {
            warn!("writes are refused because a server's disk is full. Reads and deletions still work");
        }
    }
}

/// Sends a message of Raft. A report goes first if the receiver may lead next, or must know that this disk is filling up.
pub(super) fn send_with_report(
    replica: &Replica,
    links: &mut Links,
    clock: impl Fn() -> Clock,
    to: NodeId,
    message: Message<Bytes>,
) {
    let needs_report = match message {
        Message::PreVote(_) | Message::PreVoteReply(_) | Message::RequestVote(_) | Message::RequestVoteReply(_) => true,
        Message::AppendEntriesReply(_) => replica.is_short_of_room(),
        _ => false,
    };
    if needs_report {
        report(replica, links, clock(), to);
    }
    links.send(to, Outgoing::Raft(message));
}

fn report(replica: &Replica, links: &mut Links, clock: Clock, to: NodeId) {
    links.send(to, Outgoing::Forwarded(replica.report_for(clock, to)));
}
