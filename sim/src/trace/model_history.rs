//! The operations of clients that a subject judges with a [model of its own](crate::Subject::check_model).

use std::collections::BTreeMap;

use super::history::{Judgement, SHOWN, Stamp};
use crate::findings::Call;
use crate::findings::{Checked, Finding};
use crate::linearizability::{Op, Verdict};
use crate::subject::RequestId;

#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct ModelHistory(BTreeMap<RequestId, Request>);

/// All attempts of a request, from the first arrival at a node to the first answer.
#[derive(Clone, PartialEq, Debug)]
struct Request {
    input: String,
    called: Option<Stamp>,
    returned: Option<(Stamp, String)>,
    /// The number of attempts that were not refused.
    open_attempts: u32,
}

impl ModelHistory {
    /// Records that a client sends a request, for the first time or again.
    pub(crate) fn asked(&mut self, id: RequestId, input: &str) {
        let new = || Request { input: input.to_owned(), called: None, returned: None, open_attempts: 0 };
        self.0.entry(id).or_insert_with(new).open_attempts += 1;
    }

    /// The number of requests.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    #[inline]
    pub(crate) fn arrived(&mut self, id: RequestId, now: Stamp) {
        if let Some(request) = self.0.get_mut(&id) {
            request.called.get_or_insert(now);
        }
    }

    pub(crate) fn refused(&mut self, id: RequestId) {
        if let Some(request) = self.0.get_mut(&id) {
            request.open_attempts = request.open_attempts.saturating_sub(1);
        }
    }

    /// Records an answer. Fails if the same request had another answer before.
    pub(crate) fn done(&mut self, id: RequestId, now: Stamp, output: impl FnOnce() -> Option<String>) -> Checked {
        let Some((request, Some(output))) = self.0.get_mut(&id).map(|request| (request, output())) else {
            return Ok(());
        };
        let (_, first) = request.returned.get_or_insert_with(|| (now, output.clone()));
        if *first == output {
            return Ok(());
        }
        Err(Finding::OtherOutput { id, now: output, before: first.clone() }.boxed())
    }

    /// Gives `check` the requests that may have had an effect.
    pub(crate) fn judge(&self, check: fn(&[Op<String, String>]) -> Verdict) -> Judgement {
        let effective = self.0.iter().filter(|(_, request)| request.returned.is_some() || request.open_attempts > 0);
        let (ids, history): (Vec<RequestId>, Vec<_>) = effective
            .filter_map(|(id, Request { input, called, returned, .. })| {
                let returned = returned.clone().map(|(at, output)| (at.event, output));
                Some((*id, Op { client: id.client, called: (*called)?.event, input: input.clone(), returned }))
            })
            .unzip();
        let stuck = match check(&history) {
            Verdict::Linearizable => return Judgement::Linearizable,
            Verdict::Unknown { keys } => return Judgement::LeftOpen(keys.len() as u64),
            Verdict::Violated(stuck) => stuck,
        };
        let line = |mark: char, index: usize| {
            let ((client, number), op) = (ids[index].shown(), &history[index]);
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
        let returned = self.0[&ids[stuck.unplaced]].returned.as_ref();
        Judgement::Violated(
            Finding::NoOrderInModel { id: ids[stuck.unplaced], order, calls }.boxed(),
            returned.map_or(Stamp { event: 0, at_ns: 0 }, |(at, _)| *at),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::linearizability::{Model, WORK, check};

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
        let mut history = ModelHistory::default();
        for id in [first, second] {
            history.asked(id, "next");
            history.arrived(id, at(1));
        }
        let answers = ["1", "1", "2"].map(|answer| history.done(second, at(5), || Some(answer.to_owned())).is_ok());
        assert_eq!(answers, [true, true, false], "a retry must get the same answer");
        assert!(matches!(history.judge(|ops| check(&Counter, ops, WORK)), Judgement::Linearizable));
        history.refused(first);
        let Judgement::Violated(violation, shown_at) = history.judge(|ops| check(&Counter, ops, WORK)) else {
            panic!("passed")
        };
        assert!(
            shown_at == at(5) && violation.text().ends_with("✗ client 2 #1 [1, 5] next ─▶ 1"),
            "{}",
            violation.text()
        );
    }
}
