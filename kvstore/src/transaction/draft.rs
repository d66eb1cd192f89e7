//! Runs commands on a private copy of the keys, and makes a transaction of their writes. That transaction takes effect only if
//! the commands would still find what they found in the copy.

use imbl::OrdSet;

use super::guard::{Claim, digest};
use super::{Call, Context, Guard, Listing, Reply, Totals, Transaction, Watch, expiry};
use crate::bytes::Bytes;
use crate::limits::Limit;
use crate::machine::keyspace::Keyspace;

/// The limits on the log entry: the bytes of the keys that were used and of the writes, and their number of words.
const LARGEST: (Limit, Limit) =
    (Limit::new("limit_of_script_bytes", 8 << 20, 60), Limit::new("limit_of_script_words", 250_000, 14));
/// The most bytes by which the writes may grow the data.
const MOST_GROWTH: Limit = Limit::new("limit_of_script_data", 64 << 20, 30);

/// A transaction in the making.
pub struct Draft {
    /// The keys as the log has them.
    original: Keyspace,
    keys: Keyspace,
    totals: Totals,
    /// The keys that commands have named or listed.
    used: OrdSet<Bytes>,
    /// The commands that have changed something.
    writes: Vec<Call>,
    guard: Guard,
    /// What counts against [`LARGEST`].
    size: (usize, usize),
    /// The copy was made by a log entry, so its time is the log's. Otherwise it is that of this server's clock.
    is_from_log: bool,
}

/// The state of a draft's writes, for [`Draft::undo`].
#[cfg(feature = "server")]
pub(crate) struct Savepoint {
    keys: Keyspace,
    writes: usize,
    replies: Option<u64>,
}

/// Why a draft cannot go on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Halt {
    /// A key may have expired, or the time is asked for. Only the log has a time on which all servers agree, so the keys must be
    /// read through it.
    Overdue,
    /// The log entry or the data would be too large.
    TooLarge,
}

fn list_all() -> Vec<Call> {
    Call::new(b"keys", vec!["*".into()]).into_iter().collect()
}

impl Draft {
    /// A read whose reply is a copy of all keys.
    pub fn read() -> Transaction {
        Transaction::new(Vec::new(), list_all())
    }

    /// Like [`read`](Self::read), but through the log, and with a claim on the keys that this draft has used.
    pub fn claim(&self, owner: u64, duration_ms: u64) -> Transaction {
        let mut calls = list_all();
        calls.extend(Call::new(b"exists", self.used.iter().cloned().collect()));
        let claim = Some(Claim { duration_ms, is_for_all_keys: self.guard.revision.is_some() });
        Transaction::new(Vec::new(), calls).with_guard(Guard { owner, claim, ..Guard::default() })
    }

    /// Ends the claim of `owner` without a write.
    pub fn release(owner: u64) -> Transaction {
        Transaction::default().with_guard(Guard { owner, ..Guard::default() })
    }

    /// Takes the replies to [`read`](Self::read), or to [`claim`](Self::claim) if `is_from_log`. Time stands still in a draft, at
    /// the moment of these replies.
    pub fn from_replies(replies: Option<Vec<Reply>>, is_from_log: bool) -> Option<Self> {
        let Reply::Listing(copy) = replies?.into_iter().next()? else { return None };
        let (original, mut keys) = (copy.keys.clone(), copy.keys);
        if !is_from_log && copy.clock_ms > keys.now_ms() {
            keys.advance(copy.clock_ms);
        }
        let (totals, guard) = (Totals::since(&keys), Guard::default());
        Some(Self { original, keys, totals, used: OrdSet::new(), writes: Vec::new(), guard, size: (0, 0), is_from_log })
    }

    /// The time for a script, in milliseconds since 1970.
    pub fn time_ms(&self) -> Result<u64, Halt> {
        if self.is_from_log { Ok(self.now_ms()) } else { Err(Halt::Overdue) }
    }

    fn now_ms(&self) -> u64 {
        self.keys.now_ms()
    }

    /// Takes over a key that the client watches. Returns whether it is unchanged.
    #[cfg(feature = "server")]
    pub(crate) fn watch(&mut self, watch: &Watch) -> Result<bool, Halt> {
        self.use_key(&watch.key)?;
        Ok(!watch.has_changed(&self.keys))
    }

