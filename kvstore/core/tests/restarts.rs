//! What a server does first when it starts again on a real directory.

use std::path::Path;

use kvstore_core::replica::{Clock, Input, Outcome, Output, Query, Replica, Request, SnapshotPolicy};
use kvstore_core::storage::{Batch, Directory, DirectoryReader, FileOperation, recover};
use raft_core::{Config, LogPosition, Message, NodeId, ReadMode, RequestVote, Term, Time};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

const CLOCK: Clock = Clock { now: Time(0), wall_ms: 0 };

struct Server {
    directory: Directory,
    replica: Replica<DirectoryReader, ChaCha8Rng>,
}

impl Server {
    fn start(path: &Path) -> Self {
        let directory = Directory::open(path).expect("a directory of ours");
        let recovered = recover(&directory, 1, 1 << 16).expect("a log that is whole");
        let config = Config::new(NodeId(1), vec![NodeId(1), NodeId(2), NodeId(3)]);
        let policy = SnapshotPolicy { entries: None, growth_percent: 0 };
        let rng = ChaCha8Rng::seed_from_u64(1);
        let replica = Replica::new(&config, policy, recovered, directory.reader(), CLOCK.now, rng).expect("a server");
        Self { directory, replica }
    }

    fn step(&mut self, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        self.replica.step(CLOCK, input, &mut outputs);
        self.replica.flush(CLOCK, &mut outputs);
        outputs
    }

    fn is_asked_for_vote(&mut self) -> Vec<Output> {
        let (term, last) = (Term(1), LogPosition::default());
        let message = Message::RequestVote(RequestVote { term, last, priority: 0, is_transfer: false });
        self.step(Input::Receive { from: NodeId(2), message })
    }
}

fn write_in(outputs: &[Output]) -> Option<&Batch> {
    outputs.iter().find_map(|output| if let Output::Write(batch) = output { Some(batch) } else { None })
}

fn grants_vote(outputs: &[Output]) -> bool {
    let is_granted = |output: &Output| matches!(output, Output::Send { message: Message::RequestVoteReply(reply), .. } if reply.granted);
    outputs.iter().any(is_granted)
}

/// A kill during `fdatasync` leaves the same directory as one after it: what differs is whether a power failure takes the batch away.
#[test]
fn a_server_that_starts_again_writes_its_last_batch_again_before_it_votes() {
    let parent = tempfile::tempdir().expect("a directory");
    let path = parent.path().join("new/data/1");
    let mut server = Server::start(&path);
    assert!(server.replica.next_deadline() > Some(CLOCK.now), "a new server has nothing to repeat");
    let outputs = server.is_asked_for_vote();
    let vote = write_in(&outputs).expect("its vote").clone();
    server.directory.carry_out(&vote).expect("a disk that works");
    assert!(grants_vote(&server.step(Input::Written)));
    drop(server);

    let mut server = Server::start(&path);
    assert_eq!(server.replica.next_deadline(), Some(CLOCK.now), "the write is due at once");
    let outputs = server.is_asked_for_vote();
    assert_eq!(outputs.len(), 1, "nothing but the write");
    let again = write_in(&outputs).expect("the last batch").clone();
    let is_write = |operation: &&FileOperation| match operation {
        FileOperation::Write { .. } => true,
        // Without a wildcard: programs that embed the storage match on all operations.
        FileOperation::Create { .. } | FileOperation::Remove { .. } => false,
    };
    let written: Vec<_> = vote.log.iter().filter(is_write).cloned().collect();
    assert_eq!(again.log, written, "the same bytes in the same place, and nothing else");
    assert!(server.is_asked_for_vote().is_empty() && server.step(Input::DeadlineReached).is_empty());
    assert_eq!(server.replica.next_deadline(), None);
    let read = Request::Read { query: Query::Get("k".into()), mode: ReadMode::ReadIndex };
    let answers = server.step(Input::Request { id: 7, request: read });
    let is_refused =
        |output: &Output| matches!(output, Output::Answer { id: 7, outcome: Outcome::NotLeader { leader: None } });
    assert!(answers.iter().any(is_refused) && answers.len() == 1, "{answers:?}");

    server.directory.carry_out(&again).expect("a disk that works");
    assert!(server.step(Input::Written).is_empty());
    assert!(grants_vote(&server.is_asked_for_vote()), "it voted for the same candidate before");
}
