//! The connections of the operators' port, and the pages for probes. `admin.rs` has the other pages and the commands.
//!
//! ```text
//! GET /healthz       200 while the server runs, also while it reads its log
//! GET /readyz        200 while it can serve clients, and otherwise 503 with the reason
//! GET /readyz?peers  also 503 while a new connection with a member would be refused (`trials.rs`)
//! ```

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raft_core::ReadMode;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use tracing::warn;

use super::admin::Admin;
use super::handshake::{OperatorNonce, Secret};
use super::http::{Head, Reply};
use super::link::nonce;
use super::metrics::Metrics;
use super::permission::{self, Credential, Permission};
use super::places::{Overflow, Place, Places};
use super::ports::Port;
use super::security::Security;
use super::transport::Stream;
use super::trials::Trials;
use crate::replica::{Outcome, Query, Request};
use kvstore_core::limit_kind::LimitKind;

/// How long a connection may take for its request, if others wait for its place.
const GRACE: Duration = Duration::from_millis(100);
/// The longest time for a request to come.
const SLOWEST: Duration = Duration::from_secs(10);
/// The longest time for a proof to follow its challenge.
const SLOWEST_PROOF: Duration = Duration::from_secs(5);
/// A server that needs longer for a read is not ready. Probes often wait for one second.
const SLOWEST_READ: Duration = Duration::from_millis(900);

#[derive(Clone)]
pub(super) struct Operators {
    /// Where this server listens for operators, as `host:port`.
    pub(super) address: String,
    pub(super) secret: Option<Secret>,
    pub(super) security: Security,
    pub(super) trials: Trials,
    pub(super) metrics: Arc<Metrics>,
    /// `None` while the server reads its log.
    pub(super) admin: watch::Receiver<Option<Admin>>,
    /// Whether the clients' port is open.
    pub(super) takes_clients: watch::Receiver<bool>,
}

/// How far a connection has come when it stops being a stranger's.
enum Entry {
    /// A complete request that may be answered.
    Request(Head, Admin),
    /// The answer to a probe, and whether it has a body.
    Probed(Reply, bool),
    Refused(Reply),
    /// The caller got a challenge as its reply, and sent nothing more.
    Unproved,
    /// The caller has hung up without a request, as a load balancer does that checks the port.
    HungUp,
}

impl Operators {
    /// Serves up to `count` connections at once.
    pub(super) async fn listen(self, port: Port, count: usize) {
        let (listener, mut places) = (port.listener().await, Places::new(count, GRACE));
        let (security, metrics) = (self.security.clone(), self.metrics.clone());
        let encode = |reason: &str| Reply::plain(503, reason).encode();
        let reason = "max number of connections of operators reached";
        let overflow = Overflow { limit: LimitKind::Operators, reason, encode, security, metrics };
        // Commands may take long, and must leave places for probes.
        let commands = Arc::new(Semaphore::new(count * 3 / 4));
        loop {
            let (socket, from, place) = places.accept(&listener, &overflow).await;
            tokio::spawn(self.clone().serve(socket, from, place, commands.clone()));
        }
    }

    async fn serve(self, socket: TcpStream, from: SocketAddr, mut place: Place, commands: Arc<Semaphore>) {
        let mut stream = None;
        let entering = async {
            match Stream::accept(socket, &self.security).await {
                Ok(accepted) => return Some(self.receive(stream.insert(accepted), from).await),
                Err(rejected) => {
                    self.note_refusal(from, &rejected.to_string());
                    rejected.close(|reason| Reply::plain(400, reason).encode()).await;
                }
            }
            None
        };
        let displaced = || Some(Entry::Refused(self.too_many(408, "others came while this request was not complete")));
        let entry = place.admit_after(entering).await.unwrap_or_else(displaced);
        let (Some(entry), Some(mut stream)) = (entry, stream) else { return };
        let (reply, has_body) = match entry {
            Entry::Request(head, admin) if head.method == "POST" => match commands.try_acquire() {
                Ok(_permit) => (admin.carry_out(&head.target, from).await, true),
                Err(_) => (self.too_many(503, "too many commands wait for their outcome"), true),
            },
            Entry::Request(head, admin) => {
                self.update_metrics(&admin);
                (admin.show(head.path()).await, head.method == "GET")
            }
            Entry::Probed(reply, has_body) => (reply, has_body),
            Entry::Refused(reply) => {
                self.note_refusal(from, &reply.line());
                (reply, true)
            }
            Entry::HungUp => return,
            Entry::Unproved => return self.note_refusal(from, "it does not prove that it knows the secret"),
        };
        // The caller may be gone.
        let _ = reply.finish(has_body, &mut stream).await;
    }

