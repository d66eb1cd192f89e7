//! What happened in a run: a hash of everything, and on request a record of every event with its cause.
//!
//! A normal run computes only the hash. A recorded run keeps a [`Record`] for each event. It also remembers for
//! everything that is still to happen, such as a message under way, which event caused it.

pub mod advice;
mod causes;
pub mod evidence;
pub mod fact_counts;
#[doc(hidden)]
pub mod history;
pub mod log_lines;
pub mod marks;
pub mod quotes;
mod record;
pub mod requests;
pub mod stages;
mod thinning;
pub mod totals;

// What the files of this layer and of higher ones import.
pub use self::history::{History, Puzzle, ShownRequest};
pub(crate) use self::history::{Judgement, Stamp};
pub use self::marks::Mark;
pub(crate) use self::marks::MarkCounts;
pub use self::thinning::Thinning;
pub use self::totals::{FeatureCounts, Totals};

pub(crate) use causes::Source;
pub use log_lines::lines_only_in;
pub use record::{Change, Details, LogDetails, Message, Record, Request, Sent, StateChange, What};
pub(crate) use record::{STALLED_WRITE, ShownFault};

use causes::Causes;
pub(crate) use record::Found;

use crate::base::logs::{self, Route};
use crate::base::{HostSet, Names, NodeId, push_to_long_list};
use crate::model::findings::Finding;
use crate::simulator::context::{Remark, RemarkKind};

/// The names of the hosts in a recorded run.
pub fn names_in(records: &[Record]) -> Names {
    records.first().map(|start| start.details.names.clone()).unwrap_or_default()
}

/// True if the roles and logs in a recorded run come from facts in log lines.
pub fn has_raft_facts(records: &[Record]) -> bool {
    records.first().is_some_and(|start| start.details.has_raft_facts)
}

/// The number of records at the start of two runs that are equal.
pub fn equal_records(first: &[Record], second: &[Record]) -> usize {
    first.iter().zip(second).take_while(|(one, other)| one == other).count()
}

/// The hash of a run and, where the run is recorded, its records.
#[derive(Clone, Debug, Default)]
pub struct Trace {
    hash: u64,
    pub(crate) events: u64,
    recorder: Option<Box<Recorder>>,
    /// Where the log lines of nodes go.
    pub log_route: Route,
    /// Set this before the recording begins, if it need not keep every record.
    pub thinning: Option<Thinning>,
}

/// More than the texts and lists of a usual record take.
const BYTES_OF_TEXTS: usize = 1_000;

/// A recorded run calls this with the number and the time in ns of each event, before a node handles it.
pub(crate) type EventBegins = extern "C" fn(u64, u64);

#[derive(Clone, Debug)]
struct Recorder {
    /// The record of event k is at index k, unless records were dropped.
    records: Vec<Record>,
    thinning: Option<Thinning>,
    /// The number of records that `thinning` has dropped.
    dropped: usize,
    causes: Causes,
    /// The links that were blocked after the last event.
    blocked: Vec<(NodeId, NodeId)>,
    closed: Vec<HostSet>,
    lines: log_lines::Store,
    event_begins: EventBegins,
}

impl Trace {
    /// A trace that keeps only the hash.
    pub(crate) fn new() -> Self {
        Self { log_route: Route::of_new_run(), ..Self::default() }
    }

    /// A new trace that keeps records.
    pub(crate) fn recording(&self, event_begins: EventBegins) -> Self {
        let ((records, dropped, causes, blocked, closed, lines), thinning) = (Default::default(), self.thinning);
        let recorder = Recorder { records, thinning, dropped, causes, blocked, closed, lines, event_begins };
        Self { recorder: Some(Box::new(recorder)), thinning, ..Self::default() }
    }

    /// True if some events have no record. The place of a record then does not tell its event.
    pub(crate) fn is_thinned(&self) -> bool {
        self.recorder.as_ref().is_some_and(|recorder| recorder.dropped > 0)
    }

    /// Makes room for the records of `events` more events, if the trace keeps them all. Returns false if the machine
    /// has too little memory.
    pub(crate) fn reserve(&mut self, events: usize) -> bool {
        let recorder = self.recorder.as_mut().filter(|recorder| recorder.thinning.is_none());
        recorder.is_none_or(|recorder| sim_system::reserve(&mut recorder.records, events, events * BYTES_OF_TEXTS))
    }

    /// The hash of the run so far. Two runs of one seed must have the same hash.
    pub(crate) fn hash(&self) -> u64 {
        // The low bits of the rolling hash are weak. One more multiplication spreads them.
        let mixed = (self.hash ^ self.hash >> 32).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        mixed ^ mixed >> 29
    }

    /// Mixes `value` into the rolling hash of the run. The order of the calls matters.
    #[inline]
    pub(crate) fn fold(&mut self, value: u64) {
        self.hash = (self.hash.rotate_left(5) ^ value).wrapping_mul(0x517C_C1B7_2722_0A95);
    }

