//! Sorts out the lines that can have no fact and no mark. Most lines are such, so this decides the speed of reading.

use aho_corasick::{AhoCorasick, MatchKind};

use super::{headings, marks, prefixes, signs};
use crate::raft_facts::{Kind, Patterns};

/// A part of `raft-fact:`, in each letter case. A search that ignores the case is several times slower.
const OF_MARKER: [&str; 4] = ["t-f", "T-f", "t-F", "T-F"];

/// What quick looks have left open about a line.
#[derive(Clone, Copy)]
pub(super) struct Chances {
    /// True if it has a fact, and nothing before it that could be a prefix.
    pub(super) is_bare_fact: bool,
    pub(super) may_have_fact: bool,
    /// True if it may have a mark, a sign, or the name of a file.
    pub(super) may_tell_of_tests: bool,
}

pub(super) struct Sieve {
    /// Has the texts for facts and then those for tests, so that most lines need only one search.
    any: AhoCorasick,
    facts: AhoCorasick,
    tests: AhoCorasick,
}

fn searcher<'a>(literals: impl Iterator<Item = &'a str>) -> Result<AhoCorasick, String> {
    // Only the leftmost kinds of match use SIMD.
    let searcher = AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(literals);
    searcher.map_err(|error| format!("the patterns are too large: {error}"))
}

impl Sieve {
    pub(super) fn new(patterns: &Patterns) -> Result<Self, String> {
        // These two kinds only add to the facts of a line.
        let of_facts = patterns.all.iter().filter(|pattern| !matches!(pattern.form.kind, Kind::Server | Kind::Group));
        let facts = of_facts.map(|pattern| pattern.literal.as_str()).chain(OF_MARKER);
        let tests = marks::LITERALS.iter().chain(signs::LITERALS).chain(&[headings::LITERAL]).copied();
        Ok(Self {
            any: searcher(facts.clone().chain(tests.clone()))?,
            facts: searcher(facts)?,
            tests: searcher(tests)?,
        })
    }

    pub(super) fn look(&self, line: &[u8]) -> Chances {
        if prefixes::is_bare_fact(line) {
            return Chances { is_bare_fact: true, may_have_fact: true, may_tell_of_tests: false };
        }
        let has_literal = has_text(&self.any, self.facts.patterns_len(), line);
        let may_have_fact = has_literal && self.facts.is_match(line);
        let may_tell_of_tests = match has_literal {
            true if !may_have_fact && marks::is_output_of_go(line) => false,
            true if has_text(&self.tests, 0, line) => true,
            _ => signs::begins_with_sign(line).is_some(),
        };
        Chances { is_bare_fact: false, may_have_fact, may_tell_of_tests }
    }
}

/// True if `line` has a text of `searcher`. Those for tests have the numbers from `first_of_tests` on.
fn has_text(searcher: &AhoCorasick, first_of_tests: usize, line: &[u8]) -> bool {
    let mut from = 0;
    while let Some(found) = searcher.find(&line[from..]) {
        let (start, end) = (from + found.start(), from + found.end());
        let is_word = found.pattern().as_usize() >= first_of_tests && &line[start..end] == b"test";
        if !is_word || !is_part_of_other_word(&line[..start], &line[end..]) {
            return true;
        }
        from = start + 1;
    }
    false
}

/// True for the letters `test` in words such as `latest`, `test-db` and `raft_test.go:12`, which each line may have.
fn is_part_of_other_word(before: &[u8], after: &[u8]) -> bool {
    let is_location = matches!(after, [b'.', _, _, b':', b'0'..=b'9', ..]);
    let ends_word = matches!(before, [.., b'a'..=b'z']) && !before.ends_with(b"Sub");
    is_location || ends_word || after.starts_with(b"-") || after.starts_with(b"ing")
}
