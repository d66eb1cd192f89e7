//! Runs commands on a private copy of the keys, and makes a transaction of their writes. That transaction takes effect only if
//! the commands would still find what they found in the copy.
//!
//! The log applies the writes at a later time, so they are put into a form whose effect does not depend on the time.

use std::ops::Range;

use imbl::OrdSet;

use super::guard::{Claim, digest};
use super::{Call, Context, Guard, Listing, Reply, Totals, Transaction, US_PER_MS, Watch, expiry};
use crate::bytes::Bytes;
use crate::limits::Limit;
use crate::machine::keyspace::{Keyspace, NEVER};

/// The limits on the log entry: the bytes of the keys that were used and of the writes, and their number of words.
const LARGEST: (Limit, Limit) =
    (Limit::new("limit_of_script_bytes", 8 << 20, 60), Limit::new("limit_of_script_words", 250_000, 14));
/// The most bytes by which the writes may grow the data.
const MAX_GROWTH: Limit = Limit::new("limit_of_script_data", 64 << 20, 30);

/// A transaction in the making.
#[derive(Clone, Debug)]
pub struct Draft {
    /// The keys as the log has them.
    original: Keyspace,
    keys: Keyspace,
    totals: Totals,
    /// The keys that commands have named or listed.
    used: OrdSet<Bytes>,
    /// The commands that have changed something.
    writes: Vec<Call>,
    /// The deadlines that writes have given as absolute times.
    absolute_ms: OrdSet<u64>,
    guard: Guard,
    /// What counts against [`LARGEST`].
    size: (usize, usize),
    /// The copy was made by a log entry, so its time is the log's. Otherwise it is that of this server's clock.
    is_from_log: bool,
    /// The microseconds for further scripts, and that of the current one once it has asked.
    microseconds: Range<u64>,
    microsecond: Option<u64>,
    /// See [`Listing::time_epoch`].
    time_epoch: u64,
}

/// The state of a draft, for [`Draft::undo`] and [`Draft::forget`].
#[doc(hidden)]
pub struct Savepoint {
    keys: Keyspace,
    writes: usize,
    guard: Guard,
    used: OrdSet<Bytes>,
    totals: Totals,
    size: (usize, usize),
}

/// Why a draft cannot go on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Halt {
    /// A key may have expired, or the time is asked for. Only the log has a time on which all servers agree, so the keys must be
    /// read through it. Or the copy is from the log, and has no microsecond left for this script.
    Overdue,
    /// The log entry or the data would be too large.
    TooLarge,
}

fn list_all() -> Vec<Call> {
    Call::new(b"keys", vec!["*".into()]).into_iter().collect()
}

/// A listing whose `COUNT` asks for a microsecond for each script. Older servers apply it as any other.
fn list_for(scripts: usize) -> Vec<Call> {
    let count = scripts.max(1).to_string();
    Call::new(b"scan", ["0", "count", &count].map(Bytes::from).into()).into_iter().collect()
}

impl Draft {
    /// A read whose reply is a copy of all keys.
    pub fn read() -> Transaction {
        Transaction::new(Vec::new(), list_all())
    }

    pub(super) fn read_through_log(owner: u64, scripts: usize) -> Transaction {
        Transaction::new(Vec::new(), list_for(scripts)).with_guard(Guard { owner, ..Guard::default() })
    }

    /// Like [`read`](Self::read), but through the log, and with a claim on the keys that this draft has used.
    pub fn claim(&self, owner: u64, duration_ms: u64) -> Transaction {
        self.claim_for(owner, duration_ms, 1)
    }

    pub(super) fn claim_for(&self, owner: u64, duration_ms: u64, scripts: usize) -> Transaction {
        let mut calls = list_for(scripts);
        calls.extend(Call::new(b"exists", self.used.iter().cloned().collect()));
        let claim = Some(self.claim_lasting(duration_ms));
        Transaction::new(Vec::new(), calls).with_guard(Guard { owner, claim, ..Guard::default() })
    }

    pub(super) fn claim_lasting(&self, duration_ms: u64) -> Claim {
        Claim { duration_ms, is_for_all_keys: self.guard.revision.is_some() }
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
        Some(Self {
            original,
            keys,
            totals,
            used: OrdSet::new(),
            writes: Vec::new(),
            absolute_ms: OrdSet::new(),
            guard,
            size: (0, 0),
            is_from_log,
            microseconds: copy.microseconds,
            microsecond: None,
            time_epoch: copy.time_epoch,
        })
    }

