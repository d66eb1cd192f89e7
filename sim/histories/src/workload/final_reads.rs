//! The reads after the faults, which show what was lost.
//!
//! The reads are sent in rounds. A system whose reads may be stale gets further rounds, until nothing is missing or the
//! recovery deadline has passed. A single replica may be stuck, so success needs as many consecutive complete rounds as
//! there are nodes. Only those rounds, or else the last round that missed a value, stay marked as final.
//!
//! A log or a queue is read once, to its end. Each node is then asked for the last entry of the log. A lock has no reads: instead, each
//! owner that may still have it is released.

use super::report::LOST;
use super::{History, Op};
use sim_engine::histories::workload::{Action, Event, Guarantee, Kind, Reply, Rules, Step};
use sim_engine::simulator::trace::history::Progress;

/// One transaction reads so many lists.
const LISTS_IN_A_READ: usize = 8;
/// The nodes have stopped answering if more reads in a row fail than so many for each node. Fewer may fail if only the
/// leader answers.
const FAILED_TURNS: usize = 2;

#[derive(Clone, PartialEq, Debug)]
pub(super) struct FinalReads {
    round: Vec<Action>,
    /// The index of the next read in the round.
    place: usize,
    /// The number of complete rounds in a row, and how many are needed.
    rounds: (u8, u8),
    nodes: u8,
    /// The reads of the last round in which something was missing, and those since then.
    missed: Vec<u32>,
    since: Vec<u32>,
    /// The position of the last entry of the log that a read has got.
    last_entry: Option<u64>,
    /// How often the time for recovery may still begin again. A queue may deliver the same message for ever.
    credit: usize,
}

/// The owners that may have got the lock, and whose release has not succeeded.
fn open_owners(history: &History) -> Vec<u64> {
    let mut owners = Vec::new();
    for op in &history.ops {
        match op.action {
            Action::Acquire { owner } if !op.has_failed() => owners.push(owner),
            Action::Release { owner } if op.reply().is_some() => owners.retain(|open| *open != owner),
            _ => {}
        }
    }
    owners
}

impl FinalReads {
    pub(super) fn new(rules: Rules, history: &History, nodes: u8) -> Self {
        let mut keys: Vec<u64> = Vec::new();
        let mut add = |key| keys.binary_search(&key).map(drop).unwrap_or_else(|place| keys.insert(place, key));
        for op in &history.ops {
            match &op.action {
                Action::Put { key, .. } => add(*key),
                Action::Transaction(steps) => {
                    steps.iter().filter(|step| !step.is_read()).for_each(|step| add(step.key()));
                }
                _ => {}
            }
        }
        let read_lists = |keys: &[u64]| Action::Transaction(keys.iter().map(|key| Step::Read { key: *key }).collect());
        let (round, rounds) = match rules.kind {
            Kind::Register => (keys.iter().map(|key| Action::Get { key: *key }).collect(), nodes),
            Kind::Set => (vec![Action::Read], nodes),
            Kind::ListAppend => (keys.chunks(LISTS_IN_A_READ).map(read_lists).collect(), nodes),
            Kind::Log => (vec![Action::Poll { from: 0 }], nodes + 1),
            Kind::Queue => (vec![Action::Dequeue], 1),
            Kind::Lock => (open_owners(history).into_iter().map(|owner| Action::Release { owner }).collect(), 1),
        };
        let credit = 4 * history.ops.len() + round.len() * usize::from(rounds);
        let (missed, since) = (Vec::new(), Vec::new());
        Self { round, place: 0, rounds: (0, rounds), nodes, missed, since, last_entry: None, credit }
    }

    /// `None` once all is read.
    pub(super) fn next(&self) -> Option<&Action> {
        self.round.get(self.place).filter(|_| self.rounds.0 < self.rounds.1)
    }

