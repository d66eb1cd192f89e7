//! Lets other threads run while one waits for them in a loop that counts, or in an interpreter.
//!
//! Such a loop makes no call, and no round is like another. Only real time reveals it, and real time must not reach a
//! run. So the run that meets it only learns an address in the loop, and [begins again](review). From the same turn on,
//! a breakpoint then counts the rounds, and parks the thread after each *slice* of them. That ends when its process
//! comes to rest.
//!
//! A long computation looks like a wait at first, and whether it is noticed depends on the speed of the machine. So a
//! new loop is on trial. A wait ends soon once others can run. A computation still needs all its rounds, which are more
//! than a trial allows, and the run begins again without that breakpoint. So the last attempt is the same on any
//! machine: it has breakpoints in the waits, and nowhere else. No tape needs to store them.
//!
//! A loop that has waited once probably waits again, so its breakpoint stays. An interpreter does ordinary work at the
//! same address. So a later use of the loop has only a few slices, and then runs without the breakpoint.
//!
//! A loop whose rounds are too long has no such address, or only that of an inner loop. Once it has outlasted
//! `longest_computation`, real time preempts it, and from then on every long turn on its machine. Only such a run may
//! not replay.

use std::cell::{Cell, LazyCell};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use sim::__private::{may_skip_busy_wait, note_preemption, review_run_with};
use sim::subject::servers::with_shared;
use xxhash_rust::xxh3::xxh3_64;

use super::scheduler::{On, Thread};
use super::{Ending, Id, Kernel, Limit};
use crate::host::{self, Breakpoints, Sighting, Stop};

/// The rounds of one slice. Each costs up to 0.1 ms of real time in a virtual machine.
const ROUNDS: u64 = 128;
/// A thread is parked for so long after its first slices. That doubles after so many, up to the longest rest.
const FIRST_REST_NS: u64 = 100_000;
const SLICES_TO_DOUBLE: u64 = 8;
const LONGEST_REST_NS: u64 = 1_000_000_000;
/// A trial has so many slices, which last for a minute. A loop that [persists](Sighting::persists) has more rounds.
const SLICES_OF_TRIAL: u64 = 160;
/// A loop with so many slices may explain a stall, since it may be a computation that its rests have slowed down.
const SLICES_OF_DOUBT: u64 = 64;
/// A later use of a loop has so many slices, which last for 50 ms.
const SLICES_OF_LATER_USE: u64 = 48;
/// A preempted thread is parked for as long as it has run, but at most for this long.
const LONGEST_PREEMPTION_NS: u64 = 20_000_000;
/// It ends the run once it has made no call for so many times `longest_computation`.
const ENDLESS: u64 = 2;
/// The processor has so many breakpoints.
const MAX_WATCHED: usize = 4;
/// A thread that has run for this long is worth a note.
const LONG_NS: u64 = 5_000_000_000;

/// What is known of a loop. A later one replaces an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Guess {
    Suspected,
    Computes,
    /// It has ended in its trial, or has outlasted `longest_computation`.
    Waits,
    /// As a wait, it has stalled the run. Its address may be that of a long inner loop.
    NeedsPreemption,
}

/// One turn of a thread, in all runs that have made the same calls up to it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    digest: u64,
    now_ns: u64,
    thread: Id,
    /// The hash of its path.
    program: u64,
}

#[derive(Clone, Copy, PartialEq)]
struct Loop {
    /// The seed of its machine.
    machine: u64,
    turn: Turn,
    address: u64,
}

/// What the runs of this process have learnt. It only saves them attempts.
struct Lessons {
    /// By the seed of the machine, and then by turn and address.
    of_machines: BTreeMap<u64, BTreeMap<(Turn, u64), Guess>>,
    /// By program and address, for all turns together.
    of_places: BTreeMap<(u64, u64), Guess>,
    count: u64,
}

