//! Exit codes. `--help` lists them.

use std::process::ExitCode;

use super::output::warn;
use super::protocol::Outcome;
use crate::base::failure::UNDECIDED;
use crate::base::{Failure, FailureKind, LIMIT};

/// Nothing failed.
pub(super) const CLEAN: u8 = 0;
/// The command line, an environment variable or a file is wrong.
pub(super) const USAGE: u8 = 2;

/// Nothing failed, but the runs did not test all that they should.
pub(super) const UNMET: u8 = 6;

/// The code for these failures. If they are of several kinds, the gravest decides.
#[must_use]
pub fn code<'a>(failures: impl Iterator<Item = &'a Failure>) -> u8 {
    let code = |failure: &Failure| match failure.kind {
        _ if failure.checker == LIMIT || failure.checker == UNDECIDED => UNMET,
        FailureKind::Safety => 1,
        FailureKind::Liveness => 3,
        FailureKind::Crash => 4,
        FailureKind::Divergence => 5,
    };
    failures.map(code).min().unwrap_or(CLEAN)
}

/// Ends the command. If a run has failed, the exit code says so even if something could not be written. Otherwise the
/// first problem is the error.
pub(super) fn conclude(code: u8, problems: &[String]) -> Outcome {
    match problems.first() {
        Some(problem) if code == CLEAN => Err(problem.clone()),
        _ => {
            problems.iter().for_each(|problem| warn(problem));
            Ok(ExitCode::from(code))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Users' scripts contain these numbers: see "Compatibility" in CONTRIBUTING.md.
    #[test]
    fn exit_codes_never_change() {
        let (checker, signature, detail) = (String::new(), String::new(), String::new());
        let failure = Failure { kind: FailureKind::Safety, checker, signature, detail, event: 1, virtual_ms: 1 };
        let kinds = [FailureKind::Safety, FailureKind::Liveness, FailureKind::Crash, FailureKind::Divergence];
        let codes = kinds.map(|kind| code([Failure { kind, ..failure.clone() }].iter()));
        assert_eq!((codes, CLEAN, USAGE, UNMET), ([1, 3, 4, 5], 0, 2, 6));
    }
}
