//! Reads all files, and puts the lines that have a fact or mark a test into the spool.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::files::{File, Log};
use super::marks::TestMark;
use super::records;
use super::scanner::{Scanned, Scanner};
use super::sieve::Sieve;
use super::signs::Sign;
use super::speakers::Survey;
use super::spool::{Entry, Line, Spool, Stream};
use crate::raft_facts::reader::excerpt;
use crate::raft_facts::{Kind, Patterns};
use crate::workload::TextStream;

/// The limit for the lines that are kept, so that endless input does not fill the disk.
const MAX_FACTS: usize = 100_000_000;

/// A log is not text if it has this many single bytes in a row with zeros between them. That is how a line of UTF-16
/// looks in a file of UTF-8, and its facts would be missed.
const WIDE_CHARACTERS: usize = 16;

pub(super) struct Lines {
    pub(super) spool: Spool,
    /// The offsets of the lines in the spool, without those that a file repeats from the one before it.
    pub(super) kept: Vec<Range<u64>>,
    pub(super) survey: Survey,
    pub(super) signs: Vec<(Line, Sign)>,
    pub(super) silent: Vec<String>,
    pub(super) skipped: Vec<String>,
    /// How many more lines may be kept.
    room: usize,
}

/// A log while it is read.
#[derive(Default)]
struct Reading {
    log: usize,
    /// The numbers of its streams, by their prefixes. That of the lines without one is empty.
    streams: BTreeMap<String, usize>,
    has_fact: bool,
    /// Those of its kept lines, if it has several parts.
    hashes: Option<Vec<u64>>,
    /// True if the last of those lines may be cut.
    is_cut: bool,
}

/// The standard input, which it copies. It goes on if nobody reads the copy.
struct Copied<'a>(&'a mut dyn Write);

impl Read for Copied<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let length = io::stdin().read(bytes)?;
        let _ = self.0.write_all(&bytes[..length]).and_then(|()| self.0.flush());
        Ok(length)
    }
}

pub(super) fn read(logs: &[Log], patterns: &Patterns, copy: &mut dyn Write) -> Result<Lines, String> {
    let (mut lines, sieve) = (Lines::new(MAX_FACTS), Sieve::new(patterns)?);
    for (number, log) in logs.iter().enumerate() {
        let mut reading = Reading { log: number, hashes: (log.parts.len() > 1).then(Vec::new), ..Reading::default() };
        let mut scanner = Scanner::new(patterns, &sieve);
        let skipped = lines.skipped.len();
        for file in &log.parts {
            lines
                .read_part(file, &mut scanner, &mut reading, copy)
                .map_err(|error| format!("{}: {error}", file.name))?;
        }
        if !reading.has_fact && lines.skipped.len() == skipped {
            lines.silent.push(log.name().to_owned());
        }
    }
    Ok(lines)
}

/// The number of the first lines of `newer` with which `older` ends, by the algorithm of Knuth, Morris and Pratt.
fn overlap(older: &[u64], newer: &[u64]) -> usize {
    let length = older.len().min(newer.len());
    let (older, newer, mut borders) = (&older[older.len() - length..], &newer[..length], vec![0; length]);
    let next = |borders: &[usize], mut matched: usize, line: &u64| loop {
        match newer.get(matched) {
            Some(other) if other == line => break matched + 1,
            _ if matched == 0 => break 0,
            _ => matched = borders[matched - 1],
        }
    };
    for place in 1..length {
        borders[place] = next(&borders, borders[place - 1], &newer[place]);
    }
    older.iter().fold(0, |matched, line| next(&borders, matched, line))
}

impl Lines {
    fn new(room: usize) -> Self {
        let (kept, survey, signs, silent, skipped) = Default::default();
        Self { spool: Spool::new(), kept, survey, signs, silent, skipped, room }
    }

