//! The keys with their values and deadlines, and the log's time.

use imbl::{OrdMap, OrdSet};

use super::level::Level;
use crate::bytes::Bytes;
use crate::codec::{Malformed, Reader, Write, checksum};
use crate::limits::Limit;

/// The deadline of a key that does not expire.
pub(crate) const NEVER: u64 = u64::MAX;
/// One log entry removes at most this many expired keys, so that no entry takes long. The others are invisible meanwhile.
const MAX_SWEPT: Limit = Limit::new("limit_of_swept_keys", 1_000, 1);

/// When a key expires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Deadline {
    /// In milliseconds since 1970.
    pub(crate) ms: u64,
    /// The client has named this time, and not a time to live. So a correction of the log's time does not move it.
    pub(crate) is_absolute: bool,
}

impl Deadline {
    pub(crate) const NEVER: Self = Self { ms: NEVER, is_absolute: false };
}

/// What is stored under a key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Item {
    pub(crate) value: Bytes,
    /// The key is gone once the log's time reaches this.
    pub(crate) expires_ms: u64,
    /// The [revision](Keyspace::revision) of the last write to the key.
    pub(crate) revision: u64,
    is_absolute: bool,
}

impl Item {
    pub(crate) fn deadline(&self) -> Deadline {
        Deadline { ms: self.expires_ms, is_absolute: self.is_absolute }
    }
}

/// All keys. A copy is cheap, and shares what does not change.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[doc(hidden)]
pub struct Keyspace {
    items: OrdMap<Bytes, Item>,
    now_ms: u64,
    revision: u64,
    /// For each [`bucket`], the highest revision of a key that was removed. So `WATCH` notices a key that came and went, without
    /// a record of each removed key.
    removed: OrdMap<u16, u64>,
    /// The revision at which all keys were last removed at once.
    cleared: u64,
    /// Without this, new deadlines count as times to live. See [`Level::AbsoluteDeadlines`](crate::Level).
    has_absolute_deadlines: bool,
    /// The length of all keys and values. Derived from `items`.
    bytes: u64,
    /// All keys by their [`position`]. Derived from `items`.
    positions: OrdSet<(u64, Bytes)>,
    /// The keys that expire, by their deadline. Derived from `items`.
    deadlines: OrdSet<(u64, Bytes)>,
}

/// The position of a key in the order of `SCAN`. It has 53 bits, because some clients keep cursors in floating-point numbers.
fn position(key: &[u8]) -> u64 {
    checksum(key) >> 11
}

fn bucket(key: &[u8]) -> u16 {
    checksum(key) as u16
}

impl Keyspace {
    /// The log's time: the latest clock of any command, in milliseconds since 1970.
    pub(crate) fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Moves the log's time forward, never back, and removes expired keys.
    pub(crate) fn advance(&mut self, time_ms: u64) {
        self.now_ms = self.now_ms.max(time_ms);
        for swept in 0.. {
            let due = self.deadlines.get_min().filter(|(deadline, _)| *deadline <= self.now_ms);
            let Some((_, key)) = due.filter(|_| !MAX_SWEPT.is_reached_by(swept)).cloned() else { return };
            self.remove(&key);
        }
    }

    /// Changes the log's time, and all but the absolute deadlines, by the same function. That is no write: revisions
    /// stay.
    pub(super) fn move_times(&mut self, moved: impl Fn(u64) -> u64) {
        for (_, key) in std::mem::take(&mut self.deadlines) {
            let item = self.items.get_mut(&key).expect("each deadline has an item");
            // A key that has expired must not come back.
            if !item.is_absolute || item.expires_ms <= self.now_ms {
                item.expires_ms = moved(item.expires_ms);
            }
            self.deadlines.insert((item.expires_ms, key));
        }
        self.now_ms = moved(self.now_ms);
    }

    pub(super) fn has_absolute_deadlines(&self) -> bool {
        self.has_absolute_deadlines
    }

    pub(super) fn begin_absolute_deadlines(&mut self) {
        self.has_absolute_deadlines = true;
    }

    /// The deadline at `ms`. `is_absolute` counts only if the log knows such deadlines.
    pub(crate) fn deadline_at(&self, ms: u64, is_absolute: bool) -> Deadline {
        Deadline { ms, is_absolute: is_absolute && self.has_absolute_deadlines }
    }

    /// The keys that expire, the earliest first.
    pub(super) fn expiring_items(&self) -> impl Iterator<Item = &Item> {
        self.deadlines.iter().filter_map(|(_, key)| self.items.get(key))
    }

    pub(crate) fn next_deadline_ms(&self) -> Option<u64> {
        self.deadlines.get_min().map(|(deadline, _)| *deadline)
    }

    /// A number that grows with every write. It is 0 until the log's first transaction: older snapshots cannot hold it.
    pub(crate) fn revision(&self) -> u64 {
        self.revision
    }

    pub(super) fn begin_revisions(&mut self) {
        self.revision = self.revision.max(1);
    }

    /// The item under `key`, unless it has expired.
    pub(crate) fn get(&self, key: &[u8]) -> Option<&Item> {
        self.items.get(key).filter(|item| self.is_live(item))
    }

    fn is_live(&self, item: &Item) -> bool {
        item.expires_ms == NEVER || item.expires_ms > self.now_ms
    }

    /// Sets a key's value and deadline. A deadline that has passed removes the key.
    pub(crate) fn set(&mut self, key: &Bytes, value: Bytes, deadline: Deadline) {
        self.revision += u64::from(self.revision > 0);
        let item = Item { value, expires_ms: deadline.ms, revision: self.revision, is_absolute: deadline.is_absolute };
        let is_live = self.is_live(&item);
        if self.insert(key.clone(), item) {
            self.positions.insert((position(key), key.clone()));
        }
        if !is_live {
            self.remove(key);
        }
    }

