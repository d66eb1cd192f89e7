//! A Raft has its own healed phase. The final reads come after it.

use sim::subject::{LogEntry, Observation, RequestId};
use sim::workload::{Action, Call, Guarantee, Reply, Workload};
use sim::{Campaign, CampaignReport, Disk, Input, Nemesis, NodeId, Outputs, Response, Scenario, Setup, Subject};

use crate::small_raft::raft::{ELECTION_TIMEOUT_NS, Mistake, Raft};

/// The command of a log entry has the element in its lowest bits, or 0 for a read.
const ELEMENTS: u64 = 1 << 16;

/// A set whose calls all go through the log. If it is `FORGETFUL`, reads lack every third element.
struct Set<const FORGETFUL: bool>(Raft);

/// The outputs of the Raft, and the requests that it has committed.
struct Inner<'a, const FORGETFUL: bool>(&'a mut dyn Outputs<Set<FORGETFUL>>, Vec<(RequestId, Response<()>)>);

impl<const FORGETFUL: bool> Outputs<Raft> for Inner<'_, FORGETFUL> {
    fn send(&mut self, to: NodeId, message: <Raft as Subject>::Message) {
        self.0.send(to, message);
    }
    fn write(&mut self, write: <<Raft as Subject>::Disk as Disk>::Write) {
        self.0.write(write);
    }
    fn respond(&mut self, id: RequestId, response: Response<()>) {
        self.1.push((id, response));
    }
    fn give_up(&mut self, _: RequestId) {}
    fn end_operation(&mut self) {}
    fn exercised(&mut self, _: u8) {}
    fn refuse(&mut self, _: String) {}
    fn stop(&mut self, reason: String) {
        self.0.stop(reason);
    }
}

impl<const FORGETFUL: bool> Subject for Set<FORGETFUL> {
    type Settings = Mistake;
    type Message = <Raft as Subject>::Message;
    type Command = Call;
    type Answer = Reply;
    type Disk = <Raft as Subject>::Disk;

    const NAME: &'static str = "set";
    const WORKLOAD: Option<Workload> = Some(Workload::set().promises(Guarantee::Eventual));

    fn start(setup: Setup<'_, Mistake>, disk: &Self::Disk) -> Result<Self, String> {
        Raft::start(setup, disk).map(Self)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Request { id, command } => Input::Request { id, command: Self::command_digest(&command) },
            Input::Written => Input::Written,
            _ => Input::DeadlineReached,
        };
        let mut inner = Inner(out, Vec::new());
        self.0.step(now_ns, input, &mut inner);
        for (id, response) in inner.1 {
            out.respond(
                id,
                match response {
                    Response::Done { index, .. } => Response::Done { answer: self.reply(index.unwrap_or(0)), index },
                    Response::NotLeader { leader } => Response::NotLeader { leader },
                    Response::NoEffect => Response::NoEffect,
                },
            );
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.0.deadline_ns()
    }

    fn command_digest(call: &Call) -> u64 {
        call.digest() * ELEMENTS + if let Action::Add { value } = call.action { value } else { 0 }
    }

    fn observe(&mut self) -> Option<Observation> {
        self.0.observe()
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.0.log_entry(index)
    }
}

impl<const FORGETFUL: bool> Set<FORGETFUL> {
    fn reply(&self, index: u64) -> Reply {
        let element = |index| self.log_entry(index).map(|entry| entry.digest % ELEMENTS).filter(|element| *element > 0);
        match element(index) {
            Some(_) => Reply::Done,
            None => Reply::Values((1..index).filter_map(element).filter(|value| !FORGETFUL || value % 3 > 0).collect()),
        }
    }

    fn campaign() -> CampaignReport {
        let scenario = Scenario::<Self>::standard("raft", Nemesis::raft(), Mistake::Nothing, ELECTION_TIMEOUT_NS);
        Campaign { seeds: 0..20, jobs: 1, fail_fast: true }.run(&scenario, |_| true).expect("the plans are valid")
    }
}

#[test]
fn the_final_reads_of_a_raft_find_a_loss_above_its_log() {
    let report = Set::<false>::campaign();
    assert_eq!((report.failures, report.totals.recoveries), (vec![], 20));
    let (_, failure) = Set::<true>::campaign().failures.pop().expect("some run fails");
    assert!(failure.detail.starts_with("lost: "), "{failure:?}");
}
