//! The state machine: a map from bytes to bytes, and the sessions of its clients. Equal logs make equal ones.

pub(crate) mod correction;
pub(crate) mod keyspace;
pub(crate) mod level;
mod sessions;
mod snapshot;

use std::hash::{Hash, Hasher};
use std::ops::Range;

use imbl::OrdMap;

use crate::answer::Answer;
use crate::bytes::Bytes;
use crate::cluster_name::ClusterName;
use crate::command::{Command, Condition, LONGEST_VALUE, Operation, Stamp};
use crate::lineage::Lineage;
use crate::registry::ClusterId;
use crate::transaction::{Reply, Transaction, US_PER_MS};
use correction::{Correction, Setback};
use keyspace::{Deadline, Keyspace};
use level::Level;
use sessions::{Known, Sessions};

/// Changing so many keys takes about 20 ms.
const MANY_KEYS: usize = 8_192;

/// The state that a log builds, command by command.
///
/// A copy costs next to nothing and shares what is not changed: a snapshot is written from one while the original goes on.
#[derive(Clone, Debug, Default)]
pub struct StateMachine {
    keys: Keyspace,
    sessions: Sessions,
    setback: Option<Setback>,
    /// The identity of the cluster, once its leader has committed one.
    cluster: Option<ClusterId>,
    /// Where servers that were added can be reached.
    addresses: OrdMap<u64, Bytes>,
    /// The index of the entry that named each of these addresses; none for those that came with a snapshot. It is no part
    /// of the state.
    introduced_at: OrdMap<u64, u64>,
    last_introduction: u64,
    /// How many sessions had to make room for others since the last snapshot that was restored. It is no part of the state.
    dropped_sessions: u64,
    /// The microseconds after the log's time that no script has got yet. It is no part of the state: after a snapshot
    /// is restored, none is free until that time moves on. From then on, all servers count alike.
    free_microseconds: Range<u64>,
    /// The `history` when the log's time was last set back, or a snapshot was restored. While it stays the same, the
    /// time only moves forward. It is no part of the state.
    time_epoch: u64,
    /// All that was applied, in order, in one number.
    history: u64,
    /// The log has had a transaction of version 4. From then on, all members must run a version that knows them.
    has_scripts: bool,
    /// That of the applied log, which the replica extends. It is no part of the state, since an older snapshot lacks
    /// it.
    pub(crate) lineage: Lineage,
    /// The log has reached [`Level::Lineage`].
    stores_lineage: bool,
}

/// The hash is made from the fields, and not from a snapshot. So it shows what a snapshot forgets.
impl Hash for StateMachine {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self {
            keys,
            sessions,
            setback,
            cluster,
            addresses,
            introduced_at: _,
            last_introduction: _,
            dropped_sessions: _,
            free_microseconds: _,
            time_epoch: _,
            history,
            has_scripts,
            lineage: _,
            stores_lineage,
        } = self;
        if *stores_lineage {
            stores_lineage.hash(hasher);
        }
        (keys, sessions, setback, cluster.map(|cluster| cluster.0), addresses, history, has_scripts).hash(hasher);
    }
}

/// The result of a log entry.
#[doc(hidden)]
pub enum Applied {
    Answer(Answer),
    /// The replies of a transaction. `None` if a watched key had changed.
    Replies(Option<Vec<Reply>>),
}

impl StateMachine {
    /// Applies the entry at `index`: a command in bytes, or `None` for an entry that holds none.
    ///
    /// A transaction answers [`Answer::Done`], or [`Answer::NotSet`] if a watched key has changed.
    pub fn apply(&mut self, index: u64, command: Option<&[u8]>) -> Answer {
        match self.apply_entry(index, command, drop) {
            Applied::Answer(answer) => answer,
            Applied::Replies(Some(_)) => Answer::Done,
            Applied::Replies(None) => Answer::NotSet,
        }
    }

