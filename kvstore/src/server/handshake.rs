//! How two servers begin to talk: both show that they know the secret of the cluster.
//!
//! ```text
//! dialer ─▶ HELLO    magic, version, who dials, whom it wants, a nonce
//! dialer ◀─ WELCOME  magic, version, who answers, a nonce, and a proof over both
//! dialer ─▶ PROOF    the dialer's own
//! dialer ─▶ frames
//! ```
//!
//! Both sides then say which cluster and which data directory they are of (`greeting.rs`). The version before the
//! latest is spoken while a cluster is upgraded, until its log has an entry that this version does not know.

use std::fmt;

use raft_core::NodeId;

use super::frame::{Refusal, Seal};

const MAGIC: [u8; 6] = *b"kvpeer";
/// The oldest version that this server speaks.
pub(super) const OLDEST: u16 = 7;
/// The version that this server tries first. Its servers know the lineage of a log.
pub(super) const LATEST: u16 = 8;

/// How many bytes a hello, a welcome and a proof have.
pub const HELLO: usize = 6 + 2 + 8 + 8 + NONCE;
/// See [`HELLO`].
pub const WELCOME: usize = 6 + 2 + 8 + NONCE + PROOF;
/// See [`HELLO`].
pub const PROOF: usize = 32;
pub(super) const NONCE: usize = 16;

