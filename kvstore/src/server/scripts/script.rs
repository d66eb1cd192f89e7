//! The text of a script, and what its first line declares.

use crate::Bytes;
use crate::transaction::Reply;
use kvstore_core::limit_kind::LimitKind;

/// The longest text, in bytes. Nothing can interrupt the compiler, whose time grows with the square of some texts' length.
pub(super) const LONGEST_SOURCE: usize = 256 << 10;

pub(in crate::server) struct Script {
    /// The SHA-1 of the text, in lower-case hexadecimal digits.
    pub(in crate::server) sha: String,
    pub(super) text: Bytes,
    /// Whether a first line such as `#!lua flags=no-writes` allows writes. `None` without such a line.
    pub(in crate::server) declares_writes: Option<bool>,
    /// The offset of the Lua code. It begins with the end of that line, so lines keep their numbers.
    start: usize,
}

pub(super) fn sha1(bytes: &[u8]) -> String {
    sha1_smol::Sha1::from(bytes).digest().to_string()
}

impl Script {
    pub(in crate::server) fn new(text: Bytes) -> Result<Self, Reply> {
        if text.len() > LONGEST_SOURCE {
            return Err(Reply::over(
                LimitKind::ScriptSize,
                format!("ERR the script is longer than {} KiB", LONGEST_SOURCE >> 10),
            ));
        }
        let (mut start, mut declares_writes) = (0, None);
        if text.starts_with(b"#!") {
            start = text
                .iter()
                .position(|byte| *byte == b'\n')
                .ok_or_else(|| Reply::error("ERR Invalid script shebang"))?;
            declares_writes = Some(allows_writes(&String::from_utf8_lossy(&text[..start]))?);
        }
        Ok(Self { sha: sha1(&text), text, declares_writes, start })
    }

    pub(super) fn code(&self) -> &[u8] {
        &self.text[self.start..]
    }
}

fn allows_writes(shebang: &str) -> Result<bool, Reply> {
    let refuse = |what: &str, word: &str| Reply::error(format!("ERR {what}: {}", Reply::quote(word.as_bytes())));
    let mut words = shebang.split_ascii_whitespace();
    if let Some(engine) = words.next().filter(|engine| *engine != "#!lua") {
        return Err(refuse("Unexpected engine in script shebang", engine));
    }
    let mut allows_writes = true;
    for word in words {
        let flags = word.strip_prefix("flags=").ok_or_else(|| refuse("Unknown lua shebang option", word))?;
        for flag in flags.split_terminator(',') {
            match flag {
                "no-writes" => allows_writes = false,
                "allow-oom" | "allow-stale" | "no-cluster" | "allow-cross-slot-keys" => {}
                _ => return Err(refuse("Unexpected flag in script shebang", flag)),
            }
        }
    }
    Ok(allows_writes)
}
