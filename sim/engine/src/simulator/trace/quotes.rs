//! Who has printed a line, and where.
//!
//! Lines come from a *source*: a host of a run, a file with its rotated parts, or the lines with one prefix in a merged
//! stream. A source has one server, unless its lines name several.

use std::sync::Arc;

use crate::base::{NodeId, in_ms, visible};

#[derive(Clone, Debug, Default)]
pub struct Speaker {
    /// The number of its source.
    pub source: usize,
    /// The names of all sources, by their numbers. `None` if they are hosts.
    pub sources: Option<Arc<[String]>>,
    /// Equal for the lines of one server. `None` for an unattributed line, which may be of any server of its source.
    pub server: Option<usize>,
    /// What lines call that server, if any does. For an unattributed line, the names of all that it may be.
    pub names: Vec<String>,
    /// True if the user has chosen the name, so that votes and followers use it too.
    pub is_stated: bool,
}

impl Speaker {
    pub fn host(&self) -> Option<NodeId> {
        self.sources.is_none().then_some(NodeId(self.source as u8))
    }

    /// The name by which lines know it.
    pub fn name(&self) -> Option<&str> {
        self.names.first().filter(|_| self.server.is_some()).map(String::as_str)
    }

    pub fn source_name(&self) -> String {
        self.sources.as_ref().map_or_else(|| NodeId(self.source as u8).to_string(), |all| all[self.source].clone())
    }

    /// For reports.
    pub fn shown(&self) -> String {
        match self.name() {
            Some(name) => visible(&format!("{name:.80}")),
            None if self.server.is_none() => format!("a server of {}", self.source_name()),
            None => self.source_name(),
        }
    }

    /// True if `id` is its name, or a word of its source's name that tells it from other sources.
    pub fn is_called(&self, id: &str) -> bool {
        let has_id = |name: &String| {
            let is_word = |(start, _): (usize, &str)| {
                let (before, after) = (&name[..start], &name[start + id.len()..]);
                !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric)
            };
            name.match_indices(id).any(is_word)
        };
        self.name() == Some(id)
            || match &self.sources {
                Some(all) => has_id(&all[self.source]) && !all.iter().all(has_id),
                // Hosts count from 1, and the ids of their servers may count from 0.
                None => id.starts_with(char::is_alphabetic) && self.source_name().split('.').any(|part| part == id),
            }
    }

    /// False only if no name can stand for both.
    pub fn shares_a_name_with(&self, other: &Self) -> bool {
        let names = |it: &Self| if it.names.is_empty() { vec![it.source_name()] } else { it.names.clone() };
        let others = names(other);
        names(self).iter().any(|name| others.contains(name))
    }
}

/// Where a server has printed a line.
#[derive(Clone, Debug)]
pub enum Place {
    /// Virtual time, in ns.
    Time(u64),
    /// The name of a file, and the number of the line.
    Line(Arc<str>, u64),
}

/// The line of a fact.
#[derive(Debug)]
pub struct Quote {
    pub speaker: Arc<Speaker>,
    pub place: Place,
    pub text: String,
}

impl Quote {
    pub fn shown_place(&self) -> String {
        match &self.place {
            Place::Time(ns) => format!("{} at {}", self.speaker.source_name(), in_ms(*ns)),
            Place::Line(file, number) => format!("{file}:{number}"),
        }
    }

    pub fn shown(&self) -> String {
        format!("{}: {}", self.shown_place(), self.text)
    }

    /// True if the two wins of one term are certainly those of two servers. Two servers may have one id by mistake, so
    /// an id that a library prints in two sources means one server only if one line is a copy of the other.
    pub fn is_other_win_than(&self, other: &Self) -> bool {
        let (own, others) = (&self.speaker, &other.speaker);
        let are_attributed = own.server.is_some() && others.server.is_some();
        let [one, two] = [self, other].map(|it| it.text.trim_matches('.'));
        match () {
            _ if are_attributed && own.server == others.server => false,
            _ if own.source == others.source => are_attributed,
            _ if own.host().is_some() || !own.shares_a_name_with(others) => true,
            _ => are_attributed && !one.contains(two) && !two.contains(one),
        }
    }
}
