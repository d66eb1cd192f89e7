//! Finds what one line of a log says: its prefix, its facts, and what it tells about tests.

use std::borrow::Cow;
use std::sync::Arc;

use super::headings::{self, Fields};
use super::marks::{self, TestMark};
use super::prefixes::{self, Parts};
use super::records::Record;
use super::signs::{self, Sign};
use crate::raft_facts::reader::without_colours;
use crate::raft_facts::{Fact, Kind, Patterns, Reader};

#[derive(PartialEq)]
pub(super) enum Content {
    /// With the part of the line that reports quote.
    Fact(Result<Box<Fact>, String>, String),
    Test(TestMark),
    /// Another job of CI begins.
    Job,
}

pub(super) struct Scanned {
    pub(super) prefix: Option<Arc<str>>,
    pub(super) contents: Vec<Content>,
    pub(super) sign: Option<Sign>,
}

/// Gets the lines of one log, in their order.
pub(super) struct Scanner {
    reader: Reader,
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
    signed: Option<Option<String>>,
}

impl Scanner {
    pub(super) fn new(patterns: &Patterns) -> Self {
        Self {
            reader: Reader::new(patterns),
            fields: (patterns.has(Kind::Server) || patterns.has(Kind::Group)).then(Fields::default),
            is_cargo: false,
            has_test: false,
            job: None,
            file: None,
            last_fact: String::new(),
            signed: None,
        }
    }

    pub(super) fn scan(&mut self, record: &Record<'_>) -> Option<Scanned> {
        let line = str::from_utf8(record.text).map_or_else(|_| String::from_utf8_lossy(record.text), Cow::from);
        let line = without_colours(&line);
        let Parts { job, prefix, rest } = prefixes::split(&line);
        if let Some(file) = headings::file_of_tail(rest) {
            self.file = Some(file.to_owned());
            return None;
        }
        let prefix = prefix.or_else(|| self.file.clone());
        let above = self.fields.as_ref().map_or_else(String::new, |fields| fields.above(&prefix, rest));
        let facts = self.reader.read_below(&above, &line, record.is_cut);
        if let Some(fields) =
            self.fields.as_mut().filter(|_| facts.is_empty() && headings::may_be_field(line.as_bytes()))
        {
            fields.add(&prefix, rest);
        }
        let may_tell_of_tests = signs::begins_with_sign(line.as_bytes()).is_some()
            || marks::LITERALS.iter().chain(signs::LITERALS).any(|literal| line.contains(literal));
        if facts.is_empty() && !may_tell_of_tests {
            return None;
        }
        let mut contents = Vec::new();
        if let Some(job) = job.filter(|job| self.job.as_deref() != Some(job)) {
            self.job = Some(job.to_owned());
            contents.push(Content::Job);
        }
        let mark = if may_tell_of_tests { self.mark(rest, !facts.is_empty()) } else { None };
        let case = headings::test_in(&above).filter(|_| !self.has_test && !facts.is_empty());
        contents.extend(mark.or_else(|| Some(TestMark::GoesOn(case?.to_owned()))).map(Content::Test));
        let sign = if facts.is_empty() { self.sign(&prefix, rest) } else { None };
        if !facts.is_empty() {
            rest[..rest.floor_char_boundary(1000)].clone_into(&mut self.last_fact);
            self.signed = None;
        }
        contents.extend(facts.into_iter().map(|(fact, quoted)| Content::Fact(fact.map(Box::new), quoted)));
        Some(Scanned { prefix: prefix.map(Arc::from), contents, sign })
    }

    fn mark(&mut self, line: &str, has_facts: bool) -> Option<TestMark> {
        let mark = marks::test_mark(line, &mut self.is_cargo)?;
        self.has_test = mark != TestMark::NextProgram;
        let is_needless = matches!(mark, TestMark::GoesOn(_)) && !has_facts && marks::is_event_of_go(line);
        (!is_needless).then_some(mark)
    }

    fn sign(&mut self, prefix: &Option<String>, line: &str) -> Option<Sign> {
        let sign = if self.has_test { None } else { signs::sign(line, &self.last_fact) }?;
        let is_new = sign == Sign::Several || self.signed.replace(prefix.clone()).as_ref() != Some(prefix);
        is_new.then_some(sign)
    }
}
