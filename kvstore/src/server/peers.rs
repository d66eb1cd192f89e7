//! Connections that peers open: each proves that it knows the secret, says who it is, and then sends messages in its
//! own name.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use raft_core::NodeId;
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Instant, timeout};
use tracing::{info, warn};

use super::book::Book;
use super::connections::{self, Connections};
use super::frame::{self, ALIVE, Content, FORWARDED, GREETING, HEADER, OPERATORS, RAFT, Refusal, Seal, VERDICT};
use super::greeting;
use super::handshake::{self, HELLO, PROOF, Secret};
use super::keepalive;
use super::link::nonce;
use super::metrics::Metrics;
use super::node::{Event, since_1970};
use super::peer_secret::PeerSecret;
use super::places::{Overflow, Place, Places};
use super::ports::Port;
use super::security::Security;
use super::transport::{Stream, send};
use super::trials::{Opener, Trials};
use kvstore_core::gate::{Connection, Objection};
use kvstore_core::limit_kind::LimitKind;

/// How long a connection may take for its handshake, if others wait for its place.
const GRACE: Duration = Duration::from_millis(100);
const HANDSHAKE: Duration = Duration::from_secs(3);
/// The longest time for an answer to a greeting. An older server may need 1.5 s for that.
pub(super) const SLOWEST_GREETING: Duration = Duration::from_secs(5);
/// A longer frame can hold up heartbeats, so its bytes count as contact. The reports and pre-votes of a former leader
/// are shorter. They must not keep its followers waiting.
const SHORT_FRAME: usize = 128;
/// A frame grows as it comes, by no more than this at once.
const PIECE: usize = 64 << 10;
/// What a peer gets in place of a welcome if only one side uses TLS.
pub(super) const TLS_MISMATCH: &[u8] = b"TLS?\n";

#[derive(Clone)]
pub(super) struct Peers {
    pub(super) own: NodeId,
    pub(super) secret: PeerSecret,
    pub(super) book: Book,
    pub(super) events: mpsc::Sender<Event>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) connections: Connections,
    pub(super) security: Security,
    pub(super) trials: Trials,
    pub(super) longest_silence: Duration,
    pub(super) heartbeat: Duration,
}

pub(super) enum Closed {
    Io(io::Error),
    Refused(Refusal),
    /// The peer is not the server that it should be.
    Objection(Objection),
    /// Its version does not know all entries of the log.
    OldVersion,
    Slow,
    /// TLS has failed, or only one side uses it.
    Rejected(String),
    /// This server stops.
    Stopping,
}

impl From<io::Error> for Closed {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<Refusal> for Closed {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl Peers {
    /// Serves up to `count` connections at once.
    pub(super) async fn listen(self, port: Port, count: usize) {
        let (listener, mut places) = (port.listener().await, Places::new(count, GRACE));
        let (security, metrics) = (self.security.clone(), self.metrics.clone());
        let reason = "max number of connections of peers reached";
        let overflow = Overflow { limit: LimitKind::Peers, reason, encode: |_| Vec::new(), security, metrics };
        let last_warning = Arc::new(Mutex::new(None));
        loop {
            let (socket, address, place) = places.accept(&listener, &overflow).await;
            let (peers, last_warning) = (self.clone(), last_warning.clone());
            tokio::spawn(async move {
                let closed = match peers.serve(socket, place).await {
                    Err(Closed::Rejected(reason)) => reason,
                    Err(Closed::Refused(refusal)) => refusal.to_string(),
                    Err(Closed::Objection(objection)) => objection.to_string(),
                    Err(Closed::OldVersion) => {
                        "it runs an older version, which cannot read this cluster's log: upgrade it".to_owned()
                    }
                    Err(Closed::Slow) => "it is too slow".to_owned(),
                    Err(Closed::Io(error)) if error.kind() != io::ErrorKind::UnexpectedEof => {
                        info!(%address, %error, "peer's connection ended");
                        return;
                    }
                    _ => return,
                };
                peers.metrics.connections_refused.inc();
                // A refused server tries again several times a second. That is logged once a minute.
                let warning = (address.ip(), closed.clone(), since_1970().as_secs() / 60);
                if last_warning.lock().await.replace(warning.clone()) != Some(warning) {
                    warn!(%address, reason = closed, "peer's connection closed");
                }
            });
        }
    }

