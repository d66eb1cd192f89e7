//! Moves through a run in both directions.
//!
//! No counter of instructions is needed. A [`Position`] is a scene, and the traps that have led from its start to the
//! instruction. To go back, one replay finds the last hit before the current position, and another one goes there.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use sim::command_line::stepping::Unstarted;

use super::replayer::{Halt, Order, Replayer, Until};
use crate::host::debugging::{Trap, register_words};
use crate::kernel::Id;
use crate::kernel::inspection::ServerProcess;

/// A search takes a turn for a spin if it halts so often with the same registers. A spin has no last hit.
const MAX_REPEATS: u32 = 100;

const DIFFERS: &str = "a replay has differed from the one before: has a program changed, or is it nondeterministic?";

#[derive(Clone, PartialEq, Eq, Default)]
pub(super) struct Position {
    scene: u64,
    /// From the start of the scene, go to so many hits of the first trap, then of the second, and so on.
    path: Vec<(Trap, u64)>,
}

impl Position {
    fn start_of(scene: u64) -> Self {
        Self { scene, path: Vec::new() }
    }

    fn follow(&mut self, halt: &Halt) {
        if self.scene != halt.scene.number {
            *self = Self::start_of(halt.scene.number);
        }
        match (self.path.last_mut(), halt.hits.first().filter(|_| halt.has_run)) {
            (Some((last, count)), Some(hit)) if last == hit => *count += 1,
            (_, hit) => self.path.extend(hit.map(|hit| (*hit, 1))),
        }
    }

    /// Removes the last hit, and returns its trap.
    fn pop(&mut self) -> Option<Trap> {
        let (trap, count) = self.path.pop()?;
        self.path.extend((count > 1).then_some((trap, count - 1)));
        Some(trap)
    }
}

pub(super) enum Problem {
    /// The user has pressed Ctrl-C.
    Interrupted,
    Fatal(String),
}

impl From<String> for Problem {
    fn from(problem: String) -> Self {
        Self::Fatal(problem)
    }
}

pub(super) struct Travel {
    run: Unstarted,
    processes: Vec<ServerProcess>,
    pub(super) replayer: Replayer,
    pub(super) position: Position,
    pub(super) halt: Halt,
    /// True if the user has pressed Ctrl-C, or gdb is gone.
    pub(super) interrupt: Arc<AtomicBool>,
}

/// Called at each halt of a search, before the [`Travel`] goes on.
type Visit<'a> = &'a mut dyn FnMut(&Travel);

impl Travel {
    pub(super) fn new(run: Unstarted, processes: Vec<ServerProcess>, start: Until) -> Result<Self, String> {
        let mut replayer = Replayer::new(run.clone(), processes.clone())?;
        let halt = replayer.go(Order::until(Until::Scene(0))).ok_or(DIFFERS)?;
        let position = Position::start_of(halt.scene.number);
        let mut travel = Self { run, processes, replayer, position, halt, interrupt: Arc::default() };
        travel.go_on_to(start).map(|()| travel)
    }

    /// Goes to the first instruction of the process, in a new replay.
    pub(super) fn restart(&mut self) -> Result<(), String> {
        (self.replayer, self.position) =
            (Replayer::new(self.run.clone(), self.processes.clone())?, Position::default());
        self.go(Order::until(Until::Scene(0)))
    }

    /// Returns false if the process has had no further halt, and the run has ended.
    pub(super) fn try_go(&mut self, order: Order) -> bool {
        let Some(halt) = self.replayer.go(order) else { return false };
        self.position.follow(&halt);
        self.halt = halt;
        true
    }

    fn go(&mut self, order: Order) -> Result<(), String> {
        if self.try_go(order) { Ok(()) } else { Err(DIFFERS.to_owned()) }
    }

    /// Goes forward, unless it is there already. If the process does not get that far, it goes to its last scene.
    pub(super) fn go_on_to(&mut self, until: Until) -> Result<(), String> {
        if until.is_reached(&self.halt.scene) || self.try_go(Order::until(until)) {
            return Ok(());
        }
        self.seek(&self.last_scene())
    }

    pub(super) fn last_scene(&self) -> Position {
        Position::start_of(self.replayer.turns.len() as u64)
    }

    /// Goes to `target` in a new replay. If a signal ends that turn before it begins, this ends in a later scene.
    pub(super) fn seek(&mut self, target: &Position) -> Result<(), String> {
        self.restart()?;
        if self.position.scene < target.scene {
            self.go(Order::until(Until::Scene(target.scene)))?;
        }
        for &(trap, count) in &target.path {
            (0..count).try_for_each(|_| self.go_in_turn(vec![trap]))?;
        }
        Ok(())
    }

    fn go_in_turn(&mut self, traps: Vec<Trap>) -> Result<(), String> {
        let scene = self.position.scene;
        self.go(Order { traps, ..Order::until(Until::Scene(scene + 1)) })?;
        if self.position.scene == scene { Ok(()) } else { Err(DIFFERS.to_owned()) }
    }

