//! Keeps enough of the disk free for the next snapshot, which is what removes old data.
//!
//! A byte that a client writes needs two on the disk: one in the log, and one in that snapshot. The leader refuses writes that
//! would not leave this room. Reads and deletions always pass.
//!
//! A minority of small disks does not stop the cluster. Such a server hands over leadership, and takes no entries while its disk
//! is full. So it still has room for a snapshot from the leader, once the data is small enough again.

use std::collections::{BTreeMap, VecDeque};

use raft_core::{Entry, Input as CoreInput, Membership, Message, NodeId, RoleName, Time};
use rand_chacha::rand_core::Rng;

use super::{Input, Outcome, Output, Replica, Task};
use crate::command::{LONGEST_VALUE, Operation};
use crate::limits::Limit;
use crate::storage::Files;
use crate::transaction::Call;

/// How the refusal of a write begins.
#[doc(hidden)]
pub const DISK_IS_FULL: &str = "the disk is full";

/// Stays free for the log entries of deletions, together with an eighth of the data's size.
const MARGIN_BYTES: u64 = 2 << 20;
/// What the log needs while a snapshot is written.
const BESIDE_SNAPSHOT_BYTES: u64 = 128 << 10;
/// A snapshot is taken early only if it frees this much, and a sixteenth of the data's size.
const LEAST_FREED_BYTES: Limit = Limit::new("limit_of_freed_bytes", 512 << 10, 8 << 10);
/// With less room than this, a server keeps little log behind its snapshots, and reports its room often.
const SHORT_BYTES: u64 = 32 << 20;
/// A server has ample room if it has this much, and a quarter of the data's size. Servers on equal disks differ by less.
const AMPLE_BYTES: u64 = 4 << 20;
/// What a key costs beside its bytes.
const KEY_BYTES: u64 = 16;
/// A peer's report counts for this long.
const FRESH_NS: u64 = 5_000_000_000;
/// The least time between two attempts to hand over leadership.
const HANDOVER_PAUSE_NS: u64 = 1_000_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Space {
    /// The free bytes when they were last measured, plus all that the log had written by then.
    limit: u64,
    /// The tasks that were admitted and have no outcome, with the bytes that each may add.
    open: VecDeque<(u64, u64)>,
    /// The sums of these bytes over all tasks that were admitted, and over those that have ended.
    admitted: u64,
    ended: u64,
    /// For each peer, the highest `admitted` that its disk can take, and when it said so.
    peers: BTreeMap<NodeId, (u64, Time)>,
    /// The voter that should lead because it has room.
    successor: Option<NodeId>,
    next_handover: Time,
    /// The last entries or snapshot from the leader did not fit.
    is_paused: bool,
    /// How many writes were refused since the driver last asked.
    refused: u64,
}

impl Space {
    pub(super) fn hear(&mut self, from: NodeId, room_bytes: u64, now: Time) {
        self.peers.insert(from, (self.ended.saturating_add(room_bytes), now));
    }

    /// A peer that is down gets no writes, so its last report must not stop any.
    pub(super) fn forget(&mut self, peer: NodeId) {
        self.peers.remove(&peer);
    }

    /// The other voters that have reported lately, each with the highest `admitted` that its disk can take.
    fn limits(&self, members: &Membership, now: Time) -> impl Iterator<Item = (NodeId, u64)> + Clone {
        let counts = move |id: NodeId, at: Time| now.0.saturating_sub(at.0) <= FRESH_NS && members.is_voter(id);
        self.peers.iter().filter(move |(id, (_, at))| counts(**id, *at)).map(|(id, (limit, _))| (*id, *limit))
    }

    /// The bytes that the tasks without an outcome may add.
    pub(super) fn reserved_bytes(&self) -> u64 {
        self.admitted - self.ended
    }

    /// The number of these tasks. A deletion is one of them, although it adds no bytes.
    pub(super) fn reservations(&self) -> usize {
        self.open.len()
    }

    pub(super) fn begin(&mut self, id: u64, bytes: u64) {
        self.admitted += bytes;
        self.open.push_back((id, bytes));
    }

    pub(super) fn end(&mut self, id: u64) {
        // Nearly always the first.
        let place = self.open.iter().position(|(open, _)| *open == id);
        self.ended += place.and_then(|place| self.open.remove(place)).map_or(0, |(_, bytes)| bytes);
    }
}

