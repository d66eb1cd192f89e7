//! `kvstore` as a library: the state machine, one server on files in memory, and the files of an older version.

use std::io;
use std::path::Path;

use kvstore::cluster_files::{ClusterFiles, MOST_SERVERS, Timeouts};
use kvstore::replica::{Clock, Found, Input, Outcome, Output, Query, Replica, Request, SnapshotPolicy};
use kvstore::storage::{
    Batch, FileName, FileOperation, Files, MemoryFiles, Record, Recovered, Report, SECTOR, StorageError, Stored,
    batch_in, recover, stored,
};
use kvstore::{
    Answer, Bytes, Command, Condition, LONGEST_KEY, LONGEST_VALUE, Malformed, Operation, Stamp, StateMachine, checksum,
    decode_message, encode_message,
};
use raft_core::{Config, Message, NodeId, ReadMode, RoleName, Term, Time, TimeoutNow};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

const ID: u64 = 1;
const SEGMENT_BYTES: u64 = 8 << 10;

/// A cluster of one server. Its disk completes each write at once.
struct Server {
    replica: Replica<MemoryFiles, ChaCha8Rng>,
    clock: Clock,
    answers: Vec<(u64, Outcome)>,
}

impl Server {
    fn start(files: MemoryFiles) -> Result<Self, StorageError> {
        let recovered = recover(&files, ID, SEGMENT_BYTES)?;
        let config = Config::new(NodeId(ID), vec![NodeId(ID)]);
        let policy = SnapshotPolicy { entries: None, growth_percent: 100 };
        let rng = ChaCha8Rng::seed_from_u64(7);
        let replica = Replica::new(&config, policy, recovered, files, Time(0), rng)?;
        let mut server = Self { replica, clock: Clock { now: Time(0), wall_ms: 1_000 }, answers: Vec::new() };
        while server.replica.raft().role() != RoleName::Leader {
            server.clock.now = server.replica.next_deadline().expect("it waits to campaign");
            server.tell(Input::DeadlineReached);
        }
        Ok(server)
    }

    /// Takes an input and all inputs that follow from it.
    fn tell(&mut self, input: Input) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            let mut outputs = Vec::new();
            self.replica.step(self.clock, input, &mut outputs);
            self.replica.flush(self.clock, &mut outputs);
            for output in outputs {
                inputs.extend(self.carry_out(output));
            }
        }
        assert!(!self.replica.is_writing());
    }

    fn carry_out(&mut self, output: Output) -> Option<Input> {
        match output {
            Output::Write(batch) => {
                let Batch { files, log, cleanup } = &batch;
                assert!(!log.is_empty() || !files.is_empty() || !cleanup.is_empty());
                self.replica.files_mut().carry_out_all(&batch);
                return Some(Input::Written);
            }
            Output::StoreSnapshot { last, machine } => {
                let bytes = machine.snapshot();
                let (size, checksum) = (bytes.len() as u64, checksum(&bytes));
                let file = FileName::Snapshot { index: last.index.0, term: last.term.0, size, checksum };
                let write = FileOperation::Write { file, offset: 0, data: bytes.into() };
                self.replica.files_mut().carry_out(&write);
                return Some(Input::SnapshotStored { last, size, checksum });
            }
            Output::Answer { id, outcome } => self.answers.push((id, outcome)),
            Output::RoleChanged { term: _, role: _, leader: _ } | Output::MembershipChanged { .. } => {}
            Output::Send { to, message: _ } => panic!("there is no {to:?}"),
            Output::TransferEnded { to, outcome } => panic!("nobody asked for {to:?} to lead: {outcome:?}"),
            Output::FollowerLostLog { follower } => panic!("there is no {follower:?}"),
            Output::Restored { last } => panic!("nobody sent a snapshot of {last:?}"),
            Output::Refused { from, reason } => panic!("{from:?}: {reason}"),
            Output::Stop(reason) => panic!("{reason}"),
        }
        None
    }

    fn ask(&mut self, request: Request) -> Outcome {
        let id = self.answers.len() as u64;
        self.tell(Input::Request { id, request });
        let (answered, outcome) = self.answers.last().expect("an answer").clone();
        assert_eq!(answered, id);
        outcome
    }

    fn command(&mut self, stamp: Option<Stamp>, operation: Operation) -> Answer {
        match self.ask(Request::Command { stamp, trace: 0, operation }) {
            Outcome::Done { answer, index } => {
                assert!(index.0 > 0);
                answer
            }
            other => panic!("{other:?}"),
        }
    }

    fn read(&mut self, query: Query) -> Found {
        match self.ask(Request::Read { query, mode: ReadMode::ReadIndex }) {
            Outcome::Found(found) => found,
            other @ (Outcome::Done { answer: _, index: _ }
            | Outcome::Changed
            | Outcome::NotLeader { leader: _ }
            | Outcome::Again(_)
            | Outcome::Refused(_)
            | Outcome::Unknown) => panic!("{other:?}"),
        }
    }
}

