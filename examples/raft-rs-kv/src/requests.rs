//! The requests that a leader has accepted, until it replies.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use raft::eraftpb::{ConfChange, ConfChangeType};
use raft::{RawNode, ReadState};

use crate::codec::{decode, encode};
use crate::{Effect, Reply, Store};

#[derive(Default)]
pub(crate) struct Requests {
    /// The ids of puts and changes, by the index of their entry.
    proposals: BTreeMap<u64, u64>,
    /// By their context, a number that no other read of this term has.
    reads: BTreeMap<u64, Read>,
    last_context: u64,
    /// The crate has got the reads up to this context.
    last_started: u64,
}

struct Read {
    id: u64,
    key: u64,
    /// The read index, once a quorum has confirmed the leader.
    index: Option<u64>,
}

impl Requests {
    pub(crate) fn put(&mut self, node: &mut RawNode<Store>, id: u64, key: u64, value: u64, out: &mut Vec<Effect>) {
        let result = node.propose(Vec::new(), encode([key, value]));
        self.await_entry(id, result.map(|()| node.raft.raft_log.last_index()), out);
    }

    pub(crate) fn change(&mut self, node: &mut RawNode<Store>, id: u64, voters: BTreeSet<u64>, out: &mut Vec<Effect>) {
        let current = BTreeSet::from_iter(node.raft.prs().conf().to_conf_state().voters);
        let changed = Vec::from_iter(voters.symmetric_difference(&current).copied());
        // During another change, the crate would accept this one and append an empty entry in its place.
        if node.raft.has_pending_conf() || voters.is_empty() || changed.len() > 1 {
            return out.push(Effect::Reply(id, Reply::Refused(None)));
        }
        // The id 0 changes nothing.
        let node_id = changed.first().copied().unwrap_or(raft::INVALID_ID);
        let change_type = if voters.contains(&node_id) { ConfChangeType::AddNode } else { ConfChangeType::RemoveNode };
        // The change has only the difference. The context tells readers of the log its result.
        let result = node.propose_conf_change(encode(voters), ConfChange { change_type, node_id, ..ConfChange::new() });
        self.await_entry(id, result.map(|()| node.raft.raft_log.last_index()), out);
    }

    fn await_entry(&mut self, id: u64, index: raft::Result<u64>, out: &mut Vec<Effect>) {
        match index {
            Ok(index) => _ = self.proposals.insert(index, id),
            Err(_) => out.push(Effect::Reply(id, Reply::Refused(None))),
        }
    }

    pub(crate) fn get(&mut self, id: u64, key: u64) {
        self.last_context += 1;
        self.reads.insert(self.last_context, Read { id, key, index: None });
    }

    /// The crate drops reads until the leader has committed an entry of its term, so they wait here.
    pub(crate) fn start_reads(&mut self, node: &mut RawNode<Store>) {
        if node.raft.commit_to_current_term() {
            self.reads.range(self.last_started + 1..).for_each(|(context, _)| node.read_index(encode([*context])));
            self.last_started = self.last_context;
        }
    }

    pub(crate) fn confirm_read(&mut self, state: &ReadState) {
        if let Some(read) = decode(&state.request_ctx).next().and_then(|context| self.reads.get_mut(&context)) {
            read.index = Some(state.index);
        }
    }

    /// Ends the requests that have waited for the entries up to `applied`.
    pub(crate) fn answer(&mut self, applied: u64, values: &BTreeMap<u64, u64>, out: &mut Vec<Effect>) {
        out.extend(self.proposals.extract_if(..=applied, |_, _| true).map(|(_, id)| Effect::Reply(id, Reply::Done)));
        for (_, read) in self.reads.extract_if(.., |_, read| read.index.is_some_and(|index| index <= applied)) {
            out.push(Effect::Reply(read.id, Reply::Value(values.get(&read.key).copied())));
        }
    }

    /// Ends all requests of a server that no longer leads. Another leader may put other entries at their indexes.
    pub(crate) fn abandon(&mut self, out: &mut Vec<Effect>) {
        out.extend(take(&mut self.proposals).into_values().map(|id| Effect::Reply(id, Reply::Unknown)));
        out.extend(take(&mut self.reads).into_values().map(|read| Effect::Reply(read.id, Reply::Refused(None))));
    }
}