    async fn serve(&self, socket: TcpStream, mut place: Place) -> Result<(), Closed> {
        let entered = place.admit_after(timeout(HANDSHAKE, self.enter(socket))).await;
        let (stream, shaken) = entered.and_then(Result::ok).ok_or(Closed::Slow)??;
        let number = connections::new_number();
        let ended = self.converse(number, stream, shaken).await;
        // If the server stops, nobody needs to know.
        let _ = self.events.send(Event::Parted(number)).await;
        ended
    }

    /// Exchanges greetings, and then receives frames until the connection ends.
    async fn converse(&self, number: u64, mut stream: Stream, shaken: Shaken) -> Result<(), Closed> {
        let Shaken { from, version, mut seal, mut answers, lacks_password } = shaken;
        self.greet((from, version, number), &mut stream, &mut seal, &mut answers).await?;
        let _open = self.connections.open(from, number);
        info!(peer = from.0, tls = stream.is_tls(), "peer connected");
        let (input, output) = keepalive::watch(stream, self.longest_silence);
        let ended = tokio::select! {
            ended = self.receive((from, version, number), BufReader::with_capacity(PIECE, input), seal) => ended,
            () = self.book.password_demanded_of(from), if lacks_password => Err(Refusal::Proof.into()),
            error = keepalive::beat(output, answers) => Err(error.into()),
        };
        self.trials.note(from, Opener::Peer, None);
        ended
    }

    /// Makes the handshake of TLS if there is one, and then that of peers.
    async fn enter(&self, socket: TcpStream) -> Result<(Stream, Shaken), Closed> {
        match Stream::accept(socket, &self.security).await {
            Ok(mut stream) => self.shake_hands(&mut stream).await.map(|shaken| (stream, shaken)),
            Err(rejected) => {
                let reason = rejected.to_string();
                rejected.close(|_| TLS_MISMATCH.to_vec()).await;
                Err(Closed::Rejected(reason))
            }
        }
    }

    /// Receives frames until the connection ends.
    async fn receive(
        &self,
        (from, version, connection): (NodeId, u16, u64),
        mut stream: impl AsyncRead + Unpin,
        mut seal: Seal,
    ) -> Result<(), Closed> {
        let mut bytes = Vec::new();
        let mut noted_at = Instant::now();
        let mut note_data = || {
            if noted_at.elapsed() >= self.heartbeat / 2 {
                noted_at = Instant::now();
                // A hint, which may be lost when the queue is full.
                let _ = self.events.try_send(Event::IncomingData { from, connection });
            }
        };
        loop {
            read_frame(&mut stream, &mut bytes, &mut note_data).await?;
            let event = match seal.open(&bytes)? {
                (RAFT | FORWARDED, _) if version < self.book.oldest_version() => return Err(Closed::OldVersion),
                (FORWARDED, content) => Some(Event::Forwarded { from, connection, message: content.into() }),
                (GREETING, content) => {
                    let greeting = greeting::read(version, from, content)?;
                    let (met, _) = greeting::meet(&self.events, Connection::Accepted(connection), greeting).await?;
                    met.map(|()| None).map_err(Closed::Objection)?
                }
                (kind, content) => self.take_frame((from, connection), kind, content)?,
            };
            if let Some(event) = event {
                self.metrics.messages_received.inc();
                self.events.send(event).await.map_err(|_| Closed::Stopping)?;
            }
            bytes.shrink_to(PIECE);
        }
    }

    /// Returns the message of Raft that a frame has, if any.
    fn take_frame(&self, (from, connection): (NodeId, u64), kind: u8, content: &[u8]) -> Result<Option<Event>, Closed> {
        match kind {
            ALIVE => self.trials.hear(from, content).map_err(Refusal::Content)?,
            // An older server that refuses this one closes the connection.
            VERDICT => {}
            OPERATORS => self.book.set_operators(from, &String::from_utf8_lossy(content)),
            _ => match Content::decode(kind, content).map_err(Refusal::Content)? {
                Content::Raft(message) => return Ok(Some(Event::Received { from, connection, message })),
                Content::Introduction { clients } => self.book.set_clients(from, &clients),
            },
        }
        Ok(None)
    }

