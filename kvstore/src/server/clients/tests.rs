//! The limits on time and on shared memory. The clock is virtual, so no test waits.

use std::io::Write;
use std::net;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use bytes::BytesMut;
use tokio::io::WriteHalf;
use tokio::time::{Instant, timeout};

use super::backlog::{Backlog, SharedBacklog};
use super::batch::Sequence;
use super::catalogue::LocalCall;
use super::intake::Intake;
use super::multi::{Multi, Queued};
use super::replies::Replies;
use super::*;
use crate::Bytes;
use crate::StateMachine;
use crate::registry::{DirectoryId, Registry};
use crate::replica::{Completion, Task};
use crate::server::scripts::Job;
use crate::transaction::{Call, Reply, Transaction};
use kvstore_core::Applied;

const MIB: usize = 1 << 20;

/// Returns the result of `work`, and the virtual seconds that it took.
async fn timed<T>(work: impl Future<Output = T>) -> (T, u64) {
    let begun = Instant::now();
    let result = timeout(Duration::from_secs(3_600), work).await.expect("an end within an hour");
    (result, begun.elapsed().as_secs())
}

fn is_error(reply: &Reply, start: &str) -> bool {
    matches!(reply, Reply::Error(text) | Reply::OverLimit(_, text) if text.starts_with(start))
}

fn set(value: Bytes) -> Call {
    Call::new(b"set", vec!["k".into(), value]).expect("a command")
}

/// A leader, and the queue of its replica. The test takes the place of the replica.
fn leader() -> (Clients, mpsc::Receiver<Event>) {
    let (own, (events, inbox)) = (NodeId(1), mpsc::channel(8));
    let registry = Registry::new(own.0, DirectoryId(1), vec![own.0], Default::default());
    let server = Clients {
        own,
        book: Book::new(Path::new("never-written"), registry),
        connections: Connections::default(),
        events,
        leadership: watch::channel(Leadership { is_leader: true, leader: Some(own) }).1,
        metrics: Arc::default(),
        security: Security::default(),
        forward: true,
        patience: Duration::from_secs(3),
        waits: true,
        scripts: Arc::default(),
    };
    (server, inbox)
}

#[tokio::test(start_paused = true)]
async fn a_command_without_a_result_gets_unknown_after_10_s_and_is_not_repeated() {
    let (server, inbox) = leader();
    let (replies, seconds) = timed(server.run_pipeline(vec![set("1".into())])).await;
    assert!(is_error(&replies[0], "UNKNOWN"), "{replies:?}");
    assert_eq!((seconds, inbox.len()), (10, 1));
}

/// Runs a pipeline of scripts that name the key `n`.
async fn run_scripts(server: &Clients, command: &str, texts: &[&str]) -> Vec<Reply> {
    let (mut sequence, mut replies) = (Sequence::new(Vec::new()), Vec::new());
    for text in texts {
        let call = LocalCall::new(command.as_bytes(), [*text, "1", "n"].map(Bytes::from).into()).expect("a command");
        match server.prepare_script(&call).await {
            Ok(step) => sequence.jobs.push_back(Job::new(Vec::new(), vec![step])),
            Err(error) => return vec![error],
        }
    }
    while !sequence.jobs.is_empty() {
        replies.extend(server.answer_scripts(&mut sequence).await);
    }
    replies
}

/// A leader whose transactions take 100 ms. One that `conflicts` has no effect.
fn leader_where(conflicts: fn(&Transaction) -> bool) -> Clients {
    let ((server, mut inbox), mut machine) = (leader(), StateMachine::default());
    tokio::spawn(async move {
        while let Some(Event::Submitted { task: Task::Transaction(transaction), answer }) = inbox.recv().await {
            sleep(Duration::from_millis(100)).await;
            let entry = (!conflicts(&transaction)).then(|| transaction.encode(machine.now_ms() + 100, 0));
            let _ = answer.send(Completion::Replied(match machine.apply_entry(1, entry.as_deref(), drop) {
                Applied::Replies(replies) => replies,
                Applied::Answer(_) => None,
            }));
        }
    });
    server
}

const COUNT: &str = "return redis.call('incr', 'n')";

