//! Jobs, processes and threads: how they begin and end.
//!
//! Every real process is a child of the sandbox's first process. The tree that programs see exists only here.

use std::collections::BTreeMap;
use std::fmt;

use nix::errno::Errno;
use sim::os::FileKind;
use syscalls::Sysno;

use super::alarms::{Alarm, REAL};
use super::calls::{Answer, Call, OK, Outcome, unsupported};
use super::descriptors::{Descriptor, FileId, Object};
use super::disk_errors::{DiskError, FileCalls};
use super::inputs::Seen;
use super::paths::{DATA, Directory, Place, is_below, read_path};
use super::scheduler::{NEVER, On, State, Thread};
use super::senders::{Pending, Sender};
use super::signals::Action;
use super::{Id, Kernel, Limit, Notice, OTHER_PROGRAMS, signal_name};
use crate::host::{Caller, Registers, SharedPages};

/// The parent of jobs and of orphans.
const INIT: Id = 1;
/// A machine has at most this many threads, so that a program cannot use up those of the real one.
const MAX_THREADS: usize = 2_000;

/// A job that ends within so many calls after a refused one has done nothing since but report that.
const CALLS_TO_GIVE_UP: u64 = 10;
/// It does so within this time, too.
const TIME_TO_GIVE_UP_NS: u64 = 100_000_000;

const NEEDS_PERMISSION: &str = "\nServers run in a user namespace, without the powers of root. So you must own the \
                                program and its folders, or they must be open to all: chmod o+rx";

/// How a process has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Ending {
    Code(u8),
    Signal(i32),
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Code(code) => write!(f, "with exit code {code}"),
            Self::Signal(number) => write!(f, "by {}", signal_name(number)),
        }
    }
}

/// A program that the owner of the machine has started, with all its children. It has the id of its first process.
pub(super) struct Job {
    /// The channel of its standard input.
    pub(super) input: u64,
    /// What it has printed since the last newline, on its standard output, its standard error and the file for assertions.
    pub(super) unfinished: [Vec<u8>; 4],
    /// The number of its calls so far.
    pub(super) calls: u64,
    /// The last call that has failed because the simulator lacks a feature, its number among the `calls`, and its time.
    pub(super) refusal: Option<(&'static str, u64, u64)>,
    pub(super) file_calls: FileCalls,
    /// `None` unless it is a server.
    pub(super) role: Option<String>,
}

/// How a job has ended.
#[derive(Clone, Copy)]
pub(crate) struct JobEnd {
    pub(crate) ending: Ending,
    /// The call that the simulator has refused just before.
    pub(crate) refusal: Option<&'static str>,
    pub(crate) disk_error: Option<DiskError>,
    /// True if other processes of the job still ran. They were killed.
    pub(crate) has_left_processes: bool,
}

#[derive(Clone)]
pub(super) struct Process {
    pub(super) job: Id,
    pub(super) parent: Id,
    pub(super) group: Id,
    /// The process whose memory it has: itself, except after a `vfork`.
    pub(super) space: Id,
    pub(super) program: String,
    pub(super) started_ns: u64,
    pub(super) cpu_ns: u64,
    pub(super) directory: Directory,
    pub(super) umask: u32,
    pub(super) descriptors: BTreeMap<i32, Descriptor>,
    /// The soft and hard limits that it has set, by resource.
    pub(super) limits: BTreeMap<u32, [u64; 2]>,
    pub(super) actions: BTreeMap<i32, Action>,
    /// The signals for any of its threads.
    pub(super) pending: Pending,
    /// By their ids.
    pub(super) alarms: BTreeMap<i32, Alarm>,
    /// The thread that has made it, and the signal that it gets when that ends. That is 0 for none.
    pub(super) death_signal: (Id, i32),
    /// The file that it has mapped last, and its real descriptor.
    pub(super) mapped_file: Option<(FileId, u64)>,
    /// The children that have ended and are not waited for yet, each with its group.
    ended_children: Vec<(Id, Id, Ending)>,
}

impl Process {
    pub(super) fn has_ended_child(&self, id: Id) -> bool {
        self.ended_children.iter().any(|(child, ..)| *child == id)
    }
}

impl Kernel {
    pub(super) fn process(&mut self, id: Id) -> &mut Process {
        self.processes.get_mut(&id).expect("the process exists")
    }

