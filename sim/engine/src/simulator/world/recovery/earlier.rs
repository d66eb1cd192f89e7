//! Remembers the requests during the faults, and turns them into [goals](Goal) for the stage `serve`. A few fresh draws
//! would miss a rare kind of command, or the one key in hundreds whose lock a fault has leaked.
//!
//! Only the kind and the key are kept, and the probe is drawn anew. A copy could have the id of the old request in it,
//! and a correct service would take it for a retry. So a kind that `draw_command` returns less than once in some
//! thousand calls may never be drawn again, and is then not checked.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use litemap::LiteMap;

use super::ResponseKind;
use super::kinds::{Goal, Word};
use crate::base::sort_by_key;
use crate::simulator::subject::{AnyAdapter, Command, RequestId};
use crate::simulator::world::Simulator;

/// At most this many kinds of commands become goals.
const MAX_KINDS: usize = 16;
/// At most this many words inside strings become goals, and this many outside strings.
const MAX_WORDS: usize = 32;
/// At most this many keys become goals.
const MAX_KEYS: usize = 4;

/// A key, and the index of a kind of command.
type Target = (u64, usize);

/// A word from the `Debug` text of commands. If only some commands of a kind have it, it may name a variant.
#[derive(Clone, Debug)]
struct SeenWord {
    word: Word,
    /// The index of a kind of command.
    kind: usize,
    /// How many commands of that kind have had the word.
    count: u32,
    /// True if a command of that kind has lacked the word.
    varies: bool,
}

/// The requests that have reached a node during the faults.
#[derive(Clone, Debug, Default)]
pub(crate) struct EarlierRequests {
    /// The kinds of commands so far, each as a goal for any key.
    kinds: Vec<Goal>,
    words: Vec<SeenWord>,
    /// The requests for a key that were not carried out.
    unserved: BTreeMap<RequestId, Target>,
    /// A score of the failures since the last success: 1 for each open request, and 2 for each that was refused or
    /// given up.
    failures: LiteMap<Target, u32>,
    /// The keys that requests may have changed, sorted. Empty unless the recovery [reads all
    /// keys](crate::subject::Platform::reads_all_keys).
    written: Vec<u64>,
}

impl EarlierRequests {
    fn note_arrival(&mut self, adapter: &dyn AnyAdapter, id: RequestId, command: &Command) {
        let name = Goal::name_of(adapter, command);
        let known = self.kinds.iter().position(|kind| kind.has_kind_of(&name, command));
        let kind = known.unwrap_or(self.kinds.len());
        debug_assert!(kind <= MAX_KINDS, "no kind is added beyond the limit");
        if kind == MAX_KINDS {
            return;
        }
        if known.is_none() {
            self.kinds.push(Goal::of(adapter, command).recalled(None));
        }
        if Goal::is_opaque(adapter, command) && adapter.command_kind(command).is_none() {
            self.note_words(kind, known.is_none(), &adapter.describe_command(command));
        }
        if let Some(access) = command.access {
            self.unserved.insert(id, (access.key, kind));
            *self.failures.entry((access.key, kind)).or_default() += 1;
        }
    }

    /// Counts the known words in `text`, which describes a command of this `kind`, and remembers the new ones.
    fn note_words(&mut self, kind: usize, is_first_of_kind: bool, text: &str) {
        let mut new = Vec::from_iter(Word::all_in(text));
        for seen in self.words.iter_mut().filter(|seen| seen.kind == kind) {
            let before = new.len();
            new.retain(|other| *other != (seen.word.is_quoted, &seen.word.text));
            seen.count += u32::from(new.len() < before);
            seen.varies |= new.len() == before;
        }
        for (_, &(is_quoted, text)) in (0..MAX_WORDS).zip(&new).filter(|(index, word)| !new[..*index].contains(word)) {
            let alike = || self.words.iter().enumerate().filter(|(_, seen)| seen.word.is_quoted == is_quoted);
            // If the table is full, drop its rarest word. That is probably data, and not the name of a variant.
            if alike().count() == MAX_WORDS
                && let Some((rarest, _)) = alike().min_by_key(|(_, seen)| seen.count)
            {
                self.words.remove(rarest);
            }
            let word = Word { is_quoted, text: text.to_owned() };
            self.words.push(SeenWord { word, kind, count: 1, varies: !is_first_of_kind });
        }
    }

    /// Updates the failure score of the key that request `id` is about.
    #[inline(never)]
    pub(super) fn note_response(&mut self, id: RequestId, response: ResponseKind) {
        let Some(&target) = self.unserved.get(&id) else { return };
        if response == ResponseKind::Done {
            self.unserved.remove(&id);
            self.failures.remove(&target);
        } else if let Some(failures) = self.failures.get_mut(&target) {
            // A redirect says nothing about the key.
            *failures = if response == ResponseKind::NotLeader { failures.saturating_sub(1) } else { *failures + 1 };
        }
    }

    fn note_write(&mut self, key: u64) {
        if let Err(index) = self.written.binary_search(&key) {
            self.written.insert(index, key);
        }
    }

    /// The goals that come before any write: a read of each key that was written.
    pub(super) fn first_goals(&self) -> Vec<Goal> {
        self.written.iter().map(|key| Goal::plain(true, Some(*key))).collect()
    }

    /// The goals that come last: the keys that have failed most, all kinds, and the words that vary within a kind.
    pub(super) fn into_goals(mut self) -> Vec<Goal> {
        if !self.written.is_empty() {
            return vec![Goal::plain(false, None)];
        }
        let mut failed: Vec<_> = self.failures.into_iter().filter(|(_, failures)| *failures > 0).collect();
        sort_by_key(&mut failed, |(_, failures)| Reverse(*failures));
        let keys = failed.iter().take(MAX_KEYS).map(|&((key, kind), _)| self.kinds[kind].clone().recalled(Some(key)));
        sort_by_key(&mut self.words, |seen| Reverse(seen.count));
        let words = self.words.into_iter().filter(|seen| seen.varies);
        let words = words.map(|SeenWord { kind, word, .. }| self.kinds[kind].clone().with_word(word));
        keys.chain(self.kinds.iter().cloned()).chain(words).collect()
    }
}

impl Simulator {
    /// Called when a request reaches a node, at any time of the run.
    #[inline]
    pub(crate) fn note_arrival(&mut self, adapter: &dyn AnyAdapter, id: RequestId, command: &Command) {
        if !self.exposes_raft() {
            self.note_earlier_request(adapter, id, command);
        }
    }

    #[inline(never)]
    fn note_earlier_request(&mut self, adapter: &dyn AnyAdapter, id: RequestId, command: &Command) {
        if self.are_faults_over || !self.has_recovery() {
            return;
        }
        let platform = self.cluster.subject.platform;
        if platform.has_long_recovery {
            self.earlier_requests.get_or_insert_default().note_arrival(adapter, id, command);
        }
        if let Some(write) = command.access.filter(|access| platform.reads_all_keys && !access.is_read()) {
            self.earlier_requests.get_or_insert_default().note_write(write.key);
        }
    }
}
