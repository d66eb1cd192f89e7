//! The reads after the faults, which show what was lost.
//!
//! They are sent in rounds. A system whose reads may be stale gets further rounds until nothing is missing, or its time for recovery is
//! over. One replica may be stuck, so there must be as many complete rounds in a row as there are nodes. A log or a queue is read once.

use super::report::LOST;
use super::{Action, Event, Guarantee, History, Kind, Reply, Rules, Step};

/// One transaction reads so many lists.
const LISTS_IN_A_READ: usize = 8;

/// What the reply to a final read means for the recovery.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Progress {
    None,
    /// The next read is worth sending at once.
    Repeats,
    /// The same, and the time for recovery begins again.
    Advances,
}

#[derive(Clone, Debug)]
pub(super) struct FinalReads {
    round: Vec<Action>,
    /// The index of the next read in the round.
    place: usize,
    /// The number of complete rounds in a row, and how many are needed.
    rounds: (u8, u8),
    /// When the last round ended in which something was missing.
    last_miss: Option<u64>,
    /// How often the time for recovery may still begin again. A queue may deliver the same message for ever.
    credit: usize,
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
            Kind::Log => (vec![Action::Poll { from: 0 }], 1),
            Kind::Queue => (vec![Action::Dequeue], 1),
            Kind::Lock => (Vec::new(), 0),
        };
        let credit = 4 * history.ops.len() + round.len() * usize::from(rounds);
        Self { round, place: 0, rounds: (0, rounds), last_miss: None, credit }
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
        let has_data = match (&mut self.round[self.place], reply) {
            (Action::Poll { from }, Reply::Events(events)) => {
                *from = events.iter().fold(*from, |from, event| event.resumes_at(from));
                events.iter().any(|event| !matches!(event, Event::Progress { .. }))
            }
            (Action::Dequeue, reply) => *reply != Reply::Value(None),
            _ => false,
        };
        let now = op.acknowledged();
        self.place = (self.place + 1) % self.round.len();
        if self.place == 0 {
            let report = history.check(rules);
            let is_lost = report.count(LOST) > 0;
            let is_certain =
                report.findings.len() > usize::from(is_lost) || is_lost && rules.has(Guarantee::Linearizable);
            self.rounds.0 = if is_certain { self.rounds.1 } else { self.rounds.0 + 1 };
            if !is_certain && (is_lost || report.is_unfinished) {
                self.rounds.0 = 0;
                if !has_data {
                    self.last_miss = Some(now);
                    return Progress::None;
                }
            }
        }
        self.credit = self.credit.saturating_sub(1);
        if self.credit > 0 && (has_data || self.last_miss.is_none()) || self.next().is_none() {
            Progress::Advances
        } else {
            Progress::Repeats
        }
    }

    /// Called at the end of the run. If the reads have not seen all, the last round with a miss is the one that counts.
    pub(super) fn give_up(&self, history: &mut History) {
        if let Some(last) = self.last_miss.filter(|_| self.next().is_some() && self.rounds.1 > 1) {
            history.ops.iter_mut().filter(|op| op.acknowledged() > last).for_each(|op| op.is_final = false);
        }
    }
}
