//! What operators can ask for by HTTP: `/metrics`, `/status`, and commands. `operators.rs` has their connections.
//!
//! ```text
//! GET  /metrics                    OpenMetrics, for Prometheus
//! GET  /status                     JSON
//! POST /add/ID?address=HOST:PORT   a new voter, once it has caught up
//! POST /add-learner/ID?address=..  a new learner
//! POST /promote/ID                 a learner votes, once it has caught up
//! POST /remove/ID
//! POST /move/ID?address=HOST:PORT  a server listens for its peers there now
//! POST /replace/ID                 a server lost its data: it is removed, and added again as an empty one
//! POST /transfer/ID                leadership
//! POST /found                      begin a new cluster without the founders that are missing
//! POST /snapshot                   of this server
//! POST /backup                     the state, as a file for `kvstore restore`
//! ```
//!
//! `permission.rs` decides who may post. A command begins once its request is complete, and then goes on without its
//! connection: a caller that is cut off has sent the whole command or none.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{MemberChange, NodeId, ReadMode, RoleName, TransferOutcome, TransferReject};
use serde::Serialize;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout};
use tracing::info;

use super::book::Book;
use super::connections::Connections;
use super::http::{Body, Reply};
use super::metrics::{self, Metrics};
use super::node::Event;
use super::status::{MemberStatus, Status, TO_BE_PROMOTED, role_name};
use crate::registry::ClusterId;
use crate::replica::{Outcome, Query, Request};
use kvstore_core::gate::{Change, Step};
use kvstore_core::limit_kind::LimitKind;

/// A change of members is answered when it is committed; catching up comes after that.
const LONGEST_ANSWER: Duration = Duration::from_secs(10);
/// A server that runs connects to the leader within this time.
const FIRST_CONTACT: Duration = Duration::from_millis(1_500);
/// Before a change of members is asked for again.
const PAUSE: Duration = Duration::from_millis(50);
/// So many pieces of a backup may wait for the network.
const BACKUP_PIECES: usize = 4;
const NO_ADDRESS: &str = "the address of this server is not known: give ?address=HOST:PORT";
const NO_STATUS: &str = "the server does not answer: it stops, or is busy";

#[derive(Clone)]
pub(super) struct Admin {
    pub(super) own: NodeId,
    pub(super) book: Book,
    pub(super) events: mpsc::Sender<Event>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) connections: Connections,
}

/// What `/status` shows.
#[derive(Serialize)]
struct Page {
    #[serde(flatten)]
    status: Status,
    /// The cluster's identity.
    cluster: Option<ClusterId>,
    /// Where servers listen for operators, by id.
    operators: BTreeMap<u64, String>,
}

fn plain(status: u16, text: impl Into<String>) -> Reply {
    Reply::plain(status, text)
}

impl Admin {
    pub(super) async fn show(&self, path: &str) -> Reply {
        match path {
            "/metrics" => self.metrics().await,
            "/" | "/status" => match self.status().await {
                Some(status) => match serde_json::to_string_pretty(&Page {
                    status,
                    cluster: self.book.cluster(),
                    operators: self.book.operators(),
                }) {
                    Ok(text) => Reply { status: 200, kind: "application/json", body: (text + "\n").into() },
                    Err(error) => plain(500, error.to_string()),
                },
                None => plain(503, NO_STATUS),
            },
            _ => plain(404, "there are the pages /metrics, /status, /healthz and /readyz; commands are sent with POST"),
        }
    }

