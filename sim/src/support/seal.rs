//! Tells a later command whether a file that the user has named is as a command wrote it.
//!
//! Such a file may be in any folder, and is often moved or committed alone. So it carries its own checksum, at its end,
//! in a form that the readers of its format ignore.

use std::fs::File;
use std::hash::Hasher;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::Path;

use super::whole;
use sim_engine::base::Fingerprint;

/// Every seal is shorter.
const TAIL_BYTES: u64 = 64;

/// How a format holds a checksum.
#[derive(Clone, Copy, Debug)]
pub enum Seal {
    /// HTML, XML and Markdown have a comment.
    Markup,
    /// Plain text has a last line.
    Text,
    /// A JSON object has a last key.
    Object,
    /// A JSON array of objects has a last key in its last object.
    Array,
}

impl Seal {
    /// The text before the checksum, the text after it, and the end of a file that these replace.
    fn parts(self) -> [&'static str; 3] {
        match self {
            Self::Markup => ["<!-- checksum ", " -->\n", ""],
            Self::Text => ["# checksum ", "\n", ""],
            Self::Object => [",\n  \"checksum\": \"", "\"\n}\n", "\n}"],
            Self::Array => [",\"checksum\":\"", "\"}]\n", "}]"],
        }
    }

    /// The end of a file whose other bytes have this `checksum`.
    #[must_use]
    pub fn text(self, checksum: &Checksum) -> String {
        let [before, after, _] = self.parts();
        format!("{before}{}{after}", checksum.0.finish())
    }

    /// Writes `text` with its checksum to `file`, whole or not at all. An empty array has no room for a checksum.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write(self, file: &Path, text: &str) -> io::Result<()> {
        let [_, _, end] = self.parts();
        let Some(body) = text.strip_suffix(end) else { return whole::write(file, &format!("{text}\n")) };
        let mut checksum = Checksum::default();
        checksum.add(body.as_bytes());
        whole::write(file, &(body.to_owned() + &self.text(&checksum)))
    }

    /// True if `file` ends with the checksum of its other bytes, or is an empty array.
    pub(crate) fn is_intact(self, file: &Path) -> io::Result<bool> {
        let (mut file, mut tail) = (File::open(file)?, Vec::new());
        let tail_start = file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
        file.read_to_end(&mut tail)?;
        let [before, ..] = self.parts();
        let Some(start) = tail.windows(before.len()).rposition(|bytes| bytes == before.as_bytes()) else {
            return Ok(matches!(self, Self::Array) && tail == b"[]\n");
        };
        file.rewind()?;
        let mut body = BufReader::new(file.take(tail_start + start as u64));
        let (mut checksum, mut line) = (Checksum::default(), Vec::new());
        while body.read_until(b'\n', &mut line)? > 0 {
            checksum.add(&line);
            line.clear();
        }
        Ok(tail[start..] == *self.text(&checksum).as_bytes())
    }
}

/// The checksum of a file, which may be too long to be in memory at once.
#[derive(Debug, Default)]
pub struct Checksum(Fingerprint);

impl Checksum {
    /// Adds whole lines. Only the last line of the file may lack its line break.
    pub fn add(&mut self, lines: &[u8]) {
        lines.split_inclusive(|byte| *byte == b'\n').for_each(|line| self.0.write(line));
    }
}
