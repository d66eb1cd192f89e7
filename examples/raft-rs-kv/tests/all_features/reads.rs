//! Reads without the log. The crate forwards those of a follower to its leader.

use std::collections::{BTreeMap, BTreeSet};

use raft::eraftpb::{Message, MessageType};
use raft::{INVALID_ID, ReadState};
use raft_rs_kv::ELECTION_TICKS;
use raft_rs_kv::codec::{decode, encode};
use sim::raft::{Outputs, Reply, RequestId};

use crate::server::Server;

/// A follower gives up a read after so many ticks, since its messages may be lost.
const PATIENCE: u64 = 2 * ELECTION_TICKS as u64;

pub struct Reads {
    /// By their contexts.
    open: BTreeMap<u64, Read>,
    /// The contexts of open reads that the crate has not got yet.
    waiting: Vec<u64>,
    last_context: u64,
    /// The contexts of all forwarded reads that have arrived.
    seen: BTreeSet<u64>,
}

struct Read {
    id: RequestId,
    key: u8,
    /// Its read index, once that is confirmed.
    index: Option<u64>,
    last_tick: u64,
}

impl Reads {
    /// No other server, and no earlier start, may have used the contexts after `last_context`.
    pub fn new(last_context: u64) -> Self {
        Self { open: BTreeMap::new(), waiting: Vec::new(), last_context, seen: BTreeSet::new() }
    }

    /// True for the second copy of a forwarded read. The crate would let the replies to the first copy confirm it, and
    /// all older reads with it.
    pub fn is_duplicate(&mut self, message: &Message) -> bool {
        message.msg_type == MessageType::MsgReadIndex && !self.seen.insert(context(&message.entries[0].data))
    }

    pub fn confirm(&mut self, state: &ReadState) {
        if let Some(read) = self.open.get_mut(&context(&state.request_ctx)) {
            read.index.get_or_insert(state.index);
        }
    }

    /// Refuses the reads whose time has ended by `tick`.
    pub fn refuse(&mut self, tick: u64, reply: Reply, out: &mut Outputs<Server>) {
        self.open.extract_if(.., |_, read| read.last_tick <= tick).for_each(|(_, read)| out.reply(read.id, reply));
    }
}

impl Server {
    pub fn get(&mut self, id: RequestId, key: u8, out: &mut Outputs<Self>) {
        if self.node.raft.leader_id == INVALID_ID {
            return out.reply(id, self.redirect());
        }
        let last_tick = if self.leads() { u64::MAX } else { self.ticks + PATIENCE };
        self.reads.last_context += 1;
        self.reads.open.insert(self.reads.last_context, Read { id, key, index: None, last_tick });
        self.reads.waiting.push(self.reads.last_context);
    }

    /// The crate drops reads until the leader has committed an entry of its term, so they wait for that.
    pub fn start_reads(&mut self) {
        if !self.reads.waiting.is_empty() && (!self.leads() || self.node.raft.commit_to_current_term()) {
            self.reads.waiting.drain(..).for_each(|context| self.node.read_index(encode([context])));
        }
    }

    pub fn answer_reads(&mut self, out: &mut Outputs<Self>) {
        let is_due = |read: &Read| read.index.is_some_and(|index| index <= self.applied);
        for (_, read) in self.reads.open.extract_if(.., |_, read| is_due(read)) {
            out.reply(read.id, Reply::Value(self.values.get(&read.key.into()).copied()));
        }
    }
}

fn context(bytes: &[u8]) -> u64 {
    decode(bytes).next().expect("each read has a context")
}
