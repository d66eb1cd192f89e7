//! The kinds of fields of a finding. The kind says how a field is shown, and what the finding concerns.

use std::fmt::Write;

use super::Finding;
use crate::base::{HostSet, NodeId, RequestId, in_ms};

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $type:ty;)*) => {
        pub(super) mod kinds {
            use super::{Call, Finding};
            use crate::base::{HostSet, Membership, NodeId, RequestId};

            $($(#[$doc])* pub(crate) type $kind = $type;)*
        }

        /// The kind of a field.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub(crate) enum FieldKind {
            $($kind,)*
        }

        /// A field of some finding.
        #[derive(Clone, Copy)]
        pub(super) enum Field<'a> {
            $($kind(&'a kinds::$kind),)*
        }
    };
}

kinds! {
    Host = NodeId;
    /// A host that the text names, but whose history the timeline need not show.
    Witness = NodeId;
    Hosts = HostSet;
    Members = Membership;
    Term = u64;
    /// An index of the log whose history explains the finding.
    Index = u64;
    /// Any other number.
    Number = u64;
    /// In nanoseconds.
    Time = u64;
    Request = RequestId;
    /// The requests of a history that show the finding. They are not in its text.
    Calls = Vec<Call>;
    /// The name of one of the subject's own checkers. It is not in the text either.
    Checker = &'static str;
    /// A word for a thing, such as a unit or an operation.
    Name = String;
    /// A text that the simulator writes to distinguish different causes of the same finding. The signature has its
    /// first line.
    Cause = String;
    /// Further lines that the simulator writes. Each begins with a line break.
    Lines = String;
    /// Text from the subject, a server or a workload, which may mention hosts, terms and indexes. The signature has
    /// its first line.
    Foreign = String;
    /// A finding that is a part of this one. The signature names it.
    Part = Box<Finding>;
    /// A finding that only adds details to this one. The signature leaves it out.
    Clause = Box<Finding>;
}

/// A request in a history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Call {
    /// The events of its arrival and of its answer.
    pub events: [Option<u64>; 2],
    /// The request that wrote the value in its answer.
    pub writer: Option<RequestId>,
}

/// What a finding is about. Each list is in the order of the finding's fields.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Concerns {
    pub hosts: Vec<NodeId>,
    pub terms: Vec<u64>,
    pub indexes: Vec<u64>,
    pub requests: Vec<RequestId>,
    pub calls: Vec<Call>,
    /// True if the messages that a node has heard from a leader matter.
    pub is_about_hearing: bool,
    pub awaited: Option<Awaited>,
}

/// What a client or an operator is waiting for when a Raft is stuck.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Awaited {
    /// The Raft must carry out some request.
    Answer,
    /// The Raft must finish a membership change or a transfer of leadership.
    Operation,
}

impl Concerns {
    fn add_hosts(&mut self, hosts: HostSet) {
        self.hosts.extend(hosts.iter());
    }
}

impl Finding {
    /// Adds the hosts, terms, indexes and requests of this finding and of its parts to `all`. The callback `mentions`
    /// adds what a foreign text mentions.
    pub fn add_concerns(&self, all: &mut Concerns, mentions: &dyn Fn(&str, &mut Concerns)) {
        self.with_parts(&mut |code, fields| {
            all.is_about_hearing |= code.is_about_hearing();
            all.awaited = all.awaited.or(code.awaited());
            for field in fields {
                match *field {
                    Field::Host(host) => all.hosts.push(*host),
                    Field::Hosts(hosts) => all.add_hosts(*hosts),
                    Field::Members(membership) => all.add_hosts(membership.members().into()),
                    Field::Term(term) => all.terms.push(*term),
                    Field::Index(index) => all.indexes.push(*index),
                    Field::Request(id) => all.requests.push(*id),
                    Field::Calls(calls) => all.calls.extend(calls),
                    Field::Foreign(text) => mentions(text, all),
                    Field::Part(part) | Field::Clause(part) => part.add_concerns(all, mentions),
                    Field::Witness(_) | Field::Number(_) | Field::Time(_) => {}
                    Field::Checker(_) | Field::Name(_) | Field::Cause(_) | Field::Lines(_) => {}
                }
            }
        });
    }

    /// What is wrong, for people: the text of its code, filled with its fields. The first line stands alone.
    pub fn text(&self) -> String {
        let mut text = String::new();
        self.with_parts(&mut |code, fields| {
            let mut rest = code.row().text;
            while let Some((before, (hole, after))) =
                rest.split_once('{').and_then(|(before, hole)| Some((before, hole.split_once('}')?)))
            {
                let (name, part) = hole.split_once('.').unwrap_or((hole, ""));
                text += before;
                if let Some(index) = code.fields().iter().position(|(field, _)| *field == name) {
                    fields[index].write(&mut text, part);
                }
                rest = after;
            }
            text += rest;
        });
        text
    }
}

impl Field<'_> {
    /// Appends the value of this field to `text`. `part` is the suffix of the placeholder, such as `client` in
    /// `{id.client}`, or empty. Only requests use it.
    fn write(self, text: &mut String, part: &str) {
        let _ = match self {
            Self::Host(host) | Self::Witness(host) => write!(text, "{host}"),
            Self::Hosts(hosts) => write!(text, "{hosts:?}"),
            Self::Members(membership) => write!(text, "{membership}"),
            Self::Term(number) | Self::Index(number) | Self::Number(number) => write!(text, "{number}"),
            Self::Time(ns) => text.write_str(&in_ms(*ns)),
            Self::Request(id) => write!(text, "{}", if part == "client" { id.shown().0 } else { id.shown().1 }),
            Self::Name(words) | Self::Cause(words) | Self::Lines(words) | Self::Foreign(words) => text.write_str(words),
            Self::Checker(name) => text.write_str(name),
            Self::Part(finding) | Self::Clause(finding) => text.write_str(&finding.text()),
            Self::Calls(_) => Ok(()),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_concerns_what_its_fields_and_those_of_its_parts_name() {
        let answer = Finding::VotesInSilence { candidate: NodeId(4), term: 8 }.boxed();
        let finding = Finding::ListensTooSoon { voter: NodeId(1), answer, led: 7 };
        let mut concerns = Concerns::default();
        finding.add_concerns(&mut concerns, &|_, _| {});
        let hosts = vec![NodeId(1), NodeId(4)];
        assert_eq!(concerns, Concerns { hosts, terms: vec![8, 7], is_about_hearing: true, ..Concerns::default() });
        assert!(finding.text().starts_with("n2 grants its vote to n5 in term 8, but"), "{}", finding.text());
    }

    #[test]
    fn braces_in_the_text_of_a_subject_stay_text() {
        let finding = Finding::Stops { node: NodeId(0), reason: "{node} } {".to_owned() };
        assert_eq!(finding.text(), "n1 stops: {node} } {");
    }
}
