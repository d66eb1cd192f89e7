//! From a finding to the `Violation` and the `Failure` that programs read, and back.

use std::path::Path;

use super::signatures::SIGNATURES;
use crate::base::failure::without_numbers;
use crate::base::{Failure, FailureKind, NO_BACKOFF, NodeId, RUNAWAY, Violation};
use crate::findings::{Class, Code, Failed, Finding};

/// In the signature of a panic, this stands for the part of its message that differs from run to run.
const ANY_TEXT: &str = "[...]";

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

impl Finding {
    /// What `Outputs::violate` means by a name that is none of the subject's checkers. Users implement that trait, so
    /// it cannot take a finding.
    pub(crate) fn of_reserved_name(name: &str, node: NodeId, problem: &str) -> Option<Self> {
        match name {
            NO_BACKOFF => Some(Self::NoBackoff { node, more: problem.to_owned() }),
            RUNAWAY => Some(Self::OwnRunaway { node, problem: problem.to_owned() }),
            _ => None,
        }
    }
}

impl Failed {
    /// `remark` ends its first line.
    pub(crate) fn of(finding: &Finding, remark: &str, event: u64, at_ns: u64) -> Self {
        let with_remark = |text: String| {
            let (first, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
            [first, remark, rest].concat()
        };
        let (code, identity) = (finding.code(), with_remark(finding.render(&signature_of)));
        let failure = Failure::new(kind_of(code), finding.checker(), identity, event, at_ns);
        Self { code, public: Failure { detail: with_remark(finding.text()), ..failure } }
    }
}

impl Failure {
    /// If the first line has one of these `sites` of crashes, puts its digits back into the signature.
    pub(crate) fn spell_out_site(&mut self, sites: &[String]) {
        let first = self.detail.lines().next().unwrap_or_default();
        let Some(site) = sites.iter().filter(|site| first.contains(*site)).max_by_key(|site| site.len()) else {
            return;
        };
        // Compilers number closures and generated classes, and any edit may change those numbers.
        let stable = site.split_inclusive(|one: char| !one.is_alphanumeric() && !"_$".contains(one)).map(|word| {
            let stem = word.split(|one: char| one.is_ascii_digit()).next().unwrap_or_default();
            let is_generated = ["", "func", "gowrap", "deferwrap"].contains(&stem) || stem.contains('$');
            if is_generated && !word.starts_with("0x") { without_numbers(word) } else { word.to_owned() }
        });
        if let Some((before, after)) = self.signature.rsplit_once(&without_numbers(site)) {
            self.signature = [before, &stable.collect::<String>(), after].concat();
        }
    }

    /// True if both failures come from the same line of code, which has panicked.
    pub(crate) fn is_same_panic(&self, other: &Self) -> bool {
        self.place_of_panic().is_some_and(|place| Some(place) == other.place_of_panic())
    }

    fn place_of_panic(&self) -> Option<&str> {
        let (_, message) = self.detail.split_once("panic: ").filter(|_| self.kind == FailureKind::Crash)?;
        let is_place = |place: &&str| place.rsplit_once(".rs:").is_some_and(|(_, line)| line.parse::<u32>().is_ok());
        message.lines().find_map(|line| Some(line.rsplit_once(" at ")?.1).filter(is_place))
    }

    /// A pattern for this signature and for `other`, which may be a pattern itself. It has the words with which both
    /// begin and end.
    pub(crate) fn pattern_with(&self, other: &str) -> String {
        let (own, other): (Vec<&str>, Vec<&str>) = (self.signature.split(' ').collect(), other.split(' ').collect());
        let first = own.iter().zip(&other).take_while(|(one, other)| one == other).count();
        let ends = own[first..].iter().rev().zip(other[first..].iter().rev());
        let last = ends.take_while(|(one, other)| one == other).count();
        [&own[..first], &[ANY_TEXT], &own[own.len() - last..]].concat().join(" ")
    }

