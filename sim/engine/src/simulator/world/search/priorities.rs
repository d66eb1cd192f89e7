//! Chains of events and their random priorities, for [`Pct`]. In a chain, each event has caused the next one. At a
//! *change point*, the chain that is next drops behind all others.
//!
//! Timers fire again and again, and clients never stop sending requests. With fixed priorities, the first of these
//! chains would keep everything below it from happening. So a run consists of rounds. An event that is many steps away
//! from the beginning of its round waits for the next one, in which all priorities are drawn anew. Within a round, the
//! order is free.

use std::collections::BTreeMap;

use crate::base::{Choice, NodeId};
use crate::model::plan::Pct;

/// An event that is more steps than this away from the beginning of the round waits for the next one. An election with
/// pre-votes and durable votes, and a first commit, take a dozen steps.
const STEPS_PER_ROUND: u32 = 16;
/// A timer that fires counts as this many steps, so it fires up to three times a round. So the second election of a
/// candidate may overtake messages of its first one.
const STEPS_PER_FIRING: u32 = 6;

/// The priority of a chain. The highest one is next. Events with equal priorities happen in the order in which they
/// were caused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Priority {
    /// Waits for the next round.
    Late,
    /// Fell behind at the change point with this number.
    Fallen(u32),
    /// A random priority.
    Drawn(u64),
}

/// The priority of an event's chain, and the number of steps since the beginning of the round.
#[derive(Clone, Copy, Debug)]
struct Standing {
    priority: Priority,
    steps: u32,
}

/// What happens next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Turn<T> {
    /// An event.
    Event(T),
    /// The deadline of a node.
    Timer(NodeId),
}

/// The events that wait, and the order in which they happen.
#[derive(Clone, Debug)]
pub(crate) struct Priorities<T> {
    /// By priority and age: each event, with its steps since the beginning of the round. The last entry is next.
    waiting: BTreeMap<(Priority, u64), (u32, T)>,
    /// By node.
    timers: Vec<Standing>,
    choice: Choice,
    /// The number of events after which the current chain falls behind, for each change point. `None` for one that is
    /// over.
    change_points: Vec<Option<u64>>,
    /// The event that was chosen last. Events that are added now were caused by it.
    last: Option<Standing>,
    chosen: u64,
    chains: u64,
}

impl<T> Priorities<T> {
    /// Begins with the timers of `nodes` only. All priorities are drawn from `choice`.
    pub(crate) fn new(pct: Pct, nodes: u8, mut choice: Choice) -> Self {
        let change_points = (1..pct.depth).map(|_| Some(choice.below(pct.events))).collect();
        let timers = vec![Standing { priority: Priority::Late, steps: 0 }; nodes.into()];
        let mut priorities =
            Self { waiting: BTreeMap::new(), timers, choice, change_points, last: None, chosen: 0, chains: 0 };
        for node in NodeId::all(nodes) {
            priorities.timers[node.index()].priority = priorities.draw();
        }
        priorities
    }

    /// The number of events that were chosen.
    pub(crate) fn chosen(&self) -> u64 {
        self.chosen
    }

    /// The number of chains so far.
    pub(crate) fn chains(&self) -> u64 {
        self.chains
    }

    /// Adds an event that was caused by the one chosen last.
    pub(crate) fn caused(&mut self, item: T) {
        let steps = self.last.map_or(0, |last| last.steps + 1);
        // Only the first event that the last one causes continues its chain. `Late` marks the priority as used.
        let continued = self.last.as_mut().map(|last| std::mem::replace(&mut last.priority, Priority::Late));
        let priority = match continued {
            _ if steps > STEPS_PER_ROUND => Priority::Late,
            Some(priority) if priority != Priority::Late => priority,
            _ => self.draw(),
        };
        self.insert(priority, steps, item);
    }

    /// Events that are added from now on were not caused by the one chosen last.
    pub(crate) fn interrupt(&mut self) {
        self.last = None;
    }

    /// Begins a new chain, and returns its priority.
    fn draw(&mut self) -> Priority {
        self.chains += 1;
        Priority::Drawn(self.choice.below(u64::MAX))
    }

    fn insert(&mut self, priority: Priority, steps: u32, item: T) {
        // The map is read from its end, so of two equal priorities the older event must have the larger key.
        let age = u64::MAX - self.chosen;
        let mut key = (priority, age);
        while self.waiting.contains_key(&key) {
            key.1 -= 1;
        }
        self.waiting.insert(key, (steps, item));
    }

    /// Chooses and removes the next event. It may also be the timer of a node for which `armed` returns true. `None` if
    /// there is neither.
    pub(crate) fn choose(&mut self, armed: impl Fn(NodeId) -> bool) -> Option<Turn<T>> {
        loop {
            let timer = (0..self.timers.len() as u8)
                .map(NodeId)
                .filter(|node| armed(*node))
                .max_by_key(|node| (self.timers[node.index()].priority, std::cmp::Reverse(*node)));
            let of_timer = timer.map(|node| self.timers[node.index()].priority);
            let of_event = self.waiting.last_key_value().map(|(key, _)| key.0);
            let highest = of_timer.max(of_event)?;
            if highest == Priority::Late {
                self.next_round();
                continue;
            }
            let timer = timer.filter(|_| of_timer > of_event);
            if let Some(number) = self.change_points.iter().position(|at| *at == Some(self.chosen)) {
                self.change_points[number] = None;
                self.fall(timer, Priority::Fallen(number as u32));
                continue;
            }
            self.chosen += 1;
            return self.take(timer);
        }
    }

    /// Gives the chain that would be next the priority `to`, behind all chains with a random one.
    fn fall(&mut self, timer: Option<NodeId>, to: Priority) {
        match timer {
            Some(node) => self.timers[node.index()].priority = to,
            None => {
                if let Some((_, (steps, item))) = self.waiting.pop_last() {
                    self.insert(to, steps, item);
                }
            }
        }
    }

    /// Fires the `timer`, or removes the event with the highest priority if there is none.
    fn take(&mut self, timer: Option<NodeId>) -> Option<Turn<T>> {
        if let Some(node) = timer {
            let standing = self.timers[node.index()];
            self.last = Some(standing);
            let steps = standing.steps + STEPS_PER_FIRING;
            let priority = if steps > STEPS_PER_ROUND { Priority::Late } else { self.draw() };
            self.timers[node.index()] = Standing { priority, steps };
            return Some(Turn::Timer(node));
        }
        let ((priority, _), (steps, item)) = self.waiting.pop_last()?;
        self.last = Some(Standing { priority, steps });
        Some(Turn::Event(item))
    }

    /// Begins the next round. All chains that have waited for it get new random priorities.
    fn next_round(&mut self) {
        for index in 0..self.timers.len() {
            let is_late = self.timers[index].priority == Priority::Late && self.timers[index].steps > 0;
            self.timers[index].steps = 0;
            if is_late {
                self.timers[index].priority = self.draw();
            }
        }
        for (_, (_, item)) in std::mem::take(&mut self.waiting).into_iter().rev() {
            let priority = self.draw();
            self.insert(priority, 0, item);
        }
    }
}
