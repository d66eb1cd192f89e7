//! Log Matching and State Machine Safety (Figure 3). Each says that some value is the same in all lines that have it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::checker::{Quote, Results};
use super::fact::Fact;
use super::rules;
use crate::base::NodeId;
use crate::findings::{Checked, Finding};

/// The first value that a line has stated.
#[derive(Clone, Debug, Default)]
struct First(Option<(u64, Arc<Quote>)>);

impl First {
    /// `rule` gets `value` and the first one, and the server that has stated the first. Returns true if that is another
    /// server.
    fn compare(
        &mut self,
        value: Option<u64>,
        quote: &Arc<Quote>,
        results: &mut Results,
        rule: &dyn Fn((u64, u64), NodeId) -> Checked,
    ) -> bool {
        let Some(value) = value else { return false };
        let (known, first) = self.0.get_or_insert_with(|| (value, Arc::clone(quote)));
        results.judge(rule((value, *known), first.node), first, quote);
        first.node != quote.node
    }
}

/// By index and term: the digest of an appended entry, and its previous term. By index alone: the digest of the applied
/// entry, and the term of the committed one.
#[derive(Clone, Debug, Default)]
pub(super) struct Entries(BTreeMap<(u64, Option<u64>), [First; 2]>);

impl Entries {
    pub(super) fn appended(&mut self, at: (u64, u64), fact: &Fact, quote: &Arc<Quote>, results: &mut Results) {
        let ([digest, previous], node) = (self.0.entry((at.0, Some(at.1))).or_default(), quote.node);
        let is_compared = digest.compare(fact.digest, quote, results, &|both, _| rules::same_entry(node, at, both))
            | previous.compare(fact.previous_term, quote, results, &|both, _| rules::same_predecessor(node, at, both));
        results.counts.compared_entries += u64::from(is_compared);
    }

    pub(super) fn committed(&mut self, index: u64, fact: &Fact, quote: &Arc<Quote>, results: &mut Results) {
        let ([digest, term], node) = (self.0.entry((index, None)).or_default(), quote.node);
        let same_term = |(term, known), other| {
            rules::same_commit(node, index, (term, 0), (known, 0), || Finding::CommittedBy { other, known })
        };
        let same_digest = |(digest, known), other| match digest == known {
            true => Ok(()),
            false => Err(Finding::AppliesOtherEntry { node, index, other }.boxed()),
        };
        let is_compared = term.compare(fact.term, quote, results, &same_term)
            | digest.compare(fact.digest, quote, results, &same_digest);
        results.counts.compared_commits += u64::from(is_compared);
    }
}
