//! What threads are doing, for reports and debuggers. Nothing here changes a run.

use std::rc::Rc;
use std::sync::{Mutex, PoisonError};

use syscalls::Sysno;

use super::observer::Sight;
use super::scheduler::{NEVER, On, State, Wait};
use super::{Ending, Id, Kernel, Limit};
use crate::host::{Region, Registers};
use crate::stacks::{self, Origin, Snapshot, copy_stack, file_name};

/// Such as `SIGSEGV`.
pub(crate) fn signal_name(number: i32) -> String {
    nix::sys::signal::Signal::try_from(number).map_or(format!("signal {number}"), |signal| signal.to_string())
}

/// A thread that has got a fatal signal, or has exited after a fault.
pub(crate) struct Crash {
    thread: Snapshot,
    /// How its process has ended.
    ending: Ending,
}

impl Crash {
    /// `None` after an exit: runtimes handle faults routinely, and print better stacks themselves.
    pub(crate) fn shown(&self) -> Option<&Snapshot> {
        matches!(self.ending, Ending::Signal(_)).then_some(&self.thread)
    }

    /// The signal of this crash if the `ending` of its job reports it, as a shell does for its child. Or else `ending`.
    pub(crate) fn behind(&self, ending: Ending) -> Ending {
        match (self.ending, ending) {
            (Ending::Signal(signal), Ending::Code(code)) if i32::from(code) == 128 + signal => self.ending,
            _ => ending,
        }
    }

    /// Where it has happened, if it explains this `ending` of its job. It is slow, since it reads symbols.
    pub(crate) fn origin(&self, ending: Ending) -> Option<Origin> {
        if self.behind(ending) != self.ending {
            return None;
        }
        let mut origin = stacks::origin(&self.thread);
        // Some assertions end with a trap instruction.
        origin.is_deliberate |= matches!(self.ending, Ending::Signal(libc::SIGILL | libc::SIGTRAP));
        let has_crashed = matches!(self.ending, Ending::Signal(_)) || origin.handled_at.is_some();
        has_crashed.then_some(origin)
    }
}

impl Kernel {
    /// The threads of a process that have not ended, the oldest first.
    pub(crate) fn live_threads(&self, process: Id) -> Vec<Id> {
        let is_alive = |id: &Id| !matches!(self.threads[id].waits_on(), Some(On::Nothing));
        self.threads_of(process).into_iter().rev().filter(is_alive).collect()
    }

    /// Those that the program has. The real thread may not have got them yet.
    pub(crate) fn registers_of(&self, id: Id) -> Result<Registers, Limit> {
        let thread = &self.threads[&id];
        match &thread.state {
            State::Ready(Some(registers)) => Ok(**registers),
            State::Ready(None) | State::Waiting(Wait { on: On::Spin, .. }) => thread.tracee.registers(),
            State::Woken | State::Waiting(_) => Ok(thread.registers),
        }
    }

    /// Such as `waits in read for input or output`.
    pub(crate) fn activity_of(&self, id: Id) -> String {
        let thread = &self.threads[&id];
        let wait = match &thread.state {
            _ if thread.is_paused || thread.held_until_ns > self.now_ns => return "is paused by a fault".to_owned(),
            _ if thread.polls.rests_since_ns.is_some() => return "polls in a loop".to_owned(),
            State::Waiting(wait) => wait,
            _ => return "runs".to_owned(),
        };
        let call = Sysno::new(thread.registers.orig_rax as usize).map_or("a call", |call| call.name());
        let limit = if wait.until_ns == NEVER { "without a timeout" } else { "with a timeout" };
        match wait.on {
            On::Spin => "spins without a system call".to_owned(),
            On::Futex { .. } => format!("waits for a futex (a lock or a condition), {limit}"),
            On::Files(_) => format!("waits in {call} for input or output, {limit}"),
            On::Time if wait.until_ns == NEVER => format!("waits in {call} for a signal"),
            On::Time => format!("sleeps in {call}"),
            On::Sync { .. } => format!("waits in {call} for the disk"),
            On::Child(child) => format!("waits in {call} for process {child}"),
            On::Lock(_) => format!("waits in {call} for a lock on a file"),
            On::Pipe { .. } => format!("waits in {call} for the other end of a named pipe"),
            On::Change | On::Nothing => format!("waits in {call}, {limit}"),
        }
    }

    /// The name that a thread has given itself, if any.
    pub(crate) fn name_of(&self, id: Id) -> Option<String> {
        let thread = &self.threads[&id];
        let name = thread.tracee.proc_text("comm").trim_end().replace(char::is_control, " ");
        (!file_name(&self.processes[&thread.process].program).starts_with(&name)).then_some(name)
    }

