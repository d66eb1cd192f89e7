//! The signatures that earlier versions gave a failure. Users have them in tapes, campaigns and lists of known failures.

use crate::base::Failure;
use crate::base::failure::{MAIN_TASK, RUN_OF_PROGRAM, without_numbers};

impl Failure {
    /// True if the failure has this signature, or had it when its check was still a call of `Outputs::stop`, or
    /// before crashes named their cause, or before the main task of a host had its own name.
    pub(crate) fn has_signature(&self, signature: &str) -> bool {
        let reason = self.signature.strip_prefix(&self.checker).and_then(|rest| rest.strip_prefix(": n#: "));
        self.signature == signature
            || self.signature.replace(MAIN_TASK, RUN_OF_PROGRAM) == signature
            || reason.is_some() && reason == signature.strip_prefix("crash: n# stops: ")
            || self.signature_by_last_line().is_some_and(|old| old.trim_end() == signature.trim_end())
    }

    /// For a real process that has ended after some cause: the signature with its last line in the place of the cause.
    fn signature_by_last_line(&self) -> Option<String> {
        let (head, cause) = self.signature.split_once(", after ")?;
        let last = self.detail.lines().rev().find_map(|line| line.strip_prefix("| "))?;
        let remark = [" (in a first start)", " (in the set-up)"].into_iter().find(|remark| cause.ends_with(remark));
        Some(format!("{head}: {}{}", without_numbers(last), remark.unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::FailureKind;

    #[test]
    fn a_check_that_was_a_stop_keeps_its_old_signature() {
        let failure = Failure::new(FailureKind::Safety, "windows", "n2: it sends 5 appends".to_owned(), 1, 0);
        assert!(failure.has_signature("windows: n#: it sends # appends"));
        assert!(failure.has_signature("crash: n# stops: it sends # appends"));
        assert!(!failure.has_signature("crash: n# stops: it sends # votes") && !failure.has_signature("clean"));
    }
}