#[tokio::test(start_paused = true)]
async fn scripts_that_commit_only_one_by_one_do_so_in_their_order() {
    let server = leader_where(|transaction| transaction.calls().iter().filter(|call| call.writes()).count() > 1);
    assert_eq!(run_scripts(&server, "eval", &[COUNT; 9]).await, (1..=9).map(Reply::Integer).collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn a_script_that_never_commits_does_not_stop_its_group() {
    let server = leader_where(|transaction| transaction.calls().iter().any(|call| call.name() == "decr"));
    let later = async {
        sleep(Duration::from_millis(50)).await;
        timed(run_scripts(&server, "eval", &[COUNT])).await
    };
    let (stuck, (replies, seconds)) = tokio::join!(run_scripts(&server, "eval", &["redis.call('decr', 'n')"]), later);
    assert!(
        is_error(&stuck[0], "TRYAGAIN") && replies == [Reply::Integer(1)] && seconds < 3,
        "{replies:?}, {seconds} s"
    );
}

#[tokio::test(start_paused = true)]
async fn a_script_that_only_reads_claims_no_key_and_costs_its_pipeline_one_conflict_at_most() {
    static CONFLICTS: AtomicU32 = AtomicU32::new(0);
    let server = leader_where(|transaction| {
        let conflicts = transaction.keys().any(|key| **key == *b"read");
        assert!(!conflicts || transaction.guard().is_none_or(|guard| guard.claim.is_none()));
        CONFLICTS.fetch_add(conflicts.into(), Relaxed);
        conflicts
    });
    let read = "redis.call('get', 'read') return #redis.call('time')";
    assert_eq!(run_scripts(&server, "eval_ro", &[read]).await, [Reply::Integer(2)]);
    let pipeline = [read, COUNT, &format!("#!lua flags=no-writes\n{read}")];
    let (replies, seconds) = timed(run_scripts(&server, "eval", &pipeline)).await;
    assert_eq!((replies, seconds), ([2, 1, 2].map(Reply::Integer).into(), 0));
    // On a busy machine, the batch may end before the last read.
    assert!(CONFLICTS.load(Relaxed) <= 1);
}

async fn assert_script_gets_tryagain_after_30_s(server: &Clients, words: &str) {
    let text = "return redis.call('set', 'copy', redis.call('get', 'k'))";
    let (replies, seconds) = timed(run_scripts(server, "eval", &[text])).await;
    assert!(is_error(&replies[0], words), "{replies:?}");
    assert!((30..=32).contains(&seconds), "{seconds} s");
}

#[tokio::test(start_paused = true)]
async fn a_script_that_finds_no_thread_gets_tryagain_after_30_s() {
    let (server, _inbox) = leader();
    server.scripts.queues.short.forget_permits(usize::MAX);
    assert_script_gets_tryagain_after_30_s(&server, "TRYAGAIN too many scripts").await;
}

#[tokio::test(start_paused = true)]
async fn a_script_whose_keys_keep_changing_gets_tryagain_after_30_s() {
    let ((server, mut inbox), mut machine) = (leader(), StateMachine::default());
    let replica = async {
        while let Some(Event::Submitted { task: Task::Transaction(transaction), answer }) = inbox.recv().await {
            sleep(Duration::from_secs(1)).await;
            machine.apply_entry(1, Some(&Transaction::new(Vec::new(), vec![set("1".into())]).encode(0, 0)), drop);
            let Applied::Replies(replies) = machine.apply_entry(1, Some(&transaction.encode(0, 0)), drop) else {
                break;
            };
            let _ = answer.send(Completion::Replied(replies));
        }
    };
    tokio::select! {
        () = assert_script_gets_tryagain_after_30_s(&server, "TRYAGAIN the script had no effect, because other") => {}
        () = replica => panic!("the replica got something that is no transaction"),
    }
    assert_eq!(machine.get(b"copy"), None);
}

#[test]
fn large_open_transactions_share_128_mib() {
    let (memory, large) = (Memory::default(), Bytes::from(vec![0; 4 * MIB]));
    let begin = |value: &Bytes| {
        let mut multi = Multi::default();
        multi.open().expect("a first MULTI");
        let reply = multi.queue(Queued::Call(set(value.clone())), &memory);
        (multi, reply)
    };
    let mut open: Vec<_> = (0..32).map(|_| begin(&large)).collect();
    assert!(open.iter().all(|(_, reply)| *reply == Reply::status("QUEUED")));
    let (mut refused, reply) = begin(&large);
    assert!(is_error(&reply, "TRYAGAIN"), "{reply:?}");
    assert!(refused.close().is_err_and(|error| is_error(&error, "EXECABORT")));

    let mut rest = None;
    assert!((1..MIB).any(|kib| !memory.grow_for_transaction(&mut rest, kib << 10)));
    assert_eq!(begin(&vec![0; 15 << 10].into()).1, Reply::status("QUEUED"), "a small one needs no shared memory");
    open.pop();
    assert_eq!(begin(&large).1, Reply::status("QUEUED"));
}

/// The client's end of a connection. It reads nothing.
struct Client {
    socket: net::TcpStream,
    server_end: net::TcpStream,
}

impl Client {
    /// Also returns the server's receiving and sending side.
    fn connect() -> (Self, SharedBacklog, WriteHalf<Stream>) {
        let listener = net::TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        socket.set_nodelay(true).unwrap();
        let (server_end, _) = listener.accept().unwrap();
        server_end.set_nonblocking(true).unwrap();
        socket2::SockRef::from(&server_end).set_send_buffer_size(4_096).unwrap();
        let stream = TcpStream::from_std(server_end.try_clone().unwrap()).unwrap();
        let (input, output) = tokio::io::split(Stream::Plain(stream));
        (Self { socket, server_end }, Backlog::shared(input), output)
    }

    /// Blocks until bytes have arrived, so that the virtual clock does not run ahead of them.
    fn send(&mut self, bytes: &[u8]) {
        self.socket.write_all(bytes).unwrap();
        while self.server_end.peek(&mut [0]).is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock) {
            std::thread::yield_now();
        }
    }
}

/// Begins a large command, and sends one more byte after each pause. Returns the seconds until the server refuses it.
async fn seconds_for_upload(pause_ms: u64, others_wait: bool) -> u64 {
    let ((mut client, backlog, _output), memory) = (Client::connect(), Arc::new(Memory::default()));
    let mut intake = Intake::new(backlog, memory.clone());
    client.send(&[b"*2\r\n$4\r\nECHO\r\n$100000\r\n".as_slice(), &[b'x'; 17_000]].concat());
    // The first read fills the connection's own buffer, and the second takes shared memory.
    for _ in 0..2 {
        intake.read().await.expect("the first bytes");
        intake.split(AHEAD);
    }
    let receive = async {
        loop {
            if let Err(closed) = intake.read().await {
                return closed;
            }
            intake.split(AHEAD);
        }
    };
    let send = async {
        loop {
            sleep(Duration::from_millis(pause_ms)).await;
            client.send(b"x");
        }
    };
    let wait_for_memory = async { while memory.take_for_command(32 * MIB).await.is_none() {} };
    let (closed, seconds) = tokio::select! {
        biased;
        () = wait_for_memory, if others_wait => panic!("the command has no shared memory"),
        ended = timed(receive) => ended,
        () = send => unreachable!(),
    };
    assert!(matches!(&closed, Closed::Refused(reason) if reason.limit == Some(LimitKind::CommandTime)), "{closed:?}");
    seconds
}

#[tokio::test(start_paused = true)]
async fn a_command_may_pause_for_30_s_and_take_10_minutes() {
    assert_eq!(seconds_for_upload(35_000, false).await, 30);
    let seconds = seconds_for_upload(27_000, false).await;
    assert!((598..=602).contains(&seconds), "{seconds} s");
}

#[tokio::test(start_paused = true)]
async fn a_large_command_may_pause_for_2_s_and_take_30_s_while_others_wait() {
    assert_eq!(seconds_for_upload(5_000, true).await, 2);
    let seconds = seconds_for_upload(700, true).await;
    assert!((28..=32).contains(&seconds), "{seconds} s");
}

#[tokio::test(start_paused = true)]
async fn a_client_has_30_s_to_accept_a_reply_and_5_s_while_all_replies_exceed_128_mib() {
    let values = [1, 2].map(|byte| Bytes::from(vec![byte; MIB]));
    // The server looks every 2.5 s, and the socket may take the first bytes in several steps.
    for (others_mib, expected) in [(120, 30..40), (121, 5..15)] {
        let ((_client, backlog, output), memory) = (Client::connect(), Arc::new(Memory::default()));
        let _others = memory.hold_for_replies(values.iter().cycle().take(others_mib));
        let eight_mib = values.iter().cycle().take(8).cloned().map(Reply::Bulk).collect();
        let (sent, seconds) =
            timed(Replies::new(output, Some(backlog), memory.clone(), Arc::default()).send_all(eight_mib)).await;
        assert!(matches!(sent, Err(Closed::Refused(_))) && expected.contains(&seconds), "{sent:?} after {seconds} s");
    }
}

#[tokio::test]
async fn all_clients_together_may_send_256_mib_ahead() {
    let memory = Memory::default();
    let _others = memory.take_for_backlog(256 * MIB - (64 << 10)).expect("room for all but one piece");
    let [(mut first, early, _), (mut second, late, _)] = [Client::connect(), Client::connect()];
    first.send(b"PING\r\n");
    second.send(b"PING\r\n");
    assert!(early.lock().await.read_ahead(&memory).await);
    let mut late = late.lock().await;
    assert!(!late.read_ahead(&memory).await);
    drop(early);
    assert!(late.read_ahead(&memory).await);
    let mut buffer = BytesMut::with_capacity(64);
    while buffer.len() < 6 {
        late.read(&mut buffer).await.expect("the command that has waited");
    }
    assert_eq!(&buffer[..], b"PING\r\n");
}
