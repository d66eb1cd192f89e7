//! A server keeps what it has loaded at a start: its term, and its committed entries (Figure 2).
//!
//! Libraries log no vote and no acknowledgement once it is durable, so `promises.rs` has nothing to compare for them.
//! But they log what they load, and they complain if they miss entries. The commit index itself need not be durable.

use std::sync::Arc;

use super::fact::{Fact, Kind};
use super::results::{Doubt, Results};
use sim_engine::base::sorting;
use sim_engine::model::findings::Finding;
use sim_engine::simulator::trace::quotes::Quote;

#[derive(Clone, Debug)]
struct Line {
    /// Its place among the lines that are kept here.
    number: usize,
    group: Option<String>,
    quote: Arc<Quote>,
}

impl Line {
    /// True if the two lines may be of one server in one group, as far as they name either.
    fn may_be_with(&self, other: &Self) -> bool {
        let (own, others) = (&self.quote.speaker, &other.quote.speaker);
        let is_same_server = match own.name().zip(others.name()) {
            Some(_) => own.server == others.server,
            None => own.source == others.source,
        };
        is_same_server && self.group.as_ref().zip(other.group.as_ref()).is_none_or(|(own, others)| own == others)
    }

    /// The digits of the first date and time in it, such as `2027-01-04T12:00:00`.
    fn time(&self) -> Option<Vec<u8>> {
        const SHAPE: &[u8] = b"0000-00-00 00:00:00";
        let fits =
            |text: &&[u8]| text.iter().zip(SHAPE).all(|(byte, wanted)| byte.is_ascii_digit() == (*wanted == b'0'));
        let time = self.quote.text.as_bytes().windows(SHAPE.len()).find(fits)?;
        Some(time.iter().copied().filter(u8::is_ascii_digit).collect())
    }
}

/// What a server has loaded.
#[derive(Clone, Debug)]
struct Start {
    line: Line,
    term: Option<u64>,
    committed: u64,
    /// The index of its last entry, or of its snapshot.
    last_index: Option<u64>,
}

impl Start {
    /// Its term, and the higher one of the `earlier` start.
    fn lost_term(&self, earlier: &Self) -> Option<(u64, u64)> {
        self.term.zip(earlier.term).filter(|(found, durable)| found < durable)
    }

    /// Its last index, if that is below the commit index of the `earlier` start.
    fn lost_entries(&self, earlier: &Self) -> Option<u64> {
        self.last_index.filter(|last| *last < earlier.committed)
    }

    fn may_follow(&self, earlier: &Self) -> bool {
        self.lost_term(earlier).is_none() && self.lost_entries(earlier).is_none()
    }

    fn report_losses(&self, earlier: &Self, doubt: Doubt, results: &mut Results) {
        let quotes = [&earlier.line.quote, &self.line.quote];
        if let Some((found, durable)) = self.lost_term(earlier) {
            results.add(quotes, Some(doubt), &|_, node| Finding::RestartsInEarlierTerm { node, found, durable });
        }
        if let Some(last) = self.lost_entries(earlier) {
            let index = earlier.committed;
            results.add(quotes, Some(doubt), &|_, node| Finding::RestartsWithoutCommitted { node, last, index });
        }
    }
}

/// The starts of all servers of a cluster. They are few, and are compared at the end.
#[derive(Clone, Debug, Default)]
pub(super) struct Starts {
    all: Vec<Start>,
    wipes: Vec<Line>,
    /// The lines by which libraries say that entries are lost.
    complaints: Vec<Line>,
    lines: usize,
}

/// Stands for a start whose server may still say what else it has loaded.
#[derive(Clone, Copy, Debug)]
pub(super) struct Loading(usize);

impl Starts {
    /// `fact` is a start, a wipe or a complaint.
    pub(super) fn take(&mut self, fact: &Fact, quote: &Arc<Quote>) -> Option<Loading> {
        self.lines += 1;
        let line = Line { number: self.lines, group: fact.group.clone(), quote: Arc::clone(quote) };
        match fact.kind {
            Kind::Wiped => self.wipes.push(line),
            Kind::LostLog => self.complaints.push(line),
            _ if quote.speaker.server.is_none() => {}
            _ => {
                let (term, committed, last_index) = (fact.term, fact.index.unwrap_or(0), fact.last_index);
                self.all.push(Start { line, term, committed, last_index });
                return Some(Loading(self.lines));
            }
        }
        None
    }

    /// Takes the next `fact` of the server that is `loading`. Returns false once it has gone on to other things.
    pub(super) fn load(&mut self, loading: Loading, fact: &Fact, quote: &Quote) -> bool {
        let Ok(place) = self.all.binary_search_by_key(&loading.0, |start| start.line.number) else { return false };
        let start = &mut self.all[place];
        match (fact.kind, fact.index) {
            (Kind::Members, _) => {}
            (Kind::Snapshot, Some(index)) => {
                start.last_index = start.last_index.map(|last| last.max(index));
                start.committed = start.committed.max(index);
            }
            (Kind::Committed | Kind::Applied, Some(index)) => {
                // A follower may commit entries while it still writes them over others. Runs crash at such moments.
                let is_loaded = quote.speaker.host().is_none() || quote.text == start.line.quote.text;
                if is_loaded && Some(index) <= start.last_index {
                    start.committed = start.committed.max(index);
                }
            }
            _ => return false,
        }
        true
    }

