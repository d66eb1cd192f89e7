//! Which thread runs next. Threads change only at system calls, and the seed decides.

use nix::errno::Errno;
use sim::subject::servers::{note_missing_call, note_system_calls};
use syscalls::Sysno;

use super::alarms::Alarm;
use super::busy_waits::Polls;
use super::calls::{Call, Error, Outcome};
use super::descriptors::FileId;
use super::locks::Lock;
use super::observer::Sight;
use super::paths::{is_below, read_path};
use super::signals::Signals;
use super::{Ending, Id, Kernel, Limit, Notice};
use crate::host::{self, Registers, Stop, Tracee};

pub(super) const NEVER: u64 = u64::MAX;
/// The virtual time that a trapped call takes. Computing takes none.
const CALL_NS: u64 = 2_000;
/// A machine runs for at most this long before the other machines get their turn.
const SLICE_NS: u64 = 1_000_000;
/// A wait that ends within this time is part of the current turn.
const SHORT_WAIT_NS: u64 = 100_000;
/// A call takes twice as long after each such time without a rest, so that a loop of calls does not use up real time.
const BUSY_NS: u64 = 500_000_000;
/// How long a thread is parked in a spin at first. That doubles each time, up to about a second.
const SPIN_NS: u64 = 1_000_000;

/// A thread that is not running stands in a ptrace stop. One that waits stands at the trap of its call.
pub(super) struct Thread {
    pub(super) tracee: Tracee,
    pub(super) process: Id,
    pub(super) state: State,
    /// As they were at its last trap.
    pub(super) registers: Registers,
    /// When its current call began.
    pub(super) since_ns: u64,
    /// The bytes that its current call has transferred before it had to wait.
    pub(super) progress: usize,
    /// The same for the messages of `sendmmsg` and `recvmmsg`.
    pub(super) messages: u64,
    /// The virtual time in which it has run.
    pub(super) cpu_ns: u64,
    pub(super) polls: Polls,
    /// How often it was parked since its last call.
    pub(super) spins: u8,
    pub(super) has_spun: bool,
    /// The CPU time of the turns since its last call that real time has ended.
    pub(super) preempted_ns: u64,
    /// The number of its short sleeps since it has last read or written.
    pub(super) naps: u8,
    /// True if its current call has had to wait.
    pub(super) has_waited: bool,
    /// A fault keeps it from running before this time.
    pub(super) held_until_ns: u64,
    /// The futex that is woken when it ends.
    pub(super) exit_futex: u64,
    pub(super) signals: Signals,
    /// True while a fault keeps it from running.
    pub(super) is_paused: bool,
}

pub(super) enum State {
    /// It can go on, with these registers if they have changed.
    Ready(Option<Box<Registers>>),
    /// Its call is worth another try.
    Woken,
    Waiting(Wait),
}

pub(super) struct Wait {
    pub(super) on: On,
    /// When the wait ends by itself, on the monotonic clock.
    pub(super) until_ns: u64,
    /// True if that is a time of the wall clock, and so moves when the clock is set.
    pub(super) follows_wall: bool,
    /// The address and the value of the signal mask that applies during the wait.
    pub(super) mask: Option<(u64, u64)>,
}

/// What a thread waits for.
pub(super) enum On {
    /// Any of these events of these files.
    Files(Vec<(FileId, u32)>),
    /// Any change of children, signals or requests.
    Change,
    Lock(Lock),
    /// The other end of a named pipe that it opens with these flags.
    Pipe {
        inode: u64,
        flags: i32,
    },
    Futex {
        at: u64,
        bits: u32,
        is_shared: bool,
    },
    Time,
    /// The end of a sync. The call then returns `result`.
    Sync {
        result: i64,
    },
    /// The `execve` or the end of the child of a `vfork`.
    Child(Id),
    /// It is parked in a spin, not in a call.
    Spin,
    /// It was the first thread and has ended. It stays until its process ends.
    Nothing,
}

impl On {
    pub(super) fn until(self, until_ns: u64) -> Wait {
        Wait { on: self, until_ns, follows_wall: false, mask: None }
    }
}

impl Thread {
    pub(super) fn new(tracee: Tracee, process: Id, registers: &Registers) -> Self {
        let (state, signals) = (State::Ready(Some(Box::new(*registers))), Signals::default());
        Self {
            tracee,
            process,
            state,
            registers: *registers,
            since_ns: 0,
            progress: 0,
            messages: 0,
            cpu_ns: 0,
            polls: Polls::default(),
            spins: 0,
            has_spun: false,
            preempted_ns: 0,
            naps: 0,
            has_waited: false,
            held_until_ns: 0,
            exit_futex: 0,
            signals,
            is_paused: false,
        }
    }

