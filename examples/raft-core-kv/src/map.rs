//! The state machine, and the bytes of its snapshots.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The only command.
#[derive(Clone, Hash, Debug, Serialize, Deserialize)]
pub struct Put {
    pub key: u64,
    pub value: u64,
}

impl raft_core::Command for Put {
    fn size_bytes(&self) -> usize {
        16
    }
}

#[derive(Clone, Debug)]
pub enum Answer {
    Done,
    Found(Option<u64>),
}

#[derive(Default, Hash, Debug)]
pub struct Map(BTreeMap<u64, u64>);

impl Map {
    pub fn apply(&mut self, put: &Put) {
        self.0.insert(put.key, put.value);
    }

    pub fn get(&self, key: u64) -> Answer {
        Answer::Found(self.0.get(&key).copied())
    }

    pub fn count(&self) -> u64 {
        self.0.len() as u64
    }

    pub fn encode(&self) -> Vec<u8> {
        self.0.iter().flat_map(|(key, value)| [key.to_le_bytes(), value.to_le_bytes()]).flatten().collect()
    }

    pub fn decode(bytes: &[u8]) -> Self {
        let (pairs, _) = bytes.as_chunks().0.as_chunks();
        Self(pairs.iter().map(|[key, value]| (u64::from_le_bytes(*key), u64::from_le_bytes(*value))).collect())
    }
}
