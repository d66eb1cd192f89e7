//! A leader begins to use newer kinds of log entries once all members run a version that knows them.

use std::time::{Duration, Instant};

use raft_core::{LogIndex, Payload, RoleName};
use rand_chacha::ChaCha8Rng;

use super::book::Book;
use super::handshake::LATEST;
use super::link::nonce;
use super::node::now;
use crate::Level;
use crate::registry::ClusterId;
use crate::replica::{Clock, Input, Output, Replica};
use crate::storage::DirectoryReader;

/// A leader proposes an identity for the cluster again if the last proposal has had no effect for so long.
const NAMING_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Upgrading {
    /// When this leader last proposed an identity for the cluster.
    named_at: Option<Instant>,
    /// This server has a snapshot in the format for transactions, or is writing one.
    has_new_snapshot: bool,
}

impl Upgrading {
    /// For a replica that has just started, and so has the state of its snapshot.
    pub(super) fn new(replica: &Replica<DirectoryReader, ChaCha8Rng>) -> Self {
        Self { named_at: None, has_new_snapshot: replica.machine().has_transactions() }
    }

    /// Takes a snapshot after the log's first transaction, so that a server that knows only format 1 refuses this
    /// directory. Such a server does not read `server.json`, and would skip all transactions without a word.
    pub(super) fn mark_directory(
        &mut self,
        replica: &mut Replica<DirectoryReader, ChaCha8Rng>,
        clock: Clock,
        outputs: &mut Vec<Output>,
    ) {
        if !self.has_new_snapshot && replica.machine().has_transactions() {
            // The replica ignores this while it stores another snapshot, and if it has just got one from the leader.
            replica.step(clock, Input::TakeSnapshot, outputs);
            self.has_new_snapshot = outputs.iter().any(|output| match output {
                Output::StoreSnapshot { machine, .. } => machine.has_transactions(),
                _ => false,
            });
        }
    }

    /// Proposes the entries that are due. The replica's thread calls this before each flush.
    pub(super) fn pursue(&mut self, replica: &mut Replica<DirectoryReader, ChaCha8Rng>, book: &Book, clock: Clock) {
        let (raft, machine) = (replica.raft(), replica.machine());
        if raft.role() != RoleName::Leader || machine.cluster().is_some() && machine.level() == Level::AbsoluteDeadlines
        {
            return;
        }
        let others = raft.membership().members().iter().map(|member| member.id).filter(|id| *id != raft.id());
        let versions: Vec<Option<u16>> = others.map(|id| book.version_of(id)).collect();
        let names = machine.cluster().is_none()
            && self.named_at.is_none_or(|at| at + NAMING_PAUSE <= now())
            && !versions.contains(&None);
        // A new cluster does not wait for a founder that is down.
        let mut entries = raft.log().slice(LogIndex(0)..=raft.log().last_index()).iter();
        let is_new = raft.snapshot().is_none() && entries.all(|entry| !matches!(entry.payload, Payload::Command(_)));
        let all_are_latest = versions.iter().all(|version| version.map_or(is_new, |version| version == LATEST));
        replica.raise_level(clock, if all_are_latest { Level::AbsoluteDeadlines } else { Level::Scripts });
        if names && let Ok(number) = nonce() {
            self.named_at = Some(now());
            replica.name_cluster(ClusterId(u64::from_le_bytes(number)));
        }
    }
}
