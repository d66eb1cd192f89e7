//! The words of a line, and what they usually stand for.

use std::sync::LazyLock;

use regex_lite::Regex;

/// A name, a number, a time, an address or a path.
#[derive(Clone, Copy)]
pub(super) struct Word<'a> {
    pub(super) text: &'a str,
    /// The word before it, which may be the name of its field.
    pub(super) key: &'a str,
    /// Its offset in the line.
    pub(super) start: usize,
    /// The number of words before it.
    pub(super) place: usize,
}

pub(super) fn words(line: &str) -> impl Iterator<Item = Word<'_>> {
    let (mut offset, mut key, mut count) = (0, "", 0);
    let is_inner = |c: char| matches!(c, '-' | '.' | ':' | '/' | '@');
    let is_separator = move |c: char| !c.is_alphanumeric() && c != '_' && !is_inner(c);
    line.split_inclusive(is_separator).filter_map(move |part| {
        offset += part.len();
        let rest = part.trim_start_matches(is_inner);
        let text = rest.trim_end_matches(|c| is_separator(c) || is_inner(c));
        (!text.is_empty()).then(|| {
            count += 1;
            Word { text, key: std::mem::replace(&mut key, text), start: offset - rest.len(), place: count - 1 }
        })
    })
}

/// Only the letters of `text`, in lower case.
pub(super) fn letters(text: &str) -> String {
    text.chars().filter(|c| c.is_alphabetic()).flat_map(char::to_lowercase).collect()
}

pub(super) fn is_level(word: &str) -> bool {
    const LEVELS: &str = "trace trce trc debug debg debu dbg info inf notice warn warning wrn error erro err severe \
        critical crit fatal t d i w e";
    LEVELS.split(' ').any(|level| level.eq_ignore_ascii_case(word))
}

pub(super) fn is_of_thread(word: &str) -> bool {
    let word = word.to_ascii_lowercase();
    ["thread", "goroutine", "runtime"].iter().any(|part| word.contains(part))
}

/// True for a place in source code, such as `raft.go:12`.
pub(super) fn is_location(word: &str) -> bool {
    const ENDINGS: &str = "go rs py java kt scala c cc cpp h hpp js ts rb cs ex erl zig";
    let ending = word.rsplit_once('.').and_then(|(_, end)| end.split(':').next());
    ending.is_some_and(|ending| ENDINGS.split(' ').any(|known| known == ending))
}

/// True for a date, a time or a duration. A number of up to seven digits may be an id.
pub(super) fn is_time(word: &str) -> bool {
    const TIME: &str = r"^(?:\d+[-/:][-/:.\dTZ_]+|\d+\.\d+|\d{8,}|[IWEF]\d{4}|[\d.]+[nuµm]?s)$";
    static REGEX: LazyLock<Regex> = LazyLock::new(|| Regex::new(TIME).expect("the pattern is valid"));
    REGEX.is_match(word)
}

/// True for the end of a time that a comma or a plus has split off, as in `12:00:01,500` and `12:00:01+0100`. In CSV,
/// any other column may follow a time and a comma.
pub(super) fn is_end_of_time(word: Word<'_>, line: &str) -> bool {
    let digits = word.text.trim_end_matches('Z');
    if !is_time(word.key) || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return false;
    }
    let ends_with_seconds = word.key.contains(':') && !word.key.contains(['.', 'Z']);
    let before = &line[..word.start];
    before.ends_with('+') || before.ends_with(',') && ends_with_seconds && matches!(digits.len(), 3 | 6 | 7)
}

/// True for `test`, and for names such as `test_a`, `TestA`, `RaftTest.elects` and `tests::elects`. Hosts and paths
/// often have these letters too, as in `test-db` and `/tmp/TestA`.
pub(super) fn names_a_test(word: &str) -> bool {
    if !word.as_bytes().windows(4).any(|letters| letters.eq_ignore_ascii_case(b"test")) {
        return false;
    }
    let is_test = |name: &str| match name.strip_prefix("test") {
        Some(rest) => {
            matches!(rest, "" | "s" | "case")
                || rest.starts_with(|c: char| c == '_' || c.is_ascii_uppercase() || c.is_ascii_digit())
        }
        None => {
            name.starts_with("Test")
                || ["Test", "Tests", "TEST", "_test", "Subtest"].iter().any(|end| name.ends_with(end))
        }
    };
    let (start, name) = (word.split('/').next().unwrap_or(word), word.rsplit('/').next().unwrap_or(word));
    // The file of a test is no location unless a line follows it.
    let is_file = is_location(name) && (name.contains("::") || !name.contains(':'));
    let has_test = |text: &str| text.split(['.', ':']).any(is_test);
    if is_location(name) { is_file && has_test(name) } else { has_test(start) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_have_their_keys_and_offsets() {
        let line = r#"é 12:00:01.5 [db-1] {"term":2,"at":"10.0.0.1:70"}: x."#;
        assert!(words(line).all(|word| line[word.start..].starts_with(word.text)));
        let all: Vec<_> = words(line).map(|word| format!("{}={}", word.key, word.text)).collect();
        assert_eq!(all[2..].join(" "), "12:00:01.5=db-1 db-1=term term=2 2=at at=10.0.0.1:70 10.0.0.1:70=x");
    }

    #[test]
    fn times_differ_from_ids_and_addresses() {
        let times = ["2027-01-04T12:00:00.5Z", "2027/01/04", "12:00:01", "1799064000.5", "1799064000", "I0104", "15ms"];
        assert!(times.into_iter().all(is_time) && !["3", "4711", "10.0.0.1:7000", "n1"].into_iter().any(is_time));
    }
}
