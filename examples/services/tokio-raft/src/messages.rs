//! What servers and clients send each other.

use serde::{Deserialize, Serialize};

#[derive(Clone, Serialize, Deserialize)]
pub enum Command {
    Noop,
    Put { key: String, value: String },
    Get { key: String },
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Entry {
    pub term: u64,
    pub command: Command,
}

impl Entry {
    /// Stands for the command in facts.
    pub fn digest(&self) -> u32 {
        crc32fast::hash(&serde_json::to_vec(&self.command).expect("a command has only strings"))
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Request {
    Vote(RequestVote),
    Append(AppendEntries),
    Command(Command),
}

#[derive(Clone, Serialize, Deserialize)]
pub struct RequestVote {
    pub term: u64,
    pub candidate: String,
    pub last_index: usize,
    pub last_term: u64,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct AppendEntries {
    pub term: u64,
    pub previous_index: usize,
    pub previous_term: u64,
    pub entries: Vec<Entry>,
    pub commit_index: usize,
}

#[derive(Serialize, Deserialize)]
pub struct Reply {
    /// The current term of the server that replies.
    pub term: u64,
    pub outcome: Outcome,
}

#[derive(Serialize, Deserialize)]
pub enum Outcome {
    /// The server denies its vote, knows a later term, or takes no commands because it does not lead.
    Refused,
    Voted,
    /// The follower has the leader's log up to this index.
    Matched(usize),
    /// The follower lacks the previous entry. The leader is to go back to this index.
    RetryFrom(usize),
    /// The command is applied. A get has found this value.
    Applied(Option<String>),
}
