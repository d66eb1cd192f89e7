//! The assertions that processes state in the format of Antithesis' SDKs: one line of JSON each, in a file that the kernel intercepts.

use serde::Deserialize;
use serde_json::value::RawValue;
use sim::checkers::About;
use sim::subject::sometimes_named;

pub(super) const ASSERTIONS: About = About {
    name: "assertions",
    property: "each `always` assertion of a process holds, and no `unreachable` one is reached",
};

/// Other lines are events, guidance, and the version of the SDK.
#[derive(Deserialize)]
struct Line {
    antithesis_assert: Option<Assertion>,
}

#[derive(Deserialize)]
struct Assertion {
    id: Option<String>,
    message: String,
    assert_type: Kind,
    /// False for a line that only declares the assertion.
    hit: bool,
    /// True if some run must reach it.
    must_hit: bool,
    #[serde(default)]
    condition: bool,
    location: Option<Location>,
    /// Its texts need not be valid Unicode.
    details: Option<Box<RawValue>>,
}

#[derive(Deserialize)]
struct Location {
    file: Option<String>,
    begin_line: Option<i64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Always,
    Sometimes,
    Reachability,
}

/// Takes a line of the file. An error is the violation of [`ASSERTIONS`].
pub(super) fn take(line: &str) -> Result<(), String> {
    let plain = |text: &str| format!("{:.200}", text.replace(char::is_control, " "));
    let assertion = match serde_json::from_str(line) {
        Ok(Line { antithesis_assert }) => antithesis_assert,
        // A process that is killed may leave half a line.
        Err(error) if error.is_eof() => None,
        Err(error) => return Err(format!("a line of sdk.jsonl is malformed\n{error}: {}", plain(line))),
    };
    let Some(Assertion { id, message, assert_type, hit, must_hit, condition, location, details }) = assertion else {
        return Ok(());
    };
    let (is_met, problem) = match assert_type {
        Kind::Always => (hit, (!condition).then_some("is false")),
        Kind::Sometimes => (hit && condition, None),
        Kind::Reachability => (hit, (!must_hit).then_some("is reached, but must be unreachable")),
    };
    if must_hit || matches!(assert_type, Kind::Sometimes) {
        sometimes_named(is_met, &format!("the assertion \"{}\"", plain(id.as_ref().unwrap_or(&message))));
    }
    let Some(problem) = problem.filter(|_| hit) else { return Ok(()) };
    let mut text = format!("the assertion \"{}\" {problem}", plain(&message));
    if let Some(Location { file: Some(file), begin_line }) = location {
        text += &format!("\nat {}:{}", plain(&file), begin_line.unwrap_or(0));
    }
    if let Some(details) = details {
        text += &format!("\ndetails: {:.1000}", details.get().replace(char::is_control, " "));
    }
    Err(text)
}