    /// Like [`apply`](Self::apply), but returns the replies of a transaction. If that removes all keys, `discard` gets
    /// them, since freeing them takes long.
    #[doc(hidden)]
    pub fn apply_entry(&mut self, index: u64, command: Option<&[u8]>, discard: impl FnOnce(Keyspace)) -> Applied {
        self.note(command.map_or(0, Command::digest));
        let Some(command) = command else { return Applied::Answer(Answer::Done) };
        let Ok((transaction, time_ms)) = Transaction::decode(command) else {
            return Applied::Answer(self.apply_command(index, command));
        };
        self.keys.begin_revisions();
        self.has_scripts |= transaction.guard().is_some();
        self.advance(time_ms);
        let before = transaction.flushes().then(|| self.keys.clone());
        let mut replies = transaction.run(&mut self.keys, time_ms);
        if let Some(before) = before {
            discard(before);
        }
        if transaction.guard().is_some_and(|guard| guard.owner != 0)
            && let Some([Reply::Listing(copy), ..]) = replies.as_deref_mut()
        {
            copy.take_microseconds(&mut self.free_microseconds);
            copy.time_epoch = self.time_epoch;
        }
        Applied::Replies(replies)
    }

    /// Whether this entry changes so many keys that it may take longer than a heartbeat.
    pub(crate) fn takes_long(&self, command: &[u8]) -> bool {
        match command.first() {
            Some(version) if u64::from(*version) == correction::VERSION => self.keys.expiring() > MANY_KEYS,
            // Each word has at least one byte.
            _ => command.len() > MANY_KEYS && Transaction::count_words(command).is_ok_and(|words| words > MANY_KEYS),
        }
    }

    /// Runs a transaction that only reads, outside the log.
    ///
    /// Returns `None` if one of its keys has expired by `clock_ms`, but not by the log's time. It must then go through the log:
    /// otherwise a server with a slower clock could still return the key later.
    #[doc(hidden)]
    pub fn read(&mut self, transaction: &Transaction, clock_ms: u64) -> Option<Option<Vec<Reply>>> {
        debug_assert!(!transaction.writes());
        (!transaction.names_overdue_key(&self.keys, clock_ms)).then(|| transaction.run(&mut self.keys, clock_ms))
    }

    fn advance(&mut self, time_ms: u64) {
        if time_ms > self.now_ms() {
            self.free_microseconds = 0..US_PER_MS;
        }
        self.review_setback(time_ms);
        self.keys.advance(time_ms);
        self.sessions.expire(self.now_ms());
    }

    fn apply_command(&mut self, index: u64, command: &[u8]) -> Answer {
        if let Ok(command) = Command::decode(command) {
            return self.carry_out(index, command);
        }
        if let Ok(ClusterName(cluster)) = ClusterName::decode(command) {
            // Two leaders in a row may each have proposed one.
            self.cluster.get_or_insert(cluster);
        } else if let Ok(correction) = Correction::decode(command) {
            self.correct(correction);
        } else if let Some(time_ms) = Level::time_of_entry(command) {
            self.keys.begin_revisions();
            self.has_scripts = true;
            self.advance(time_ms);
            self.keys.begin_absolute_deadlines();
            self.stores_lineage |= Level::begins_lineage(command);
        } else {
            return Answer::Malformed;
        }
        Answer::Done
    }

    fn note(&mut self, digest: u64) {
        self.history = (self.history.rotate_left(5) ^ digest).wrapping_mul(0x9E37_79B9_7F4A_7C15).wrapping_add(1);
    }

    /// Carries out the command at `index`, once however often it comes.
    fn carry_out(&mut self, index: u64, command: Command) -> Answer {
        self.advance(command.time_ms);
        let Some(stamp) = command.stamp else { return self.operate(index, None, command.operation) };
        match self.sessions.look_up(stamp, self.now_ms()) {
            Known::New => {}
            Known::Answer(answer) => return answer,
        }
        let answer = self.operate(index, Some(stamp.session), command.operation);
        self.sessions.remember(stamp, &answer);
        answer
    }

