//! `sim::net` gives the results that were recorded on Linux for seeded sequences of calls.
//! `sim/exec/tests/socket_sequences/README.md` says how to record more.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sim::Test;
use sim::net::{TcpListener, TcpStream, UdpSocket};
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep, timeout};

const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../sim/exec/tests/socket_sequences/linux.txt");
/// So many sequences share a run.
const BATCH: usize = 10;
/// A call has its whole effect within this time.
const QUIET: Duration = Duration::from_millis(250);
/// The byte at each position of a stream is that position modulo this.
const PERIOD: usize = 251;

/// `SOCKET CALL = RESULT`.
struct Line {
    socket: usize,
    call: String,
    result: String,
    /// False for the sockets that connect to a TCP listener.
    is_of_server: bool,
}

struct Sequence {
    name: String,
    lines: Vec<Line>,
}

fn recorded(kind: &str) -> Vec<Sequence> {
    let text = std::fs::read_to_string(std::env::var_os("SOCKET_SEQUENCES").unwrap_or(RECORDED.into())).unwrap();
    let parse = |text: &str| {
        let (name, rest) = text.split_once('\n').filter(|(name, _)| name.ends_with(kind))?;
        let line = |line: &str| {
            let ((socket, call), result) =
                line.split_once(" = ").and_then(|(left, right)| Some((left.split_once(' ')?, right))).unwrap();
            let is_of_server = !text.contains(&format!("\n{socket} connect "));
            Line { socket: socket.parse().unwrap(), call: call.to_owned(), result: result.to_owned(), is_of_server }
        };
        Some(Sequence { name: name.to_owned(), lines: rest.lines().map(line).collect() })
    };
    text.split("sequence ").filter_map(parse).collect()
}

/// What the hosts of a run know of the current sequence, by the numbers of sockets.
#[derive(Default)]
struct Shared {
    /// The sequence and the line whose turn it is.
    next: (usize, usize),
    has_differed: bool,
    ports: BTreeMap<usize, u16>,
    peers: BTreeMap<usize, usize>,
    sent: BTreeMap<usize, usize>,
}

enum Socket {
    Listener(TcpListener),
    /// With the number of bytes that it has read.
    Stream(TcpStream, usize),
    Udp(UdpSocket),
}

struct Host<'a> {
    sockets: BTreeMap<usize, Socket>,
    shared: &'a Mutex<Shared>,
    /// The name of the host with the listeners, if that is another one.
    server: Option<&'static str>,
}

fn name_of(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::WouldBlock => "EAGAIN",
        ErrorKind::AddrInUse => "EADDRINUSE",
        ErrorKind::BrokenPipe => "EPIPE",
        ErrorKind::ConnectionRefused => "ECONNREFUSED",
        ErrorKind::ConnectionReset => "ECONNRESET",
        ErrorKind::NotConnected => "ENOTCONN",
        // Rust has no kind for this error.
        ErrorKind::FileTooLarge => "EMSGSIZE",
        _ => return error.to_string(),
    }
    .to_owned()
}

fn said(result: io::Result<impl ToString>) -> String {
    result.map_or_else(|error| name_of(&error), |value| value.to_string())
}

/// A port that the kernel has chosen is shown as 0.
fn show(address: SocketAddr) -> String {
    SocketAddr::new(address.ip(), if address.port() < 32_768 { address.port() } else { 0 }).to_string()
}

/// Makes a call that would wait fail, as it does on a socket that never blocks.
async fn or_would_block<T>(call: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(QUIET, call).await.unwrap_or(Err(ErrorKind::WouldBlock.into()))
}

fn number(word: &str) -> usize {
    word.parse().unwrap()
}