    fn update_metrics(&self, admin: &Admin) {
        let (metrics, usage) = (&self.metrics, &self.security.sources().usage);
        metrics.refusing_peers.set(self.trials.refusals(&admin.book.other_members()).len() as u64);
        metrics.old_password_uses.inc_by(usage.old_uses.swap(0, Ordering::Relaxed));
        if let Some(passwords) = self.security.passwords() {
            metrics.old_password_connections.set(usage.old_connections(&passwords) as u64);
        }
    }

    fn too_many(&self, status: u16, error: &str) -> Reply {
        self.metrics.limits.note(LimitKind::Operators, error);
        Reply::plain(status, error)
    }

    fn note_refusal(&self, from: SocketAddr, reason: &str) {
        self.metrics.connections_refused.inc();
        warn!(address = %from, reason, "operator's request refused");
    }

    async fn receive(&self, stream: &mut Stream, from: SocketAddr) -> Entry {
        let receiving = async {
            let Some(head) = read_head(stream, SLOWEST).await? else { return Ok(Entry::HungUp) };
            match (&*head.method, head.path()) {
                ("POST", _) => self.check_command(head, stream, from).await,
                (method, "/healthz") => Ok(Entry::Probed(Reply::plain(200, "ok"), method == "GET")),
                (method, "/readyz") => {
                    Ok(Entry::Probed(self.readiness(head.target == "/readyz?peers").await, method == "GET"))
                }
                _ => Ok(Entry::Request(head, self.started().await?)),
            }
        };
        receiving.await.unwrap_or_else(Entry::Refused)
    }

    /// Waits until the server has read its log.
    async fn started(&self) -> Result<Admin, Reply> {
        let admin = self.admin.clone().wait_for(Option::is_some).await.ok().and_then(|admin| admin.clone());
        admin.ok_or_else(|| Reply::plain(503, "the server stops"))
    }

    /// Finds out whether the sender may send this command.
    async fn check_command(&self, head: Head, stream: &mut Stream, from: SocketAddr) -> Result<Entry, Reply> {
        let admin = self.started().await?;
        let known = admin.book.get(admin.own).map_or(String::new(), |addresses| addresses.peers);
        let credential = Credential::of(self.secret.as_ref(), &self.security);
        let credential = credential.as_ref();
        let permission = permission::check(&head, from.ip(), credential, &[&self.address, &known])?;
        let (Permission::ToBeProved, Some(credential)) = (permission, credential) else {
            return Ok(Entry::Request(head, admin));
        };
        let nonce = OperatorNonce::new(nonce().map_err(|problem| Reply::plain(500, problem))?);
        let challenge = format!("www-authenticate: {}", nonce.to_header());
        let sent = credential.missing().write_with(&challenge, stream).await;
        sent.map_err(|error| Reply::plain(400, error.to_string()))?;
        let Ok(Some(head)) = read_head(stream, SLOWEST_PROOF).await else { return Ok(Entry::Unproved) };
        if head.method == "POST" {
            permission::check_proof(&head, credential, &nonce)?;
        }
        Ok(Entry::Request(head, admin))
    }

    /// Makes a linearizable read. It needs a leader that a majority follows, and this server to have caught up.
    async fn readiness(&self, checks_peers: bool) -> Reply {
        let not_ready = |reason: &str| Reply::plain(503, format!("not ready: {reason}"));
        let Some(admin) = self.admin.borrow().clone() else { return not_ready("the server reads its log") };
        if !*self.takes_clients.borrow() {
            return not_ready("the port for clients is not open");
        }
        if checks_peers && let Some(refusal) = self.trials.refusals(&admin.book.other_members()).first() {
            return not_ready(refusal);
        }
        let read = Request::Read { query: Query::Size, mode: ReadMode::ReadIndex };
        match timeout(SLOWEST_READ, admin.ask(read)).await {
            Ok(Some(Outcome::Found(_))) => Reply::plain(200, "ready"),
            Ok(Some(Outcome::NotLeader { .. })) => not_ready(&admin.book.no_leader()),
            Ok(Some(Outcome::Again(why) | Outcome::Refused(why))) => not_ready(&why),
            Ok(_) => not_ready("the server stops"),
            Err(_) => not_ready("no majority confirms the leader in time, or this server has not caught up"),
        }
    }
}

/// Reads a request to show something or to carry out a command.
async fn read_head(stream: &mut Stream, within: Duration) -> Result<Option<Head>, Reply> {
    match timeout(within, Head::read(stream)).await {
        Ok(Ok(head)) if head.as_ref().is_none_or(|head| matches!(&*head.method, "GET" | "HEAD" | "POST")) => Ok(head),
        Ok(Ok(_)) => Err(Reply::plain(404, "use GET, HEAD or POST")),
        Ok(Err(reason)) => Err(Reply::plain(400, reason)),
        Err(_) => Err(Reply::plain(408, "too slow")),
    }
}
