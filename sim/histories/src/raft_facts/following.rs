//! A server that has won a term follows only the winner of a later one. This is for libraries whose followers name
//! their leader, but no term.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::fact::Kind;
use super::ordered::Line;
use super::results::Results;
use sim_engine::base::Role;
use sim_engine::model::findings::Finding;
use sim_engine::simulator::trace::quotes::Quote;

#[derive(Clone, Debug)]
struct Win {
    term: u64,
    quote: Arc<Quote>,
    /// How often its source had been interrupted. A later crash may have lost the line of a later win.
    interruptions: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Following {
    /// The latest win of each server, by its name.
    wins: BTreeMap<String, Win>,
    /// For each leader, the latest term that one of its followers had won, and that follower's line.
    open: BTreeMap<String, (u64, Arc<Quote>)>,
}

impl Following {
    pub(super) fn take(&mut self, Line { fact, quote, interruptions, .. }: Line<'_>) {
        let Some(name) = quote.speaker.name() else { return };
        match (fact.kind, fact.term, &fact.leader) {
            (Kind::Role(Role::Leader), Some(term), _) => {
                self.wins.insert(name.to_owned(), Win { term, quote: Arc::clone(quote), interruptions });
            }
            (Kind::Follows, _, Some(leader)) if leader != name => {
                if let Some(own) = self.wins.get(name).filter(|own| own.interruptions == interruptions)
                    && self.open.get(leader).is_none_or(|(known, _)| *known < own.term)
                {
                    self.open.insert(leader.clone(), (own.term, Arc::clone(quote)));
                }
            }
            _ => {}
        }
    }

    /// A line of a win may be late, so this waits for the end. `interruptions` has the number of each source.
    pub(super) fn finish(&mut self, interruptions: &[u64], results: &mut Results) {
        for (leader, (term, follows)) in std::mem::take(&mut self.open) {
            let Some(win) = self.wins.get(&leader).filter(|win| win.term < term) else { continue };
            if interruptions.get(win.quote.speaker.source).copied().unwrap_or(0) == win.interruptions {
                let finding = |other, node| Finding::FollowsEarlierLeader { node, term, other, won: win.term };
                results.add([&win.quote, &follows], None, &finding);
            }
        }
    }
}