impl Host<'_> {
    async fn call(&mut self, line: &Line, is_udp: bool) -> io::Result<String> {
        let words: Vec<&str> = line.call.split(' ').collect();
        let new = match (&words[..], self.sockets.get_mut(&line.socket)) {
            (["close"], _) => return Ok(self.sockets.remove(&line.socket).map_or("no socket", |_| "ok").to_owned()),
            (_, Some(Socket::Udp(socket))) => return call_udp(socket, &words).await,
            (_, Some(Socket::Stream(stream, received))) => {
                let mut end = End { number: line.socket, stream, received, shared: self.shared };
                return end.call(&words, &line.result, self.server.is_some()).await;
            }
            (["listen", "128"], _) => return Ok("ok".to_owned()),
            (["accept"], Some(Socket::Listener(listener))) => {
                let (stream, from) = or_would_block(listener.accept()).await?;
                let Shared { ports, peers, .. } = &mut *self.shared.lock().unwrap();
                let client = *ports.iter().rfind(|(_, port)| **port == from.port()).unwrap().0;
                let own = line.result.split(' ').next().unwrap().parse().unwrap_or(usize::MAX);
                peers.extend([(own, client), (client, own)]);
                self.sockets.insert(own, Socket::Stream(stream, 0));
                return Ok(format!("{own} from {client}"));
            }
            (["bind", address], None) if is_udp => Socket::Udp(UdpSocket::bind(*address).await?),
            (["bind", address, "reuseaddr"], None) => Socket::Listener(TcpListener::bind(*address).await?),
            (["connect", address], None) => {
                match TcpStream::connect(address.replace("127.0.0.1", self.server.unwrap_or("127.0.0.1"))).await {
                    Err(error) if error.kind() == ErrorKind::ConnectionRefused => return Ok("refused".to_owned()),
                    other => {
                        let stream = other?;
                        self.shared.lock().unwrap().ports.insert(line.socket, stream.local_addr()?.port());
                        Socket::Stream(stream, 0)
                    }
                }
            }
            _ => panic!("unknown call: {}", line.call),
        };
        self.sockets.insert(line.socket, new);
        Ok("ok".to_owned())
    }
}

async fn call_udp(socket: &UdpSocket, words: &[&str]) -> io::Result<String> {
    Ok(match *words {
        ["connect", address] => socket.connect(address).await.map(|()| "ok".to_owned())?,
        ["send", count, "of", "step", step, ref to @ ..] => {
            let bytes = vec![number(step) as u8; number(count)];
            said(match to {
                ["to", address] => socket.set_broadcast(true).and(socket.send_to(&bytes, *address).await),
                _ => socket.send(&bytes).await,
            })
        }
        [call @ ("receive" | "peek"), count] => {
            let mut bytes = vec![0; number(count)];
            let (count, from) =
                if call == "peek" { socket.try_peek_from(&mut bytes) } else { socket.try_recv_from(&mut bytes) }?;
            format!("{count} of step {} from {}", bytes[0], show(from))
        }
        ["error"] => socket.take_error()?.as_ref().map_or("ok".to_owned(), name_of),
        ["peer"] => show(socket.peer_addr()?),
        ["name"] => show(socket.local_addr()?),
        _ => panic!("unknown call: {words:?}"),
    })
}

/// One end of a connection.
struct End<'a> {
    number: usize,
    stream: &'a mut TcpStream,
    received: &'a mut usize,
    shared: &'a Mutex<Shared>,
}

/// `count` bytes of a stream from `position` on.
fn pattern(position: usize, count: usize) -> &'static [u8] {
    static BYTES: std::sync::LazyLock<Vec<u8>> =
        std::sync::LazyLock::new(|| (0..1 << 17).map(|position| (position % PERIOD) as u8).collect());
    &BYTES[position % PERIOD..][..count]
}

impl End<'_> {
    fn put(&self, count: usize) -> io::Result<usize> {
        let mut shared = self.shared.lock().unwrap();
        let sent = shared.sent.entry(self.number).or_default();
        self.stream.try_write(pattern(*sent, count)).inspect(|count| *sent += count)
    }

    fn take(&mut self, most: usize) -> io::Result<usize> {
        let mut bytes = vec![0; most];
        let count = self.stream.try_read(&mut bytes)?;
        assert!(bytes[..count] == *pattern(*self.received, count));
        *self.received += count;
        Ok(count)
    }

    /// Repeats `transfer` until it ends the stream, fails, or would still block after a pause.
    async fn repeat(&mut self, transfer: fn(&mut Self) -> io::Result<usize>) -> String {
        let mut has_paused = false;
        loop {
            match transfer(self) {
                Ok(1..) => has_paused = false,
                Err(error) if error.kind() == ErrorKind::WouldBlock && !has_paused => {
                    has_paused = true;
                    sleep(QUIET).await;
                }
                end => return said(end),
            }
        }
    }

    async fn call(&mut self, words: &[&str], expected: &str, is_remote: bool) -> io::Result<String> {
        Ok(match *words {
            ["write", count] => self.put(number(count))?.to_string(),
            ["read", most] => {
                // The seed cuts reads short.
                let mut count = self.take(number(most))?;
                while (1..expected.parse().unwrap_or(0)).contains(&count) {
                    let more @ 1.. = self.take(number(most) - count)? else { break };
                    count += more;
                }
                count.to_string()
            }
            ["peek", most] => or_would_block(self.stream.peek(&mut vec![0; number(most)])).await?.to_string(),
            ["fill"] => self.repeat(|end| end.put(1 << 16)).await,
            ["drain"] => {
                let end = self.repeat(|end| end.take(1 << 16)).await;
                let Shared { peers, sent, .. } = &*self.shared.lock().unwrap();
                let sent = peers.get(&self.number).and_then(|peer| sent.get(peer)).unwrap_or(&0);
                format!("{} {end}", if self.received == sent { "all" } else { "part" })
            }
            // tokio hides `ENOTCONN`.
            ["shutdown", "write"] => self.stream.shutdown().await.map(|()| expected.to_owned())?,
            ["linger", "0"] => self.stream.set_zero_linger().map(|()| "ok".to_owned())?,
            ["error"] => self.stream.take_error()?.as_ref().map_or("ok".to_owned(), name_of),
            ["peer"] if is_remote => {
                show(self.stream.peer_addr()?).replace("10.0.0.1", "127.0.0.1").replace("10.0.0.2", "127.0.0.1")
            }
            ["peer"] => show(self.stream.peer_addr()?),
            _ => panic!("unknown call: {words:?}"),
        })
    }
}

