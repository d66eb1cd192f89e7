//! The state machine: a map from keys to numbers, its commands, and its snapshots.

use std::collections::BTreeMap;

use raft_core::Snapshot;
use serde::{Deserialize, Serialize};
use sim::linearizability::{self, Access, Outcome, Value};
use sim::{AppliedDigest, RequestId};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Command {
    pub(crate) id: RequestId,
    pub(crate) key: u8,
    pub(crate) verb: Verb,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verb {
    /// Sets the value to the number of the request.
    Put,
    /// Reads the value through the log.
    Get,
    /// Reads the value without the log, by a lease or by the read index.
    Read { by_lease: bool },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Answer {
    Done,
    Found(Option<u64>),
}

impl raft_core::Command for Command {
    fn size_bytes(&self) -> usize {
        size_of::<Self>()
    }
}

impl Command {
    /// Differs from that of every other command in the run, and from `LogEntry::NO_COMMAND`.
    pub(crate) fn digest(&self) -> u64 {
        1 << 63 | u64::from(self.id.client) << 32 | u64::from(self.id.number)
    }

    pub(super) fn access(&self) -> Access {
        let verb = match self.verb {
            Verb::Put => linearizability::Verb::Put(value(self.digest())),
            Verb::Get | Verb::Read { .. } => linearizability::Verb::Get,
        };
        Access { key: self.key.into(), verb }
    }
}

impl Answer {
    pub(super) fn outcome(self) -> Outcome {
        match self {
            Self::Done => Outcome::Done,
            Self::Found(number) => Outcome::Found(number.map(value)),
        }
    }
}

fn value(number: u64) -> Value {
    Value::of(&number.to_le_bytes())
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Machine {
    values: BTreeMap<u8, u64>,
    /// The bits of an [`AppliedDigest`].
    applied: u64,
}

impl Machine {
    pub(super) fn apply(&mut self, command: &Command) -> Answer {
        match command.verb {
            Verb::Put => {
                self.values.insert(command.key, command.digest());
                Answer::Done
            }
            Verb::Get | Verb::Read { .. } => self.look_up(command.key),
        }
    }

    pub(super) fn look_up(&self, key: u8) -> Answer {
        Answer::Found(self.values.get(&key).copied())
    }

    /// Adds an entry to the digest of all entries that were applied.
    pub(super) fn count(&mut self, digest: u64) {
        let mut applied = self.applied();
        applied.give(digest);
        self.applied = applied.to_bits();
    }

    pub(super) fn applied(&self) -> AppliedDigest {
        AppliedDigest::from_bits(self.applied)
    }

    pub(super) fn snapshot(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("plain data")
    }

    pub(super) fn restore(snapshot: &Snapshot, bytes: &[u8]) -> Result<Self, String> {
        if (bytes.len() as u64, checksum(bytes)) != (snapshot.size, snapshot.checksum) {
            return Err(format!("the snapshot of {} is damaged", snapshot.last.index));
        }
        serde_json::from_slice(bytes).map_err(|error| error.to_string())
    }
}

/// FNV-1a.
pub(super) fn checksum(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xCBF2_9CE4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01B3))
}