    #[inline]
    pub fn is_recording(&self) -> bool {
        self.recorder.is_some()
    }

    /// Starts the record of the current event, which happens to `node` and was caused by `source`. Any further call
    /// during the same event adds a remark instead.
    #[inline]
    pub(crate) fn note(&mut self, at_ns: u64, node: Option<NodeId>, source: Source, what: impl FnOnce() -> What) {
        if let Some(recorder) = &mut self.recorder {
            recorder.note(self.events, at_ns, node, source, what);
        }
    }

    /// Adds a change to the record of the current event.
    #[inline]
    pub fn note_change(&mut self, change: impl FnOnce() -> Change) {
        if let Some(recorder) = &mut self.recorder {
            recorder.add(|record| record.changes.push(change()));
        }
    }

    /// Adds a remark to the record of the current event. `says` is called only if the run is recorded.
    pub fn remark(&mut self, says: impl FnOnce() -> String) {
        self.note_change(|| Change::Remark { says: says() });
    }

    /// Like [`remark`](Self::remark), for an event that even a short timeline shows.
    pub(crate) fn turning_point(&mut self, says: impl FnOnce() -> String) {
        self.note_details(|details| details.is_turning_point = true);
        self.remark(says);
    }

    /// Adds a sent message to the record of the current event.
    #[inline]
    pub(crate) fn note_sent(&mut self, sent: impl FnOnce() -> Sent) {
        if let Some(recorder) = &mut self.recorder {
            recorder.add(|record| record.sent.push(sent()));
        }
    }

    /// Adds a remark from inside a node to the record of the current event.
    pub(crate) fn note_remark(&mut self, Remark { kind, says }: Remark) {
        self.note_details(|details| details.has_inner_fault |= kind == RemarkKind::Fault);
        match kind {
            RemarkKind::Fault | RemarkKind::Other => self.remark(|| says),
            RemarkKind::AskedServer(node) => self.note_details(|details| _ = details.asked_server.get_or_insert(node)),
            RemarkKind::OnRequest(id) => self.note_details(|details| details.notes.push((id, says))),
        }
    }

    /// Keeps the finding of the failure with this `signature`, for its [slice](Slice).
    pub(crate) fn note_finding(&mut self, signature: &str, finding: Finding) {
        if let Some(start) = self.recorder.as_mut().and_then(|recorder| recorder.records.first_mut()) {
            start.details.finding =
                Found { signed: Some(Box::new((signature.to_owned(), finding))), ..Found::default() };
        }
    }

    /// Removes what `note_finding` has kept.
    pub(crate) fn take_finding(&mut self) -> Found {
        let start = self.recorder.as_mut().and_then(|recorder| recorder.records.first_mut());
        start.map(|start| std::mem::take(&mut start.details.finding)).unwrap_or_default()
    }

    pub(crate) fn restore_finding(&mut self, found: Found) {
        if let Some(start) = self.recorder.as_mut().and_then(|recorder| recorder.records.first_mut()) {
            start.details.finding = found;
        }
    }

    /// Keeps the log lines whose Raft facts contradict each other. Call it after `note_finding`,
    /// which clears them.
    pub fn note_quotes(&mut self, quotes: &[std::sync::Arc<quotes::Quote>]) {
        if let Some(start) = self.recorder.as_mut().and_then(|recorder| recorder.records.first_mut()) {
            start.details.finding.quotes = quotes.into();
        }
    }

    /// Changes the details in the record of the current event.
    #[inline]
    pub fn note_details(&mut self, change: impl FnOnce(&mut Details)) {
        if let Some(recorder) = &mut self.recorder {
            recorder.add(|record| change(&mut record.details));
        }
    }

    /// Adds the log of a node to the record of the current event.
    pub fn note_log(&mut self, log: LogDetails) {
        self.note_details(|details| details.logs.push(log));
    }

    /// Adds the start of a write to the record of the current event.
    #[inline]
    pub(crate) fn note_write(&mut self, node: NodeId) {
        if let Some(recorder) = &mut self.recorder {
            recorder.add(|record| record.details.writes.push(node));
        }
    }

    /// Adds what a node says that it is doing to the record of the current event.
    pub(crate) fn note_status(&mut self, node: NodeId, status: String) {
        if let Some(recorder) = &mut self.recorder {
            recorder.add(|record| {
                record.changes.push(Change::Remark { says: format!("{node}: {status}") });
                record.details.statuses.push((node, status));
            });
        }
    }

    /// Adds the `blocked` links to the record of the current event, if they have changed. They follow from `closed`.
    #[cold]
    pub(crate) fn note_blocked(&mut self, closed: &[HostSet], blocked: &dyn Fn() -> Vec<(NodeId, NodeId)>) {
        let Some(recorder) = self.recorder.as_mut().filter(|recorder| recorder.closed != closed) else { return };
        let blocked = blocked();
        closed.clone_into(&mut recorder.closed);
        if recorder.blocked != blocked {
            recorder.blocked.clone_from(&blocked);
            recorder.add(|record| record.details.blocked = Some(blocked));
        }
    }

