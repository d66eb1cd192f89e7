//! Finds the key of each operation, in a history of several registers, sets, logs, queues, locks or databases.
//!
//! An entry has a member `key`, or its value is `[key value]`, as in `jepsen.independent`. A plain value may be a pair
//! too, so the form is detected from the calls that take no value: in a history with keys, they have `[key nil]`.

use super::datum::Datum;
use super::syntax::{Entries, Place};
use crate::workload::Op;
use sim_engine::histories::workload::{Action, Kind};

/// What the user says that a value of two elements is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Pairs {
    /// [key, value]
    Keys,
    /// a value as a whole
    Values,
}

const REMEDY: &str = "name the key in each call, or say what pairs are with --pairs keys or --pairs values";

/// How an entry names its key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Naming {
    Member,
    Pair,
}

/// The key of an entry if it has one, and its value without that.
pub(super) type Split<'a> = (Option<(Naming, &'a Datum<'a>)>, &'a Datum<'a>);

pub(super) struct Keys {
    kind: Kind,
    told: Option<Pairs>,
    /// True if a pair that is written is a key and a value.
    splits_writes: bool,
    /// The call and the key of each operation.
    of_ops: Vec<(Place, Option<(Naming, u64)>)>,
    /// The first result that is taken for a key and a value, although its call names no key.
    guessed: Option<Place>,
    /// True if some entry has `[key nil]`.
    has_bare_key: bool,
}

fn needs_no_value(entry: &Datum<'_>) -> bool {
    let f = entry.get("f");
    ["read", "get", "poll", "dequeue", "drain", "acquire", "release"].iter().any(|name| f.is(name))
}

fn is_bare_key(value: &Datum<'_>) -> bool {
    value.pair().is_some_and(|(_, rest)| rest.is_nil())
}

/// True for a pair that begins with a single value, and ends with a list.
fn is_keyed_list(value: &Datum<'_>) -> bool {
    value.pair().is_some_and(|(key, rest)| matches!(key, Datum::Number(_) | Datum::Text(_)) && rest.items().is_some())
}

/// True if the first call that needs no value has a key for one.
fn begins_with_bare_key(text: &str) -> bool {
    let mut entries = Entries::new(text);
    while let Ok(Some((entry, _))) = entries.next() {
        if entry.get("type").is("invoke") && needs_no_value(&entry) && !entry.get("process").is("nemesis") {
            return is_bare_key(entry.get("value"));
        }
    }
    false
}

impl Keys {
    /// `text` is the whole file.
    pub(super) fn new(kind: Kind, told: Option<Pairs>, text: &str) -> Self {
        let splits_writes = match kind {
            _ if told.is_some() => told == Some(Pairs::Keys),
            Kind::Register => true,
            Kind::Set | Kind::Log | Kind::Queue => begins_with_bare_key(text),
            Kind::ListAppend | Kind::Lock => false,
        };
        Self { kind, told, splits_writes, of_ops: Vec::new(), guessed: None, has_bare_key: false }
    }

    /// Called for each entry `invoke`, before [`add`](Self::add).
    pub(super) fn split_call<'a>(&mut self, entry: &'a Datum<'a>) -> Result<Split<'a>, String> {
        let value = entry.get("value");
        if let Some(key) = entry.find("key") {
            return Ok((Some((Naming::Member, key)), value));
        }
        let Some((key, rest)) = value.pair().filter(|_| self.told != Some(Pairs::Values)) else {
            return Ok((None, value));
        };
        self.has_bare_key |= rest.is_nil();
        let is_keyed = match self.kind {
            Kind::Register => !entry.get("f").is("cas") || rest.pair().is_some(),
            Kind::ListAppend => self.splits_writes || is_keyed_list(value),
            Kind::Lock if self.told.is_none() && !rest.is_nil() => return Err(ambiguous(value)),
            _ => self.splits_writes || needs_no_value(entry) && rest.is_nil(),
        };
        Ok(if is_keyed { (Some((Naming::Pair, key)), rest) } else { (None, value) })
    }

    pub(super) fn add(&mut self, call: Place, key: Option<(Naming, u64)>) {
        self.of_ops.push((call, key));
    }

