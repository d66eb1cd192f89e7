//! Signals. They wait here, and a real one is sent only when a thread is about to run its handler. Real signals that come
//! from elsewhere are dropped.

use nix::errno::Errno;
use syscalls::Sysno;

use super::calls::{Answer, Call, Error, OK, Outcome, unsupported};
use super::descriptors::Object;
use super::observer::Sight;
use super::polling::offer_time_left;
use super::scheduler::{On, State, Wait};
use super::senders::{Pending, Sender, bit};
use super::time::{deadline_after, timespec};
use super::{Ending, Id, Kernel, Limit};
use crate::host::{Caller, Registers};

pub(super) const SIGNALS: i32 = 64;
/// A handler may crash in turn, so a thread remembers several faults.
const KEPT_FAULTS: usize = 3;
/// Emulated instructions trap with `SIGSEGV`. If that were blocked, the real kernel would remove its handler.
const NEVER_BLOCKED: u64 = bit(libc::SIGSEGV) | bit(libc::SIGKILL) | bit(libc::SIGSTOP);

/// What a process has asked for with `sigaction`.
#[derive(Clone, Copy)]
pub(super) struct Action {
    handler: u64,
    flags: i32,
    /// The signals that are blocked while the handler runs.
    mask: u64,
}

impl Action {
    /// True if the real kernel would block `SIGSEGV` in the handler of `signal`.
    fn blocks_faults(self, signal: i32) -> bool {
        let blocks_itself = signal == libc::SIGSEGV && self.flags & libc::SA_NODEFER == 0;
        self.handler > libc::SIG_IGN as u64 && (blocks_itself || self.mask & bit(libc::SIGSEGV) != 0)
    }

    pub(super) fn is_ignored(self) -> bool {
        self.handler == libc::SIG_IGN as u64
    }
}

/// The signals of one thread.
#[derive(Default)]
pub(super) struct Signals {
    pub(super) pending: Pending,
    /// The signal that it gets when it runs next, whatever its mask is.
    chosen: Option<(i32, Sender)>,
    /// True if its call was replaced by `rt_sigsuspend`, so that its arguments must be restored.
    is_suspended: bool,
    /// The stack pointers at its last faults and aborts. A handler may have its own stack, and end the process there.
    pub(super) stacks_at_faults: Vec<u64>,
}

enum Effect {
    Nothing,
    Ends,
    Handler(Action),
}

impl Wait {
    /// The same wait under the signal mask at the address `at`, unless that is 0.
    pub(super) fn with_mask(self, call: &Call, at: u64) -> Result<Self, Error> {
        let mask = if at == 0 { None } else { Some((at, call.memory.words::<1>(at)?[0])) };
        Ok(Self { mask, ..self })
    }
}

impl Kernel {
    fn effect(&self, process: Id, signal: i32) -> Effect {
        match self.processes[&process].actions.get(&signal) {
            Some(action) if action.is_ignored() => Effect::Nothing,
            Some(action) => Effect::Handler(*action),
            None if matches!(signal, libc::SIGCHLD | libc::SIGURG | libc::SIGWINCH | libc::SIGCONT) => Effect::Nothing,
            None => Effect::Ends,
        }
    }

    /// Sends a signal to the first process of a job, if that still runs.
    pub(crate) fn signal_job(&mut self, job: Id, signal: i32) -> Result<(), Limit> {
        let sender = Sender { code: libc::SI_USER, ..Sender::KERNEL };
        if self.processes.contains_key(&job) { self.raise(job, None, signal, sender) } else { Ok(()) }
    }

