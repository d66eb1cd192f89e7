//! The cluster under an exhaustive search: a state, the moves that are possible from it, and what each move does.
//!
//! Time does not order the events here. Each node has a clock of its own, which moves only when the search chooses a
//! deadline of that node, and then shows the time of that deadline. So events on two different nodes commute. Messages
//! that are lost or cut off, and nodes that are paused, need no events: they are the moves that the search never
//! chooses.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use super::abstraction::State;
use super::parts::{Parts, SearchedObserver};
use super::undo::Changes;
use crate::base::logs::Route;
use crate::base::{Fingerprint, MAX_NODES, NodeId, NodeSet, catch_panic};
use crate::model::findings::Failure;
use crate::model::plan::{FaultClass, PlanError};
use crate::simulator::subject::{AnyPlan, Handle, Role, SearchedAdapter, SearchedSubject, check_invariant_is_asked};
use crate::simulator::texts::Caption;
use crate::simulator::trace::{EventBegins, Record, Source, What};
use crate::simulator::world::{Bounds, Checked, Checkers, Event, Letter, Move, NEVER, Plugins, Simulator};

/// The fault number of the crashes that the search makes. No fault of a plan has this number.
const CRASH: usize = usize::MAX - 1;

/// A state of the cluster, with everything that is under way.
pub struct Position<'a> {
    simulator: Simulator,
    adapter: Box<dyn SearchedAdapter + 'a>,
    /// The messages and writes under way, in the order in which they were started.
    pending: Vec<Pending>,
    /// The entries of `pending` from this index on were started by the last move.
    new_from: usize,
    /// The time of each node, in ns. The simulator's clock is set to it before anything happens to the node.
    times_ns: [u64; MAX_NODES],
    used: Used,
    fingerprints: Fingerprints,
    /// True if the subject shows the role of its nodes.
    shows_roles: bool,
    /// One for each move that can be taken back, the latest last.
    undos: Vec<Undo>,
    /// What these moves have removed from `pending`, each with its index there.
    removed: Vec<(usize, Pending)>,
    /// The state before each of these moves, at the index of its `Undo`. Copies beyond those are kept so that their
    /// memory can be reused.
    copies: Vec<StateCopy>,
    /// True if the current state is in `copies` too, because a move from it was taken back.
    has_copy: bool,
}

/// The fingerprints of the parts of a state. A move renews those of the parts that it changes.
#[derive(Clone, Copy)]
struct Fingerprints {
    /// Each node, with its disk and what it has shown.
    nodes: [u64; MAX_NODES],
    checkers: [u64; Parts::MAX],
    /// The view, without its nodes.
    view: u64,
}

/// What is saved once for all moves from a state.
struct StateCopy {
    simulator: Simulator,
    new_from: usize,
    times_ns: [u64; MAX_NODES],
    used: Used,
    fingerprints: Fingerprints,
}

/// What is needed to [take a move back](Position::undo), beside a [`StateCopy`] and what the adapter keeps.
struct Undo {
    changes: Changes,
    /// The length of [`Position::removed`] before the move.
    removed_from: usize,
}

/// How much of what is [limited](Bounds) has happened so far.
#[derive(Clone, Copy, Hash, Debug, Default)]
struct Used {
    commands: u32,
    operations: usize,
    crashes: u32,
    duplications: u32,
}

/// A message or a write that is under way.
#[derive(Clone, Debug)]
struct Pending {
    /// The node that receives the message, or that has started the write.
    node: NodeId,
    /// A hash of the message and its sender and receiver. 0 for a write.
    digest: u64,
    event: Event,
}

impl Drop for Position<'_> {
    fn drop(&mut self) {
        while self.adapter.restore() {}
        crate::simulator::world::nodes::machines::drop_copies(&mut *self.adapter);
    }
}

