//! Classifies the message with which a server ends after a disk error. The server may have stopped on purpose, or it
//! may have hit a bug: code that handles disk errors seldom runs.

/// How the C library and runtimes describe `EIO` and `ENOSPC`, in lower case.
const DISK_ERRORS: [&str; 3] = ["input/output error", "i/o error", "no space left"];

/// How glibc, C++, Go, Rust, Python, Java and Node report the mistakes that they detect. No server raises these on
/// purpose.
const MISTAKES: &[&str] = &[
    "free(): ",
    "alloc(): ",
    "munmap_chunk(): ",
    "double free",
    "corrupted double-linked list",
    "corrupted size",
    "detected ***",
    "_M_range_check",
    "map::at",
    "runtime error: ",
    "concurrent map",
    "of unlocked",
    "of closed channel",
    "all goroutines are asleep",
    "nil map",
    "out of bounds",
    "out of range",
    "with overflow",
    "divide by zero",
    "on a `None` value",
    "entered unreachable code",
    "AttributeError",
    "IndexError",
    "KeyError",
    "NameError",
    "ReferenceError",
    "TypeError",
    "UnboundLocalError",
    "ZeroDivisionError",
    "NullPointerException",
    "OutOfBoundsException",
];

/// An assertion counts as the check of a file call if it has one of these words: the names of such calls, and usual
/// names for their results.
const OF_FILE_CALLS: &str = "sync fsync fdatasync msync write writev pwrite pwritev fwrite flush fflush fclose open \
    rename mkdir ftruncate fallocate err errno error r rc rv res result ret retval status ok n written nwritten";

/// Whether `message` quotes an error that the simulated disks give.
#[must_use]
pub fn names_disk_error(message: &str) -> bool {
    let message = message.to_lowercase();
    DISK_ERRORS.iter().any(|text| message.contains(text))
}

/// Whether `message` is a mistake that a runtime has detected, or an assertion that is not about a file call.
#[must_use]
pub fn names_other_bug(message: &str) -> bool {
    if MISTAKES.iter().any(|text| message.contains(text)) {
        return true;
    }
    let lower = message.to_lowercase();
    let is_assertion = lower.contains("assert") && lower.contains("fail")
        || ["AssertionError", "] Check failed: ", "' is not true"].iter().any(|mark| message.contains(mark));
    if !is_assertion {
        return false;
    }
    // The names of the file and the function come before the condition.
    let condition = ["assertionerror", "assertion", "check failed"].iter().find_map(|mark| lower.split_once(mark));
    let mut words = condition.map_or(&*lower, |(_, rest)| rest).split(|one: char| !one.is_alphanumeric());
    !words.any(|word| OF_FILE_CALLS.split(' ').any(|known| known == word))
}

#[cfg(test)]
mod tests {
    use super::names_other_bug;

    #[test]
    fn an_assertion_is_another_bug_unless_it_checks_a_file_call() {
        for (message, is_other) in [
            ("store: write.c:9: on_error: Assertion `next_index <= last_index' failed.", true),
            ("store: log.c:9: append: Assertion `fsync(file) == 0' failed.", false),
            ("store: log.c:9: append: Assertion `rv == 0' failed.", false),
            ("F0115 08:00:01 write.cc:7] Check failed: term > 0", true),
            ("F0115 08:00:01 log.cc:7] Check failed: status.ok()", false),
            ("AssertionError: the table is consistent", true),
            ("java.lang.AssertionError", true),
            ("panic: assertion failed: self.commit <= self.last", true),
            ("panic: assertion failed: file.sync_all().is_ok()", false),
        ] {
            assert_eq!(names_other_bug(message), is_other, "{message}");
        }
    }

    #[test]
    fn a_mistake_that_the_runtime_detects_is_another_bug() {
        for (message, is_other) in [
            ("panic: runtime error: invalid memory address or nil pointer dereference", true),
            ("panic: called `Option::unwrap()` on a `None` value", true),
            ("KeyError: 'k1'", true),
            ("free(): double free detected in tcache #", true),
            ("panic: failed to save the snapshot", false),
            ("RuntimeError: the log is not durable", false),
        ] {
            assert_eq!(names_other_bug(message), is_other, "{message}");
        }
    }
}