    fn snapshot(&self, id: Id, activity: String, regions: Rc<[Region]>) -> Option<Snapshot> {
        let (thread, registers) = (&self.threads[&id], self.registers_of(id).ok()?);
        let pointers = [registers.rsp].into_iter().chain(thread.signals.stacks_at_faults.iter().copied());
        Some(Snapshot {
            thread: self.name_of(id).map_or(id.to_string(), |name| format!("{id} ({name})")),
            program: file_name(&self.processes[&thread.process].program).to_owned(),
            activity,
            registers,
            stacks_at_faults: thread.signals.stacks_at_faults.clone(),
            memory: pointers.filter_map(|pointer| copy_stack(thread.tracee, &regions, pointer)).collect(),
            regions,
        })
    }

    /// Called before `signal` ends the process of a thread.
    pub(super) fn note_fatal_signal(&mut self, id: Id, signal: i32) {
        use libc::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPIPE, SIGSEGV, SIGTRAP};
        let thread = &self.threads[&id];
        let job = self.processes[&thread.process].job;
        // Other signals ask a process to end. SIGPIPE is also the usual end of a part of a pipeline.
        if matches!(signal, SIGABRT | SIGBUS | SIGFPE | SIGILL | SIGSEGV | SIGTRAP)
            || signal == SIGPIPE && thread.process == job
        {
            self.show(id, Sight::Crash(signal));
            let activity = format!("has got {}", signal_name(signal));
            let crash = self.snapshot(id, activity, thread.tracee.regions().into());
            self.crashes.extend(crash.map(|thread| (job, Crash { thread, ending: Ending::Signal(signal) })));
        }
    }

    /// Called before a thread exits its process. It may do so in the handler of a fault.
    pub(super) fn note_exit(&mut self, id: Id, code: u8) {
        let thread = &self.threads[&id];
        if !thread.signals.stacks_at_faults.is_empty()
            && let Some(snapshot) = self.snapshot(id, "exits".to_owned(), thread.tracee.regions().into())
        {
            let job = self.processes[&thread.process].job;
            self.crashes.entry(job).or_insert(Crash { thread: snapshot, ending: Ending::Code(code) });
        }
    }

    /// The stack pointer at the fault or the abort in whose handler a thread is.
    #[cfg(feature = "tools")]
    pub(crate) fn handled_fault(&self, id: Id) -> Option<u64> {
        let thread = self.threads.get(&id).filter(|thread| !thread.signals.stacks_at_faults.is_empty())?;
        stacks::origin(&self.snapshot(id, String::new(), thread.tracee.regions().into())?).handled_at
    }

    /// Further lines for a report, with a thread that does `activity`.
    fn stack_of(&self, id: Id, activity: &str) -> String {
        let thread = self.snapshot(id, activity.to_owned(), self.threads[&id].tracee.regions().into());
        stacks::describe(thread.as_ref().as_slice())
    }

    /// Adds the program and the stack of a thread to the limit that it has met.
    pub(super) fn with_stack(&self, id: Id, activity: &str, Limit(text): Limit) -> Limit {
        if !self.threads.contains_key(&id) {
            return Limit(text);
        }
        self.show(id, Sight::Limit);
        Limit(text + &self.stack_of(id, activity))
    }

    /// The job whose thread has run last.
    pub(crate) fn current_job(&self) -> Option<Id> {
        Some(self.processes.get(&self.threads.get(&self.current)?.process)?.job)
    }

    /// Tells the user why runs take long, once for each program and `activity`.
    pub(super) fn note_slow(&self, id: Id, activity: &'static str) {
        static TOLD: Mutex<Vec<(String, &str)>> = Mutex::new(Vec::new());
        let (program, mut told) =
            (&self.processes[&self.threads[&id].process].program, TOLD.lock().unwrap_or_else(PoisonError::into_inner));
        if !told.iter().any(|known| known.0 == *program && known.1 == activity) {
            told.push((program.clone(), activity));
            let stack = self.stack_of(id, activity);
            eprintln!("note: a run is slow, since the simulator cannot skip a loop on {}{stack}", self.hardware.name);
        }
    }

    /// Further lines for a report, with the last crash and all threads of a job. Likely culprits come first.
    pub(crate) fn stacks_of(&self, job: Id) -> String {
        let mut threads = Vec::new();
        for (process, _) in self.processes.iter().filter(|(_, process)| process.job == job) {
            let mut regions: Option<Rc<[Region]>> = None;
            for id in self.live_threads(*process) {
                let rank = match self.threads[&id].state {
                    State::Ready(_) | State::Woken | State::Waiting(Wait { on: On::Spin, .. }) => 0,
                    _ if id == job => 1,
                    State::Waiting(Wait { on: On::Futex { .. }, until_ns: NEVER, .. }) => 2,
                    State::Waiting(_) => 3,
                };
                let regions = Rc::clone(regions.get_or_insert_with(|| self.threads[&id].tracee.regions().into()));
                threads.extend(self.snapshot(id, self.activity_of(id), regions).map(|thread| (rank, thread)));
            }
        }
        threads.sort_by_key(|(rank, _)| *rank);
        let crash = self.crashes.get(&job).and_then(Crash::shown).into_iter();
        stacks::describe(&crash.chain(threads.iter().map(|(_, thread)| thread)).collect::<Vec<_>>())
    }
}
