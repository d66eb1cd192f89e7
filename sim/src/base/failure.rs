//! What went wrong in a run.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The checker of long runs.
pub(crate) const GROWTH: &str = "growth";

/// The checker for runs that would never end. It cannot be switched off.
pub(crate) const RUNAWAY: &str = "runaway";
/// What a program reports in place of a checker if it dials again and again.
pub(crate) const NO_BACKOFF: &str = "runaway: no backoff";

/// What reports call the first task of a `Program`, and that of a host of a `Test`.
pub(crate) const RUN_OF_PROGRAM: &str = "Program::run";
pub(crate) const MAIN_TASK: &str = "the main task";

/// A checker's name and the property it holds a run to.
#[derive(Clone, Copy, Debug)]
pub struct About {
    /// The name in reports.
    pub name: &'static str,
    /// The property, in a sentence.
    pub property: &'static str,
}

/// A property that does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// The name of the checker that found it.
    pub checker: &'static str,
    /// What is wrong, with the numbers.
    pub detail: String,
}

/// The kinds of failures.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// Something happened that must never happen.
    Safety,
    /// Something that must happen did not happen in time.
    Liveness,
    /// A node panicked, or stopped by itself.
    Crash,
    /// The same seed did not give the same run twice.
    Divergence,
}

impl fmt::Display for FailureKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Safety => "safety",
            Self::Liveness => "liveness",
            Self::Crash => "crash",
            Self::Divergence => "divergence",
        })
    }
}

/// Why and when a run failed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Failure {
    /// The kind of failure.
    pub kind: FailureKind,
    /// The name of the checker that found it, or `crash`.
    pub checker: String,
    /// The checker and the first line of `detail`, without the numbers. Mostly the same for all runs that fail because
    /// of the same bug.
    pub signature: String,
    /// What is wrong, with the numbers.
    pub detail: String,
    /// The event after which it was found, counted from 1.
    pub event: u64,
    /// The time of that event, in milliseconds of virtual time.
    pub virtual_ms: u64,
}

impl Failure {
    pub(crate) fn new(kind: FailureKind, checker: &str, detail: String, event: u64, at_ns: u64) -> Self {
        let signature = format!("{checker}: {}", without_numbers(detail.lines().next().unwrap_or_default()));
        Self { kind, checker: checker.to_owned(), signature, detail, event, virtual_ms: at_ns / 1_000_000 }
    }
}

/// `text` with each run of digits replaced by one `#`, and each list that then repeats itself by one element: the size
/// of a set of nodes is a number too.
pub(crate) fn without_numbers(text: &str) -> String {
    let mut plain = without_digits(text);
    for (list, one) in [("{}", "{n#}"), ("n# n#", "n#"), ("#, #", "#")] {
        while plain.contains(list) {
            plain = plain.replace(list, one);
        }
    }
    plain
}

/// `text` with each run of digits (and hexadecimal digits after `0x`) replaced by one `#`.
fn without_digits(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text.chars().peekable();
    while let Some(c) = rest.next() {
        if !c.is_ascii_digit() {
            plain.push(c);
            continue;
        }
        plain.push('#');
        let is_hex = c == '0' && rest.next_if_eq(&'x').is_some();
        while rest.next_if(|c| c.is_ascii_digit() || is_hex && c.is_ascii_hexdigit()).is_some() {}
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_has_no_numbers() {
        assert_eq!(without_numbers("n1 and n23 lead term 7 (0x1f)"), "n# and n# lead term # (#)");
    }

    #[test]
    fn a_signature_does_not_say_how_many_nodes_a_set_has() {
        let led_by = |voters| without_numbers(&format!("n1 leads term 7 and only {voters} have sent it their votes"));
        assert_eq!(led_by("{n1}"), "n# leads term # and only {n#} have sent it their votes");
        for voters in ["{}", "{n1 n2}", "{n1 n2 n7}"] {
            assert_eq!(led_by(voters), led_by("{n1}"));
        }
        assert_eq!(without_numbers("entries 3, 4, 17 of n1, n2"), "entries # of n#, n#");
    }
}