fn lessons() -> MutexGuard<'static, Lessons> {
    static LESSONS: Mutex<Lessons> =
        Mutex::new(Lessons { of_machines: BTreeMap::new(), of_places: BTreeMap::new(), count: 0 });
    LESSONS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// It grows whenever a run begins again.
#[cfg(feature = "tools")]
pub(crate) fn lesson_count() -> u64 {
    lessons().count
}

impl Loop {
    fn learn(&self, guess: Guess) {
        let Lessons { of_machines, of_places, count } = &mut *lessons();
        let of_turn = of_machines.entry(self.machine).or_default().entry((self.turn, self.address)).or_insert(guess);
        let of_place = of_places.entry((self.turn.program, self.address)).or_insert(guess);
        (*of_turn, *of_place, *count) = (guess.max(*of_turn), guess.max(*of_place), *count + 1);
    }

    /// True if the run should begin again for a trial. The loop has taken `used_ns`, and the run before it `age_ns`.
    ///
    /// The trial of a computation repeats the run twice, and a large server has many long computations. So an unknown
    /// loop must first cost about as much as the run before it.
    fn deserves_trial(&self, used_ns: u64, age_ns: u64) -> bool {
        let Lessons { of_machines, of_places, .. } = &*lessons();
        let of_turn = of_machines.get(&self.machine).and_then(|turns| turns.get(&(self.turn, self.address)));
        match (of_turn, of_places.get(&(self.turn.program, self.address))) {
            (Some(Guess::Computes), _) | (_, Some(Guess::Computes)) => false,
            (_, Some(_)) => true,
            (_, None) => 2 * used_ns >= age_ns,
        }
    }

    /// Learns `guess`, and ends the run, which then begins again.
    fn void_run(&self, guess: Guess) -> Limit {
        self.learn(guess);
        with_shared(|attempt: &mut Attempt| attempt.is_void = true);
        review_run_with(review);
        Limit("a thread runs in a loop without a system call, and this run cannot begin again".to_owned())
    }
}

/// What the machines of a run share.
#[derive(Default)]
struct Attempt {
    is_void: bool,
    on_trial: Vec<Loop>,
    began: Option<Instant>,
}

impl Attempt {
    /// The real time since its first machine has started.
    #[expect(clippy::disallowed_methods, reason = "it decides only how soon a loop is learnt")]
    fn age_ns(&mut self) -> u64 {
        self.began.get_or_insert_with(Instant::now).elapsed().as_nanos() as u64
    }
}

/// Called when a run has ended. Returns true if it must begin again.
fn review() -> bool {
    let Attempt { is_void, on_trial, .. } = with_shared(std::mem::take::<Attempt>);
    // These have not shown that they wait. If one does, it will outlast `longest_computation`.
    on_trial.iter().filter(|_| !is_void).for_each(|open| open.learn(Guess::Computes));
    is_void || !on_trial.is_empty()
}

/// The loops of one machine.
pub(super) struct Loops {
    /// Those whose turn has not come yet.
    ahead: BTreeMap<(Turn, u64), Guess>,
    watched: Vec<Watched>,
    parked: Cell<Option<Parked>>,
    /// True once real time has preempted a thread.
    preempts: Cell<bool>,
}

/// Why a thread that does not just spin is parked.
#[derive(Clone, Copy)]
enum Parked {
    /// A slice of the loop at this place in `watched` has ended.
    AfterSlice(usize),
    /// Real time has preempted it, after so much CPU time.
    Preempted { used_ns: u64 },
}

/// A loop with a breakpoint.
struct Watched {
    known: Loop,
    process: Id,
    phase: Phase,
    /// Since its turn, or since the last rest of its process.
    rounds: Cell<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    OnTrial,
    Waits,
    /// Its first wait is over.
    Lingers,
}

impl Loops {
    pub(super) fn of_machine(seed: u64) -> Self {
        with_shared(|attempt: &mut Attempt| _ = attempt.age_ns());
        let mut ahead = lessons().of_machines.get(&seed).cloned().unwrap_or_default();
        ahead.retain(|_, guess| *guess != Guess::Computes);
        Self { ahead, watched: Vec::new(), parked: Cell::new(None), preempts: Cell::new(false) }
    }
}

