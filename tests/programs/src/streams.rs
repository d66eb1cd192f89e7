//! `sim::net`, and clients that are programs.

use std::io::{self, ErrorKind, IoSlice};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use sim::linearizability::Outcome;
use sim::net::{TcpListener, TcpStream, lookup_host};
use sim::program::Node;
use sim::{FaultClass, Nemesis, NodeId};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::time::{sleep, timeout};

use crate::case::{Command, Tokio, case_under, digest};
use crate::service::{End, Service, assert_fails, calm, first_failure, note, service, transcripts};

const MOMENT: Duration = Duration::from_millis(20);

/// The same calls on the types of `$net`.
macro_rules! script {
    ($($net:ident)::+) => {
        async {
            use $($net)::+::{TcpListener, TcpStream};
            let (mut lines, mut buf) = (Vec::new(), [0; 5]);
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            let pair = async || (TcpStream::connect(address).await.unwrap(), listener.accept().await.unwrap().0);
            note!(lines, TcpListener::bind(address).await.map(drop));
            note!(lines, TcpListener::bind("127.0.0.1").await.map(drop));

            let (mut one, mut other) = pair().await;
            note!(lines, Ok(one.peer_addr().unwrap() == address && other.peer_addr().unwrap() == one.local_addr().unwrap()));
            note!(lines, one.set_nodelay(true).and_then(|()| one.nodelay()));
            note!(lines, one.set_ttl(7).and_then(|()| one.ttl()));
            note!(lines, other.try_read(&mut buf));
            note!(lines, one.ready(Interest::READABLE | Interest::WRITABLE).await);
            note!(lines, one.write_vectored(&[IoSlice::new(b"ab"), IoSlice::new(b"cde")]).await);
            note!(lines, other.peek(&mut buf).await);
            note!(lines, other.read_exact(&mut buf).await.map(|_| buf));
            note!(lines, one.shutdown().await);
            note!(lines, one.write(b"x").await);
            note!(lines, other.read(&mut buf).await);
            note!(lines, other.write_all(b"reply").await);
            note!(lines, one.split().0.read_exact(&mut buf).await.map(|_| buf));

            let (one, mut other) = pair().await;
            let (reader, writer) = one.into_split();
            let (mut reader, writer) = reader.reunite(writer).unwrap().into_split();
            note!(lines, Ok(timeout(MOMENT, other.peek(&mut buf)).await.is_err()));
            drop(writer);
            note!(lines, other.read(&mut buf).await);
            note!(lines, other.write_u8(9).await);
            note!(lines, reader.read_u8().await);

            // Closing with unread bytes resets the connection.
            let (mut one, other) = pair().await;
            note!(lines, one.write_all(b"unread").await);
            note!(lines, other.readable().await);
            drop(other);
            note!(lines, one.read(&mut buf).await);
            note!(lines, one.write(b"x").await);

            let (mut one, other) = pair().await;
            note!(lines, other.set_zero_linger().and_then(|()| other.linger()));
            drop(other);
            note!(lines, one.read(&mut buf).await);

            drop(listener);
            note!(lines, TcpStream::connect(address).await.map(drop));
            lines
        }
    };
}

#[test]
#[cfg(target_os = "linux")]
fn calls_have_the_results_that_they_have_in_tokio() {
    let real =
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(script!(tokio::net));
    for simulated in transcripts(|| script!(sim::net)) {
        simulated.iter().zip(&real).for_each(|(simulated, real)| assert_eq!(simulated, real));
    }
}

/// Connects once the peer listens.
async fn connect(address: &str) -> TcpStream {
    loop {
        match TcpStream::connect(address).await {
            Ok(stream) => return stream,
            Err(_) => sleep(MOMENT).await,
        }
    }
}

#[test]
fn more_bytes_than_the_buffers_hold_arrive_whole_through_a_bad_network() {
    static COMPLETE: AtomicU32 = AtomicU32::new(0);
    let faults = [FaultClass::Loss, FaultClass::Duplication, FaultClass::Reordering, FaultClass::StaleReplay];
    let nemesis = Nemesis { faults: faults.to_vec(), about: faults.to_vec(), duration: (300, 300), ..calm(2) };
    let scenario = service::<0, _>(nemesis, (), async |node| {
        let sent: Vec<u8> = (0..175_000_u32).flat_map(u32::to_le_bytes).collect();
        if node.id() == NodeId(1) {
            return Ok(connect("n1:80").await.write_all(&sent).await?);
        }
        let (mut stream, _) = TcpListener::bind("[::]:80").await?.accept().await?;
        let mut received = Vec::new();
        stream.read_to_end(&mut received).await?;
        assert!(received == sent);
        COMPLETE.fetch_add(1, Ordering::Relaxed);
        Ok(())
    });
    assert_eq!(first_failure(&scenario, 10), None);
    assert!(COMPLETE.load(Ordering::Relaxed) >= 8);
}