    /// Forgets the starts in `source`. They may have read from the page cache what had never reached the disk.
    pub(super) fn lose_power(&mut self, source: usize) {
        self.all.retain(|start| start.line.quote.speaker.source != source);
    }

    /// `is_in_order` is true if the lines of each server are. `damaged` has the sources with damaged disks.
    pub(super) fn check(&self, is_in_order: bool, damaged: &[usize], results: &mut Results) {
        let speaker = |start: &Start| Arc::clone(&start.line.quote.speaker);
        let mut starts = Vec::from_iter(self.all.iter().filter(|start| !damaged.contains(&speaker(start).source)));
        let in_source = |start: &&Start| (start.line.group.clone(), speaker(start).source, speaker(start).server);
        sorting::sort_by_key(&mut starts, in_source);
        for own in starts.chunk_by(|one, other| in_source(one) == in_source(other)) {
            self.check_in_source(own, is_in_order, results);
        }

        // Starts without a term are those of hashicorp/raft, whose servers may have equal addresses on their hosts.
        starts.retain(|it| it.term.is_some() && speaker(it).host().is_none() && speaker(it).name().is_some());
        let named = |start: &&Start| (start.line.group.clone(), speaker(start).names.clone());
        sorting::sort_by_key(&mut starts, named);
        for own in starts.chunk_by_mut(|one, other| named(one) == named(other)) {
            self.check_across_sources(own, results);
        }

        // A damaged server may also lead, and so make others complain.
        for complaint in self.complaints.iter().filter(|it| damaged.is_empty() && !self.follows_wipe(it)) {
            let quotes = [&complaint.quote, &complaint.quote];
            results.add(quotes, Some(Doubt::Wipe), &|_, node| Finding::ReportsLostEntries { node });
        }
    }

    fn check_in_source(&self, starts: &[&Start], is_in_order: bool, results: &mut Results) {
        let is_repeated = |start: &Start| {
            let mut earlier = starts.iter().take_while(|it| it.line.number < start.line.number);
            start.line.time().is_some() && earlier.any(|it| it.line.quote.text == start.line.quote.text)
        };
        for_each_loss(starts, &mut |earlier, start| {
            let between = earlier.line.number..start.line.number;
            let is_wiped = self.wipes.iter().any(|it| between.contains(&it.number) && it.may_be_with(&start.line));
            if !is_wiped && !is_repeated(start) {
                let is_certain = is_in_order || !earlier.may_follow(start);
                start.report_losses(earlier, if is_certain { Doubt::Wipe } else { Doubt::OrderOfLines }, results);
            }
        });
    }

    /// Nothing proves which of two files is older. So times may clear the `starts` of one server, but fail none.
    fn check_across_sources(&self, starts: &mut [&Start], results: &mut Results) {
        if self.wipes.iter().any(|wipe| starts.iter().any(|start| wipe.may_be_with(&start.line))) {
            return;
        }
        if starts.iter().all(|start| start.line.time().is_some()) {
            sorting::sort_by_key(starts, |start| start.line.time());
        }
        for_each_loss(starts, &mut |earlier, start| {
            if earlier.line.quote.speaker.source != start.line.quote.speaker.source {
                start.report_losses(earlier, Doubt::OrderOfFiles, results);
            }
        });
    }

    /// A leader still counts the entries that a wiped server had acknowledged, until that server has caught up.
    fn follows_wipe(&self, complaint: &Line) -> bool {
        let is_before = |line: &Line| line.number < complaint.number && line.may_be_with(complaint);
        let Some(wipe) = self.wipes.iter().rfind(|wipe| is_before(wipe)) else { return false };
        let mut since = self.all.iter().filter(|start| start.line.number > wipe.number && is_before(&start.line));
        since
            .next()
            .is_none_or(|first| since.all(|it| it.line.group != first.line.group || it.committed <= first.committed))
    }
}

/// Calls `found` with an earlier start, and a later one that lacks what it had. The comparison then begins anew.
fn for_each_loss(starts: &[&Start], found: &mut dyn FnMut(&Start, &Start)) {
    let Some(mut most_committed) = starts.first().copied() else { return };
    for &[previous, start] in starts.array_windows() {
        let earlier = [most_committed, previous].into_iter().find(|earlier| !start.may_follow(earlier));
        earlier.inspect(|earlier| found(earlier, start));
        if earlier.is_some() || start.committed >= most_committed.committed {
            most_committed = start;
        }
    }
}
