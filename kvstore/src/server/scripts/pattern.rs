//! The string patterns of Lua 5.1 (section 5.4.1 of its manual), with a count of the steps.
//!
//! Lua's own matcher cannot be interrupted, takes exponential time for some patterns, and overflows the stack for others.

use std::ops::Range;

use super::meter::Meter;
use kvstore_core::limit_kind::LimitKind;

/// The most repeated items and parentheses in a pattern. Each is a level of recursion.
const DEEPEST: usize = 200;
const MAX_CAPTURES: usize = 32;
/// Steps are reported to the meter in batches of this size.
const BATCH: usize = 256;

pub(super) struct Match {
    pub(super) whole: Range<usize>,
    pub(super) captures: Vec<Capture>,
}

#[derive(Clone)]
pub(super) enum Capture {
    Text(Range<usize>),
    /// `()`
    Position(usize),
    /// It has begun at this offset.
    Open(usize),
}

pub(super) enum Failure {
    Pattern(&'static str),
    Stopped(mlua::Error),
}

/// The offset in the subject at which a match ends, if there is one.
type Ended = Result<Option<usize>, Failure>;

pub(super) struct Matcher<'a> {
    subject: &'a [u8],
    pattern: &'a [u8],
    meter: &'a Meter,
    captures: Vec<Capture>,
    unreported_steps: usize,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(subject: &'a [u8], pattern: &'a [u8], meter: &'a Meter) -> Self {
        Self { subject, pattern, meter, captures: Vec::new(), unreported_steps: 0 }
    }

    fn count(&mut self, steps: usize) -> Result<(), Failure> {
        self.unreported_steps += steps;
        if self.unreported_steps >= BATCH {
            self.meter.charge(std::mem::take(&mut self.unreported_steps) as u64).map_err(Failure::Stopped)?;
        }
        Ok(())
    }

    pub(super) fn is_plain(&self) -> bool {
        !self.pattern.iter().any(|byte| b"^$*+?.([%-".contains(byte))
    }

    /// The first place from `from` on that has the pattern's own bytes.
    pub(super) fn find_plain(&mut self, from: usize) -> Result<Option<Match>, Failure> {
        for start in from..=self.subject.len() {
            self.count(1 + self.pattern.len() / 256)?;
            if self.subject[start..].starts_with(self.pattern) {
                return Ok(Some(Match { whole: start..start + self.pattern.len(), captures: Vec::new() }));
            }
        }
        Ok(None)
    }

    /// The first match that begins at `from` or later.
    pub(super) fn find(&mut self, from: usize, may_anchor: bool) -> Result<Option<Match>, Failure> {
        let anchored = self.pattern.strip_prefix(b"^").filter(|_| may_anchor);
        for start in (from..=self.subject.len()).take(if anchored.is_some() { 1 } else { usize::MAX }) {
            if let Some(end) = self.follow(start, anchored.unwrap_or(self.pattern), 0)? {
                return Ok(Some(Match { whole: start..end, captures: std::mem::take(&mut self.captures) }));
            }
        }
        Ok(None)
    }

    /// Matches all of `pattern` at the offset `at`. Without a match, the captures stay as they were.
    fn follow(&mut self, mut at: usize, mut pattern: &[u8], depth: usize) -> Ended {
        if depth > DEEPEST {
            let error = "pattern too complex";
            self.meter.note_limit(LimitKind::Pattern, error);
            return Err(Failure::Pattern(error));
        }
        loop {
            self.count(1)?;
            let (next, rest) = match pattern {
                [] => return Ok(Some(at)),
                [b'$'] => return Ok((at == self.subject.len()).then_some(at)),
                [b'(', b')', rest @ ..] => return self.open(Capture::Position(at), at, rest, depth),
                [b'(', rest @ ..] => return self.open(Capture::Open(at), at, rest, depth),
                [b')', rest @ ..] => return self.close(at, rest, depth),
                [b'%', b'b', left, right, rest @ ..] => (self.balanced(at, *left, *right)?, rest),
                [b'%', b'b', ..] => return Err(Failure::Pattern("unbalanced pattern")),
                [b'%', b'f', rest @ ..] => self.frontier(at, rest)?,
                [b'%', digit @ b'0'..=b'9', rest @ ..] => (self.repeat_capture(at, *digit)?, rest),
                _ => match self.split_class(pattern)? {
                    (class, [quantifier @ (b'?' | b'*' | b'+' | b'-'), rest @ ..]) => {
                        return self.repeat(at, class, *quantifier, rest, depth);
                    }
                    (class, rest) => (self.has_at(at, class)?.then_some(at + 1), rest),
                },
            };
            let Some(next) = next else { return Ok(None) };
            (at, pattern) = (next, rest);
        }
    }

    fn open(&mut self, capture: Capture, at: usize, rest: &[u8], depth: usize) -> Ended {
        if self.captures.len() == MAX_CAPTURES {
            return Err(Failure::Pattern("too many captures"));
        }
        self.captures.push(capture);
        let end = self.follow(at, rest, depth + 1)?;
        if end.is_none() {
            self.captures.pop();
        }
        Ok(end)
    }

