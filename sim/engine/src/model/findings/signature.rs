//! Signatures: the names by which campaigns group failures, and by which tapes and users refer to them.
//!
//! ```text
//! election_safety/two_leaders
//! liveness/no_progress/no_leader
//! crash/panics: panic: index out of bounds at src/log.rs:#
//! ```
//!
//! A signature has the checker, and the codes of the finding and of its parts. If the finding has texts that tell its
//! causes apart, their first lines follow, with `#` for each number and for each path in the user's folders.

use std::fmt;
use std::path::Path;

use super::fields::Field;
use super::{Code, Failure, FailureKind, Finding};
use crate::base::private_paths::without_private_paths;

/// In the signature of a panic, this stands for the part of its message that differs from run to run.
const ANY_TEXT: &str = "[...]";

/// Stands between the texts of a signature, if it has several.
pub(crate) const BETWEEN_TEXTS: &str = " | ";

/// A parsed signature.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Signature<'a> {
    pub(crate) checker: &'a str,
    /// The code of the finding, and then those of its parts. Never empty.
    pub(crate) codes: Vec<Code>,
    /// All texts, joined by [`BETWEEN_TEXTS`]. Empty for most findings.
    pub(crate) text: String,
}

impl<'a> Signature<'a> {
    pub(crate) fn of(finding: &Finding) -> Self {
        let mut codes = Vec::new();
        let mut texts = Vec::new();
        collect(finding, &mut codes, &mut texts);
        Self { checker: finding.checker(), codes, text: texts.join(BETWEEN_TEXTS) }
    }

    /// `None` if `signature` has another form, or names a code that this version does not have.
    pub(crate) fn parse(signature: &'a str) -> Option<Self> {
        let (name, text) = signature.split_once(": ").unwrap_or((signature, ""));
        let (checker, codes) = name.split_once('/')?;
        // A remark in parentheses may follow the last code.
        let codes = codes.split_once(" (").map_or(codes, |(codes, _)| codes);
        let codes = codes.split('/').map(Code::with_name).collect::<Option<_>>()?;
        Some(Self { checker, codes, text: text.to_owned() })
    }
}

/// Adds the codes and the texts of `finding` and of its parts, in the order of their fields.
fn collect(finding: &Finding, codes: &mut Vec<Code>, texts: &mut Vec<String>) {
    finding.with_parts(&mut |code, fields| {
        if code.is_in_signatures() {
            codes.push(code);
        }
        for field in fields {
            match field {
                Field::Part(part) => collect(part, codes, texts),
                Field::Foreign(text) | Field::Cause(text) => {
                    let line = for_any_checkout(text.lines().next().unwrap_or_default());
                    texts.push(without_numbers(&without_private_paths(&line)));
                }
                _ => {}
            }
        }
    });
}

impl fmt::Display for Signature<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.checker)?;
        for code in &self.codes {
            write!(f, "/{}", code.signature_name())?;
        }
        if self.text.is_empty() { Ok(()) } else { write!(f, ": {}", self.text) }
    }
}

impl Code {
    /// The name of the code in snake case, as signatures spell it.
    fn signature_name(self) -> String {
        let mut name = String::new();
        for letter in self.name().chars() {
            if letter.is_ascii_uppercase() && !name.is_empty() {
                name.push('_');
            }
            name.push(letter.to_ascii_lowercase());
        }
        name
    }

    fn with_name(name: &str) -> Option<Self> {
        Self::all().find(|code| code.signature_name() == name)
    }

    /// False for the usual verdict on a Raft that makes no progress, which says that the faults do not explain it.
    fn is_in_signatures(self) -> bool {
        !matches!(self, Self::NoExcuse | Self::NoExcuseDespiteLosses)
    }
}

impl Failure {
    /// True if `signature` is this failure's signature, or a [pattern](Self::pattern_with) that matches it. A failure
    /// of one of the subject's own rules also matches the signature that it would have as a call of `Outputs::stop`.
    pub(crate) fn fits_signature(&self, signature: &str) -> bool {
        self.signature == signature || self.fits_pattern(signature) || self.was_stop(signature)
    }

    fn was_stop(&self, signature: &str) -> bool {
        let as_stop = |own| Signature { checker: Code::Stops.checker(), codes: vec![Code::Stops], ..own };
        self.code == Code::OwnRule
            && Signature::parse(&self.signature).is_some_and(|own| as_stop(own).to_string() == signature)
    }

