//! Finds what one line of a log says: its prefix, its facts, and what it tells about tests.

use std::borrow::Cow;
use std::io;

use super::headings::{self, Fields};
use super::marks::{self, TestMark};
use super::prefixes::{self, Parts};
use super::records::Record;
use super::sieve::{Chances, Sieve};
use super::signs::{self, Sign};
use crate::raft_facts::reader::{Found, add_without_colours};
use crate::raft_facts::{Kind, Patterns, Reader};

pub(super) struct Scanned<'a> {
    /// Without colours.
    pub(super) line: &'a str,
    /// Empty if it has none.
    pub(super) prefix: &'a str,
    /// True if another job of CI has begun.
    pub(super) is_of_next_job: bool,
    pub(super) mark: Option<TestMark>,
    pub(super) sign: Option<Sign>,
    pub(super) facts: &'a [Found],
}

type Take<'a> = &'a mut dyn FnMut(Scanned<'_>) -> io::Result<()>;

/// Gets the lines of one log, in their order.
pub(super) struct Scanner<'a> {
    sieve: &'a Sieve,
    reader: Reader,
    /// Those of the last line. The list is kept for its memory.
    facts: Vec<Found>,
    /// `None` if no pattern could find anything in them.
    fields: Option<Fields>,
    /// True once there was a line by which `cargo test` begins.
    is_cargo: bool,
    /// True if the runner has named a test since its program began.
    has_test: bool,
    job: Option<String>,
    /// The last [file that `tail` has named](headings::file_of_tail).
    file: Option<String>,
    /// The last line with a fact, without its prefix.
    last_fact: String,
    /// The prefix of the last line with a sign, unless a fact has followed. One sign between two facts is enough.
    signed: Option<String>,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(patterns: &Patterns, sieve: &'a Sieve) -> Self {
        Self {
            sieve,
            reader: Reader::new(patterns),
            facts: Vec::new(),
            fields: (patterns.has(Kind::Server) || patterns.has(Kind::Group)).then(Fields::default),
            is_cargo: false,
            has_test: false,
            job: None,
            file: None,
            last_fact: String::new(),
            signed: None,
        }
    }

    /// Calls `take` if the line says anything.
    pub(super) fn scan(&mut self, record: &Record<'_>, take: Take<'_>) -> io::Result<()> {
        if memchr::memchr(0x1b, record.text).is_none() {
            return self.sift(record.text, record.is_cut, take);
        }
        let mut plain = Vec::with_capacity(record.text.len());
        add_without_colours(record.text, &mut plain);
        self.sift(&plain, record.is_cut, take)
    }

    fn sift(&mut self, bytes: &[u8], is_cut: bool, take: Take<'_>) -> io::Result<()> {
        let chances = self.sieve.look(bytes);
        match chances.may_have_fact
            || chances.may_tell_of_tests
            || self.fields.is_some() && headings::may_be_field(bytes)
        {
            true => self.read(&as_text(bytes), is_cut, chances, take),
            false => Ok(()),
        }
    }

    fn read(&mut self, line: &str, is_cut: bool, chances: Chances, take: Take<'_>) -> io::Result<()> {
        let Parts { job, prefix, rest } =
            if chances.is_bare_fact { Parts { job: None, prefix: None, rest: line } } else { prefixes::split(line) };
        if let Some(file) = headings::file_of_tail(rest) {
            self.file = Some(file.to_owned());
            return Ok(());
        }
        let prefix = &*prefix.or_else(|| self.file.clone().map(Cow::from)).unwrap_or_default();
        let mut above = String::new();
        self.facts.clear();
        if chances.may_have_fact {
            above = self.fields.as_ref().map_or(above, |fields| fields.above(prefix, rest));
            self.reader.find(&above, line, is_cut, &mut self.facts);
        }
        let has_facts = !self.facts.is_empty();
        let mut mark = if chances.may_tell_of_tests { self.mark(rest, has_facts) } else { None };
        let sign = if chances.may_tell_of_tests && !has_facts { self.sign(prefix, rest) } else { None };
        if has_facts {
            let case = headings::test_in(&above).filter(|_| !self.has_test);
            mark = mark.or_else(|| Some(TestMark::GoesOn(case?.to_owned())));
            rest[..rest.floor_char_boundary(1000)].clone_into(&mut self.last_fact);
            self.signed = None;
        } else if let Some(fields) = self.fields.as_mut().filter(|_| headings::may_be_field(line.as_bytes())) {
            fields.add(prefix, rest);
        }
        if !has_facts && mark.is_none() && sign.is_none() {
            return Ok(());
        }
        let job = job.filter(|job| self.job.as_deref() != Some(job));
        let is_of_next_job = job.inspect(|job| self.job = Some((*job).to_owned())).is_some();
        take(Scanned { line, prefix, is_of_next_job, mark, sign, facts: &self.facts })
    }

    fn mark(&mut self, line: &str, has_facts: bool) -> Option<TestMark> {
        let mark = marks::test_mark(line, &mut self.is_cargo)?;
        self.has_test = mark != TestMark::NextProgram;
        let is_needless = matches!(mark, TestMark::GoesOn(_)) && !has_facts && marks::is_event_of_go(line);
        (!is_needless).then_some(mark)
    }

    fn sign(&mut self, prefix: &str, line: &str) -> Option<Sign> {
        let sign = if self.has_test { None } else { signs::sign(line, &self.last_fact) }?;
        let is_new = sign == Sign::Several || self.signed.replace(prefix.to_owned()).as_deref() != Some(prefix);
        is_new.then_some(sign)
    }
}

/// The check of valid text is faster than its conversion.
fn as_text(bytes: &[u8]) -> Cow<'_, str> {
    simdutf8::basic::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::from)
}