    pub(super) async fn carry_out(&self, target: &str, from: SocketAddr) -> Reply {
        let (path, address) = match target.split_once("?address=") {
            Some((path, address)) => (path, Some(address)),
            None => (target, None),
        };
        let mut parts = path.trim_start_matches('/').split('/');
        let (verb, id) = (parts.next().unwrap_or_default(), parts.next());
        let id = match id.map(str::parse::<u64>) {
            Some(Ok(id)) => Some(NodeId(id)),
            Some(Err(_)) => return plain(400, "an id is a number"),
            None => None,
        };
        info!(verb, id = id.map(|id| id.0), address, %from, "operator");
        if let Some(id) = id
            && let Err(refusal) = self.check_server(verb, id, address).await
        {
            return refusal;
        }
        match (verb, id) {
            ("add", Some(id)) => self.add(id, address, MemberChange::AddVoterOnceCaughtUp(id)).await,
            ("add-learner", Some(id)) => self.add(id, address, MemberChange::AddLearner(id)).await,
            ("promote", Some(id)) => self.change(MemberChange::AddVoterOnceCaughtUp(id)).await,
            ("remove", Some(id)) => self.remove(id).await,
            ("move", Some(id)) => self.relocate(id, address).await,
            ("replace", Some(id)) => self.replace(id, address).await,
            ("transfer", Some(to)) => self.transfer(to).await,
            ("found", None) => self.found().await,
            ("backup", None) => self.backup().await,
            ("snapshot", None) => match self.events.send(Event::TakeSnapshot).await {
                Ok(()) => plain(200, "begun"),
                Err(_) => plain(503, "the server stops"),
            },
            _ => plain(
                404,
                "unknown command: use add, add-learner, promote, remove, move, replace, transfer, found, snapshot or \
                 backup",
            ),
        }
    }

    /// Refuses a command if this server does not lead, or if its id or address makes no sense, before anything is changed.
    async fn check_server(&self, verb: &str, id: NodeId, address: Option<&str>) -> Result<(), Reply> {
        if address.is_some_and(|address| !is_address(address)) {
            return Err(plain(400, "an address is HOST:PORT"));
        }
        let Some(status) = self.status().await else { return Err(plain(503, NO_STATUS)) };
        if status.role != role_name(RoleName::Leader) {
            if verb == "move" && status.leader.is_none() && status.waits_for.is_none() {
                return Err(plain(
                    503,
                    "no leader is known. If so many servers have moved at once that no majority is left, change their addresses in the \
                     peers files of all servers, and restart them",
                ));
            }
            // This server may not know the latest members and addresses.
            return Err(self.said(Some(Outcome::NotLeader { leader: status.leader.map(NodeId) })));
        }
        let is_member = status.members.iter().any(|member| member.id == id.0);
        // A cluster has a server 0 if its peers files name one.
        if id.0 == 0 && !is_member {
            return Err(plain(400, "there is no server 0: ids begin at 1"));
        }
        if verb == "promote" && !is_member {
            return Err(plain(409, format!("server {id} is no member: add it")));
        }
        if verb == "promote" && status.members.iter().any(|member| member.id == id.0 && member.role == TO_BE_PROMOTED) {
            return Err(plain(409, format!("server {id} is being promoted already: it votes once it has caught up")));
        }
        let is_elsewhere = |known: &str| address.is_some_and(|address| address != known);
        if is_member
            && matches!(verb, "add" | "add-learner")
            && (id == self.own || self.connections.is_connected(id))
            && let Some(known) = self.book.get(id).filter(|known| is_elsewhere(&known.peers))
        {
            let known = known.peers;
            return Err(plain(
                409,
                format!(
                    "server {id} is a member already, and runs at {known}: give the new server another id, or use `admin move {id} \
                     HOST:PORT` if server {id} moves"
                ),
            ));
        }
        // A removed server is added again at the address that is stored for it, unless the command has another.
        let is_added = !is_member && matches!(verb, "add" | "add-learner" | "replace");
        let stored = self.book.get(id).filter(|_| is_added).map(|addresses| addresses.peers);
        let Some(address) = address.or(stored.as_deref()) else { return Ok(()) };
        let has_address = |member: &&MemberStatus| member.id != id.0 && member.address.as_deref() == Some(address);
        match status.members.iter().find(has_address) {
            Some(MemberStatus { id: other, .. }) => Err(plain(
                409,
                format!(
                    "{address} is the address of server {other}. If server {other} is no longer there, run `admin move \
                     {other} HOST:PORT` or `admin remove {other}` first"
                ),
            )),
            None => Ok(()),
        }
    }