    /// The job of a process. `None` if either has ended.
    pub(super) fn job_of(&mut self, process: Id) -> Option<&mut Job> {
        self.jobs.get_mut(&self.processes.get(&process)?.job)
    }

    /// Stops all threads of a job, or lets them go on. Their sockets still send and receive.
    pub(crate) fn set_paused(&mut self, job: Id, is_paused: bool) {
        let threads = self.threads.values_mut().filter(|thread| self.processes[&thread.process].job == job);
        threads.for_each(|thread| thread.is_paused = is_paused);
    }

    /// Starts a job. The first word of `command` is the absolute path of a real program.
    pub(crate) fn spawn(&mut self, command: &[String], environment: &[String]) -> Result<Id, Limit> {
        let executed = [&[self.hardware.moved.to_execute(&command[0])], &command[1..]].concat();
        let (tracee, id, registers) = self.sandbox.spawn(&executed, environment)?;
        self.threads.insert(id, Thread::new(tracee, id, &registers));
        let process = Process {
            job: id,
            parent: INIT,
            group: id,
            space: id,
            program: String::new(),
            started_ns: self.now_ns,
            cpu_ns: 0,
            directory: self.disk.find(DATA, false).map_or(Directory::Other(DATA.to_owned()), Directory::OnDisk),
            umask: 0o022,
            descriptors: BTreeMap::new(),
            limits: BTreeMap::new(),
            actions: BTreeMap::new(),
            pending: Pending::default(),
            alarms: BTreeMap::new(),
            death_signal: (INIT, 0),
            mapped_file: None,
            ended_children: Vec::new(),
        };
        self.processes.insert(id, process);
        // The next job overwrites the command, so this one is loaded at once.
        let result = Caller::at_trap(tracee, &registers).execute(crate::host::arguments(&registers))?;
        result.map_err(|code| {
            let advice = if code == Errno::EACCES { NEEDS_PERMISSION } else { "" };
            Limit(format!("cannot execute {}: {}{advice}", self.hardware.moved.real(&command[0]), code.desc()))
        })?;
        self.thread(id).state = State::Ready(None);
        self.after_exec(id, &command[0])?;
        let input = self.create_channel();
        let (unfinished, file_calls) = Default::default();
        self.jobs.insert(id, Job { input, unfinished, calls: 0, refusal: None, file_calls, role: None });
        let streams = [
            (Object::Stream { from: Some(input), to: None }, libc::O_RDONLY),
            (Object::Output { job: id, is_error: false }, libc::O_WRONLY),
            (Object::Output { job: id, is_error: true }, libc::O_WRONLY),
        ];
        for (object, flags) in streams {
            // A new process has room for three.
            let _ = self.install(id, object, flags);
        }
        Ok(id)
    }

    /// Called when a process has loaded the program at `path`.
    fn after_exec(&mut self, id: Id, path: &str) -> Result<(), Limit> {
        let tracee = self.thread(id).tracee;
        SharedPages::take_over(tracee, &self.random_bytes(16))?;
        let executed = self.hardware.moved.to_execute(path);
        if executed != path {
            // Linux has put it on the stack, and among the arguments of a script's interpreter.
            let replaced = tracee.memory().replace(tracee.registers()?.rsp, executed.as_bytes(), path.as_bytes());
            replaced.map_err(Limit::of("tell a program its path"))?;
        }
        self.thread(id).exit_futex = 0;
        let program = std::fs::read_link(tracee.proc_file("exe")).map_err(Limit::of("find a program in /proc"))?;
        let program = self.hardware.moved.seen(&program.to_string_lossy());
        // They differ for a script.
        [path, &program].into_iter().for_each(|path| drop(self.real_input(path, Seen::Content)));
        let process = self.process(id);
        (process.space, process.program, process.mapped_file) = (id, program, None);
        process.actions.retain(|_, action| action.is_ignored());
        process.alarms.retain(|id, _| *id == REAL);
        self.forget_contexts(id);
        self.close_all(id, |descriptor| descriptor.closes_on_exec);
        self.release_parent(id);
        Ok(())
    }

    /// Ends the `vfork` that has made `child`, if any.
    fn release_parent(&mut self, child: Id) {
        let waiting =
            self.threads.iter().find(|(_, thread)| matches!(thread.waits_on(), Some(On::Child(id)) if *id == child));
        if let Some((&parent, _)) = waiting {
            self.finish(parent, child.into());
        }
    }

