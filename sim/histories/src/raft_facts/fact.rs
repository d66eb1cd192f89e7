//! What a server can say, and the format in which it does: `raft-fact: leader term=3 :end`.

use sim_engine::base::{Fingerprint, Role};

pub(super) const BEGIN: &str = sim_engine::base::logs::FACT_BEGINS;
/// It is a word of its own, so that the text after a cut is not taken for it.
pub(super) const END: &str = " :end";
pub(super) const NO_END: &str = "it does not end with ` :end`";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Role(Role),
    Voted,
    Appended,
    Committed,
    Applied,
    Snapshot,
    /// The leader gives up its term on purpose.
    Handover,
    /// The lines after this one are about another cluster.
    NewCluster,
    // Only patterns have the rest. They say nothing alone, and complete other facts.
    /// The server's current term.
    Term,
    /// The group that the line is about.
    Group,
    /// The server that has printed the line.
    Server,
    /// The cluster of this line and the following ones.
    Cluster,
    /// A candidate asks other servers for their votes, so it is no sole voter.
    Asks,
    /// The server names the leader of a term, and keeps its role.
    NamesLeader,
    /// A reply has raised the server's term. Up to version 3.2, etcd then names its sender as the leader.
    HearsReply,
    // The rest are remains of facts. They are only counted.
    /// A crash or a logger may have cut its line, or joined it with another. The text says what is wrong.
    Cut(&'static str),
    /// A fact with this name lacks its end, although its line has a line break.
    Unended(&'static str),
}

/// A kind of fact, and its fields other than those that all kinds have.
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
    Form { optional: &["leader", "last_index", "last_term"], ..role("follower", Role::Follower) },
    Form { name: "voted", kind: Kind::Voted, needed: &["term", "for"], optional: &[] },
    Form { name: "appended", kind: Kind::Appended, needed: &["index", "term"], optional: &["previous_term", "digest"] },
    Form { name: "committed", kind: Kind::Committed, needed: &["index"], optional: &["term", "in_term"] },
    Form { name: "applied", kind: Kind::Applied, needed: &["index"], optional: &["term", "in_term", "digest"] },
    Form { name: "snapshot", kind: Kind::Snapshot, needed: &["index"], optional: &["term", "in_term"] },
    Form { name: "handover", kind: Kind::Handover, needed: &["term"], optional: &[] },
    Form { name: "new-cluster", kind: Kind::NewCluster, needed: &[], optional: &[] },
];
/// The further kinds that users' patterns may have.
pub(super) const CONTEXTS: &[Form] = &[
    Form { name: "term", kind: Kind::Term, needed: &["term"], optional: &[] },
    Form { name: "group", kind: Kind::Group, needed: &["group"], optional: &[] },
    Form { name: "server", kind: Kind::Server, needed: &["server"], optional: &[] },
    Form { name: "cluster", kind: Kind::Cluster, needed: &["cluster"], optional: &[] },
];
/// The further kinds that the patterns of libraries may have.
pub(super) const OF_LIBRARIES: &[Form] = &[
    Form { name: "asks", kind: Kind::Asks, needed: &[], optional: &["term", "last_index", "last_term"] },
    Form { name: "names", kind: Kind::NamesLeader, needed: &["term", "leader"], optional: &[] },
    Form { name: "hears", kind: Kind::HearsReply, needed: &["term", "leader"], optional: &[] },
];

impl Kind {
    /// True if a line of this kind counts as a fact.
    pub(crate) fn is_fact(self) -> bool {
        self == Self::NamesLeader || self != Self::NewCluster && FORMS.iter().any(|form| form.kind == self)
    }

    /// Why the line cannot be read, if it may be cut.
    pub(super) fn cut(self) -> Option<&'static str> {
        match self {
            Self::Cut(why) => Some(why),
            Self::Unended(_) => Some(NO_END),
            _ => None,
        }
    }
}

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
        let common = ["server", "group", "cluster"].iter().filter(|field| !self.needed.contains(field));
        let all = || self.needed.iter().chain(self.optional).chain(common.clone()).copied();
        all().find(|field| is_same_name(field, name)).ok_or_else(|| {
            format!("`{}` has no field `{name:.40}`, only {}", self.name, all().collect::<Vec<_>>().join(", "))
        })
    }
}