    /// Sends a signal to a process, or to one of its threads.
    pub(super) fn raise(&mut self, process: Id, thread: Option<Id>, signal: i32, sender: Sender) -> Result<(), Limit> {
        if signal == libc::SIGKILL {
            return self.end_process(process, Ending::Signal(signal));
        }
        // As in Linux, the first thread gets the signal if it can.
        let first = &self.threads[&process];
        let is_for_first =
            !matches!(first.waits_on(), Some(On::Nothing)) && first.tracee.signal_mask()? & bit(signal) == 0;
        let thread = thread.or(is_for_first.then_some(process));
        match thread {
            Some(id) => self.thread(id).signals.pending.add(signal, sender),
            None => self.process(process).pending.add(signal, sender),
        }
        self.has_changed = true;
        for id in thread.map_or_else(|| self.threads_of(process), |id| vec![id]).into_iter().rev() {
            if self.threads.contains_key(&id) {
                self.interrupt_if_signalled(id)?;
            }
        }
        Ok(())
    }

    /// Takes the pending signals that a thread does not block, until one has a handler or ends the process.
    fn choose_signal(&mut self, id: Id, mask: Option<u64>) -> Result<Option<Action>, Limit> {
        let (thread, process) = (&self.threads[&id], self.threads[&id].process);
        let shared = &self.processes[&process].pending;
        if thread.signals.chosen.is_some() || thread.signals.pending.set() | shared.set() == 0 {
            return Ok(None);
        }
        let mask = mask.map_or_else(|| thread.tracee.signal_mask(), Ok)?;
        while let Some((signal, sender)) = self.take_pending(id, !mask) {
            match self.effect(process, signal) {
                Effect::Nothing => {}
                Effect::Ends => {
                    // If a process signals itself, the sender matters, and not the thread that happens to get it.
                    let culprit =
                        self.main_actor(process).filter(|_| sender.code == libc::SI_USER && sender.process == process);
                    self.note_fatal_signal(culprit.unwrap_or(id), signal);
                    return self.end_process(process, Ending::Signal(signal)).map(|()| None);
                }
                Effect::Handler(action) => {
                    self.thread(id).signals.chosen = Some((signal, sender));
                    return Ok(Some(action));
                }
            }
        }
        Ok(None)
    }

    /// Removes the lowest signal of the set `wanted` that is pending for a thread.
    fn take_pending(&mut self, id: Id, wanted: u64) -> Option<(i32, Sender)> {
        let process = self.thread(id).process;
        self.thread(id).signals.pending.take(wanted).or_else(|| self.process(process).pending.take(wanted))
    }

    /// Ends the wait of a thread for which a signal is pending.
    pub(super) fn interrupt_if_signalled(&mut self, id: Id) -> Result<(), Limit> {
        let thread = &self.threads[&id];
        let State::Waiting(Wait {
            on: On::Files(_) | On::Change | On::Lock(_) | On::Pipe { .. } | On::Futex { .. } | On::Time,
            until_ns,
            mask,
            ..
        }) = thread.state
        else {
            return Ok(());
        };
        let (call, registers, progress) = (Call::of(id, thread)?, thread.registers, thread.progress);
        let waits_for_change = matches!(thread.waits_on(), Some(On::Change));
        if call.number == Sysno::io_destroy {
            return Ok(());
        }
        if call.number == Sysno::rt_sigtimedwait
            && self.pending_set(id) & call.memory.words(call.arguments[0]).map_or(0, |[set]| set) != 0
        {
            return Ok(());
        }
        // The end of a child must not interrupt the wait for it. The call is tried again first.
        if matches!(call.number, Sysno::wait4 | Sysno::waitid) && self.has_changed {
            return Ok(());
        }
        let Some(action) = self.choose_signal(id, mask.map(|(_, mask)| mask))? else { return Ok(()) };
        let progress = match call.number {
            Sysno::io_getevents | Sysno::io_pgetevents if mask.is_none() => self.copy_events(&call).unwrap_or(0),
            Sysno::recvmmsg | Sysno::sendmmsg => self.threads[&id].messages,
            number if is_transfer(number) => progress as u64,
            _ => 0,
        };
        let succeeds = progress > 0 || call.number == Sysno::sched_yield;
        self.finish(id, if succeeds { progress as i64 } else { -(Errno::EINTR as i64) });
        // The wait for a futex with an owner is never interrupted.
        let restarts = action.flags & libc::SA_RESTART != 0 && until_ns == super::scheduler::NEVER && progress == 0
            || call.number == Sysno::futex && waits_for_change;
        let next = match (call.number, mask) {
            // The real call runs the handler under the mask of the wait, and then fails with `EINTR`.
            (_, Some((at, _))) => {
                self.thread(id).signals.is_suspended = true;
                Registers { orig_rax: Sysno::rt_sigsuspend.id() as u64, rdi: at, rsi: 8, ..registers }
            }
            (number, _) if restarts && is_restarted(number) => {
                Registers { orig_rax: u64::MAX, rax: registers.orig_rax, rip: registers.rip - 2, ..registers }
            }
            (number, _) => {
                let ([_, b, _, d, ..], left_ns) = (call.arguments, until_ns.saturating_sub(self.now_ns));
                // The call has failed already.
                let _ = match number {
                    Sysno::nanosleep => call.memory.offer(b, &timespec(left_ns)),
                    Sysno::clock_nanosleep if b == 0 => call.memory.offer(d, &timespec(left_ns)),
                    Sysno::select | Sysno::pselect6 => offer_time_left(&call, self.now_ns),
                    _ => Ok(()),
                };
                return Ok(());
            }
        };
        self.thread(id).state = State::Ready(Some(Box::new(next)));
        Ok(())
    }

