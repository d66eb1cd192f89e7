//! A [`Session`] as the target of `gdbstub`.

use gdbstub::common::{Signal, Tid};
use gdbstub::stub::MultiThreadStopReason as Reason;
use gdbstub::target::ext::auxv::{Auxv, AuxvOps};
use gdbstub::target::ext::base::BaseOps;
use gdbstub::target::ext::base::multithread::{
    MultiThreadBase, MultiThreadResume, MultiThreadResumeOps, MultiThreadSchedulerLocking,
    MultiThreadSchedulerLockingOps, MultiThreadSingleStep, MultiThreadSingleStepOps,
};
use gdbstub::target::ext::base::reverse_exec::{
    ReplayLogPosition, ReverseCont, ReverseContOps, ReverseStep, ReverseStepOps,
};
use gdbstub::target::ext::breakpoints::{
    Breakpoints, BreakpointsOps, HwWatchpoint, HwWatchpointOps, SwBreakpoint, SwBreakpointOps, WatchKind,
};
use gdbstub::target::ext::monitor_cmd::{ConsoleOutput, MonitorCmd, MonitorCmdOps};
use gdbstub::target::ext::thread_extra_info::{ThreadExtraInfo, ThreadExtraInfoOps};
use gdbstub::target::{Target, TargetResult};

use super::registers::{Amd64, Packed};
use super::replayer::Kind;
use super::session::{Arrival, Motion, Session};
use crate::host::debugging::Trap;
use crate::kernel::Id;
use crate::tools::tell;

fn tid_of(thread: Id) -> Tid {
    Tid::new(thread as usize).unwrap_or(Tid::MIN)
}

fn id_of(thread: Tid) -> Id {
    thread.get() as Id
}

/// Copies as much as fits, and returns its length.
fn fill(buffer: &mut [u8], bytes: &[u8]) -> usize {
    let length = buffer.len().min(bytes.len());
    buffer[..length].copy_from_slice(&bytes[..length]);
    length
}

pub(super) fn stop_reason(arrival: &Arrival, thread: Id) -> Reason<u64> {
    let tid = tid_of(thread);
    match *arrival {
        Arrival::Hit(Trap::Step) => Reason::SignalWithThread { tid, signal: Signal::SIGTRAP },
        Arrival::Hit(Trap::Break { .. }) => Reason::SwBreak(tid),
        Arrival::Hit(Trap::Watch { at, with_reads, .. }) => {
            Reason::Watch { tid, kind: if with_reads { WatchKind::ReadWrite } else { WatchKind::Write }, addr: at }
        }
        // gdb has Linux's numbers for the other signals that stop a run.
        Arrival::Signal(libc::SIGBUS) => Reason::SignalWithThread { tid, signal: Signal::SIGBUS },
        Arrival::Signal(number) => Reason::SignalWithThread { tid, signal: Signal(number as u8) },
        Arrival::Start => Reason::ReplayLog { tid: Some(tid), pos: ReplayLogPosition::Begin },
        Arrival::End => Reason::ReplayLog { tid: Some(tid), pos: ReplayLogPosition::End },
    }
}

/// Expands to the methods by which a target says that it has these extensions.
macro_rules! supports {
    ($($method:ident: $operations:ty),*) => {
        $(fn $method(&mut self) -> Option<$operations> { Some(self) })*
    };
}

impl Target for Session {
    type Arch = Amd64;
    type Error = String;

    supports!(support_breakpoints: BreakpointsOps<'_, Self>, support_monitor_cmd: MonitorCmdOps<'_, Self>);
    supports!(support_auxv: AuxvOps<'_, Self>);

    fn base_ops(&mut self) -> BaseOps<'_, Amd64, String> {
        BaseOps::MultiThread(self)
    }

    /// Without binary packets, the byte for Ctrl-C means nothing else.
    fn use_x_upcase_packet(&self) -> bool {
        false
    }
}

impl MultiThreadBase for Session {
    supports!(support_resume: MultiThreadResumeOps<'_, Self>, support_thread_extra_info: ThreadExtraInfoOps<'_, Self>);

    fn read_registers(&mut self, packed: &mut Packed, thread: Tid) -> TargetResult<(), Self> {
        let read = self.with_thread(id_of(thread), move |kernel, tracee| {
            Some(Packed::new(kernel.registers_of(id_of(thread)).ok()?, &tracee.float_registers().ok()?))
        });
        *packed = read.ok_or(())?;
        Ok(())
    }

    fn write_registers(&mut self, packed: &Packed, thread: Tid) -> TargetResult<(), Self> {
        let (packed, runs) = (packed.clone(), self.scene().kind == Kind::Turn && self.scene().thread == id_of(thread));
        let written = self.with_process(move |tracee| {
            let registers = packed.applied_to(tracee.registers().ok()?, &tracee.float_registers().ok()?);
            tracee.set_registers(&registers.filter(|_| runs)?).ok()
        });
        written
            .ok_or_else(|| tell("Only the general registers of a thread at a breakpoint or a step can be changed."))?;
        self.note_change();
        Ok(())
    }

    fn read_addrs(&mut self, at: u64, buffer: &mut [u8], _: Tid) -> TargetResult<usize, Self> {
        // The next page may not be mapped.
        let lengths = [buffer.len(), buffer.len().min(4_096 - at as usize % 4_096)];
        let bytes = self.with_process(move |tracee| lengths.iter().find_map(|one| tracee.memory().read(at, *one).ok()));
        Ok(fill(buffer, &bytes.ok_or(())?))
    }

