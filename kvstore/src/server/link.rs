//! The connection that this server opens to one peer, and opens again whenever it breaks.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{Message, NodeId, Payload};
use tokio::io::{AsyncRead, AsyncReadExt, WriteHalf};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};
use tracing::{debug, info, warn};

use super::book::Book;
use super::frame::{ALIVE, Content, FORWARDED, GREETING, OPERATORS, Refusal, Seal, VERDICT};
use super::greeting;
use super::handshake::{self, LATEST, WELCOME};
use super::keepalive;
use super::metrics::Metrics;
use super::node::Event;
use super::older_greeting;
use super::peer_secret::{self, Chosen, PeerSecret};
use super::peers::{Closed, SLOWEST_GREETING, TLS_MISMATCH, read_frame};
use super::ports::resolve;
use super::security::Security;
use super::transport::{Stream, send};
use super::trials::{Marks, Opener, Trials};
use crate::Bytes;
use kvstore_core::gate::{self, Greeting};
use kvstore_core::limit_kind::LimitKind;

/// The most messages that wait for one peer: more are dropped, as on any bad network.
const QUEUE: usize = 4_096;
/// The most bytes of entries and snapshots that wait for one peer. More than the core sends ahead of acknowledgements, so that only a
/// dead peer's messages are dropped.
const QUEUE_BYTES: usize = 16 << 20;
/// So many bytes go out in one write, or one message more.
const WRITE: usize = 1 << 20;
/// So many waiting bytes are a backlog. Fewer are not worth a new connection.
const BACKLOG_BYTES: usize = 256 << 10;
const HANDSHAKE: Duration = Duration::from_secs(3);
const BACKOFF: (Duration, Duration) = (Duration::from_millis(20), gate::LONGEST_BACKOFF);
/// A trial that has failed is repeated after this time. An older peer does not tell of its reloads.
const RETRIAL: Duration = Duration::from_secs(2);

/// The connections to all peers, each of which begins with the first message.
#[derive(Debug)]
pub(super) struct Links {
    dialer: Dialer,
    pub(super) book: Book,
    events: mpsc::Sender<Event>,
    pub(super) metrics: Arc<Metrics>,
    runtime: tokio::runtime::Handle,
    open: BTreeMap<NodeId, Queue>,
}

/// How this server presents itself to peers, and what it expects of them.
#[derive(Clone, Debug)]
pub(super) struct Dialer {
    pub(super) own: NodeId,
    pub(super) secret: PeerSecret,
    pub(super) security: Security,
    pub(super) trials: Trials,
    /// Where clients reach this server.
    pub(super) clients: String,
    /// The server runs with `--insecure`, so a peer's name must not lead to another machine.
    pub(super) needs_loopback: bool,
    pub(super) longest_silence: Duration,
}

/// A message for a peer.
#[derive(Debug)]
pub(super) enum Outgoing {
    Raft(Message<Bytes>),
    Forwarded(Bytes),
}

impl Outgoing {
    fn write(self, seal: &mut Seal, out: &mut Vec<u8>) {
        match self {
            Self::Raft(message) => seal.write(&Content::Raft(message), out),
            Self::Forwarded(message) => seal.write_frame(FORWARDED, out, |out| out.extend_from_slice(&message)),
        }
    }
}

/// A message that waits for a peer, with its share of [`QUEUE_BYTES`].
type Queued = (Outgoing, OwnedSemaphorePermit);

/// The messages that wait for one peer.
#[derive(Debug)]
struct Queue {
    messages: mpsc::Sender<Queued>,
    free_bytes: Arc<Semaphore>,
    reset: Arc<Notify>,
}

impl Queue {
    /// Returns whether there was room.
    fn push(&self, message: Outgoing) -> bool {
        let bytes = u32::try_from(data_bytes(&message)).unwrap_or(u32::MAX);
        let Ok(share) = self.free_bytes.clone().try_acquire_many_owned(bytes) else { return false };
        self.messages.try_send((message, share)).is_ok()
    }
}

