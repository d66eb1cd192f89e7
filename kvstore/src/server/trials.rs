//! Tries reloaded passwords and certificates against the peers. Open connections would hide a refusal until a restart.
//!
//! Only the side that connects checks the other's certificate. So after a reload on either of two servers, both make a
//! handshake on a new connection, and close it (`link.rs`). They tell each other of reloads and refusals in their
//! keepalive frames. These are sealed, so no stranger can raise an alarm.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core::NodeId;
use tracing::{error, info};

use super::handshake::NONCE;
use kvstore_core::codec::{Malformed, Reader, Write};

/// A nonce for each secret that a server takes (`peer_secret.rs`). They are new after each reload. Empty if the server
/// has nothing to reload, or has told nothing.
pub(super) type Marks = Vec<[u8; NONCE]>;

/// The side of a connection that has opened it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Opener {
    ThisServer,
    Peer,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Trials(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    own: Marks,
    of_peers: BTreeMap<NodeId, Marks>,
    refusals: BTreeMap<(NodeId, Opener), String>,
    /// Why all peers would refuse the certificate in the file. This server does not use it, but a restart would.
    foreseen: Option<String>,
}

impl Trials {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn note_reload(&self, marks: Marks) {
        self.lock().own = marks;
    }

    pub(super) fn set_foreseen(&self, refusal: Option<String>) {
        self.lock().foreseen = refusal;
    }

    /// The marks of this server and of `peer`. A trial is due when they change.
    pub(super) fn marks(&self, peer: NodeId) -> [Marks; 2] {
        let state = self.lock();
        [state.own.clone(), state.of_peers.get(&peer).cloned().unwrap_or_default()]
    }

    /// Notes why the last handshake was refused. `None` if it has succeeded, or the peer is out of reach.
    pub(super) fn note(&self, peer: NodeId, opener: Opener, refusal: Option<String>) {
        let (mut state, key) = (self.lock(), (peer, opener));
        if let Some(refusal) = refusal.filter(|_| !state.own.is_empty()) {
            let problem = describe(key, &refusal);
            if state.refusals.insert(key, refusal).is_none() {
                error!(problem, "a certificate or password is refused: correct the files before any other restart");
            }
        } else if state.refusals.remove(&key).is_some() {
            info!(peer = peer.0, ?opener, "a refusal of a certificate or password is no longer seen");
        }
    }

    /// A line for each of `members` with which a new connection would be refused.
    pub(super) fn refusals(&self, members: &[NodeId]) -> Vec<String> {
        let state = self.lock();
        let of = |peer: &NodeId| match state.refusals.iter().find(|((of, _), _)| of == peer) {
            Some((key, refusal)) => Some(describe(*key, refusal)),
            None => state.foreseen.clone(),
        };
        members.iter().filter_map(of).collect()
    }

    /// Appends the content of a keepalive frame for `peer`.
    pub(super) fn tell(&self, peer: NodeId, bytes: &mut Vec<u8>) {
        let state = self.lock();
        if !state.own.is_empty() {
            bytes.bytes(state.own.as_flattened());
            bytes.option(state.refusals.get(&(peer, Opener::ThisServer)), |bytes, text| bytes.bytes(text.as_bytes()));
        }
    }

    /// Reads what [`tell`](Self::tell) has written on `peer`. Later versions may append fields.
    pub(super) fn hear(&self, peer: NodeId, content: &[u8]) -> Result<(), Malformed> {
        if !content.is_empty() {
            let mut reader = Reader::new(content);
            let (marks, refusal) = (reader.slice()?.as_chunks().0.to_vec(), reader.option(Reader::slice)?);
            self.lock().of_peers.insert(peer, marks);
            self.note(peer, Opener::Peer, refusal.map(|text| String::from_utf8_lossy(text).into_owned()));
        }
        Ok(())
    }
}

fn describe((peer, opener): (NodeId, Opener), refusal: &str) -> String {
    match opener {
        Opener::ThisServer => format!("a new connection to server {peer} fails: {refusal}"),
        Opener::Peer => format!("server {peer} says that a new connection to this server fails: {refusal}"),
    }
}