/// Operations of every kind, with the answers of a new store that carries them out in this order.
fn operations() -> Vec<(Operation, Answer)> {
    let (key, value) = (Bytes::from("k"), Bytes::from("a value that is longer than what is stored in place"));
    let put = |condition, wants_old| Operation::Put { key: key.clone(), value: "p".into(), condition, wants_old };
    vec![
        (Operation::Insert { key: key.clone(), value: value.clone() }, Answer::Done),
        (Operation::Update { key: key.clone(), value: "u".into() }, Answer::Done),
        (Operation::View { key: key.clone() }, Answer::Value("u".into())),
        (Operation::View { key: "none".into() }, Answer::NotFound),
        (put(Condition::IfAbsent, false), Answer::NotSet),
        (put(Condition::IfPresent, true), Answer::Old { value: Some("u".into()), is_set: true }),
        (put(Condition::Always, false), Answer::Done),
        (Operation::Append { key: key.clone(), value: "q".into() }, Answer::Length(2)),
        (
            Operation::CompareAndSet { key: key.clone(), expected: None, value: value.clone() },
            Answer::Differs(Some("pq".into())),
        ),
        (Operation::CompareAndSet { key: key.clone(), expected: Some("pq".into()), value }, Answer::Done),
        (Operation::Insert { key: "other".into(), value: "x".into() }, Answer::Done),
        (Operation::Remove { keys: vec!["other".into(), "none".into()] }, Answer::Removed(1)),
        (Operation::Delete { key: "none".into() }, Answer::Deleted),
        (Operation::Introduce { server: 2, address: "host:1".into() }, Answer::Done),
    ]
}

/// The files of a server that has carried out all of [`operations`], taken a snapshot, and opened a session after it.
fn used() -> MemoryFiles {
    let mut server = Server::start(MemoryFiles::default()).expect("an empty disk");
    for (operation, expected) in operations() {
        assert_eq!(server.command(None, operation.clone()), expected, "{operation:?}");
    }
    server.tell(Input::TakeSnapshot);
    let open = Operation::OpenSession { client: 9, expires_after_ms: 60_000 };
    let Answer::Session(session) = server.command(None, open) else { panic!("no session") };
    let stamp = Some(Stamp { session, sequence: 1, unanswered_from: 1 });
    let append = Operation::Append { key: "in-session".into(), value: "once".into() };
    assert_eq!(server.command(stamp, append), Answer::Length(4));
    std::mem::take(server.replica.files_mut())
}

/// Asserts that a server starts from the files and has everything that [`used`] stored.
fn assert_whole(files: MemoryFiles) {
    let records: Stored = stored(&files, ID).expect("the files of this server");
    assert!(records.term_and_vote.term >= Term(1) && records.snapshot.is_some() && records.staged.is_none());
    let Recovered { restored: _, machine, log: _, report } = recover(&files, ID, SEGMENT_BYTES).expect("whole files");
    let Report { segments, batches, entries, snapshot_bytes, torn, dropped_staged } = report;
    assert!(segments > 0 && batches > 0 && entries > 0 && snapshot_bytes > 0 && torn.is_none() && !dropped_staged);
    assert!(!machine.is_empty() && machine.history() != 0);

    let mut server = Server::start(files).expect("whole files");
    assert_eq!(server.read(Query::Get("in-session".into())), Found::Value(Some("once".into())));
    assert_eq!(server.read(Query::Size), Found::Count(2));
    assert_eq!(server.read(Query::Exist(vec!["k".into(), "none".into()])), Found::Count(1));
    assert_eq!(server.read(Query::Values(vec!["none".into()])), Found::Values(vec![None]));
    let keys = server.read(Query::Keys { from: Bytes::new(), count: 1 });
    assert_eq!(keys, Found::Keys { keys: vec!["in-session".into()], next: Some("k".into()) });
    let machine = server.replica.machine();
    assert_eq!((machine.open_sessions(), machine.addresses().get(&2)), (1, Some(&Bytes::from("host:1"))));
    // A command that its client sends again takes effect once.
    let session = machine.session_of(9).expect("it is open");
    let stamp = Some(Stamp { session, sequence: 1, unanswered_from: 1 });
    let append = Operation::Append { key: "in-session".into(), value: "once".into() };
    assert_eq!(server.command(stamp, append), Answer::Length(4));
    assert_eq!(server.command(stamp, Operation::CloseSession), Answer::Length(4));
}

#[test]
fn a_server_that_starts_again_has_everything() {
    assert_whole(used());
}