    fn close(&mut self, at: usize, rest: &[u8], depth: usize) -> Ended {
        let start_of = |(index, capture): (usize, &Capture)| {
            if let Capture::Open(start) = capture { Some((index, *start)) } else { None }
        };
        let (index, start) = self
            .captures
            .iter()
            .enumerate()
            .rev()
            .find_map(start_of)
            .ok_or(Failure::Pattern("invalid pattern capture"))?;
        self.captures[index] = Capture::Text(start..at);
        let end = self.follow(at, rest, depth + 1)?;
        if end.is_none() {
            self.captures[index] = Capture::Open(start);
        }
        Ok(end)
    }

    /// A class with `?`, `*`, `+` or `-`, and then `rest`.
    fn repeat(&mut self, at: usize, class: &[u8], quantifier: u8, rest: &[u8], depth: usize) -> Ended {
        let mut length = 0;
        if quantifier == b'-' {
            loop {
                let end = self.follow(at + length, rest, depth + 1)?;
                if end.is_some() || !self.has_at(at + length, class)? {
                    return Ok(end);
                }
                length += 1;
            }
        }
        while (quantifier != b'?' || length == 0) && self.has_at(at + length, class)? {
            length += 1;
        }
        for taken in (usize::from(quantifier == b'+')..=length).rev() {
            if let Some(end) = self.follow(at + taken, rest, depth + 1)? {
                return Ok(Some(end));
            }
        }
        Ok(None)
    }

    /// `%b()`
    fn balanced(&mut self, at: usize, left: u8, right: u8) -> Ended {
        if self.subject.get(at) != Some(&left) {
            return Ok(None);
        }
        let mut open = 1;
        for (offset, byte) in self.subject.iter().enumerate().skip(at + 1) {
            self.count(1)?;
            open += if *byte == right { -1 } else { i64::from(*byte == left) };
            if open == 0 {
                return Ok(Some(offset + 1));
            }
        }
        Ok(None)
    }

    /// `%f[set]`. Also returns the pattern after the set.
    fn frontier<'p>(&mut self, at: usize, pattern: &'p [u8]) -> Result<(Option<usize>, &'p [u8]), Failure> {
        if pattern.first() != Some(&b'[') {
            return Err(Failure::Pattern("missing '[' after '%f' in pattern"));
        }
        let (set, rest) = self.split_class(pattern)?;
        let byte_at = |offset: usize| self.subject.get(offset).copied().unwrap_or(0);
        Ok(((!contains(set, byte_at(at.wrapping_sub(1))) && contains(set, byte_at(at))).then_some(at), rest))
    }

    /// `%1`
    fn repeat_capture(&mut self, at: usize, digit: u8) -> Ended {
        let text = match digit.checked_sub(b'1').and_then(|index| self.captures.get(usize::from(index))) {
            Some(Capture::Text(range)) => &self.subject[range.clone()],
            Some(Capture::Position(_)) => return Ok(None),
            _ => return Err(Failure::Pattern("invalid capture index")),
        };
        self.count(text.len() / 256)?;
        Ok(self.subject[at..].starts_with(text).then_some(at + text.len()))
    }

    /// Splits off the first class of a pattern: a byte, `.`, `%a` or `[set]`.
    fn split_class<'p>(&mut self, pattern: &'p [u8]) -> Result<(&'p [u8], &'p [u8]), Failure> {
        let length = match pattern {
            [b'%'] => return Err(Failure::Pattern("malformed pattern (ends with '%')")),
            [b'%', ..] => 2,
            [b'[', ..] => set_length(pattern).ok_or(Failure::Pattern("malformed pattern (missing ']')"))?,
            _ => 1,
        };
        self.count(length / 8)?;
        Ok(pattern.split_at(length))
    }

    fn has_at(&mut self, at: usize, class: &[u8]) -> Result<bool, Failure> {
        self.count(1 + class.len() / 8)?;
        Ok(self.subject.get(at).is_some_and(|byte| contains(class, *byte)))
    }
}

/// The length of the set at the start of `pattern`, with its brackets. Its first member may be `]`.
fn set_length(pattern: &[u8]) -> Option<usize> {
    let mut length = if pattern.get(1) == Some(&b'^') { 2 } else { 1 };
    loop {
        length += if *pattern.get(length)? == b'%' { 2 } else { 1 };
        if *pattern.get(length)? == b']' {
            return Some(length + 1);
        }
    }
}

fn contains(class: &[u8], byte: u8) -> bool {
    match class {
        [b'.'] => true,
        [b'%', letter] => is_in_named_class(*letter, byte),
        [b'[', b'^', members @ .., b']'] => !is_in_set(members, byte),
        [b'[', members @ .., b']'] => is_in_set(members, byte),
        _ => class == [byte],
    }
}

fn is_in_set(mut members: &[u8], byte: u8) -> bool {
    loop {
        let (is_member, rest) = match members {
            [] => return false,
            [b'%', letter, rest @ ..] => (is_in_named_class(*letter, byte), rest),
            [low, b'-', high, rest @ ..] => ((*low..=*high).contains(&byte), rest),
            [member, rest @ ..] => (*member == byte, rest),
        };
        if is_member {
            return true;
        }
        members = rest;
    }
}

/// `%letter`. An upper-case letter names the complement, and a byte that names no class stands for itself.
fn is_in_named_class(letter: u8, byte: u8) -> bool {
    let is_in = match letter.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | b'\t'..=b'\r'),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return letter == byte,
    };
    is_in != letter.is_ascii_uppercase()
}
