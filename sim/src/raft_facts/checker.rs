//! Compares the facts of all servers.
//!
//! Only two lines that contradict each other are a violation. No rule needs a clock, or the order of two servers'
//! lines, so runs and log files have the same rules.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::completeness::Completeness;
use super::counts::FactCounts;
use super::elections::Elections;
use super::entries::Entries;
use super::fact::{Fact, Kind};
use crate::base::{NodeId, Role, in_ms};
use crate::findings::{Checked, Finding};

/// Where a server has printed a line.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Place {
    /// Virtual time, in ns.
    Time(u64),
    /// The number of the line in its file.
    Line(u64),
}

/// The line of a fact.
#[derive(Debug)]
pub(super) struct Quote {
    pub(super) node: NodeId,
    place: Place,
    text: String,
}

impl Quote {
    pub(super) fn shown(&self) -> String {
        match self.place {
            Place::Time(ns) => format!("{} at {}: {}", self.node, in_ms(ns), self.text),
            Place::Line(number) => format!("{}:{number}: {}", self.node, self.text),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Contradiction {
    pub(crate) finding: Box<Finding>,
    quotes: [Arc<Quote>; 2],
}

impl Contradiction {
    /// The two lines, each with its server and its place.
    pub(crate) fn lines(&self) -> [String; 2] {
        [self.quotes[0].shown(), self.quotes[1].shown()]
    }
}

/// What the rules have found so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Results {
    pub(crate) counts: FactCounts,
    /// The caller takes them.
    pub(crate) contradictions: Vec<Contradiction>,
}

impl Results {
    pub(super) fn judge(&mut self, verdict: Checked, earlier: &Arc<Quote>, later: &Arc<Quote>) {
        if let Err(finding) = verdict {
            self.contradictions.push(Contradiction { finding, quotes: [Arc::clone(earlier), Arc::clone(later)] });
        }
    }
}

/// The rules for one Raft group.
#[derive(Clone, Debug, Default)]
struct Group {
    elections: Elections,
    entries: Entries,
    completeness: Completeness,
    /// The leaders that [may lead only in memory](Fact::is_unproven), by server and term. They count at the end, unless
    /// the server has come back in an earlier term.
    unproven: BTreeMap<(NodeId, u64), Arc<Quote>>,
}

/// The names of the servers must be [in use](crate::base::Names::enter) during all calls.
#[derive(Clone, Debug, Default)]
pub(crate) struct Checker {
    groups: BTreeMap<Option<String>, Group>,
    pub(crate) results: Results,
}

impl Checker {
    /// Takes what a [reader](super::Reader::read) has found.
    pub(crate) fn take(&mut self, node: NodeId, place: Place, fact: &Result<Fact, String>, text: String) {
        let (quote, results) = (&Arc::new(Quote { node, place, text }), &mut self.results);
        let fact = match fact {
            Ok(fact) => fact,
            Err(problem) => return results.counts.unreadable.count(&|| format!("{problem}: {}", quote.shown())),
        };
        results.counts.count(fact);
        let group = self.groups.entry(fact.group.clone()).or_default();
        match (fact.kind, fact.term, fact.index, &fact.candidate) {
            (Kind::Role(role), Some(term), ..) => {
                let later = (node, term.saturating_add(1))..=(node, u64::MAX);
                group.unproven.extract_if(later, |_, _| true).for_each(drop);
                if fact.is_unproven {
                    group.unproven.insert((node, term), Arc::clone(quote));
                } else if role == Role::Leader {
                    group.elections.leads(term, quote, results);
                    group.completeness.leads(term, fact, quote, results);
                }
            }
            (Kind::Voted, Some(term), _, Some(candidate)) => group.elections.voted(term, candidate, quote, results),
            (Kind::Appended, Some(term), Some(index), _) => group.entries.appended((index, term), fact, quote, results),
            (Kind::Committed | Kind::Applied | Kind::Snapshot, _, Some(index), _) => {
                group.entries.committed(index, fact, quote, results);
                group.completeness.committed(index, fact, quote, results);
            }
            _ => {}
        }
    }

    /// Called after the last line. Decides what has waited for a line that could excuse it.
    pub(crate) fn finish(&mut self) {
        for group in self.groups.values_mut() {
            for ((_, term), quote) in std::mem::take(&mut group.unproven) {
                group.elections.leads(term, &quote, &mut self.results);
            }
            group.elections.finish(&mut self.results);
            group.completeness.finish(&mut self.results);
        }
    }
}
