//! Names the field at which a JSON text is wrong, and refuses one that is nested too deeply.

use std::fmt::Write;

/// The limit of `serde_json`, which does not apply it to values that it skips or keeps as text.
const MAX_DEPTH: usize = 127;

/// An error is one short line.
pub(crate) fn check_depth(json: &str) -> Result<(), String> {
    let (mut depth, mut line, mut is_in_string, mut is_escaped) = (0, 1, false, false);
    for byte in json.as_bytes() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\n' => line += 1,
            b'"' => is_in_string = !is_in_string,
            _ if is_in_string => is_escaped = *byte == b'\\',
            b'[' | b'{' if depth == MAX_DEPTH => {
                return Err(format!("line {line}: values are nested more than {MAX_DEPTH} deep"));
            }
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Ok(())
}

/// An object or array that has begun and not ended, with the current key or index.
enum Open<'a> {
    /// Has the key of the current member, once that key is complete.
    Object(Option<&'a [u8]>),
    Array(usize),
}

/// The path of the value at which reading `json` has ended with `error`, such as `plan.faults[2].at_ns`. Empty for the
/// text as a whole. The text must have passed [`check_depth`].
pub(crate) fn path_of(error: &serde_json::Error, json: &str) -> String {
    let line_start: usize = json.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len).sum();
    let read = &json.as_bytes()[..json.len().min(line_start + error.column())];
    // An error at the first character of an array is about the whole array.
    let read = read.strip_suffix(b"[").unwrap_or(read);
    let (mut open, mut string_start, mut is_escaped) = (Vec::new(), None, false);
    for (place, byte) in read.iter().enumerate() {
        match (string_start, byte, open.last_mut()) {
            _ if is_escaped => is_escaped = false,
            (Some(_), b'\\', _) => is_escaped = true,
            (Some(start), b'"', innermost) => {
                if let Some(Open::Object(key @ None)) = innermost {
                    *key = Some(&read[start..place]);
                }
                string_start = None;
            }
            (Some(_), ..) => {}
            (None, b'"', _) => string_start = Some(place + 1),
            (None, b'{', _) => open.push(Open::Object(None)),
            (None, b'[', _) => open.push(Open::Array(0)),
            (None, b'}' | b']', _) => drop(open.pop()),
            (None, b',', Some(Open::Object(key))) => *key = None,
            (None, b',', Some(Open::Array(index))) => *index += 1,
            _ => {}
        }
    }
    let mut path = String::new();
    for part in open {
        // Writing to a string never fails.
        let _ = match part {
            Open::Object(Some(key)) => write!(path, ".{:.100}", String::from_utf8_lossy(key)),
            Open::Object(None) => Ok(()),
            Open::Array(index) => write!(path, "[{index}]"),
        };
    }
    path.trim_start_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Deserialize, Debug)]
    #[serde(deny_unknown_fields)]
    #[expect(dead_code, reason = "it is only read from JSON")]
    struct Tree {
        size: u8,
        name: Option<String>,
        #[serde(default)]
        below: Vec<Tree>,
        state: Option<Result<u8, u8>>,
    }

    #[test]
    fn only_open_brackets_outside_of_strings_count_for_the_depth() {
        let open = "[".repeat(MAX_DEPTH);
        assert_eq!(check_depth(&format!(r#"{}{open}"\"[\\", "{{""#, "[]".repeat(200))), Ok(()));
        assert_eq!(check_depth(&format!("\n{open}{{")), Err("line 2: values are nested more than 127 deep".to_owned()));
    }

    #[test]
    fn the_path_names_the_wrong_value() {
        for (json, path) in [
            (r#"{"size": 300}"#, "size"),
            (r#"{"size": [1]}"#, "size"),
            (r#"{"state": []}"#, "state"),
            (r#"{"name": "a\"},[", "size": "x"}"#, "size"),
            (r#"{"size": 1, "below": [{"size": 1}, {"name": "é", "sise": 1}]}"#, "below[1].sise"),
            ("{\"size\": 1,\r\n \"below\": [\n{\"size\": 1},\n{\"name\": null}\n]}", "below[1]"),
            (r#"{"size": 1, "below": [{"size": -1, "name": null}]}"#, "below[0].size"),
            (r#"{"size": 1, "below": [{"size": 1, "na"#, "below[0]"),
            (r#"{"name": null}"#, ""),
            ("", ""),
        ] {
            assert_eq!(path_of(&serde_json::from_str::<Tree>(json).unwrap_err(), json), path, "{json}");
        }
    }
}
