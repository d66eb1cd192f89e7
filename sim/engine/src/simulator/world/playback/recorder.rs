//! Records what a run does, step by step and with the causes, so that it can become a tape.

use std::collections::{BTreeMap, VecDeque};

use litemap::LiteMap;

use super::player::request;
use super::recording::{Cause, Recording, Reign, Step};
use crate::base::{HostSet, MAX_HOSTS, NodeId};
use crate::model::plan::decisions::Request;
use crate::model::plan::{Effect, Fault, Jitter};
use crate::simulator::subject::RequestId;

/// A recording that is being made.
#[derive(Clone, Debug)]
pub(super) struct Recorder {
    recording: Recording,
    /// Whether a step is under way. What a node sends and writes belongs to it.
    is_in_step: bool,
    /// By the slot of a message under way: the step that sent it, and its index among the messages of that step.
    letters: Vec<Option<(usize, usize)>>,
    /// By node, for each write under way: the step that started it, and its index among the writes of that step.
    writing: [VecDeque<(usize, usize)>; MAX_HOSTS],
    /// By the number of the fault: the step in which it was injected. If nodes crash together and restart one by one,
    /// each node has a step of its own.
    struck: LiteMap<(usize, Option<NodeId>), usize>,
    /// When each request was made, in ns.
    asked_ns: BTreeMap<Request, u64>,
    /// By request: the position in the client's stream of random numbers from which the command was drawn.
    commands: BTreeMap<RequestId, u64>,
    /// By node and request: the steps in which attempts arrived that the node has not answered.
    arrived: LiteMap<(NodeId, RequestId), VecDeque<usize>>,
}

impl Recorder {
    pub(super) fn new(jitter: Jitter) -> Self {
        Self {
            recording: Recording { jitter, ..Recording::default() },
            is_in_step: false,
            letters: Vec::new(),
            writing: std::array::from_fn(|_| VecDeque::new()),
            struck: LiteMap::new(),
            asked_ns: BTreeMap::new(),
            commands: BTreeMap::new(),
            arrived: LiteMap::new(),
        }
    }

    /// Hands over the recording.
    pub(super) fn take(&mut self) -> Recording {
        std::mem::take(&mut self.recording)
    }

    /// Begins a new step. It lasts until the event ends, or until the next step begins.
    pub(super) fn begin(&mut self, at_ns: u64, node: NodeId, cause: Cause) {
        self.recording.steps.push(Step::new(at_ns, node, cause));
        self.is_in_step = true;
    }

    pub(super) fn awaited_call_is_made(&mut self, wait: usize, kind: u32) {
        self.recording.last_call = Some((wait, kind));
    }

    /// The number of the step that was recorded last.
    fn last(&self) -> usize {
        self.recording.steps.len().saturating_sub(1)
    }

    /// The current step. `None` between two events.
    pub(super) fn step(&mut self) -> Option<&mut Step> {
        if self.is_in_step { self.recording.steps.last_mut() } else { None }
    }

    /// Called when an event is over, which also ends its step.
    pub(super) fn end_event(&mut self) {
        self.is_in_step = false;
    }

    /// Called when the recovery phase begins.
    pub(super) fn heals(&mut self) {
        debug_assert!(self.recording.until_healed.is_none(), "a run has one recovery phase");
        self.is_in_step = false;
        self.recording.until_healed = Some(self.recording.steps.len());
    }

    // ---- Nodes ----

    /// Called when a node starts: at the beginning of the run, or in the step that restarts it.
    pub(super) fn starts(&mut self, at_ns: u64, node: NodeId) {
        let restarted_by = match self.recording.steps.last() {
            Some(Step { cause: Cause::Start { restarted_by }, .. }) if self.is_in_step => *restarted_by,
            Some(_) if self.is_in_step => Some(self.last()),
            _ => None,
        };
        self.begin(at_ns, node, Cause::Start { restarted_by });
    }

    /// Called when the node has started. If it has sent and written nothing, like most nodes, its start is not recorded
    /// as a step.
    pub(super) fn has_started(&mut self) {
        if let Some(Step { cause: Cause::Start { restarted_by }, sent, writes_ns, .. }) = self.recording.steps.last()
            && sent.is_empty()
            && writes_ns.is_empty()
        {
            self.is_in_step = restarted_by.is_some();
            self.recording.steps.pop();
        }
    }

    // ---- Messages ----

    fn letter(&mut self, slot: u32) -> &mut Option<(usize, usize)> {
        let slot = slot as usize;
        self.letters.resize(self.letters.len().max(slot + 1), None);
        &mut self.letters[slot]
    }

    /// Called when a copy of the message that the current step sent last is stored in `slot` of the messages under way.
    pub(super) fn posted(&mut self, slot: u32) {
        let last = self.last();
        // Outside a step, this clears the entry of an earlier message that was never delivered.
        *self.letter(slot) = self.step().map(|step| (last, step.sent.len() - 1));
    }

    /// Called when the message in one slot gets a copy in another.
    pub(super) fn copied(&mut self, from_slot: u32, to_slot: u32) {
        if let Some(sent) = *self.letter(from_slot) {
            *self.letter(to_slot) = Some(sent);
        }
    }

