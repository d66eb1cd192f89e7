//! The adapter for a [workload](crate::workload): tells its clients when a call begins, is repeated and ends.

use super::recorder::{Input, Interface, Output};
use super::{History, Stamp};
use crate::base::NodeId;
use crate::histories::workload::{Call, Moment, Progress, Reply};
use crate::simulator::subject::RequestId;

impl From<Stamp> for Moment {
    fn from(at: Stamp) -> Self {
        Self { order: at.event, ns: Some(at.at_ns) }
    }
}

impl History {
    /// Records that an attempt of `call` arrives at `node`.
    #[inline(never)]
    pub(super) fn add_call(&mut self, call: &Call, node: NodeId, now: Stamp) {
        let (Some(clients), id) = (&mut self.workload, RequestId { client: call.client, number: call.number }) else {
            return;
        };
        let Some(entry) = self.recorder.find(Interface::Workload, id) else {
            return self.recorder.add(id, Input::Workload(clients.began(call, node, now.into())), Some(now));
        };
        entry.add_attempt();
        if let (Input::Workload(index), false) = (&entry.input, entry.has_ended()) {
            clients.repeated(call.client, *index);
        }
    }

    /// Called when a node answers or refuses a call. An error says that the reply is of the wrong kind.
    pub(crate) fn replied(&mut self, id: RequestId, reply: Reply, now: Stamp) -> Result<Progress, String> {
        let (Some(clients), Some(entry)) = (&mut self.workload, self.recorder.find(Interface::Workload, id)) else {
            return Ok(Progress::None);
        };
        let Input::Workload(index) = entry.input else { return Ok(Progress::None) };
        if !clients.accepts(index, &reply)? || entry.has_ended() {
            return Ok(Progress::None);
        }
        if reply == Reply::Failed {
            entry.refuse();
        } else {
            entry.answer(now, Output::Workload);
        }
        Ok(if entry.has_ended() { clients.ended(id.client, index, reply, now.into()) } else { Progress::None })
    }

    /// Called after a node has refused a call. The client turns to another node.
    pub(crate) fn end_session_of(&mut self, id: RequestId, now: Stamp) {
        if let (Some(clients), Some(entry)) = (&mut self.workload, self.recorder.find(Interface::Workload, id))
            && let Input::Workload(index) = entry.input
        {
            clients.end_session_of(id.client, index, now.into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::histories::workload::{Action, Kind, Rules};

    const ID: RequestId = RequestId { client: 0, number: 0 };
    const NOW: Stamp = Stamp { event: 1, at_ns: 0 };

    fn arrive(history: &mut History) {
        let call = Call { client: 0, number: 0, action: Action::Add { value: 1 }, is_final: false };
        history.add_call(&call, NodeId(0), NOW);
    }

    /// How the call has ended after `reply`.
    fn end_after(history: &mut History, reply: Reply) -> Option<Reply> {
        history.replied(ID, reply, NOW).expect("the reply fits");
        let [op] = &history.calls().expect("a workload").ops[..] else { panic!("all attempts are one operation") };
        op.end.clone().map(|(_, reply)| reply)
    }

    #[test]
    fn a_call_fails_only_when_all_its_attempts_have_failed() {
        let mut history = History::new(Some(Rules::new(Kind::Set)));
        arrive(&mut history);
        arrive(&mut history);
        assert_eq!(end_after(&mut history, Reply::Failed), None);
        assert_eq!(end_after(&mut history, Reply::Failed), Some(Reply::Failed));
    }

    #[test]
    fn another_attempt_opens_a_failed_call_but_not_an_answered_one() {
        let mut history = History::new(Some(Rules::new(Kind::Set)));
        for (reply, end) in [(Reply::Failed, Reply::Failed), (Reply::Done, Reply::Done), (Reply::Failed, Reply::Done)] {
            arrive(&mut history);
            assert_eq!(end_after(&mut history, reply), Some(end));
        }
    }
}
