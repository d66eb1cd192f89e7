//! What other programs add to the lines of servers: the prefixes of merged streams, and the names of tests.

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
/// Loggers have such columns too, but for levels, modules and threads.
fn of_compose(line: &str) -> Option<(String, &str)> {
    let (first, after) = line.split_once(' ')?;
    let (name, rest) = if has_shape(first, "00:00:00") { after.trim_start().split_once(' ')? } else { (first, after) };
    let rest = rest.trim_start().strip_prefix("| ")?;
    let is_server = is_name(name) && name.contains(char::is_numeric) && !name.to_ascii_lowercase().contains("thread");
    is_server.then(|| (name.to_owned(), rest))
}

/// `Jan 04 12:00:00 host etcd[12]: `, from syslog and `journalctl`. The time may be that of ISO 8601.
fn of_syslog(line: &str) -> Option<(String, &str)> {
    const LEVELS: &str = "trace debug info notice warn warning error critical fatal";
    let mut words = line.split_ascii_whitespace();
    let first = words.next()?;
    let has_time = is_timestamp(first) || first.len() == 3 && has_shape(words.nth(1)?.get(..8)?, "00:00:00");
    let (host, tag) = (words.next()?, words.next()?);
    let (program, process) = tag.strip_suffix("]:")?.split_once('[')?;
    let is_host = is_name(host) && !LEVELS.split(' ').any(|level| level.eq_ignore_ascii_case(host));
    (has_time && is_host && is_name(program) && process.parse::<u32>().is_ok())
        .then(|| (format!("{host}/{program}"), line.split_once(tag).map_or("", |(_, rest)| rest.trim_start())))
}

fn is_timestamp(word: &str) -> bool {
    word.get(..19).is_some_and(|start| has_shape(start, "0000-00-00T00:00:00"))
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
pub(super) enum TestMark {
    Begins(String),
    /// The test goes on after others.
    GoesOn(String),
    /// Another program runs the next tests.
    NextProgram,
}

/// A quick look that most lines fail, and no line with a [`test_mark`].
pub(super) fn may_mark_test(line: &str) -> bool {
    line.starts_with("{\"Time\"")
        || line.starts_with("ok  \t")
        || line.starts_with("FAIL\t")
        || ["=== ", " stdout ----", "test"].iter().any(|it| line.contains(it))
}

/// `line` has no prefix. `is_cargo` says that its file has had the first line of a program of `cargo test`.
pub(super) fn test_mark(line: &str, is_cargo: &mut bool) -> Option<TestMark> {
    // Docker and CI services wrap each line.
    let line = line.strip_prefix("{\"log\":\"").and_then(|rest| rest.split("\\n\"").next()).unwrap_or(line);
    let line = line.split_once(' ').filter(|(first, _)| is_timestamp(first)).map_or(line, |(_, rest)| rest);
    let count = line.trim().strip_prefix("running ").and_then(|it| it.trim_end_matches('s').strip_suffix(" test"));
    if count.is_some_and(|count| count.parse::<u32>().is_ok()) {
        *is_cargo = true;
        return Some(TestMark::NextProgram);
    }
    of_go(line).or_else(|| Some(TestMark::Begins(short(of_rust(line, *is_cargo).or_else(|| of_python(line))?))))
}

fn short(name: &str) -> String {
    format!("{name:.200}")
}

/// From `go test -v` and `go test -json`.
fn of_go(line: &str) -> Option<TestMark> {
    let (name, begins) = if line.starts_with("{\"Time\"") {
        (line.split_once("\"Test\":\"")?.1.split('"').next()?, line.contains("\"Action\":\"run\""))
    } else if line.starts_with("ok  \t") || line.starts_with("FAIL\t") {
        return Some(TestMark::NextProgram);
    } else {
        let (verb, name) = line.split_once("=== ")?.1.split_once(' ')?;
        ["RUN", "CONT", "NAME"].contains(&verb).then(|| (name.trim(), verb == "RUN"))?
    };
    Some(if begins { TestMark::Begins(short(name)) } else { TestMark::GoesOn(short(name)) })
}

/// From `cargo test` with `--show-output`, or with one thread.
fn of_rust(line: &str, is_cargo: bool) -> Option<&str> {
    match line.trim_start().split_once(' ')? {
        ("----", rest) => rest.strip_suffix(" stdout ----"),
        ("test", rest) if is_cargo => {
            // With a result, the line may come from among the lines of other tests.
            let (name, after) = rest.split_once(" ... ")?;
            let is_result = ["ok", "FAILED", "ignored"].iter().any(|result| after.starts_with(result));
            Some(name).filter(|name| !is_result && !name.trim_end_matches(" - should panic").contains(' '))
        }
        _ => None,
    }
}

/// From `unittest -v`, and from `pytest -v` with `-s` or `-rP`.
fn of_python(line: &str) -> Option<&str> {
    let mut words = line.split(' ');
    let is_test = |name: &str| name.starts_with("test") || name.starts_with("Test");
    match (words.next()?, words.next().unwrap_or(""), words.next().unwrap_or("...")) {
        (name, ..) if name.split_once(".py::").is_some_and(|(_, name)| is_test(name)) => Some(name),
        (name, class, "...")
            if is_test(name) && class.starts_with('(') && class.contains('.') && class.ends_with(')') =>
        {
            line.get(..name.len() + 1 + class.len())
        }
        (left, name, right) => {
            Some(name).filter(|_| is_test(name) && left.starts_with("___") && right.starts_with("___"))
        }
    }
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
            "election | x",
            "Thread-3 | x",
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
        let (begins, goes_on) =
            (|it: &str| TestMark::Begins(it.to_owned()), |it: &str| TestMark::GoesOn(it.to_owned()));
        for (line, mark) in [
            ("=== RUN   TestA/b", begins("TestA/b")),
            ("=== CONT  TestA", goes_on("TestA")),
            ("ok  \traft\t1.5s", TestMark::NextProgram),
            (r#"{"Time":"1","Action":"run","Test":"TestA"}"#, begins("TestA")),
            (r#"{"Time":"1","Action":"output","Test":"TestA","Output":"x"}"#, goes_on("TestA")),
            ("2027-01-04T12:00:00.1Z ---- raft::elects stdout ----", begins("raft::elects")),
            (r#"{"log":"---- raft::elects stdout ----\n","stream":"stdout"}"#, begins("raft::elects")),
            ("test raft::elects ... x", begins("raft::elects")),
            ("    running 1 test", TestMark::NextProgram),
            ("test_a (raft.Tests) ... x", begins("test_a (raft.Tests)")),
            ("test_a (raft.Tests)", begins("test_a (raft.Tests)")),
            ("tests/raft.py::test_a x", begins("tests/raft.py::test_a")),
            ("______ test_a ______", begins("test_a")),
        ] {
            assert_eq!((may_mark_test(line), test_mark(line, &mut true)), (true, Some(mark)), "{line}");
        }
    }

    #[test]
    fn other_lines_about_tests_mark_none() {
        for line in ["test a ... ok", "=== PAUSE A", "running 3 test clients", "testing it ... done", "raft.py::lead x"]
        {
            assert_eq!(test_mark(line, &mut true), None, "{line}");
        }
        assert_eq!(test_mark("test disk ... good", &mut false), None);
    }
}