impl<'a> Position<'a> {
    /// The state after the start of all nodes. With `event_begins`, a record of every event is kept.
    pub fn start(
        plan: &AnyPlan,
        subject: &'a dyn SearchedSubject,
        event_begins: Option<EventBegins>,
        plugins: Plugins,
    ) -> Result<Self, PlanError> {
        let _log_route = Route::Nowhere.open();
        let mut simulator = Simulator::new(plan.clone(), 0, Checkers::default(), plugins)?;
        let _scope = simulator.enter();
        let mut adapter = subject.adapter(&plan.settings, plan.nodes);
        if let Some(event_begins) = event_begins {
            simulator.record(event_begins);
        }
        simulator.cluster.is_searched = true;
        simulator.is_plain = false;
        simulator.cluster.keeps_time = false;
        // The search chooses requests, operations and faults by itself.
        simulator.queue.drain(|_, _| {});
        simulator.links.stop_drawing();
        if let Err(message) = catch_panic(|| simulator.start_all(&mut *adapter)) {
            simulator.fail_with_panic(&message);
        }
        if simulator.failure.is_none() {
            check_invariant_is_asked(&simulator.cluster.subject, || adapter.invariant(simulator.cluster.running))?;
        }
        // Find out whether nodes show roles, and undo whatever the look at the first node has changed.
        adapter.save(NodeId(0), None, &VecDeque::new());
        let shows_roles = adapter.observe(NodeId(0)).is_some();
        adapter.restore();
        let mut position = Self {
            simulator,
            adapter,
            pending: Vec::new(),
            new_from: 0,
            times_ns: [0; MAX_NODES],
            used: Used::default(),
            fingerprints: Fingerprints { nodes: [0; MAX_NODES], checkers: [0; Parts::MAX], view: 0 },
            shows_roles,
            undos: Vec::new(),
            removed: Vec::new(),
            copies: Vec::new(),
            has_copy: false,
        };
        position.collect_pending();
        NodeId::all(plan.nodes).for_each(|node| position.take_fingerprint(node));
        position.take_shared_fingerprints(Parts::ALL, true);
        Ok(position)
    }

    pub fn failure(&self) -> Option<&Failure> {
        self.simulator.failure()
    }

    /// The record of every event. Empty unless the search is recorded.
    pub fn records(&self) -> &[Record] {
        self.simulator.records()
    }

    /// The number of terms that have had a leader.
    pub fn elections(&self) -> u64 {
        self.simulator.cluster.view.leaders.len() as u64
    }

    pub fn abstract_state(&self) -> State {
        self.simulator.abstract_state(&*self.adapter)
    }

    // ---- Possible moves ----

    /// Puts all moves into `moves` that are possible now and within `bounds`.
    pub fn moves(&self, bounds: &Bounds, moves: &mut Vec<Move>) {
        moves.clear();
        self.add_pending_moves(bounds, moves);
        let simulator = &self.simulator;
        for node in NodeId::all(simulator.cluster.plan.nodes) {
            self.add_moves_of_node(node, bounds, moves);
        }
        if self.used.operations < simulator.cluster.plan.operations.len() && simulator.current_leader().is_some() {
            moves.push(Move::Operate);
        }
    }

    /// Adds the messages that may arrive and the writes that may complete.
    fn add_pending_moves(&self, bounds: &Bounds, moves: &mut Vec<Move>) {
        for (index, pending) in self.pending.iter().enumerate().filter(|(_, pending)| self.is_up(pending.node)) {
            // Of several writes of a node, only the oldest can complete. Of several equal messages, it does not matter
            // which one arrives, so the first one is enough.
            if self.pending[..index].iter().any(|earlier| earlier.stands_for(pending)) {
                continue;
            }
            moves.push(Move::Happen(index as u16));
            if !pending.is_write() && self.used.duplications < bounds.duplications {
                moves.push(Move::HappenTwice(index as u16));
            }
        }
    }