#[test]
fn host_names_are_those_of_nodes() {
    let scenario = service::<1, _>(calm(2), (), async |_| {
        let ip =
            async |host: &str| lookup_host((host, 80)).await.map(|mut found| found.next().unwrap().ip().to_string());
        for (host, expected) in
            [("n1", "10.0.0.1"), ("N3", "10.0.0.3"), ("Primary.Example", "10.0.0.1"), ("localhost", "127.0.0.1")]
        {
            assert_eq!(ip(host).await?, expected);
        }
        Ok(ip("n4").await.map(drop)?)
    });
    assert_fails(&scenario, 1, &[r#"no node has the host name "n4". The names are n1 to n3"#]);
}

#[test]
fn a_crash_is_noticed_only_by_a_peer_that_sends() {
    static RESETS: AtomicU32 = AtomicU32::new(0);
    let nemesis = Nemesis { faults: vec![FaultClass::Crash], about: vec![FaultClass::Crash], ..calm(2) };
    let scenario = service::<0, _>(nemesis, (), async |node| {
        if node.id() == NodeId(0) {
            let (listener, mut open) = (TcpListener::bind("0.0.0.0:80").await?, Vec::new());
            loop {
                open.push(listener.accept().await?);
            }
        }
        let (mut silent, mut talking) = (connect("n1:80").await, connect("n1:80").await);
        while talking.write_u8(0).await.is_ok() {
            sleep(MOMENT).await;
        }
        RESETS.fetch_add(1, Ordering::Relaxed);
        Err(format!("the silent connection has noticed: {:?}", silent.read_u8().await).into())
    });
    assert_eq!(first_failure(&scenario, 20), None);
    assert!(RESETS.load(Ordering::Relaxed) > 0);
}

#[test]
fn a_loop_that_ignores_the_end_of_a_stream_is_reported() {
    let scenario = service::<0, _>(calm(2), (), async |node| {
        if node.id() == NodeId(1) {
            drop(connect("n1:80").await);
            return Ok(());
        }
        let (mut stream, _) = TcpListener::bind("0.0.0.0:80").await?.accept().await?;
        loop {
            let _ = stream.read(&mut [0]).await?;
        }
    });
    assert_fails(&scenario, 1, &["never come to rest"]);
}

#[test]
fn a_socket_of_another_node_is_refused() {
    static SHARED: Mutex<Option<TcpListener>> = Mutex::new(None);
    let scenario = service::<0, _>(calm(2), (), async |node| {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        sleep(MOMENT * (1 + u32::from(node.id().0))).await;
        let earlier = SHARED.lock().unwrap().replace(listener);
        Ok(earlier.filter(|_| node.id() == NodeId(1)).map_or(Ok(()), |other| other.local_addr().map(drop))?)
    });
    assert_fails(&scenario, 1, &["another node has opened"]);
}

#[test]
fn a_program_without_the_setting_is_told_which_it_lacks() {
    let net = case_under(calm(1), "no tcp", async |_: Tokio| {
        TcpListener::bind("0.0.0.0:80").await.map(drop).map_err(|error| error.to_string())
    });
    assert_fails(&net, 1, &["const USES_TCP: bool = true"]);
    let fs = case_under(calm(1), "no drive", async |_: Tokio| {
        sim::fs::write("a", "b").await.map_err(|error| error.to_string())
    });
    assert_fails(&fs, 1, &["type Disk = sim::fs::Drive"]);
}

#[test]
fn an_exhaustive_search_is_refused() {
    let plan = service::<0, _>(calm(1), (), async |_| Ok(())).plan(0);
    let report = sim::run::run_plan::<sim::Replayed<sim::program::Process<Service<0>>>>(&plan, 0).unwrap();
    assert!(report.failure.unwrap().detail.contains("an exhaustive search cannot run"));
}

// ---- A register in the memory of n1, with a client that connects for each command ----

#[derive(Clone, Copy, PartialEq, Debug)]
enum Mistake {
    None,
    ReadsOnce,
    BindsLoopback,
    RetriesWrites,
}

/// Requests and replies have eight bytes. A request is the value plus 1, or 0 for a read.
async fn register(node: Node<Service<1>>, mistake: Mistake) -> End {
    if node.id().0 == node.nodes() {
        return Ok(node.for_each_command(async move |command| Ok(call(&command, mistake).await?)).await?);
    }
    let listener =
        TcpListener::bind(if mistake == Mistake::BindsLoopback { "localhost:80" } else { "0.0.0.0:80" }).await?;
    let stored = std::rc::Rc::new(std::cell::Cell::new(0));
    loop {
        let ((mut stream, _), stored) = (listener.accept().await?, stored.clone());
        node.spawn(async move {
            let mut bytes = [0; 8];
            if mistake == Mistake::ReadsOnce {
                stream.read(&mut bytes).await
            } else {
                stream.read_exact(&mut bytes).await
            }?;
            if bytes != [0; 8] {
                stored.set(u64::from_be_bytes(bytes));
            }
            stream.write_u64(stored.get()).await
        });
    }
}

async fn call(command: &Command, mistake: Mistake) -> io::Result<Outcome> {
    let request = if let Command::Write(new) = command { new + 1 } else { 0 };
    let exchange = async || {
        let mut stream = TcpStream::connect("primary.example:80").await?;
        stream.write_u64(request).await?;
        stream.read_u64().await
    };
    let reply = match timeout(10 * MOMENT, exchange()).await {
        Err(_) if mistake == Mistake::RetriesWrites => exchange().await,
        reply => reply.map_err(|_| ErrorKind::TimedOut)?,
    }?;
    Ok(if request == 0 { Outcome::Found(reply.checked_sub(1).map(digest)) } else { Outcome::Done })
}

fn registers(mistake: Mistake) -> sim::Scenario<sim::program::Process<Service<1>>> {
    let nemesis = Nemesis { nodes: vec![(1, 1)], clients: (2, 3), duration: (10, 15), ..Nemesis::network() };
    service(nemesis, mistake, move |node| register(node, mistake)).with_liveness()
}

#[test]
fn the_calls_of_a_client_host_are_checked() {
    assert!(sim::check(&registers(Mistake::None), 10).totals.operations > 200);
    assert_fails(&registers(Mistake::RetriesWrites), 100, &["linearizability"]);
}

#[test]
fn a_server_that_expects_a_whole_request_from_one_read_fails() {
    assert_fails(&registers(Mistake::ReadsOnce), 10, &["linearizability"]);
}

#[test]
fn a_client_that_never_reaches_its_server_fails_with_its_error() {
    assert_fails(&registers(Mistake::BindsLoopback), 1, &["liveness", "has the error: connection refused"]);
}

#[test]
fn a_shrunk_run_hides_no_steps_in_a_healed_phase() {
    let scenario = registers(Mistake::ReadsOnce);
    let seed = (0..100).find(|seed| sim::run::run_seed(&scenario, *seed).unwrap().failure.is_some()).unwrap();
    let shrunk = sim::shrink::shrink_seed(&scenario, seed, &sim::shrink::Shrinking::usual()).unwrap().unwrap();
    assert!(shrunk.tape.plan.recovery.is_none() && shrunk.steps.1 <= 30, "{:?}", shrunk.steps);
    assert_eq!(
        sim::run::run_tape::<sim::program::Process<Service<1>>>(&shrunk.tape).unwrap().failure,
        Some(shrunk.failure)
    );
}

/// The seed decides which read fails. So its run needs all earlier reads, and only another run can be much shorter.
#[test]
fn a_run_that_needs_nearly_all_its_steps_gives_way_to_a_shorter_one() {
    let scenario = service::<0, _>(Nemesis { duration: (30, 30), ..calm(2) }, (), async |node| {
        if node.id() == NodeId(1) {
            let mut stream = connect("n1:80").await;
            loop {
                stream.write_u8(0).await?;
                sleep(MOMENT).await;
            }
        }
        let (mut stream, _) = TcpListener::bind("[::]:80").await?.accept().await?;
        while node.random(0..200) != 100 {
            let _ = stream.read(&mut [0; 1_000]).await?;
        }
        node.violate("luck", "this read fails");
        Ok(())
    });
    let fails_late = |seed: &u64| sim::run_seed(&scenario, *seed).unwrap().failure.is_some_and(|it| it.event > 600);
    let seed = (0..100).find(fails_late).unwrap();
    let how = sim::shrink::Shrinking { most_events: 300_000, ..sim::shrink::Shrinking::usual() };
    let shrunk = sim::shrink::shrink_seed(&scenario, seed, &how).unwrap().unwrap();
    assert!(shrunk.steps.0 > 500 && shrunk.steps.1 <= 50, "{:?}", shrunk.steps);
    let on_threads = sim::shrink::shrink_seed(&scenario, seed, &sim::shrink::Shrinking { jobs: 3, ..how });
    assert!(on_threads.unwrap().unwrap() == shrunk);
}

#[test]
fn client_hosts_are_no_part_of_the_cluster() {
    let scenario = |writer: u8| {
        service::<1, _>(calm(2), writer, move |node| async move {
            assert_eq!((node.nodes(), node.members().len()), (2, 2));
            assert!(node.peers().all(|peer| peer.0 < 2));
            if node.id().0 == writer {
                sim::fs::write("forbidden", "text").await?;
            }
            Ok(())
        })
    };
    assert_eq!(first_failure(&scenario(2), 1), None);
    assert_fails(&scenario(1), 1, &["invariant", "forbidden file, with text"]);
}

#[test]
fn a_cluster_without_room_for_its_client_hosts_is_refused() {
    let error = sim::run::run_seed(&service::<1, _>(calm(64), (), async |_| Ok(())), 0).unwrap_err();
    assert!(error.to_string().contains("with 1 client hosts, each cluster has more than the limit of 64"), "{error}");
}

#[test]
fn a_read_gets_all_that_a_peek_has_shown() {
    let test = sim::Test::new().client("app", async |_| {
        let listener = TcpListener::bind("127.0.0.1:80").await?;
        let (mut one, (mut other, _)) = (TcpStream::connect("localhost:80").await?, listener.accept().await?);
        one.write_all(b"abcdefgh").await?;
        assert_eq!(other.peek(&mut [0; 8]).await?, 8);
        assert_eq!((other.read(&mut [0; 3]).await?, other.read(&mut [0; 9]).await?), (3, 5));
        Ok(())
    });
    test.check(50);
}

/// Reads one of two bytes, replies, and closes in the same step.
fn an_early_reply(resets_at_close: bool) -> sim::Test {
    let serve = async move || -> io::Result<()> {
        let mut stream = TcpListener::bind("0.0.0.0:80").await?.accept().await?.0;
        stream.read_exact(&mut vec![0; 1 + usize::from(resets_at_close)]).await?;
        stream.write_all(b"reply").await?;
        if resets_at_close { stream.set_zero_linger() } else { Ok(()) }
    };
    sim::Test::new().host("db", serve).client("app", async |_| {
        let (mut stream, mut reply) = (connect("db:80").await, Vec::new());
        stream.write_all(b"ab").await?;
        let end = stream.read_to_end(&mut reply).await;
        assert_eq!(reply, b"reply");
        // The second byte may also arrive after the close, and then the stream has ended before the reset.
        assert!(end.is_ok() || end.is_err_and(|error| error.kind() == ErrorKind::ConnectionReset));
        Ok(())
    })
}

#[test]
fn a_reply_arrives_before_the_reset_of_a_close() {
    an_early_reply(false).check(100);
    an_early_reply(true).check(100);
}

#[test]
fn a_reply_arrives_while_the_client_still_sends() {
    let serve = async || -> io::Result<()> {
        let mut stream = TcpListener::bind("0.0.0.0:80").await?.accept().await?.0;
        stream.read_u8().await?;
        stream.write_all(b"too long").await
    };
    let script = async |_| {
        let (mut stream, mut reply) = (connect("db:80").await, [0; 8]);
        while stream.write_all(&[0; 5_000]).await.is_ok() {
            sleep(Duration::from_micros(100)).await;
        }
        stream.read_exact(&mut reply).await?;
        assert_eq!(&reply, b"too long");
        Ok(())
    };
    sim::Test::new().host("db", serve).client("app", script).check(100);
}

#[test]
fn a_long_write_may_be_short() {
    let counts = transcripts(|| async {
        let listener = TcpListener::bind("127.0.0.1:80").await.unwrap();
        let (mut stream, mut counts) = (connect("localhost:80").await, Vec::new());
        for _ in 0..20 {
            assert_eq!(stream.write(&[0; 1_000]).await.unwrap(), 1_000);
            counts.push(stream.write(&[0; 5_000]).await.unwrap().to_string());
        }
        drop(listener);
        counts
    });
    assert!(counts.concat().iter().any(|count| count != "5000"));
}
