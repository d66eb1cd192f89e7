//! What Redis documents for each command of a drill. It shares no code with the server.

use std::collections::BTreeMap;

use sim::linearizability::{Model, Op, Verdict, check};

use super::drill::{AGE_MS, KEYS, LONG_PATTERN, PATTERNS};
use super::limits::is_small;
use super::script::argument;

/// A deadline in [ages](AGE_MS). 0 is the past, and `None` is never.
type Deadline = Option<i64>;

/// What a reply must be.
enum Expected {
    Text(String),
    /// A time of about so many milliseconds, in units of so many.
    Time(i64, i64),
    Error,
    Any,
}

/// `None` for an error, which changes nothing.
type Replied = Option<Expected>;

#[expect(clippy::unnecessary_wraps, reason = "it is the result of commands that can also fail")]
fn text(value: impl std::fmt::Display) -> Replied {
    Some(Expected::Text(value.to_string()))
}

fn flag(is_true: bool) -> Replied {
    text(u8::from(is_true))
}

fn bulk(value: Option<&[u8]>) -> String {
    value.map_or("nil".to_owned(), |value| value.escape_ascii().to_string())
}

fn list(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(", "))
}

/// An integer in its only spelling.
fn integer(word: &[u8]) -> Option<i64> {
    let word = str::from_utf8(word).ok()?;
    word.parse().ok().filter(|number: &i64| number.to_string() == word)
}

/// `INCRBYFLOAT` rounds to 17 places, and takes up to 21 digits before the point.
const ONE: i128 = 10_i128.pow(17);
const TOO_LARGE: u128 = 10_u128.pow(38);

fn decimal(word: &[u8]) -> Option<i128> {
    let word = str::from_utf8(word).ok()?;
    if let Some(exponent) = word.strip_prefix("1e") {
        return ONE.checked_mul(10_i128.pow(exponent.parse().ok()?));
    }
    let size = word.strip_prefix('-').unwrap_or(word);
    let (whole, places) = size.split_once('.').unwrap_or((size, ""));
    let digits = format!("{whole}{places:0<18}");
    if whole.len() + places.len() == 0 || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let (kept, rest) = digits.split_at(whole.len() + 17);
    let size = kept.parse::<i128>().ok()? + i128::from(rest >= "5");
    Some(if word.starts_with('-') { -size } else { size })
}

/// The deadline that a time stands for. The option or command `unit` begins with `P` if it counts milliseconds.
fn deadline(unit: &str, time: &str) -> Option<i64> {
    let ms = integer(time.as_bytes())?.checked_mul(if unit.starts_with('P') { 1 } else { 1_000 })?;
    Some(ms.max(0) / AGE_MS)
}

fn future(unit: &str, time: &str) -> Option<Deadline> {
    deadline(unit, time).filter(|ages| *ages > 0).map(Some)
}

/// The keys, and how many bytes the current transaction has copied and padded.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct Keys<'a>(BTreeMap<&'a str, (Vec<u8>, Deadline)>, (usize, usize));

impl<'a> Keys<'a> {
    /// The same keys, at the start of a transaction.
    pub(super) fn begin(self) -> Self {
        Self(self.0, (0, 0))
    }

    pub(super) fn item(&self, key: &str) -> Option<&(Vec<u8>, Deadline)> {
        self.0.get(key)
    }

    /// Carries out `command`, and returns whether it can have this `reply`. Any will do if it is not known.
    pub(super) fn fits(&mut self, command: &'a str, reply: Option<&str>) -> bool {
        // Which values count for this limit is not documented.
        if reply.is_some_and(|reply| reply.ends_with("ask for fewer")) {
            return is_small("limit_of_reply_bytes");
        }
        let words: Vec<&str> = command.split(' ').collect();
        match (self.run(words[0], &words[1..]).unwrap_or(Expected::Error), reply) {
            (_, None) => true,
            (Expected::Text(text), Some(reply)) => reply == text,
            (Expected::Time(ms, unit), Some(reply)) => {
                reply.parse().is_ok_and(|time: i64| time.saturating_mul(unit).abs_diff(ms) < AGE_MS.unsigned_abs() / 2)
            }
            (Expected::Error, Some(reply)) => reply.starts_with("ERR"),
            (Expected::Any, Some(reply)) => !reply.starts_with("ERR"),
        }
    }

