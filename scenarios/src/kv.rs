//! The state machine of most subjects: a map from integer keys to text, with client sessions. In a session, a request
//! takes effect once, however often the client sends it (dissertation §6.3).

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};

use sim::RequestId;
use sim::linearizability::{self, Access, Outcome};

/// A value: up to 16 bytes of text. It is stored in place, so copying a command is as fast as copying a number.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Value([u8; Self::LONGEST]);

impl Value {
    /// The longest text, in bytes.
    pub const LONGEST: usize = 16;

    /// The value with this text. `None` if the text is too long, or contains anything but graphic ASCII characters.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        let mut bytes = [0; Self::LONGEST];
        bytes.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        text.bytes().all(|byte| byte.is_ascii_graphic()).then_some(Self(bytes))
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self).filter(Self::is_text)
    }

    fn is_text(&self) -> bool {
        let length = self.as_str().len();
        self.0[..length].iter().all(u8::is_ascii_graphic) && self.0[length..].iter().all(|byte| *byte == 0)
    }

    /// The value that this request writes: `c1-3` for the third request of c1. No other request of the run writes the same.
    #[must_use]
    pub fn of_request(request: RequestId) -> Self {
        // 'c', at most 5 digits, '-' and at most 9 digits: 16 bytes in all. They are written from the end.
        let mut bytes = [0; Self::LONGEST];
        let mut end = Self::LONGEST;
        let mut put = |byte| {
            end -= 1;
            bytes[end] = byte;
        };
        put_digits((u64::from(request.number) + 1) % 1_000_000_000, &mut put);
        put(b'-');
        put_digits(u64::from(request.client) + 1, &mut put);
        put(b'c');
        // Moves the text to the start, and the zeros before it to the end.
        Self((u128::from_le_bytes(bytes) >> (8 * end)).to_le_bytes())
    }

    /// The text with `more` appended. `None` if the result would be too long.
    #[must_use]
    pub fn then(self, more: [u8; 2]) -> Option<Self> {
        let mut bytes = self.0;
        let end = self.as_str().len();
        bytes.get_mut(end..end + more.len())?.copy_from_slice(&more);
        Some(Self(bytes))
    }

    /// This value in the history that the simulator checks.
    #[must_use]
    pub fn in_history(&self) -> linearizability::Value {
        linearizability::Value::of(self.as_bytes())
    }

    /// The text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        // The bytes are always text.
        std::str::from_utf8(self.as_bytes()).unwrap_or_default()
    }

    fn as_bytes(&self) -> &[u8] {
        let zeros_at_end = u128::from_le_bytes(self.0).leading_zeros() as usize / 8;
        &self.0[..Self::LONGEST - zeros_at_end]
    }
}

fn put_digits(mut number: u64, put: &mut impl FnMut(u8)) {
    loop {
        put(b'0' + (number % 10) as u8);
        number /= 10;
        if number == 0 {
            return;
        }
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// How a client reads without writing to the log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ReadPath {
    /// By read index: the leader confirms with a quorum that it still leads.
    ReadIndex,
    /// By lease: the leader answers alone, if it has a lease.
    Lease,
}

/// What a client asks for, on one key.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
// With an aligned tag, log entries are copied in a few whole words.
#[repr(u32)]
pub enum Verb {
    /// Sets the value.
    Insert(Value),
    /// Sets the value, like `Insert`: the map does not tell new keys from old ones.
    Update(Value),
    /// Removes the key.
    Delete,
    /// Appends this to the value, unless the result would be too long.
    Append([u8; 2]),
    /// Sets the [value of this request](Value::of_request), if the current value equals the given one.
    CompareAndSet(Value),
    /// Sets the value of this request, if the key has none.
    SetIfAbsent,
    /// Reads the value, through the log.
    View,
    /// Reads the value, without writing to the log.
    Read(ReadPath),
}

/// A client's command. It contains the request, so that no two commands of a run are equal.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Command {
    /// The client, and the number of its request.
    pub request: RequestId,
    /// The key.
    pub key: i64,
    /// What to do with the key.
    pub verb: Verb,
    /// Whether the command belongs to its client's session, and so takes effect once, however often it arrives.
    pub is_in_session: bool,
}

/// The reply to a command.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Answer {
    /// The value is set.
    Done,
    /// The key is removed, or did not exist.
    Deleted,
    /// The value.
    Value(Value),
    /// The key has no value.
    NotFound,
    /// A condition failed, and nothing has changed. This is the current value.
    Differs(Value),
    /// The result of an append would be too long, and nothing has changed. This is the current value.
    Full(Value),
    /// A later request of the session has taken effect since, so the answer to this one is no longer known.
    Forgotten,
}