    /// Commits the address of a new server to the log, so that all servers can reach it, and then makes it a member.
    async fn add(&self, id: NodeId, address: Option<&str>, change: MemberChange) -> Reply {
        if address.is_none() && self.book.get(id).is_none() {
            return plain(400, NO_ADDRESS);
        }
        let changed = self.pursue(id, Change::new(id, address.map(str::to_owned), Some(change))).await;
        if changed.status == 200 && !self.is_met(id).await {
            let known = self.book.get(id).map_or_else(String::new, |known| format!(" at {}", known.peers));
            return plain(200, format!("done, but server {id} has not connected: it joins once it runs{known}"));
        }
        match address {
            // An operator corrects the address of a server that was added before.
            Some(address) if changed.status == 409 && self.is_member(id).await => {
                plain(200, format!("server {id} is a member already; its address is {address} now"))
            }
            _ => changed,
        }
    }

    /// Whether a server that was just added is connected, or connects soon.
    async fn is_met(&self, id: NodeId) -> bool {
        let until = Instant::now() + FIRST_CONTACT;
        while !self.connections.is_connected(id) {
            if Instant::now() > until {
                return false;
            }
            tokio::time::sleep(PAUSE).await;
        }
        true
    }

    async fn is_member(&self, id: NodeId) -> bool {
        self.status().await.is_some_and(|status| status.members.iter().any(|member| member.id == id.0))
    }

    /// A member has another address now.
    async fn relocate(&self, id: NodeId, address: Option<&str>) -> Reply {
        if !self.is_member(id).await {
            return plain(409, format!("server {id} is no member"));
        }
        let Some(address) = address else { return plain(400, NO_ADDRESS) };
        let introduced = self.pursue(id, Change::new(id, Some(address.to_owned()), None)).await;
        if introduced.status == 200 && !answers_at(address).await {
            let advice = format!("if the address is wrong, run `admin move {id} HOST:PORT` again");
            return plain(200, format!("done, but nothing answers at {address}: {advice}"));
        }
        introduced
    }

    async fn remove(&self, id: NodeId) -> Reply {
        match self.check_removal(id).await {
            Ok(()) => self.change(MemberChange::Remove(id)).await,
            Err(refusal) => refusal,
        }
    }

    /// Refuses a removal after which too few voters would run: the cluster would stop, and could not take the removal back.
    async fn check_removal(&self, id: NodeId) -> Result<(), Reply> {
        let Some(status) = self.status().await else { return Err(plain(503, NO_STATUS)) };
        if status.role != role_name(RoleName::Leader) {
            // The change itself is refused, with a word on who leads.
            return Ok(());
        }
        let voters = status.members.iter().filter(|member| member.role != "learner" && member.id != id.0);
        let voters: Vec<NodeId> = voters.map(|member| NodeId(member.id)).collect();
        let runs = |voter: &&NodeId| **voter == self.own || self.connections.is_connected(**voter);
        let running = voters.iter().filter(runs).count();
        if 2 * running > voters.len() {
            return Ok(());
        }
        let left = voters.len();
        Err(plain(
            409,
            format!(
                "the cluster would stop: of the {left} voters that would be left, {running} run. Remove those first that do not"
            ),
        ))
    }