    /// The key and the value of `entry`, which is the result of `op`, the operation number `index`.
    pub(super) fn split_result<'a>(
        &mut self,
        (index, op): (usize, &Op),
        (entry, place): (&'a Datum<'a>, Place),
        intern: &mut dyn FnMut(&Datum<'_>) -> u64,
    ) -> Result<(Option<u64>, &'a Datum<'a>), String> {
        let ((call, called), value) = (self.of_ops[index], entry.get("value"));
        let pair = value.pair().filter(|_| self.told != Some(Pairs::Values));
        let is_register = self.kind == Kind::Register;
        let (key, value) = match (entry.find("key"), pair, called) {
            (Some(key), ..) => (Some((Naming::Member, key)), value),
            // It repeats the call.
            (None, Some(_), _) if matches!(op.action, Action::CompareAndSet { .. }) => (None, value),
            (None, Some(_), Some((Naming::Pair, _)))
                if self.kind == Kind::ListAppend && !self.splits_writes && !is_keyed_list(value) =>
            {
                (None, value)
            }
            (None, Some((key, rest)), Some((Naming::Pair, _))) => (Some((Naming::Pair, key)), rest),
            (None, Some((key, rest)), Some((Naming::Member, own))) if is_register && intern(key) == own => {
                (Some((Naming::Pair, key)), rest)
            }
            (None, Some((key, rest)), None) if self.splits_writes => {
                self.guessed = self.guessed.or(Some(place));
                self.has_bare_key |= rest.is_nil();
                (Some((Naming::Pair, key)), rest)
            }
            (None, Some(_), None) if self.looks_keyed(&op.action, entry) => return Err(ambiguous(value)),
            _ => (None, value),
        };
        let Some((naming, name)) = key else { return Ok((called.map(|(_, key)| key), value)) };
        let key = intern(name);
        if self.of_ops[index].1.get_or_insert((naming, key)).1 != key {
            return Err(format!("this is a second key, {name:.40}, for the call of {call}"));
        }
        Ok((Some(key), value))
    }

    /// True if the pair in the result `entry` is more likely a key and a value than a value.
    fn looks_keyed(&self, action: &Action, entry: &Datum<'_>) -> bool {
        let value = entry.get("value");
        match action {
            Action::Read | Action::Poll { .. } => is_bare_key(value) || is_keyed_list(value),
            Action::Dequeue => is_bare_key(value) || entry.get("f").is("drain") && is_keyed_list(value),
            _ => self.kind == Kind::Lock,
        }
    }

    /// The key of each of `ops`. It is `None` for all if they have no keys, and otherwise for reads without a result.
    pub(super) fn finish(self, ops: &[Op]) -> Result<Vec<Option<u64>>, String> {
        let mut keyed = self.of_ops.iter().filter_map(|(call, key)| Some((*call, (*key)?)));
        let Some((first, (naming, key))) = keyed.next() else { return Ok(vec![None; ops.len()]) };
        let has_several = keyed.any(|(_, (_, other))| other != key);
        // One set, log, queue or lock may have its name in some entries only.
        if !has_several && naming == Naming::Member && self.kind != Kind::Register {
            return Ok(vec![None; ops.len()]);
        }
        let needs_key = |op: &Op| !op.has_failed() && (op.reply().is_some() || !op.action.is_read());
        if let Some(((call, _), _)) = self.of_ops.iter().zip(ops).find(|((_, key), op)| key.is_none() && needs_key(op))
        {
            return Err(match naming {
                Naming::Member => format!("{call}: this call has no \"key\", but that of {first} has one"),
                Naming::Pair => format!(
                    "{call}: this call names no key, but that of {first} has a pair, which is read as [key, value]; \
                     name the key in each call, or use --pairs values"
                ),
            });
        }
        if let Some(result) = self.guessed.filter(|_| self.told.is_none() && has_several && !self.has_bare_key) {
            return Err(format!("{result}: this result may be [key, value] or a value of two elements; {REMEDY}"));
        }
        Ok(self.of_ops.iter().map(|(_, key)| key.map(|(_, key)| key)).collect())
    }
}

fn ambiguous(value: &Datum<'_>) -> String {
    format!("{value:.40} may be [key, value] or a value of two elements; {REMEDY}")
}
