//! Lets virtual time pass for a thread that only polls, reads the clock or yields.
//!
//! Such a thread *rests* after each round of its loop, for as long as it has polled so far. A round ends
//! when it makes the same call from the same place again. A rest ends early if anything else has happened on the
//! machine, so only the thread's own deadlines are late, by at most [one step](super::Hardware::busy_wait_step_ns).
//!
//! A thread that prints without ever waiting is probably in a loop of errors. It rests too, after every few lines.

use std::collections::BTreeSet;

use nix::errno::Errno;
use syscalls::Sysno;

use super::calls::{Answer, Call, Error, Outcome};
use super::scheduler::{On, Thread, Wait};
use super::time::NAP_NS;
use super::{Id, Kernel};
use crate::host::Registers;

/// Locks and runtimes spin for a while before they block. A thread is busy only after more polls in a row than those
/// make.
const PATIENCE: u32 = 1_000;
/// A main loop that polls may block now and then, for a lock. So for a while, this many polls let it rest again.
const FEW_POLLS: u32 = 32;
/// A busy wait is remembered for so many times its length. The rests that this memory causes do not prolong it, since
/// the thread may be doing real work by then.
const MEMORY_FACTOR: u64 = 8;
/// The longest memory.
const MEMORY_IN_STEPS: u64 = 100;
/// After a stall, a thread may make this many polls without a rest. It may have been working between them.
const MAX_UNSKIPPED: u32 = 100_000;
/// A thread may print so many lines without a wait. It then rests after every `LINES_OF_ROUND`, for at most so many
/// steps.
const MAX_LINES: u32 = 10_000;
const LINES_OF_ROUND: u32 = 32;
const STEPS_AFTER_LINES: u64 = 10;

#[derive(Default)]
pub(super) struct Polls {
    /// How many it has made in a row, and when the first.
    count: u32,
    since_ns: u64,
    /// True from when it has used up its patience until it blocks.
    is_busy: bool,
    /// Until then, [`FEW_POLLS`] are enough. 0 if it was never busy.
    remembered_until_ns: u64,
    /// Those of its [`MAX_UNSKIPPED`] that it has made.
    unskipped: u32,
    /// The polls of its current round.
    round: BTreeSet<[u64; 4]>,
    /// When its last rest has begun, unless it has run since.
    pub(super) rests_since_ns: Option<u64>,
    pub(super) rests_until_ns: u64,
    /// [`Kernel::activity`] when its round began.
    activity: u64,
    /// Some registers at its last emulated instruction.
    at_instruction: [u64; 8],
    /// The lines that it has printed since it has last waited, without those of rounds that are over.
    lines: u32,
    /// When they reached [`MAX_LINES`].
    lines_since_ns: u64,
}

impl Kernel {
    /// Called with each answer to a call.
    pub(super) fn watch_for_busy_wait(&mut self, call: &Call, answer: &Answer) {
        use Sysno::{
            clock_gettime, epoll_pwait, epoll_pwait2, epoll_wait, getrusage, gettimeofday, io_getevents, io_pgetevents,
            poll, ppoll, pselect6, rt_sigprocmask, sched_yield, select, time, times, wait4,
        };
        let Some(polls) = self.threads.get_mut(&call.thread).map(|thread| &mut thread.polls) else { return };
        match (answer, call.number) {
            (Ok(Outcome::Waits(Wait { on: On::Sync { .. }, .. })), _) => polls.count = 0,
            (Ok(Outcome::Waits(wait)), _) if wait.until_ns >= call.since_ns + NAP_NS => {
                (polls.count, polls.is_busy, polls.lines) = (0, false, 0);
            }
            (Ok(Outcome::Waits(Wait { on: On::Futex { .. }, .. })), _)
            | (Err(Error::Code(Errno::EAGAIN)), _)
            | (_, sched_yield | clock_gettime | gettimeofday | time | times | getrusage)
            | (Ok(Outcome::Done(0)), poll | ppoll | select | pselect6 | epoll_wait | epoll_pwait | epoll_pwait2)
            | (Ok(Outcome::Done(0)), io_getevents | io_pgetevents | wait4) => {
                let Thread { registers, .. } = self.threads[&call.thread];
                return self.note_poll(call.thread, [registers.orig_rax, registers.rip, registers.rsp, registers.rdi]);
            }
            // Short sleeps grow by themselves, and a short wait for files is tried again.
            (Ok(Outcome::Waits(_)), _) | (_, rt_sigprocmask) => return,
            _ => polls.count = 0,
        }
        self.activity += 1;
    }

