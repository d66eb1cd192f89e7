//! The way in from clients: commands of the Redis protocol, as many ahead as a client likes, answered in their order.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes as Wire;
use raft_core::{NodeId, ReadMode};
use redis_protocol::resp2::types::BytesFrame as Frame;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;
use tracing::warn;

use super::book::Book;
use super::commands::{self, Action, Reply};
use super::file_limit::places_for_clients;
use super::forward::WayToLeader;
use super::intake::{Intake, Received};
use super::memory::{self, Memory};
use super::metrics::Metrics;
use super::node::{Event, Leadership};
use super::replies::Replies;
use crate::bytes::Bytes;
use crate::replica::{Outcome, Query, QueryAnswer, Request};

/// The most commands of one client that are under way at once.
pub(super) const AHEAD: usize = 1_024;
/// A client must complete a command within this time, and must take some of a waiting reply within this time.
pub(super) const SLOWEST: Duration = Duration::from_secs(30);
/// A command without an answer after this time is answered with an error: its outcome is not known.
pub(super) const LONGEST_ANSWER: Duration = Duration::from_secs(10);
/// When no client has connected for this long, the server gives back memory that it no longer uses.
const QUIET: Duration = Duration::from_secs(3);
/// The most scans that can be continued, and the most bytes of the keys at which they go on.
const MOST_CURSORS: usize = 4_096;
const MOST_CURSOR_BYTES: usize = 16 << 20;

#[derive(Clone)]
pub(super) struct Clients {
    pub(super) own: NodeId,
    pub(super) book: Book,
    pub(super) events: mpsc::Sender<Event>,
    pub(super) leadership: watch::Receiver<Leadership>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) forward: bool,
}

/// Where scans go on, by the numbers that clients were given.
#[derive(Debug, Default)]
struct Cursors {
    next: u64,
    places: BTreeMap<u64, Bytes>,
    bytes: usize,
}

impl Cursors {
    fn remember(&mut self, place: Bytes) -> u64 {
        self.next += 1;
        self.bytes += place.len();
        self.places.insert(self.next, place);
        while (self.places.len() > MOST_CURSORS || self.bytes > MOST_CURSOR_BYTES)
            && let Some((_, oldest)) = self.places.pop_first()
        {
            self.bytes -= oldest.len();
        }
        self.next
    }

    fn take(&mut self, cursor: u64) -> Option<Bytes> {
        let place = self.places.remove(&cursor)?;
        self.bytes -= place.len();
        Some(place)
    }
}

/// Why a connection ends.
#[derive(Debug)]
pub(super) enum Closed {
    /// The client has hung up.
    ByClient,
    /// The server hangs up, for this reason.
    Refused(String),
}

impl From<&str> for Closed {
    fn from(reason: &str) -> Self {
        Self::Refused(reason.to_owned())
    }
}

impl Clients {
    pub(super) async fn listen(self, listener: TcpListener) {
        let places = Arc::new(Semaphore::new(places_for_clients()));
        let cursors = Arc::new(Mutex::new(Cursors::default()));
        let memory = Arc::new(Memory::default());
        loop {
            let Ok(place) = places.clone().acquire_owned().await else { return };
            let (stream, address) = match timeout(QUIET, listener.accept()).await {
                Err(_) => {
                    memory::return_unused();
                    continue;
                }
                Ok(Ok(accepted)) => accepted,
                Ok(Err(error)) => {
                    warn!(%error, "cannot accept a client");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            };
            self.metrics.clients.add(1);
            // Where this fails, the client has hung up, and the first read says so.
            let _ = stream.set_nodelay(true);
            let (input, output) = stream.into_split();
            let connection = Connection {
                server: self.clone(),
                address,
                cursors: cursors.clone(),
                intake: Intake::new(input, memory.clone()),
                replies: Replies::new(output, memory.clone()),
                read_here: false,
                leader: WayToLeader::default(),
            };
            tokio::spawn(async move {
                let _place = place;
                let server = connection.server.clone();
                if let Err(Closed::Refused(reason)) = connection.serve().await {
                    server.note_refusal(address, &reason);
                }
            });
        }
    }

    fn note_refusal(&self, address: SocketAddr, reason: &str) {
        self.metrics.connections_refused.add(1);
        warn!(%address, reason, "client's connection closed");
    }
}

struct Connection {
    server: Clients,
    /// The client's address.
    address: SocketAddr,
    cursors: Arc<Mutex<Cursors>>,
    intake: Intake,
    replies: Replies,
    /// Reads are answered here, whoever leads.
    read_here: bool,
    /// The way to the leader, where commands are passed on.
    leader: WayToLeader,
}

/// An answer that is there, or on its way.
enum Pending {
    Said(Frame),
    Asked { outcome: oneshot::Receiver<Outcome>, reply: Reply, is_read: bool },
    Page { outcome: oneshot::Receiver<Outcome>, pattern: Option<Wire> },
}

/// An answer that has arrived. It is encoded only when it is sent: as text, a value may be four times as long.
enum Ready {
    Said(Frame),
    Outcome(Outcome, Reply),
    Page { outcome: Outcome, pattern: Option<Wire> },
}

impl Connection {
    async fn serve(mut self) -> Result<(), Closed> {
        loop {
            let (commands, refusal) = self.intake.split();
            let has_more = commands.len() == AHEAD;
            let goes_on = self.answer_all(commands).await?;
            if let Some(refusal) = refusal {
                self.server.note_refusal(self.address, &refusal.to_string());
                self.replies.send(&commands::error(&format!("ERR {refusal}"))).await?;
                self.replies.finish().await?;
                self.intake.discard_rest().await;
                return Ok(());
            }
            self.replies.flush().await?;
            if !goes_on {
                return Ok(());
            }
            self.intake.release();
            if !has_more && !self.intake.read().await? {
                return Ok(());
            }
        }
    }

