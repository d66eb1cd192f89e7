//! What other programs put before a line: the stamps of CI services, and the prefixes of merged streams.

use std::borrow::Cow;
use std::net::IpAddr;

use super::words::{is_level, is_of_thread};
use crate::raft_facts::fact::BEGIN;
use crate::raft_facts::search::first_of;

/// A line in its parts.
pub(super) struct Parts<'a> {
    /// The job of CI that has printed it.
    pub(super) job: Option<&'a str>,
    /// Says which server it is from.
    pub(super) prefix: Option<Cow<'a, str>>,
    /// With its indentation.
    pub(super) rest: &'a str,
}

pub(super) fn split(line: &str) -> Parts<'_> {
    let (job, line) = of_gh(line).map_or((None, line), |(job, rest)| (Some(job), rest));
    let bare = without_stamps(line);
    let (path, line, bare) =
        of_grep(bare).map_or((None, line, bare), |(path, rest)| (Some(path), rest, without_stamps(rest)));
    let (prefix, rest) = match (path, of_kubectl(bare).or_else(|| of_compose(bare)).or_else(|| of_syslog(line))) {
        (Some(path), Some((name, rest))) => (Some(format!("{path}:{name}").into()), without_stamps(rest)),
        (None, Some((name, rest))) => (Some(name), without_stamps(rest)),
        (path, None) => (path.map(Cow::from), bare),
    };
    Parts { job, prefix, rest }
}

/// A quick look for a line that has at most a time and a level before a fact. Any prefix and any mark of a test has a
/// small letter or a bar.
pub(super) fn is_bare_fact(line: &[u8]) -> bool {
    line.iter().position(|byte| *byte >= b'a').is_some_and(|start| line[start..].starts_with(BEGIN.as_bytes()))
}

/// The job and the step that `gh run view --log` adds, each with a tab. GitHub's stamp follows them.
fn of_gh(line: &str) -> Option<(&str, &str)> {
    let (job, after) = split_at(line, b'\t')?;
    let rest = split_at(after, b'\t')?.1.trim_start_matches('\u{feff}');
    begins_with_shape(rest, "0000-00-00T00:00:00.0000000Z ").then_some((job, rest))
}

/// Removes the times that CI services, container runtimes and foreman add, and the names of streams after them.
fn without_stamps(mut line: &str) -> &str {
    while line.starts_with(|first: char| first.is_ascii_digit() || first == '[')
        && let Some((word, rest)) = split_at(line, b' ')
        && is_stamp(word.strip_prefix('[').and_then(|word| word.strip_suffix(']')).unwrap_or(word))
    {
        line = after_stream_of_gitlab(rest).or_else(|| after_stream_of_container(rest)).unwrap_or(rest);
    }
    line
}

/// `01O `, or `01E+` for a line that goes on.
fn after_stream_of_gitlab(text: &str) -> Option<&str> {
    matches!(text.as_bytes(), [b'0'..=b'9', b'0'..=b'9' | b'a'..=b'f', b'O' | b'E', b' ' | b'+', ..])
        .then(|| &text[4..])
}

fn after_stream_of_container(text: &str) -> Option<&str> {
    ["stdout F ", "stderr F ", "stdout P ", "stderr P "].iter().find_map(|stream| text.strip_prefix(stream))
}

/// True for a line as the container runtimes of Kubernetes store it.
pub(super) fn is_of_container(line: &str) -> bool {
    line.split_once(' ').is_some_and(|(first, rest)| is_stamp(first) && after_stream_of_container(rest).is_some())
}

