//! Makes a run follow given [`Decisions`] or a [`Timetable`], and records its steps.
//!
//! *Tape* here means those values. Higher layers read them from a file, and turn a recording into a new one.
//!
//! The simulator asks `TapedRun` about every decision that it takes, and tells it of every step. A run without a tape
//! has no `TapedRun`, which costs it one check at each of these places.

pub mod leeway;
mod player;
mod playing;
mod recorder;
pub mod recording;
pub mod timetable;

use std::sync::Arc;

use self::player::{Player, request};
use self::recorder::Recorder;
use self::recording::Cause;
use self::timetable::Timetable;
use crate::base::{Choice, NodeId};
use crate::model::plan::{Decision, Decisions, DiskPlan, Fault, LONGEST_NS, Operation};
use crate::simulator::subject::RequestId;
use crate::simulator::world::Arrivals;

/// How much earlier than its deadline a node may be woken, in ns.
pub(crate) const EARLY_NS: u64 = 16;

/// A tape that is played, and the recording of the run.
#[derive(Clone, Debug)]
pub(crate) struct TapedRun {
    player: Player,
    recorder: Recorder,
    /// Decides about messages and writes in place of the tape, until the faults end.
    timetable: Option<Timetable>,
    /// True while a story decides. Each message is then sent exactly once, each write waits, and a crash loses all
    /// waiting writes.
    pub(super) is_by_hand: bool,
}

/// The simulator calls each method when it takes that decision, or executes that event. `drawn` is what the seed
/// decides. It is used if the tape does not name the decision and leaves it to the seed.
impl TapedRun {
    fn new(decisions: Arc<Decisions>, timetable: Option<Timetable>) -> Self {
        Self { recorder: Recorder::new(decisions.jitter), player: Player::new(decisions), timetable, is_by_hand: false }
    }

    /// True if the tape names decisions, and the run has reached none of them.
    pub(super) fn is_ignored(&self) -> bool {
        self.player.is_ignored()
    }

    /// The decisions of the tape that the run has not reached.
    pub(super) fn unused(&self) -> Vec<Decision> {
        self.player.decisions.values.keys().copied().filter(|decision| !self.player.has_taken(*decision)).collect()
    }

    // ---- Nodes ----

    #[cold]
    pub(super) fn starts(&mut self, at_ns: u64, node: NodeId) {
        self.recorder.starts(at_ns, node);
    }

    #[cold]
    pub(super) fn has_started(&mut self) {
        self.recorder.has_started();
    }

    // ---- Deadlines ----

    /// When `node` notices its deadline, which is due at `due_ns`.
    #[cold]
    pub(super) fn alarm_ns(&self, node: NodeId, now_ns: u64, due_ns: u64) -> u64 {
        let is_lenient = self.timetable.as_ref().is_some_and(|timetable| timetable.is_lenient);
        if is_lenient { due_ns } else { self.player.alarm_ns(node, now_ns, due_ns) }
    }

    /// Called when `node` notices its deadline.
    #[cold]
    pub(super) fn noticed(&mut self, at_ns: u64, node: NodeId) {
        self.player.noticed(node);
        self.recorder.begin(at_ns, node, Cause::Timer);
    }

    // ---- Messages ----

    /// Called when a node sends a message, given by its sender, receiver and type. Returns the latencies of its copies.
    #[cold]
    pub(super) fn sent(&mut self, message: (NodeId, NodeId, u8), drawn: Arrivals, median_ns: u64) -> Arrivals {
        if let Some(step) = self.recorder.step() {
            step.sent.push(message);
            match &mut self.timetable {
                Some(timetable) if timetable.is_lenient => {
                    let usual = Arrivals { first_ns: Some(median_ns), ..Arrivals::default() };
                    return timetable.recorded_arrivals(message, step.at_ns).unwrap_or(usual);
                }
                Some(timetable) => return timetable.arrivals(message, step.at_ns),
                None => {}
            }
        }
        let drawn = if self.is_by_hand { Arrivals { first_ns: Some(median_ns), ..Arrivals::default() } } else { drawn };
        let arrivals = self.player.arrivals(message, drawn, median_ns);
        self.all_in_time(arrivals, median_ns)
    }

    /// Called when a copy of the last message is stored in `slot` of the messages under way.
    #[cold]
    pub(super) fn posted(&mut self, slot: u32) {
        self.recorder.posted(slot);
    }

    pub(super) fn copied(&mut self, from_slot: u32, to_slot: u32) {
        self.recorder.copied(from_slot, to_slot);
    }

    #[cold]
    pub(super) fn delivered(&mut self, at_ns: u64, node: NodeId, slot: u32) {
        self.recorder.delivered(at_ns, node, slot);
    }

    // ---- Disks ----

    /// Called when `node` starts a write. Returns how long it takes.
    #[cold]
    pub(super) fn write_ns(&mut self, node: NodeId, drawn_ns: u64, disk: DiskPlan) -> u64 {
        let write_ns = self.player.write_ns(node, if self.is_by_hand { LONGEST_NS } else { drawn_ns }, disk);
        let mut write_ns = self.in_time(write_ns, disk.write_ns.1);
        if let Some(step) = self.recorder.step() {
            match &mut self.timetable {
                Some(timetable) if timetable.is_lenient => {
                    let usual_ns = disk.write_ns.0.midpoint(disk.write_ns.1);
                    write_ns = timetable.recorded_write_ns(node, step.at_ns).unwrap_or(usual_ns);
                }
                Some(timetable) => write_ns = timetable.write_ns(node, step.at_ns),
                None => {}
            }
            step.writes_ns.push(write_ns);
        }
        write_ns
    }

