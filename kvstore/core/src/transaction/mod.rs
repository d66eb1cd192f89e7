//! Redis commands on keys, and transactions of them.
//!
//! A [`Transaction`] is a list of commands that run at one moment. The server makes one of each `MULTI` block, and of the
//! commands of a pipeline that arrive together. It is one log entry, or none if it only reads.
//!
//! The log holds commands as clients sent them. So all servers must understand them alike: a new command, or a change to what
//! one does, needs a new version of the entry and of the peers' handshake.

mod attempts;
mod draft;
mod expiry;
mod guard;
mod keys;
mod listing;
mod numbers;
mod pattern;
mod ranges;
mod reply;
mod strings;
#[doc(hidden)]
pub mod table;
#[cfg(test)]
mod tests;

// For the simulator, which runs scripts without Lua.
#[doc(hidden)]
pub use attempts::Attempts;
#[doc(hidden)]
pub use draft::{Draft, Halt};
pub(crate) use guard::Guard;
pub use listing::Listing;
#[doc(hidden)]
pub use listing::US_PER_MS;
pub use reply::Reply;
use table::DataCommand;
#[doc(hidden)]
pub use {numbers::integer, pattern::matches};

use crate::bytes::Bytes;
use crate::codec::{Malformed, Reader, Write};
use crate::command::{LONGEST_KEY, LONGEST_VALUE};
use crate::limit_kind::LimitKind;
use crate::limits::Limit;
use crate::machine::keyspace::{Item, Keyspace};

/// The version of a transaction's log entry. Version 1 is a [`Command`](crate::Command), and 2 names the cluster.
pub(crate) const VERSION: u64 = 3;
/// The version of a transaction with a [`Guard`]. Only these may have the calls that [`Call::needs_guard`] names.
pub(crate) const GUARDED_VERSION: u64 = 4;
/// The most bytes of values in one reply. Also the most bytes that a transaction returns of values that it has written itself.
const LONGEST_REPLY: Limit = Limit::new("limit_of_reply_bytes", 64 << 20, (16 << 10) + 2);

/// One command with its arguments.
#[derive(Clone, Debug)]
pub struct Call {
    command: &'static DataCommand,
    arguments: Vec<Bytes>,
}

impl Call {
    /// The command `name`, in any letter case. As in Redis, options and numbers are only checked when it runs.
    ///
    /// # Errors
    /// Returns the reply to an unknown command, a wrong number of arguments, or a key or value that is too long.
    pub fn new(name: &[u8], arguments: Vec<Bytes>) -> Result<Self, Reply> {
        Self::parse(name, arguments).map_err(Reply::into_public)
    }

    /// Like [`new`](Self::new), but the error of a limit has its kind.
    #[doc(hidden)]
    pub fn parse(name: &[u8], arguments: Vec<Bytes>) -> Result<Self, Reply> {
        let command = table::find(name).ok_or_else(|| Reply::unknown_command(name, &arguments))?;
        table::check_arity(command.name, command.arity, arguments.len())?;
        let call = Self { command, arguments };
        if command.writes && call.keys().any(|key| key.len() > LONGEST_KEY) {
            return Err(Reply::over(LimitKind::KeySize, "ERR a key is longer than 64 KiB"));
        }
        if call.arguments.iter().any(|argument| argument.len() > LONGEST_VALUE) {
            return Err(Reply::over(LimitKind::ValueSize, "ERR a value is longer than 4 MiB"));
        }
        Ok(call)
    }

    /// The names of all commands on keys, in lower case.
    pub fn names() -> impl ExactSizeIterator<Item = &'static str> {
        table::COMMANDS.iter().map(|command| command.name)
    }

    /// The command's name, in lower case.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.command.name
    }

    /// The arguments after the name.
    #[must_use]
    pub fn arguments(&self) -> &[Bytes] {
        &self.arguments
    }

    /// Whether the command may change keys.
    #[must_use]
    pub fn writes(&self) -> bool {
        self.command.writes
    }

    /// The arguments that are keys.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        let (count, step) = self.command.keys.count_and_step();
        self.arguments.iter().step_by(step).take(count)
    }

    /// Whether servers without scripts do not know the command, or one of its options.
    pub(crate) fn needs_guard(&self) -> bool {
        match self.name() {
            "set" => self.arguments[2..].iter().any(|word| strings::comparison(word).is_some()),
            name => matches!(name, "getrange" | "setrange" | "delex"),
        }
    }

    /// The length of all arguments.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.arguments.iter().map(|argument| argument.len()).sum()
    }
}

/// A key as `WATCH` found it. Only the client's connection keeps this, so it outlives a change of leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Watch {
    key: Bytes,
    revision: u64,
    existed: bool,
}

