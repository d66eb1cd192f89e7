//! Keeps the lines with facts and marks in a temporary file, from which they can be read several times.

use std::cell::{OnceCell, RefCell};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::sync::Arc;

use tempfile::SpooledTempFile;

use super::encoding::{Content, Parser, Writer, concerns_clusters};
use super::marks::TestMark;
use crate::raft_facts::{Fact, Kind};
use sim_engine::base::Fingerprint;

/// A spool with at most this many bytes needs no file.
const IN_MEMORY: usize = 1 << 20;
/// The bytes that are written or read at once.
const CHUNK: usize = 64 << 10;

/// The lines of a log with one prefix, or without any.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stream {
    /// The number of its [`Log`](super::files::Log).
    pub(super) log: usize,
    pub(super) prefix: Option<Arc<str>>,
}

/// Where a line is from. A line with several facts is in the spool once for each.
#[derive(Clone, Copy)]
pub(super) struct Line {
    /// The numbers of its stream and its file in the spool.
    pub(super) stream: usize,
    pub(super) file: usize,
    pub(super) number: u64,
}

/// What a line says, while it is written.
#[derive(Clone, Copy)]
pub(super) enum Entry<'a> {
    /// With the part of the line that reports quote.
    Fact(&'a Result<Fact, String>, &'a str),
    Test(&'a TestMark),
}

pub(super) struct Spool {
    file: RefCell<SpooledTempFile>,
    written: u64,
    /// The bytes after those that are written.
    unwritten: Vec<u8>,
    kinds: Vec<Kind>,
    /// True if some line may name or begin a cluster.
    pub(super) has_marks: bool,
    pub(super) streams: Vec<Stream>,
    /// The names of the files.
    pub(super) files: Vec<Arc<str>>,
    /// The first error in reading. It ends the lines early.
    error: OnceCell<String>,
}

fn described(error: &io::Error) -> String {
    format!("the temporary file for the facts, in {}: {error}", std::env::temp_dir().display())
}

impl Spool {
    pub(super) fn new() -> Self {
        let (written, unwritten, kinds, has_marks, streams, files, error) = Default::default();
        Self {
            file: RefCell::new(SpooledTempFile::new(IN_MEMORY)),
            written,
            unwritten,
            kinds,
            has_marks,
            streams,
            files,
            error,
        }
    }

    /// The offset of the next line.
    pub(super) fn end(&self) -> u64 {
        self.written + self.unwritten.len() as u64
    }

    /// With `hashes`, it adds one that is equal for the copies of a line in one log.
    pub(super) fn push(&mut self, line: Line, entry: Entry<'_>, hashes: Option<&mut Vec<u64>>) -> io::Result<()> {
        let (start, bytes) = (self.unwritten.len(), &mut self.unwritten);
        bytes.extend_from_slice(&[0; HEADER]);
        match entry {
            Entry::Fact(fact, text) => {
                Writer(bytes).fact(fact, &mut self.kinds);
                bytes.extend_from_slice(text.as_bytes());
            }
            Entry::Test(mark) => Writer(bytes).mark(mark),
        }
        let (header, content) = bytes[start..].split_at_mut(HEADER);
        header[..8].copy_from_slice(&line.number.to_le_bytes());
        header[8..].copy_from_slice(
            [line.file, line.stream, content.len()].map(|it| (it as u32).to_le_bytes()).as_flattened(),
        );
        self.has_marks |= concerns_clusters(content);
        if let Some(hashes) = hashes {
            hashes.push(Fingerprint::of((line.stream, content)));
        }
        if self.unwritten.len() >= CHUNK { self.flush() } else { Ok(()) }
    }

    /// Only the lines before the last call of this can be read.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        let file = self.file.get_mut();
        let outcome = file.seek(SeekFrom::Start(self.written)).and_then(|_| file.write_all(&self.unwritten));
        outcome.map_err(|error| io::Error::other(described(&error)))?;
        self.written = self.end();
        self.unwritten.clear();
        Ok(())
    }

    /// `ranges` are offsets at which lines begin and end.
    pub(super) fn read<'a>(&'a self, ranges: &'a [Range<u64>]) -> Cursor<'a> {
        Cursor { spool: self, ranges, line: 0..0, content: 0..0, buffer: Vec::new(), buffered_from: 0 }
    }

    /// # Errors
    /// If some lines could not be read again.
    pub(super) fn outcome(&self) -> Result<(), String> {
        self.error.get().cloned().map_or(Ok(()), Err)
    }
}