impl Watched {
    fn has_breakpoint(&self) -> bool {
        self.phase != Phase::Lingers || self.rounds.get() < SLICES_OF_LATER_USE * ROUNDS
    }

    /// Called when the loop has ended by itself. With other arguments, a program may have the turn without the loop.
    fn acquit(&self) {
        if self.phase == Phase::OnTrial && self.rounds.get() >= ROUNDS {
            self.known.learn(Guess::Waits);
            with_shared(|attempt: &mut Attempt| attempt.on_trial.retain(|open| *open != self.known));
        }
    }
}

impl Kernel {
    fn turn_of(&self, thread: Id) -> Turn {
        let program = xxh3_64(self.processes[&self.threads[&thread].process].program.as_bytes());
        Turn { digest: self.digest, now_ns: self.now_ns, thread, program }
    }

    fn loop_at(&self, id: Id, address: u64) -> Loop {
        Loop { machine: self.seed, turn: self.turn_of(id), address }
    }

    /// Called before each turn of a thread. A runtime may move a loop to another thread, so the process is watched.
    pub(super) fn watch_loops(&mut self, id: Id) {
        if self.loops.ahead.is_empty() {
            return;
        }
        let turn = self.turn_of(id);
        while let Some((&key, &guess)) = self.loops.ahead.range((turn, 0)..=(turn, u64::MAX)).next() {
            self.loops.ahead.remove(&key);
            if guess == Guess::NeedsPreemption {
                self.loops.preempts.set(true);
                continue;
            }
            let (known, process) = (self.loop_at(id, key.1), self.threads[&id].process);
            let watched = &mut self.loops.watched;
            let is_full = watched.iter().filter(|other| other.process == process).count() >= MAX_WATCHED;
            let makes_room = |other: &Watched| is_full || other.known.address == known.address;
            watched.retain(|other| !(other.process == process && other.phase == Phase::Lingers && makes_room(other)));
            let phase = if guess == Guess::Suspected { Phase::OnTrial } else { Phase::Waits };
            watched.push(Watched { known, process, phase, rounds: Cell::new(0) });
        }
    }

    /// Like [`host::run`]. The thread is also parked at the end of a slice.
    pub(crate) fn run_thread(&self, id: Id, mut signal: i32) -> Result<Option<Stop>, Limit> {
        let Thread { tracee, process, has_spun, .. } = self.threads[&id];
        let times = (self.hardware.longest_computation_ns, has_spun);
        let age_ns = LazyCell::new(|| with_shared(Attempt::age_ns));
        let run = |signal| host::run(tracee, signal, times, &|sighting| self.judge_long_turn(id, sighting, *age_ns));
        let own = self.loops.watched.iter().enumerate().filter(|(_, watched)| watched.process == process);
        let own: Vec<(usize, &Watched)> = own.filter(|(_, watched)| watched.has_breakpoint()).collect();
        if own.is_empty() {
            return run(signal);
        }
        let breakpoints = Breakpoints::set(tracee, own.iter().map(|(_, watched)| watched.known.address))?;
        loop {
            let stop = run(std::mem::take(&mut signal))?;
            let Some((place, watched)) = breakpoints.take_hit(stop)?.map(|hit| own[hit]) else { return Ok(stop) };
            watched.rounds.set(watched.rounds.get() + 1);
            if watched.rounds.get().is_multiple_of(ROUNDS) {
                self.loops.parked.set(Some(Parked::AfterSlice(place)));
                return Ok(None);
            }
        }
    }

