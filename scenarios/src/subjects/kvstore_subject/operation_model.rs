//! The model of the operations for which the simulator's own model has no verb. They have keys of their own.

use kvstore_core::{Answer, Bytes, Condition, Operation};
use sim::linearizability::{Model, Op, Verdict, check};

/// Begins the names of these keys.
pub(super) const PREFIX: &str = "beside";

/// An operation as text: its key, its name and its arguments, with `|` between them. `None` for all other keys.
pub(super) fn input(operation: &Operation) -> Option<String> {
    let (key, rest) = match operation {
        Operation::Put { key, value, condition, wants_old } => {
            let name = match condition {
                Condition::Always => "put",
                Condition::IfAbsent => "put if absent",
                Condition::IfPresent => "put if present",
            };
            (key, format!("{name}|{}|{}", value.display(), if *wants_old { "get" } else { "" }))
        }
        Operation::Remove { keys } => (keys.first()?, "remove".to_owned()),
        Operation::Append { key, value } => (key, format!("append|{}", value.display())),
        Operation::CompareAndSet { key, expected: None, value } => (key, format!("cas|{}", value.display())),
        _ => return None,
    };
    key.starts_with(PREFIX.as_bytes()).then(|| format!("{}|{rest}", key.display()))
}

/// An answer as text.
pub(super) fn output(answer: &Answer) -> String {
    match answer {
        Answer::Value(text) => String::from_utf8_lossy(text).into_owned(),
        other => format!("{other:?}"),
    }
}

struct Register;

impl Model for Register {
    type Input = String;
    type Output = String;
    type State = Option<String>;

    fn initial(&self) -> Self::State {
        None
    }

    fn key(&self, input: &String) -> u64 {
        kvstore_core::checksum(input.split('|').next().unwrap_or_default().as_bytes())
    }

    fn step(&self, old: &Self::State, input: &String, said: Option<&String>) -> Option<Self::State> {
        // The session has refused it.
        if said.is_some_and(|said| said == "SessionExpired" || said == "AnsweredBefore") {
            return Some(old.clone());
        }
        let found = old.as_deref().map(Bytes::from);
        let (answer, new) = match input.split('|').skip(1).collect::<Vec<_>>()[..] {
            ["remove"] => (Answer::Removed(old.is_some().into()), None),
            ["append", more] => {
                let value = old.clone().unwrap_or_default() + more;
                (Answer::Length(value.len() as u64), Some(value))
            }
            ["cas", value] if old.is_none() => (Answer::Done, Some(value.to_owned())),
            ["cas", _] => (Answer::Differs(found), old.clone()),
            [name, value, get] => {
                let is_set = name != if old.is_some() { "put if absent" } else { "put if present" };
                let plain = if is_set { Answer::Done } else { Answer::NotSet };
                let answer = if get.is_empty() { plain } else { Answer::Old { value: found, is_set } };
                (answer, if is_set { Some(value.to_owned()) } else { old.clone() })
            }
            _ => return None,
        };
        said.is_none_or(|said| *said == output(&answer)).then_some(new)
    }
}

pub(super) fn check_operations(history: &[Op<String, String>]) -> Verdict {
    check(&Register, history, 10_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_put_obeys_its_condition_and_returns_the_old_value() {
        let fits = |old: Option<&str>, input: &str, answer| {
            Register.step(&old.map(str::to_owned), &input.to_owned(), Some(&output(&answer)))
        };
        assert_eq!(fits(Some("a"), "k|put if absent|b|", Answer::NotSet), Some(Some("a".to_owned())));
        assert_eq!(fits(Some("a"), "k|put if absent|b|", Answer::Done), None);
        assert_eq!(fits(None, "k|put if present|b|", Answer::Done), None);
        assert_eq!(fits(Some("a"), "k|put|b|get", Answer::Old { value: Some("b".into()), is_set: true }), None);
        assert_eq!(fits(None, "k|remove", Answer::Removed(1)), None);
    }
}
