//! What other programs add to the lines of servers: the prefixes of merged streams, and the names of tests.

/// Loggers put these before a bar too.
const NO_SERVERS: &str = "trace debug info notice success warn warning error critical fatal leader candidate follower";

/// The prefix that says where `line` is from, and the rest of the line.
pub(super) fn split_prefix(line: &str) -> (Option<String>, &str) {
    let found = of_kubectl(line).or_else(|| of_compose(line)).or_else(|| of_syslog(line));
    found.map_or((None, line), |(name, rest)| (Some(name), rest))
}

/// `[pod/db-0/etcd] `, from `kubectl logs --prefix`.
fn of_kubectl(line: &str) -> Option<(String, &str)> {
    let (name, rest) = line.strip_prefix("[pod/")?.split_once("] ")?;
    is_name(name).then(|| (name.to_owned(), rest))
}

/// `db-1  | `, from `docker compose logs` and `docker service logs`. Foreman and goreman put a time before it.
fn of_compose(line: &str) -> Option<(String, &str)> {
    let (first, after) = line.split_once(' ')?;
    let (name, rest) = if has_shape(first, "00:00:00") { after.trim_start().split_once(' ')? } else { (first, after) };
    let rest = rest.trim_start().strip_prefix("| ")?;
    let is_server = is_name(name) && !NO_SERVERS.split(' ').any(|word| word.eq_ignore_ascii_case(name));
    is_server.then(|| (name.to_owned(), rest))
}

/// `Jan 04 12:00:00 host etcd[12]: `, from syslog and `journalctl`. The time may be that of ISO 8601.
fn of_syslog(line: &str) -> Option<(String, &str)> {
    let mut words = line.split_ascii_whitespace();
    let first = words.next()?;
    let has_time = has_shape(first.get(..19).unwrap_or(first), "0000-00-00T00:00:00")
        || first.len() == 3 && has_shape(words.nth(1)?.get(..8)?, "00:00:00");
    let (host, tag) = (words.next()?, words.next()?);
    let (program, process) = tag.strip_suffix("]:")?.split_once('[')?;
    let is_host = is_name(host) && !NO_SERVERS.split(' ').any(|word| word.eq_ignore_ascii_case(host));
    (has_time && is_host && is_name(program) && process.parse::<u32>().is_ok())
        .then(|| (format!("{host}/{program}"), line.split_once(tag).map_or("", |(_, rest)| rest.trim_start())))
}

/// Each 0 in `shape` stands for a digit.
fn has_shape(text: &str, shape: &str) -> bool {
    let fits = |(byte, wanted): (u8, u8)| if wanted == b'0' { byte.is_ascii_digit() } else { byte == wanted };
    text.len() == shape.len() && text.bytes().zip(shape.bytes()).all(fits)
}

fn is_name(text: &str) -> bool {
    let is_usual = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./@".contains(&byte);
    text.len() <= 400 && text.bytes().all(is_usual) && text.bytes().any(|byte| byte.is_ascii_alphabetic())
}

/// What a test runner says about the lines that follow.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct TestMark {
    pub(super) name: String,
    /// False if the test goes on after others.
    pub(super) begins: bool,
}

/// A quick look that most lines fail, and no line with a [`test_mark`].
pub(super) fn may_mark_test(line: &str) -> bool {
    line.starts_with("{\"Time\"")
        || ["=== ", " stdout ----", " ... ", "running ", ".py::"].iter().any(|it| line.contains(it))
}

/// `line` has no prefix.
pub(super) fn test_mark(line: &str) -> Option<TestMark> {
    let (name, begins) =
        of_go(line).or_else(|| of_rust(line.trim_start()).or_else(|| of_python(line)).zip(Some(true)))?;
    Some(TestMark { name: format!("{name:.200}"), begins })
}

/// From `go test -v` and `go test -json`.
fn of_go(line: &str) -> Option<(&str, bool)> {
    if line.starts_with("{\"Time\"") {
        return Some((line.split_once("\"Test\":\"")?.1.split('"').next()?, line.contains("\"Action\":\"run\"")));
    }
    let (verb, name) = line.split_once("=== ")?.1.split_once(' ')?;
    ["RUN", "CONT", "NAME"].contains(&verb).then(|| (name.trim(), verb == "RUN"))
}

/// From `cargo test` with `--show-output` or `--test-threads=1`, and from nextest, which runs a program for each test.
fn of_rust(line: &str) -> Option<&str> {
    let is_count = |rest: &str| rest.split_once(" test").is_some_and(|(count, _)| count.parse::<u32>().is_ok());
    match line.split_once(' ')? {
        ("----", rest) => rest.strip_suffix(" stdout ----"),
        ("running", rest) => is_count(rest).then_some(""),
        _ => None,
    }
    .or_else(|| {
        // Python's unittest has this form too. With a result, the line may come from among the lines of other tests.
        let (name, after) = line.split_once(" ... ").filter(|_| line.starts_with("test"))?;
        let is_result = ["ok", "FAILED", "ignored"].iter().any(|result| after.starts_with(result));
        (!is_result).then(|| name.strip_prefix("test ").unwrap_or(name))
    })
}

/// From `pytest -s -v`.
fn of_python(line: &str) -> Option<&str> {
    line.split(' ').next().filter(|word| word.contains(".py::"))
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
            ("[pod/db-0/etcd] x", "db-0/etcd"),
            ("Jan  4 12:00:01 n1 etcd[12]: x", "n1/etcd"),
            ("2027-01-04T12:00:01+0000 n1 etcd[12]: x", "n1/etcd"),
        ] {
            assert_eq!(split_prefix(line), (Some(name.to_owned()), "x"));
        }
    }

    #[test]
    fn the_columns_of_a_logger_are_no_prefix() {
        for line in [
            "INFO  | x",
            "12:00:01 Leader | x",
            "2027-01-04 12:00:01.5 I | raft: x",
            "2027-01-04T12:00:01Z | x",
            "1234 | x",
            "2027-01-04T12:00:01Z INFO raft[2]: x",
        ] {
            assert_eq!(split_prefix(line), (None, line));
        }
    }

    #[test]
    fn the_usual_test_runners_mark_their_tests() {
        for (line, mark) in [
            ("=== RUN   TestA/b", Some(("TestA/b", true))),
            ("=== CONT  TestA", Some(("TestA", false))),
            (r#"{"Time":"1","Action":"run","Test":"TestA"}"#, Some(("TestA", true))),
            (r#"{"Time":"1","Action":"output","Test":"TestA","Output":"x"}"#, Some(("TestA", false))),
            ("---- raft::elects stdout ----", Some(("raft::elects", true))),
            ("test raft::elects ... x", Some(("raft::elects", true))),
            ("    running 1 test", Some(("", true))),
            ("test_a (raft.Tests) ... x", Some(("test_a (raft.Tests)", true))),
            ("tests/raft.py::test_a x", Some(("tests/raft.py::test_a", true))),
            ("test raft::elects ... ok", None),
            ("=== PAUSE TestA", None),
            ("running for 3 s", None),
        ] {
            assert_eq!(test_mark(line).as_ref().map(|it| (&*it.name, it.begins)), mark, "{line}");
            assert!(mark.is_none() || may_mark_test(line), "{line}");
        }
    }
}