    pub(super) fn waits_on(&self) -> Option<&On> {
        match &self.state {
            State::Waiting(wait) => Some(&wait.on),
            _ => None,
        }
    }

    /// When it can run next, if nothing happens before.
    fn runs_at_ns(&self) -> u64 {
        let free_ns = self.held_until_ns.max(self.polls.rests_until_ns);
        match &self.state {
            _ if self.is_paused => NEVER,
            State::Waiting(wait) => wait.until_ns.max(free_ns),
            _ => free_ns,
        }
    }
}

impl Kernel {
    pub(super) fn thread(&mut self, id: Id) -> &mut Thread {
        self.threads.get_mut(&id).expect("the thread exists")
    }

    /// Lets the clock reach `now_ns`, unless it is ahead of that.
    pub(crate) fn advance_to(&mut self, now_ns: u64) {
        self.now_ns = self.now_ns.max(now_ns);
    }

    /// Runs threads until all of them wait, or the turn of this machine is over. `now_ns` is the simulator's time.
    pub(crate) fn run(&mut self, now_ns: u64) -> Result<(), Limit> {
        let mut ready = Vec::new();
        (self.has_changed, self.rested_ns) = (true, self.rested_ns.min(self.now_ns));
        self.activity += 1;
        self.write_back_if_due()?;
        self.add_to_backlog();
        while self.now_ns < now_ns + SLICE_NS && self.sites.made.is_none() {
            self.wake_threads()?;
            ready.clear();
            ready.extend(
                self.threads.iter().filter(|(_, thread)| thread.runs_at_ns() <= self.now_ns).map(|(id, _)| *id),
            );
            if ready.is_empty() {
                self.end_loops_at_rest();
                if self.wake_resting() {
                    continue;
                }
                let next_ns = self.next_timeout_ns();
                if next_ns > self.now_ns + SHORT_WAIT_NS {
                    self.rested_ns = NEVER;
                    break;
                }
                self.advance_to(next_ns);
                continue;
            }
            let may_change = !std::mem::take(&mut self.keeps_turn) && ready.len() > 1;
            if !ready.contains(&self.current) || may_change && self.choice.below(self.turn_length) == 0 {
                self.current = *self.choice.pick(&ready);
            }
            self.give_turn(self.current)?;
        }
        Ok(())
    }

    fn next_timeout_ns(&self) -> u64 {
        let alarms = self.processes.values().flat_map(|process| process.alarms.values().map(Alarm::due_ns));
        self.threads.values().map(Thread::runs_at_ns).chain(alarms).fold(self.requests_due_ns(), u64::min)
    }

    /// When [`run`](Self::run) must be called next, if nothing else happens.
    pub(crate) fn deadline_ns(&self) -> Option<u64> {
        let is_woken = |thread: &Thread| match thread.waits_on() {
            _ if thread.is_paused => false,
            Some(On::Files(files)) => self.is_any_ready(files),
            on => self.has_changed && matches!(on, Some(On::Change | On::Lock(_))),
        };
        let next_ns = if self.threads.values().any(is_woken) { 0 } else { self.next_timeout_ns() };
        let next_ns = next_ns.min(self.write_back_ns).min(self.packets_due_ns().unwrap_or(NEVER));
        (next_ns != NEVER).then(|| next_ns.max(self.now_ns))
    }

    fn wake_threads(&mut self) -> Result<(), Limit> {
        self.ring_alarms()?;
        self.land(None)?;
        self.end_ready_polls();
        if !std::mem::take(&mut self.has_changed) {
            return Ok(());
        }
        self.network.deliver_locally(self.now_ns);
        let is_woken = |thread: &Thread| match thread.waits_on() {
            Some(On::Files(files)) => self.is_any_ready(files),
            on => matches!(on, Some(On::Change | On::Lock(_))),
        };
        let woken: Vec<Id> = self.threads.iter().filter(|(_, thread)| is_woken(thread)).map(|(id, _)| *id).collect();
        woken.into_iter().for_each(|id| self.thread(id).state = State::Woken);
        self.network.forget_changes();
        Ok(())
    }