/// What all servers of a cluster know and nobody else.
#[derive(Clone)]
pub struct Secret([u8; 32]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

impl Secret {
    /// The secret that these bytes are.
    #[must_use]
    pub fn new(bytes: &[u8]) -> Self {
        Self(blake3::derive_key("kvstore 2026 secret of a cluster", bytes))
    }

    /// Whether `text` is it, in as much time whether or not.
    #[must_use]
    pub fn is(&self, text: &[u8]) -> bool {
        blake3::Hash::from_bytes(self.0) == blake3::Hash::from_bytes(Self::new(text).0)
    }

    /// Identifies it within this process.
    pub(super) fn id(&self) -> [u8; 32] {
        self.mark(b"")
    }

    fn prove(&self, who: &[u8], hello: &[u8; HELLO], welcome: &[u8]) -> blake3::Hash {
        blake3::Hasher::new_keyed(&self.0).update(who).update(hello).update(welcome).finalize()
    }

    /// A keyed hash for the nonce of a hello (`peer_secret.rs`).
    pub(super) fn mark(&self, random: &[u8]) -> [u8; 32] {
        *blake3::Hasher::new_keyed(&self.0).update(b"marks").update(random).finalize().as_bytes()
    }

    fn session(&self, hello: &[u8; HELLO], welcome: &[u8; WELCOME]) -> [u8; 32] {
        *self.prove(b"session", hello, welcome).as_bytes()
    }

    /// How the server that was dialled seals its own frames.
    pub(super) fn seal_of_answers(&self, hello: &[u8; HELLO], welcome: &[u8; WELCOME]) -> Seal {
        Seal::new(*self.prove(b"returns", hello, welcome).as_bytes())
    }
}

/// The first thing that a dialer says.
#[must_use]
pub fn hello(from: NodeId, to: NodeId, nonce: [u8; NONCE]) -> [u8; HELLO] {
    hello_in_version(LATEST, from, to, nonce)
}

/// The hello of this version.
pub(super) fn hello_in_version(version: u16, from: NodeId, to: NodeId, nonce: [u8; NONCE]) -> [u8; HELLO] {
    let mut bytes = [0; HELLO];
    bytes[..6].copy_from_slice(&MAGIC);
    bytes[6..8].copy_from_slice(&version.to_le_bytes());
    bytes[8..16].copy_from_slice(&from.0.to_le_bytes());
    bytes[16..24].copy_from_slice(&to.0.to_le_bytes());
    bytes[24..].copy_from_slice(&nonce);
    bytes
}

fn number(bytes: &[u8]) -> u64 {
    bytes.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}

fn check_magic(bytes: &[u8]) -> Result<(), Refusal> {
    if bytes[..6] != MAGIC {
        return Err(Refusal::Stranger);
    }
    let version = version_of(bytes);
    if (OLDEST..=LATEST).contains(&version) { Ok(()) } else { Err(Refusal::Version(version)) }
}

/// The version that a hello or a welcome names.
pub(super) fn version_of(bytes: &[u8]) -> u16 {
    u16::from_le_bytes([bytes[6], bytes[7]])
}

/// Who dials, where the hello wants server `own`.
///
/// # Errors
/// Where it is no hello, or wants another server.
pub fn read_hello(own: NodeId, hello: &[u8; HELLO]) -> Result<NodeId, Refusal> {
    check_magic(hello)?;
    let (from, to) = (NodeId(number(&hello[8..])), NodeId(number(&hello[16..])));
    if to != own {
        return Err(Refusal::WrongServer(to));
    }
    if from == own { Err(Refusal::Unknown(from)) } else { Ok(from) }
}

/// The answer to a hello, in the version of that.
#[must_use]
pub fn welcome(secret: &Secret, own: NodeId, hello: &[u8; HELLO], nonce: [u8; NONCE]) -> [u8; WELCOME] {
    let mut bytes = [0; WELCOME];
    bytes[..6].copy_from_slice(&MAGIC);
    bytes[6..8].copy_from_slice(&hello[6..8]);
    bytes[8..16].copy_from_slice(&own.0.to_le_bytes());
    bytes[16..32].copy_from_slice(&nonce);
    let proof = secret.prove(b"answers", hello, &bytes[..32]);
    bytes[32..].copy_from_slice(proof.as_bytes());
    bytes
}

/// What the dialer says to a welcome, and how it seals its frames then.
///
/// # Errors
/// Where the other side is not the server wanted, or does not know the secret.
pub fn accept_welcome(
    secret: &Secret,
    to: NodeId,
    hello: &[u8; HELLO],
    welcome: &[u8; WELCOME],
) -> Result<([u8; PROOF], Seal), Refusal> {
    check_magic(welcome)?;
    if version_of(welcome) != version_of(hello) {
        return Err(Refusal::Version(version_of(welcome)));
    }
    let id = NodeId(number(&welcome[8..]));
    if id != to {
        return Err(Refusal::WrongServer(id));
    }
    // Compared in constant time.
    if secret.prove(b"answers", hello, &welcome[..32]) != hash(&welcome[32..]) {
        return Err(Refusal::Proof);
    }
    Ok((proof(secret, hello, welcome), Seal::new(secret.session(hello, welcome))))
}

/// How a dialer shows that it knows the secret.
#[must_use]
pub fn proof(secret: &Secret, hello: &[u8; HELLO], welcome: &[u8; WELCOME]) -> [u8; PROOF] {
    *secret.prove(b"dials", hello, welcome).as_bytes()
}

fn hash(bytes: &[u8]) -> blake3::Hash {
    blake3::Hash::from_bytes(bytes.first_chunk().copied().unwrap_or_default())
}

/// Whether the dialer knows the secret, and how its frames are sealed then.
///
/// # Errors
/// Where it does not.
pub fn accept_proof(
    secret: &Secret,
    hello: &[u8; HELLO],
    welcome: &[u8; WELCOME],
    proof: &[u8; PROOF],
) -> Result<Seal, Refusal> {
    if secret.prove(b"dials", hello, welcome) != hash(proof) {
        return Err(Refusal::Proof);
    }
    Ok(Seal::new(secret.session(hello, welcome)))
}

/// What a server challenges an operator with: a random number that it uses once.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OperatorNonce([u8; 32]);

impl OperatorNonce {
    /// The nonce with these bytes.
    #[must_use]
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The value of the header `www-authenticate` that carries it.
    #[must_use]
    pub fn to_header(&self) -> String {
        format!("kvstore nonce=\"{}\"", blake3::Hash::from_bytes(self.0))
    }

    /// The nonce in the value of a header `www-authenticate`; `None` if that is no challenge of kvstore.
    #[must_use]
    pub fn from_header(value: &[u8]) -> Option<Self> {
        let digits = value.strip_prefix(b"kvstore nonce=\"")?.strip_suffix(b"\"")?;
        blake3::Hash::from_hex(digits).ok().map(|hash| Self(*hash.as_bytes()))
    }
}

impl Secret {
    /// Proves, to the server that sent `nonce`, that the sender of this HTTP request knows the secret. In hexadecimal digits.
    #[must_use]
    pub fn prove_operator(&self, nonce: &OperatorNonce, method: &str, target: &str) -> String {
        self.operator_proof(nonce, method, target).to_string()
    }

    /// Whether `proof` is what [`prove_operator`](Self::prove_operator) returns, compared in constant time.
    #[must_use]
    pub fn accepts_operator(&self, nonce: &OperatorNonce, method: &str, target: &str, proof: &[u8]) -> bool {
        blake3::Hash::from_hex(proof).is_ok_and(|proof| proof == self.operator_proof(nonce, method, target))
    }

    fn operator_proof(&self, nonce: &OperatorNonce, method: &str, target: &str) -> blake3::Hash {
        // With a key of its own, no proof is ever one of the peers' handshake. A method has no space in it.
        let key = blake3::derive_key("kvstore 2026 proof of an operator", &self.0);
        let mut hasher = blake3::Hasher::new_keyed(&key);
        hasher.update(&nonce.0).update(method.as_bytes()).update(b" ").update(target.as_bytes()).finalize()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::server) const DIALER: NodeId = NodeId(1);
    pub(in crate::server) const OWN: NodeId = NodeId(2);

    pub(in crate::server) fn handshake(dialers: &Secret, own: &Secret) -> Result<(Seal, Seal), Refusal> {
        let hello = hello(DIALER, OWN, [1; NONCE]);
        assert_eq!(read_hello(OWN, &hello), Ok(DIALER));
        let welcome = welcome(own, OWN, &hello, [2; NONCE]);
        let (proof, seal) = accept_welcome(dialers, OWN, &hello, &welcome)?;
        Ok((seal, accept_proof(own, &hello, &welcome, &proof)?))
    }

    #[test]
    fn who_does_not_know_the_secret_is_refused_by_either_side() {
        let (one, other) = (Secret::new(b"a secret"), Secret::new(b"another"));
        assert_eq!(handshake(&one, &other).err(), Some(Refusal::Proof));
        let hello = hello(DIALER, OWN, [1; NONCE]);
        let welcome = welcome(&one, OWN, &hello, [2; NONCE]);
        assert_eq!(accept_proof(&one, &hello, &welcome, &[0; PROOF]).err(), Some(Refusal::Proof));
    }

    #[test]
    fn other_versions_other_servers_and_strangers_are_refused() {
        let mut bytes = hello(DIALER, OWN, [1; NONCE]);
        assert_eq!(read_hello(NodeId(3), &bytes), Err(Refusal::WrongServer(OWN)));
        assert_eq!(read_hello(OWN, &hello(OWN, OWN, [1; NONCE])), Err(Refusal::Unknown(OWN)));
        for version in [OLDEST - 1, LATEST + 1] {
            bytes[6] = version as u8;
            assert_eq!(read_hello(OWN, &bytes), Err(Refusal::Version(version)));
        }
        assert_eq!(read_hello(OWN, &[b'x'; HELLO]), Err(Refusal::Stranger));
    }
}