    /// Adds what may happen to `node` itself: its deadline, a crash, a restart, or a client's request.
    fn add_moves_of_node(&self, node: NodeId, bounds: &Bounds, moves: &mut Vec<Move>) {
        let simulator = &self.simulator;
        let seen = simulator.cluster.seen(node);
        let writes = simulator.hosts[node].writes.len() as u8;
        let is_last_term = bounds.terms.is_some_and(|terms| seen.term_and_vote.term >= terms);
        if simulator.is_armed(node, self.times_ns[node.index()]) && (seen.role == Role::Leader || !is_last_term) {
            moves.push(Move::Timer(node));
        }
        if !self.is_up(node) {
            moves.push(Move::Restart(node));
            return;
        }
        if self.used.crashes < bounds.crashes {
            let min_surviving = if simulator.cluster.plan.disk.loses { 0 } else { writes };
            moves.extend((min_surviving..=writes).map(|surviving| Move::Crash(node, surviving)));
        }
        let may_ask = simulator.cluster.subject.has_clients && self.used.commands < bounds.commands;
        if may_ask && (seen.role == Role::Leader || !self.shows_roles) {
            moves.push(Move::Ask(node));
        }
    }

    fn is_up(&self, node: NodeId) -> bool {
        self.simulator.cluster.running.contains(node)
    }

    /// The node that a move happens on, and whether the move was possible before the last one too. `None` for a move
    /// that does not commute with moves on other nodes.
    pub fn node_of(&self, chosen: Move) -> Option<(NodeId, bool)> {
        match chosen {
            Move::Happen(index) | Move::HappenTwice(index) => {
                let index = usize::from(index);
                Some((self.pending[index].node, index < self.new_from))
            }
            Move::Timer(node) | Move::Crash(node, _) | Move::Restart(node) => Some((node, true)),
            // The order of clients' requests matters, whatever nodes they go to.
            Move::Ask(_) | Move::Operate => None,
        }
    }

    // ---- Making a move ----

    /// The only node that a move changes.
    fn changed_by(&self, chosen: Move) -> NodeId {
        match chosen {
            Move::Happen(index) | Move::HappenTwice(index) => self.pending[usize::from(index)].node,
            Move::Timer(node) | Move::Crash(node, _) | Move::Restart(node) | Move::Ask(node) => node,
            Move::Operate => self.simulator.current_leader().unwrap_or(NodeId(0)),
        }
    }

    /// Makes a move that can be taken back, unless the run fails.
    pub fn try_move(&mut self, chosen: Move) {
        if !std::mem::take(&mut self.has_copy) {
            self.copy_state();
        }
        let node = self.changed_by(chosen);
        let removed_from = self.removed.len();
        self.keep_removed_by(chosen);
        let message = self.removed.get(removed_from).and_then(|(_, pending)| pending.message());
        self.adapter.save(node, message, &self.simulator.hosts[node].writes);

        self.make(chosen);
        let before = &self.copies[self.undos.len()].simulator;
        let is_request = matches!(chosen, Move::Ask(_));
        let changes = self.simulator.changes_from(before, NodeSet::default().with(node), is_request);
        self.take_shared_fingerprints(changes.checkers, changes.view);
        self.undos.push(Undo { changes, removed_from });
    }

    /// Saves the current state in `copies`. Called before the first move from a state.
    fn copy_state(&mut self) {
        debug_assert!(self.undos.len() <= self.copies.len(), "each move that can be taken back has a copy");
        let Self { ref simulator, new_from, times_ns, used, fingerprints, .. } = *self;
        let Some(copy) = self.copies.get_mut(self.undos.len()) else {
            return self.copies.push(StateCopy {
                simulator: simulator.clone(),
                new_from,
                times_ns,
                used,
                fingerprints,
            });
        };
        // The old copy usually holds a similar state, so few checkers differ.
        let changes = simulator.changes_from(&copy.simulator, NodeSet::all(simulator.cluster.plan.nodes), true);
        copy.simulator.copy_from(simulator, changes);
        copy.new_from = new_from;
        copy.times_ns = times_ns;
        copy.used = used;
        copy.fingerprints = fingerprints;
    }

    /// Adds to `removed` what the move will take from `pending`, in the order that it has there.
    fn keep_removed_by(&mut self, chosen: Move) {
        match chosen {
            Move::Happen(index) => self.removed.push((index.into(), self.pending[usize::from(index)].clone())),
            Move::Crash(node, _) => {
                let pending = self.pending.iter().cloned().enumerate();
                self.removed.extend(pending.filter(|(_, pending)| pending.is_write_of(node)));
            }
            Move::HappenTwice(_) | Move::Timer(_) | Move::Restart(_) | Move::Ask(_) | Move::Operate => {}
        }
    }