    #[cold]
    pub(super) fn write_starts(&mut self, node: NodeId) {
        self.recorder.write_starts(node);
    }

    #[cold]
    pub(super) fn written(&mut self, at_ns: u64, node: NodeId, index: usize) {
        self.recorder.written(at_ns, node, index);
    }

    /// The number of unfinished writes that survive a crash, or the last log index that does. `max` means that all
    /// survive.
    #[cold]
    pub(super) fn left(&mut self, node: NodeId, drawn: u64, max: u64) -> u64 {
        let left = self.player.left(node, if self.is_by_hand { 0 } else { drawn }, max);
        if let Some(step) = self.recorder.step() {
            step.crashes.push((node, left));
        }
        left
    }

    /// The random numbers that decide how the disk of `node` is damaged.
    pub(super) fn damage(&mut self, node: NodeId, drawn: &Choice) -> Choice {
        let position = self.player.damage(node, drawn);
        if let Some(step) = self.recorder.step() {
            step.damages.push((node, position));
        }
        drawn.at_position(position)
    }

    #[cold]
    pub(super) fn crashed(&mut self, node: NodeId) {
        self.recorder.crashed(node);
    }

    // ---- Clients ----

    /// Whether clients make the requests of the tape, and no others.
    pub(super) fn has_all_requests(&self) -> bool {
        self.player.is_nothing_else()
    }

    /// Whether the tape has the client make the same request again. A tape does not name attempts that reach no node.
    pub(super) fn asks_again(&self, id: RequestId) -> bool {
        self.player.next_request(id.client).is_some_and(|(next, _)| next.number == id.number)
    }

    /// The random numbers from which the command of request `id` is drawn.
    pub(super) fn command(&mut self, id: RequestId, drawn: &Choice) -> Choice {
        let position = self.player.command(id, drawn);
        self.recorder.command(id, position);
        drawn.at_position(position)
    }

    /// The node that a client sends request `id` to.
    #[cold]
    pub(super) fn asks(&mut self, at_ns: u64, id: RequestId, attempt: u16, drawn: NodeId, nodes: u8) -> NodeId {
        let request = request(id, attempt);
        self.recorder.asked(at_ns, request);
        self.player.target(request, drawn, nodes)
    }

    /// The latency of a request, in ns. `None` if the request is lost.
    #[cold]
    pub(super) fn request_ns(&self, id: RequestId, attempt: u16, drawn: Option<u64>, median_ns: u64) -> Option<u64> {
        self.player.request_ns(request(id, attempt), drawn, median_ns)
    }

    /// The latency of the answer that `node` gives, in ns. `None` if the answer is lost.
    #[cold]
    pub(super) fn answer_ns(&mut self, node: NodeId, id: RequestId, drawn: Option<u64>, median_ns: u64) -> Option<u64> {
        let answered = self.recorder.answers(node, id);
        // In a story, no answer is lost.
        let drawn = drawn.or(self.is_by_hand.then_some(median_ns));
        let travels_ns = self.player.answer_ns(answered.map(|(_, request)| request), drawn, median_ns);
        if let Some((step, _)) = answered {
            self.recorder.answer_travels(step, travels_ns);
        }
        travels_ns
    }

    /// Called when a request reaches `node`.
    #[cold]
    pub(super) fn arrived(&mut self, at_ns: u64, node: NodeId, id: RequestId, attempt: u16) {
        self.recorder.arrived(at_ns, node, id, attempt);
    }

    // ---- Operators and faults ----

    pub(super) fn operation(&mut self, at_ns: u64, node: NodeId, operation: Operation) {
        self.recorder.begin(at_ns, node, Cause::Operation(operation));
    }

    /// Called when the fault with this `number` is injected.
    pub(super) fn fault(&mut self, at_ns: u64, number: usize, fault: Fault) {
        self.recorder.fault(at_ns, number, fault);
    }

    /// Called when a leader has stated its election or a commit.
    pub(super) fn leads(&mut self, at_ns: u64, leader: NodeId, is_elected: bool, commits: bool) {
        self.recorder.leads(at_ns, leader, is_elected, commits);
    }

    pub(super) fn set_length(&mut self, number: usize, lasts_ns: u64) {
        self.recorder.set_length(number, lasts_ns);
    }

    pub(super) fn crashes_with_others(&mut self, at_ns: u64, number: usize, node: NodeId, down_ns: u64) {
        self.recorder.crashes_with_others(at_ns, number, node, down_ns);
    }

    #[cold]
    pub(super) fn fault_ends(&mut self, at_ns: u64, number: usize, node: Option<NodeId>) {
        self.recorder.fault_ends(at_ns, number, node);
    }

    pub(crate) fn awaited_call_is_made(&mut self, wait: usize, kind: u32) {
        self.recorder.awaited_call_is_made(wait, kind);
    }

    /// Called when the recovery phase begins. From here on the seed decides, except for what is under way already.
    pub(super) fn heals(&mut self) {
        self.timetable = None;
        self.player.heals();
        self.recorder.heals();
    }

    #[cold]
    pub(super) fn end_event(&mut self) {
        self.recorder.end_event();
    }
}