    /// True if the failure is a crash, and its signature is `pattern` with some text in the place of [`ANY_TEXT`].
    pub(super) fn fits_pattern(&self, pattern: &str) -> bool {
        let rest = |(first, last): (&str, &str)| {
            Some(self.signature.strip_prefix(first.trim_end())?.ends_with(last.trim_start()))
        };
        self.kind == FailureKind::Crash && pattern.split_once(ANY_TEXT).and_then(rest).unwrap_or(false)
    }

    /// The warning for a stored signature that only earlier versions gave to this failure.
    pub(crate) fn renamed_from(&self, stored: &str) -> Option<String> {
        (self.signature != stored && !self.fits_pattern(stored) && self.has_signature(stored))
            .then(|| format!("\"{stored}\" is an old signature. The failure now has \"{}\"", self.signature))
    }
}

impl From<Failed> for Failure {
    fn from(failed: Failed) -> Self {
        failed.public
    }
}

/// For what files and public functions have. The class is exact, since the subject's own rules all have the kind
/// `Safety`. The code may be another one of that class.
impl From<Failure> for Failed {
    fn from(public: Failure) -> Self {
        let mut of_checker =
            Code::all().filter(|code| kind_of(*code) == public.kind && code.checker() == public.checker);
        let has_text = |code: &Code| match (code, signature_of(*code).split('{').next().unwrap_or_default()) {
            (Code::ScriptStops, _) => public.detail.starts_with("the script of "),
            (Code::HostPanics, _) => {
                public.detail.split_once(": panic: ").is_some_and(|(host, _)| host != "panic" && !host.contains(' '))
            }
            (_, start) => !start.is_empty() && public.signature.starts_with(&format!("{}: {start}", public.checker)),
        };
        let other = match public.kind {
            FailureKind::Safety => Code::OwnRule,
            FailureKind::Liveness => Code::NoProgress,
            FailureKind::Crash => Code::Stops,
            FailureKind::Divergence => Code::Diverges,
        };
        Self { code: of_checker.clone().find(has_text).or(of_checker.next()).unwrap_or(other), public }
    }
}

/// `signature` with [`ANY_TEXT`] for the folders of a panic's file, if its path is that of one machine.
pub(crate) fn for_any_checkout(signature: &str) -> String {
    let place =
        signature.rsplit_once(" at ").filter(|(_, place)| place.ends_with(".rs:#") && !place.contains(ANY_TEXT));
    match place.and_then(|(text, place)| Some((text, place, place.rfind(['/', '\\'])?))) {
        Some((text, place, name)) if Path::new(place).is_absolute() => {
            format!("{text} at {ANY_TEXT}{}", &place[name..])
        }
        _ => signature.to_owned(),
    }
}

/// The name of the checker in a stored signature.
pub(crate) fn checker_in(signature: &str) -> &str {
    signature.split(':').next().unwrap_or_default()
}

/// The `always` assertion of a real server that a stored signature says is false, in the words of its coverage goal.
pub(crate) fn false_assertion_in(signature: &str) -> Option<&str> {
    signature.strip_prefix("assertions: ")?.split_once(": ")?.1.strip_suffix(" is false")
}

pub(crate) fn is_growth_of_memory(signature: &str) -> bool {
    signature.starts_with("growth: the memory")
}

/// Only four kinds were promised.
fn kind_of(code: Code) -> FailureKind {
    match code.class() {
        Class::Safety => FailureKind::Safety,
        Class::Liveness | Class::Undecided => FailureKind::Liveness,
        Class::Crash => FailureKind::Crash,
        Class::Divergence | Class::Limit => FailureKind::Divergence,
    }
}

/// A finding that no release had is known by the name of its code.
fn signature_of(code: Code) -> &'static str {
    SIGNATURES.iter().find(|(known, _)| *known == code).map_or(code.name(), |(_, text)| text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::tests::unknown_fields;

    #[test]
    fn each_signature_names_only_the_fields_of_its_finding() {
        for code in Code::all() {
            assert_eq!(unknown_fields(code, signature_of(code)), [""; 0], "{code:?}");
        }
    }

    #[test]
    fn a_signature_has_the_first_line_of_foreign_text_and_the_remark_but_no_numbers() {
        let finding = Finding::Stops { node: NodeId(2), reason: "slot 17 is gone\nsince 4 ms".to_owned() };
        let failure = Failed::of(&finding, " (in the set-up)", 1, 0);
        assert_eq!(failure.signature, "crash: n# stops: slot # is gone (in the set-up)");
        assert_eq!(failure.detail, "n3 stops: slot 17 is gone (in the set-up)\nsince 4 ms");
    }

    #[test]
    fn the_site_of_a_crash_keeps_the_digits_that_its_author_has_written() {
        for (site, kept) in [
            ("parse_v12", "parse_v12"),
            ("server+0x1f3", "server+0x1f3"),
            ("v2.apply.func1.2", "v2.apply.func#.#"),
            ("Log$1.lambda$run$0", "Log$#.lambda$run$#"),
        ] {
            let mut failure = Failure::new(FailureKind::Crash, "crash", format!("n1 ends, in {site}"), 1, 0);
            let old = failure.signature.clone();
            failure.spell_out_site(&[format!(", in {site}"), ", in parse_v1".to_owned()]);
            assert_eq!(failure.signature, format!("crash: n# ends, in {kept}"));
            assert!(failure.has_signature(&old) && !failure.has_signature("crash: n# ends, in parse_v1"));
        }
    }

    #[test]
    fn the_messages_of_one_panic_share_a_pattern_that_fits_no_other_panic() {
        let panic = |text: &str| Failure::new(FailureKind::Crash, "crash", format!("panic: {text}"), 1, 0);
        let all = ["got Vote as leader", "got Append { to: 2 } as leader", "got as leader"];
        let all = all.map(|text| panic(&format!("{text} at src/a.rs:7")));
        let pattern = all[2].pattern_with(&all[1].pattern_with(&all[0].signature));
        assert_eq!(pattern, "crash: panic: got [...] as leader at src/a.rs:#");
        assert!(all.iter().all(|one| one.is_same_panic(&all[0]) && one.has_signature(&pattern)));
        assert_eq!(all[0].renamed_from(&pattern), None);
        let other = panic("lost Vote as leader at src/a.rs:8");
        assert!(!other.is_same_panic(&all[0]) && !other.has_signature(&pattern));
        assert!(panic("a\n left: 1 at b.rs:3").is_same_panic(&panic("c\n left: 2 at b.rs:3\nadvice")));
    }

    #[test]
    #[cfg(unix)]
    fn a_panic_outside_the_workspace_is_known_in_another_checkout() {
        let panic = |path| Failure::new(FailureKind::Crash, "crash", format!("panic: lost at {path}:7"), 1, 0);
        let stored = for_any_checkout(&panic("/home/a/raft/src/log.rs").signature);
        assert_eq!(stored, "crash: panic: lost at [...]/log.rs:#");
        assert!(
            panic("/builds/raft/src/log.rs").has_signature(&stored) && !panic("src/vote.rs").has_signature(&stored)
        );
        assert_eq!(for_any_checkout(&panic("src/log.rs").signature), panic("src/log.rs").signature);
    }

    #[test]
    fn a_stored_failure_keeps_its_class_and_an_own_rule_is_safety_under_any_name() {
        for code in Code::all() {
            let class = |kind| Failed::from(Failure::new(kind, code.checker(), String::new(), 1, 0)).class();
            assert_eq!((class(kind_of(code)), class(FailureKind::Safety)), (code.class(), Class::Safety), "{code:?}");
        }
    }

    #[test]
    fn a_failure_to_recover_is_known_by_its_signature() {
        let is_one = |finding| Failed::from(Failed::of(&finding, "", 1, 0).public).code.is_failure_to_recover();
        assert!(is_one(Finding::Restless { node: NodeId(0), more: String::new() }));
        assert!(is_one(Finding::BrokenAtEnd { problem: "a lock is held".to_owned() }));
        assert!(!is_one(Finding::BrokenInvariant { problem: "a lock is held".to_owned() }));
        assert!(!is_one(Finding::NotReady { after_ms: 5, problem: String::new() }));
    }
}