    /// Removes a server that lost its data, and adds it again under the same id.
    async fn replace(&self, id: NodeId, address: Option<&str>) -> Reply {
        // After a try that has only removed it, the server may be connected on its new directory.
        let is_member = self.is_member(id).await;
        if id == self.own || is_member && self.connections.is_connected(id) {
            return plain(
                409,
                format!("server {id} is running with its data: stop it first, if it is the one to replace"),
            );
        }
        if self.book.get(id).is_none() {
            return plain(409, format!("server {id} is not known: add it"));
        }
        if is_member && let Err(refusal) = self.check_removal(id).await {
            return refusal;
        }
        let supervised = "unless a supervisor restarts it on one already: then keep that directory";
        match self.pursue(id, Change::replace(id, address.map(str::to_owned))).await {
            done if done.status == 200 => {
                plain(200, format!("done: start server {id} on an empty directory with --join, {supervised}"))
            }
            failed => failed,
        }
    }

    /// Takes the steps of a change that concerns server `id`. It waits for the end of another change.
    async fn pursue(&self, id: NodeId, mut change: Change) -> Reply {
        let mut until = Instant::now() + LONGEST_ANSWER;
        loop {
            let Some(status) = self.status().await else { return plain(503, NO_STATUS) };
            let is_member = status.members.iter().any(|member| member.id == id.0);
            let outcome = match change.next(is_member, status.followers.iter().any(|follower| follower.id == id.0)) {
                Step::Ask(request) => self.ask(request).await,
                Step::Wait => Some(Outcome::Again("the removal of this server is not complete".to_owned())),
                Step::Done => return plain(200, "done"),
            };
            match outcome {
                Some(Outcome::Changed | Outcome::Done { .. }) => {
                    change.advance();
                    until = Instant::now() + LONGEST_ANSWER;
                }
                Some(Outcome::Again(_)) if Instant::now() < until => tokio::time::sleep(PAUSE).await,
                outcome => return self.said(outcome),
            }
        }
    }

    /// The state with all that was acknowledged before this request. One backup is taken at a time, since each keeps
    /// the values that clients replace meanwhile.
    async fn backup(&self) -> Reply {
        // For all servers in this process, since they share its memory.
        static PERMITS: Semaphore = Semaphore::const_new(1);
        let Ok(permit) = PERMITS.try_acquire() else {
            let error = "a backup is being taken";
            self.metrics.limits.note(LimitKind::Backups, error);
            return plain(503, error);
        };
        // Only a leader can tell that nothing is missing.
        let read = Request::Read { query: Query::Size, mode: ReadMode::ReadIndex };
        let outcome = self.ask(read).await;
        if !matches!(outcome, Some(Outcome::Found(_))) {
            return self.said(outcome);
        }
        let (answer, backup) = oneshot::channel();
        if self.events.send(Event::Backup(answer)).await.is_err() {
            return plain(503, NO_STATUS);
        }
        let Ok(backup) = backup.await else { return plain(503, NO_STATUS) };
        let ((tell_length, length), (sender, pieces)) = (oneshot::channel(), mpsc::channel(BACKUP_PIECES));
        tokio::task::spawn_blocking(move || {
            let _permit = permit;
            // Both fail only if the operator's connection is gone.
            let _ = tell_length.send(backup.file_bytes());
            let _ = backup.write(|piece| sender.blocking_send(piece.to_vec()).map_err(std::io::Error::other));
        });
        let Ok(length) = length.await else { return plain(503, NO_STATUS) };
        Reply { status: 200, kind: "application/octet-stream", body: Body::in_pieces(length, pieces) }
    }

    async fn found(&self) -> Reply {
        let (answer, said) = oneshot::channel();
        // If the server stops, this drops the sender.
        let _ = self.events.send(Event::Found(answer)).await;
        match said.await {
            Ok(Ok(text)) => plain(200, text),
            Ok(Err(refusal)) => plain(409, refusal),
            Err(_) => plain(503, NO_STATUS),
        }
    }

    async fn change(&self, change: MemberChange) -> Reply {
        let outcome = self.ask(Request::ChangeMembership(vec![change])).await;
        self.said(outcome)
    }