/// Commit 5e7105b wrote `stored/kvstore`.
#[test]
fn the_files_of_an_older_server_open_whole() {
    let mut files = MemoryFiles::default();
    for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join("stored/kvstore").read_dir().expect("the folder") {
        let path = entry.expect("the folder").path();
        let name = path.file_name().expect("a file").to_string_lossy().into_owned();
        let file = FileName::parse(&name).expect("a name that the server gives");
        let data = std::fs::read(&path).expect("a file").into();
        files.carry_out(&FileOperation::Write { file, offset: 0, data });
    }
    assert!(files.list().expect("memory").len() >= 2);
    assert_whole(files);
}

#[test]
fn commands_and_snapshots_have_bytes() {
    let mut machine = StateMachine::default();
    for (index, (operation, expected)) in (1..).zip(operations()) {
        operation.check_sizes().expect("short enough");
        let command = Command { time_ms: index, ..Command::new(operation) };
        let bytes = command.encode();
        assert_eq!((Command::decode(&bytes), Command::digest(&bytes) != 0), (Ok(command), true));
        assert_eq!(machine.apply(index, Some(&bytes)), expected);
    }
    let copy = StateMachine::restore(&machine.snapshot()).expect("its own bytes");
    assert!(copy == machine && copy.view(b"k") == machine.view(b"k"));
    assert_eq!((copy.len(), copy.range(Bytes::new()).count(), copy.now_ms()), (1, 1, 14));
    let damaged = StateMachine::restore(&machine.snapshot()[1..]).expect_err("the first byte is gone");
    let is_damage = match damaged {
        Malformed::CutShort | Malformed::TooLong | Malformed::Integer | Malformed::Checksum => true,
        Malformed::Nonsense(_) | Malformed::Unknown { what: _, number: _ } => true,
        Malformed::Version { found: _, known: _ } => false,
    };
    assert!(is_damage && !damaged.to_string().is_empty());
    assert!(LONGEST_KEY < LONGEST_VALUE && Bytes::INLINE >= 22);

    let message: Message<Bytes> = Message::TimeoutNow(TimeoutNow { term: Term(7) });
    assert_eq!(decode_message(&encode_message(&message)), Ok(message));
}

#[test]
fn a_log_can_be_read_record_by_record() {
    let files = used();
    let segments = files.iter().filter(|(file, _)| matches!(file, FileName::Segment(_)));
    let mut entries = 0;
    for (_, bytes) in segments {
        for start in (0..bytes.len()).step_by(SECTOR) {
            let Some(body) = batch_in(&bytes[start..]) else { continue };
            for record in Record::all_in(&body).expect("whole records") {
                entries += match record {
                    Record::Entries { first: _, entries } => entries.len(),
                    Record::Checkpoint { term_and_vote: _, base: _, snapshot: _, staged: _ }
                    | Record::TermAndVote(_)
                    | Record::SnapshotTaken { snapshot: _, base: _ }
                    | Record::SnapshotPart(_)
                    | Record::SnapshotInstalled(_) => 0,
                };
            }
        }
    }
    assert!(entries >= operations().len());
}

#[test]
fn a_disk_of_another_server_is_refused() {
    match stored(&used(), 2) {
        Err(StorageError::OtherServer { found, expected }) => assert_eq!((found, expected), (ID, 2)),
        Err(
            error @ (StorageError::Io { what: _, error: _ }
            | StorageError::Damaged { file: _, offset: _, what: _ }
            | StorageError::Contradiction(_)),
        ) => panic!("{error}"),
        Ok(_) => panic!("it is another's"),
    }
}

#[test]
fn the_two_files_of_a_cluster_are_read() -> io::Result<()> {
    let folder = std::env::temp_dir().join(format!("compatibility-cluster-{}", std::process::id()));
    std::fs::create_dir_all(&folder)?;
    let (conf, peers) = (folder.join("raft_conf.json"), folder.join("peers.json"));
    std::fs::write(&conf, r#"{"EToutStart":150,"EToutEnd":400,"HTout":50}"#)?;
    std::fs::write(&peers, r#"{"Peers":[{"P_id":1,"Host":"tcp://127.0.0.1:18002"}]}"#)?;
    let files = ClusterFiles::read(Some(&conf), Some(&peers));
    std::fs::remove_dir_all(&folder)?;
    let files = files.expect("two files that make sense");
    assert_eq!(files.timeouts(), Some(Timeouts { election_ms: (150, 400), heartbeat_ms: 50 }));
    let [peer] = files.peers().expect("the file has some") else { panic!("one server") };
    assert_eq!(
        (peer.id, peer.host.address(), peer.host.name(), peer.host.port()),
        (1, "127.0.0.1:18002", "127.0.0.1", 18_002)
    );
    assert!(!files.describe().is_empty() && MOST_SERVERS >= 64);
    Ok(())
}

/// Writes the files of [`used`] into `folder`.
pub(crate) fn write_stored(folder: &Path) -> io::Result<()> {
    std::fs::create_dir_all(folder)?;
    used().iter().try_for_each(|(file, bytes)| std::fs::write(folder.join(file.to_string()), bytes))
}
