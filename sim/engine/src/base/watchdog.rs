//! A thread that ends the process if a step of a run does not end. It also writes the report when a run causes a signal,
//! and says how far a slow run is.

// It reads the real clock and the environment. No run depends on it.
#![allow(clippy::disallowed_methods)]

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Once, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use sim_system::{Activity, Ending, ThreadId, exit_at_once, is_debugged, watch_endings};

use super::boxed;
use super::caller::Host;
use super::environment::{WATCHDOG, parse_seconds};
use super::fatal::{self, Cause};
use super::pulse::{Doing, Progress, Pulse};
use super::shortage::end_without_memory;

const DEFAULT_LIMIT_S: u64 = 10;
/// The check of a whole history may take this many times as long as a step.
const LAST_CHECK_FACTOR: u64 = 30;
/// The watchdog counts its own ticks instead of reading a clock. So the time in which the process is stopped, or the
/// machine suspended, does not count.
const TICK_MS: u64 = 250;
/// The interval between two progress lines of a slow run.
const PROGRESS_MS: u64 = 10_000;

/// False while a user debugs a run, which then pauses for long times.
pub static SHOWS_PROGRESS: AtomicBool = AtomicBool::new(true);
static THREAD: OnceLock<Thread> = OnceLock::new();
/// The address of the pulse of the first thread that has got a signal in a run, or 0.
static SIGNALLED: AtomicUsize = AtomicUsize::new(0);
static IS_ABORT: AtomicBool = AtomicBool::new(false);
static IS_REPORTED: AtomicBool = AtomicBool::new(false);
static IS_COMMAND: AtomicBool = AtomicBool::new(false);

/// Called before a command begins. A lack of memory is then reported between runs too, where a test would just abort.
pub fn watch_command() {
    IS_COMMAND.store(true, Ordering::Relaxed);
    watch_endings(on_ending);
}

/// Starts the watchdog, unless it runs already. Called before each run.
pub(super) fn start() {
    static STARTED: Once = Once::new();
    STARTED.call_once(|| {
        // An invalid value is ignored here: tests and the command line reject it themselves.
        let limit_s = std::env::var(WATCHDOG).ok().and_then(|value| parse_seconds(&value).ok());
        let watcher = thread::Builder::new().name("watchdog".to_owned());
        if let Ok(watcher) = watcher.spawn(boxed(move || watch(limit_s.unwrap_or(DEFAULT_LIMIT_S)))) {
            THREAD.get_or_init(|| watcher.thread().clone());
        }
        watch_endings(on_ending);
    });
}

fn watch(limit_s: u64) {
    let mut stalls: Vec<(Stall, Age)> = Vec::new();
    loop {
        thread::park_timeout(Duration::from_millis(TICK_MS));
        let pulses = Pulse::all();
        stalls.resize_with(pulses.len(), Default::default);
        for (pulse, (stall, age)) in pulses.into_iter().zip(&mut stalls) {
            if SIGNALLED.load(Ordering::Acquire) == std::ptr::from_ref(pulse).addr() {
                fatal::report(pulse, if IS_ABORT.load(Ordering::Relaxed) { Cause::Abort } else { Cause::Fault });
                IS_REPORTED.store(true, Ordering::Release);
            } else if show_progress(pulse, age) || limit_s == 0 || !pulse.stands_still() || is_debugged() {
                *stall = Stall::default();
            } else {
                check(pulse, stall, limit_s);
            }
        }
    }
}

/// How long a thread has been making its run. A run with another seed or an earlier virtual time is a new one.
#[derive(Default)]
struct Age {
    seed: u64,
    now_ns: u64,
    waited_ms: u64,
    /// True if the previous run had the same seed.
    is_repeat: bool,
}

impl Age {
    /// Counts one tick. Returns true if a progress line is due.
    fn tick(&mut self, seed: u64, now_ns: u64) -> bool {
        let before_ms = if seed == self.seed && now_ns >= self.now_ns { self.waited_ms } else { 0 };
        let is_repeat = seed == self.seed && (self.is_repeat || now_ns < self.now_ns);
        *self = Self { seed, now_ns, waited_ms: before_ms + TICK_MS, is_repeat };
        self.waited_ms.is_multiple_of(PROGRESS_MS)
    }
}

/// Called at each tick. Prints a progress line if one is due. Returns true if the thread is executing a run of
/// machines.
fn show_progress(pulse: &Pulse, age: &mut Age) -> bool {
    let run = pulse.run().as_ref().and_then(|run| Some((run.seed, run.caller.host, run.progress?)));
    let Some((seed, host, Progress { now_ns, phase, remark })) = run else { return false };
    if age.tick(seed, now_ns) && host != Host::Test && SHOWS_PROGRESS.load(Ordering::Relaxed) {
        // On a terminal, this erases the status line of the campaign first.
        let clear = if io::stderr().is_terminal() { "\r\x1b[K" } else { "" };
        let (ms, seconds) = (now_ns / 1_000_000, age.waited_ms / 1_000);
        let remark = if age.is_repeat && remark.is_empty() { " (in a further run)" } else { remark };
        // A run goes on even if its progress cannot be shown.
        let _ = writeln!(io::stderr(), "{clear}seed {seed:#x}{remark} is at {ms} ms after {seconds} s: {phase}");
    }
    true
}