    /// The time for a script, in milliseconds since 1970.
    pub fn time_ms(&self) -> Result<u64, Halt> {
        if self.is_from_log { Ok(self.now_ms()) } else { Err(Halt::Overdue) }
    }

    fn now_ms(&self) -> u64 {
        self.keys.now_ms()
    }

    /// The time for the current script, in microseconds since 1970. No other script gets the same, on any server.
    pub fn time_us(&mut self) -> Result<u64, Halt> {
        let start_us = self.time_ms()?.saturating_mul(US_PER_MS);
        self.microsecond = self.microsecond.or_else(|| self.microseconds.next());
        Ok(start_us.saturating_add(self.microsecond.ok_or(Halt::Overdue)?))
    }

    /// The next script begins, and gets a later time.
    #[doc(hidden)]
    pub fn begin_script(&mut self) {
        self.microsecond = None;
    }

    /// Takes over a key that the client watches. Returns whether it is unchanged.
    #[doc(hidden)]
    pub fn watch(&mut self, watch: &Watch) -> Result<bool, Halt> {
        self.use_key(&watch.key)?;
        Ok(!watch.has_changed(&self.keys))
    }

    /// Carries out a command on the copy. After [`Halt::TooLarge`], the caller must `undo` it.
    ///
    /// `KEYS` and `SCAN` report their work to `may_spend`. If that returns false, the caller must drop the reply.
    pub fn run(&mut self, call: Call, may_spend: &dyn Fn(u64) -> bool) -> Result<Reply, Halt> {
        self.run_typed(call, may_spend).map(Reply::into_public)
    }

    /// Like [`run`](Self::run), but the error of a limit has its kind.
    #[doc(hidden)]
    pub fn run_typed(&mut self, call: Call, may_spend: &dyn Fn(u64) -> bool) -> Result<Reply, Halt> {
        call.keys().try_for_each(|key| self.use_key(key))?;
        let shows_time = expiry::shows_time(&call, &self.keys);
        if shows_time {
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
            let timeless = if shows_time { self.timeless(&call) } else { None };
            let (call, reply) = timeless.unwrap_or_else(|| (call, reply.clone()));
            // The entry names such a key once more at its end.
            let repeated = call.keys().filter(|key| self.absolute_deadline_ms(key).is_some());
            self.grow(call.size_bytes() + repeated.map(|key| key.len()).sum::<usize>(), 1 + call.arguments.len())?;
            self.guard.replies = Some(digest(self.guard.replies.unwrap_or(0), &reply));
            self.writes.push(call);
        }
        Ok(reply)
    }

    /// The form for the log of a write that has just set a deadline by the current time, and its reply.
    ///
    /// A comparison of deadlines has been decided here, and is left out. An absolute deadline may pass before the
    /// commit, but later writes must still find the key. So the key gets 1 ms, which outlasts the entry, and gets its
    /// real deadline at the entry's end.
    fn timeless(&mut self, call: &Call) -> Option<(Call, Reply)> {
        let key = call.arguments.first()?;
        let item = self.keys.get(key).filter(|item| item.expires_ms != NEVER)?;
        if matches!(call.name(), "expire" | "pexpire") {
            return Some((Call { command: call.command, arguments: call.arguments[..2].to_vec() }, Reply::Integer(1)));
        }
        self.absolute_ms.insert(item.expires_ms);
        Some(match call.name() {
            "set" => (Call::new(b"psetex", vec![key.clone(), "1".into(), item.value.clone()]).ok()?, Reply::OK),
            _ => (Call::new(b"pexpire", vec![key.clone(), "1".into()]).ok()?, Reply::Integer(1)),
        })
    }

