//! The model of scripts for the linearizability checker. It shares no code with the server.
//!
//! A script takes effect at one moment, including its read after `WATCH`, or reports a conflict and has no effect. The clocks of
//! a run differ, so the model has no time: a key with a short life may expire between any two scripts. It never comes back.

use sim::linearizability::{Model, Op, Verdict, check};

use super::script::{CONFLICT, LASTING_MS};

/// The limit of steps for each pair of keys.
const STEPS: u64 = 10_000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Life {
    Endless,
    Short,
    Lasting,
}

impl Life {
    fn of_ms(ms: i64) -> Self {
        if ms.unsigned_abs() > LASTING_MS / 2 { Self::Lasting } else { Self::Short }
    }
}

/// The value and the life of a key, if it exists.
type Slot = Option<(i64, Life)>;

/// One command of a script.
struct Step {
    name: String,
    /// Which pair of keys, and which of the two.
    pair: u64,
    side: usize,
    numbers: Vec<i64>,
}

/// A reply as a number. `None` stands for `nil` and `OK`. A list of keys has a bit for each side.
type Said = Option<i64>;

impl Step {
    /// Parses one command of a script before the history is checked: a name, a key, then numbers.
    /// A key is a side and the number of a pair: `b3` is side 1 of pair 3, and `a3` is side 0. `[ab]3` is the pattern for both.
    fn parse(line: &str) -> Self {
        let mut words = line.split(' ');
        let (name, key) = (words.next().unwrap_or_default().to_owned(), words.next().unwrap_or_default());
        let pair = key.chars().last().and_then(|digit| digit.to_digit(10)).map_or(0, u64::from);
        Self {
            name,
            pair,
            side: usize::from(key.starts_with('b')),
            numbers: words.filter_map(|word| word.parse().ok()).collect(),
        }
    }

    /// Changes `slots`, and returns whether the command can have this reply. Any reply will do if it is not known.
    fn run(&self, slots: &mut [Slot; 2], reply: Option<Said>) -> bool {
        let listed = i64::from(slots[0].is_some()) + 2 * i64::from(slots[1].is_some());
        let slot = &mut slots[self.side];
        let value = slot.map(|(value, _)| value);
        let (expected, after) = match (self.name.as_str(), self.numbers.as_slice(), *slot) {
            ("WATCH", [], same) => (None, same),
            ("KEYS", [], same) => (Some(listed), same),
            ("GET", [], same) => (value, same),
            ("GETDEL", [], _) => (value, None),
            ("SET", [new], _) => (None, Some((*new, Life::Endless))),
            ("PSETEX", [ms, new], _) => (None, Some((*new, Life::of_ms(*ms)))),
            ("SETNX", [new], None) => (Some(1), Some((*new, Life::Endless))),
            ("INCRBY", [amount], old) => {
                let (value, life) = old.unwrap_or((0, Life::Endless));
                (Some(value + amount), Some((value + amount, life)))
            }
            ("PEXPIRE", [ms], Some((value, _))) => (Some(1), Some((value, Life::of_ms(*ms)))),
            ("PEXPIREAT", [], Some((value, _))) => (Some(1), Some((value, Life::Short))),
            ("PERSIST", [], Some((value, Life::Short | Life::Lasting))) => (Some(1), Some((value, Life::Endless))),
            ("SETNX" | "PEXPIRE" | "PERSIST", _, same) => (Some(0), same),
            ("PTTL", [], None) => (Some(-2), None),
            ("PTTL", [], same @ Some((_, Life::Endless))) => (Some(-1), same),
            ("PTTL", [], Some((_, life))) => {
                return reply.is_none_or(|ms| ms.is_some_and(|ms| ms > 0 && Life::of_ms(ms) == life));
            }
            _ => return false,
        };
        *slot = after;
        reply.is_none_or(|reply| reply == expected)
    }
}

struct Pairs;

impl Model for Pairs {
    type Input = Vec<Step>;
    /// `None` for a conflict.
    type Output = Option<Vec<Said>>;
    /// All contents of the two keys that fit the answers so far, in order.
    type State = Vec<[Slot; 2]>;

    fn initial(&self) -> Self::State {
        vec![[None; 2]]
    }

    fn key(&self, script: &Vec<Step>) -> u64 {
        script[0].pair
    }