    /// Called before a thread runs. Sends it the real signal for its next handler, if there is one. The process may end instead.
    pub(super) fn send_next_signal(&mut self, id: Id) -> Result<(), Limit> {
        self.choose_signal(id, None)?;
        if let Some(thread) = self.threads.get(&id)
            && let Some((signal, _)) = thread.signals.chosen
        {
            thread.tracee.signal(signal);
        }
        Ok(())
    }

    /// A thread has stopped before the real signal `number`. Returns the signal that it gets, or 0. The process may end instead.
    pub(super) fn signal_to_deliver(&mut self, id: Id, number: i32) -> Result<i32, Limit> {
        let thread = self.thread(id);
        let (tracee, process) = (thread.tracee, thread.process);
        let is_fault = matches!(number, libc::SIGSEGV | libc::SIGBUS | libc::SIGILL | libc::SIGFPE | libc::SIGTRAP);
        if let Some((_, sender)) = thread.signals.chosen.take_if(|(signal, _)| *signal == number) {
            tracee.set_sender(sender.details(number))?;
            if std::mem::take(&mut thread.signals.is_suspended) {
                let Registers { rdi, rsi, .. } = thread.registers;
                tracee.set_registers(&Registers { rdi, rsi, ..tracee.registers()? })?;
            }
        } else if !is_fault || !tracee.has_faulted()? {
            return Ok(0);
        }
        let pointer = if is_fault || number == libc::SIGABRT { Some(tracee.registers()?.rsp) } else { None };
        if let Some(pointer) = pointer {
            thread.signals.stacks_at_faults.insert(0, pointer);
            thread.signals.stacks_at_faults.truncate(KEPT_FAULTS);
        }
        self.fold(number as u64);
        match self.effect(process, number) {
            Effect::Handler(action) => {
                self.show(id, Sight::Signal(number));
                pointer.inspect(|pointer| self.show(id, Sight::Fault(number, *pointer)));
                if action.flags & libc::SA_RESETHAND != 0 {
                    self.process(process).actions.remove(&number);
                }
            }
            Effect::Nothing if !is_fault => {}
            _ => {
                self.note_fatal_signal(id, number);
                self.end_process(process, Ending::Signal(number))?;
            }
        }
        Ok(number)
    }

