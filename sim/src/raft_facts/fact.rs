//! What a server can say, and the format in which it does: `raft-fact: leader term=3 :end`.

use crate::base::{Fingerprint, Role};

pub(super) const BEGIN: &str = "raft-fact:";
/// It is a word of its own, so that the text after a cut is not taken for it.
pub(super) const END: &str = " :end";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Role(Role),
    Voted,
    Appended,
    Committed,
    Applied,
    Snapshot,
    /// The leader gives up its term on purpose.
    Handover,
    // Only patterns have the rest. They say nothing alone, and complete other facts.
    /// The server's current term.
    Term,
    /// The group that the line is about.
    Group,
    /// A candidate asks other servers for their votes, so it is no sole voter.
    Asks,
}

/// A kind of fact, and its fields other than `group`.
#[derive(Debug)]
pub(super) struct Form {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) needed: &'static [&'static str],
    optional: &'static [&'static str],
}

const LAST: &[&str] = &["last_index", "last_term"];
const fn role(name: &'static str, role: Role) -> Form {
    Form { name, kind: Kind::Role(role), needed: &["term"], optional: LAST }
}

pub(super) const FORMS: &[Form] = &[
    role("leader", Role::Leader),
    role("candidate", Role::Candidate),
    role("pre-candidate", Role::PreCandidate),
    role("follower", Role::Follower),
    Form { name: "voted", kind: Kind::Voted, needed: &["term", "for"], optional: &[] },
    Form { name: "appended", kind: Kind::Appended, needed: &["index", "term"], optional: &["previous_term", "digest"] },
    Form { name: "committed", kind: Kind::Committed, needed: &["index"], optional: &["term", "in_term"] },
    Form { name: "applied", kind: Kind::Applied, needed: &["index"], optional: &["term", "in_term", "digest"] },
    Form { name: "snapshot", kind: Kind::Snapshot, needed: &["index"], optional: &["term", "in_term"] },
    Form { name: "handover", kind: Kind::Handover, needed: &["term"], optional: &[] },
];
/// The further kinds that users' patterns may have.
pub(super) const CONTEXTS: &[Form] = &[
    Form { name: "term", kind: Kind::Term, needed: &["term"], optional: &[] },
    Form { name: "group", kind: Kind::Group, needed: &["group"], optional: &[] },
];
pub(super) const ASKS: &Form = &Form { name: "asks", kind: Kind::Asks, needed: &[], optional: LAST };

/// True if two names differ at most in letter case, hyphens and underscores.
fn is_same_name(one: &str, other: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = u8> {
        name.bytes().filter(|byte| !matches!(byte, b'-' | b'_')).map(|byte| byte.to_ascii_lowercase())
    }
    letters(one).eq(letters(other))
}

impl Form {
    pub(super) fn named(name: &str, lists: &[&'static [Self]]) -> Result<&'static Self, String> {
        let all = || lists.iter().copied().flatten();
        all().find(|form| is_same_name(form.name, name)).ok_or_else(|| {
            format!("`{name:.40}` is none of {}", all().map(|form| form.name).collect::<Vec<_>>().join(", "))
        })
    }

    /// The usual spelling of one of its fields.
    pub(super) fn field(&self, name: &str) -> Result<&'static str, String> {
        let all = || self.needed.iter().chain(self.optional).chain(&["group"]).copied();
        all().find(|field| is_same_name(field, name)).ok_or_else(|| {
            format!("`{}` has no field `{name:.40}`, only {}", self.name, all().collect::<Vec<_>>().join(", "))
        })
    }
}

/// A field is `None` if the server has not stated it.
#[derive(Clone, Debug)]
pub(crate) struct Fact {
    pub(crate) kind: Kind,
    pub(crate) group: Option<String>,
    pub(crate) index: Option<u64>,
    /// With an `index`, the term of that entry. Otherwise that of the server.
    pub(crate) term: Option<u64>,
    pub(crate) previous_term: Option<u64>,
    /// The entry was committed in this term, or in an earlier one.
    pub(crate) in_term: Option<u64>,
    pub(crate) last_index: Option<u64>,
    pub(crate) last_term: Option<u64>,
    /// A hash of the digest that the server has printed.
    pub(crate) digest: Option<u64>,
    /// The server's own name for the candidate.
    pub(crate) candidate: Option<String>,
    /// True for a leader that may be a sole voter whose term is only in memory.
    pub(super) is_unproven: bool,
    /// True if a pattern has found it.
    pub(super) is_matched: bool,
    /// True if nothing follows its term in its line.
    pub(super) ends_with_term: bool,
}

impl Fact {
    pub(super) fn new(kind: Kind) -> Self {
        Self {
            kind,
            group: None,
            index: None,
            term: None,
            previous_term: None,
            in_term: None,
            last_index: None,
            last_term: None,
            digest: None,
            candidate: None,
            is_unproven: false,
            is_matched: false,
            ends_with_term: false,
        }
    }

    /// Reads the `text` between the two markers.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut words = text.split_ascii_whitespace();
        let form = Form::named(words.next().unwrap_or_default(), &[FORMS])?;
        let mut fact = Self::new(form.kind);
        for word in words {
            let (name, value) = word.split_once('=').ok_or_else(|| format!("`{word:.40}` is no name=value"))?;
            fact.set(form.field(name)?, value)?;
        }
        fact.check_needed(form).map(|()| fact)
    }

    /// `field` is in its [usual spelling](Form::field).
    pub(super) fn set(&mut self, field: &str, value: &str) -> Result<(), String> {
        let number = || match value {
            // Logs that count from 0 say so for "no entry".
            "-1" if matches!(field, "previous_term" | "last_index" | "last_term") => Ok(0),
            _ => value.parse().map_err(|_| format!("`{field}={value:.40}` is no number from 0 to 2^64 - 1")),
        };
        let was_set = match field {
            _ if value.is_empty() => return Err(format!("`{field}` has no value")),
            "for" if ["-1", "none", "null", "nil"].iter().any(|word| word.eq_ignore_ascii_case(value)) => {
                return Err(format!("`for={value}` is no vote"));
            }
            "group" => self.group.replace(value.to_owned()).is_some(),
            "for" => self.candidate.replace(value.to_owned()).is_some(),
            "digest" => self.digest.replace(Fingerprint::of(value)).is_some(),
            "index" => self.index.replace(number()?).is_some(),
            "term" => self.term.replace(number()?).is_some(),
            "previous_term" => self.previous_term.replace(number()?).is_some(),
            "in_term" => self.in_term.replace(number()?).is_some(),
            "last_index" => self.last_index.replace(number()?).is_some(),
            "last_term" => self.last_term.replace(number()?).is_some(),
            _ => unreachable!("no form has the field {field}"),
        };
        if was_set { Err(format!("it has `{field}` twice")) } else { Ok(()) }
    }

    pub(super) fn check_needed(&self, form: &Form) -> Result<(), String> {
        let lacks = [("term", self.term.is_none()), ("index", self.index.is_none()), ("for", self.candidate.is_none())];
        match lacks.iter().find(|(field, lacks)| *lacks && form.needed.contains(field)) {
            Some((field, _)) => Err(format!("`{}` needs the field `{field}`", form.name)),
            None => Ok(()),
        }
    }
}
