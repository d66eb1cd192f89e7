//! The tables `[[goal]]`: log lines and files that some run of a campaign must show.

use serde::{Deserialize, Serialize};

/// It has exactly one of `log` and `file`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Goal {
    pub(crate) name: String,
    /// A part of a line that a server prints.
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<String>,
    /// A pattern for a path that a server creates, relative to `/data`.
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<String>,
}

impl Goal {
    pub(crate) fn is_met_by_line(&self, line: &str) -> bool {
        self.log.as_ref().is_some_and(|text| line.contains(text))
    }

    /// `path` is relative to `/data`.
    pub(crate) fn is_met_by_path(&self, path: &str) -> bool {
        self.file.as_ref().is_some_and(|pattern| matches(pattern, path))
    }

    fn problem(&self) -> Option<&'static str> {
        let is_relative = |path: &str| path.split('/').all(|name| !["", ".", "..", "{data}"].contains(&name));
        match (&self.log, &self.file) {
            _ if !is_line(&self.name) => Some("its name must be one line of text"),
            (Some(text), None) => (!is_line(text)).then_some("log must be one line of text"),
            (None, Some(pattern)) => {
                (!is_relative(pattern)).then_some("file must be a path relative to /data, such as \"snap/*.db\"")
            }
            _ => Some("it needs exactly one of log and file"),
        }
    }
}

pub(super) fn is_line(text: &str) -> bool {
    !text.trim().is_empty() && !text.contains('\n')
}

pub(super) fn check(goals: &[Goal]) -> Result<(), String> {
    for (place, goal) in goals.iter().enumerate() {
        let is_taken = goals[..place].iter().any(|other| other.name == goal.name);
        if let Some(problem) = goal.problem().or(is_taken.then_some("another goal has this name")) {
            return Err(format!("goal {:?}: {problem}", goal.name));
        }
    }
    Ok(())
}

/// True if `pattern` matches the whole `path`. A `*` stands for any text, also with slashes.
fn matches(pattern: &str, path: &str) -> bool {
    let mut parts = pattern.split('*');
    let (Some(first), Some(last)) = (parts.next(), parts.next_back()) else { return pattern == path };
    let middle = path.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    middle.and_then(|middle| parts.try_fold(middle, |rest, part| Some(rest.split_once(part)?.1))).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_the_whole_path() {
        for pattern in ["snap/12.db", "snap/*.db", "*.db", "*", "s*/**2*", "snap/12*.db"] {
            assert!(matches(pattern, "snap/12.db"), "{pattern}");
        }
        for pattern in ["snap", "12.db", "*.d", "snap/12*2.db", "*2*1*", "snap/??.db"] {
            assert!(!matches(pattern, "snap/12.db"), "{pattern}");
        }
    }

    #[test]
    fn a_wrong_goal_is_named() {
        for (keys, problem) in [
            ("", "it needs exactly one"),
            ("log = 'x'\nfile = 'y'", "it needs exactly one"),
            ("log = ''", "log must be"),
            ("file = '/data/x'", "file must be"),
            ("file = '{data}/x'", "file must be"),
            ("file = '../x'", "file must be"),
            ("file = 'x'", "another goal"),
        ] {
            let goal: Goal = toml::from_str(&format!("name = 'a'\n{keys}")).unwrap();
            let error = check(&[goal.clone(), goal]).unwrap_err();
            assert!(error.starts_with(&format!("goal \"a\": {problem}")), "{error}");
        }
    }
}