    fn operate(&mut self, index: u64, session: Option<u64>, operation: Operation) -> Answer {
        match operation {
            Operation::Insert { key, value } | Operation::Update { key, value } => {
                self.keys.set(&key, value, Deadline::NEVER);
                Answer::Done
            }
            Operation::Delete { key } => {
                self.keys.remove(&key);
                Answer::Deleted
            }
            Operation::View { key } => self.view(&key),
            Operation::Put { key, value, condition, wants_old } => self.put(&key, value, condition, wants_old),
            Operation::Remove { keys } => {
                Answer::Removed(keys.iter().filter_map(|key| self.keys.remove(key)).count() as u64)
            }
            Operation::Append { key, value } => self.append(&key, &value),
            Operation::CompareAndSet { key, expected, value } => {
                let found = self.get(&key);
                if found == expected.as_ref() {
                    self.keys.set(&key, value, Deadline::NEVER);
                    Answer::Done
                } else {
                    Answer::Differs(found.cloned())
                }
            }
            Operation::OpenSession { client, expires_after_ms } => {
                self.dropped_sessions += u64::from(self.sessions.open(index, client, expires_after_ms, self.now_ms()));
                Answer::Session(index)
            }
            Operation::CloseSession => match session {
                Some(session) => {
                    self.sessions.close(session);
                    Answer::Closed
                }
                None => Answer::SessionExpired,
            },
            Operation::Introduce { server, address } => {
                self.addresses.insert(server, address);
                self.introduced_at.insert(server, index);
                self.last_introduction = index;
                Answer::Done
            }
        }
    }

    fn put(&mut self, key: &Bytes, value: Bytes, condition: Condition, wants_old: bool) -> Answer {
        let old = self.get(key);
        let is_set = match condition {
            Condition::Always => true,
            Condition::IfAbsent => old.is_none(),
            Condition::IfPresent => old.is_some(),
        };
        let answer = match (wants_old, is_set) {
            (true, _) => Answer::Old { value: old.cloned(), is_set },
            (false, true) => Answer::Done,
            (false, false) => Answer::NotSet,
        };
        if is_set {
            self.keys.set(key, value, Deadline::NEVER);
        }
        answer
    }

    fn append(&mut self, key: &Bytes, more: &[u8]) -> Answer {
        let old: &[u8] = self.get(key).map_or(&[], |old| old);
        if old.len() + more.len() > LONGEST_VALUE {
            return Answer::TooLong;
        }
        let value = [old, more].concat();
        let length = value.len() as u64;
        self.keys.update(key, value.into());
        Answer::Length(length)
    }