/// `logs/n1.log:`, from `grep` over several files, perhaps with the number of the line. Loggers print the names of
/// source files and modules in the same way.
fn of_grep(line: &str) -> Option<(&str, &str)> {
    let length = line.bytes().position(|byte| !is_of_name(byte))?;
    let (path, rest) = (&line[..length], line[length..].strip_prefix(':')?);
    let file = path.rsplit('/').next()?;
    let is_log =
        file.split(['.', '-']).skip(1).any(|part| ["log", "out", "err", "txt", "json", "jsonl"].contains(&part));
    let is_numbered_path = path != file && path.contains(char::is_numeric) && !path.starts_with(char::is_numeric);
    let is_plain = is_numbered_path && !file.contains('.') && !rest.starts_with(' ');
    if !is_name(path) || !is_log && !is_plain {
        return None;
    }
    let begins_with_clock = begins_with_shape(rest, CLOCK) && !rest[CLOCK.len()..].starts_with(':');
    let numbered = rest.split_once(':').filter(|(number, _)| !begins_with_clock && number.parse::<u64>().is_ok());
    // What follows `.log` tells only rotated parts apart.
    let rotation = file.rsplit_once(".log").filter(|(_, end)| end.starts_with(['.', '-'])).map_or("", |(_, end)| end);
    Some((&path[..path.len() - rotation.len()], numbered.map_or(rest, |(_, rest)| rest)))
}

/// `[pod/db-0/etcd] `, from `kubectl logs --prefix`.
fn of_kubectl(line: &str) -> Option<(Cow<'_, str>, &str)> {
    let (name, rest) = line.strip_prefix("[pod/")?.split_once("] ")?;
    is_name(name).then(|| (name.into(), rest))
}

/// `db-1  | `, from `docker compose logs`, `docker service logs` and foreman. Loggers have such columns too, but for
/// levels, modules and threads.
fn of_compose(line: &str) -> Option<(Cow<'_, str>, &str)> {
    let (name, after) = split_at(line.trim_ascii_start(), b' ')?;
    let rest = after.trim_ascii_start().strip_prefix("| ")?;
    let is_server = is_name(name) && name.contains(char::is_numeric) && !is_of_thread(name);
    is_server.then(|| (name.into(), rest))
}

/// `Jan 04 12:00:00 host etcd[12]: `, from syslog and `journalctl`, with the time in any form and language.
fn of_syslog(line: &str) -> Option<(Cow<'_, str>, &str)> {
    let colon =
        memchr::memchr_iter(b':', line.as_bytes()).find(|colon| line.as_bytes().get(colon + 1) == Some(&b' '))?;
    let space = memchr::memrchr(b' ', &line.as_bytes()[..colon])?;
    let (before, tag, rest) = (&line[..space], &line[space + 1..colon], &line[colon + 2..]);
    if tag.eq_ignore_ascii_case("raft-fact") {
        return None;
    }
    let (time, host) = before.rsplit_once(' ')?;
    let words = || time.split_ascii_whitespace().map(|word| word.trim_matches(['[', ']']));
    let (program, has_time) = match tag.strip_suffix(']').and_then(|tag| tag.split_once('[')) {
        Some((program, process)) => {
            let is_time = |word: &str| {
                is_stamp(word) || word.contains('.') && word.bytes().all(|it| b"0123456789.".contains(&it))
            };
            (program, process.parse::<u32>().is_ok() && words().any(is_time))
        }
        // A logger may put a thread and a module there, so the time or the host must be unlike a logger's.
        None => (
            tag,
            ends_with_time_of_syslog(time)
                || host.contains(char::is_numeric) && words().next_back().is_some_and(is_stamp),
        ),
    };
    let is_server = || {
        let are_names = (is_name(host) || host.parse::<IpAddr>().is_ok()) && is_name(program);
        are_names && !is_of_thread(host) && words().count() <= 6 && !words().chain([host, program]).any(is_level)
    };
    (has_time && is_server()).then(|| (format!("{host}/{program}").into(), rest))
}

/// The 12 in `Jan 04 12:00:00 host etcd[12]: `.
pub(super) fn process_of_syslog(line: &str) -> Option<u32> {
    let prefix = &line[..line.len() - of_syslog(line)?.1.len()];
    prefix.strip_suffix("]: ")?.rsplit_once('[')?.1.parse().ok()
}

/// `Jan  4 12:00:00`, `Mon 2027-01-04 12:00:00 UTC` or `2027-01-04T12:00:00+01:00`.
fn ends_with_time_of_syslog(text: &str) -> bool {
    let mut words = text.split_ascii_whitespace().rev();
    match [(); 4].map(|()| words.next().unwrap_or_default()) {
        [clock, day, ..] if begins_with_shape(clock, CLOCK) => matches!(day.parse(), Ok(1..=31)),
        [time, ..] if is_stamp(time) => time.get(TIMESTAMP.len()..).is_some_and(|zone| zone.contains(['+', '-'])),
        [_zone, clock, date, weekday] => is_stamp(clock) && begins_with_shape(date, "0000-") && !weekday.is_empty(),
    }
}