    /// If the first line of the detail contains one of the crash `sites`, restores that site's digits in the signature,
    /// where they had become `#`. Numbers that a compiler has generated stay `#`.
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
    #[doc(hidden)]
    pub fn is_same_panic(&self, other: &Self) -> bool {
        self.place_of_panic().is_some_and(|place| Some(place) == other.place_of_panic())
    }

    /// The `file.rs:line` in the message of a panic. `None` for other failures.
    fn place_of_panic(&self) -> Option<&str> {
        let (_, message) = self.detail.split_once("panic: ").filter(|_| self.kind == FailureKind::Crash)?;
        let is_place = |place: &&str| place.rsplit_once(".rs:").is_some_and(|(_, line)| line.parse::<u32>().is_ok());
        message.lines().find_map(|line| Some(line.rsplit_once(" at ")?.1).filter(is_place))
    }

    /// Returns a pattern that matches both this failure's signature and `other`, which may be a pattern itself. It
    /// keeps the words with which both begin and end, and has `[...]` in between.
    #[doc(hidden)]
    pub fn pattern_with(&self, other: &str) -> String {
        let (own, other): (Vec<&str>, Vec<&str>) = (self.signature.split(' ').collect(), other.split(' ').collect());
        let first = own.iter().zip(&other).take_while(|(one, other)| one == other).count();
        let ends = own[first..].iter().rev().zip(other[first..].iter().rev());
        let last = ends.take_while(|(one, other)| one == other).count();
        [&own[..first], &[ANY_TEXT], &own[own.len() - last..]].concat().join(" ")
    }

    /// True if the failure is a crash, and its signature is `pattern` with some text in the place of [`ANY_TEXT`].
    pub(crate) fn fits_pattern(&self, pattern: &str) -> bool {
        let rest = |(first, last): (&str, &str)| {
            Some(self.signature.strip_prefix(first.trim_end())?.ends_with(last.trim_start()))
        };
        self.kind == FailureKind::Crash && pattern.split_once(ANY_TEXT).and_then(rest).unwrap_or(false)
    }
}

/// If `line` ends with the absolute path of a panic's file, replaces the folders of that path by `ANY_TEXT`, so that
/// it is the same in any checkout. Other lines stay as they are.
pub(crate) fn for_any_checkout(line: &str) -> String {
    let is_place = |place: &str| without_digits(place).ends_with(".rs:#") && Path::new(place).is_absolute();
    let place = line.rsplit_once(" at ").filter(|(_, place)| is_place(place));
    match place.and_then(|(text, place)| Some((text, &place[place.rfind(['/', '\\'])?..]))) {
        Some((text, name)) => format!("{text} at {ANY_TEXT}{name}"),
        None => line.to_owned(),
    }
}

/// The name of the checker in a signature.
pub fn checker_in(signature: &str) -> &str {
    signature.split(['/', ':']).next().unwrap_or_default()
}

