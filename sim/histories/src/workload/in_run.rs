//! Connects the clients of a workload, and its checker, to the history of a run.

use std::any::Any;

use super::{Clients, History, Moment, Op, Report};
use sim_engine::base::{Choice, NodeId};
use sim_engine::histories::workload::{Call, Reply, Rules};
use sim_engine::model::findings::{Failure, Finding};
use sim_engine::simulator::trace::history::{Counted, Progress, ShownRequest, Stamp, WorkloadClients, WorkloadVerdict};

/// The largest number of cases of an anomaly that a failure describes. `check` shows all losses.
const MAX_CASES: usize = 8;

/// The clients for a run.
pub(crate) fn clients(rules: Rules) -> Box<dyn WorkloadClients> {
    Box::new(InRun { clients: Clients::new(rules), first_case: None })
}

#[derive(Clone, PartialEq, Debug)]
struct InRun {
    clients: Clients,
    /// The first case of the anomaly with which the run has failed.
    first_case: Option<String>,
}

impl From<Stamp> for Moment {
    fn from(at: Stamp) -> Self {
        Self { order: at.event, ns: Some(at.at_ns) }
    }
}

impl WorkloadClients for InRun {
    fn rules(&self) -> Rules {
        self.clients.rules
    }

    fn draw(&self, client: u16, number: u32, choice: &mut Choice) -> Call {
        self.clients.draw(client, number, choice)
    }

    fn is_granted(&self, client: u16) -> bool {
        self.clients.is_granted(client)
    }

    fn sent(&mut self, call: &Call) {
        self.clients.sent(call);
    }

    fn began(&mut self, call: &Call, node: NodeId, now: Stamp) -> u32 {
        self.clients.began(call, node, now.into())
    }

    fn repeated(&mut self, client: u16, index: u32) {
        self.clients.repeated(client, index);
    }

    fn accepts(&self, index: u32, reply: &Reply) -> Result<bool, String> {
        self.clients.accepts(index, reply)
    }

    fn ended(&mut self, client: u16, index: u32, reply: Reply, now: Stamp) -> Progress {
        self.clients.ended(client, index, reply, now.into())
    }

    fn end_sessions(&mut self, node: Option<NodeId>, now: Stamp) {
        self.clients.end_sessions(node, now.into());
    }

    fn end_session_of(&mut self, client: u16, index: u32, now: Stamp) {
        self.clients.end_session_of(client, index, now.into());
    }

    fn begin_final_reads(&mut self, nodes: u8) {
        self.clients.begin_final_reads(nodes);
    }

    fn reads_at_end(&self) -> bool {
        self.clients.reads_at_end()
    }

    fn verdict(&mut self) -> WorkloadVerdict {
        let report = self.clients.check();
        self.verdict_of(&report)
    }

    fn verdict_so_far(&mut self) -> WorkloadVerdict {
        self.verdict_of(&self.clients.check_so_far())
    }

    fn count(&self, counted: Counted) -> (usize, usize) {
        let is_counted = |op: &&Op| match counted {
            Counted::All => true,
            Counted::Reads => op.action.is_read(),
            Counted::Writes => op.is_write(),
        };
        let ops = self.clients.history.ops.iter().filter(is_counted);
        ops.fold((0, 0), |(asked, answered), op| (asked + 1, answered + usize::from(op.reply().is_some())))
    }

    fn result(&self, index: u32) -> (&'static str, bool) {
        let op = self.clients.history.op(index);
        (op.action.name(), op.reply().is_some())
    }

    fn json_lines(&self) -> Vec<String> {
        self.clients.history.json_lines()
    }

    fn calls_of(&self, failure: &Failure, most: usize) -> Vec<ShownRequest> {
        let calls = &self.clients.history;
        let shown = |op: &Op| shown(calls, op);
        let is_at_fault = |call: &ShownRequest| call.answered.unwrap_or(call.called) == failure.event;
        let Some(at_fault) = calls.ops.iter().map(shown).find(is_at_fault) else { return Vec::new() };
        let others = calls.named_in(self.first_case.as_ref().unwrap_or(&failure.detail), most).into_iter().map(shown);
        [at_fault].into_iter().chain(others.filter(|call| !is_at_fault(call))).take(most).collect()
    }

    fn copied(&self) -> Box<dyn WorkloadClients> {
        Box::new(self.clone())
    }

    fn equals(&self, other: &dyn WorkloadClients) -> bool {
        (other as &dyn Any).downcast_ref() == Some(self)
    }
}

impl InRun {
    /// Also keeps the first case of an anomaly, for the report of the run.
    fn verdict_of(&mut self, report: &Report) -> WorkloadVerdict {
        let Some(finding) = report.findings.first() else {
            return match report.doubt {
                _ if report.is_excused => WorkloadVerdict::Excused,
                Some(_) => WorkloadVerdict::Undecided(Finding::Undecided { report: report.text(0) }.boxed()),
                None => WorkloadVerdict::Valid,
            };
        };
        self.first_case = finding.cases.first().cloned();
        let op = &self.clients.history.ops[finding.op as usize];
        let at = op.end.as_ref().map_or(op.called, |(at, _)| *at);
        let anomaly = Finding::Anomaly { report: report.text(MAX_CASES) };
        WorkloadVerdict::Violated(anomaly.boxed(), Stamp { event: at.order, at_ns: at.ns.unwrap_or(0) })
    }
}

fn shown(calls: &History, op: &Op) -> ShownRequest {
    ShownRequest {
        called: op.called.order,
        answered: op.end.as_ref().map(|(at, _)| at.order),
        answer: op.end.as_ref().map(|(_, reply)| calls.reply_in_words(reply)),
        whole: calls.transaction_in_words(op),
        is_final: op.is_final,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_engine::base::RequestId;
    use sim_engine::histories::workload::{Action, Kind};
    use sim_engine::simulator::trace::History as RunHistory;

    const ID: RequestId = RequestId { client: 0, number: 0 };
    const NOW: Stamp = Stamp { event: 1, at_ns: 0 };

    fn new_history() -> RunHistory {
        RunHistory::new(Some(clients(Rules::new(Kind::Set))))
    }

    fn arrive(history: &mut RunHistory) {
        let call = Call::new(0, 0, Action::Add { value: 1 }, false);
        history.add_call(&call, NodeId(0), NOW);
    }

    /// How the call has ended after `reply`.
    fn end_after(history: &mut RunHistory, reply: Reply) -> Option<Reply> {
        history.replied(ID, reply, NOW).expect("the reply fits");
        let clients: &dyn Any = history.workload.as_deref().expect("a workload");
        let in_run: &InRun = clients.downcast_ref().expect("the clients of `new_history`");
        let [op] = &in_run.clients.history.ops[..] else { panic!("all attempts are one operation") };
        op.end.clone().map(|(_, reply)| reply)
    }

    #[test]
    fn a_call_fails_only_when_all_its_attempts_have_failed() {
        let mut history = new_history();
        arrive(&mut history);
        arrive(&mut history);
        assert_eq!(end_after(&mut history, Reply::Failed), None);
        assert_eq!(end_after(&mut history, Reply::Failed), Some(Reply::Failed));
    }

    #[test]
    fn another_attempt_opens_a_failed_call_but_not_an_answered_one() {
        let mut history = new_history();
        for (reply, end) in [(Reply::Failed, Reply::Failed), (Reply::Done, Reply::Done), (Reply::Failed, Reply::Done)] {
            arrive(&mut history);
            assert_eq!(end_after(&mut history, reply), Some(end));
        }
    }
}