    async fn shake_hands(&self, stream: &mut Stream) -> Result<Shaken, Closed> {
        let mut hello = [0; HELLO];
        stream.read_exact(&mut hello).await?;
        let random = || nonce().map_err(io::Error::other);
        let from = match handshake::read_hello(self.own, &hello) {
            Ok(from) => {
                self.secret.for_hello(&hello, from, &self.book).map(|chosen| (from, chosen)).ok_or(Refusal::Proof)
            }
            Err(refusal) => Err(refusal),
        };
        if matches!(from, Err(Refusal::WrongServer(_) | Refusal::Proof)) {
            // The welcome names this server and proves nothing. So the dialer can tell its operator what is wrong.
            send(stream, &handshake::welcome(&Secret::new(&random()?), self.own, &hello, random()?)).await?;
        }
        let (from, chosen) = from?;
        let welcome = handshake::welcome(&chosen.secret, self.own, &hello, random()?);
        let version = handshake::version_of(&hello);
        send(stream, &welcome).await?;
        let mut proof = [0; PROOF];
        stream.read_exact(&mut proof).await?;
        let seal = handshake::accept_proof(&chosen.secret, &hello, &welcome, &proof)?;
        let answers = chosen.secret.seal_of_answers(&hello, &welcome);
        Ok(Shaken { from, version, seal, answers, lacks_password: chosen.note_proved(from, &self.book) })
    }

    /// Hears who the peer is, and answers with this server's own greeting.
    async fn greet(
        &self,
        (from, version, number): (NodeId, u16, u64),
        stream: &mut Stream,
        seal: &mut Seal,
        answers: &mut Seal,
    ) -> Result<(), Closed> {
        let mut bytes = Vec::new();
        timeout(HANDSHAKE, read_frame(stream, &mut bytes, || ())).await.map_err(|_| Closed::Slow)??;
        let (GREETING, content) = seal.open(&bytes)? else { return Err(Refusal::Stranger.into()) };
        let theirs = greeting::read(version, from, content)?;
        let (met, own) = greeting::meet(&self.events, Connection::Accepted(number), theirs.clone()).await?;
        let mut out = Vec::new();
        answers.write_frame(GREETING, &mut out, |out| greeting::write(version, (&own, Some(&theirs)), &self.book, out));
        send(stream, &out).await?;
        met.map_err(Closed::Objection)?;
        self.book.note_version(from, version);
        self.book.note_arrival();
        Ok(())
    }
}

/// A peer that has proved that it knows the secret.
struct Shaken {
    from: NodeId,
    /// The version of the handshake.
    version: u16,
    seal: Seal,
    /// The seal of this server's own frames.
    answers: Seal,
    /// It has got in without the password, as a member from before it.
    lacks_password: bool,
}

/// Reads one frame, header and all, into `bytes`. Calls `note_data` whenever bytes of a long message arrive.
///
/// On a slow link this may take any time. `keepalive.rs` limits the wait for the next byte.
pub(super) async fn read_frame(
    stream: &mut (impl AsyncRead + Unpin),
    bytes: &mut Vec<u8>,
    mut note_data: impl FnMut(),
) -> Result<(), Closed> {
    let mut header = [0; HEADER];
    stream.read_exact(&mut header).await?;
    let length = HEADER + frame::rest_of_frame(header)?;
    let is_long_message = length > SHORT_FRAME && matches!(header, [.., RAFT | FORWARDED]);
    bytes.clear();
    bytes.extend(header);
    let mut filled = HEADER;
    while filled < length {
        bytes.resize(length.min(filled + PIECE), 0);
        match stream.read(&mut bytes[filled..]).await? {
            0 => return Err(Closed::Io(io::ErrorKind::UnexpectedEof.into())),
            count => filled += count,
        }
        if is_long_message {
            note_data();
        }
    }
    Ok(())
}