    fn read_part(
        &mut self,
        file: &File,
        scanner: &mut Scanner<'_>,
        reading: &mut Reading,
        copy: &mut dyn Write,
    ) -> io::Result<()> {
        let (start, earlier) = (self.spool.end(), reading.hashes.as_ref().map_or(0, Vec::len));
        // The older part may end in the middle of a line.
        let whole = earlier.saturating_sub(reading.is_cut.into());
        self.spool.files.push(Arc::clone(&file.name));
        let input = match file.path == Path::new("-") {
            true => Ok(Box::new(Copied(copy)) as Box<dyn Read>),
            false => std::fs::File::open(&file.path).map(|file| Box::new(file) as _),
        };
        match input.and_then(|input| self.read_file(input, scanner, reading)) {
            Err(error) if file.is_found && error.kind() == io::ErrorKind::Unsupported => {
                self.skipped.push(format!("{} ({error})", file.name));
            }
            outcome => outcome?,
        }
        self.spool.flush()?;
        let mut kept = start..self.spool.end();
        if let Some(hashes) = &mut reading.hashes {
            let repeated = overlap(&hashes[..whole], &hashes[earlier..]);
            hashes.drain(earlier..earlier + repeated);
            let mut cursor = self.spool.read(std::slice::from_ref(&kept));
            cursor.by_ref().take(repeated).for_each(drop);
            kept.start = cursor.line.end.max(start);
        }
        self.kept.push(kept);
        Ok(())
    }

    fn read_file(
        &mut self,
        input: Box<dyn Read + '_>,
        scanner: &mut Scanner<'_>,
        reading: &mut Reading,
    ) -> io::Result<()> {
        let TextStream { start, mut all } = TextStream::of(input)?;
        let mut single_bytes = 0;
        records::read(&start, &mut all, &mut |record| {
            single_bytes = if record.is_cut && record.text.len() == 1 { single_bytes + 1 } else { 0 };
            if single_bytes == WIDE_CHARACTERS {
                let problem = "a part of it is UTF-16 or binary; convert it to text in one encoding";
                return Err(io::Error::new(io::ErrorKind::Unsupported, problem));
            }
            if record.text.starts_with(b"\x1f\x8b\x08") {
                let problem = "a part of it is compressed; name the rotated files, or join them with `zcat -f`";
                return Err(io::Error::new(io::ErrorKind::Unsupported, problem));
            }
            scanner.scan(&record, &mut |scanned| self.add(scanned, record.number, reading))
        })
    }

    fn add(&mut self, scanned: Scanned<'_>, number: u64, reading: &mut Reading) -> io::Result<()> {
        let line = Line { stream: self.stream(scanned.prefix, reading), file: self.spool.files.len() - 1, number };
        if let Some(sign) = scanned.sign {
            self.signs.push((line, sign));
        }
        if scanned.is_of_next_job {
            // A job has all servers.
            let stream = self.stream("", reading);
            self.keep(Line { stream, ..line }, Entry::Test(&TestMark::NextProgram), reading)?;
        }
        if let Some(mark) = &scanned.mark {
            self.keep(line, Entry::Test(mark), reading)?;
        }
        for (start, fact) in scanned.facts {
            self.keep(line, Entry::Fact(fact, &excerpt(scanned.line, *start)), reading)?;
            self.survey.add(line.stream, fact.as_ref().ok());
            let kind = fact.as_ref().ok().map(|fact| fact.kind);
            reading.has_fact |= kind.is_some_and(Kind::is_fact);
            reading.is_cut = kind.is_none_or(|kind| kind.cut().is_some());
        }
        Ok(())
    }

    fn stream(&mut self, prefix: &str, reading: &mut Reading) -> usize {
        reading.streams.get(prefix).copied().unwrap_or_else(|| {
            self.spool.streams.push(Stream { log: reading.log, prefix: (!prefix.is_empty()).then(|| prefix.into()) });
            *reading.streams.entry(prefix.to_owned()).or_insert(self.spool.streams.len() - 1)
        })
    }

    fn keep(&mut self, line: Line, entry: Entry<'_>, reading: &mut Reading) -> io::Result<()> {
        self.room = self.room.checked_sub(1).ok_or_else(|| {
            io::Error::other(format!(
                "there are too many facts at line {}; the limit is {MAX_FACTS} in all. \
                 Check fewer files or tests at once",
                line.number
            ))
        })?;
        reading.is_cut = false;
        self.spool.push(line, entry, reading.hashes.as_mut())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_facts_than_the_limit_are_refused() {
        let patterns = Patterns::default();
        let sieve = Sieve::new(&patterns).unwrap();
        let read = |room| {
            let input = Box::new(&b"raft-fact: leader term=1 :end\nother\nraft-fact: leader term=2 :end\n"[..]);
            let mut lines = Lines::new(room);
            lines.spool.files.push("a".into());
            lines.read_file(input, &mut Scanner::new(&patterns, &sieve), &mut Reading::default())
        };
        assert!(read(2).is_ok());
        assert!(read(1).unwrap_err().to_string().starts_with("there are too many facts at line 3; the limit is "));
    }
}