    /// `kill`, `tkill` and `tgkill`, and their forms with a value.
    pub(super) fn send_signal(&mut self, call: &Call) -> Answer {
        let [a, b, c, ..] = call.arguments.map(|argument| argument as i32);
        let names_both = matches!(call.number, Sysno::tgkill | Sysno::rt_tgsigqueueinfo);
        let (target, signal) = if names_both { (b, c) } else { (a, b) };
        if !(0..=SIGNALS).contains(&signal) {
            return Err(Errno::EINVAL.into());
        }
        if matches!(signal, libc::SIGSTOP | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU) {
            return Err(unsupported("a signal that stops a process"));
        }
        let sender = match call.number {
            Sysno::kill => Sender::of_process(libc::SI_USER, call.process),
            Sysno::tkill | Sysno::tgkill => Sender::of_process(libc::SI_TKILL, call.process),
            _ => {
                let [_, code, ids, value] = call.memory.words(call.arguments[2 + usize::from(names_both)])?;
                Sender { code: code as i32, process: ids as Id, user: (ids >> 32) as u32, value }
            }
        };
        let group = self.process(call.process).group;
        let targets: Vec<(Id, Option<Id>)> = if matches!(call.number, Sysno::kill | Sysno::rt_sigqueueinfo) {
            let is_meant = |id: Id, its_group: Id| match target {
                0 => its_group == group,
                -1 => id != call.process,
                _ => id == target || -its_group == target,
            };
            self.processes
                .iter()
                .filter(|(id, process)| is_meant(**id, process.group))
                .map(|(id, _)| (*id, None))
                .collect()
        } else {
            self.threads.get(&target).map(|thread| (thread.process, Some(target))).into_iter().collect()
        };
        if targets.is_empty() && !self.process(call.process).has_ended_child(target) {
            return Err(Errno::ESRCH.into());
        }
        for (process, thread) in targets {
            if signal != 0 && self.processes.contains_key(&process) {
                self.raise(process, thread, signal, sender)?;
            }
        }
        if self.threads.contains_key(&call.thread) { OK } else { Ok(Outcome::Gone) }
    }

    /// Notes what `rt_sigaction` asks for. The real kernel does it too, since it runs the handlers. It gets an action that
    /// [never blocks](NEVER_BLOCKED) `SIGSEGV`, and the program does not see that.
    pub(super) fn set_action(&mut self, call: &Call) -> Answer {
        let (signal, [_, at, old_at, ..]) = (call.arguments[0] as i32, call.arguments);
        let (mut arguments, actions) = (call.arguments, &mut self.process(call.process).actions);
        let old = actions.get(&signal).copied().filter(|old| old.blocks_faults(signal));
        if at != 0 && (1..=SIGNALS).contains(&signal) && !matches!(signal, libc::SIGKILL | libc::SIGSTOP) {
            let [handler, flags, restorer, mask] = call.memory.words(at)?;
            let action = Action { handler, flags: flags as i32, mask };
            actions.insert(signal, action);
            actions.retain(|_, action| action.handler != libc::SIG_DFL as u64);
            if action.is_ignored() {
                self.process(call.process).pending.discard(signal);
                let own = self.threads.values_mut().filter(|thread| thread.process == call.process);
                own.for_each(|thread| thread.signals.pending.discard(signal));
            }
            if action.blocks_faults(signal) {
                let flags = flags | if signal == libc::SIGSEGV { libc::SA_NODEFER as u64 } else { 0 };
                arguments[1] = self.sandbox.pages.lend_words(&[handler, flags, restorer, mask & !NEVER_BLOCKED])?;
            }
        }
        let old = old.filter(|_| old_at != 0);
        if arguments == call.arguments && old.is_none() {
            return Ok(Outcome::Real);
        }
        let thread = self.thread(call.thread);
        let result = Caller::at_trap(thread.tracee, &thread.registers).call(Sysno::rt_sigaction, arguments)?;
        if let (0, Some(Action { handler, flags, mask })) = (result, old) {
            let ([_, _, restorer], mask) =
                (call.memory.words(old_at)?, mask & !bit(libc::SIGKILL) & !bit(libc::SIGSTOP));
            call.memory.write_words(old_at, &[handler, u64::from(flags as u32), restorer, mask])?;
        }
        Ok(Outcome::Done(result))
    }