/// The parts before and after the first `byte`, which is ASCII.
fn split_at(text: &str, byte: u8) -> Option<(&str, &str)> {
    first_of(byte, text.as_bytes()).map(|place| (&text[..place], &text[place + 1..]))
}

const CLOCK: &str = "00:00:00";
const TIMESTAMP: &str = "0000-00-00T00:00:00";

/// A time of day or of ISO 8601, perhaps with a fraction and a zone.
fn is_stamp(word: &str) -> bool {
    let is_usual = |byte: u8| matches!(byte, b'0'..=b'9' | b'.' | b',' | b':' | b'+' | b'-' | b'Z');
    [CLOCK, TIMESTAMP].iter().any(|shape| begins_with_shape(word, shape) && word[shape.len()..].bytes().all(is_usual))
}

/// Each 0 in `shape` stands for a digit.
fn begins_with_shape(text: &str, shape: &str) -> bool {
    let fits = |(byte, wanted): (u8, u8)| if wanted == b'0' { byte.is_ascii_digit() } else { byte == wanted };
    text.len() >= shape.len() && text.bytes().zip(shape.bytes()).all(fits)
}

fn is_of_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'/' | b'@')
}

fn is_name(text: &str) -> bool {
    text.len() <= 400 && text.bytes().all(is_of_name) && text.bytes().any(|byte| byte.is_ascii_alphabetic())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_prefixes_name_a_source() {
        for (line, name) in [
            ("db-1  | x", "db-1"),
            ("web.1.k3j@host    | x", "web.1.k3j@host"),
            ("12:00:01 etcd1 | x", "etcd1"),
            ("2027-01-04T12:00:00.123456Z 01E db-1  | 2027-01-04T12:00:00Z x", "db-1"),
            ("[pod/db-0/etcd] x", "db-0/etcd"),
            ("Jan  4 12:00:01 n1 etcd[12]: x", "n1/etcd"),
            (" 1月 04 12:00:01.123456 alpha etcd: x", "alpha/etcd"),
            ("2027-01-04T12:00:01+0000 n1 etcd[12]: x", "n1/etcd"),
            ("2027-01-04T12:00:01.5+01:00 alpha etcd: x", "alpha/etcd"),
            ("Mon 2027-01-04 12:00:01 CET box etcd@1.service: x", "box/etcd@1.service"),
            ("Jan  4 12:00:01 10.0.0.1 etcd: x", "10.0.0.1/etcd"),
            ("[   12.345678] n1 etcd[12]: x", "n1/etcd"),
            ("logs/n1.log:12:00:01 x", "logs/n1.log"),
            ("n1.log.2:7:12:00:01 x", "n1.log"),
            ("n1/stderr:x", "n1/stderr"),
            ("a.txt:db-1 | x", "a.txt:db-1"),
        ] {
            let Parts { prefix, rest, .. } = split(line);
            assert_eq!((prefix.as_deref(), rest), (Some(name), "x"), "{line}");
        }
    }

    #[test]
    fn the_columns_of_a_logger_are_no_prefix() {
        for line in [
            "INFO  | x",
            "election | x",
            "Thread-3 | x",
            "12:00:01 Leader | x",
            "2027-01-04 12:00:01.5 I | raft: x",
            "2027-01-04T12:00:01Z | x",
            "1234 | x",
            "2027-01-04T12:00:01Z INFO raft[2]: x",
            "2027-01-04T12:00:01Z main raft: x",
            "2027-01-04T12:00:01+01:00 pool-1-thread-2 raft: x",
            "Jan 04 12:00:01.123 DEBG raft: x",
            "Jan 04 12:00:01 sent raft-fact: x",
            "src/v2/raft.rs:12:x",
            "raft/v2: x",
            "04/Jan/2027:12:00:01 +0000 x",
        ] {
            assert_eq!(split(line).prefix, None, "{line}");
        }
    }
}