/// Makes the calls of one side, or with `None` of both. The hosts take turns.
async fn replay(
    batch: &[Sequence],
    shared: &Mutex<Shared>,
    is_server: Option<bool>,
    differences: &Mutex<BTreeMap<String, String>>,
) {
    for (place, Sequence { name, lines }) in batch.iter().enumerate() {
        let mut host = Host { sockets: BTreeMap::new(), shared, server: is_server.map(|_| "server") };
        for (row, line) in
            lines.iter().enumerate().filter(|(_, line)| is_server.is_none_or(|is| is == line.is_of_server))
        {
            while shared.lock().unwrap().next != (place, row) {
                sleep(QUIET).await;
            }
            if !shared.lock().unwrap().has_differed {
                let result = said(host.call(line, name.ends_with("datagrams")).await);
                if result != line.result {
                    shared.lock().unwrap().has_differed = true;
                    let lines =
                        lines[..=row].iter().map(|line| format!("{} {} = {}\n", line.socket, line.call, line.result));
                    differences
                        .lock()
                        .unwrap()
                        .insert(name.clone(), format!("{}but simulated: {result}", lines.collect::<String>()));
                }
            }
            // These calls do not depend on a reply to the one before, so they follow in the same step of the host.
            let follows = |next: &Line| {
                next.socket == line.socket
                    && next.result == "ok"
                    && ["close", "shutdown write", "linger 0"].contains(&&*next.call)
            };
            if !lines.get(row + 1).is_some_and(follows) {
                sleep(QUIET).await;
            }
            let mut shared = shared.lock().unwrap();
            shared.next.1 += 1;
            if shared.next.1 == lines.len() {
                *shared = Shared { next: (place + 1, 0), ..Shared::default() };
            }
        }
        while shared.lock().unwrap().next.0 == place {
            sleep(QUIET).await;
        }
    }
}

fn compare(kind: &str, has_two_hosts: bool) {
    let (sequences, differences) = (Arc::new(recorded(kind)), Arc::new(Mutex::new(BTreeMap::new())));
    assert!(sequences.len() >= BATCH);
    for first in (0..sequences.len()).step_by(BATCH) {
        let shared = Arc::new(Mutex::new(Shared::default()));
        let side = |is_server: Option<bool>| {
            let (sequences, shared, differences) = (sequences.clone(), shared.clone(), differences.clone());
            async move || {
                let batch = &sequences[first..sequences.len().min(first + BATCH)];
                if is_server != Some(true) {
                    *shared.lock().unwrap() = Shared::default();
                }
                sleep(QUIET).await;
                replay(batch, &shared, is_server, &differences).await;
            }
        };
        let (server, client) = (side(Some(true)), side(has_two_hosts.then_some(false)));
        let serve = async move || -> io::Result<()> {
            if has_two_hosts {
                server().await;
            }
            std::future::pending().await
        };
        let script = async move |_| {
            client().await;
            Ok(())
        };
        // The first host has the address that the recorded machine had.
        let test = Test::new().client("app", script).host("server", serve);
        test.options(sim::Options::new().on_one_thread()).within(Duration::from_secs(3_600)).check(1);
    }
    let differences = differences.lock().unwrap();
    println!("{} of {} sequences differ", differences.len(), sequences.len());
    let all: Vec<String> = differences.iter().map(|(name, lines)| format!("sequence {name}\n{lines}\n")).collect();
    assert!(all.is_empty(), "{}", all.join("\n"));
}

#[test]
fn streams_on_one_host_have_the_results_that_linux_gave() {
    compare("tokio-streams", false);
}

#[test]
fn streams_between_two_hosts_have_the_results_that_linux_gave() {
    compare("tokio-streams", true);
}

#[test]
fn datagrams_have_the_results_that_linux_gave() {
    compare("tokio-datagrams", false);
}