    /// Answers commands in their order. Returns whether there may be more.
    async fn answer_all(&mut self, commands: Vec<Received>) -> Result<bool, Closed> {
        let mut pending: Vec<Pending> = Vec::new();
        for command in commands {
            let command = command.map_err(|refusal| format!("ERR {refusal}"));
            let parsed = command.and_then(|command| Ok((commands::parse(&command)?, command)));
            let (action, command) = match parsed {
                Ok(parsed) => parsed,
                Err(problem) => {
                    pending.push(Pending::Said(commands::error(&problem)));
                    continue;
                }
            };
            let is_read = matches!(action, Action::Ask { request: Request::Read { .. }, .. } | Action::Scan { .. });
            let waits = matches!(action, Action::Ask { .. } | Action::Scan { .. });
            if waits && self.server.forward && !self.is_here(is_read) {
                self.settle(&mut pending).await?;
                self.leader.pass_on(&self.server, command, &mut self.replies).await?;
                continue;
            }
            // What is asked after a write is to see it, and the other way round.
            let differs = |earlier: &Pending| match earlier {
                Pending::Said(_) => false,
                Pending::Asked { is_read: was_read, .. } => *was_read != is_read,
                Pending::Page { .. } => !is_read,
            };
            if waits && pending.last().is_some_and(differs) {
                self.settle(&mut pending).await?;
            }
            match action {
                Action::Quit => {
                    pending.push(Pending::Said(Frame::SimpleString("OK".into())));
                    self.settle(&mut pending).await?;
                    return Ok(false);
                }
                action => {
                    let next = self.act(action, is_read).await;
                    pending.push(next);
                }
            }
        }
        self.settle(&mut pending).await?;
        Ok(true)
    }

    /// Whether this server is the one to ask.
    fn is_here(&self, is_read: bool) -> bool {
        self.server.leadership.borrow().is_leader || is_read && self.read_here
    }

    async fn act(&mut self, action: Action, is_read: bool) -> Pending {
        match action {
            Action::Say(frame) => Pending::Said(frame),
            Action::Info => Pending::Said(self.info().await),
            Action::ReadHere(here) => {
                self.read_here = here;
                Pending::Said(Frame::SimpleString("OK".into()))
            }
            Action::Quit => Pending::Said(Frame::SimpleString("OK".into())),
            Action::Ask { .. } | Action::Scan { .. } if !self.is_here(is_read) => Pending::Said(self.moved(None)),
            Action::Ask { request, reply } => match self.ask(request).await {
                Some(outcome) => Pending::Asked { outcome, reply, is_read },
                None => Pending::Said(commands::error("ERR the server stops")),
            },
            Action::Scan { cursor, pattern, count } => {
                let from = match cursor {
                    0 => Some(Bytes::new()),
                    _ => lock(&self.cursors).take(cursor),
                };
                let Some(from) = from else { return Pending::Said(commands::error("ERR invalid cursor")) };
                let request = Request::Read { query: Query::Keys { from, count }, mode: ReadMode::ReadIndex };
                match self.ask(request).await {
                    Some(outcome) => Pending::Page { outcome, pattern },
                    None => Pending::Said(commands::error("ERR the server stops")),
                }
            }
        }
    }

    async fn ask(&self, request: Request) -> Option<oneshot::Receiver<Outcome>> {
        match &request {
            Request::Read { .. } => self.server.metrics.reads.add(1),
            _ => self.server.metrics.commands.add(1),
        }
        let (answer, outcome) = oneshot::channel();
        self.server.events.send(Event::Asked { request, answer }).await.ok()?;
        Some(outcome)
    }