/// `text` with each run of digits replaced by one `#`, and each list of numbers or nodes reduced to one element. So
/// `{}`, `{n1}` and `{n1 n2}` all become `{n#}`.
pub fn without_numbers(text: &str) -> String {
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
    use crate::base::{HostSet, NodeId};

    fn panic(message: &str) -> Failure {
        Failure::of(&Finding::Panics { message: format!("panic: {message}") }, "", 1, 0)
    }

    #[test]
    fn a_signature_names_the_checker_the_finding_and_its_parts() {
        let two_leaders = Finding::TwoLeaders { term: 3, first: NodeId(0), second: NodeId(1) };
        assert_eq!(Signature::of(&two_leaders).to_string(), "election_safety/two_leaders");

        let quorum = HostSet::all(2);
        let no_leader = |verdict: Finding| {
            let problem = Finding::NoLeader {}.boxed();
            Signature::of(&Finding::NoProgress { problem, verdict: verdict.boxed(), livelock: String::new() })
                .to_string()
        };
        assert_eq!(no_leader(Finding::NoExcuse { quorum }), "liveness/no_progress/no_leader");
        assert_eq!(
            no_leader(Finding::ExcusedLostCommits { quorum }),
            "liveness/no_progress/no_leader/excused_lost_commits"
        );
    }

    /// Users have stored these names. Add new ones to the file, and never change one.
    #[test]
    fn each_code_keeps_its_name_and_is_found_by_it() {
        let mut listed: Vec<&str> = include_str!("signature_names.txt").lines().collect();
        for code in Code::all() {
            let name = format!("{}/{}", code.checker(), code.signature_name());
            let index = listed.iter().position(|other| *other == name);
            listed.remove(index.unwrap_or_else(|| panic!("signature_names.txt lacks {name}")));
            assert_eq!(Signature::parse(&name).map(|signature| signature.codes), Some(vec![code]));
        }
        assert_eq!(listed, [""; 0], "no code has these names");
    }

    #[test]
    fn a_signature_has_the_first_line_of_foreign_text_and_the_remark_but_no_numbers() {
        let finding = Finding::Stops { node: NodeId(2), reason: "slot 17 is gone\nsince 4 ms".to_owned() };
        let failure = Failure::of(&finding, " (in the set-up)", 1, 0);
        assert_eq!(failure.signature, "crash/stops: slot # is gone (in the set-up)");
        assert_eq!(failure.detail, "n3 stops: slot 17 is gone (in the set-up)\nsince 4 ms");
    }

    #[test]
    fn an_own_rule_answers_to_the_signature_of_the_stop_that_it_replaces() {
        let finding = Finding::OwnRule { checker: "windows", node: NodeId(1), problem: "5 appends".to_owned() };
        let failure = Failure::of(&finding, "", 1, 0);
        assert_eq!(failure.signature, "windows/own_rule: # appends");
        assert!(failure.fits_signature("crash/stops: # appends") && !failure.fits_signature("crash/stops: # votes"));
    }

    #[test]
    fn the_site_of_a_crash_keeps_the_digits_that_its_author_has_written() {
        for (site, kept) in [
            ("parse_v12", "parse_v12"),
            ("server+0x1f3", "server+0x1f3"),
            ("v2.apply.func1.2", "v2.apply.func#.#"),
            ("Log$1.lambda$run$0", "Log$#.lambda$run$#"),
        ] {
            let mut failure =
                Failure::of(&Finding::Stops { node: NodeId(0), reason: format!("it ends, in {site}") }, "", 1, 0);
            failure.spell_out_site(&[format!(", in {site}"), ", in parse_v1".to_owned()]);
            assert_eq!(failure.signature, format!("crash/stops: it ends, in {kept}"));
        }
    }

    #[test]
    fn the_messages_of_one_panic_share_a_pattern_that_fits_no_other_panic() {
        let all = ["got Vote as leader", "got Append { to: 2 } as leader", "got as leader"];
        let all = all.map(|text| panic(&format!("{text} at src/a.rs:7")));
        let pattern = all[2].pattern_with(&all[1].pattern_with(&all[0].signature));
        assert_eq!(pattern, "crash/panics: panic: got [...] as leader at src/a.rs:#");
        assert!(all.iter().all(|one| one.is_same_panic(&all[0]) && one.fits_signature(&pattern)));
        let other = panic("lost Vote as leader at src/a.rs:8");
        assert!(!other.is_same_panic(&all[0]) && !other.fits_signature(&pattern));
        assert!(panic("a\n left: 1 at b.rs:3").is_same_panic(&panic("c\n left: 2 at b.rs:3\nadvice")));
    }

    #[test]
    #[cfg(unix)]
    fn a_panic_outside_the_workspace_is_known_in_another_checkout() {
        let panic = |path| panic(&format!("lost at {path}:7"));
        let stored = panic("/home/a/raft/src/log.rs").signature;
        assert_eq!(stored, "crash/panics: panic: lost at [...]/log.rs:#");
        assert!(panic("/builds/raft/src/log.rs").fits_signature(&stored));
        assert!(!panic("src/vote.rs").fits_signature(&stored));
        assert!(panic("/builds/raft/src/log.rs").has_signature("crash/panics: panic: lost at /a/src/log.rs:#"));
    }

    #[test]
    #[cfg(unix)]
    fn a_failure_has_no_path_of_the_checkout_but_keeps_others() {
        let failure = panic(&format!("GET /kv cannot open {}/Cargo.toml", env!("CARGO_MANIFEST_DIR")));
        assert_eq!(failure.signature, "crash/panics: panic: GET /kv cannot open #");
        assert!(failure.detail.ends_with("GET /kv cannot open ./Cargo.toml"), "{}", failure.detail);
        assert!(!failure.has_signature("crash/panics: panic: GET /other cannot open /a/Cargo.toml"));
        let failure = panic(concat!("no ", env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"));
        assert!(failure.has_signature("crash/panics: panic: no /home/a/Cargo.toml"));
    }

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
