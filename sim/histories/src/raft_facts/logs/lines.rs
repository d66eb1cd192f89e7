//! Reads all files, and keeps the lines that have a fact or mark a test.

use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;

use super::files::{File, Log};
use super::records::{self, Record};
use super::scanner::{Content, Scanned, Scanner};
use super::signs::Sign;
use crate::raft_facts::Patterns;
use crate::workload::TextStream;
use sim_engine::simulator::trace::quotes::Place;

/// The limit for the lines that are kept.
pub(super) const MAX_FACTS: usize = 10_000_000;

/// A log is not text if it has this many single bytes in a row with zeros between them. That is how a line of UTF-16
/// looks in a file of UTF-8, and its facts would be missed.
const WIDE_CHARACTERS: usize = 16;

pub(super) struct Line {
    /// The number of its [`Log`].
    pub(super) log: usize,
    pub(super) prefix: Option<Arc<str>>,
    pub(super) place: Place,
    pub(super) content: Content,
}

#[derive(Default)]
pub(super) struct Lines {
    pub(super) all: Vec<Line>,
    pub(super) silent: Vec<String>,
    pub(super) skipped: Vec<String>,
    pub(super) signs: Vec<SignLine>,
}

pub(super) struct SignLine {
    pub(super) log: usize,
    pub(super) prefix: Option<Arc<str>>,
    pub(super) file: Arc<str>,
    pub(super) number: u64,
    pub(super) sign: Sign,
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

pub(super) fn read(logs: &[Log], patterns: &Patterns, copy: &mut dyn Write, most: usize) -> Result<Lines, String> {
    let mut lines = Lines::default();
    for (number, log) in logs.iter().enumerate() {
        let (mut scanner, before, skipped) = (Scanner::new(patterns), lines.all.len(), lines.skipped.len());
        for file in &log.parts {
            let earlier = lines.all.len();
            let input = match file.path == Path::new("-") {
                true => Ok(Box::new(Copied(copy)) as Box<dyn Read>),
                false => std::fs::File::open(&file.path).map(|file| Box::new(file) as _),
            };
            match input.and_then(|input| lines.read_file(input, (number, file), &mut scanner, most)) {
                Err(error) if file.is_found && error.kind() == io::ErrorKind::Unsupported => {
                    lines.skipped.push(format!("{} ({error})", file.name));
                }
                outcome => outcome.map_err(|error| format!("{}: {error}", file.name))?,
            }
            let repeated = overlap(&lines.all[before..earlier], &lines.all[earlier..]);
            lines.all.drain(earlier..earlier + repeated);
        }
        let is_fact = |line: &Line| matches!(&line.content, Content::Fact(Ok(fact), _) if fact.kind.is_fact());
        if !lines.all[before..].iter().any(is_fact) && lines.skipped.len() == skipped {
            lines.silent.push(log.name().to_owned());
        }
    }
    Ok(lines)
}

/// The number of the first lines of `newer` with which `older` ends, by the algorithm of Knuth, Morris and Pratt.
fn overlap(older: &[Line], newer: &[Line]) -> usize {
    // The older part may end in the middle of a line.
    let is_cut = older.last().is_some_and(|line| match &line.content {
        Content::Fact(fact, _) => !fact.as_ref().is_ok_and(|fact| fact.kind.cut().is_none()),
        Content::Test(_) | Content::Job => false,
    });
    let older = &older[..older.len() - usize::from(is_cut)];
    let length = older.len().min(newer.len());
    let (older, newer, mut borders) = (&older[older.len() - length..], &newer[..length], vec![0; length]);
    let next = |borders: &[usize], mut matched: usize, line: &Line| loop {
        match newer.get(matched) {
            Some(other) if (&other.prefix, &other.content) == (&line.prefix, &line.content) => break matched + 1,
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
    fn read_file(
        &mut self,
        input: Box<dyn Read + '_>,
        (log, file): (usize, &File),
        scanner: &mut Scanner,
        most: usize,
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
            self.add(&record, (log, file), scanner);
            match self.all.len() <= most {
                true => Ok(()),
                false => Err(io::Error::other(format!(
                    "there are too many facts at line {}; the limit is {most} in all. \
                     Check fewer files or tests at once",
                    record.number
                ))),
            }
        })
    }

    fn add(&mut self, record: &Record<'_>, (log, file): (usize, &File), scanner: &mut Scanner) {
        let Some(Scanned { prefix, contents, sign }) = scanner.scan(record) else { return };
        let (file, number) = (&file.name, record.number);
        self.signs.extend(sign.map(|sign| SignLine {
            log,
            prefix: prefix.clone(),
            file: Arc::clone(file),
            number,
            sign,
        }));
        self.all.extend(contents.into_iter().map(|content| Line {
            log,
            // A job of CI has all servers.
            prefix: prefix.clone().filter(|_| !matches!(content, Content::Job)),
            place: Place::Line(Arc::clone(file), number),
            content,
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_facts_than_the_limit_are_refused() {
        let file = File { path: "a".into(), name: "a".into(), is_found: false };
        let read = |most| {
            let input = Box::new(&b"raft-fact: leader term=1 :end\nother\nraft-fact: leader term=2 :end\n"[..]);
            Lines::default().read_file(input, (0, &file), &mut Scanner::new(&Patterns::default()), most)
        };
        assert!(read(2).is_ok());
        assert!(read(1).unwrap_err().to_string().starts_with("there are too many facts at line 3; the limit is 1 "));
    }
}