/// How many bytes of commands or of a snapshot a message carries.
fn data_bytes(message: &Outgoing) -> usize {
    match message {
        Outgoing::Raft(Message::AppendEntries(append)) => {
            let commands = append.entries.iter().map(|entry| match &entry.payload {
                Payload::Command(command) => command.len(),
                Payload::Noop | Payload::Membership(_) => 0,
            });
            commands.sum()
        }
        Outgoing::Raft(Message::InstallSnapshot(part)) => part.data.len(),
        Outgoing::Forwarded(message) => message.len(),
        _ => 0,
    }
}

impl Links {
    /// The links run on the tokio runtime that this is called on.
    pub(super) fn new(dialer: Dialer, book: Book, events: mpsc::Sender<Event>, metrics: Arc<Metrics>) -> Self {
        Self { dialer, book, events, metrics, runtime: tokio::runtime::Handle::current(), open: BTreeMap::new() }
    }

    /// Puts a message on its way. It may get lost.
    pub(super) fn send(&mut self, to: NodeId, message: Outgoing) {
        if !self.open(to).push(message) {
            self.metrics.messages_dropped.inc();
            self.metrics.limits.note(LimitKind::PeerQueue, "a message is dropped, since too many wait for its peer");
        }
    }

    /// Called when this server stops leading. Its backlogs are useless now, and their receivers would not campaign
    /// while they arrive. A frame cannot be cut short, so this closes their connections.
    pub(super) fn drop_backlogs(&self) {
        let has_backlog = |queue: &&Queue| QUEUE_BYTES - queue.free_bytes.available_permits() >= BACKLOG_BYTES;
        self.open.values().filter(has_backlog).for_each(|queue| queue.reset.notify_waiters());
    }

    /// Connects to a peer ahead of the first message.
    pub(super) fn connect_to(&mut self, to: NodeId) {
        self.open(to);
    }

    fn open(&mut self, to: NodeId) -> &Queue {
        self.open.entry(to).or_insert_with(|| {
            let (messages, queue) = mpsc::channel(QUEUE);
            let reset = Arc::new(Notify::new());
            let link = Link {
                dialer: self.dialer.clone(),
                to,
                book: self.book.clone(),
                events: self.events.clone(),
                metrics: self.metrics.clone(),
                reset: reset.clone(),
            };
            self.runtime.spawn(link.run(queue));
            Queue { messages, free_bytes: Arc::new(Semaphore::new(QUEUE_BYTES)), reset }
        })
    }
}

/// A connection that is ready for messages.
struct Connection {
    /// As `host:port`.
    address: String,
    stream: Stream,
    /// Why there is no TLS, if it is optional and has failed.
    tls_failure: Option<io::Error>,
    seal: Seal,
    /// The seal of the peer's frames.
    answers: Seal,
    /// The version of the handshake.
    version: u16,
}

/// Why there is no connection.
enum Failure {
    /// The peer closed the connection before it said anything.
    HungUp(String),
    /// One side does not accept the other's certificate, secret or password.
    Denied(String),
    Other(String),
}

impl Failure {
    fn text(&self) -> &str {
        let (Self::HungUp(text) | Self::Denied(text) | Self::Other(text)) = self;
        text
    }

    fn denial(&self) -> Option<String> {
        matches!(self, Self::Denied(_)).then(|| self.text().to_owned())
    }

    fn at(mut self, address: &str) -> Self {
        let (Self::HungUp(text) | Self::Denied(text) | Self::Other(text)) = &mut self;
        *text = format!("{address}: {text}");
        self
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        // A firewall gives the same kind as `tls::explain`.
        let is_of_tls = error.kind() == io::ErrorKind::PermissionDenied && error.raw_os_error().is_none();
        if is_of_tls { Self::Denied(error.to_string()) } else { Self::Other(error.to_string()) }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::Other(match refusal {
            Refusal::WrongServer(found) => format!(
                "this is the address of server {found}. Correct this server's peers file and restart it, or run 'kvstore admin \
                 move ID HOST:PORT'"
            ),
            Refusal::Proof => return Self::Denied(refusal.to_string()),
            refusal => refusal.to_string(),
        })
    }
}

impl From<String> for Failure {
    fn from(problem: String) -> Self {
        Self::Other(problem)
    }
}

impl From<Closed> for Failure {
    fn from(closed: Closed) -> Self {
        Self::Other(match closed {
            Closed::Io(error) => error.to_string(),
            Closed::Refused(refusal) => refusal.to_string(),
            Closed::Stopping => "this server stops".to_owned(),
            _ => "it is too slow".to_owned(),
        })
    }
}