/// The bytes before each content: 8 for the number of its line, and 4 each for its file, its stream and its length.
const HEADER: usize = 20;

pub(super) struct Cursor<'a> {
    spool: &'a Spool,
    /// From the one with the last line on.
    ranges: &'a [Range<u64>],
    /// The offsets of the last line.
    pub(super) line: Range<u64>,
    /// Where its content is in the buffer.
    content: Range<usize>,
    buffer: Vec<u8>,
    buffered_from: u64,
}

impl Cursor<'_> {
    /// What the last line says, and the text of a fact.
    pub(super) fn content(&self) -> Option<(Content, &str)> {
        let mut parser = Parser(&self.buffer[self.content.clone()]);
        let content = parser.content(&self.spool.kinds).zip(simdutf8::basic::from_utf8(parser.0).ok());
        if content.is_none() {
            let _ = self.spool.error.set(described(&io::ErrorKind::InvalidData.into()));
        }
        content
    }

    /// The same if the line may name or begin a cluster. Most do not, and need not be parsed.
    pub(super) fn content_for_clusters(&self) -> Option<Content> {
        if concerns_clusters(&self.buffer[self.content.clone()]) { Some(self.content()?.0) } else { None }
    }

    /// Where the `length` bytes from `offset` on are in the buffer.
    fn load(&mut self, offset: u64, length: usize) -> io::Result<Range<usize>> {
        if offset + length as u64 > self.buffered_from + self.buffer.len() as u64 {
            self.fill(offset, length)?;
        }
        let start = (offset - self.buffered_from) as usize;
        Ok(start..start + length)
    }

    #[cold]
    fn fill(&mut self, offset: u64, least: usize) -> io::Result<()> {
        // The lines of parallel tests alternate, so a chunk may have several ranges.
        let near = self.ranges.iter().take_while(|range| range.start < offset + CHUNK as u64);
        let wanted = near.last().map_or(0, |range| range.end.saturating_sub(offset)).min(CHUNK as u64);
        self.buffer.resize(least.max(wanted as usize), 0);
        self.buffered_from = offset;
        let mut file = self.spool.file.borrow_mut();
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(&mut self.buffer)
    }

    fn line_at(&mut self, offset: u64) -> io::Result<Line> {
        let header = self.load(offset, HEADER)?;
        let mut parser = Parser(&self.buffer[header]);
        let number = parser.bytes().map_or(0, u64::from_le_bytes);
        let [file, stream, length] = [(); 3].map(|()| parser.bytes().map_or(0, u32::from_le_bytes) as usize);
        self.content = self.load(offset + HEADER as u64, length)?;
        self.line = offset..offset + (HEADER + length) as u64;
        Ok(Line { stream, file, number })
    }
}

impl Iterator for Cursor<'_> {
    type Item = Line;

    fn next(&mut self) -> Option<Line> {
        while self.ranges.first()?.end <= self.line.end.max(self.ranges[0].start) {
            self.ranges = &self.ranges[1..];
        }
        let line = self.line_at(self.line.end.max(self.ranges[0].start));
        line.map_err(|error| self.spool.error.set(described(&error))).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_of_any_ranges_come_back_from_the_file() {
        let (mut spool, mut ranges) = (Spool::new(), Vec::new());
        let text = |number: u64| "x".repeat(if number == 30 { 2 * CHUNK } else { number as usize % 1000 });
        for number in 0..10_000 {
            let start = spool.end();
            let fact = Entry::Fact(&Err(String::new()), &text(number));
            spool.push(Line { stream: 0, file: 0, number }, fact, None).unwrap();
            ranges.push(start..if number % 3 == 0 { spool.end() } else { start });
        }
        spool.flush().unwrap();
        assert!(spool.file.borrow().is_rolled());
        let mut cursor = spool.read(&ranges);
        for number in (0..10_000).step_by(3) {
            assert_eq!((cursor.next().unwrap().number, cursor.content().unwrap().1), (number, &*text(number)));
        }
        assert!(cursor.next().is_none() && spool.outcome().is_ok());
        spool.file.borrow_mut().set_len(1000).unwrap();
        assert!(spool.read(&ranges).count() < 100 && spool.outcome().is_err());
    }
}
