//! Nodes without a world: a user's own tests step them, and record the outputs.

use sim::choices::Choices;
use sim::{
    Choice, Disk, Input, NodeId, NodeSet, Operation, Outputs, PassedOn, RequestId, Response, Setup, Subject, WriteError,
};

use crate::raft::{Command, RaftDisk, Server, Settings, Verb};
use crate::sequencer::{Positions, Sequencer};

/// Records the outputs of a node.
#[derive(Debug, Default)]
struct Heard {
    sent: usize,
    written: usize,
    answers: Vec<String>,
    given_up: Vec<RequestId>,
    ended_operations: usize,
    exercised: Vec<u8>,
    complaints: Vec<String>,
}

impl<S: Subject> Outputs<S> for Heard {
    fn send(&mut self, _: NodeId, _: S::Message) {
        self.sent += 1;
    }

    fn write(&mut self, _: <S::Disk as Disk>::Write) {
        self.written += 1;
    }

    fn respond(&mut self, id: RequestId, response: Response<S::Answer>) {
        self.answers.push(match response {
            Response::Done { answer, index } => format!("{id:?} {answer:?} at {index:?}"),
            Response::NotLeader { leader } => format!("ask {leader:?}"),
            Response::NoEffect => "no effect".to_owned(),
        });
    }

    fn give_up(&mut self, id: RequestId) {
        self.given_up.push(id);
    }

    fn end_operation(&mut self) {
        self.ended_operations += 1;
    }

    fn exercised(&mut self, feature: u8) {
        self.exercised.push(feature);
    }

    fn refuse(&mut self, reason: String) {
        self.complaints.push(reason);
    }

    fn stop(&mut self, reason: String) {
        self.complaints.push(reason);
    }
}

fn jitter() -> Choice {
    Choices::new(1).plan()
}

#[test]
fn a_lone_server_leads_and_answers() {
    let settings = Settings::default();
    let members = NodeSet::default().with(NodeId(0));
    let setup = Setup { node: NodeId(0), nodes: 1, members, now_ns: 0, settings: &settings, jitter: jitter() };
    let mut server = Server::start(setup, &RaftDisk::default()).expect("an empty disk");
    let mut heard = Heard::default();
    let timeout_ns = server.deadline_ns().expect("it waits to campaign");
    server.step(timeout_ns, Input::DeadlineReached, &mut heard);
    let id = RequestId { client: 0, number: 0 };
    let command = Command { id, key: 1, verb: Verb::Put };
    let mut completed = 0;
    let mut write_all = |server: &mut Server, heard: &mut Heard| {
        while completed < heard.written {
            completed += 1;
            server.step(timeout_ns, Input::Written, heard);
        }
    };
    write_all(&mut server, &mut heard);
    server.step(timeout_ns, Input::Request { id, command }, &mut heard);
    write_all(&mut server, &mut heard);
    let operation = Operation::TransferLeadership { to: NodeId(1) };
    server.step(timeout_ns, Input::Operate { operation }, &mut heard);
    assert_eq!(heard.answers, ["RequestId { client: 0, number: 0 } Done at Some(2)"]);
    assert_eq!((heard.sent, heard.ended_operations, heard.exercised.as_slice()), (0, 1, [0].as_slice()));
    assert!(heard.complaints.is_empty() && heard.given_up.is_empty());
    assert!(!server.write_failed(timeout_ns, WriteError::Io, &mut heard));
}

#[test]
fn a_subject_passes_on_what_the_one_within_asks_for() {
    let members = NodeSet::all(3);
    let setup = Setup { node: NodeId(1), nodes: 3, members, now_ns: 0, settings: &(), jitter: jitter() };
    let mut within = Sequencer::<true>::start(setup, &Positions::default()).expect("an empty disk");
    let mut heard = Heard::default();
    let request: Input<Sequencer<false>> = Input::Request { id: RequestId { client: 3, number: 4 }, command: 5 };
    within.step(1, request.handed_on(), &mut PassedOn::<Sequencer<false>, _>::new(&mut heard));
    assert_eq!(heard.answers, ["ask Some(n1)"]);
}
