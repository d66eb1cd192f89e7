//! The secret of a handshake between peers.
//!
//! With `--insecure` it is empty, unless the server has a password. Then that takes its place, since a peer gets all data. Members
//! from before the password may use the empty secret until they have proved the password once.
//!
//! The nonce of a hello ends with a keyed hash of its start. So the other side sees which of two passwords the dialer tries, and
//! tells a stranger nothing that depends on one.

use raft_core::NodeId;

use super::book::Book;
use super::frame::{Refusal, Seal};
use super::handshake::{self, HELLO, NONCE, PROOF, Secret, WELCOME};
use super::link::nonce;
use super::security::Security;
use super::trials::Marks;

/// The bytes of a nonce that are random.
const RANDOM: usize = 12;

#[derive(Clone, Debug)]
pub(super) struct PeerSecret {
    pub(super) of_cluster: Option<Secret>,
    pub(super) security: Security,
}

/// The secret that one handshake uses.
#[derive(Clone)]
pub(super) struct Chosen {
    pub(super) secret: Secret,
    /// It is a password, so the peer must always prove one from now on.
    is_password: bool,
}

fn mark(secret: &Secret, random: &[u8]) -> [u8; NONCE] {
    let (mut marked, hash) = ([0; NONCE], secret.mark(random));
    marked[..RANDOM].copy_from_slice(random);
    marked[RANDOM..].copy_from_slice(&hash[..NONCE - RANDOM]);
    marked
}

impl Chosen {
    fn empty() -> Self {
        Self { secret: Secret::new(b""), is_password: false }
    }

    /// The nonce for a hello.
    pub(super) fn nonce(&self) -> Result<[u8; NONCE], String> {
        Ok(mark(&self.secret, &nonce::<RANDOM>()?))
    }

    /// Whether [`nonce`](Self::nonce) has made this, with the same secret.
    pub(super) fn has_marked(&self, nonce: &[u8]) -> bool {
        mark(&self.secret, &nonce[..RANDOM]) == nonce
    }

    /// Called when `peer` has proved this secret. Returns whether it has got in without a password that this server has.
    pub(super) fn note_proved(&self, peer: NodeId, book: &Book) -> bool {
        if self.is_password {
            book.demand_password_of(peer);
        }
        book.peers_without_password().contains(&peer.0)
    }
}

impl PeerSecret {
    pub(super) fn is_password(&self) -> bool {
        self.of_cluster.is_none() && self.security.has_password()
    }

    /// The secrets that a dialer tries, one after the other. At least one.
    pub(super) fn all(&self) -> Vec<Chosen> {
        let secrets = self.security.secrets(self.of_cluster.as_ref()).into_iter();
        let all: Vec<_> = secrets.map(|secret| Chosen { secret, is_password: self.is_password() }).collect();
        if all.is_empty() { vec![Chosen::empty()] } else { all }
    }

    pub(super) fn new_marks(&self) -> Marks {
        self.all().iter().filter_map(|secret| secret.nonce().ok()).collect()
    }

    /// The secret with which to answer the hello of `peer`. `None` if it cannot know one that will do.
    pub(super) fn for_hello(&self, hello: &[u8; HELLO], peer: NodeId, book: &Book) -> Option<Chosen> {
        let nonce = &hello[HELLO - NONCE..];
        let marked = self.all().into_iter().find(|it| !it.is_password || it.has_marked(nonce));
        marked.or_else(|| book.peers_without_password().contains(&peer.0).then(Chosen::empty))
    }
}

/// Like [`handshake::accept_welcome`]. Also returns the secret that the peer has used: the one that was `tried`, or none if it may.
pub(super) fn accept_welcome(
    tried: Chosen,
    (peer, book): (NodeId, &Book),
    hello: &[u8; HELLO],
    welcome: &[u8; WELCOME],
) -> Result<(Chosen, [u8; PROOF], Seal), Refusal> {
    let accept = |chosen: Chosen| {
        handshake::accept_welcome(&chosen.secret, peer, hello, welcome).map(|(proof, seal)| (chosen, proof, seal))
    };
    match accept(tried) {
        Err(Refusal::Proof) if book.peers_without_password().contains(&peer.0) => accept(Chosen::empty()),
        accepted => accepted,
    }
}