/// The map and the sessions: for each client, the last request that took effect, with its answer.
#[derive(Clone, Eq, Debug, Default)]
pub struct Map {
    /// Sorted by key. A removed key keeps its place. Clients use few keys, counted from 0, so soon each key is its own
    /// index, and needs no search.
    values: Vec<(i64, Option<Value>)>,
    sessions: BTreeMap<u16, (u32, Answer)>,
}

impl PartialEq for Map {
    fn eq(&self, other: &Self) -> bool {
        self.records().eq(other.records()) && self.sessions == other.sessions
    }
}

impl Hash for Map {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.records().inspect(|record| record.hash(hasher)).count().hash(hasher);
        self.sessions.hash(hasher);
    }
}

impl Map {
    /// The encoded size of a key with its value, in bytes.
    pub const RECORD: usize = size_of::<i64>() + Value::LONGEST;
    /// The encoded size of a session, in bytes.
    pub const SESSION: usize = size_of::<u16>() + size_of::<u32>() + 1 + Value::LONGEST;

    /// Applies a command, unless it has already taken effect in its session.
    #[inline(always)]
    pub fn apply(&mut self, command: &Command) -> Answer {
        if command.is_in_session { self.apply_in_session(command) } else { self.carry_out(command) }
    }

    #[inline(never)]
    fn apply_in_session(&mut self, command: &Command) -> Answer {
        let RequestId { client, number } = command.request;
        match self.sessions.get(&client) {
            Some((last, answer)) if *last == number => return *answer,
            Some((last, _)) if *last > number => return Answer::Forgotten,
            _ => {}
        }
        let answer = self.carry_out(command);
        self.sessions.insert(client, (number, answer));
        answer
    }

    #[inline(always)]
    fn carry_out(&mut self, command: &Command) -> Answer {
        let key = command.key;
        let place = self.place(key);
        let now = || place.ok().and_then(|place| self.values[place].1);
        let value = match &command.verb {
            Verb::Insert(value) | Verb::Update(value) => *value,
            Verb::Delete => {
                if let Ok(place) = place {
                    self.values[place].1 = None;
                }
                return Answer::Deleted;
            }
            Verb::View | Verb::Read(_) => return now().map_or(Answer::NotFound, Answer::Value),
            Verb::Append(more) => {
                let before = now().unwrap_or(Value([0; Value::LONGEST]));
                let Some(value) = before.then(*more) else { return Answer::Full(before) };
                value
            }
            Verb::CompareAndSet(expected) => match now() {
                None => return Answer::NotFound,
                Some(value) if value != *expected => return Answer::Differs(value),
                Some(_) => Value::of_request(command.request),
            },
            Verb::SetIfAbsent => match now() {
                Some(value) => return Answer::Differs(value),
                None => Value::of_request(command.request),
            },
        };
        match place {
            Ok(place) => self.values[place].1 = Some(value),
            Err(place) => self.values.insert(place, (key, Some(value))),
        }
        Answer::Done
    }

    /// Reads `key`.
    #[must_use]
    pub fn look_up(&self, key: i64) -> Answer {
        self.place(key).ok().and_then(|place| self.values[place].1).map_or(Answer::NotFound, Answer::Value)
    }

    /// The position of the key in `values`, or the position at which to insert it.
    #[inline]
    fn place(&self, key: i64) -> Result<usize, usize> {
        match self.values.get(key as usize) {
            Some((there, _)) if *there == key => Ok(key as usize),
            _ => self.values.binary_search_by_key(&key, |(key, _)| *key),
        }
    }

    /// The keys that have a value, in order.
    fn records(&self) -> impl Iterator<Item = (i64, &Value)> {
        self.values.iter().filter_map(|(key, value)| Some((*key, value.as_ref()?)))
    }

    /// Appends the encoded map to `bytes`: the number of keys, the keys with their values, and the sessions.
    pub fn encode(&self, bytes: &mut Vec<u8>) {
        bytes.reserve(size_of::<u32>() + self.values.len() * Self::RECORD + self.sessions.len() * Self::SESSION);
        bytes.extend((self.records().count() as u32).to_le_bytes());
        for (key, value) in self.records() {
            bytes.extend(key.to_le_bytes());
            bytes.extend(value.0);
        }
        for (client, (number, answer)) in &self.sessions {
            let (tag, value) = answer.parts();
            bytes.extend(client.to_le_bytes());
            bytes.extend(number.to_le_bytes());
            bytes.push(tag);
            bytes.extend(value.0);
        }
    }

