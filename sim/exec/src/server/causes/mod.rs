//! Finds out from the lines of a process why it has crashed.

mod runtimes;
mod sanitizers;
#[cfg(test)]
mod tests;
mod usage;

use std::ops::Range;

use sim::__private::private_paths::without_paths;
use sim::subject::servers::in_crash_site;

pub(super) use self::runtimes::{frame_of_faulthandler, last_panic, last_trace, message_of_new_trace};
pub(super) use self::sanitizers::{begins_report, ends_report, may_begin_report, report};
pub(super) use self::usage::{error_before_dump, error_before_usage};

/// So many characters of a message tell causes apart.
const LONGEST_MESSAGE: usize = 160;
/// A longer word with a digit is an id or a value.
const LONGEST_NAME: usize = 11;

/// A panic, an exception, the report of a sanitizer, or the error before a usage text.
pub(super) struct Trace {
    message: String,
    /// The innermost frame outside the runtime, its standard library and loggers.
    frame: Option<String>,
    /// The indexes of the lines that have the message and the innermost frames.
    pub(super) lines: Range<usize>,
    /// False if the program may have caught it, and only logged it.
    pub(super) is_fatal: bool,
    pub(super) runtime: Runtime,
}

/// What has printed a trace, as far as that matters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Runtime {
    /// Its goroutines move between threads.
    Go,
    /// Nothing marks the end of its messages, or tells a logged exception from a fatal one.
    Python,
    Other,
}

impl Trace {
    /// One line, which is the same whenever the same bug shows.
    pub(super) fn name(&self) -> String {
        without_varying_parts(&self.message) + &self.site()
    }

    /// Like the name, with the whole message.
    pub(super) fn kind(&self) -> String {
        kind_of(&self.message) + &self.site()
    }

    fn site(&self) -> String {
        self.frame.as_deref().map_or(String::new(), in_crash_site)
    }

    pub(super) fn message(&self) -> &str {
        &self.message
    }

    /// True if it is the exception of a failed `assert` in Python, Java or Node.
    pub(super) fn is_assertion(&self) -> bool {
        matches!(self.message.split([':', ' ']).next(), Some("AssertionError" | "java.lang.AssertionError"))
    }
}

/// `message` with `#` in the place of each number, id and path, and of each list of those.
pub(super) fn kind_of(message: &str) -> String {
    let message = without_paths(message.trim());
    let (mut plain, mut rest) = (String::new(), message.as_str());
    while let Some(first) = rest.chars().next() {
        let end = rest.find(|one: char| !one.is_ascii_alphanumeric()).unwrap_or(rest.len());
        let word;
        (word, rest) = rest.split_at(end.max(first.len_utf8()));
        let is_hex = word.trim_start_matches("0x").bytes().all(|byte| byte.is_ascii_hexdigit());
        let has_digit = word.bytes().any(|byte| byte.is_ascii_digit());
        if has_digit && (is_hex || word.len() > LONGEST_NAME) {
            plain.push('#');
        } else {
            plain.extend(word.chars().map(|one| if one.is_ascii_digit() { '#' } else { one }));
        }
    }
    for list in ["-#", "##", "# #", "#, #"] {
        while plain.contains(list) {
            plain = plain.replace(list, "#");
        }
    }
    plain
}

/// The beginning of the [kind](kind_of) of `message`, for a signature.
pub(super) fn without_varying_parts(message: &str) -> String {
    format!("{:.LONGEST_MESSAGE$}", kind_of(message))
}

/// For a failed `assert` of C or C++ whose condition a signature would cut off: the kind of `line` with only
/// the beginning of the function, whose name may have hundreds of characters.
pub(super) fn long_assertion(line: &str) -> Option<String> {
    let kind = Some(kind_of(line)).filter(|kind| kind.chars().count() > LONGEST_MESSAGE)?;
    let (place, condition) = kind.split_once(": Assertion `")?;
    Some(format!("{place:.LONGEST_MESSAGE$}: Assertion `{condition}"))
}

/// True for the line of a failed assertion, in the forms of C, glog, Redis and their like.
pub(super) fn is_failed_assertion(line: &str) -> bool {
    let lower = line.to_lowercase();
    let is_of_c = lower.contains("assert") && lower.contains("fail");
    !is_indented(line) && (is_of_c || line.contains("] Check failed: ") || line.ends_with("' is not true"))
}

/// The name of the file in a place such as `src/log.c:12:5`. Its folder may differ between checkouts.
fn file_of(place: &str) -> &str {
    let name = place.rsplit('/').next().unwrap_or(place);
    name.split(':').next().unwrap_or(name)
}

/// True if `text` begins with one of the words of `starts`.
fn starts_with_any(text: &str, starts: &str) -> bool {
    starts.split(' ').any(|start| text.starts_with(start))
}

fn is_indented(line: &str) -> bool {
    line.starts_with(' ')
}
