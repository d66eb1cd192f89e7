//! Matches the signatures of earlier releases, which tapes, campaigns and lists of known failures hold.
//!
//! Those were sentences, such as `election_safety: two leaders in term #: n# and n#`. `texts.rs` has the sentence of
//! each finding. The sentences of crashes changed from release to release, and `crashes.rs` knows how.

mod crashes;
pub(super) mod texts;

use self::crashes::Sentence;
use self::texts::text_of;
use crate::base::private_paths::without_paths;
use crate::model::findings::signature::{BETWEEN_TEXTS, for_any_checkout};
use crate::model::findings::{Code, Failure, FieldKind, Signature, checker_in, without_numbers};

/// In a template, this stands for a field that today's signatures leave out, such as a host.
const ANY_FIELD: &str = "\0";

/// The remarks with which the signatures of real servers may end.
const REMARKS: [&str; 2] = [" (in a first start)", " (in the set-up)"];

impl Failure {
    /// True if the failure has this signature, or had it in an earlier release. A failure that such a release has
    /// stored also answers to today's signature.
    #[doc(hidden)]
    pub fn has_signature(&self, signature: &str) -> bool {
        // Up to version 0.2.0, a signature could have absolute paths.
        let had_paths = || self.had_signature(&without_paths(&for_any_checkout(signature)));
        self.had_signature(signature) || had_paths()
    }

    fn had_signature(&self, signature: &str) -> bool {
        if self.fits_signature(signature) {
            return true;
        }
        match (template_of(&self.signature), template_of(signature)) {
            (Some(_), Some(_)) => false,
            (Some(own), None) => fits(&own, signature) || self.sentence(&own).was(signature),
            (None, Some(other)) => fits(&other, &self.signature),
            (None, None) => self.sentence(&self.signature).was(signature),
        }
    }

    /// The warning for a stored signature that only earlier releases gave to this failure.
    #[doc(hidden)]
    pub fn renamed_from(&self, stored: &str) -> Option<String> {
        let is_old = self.signature != stored && !self.fits_pattern(stored) && self.has_signature(stored);
        let is_own_current = Signature::parse(&self.signature).is_some();
        (is_old && is_own_current)
            .then(|| format!("\"{stored}\" is an old signature. The failure now has \"{}\"", self.signature))
    }

    /// The failure with its `template` as its signature. In that of a crash or an own rule, the only open field is the
    /// host, which is the first word of the detail.
    fn sentence(&self, template: &str) -> Sentence {
        let detail = self.detail.trim_start_matches("the script of ");
        let host = without_numbers(detail.split([' ', ':']).next().unwrap_or_default());
        Sentence(Self { signature: template.replace(ANY_FIELD, &host), ..self.clone() })
    }
}

/// The sentence that stood for today's `signature`, with [`ANY_FIELD`] for each field that is not known. `None` if
/// `signature` is a sentence itself.
fn template_of(signature: &str) -> Option<String> {
    let remark = remark_in(signature);
    let parsed = Signature::parse(signature.strip_suffix(remark)?)?;
    let fields = parsed.codes.iter().flat_map(|code| code.fields());
    let text_count = fields.filter(|(_, kind)| matches!(kind, FieldKind::Foreign | FieldKind::Cause)).count();
    let sentence = fill(&mut parsed.codes.iter().copied(), &mut parsed.text.splitn(text_count, BETWEEN_TEXTS));
    Some(format!("{}: {sentence}{remark}", parsed.checker))
}

/// Takes the next of `codes`, and fills its sentence with the codes and the `texts` that follow.
fn fill(codes: &mut dyn Iterator<Item = Code>, texts: &mut dyn Iterator<Item = &str>) -> String {
    // Only the usual verdict on a Raft without progress is left out of signatures.
    let Some(code) = codes.next() else { return format!("nothing excuses it: {ANY_FIELD}") };
    let values = code.fields().iter().map(|(name, kind)| match kind {
        FieldKind::Part => (*name, fill(codes, texts)),
        FieldKind::Foreign | FieldKind::Cause => (*name, texts.next().unwrap_or_default().to_owned()),
        _ => (*name, ANY_FIELD.to_owned()),
    });
    let values: Vec<(&str, String)> = values.collect();
    let mut pieces = text_of(code).split('{');
    let mut sentence = pieces.next().unwrap_or_default().to_owned();
    for (name, words) in pieces.filter_map(|piece| piece.split_once('}')) {
        sentence.extend(values.iter().filter(|(field, _)| *field == name).map(|(_, value)| value.as_str()));
        sentence += words;
    }
    sentence
}