struct Link {
    dialer: Dialer,
    to: NodeId,
    book: Book,
    events: mpsc::Sender<Event>,
    metrics: Arc<Metrics>,
    reset: Arc<Notify>,
}

impl Link {
    /// Sends messages until the server stops.
    async fn run(self, mut messages: mpsc::Receiver<Queued>) {
        let mut backoff = BACKOFF.0;
        let mut last_problem = String::new();
        let mut news = self.book.news();
        loop {
            news.mark_unchanged();
            // The first greeting of a connection is made after this.
            let greetings = self.book.greetings();
            let connected = self.connect().await;
            self.dialer.trials.note(self.to, Opener::ThisServer, connected.as_ref().err().and_then(Failure::denial));
            match connected.map_err(|failure| failure.text().to_owned()) {
                Ok(connection) => {
                    match &connection.tls_failure {
                        Some(problem) => warn!(peer = self.to.0, %problem, "connected without TLS"),
                        None => info!(peer = self.to.0, tls = connection.stream.is_tls(), "connected"),
                    }
                    (backoff, last_problem) = (BACKOFF.0, String::new());
                    let Err(failure) = self.use_until_broken(connection, greetings, &mut messages).await else {
                        return;
                    };
                    info!(peer = self.to.0, problem = failure.text(), "connection lost");
                }
                // The same problem is logged once.
                Err(problem) if problem == last_problem => debug!(peer = self.to.0, problem, "cannot connect"),
                Err(problem) => {
                    warn!(peer = self.to.0, problem, "cannot connect");
                    last_problem = problem;
                }
            }
            // A hint, which may be lost when the queue is full.
            let _ = self.events.try_send(Event::Unreachable(self.to));
            // Messages that wait are old by the time of the next connection.
            while messages.try_recv().is_ok() {}
            if messages.is_closed() {
                return;
            }
            tokio::select! {
                () = sleep(backoff + jitter(backoff)) => backoff = (2 * backoff).min(BACKOFF.1),
                // The peer may have just started, or moved.
                _ = news.changed() => {
                    sleep(BACKOFF.0).await;
                    backoff = BACKOFF.0;
                }
            }
        }
    }

    /// Connects to the first address of the peer that works. An error is that of the first one.
    async fn connect(&self) -> Result<Connection, Failure> {
        let mut failure = None;
        for address in self.book.to_dial(self.to) {
            match self.connect_at(&address).await {
                Ok(connection) => return Ok(connection),
                Err(latest) => _ = failure.get_or_insert(latest),
            }
        }
        Err(failure.unwrap_or_else(|| "its address is not known".to_owned().into()))
    }

    async fn connect_at(&self, address: &str) -> Result<Connection, Failure> {
        let connected = async { self.introduce(self.reach(address).await?).await };
        connected.await.map_err(|failure| failure.at(address))
    }

    /// Resolves the name anew, since the peer may have moved, and tries a handshake at each of its IP addresses.
    async fn reach(&self, address: &str) -> Result<Connection, Failure> {
        let (mut secrets, [_, of_peer]) = (self.dialer.secret.all(), self.dialer.trials.marks(self.to));
        // The peer warns of a password that it lacks, although that is a normal step of a rotation.
        secrets.sort_by_key(|secret| !of_peer.iter().any(|mark| secret.has_marked(mark)));
        let mut failure = Failure::Other("this name has no address".to_owned());
        for resolved in resolve(address, self.dialer.needs_loopback).await? {
            let denial = failure.denial();
            for secret in &secrets {
                match self.agree_on_version(address, resolved, secret).await {
                    Ok(connection) => return Ok(connection),
                    Err(latest) => failure = latest,
                }
            }
            // The peer may listen at only one of the addresses.
            failure = denial.map_or(failure, Failure::Denied);
        }
        Err(failure)
    }

