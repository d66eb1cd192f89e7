//! The sentences that releases before 56930f9f had for crashes and stalls.

use std::cmp::{max, min};
use std::ops::Deref;

use super::remark_in;
use crate::base::checker_names::{MAIN_TASK, RUN_OF_PROGRAM};
use crate::model::findings::{Failure, without_numbers};

/// A failure with the signature that it had in 56930f9f.
pub(super) struct Sentence(pub(super) Failure);

impl Deref for Sentence {
    type Target = Failure;

    fn deref(&self) -> &Failure {
        &self.0
    }
}

impl Sentence {
    /// True if the failure had this `signature`: when its check was still a call of `Outputs::stop`, before crashes
    /// named their cause or their function with its digits, or before the main task of a host had its own name.
    pub(super) fn was(&self, signature: &str) -> bool {
        let reason = self.signature.strip_prefix(&self.checker).and_then(|rest| rest.strip_prefix(": n#: "));
        self.signature == signature
            || self.fits_pattern(signature)
            || self.signature.replace(MAIN_TASK, RUN_OF_PROGRAM) == signature
            || reason.is_some() && reason == signature.strip_prefix("crash: n# stops: ")
            || without_numbers(&self.signature) == signature
            || self.was_livelock(signature)
            || self.had_no_inner_place(signature).unwrap_or(false)
            || self.had_first_frame(signature).unwrap_or(false)
            || self.had_last_line(signature).unwrap_or(false)
            || self.had_cut_message(signature).unwrap_or(false)
            || self.had_cut_assertion(signature).unwrap_or(false)
    }

    /// True if `old` is the signature of a livelock, and this is a stall. Earlier versions ended such runs before their
    /// deadline if log lines repeated.
    fn was_livelock(&self, old: &str) -> bool {
        const STALLS: [&str; 2] = ["the service is stalled after the faults: ", "the cluster does not recover from "];
        let text = self.signature.strip_prefix("liveness: ").unwrap_or_default();
        old.strip_prefix("liveness: after the faults, servers repeat the same work without progress")
            == Some(self.remark())
            && STALLS.iter().any(|stall| text.starts_with(stall))
    }

    /// For a crash in a stripped library or in an interpreter's extension: true if `old` lacks the places in there. It
    /// had only the function that has called them, or else the last message. A stripped program had the first address.
    fn had_no_inner_place(&self, old: &str) -> Option<bool> {
        const OF_CYTHON: &str = "__pyx_";
        let (head, site) = self.signature.strip_suffix(self.remark())?.rsplit_once(", in ")?;
        match site.split_once(" from ") {
            Some((inner, outer)) if inner.contains("+0x") || inner.starts_with(OF_CYTHON) => {
                let with =
                    |site| Self(Failure { signature: format!("{head}, in {site}{}", self.remark()), ..self.0.clone() });
                Some(with(outer).was(old) || inner.contains("+0x") && with(inner).was(old))
            }
            None if site.starts_with(OF_CYTHON) => {
                let rest = old.strip_suffix(self.remark())?.strip_prefix(head)?;
                Some(rest.is_empty() || rest.strip_prefix(", after ").is_some_and(|message| self.quotes(message)))
            }
            _ => None,
        }
    }

    /// For a failed `assert` of C or C++: true if `old` has only the beginning of its line.
    fn had_cut_assertion(&self, old: &str) -> Option<bool> {
        let (head, _) = self.signature.split_once(": Assertion `")?;
        let (_, site) = self.signature.rsplit_once("' failed.")?;
        let message = old.strip_prefix(head)?.strip_suffix(site)?;
        Some(!message.ends_with("' failed.") && self.quotes(message))
    }

    /// True if a quoted line of the process has the words of `message`, which is a part of a signature.
    fn quotes(&self, message: &str) -> bool {
        let mut quoted = self.detail.lines().filter_map(|line| line.strip_prefix("| "));
        quoted.any(|line| message.split('#').all(|words| line.contains(words)))
    }

    /// For a real process: true if `old` has its last line in the place of the cause and the function.
    fn had_last_line(&self, old: &str) -> Option<bool> {
        const NO_LINES: &str = "its standard output and error are empty";
        // The lines of other processes may follow.
        let is_own = |line: &&str| line.starts_with("| ") || ["its last lines:", NO_LINES].contains(line);
        let end = match self.detail.lines().skip(1).take_while(is_own).last()? {
            NO_LINES => ", and has printed nothing".to_owned(),
            // Signatures have only the beginning of a long line.
            last => format!(": {}", without_numbers(&format!("{:.300}", last.strip_prefix("| ")?))),
        };
        let head = old.trim_end().strip_suffix((end + self.remark()).trim_end())?;
        let rest = self.signature.strip_prefix(head)?;
        Some(rest.starts_with(", after ") || rest.starts_with(", in "))
    }

    fn remark(&self) -> &str {
        remark_in(&self.signature)
    }