    fn check_interrupt(&self) -> Result<(), Problem> {
        if self.interrupt.load(Ordering::Relaxed) { Err(Problem::Interrupted) } else { Ok(()) }
    }

    /// Goes forward to the start of a scene, and halts at `traps` on the way.
    fn search_to_scene(&mut self, scene: u64, traps: &[Trap], visit: Visit<'_>) -> Result<(), Problem> {
        let (mut seen, mut spins) = (BTreeMap::new(), false);
        while self.position.scene < scene {
            self.check_interrupt()?;
            visit(self);
            let from = self.position.scene;
            let (until, traps) = if spins { (from + 1, Vec::new()) } else { (scene, traps.to_vec()) };
            self.go(Order { traps, interrupt: Some(self.interrupt.clone()), ..Order::until(Until::Scene(until)) })?;
            if self.position.scene != from {
                seen.clear();
            }
            let thread = self.halt.scene.thread;
            let registers = self.replayer.look(move |kernel| Some(register_words(&kernel.registers_of(thread).ok()?)));
            spins = *seen.entry(registers).and_modify(|count| *count += 1).or_insert(1) >= MAX_REPEATS;
        }
        Ok(())
    }

    /// The same up to the next hit of `goal`, which is in the current turn.
    fn search_to_hit(&mut self, goal: Trap, traps: &[Trap], visit: Visit<'_>) -> Result<(), Problem> {
        loop {
            self.check_interrupt()?;
            visit(self);
            self.go_in_turn([traps, &[goal]].concat())?;
            if self.halt.hits.contains(&goal) {
                return Ok(());
            }
        }
    }

    fn hits_among(&self, traps: &[Trap]) -> Vec<Trap> {
        self.halt.hits.iter().copied().filter(|hit| traps.contains(hit)).collect()
    }

    /// Goes to the last hit of one of `traps` before `from`, and returns it. For a watchpoint, that is before the
    /// instruction that has touched it. Without a hit, it goes to the start.
    pub(super) fn continue_back(&mut self, from: &Position, traps: &[Trap]) -> Result<Option<Trap>, Problem> {
        let mut last = None;
        let mut note = |travel: &Self, traps: &[Trap]| {
            // A breakpoint is first among the hits. It is about a later instruction than a watchpoint beside it.
            if let Some(hit) = travel.hits_among(traps).first() {
                last = Some((travel.position.clone(), *hit));
            }
        };
        self.restart()?;
        self.search_to_scene(from.scene, traps, &mut |travel| note(travel, traps))?;
        for &(goal, count) in &from.path {
            (0..count).try_for_each(|_| self.search_to_hit(goal, traps, &mut |travel| note(travel, traps)))?;
        }
        note(self, &watches(traps));
        match &last {
            Some((position, Trap::Watch { .. })) => _ = self.step_back_in_turn(position, &[])?,
            Some((position, _)) => self.seek(position)?,
            None => self.restart()?,
        }
        Ok(last.map(|(_, hit)| hit))
    }

    /// Goes to the last instruction of `thread` before `from`. Returns a watchpoint that this instruction touches, or
    /// else [`Trap::Step`]. If there is no such instruction, it goes to `from`.
    pub(super) fn step_back(&mut self, from: &Position, thread: Id, traps: &[Trap]) -> Result<Option<Trap>, Problem> {
        let mut turns = self.replayer.turns[..from.scene as usize].to_vec();
        if turns.pop() == Some(Some(thread)) && !from.path.is_empty() {
            return self.step_back_in_turn(from, &watches(traps)).map(Some);
        }
        for place in (0..turns.len()).rev().filter(|place| turns[*place] == Some(thread)) {
            let (scene, mut last) = (place as u64 + 1, None);
            self.seek(&Position::start_of(scene))?;
            self.search_to_scene(scene + 1, &[Trap::Step], &mut |travel| last = Some(travel.position.clone()))?;
            if let Some(position) = last {
                return Ok(self.seek(&position).map(|()| Some(Trap::Step))?);
            }
        }
        Ok(self.seek(from).map(|()| None)?)
    }

    fn step_back_in_turn(&mut self, from: &Position, watches: &[Trap]) -> Result<Trap, Problem> {
        let mut last = from.clone();
        let goal = last.pop().filter(|goal| *goal != Trap::Step || !watches.is_empty());
        self.seek(&last)?;
        let Some(goal) = goal else { return Ok(Trap::Step) };
        self.search_to_hit(goal, &[watches, &[Trap::Step]].concat(), &mut |travel| last.clone_from(&travel.position))?;
        let touched = self.hits_among(watches).pop();
        self.seek(&last)?;
        Ok(touched.unwrap_or(Trap::Step))
    }
}

pub(super) fn watches(traps: &[Trap]) -> Vec<Trap> {
    traps.iter().copied().filter(|trap| matches!(trap, Trap::Watch { .. })).collect()
}