    /// Decodes what [`encode`](Self::encode) wrote. Returns `None` if the bytes do not have this format.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (count, bytes) = bytes.split_first_chunk()?;
        let (values, sessions) = bytes.split_at_checked(u32::from_le_bytes(*count) as usize * Self::RECORD)?;
        let (records, _) = values.as_chunks::<{ Self::RECORD }>();
        let record = |bytes: &[u8; Self::RECORD]| {
            let (key, value) = bytes.split_first_chunk()?;
            Some((i64::from_le_bytes(*key), Some(Value::decode(value)?)))
        };
        let (records_of_sessions, rest) = sessions.as_chunks::<{ Self::SESSION }>();
        let session = |bytes: &[u8; Self::SESSION]| {
            let (client, bytes) = bytes.split_first_chunk()?;
            let (number, bytes) = bytes.split_first_chunk()?;
            let (tag, value) = bytes.split_first()?;
            let answer = Answer::of_parts(*tag, Value::decode(value)?)?;
            Some((u16::from_le_bytes(*client), (u32::from_le_bytes(*number), answer)))
        };
        let values: Vec<(i64, Option<Value>)> = records.iter().map(record).collect::<Option<_>>()?;
        let sessions = records_of_sessions.iter().map(session).collect::<Option<_>>()?;
        let is_in_order = values.is_sorted_by(|(one, _), (next, _)| one < next);
        (rest.is_empty() && is_in_order).then_some(Self { values, sessions })
    }
}

impl Command {
    /// A number that identifies the command in the run. It consists of the request, which is enough: no two commands
    /// have the same request, and no protocol changes a command.
    #[must_use]
    pub fn digest(&self) -> u64 {
        u64::from(self.request.client) << 32 | u64::from(self.request.number) | 1 << 63
    }

    /// Converts the command to an operation for the linearizability checker.
    #[must_use]
    pub fn access(&self) -> Access {
        let own_value = || Value::of_request(self.request).in_history();
        let verb = match &self.verb {
            Verb::Insert(value) | Verb::Update(value) => linearizability::Verb::Put(value.in_history()),
            Verb::Delete => linearizability::Verb::Delete,
            Verb::View | Verb::Read(_) => linearizability::Verb::Get,
            Verb::Append(more) => linearizability::Verb::Append(linearizability::Value::of(more)),
            Verb::CompareAndSet(expected) => {
                linearizability::Verb::CompareAndSet { expected: Some(expected.in_history()), new: own_value() }
            }
            Verb::SetIfAbsent => linearizability::Verb::CompareAndSet { expected: None, new: own_value() },
        };
        Access { key: self.key as u64, verb }
    }
}