    pub(super) fn execute(&mut self, call: &Call) -> Answer {
        let [path_at, mut arguments, environment, ..] = call.arguments;
        let path = match self.locate(call, (libc::AT_FDCWD as u64, path_at), true)? {
            Place::Real(path) => path,
            Place::Disk(path) => {
                let inode = self.disk.find(&path, false)?;
                if self.disk.metadata(inode).kind != FileKind::File || self.check_permission(inode, libc::X_OK).is_err()
                {
                    return Err(Errno::EACCES.into());
                }
                return Err(unsupported(format!("executing {path}, a file on the simulated disk,")));
            }
            _ => return Err(Errno::EACCES.into()),
        };
        std::fs::metadata(self.real_input(&path, Seen::Existence))?;
        let executed = self.hardware.moved.to_execute(&path);
        let mut rdi = self.sandbox.pages.lend_path(&executed)?;
        // Programs such as Python look for their installation beside their first argument.
        if is_below(&read_path(call, path_at)?, OTHER_PROGRAMS) && arguments != 0 {
            let pointers =
                (0..).map_while(|place| call.memory.words(arguments + 8 * place).ok().filter(|word| *word != [0]));
            let rest: Vec<u64> = pointers.flatten().skip(1).collect();
            [rdi, arguments] = self.sandbox.pages.lend_arguments([&executed, &path], &rest)?;
        }
        self.land(Some(call.process))?;
        let thread = self.thread(call.thread);
        match Caller::at_trap(thread.tracee, &thread.registers).execute([rdi, arguments, environment, 0, 0, 0])? {
            Err(code @ (Errno::ENOMEM | Errno::EAGAIN)) => return Err(Limit::of("execute a program")(code).into()),
            result => result?,
        }
        // As in Linux, the other threads are gone, and the caller has the id of the first.
        let (tracee, all) = (self.thread(call.process).tracee, self.threads_of(call.process));
        let mut caller = None;
        for id in &all {
            caller = self.threads.remove(id).filter(|_| *id == call.thread).or(caller);
        }
        // Its registers are those of the new program.
        self.threads
            .extend(caller.map(|thread| (call.process, Thread { tracee, state: State::Ready(None), ..thread })));
        self.after_exec(call.process, &path)?;
        self.signal_orphans(&|id| id != call.thread && all.contains(&id))?;
        Ok(Outcome::Gone)
    }

    /// Sends their signal to the processes that have asked for one at the end of the thread which has made them.
    fn signal_orphans(&mut self, has_ended: &dyn Fn(Id) -> bool) -> Result<(), Limit> {
        let is_orphan = |process: &Process| process.death_signal.1 != 0 && has_ended(process.death_signal.0);
        while let Some((&id, process)) = self.processes.iter_mut().find(|(_, process)| is_orphan(process)) {
            let (_, signal) = std::mem::replace(&mut process.death_signal, (INIT, 0));
            let sender = Sender::of_process(libc::SI_USER, process.parent);
            self.raise(id, None, signal, sender)?;
        }
        Ok(())
    }