    /// Called when the final read `index` has ended.
    pub(super) fn answered(&mut self, history: &mut History, index: u32, rules: Rules) -> Progress {
        let op = &mut history.ops[index as usize];
        // Another node was asked for the same, and has answered first.
        op.is_final = self.next() == Some(&op.action);
        let Some(reply) = op.reply().filter(|_| op.is_final) else { return Progress::None };
        let has_data = self.take(reply);
        // An open dequeue excuses a missing message, but one that was sent just now may still end.
        let previous = self.since.last().or(self.missed.last()).map_or(0, |read| history.op(*read).acknowledged());
        let mut recent = history.ops.iter().rev().take_while(|op| op.called.order > previous);
        let is_early = recent.any(|op| op.action == Action::Dequeue && op.end.is_none());
        self.since.push(index);
        self.place = (self.place + 1) % self.round.len();
        if self.place == 0 && !self.end_round(history, rules, is_early) && !has_data {
            self.note_miss(history, rules);
            return if rules.kind == Kind::Log { Progress::Waits } else { Progress::None };
        }
        self.credit = self.credit.saturating_sub(1);
        if self.credit > 0 && (has_data || self.missed.is_empty()) || self.next().is_none() {
            Progress::Advances
        } else {
            Progress::Repeats
        }
    }

    /// Moves on in a log. Returns true if `reply` has something from a log or a queue.
    fn take(&mut self, reply: &Reply) -> bool {
        match (&mut self.round[self.place], reply) {
            (Action::Poll { from }, Reply::Events(events)) => {
                for event in events {
                    *from = event.resumes_at(*from);
                    if let Event::Entry { position, .. } = *event {
                        self.last_entry = self.last_entry.max(Some(position));
                    }
                }
                events.iter().any(|event| !matches!(event, Event::Progress { .. }))
            }
            (Action::Dequeue, reply) => *reply != Reply::Value(None),
            _ => false,
        }
    }

    /// Returns false if further reads must find something that is missing.
    fn end_round(&mut self, history: &History, rules: Rules, is_early: bool) -> bool {
        let report = history.check(rules);
        let is_lost = report.count(LOST) > 0;
        if report.findings.len() > usize::from(is_lost) || is_lost && rules.has(Guarantee::Linearizable) {
            self.rounds.0 = self.rounds.1;
            return true;
        }
        if is_lost || report.is_unfinished || is_early {
            return false;
        }
        self.rounds.0 += 1;
        if let (Action::Poll { from }, Some(position)) = (&mut self.round[0], self.last_entry) {
            *from = position;
        }
        true
    }

    fn note_miss(&mut self, history: &mut History, rules: Rules) {
        if !matches!(rules.kind, Kind::Log | Kind::Queue) {
            self.since.iter().for_each(|read| history.ops[*read as usize].is_final = false);
            self.rounds.0 = 0;
        }
        self.missed = std::mem::take(&mut self.since);
    }

    /// Called at the end of the run. If the reads have not seen all, the last round with a miss is the one that counts.
    /// But none counts if the nodes have stopped answering since, because they may have caught up.
    pub(super) fn give_up(&self, history: &mut History, rules: Rules) {
        if self.next().is_some() && !self.missed.is_empty() {
            let failed = history.ops.iter().rev().take_while(|op| op.reply().is_none()).filter(|op| op.is_final);
            let has_stopped = failed.count() > FAILED_TURNS * usize::from(self.nodes);
            // A log or a queue is read piece by piece, so all of its reads are needed.
            let counts = !has_stopped || matches!(rules.kind, Kind::Log | Kind::Queue);
            self.since.iter().for_each(|read| history.ops[*read as usize].is_final = false);
            self.missed.iter().for_each(|read| history.ops[*read as usize].is_final = counts);
        }
    }

    /// True if the reads are over, and `op` has begun before their end.
    pub(super) fn has_passed(&self, history: &History, op: &Op) -> bool {
        self.next().is_none()
            && self.since.last().is_some_and(|last| op.called.order <= history.op(*last).acknowledged())
    }
}