    fn write_addrs(&mut self, at: u64, bytes: &[u8], _: Tid) -> TargetResult<(), Self> {
        let new = bytes.to_vec();
        let old = self.with_process(move |tracee| {
            Some((at..u64::MAX).zip(new).map_while(|(at, byte)| tracee.swap_byte(at, byte)).collect::<Vec<u8>>())
        });
        let old = old.ok_or(())?;
        if !bytes.starts_with(&old) {
            self.note_change();
        }
        if old.len() == bytes.len() { Ok(()) } else { Err(().into()) }
    }

    /// gdb begins in the first one.
    fn list_active_threads(&mut self, list: &mut dyn FnMut(Tid)) -> Result<(), String> {
        let scene = self.scene();
        let all = self.with_thread(scene.thread, move |kernel, _| Some(kernel.live_threads(scene.process)));
        let others = all.into_iter().flatten().filter(|id| *id != scene.thread);
        [scene.thread].into_iter().chain(others).map(tid_of).for_each(list);
        Ok(())
    }
}

impl ThreadExtraInfo for Session {
    fn thread_extra_info(&self, thread: Tid, buffer: &mut [u8]) -> Result<usize, String> {
        let id = id_of(thread);
        let text = self.with_thread(id, move |kernel, _| {
            Some(kernel.name_of(id).map_or(String::new(), |name| name + " ") + &kernel.activity_of(id))
        });
        Ok(fill(buffer, text.unwrap_or_default().as_bytes()))
    }
}

/// The run decides which signals a thread gets, so those of gdb are ignored.
impl MultiThreadResume for Session {
    supports!(support_single_step: MultiThreadSingleStepOps<'_, Self>);
    supports!(support_scheduler_locking: MultiThreadSchedulerLockingOps<'_, Self>);
    supports!(support_reverse_step: ReverseStepOps<'_, Tid, Self>, support_reverse_cont: ReverseContOps<'_, Tid, Self>);

    fn resume(&mut self) -> Result<(), String> {
        Ok(())
    }

    fn clear_resume_actions(&mut self) -> Result<(), String> {
        self.motion = Motion::default();
        Ok(())
    }

    fn set_resume_action_continue(&mut self, thread: Tid, _: Option<Signal>) -> Result<(), String> {
        self.motion.named = Some(id_of(thread));
        Ok(())
    }
}

impl MultiThreadSingleStep for Session {
    fn set_resume_action_step(&mut self, thread: Tid, _: Option<Signal>) -> Result<(), String> {
        (self.motion.named, self.motion.stepped) = (Some(id_of(thread)), Some(id_of(thread)));
        Ok(())
    }
}

impl MultiThreadSchedulerLocking for Session {
    fn set_resume_action_scheduler_lock(&mut self) -> Result<(), String> {
        self.motion.is_locked = true;
        Ok(())
    }
}

impl ReverseCont<Tid> for Session {
    fn reverse_cont(&mut self) -> Result<(), String> {
        self.motion = Motion { is_backward: true, ..Motion::default() };
        Ok(())
    }
}

impl ReverseStep<Tid> for Session {
    fn reverse_step(&mut self, thread: Tid) -> Result<(), String> {
        self.motion = Motion { is_backward: true, stepped: Some(id_of(thread)), ..Motion::default() };
        Ok(())
    }
}

impl Breakpoints for Session {
    supports!(support_sw_breakpoint: SwBreakpointOps<'_, Self>, support_hw_watchpoint: HwWatchpointOps<'_, Self>);
}

impl SwBreakpoint for Session {
    fn add_sw_breakpoint(&mut self, at: u64, _: usize) -> TargetResult<bool, Self> {
        let trap = self.with_process(move |tracee| tracee.breakpoint(at));
        self.traps.extend(trap);
        Ok(trap.is_some())
    }

    fn remove_sw_breakpoint(&mut self, address: u64, _: usize) -> TargetResult<bool, Self> {
        self.traps.retain(|trap| !matches!(trap, Trap::Break { at, .. } if *at == address));
        Ok(true)
    }
}

/// The aligned parts of a watched range. It gives up when they are more than any processor can watch.
fn parts(mut at: u64, length: u64, kind: WatchKind) -> Vec<Trap> {
    let (end, mut parts) = (at.saturating_add(length), Vec::new());
    while at < end && parts.len() <= 4 {
        let length = 1 << at.trailing_zeros().min((end - at).ilog2()).min(3);
        parts.push(Trap::Watch { at, length, with_reads: kind != WatchKind::Write });
        at += length;
    }
    parts
}

impl HwWatchpoint for Session {
    fn add_hw_watchpoint(&mut self, at: u64, length: u64, kind: WatchKind) -> TargetResult<bool, Self> {
        Ok(self.add_watches(parts(at, length, kind)))
    }

    fn remove_hw_watchpoint(&mut self, at: u64, length: u64, kind: WatchKind) -> TargetResult<bool, Self> {
        for part in parts(at, length, kind) {
            if let Some(place) = self.traps.iter().position(|trap| *trap == part) {
                self.traps.remove(place);
            }
        }
        Ok(true)
    }
}

/// With it, gdb finds the program and the loader's list of libraries.
impl Auxv for Session {
    fn get_auxv(&self, offset: u64, length: usize, buffer: &mut [u8]) -> TargetResult<usize, Self> {
        let vector = self.with_process(|tracee| std::fs::read(tracee.proc_file("auxv")).ok()).ok_or(())?;
        Ok(fill(buffer, vector.get(offset as usize..).unwrap_or_default()).min(length))
    }
}

impl MonitorCmd for Session {
    fn handle_monitor_cmd(&mut self, command: &[u8], mut out: ConsoleOutput<'_>) -> Result<(), String> {
        out.write_raw((self.monitor(&String::from_utf8_lossy(command))? + "\n").as_bytes());
        Ok(())
    }
}