    /// Called when the message in `slot` arrives.
    pub(super) fn delivered(&mut self, at_ns: u64, node: NodeId, slot: u32) {
        if let Some((step, sent)) = self.letter(slot).take() {
            self.begin(at_ns, node, Cause::Message { step, sent });
        }
    }

    // ---- Disks ----

    /// Called when the write that `node` started last takes time.
    pub(super) fn write_starts(&mut self, node: NodeId) {
        let last = self.last();
        let write = self.step().map_or(0, |step| step.writes_ns.len().saturating_sub(1));
        self.writing[node.index()].push_back((last, write));
    }

    /// Called when the write at `index` among the unfinished ones is durable, or has failed.
    pub(super) fn written(&mut self, at_ns: u64, node: NodeId, index: usize) {
        if let Some((step, write)) = self.writing[node.index()].remove(index) {
            self.begin(at_ns, node, Cause::Written { step, write });
        }
    }

    /// Called when `node` has crashed. It then has no unfinished writes, and answers none of its requests.
    pub(super) fn crashed(&mut self, node: NodeId) {
        self.writing[node.index()].clear();
        self.arrived.retain(|(at, _), _| *at != node);
    }

    // ---- Clients ----

    /// Called when a client sends `request`.
    pub(super) fn asked(&mut self, at_ns: u64, request: Request) {
        self.asked_ns.insert(request, at_ns);
    }

    /// Called when the command of request `id` is drawn from `position` in the client's random stream.
    pub(super) fn command(&mut self, id: RequestId, position: u64) {
        self.commands.insert(id, position);
    }

    /// Called when a request reaches `node`.
    pub(super) fn arrived(&mut self, at_ns: u64, node: NodeId, id: RequestId, attempt: u16) {
        let asked_ns = self.asked_ns.get(&request(id, attempt)).copied().unwrap_or(at_ns);
        let place = self.commands.get(&id).copied().unwrap_or(0);
        self.begin(at_ns, node, Cause::Request { id, attempt, place, asked_ns, answer_ns: None });
        let step = self.last();
        self.arrived.entry((node, id)).or_default().push_back(step);
    }

    /// Called when `node` answers request `id`. Returns the step in which the request arrived at the node, and the
    /// request.
    pub(super) fn answers(&mut self, node: NodeId, id: RequestId) -> Option<(usize, Request)> {
        let attempts = self.arrived.get_mut(&(node, id))?;
        let step = attempts.pop_front()?;
        if attempts.is_empty() {
            self.arrived.remove(&(node, id));
        }
        match self.recording.steps[step].cause {
            Cause::Request { attempt, .. } => Some((step, request(id, attempt))),
            _ => None,
        }
    }

    /// Records the latency of the answer to the request that arrived in `step`. `None` if the answer is lost.
    pub(super) fn answer_travels(&mut self, step: usize, travels_ns: Option<u64>) {
        if let Cause::Request { answer_ns, .. } = &mut self.recording.steps[step].cause {
            *answer_ns = travels_ns;
        }
    }

    // ---- Faults ----

    /// Called when `leader` has stated its election or a commit. Only its first commit is recorded.
    pub(super) fn leads(&mut self, at_ns: u64, leader: NodeId, is_elected: bool, commits: bool) {
        let reigns = &mut self.recording.reigns;
        if is_elected {
            reigns.push(Reign { leader, elected_ns: at_ns, commits_ns: None });
        }
        if let Some(reign) = reigns.last_mut().filter(|reign| commits && reign.leader == leader) {
            reign.commits_ns.get_or_insert(at_ns);
        }
    }

    pub(super) fn fault(&mut self, at_ns: u64, number: usize, fault: Fault) {
        self.begin(at_ns, NodeId(0), Cause::Fault(Box::new(fault)));
        self.struck.insert((number, None), self.last());
        self.recording.struck.push((number, at_ns));
    }

    /// Records the length of a fault, if it was not known when the fault was injected.
    pub(super) fn set_length(&mut self, number: usize, lasts_ns: u64) {
        let struck = self.struck.get(&(number, None)).map(|step| &mut self.recording.steps[*step].cause);
        if let Some(Cause::Fault(fault)) = struck {
            fault.set_lasts_ns(lasts_ns);
        }
    }

    /// Called when `node` crashes together with others, and will restart at a time of its own. That is recorded as a
    /// crash of this node alone.
    pub(super) fn crashes_with_others(&mut self, at_ns: u64, number: usize, node: NodeId, down_ns: u64) {
        let crash = Fault::new(HostSet::only(node), Effect::Crash, down_ns);
        self.fault(at_ns, number, crash);
        self.struck.insert((number, Some(node)), self.last());
    }

    /// Called when the fault is over. With a `node`, only that node restarts, of several that crashed together.
    pub(super) fn fault_ends(&mut self, at_ns: u64, number: usize, node: Option<NodeId>) {
        if let Some(step) = self.struck.get(&(number, node)) {
            self.begin(at_ns, NodeId(0), Cause::End { step: *step });
        }
    }
}