    /// Called before `node` is started or stepped. Log lines are attributed to that node until the event ends or
    /// another node is entered.
    #[inline]
    pub(crate) fn enter_node(&self, node: NodeId) {
        if self.is_recording() && matches!(self.log_route, Route::Timeline) {
            logs::enter_node(node);
        }
    }

    /// Adds the pending log lines to the record of the current event. Needed after a panic, when `end_event` has not
    /// run.
    pub(crate) fn note_log_lines(&mut self) {
        if let Some(recorder) = &mut self.recorder {
            recorder.note_log_lines();
        }
    }

    /// True if a node has evaluated the arguments of a log line or a span for the timeline.
    pub fn has_logged(&self) -> bool {
        self.recorder.as_ref().is_some_and(|recorder| recorder.lines.is_used)
    }

    /// Remembers that the current event causes whatever comes from `source` later.
    #[inline]
    pub(crate) fn leads_to(&mut self, source: Source) {
        if let Some(recorder) = &mut self.recorder {
            recorder.causes.set(source, self.events);
        }
    }

    /// Forgets the causes of the unfinished writes of `node`, after a crash or a failed write.
    pub(crate) fn writes_are_over(&mut self, node: NodeId) {
        if let Some(recorder) = &mut self.recorder {
            recorder.causes.writes_are_over(node);
        }
    }

    /// Ends the record of the current event.
    #[inline]
    pub(crate) fn end_event(&mut self, at_ns: u64) {
        if let Some(recorder) = &mut self.recorder {
            recorder.end_event(self.events, at_ns, self.hash);
        }
    }

    /// Says in the record of the start why the run has no log lines.
    pub fn note_missing_log_lines(&mut self, why: &'static str) {
        self.note_in_start(&|details| details.lines.why_missing = Some(why));
    }

    /// Changes the details of record 0, the start of the nodes, which holds the data about the whole run.
    pub fn note_in_start(&mut self, change: &dyn Fn(&mut Details)) {
        if let Some(start) = self.recorder.as_mut().and_then(|recorder| recorder.records.first_mut()) {
            change(&mut start.details);
        }
    }

    /// The latest change of the current event.
    pub fn last_change(&mut self) -> Option<&mut Change> {
        self.recorder.as_mut()?.records.last_mut()?.changes.last_mut()
    }

    pub(crate) fn records(&self) -> &[Record] {
        self.recorder.as_ref().map_or(&[], |recorder| &recorder.records)
    }
}

/// Without this, the crate that drops a run would compile the destructors of records, perhaps without optimisation.
impl Drop for Recorder {
    #[inline(never)]
    fn drop(&mut self) {
        self.records.clear();
    }
}

impl Recorder {
    fn has_record_of(&self, event: u64) -> bool {
        (self.records.len() + self.dropped) as u64 > event
    }

    #[cold]
    fn note(&mut self, event: u64, at_ns: u64, node: Option<NodeId>, source: Source, what: impl FnOnce() -> What) {
        self.start_record(event, at_ns, node, source, what());
    }

    // Kept separate from the generic `note`, so that this body is compiled only once.
    #[inline(never)]
    fn start_record(&mut self, event: u64, at_ns: u64, node: Option<NodeId>, source: Source, what: What) {
        let cause = self.causes.take(source);
        if self.has_record_of(event) {
            if let Some(record) = self.records.last_mut() {
                record.details.is_turning_point |= what.is_turning_point();
                record.changes.push(Change::Remark { says: what.to_string() });
            }
            return;
        }
        (self.event_begins)(event, at_ns);
        if let Some(dropped @ 1..) = self.thinning.as_mut().map(|thinning| thinning.apply(&mut self.records)) {
            self.dropped += dropped;
            self.lines.oldest = 0;
        }
        push_to_long_list(
            &mut self.records,
            Record {
                event,
                at_ns,
                node,
                what,
                cause,
                changes: Vec::new(),
                sent: Vec::new(),
                details: Details::default(),
                hash: 0,
            },
        );
    }

    #[cold]
    fn add(&mut self, to: impl FnOnce(&mut Record)) {
        self.records.last_mut().map(to);
    }

    #[cold]
    fn end_event(&mut self, event: u64, at_ns: u64, hash: u64) {
        if !self.has_record_of(event) {
            self.note(event, at_ns, None, Source::Plan, || What::Lapses);
        }
        if let Some(record) = self.records.last_mut() {
            record.hash = hash;
        }
        self.note_log_lines();
    }

    fn note_log_lines(&mut self) {
        if let Some(lines) = logs::take() {
            self.lines.add(lines, &mut self.records);
        }
    }
}