    /// The length of all keys, values and answers that sessions remember: nearly the size of a snapshot.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.keys.size_bytes() + self.sessions.answer_bytes()
    }

    /// About the most bytes that a snapshot of this state has.
    pub(crate) fn snapshot_bytes(&self) -> u64 {
        self.size_bytes() + (self.keys.overhead_bytes() + 64 * self.sessions.len()) as u64
    }

    /// Whether a session may still have to remember an answer to the command of `stamp`.
    pub(crate) fn is_new(&self, stamp: Stamp) -> bool {
        self.sessions.is_new(stamp)
    }

    /// The length of the values in all answers that sessions remember, without those that `stamp` confirms.
    pub(crate) fn answer_bytes_after(&self, stamp: Stamp) -> u64 {
        self.sessions.answer_bytes() - self.sessions.confirmed_bytes(stamp)
    }

    /// The value of `key`.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Bytes> {
        self.keys.get(key).map(|item| &item.value)
    }

    /// The value of `key`, as the answer to [`Operation::View`].
    #[must_use]
    pub fn view(&self, key: &[u8]) -> Answer {
        self.get(key).map_or(Answer::NotFound, |value| Answer::Value(value.clone()))
    }

    /// All keys from `from` on with their values, in the order of their bytes.
    pub fn range(&self, from: Bytes) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.keys.range(from)
    }

    /// How many keys there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Whether there is no key.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Where servers that were added can be reached, by id.
    #[must_use]
    pub fn addresses(&self) -> &OrdMap<u64, Bytes> {
        &self.addresses
    }

    /// The entries that named the current addresses, with their index, server and address. Addresses that came with a
    /// snapshot are left out.
    pub fn introductions(&self) -> impl Iterator<Item = (u64, u64, &Bytes)> {
        let address = |(server, index): (&u64, &u64)| Some((*index, *server, self.addresses.get(server)?));
        self.introduced_at.iter().filter_map(address)
    }

    /// The index of the last entry that named an address; 0 if none has since the last snapshot that was restored.
    #[must_use]
    pub fn last_introduction(&self) -> u64 {
        self.last_introduction
    }

    /// The identity of the cluster, once its leader has committed one.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// The same state as the beginning of another cluster, which has servers of its own.
    #[must_use]
    pub(crate) fn in_cluster(self, cluster: ClusterId) -> Self {
        let (addresses, introduced_at) = (OrdMap::new(), OrdMap::new());
        Self {
            cluster: Some(cluster),
            addresses,
            introduced_at,
            last_introduction: 0,
            lineage: Lineage::default(),
            ..self
        }
    }

    #[doc(hidden)]
    pub fn dropped_sessions(&self) -> u64 {
        self.dropped_sessions
    }

    /// How many sessions are open.
    #[must_use]
    pub fn open_sessions(&self) -> usize {
        self.sessions.len()
    }

    /// How many answers all sessions keep for retries. A session keeps each until its client confirms it. This visits
    /// every session.
    #[must_use]
    pub fn kept_answers(&self) -> usize {
        self.sessions.kept_answers()
    }

    /// The first session that `client` has opened and that is open still.
    #[must_use]
    pub fn session_of(&self, client: u64) -> Option<u64> {
        self.sessions.first_of(client)
    }

    /// The log's own time, in milliseconds since 1970.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.keys.now_ms()
    }

    /// Whether the log has had a transaction. From then on, all members must run a version that knows them.
    #[must_use]
    pub fn has_transactions(&self) -> bool {
        self.keys.revision() > 0
    }

    pub(crate) fn has_scripts(&self) -> bool {
        self.has_scripts
    }

    /// What the log allows. All members must run a version that knows this level.
    #[must_use]
    pub fn level(&self) -> Level {
        match self.has_scripts {
            true if self.stores_lineage => Level::Lineage,
            true if self.keys.has_absolute_deadlines() => Level::AbsoluteDeadlines,
            true => Level::Scripts,
            false if self.has_transactions() => Level::Transactions,
            false => Level::Commands,
        }
    }

    /// How many keys have a deadline.
    #[must_use]
    pub fn expiring_keys(&self) -> usize {
        self.keys.expiring()
    }

    /// The earliest deadline of any key, in milliseconds since 1970.
    #[must_use]
    pub fn next_expiry_ms(&self) -> Option<u64> {
        self.keys.next_deadline_ms()
    }

    /// The absolute deadlines or the others, the earliest first. Each has the revision of its key, and its time.
    #[doc(hidden)]
    pub fn deadlines(&self, are_absolute: bool) -> impl Iterator<Item = (u64, u64)> {
        let items = self.keys.expiring_items().filter(move |item| item.deadline().is_absolute == are_absolute);
        items.map(|item| (item.revision, item.expires_ms))
    }

    /// All that was applied, in order, in one number: equal on servers that applied the same log.
    #[must_use]
    pub fn history(&self) -> u64 {
        self.history
    }
}

#[cfg(test)]
mod tests;