    /// `clone`, with these arguments.
    pub(super) fn create_thread(&mut self, call: &Call, mut arguments: [u64; 6]) -> Answer {
        use libc::{CLONE_CHILD_CLEARTID, CLONE_FILES, CLONE_PARENT, CLONE_PIDFD, CLONE_THREAD, CLONE_VFORK, CLONE_VM};
        const NAMESPACES: i32 = 0x7e02_0000;
        let (flags, exit_futex) = (arguments[0] as i32, arguments[3]);
        let has = |flag| flags & flag != 0;
        if has(NAMESPACES | CLONE_PIDFD | libc::CLONE_UNTRACED) {
            return Err(Errno::EINVAL.into());
        }
        if has(CLONE_FILES) != has(CLONE_THREAD) {
            return Err(unsupported("a process that shares its descriptors, or a thread that does not,"));
        }
        if self.threads.len() >= MAX_THREADS {
            return Err(Limit(format!("a machine has more than {MAX_THREADS} threads")).into());
        }
        if !has(CLONE_THREAD) {
            arguments[0] = (flags & !CLONE_VFORK | CLONE_PARENT) as u32 as u64;
        }
        let &mut Thread { tracee, registers, .. } = self.thread(call.thread);
        let mut caller = Caller::at_trap(tracee, &registers);
        let id = caller.call(Sysno::clone, arguments)? as Id;
        let child = match (caller.child, Errno::from_raw(-id)) {
            (Some(child), _) => child,
            (None, Errno::EINVAL) => return Err(Errno::EINVAL.into()),
            (None, code) => return Err(Limit::of("start a thread")(code).into()),
        };
        let process = if has(CLONE_THREAD) { call.process } else { id };
        // The child goes on with the arguments of the program's own call.
        let Registers { rdi, rsi, rdx, r10, r8, r9, .. } = registers;
        let thread = Thread::new(child, process, &Registers { rdi, rsi, rdx, r10, r8, r9, ..child.registers()? });
        self.threads
            .insert(id, Thread { exit_futex: if has(CLONE_CHILD_CLEARTID) { exit_futex } else { 0 }, ..thread });
        if !has(CLONE_THREAD) {
            let parent = self.process(call.process).clone();
            parent.descriptors.values().for_each(|descriptor| self.file(descriptor.file).holders += 1);
            let space = if has(CLONE_VM) { parent.space } else { id };
            let (pending, alarms, ended_children) = Default::default();
            self.processes.insert(
                id,
                Process {
                    parent: call.process,
                    space,
                    started_ns: self.now_ns,
                    pending,
                    alarms,
                    cpu_ns: 0,
                    death_signal: (call.thread, 0),
                    ended_children,
                    ..parent
                },
            );
        }
        Ok(if has(CLONE_VFORK) { Outcome::Waits(On::Child(id).until(NEVER)) } else { Outcome::Done(id.into()) })
    }

    /// The first thread is the last in the list.
    pub(super) fn threads_of(&self, process: Id) -> Vec<Id> {
        self.threads.iter().rev().filter(|(_, thread)| thread.process == process).map(|(id, _)| *id).collect()
    }

    pub(super) fn end_thread(&mut self, call: &Call) -> Answer {
        let is_alive = |id: &&Id| !matches!(self.threads[id].waits_on(), Some(On::Nothing));
        if self.threads_of(call.process).iter().filter(is_alive).count() == 1 {
            self.end_process(call.process, Ending::Code(call.arguments[0] as u8))?;
            return Ok(Outcome::Gone);
        }
        let &mut Thread { tracee, exit_futex, .. } = self.thread(call.thread);
        if call.thread == call.process {
            // The program may have named any address, as in the real kernel.
            let _ = call.memory.write_int(exit_futex, 0);
            self.thread(call.thread).state = State::Waiting(On::Nothing.until(NEVER));
        } else {
            tracee.finish_exit()?;
            self.threads.remove(&call.thread);
            self.wake_at_dead_owners();
        }
        self.wake_futex(call.process, (exit_futex, false), u32::MAX, 1);
        self.signal_orphans(&|id| id == call.thread)?;
        Ok(Outcome::Gone)
    }

    /// Kills and collects the real threads of a process.
    pub(super) fn kill_threads(&mut self, process: Id) {
        self.show_end(process);
        let threads: Vec<Thread> = self.threads_of(process).iter().filter_map(|id| self.threads.remove(id)).collect();
        threads.last().inspect(|first| first.tracee.kill());
        threads.iter().for_each(|thread| thread.tracee.collect());
    }