    fn give_turn(&mut self, id: Id) -> Result<(), Limit> {
        match std::mem::replace(&mut self.thread(id).state, State::Ready(None)) {
            State::Ready(registers) => return self.resume(id, registers),
            State::Woken | State::Waiting(Wait { on: On::Files(_) | On::Change | On::Lock(_), .. }) => {
                return self.handle_call(id);
            }
            State::Waiting(Wait { on: On::Futex { .. }, .. }) => self.finish(id, -(Errno::ETIMEDOUT as i64)),
            State::Waiting(Wait { on: On::Time, .. }) => self.finish(id, 0),
            State::Waiting(_) => {}
        }
        Ok(())
    }

    /// Lets a thread run up to its next call, and handles that.
    fn resume(&mut self, id: Id, registers: Option<Box<Registers>>) -> Result<(), Limit> {
        let &mut Thread { tracee, process, .. } = self.thread(id);
        if let Some(registers) = registers {
            tracee.set_registers(&registers)?;
        }
        self.send_next_signal(id)?;
        let mut signal = 0;
        while self.threads.contains_key(&id) {
            let began_ns = self.now_ns - self.end_rest(id);
            self.sandbox.pages.lend_time(self.now_ns, self.wall_offset_ns);
            self.watch_loops(id);
            let stop = self.run_to_stop(id, std::mem::take(&mut signal));
            let stop = stop.map_err(|limit| self.with_stack(id, "computes", limit))?;
            self.advance_to(self.sandbox.pages.time_ns());
            match stop {
                Some(Stop::Trap) => {
                    let doublings = ((self.now_ns - self.rested_ns) / BUSY_NS).min(7);
                    self.now_ns += CALL_NS << doublings;
                    self.add_cpu_time(id, began_ns);
                    if doublings > 0 && self.threads[&id].cpu_ns >= BUSY_NS / 2 {
                        self.note_slow(id, "makes system calls without ever waiting");
                    }
                    let since_ns = self.now_ns;
                    self.job_of(process).into_iter().for_each(|job| job.calls += 1);
                    note_system_calls(1);
                    let thread = self.thread(id);
                    (thread.since_ns, thread.progress, thread.messages, thread.spins) = (since_ns, 0, 0, 0);
                    thread.preempted_ns = 0;
                    self.show(id, Sight::Call);
                    return self.handle_call(id);
                }
                Some(Stop::Signal(libc::SIGSEGV)) if let Some(at) = host::emulate_instruction(tracee, self.now_ns)? => {
                    self.now_ns += CALL_NS;
                    self.add_cpu_time(id, began_ns);
                    self.note_instruction(id, &at);
                    break;
                }
                Some(Stop::Signal(number)) => signal = self.signal_to_deliver(id, number)?,
                Some(Stop::Ended(status)) => match libc::WTERMSIG(status) {
                    libc::SIGSYS => return Err(Limit("a program makes a 32-bit system call".to_owned())),
                    libc::SIGKILL => {
                        return Err(Limit("a process was killed from outside, perhaps for lack of memory".to_owned()));
                    }
                    signal => self.end_process(process, Ending::Signal(signal))?,
                },
                Some(Stop::Boundary | Stop::Cloned | Stop::Executed) => {}
                None => {
                    let rest_ns = self.rest_in_loop(id).map_err(|limit| self.with_stack(id, "computes", limit))?;
                    let until_ns = self.now_ns + rest_ns.unwrap_or(SPIN_NS << self.thread(id).spins);
                    let thread = self.thread(id);
                    thread.has_spun = true;
                    (thread.state, thread.spins) =
                        (State::Waiting(On::Spin.until(until_ns)), (thread.spins + 1).min(10));
                    break;
                }
            }
        }
        Ok(())
    }

    /// Lets a thread run. At a trap, it has its registers afterwards. An `mprotect` or an allocation is only noted,
    /// and takes no time.
    fn run_to_stop(&mut self, id: Id, mut signal: i32) -> Result<Option<Stop>, Limit> {
        let tracee = self.thread(id).tracee;
        loop {
            match self.run_observed(id, std::mem::take(&mut signal))? {
                Some(Stop::Trap) => {}
                Some(Stop::Signal(libc::SIGSYS)) if tracee.return_to_trap()? => {}
                stop @ Some(Stop::Signal(libc::SIGSEGV)) => {
                    let allowed_bytes = self.soft_limit(self.threads[&id].process, libc::RLIMIT_STACK);
                    return tracee.check_stack(allowed_bytes).map(|()| stop);
                }
                other => return Ok(other),
            }
            let registers = tracee.registers()?;
            if registers.orig_rax == Sysno::mprotect.id() as u64 {
                self.allow_stores(id, registers.rdi..registers.rdi.saturating_add(registers.rsi));
            } else if !host::is_allocation(&registers) {
                self.thread(id).registers = registers;
                return Ok(Some(Stop::Trap));
            }
            tracee.allocate(&registers)?;
        }
    }