    /// Makes a handshake beside the open connection, whenever this server or the peer has reloaded its files.
    async fn try_reloads(&self, address: &str, is_tls: bool) -> Infallible {
        let (trials, mut tried, mut retrial) = (&self.dialer.trials, <[Marks; 2]>::default(), None);
        loop {
            sleep(keepalive::INTERVAL).await;
            let marks = trials.marks(self.to);
            if marks == tried && retrial.is_none_or(|at| Instant::now() < at) {
                continue;
            }
            let failure = match self.reach(address).await {
                // With `--tls-optional`, the next connection would lose TLS.
                Ok(connection) => connection.tls_failure.filter(|_| is_tls).map(Failure::from),
                Err(failure) => Some(failure),
            };
            (tried, retrial) = (marks, failure.is_some().then(|| Instant::now() + RETRIAL));
            match failure {
                None => trials.note(self.to, Opener::ThisServer, None),
                Some(Failure::Denied(refusal)) => trials.note(self.to, Opener::ThisServer, Some(refusal)),
                Some(_) => {}
            }
        }
    }

    /// Shakes hands in the latest version that the peer knows. Older servers hang up on a version that they do not know.
    async fn agree_on_version(
        &self,
        address: &str,
        resolved: SocketAddr,
        secret: &Chosen,
    ) -> Result<Connection, Failure> {
        let try_version = |version| async move {
            let shaking = self.shake_hands(
                address,
                version,
                secret.clone(),
                Stream::connect(address, resolved, &self.dialer.security).await?,
            );
            timeout(HANDSHAKE, shaking).await.map_err(|_| Failure::Other("no answer".to_owned()))?
        };
        let mut shaken = try_version(LATEST).await;
        for version in (self.book.oldest_version()..LATEST).rev() {
            if matches!(shaken, Err(Failure::HungUp(_))) {
                shaken = try_version(version).await;
            }
        }
        match shaken? {
            // A proxy hangs up too, while its server is down. A server that has just started must not pass for an old one.
            older if older.version < LATEST => try_version(LATEST).await.or(Ok(older)),
            latest => Ok(latest),
        }
    }

    /// Exchanges identities and addresses.
    async fn introduce(&self, mut connection: Connection) -> Result<Connection, Failure> {
        let Connection { stream, seal, answers, version, .. } = &mut connection;
        timeout(SLOWEST_GREETING, self.greet(*version, stream, seal, answers))
            .await
            .map_err(|_| Failure::Other("it does not answer the greeting".to_owned()))??;
        let mut first = Vec::new();
        seal.write(&Content::Introduction { clients: self.dialer.clients.clone() }, &mut first);
        if let Some(own) = self.book.operators().get(&self.dialer.own.0) {
            seal.write_frame(OPERATORS, &mut first, |out| out.extend(own.as_bytes()));
        }
        send(stream, &first).await?;
        Ok(connection)
    }

    async fn shake_hands(
        &self,
        address: &str,
        version: u16,
        tried: Chosen,
        (mut stream, tls_failure): (Stream, Option<io::Error>),
    ) -> Result<Connection, Failure> {
        let hello = handshake::hello_in_version(version, self.dialer.own, self.to, tried.nonce()?);
        send(&mut stream, &hello).await?;
        let mut welcome = [0; WELCOME];
        match stream.read_exact(&mut welcome).await {
            Ok(_) => {}
            Err(_) if welcome.starts_with(TLS_MISMATCH) => {
                return Err(Failure::Other("it takes only TLS: see --tls-cert-file and --tls-optional".to_owned()));
            }
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Err(error.into()),
            Err(error) => return Err(Failure::HungUp(format!("it hung up: {error}"))),
        }
        let (chosen, proof, seal) = peer_secret::accept_welcome(tried, (self.to, &self.book), &hello, &welcome)?;
        chosen.note_proved(self.to, &self.book);
        send(&mut stream, &proof).await?;
        let answers = chosen.secret.seal_of_answers(&hello, &welcome);
        Ok(Connection { address: address.to_owned(), stream, tls_failure, seal, answers, version })
    }

