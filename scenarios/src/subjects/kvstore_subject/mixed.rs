//! Any command alone, and transactions and scripts of any commands, on keys that all clients share.
//!
//! Unlike a [drill](super::drill), such a request finds what others have left. `WATCH` is a request of its own, and a later one that
//! begins with `EXEC` uses it. So a key may change and change back in between, which the model knows.

use sim::Choice;
use sim::linearizability::{Model, Op, Verdict, check};

use super::drill::{KEYS, draw_any_command, draw_command};
use super::drill_model::Keys;
use super::script::CONFLICT;

/// Begins each of these requests.
pub(super) const MIXED: &str = "MIXED ";
/// Begins a transaction that uses the last `WATCH` of its client on that server. The first reply names that watch.
pub(super) const EXEC: &str = "EXEC; ";
/// That reply if there was none.
pub(super) const NO_WATCH: &str = "unwatched";

pub(super) fn draw(choice: &mut Choice) -> String {
    // Most commands do little to a key that is missing, and many races are about one.
    let one = |choice: &mut Choice| match choice.below(8) {
        0 | 1 => draw_command("set", choice),
        2 => draw_command("del", choice),
        3 => draw_command("mget", choice),
        _ => {
            std::iter::repeat_with(|| draw_any_command(choice)).find(|it| !it.starts_with("WATCH")).unwrap_or_default()
        }
    };
    let (start, count) = match choice.below(8) {
        0 => return format!("{MIXED}WATCH {}", choice.pick(&KEYS)),
        1 => (EXEC, choice.within((1, 2))),
        2..=4 => ("", 1),
        _ => ("", choice.within((2, 3))),
    };
    let mut commands: Vec<_> = (0..count).map(|_| one(choice)).collect();
    // After a listing, a small limit may refuse a write. If the answer is lost, the model could not tell.
    commands.sort_by_key(|command| command.starts_with("KEYS") || command.starts_with("SCAN"));
    format!("{MIXED}{start}{}", commands.join("; "))
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
struct State<'a> {
    keys: Keys<'a>,
    /// The watches whose key has not changed since: the reply to `WATCH`, and the key.
    unchanged: Vec<(&'a str, &'a str)>,
}

#[derive(Default)]
struct Mixed<'a>(std::marker::PhantomData<&'a str>);

impl<'a> Model for Mixed<'a> {
    type Input = &'a str;
    type Output = &'a str;
    type State = State<'a>;

    fn initial(&self) -> State<'a> {
        State::default()
    }

    fn step(&self, before: &State<'a>, script: &&'a str, answer: Option<&&'a str>) -> Option<State<'a>> {
        let (mut state, mut replies) = (before.clone(), answer.map(|answer| answer.split("; ")));
        if let Some(key) = script.strip_prefix("WATCH ") {
            state.unchanged.extend(answer.map(|watch| (*watch, key)));
            state.unchanged.sort_unstable();
            return Some(state);
        }
        if script.starts_with(EXEC) {
            match replies.as_mut().and_then(Iterator::next) {
                Some(CONFLICT) => return Some(state),
                Some(NO_WATCH) | None => {}
                Some(watch) => _ = state.unchanged.iter().find(|(known, _)| *known == watch)?,
            }
        }
        let mut transaction = std::mem::take(&mut state.keys);
        for command in script.trim_start_matches(EXEC).split("; ") {
            let reply = match &mut replies {
                Some(replies) => Some(replies.next()?),
                None => None,
            };
            let watched: Vec<_> = state.unchanged.iter().map(|(_, key)| transaction.item(key).cloned()).collect();
            transaction.fits(command, reply).then_some(())?;
            let mut watched = watched.iter();
            state.unchanged.retain(|(_, key)| watched.next().is_some_and(|old| old.as_ref() == transaction.item(key)));
        }
        state.keys = transaction.begin();
        replies.is_none_or(|mut replies| replies.next().is_none()).then_some(state)
    }
}

pub(super) fn check_mixed(history: &[Op<String, String>]) -> Verdict {
    let borrowed: Vec<Op<&str, &str>> = (history.iter())
        .map(|op| Op {
            client: op.client,
            called: op.called,
            input: op.input.trim_start_matches(MIXED),
            returned: op.returned.as_ref().map(|(at, answer)| (*at, answer.as_str())),
        })
        .collect();
    check(&Mixed::default(), &borrowed, 10_000)
}

#[cfg(test)]
mod tests {
    use super::super::drill::AGE_MS;
    use super::*;

    /// Whether these requests can have these answers, one after the other.
    fn fits(lines: &[(&str, &str)]) -> bool {
        let op = |(moment, (script, answer)): (u64, &(&str, &str))| Op {
            client: 0,
            called: 2 * moment,
            input: (*script).to_owned(),
            returned: Some((2 * moment + 1, (*answer).to_owned())),
        };
        check_mixed(&(0..).zip(lines).map(op).collect::<Vec<_>>()).is_linearizable()
    }

    #[test]
    fn a_command_alone_changes_the_deadline_for_later_ones() {
        let (set, getex) = (("SET x 7", "OK"), format!("GETEX x PX {AGE_MS}"));
        assert!(fits(&[set, (&getex, "7"), ("PERSIST x", "1")]));
        assert!(!fits(&[set, (&getex, "7"), ("PERSIST x", "0")]));
    }

    #[test]
    fn a_watched_key_that_has_changed_and_changed_back_is_a_conflict() {
        let between = |script, replies, answer| {
            fits(&[("SET x 7", "OK"), ("WATCH x", "w1"), (script, replies), ("EXEC; GET x", answer)])
        };
        assert!(between("INCR y; DECR y", "1; 0", "w1; 7"));
        assert!(between("INCR x; DECR x", "8; 7", CONFLICT));
        assert!(!between("INCR x; DECR x", "8; 7", "w1; 7"));
    }
}