/// A field is `None` if the server has not stated it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fact {
    pub kind: Kind,
    pub(crate) server: Option<String>,
    pub group: Option<String>,
    pub(crate) cluster: Option<String>,
    pub index: Option<u64>,
    /// With an `index`, the term of that entry. Otherwise that of the server.
    pub term: Option<u64>,
    pub previous_term: Option<u64>,
    /// The entry was committed in this term, or in an earlier one.
    pub in_term: Option<u64>,
    pub last_index: Option<u64>,
    pub last_term: Option<u64>,
    /// A hash of the digest that the server has printed.
    pub digest: Option<u64>,
    /// The server's own name for the candidate.
    pub candidate: Option<String>,
    /// Its name for the leader of `term`.
    pub leader: Option<String>,
    /// True if `server` or `cluster` is an id that a library has printed. Two servers may have the same by mistake, and
    /// the servers of one cluster different ones.
    pub(crate) has_library_id: bool,
    /// True if a pattern has found it.
    pub(super) is_matched: bool,
    /// The user's patterns that have found it, its server or its group. Each has [a bit](super::reader::Own::bit).
    pub(super) own_patterns: u64,
    /// True if nothing follows its term in its line.
    pub(super) ends_with_term: bool,
}

impl Fact {
    pub(super) fn new(kind: Kind) -> Self {
        Self {
            kind,
            server: None,
            group: None,
            cluster: None,
            index: None,
            term: None,
            previous_term: None,
            in_term: None,
            last_index: None,
            last_term: None,
            digest: None,
            candidate: None,
            leader: None,
            has_library_id: false,
            is_matched: false,
            own_patterns: 0,
            ends_with_term: false,
        }
    }

    pub(super) fn cut(why: &'static str) -> Self {
        Self::new(Kind::Cut(why))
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
        fact.check_needed().map(|()| fact)
    }

    /// `field` is in its [usual spelling](Form::field).
    pub(super) fn set(&mut self, field: &str, value: &str) -> Result<(), String> {
        let number = || match value {
            // Logs that count from 0 say so for "no entry".
            "-1" if matches!(field, "previous_term" | "last_index" | "last_term") => Ok(0),
            _ => value.parse().map_err(|_| format!("`{field}={value:.40}` is no number from 0 to 2^64 - 1")),
        };
        let is_nobody = || ["", "-1", "none", "null", "nil"].iter().any(|word| word.eq_ignore_ascii_case(value));
        let was_set = match field {
            "leader" if is_nobody() => false,
            _ if value.is_empty() => return Err(format!("`{field}` has no value")),
            "for" if is_nobody() => return Err(format!("`for={value}` is no vote")),
            "server" => self.server.replace(value.to_owned()).is_some(),
            "cluster" => self.cluster.replace(value.to_owned()).is_some(),
            "leader" => self.leader.replace(value.to_owned()).is_some(),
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

    pub(super) fn form(&self) -> &'static Form {
        let mut forms = FORMS.iter().chain(CONTEXTS).chain(OF_LIBRARIES);
        forms.find(|form| form.kind == self.kind).expect("only the remains of facts have no form")
    }

    pub fn kind_name(&self) -> &'static str {
        self.form().name
    }

    /// The name that the user gives to its cluster.
    pub(crate) fn stated_cluster(&self) -> Option<&String> {
        self.cluster.as_ref().filter(|_| !(self.kind == Kind::Cluster && self.has_library_id))
    }

    pub(super) fn check_needed(&self) -> Result<(), String> {
        let form = self.form();
        let lacks = [("term", self.term.is_none()), ("index", self.index.is_none()), ("for", self.candidate.is_none())];
        match lacks.iter().find(|(field, lacks)| *lacks && form.needed.contains(field)) {
            Some((field, _)) => Err(format!("`{}` needs the field `{field}`", form.name)),
            None => Ok(()),
        }
    }
}
