//! From a finding to the `Violation` and the `Failure` that programs read.

use super::signatures::SIGNATURES;
use crate::base::{Failure, FailureKind, Violation};
use crate::findings::{Class, Code, Finding};

impl Violation {
    #[cold]
    #[expect(
        clippy::boxed_local,
        clippy::needless_pass_by_value,
        reason = "rules return their findings boxed, and `map_err` passes them on"
    )]
    pub(crate) fn of(finding: Box<Finding>) -> Box<Self> {
        Box::new(Self { checker: finding.checker(), detail: finding.text() })
    }
}

impl Failure {
    /// `remark` ends its first line.
    pub(crate) fn of(finding: &Finding, remark: &str, event: u64, at_ns: u64) -> Self {
        let kind = match finding.class() {
            Class::Safety => FailureKind::Safety,
            Class::Liveness => FailureKind::Liveness,
            Class::Crash => FailureKind::Crash,
            // No kind was promised for it. Like a run that does not repeat itself, it says nothing about the subject.
            Class::Limit => FailureKind::Divergence,
        };
        let with_remark = |text: String| {
            let (first, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
            [first, remark, rest].concat()
        };
        let identity = with_remark(finding.render(&signature_of));
        Self { detail: with_remark(finding.text()), ..Self::new(kind, finding.checker(), identity, event, at_ns) }
    }

    /// See [`Code::is_failure_to_recover`]. This is for public functions, which get no finding.
    pub(crate) fn is_failure_to_recover(&self) -> bool {
        let has_start = |(code, text): &(Code, &str)| {
            let start = text.split('{').next().unwrap_or_default();
            code.is_failure_to_recover() && self.signature.starts_with(&format!("{}: {start}", code.checker()))
        };
        SIGNATURES.iter().any(has_start)
    }
}

/// A finding that no release had is known by the name of its code.
fn signature_of(code: Code) -> &'static str {
    SIGNATURES.iter().find(|(known, _)| *known == code).map_or(code.name(), |(_, text)| text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::NodeId;
    use crate::findings::tests::{all_codes, unknown_fields};

    #[test]
    fn each_signature_names_only_the_fields_of_its_finding() {
        for code in all_codes() {
            assert_eq!(unknown_fields(code, signature_of(code)), [""; 0], "{code:?}");
        }
    }

    #[test]
    fn a_signature_has_the_first_line_of_foreign_text_and_the_remark_but_no_numbers() {
        let finding = Finding::Stops { node: NodeId(2), reason: "slot 17 is gone\nsince 4 ms".to_owned() };
        let failure = Failure::of(&finding, " (in the set-up)", 1, 0);
        assert_eq!(failure.signature, "crash: n# stops: slot # is gone (in the set-up)");
        assert_eq!(failure.detail, "n3 stops: slot 17 is gone (in the set-up)\nsince 4 ms");
    }

    #[test]
    fn a_failure_to_recover_is_known_by_its_signature() {
        let is_one = |finding| Failure::of(&finding, "", 1, 0).is_failure_to_recover();
        assert!(is_one(Finding::Restless { node: NodeId(0), more: String::new() }));
        assert!(is_one(Finding::BrokenAtEnd { problem: "a lock is held".to_owned() }));
        assert!(!is_one(Finding::BrokenInvariant { problem: "a lock is held".to_owned() }));
        assert!(!is_one(Finding::NotReady { after_ms: 5, problem: String::new() }));
    }
}
