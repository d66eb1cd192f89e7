//! Redis transactions of the simulated clients. A script is their text, such as `INCRBY a0 3; GET b0`.

use std::collections::BTreeMap;

use kvstore_core::replica::Task;
use kvstore_core::transaction::{Call, Reply, Transaction, Watch};
use sim::{Choice, RequestId};

use super::eval::{Eval, SOON, Step};
use super::mixed::{EXEC, MIXED, NO_WATCH};
use super::script_time::TIME;

/// Begins a script that runs [like Lua](Eval). The models do not see this word.
pub(super) const EVAL: &str = "EVAL ";
/// The time to live of keys that outlast every run, in ms.
pub(super) const LASTING_MS: u64 = 1 << 50;
/// The answer to a script whose watched key has changed.
pub(super) const CONFLICT: &str = "conflict";
/// A script that begins with `WATCH` runs this many commands first, and the others as a second transaction.
const BEFORE_MULTI: usize = 2;

/// Draws a script on one of three pairs of keys.
pub(super) fn draw(request: RequestId, choice: &mut Choice) -> String {
    let (pair, [one, other]) = (choice.below(3), *choice.pick(&[['a', 'b'], ['b', 'a']]));
    let (key, other) = (format!("{one}{pair}"), format!("{other}{pair}"));
    let value = u64::from(request.number) * 100_000 + u64::from(request.client) * 1_000;
    let ms = *choice.pick(&[3, 40, 500, LASTING_MS]);
    let script = match choice.below(16) {
        0 => format!("SET {key} {value}; SET {other} {value}"),
        1 | 2 => format!("PSETEX {key} {ms} {value}"),
        // Two calls of a rate limiter in one batch.
        3 if ms == 3 => return format!("{EVAL}INCRBY {key} 1; PEXPIREAT {key} {SOON}; INCRBY {key} 1"),
        3 => format!("INCRBY {key} 1; INCRBY {other} -1"),
        4 => format!("PEXPIRE {key} {ms}; GET {other}"),
        5 => format!("PERSIST {key}; GETDEL {other}"),
        6 => format!("SETNX {key} {value}; PTTL {key}"),
        7 | 8 => format!("WATCH {key}; GET {key}; GET {key}; SET {other} {value}"),
        9 => return format!("{EVAL}KEYS [ab]{pair}; SET {key} {value}"),
        // Two of these on different keys are a write skew, unless one sees the other.
        10 | 11 => format!("GET {other}; SET {key} {value}"),
        12 => format!("GETDEL {key}; GETDEL {other}"),
        13 => return TIME.to_owned(),
        _ => format!("GET {key}; PTTL {key}; GET {other}"),
    };
    draw_form(script, choice)
}

/// Sometimes puts [`EVAL`] before `script`.
pub(super) fn draw_form(script: String, choice: &mut Choice) -> String {
    if !script.contains("WATCH") && !script.contains(EXEC) && choice.below(3) == 0 {
        format!("{EVAL}{script}")
    } else {
        script
    }
}

/// The scripts of several tasks that are under way at one server, by request id, and the last `WATCH` of each client with the id
/// of its request. A real server keeps this in the client's connection.
#[derive(Clone, Debug, Default)]
pub(super) struct Scripts(BTreeMap<u64, Stage>, BTreeMap<u64, (u64, Vec<Watch>)>);

#[derive(Clone, Debug)]
enum Stage {
    Watching {
        trace: u64,
        calls: Vec<Call>,
    },
    WatchingAlone(Call),
    Executing {
        earlier: Vec<Reply>,
    },
    /// For [`TIME`], with the last entry that was applied when it arrived.
    Evaluating(Eval, Option<u64>),
}

/// What a script needs next.
pub(super) enum Next {
    /// A task for the replica, with its trace.
    Submit(u64, Task),
    Answer(String),
    /// The answer to [`TIME`], and the last entry that was applied when it arrived.
    Time(String, u64),
    NoEffect,
    /// See [`Step::LostWithoutCause`].
    LostWithoutCause,
}

/// The bytes that a word of a script stands for: `@N` for so many letters, and any other word for itself.
pub(super) fn argument(word: &str) -> Vec<u8> {
    match word.strip_prefix('@').and_then(|length| length.parse().ok()) {
        Some(length) => vec![b'z'; length],
        None => word.into(),
    }
}

fn submit(trace: u64, watches: Vec<Watch>, calls: Vec<Call>) -> Next {
    Next::Submit(trace, Task::Transaction(Transaction::new(watches, calls).into()))
}