    pub(super) async fn ask(&self, request: Request) -> Option<Outcome> {
        let (answer, outcome) = oneshot::channel();
        self.events.send(Event::Asked { request, answer }).await.ok()?;
        timeout(LONGEST_ANSWER, outcome).await.ok()?.ok()
    }

    /// The reply to a command with this outcome; `None` if there was none in time.
    fn said(&self, outcome: Option<Outcome>) -> Reply {
        match outcome {
            Some(Outcome::Changed | Outcome::Done { .. } | Outcome::Found(_)) => plain(200, "done"),
            Some(Outcome::NotLeader { leader }) => match leader.and_then(|leader| self.book.get(leader)) {
                Some(addresses) => plain(421, format!("ask the leader, whose peers' address is {}", addresses.peers)),
                None => plain(503, self.book.no_leader()),
            },
            Some(Outcome::Again(why)) => plain(503, format!("again later: {why}")),
            Some(Outcome::Refused(why)) => plain(409, why),
            Some(Outcome::Unknown) | None => plain(504, "whether it took effect is not known: see /status"),
        }
    }

    async fn transfer(&self, to: NodeId) -> Reply {
        let (answer, outcome) = oneshot::channel();
        if self.events.send(Event::Transfer { to, answer }).await.is_err() {
            return plain(503, "the server stops");
        }
        match timeout(LONGEST_ANSWER, outcome).await {
            Ok(Ok(TransferOutcome::SteppedDown)) => plain(200, "done"),
            Ok(Ok(TransferOutcome::Rejected(TransferReject::NotLeader { leader }))) => {
                self.said(Some(Outcome::NotLeader { leader }))
            }
            Ok(Ok(TransferOutcome::Rejected(TransferReject::AlreadyLeader))) => {
                plain(200, format!("server {to} leads already"))
            }
            Ok(Ok(TransferOutcome::Rejected(_))) => plain(409, format!("server {to} has no vote, so it cannot lead")),
            Ok(Ok(TransferOutcome::Replaced)) => plain(409, "somebody has asked for another leader since"),
            Ok(Ok(_)) => plain(503, format!("again later: server {to} did not take over in time")),
            _ => plain(504, "whether it took effect is not known: see /status"),
        }
    }

    async fn status(&self) -> Option<Status> {
        let (answer, status) = oneshot::channel();
        self.events.send(Event::Look(answer)).await.ok()?;
        timeout(LONGEST_ANSWER, status).await.ok()?.ok()
    }

    async fn metrics(&self) -> Reply {
        let Some(status) = self.status().await else { return plain(503, NO_STATUS) };
        let gauges = vec![
            ("kvstore_raft_term", "The current Raft term.", status.term),
            (
                "kvstore_raft_is_leader",
                "1 if this server is the leader, else 0.",
                u64::from(status.leader == Some(self.own.0)),
            ),
            ("kvstore_raft_commit_index", "The highest index known to be committed.", status.committed),
            ("kvstore_raft_applied_index", "The index of the last entry applied.", status.applied),
            ("kvstore_raft_durable_index", "The index of the last entry on this server's disk.", status.durable),
            ("kvstore_raft_last_index", "The index of the last entry of the log.", status.last),
            ("kvstore_raft_compacted_index", "The last index that the latest snapshot covers.", status.compacted),
            ("kvstore_keys", "Keys in the store.", status.keys),
            ("kvstore_sessions", "Open client sessions.", status.sessions),
        ];
        let page = metrics::Page { gauges, metrics: self.metrics.clone() };
        Reply { status: 200, kind: metrics::CONTENT_TYPE, body: page.into_text().into() }
    }
}

fn is_address(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0) && text.len() <= 256
    })
}

/// Whether a program accepts connections at `address`.
async fn answers_at(address: &str) -> bool {
    timeout(FIRST_CONTACT, TcpStream::connect(address)).await.is_ok_and(|connected| connected.is_ok())
}
