//! The file with the clients' password. During a rotation, it has two.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use super::handshake::Secret;
use super::options::read_secret;

/// The longest password, in bytes. `HELLO` with it must fit into what a client may send before it has authenticated.
const LONGEST: usize = 4 << 10;

/// What clients must know one of.
pub(super) struct Passwords {
    /// For a leader to which this server relays commands.
    pub(super) first: Vec<u8>,
    /// They compare in constant time.
    pub(super) hashes: Vec<Secret>,
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Passwords")
    }
}

impl Passwords {
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        let text = read_secret(path)?;
        // Each of two files that were joined may have a byte-order mark.
        let lines =
            text.split(|byte| *byte == b'\n').map(|line| line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line));
        let lines: Vec<&[u8]> = lines.map(<[u8]>::trim_ascii).filter(|line| !line.is_empty()).collect();
        let has = |is: fn(&[u8]) -> bool| lines.iter().copied().any(is);
        let problem = match lines.len() {
            0 => "the password is empty",
            _ if has(|line| matches!(line, [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..])) => {
                "the file is in UTF-16: save it in UTF-8"
            }
            _ if has(|line| line.len() > LONGEST) => "the password is longer than 4 KiB",
            3.. => "the file has more than two lines",
            2 if has(|line| line.starts_with(b"#")) => "a line begins with #, but would be a password and no comment",
            _ => {
                return Ok(Self {
                    first: lines[0].to_vec(),
                    hashes: lines.iter().map(|line| Secret::new(line)).collect(),
                });
            }
        };
        Err(format!("{}: {problem}", path.display()))
    }
}

/// Which passwords are in use. Any but the last one in the file is old.
#[derive(Default)]
pub(super) struct Usage {
    /// For the id of each password, a token of which each connection that has given it holds a clone.
    tokens: Mutex<BTreeMap<[u8; 32], Arc<()>>>,
    /// How often clients and operators have given an old password since the last scrape.
    pub(super) old_uses: AtomicU64,
}

impl fmt::Debug for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Usage")
    }
}

impl Usage {
    /// Called when a client has given `password`. It counts until the result is dropped.
    pub(super) fn hold(&self, password: &Secret) -> Arc<()> {
        let mut tokens = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        tokens.retain(|_, token| Arc::strong_count(token) > 1);
        tokens.entry(password.id()).or_default().clone()
    }

    /// Finds the one of `valid` that somebody has given, and counts it if it is old.
    pub(super) fn find<'a>(&self, valid: &'a [Secret], is_given: impl Fn(&Secret) -> bool) -> Option<&'a Secret> {
        let place = valid.iter().rposition(is_given)?;
        self.old_uses.fetch_add((place + 1 < valid.len()).into(), Ordering::Relaxed);
        valid.get(place)
    }

    pub(super) fn old_connections(&self, passwords: &Passwords) -> usize {
        let newest = passwords.hashes.last().map(Secret::id);
        let tokens = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        tokens.iter().filter(|(id, _)| Some(**id) != newest).map(|(_, token)| Arc::strong_count(token) - 1).sum()
    }
}

/// Reads the clients' password from a file, or the first of two. White space around it, and a byte-order mark in UTF-8, are not
/// part of it.
///
/// # Errors
/// If the file cannot be read, or has not one or two lines of at most 4 KiB. The message names the file, and not its content.
pub fn read_password(path: &Path) -> Result<Vec<u8>, String> {
    Passwords::read(path).map(|passwords| passwords.first)
}