    /// Breaks to preempt the thread. An error ends the run. `age_ns` is that of the attempt at the turn's first look.
    fn judge_long_turn(&self, id: Id, sighting: Sighting, age_ns: u64) -> Result<ControlFlow<()>, Limit> {
        let Sighting { used_ns, address, persists } = sighting;
        let is_overdue = used_ns >= self.hardware.longest_computation_ns;
        match address.map(|address| self.loop_at(id, address)) {
            _ if self.loops.preempts.get() => {}
            Some(found) if is_overdue => return Err(found.void_run(Guess::Waits)),
            Some(found) if persists && found.deserves_trial(used_ns, age_ns) => {
                return Err(found.void_run(Guess::Suspected));
            }
            None if is_overdue => self.loops.preempts.set(true),
            _ if used_ns >= LONG_NS => self.note_slow(id, "has run for seconds without a system call"),
            _ => {}
        }
        if !self.loops.preempts.get() {
            return Ok(ControlFlow::Continue(()));
        }
        note_preemption();
        self.loops.parked.set(Some(Parked::Preempted { used_ns }));
        Ok(ControlFlow::Break(()))
    }

    fn long_computation(&self) -> Limit {
        Limit(format!(
            "a thread has run for {} ms without a system call, in a computation or a spin that does not end. If it \
             needs longer, raise longest_computation",
            self.hardware.longest_computation_ns / 1_000_000
        ))
    }

    /// Called when a thread is parked. Returns for how long, unless it just spins.
    pub(super) fn rest_in_loop(&mut self, id: Id) -> Result<Option<u64>, Limit> {
        match self.loops.parked.take() {
            None => Ok(None),
            Some(Parked::AfterSlice(place)) => self.rest_after_slice(&self.loops.watched[place]).map(Some),
            Some(Parked::Preempted { used_ns }) => {
                self.thread(id).preempted_ns += used_ns;
                let is_endless = self.threads[&id].preempted_ns >= ENDLESS * self.hardware.longest_computation_ns;
                if is_endless { Err(self.long_computation()) } else { Ok(Some(used_ns.min(LONGEST_PREEMPTION_NS))) }
            }
        }
    }

    fn rest_after_slice(&self, watched: &Watched) -> Result<u64, Limit> {
        let slices = watched.rounds.get() / ROUNDS;
        let is_on_trial = watched.phase == Phase::OnTrial;
        if is_on_trial && slices == 1 {
            with_shared(|attempt: &mut Attempt| attempt.on_trial.push(watched.known));
            review_run_with(review);
        }
        let is_in_doubt = !may_skip_busy_wait() && slices >= SLICES_OF_DOUBT;
        match is_on_trial {
            true if slices > SLICES_OF_TRIAL => Err(watched.known.void_run(Guess::Computes)),
            true if is_in_doubt => Err(self.long_computation()),
            false if is_in_doubt => Err(watched.known.void_run(Guess::NeedsPreemption)),
            _ => Ok(LONGEST_REST_NS.min(FIRST_REST_NS << (slices / SLICES_TO_DOUBLE).min(32))),
        }
    }

    /// Called when no thread can run. The loops of a process are over once all its threads wait in calls.
    pub(super) fn end_loops_at_rest(&mut self) {
        let is_at_rest = |process| {
            let mut threads = self.threads.values().filter(|thread| thread.process == process);
            threads.all(|thread| !matches!(thread.waits_on(), None | Some(On::Spin)))
        };
        self.loops.watched.retain_mut(|watched| {
            let is_in_use = watched.phase != Phase::Lingers || watched.rounds.get() > 0;
            if !is_in_use || !is_at_rest(watched.process) {
                return true;
            }
            watched.acquit();
            let has_waited = watched.rounds.take() >= ROUNDS;
            std::mem::replace(&mut watched.phase, Phase::Lingers) == Phase::Lingers || has_waited
        });
    }

    /// Called when a process ends. If it is killed, its loops have shown nothing.
    pub(super) fn end_loops_of(&mut self, process: Id, ending: Ending) {
        let over = self.loops.watched.extract_if(.., |watched| watched.process == process);
        over.filter(|_| ending != Ending::Signal(libc::SIGKILL)).for_each(|over| over.acquit());
    }
}