    /// Carries out a command on the copy. After [`Halt::TooLarge`], the caller must `undo` it.
    ///
    /// `KEYS` and `SCAN` report their work to `may_spend`. If that returns false, the caller must drop the reply.
    pub fn run(&mut self, call: Call, may_spend: &dyn Fn(u64) -> bool) -> Result<Reply, Halt> {
        call.keys().try_for_each(|key| self.use_key(key))?;
        if expiry::shows_time(&call, &self.keys) {
            self.time_ms()?;
        }
        let (before, clock_ms) = ((self.keys.revision(), self.keys.len()), self.now_ms());
        let reply =
            Context { keys: &mut self.keys, name: "", clock_ms, has_guard: true, totals: &mut self.totals }.run(&call);
        if let Reply::Listing(listing) = reply {
            return self.list(&listing, may_spend);
        }
        if call.name() == "dbsize" {
            self.use_all_keys()?;
            self.guard.count = Some(self.original.len() as u64);
        }
        // `FLUSHALL` also removes the keys that others set meanwhile.
        if call.writes() && (before != (self.keys.revision(), self.keys.len()) || call.keys().next().is_none()) {
            self.grow(call.size_bytes(), 1 + call.arguments.len())?;
            self.guard.replies = Some(digest(self.guard.replies.unwrap_or(0), &reply));
            self.writes.push(call);
        }
        Ok(reply)
    }

    /// A listing stays true while no key is set, and the listed ones remain.
    fn list(&mut self, listing: &Listing, may_spend: &dyn Fn(u64) -> bool) -> Result<Reply, Halt> {
        self.use_all_keys()?;
        let reply = listing.compute_while(may_spend);
        let found = match &reply {
            Reply::Array(parts) if let [_cursor, Reply::Array(page)] = parts.as_slice() => page.as_slice(),
            Reply::Array(all) => all,
            _ => &[],
        };
        for key in found {
            if let Reply::Bulk(key) = key {
                self.use_key(key)?;
            }
        }
        Ok(reply)
    }

    fn use_all_keys(&mut self) -> Result<(), Halt> {
        self.guard.revision = Some(self.original.revision());
        let is_ahead = self.now_ms() > self.original.now_ms();
        let is_overdue = is_ahead && self.original.next_deadline_ms().is_some_and(|deadline| deadline <= self.now_ms());
        if is_overdue { Err(Halt::Overdue) } else { Ok(()) }
    }

    /// Adds a key to those that the transaction watches, or claims.
    pub(crate) fn use_key(&mut self, key: &Bytes) -> Result<(), Halt> {
        if !self.used.contains(key) {
            self.grow(key.len(), 1)?;
            self.used.insert(key.clone());
        }
        let is_overdue = self.original.get(key).is_some_and(|item| item.expires_ms <= self.now_ms());
        if is_overdue { Err(Halt::Overdue) } else { Ok(()) }
    }

    fn grow(&mut self, bytes: usize, words: usize) -> Result<(), Halt> {
        let size = (self.size.0 + bytes, self.size.1 + words);
        if LARGEST.0.is_exceeded_by(size.0 as u64)
            || LARGEST.1.is_exceeded_by(size.1 as u64)
            || MOST_GROWTH.is_exceeded_by(self.keys.size_bytes().saturating_sub(self.original.size_bytes()))
        {
            return Err(Halt::TooLarge);
        }
        self.size = size;
        Ok(())
    }

    #[cfg(feature = "server")]
    pub(crate) fn savepoint(&self) -> Savepoint {
        Savepoint { keys: self.keys.clone(), writes: self.writes.len(), replies: self.guard.replies }
    }

    /// Takes back the writes since `savepoint`. The reads stay guarded, since they led here.
    #[cfg(feature = "server")]
    pub(crate) fn undo(&mut self, savepoint: Savepoint) {
        (self.keys, self.guard.replies) = (savepoint.keys, savepoint.replies);
        self.writes.truncate(savepoint.writes);
    }

    /// Whether it is far from all limits on a transaction, so that none can have taken effect.
    #[cfg(feature = "server")]
    pub(crate) fn is_small(&self) -> bool {
        let Totals { returned, copied_bytes, .. } = self.totals;
        self.size.0 + 64 * self.size.1 + returned.0 + copied_bytes as usize <= 1 << 20
    }

    /// The keys that commands have named or listed, in their order.
    #[cfg(feature = "server")]
    pub(crate) fn used_keys(&self) -> impl Iterator<Item = &Bytes> {
        self.used.iter()
    }

    /// Whether a command has changed something.
    pub fn has_writes(&self) -> bool {
        !self.writes.is_empty()
    }

    /// The transaction of the writes. It ends the claim of `owner`.
    pub fn commit(&self, owner: u64) -> Transaction {
        let revision = self.original.revision();
        let watch = |key: &Bytes| Watch { key: key.clone(), revision, existed: self.original.get(key).is_some() };
        Transaction::new(self.used.iter().map(watch).collect(), self.writes.clone())
            .with_guard(Guard { owner, ..self.guard.clone() })
    }
}