/// By how many bytes a call may grow the data. A command that is not named here counts as a write of its arguments.
#[doc(hidden)]
pub fn growth_of(call: &Call) -> u64 {
    let written = || call.size_bytes() as u64 + KEY_BYTES * call.arguments().len() as u64;
    match call.name() {
        _ if !call.writes() => 0,
        "del" | "unlink" | "getdel" | "delex" | "flushdb" | "flushall" => 0,
        "expire" | "pexpire" | "expireat" | "pexpireat" | "persist" | "getex" => 0,
        "setrange" => {
            let start = call.arguments().get(1).and_then(|start| str::from_utf8(start).ok()?.parse().ok());
            written() + start.unwrap_or(0).min(LONGEST_VALUE as u64)
        }
        _ => written(),
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// Tells the replica how many bytes its disk has free. Without this call, it refuses nothing.
    #[doc(hidden)]
    pub fn note_free_bytes(&mut self, free: u64) {
        let mut limit = free.saturating_add(self.log.written_bytes());
        // The room for a snapshot is counted already. Its file must not count again until it has replaced the old files.
        let is_compacting = self.log.beside().is_some() || self.waiting.iter().any(|write| write.snapshot.is_some());
        if let Some(space) = self.space.as_ref().filter(|_| is_compacting) {
            limit = limit.max(space.limit.min(limit.saturating_add(self.machine.snapshot_bytes())));
        }
        self.space.get_or_insert_default().limit = limit;
        self.log.fit_segments_to(free);
    }

    /// How many writes were refused since the last call.
    #[doc(hidden)]
    pub fn take_refused_writes(&mut self) -> u64 {
        self.space.as_mut().map_or(0, |space| std::mem::take(&mut space.refused))
    }

    fn free_bytes(&self) -> Option<u64> {
        Some(self.space.as_ref()?.limit.saturating_sub(self.log.written_bytes()))
    }

    /// How many more bytes clients may write to this server's disk.
    #[doc(hidden)]
    pub fn room_bytes(&self) -> Option<u64> {
        let (free, snapshot) = (self.free_bytes()?, self.machine.snapshot_bytes());
        Some(free.saturating_sub(snapshot + snapshot / 8 + MARGIN_BYTES + self.log.segment_bytes()) / 2)
    }

    #[doc(hidden)]
    pub fn is_short_of_room(&self) -> bool {
        self.room_bytes().is_some_and(|room| room < SHORT_BYTES)
    }

    /// False if this server is short of room, and `follower` has not reported lately.
    pub(super) fn has_room_to_wait_for(&self, follower: NodeId) -> bool {
        let report = self.space.as_ref().and_then(|space| space.peers.get(&follower));
        !self.is_short_of_room() || report.is_some_and(|(_, at)| self.clock.now.0.saturating_sub(at.0) <= FRESH_NS)
    }

    /// The least room of this server and the other voters, if any of them is short of room.
    pub(super) fn shortest_room(&self) -> Option<u64> {
        let space = self.space.as_ref()?;
        let of_peers = space.limits(self.raft.membership(), self.clock.now);
        let rooms = of_peers.map(|(_, limit)| limit.saturating_sub(space.ended)).chain(self.room_bytes());
        rooms.min().filter(|room| *room < SHORT_BYTES)
    }

    pub(super) fn has_room_for_snapshot(&self) -> bool {
        self.free_bytes().is_none_or(|free| free >= self.machine.snapshot_bytes() + BESIDE_SNAPSHOT_BYTES)
    }

    /// Whether a snapshot would free more than the room that is left.
    pub(super) fn needs_snapshot_for_room(&self) -> bool {
        let state_bytes = self.machine.size_bytes();
        let on_disk =
            self.snapshot_state_bytes + self.trailing_bytes + self.log.written_bytes() - self.written_at_snapshot;
        let freed = on_disk.saturating_sub(state_bytes);
        self.room_bytes().is_some_and(|room| freed >= room)
            && LEAST_FREED_BYTES.is_reached_by(freed.saturating_sub(state_bytes / 16))
    }

    /// Returns by how many bytes a task may grow the data.
    ///
    /// # Errors
    /// Returns the outcome of the task if there is no room for it.
    pub(super) fn check_room(&mut self, task: &Task) -> Result<u64, Outcome> {
        let Some(room) = self.room_bytes().filter(|_| self.raft.role() == RoleName::Leader) else { return Ok(0) };
        let bytes = self.growth_of(task);
        let Some(space) = self.space.as_mut().filter(|_| bytes > 0) else { return Ok(0) };
        let (members, own, now) = (self.raft.membership(), self.raft.id(), self.clock.now);
        let needed = space.admitted + bytes;
        let limits = [(own, space.ended + room)].into_iter().chain(space.limits(members, now));
        let Some((full, _)) = limits.clone().find(|(_, limit)| *limit < needed) else { return Ok(bytes) };
        let ample_from = needed + AMPLE_BYTES + self.machine.size_bytes() / 4;
        let ample: Vec<NodeId> = limits.filter(|(_, limit)| *limit >= ample_from).map(|(id, _)| id).collect();
        if ample.len() <= members.voters().count() / 2 {
            space.refused += 1;
            return Err(Outcome::Refused(format!(
                "{DISK_IS_FULL} on server {full}: delete keys, or make room on that disk. Reads and deletions still work"
            )));
        }
        if full != own {
            return Ok(bytes);
        }
        let candidates = self.raft.progress().filter(|(id, _)| ample.contains(id));
        space.successor = candidates.max_by_key(|(_, progress)| progress.match_index()).map(|(id, _)| id);
        Err(Outcome::NotLeader { leader: space.successor })
    }

    fn growth_of(&self, task: &Task) -> u64 {
        match task {
            Task::Transaction(transaction) => transaction.calls().iter().map(growth_of).sum(),
            // A repeated command has taken effect, and must get its answer.
            Task::Command(Some(stamp), _) if !self.machine.is_new(*stamp) => 0,
            Task::Command(_, operation) => match operation {
                Operation::Insert { .. }
                | Operation::Update { .. }
                | Operation::Put { .. }
                | Operation::Append { .. }
                | Operation::CompareAndSet { .. } => operation.size_bytes() as u64 + KEY_BYTES,
                _ => 0,
            },
        }
    }

    /// Whether `input` has entries or a snapshot that do not fit, and the cluster can go on without this server. The message then
    /// counts as lost.
    pub(super) fn lacks_room_for(&mut self, input: &Input) -> bool {
        let (Input::Receive { message, .. }, Some(free)) = (input, self.free_bytes()) else { return false };
        let needed = match message {
            Message::AppendEntries(append) if !append.entries.is_empty() => {
                self.machine.snapshot_bytes() + append.entries.iter().map(Entry::size_bytes).sum::<u64>()
            }
            Message::InstallSnapshot(part) => part.snapshot.size.saturating_sub(part.offset),
            _ => return false,
        };
        let (members, now, Some(space)) = (self.raft.membership(), self.clock.now, &mut self.space) else {
            return false;
        };
        let ample_from = space.admitted + AMPLE_BYTES + self.machine.size_bytes() / 4;
        space.is_paused = free < needed.saturating_add(LEAST_FREED_BYTES.get())
            && space.limits(members, now).filter(|(_, limit)| *limit >= ample_from).count()
                > members.voters().count() / 2;
        space.is_paused
    }

    /// Whether this server has stopped following the log for lack of room. The leader then answers its reads.
    #[doc(hidden)]
    pub fn is_paused(&self) -> bool {
        self.has_refused_for_room() && self.raft.role() != RoleName::Leader
    }

    /// Whether the last message with entries or a snapshot did not fit.
    pub(super) fn has_refused_for_room(&self) -> bool {
        self.space.as_ref().is_some_and(|space| space.is_paused)
    }

    /// Hands over leadership if only this server's disk keeps the cluster from taking writes.
    pub(super) fn hand_over_if_full(&mut self, outputs: &mut Vec<Output>) {
        let (now, Some(space)) = (self.clock.now, &mut self.space) else { return };
        if let Some(to) = space.successor.take().filter(|_| space.next_handover <= now) {
            space.next_handover = Time(now.0 + HANDOVER_PAUSE_NS);
            self.step_all(now, CoreInput::TransferLeadership { to }, outputs);
        }
    }
}