/// Called at each tick at which a thread has made no progress. Ends the process if the step has exceeded its limit.
fn check(pulse: &Pulse, stall: &mut Stall, limit_s: u64) {
    let activity = pulse.run().as_ref().map(|run| run.thread).and_then(ThreadId::activity);
    stall.tick(activity);
    let limit_s = limit_s.saturating_mul(if pulse.doing() == Doing::LAST_CHECK { LAST_CHECK_FACTOR } else { 1 });
    if stall.exceeds(limit_s.saturating_mul(1_000)) {
        let is_blocked = activity.map(|activity| activity.is_blocked);
        end(pulse, Cause::Hang { limit_s, is_blocked });
    }
}

fn end(pulse: &Pulse, cause: Cause) {
    if let Some(code) = fatal::report(pulse, cause) {
        exit_at_once(code);
    }
}

/// How long a thread has been in one step.
#[derive(Default)]
struct Stall {
    waited_ms: u64,
    /// The part of that time in which the thread has run or was blocked. In the rest, it has waited for a processor.
    own_ms: u64,
    /// Its CPU time at the last tick.
    cpu_ms: Option<u64>,
}

impl Stall {
    fn tick(&mut self, activity: Option<Activity>) {
        self.waited_ms += TICK_MS;
        self.own_ms += match activity {
            Some(Activity { is_blocked: false, cpu_ms }) => cpu_ms.saturating_sub(self.cpu_ms.unwrap_or(cpu_ms)),
            _ => TICK_MS,
        };
        self.cpu_ms = activity.map(|activity| activity.cpu_ms);
    }

    /// True if the step has used up `limit_ms` of its own time. On a busy machine, it is also true once 1.5 times the
    /// limit has passed and the step has had a quarter of the limit for itself.
    fn exceeds(&self, limit_ms: u64) -> bool {
        self.own_ms >= limit_ms
            || self.waited_ms >= limit_ms.saturating_add(limit_ms / 2) && self.own_ms >= limit_ms / 4
    }
}

/// Called by any thread that ends the process.
fn on_ending(ending: Ending) {
    match (ending, Pulse::active()) {
        (Ending::OutOfMemory, None) if IS_COMMAND.load(Ordering::Relaxed) => end_without_memory(None),
        (_, None) => {}
        (Ending::OutOfMemory, pulse) => end_without_memory(pulse),
        (Ending::Exit, Some(pulse)) => end(pulse, Cause::Exit),
        (Ending::SleepsForEver, Some(pulse)) => end(pulse, Cause::SleepsForEver),
        (Ending::Abort | Ending::Fault, Some(pulse)) => await_report(pulse, ending == Ending::Abort),
    }
}

/// Lets the watchdog write the report: a signal handler has little stack, and must not allocate.
fn await_report(pulse: &Pulse, is_abort: bool) {
    if SIGNALLED.load(Ordering::Relaxed) == 0 {
        IS_ABORT.store(is_abort, Ordering::Relaxed);
        SIGNALLED.store(std::ptr::from_ref(pulse).addr(), Ordering::Release);
    }
    let Some(watchdog) = THREAD.get() else { return };
    watchdog.unpark();
    // The watchdog may need a lock that this thread holds, so the wait ends after 5 s.
    for _ in 0..500 {
        if IS_REPORTED.load(Ordering::Acquire) {
            return;
        }
        thread::sleep(Duration::from_millis(10));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds after which a limit of 10 s is exceeded, if the thread gets so much CPU time in each tick.
    fn seconds_until_alarm(cpu_ms_per_tick: u64, is_blocked: bool) -> Option<u64> {
        let mut stall = Stall::default();
        let ticks = (1..4_000).find(|tick| {
            stall.tick(Some(Activity { cpu_ms: tick * cpu_ms_per_tick, is_blocked }));
            stall.exceeds(10_000)
        });
        ticks.map(|ticks| ticks * TICK_MS / 1_000)
    }

    #[test]
    fn a_thread_that_spins_or_is_blocked_is_reported_at_the_limit() {
        assert_eq!(seconds_until_alarm(TICK_MS, false), Some(10));
        assert_eq!(seconds_until_alarm(0, true), Some(10));
    }

    #[test]
    fn only_a_run_that_takes_ten_seconds_shows_its_progress() {
        let lines = |run: fn(u64) -> (u64, u64)| {
            let mut age = Age::default();
            (0..100).map(run).filter(|(seed, now_ns)| age.tick(*seed, *now_ns)).count()
        };
        assert_eq!([lines(|tick| (1, tick)), lines(|tick| (tick / 30, tick)), lines(|tick| (1, tick % 30))], [2, 0, 0]);
    }

    #[test]
    fn a_thread_that_waits_for_a_processor_gets_more_time() {
        assert_eq!(seconds_until_alarm(TICK_MS / 2, false), Some(15));
        assert_eq!(seconds_until_alarm(TICK_MS / 25, false), Some(62));
        assert_eq!(seconds_until_alarm(0, false), None);
    }
}