    /// Waits for all answers, and sends them.
    async fn settle(&mut self, pending: &mut Vec<Pending>) -> Result<(), Closed> {
        let mut ready = Vec::with_capacity(pending.len());
        for next in pending.drain(..) {
            let (outcome, page) = match next {
                Pending::Said(frame) => {
                    ready.push(Ready::Said(frame));
                    continue;
                }
                Pending::Asked { outcome, reply, .. } => (outcome, Err(reply)),
                Pending::Page { outcome, pattern } => (outcome, Ok(pattern)),
            };
            let outcome = timeout(LONGEST_ANSWER, outcome).await.ok().and_then(Result::ok).unwrap_or(Outcome::Unknown);
            ready.push(match page {
                Err(reply) => Ready::Outcome(outcome, reply),
                Ok(pattern) => Ready::Page { outcome, pattern },
            });
        }
        let outcomes = ready.iter().filter_map(|ready| match ready {
            Ready::Said(_) => None,
            Ready::Outcome(outcome, _) | Ready::Page { outcome, .. } => Some(outcome),
        });
        let memory = self.replies.memory().clone();
        let _held = memory.hold_for_replies(commands::distinct_bytes(outcomes));
        for next in ready {
            if let Ready::Outcome(Outcome::Done { answer, .. }, reply) = &next
                && let Some((prefix, value)) = commands::escaped_value(answer, *reply)
            {
                self.replies.send_escaped(prefix, value).await?;
                continue;
            }
            let frame = match next {
                Ready::Said(frame) => frame,
                Ready::Page { outcome: Outcome::Found(QueryAnswer::Keys { keys, next }), pattern } => {
                    let (keys, next) = commands::cut_page(keys, next);
                    let cursor = next.map_or(0, |next| lock(&self.cursors).remember(next));
                    commands::say_page(&keys, pattern.as_deref(), cursor)
                }
                Ready::Page { outcome, .. } => self.say(outcome, Reply::Redis),
                Ready::Outcome(outcome, reply) => self.say(outcome, reply),
            };
            self.replies.send(&frame).await?;
        }
        Ok(())
    }

    fn say(&self, outcome: Outcome, reply: Reply) -> Frame {
        match outcome {
            Outcome::Done { answer, .. } => commands::say_answer(&answer, reply),
            Outcome::Found(found) => commands::say_found(&found),
            Outcome::Changed => Frame::SimpleString("OK".into()),
            Outcome::NotLeader { leader } => self.moved(leader),
            Outcome::Again(why) => commands::error(&format!("TRYAGAIN {why}")),
            Outcome::Refused(why) => commands::error(&format!("ERR {why}")),
            Outcome::Unknown => unknown(),
        }
    }

    /// Where to ask instead.
    fn moved(&self, leader: Option<NodeId>) -> Frame {
        let leader = leader.or(self.server.leadership.borrow().leader).filter(|leader| *leader != self.server.own);
        match leader.and_then(|leader| self.server.book.get(leader)) {
            Some(addresses) => commands::error(&format!("MOVED 0 {}", addresses.clients)),
            None => commands::error("CLUSTERDOWN no leader is known"),
        }
    }

    async fn info(&self) -> Frame {
        let (answer, status) = oneshot::channel();
        let asked = self.server.events.send(Event::Look(answer)).await;
        let Ok(status) = status.await else { return commands::error("ERR the server stops") };
        debug_assert!(asked.is_ok());
        let leader = status.leader.map_or(String::new(), |id| id.to_string());
        let address = status.leader.and_then(|id| self.server.book.get(NodeId(id))).map(|known| known.clients);
        let text = format!(
            "# Server\r\nserver_name:kvstore\r\nversion:{}\r\nredis_mode:standalone\r\n\r\n# Raft\r\nraft_id:{}\r\nraft_role:{}\r\n\
             raft_term:{}\r\nraft_leader:{leader}\r\nraft_leader_address:{}\r\nraft_commit:{}\r\nraft_applied:{}\r\n\r\n\
             # Keyspace\r\ndb0:keys={},expires=0\r\n",
            env!("CARGO_PKG_VERSION"),
            status.id,
            status.role,
            status.term,
            address.unwrap_or_default(),
            status.committed,
            status.applied,
            status.keys,
        );
        Frame::BulkString(text.into())
    }
}

fn lock(cursors: &Mutex<Cursors>) -> std::sync::MutexGuard<'_, Cursors> {
    cursors.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

/// Whether it took effect or will, nobody knows.
pub(super) fn unknown() -> Frame {
    commands::error("UNKNOWN whether the command took effect is not known")
}