    /// The deadline of a key that this draft has written, if it was given as an absolute time.
    fn absolute_deadline_ms(&self, key: &[u8]) -> Option<u64> {
        if self.absolute_ms.is_empty() {
            return None;
        }
        let item = self.keys.get(key).filter(|item| item.revision > self.original.revision())?;
        self.absolute_ms.contains(&item.expires_ms).then_some(item.expires_ms)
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
    #[doc(hidden)]
    pub fn use_key(&mut self, key: &Bytes) -> Result<(), Halt> {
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
            || MAX_GROWTH.is_exceeded_by(self.keys.size_bytes().saturating_sub(self.original.size_bytes()))
        {
            return Err(Halt::TooLarge);
        }
        self.size = size;
        Ok(())
    }

    #[doc(hidden)]
    pub fn savepoint(&self) -> Savepoint {
        Savepoint {
            keys: self.keys.clone(),
            writes: self.writes.len(),
            guard: self.guard.clone(),
            used: self.used.clone(),
            totals: self.totals,
            size: self.size,
        }
    }

    /// Takes back the writes since `savepoint`. The reads stay guarded, since they led here.
    #[doc(hidden)]
    pub fn undo(&mut self, savepoint: Savepoint) {
        (self.keys, self.guard.replies) = (savepoint.keys, savepoint.guard.replies);
        self.writes.truncate(savepoint.writes);
    }

    /// Takes back the writes and the reads since `savepoint`.
    #[doc(hidden)]
    pub fn forget(&mut self, Savepoint { keys, writes, guard, used, totals, size }: Savepoint) {
        (self.keys, self.guard, self.used, self.totals, self.size) = (keys, guard, used, totals, size);
        self.writes.truncate(writes);
    }

    /// Whether a claim would cover more keys than at `savepoint`.
    #[doc(hidden)]
    pub fn has_used_more_than(&self, savepoint: &Savepoint) -> bool {
        (self.used.len(), self.guard.revision) != (savepoint.used.len(), savepoint.guard.revision)
    }

    /// Whether it is far from all limits on a transaction, so that none can have taken effect.
    #[doc(hidden)]
    pub fn is_small(&self) -> bool {
        let Totals { returned, copied_bytes, .. } = self.totals;
        self.size.0 + 64 * self.size.1 + returned.0 + copied_bytes as usize <= 1 << 20
    }

    /// The keys that commands have named or listed, in their order.
    #[doc(hidden)]
    pub fn used_keys(&self) -> impl Iterator<Item = &Bytes> {
        self.used.iter()
    }

    /// Whether a command has changed something.
    pub fn has_writes(&self) -> bool {
        !self.writes.is_empty()
    }

    /// Whether the copy of `later` has all that commands have found in this one.
    pub(super) fn holds_in(&self, later: &Self) -> bool {
        self.guard.holds_for(&later.original)
            && (self.absolute_ms.is_empty() || later.time_epoch == self.time_epoch)
            && !self.guarded_writes(0).watches.iter().any(|watch| watch.has_changed(&later.original))
    }

    /// The transaction of the writes. It ends the claim of `owner`.
    pub fn commit(&self, owner: u64) -> Transaction {
        let mut commit = self.guarded_writes(owner);
        let mut add = |key: &Bytes, time_ms: u64, option: Option<&str>, reply: i64| {
            let words = [key.clone(), time_ms.to_string().as_str().into()].into_iter().chain(option.map(Bytes::from));
            commit.calls.extend(Call::new(b"pexpireat", words.collect()));
            if let Some(replies) = commit.guard.as_mut().and_then(|guard| guard.replies.as_mut()) {
                *replies = digest(*replies, &Reply::Integer(reply));
            }
        };
        let deadlines = self.used.iter().filter_map(|key| Some((key, self.absolute_deadline_ms(key)?)));
        for (number, (key, deadline_ms)) in deadlines.enumerate() {
            // The key has 1 ms left. So the first call has an effect, and fails the commit, only if a correction has
            // set the time back since the copy. A deadline from the old time could be a year late.
            if number == 0 {
                add(key, self.keys.now_ms() + 1, Some("gt"), 0);
            }
            add(key, deadline_ms, None, 1);
        }
        commit
    }

    fn guarded_writes(&self, owner: u64) -> Transaction {
        let revision = self.original.revision();
        let watch = |key: &Bytes| Watch { key: key.clone(), revision, existed: self.original.get(key).is_some() };
        Transaction::new(self.used.iter().map(watch).collect(), self.writes.clone())
            .with_guard(Guard { owner, ..self.guard.clone() })
    }
}
