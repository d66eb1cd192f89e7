//! The model of a map from keys to values. Only the checker uses it, so that it shares no bugs with a service under
//! test.

use std::fmt;
use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use super::model::{Footprint, Model};

/// A digest of the bytes of a value. Different bytes have different digests, except for hash collisions.
///
/// It consists of the length and a polynomial hash modulo 2^61 - 1. So the digest of a concatenation can be
/// [computed](Value::then) from the digests of its two parts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Value {
    hash: u64,
    /// The length plus one. As it is never 0, an `Option<Value>` needs no more memory than a `Value`.
    length_and_one: NonZeroU32,
}

const MODULUS: u64 = (1 << 61) - 1;
/// Any large number below 2^60.
const BASE: u64 = 0x0E37_79B9_7F4A_7C15;

impl Value {
    /// The empty value.
    pub const EMPTY: Self = Self { hash: 0, length_and_one: NonZeroU32::MIN };

    /// The digest of `bytes`.
    #[must_use]
    #[inline(never)]
    pub fn of(bytes: &[u8]) -> Self {
        let mut hash = 0;
        for byte in bytes {
            // The byte plus one, so that zeros count too. The hash is only partly reduced, and stays below 2^62.
            let sum = u128::from(hash) * u128::from(BASE) + u128::from(u64::from(*byte) + 1);
            hash = (sum as u64 & MODULUS) + (sum >> 61) as u64;
        }
        let hash = add(hash & MODULUS, hash >> 61);
        Self { hash, length_and_one: NonZeroU32::MIN.saturating_add(bytes.len() as u32) }
    }

    /// This value with `more` appended.
    #[must_use]
    pub fn then(self, more: Self) -> Self {
        let hash = add(multiply(self.hash, power(BASE, more.length())), more.hash);
        Self { hash, length_and_one: self.length_and_one.saturating_add(more.length()) }
    }

    fn length(self) -> u32 {
        self.length_and_one.get() - 1
    }
}

fn add(one: u64, other: u64) -> u64 {
    let sum = one + other;
    if sum >= MODULUS { sum - MODULUS } else { sum }
}

fn multiply(one: u64, other: u64) -> u64 {
    let product = u128::from(one) * u128::from(other);
    add(product as u64 & MODULUS, (product >> 61) as u64)
}

fn power(base: u64, exponent: u32) -> u64 {
    let (mut result, mut square, mut left) = (1, base, exponent);
    while left > 0 {
        if left & 1 == 1 {
            result = multiply(result, square);
        }
        square = multiply(square, square);
        left >>= 1;
    }
    result
}

/// What a command reads or writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Access {
    /// The key.
    pub key: u64,
    /// What is done with the key.
    pub verb: Verb,
}

/// What can be done with a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verb {
    /// Returns the value.
    Get,
    /// Sets the value.
    Put(Value),
    /// Appends to the value, or sets it if there is none. A service may refuse this, and then returns the current
    /// value.
    Append(Value),
    /// Sets the value to `new` if it is `expected`.
    CompareAndSet {
        /// The value that the key must have. `None` if it must have no value.
        expected: Option<Value>,
        /// The new value.
        new: Value,
    },
    /// Removes the value.
    Delete,
}

/// What a client learns from the answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The operation took effect.
    Done,
    /// The current value, which has not changed. This is the answer to a get, to a compare-and-set that expected
    /// another value, and to an append that was refused.
    Found(Option<Value>),
    /// A compare-and-set found another value than expected, and changed nothing.
    Mismatch,
}

impl Verb {
    /// The name of the operation in summaries.
    #[doc(hidden)]
    pub fn name(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Put(_) => "put",
            Self::Append(_) => "append",
            Self::CompareAndSet { .. } => "cas",
            Self::Delete => "delete",
        }
    }

    /// True if an operation of this kind can be answered with `outcome`, whatever the key holds.
    pub(crate) fn can_end_with(self, outcome: Outcome) -> bool {
        match self {
            Self::Get => matches!(outcome, Outcome::Found(_)),
            Self::Put(_) | Self::Delete => outcome == Outcome::Done,
            Self::Append(_) => outcome != Outcome::Mismatch,
            Self::CompareAndSet { .. } => true,
        }
    }
}