    /// For a sanitizer's report: true if `old` has the first frame with a name. That was often one of Clang's runtime,
    /// and a stripped program had none.
    fn had_first_frame(&self, old: &str) -> Option<bool> {
        const RUNTIMES: &str = "libsanitizer/ compiler-rt/ san.so libc.so libstdc++ sysdeps/ /include/c++/";
        let (head, _) = self.signature.rsplit_once(", in ").filter(|(head, _)| head.contains("Sanitizer: "))?;
        let old_end = old.strip_prefix(head)?.strip_suffix(self.remark())?;
        let function = |line: &str| {
            let (_, frame) = line.split_once("  #")?.1.split_once(' ')?;
            let frame = if frame.starts_with("0x") { frame.split_once(" in ")?.1 } else { frame };
            let name = frame.trim_start_matches("(anonymous namespace)::").split([' ', '(']).next()?;
            let is_skipped = RUNTIMES.split(' ').any(|runtime| line.contains(runtime))
                || ["__", "<null>", "std::"].iter().any(|start| name.starts_with(start))
                || ["malloc", "calloc", "realloc", "free", "operator", "strlen"].contains(&name);
            (!is_skipped).then(|| name.to_owned())
        };
        let stacks =
            if head.ends_with("data race") { self.detail.split_once("Previous ")? } else { (&*self.detail, "") };
        let end = match (stacks.0.lines().find_map(function), stacks.1.lines().find_map(function)) {
            (Some(one), Some(other)) if one != other => format!(", in {} and {}", min(&one, &other), max(&one, &other)),
            (one, other) => one.or(other).map_or(String::new(), |name| format!(", in {name}")),
        };
        Some(without_numbers(&end) == old_end)
    }

    /// True if `old` lacks the end of a message about undefined behaviour. Long lines were cut before they were read.
    fn had_cut_message(&self, old: &str) -> Option<bool> {
        let ((message, file), (part, old_file)) = (self.signature.rsplit_once(", in ")?, old.rsplit_once(", in ")?);
        let is_cut = self.detail.lines().any(|line| line.contains(": runtime error: ") && line.chars().count() > 300);
        Some(
            is_cut
                && part.contains("UndefinedBehaviorSanitizer: ")
                && message.starts_with(part)
                && without_numbers(file) == old_file,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::NodeId;
    use crate::model::findings::Finding;

    fn crash(message: impl Into<String>) -> Failure {
        Failure::of(&Finding::Panics { message: message.into() }, "", 1, 0)
    }

    #[test]
    fn a_process_keeps_the_signature_with_its_last_line() {
        let cut = format!("\n| {:300}", "a.c:1:2: runtime error: load of");
        for (new, lines, old) in [
            (", in apply", "\nits standard output and error are empty\nthread 2", ", and has printed nothing"),
            (", in apply (in the set-up)", "\nits last lines:\n| up\n| term 7", ": term # (in the set-up)"),
            (" ASanitizer: a, in b", "\n|  #0 0x1 in strcmp\n|  #1 0x2 in b b.c:1", " ASanitizer: a, in strcmp"),
            (" ASanitizer: a, in b+0x1", "\n|  #0 0x1  (/b+0x1)", " ASanitizer: a"),
            (", after a, in b, in apply", "\nits last lines:\n| a, in b", ": a, in b"),
            (", after bad", "\n| bad\nits last lines:\n|   -v\nthe server runs\n| up", ":   -v"),
            (
                ", after UndefinedBehaviorSanitizer: load of x, in a.c",
                &cut,
                ", after UndefinedBehaviorSanitizer: load of, in a.c",
            ),
        ] {
            let failure = crash(format!("it ends{new}{lines}"));
            assert!(failure.has_signature(&format!("crash: it ends{old}")), "{new}");
            assert!(!failure.has_signature("crash: it ends: up") && !failure.has_signature("crash: it ends, in vote"));
        }
    }

    #[test]
    fn a_crash_in_a_library_keeps_the_signature_without_the_place_in_there() {
        for (site, old) in [
            ("libraft.so+0x1f from raft_step", ", in raft_step"),
            ("libraft.so+0x1f from libraft.so+0x3f from raft_step", ", in raft_step"),
            ("server+0x1f from server+0x3f", ", in server+0x1f"),
            ("log.so+0x1f from load_v2 (a.py)", ", in load_v# (a.py)"),
            ("__pyx_f_3log_cut from main", ", in main"),
            ("__pyx_f_3log_cut", ", after entry # is cut"),
            ("libraft.so+0x1f from raft_step", ": entry # is cut"),
        ] {
            let detail = format!("it ends, in {site} (in the set-up)\nits last lines:\n| entry 7 is cut");
            let mut failure = crash(detail);
            failure.spell_out_site(&[format!(", in {site}")]);
            let matches = |end: &str| failure.has_signature(&format!("crash: it ends{end} (in the set-up)"));
            assert!(matches(old), "{site}");
            assert_eq!([", in libraft.so+0x2f from raft_step", ", in vote", ", after up"].map(matches), [false; 3]);
        }
    }

    #[test]
    fn a_long_assertion_keeps_the_signature_without_its_condition() {
        let detail = "it ends, after s: a.cc:#: void cut(u: Assertion `a < b' failed., in cut\n\
            | s: a.cc:7: void cut(u64 index): Assertion `a < b' failed.";
        let failure = crash(detail.to_owned());
        let matches = |end: &str| failure.has_signature(&format!("crash: it ends, after s: a.cc:#: {end}"));
        assert!(matches("void cut(u, in cut"));
        let others = ["void add(u, in cut", "void cut(u, in add", "void cut(u: Assertion `b < a' failed., in cut"];
        assert_eq!(others.map(matches), [false; 3]);
    }

    #[test]
    fn a_check_that_was_a_stop_keeps_its_old_signature() {
        let finding =
            Finding::OwnRule { checker: "windows", node: NodeId(1), problem: "it sends 5 appends".to_owned() };
        let failure = Failure::of(&finding, "", 1, 0);
        assert!(failure.has_signature("windows: n#: it sends # appends"));
        assert!(failure.has_signature("crash: n# stops: it sends # appends"));
        assert!(!failure.has_signature("crash: n# stops: it sends # votes") && !failure.has_signature("clean"));
    }
}