impl Answer {
    /// The answer in the terms of the linearizability checker. `None` if it does not say what became of the command.
    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        Some(match self {
            Self::Done | Self::Deleted => Outcome::Done,
            Self::Value(value) | Self::Differs(value) | Self::Full(value) => Outcome::Found(Some(value.in_history())),
            Self::NotFound => Outcome::Found(None),
            Self::Forgotten => return None,
        })
    }

    /// The answer as a tag and a value, for [`Map::encode`].
    fn parts(self) -> (u8, Value) {
        let none = Value([0; Value::LONGEST]);
        match self {
            Self::Done => (0, none),
            Self::Deleted => (1, none),
            Self::Value(value) => (2, value),
            Self::NotFound => (3, none),
            Self::Differs(value) => (4, value),
            Self::Full(value) => (5, value),
            Self::Forgotten => (6, none),
        }
    }

    /// The reverse of [`parts`](Self::parts). `None` for an unknown tag.
    fn of_parts(tag: u8, value: Value) -> Option<Self> {
        let all = [
            Self::Done,
            Self::Deleted,
            Self::Value(value),
            Self::NotFound,
            Self::Differs(value),
            Self::Full(value),
            Self::Forgotten,
        ];
        all.get(usize::from(tag)).copied()
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = self.key;
        match &self.verb {
            Verb::Insert(value) => write!(f, "{key}:insert|{value}"),
            Verb::Update(value) => write!(f, "{key}:update|{value}"),
            Verb::Delete => write!(f, "{key}:delete|"),
            Verb::View => write!(f, "{key}:view|"),
            Verb::Append(more) => write!(f, "{key}:append|{}", String::from_utf8_lossy(more)),
            Verb::CompareAndSet(expected) => write!(f, "{key}:set|{} if {expected}", Value::of_request(self.request)),
            Verb::SetIfAbsent => write!(f, "{key}:set|{} if absent", Value::of_request(self.request)),
            Verb::Read(ReadPath::ReadIndex) => write!(f, "{key}:view|read index"),
            Verb::Read(ReadPath::Lease) => write!(f, "{key}:view|lease"),
        }
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Done => "Done",
            Self::Deleted => "Deleted",
            Self::Value(value) | Self::Differs(value) | Self::Full(value) => value.as_str(),
            Self::Forgotten => "Forgotten",
            Self::NotFound => "Not_Found",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(number: u32, key: i64, verb: Verb) -> Command {
        Command { request: RequestId { client: 0, number }, key, verb, is_in_session: false }
    }

    #[test]
    fn the_four_verbs_answer_as_in_the_go_program() {
        let mut map = Map::default();
        let mut ask = |verb| map.apply(&command(0, 1, verb)).to_string();
        assert_eq!(ask(Verb::View), "Not_Found");
        let value = |text| Value::new(text).unwrap();
        assert_eq!(ask(Verb::Insert(value("hello"))), "Done");
        assert_eq!(ask(Verb::View), "hello");
        assert_eq!(ask(Verb::Update(value("world"))), "Done");
        assert_eq!(ask(Verb::View), "world");
        assert_eq!(ask(Verb::Delete), "Deleted");
        assert_eq!(ask(Verb::View), "Not_Found");
        assert_eq!(ask(Verb::Delete), "Deleted");
    }

    #[test]
    fn a_removed_key_leaves_no_trace() {
        let state = |map: &Map| {
            let mut bytes = Vec::new();
            map.encode(&mut bytes);
            (map.clone(), sim::engine::Fingerprint::of(map), bytes)
        };
        let mut map = Map::default();
        map.apply(&command(0, 1, Verb::SetIfAbsent));
        let before = state(&map);
        map.apply(&command(1, 0, Verb::SetIfAbsent));
        assert_ne!(map, before.0);
        map.apply(&command(2, 0, Verb::Delete));
        assert_eq!(state(&map), before);
    }

    #[test]
    fn values_are_short_text() {
        assert_eq!(Value::new("sixteen-letters!").unwrap().as_str(), "sixteen-letters!");
        assert_eq!(Value::new("").unwrap().as_str(), "");
        assert_eq!(Value::new("seventeen-letters"), None);
        assert_eq!(Value::new("a\0b"), None);
        assert_eq!(Value::of_request(RequestId { client: 65_535, number: 999_999_998 }).as_str(), "c65536-999999999");
        assert_eq!(Value::of_request(RequestId { client: 0, number: 7 }).as_str(), "c1-8");
    }

    #[test]
    fn two_requests_for_the_same_are_two_commands() {
        assert_ne!(command(1, 7, Verb::View).digest(), command(2, 7, Verb::View).digest());
        assert_ne!(command(0, 7, Verb::View).digest(), sim::LogEntry::NO_COMMAND);
    }

    #[test]
    fn a_repeated_request_of_a_session_takes_effect_once_and_is_answered_the_same() {
        let mut map = Map::default();
        let mut ask = |number, verb| map.apply(&Command { is_in_session: true, ..command(number, 1, verb) });
        assert_eq!(ask(1, Verb::SetIfAbsent), Answer::Done);
        assert_eq!(ask(1, Verb::SetIfAbsent), Answer::Done);
        assert_eq!(ask(2, Verb::Append(*b"+x")), Answer::Done);
        assert_eq!(ask(2, Verb::Append(*b"+x")), Answer::Done);
        assert_eq!(ask(1, Verb::SetIfAbsent), Answer::Forgotten);
        assert_eq!(ask(3, Verb::CompareAndSet(Value::new("c1-2").unwrap())).to_string(), "c1-2+x");
    }

    #[test]
    fn a_snapshot_brings_back_values_and_sessions() {
        let mut map = Map::default();
        for number in 0..20 {
            let verb = if number % 3 == 0 { Verb::SetIfAbsent } else { Verb::Append(*b"ab") };
            let request = RequestId { client: number as u16 % 4, number };
            map.apply(&Command { request, key: i64::from(number % 5), verb, is_in_session: true });
        }
        let mut bytes = Vec::new();
        map.encode(&mut bytes);
        assert_eq!(bytes.len(), 4 + 5 * Map::RECORD + 4 * Map::SESSION);
        assert_eq!(Map::decode(&bytes), Some(map));
        assert_eq!(Map::decode(&bytes[1..]), None);
        assert_eq!(Map::decode(&bytes[..bytes.len() - 1]), None);
    }

    #[test]
    fn an_append_that_does_not_fit_changes_nothing() {
        let mut map = Map::default();
        let mut append = || map.apply(&command(0, 1, Verb::Append(*b"ab")));
        for _ in 0..8 {
            assert_eq!(append(), Answer::Done);
        }
        assert_eq!(append(), Answer::Full(Value::new("abababababababab").unwrap()));
    }
}