    /// Tells the peer who this server is, hears who the peer is, and ends the connection unless both accept each other.
    async fn greet(
        &self,
        version: u16,
        stream: &mut Stream,
        seal: &mut Seal,
        answers: &mut Seal,
    ) -> Result<(), Failure> {
        let (own, mut bytes) = (greeting::own(&self.events).await?, Vec::new());
        seal.write_frame(GREETING, &mut bytes, |out| greeting::write(version, (&own, None), &self.book, out));
        send(stream, &bytes).await?;
        read_frame(stream, &mut bytes, || ()).await?;
        let (GREETING, content) = answers.open(&bytes)? else { return Err(Refusal::Stranger.into()) };
        let theirs = greeting::read(version, self.to, content)?;
        let (met, own) = greeting::meet(&self.events, gate::Connection::Dialled, theirs.clone()).await?;
        if version < LATEST {
            bytes.clear();
            seal.write_frame(VERDICT, &mut bytes, |out| older_greeting::write_verdict(&own, Some(&theirs), out));
            send(stream, &bytes).await?;
        }
        met.map_err(|objection| format!("refused: {objection}"))?;
        self.book.note_version(self.to, version);
        Ok(())
    }

    /// Sends until the connection breaks or the peer is silent. Returns `Ok` when the server stops.
    async fn use_until_broken(
        &self,
        connection: Connection,
        greetings: watch::Receiver<Arc<Greeting>>,
        messages: &mut mpsc::Receiver<Queued>,
    ) -> Result<(), Failure> {
        let Connection { address, stream, seal, answers, version, .. } = connection;
        let is_tls = stream.is_tls();
        let (input, output) = keepalive::watch(stream, self.dialer.longest_silence);
        tokio::select! {
            sent = self.send_all(version, output, seal, greetings, messages) => sent,
            heard = hear(input, answers) => heard,
            () = self.reset.notified() => Err(Failure::Other("this server no longer leads".to_owned())),
            never = self.try_reloads(&address, is_tls) => match never {},
        }
    }

    async fn send_all(
        &self,
        version: u16,
        mut output: WriteHalf<Stream>,
        mut seal: Seal,
        mut greetings: watch::Receiver<Arc<Greeting>>,
        messages: &mut mpsc::Receiver<Queued>,
    ) -> Result<(), Failure> {
        let greet = |greetings: &mut watch::Receiver<Arc<Greeting>>, seal: &mut Seal, out: &mut Vec<u8>| {
            let own = greetings.borrow_and_update().clone();
            seal.write_frame(GREETING, out, |out| greeting::write(version, (&own, None), &self.book, out));
        };
        let mut beats = interval(keepalive::INTERVAL);
        beats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut out = Vec::new();
        loop {
            let (mut count, mut _share) = (0, None);
            tokio::select! {
                queued = messages.recv() => {
                    let Some((message, mut share)) = queued else { return Ok(()) };
                    if version < self.book.oldest_version() {
                        return Err(Failure::Other("it runs an older version".to_owned()));
                    }
                    let mut next = Some(message);
                    while let Some(message) = next.take() {
                        // The peer takes a message only if the greeting before it allows that.
                        if greetings.has_changed().unwrap_or(false) {
                            greet(&mut greetings, &mut seal, &mut out);
                        }
                        message.write(&mut seal, &mut out);
                        count += 1;
                        if out.len() < WRITE
                            && let Ok((message, more)) = messages.try_recv()
                        {
                            share.merge(more);
                            next = Some(message);
                        }
                    }
                    _share = Some(share);
                }
                Ok(()) = greetings.changed() => greet(&mut greetings, &mut seal, &mut out),
                _ = beats.tick() => {
                    seal.write_frame(ALIVE, &mut out, |out| self.dialer.trials.tell(self.to, out));
                }
            }
            // On a slow link this may take any time. `keepalive.rs` notices a dead peer meanwhile.
            send(&mut output, &out).await?;
            self.metrics.messages_sent.inc_by(count);
            out.clear();
            out.shrink_to(WRITE);
        }
    }
}

/// Reads the peer's keepalive frames, until the connection fails. The peer sends nothing else.
async fn hear(mut input: impl AsyncRead + Unpin, mut answers: Seal) -> Result<(), Failure> {
    let mut frame = Vec::new();
    loop {
        read_frame(&mut input, &mut frame, || ()).await?;
        answers.open(&frame)?;
    }
}

/// Some bytes that nobody can guess.
pub(super) fn nonce<const N: usize>() -> Result<[u8; N], String> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| format!("the system has no random numbers: {error}"))?;
    Ok(bytes)
}

/// Up to half as much again, so that not all come at once.
fn jitter(of: Duration) -> Duration {
    let [byte] = nonce().unwrap_or([0]);
    of * u32::from(byte) / 512
}