    /// Counts a new value of `length` bytes with a `gap` of zeros. `None` if a small limit refuses it.
    fn copy(&mut self, length: usize, gap: usize) -> Option<()> {
        let (copied, padded) = (self.1.0 + length, self.1.1 + gap);
        let is_refused =
            copied > 30 && is_small("limit_of_copied_bytes") || padded > 4 && is_small("limit_of_padded_bytes");
        (!is_refused).then(|| self.1 = (copied, padded))
    }

    fn value(&self, key: &str) -> Option<&[u8]> {
        self.0.get(key).map(|(value, _)| &value[..])
    }

    fn deadline(&self, key: &str) -> Deadline {
        self.0.get(key).and_then(|(_, deadline)| *deadline)
    }

    fn put(&mut self, key: &'a str, value: Vec<u8>, deadline: Deadline) {
        self.0.insert(key, (value, deadline));
        self.0.retain(|_, (_, deadline)| *deadline != Some(0));
    }

    /// Changes the value, and keeps the deadline.
    fn update(&mut self, key: &'a str, value: impl Into<Vec<u8>>) {
        self.put(key, value.into(), self.deadline(key));
    }

    fn matching(&self, pattern: &str) -> String {
        let matched = PATTERNS.iter().find(|(known, _)| *known == pattern).map_or("", |(_, keys)| keys);
        list(
            KEYS.iter().filter(|key| matched.contains(**key) && self.0.contains_key(*key)).map(|key| (*key).to_owned()),
        )
    }

