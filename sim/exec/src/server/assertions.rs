//! The assertions that processes state in the format of Antithesis' SDKs: one line of JSON each, in a file that the kernel intercepts.

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use sim::checkers::About;
use sim::subject::sometimes_named;

use super::equal_values::{Speaker, Statement};

pub(super) const ASSERTIONS: About = About {
    name: "assertions",
    property: "each `always` assertion of a process holds, no `unreachable` one is reached, and `equal` values agree",
};

/// Other lines are events, guidance, and the version of the SDK.
#[derive(Deserialize)]
struct Line {
    antithesis_assert: Option<Assertion>,
    equal: Option<Statement>,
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
    /// The SDK for Python passes on any value.
    #[serde(default)]
    condition: Value,
    #[serde(default)]
    location: Value,
    /// Its texts need not be valid Unicode.
    details: Option<Box<RawValue>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Always,
    Sometimes,
    Reachability,
}

/// Takes a line of the file. An error is the violation of [`ASSERTIONS`].
pub(super) fn take(line: &str, speaker: Speaker<'_>) -> Result<(), String> {
    let plain = |text: &str| format!("{:.200}", text.replace(char::is_control, " "));
    let assertion = match serde_json::from_str(&with_quoted_floats(line)) {
        Ok(Line { equal: Some(statement), .. }) => return statement.check(speaker),
        Ok(Line { antithesis_assert, .. }) => antithesis_assert,
        // A process that is killed may leave half a line.
        Err(error) if error.is_eof() => None,
        Err(error) => return Err(format!("a line of sdk.jsonl is malformed\n{error}: {}", plain(line))),
    };
    let Some(Assertion { id, message, assert_type, hit, must_hit, condition, location, details }) = assertion else {
        return Ok(());
    };
    let condition = is_true(&condition);
    let (is_met, problem) = match assert_type {
        Kind::Always => (hit, (!condition).then_some("is false")),
        Kind::Sometimes => (hit && condition, None),
        Kind::Reachability => (hit, (!must_hit).then_some("is reached, but must be unreachable")),
    };
    if must_hit || matches!(assert_type, Kind::Sometimes) {
        sometimes_named(is_met, &format!("the assertion \"{}\"", plain(id.as_ref().unwrap_or(&message))));
    }
    // A tape knows an assertion by its message, and must see that it is still reached.
    if matches!(assert_type, Kind::Always) && hit && (!must_hit || id.is_some_and(|id| id != message)) {
        sometimes_named(true, &format!("the assertion \"{}\"", plain(&message)));
    }
    let Some(problem) = problem.filter(|_| hit) else { return Ok(()) };
    let mut text = format!("the assertion \"{}\" {problem}", plain(&message));
    if let Some(file) = location["file"].as_str() {
        text += &format!("\nat {}:{}", plain(file), location["begin_line"].as_i64().unwrap_or(0));
    }
    if let Some(details) = details {
        text += &format!("\ndetails: {:.1000}", details.get().replace(char::is_control, " "));
    }
    Err(text)
}

/// What Python's `bool` returns for `value`.
fn is_true(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is_true) => *is_true,
        Value::Number(number) => number.as_f64() != Some(0.0),
        Value::String(text) => !text.is_empty(),
        Value::Array(values) => !values.is_empty(),
        Value::Object(members) => !members.is_empty(),
    }
}

/// Puts quotes around the floats that JSON lacks. The SDK for C++ prints them bare, as do early ones for Python.
fn with_quoted_floats(mut line: &str) -> String {
    const FLOATS: [&str; 7] = ["NaN", "nan", "-nan", "Infinity", "-Infinity", "inf", "-inf"];
    let (mut json, mut is_in_string, mut is_escaped) = (String::with_capacity(line.len()), false, false);
    while let Some(next) = line.chars().next() {
        if !is_in_string && let Some(float) = FLOATS.iter().find(|float| line.starts_with(**float)) {
            json.extend(["\"", float, "\""]);
            line = &line[float.len()..];
            continue;
        }
        is_in_string ^= next == '"' && !is_escaped;
        is_escaped = next == '\\' && !is_escaped;
        json.push(next);
        line = &line[next.len_utf8()..];
    }
    json
}

#[cfg(test)]
mod tests {
    fn take(line: &str) -> Result<(), String> {
        super::take(line, super::Speaker { host: "n1", has_peers: false })
    }

    fn always(members: &str) -> Result<(), String> {
        let head = r#""assert_type": "always", "message": "m", "hit": true, "must_hit": false"#;
        take(&format!(r#"{{"antithesis_assert": {{{head}, {members}}}}}"#))
    }

    #[test]
    fn a_condition_is_true_as_in_python() {
        for value in ["true", "1", "-0.5", "NaN", "\"no\"", "[0]", "{\"a\": null}"] {
            assert_eq!(always(&format!("\"condition\": {value}")), Ok(()), "{value}");
        }
        for value in ["false", "null", "0", "0.0", "\"\"", "[]", "{}"] {
            assert_eq!(always(&format!("\"condition\": {value}")), Err("the assertion \"m\" is false".to_owned()));
        }
    }

    #[test]
    fn details_and_guidance_may_have_floats_that_json_lacks() {
        let problem =
            always(r#""condition": false, "details": {"a\"nan": [-inf, NaN, "inf\\", nan]}"#).expect_err("false");
        assert!(problem.ends_with(r#"details: {"a\"nan": ["-inf", "NaN", "inf\\", "nan"]}"#), "{problem}");
        assert_eq!(take(r#"{"antithesis_guidance": {"guidance_data": {"left": -Infinity}}}"#), Ok(()));
    }

    #[test]
    fn a_location_of_any_shape_is_accepted() {
        assert_eq!(always(r#""condition": true, "location": {"file": 3, "begin_line": "7"}"#), Ok(()));
        let problem = always(r#""condition": false, "location": {"file": "a.go", "begin_line": 7}"#);
        assert_eq!(problem, Err("the assertion \"m\" is false\nat a.go:7".to_owned()));
    }
}