impl Watch {
    /// Reads the state machine's reply to a call of `WATCH`. `None` if it is an error.
    #[must_use]
    pub fn from_reply(call: &Call, reply: &Reply) -> Option<Vec<Self>> {
        let Reply::Array(numbers) = reply else { return None };
        let [Reply::Integer(revision), found @ ..] = numbers.as_slice() else { return None };
        let watch = |(key, found): (&Bytes, &Reply)| Self {
            key: key.clone(),
            revision: revision.unsigned_abs(),
            existed: *found == Reply::Integer(1),
        };
        Some(call.keys().zip(found).map(watch).collect())
    }

    fn has_changed(&self, keys: &Keyspace) -> bool {
        // Writes at revision 0 leave no trace.
        self.revision == 0
            || keys.get(&self.key).is_some() != self.existed
            || keys.was_written_after(&self.key, self.revision)
    }
}

/// Commands that run at one moment, unless a watched key has changed. An empty one only advances the log's time.
#[derive(Clone, Debug, Default)]
pub struct Transaction {
    watches: Vec<Watch>,
    calls: Vec<Call>,
    guard: Option<Box<Guard>>,
}

impl Transaction {
    /// A transaction of these calls.
    #[must_use]
    pub fn new(watches: Vec<Watch>, calls: Vec<Call>) -> Self {
        let guard = calls.iter().any(Call::needs_guard).then(Box::default);
        Self { watches, calls, guard }
    }

    pub(crate) fn with_guard(self, guard: Guard) -> Self {
        Self { guard: Some(Box::new(guard)), ..self }
    }

    #[doc(hidden)]
    pub fn watches(&self) -> &[Watch] {
        &self.watches
    }

    /// A transaction with a guard may only enter a log that allows scripts.
    #[doc(hidden)]
    pub fn guard(&self) -> Option<&Guard> {
        self.guard.as_deref()
    }

    /// The watched keys, and those of the calls.
    #[doc(hidden)]
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.calls.iter().flat_map(Call::keys).chain(self.watches.iter().map(|watch| &watch.key))
    }

    /// The commands, in their order.
    #[must_use]
    pub fn calls(&self) -> &[Call] {
        &self.calls
    }

    /// Whether it must go through the log.
    pub(crate) fn writes(&self) -> bool {
        self.calls.iter().any(Call::writes) || self.guard().is_some_and(|guard| guard.owner != 0)
    }

    /// Whether it may remove all keys.
    pub(crate) fn flushes(&self) -> bool {
        self.calls.iter().any(|call| matches!(call.name(), "flushall" | "flushdb"))
    }

    /// Whether it names a key that has expired by `clock_ms`, but not yet by the log's time.
    pub(crate) fn names_overdue_key(&self, keys: &Keyspace, clock_ms: u64) -> bool {
        keys.next_deadline_ms().is_some_and(|deadline| deadline <= clock_ms)
            && self.keys().any(|key| keys.get(key).is_some_and(|item| item.expires_ms <= clock_ms))
    }

    /// Runs the commands, and returns a reply for each. Returns `None` if a watched key has changed, or the guard fails.
    pub(crate) fn run(&self, keys: &mut Keyspace, clock_ms: u64) -> Option<Vec<Reply>> {
        if self.watches.iter().any(|watch| watch.has_changed(keys)) {
            return None;
        }
        let run_calls = |keys: &mut Keyspace| {
            let (clock_ms, mut totals) = (clock_ms.max(keys.now_ms()), Totals::since(keys));
            let mut context =
                Context { keys, name: "", clock_ms, has_guard: self.guard.is_some(), totals: &mut totals };
            self.calls.iter().map(|call| context.run(call)).collect()
        };
        match &self.guard {
            Some(guard) => guard.run(keys, run_calls),
            None => Some(run_calls(keys)),
        }
    }

    /// The log entry. It begins like that of a [`Command`](crate::Command), with a version, a time and a trace.
    #[must_use]
    pub fn encode(&self, time_ms: u64, trace: u64) -> Bytes {
        let size: usize = self.calls.iter().map(|call| 16 + 2 * call.arguments.len() + call.size_bytes()).sum();
        let mut bytes = Vec::with_capacity(32 + size);
        let version = if self.guard.is_some() { GUARDED_VERSION } else { VERSION };
        for number in [version, time_ms, trace, self.watches.len() as u64] {
            bytes.integer(number);
        }
        for watch in &self.watches {
            bytes.bytes(&watch.key);
            bytes.integer(watch.revision);
            bytes.flag(watch.existed);
        }
        bytes.integer(self.calls.len() as u64);
        for call in &self.calls {
            bytes.bytes(call.name().as_bytes());
            bytes.integer(call.arguments.len() as u64);
            call.arguments.iter().for_each(|argument| bytes.bytes(argument));
        }
        if let Some(guard) = &self.guard {
            guard.encode(&mut bytes);
        }
        bytes.into()
    }

    /// The number of watched keys and of arguments in a log entry. This copies nothing.
    pub(crate) fn count_words(bytes: &[u8]) -> Result<usize, Malformed> {
        let mut reader = Reader::new(bytes);
        let (found, _time_ms, _trace) = (reader.integer()?, reader.integer()?, reader.integer()?);
        if found != VERSION && found != GUARDED_VERSION {
            return Err(Malformed::Version { found, known: GUARDED_VERSION });
        }
        let watches = reader.list(|reader| reader.slice().and(reader.integer()).and(reader.flag()).map(drop))?;
        let calls = reader.list(|reader| Ok(reader.slice().and(reader.list(|it| it.slice().map(drop)))?.len()))?;
        Ok(watches.len() + calls.iter().sum::<usize>())
    }

    /// Reads a log entry, and returns its time too.
    ///
    /// # Errors
    /// If [`encode`](Self::encode) did not write these bytes.
    pub fn decode(bytes: &[u8]) -> Result<(Self, u64), Malformed> {
        let mut reader = Reader::new(bytes);
        let found = reader.integer()?;
        if found != VERSION && found != GUARDED_VERSION {
            return Err(Malformed::Version { found, known: GUARDED_VERSION });
        }
        let (time_ms, _trace) = (reader.integer()?, reader.integer()?);
        let watches = reader
            .list(|reader| Ok(Watch { key: reader.bytes()?, revision: reader.integer()?, existed: reader.flag()? }))?;
        let calls = reader.list(|reader| {
            Call::parse(reader.slice()?, reader.list(Reader::bytes)?).map_err(|_| Malformed::Nonsense("not a command"))
        })?;
        let guard = (found == GUARDED_VERSION).then(|| Guard::decode(&mut reader).map(Box::new)).transpose()?;
        reader.end()?;
        Ok((Self { watches, calls, guard }, time_ms))
    }
}

