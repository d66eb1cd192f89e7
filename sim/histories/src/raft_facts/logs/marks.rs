//! The lines by which known test runners say which test prints the next lines.

/// What a test runner says about the lines that follow.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum TestMark {
    Begins(String),
    /// The test goes on after others.
    GoesOn(String),
    /// Another program runs the next tests.
    NextProgram,
}

/// Each line with a [`test_mark`] has one of these texts, unless the mark matters only for a fact in the same line.
pub(super) const LITERALS: &[&str] =
    &["test", "Test", ".py::", " ... ", "=== ", " stdout ----", "ok  \t", "FAIL\t", "stdout | ", "stderr | "];

/// `line` has no prefix and no stamp. `is_cargo` says that its file has had a line by which `cargo test` begins.
pub(super) fn test_mark(line: &str, is_cargo: &mut bool) -> Option<TestMark> {
    // Docker wraps each line.
    let line = line.strip_prefix("{\"log\":\"").and_then(|rest| rest.split("\\n\"").next()).unwrap_or(line);
    let line = line.trim_ascii_start();
    if is_event_of_go(line) {
        return of_event(line);
    }
    let count = line.trim_end().strip_prefix("running ").and_then(|it| it.trim_end_matches('s').strip_suffix(" test"));
    if count.is_some_and(|count| count.parse::<u32>().is_ok()) {
        *is_cargo = true;
        return Some(TestMark::NextProgram);
    }
    of_go(line)
        .or_else(|| of_vitest(line))
        .or_else(|| Some(TestMark::Begins(short(of_rust(line, *is_cargo).or_else(|| of_python(line))?))))
}

fn short(name: &str) -> String {
    format!("{name:.200}")
}

/// True for a line of `go test -json`. Each names its test.
pub(super) fn is_event_of_go(line: &str) -> bool {
    line.starts_with("{\"Time\"") || line.starts_with("{\"Action\"")
}

/// A quick look for the most frequent event. It marks a test only for a fact in it.
pub(super) fn is_output_of_go(line: &[u8]) -> bool {
    line.starts_with(b"{\"Time\"")
        && memchr::memchr(b',', line).is_some_and(|comma| line[comma..].starts_with(br#","Action":"output""#))
}

/// Packages run at once, and may have tests with the same name.
fn of_event(line: &str) -> Option<TestMark> {
    let field = |key: &str| line.split_once(key)?.1.split('"').nth(1);
    let begins = field("\"Action\":")? == "run";
    let name = match (field("\"Test\":"), field("\"Package\":")) {
        (Some(test), Some(package)) => format!("{test:.200} of {package:.200}"),
        (test, package) => short(test.or(package)?),
    };
    Some(if begins { TestMark::Begins(name) } else { TestMark::GoesOn(name) })
}

/// From `go test -v`.
fn of_go(line: &str) -> Option<TestMark> {
    if ends_package_of_go(line) {
        return Some(TestMark::NextProgram);
    }
    match line.split_once("=== ")?.1.split_once(' ')? {
        ("RUN", name) => Some(TestMark::Begins(short(name.trim()))),
        ("CONT" | "NAME", name) => Some(TestMark::GoesOn(short(name.trim()))),
        _ => None,
    }
}

/// The tests of Go that `name` is a subtest of, from the outermost on.
pub(super) fn parents(name: &str) -> impl Iterator<Item = String> {
    let (test, package) = name.split_at(name.find(" of ").unwrap_or(name.len()));
    test.match_indices('/').map(move |(end, _)| format!("{}{package}", &test[..end]))
}

pub(super) fn ends_package_of_go(line: &str) -> bool {
    line.starts_with("ok  \t") || line.starts_with("FAIL\t")
}

/// Vitest prints `stdout | FILE > SUITE > TEST` above each piece of a test's output.
fn of_vitest(line: &str) -> Option<TestMark> {
    let name = line.strip_prefix("stdout | ").or_else(|| line.strip_prefix("stderr | "))?.trim_end();
    let (stem, ending) = name.split(" > ").next()?.rsplit_once('.')?;
    let is_script = ["js", "ts", "mjs", "mts", "cjs", "cts", "jsx", "tsx"].contains(&ending);
    (is_script && !stem.contains(' ')).then(|| TestMark::GoesOn(short(name)))
}

/// From `cargo test` with `--show-output`, or with one thread.
fn of_rust(line: &str, is_cargo: bool) -> Option<&str> {
    if let Some(start) = line.trim_end().strip_suffix(" stdout ----") {
        return Some(start.rsplit_once("---- ")?.1);
    }
    match line.split_once(' ')? {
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
    // A class may have any name, and so may a function in a file of tests.
    let is_of_pytest = |(file, names): (&str, &str)| file.contains("test") || names.split("::").any(is_test);
    let is_rule = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte == b'_');
    match (words.next()?, words.next().unwrap_or(""), words.next().unwrap_or("...")) {
        (name, ..) if name.split_once(".py::").is_some_and(is_of_pytest) => Some(name),
        (name, class, "...")
            if is_test(name) && class.starts_with('(') && class.contains('.') && class.ends_with(')') =>
        {
            line.get(..name.len() + 1 + class.len())
        }
        (left, name, _) if is_rule(left) && name.split('.').any(is_test) => {
            line.rsplit_once(' ').filter(|(_, right)| is_rule(right)).map(|(start, _)| start[left.len()..].trim())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            ("---- raft::elects stdout ----", begins("raft::elects")),
            (r#"{"log":"---- raft::elects stdout ----\n","stream":"stdout"}"#, begins("raft::elects")),
            ("test raft::elects ... x", begins("raft::elects")),
            ("    running 1 test", TestMark::NextProgram),
            ("test_a (raft.Tests) ... x", begins("test_a (raft.Tests)")),
            ("test_a (raft.Tests)", begins("test_a (raft.Tests)")),
            ("tests/raft.py::test_a x", begins("tests/raft.py::test_a")),
            ("raft.py::RaftTests::test_a x", begins("raft.py::RaftTests::test_a")),
            (r#"{"Action": "run", "Package": "x/a", "Test": "TestA"}"#, begins("TestA of x/a")),
            ("_ RaftTests.test_a[b c] _", begins("RaftTests.test_a[b c]")),
            ("______ test_a ______", begins("test_a")),
            ("stderr | raft.spec.ts > raft > a b", goes_on("raft.spec.ts > raft > a b")),
        ] {
            assert!(LITERALS.iter().any(|literal| line.contains(literal)), "{line}");
            assert_eq!(test_mark(line, &mut true), Some(mark), "{line}");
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