    /// Called after a call in which a thread has printed `count` lines.
    pub(super) fn note_lines(&mut self, id: Id, count: u32) {
        let (now_ns, activity, step_ns) = (self.now_ns, self.activity, self.hardware.busy_wait_step_ns);
        let Some(polls) = self.threads.get_mut(&id).map(|thread| &mut thread.polls) else { return };
        if polls.lines < MAX_LINES {
            polls.lines_since_ns = now_ns;
        }
        polls.lines += count;
        if polls.lines < MAX_LINES + LINES_OF_ROUND {
            return;
        }
        let round = std::mem::replace(&mut polls.lines, MAX_LINES) - MAX_LINES;
        if step_ns == 0 || polls.unskipped < MAX_UNSKIPPED && !sim::__private::may_skip_busy_wait() {
            polls.unskipped = polls.unskipped.saturating_add(round);
            return;
        }
        (polls.rests_since_ns, polls.activity) = (Some(now_ns), activity);
        polls.rests_until_ns = now_ns + (now_ns - polls.lines_since_ns).min(STEPS_AFTER_LINES * step_ns);
    }

    /// Called when a thread has read the time-stamp counter. Some programs do that for random numbers in all their
    /// work. So it is a poll only if the last read was at the same place, with the same values in the preserved
    /// registers.
    pub(super) fn note_instruction(
        &mut self,
        id: Id,
        &Registers { rip, rsp, rbx, rbp, r12, r13, r14, r15, .. }: &Registers,
    ) {
        let state = [rip, rsp, rbx, rbp, r12, r13, r14, r15];
        if std::mem::replace(&mut self.thread(id).polls.at_instruction, state) == state {
            self.note_poll(id, [u64::MAX, rip, rsp, 0]);
        }
    }

    /// Called when a thread has looked for something to do, and has found nothing. `place` tells its polls apart.
    fn note_poll(&mut self, id: Id, place: [u64; 4]) {
        let (now_ns, longest_ns) = (self.now_ns, self.hardware.busy_wait_step_ns);
        let Some(polls) = self.threads.get_mut(&id).map(|thread| &mut thread.polls) else { return };
        if polls.count == 0 {
            // It may have changed memory since its last call.
            self.activity += 1;
            (polls.since_ns, polls.activity) = (now_ns, self.activity);
            polls.round.clear();
        }
        polls.count = polls.count.saturating_add(1);
        if polls.count == PATIENCE && !polls.is_busy && longest_ns > 0 {
            polls.is_busy = true;
            if polls.remembered_until_ns == 0 {
                log::warn!(
                    target: "machine",
                    "thread {id} only polls, so time passes for it in steps (busy_wait_step)"
                );
            }
        }
        if polls.is_busy {
            let memory_ns = (MEMORY_FACTOR * (now_ns - polls.since_ns)).min(MEMORY_IN_STEPS * longest_ns);
            polls.remembered_until_ns = polls.remembered_until_ns.max(now_ns + memory_ns);
        }
        let may_rest = polls.is_busy || polls.count >= FEW_POLLS && now_ns < polls.remembered_until_ns;
        if may_rest && (!polls.round.insert(place) || polls.round.len() > PATIENCE as usize) {
            if polls.unskipped < MAX_UNSKIPPED && !sim::__private::may_skip_busy_wait() {
                polls.unskipped += 1;
                return;
            }
            polls.round = BTreeSet::from([place]);
            polls.rests_since_ns = Some(now_ns);
            polls.rests_until_ns = now_ns + (now_ns - polls.since_ns).min(longest_ns);
        }
    }

    /// Called before a thread runs. Returns how long it has rested.
    pub(super) fn end_rest(&mut self, id: Id) -> u64 {
        let (now_ns, activity) = (self.now_ns, self.activity);
        let polls = &mut self.thread(id).polls;
        let Some(since_ns) = polls.rests_since_ns.take() else { return 0 };
        polls.activity = activity;
        now_ns - since_ns
    }

    /// Called when no thread can run. Wakes those that have not looked since something has happened, if there are any.
    pub(super) fn wake_resting(&mut self) -> bool {
        let resting = self.threads.values_mut().filter(|thread| thread.polls.rests_until_ns > self.now_ns);
        let behind = resting.filter(|thread| thread.polls.activity != self.activity);
        behind.map(|thread| thread.polls.rests_until_ns = 0).count() > 0
    }
}