    /// Ends a process. If it is the first of its job, the whole job ends.
    pub(super) fn end_process(&mut self, id: Id, ending: Ending) -> Result<(), Limit> {
        let threads = self.threads_of(id);
        self.land(Some(id))?;
        self.end_loops_of(id, ending);
        self.kill_threads(id);
        self.wake_at_dead_owners();
        self.forget_contexts(id);
        self.close_all(id, |_| true);
        self.release_parent(id);
        let Some(Process { job, parent, group, .. }) = self.processes.remove(&id) else { return Ok(()) };
        self.processes.values_mut().filter(|child| child.parent == id).for_each(|child| child.parent = INIT);
        self.has_changed = true;
        if id == job {
            let has_left_processes = self.processes.values().any(|process| process.job == job);
            while let Some((&other, _)) = self.processes.iter().rfind(|(_, process)| process.job == job) {
                self.end_process(other, Ending::Signal(libc::SIGKILL))?;
            }
            self.print_rest(job);
            if let Some(Job { input, calls, refusal, file_calls, .. }) = self.jobs.remove(&job) {
                self.close_channel(input, false);
                let is_recent = |call: u64, at_ns: u64| {
                    calls - call <= CALLS_TO_GIVE_UP && self.now_ns - at_ns <= TIME_TO_GIVE_UP_NS
                };
                let refusal = refusal.filter(|&(_, call, at_ns)| is_recent(call, at_ns)).map(|(name, ..)| name);
                let disk_error = file_calls.last_error(self.current, self.now_ns);
                let end = JobEnd { ending, refusal, disk_error, has_left_processes };
                self.notices.push(Notice::Ended { job, end });
            }
        } else if let Some(process) = self.processes.get_mut(&parent) {
            if let Some(job) = self.jobs.get_mut(&job).filter(|_| threads.contains(&self.current)) {
                job.file_calls.pass_on(self.current, parent);
            }
            if !process.actions.get(&libc::SIGCHLD).is_some_and(|action| action.is_ignored()) {
                process.ended_children.push((id, group, ending));
            }
            self.raise(parent, None, libc::SIGCHLD, Sender::of_child(id, ending))?;
        }
        self.signal_orphans(&|id| threads.contains(&id))?;
        if self.processes.is_empty() { self.forget_mappings() } else { Ok(()) }
    }

    /// `wait4` and `waitid`.
    pub(super) fn wait_for_child(&mut self, call: &Call) -> Answer {
        let [a, b, c, d, ..] = call.arguments;
        let own_group = self.process(call.process).group;
        let (wanted, options) = match (call.number, a as u32) {
            (Sysno::wait4, _) => (a as Id, c as i32),
            (_, libc::P_ALL) => (-1, d as i32),
            (_, libc::P_PID) if b as Id > 0 => (b as Id, d as i32),
            (_, libc::P_PGID) if b as Id >= 0 => (-(b as Id), d as i32),
            _ => return Err(Errno::EINVAL.into()),
        };
        let is_wanted =
            |id: Id, group: Id| wanted == -1 || wanted == id || wanted == -group || wanted == 0 && group == own_group;
        let ended = &mut self.process(call.process).ended_children;
        let Some(place) = ended.iter().position(|(id, group, _)| is_wanted(*id, *group)) else {
            if !self.processes.iter().any(|(id, child)| child.parent == call.process && is_wanted(*id, child.group)) {
                return Err(Errno::ECHILD.into());
            }
            if call.number == Sysno::waitid {
                call.memory.offer(c, &[0; 4])?;
            }
            return if options & libc::WNOHANG == 0 { Ok(Outcome::Waits(On::Change.until(NEVER))) } else { OK };
        };
        let (id, _, ending) = if options & libc::WNOWAIT == 0 { ended.remove(place) } else { ended[place] };
        if call.number == Sysno::waitid {
            call.memory.offer(c, &Sender::of_child(id, ending).details(libc::SIGCHLD))?;
            return OK;
        }
        if b != 0 {
            let status = match ending {
                Ending::Code(code) => i32::from(code) << 8,
                Ending::Signal(number) => number,
            };
            call.memory.write_int(b, status)?;
        }
        call.memory.offer(d, &[0; 18])?;
        Ok(Outcome::Done(id.into()))
    }

    /// The calls about parents, groups and the umask. A session is the same as a group.
    pub(super) fn process_attribute(&mut self, call: &Call) -> Answer {
        let [a, b, ..] = call.arguments.map(|argument| argument as Id);
        let names_one = matches!(call.number, Sysno::getpgid | Sysno::getsid | Sysno::setpgid) && a != 0;
        let id = if names_one { a } else { call.process };
        let process = self.processes.get_mut(&id).ok_or(Errno::ESRCH)?;
        Ok(Outcome::Done(match call.number {
            Sysno::getppid => process.parent.into(),
            Sysno::umask => std::mem::replace(&mut process.umask, a as u32 & 0o777).into(),
            Sysno::setsid if process.group == id => return Err(Errno::EPERM.into()),
            Sysno::setsid => {
                process.group = id;
                id.into()
            }
            Sysno::setpgid if b < 0 => return Err(Errno::EINVAL.into()),
            Sysno::setpgid => {
                process.group = if b == 0 { id } else { b };
                0
            }
            _ => process.group.into(),
        }))
    }
}
