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

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use sim::__private::{may_skip_busy_wait, review_run_with};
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

    /// True if a trial has shown a computation in this turn, or only computations at this place.
    fn probably_computes(&self) -> bool {
        let Lessons { of_machines, of_places, .. } = &*lessons();
        let of_turn = of_machines.get(&self.machine).and_then(|turns| turns.get(&(self.turn, self.address)));
        [of_turn, of_places.get(&(self.turn.program, self.address))].contains(&Some(&Guess::Computes))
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
}

/// Called when a run has ended. Returns true if it must begin again.
fn review() -> bool {
    let Attempt { is_void, on_trial } = with_shared(std::mem::take::<Attempt>);
    // These have not shown that they wait. If one does, it will outlast `longest_computation`.
    on_trial.iter().filter(|_| !is_void).for_each(|open| open.learn(Guess::Computes));
    is_void || !on_trial.is_empty()
}

/// The loops of one machine.
pub(super) struct Loops {
    /// Those whose turn has not come yet.
    ahead: BTreeMap<(Turn, u64), Guess>,
    watched: Vec<Watched>,
    /// The place in `watched` of the loop whose slice has just ended.
    parked: Cell<Option<usize>>,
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
        let mut ahead = lessons().of_machines.get(&seed).cloned().unwrap_or_default();
        ahead.retain(|_, guess| *guess != Guess::Computes);
        Self { ahead, watched: Vec::new(), parked: Cell::new(None) }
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
        let run = |signal| host::run(tracee, signal, times, &|sighting| self.judge_long_turn(id, sighting));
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
                self.loops.parked.set(Some(place));
                return Ok(None);
            }
        }
    }

    /// An error ends the run.
    fn judge_long_turn(&self, id: Id, Sighting { used_ns, address, persists }: Sighting) -> Result<(), Limit> {
        let is_overdue = used_ns >= self.hardware.longest_computation_ns;
        match address.map(|address| self.loop_at(id, address)) {
            Some(found) if is_overdue => return Err(found.void_run(Guess::Waits)),
            Some(found) if persists && !found.probably_computes() => return Err(found.void_run(Guess::Suspected)),
            None if is_overdue => return Err(self.long_computation()),
            _ if used_ns >= LONG_NS => self.note_slow(id, "has run for seconds without a system call"),
            _ => {}
        }
        Ok(())
    }

    fn long_computation(&self) -> Limit {
        Limit(format!(
            "a thread has run for {} ms without a system call, in a computation or a spin that does not end. If it \
             needs longer, raise longest_computation",
            self.hardware.longest_computation_ns / 1_000_000
        ))
    }

    /// Called when a thread is parked. Returns for how long, if a slice has ended.
    pub(super) fn rest_in_loop(&self) -> Result<Option<u64>, Limit> {
        let Some(watched) = self.loops.parked.take().map(|place| &self.loops.watched[place]) else { return Ok(None) };
        let slices = watched.rounds.get() / ROUNDS;
        let is_on_trial = watched.phase == Phase::OnTrial;
        if is_on_trial && slices == 1 {
            with_shared(|attempt: &mut Attempt| attempt.on_trial.push(watched.known));
            review_run_with(review);
        }
        let is_in_doubt = !may_skip_busy_wait() && slices >= SLICES_OF_DOUBT;
        match is_on_trial {
            true if slices > SLICES_OF_TRIAL => Err(watched.known.void_run(Guess::Computes)),
            _ if is_in_doubt => Err(self.long_computation()),
            _ => Ok(Some(LONGEST_REST_NS.min(FIRST_REST_NS << (slices / SLICES_TO_DOUBLE).min(32)))),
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