    fn add_cpu_time(&mut self, id: Id, since_ns: u64) {
        let (used_ns, process) = (self.now_ns - since_ns, self.thread(id).process);
        self.thread(id).cpu_ns += used_ns;
        self.process(process).cpu_ns += used_ns;
    }

    /// Handles the call at which a thread stands, for the first time or again.
    fn handle_call(&mut self, id: Id) -> Result<(), Limit> {
        let Ok(call) = Call::of(id, self.thread(id)) else {
            note_missing_call(&format!("the call {}", self.thread(id).registers.orig_rax));
            self.finish(id, -(Errno::ENOSYS as i64));
            return Ok(());
        };
        self.disk.set_time(self.wall_ns());
        let earlier = self.notices.len();
        let answer = self.dispatch(&call);
        self.watch_for_busy_wait(&call, &answer);
        let is_line = |notice: &&Notice| matches!(notice, Notice::Line { .. } | Notice::Logged { .. });
        if let lines @ 1.. = self.notices[earlier..].iter().filter(is_line).count() {
            self.note_lines(id, lines as u32);
        }
        match answer {
            Ok(Outcome::Done(result)) => {
                self.finish(id, result);
                self.note_call(&call);
            }
            Ok(Outcome::Real) => self.keeps_turn = true,
            Ok(Outcome::Waits(mut wait)) => {
                wait.until_ns = self.with_slack(wait.until_ns);
                if matches!(wait.on, On::Sync { .. }) {
                    self.note_call(&call);
                }
                (self.thread(id).state, self.thread(id).has_waited) = (State::Waiting(wait), true);
                self.show(id, Sight::Waits);
                self.interrupt_if_signalled(id)?;
            }
            Ok(Outcome::Gone) => {}
            Err(Error::Code(code)) => {
                self.note_error(&call, code);
                self.finish(id, -(code as i64));
                self.note_look(&call);
            }
            Err(Error::Limit(limit)) => {
                return Err(self.with_stack(id, &format!("calls {}", call.number.name()), limit));
            }
        }
        Ok(())
    }

    /// Notes the errors that may explain why a job ends.
    pub(super) fn note_error(&mut self, call: &Call, code: Errno) {
        let what = match (code, call.number) {
            (Errno::ENOSPC, _) => return self.note_bad_disk(call.thread),
            // The C library tries these in every program, and does without them.
            (_, Sysno::rseq | Sysno::clone3 | Sysno::statx) => return,
            (Errno::ENOSYS | Errno::EOPNOTSUPP, number) | (Errno::EAFNOSUPPORT, number @ Sysno::socket) => {
                let now_ns = self.now_ns;
                if code == Errno::ENOSYS {
                    note_missing_call(number.name());
                }
                self.job_of(call.process)
                    .into_iter()
                    .for_each(|job| job.refusal = Some((number.name(), job.calls, now_ns)));
                number.name().to_owned()
            }
            (Errno::ENOENT, Sysno::open | Sysno::openat) => {
                let at = call.arguments[usize::from(call.number == Sysno::openat)];
                let Some(path) = read_path(call, at).ok().filter(|path| is_below(path, "/proc")) else { return };
                path
            }
            _ => return,
        };
        self.notices
            .extend(self.processes.get(&call.process).map(|process| Notice::Refused { job: process.job, what }));
    }

    /// Ends the call at which a thread stands with `result`. The real kernel skips it.
    pub(super) fn finish(&mut self, id: Id, result: i64) {
        self.show(id, Sight::Returns(result));
        let thread = self.thread(id);
        let number = thread.registers.orig_rax;
        thread.state =
            State::Ready(Some(Box::new(Registers { orig_rax: u64::MAX, rax: result as u64, ..thread.registers })));
        // Python lists the folder of its script, where any file may appear between two runs.
        let counted = if number == Sysno::getdents64.id() as u64 { result.min(0) } else { result };
        for word in [self.now_ns, (id as u64) << 32 | number, counted as u64] {
            self.fold(word);
        }
        if std::mem::take(&mut self.thread(id).has_waited) {
            self.note_wake_up(id);
        }
    }
}