    fn step(&self, state: &Self::State, script: &Vec<Step>, output: Option<&Self::Output>) -> Option<Self::State> {
        let replies = match output {
            Some(None) => return (script[0].name == "WATCH").then(|| state.clone()),
            Some(Some(replies)) if replies.len() != script.len() => return None,
            output => output.and_then(Option::as_ref),
        };
        let fates = |slot: Slot| std::iter::once(slot).chain(matches!(slot, Some((_, Life::Short))).then_some(None));
        let before = state.iter().flat_map(|&[a, b]| fates(a).flat_map(move |a| fates(b).map(move |b| [a, b])));
        let run = |mut slots: [Slot; 2]| {
            let mut steps = script.iter().enumerate();
            steps.all(|(index, step)| step.run(&mut slots, replies.map(|all| all[index]))).then_some(slots)
        };
        let mut after: Self::State = before.filter_map(run).collect();
        after.sort_unstable();
        after.dedup();
        (!after.is_empty()).then_some(after)
    }
}

/// Checks a history of scripts and their answers.
pub(super) fn check_scripts(history: &[Op<String, String>]) -> Verdict {
    // An error is left out, so that the number of replies does not fit.
    let said = |word: &str| match word {
        "nil" | "OK" => Some(None),
        _ if word.starts_with('[') => Some(Some(i64::from(word.contains('a')) + 2 * i64::from(word.contains('b')))),
        _ => word.parse().ok().map(Some),
    };
    let replies = |answer: &str| (answer != CONFLICT).then(|| answer.split("; ").filter_map(said).collect());
    let parse = |op: &Op<String, String>| Op {
        client: op.client,
        called: op.called,
        input: op.input.split("; ").map(Step::parse).collect(),
        returned: op.returned.as_ref().map(|(at, answer)| (*at, replies(answer))),
    };
    check(&Pairs, &history.iter().map(parse).collect::<Vec<_>>(), STEPS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether these scripts can have these answers, one after the other.
    fn fits(lines: &[(&str, &str)]) -> bool {
        let op = |(moment, (script, answer)): (u64, &(&str, &str))| Op {
            client: 0,
            called: 2 * moment,
            input: (*script).to_owned(),
            returned: Some((2 * moment + 1, (*answer).to_owned())),
        };
        check_scripts(&(0..).zip(lines).map(op).collect::<Vec<_>>()).is_linearizable()
    }

    #[test]
    fn only_a_key_with_a_short_life_expires_and_it_never_comes_back() {
        let short = ("PSETEX a0 40 7", "OK");
        assert!(fits(&[short, ("GET a0; PTTL a0", "7; 12"), ("GET a0", "nil")]));
        assert!(!fits(&[short, ("GET a0", "nil"), ("GET a0", "7")]));
        assert!(!fits(&[short, ("GET a0; PTTL a0", "7; -2")]), "it expires in the middle of a transaction");
        assert!(!fits(&[short, ("INCRBY a0 1; PTTL a0", "8; -1")]), "it loses its deadline");
        assert!(!fits(&[short, ("PERSIST a0", "1"), ("GET a0", "nil")]));
        assert!(!fits(&[(&format!("PSETEX a0 {LASTING_MS} 7"), "OK"), ("GET a0", "nil")]));
    }

    #[test]
    fn a_transaction_takes_effect_whole_and_once_or_reports_a_conflict() {
        let (transfer, watching) = (("INCRBY a0 1; INCRBY b0 -1", "1; -1"), "WATCH a0; GET a0; GET a0; SET b0 5");
        assert!(fits(&[transfer, (watching, CONFLICT), ("GET a0; GET b0", "1; -1")]));
        assert!(!fits(&[transfer, ("GET a0; GET b0", "1; nil")]));
        assert!(!fits(&[transfer, ("GET a0; GET b0", "2; -2")]));
        assert!(!fits(&[transfer, (watching, "OK; nil; 1; OK")]), "the watched key has changed");
        assert!(!fits(&[(watching, CONFLICT), ("GET b0", "5")]));
        assert!(fits(&[transfer, ("KEYS [ab]0", "[a0, b0]")]) && !fits(&[transfer, ("KEYS [ab]0", "[b0]")]));
    }
}
