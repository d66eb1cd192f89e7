//! What the rules have found.

use std::sync::Arc;

use sim_engine::base::NodeId;
use sim_engine::model::findings::{Checked, Finding};
use sim_engine::simulator::trace::fact_counts::FactCounts;
use sim_engine::simulator::trace::quotes::{Place, Quote};

/// How a correct Raft could have left two contradicting lines in log files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Doubt {
    /// The lines of a restart between a request for votes and the win are lost.
    LostRestart,
    /// A sole voter came back in an earlier term, and those lines are lost.
    SoleVoter,
    /// A second vote was for the leader of its term, whose line is lost.
    LostLeader,
    /// A second vote was for the leader of its term, whose line has come late.
    LateWin,
    /// A second vote was for the leader of its term, whose id is not the one in the name of its source.
    GuessedId,
    /// One win is in two sources, in two forms.
    LoggedTwice,
    /// The server has lost its disk on purpose, and no line says so.
    Wipe,
    /// The two lines are not in their order. The contradiction is undecided.
    OrderOfLines,
    /// The two lines are in two sources, and the second may be the older one. The contradiction is undecided.
    OrderOfFiles,
}

#[derive(Clone, Debug)]
pub struct Contradiction {
    /// If the lines come from files, its hosts are 0 and 1, for the servers of the two quotes.
    pub finding: Box<Finding>,
    pub quotes: [Arc<Quote>; 2],
    pub doubt: Option<Doubt>,
}

impl Contradiction {
    /// True if its lines only suggest a lost log. A proven loss has a doubt, since it may be on purpose.
    #[cfg(feature = "check")]
    pub(super) fn is_suspected_loss(&self) -> bool {
        matches!(*self.finding, Finding::ReportsLostEntries { .. }) && self.doubt.is_none()
    }

    /// Each line with its place. One line can contradict itself.
    pub(crate) fn lines(&self) -> Vec<String> {
        let count = if Arc::ptr_eq(&self.quotes[0], &self.quotes[1]) { 1 } else { 2 };
        self.quotes[..count].iter().map(|quote| quote.shown()).collect()
    }
}

/// A line of a file that cannot be read, and that may hide a violation.
#[derive(Clone, Debug)]
pub struct Unread {
    pub quote: Arc<Quote>,
    pub why: &'static str,
    /// Otherwise it is a vote.
    pub is_win: bool,
    /// True if it can be read once no line may be missing.
    pub needs_all_lines: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Results {
    pub counts: FactCounts,
    /// The caller takes them.
    pub contradictions: Vec<Contradiction>,
    pub unread: Vec<Unread>,
}

/// The hosts by which a finding names the servers of two lines.
fn hosts_of(quotes: [&Arc<Quote>; 2]) -> (NodeId, NodeId) {
    let host = |place: u8| quotes[usize::from(place)].speaker.host().unwrap_or(NodeId(place));
    (host(0), host(1))
}

impl Results {
    /// A run goes on without the line, since its crashes cut many, and other runs make up for it.
    pub(super) fn add_unread(&mut self, unread: Unread) {
        self.unread.extend(unread.quote.speaker.host().is_none().then_some(unread));
    }

    /// Called for each `win` that is read. A rotated file may end with a part of a line that the next file has whole.
    pub(super) fn note_win(&mut self, win: &Quote) {
        self.unread.pop_if(|Unread { quote: cut, .. }| {
            let is_in_next_file = matches!((&cut.place, &win.place), (Place::Line(a, _), Place::Line(b, _)) if a != b);
            is_in_next_file && cut.speaker.source == win.speaker.source && win.text.starts_with(&cut.text)
        });
    }

    /// `finding` gets the hosts of the two `quotes`.
    pub(super) fn add(
        &mut self,
        quotes: [&Arc<Quote>; 2],
        doubt: Option<Doubt>,
        finding: &dyn Fn(NodeId, NodeId) -> Finding,
    ) {
        let (one, other) = hosts_of(quotes);
        let finding = finding(one, other).boxed();
        self.contradictions.push(Contradiction { finding, quotes: quotes.map(Arc::clone), doubt });
    }

    /// Adds what `rule` finds, if anything.
    pub(super) fn check(&mut self, quotes: [&Arc<Quote>; 2], rule: &dyn Fn(NodeId, NodeId) -> Checked) {
        let (one, other) = hosts_of(quotes);
        if let Err(finding) = rule(one, other) {
            self.contradictions.push(Contradiction { finding, quotes: quotes.map(Arc::clone), doubt: None });
        }
    }
}
