//! The assertions that processes state in the format of Antithesis' SDKs: one line of JSON each, in a file that the kernel intercepts.

use serde::Deserialize;
use serde_json::Value;
use sim::checkers::About;
use sim::subject::sometimes_named;

pub(super) const ASSERTIONS: About = About {
    name: "assertions",
    property: "each `always` assertion of a process holds, and no `unreachable` one is reached",
};

/// The value of `antithesis_assert`.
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
    #[serde(default)]
    location: Value,
    #[serde(default)]
    details: Value,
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
    let mut entry = match serde_json::from_str::<Value>(line) {
        Ok(entry) => entry,
        // A process that is killed may leave half a line.
        Err(error) if error.is_eof() => return Ok(()),
        Err(error) => return Err(format!("a line of sdk.jsonl is no JSON\n{error}: {}", plain(line))),
    };
    // Other lines are events, guidance, and the version of the SDK.
    let Some(assertion) = entry.get_mut("antithesis_assert").map(Value::take) else { return Ok(()) };
    let Assertion { id, message, assert_type, hit, must_hit, condition, location, details } =
        serde_json::from_value(assertion)
            .map_err(|error| format!("an assertion in sdk.jsonl is malformed\n{error}: {}", plain(line)))?;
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
    if let Some(file) = location["file"].as_str() {
        text += &format!("\nat {}:{}", plain(file), location["begin_line"]);
    }
    if !details.is_null() {
        text += &format!("\ndetails: {:.1000}", details.to_string());
    }
    Err(text)
}