/// True if `sentence` is `template` with some text for each [`ANY_FIELD`].
fn fits(template: &str, sentence: &str) -> bool {
    let Some((first, later)) = template.split_once(ANY_FIELD) else { return template == sentence };
    let (middle, last) = later.rsplit_once(ANY_FIELD).unwrap_or(("", later));
    let inner = sentence.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    let after_middle =
        inner.and_then(|inner| middle.split(ANY_FIELD).try_fold(inner, |rest, words| Some(rest.split_once(words)?.1)));
    after_middle.is_some() && remark_in(template) == remark_in(sentence)
}

fn remark_in(signature: &str) -> &'static str {
    REMARKS.into_iter().find(|remark| signature.ends_with(remark)).unwrap_or("")
}

/// True if `text` has the form of a signature of this release or of an earlier one.
pub fn is_signature(text: &str) -> bool {
    let is_sentence = |(checker, rest): (&str, &str)| {
        let is_own_rule = rest.starts_with("n#: ");
        is_own_rule || !checker.is_empty() && Code::all().any(|code| code.checker() == checker)
    };
    Signature::parse(text).is_some() || text.split_once(": ").is_some_and(is_sentence)
}

/// The `always` assertion of a real server that `signature` says is false, in the words of its coverage goal.
pub fn false_assertion_in(signature: &str) -> Option<&str> {
    let (_, text) = signature.split_once(": ").filter(|_| checker_in(signature) == "assertions")?;
    // In a sentence, the host came first.
    let text = if Signature::parse(signature).is_some() { text } else { text.split_once(": ")?.1 };
    text.strip_suffix(" is false")
}

pub fn is_growth_of_memory(signature: &str) -> bool {
    signature.starts_with("growth/grows: memory") || signature.starts_with("growth: the memory")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{HostSet, NodeId};
    use crate::model::findings::Finding;
    use crate::model::findings::tests::unknown_fields;

    #[test]
    fn each_sentence_names_only_the_fields_of_its_finding() {
        for code in Code::all() {
            assert_eq!(unknown_fields(code, text_of(code)), [""; 0], "{code:?}");
        }
    }

    #[test]
    fn a_failure_has_the_sentence_of_its_finding_and_no_other() {
        let (node, quorum) = (NodeId(0), HostSet::all(2));
        let no_leader = |verdict: Finding| Finding::NoProgress {
            problem: Finding::NoLeader {}.boxed(),
            verdict: verdict.boxed(),
            livelock: String::new(),
        };
        let all = [
            (
                Finding::TwoLeaders { term: 3, first: node, second: NodeId(1) },
                "election_safety: two leaders in term #: n# and n#",
            ),
            (
                no_leader(Finding::NoExcuse { quorum }),
                "liveness: no node of the core leads; nothing excuses it: {n#} is a quorum, and has all that is committed",
            ),
            (
                no_leader(Finding::ExcusedLostCommits { quorum }),
                "liveness: no node of the core leads; it had to: nobody of {n#} has all that is committed",
            ),
            (Finding::Stops { node, reason: "a | {b} 7".to_owned() }, "crash: n# stops: a | {b} #"),
            (Finding::Stops { node, reason: "a".to_owned() }, "crash: n# stops: a"),
            (Finding::Panics { message: "panic: got 7 at a.rs:1".to_owned() }, "crash: panic: got [...] at a.rs:#"),
            (Finding::DeposedInCalm { leader: node, term: 2 }, "calm: DeposedInCalm"),
            (
                Finding::Leftovers { node, size: 2, name: "open reads".to_owned() },
                "leftovers: n# still has # open reads, and the core has long been idle",
            ),
            (
                Finding::Leftovers { node, size: 2, name: "claims".to_owned() },
                "leftovers: n# still has # claims, and the core has long been idle",
            ),
        ];
        for (finding, own) in &all {
            let failure = Failure::of(finding, "", 1, 0);
            let in_set_up = Failure::of(finding, " (in the set-up)", 1, 0);
            for (_, sentence) in &all {
                assert_eq!(failure.has_signature(sentence), sentence == own, "{}: {sentence}", failure.signature);
                assert!(!in_set_up.has_signature(sentence));
            }
            assert!(failure.renamed_from(own).is_some() && failure.renamed_from(&failure.signature).is_none());
        }
    }

    #[test]
    fn a_failure_that_a_release_has_stored_answers_to_the_signature_of_today() {
        let today = Failure::of(&Finding::TwoLeaders { term: 3, first: NodeId(0), second: NodeId(1) }, "", 1, 0);
        let signature = "election_safety: two leaders in term #: n# and n#".to_owned();
        let stored = Failure { signature, ..today.clone() };
        assert!(stored.has_signature(&today.signature) && stored.renamed_from(&today.signature).is_none());
        assert!(!stored.has_signature("election_safety/too_few_durable_votes"));
    }
}
