//! Signs that a file has the output of several tests, whose runner `marks.rs` does not know or which it does not name.
//!
//! A sign separates no facts, since it may be any other line. It only makes a contradiction
//! [ambiguous](super::Ambiguities).

use std::sync::Arc;

use super::marks::ends_package_of_go;
use super::words::{Word, names_a_test, words};

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Sign {
    /// The line may begin or end a test. This pattern finds such lines.
    Boundary(Arc<str>),
    /// The line says that several tests run, or have run.
    Several,
}

/// Each line with a sign has one of these texts, or [begins with one](begins_with_sign). Behind a prefix, the other
/// beginnings are not looked for.
pub(super) const LITERALS: &[&str] = &[
    "test",
    "Test",
    "TEST",
    "PASS",
    "FAIL",
    " RUN",
    " OK ",
    " passed",
    " passing",
    " examples",
    "✓",
    "✔",
    "--- ",
    "=== ",
    "### ",
    "*** ",
    ">>> ",
    "[group]",
];

/// The rule or the symbol of a banner, or a word with which runners begin their lines.
pub(super) fn begins_with_sign(line: &[u8]) -> Option<&[u8]> {
    let line = line.trim_ascii_start();
    match line {
        [first @ (b'-' | b'=' | b'#' | b'*' | b'>' | b'+' | b'~' | b'_' | b':'), second, ..] if first == second => {
            Some(&line[..line.iter().take(4).take_while(|byte| *byte == first).count()])
        }
        // The arrows, shapes, symbols and dingbats from U+2180 to U+27BF, without the lines of boxes.
        [0xe2, 0x86..=0x93 | 0x96..=0x9e, _, ..] => Some(&line[..3]),
        _ => {
            let (word, rest) = line.split_at(line.iter().take(9).take_while(|byte| byte.is_ascii_alphabetic()).count());
            let is_known = matches!(word, b"ok" | b"Running" | b"Start")
                || ["case", "scenario", "suite"].iter().any(|known| word.eq_ignore_ascii_case(known.as_bytes()));
            (is_known && matches!(rest, [b' ' | b':', ..])).then_some(word)
        }
    }
}

/// `line` has no prefix, no stamp and no fact. A word that `last_fact` has too belongs to the form of all lines.
pub(super) fn sign(line: &str, last_fact: &str) -> Option<Sign> {
    // A test program of Go that runs by itself prints only one word for all its tests.
    let (mut pattern, mut is_several) = (None, ends_package_of_go(line) || matches!(line, "PASS" | "FAIL"));
    for word in words(line) {
        is_several |= counts_tests(word, line);
        pattern = pattern.or_else(|| pattern_for(word, line).filter(|_| !last_fact.contains(word.text)));
    }
    if is_several {
        return Some(Sign::Several);
    }
    let start = begins_with_sign(line.as_bytes()).filter(|start| begins_with_sign(last_fact.as_bytes()) != Some(start));
    let start = start.map(String::from_utf8_lossy).map(|start| match start.starts_with(char::is_alphabetic) {
        true => format!(r"\b{start}\b"),
        false => start.replace('*', r"\*").replace('+', r"\+"),
    });
    Some(Sign::Boundary(start.or(pattern)?.into()))
}

/// True for the second word of `2 tests` or `tests 2`, and of the like.
fn counts_tests(word: Word<'_>, line: &str) -> bool {
    let is_plural = |number: &str| number.parse::<u32>().is_ok_and(|count| count > 1);
    let is_after_noun =
        matches!(word.key, "tests" | "Tests" | "cases") || word.key == "run" && line.contains("Tests run");
    matches!(word.text, "tests" | "passed" | "passing" | "examples") && is_plural(word.key)
        || is_after_noun && is_plural(word.text)
}

/// If runners print such a `word`, a pattern that finds it in the lines of all tests.
fn pattern_for(word: Word<'_>, line: &str) -> Option<String> {
    let is_in_brackets = || line[..word.start].trim_end().ends_with('[');
    match word.text {
        // Without its bracket, the pattern would also find the `200 OK` of a server.
        "RUN" | "PASS" | "PASSED" | "OK" | "FAIL" | "FAILED" if is_in_brackets() => {
            Some(format!(r"\[\s*{}\b", word.text))
        }
        "RUN" | "PASS" | "PASSED" => Some(format!(r"\b{}\b", word.text)),
        // Servers say so too, in the middle of a message.
        "OK" | "FAIL" | "FAILED" if word.key.is_empty() => Some(format!(r"\b{}\b", word.text)),
        name if names_a_test(name) => {
            Some(["Test", "TEST", "test_"].into_iter().find(|it| name.contains(it)).unwrap_or("test").to_owned())
        }
        _ => None,
    }
}