    /// Takes the latest move back, if there is one.
    pub fn undo(&mut self) {
        let Some(Undo { changes, removed_from }) = self.undos.pop() else { return };
        self.adapter.restore();
        self.pending.truncate(self.new_from);
        for (index, pending) in self.removed.drain(removed_from..) {
            self.pending.insert(index, pending);
        }

        let copy = &self.copies[self.undos.len()];
        self.simulator.copy_from(&copy.simulator, changes);
        self.new_from = copy.new_from;
        self.times_ns = copy.times_ns;
        self.used = copy.used;
        self.fingerprints = copy.fingerprints;
        self.has_copy = true;
    }

    /// Makes a move that cannot be taken back. Only [`try_move`](Self::try_move) keeps the fingerprint up to date.
    pub fn make(&mut self, chosen: Move) {
        let node = self.changed_by(chosen);
        let _log_route = Route::Nowhere.open();
        let _scope = self.simulator.enter();
        self.simulator.trace.events += 1;
        self.new_from = self.pending.len();
        let mut result = Ok(());
        if let Err(message) = catch_panic(|| result = self.execute(chosen)) {
            return self.simulator.fail_with_panic(&message);
        }
        self.simulator.trace.end_event(self.simulator.cluster.now_ns);
        if let Err(violation) = result {
            self.simulator.fail(*violation);
        }
        self.collect_pending();
        if self.failure().is_none() {
            self.take_fingerprint(node);
        }
    }

    fn execute(&mut self, chosen: Move) -> Checked {
        match chosen {
            Move::Happen(index) => {
                let Pending { node, event, .. } = self.pending.remove(usize::from(index));
                self.new_from -= 1;
                self.set_time_of(node);
                self.simulator.execute(&mut *self.adapter, event)
            }
            Move::HappenTwice(index) => self.deliver_copy(index.into()),
            Move::Timer(node) => {
                let time_ns = &mut self.times_ns[node.index()];
                *time_ns = self.simulator.alarms.at_ns[node.index()].max(*time_ns);
                self.simulator.wake_up(&mut *self.adapter, *time_ns, node)
            }
            Move::Crash(node, surviving) => self.crash(node, surviving.into()),
            Move::Restart(node) => {
                self.set_time_of(node);
                let number = self.used.crashes as usize;
                let now_ns = self.simulator.cluster.now_ns;
                let ends = || What::FaultEnds { number, says: Caption::StartsAgain(node).text() };
                self.simulator.trace.note(now_ns, None, Source::Fault(CRASH), ends);
                self.simulator.restart(&mut *self.adapter, node, CRASH)
            }
            Move::Ask(node) => {
                self.used.commands += 1;
                self.set_time_of(node);
                let request = self.simulator.new_request(&mut *self.adapter, 0);
                self.simulator.trace_request(&*self.adapter, node, &request, false);
                self.simulator.step_with_request(&mut *self.adapter, node, 0, request)
            }
            Move::Operate => {
                let number = self.used.operations;
                self.used.operations += 1;
                if let Some(leader) = self.simulator.current_leader() {
                    self.set_time_of(leader);
                }
                self.simulator.operator_asks(&mut *self.adapter, number)
            }
        }
    }

    /// Lets a copy of the pending message at `index` arrive. The message itself stays under way.
    fn deliver_copy(&mut self, index: usize) -> Checked {
        self.used.duplications += 1;
        self.simulator.counts[FaultClass::Duplication] += 1;
        self.set_time_of(self.pending[index].node);
        let Event::Deliver { from, to, kind, letter } = &self.pending[index].event else { return Ok(()) };

        let (from, to, kind) = (*from, *to, *kind);
        let letter = Letter { message: self.adapter.copy_message(&letter.message), ..*letter };
        self.simulator.execute(&mut *self.adapter, Event::Deliver { from, to, kind, letter })
    }

