//! The adapter for a subject with a [model of its own](crate::Subject::check_model): calls and answers are texts.

use super::recorder::{Answer, Entry, Input, Interface, Output};
use super::{History, Judgement, SHOWN, Stamp};
use crate::histories::linearizability::{Op, Verdict};
use crate::model::findings::{Call, Checked, Finding};

/// Records an answer. Fails if the request had another one before.
pub(super) fn add_output(entry: &mut Entry, now: Stamp, output: String) -> Checked {
    match entry.answer(now, Output::Model(output)) {
        Answer::Differs { before: Output::Model(before), now: Output::Model(now) } => {
            Err(Finding::OtherOutput { id: entry.id, now, before }.boxed())
        }
        _ => Ok(()),
    }
}

/// `None` for a request that certainly had no effect.
fn op_of(entry: &Entry) -> Option<Op<String, String>> {
    let (Input::Model(input), called) = (&entry.input, entry.effective_from()?) else { return None };
    let returned = match &entry.returned {
        Some((at, Output::Model(output))) => Some((at.event, output.clone())),
        _ => None,
    };
    Some(Op { client: entry.id.client, called: called.event, input: input.clone(), returned })
}

impl History {
    /// Gives `check` the requests that may have had an effect.
    pub(super) fn check_model(&self, check: fn(&[Op<String, String>]) -> Verdict) -> Judgement {
        let (entries, history): (Vec<&Entry>, Vec<_>) =
            self.recorder.by_id(Interface::Model).filter_map(|entry| Some((entry, op_of(entry)?))).unzip();
        let stuck = match check(&history) {
            Verdict::Linearizable => return Judgement::Linearizable,
            Verdict::Unknown { keys } => return Judgement::LeftOpen(keys.len() as u64),
            Verdict::Violated(stuck) => stuck,
        };
        let line = |mark: char, index: usize| {
            let ((client, number), op) = (entries[index].id.shown(), &history[index]);
            let (to, output) =
                op.returned.as_ref().map_or(("?".to_owned(), "?"), |(at, output)| (at.to_string(), output));
            format!("\n{mark} client {client} #{number} [{}, {to}] {} ─▶ {output}", op.called, op.input)
        };
        let before = &stuck.linearized[stuck.linearized.len().saturating_sub(SHOWN)..];
        let order = before.iter().map(|index| line(' ', *index)).collect::<String>() + &line('✗', stuck.unplaced);
        let call = |op: &Op<String, String>| Call {
            events: [Some(op.called), op.returned.as_ref().map(|(at, _)| *at)],
            writer: None,
        };
        let calls = before.iter().chain([&stuck.unplaced]).map(|index| call(&history[*index])).collect();
        let returned = entries[stuck.unplaced].returned.as_ref();
        Judgement::Violated(
            Finding::NoOrderInModel { id: entries[stuck.unplaced].id, order, calls }.boxed(),
            returned.map_or(Stamp { event: 0, at_ns: 0 }, |(at, _)| *at),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::histories::linearizability::{Model, WORK, check};
    use crate::simulator::subject::RequestId;

    /// Each operation returns the next number.
    struct Counter;

    impl Model for Counter {
        type Input = String;
        type Output = String;
        type State = u32;

        fn initial(&self) -> u32 {
            0
        }

        fn step(&self, state: &u32, _: &String, output: Option<&String>) -> Option<u32> {
            output.is_none_or(|output| *output == state.to_string()).then_some(state + 1)
        }
    }

    #[test]
    fn an_unanswered_request_may_have_had_an_effect_and_a_refused_one_may_not() {
        let [first, second] = [0, 1].map(|client| RequestId { client, number: 0 });
        let at = |event| Stamp { event, at_ns: 0 };
        let mut history = History::default();
        for id in [first, second] {
            history.asked(id, None, Some("next".to_owned()), false);
            history.add_arrival(id, at(1));
        }
        let entry = history.recorder.find(Interface::Model, second).expect("it is recorded");
        let answers = ["1", "1", "2"].map(|answer| add_output(entry, at(5), answer.to_owned()).is_ok());
        assert_eq!(answers, [true, true, false], "a retry must get the same answer");
        assert!(matches!(history.check_model(|ops| check(&Counter, ops, WORK)), Judgement::Linearizable));
        history.refused(first);
        let Judgement::Violated(violation, shown_at) = history.check_model(|ops| check(&Counter, ops, WORK)) else {
            panic!("passed")
        };
        assert!(
            shown_at == at(5) && violation.text().ends_with("✗ client 2 #1 [1, 5] next ─▶ 1"),
            "{}",
            violation.text()
        );
    }
}