    /// Sets a key's value, and keeps its deadline.
    pub(crate) fn update(&mut self, key: &Bytes, value: Bytes) {
        self.set(key, value, self.get(key).map_or(Deadline::NEVER, Item::deadline));
    }

    /// Returns whether the key is new. The caller must then add its position.
    fn insert(&mut self, key: Bytes, item: Item) -> bool {
        let expires_ms = item.expires_ms;
        self.bytes += (key.len() + item.value.len()) as u64;
        let old = self.items.insert(key.clone(), item);
        if let Some(old) = &old {
            self.forget(&key, old);
        }
        if expires_ms != NEVER {
            self.deadlines.insert((expires_ms, key));
        }
        old.is_none()
    }

    /// Takes a replaced or removed item out of the sum of bytes and the deadlines.
    fn forget(&mut self, key: &Bytes, old: &Item) {
        self.bytes -= (key.len() + old.value.len()) as u64;
        if old.expires_ms != NEVER {
            self.deadlines.remove(&(old.expires_ms, key.clone()));
        }
    }

    /// Removes a key. Returns its item, unless that had expired.
    pub(crate) fn remove(&mut self, key: &Bytes) -> Option<Item> {
        let old = self.items.remove(key)?;
        self.forget(key, &old);
        self.positions.remove(&(position(key), key.clone()));
        if old.revision > self.removed.get(&bucket(key)).copied().unwrap_or(0) {
            self.removed.insert(bucket(key), old.revision);
        }
        self.is_live(&old).then_some(old)
    }

    pub(crate) fn clear(&mut self) {
        let Self { now_ms, revision, has_absolute_deadlines, .. } = *self;
        *self = Self { now_ms, revision, cleared: revision, has_absolute_deadlines, ..Self::default() };
    }

    /// Whether the key was written after `revision`. For a key that does not exist, the answer may be a false yes.
    pub(crate) fn was_written_after(&self, key: &[u8], revision: u64) -> bool {
        let of_removed = || self.removed.get(&bucket(key)).copied().unwrap_or(0).max(self.cleared);
        self.items.get(key).map_or_else(of_removed, |item| item.revision) > revision
    }

    /// The keys from `from` on with their values, in the order of their bytes.
    pub(crate) fn range(&self, from: Bytes) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.items.range(from..).filter(|(_, item)| self.is_live(item)).map(|(key, item)| (key, &item.value))
    }

    /// The keys from the position `from` on, with their positions. Some may have expired.
    pub(crate) fn scan(&self, from: u64) -> impl Iterator<Item = &(u64, Bytes)> {
        self.positions.range((from, Bytes::new())..)
    }

    /// The number of keys. As in Redis, it includes expired keys that are not removed yet.
    pub(crate) fn len(&self) -> usize {
        self.items.len()
    }

    /// The number of keys with a deadline.
    pub(super) fn expiring(&self) -> usize {
        self.deadlines.len()
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        self.bytes
    }

    /// An upper bound on the bytes that [`encode`](Self::encode) writes beside keys and values.
    pub(super) fn overhead_bytes(&self) -> usize {
        16 * self.items.len() + 11 * self.deadlines.len() + 13 * self.removed.len()
    }

    /// Appends everything but the time. Without revisions, these are the bytes of snapshot versions 1 and 2.
    pub(super) fn encode(&self, bytes: &mut impl Write) {
        let has_revisions = self.revision > 0;
        if has_revisions {
            for number in [self.revision, self.cleared, self.removed.len() as u64] {
                bytes.integer(number);
            }
            for (bucket, revision) in &self.removed {
                bytes.integer(u64::from(*bucket));
                bytes.integer(*revision);
            }
        }
        bytes.integer(self.items.len() as u64);
        for (key, item) in &self.items {
            bytes.bytes(key);
            bytes.bytes(&item.value);
            if has_revisions {
                bytes.integer(item.revision);
                bytes.option((item.expires_ms != NEVER).then_some(item.expires_ms), Write::integer);
            }
            if self.has_absolute_deadlines && item.expires_ms != NEVER {
                bytes.flag(item.is_absolute);
            }
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>, now_ms: u64, level: Level) -> Result<Self, Malformed> {
        let (has_revisions, has_absolute_deadlines) = (level >= Level::Transactions, level >= Level::AbsoluteDeadlines);
        let mut keys = Self { now_ms, has_absolute_deadlines, ..Self::default() };
        if has_revisions {
            (keys.revision, keys.cleared) = (reader.integer()?, reader.integer()?);
            for _ in 0..reader.count()? {
                let bucket = u16::try_from(reader.integer()?).map_err(|_| Malformed::Integer)?;
                keys.removed.insert(bucket, reader.integer()?);
            }
        }
        let mut positions = Vec::new();
        for _ in 0..reader.count()? {
            let key = reader.bytes()?;
            let mut item = Item { value: reader.bytes()?, expires_ms: NEVER, revision: 0, is_absolute: false };
            if has_revisions {
                item.revision = reader.integer()?;
                item.expires_ms = reader.option(Reader::integer)?.unwrap_or(NEVER);
                item.is_absolute = has_absolute_deadlines && item.expires_ms != NEVER && reader.flag()?;
            }
            positions.push((position(&key), key.clone()));
            keys.insert(key, item);
        }
        // A tree is built much faster in order.
        positions.sort_unstable_by_key(|(position, _)| *position);
        keys.positions = positions.into_iter().collect();
        Ok(keys)
    }
}