    /// Crashes `node`. The oldest `surviving` of its unfinished writes are durable, and the others are lost.
    fn crash(&mut self, node: NodeId, surviving: usize) -> Checked {
        self.used.crashes += 1;
        self.set_time_of(node);
        let simulator = &mut self.simulator;
        let mut writes = std::mem::take(&mut simulator.hosts[node].writes);
        let lost = writes.len() - surviving;
        let number = self.used.crashes as usize - 1;
        let crashes = || What::Fault { number, says: Caption::Crashes { node, lost }.text() };
        simulator.trace.note(simulator.cluster.now_ns, None, Source::Fault(CRASH), crashes);
        simulator.counts[FaultClass::LostWrite] += u64::from(lost > 0);
        writes.drain(surviving..).for_each(|write| self.adapter.drop_write(write));
        for write in writes {
            simulator.store(&mut *self.adapter, node, write)?;
        }
        self.pending.retain(|pending| !pending.is_write_of(node));
        self.new_from = self.pending.len();
        self.simulator.crash(&mut *self.adapter, node, CRASH)
    }

    /// Sets the simulator's time to that of `node`, to which something happens next.
    fn set_time_of(&mut self, node: NodeId) {
        self.simulator.cluster.now_ns = self.times_ns[node.index()];
    }

    /// Empties the simulator's queue after a move. Messages between nodes and unfinished writes go to `pending`. All
    /// other events are dropped.
    fn collect_pending(&mut self) {
        let Self { simulator, adapter, pending, .. } = self;
        simulator.queue.drain(|_, event| {
            let (node, digest) = match &event {
                Event::Deliver { from, to, letter, .. } => {
                    let mut digest = Fingerprint::default();
                    (from, to).hash(&mut digest);
                    adapter.fingerprint_message(&letter.message, &mut digest);
                    (*to, digest.finish())
                }
                Event::Written { node, .. } => (*node, 0),
                _ => return,
            };
            pending.push(Pending { node, digest, event });
        });
    }

    // ---- Recognising a state ----

    /// Called when `node` has changed.
    fn take_fingerprint(&mut self, node: NodeId) {
        let mut fingerprint = Fingerprint::default();
        let index = node.index();
        self.adapter.fingerprint_node(node, &mut fingerprint);
        if self.is_up(node) {
            (self.simulator.alarms.at_ns[index] != NEVER).hash(&mut fingerprint);
        }

        let host = &self.simulator.hosts[node];
        host.writes.len().hash(&mut fingerprint);
        host.writes.iter().for_each(|write| self.adapter.fingerprint_write(write, &mut fingerprint));
        (&host.requests, host.operations, &self.simulator.cluster.view.nodes[node]).hash(&mut fingerprint);
        self.fingerprints.nodes[index] = fingerprint.finish();
    }

    /// Called when `checkers` have changed, and perhaps the view.
    fn take_shared_fingerprints(&mut self, checkers: Parts, has_view_changed: bool) {
        self.simulator.observer.fingerprint_parts(checkers, &mut self.fingerprints.checkers);
        if has_view_changed {
            self.fingerprints.view = Fingerprint::of(&self.simulator.cluster.view);
        }
    }

    /// The fingerprint of the whole state.
    pub fn fingerprint(&self) -> u64 {
        // The order of messages does not matter, and the digest of a write is 0.
        let messages = self.pending.iter().map(|pending| pending.digest).fold(0, u64::wrapping_add);
        let Fingerprints { nodes, checkers, view } = &self.fingerprints;
        let checkers = checkers.iter().copied().fold(0, u64::wrapping_add);
        // The history of the clients is left out. It is checked at the end of a run, which a search does not have, and
        // in a search no client repeats a request.
        Fingerprint::of((nodes, messages, view, checkers, self.used))
    }
}

impl Pending {
    fn message(&self) -> Option<&Handle> {
        let Event::Deliver { letter, .. } = &self.event else { return None };
        Some(&letter.message)
    }

    fn is_write_of(&self, node: NodeId) -> bool {
        self.node == node && self.is_write()
    }

    fn is_write(&self) -> bool {
        matches!(self.event, Event::Written { .. })
    }

    /// True if the search need not try `later`, which was started after this one: both are writes of the same node, or
    /// equal messages.
    fn stands_for(&self, later: &Self) -> bool {
        self.node == later.node
            && self.is_write() == later.is_write()
            && (self.is_write() || self.digest == later.digest)
    }
}
