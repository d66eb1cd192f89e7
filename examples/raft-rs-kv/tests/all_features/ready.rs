//! The ready loop, with writes in the background and a state machine that may lag.

use std::collections::VecDeque;
use std::mem::{replace, take};

use protobuf::Message as _;
use raft::INVALID_ID;
use raft::eraftpb::{ConfChangeV2, EntryType, Message, Snapshot};
use raft_rs_kv::Write;
use raft_rs_kv::codec::{decode_pairs, encode};
use sim::raft::{ChangeOutcome, Outputs, Reply};

use crate::members::membership;
use crate::server::Server;

pub struct Writes {
    /// Those that need no sync. They go with the next one that does.
    unsynced: Vec<Write>,
    /// The oldest first.
    unfinished: VecDeque<Unfinished>,
    is_one_at_a_time: bool,
}

#[derive(Default)]
struct Unfinished {
    /// The number of the last `Ready` that is durable after it.
    ready: u64,
    /// The messages that wait for it.
    messages: Vec<Message>,
    changes_vote: bool,
}

impl Writes {
    pub fn new(is_one_at_a_time: bool) -> Self {
        Self { unsynced: Vec::new(), unfinished: VecDeque::new(), is_one_at_a_time }
    }

    pub fn is_busy(&self) -> bool {
        !self.unfinished.is_empty()
    }

    fn sync(&mut self, then: Unfinished, out: &mut Outputs<Server>) {
        out.write(take(&mut self.unsynced));
        self.unfinished.push_back(then);
    }
}

impl Server {
    /// Does all that an input has made possible.
    pub fn work(&mut self, is_tick: bool, out: &mut Outputs<Self>) {
        loop {
            self.end_requests_if_deposed(out);
            self.install_snapshot();
            self.start_reads();
            let is_ready = !(self.writes.is_one_at_a_time && self.writes.is_busy()) && self.node.has_ready();
            if is_ready {
                self.handle_ready(out);
            }
            if self.ticks >= self.stalled_until && (is_tick || !self.applies_at_ticks) {
                self.apply_backlog();
            }
            let log = &self.node.raft.raft_log;
            let has_applied = log.applied < self.applied && self.applied <= log.persisted;
            if has_applied {
                self.node.advance_apply_to(self.applied);
            }
            self.puts.extract_if(..=self.applied, |_, _| true).for_each(|(_, id)| out.reply(id, Reply::Stored));
            self.answer_reads(out);
            self.answer_change(out);
            self.compact(out);
            // The crate lets a leader stay in office after it has lost its vote.
            let is_removed = self.leads() && !self.node.raft.promotable();
            if is_removed {
                let term = self.node.raft.term;
                self.node.raft.become_follower(term, INVALID_ID);
            }
            if !is_ready && !has_applied && !is_removed {
                return;
            }
        }
    }

    pub fn finish_write(&mut self, out: &mut Outputs<Self>) {
        let write = self.writes.unfinished.pop_front().expect("a write is under way");
        self.send(write.messages, out);
        self.node.on_persist_ready(write.ready);
    }

    fn end_requests_if_deposed(&mut self, out: &mut Outputs<Self>) {
        let led_term = self.leads().then_some(self.node.raft.term);
        if replace(&mut self.led_term, led_term).is_some_and(|before| Some(before) != led_term) {
            take(&mut self.puts).into_values().for_each(|id| out.reply(id, Reply::Unknown));
            self.reads.refuse(u64::MAX, Reply::NotLeader(None), out);
            if self.change.take().is_some() {
                out.end_change(ChangeOutcome::Unknown);
            }
        }
    }

    fn install_snapshot(&mut self) {
        if let Some(snapshot) = self.node.snap().filter(|snapshot| snapshot.get_metadata().index >= self.applied) {
            self.values = decode_pairs(&snapshot.data).collect();
            self.members = membership(snapshot.get_metadata().get_conf_state());
            self.applied = snapshot.get_metadata().index;
            self.backlog.clear();
        }
    }

    fn handle_ready(&mut self, out: &mut Outputs<Self>) {
        let mut ready = self.node.ready();
        let before = &self.store().hard_state;
        let changes_vote = ready.hs().is_some_and(|now| (now.term, now.vote) != (before.term, before.vote));
        let mut messages = ready.take_persisted_messages();
        // The crate lets a sole voter send as the leader before its vote is durable.
        if changes_vote || self.writes.unfinished.iter().any(|write| write.changes_vote) {
            messages.extend(ready.take_messages());
        } else {
            self.send(ready.take_messages(), out);
        }
        self.backlog.extend(ready.take_committed_entries());
        ready.read_states().iter().for_each(|state| self.reads.confirm(state));
        let snapshot = (!ready.snapshot().is_empty()).then(|| ready.snapshot().clone());
        let (entries, hard_state) = (ready.take_entries(), ready.hs().cloned());
        if snapshot.is_some() || !entries.is_empty() || hard_state.is_some() {
            self.save(Write::Ready { snapshot, entries, hard_state });
        }
        let (number, must_sync) = (ready.number(), ready.must_sync());
        self.node.advance_append_async(ready);
        if must_sync {
            self.writes.sync(Unfinished { ready: number, messages, changes_vote }, out);
        } else if let Some(last) = self.writes.unfinished.back_mut() {
            last.ready = number;
            last.messages.extend(messages);
        } else {
            self.send(messages, out);
            self.node.on_persist_ready(number);
        }
    }

    fn save(&mut self, write: Write) {
        self.node.mut_store().store.apply(&write);
        self.writes.unsynced.push(write);
    }

    fn apply_backlog(&mut self) {
        while let Some(entry) = self.backlog.pop_front() {
            self.applied = entry.index;
            if entry.entry_type == EntryType::EntryNormal {
                self.values.extend(decode_pairs(&entry.data));
            } else {
                let change = ConfChangeV2::parse_from_bytes(&entry.data).expect("an intact entry");
                self.members = membership(&self.node.apply_conf_change(&change).expect("a valid change"));
            }
        }
    }

    fn compact(&mut self, out: &mut Outputs<Self>) {
        if self.node.snap().is_some() {
            return;
        }
        let entries = self.applied - self.store().snapshot_index();
        if entries > 0 && (self.node.store().wants_snapshot.take() || entries >= self.snapshot_interval) {
            let data = encode(self.values.iter().flat_map(|(key, value)| [*key, *value]));
            let mut snapshot = Snapshot { data: data.into(), ..Snapshot::default() };
            let metadata = snapshot.mut_metadata();
            metadata.index = self.applied;
            metadata.term = self.node.raft.raft_log.term(self.applied).expect("an applied entry");
            metadata.set_conf_state(self.node.raft.prs().conf().to_conf_state());
            self.save(Write::Compact(snapshot));
            self.writes.sync(Unfinished::default(), out);
        }
    }
}