    pub(super) fn set_mask(&mut self, call: &Call) -> Answer {
        let ([how, new_at, old_at, ..], tracee) = (call.arguments, self.thread(call.thread).tracee);
        let old = tracee.signal_mask()?;
        if new_at != 0 {
            let [set] = call.memory.words(new_at)?;
            let new = match how as i32 {
                libc::SIG_BLOCK => old | set,
                libc::SIG_UNBLOCK => old & !set,
                libc::SIG_SETMASK => set,
                _ => return Err(Errno::EINVAL.into()),
            };
            tracee.set_signal_mask(new & !NEVER_BLOCKED)?;
        }
        call.memory.offer(old_at, &[old])?;
        OK
    }

    /// `signalfd`. The file shows the signals of the thread that has made it.
    pub(super) fn create_signal_file(&mut self, call: &Call, flags: u64) -> Answer {
        let [number, at, ..] = call.arguments;
        let object = Object::Signals(call.memory.words::<1>(at)?[0], call.thread);
        if number as i32 == -1 {
            return self.install(call.process, object, libc::O_RDWR | flags as i32);
        }
        let file = self.file_of(call, number)?;
        let old @ Object::Signals(..) = &mut self.file(file).object else { return Err(Errno::EINVAL.into()) };
        *old = object;
        Ok(Outcome::Done((number as i32).into()))
    }

    /// Takes one signal of `set` as a `signalfd_siginfo`, if `room` is enough for that.
    pub(super) fn read_signal(&mut self, id: Id, set: u64, room: usize) -> Result<Vec<u8>, Errno> {
        if room < size_of::<libc::signalfd_siginfo>() {
            return Err(Errno::EINVAL);
        }
        let (signal, sender) =
            self.threads.contains_key(&id).then(|| self.take_pending(id, set)).flatten().ok_or(Errno::EAGAIN)?;
        Ok(sender.for_file(signal))
    }

    pub(super) fn pending_set(&self, id: Id) -> u64 {
        self.threads
            .get(&id)
            .map_or(0, |thread| thread.signals.pending.set() | self.processes[&thread.process].pending.set())
    }

    pub(super) fn list_pending(&self, call: &Call) -> Answer {
        call.memory.write_words(call.arguments[0], &[self.pending_set(call.thread)])?;
        OK
    }

    /// `rt_sigtimedwait`.
    pub(super) fn take_signal(&mut self, call: &Call) -> Answer {
        let [set_at, details_at, timeout_at, ..] = call.arguments;
        let ([set], until_ns) = (call.memory.words(set_at)?, deadline_after(call, timeout_at)?);
        match self.take_pending(call.thread, set) {
            Some((signal, sender)) => {
                call.memory.offer(details_at, &sender.details(signal))?;
                Ok(Outcome::Done(signal.into()))
            }
            None if until_ns <= self.now_ns => Err(Errno::EAGAIN.into()),
            None => Ok(Outcome::Waits(On::Change.until(until_ns))),
        }
    }
}

fn is_transfer(call: Sysno) -> bool {
    use Sysno::{read, readv, recvfrom, recvmsg, sendmsg, sendto, write, writev};
    matches!(call, read | readv | recvfrom | recvmsg | write | writev | sendto | sendmsg)
}

/// True for the calls that `SA_RESTART` applies to: see signal(7).
fn is_restarted(call: Sysno) -> bool {
    use Sysno::{accept, accept4, connect, fcntl, flock, futex, open, openat, recvmmsg, sendmmsg, wait4, waitid};
    is_transfer(call)
        || matches!(call, accept | accept4 | connect | fcntl | flock | futex | open | openat | wait4 | waitid)
        || matches!(call, recvmmsg | sendmmsg)
}