impl Scripts {
    /// `applied` is the last entry that the server has applied.
    pub(super) fn begin(&mut self, id: u64, trace: u64, script: &str, applied: u64) -> Next {
        if script == TIME {
            let (eval, step) = Eval::begin(trace, Vec::new());
            return self.evaluate(id, eval, step, Some(applied));
        }
        let call = |line: &str| {
            let mut words = line.split(' ');
            Call::new(words.next().unwrap_or_default().as_bytes(), words.map(|word| argument(word).into()).collect())
        };
        let evaluated = script.strip_prefix(EVAL);
        let script = evaluated.unwrap_or(script).trim_start_matches(MIXED);
        match script.trim_start_matches(EXEC).split("; ").map(call).collect::<Result<Vec<_>, _>>() {
            Err(error) => Next::Answer(text(&error)),
            Ok(calls) if script.starts_with(EXEC) => {
                let watch = self.1.remove(&client_of(id));
                let name = watch.as_ref().map_or(NO_WATCH.to_owned(), |(id, _)| name_of_watch(*id));
                self.0.insert(id, Stage::Executing { earlier: vec![Reply::Bulk(name.as_str().into())] });
                submit(trace, watch.unwrap_or_default().1, calls)
            }
            Ok(calls) if calls.len() == 1 && calls[0].name() == "watch" => {
                self.0.insert(id, Stage::WatchingAlone(calls[0].clone()));
                submit(trace, Vec::new(), calls)
            }
            Ok(calls) if evaluated.is_some() => {
                let (eval, step) = Eval::begin(trace, calls);
                self.evaluate(id, eval, step, None)
            }
            Ok(calls) if calls.len() > BEFORE_MULTI && calls[0].name() == "watch" => {
                // The read may go through the log. The checkers must not take its entry for that of the request.
                let next = submit(trace | 1 << 62, Vec::new(), calls[..BEFORE_MULTI].to_vec());
                self.0.insert(id, Stage::Watching { trace, calls });
                next
            }
            Ok(calls) => submit(trace, Vec::new(), calls),
        }
    }

    /// Takes the replies to the latest task of a script.
    pub(super) fn go_on(&mut self, id: u64, replies: Option<Vec<Reply>>) -> Next {
        let all = match (self.0.remove(&id), replies) {
            (Some(Stage::Evaluating(mut eval, begun)), replies) => {
                let step = eval.go_on(replies);
                return self.evaluate(id, eval, step, begun);
            }
            (_, None) => return Next::Answer(CONFLICT.to_owned()),
            (Some(Stage::Watching { trace, calls }), Some(mut earlier)) => {
                let watches = Watch::from_reply(&calls[0], &std::mem::replace(&mut earlier[0], Reply::OK));
                self.0.insert(id, Stage::Executing { earlier });
                return submit(trace, watches.unwrap_or_default(), calls[BEFORE_MULTI..].to_vec());
            }
            (Some(Stage::WatchingAlone(call)), Some(replies)) => {
                self.1.insert(client_of(id), (id, Watch::from_reply(&call, &replies[0]).unwrap_or_default()));
                return Next::Answer(name_of_watch(id));
            }
            (Some(Stage::Executing { earlier }), Some(replies)) => [earlier, replies].concat(),
            (None, Some(replies)) => replies,
        };
        answer(&all)
    }

    fn evaluate(&mut self, id: u64, eval: Eval, step: Step, begun: Option<u64>) -> Next {
        match step {
            Step::Submit(trace, transaction) => {
                self.0.insert(id, Stage::Evaluating(eval, begun));
                Next::Submit(trace, Task::Transaction(transaction.into()))
            }
            Step::Answer(replies) => {
                begun.map_or_else(|| answer(&replies), |begun| Next::Time(text(&replies[0]), begun))
            }
            Step::NoEffect => Next::NoEffect,
            Step::LostWithoutCause => Next::LostWithoutCause,
        }
    }

    /// Called when a task has ended without replies. Returns the answer of a script that has one all the same.
    pub(super) fn end(&mut self, id: u64) -> Option<Next> {
        let Stage::Evaluating(mut eval, begun) = self.0.remove(&id)? else { return None };
        let step = eval.is_releasing().then(|| eval.go_on(None))?;
        Some(self.evaluate(id, eval, step, begun))
    }
}

fn client_of(id: u64) -> u64 {
    id >> 32 & 0xFFFF
}

fn name_of_watch(id: u64) -> String {
    format!("watch {} of client {}", id as u32 + 1, client_of(id) + 1)
}

fn answer(replies: &[Reply]) -> Next {
    Next::Answer(replies.iter().map(text).collect::<Vec<_>>().join("; "))
}

fn text(reply: &Reply) -> String {
    match reply {
        Reply::Status(text) => text.to_string(),
        Reply::Integer(number) => number.to_string(),
        Reply::Bulk(value) => value.display().to_string(),
        Reply::Nil => "nil".to_owned(),
        Reply::Error(text) => text.replace(';', ","),
        Reply::Array(all) => format!("[{}]", all.iter().map(text).collect::<Vec<_>>().join(", ")),
        Reply::Listing(listing) => text(&listing.compute()),
        other => format!("{other:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_that_has_committed_is_answered_although_its_release_fails() {
        let mut scripts = Scripts::default();
        scripts.0.insert(1, Stage::Evaluating(Eval::releasing(vec![Reply::OK]), None));
        assert!(matches!(scripts.end(1), Some(Next::Answer(text)) if text == "OK"));
    }
}