    fn run(&mut self, name: &str, words: &[&'a str]) -> Replied {
        let key = words.first().copied().unwrap_or_default();
        let old = self.value(key).map(<[u8]>::to_vec);
        let (old, shown) = (old.as_deref(), text(bulk(old.as_deref())));
        match (name, words) {
            ("GET", _) => shown,
            ("MGET", keys) => text(list(keys.iter().map(|key| bulk(self.value(key))))),
            ("STRLEN", _) => text(old.unwrap_or_default().len()),
            ("TYPE", _) => text(if old.is_some() { "string" } else { "none" }),
            ("EXISTS" | "TOUCH", keys) => text(keys.iter().filter_map(|key| self.value(key)).count()),
            ("DEL" | "UNLINK", keys) => text(keys.iter().filter_map(|key| self.0.remove(key)).count()),
            ("GETDEL", _) => self.run("DEL", words).and(shown),
            ("DELEX", [_]) => self.run("DEL", words),
            ("DELEX", [_, _, _]) if old.is_none() => flag(false),
            ("DELEX", [_, test @ ("IFEQ" | "IFNE"), value]) => {
                flag((old == Some(&argument(value))) == (*test == "IFEQ") && self.0.remove(key).is_some())
            }
            ("SET", [_, value, options @ ..]) => self.set(key, value, options),
            ("GETSET", [_, value]) => self.set(key, value, &["GET"]),
            ("SETEX", [_, time, value]) => self.set(key, value, &["EX", time]),
            ("PSETEX", [_, time, value]) => self.set(key, value, &["PX", time]),
            ("MSET" | "MSETNX" | "SETNX", _) if words.len().is_multiple_of(2) => {
                let is_allowed = name == "MSET" || words.iter().step_by(2).all(|key| self.value(key).is_none());
                words.chunks(2).filter(|_| is_allowed).for_each(|pair| self.put(pair[0], argument(pair[1]), None));
                if name == "MSET" { text("OK") } else { flag(is_allowed) }
            }
            ("RENAMENX", [_, new]) if old.is_some() && self.value(new).is_some() => flag(false),
            ("RENAME" | "RENAMENX", [_, new]) => {
                let (value, deadline) = self.0.remove(key)?;
                self.put(new, value, deadline);
                text(if name == "RENAME" { "OK" } else { "1" })
            }
            ("GETEX", [_]) => shown,
            ("GETEX", [_, "PERSIST"]) => self.run("PERSIST", words).and(shown),
            ("GETEX", [_, unit, time]) => {
                if let Some(old) = old {
                    self.put(key, old.into(), future(unit, time)?);
                }
                shown
            }
            ("PERSIST", _) => flag(self.0.get_mut(key).and_then(|(_, deadline)| deadline.take()).is_some()),
            ("EXPIRE" | "EXPIREAT" | "PEXPIRE" | "PEXPIREAT", [_, time, options @ ..]) => {
                self.expire(key, deadline(name, time)?, options)
            }
            ("TTL" | "PTTL" | "EXPIRETIME" | "PEXPIRETIME", _) => match self.deadline(key) {
                Some(ages) => Some(Expected::Time(ages * AGE_MS, if name.starts_with('P') { 1 } else { 1_000 })),
                None => text(if old.is_some() { -1 } else { -2 }),
            },
            ("DBSIZE", _) => text(self.0.len()),
            ("FLUSHDB" | "FLUSHALL", [] | ["SYNC" | "ASYNC"]) => {
                self.0.clear();
                text("OK")
            }
            ("KEYS" | "SCAN", [.., LONG_PATTERN]) => None,
            ("KEYS", [pattern]) => text(self.matching(pattern)),
            ("SCAN", ["0", "MATCH", pattern]) => text(format!("[0, {}]", self.matching(pattern))),
            ("SCAN", ["0"] | ["0", "COUNT", "100"] | ["0", "TYPE", "string"]) => self.run("SCAN", &["0", "MATCH", "*"]),
            ("SCAN", ["0", "TYPE", _]) => text("[0, []]"),
            // The order of a scan is not documented. The server's connection reads the reply to `WATCH`.
            ("SCAN", ["0", "COUNT", "1"]) | ("WATCH", _) => Some(Expected::Any),
            _ => self.compute(name, words, old),
        }
    }

    /// The commands that make a new value from the `old` one.
    fn compute(&mut self, name: &str, words: &[&'a str], old: Option<&[u8]>) -> Replied {
        let number = |word: &str| integer(word.as_bytes());
        let bytes = old.unwrap_or_default();
        match (name, words) {
            ("INCR", [key]) => self.compute("INCRBY", &[key, "1"], old),
            ("DECR", [key]) => self.compute("INCRBY", &[key, "-1"], old),
            ("INCRBY" | "DECRBY", [key, amount]) => {
                let amount = number(amount)?.checked_mul(if name == "INCRBY" { 1 } else { -1 })?;
                let sum = old.map_or(Some(0), integer)?.checked_add(amount)?;
                self.update(key, sum.to_string());
                text(sum)
            }
            ("INCRBYFLOAT", [key, amount]) => {
                let sum = old.map_or(Some(0), decimal)?.checked_add(decimal(amount.as_bytes())?)?;
                let size = Some(sum.abs()).filter(|size| size.unsigned_abs() < TOO_LARGE)?;
                let digits = format!("{}{}.{:017}", if sum < 0 { "-" } else { "" }, size / ONE, size % ONE);
                let value = digits.trim_end_matches('0').trim_end_matches('.');
                self.update(key, value);
                text(value)
            }
            ("APPEND", [key, more]) => {
                let value = [bytes, &argument(more)].concat();
                self.copy(value.len(), 0)?;
                self.update(key, value);
                self.run("STRLEN", words)
            }
            ("SETRANGE", [key, offset, part]) => {
                let (offset, part) = (usize::try_from(number(offset)?).ok()?, argument(part));
                if !part.is_empty() {
                    let (mut value, end) = (bytes.to_vec(), Some(offset + part.len()).filter(|end| *end <= 4 << 20)?);
                    self.copy(end.max(value.len()), offset.saturating_sub(value.len()))?;
                    value.resize(end.max(value.len()), 0);
                    value[offset..end].copy_from_slice(&part);
                    self.update(key, value);
                }
                self.run("STRLEN", words)
            }
            ("GETRANGE", [_, first, last]) => {
                let (first, last) = (number(first)?, number(last)?);
                let from_start = |index: i64| if index < 0 { (index + bytes.len() as i64).max(0) } else { index };
                let range = from_start(first)..=from_start(last);
                let is_within = |(index, _): &(i64, &u8)| range.contains(index) && !(last < first && first < 0);
                text(bulk(Some(&(0..).zip(bytes).filter(is_within).map(|(_, byte)| *byte).collect::<Vec<_>>())))
            }
            _ => None,
        }
    }

    fn set(&mut self, key: &'a str, value: &str, mut options: &[&str]) -> Replied {
        let old = self.value(key);
        let (mut condition, mut new_deadline, mut wants_old) = (None, None, false);
        while let [option, rest @ ..] = options {
            options = rest;
            let is_repeated = match *option {
                "GET" => std::mem::replace(&mut wants_old, true),
                "NX" | "XX" => condition.replace(old.is_some() == (*option == "XX")).is_some(),
                "KEEPTTL" => new_deadline.replace(self.deadline(key)).is_some(),
                "IFEQ" | "IFNE" => {
                    let is_equal = old == Some(&argument(options.split_off_first()?));
                    condition.replace(is_equal == (*option == "IFEQ")).is_some()
                }
                "EX" | "PX" | "EXAT" | "PXAT" => {
                    new_deadline.replace(future(option, options.split_off_first()?)?).is_some()
                }
                _ => return None,
            };
            if is_repeated {
                return None;
            }
        }
        let is_allowed = condition != Some(false);
        let reply = if wants_old { bulk(old) } else { bulk(is_allowed.then_some(b"OK")) };
        if is_allowed {
            self.put(key, argument(value), new_deadline.flatten());
        }
        text(reply)
    }

    fn expire(&mut self, key: &'a str, new: i64, options: &[&str]) -> Replied {
        let (old, has) = (self.deadline(key), |option| options.contains(&option));
        if has("GET") || has("NX") && options.iter().any(|option| *option != "NX") || has("GT") && has("LT") {
            return None;
        }
        let Some(value) = self.value(key).map(<[u8]>::to_vec) else { return flag(false) };
        // Two deadlines of one age differ by what the clocks show.
        if old == Some(new) && (has("GT") || has("LT")) {
            return Some(Expected::Any);
        }
        let is_later = old.is_some_and(|old| new > old);
        let holds = |option: &&str| match *option {
            "NX" => old.is_none(),
            "XX" => old.is_some(),
            "GT" => is_later,
            _ => !is_later,
        };
        if options.iter().all(holds) {
            self.put(key, value, Some(new));
        }
        flag(options.iter().all(holds))
    }
}

/// Whether `answer` is right for `drill`.
fn fits(drill: &str, answer: &str) -> bool {
    // A drill that does not read its keys back is malformed, and gets a single error.
    if !drill.contains("MGET") {
        return answer.starts_with("ERR") && !answer.contains("; ");
    }
    let (mut keys, mut replies) = (Keys::default(), answer.split("; "));
    let is_right = |command| replies.next().is_some_and(|reply| keys.fits(command, Some(reply)));
    drill.split("; ").all(is_right) && replies.next().is_none()
}

/// Drills do not depend on each other, so each is a history of its own.
struct Drills;

impl Model for Drills {
    type Input = String;
    type Output = String;
    type State = ();

    fn initial(&self) {}

    fn key(&self, drill: &String) -> u64 {
        kvstore_core::checksum(drill.as_bytes())
    }

    fn step(&self, (): &(), drill: &String, answer: Option<&String>) -> Option<()> {
        answer.is_none_or(|answer| fits(drill, answer)).then_some(())
    }
}

pub(super) fn check_drills(history: &[Op<String, String>]) -> Verdict {
    check(&Drills, history, 10_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_replies_and_wrong_keys_afterwards_do_not_fit() {
        let drill = "FLUSHALL; SET x 7; RENAME x x; MGET x y";
        assert!(fits(drill, "OK; OK; OK; [7, nil]"));
        for wrong in ["OK; OK; OK; [nil, nil]", "OK; OK; ERR no; [7, nil]", "OK; OK; OK", "OK; OK; OK; [7, nil]; OK"] {
            assert!(!fits(drill, wrong), "{wrong}");
        }
    }

    #[test]
    fn a_deadline_must_survive_an_increment_and_keep_its_unit() {
        let drill = format!("FLUSHALL; PSETEX x {AGE_MS} 1; INCR x; MGET x; TTL x");
        let with_ttl = |ttl: i64| fits(&drill, &format!("OK; OK; 2; [2]; {ttl}"));
        assert!(with_ttl(AGE_MS / 1_000 - 3) && !with_ttl(-1) && !with_ttl(AGE_MS));
    }
}