impl Access {
    /// True if the command never changes anything.
    #[must_use]
    #[inline]
    pub fn is_read(&self) -> bool {
        self.verb == Verb::Get
    }
}

/// A map from keys to values that is empty at the beginning.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeyValue;

impl Model for KeyValue {
    type Input = Access;
    type Output = Outcome;
    type State = Option<Value>;

    fn initial(&self) -> Option<Value> {
        None
    }

    fn key(&self, access: &Access) -> u64 {
        access.key
    }

    fn step(&self, state: &Option<Value>, access: &Access, outcome: Option<&Outcome>) -> Option<Option<Value>> {
        let (fits, left) = match access.verb {
            Verb::Get => (Outcome::Found(*state), *state),
            Verb::Put(value) => (Outcome::Done, Some(value)),
            Verb::Append(_) if matches!(outcome, Some(Outcome::Found(_))) => (Outcome::Found(*state), *state),
            Verb::Append(more) => (Outcome::Done, Some(state.map_or(more, |value| value.then(more)))),
            Verb::Delete => (Outcome::Done, None),
            Verb::CompareAndSet { expected, new } if *state == expected => (Outcome::Done, Some(new)),
            Verb::CompareAndSet { .. } if outcome == Some(&Outcome::Mismatch) => (Outcome::Mismatch, *state),
            Verb::CompareAndSet { .. } => (Outcome::Found(*state), *state),
        };
        outcome.is_none_or(|outcome| *outcome == fits).then_some(left)
    }

    fn footprint(&self, access: &Access, outcome: Option<&Outcome>) -> Option<Footprint<Option<Value>>> {
        let (needs, leaves) = match (access.verb, outcome) {
            (Verb::Get | Verb::Append(_), Some(Outcome::Found(value))) => (Some(*value), None),
            (Verb::Get, None) => (None, None),
            (Verb::Put(value), Some(Outcome::Done) | None) => (None, Some(Some(value))),
            (Verb::Delete, Some(Outcome::Done) | None) => (None, Some(None)),
            (Verb::CompareAndSet { expected, new }, Some(Outcome::Done)) => (Some(expected), Some(Some(new))),
            (Verb::CompareAndSet { expected, .. }, Some(Outcome::Found(value))) if *value != expected => {
                (Some(*value), None)
            }
            // If it found another value, it changed nothing, which is the same as if it had never happened.
            (Verb::CompareAndSet { expected, new }, None) => (Some(expected), Some(Some(new))),
            _ => return None,
        };
        Some(Footprint { needs, leaves })
    }

    fn changes_nothing(&self, _: &Access, outcome: &Outcome) -> bool {
        *outcome != Outcome::Done
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}+{}", self.hash, self.length())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_behind_another_is_that_of_all_their_bytes() {
        for (one, other) in [("", ""), ("a", ""), ("", "b"), ("c0-1", "c12-345"), ("\0", "\0\0")] {
            let both = [one, other].concat();
            assert_eq!(Value::of(one.as_bytes()).then(Value::of(other.as_bytes())), Value::of(both.as_bytes()));
        }
        assert_eq!(Value::of(b""), Value::EMPTY);
    }

    #[test]
    fn other_bytes_are_another_value() {
        let texts: [&[u8]; 6] = [b"", b"\0", b"\0\0", b"ab", b"ba", b"abc"];
        let mut values = texts.map(Value::of).to_vec();
        values.sort_unstable();
        values.dedup();
        assert_eq!(values.len(), texts.len());
    }

    #[test]
    fn a_value_that_may_be_missing_takes_no_more_room() {
        assert_eq!(size_of::<Option<Value>>(), size_of::<Value>());
    }
}
