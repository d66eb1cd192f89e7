//! The directories in the repository's `tests/stored`. `processes/stored_data.rs` opens those of whole clusters.

#[path = "../../tests/stored/files.rs"]
mod files;

use std::path::Path;

use kvstore::replica::{Clock, Input, Outcome, Output, Query, QueryAnswer, Replica, Request, SnapshotPolicy};
use kvstore::storage::{FileName, FileOperation, MemoryFiles, recover};
use kvstore::{Answer, Bytes, Operation, Stamp};
use raft_core::{Config, NodeId, ReadMode, RoleName, Time};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

/// A cluster of one server. Its disk completes each write at once.
struct Server {
    replica: Replica<MemoryFiles, ChaCha8Rng>,
    clock: Clock,
}

impl Server {
    /// Starts on a copy of `directory`, and waits until it leads.
    fn start(directory: &Path) -> Self {
        let mut disk = MemoryFiles::default();
        for path in files::entries(directory) {
            let file = FileName::parse(&path.file_name().expect("a name").to_string_lossy()).expect("a known name");
            let data = std::fs::read(&path).expect("a file").into();
            disk.carry_out(&FileOperation::Write { file, offset: 0, data });
        }
        let recovered = recover(&disk, 1, 8 << 10).expect("whole files");
        assert!(recovered.report.snapshot_bytes > 0 && recovered.report.torn.is_none());
        let config = Config::new(NodeId(1), vec![NodeId(1)]);
        let policy = SnapshotPolicy { entries: None, growth_percent: 0 };
        let rng = ChaCha8Rng::seed_from_u64(7);
        let replica = Replica::new(&config, policy, recovered, disk, Time(0), rng).expect("a server");
        let mut server = Self { replica, clock: Clock { now: Time(0), wall_ms: 1_000 } };
        while server.replica.raft().role() != RoleName::Leader {
            server.clock.now = server.replica.next_deadline().expect("it waits to campaign");
            server.step(Input::DeadlineReached);
        }
        server
    }

    /// Takes an input and completes its writes. Returns the reply to a request.
    fn step(&mut self, input: Input) -> Option<Outcome> {
        let (mut outputs, mut reply) = (Vec::new(), None);
        self.replica.step(self.clock, input, &mut outputs);
        self.replica.flush(self.clock, &mut outputs);
        for output in outputs {
            match output {
                Output::Write(batch) => {
                    self.replica.files_mut().carry_out_all(&batch);
                    reply = self.step(Input::Written).or(reply);
                }
                Output::Answer { outcome, .. } => reply = Some(outcome),
                _ => {}
            }
        }
        reply
    }

    #[track_caller]
    fn assert_reads(&mut self, query: Query, expected: QueryAnswer) {
        let request = Request::Read { query, mode: ReadMode::ReadIndex };
        assert_eq!(self.step(Input::Request { id: 0, request }), Some(Outcome::Found(expected)));
    }
}

/// Its snapshot has a key and an address. After that, its log has a session and a write in it.
#[test]
fn the_directory_of_one_server_opens_whole() {
    for directory in files::of_kind("kvstore") {
        let mut server = Server::start(&directory);
        let machine = server.replica.machine();
        assert_eq!((machine.open_sessions(), machine.addresses().get(&2)), (1, Some(&Bytes::from("host:1"))));

        // The client sends its write again, which must have no effect.
        let stamp = Some(Stamp { session: machine.session_of(9).expect("a session"), sequence: 1, unanswered_from: 1 });
        let operation = Operation::Append { key: "in-session".into(), value: "once".into() };
        let reply = server.step(Input::Request { id: 0, request: Request::Command { stamp, trace: 0, operation } });
        assert!(matches!(reply, Some(Outcome::Done { answer: Answer::Length(4), .. })), "{reply:?}");

        let long = "a value that is longer than what is stored in place";
        server.assert_reads(Query::Get("k".into()), QueryAnswer::Value(Some(long.into())));
        server.assert_reads(Query::Get("in-session".into()), QueryAnswer::Value(Some("once".into())));
        server.assert_reads(Query::Size, QueryAnswer::Count(2));
    }
}