/// The reply to a command. An error is a reply too: the `Result` only lets commands return early.
type Replied = Result<Reply, Reply>;

/// What a running command works on.
struct Context<'a> {
    keys: &'a mut Keyspace,
    /// The name of the command, for its errors.
    name: &'static str,
    /// The time from which `TTL` counts. For a read outside the log, it may be later than the log's time.
    clock_ms: u64,
    /// Without a guard, `SET` knows no `IFEQ`: older servers have applied such entries as syntax errors.
    has_guard: bool,
    totals: &'a mut Totals,
}

/// What the commands of one transaction have used of its limits.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    /// The revision before the transaction.
    first_revision: u64,
    /// The bytes returned of values that the transaction has written, and the revision of the last such value.
    returned: (usize, u64),
    /// The length of the values that `APPEND` and `SETRANGE` have made since the last listing, and in all.
    appended_bytes: usize,
    copied_bytes: u64,
    /// The zeros with which `SETRANGE` has filled gaps.
    padded_bytes: usize,
}

impl Totals {
    fn since(keys: &Keyspace) -> Self {
        Self { first_revision: keys.revision(), ..Self::default() }
    }
}

impl Context<'_> {
    fn run(&mut self, call: &Call) -> Reply {
        self.name = call.name();
        (call.command.run)(self, &call.arguments).unwrap_or_else(|error| error)
    }

    /// The value of a key as a reply.
    ///
    /// Replies share older values with the store. But `APPEND` and `GET` in turn make a new copy each time, so there is a limit.
    fn value(&mut self, key: &[u8]) -> Replied {
        let Some(Item { value, revision, .. }) = self.keys.get(key) else { return Ok(Reply::Nil) };
        let (bytes, last) = self.totals.returned;
        if *revision > self.totals.first_revision && *revision != last {
            if LONGEST_REPLY.is_exceeded_by((bytes + value.len()) as u64) {
                return Err(too_many_bytes());
            }
            self.totals.returned = (bytes + value.len(), *revision);
        }
        Ok(Reply::Bulk(value.clone()))
    }
}

fn too_many_bytes() -> Reply {
    Reply::over(
        LimitKind::ReplySize,
        format!("ERR the values have more than {} MiB together: ask for fewer", LONGEST_REPLY.get() >> 20),
    )
}

/// An option of a command in lower case. All options are short, so a long argument is cut.
#[doc(hidden)]
pub fn option(argument: &[u8]) -> String {
    String::from_utf8_lossy(&argument[..argument.len().min(32)]).to_ascii_lowercase()
}
