//! Breakpoints, watchpoints and single steps that a program does not notice.
//!
//! They are set only while the thread runs. So no copy of its memory and no child ever has them.

use nix::sys::ptrace::{self, regset::NT_PRFPREG};

use super::{Limit, Registers, Stop, Tracee};

const INT3: u8 = 0xcc;
/// Set in `eflags` if a trap has come between two rounds of a string instruction.
const RESUME_FLAG: u64 = 1 << 16;

/// Something at which a thread stops.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trap {
    /// After each instruction.
    Step,
    /// Before the instruction at an address. `code` is the aligned word around it: earlier or later in the run,
    /// something else may be mapped there.
    Break { at: u64, code: u64 },
    /// After a write to these bytes, and perhaps after a read. They are 1, 2, 4 or 8, and aligned.
    Watch { at: u64, length: u64, with_reads: bool },
}

pub(crate) enum Reached {
    Traps(Vec<Trap>),
    /// What [`run`](super::run) would have returned.
    EndOfTurn(Option<Stop>),
}

/// A thread in its turn.
pub(crate) struct Debuggee<'a> {
    pub(crate) tracee: Tracee,
    /// Lets it [`run`](super::run), without a signal.
    pub(crate) run: &'a dyn Fn() -> Result<Option<Stop>, Limit>,
}

impl Debuggee<'_> {
    /// Lets the real kernel end the last call or enter the handler of `signal`, and stops before the first instruction.
    pub(crate) fn begin_turn(&self, signal: i32, traps: &[Trap]) -> Result<Reached, Limit> {
        let reached = if signal == 0 { self.run_to(&[self.tracee.registers()?.rip])? } else { self.step(signal)? };
        match reached {
            Ok(_) => self.hits(traps, 0).map(Reached::Traps),
            Err(end) => Ok(Reached::EndOfTurn(end)),
        }
    }

    /// Executes at least one instruction, and goes on until one of `traps`. At most four of them may be watchpoints.
    pub(crate) fn advance(&self, traps: &[Trap]) -> Result<Reached, Limit> {
        let has_watches = watches(traps).next().is_some();
        if has_watches {
            self.tracee.set_watches(traps)?;
        }
        let reached = self.advance_watched(traps);
        if has_watches {
            // This fails only if the thread has ended.
            let _ = self.tracee.set_watches(&[]);
        }
        reached
    }

    fn advance_watched(&self, traps: &[Trap]) -> Result<Reached, Limit> {
        let mut must_step = !self.hits(traps, 0)?.is_empty();
        loop {
            let mut reached = match std::mem::take(&mut must_step) {
                true => self.execute_instruction()?,
                false => self.run_to(&traps.iter().filter_map(|trap| self.address_of(*trap)).collect::<Vec<_>>())?,
            };
            // Processors differ in how soon they notice a watchpoint inside a string instruction. Its end is exact.
            while let Ok(watched @ 1..) = reached
                && let registers = self.tracee.registers()?
                && registers.eflags & RESUME_FLAG != 0
                && let Some(end) = self.end_of_unsteppable(&registers)
            {
                reached = self.run_to(&[end])?.map(|more| watched | more);
            }
            match reached.map(|watched| self.hits(traps, watched)) {
                Ok(Ok(hits)) if hits.is_empty() => {}
                Ok(hits) => return hits.map(Reached::Traps),
                Err(end) => return Ok(Reached::EndOfTurn(end)),
            }
        }
    }

    /// That of a breakpoint whose code is mapped.
    fn address_of(&self, trap: Trap) -> Option<u64> {
        let Trap::Break { at, .. } = trap else { return None };
        (self.tracee.breakpoint(at) == Some(trap)).then_some(at)
    }

    /// The `traps` at which the thread stands.
    fn hits(&self, traps: &[Trap], watched: Watched) -> Result<Vec<Trap>, Limit> {
        let here = self.tracee.breakpoint(self.tracee.registers()?.rip);
        let fired = watches(traps).enumerate().filter(|(slot, _)| watched >> slot & 1 == 1).map(|(_, trap)| trap);
        Ok(traps.iter().copied().filter(|trap| *trap == Trap::Step || Some(*trap) == here).chain(fired).collect())
    }

    fn execute_instruction(&self) -> Result<Progress, Limit> {
        match self.end_of_unsteppable(&self.tracee.registers()?) {
            Some(end) => self.run_to(&[end]),
            None => self.step(0),
        }
    }

    /// The end of the current instruction, if it would reveal the trap flag or would take a step for each round.
    fn end_of_unsteppable(&self, registers: &Registers) -> Option<u64> {
        let code: [u8; 5] = self.tracee.memory().array(registers.rip).ok()?;
        let prefixes = code.iter().take_while(|byte| matches!(byte, 0x66 | 0xf2 | 0xf3 | 0x40..=0x4f)).count();
        let length = match code[prefixes..] {
            // `syscall` copies the flags to a register.
            [0x0f, 0x05, ..] if registers.rax != libc::SYS_rt_sigreturn as u64 => 2,
            // `pushf`, `popf`, and the string instructions.
            [0x9c | 0x9d | 0xa4..=0xa7 | 0xaa..=0xaf, ..] => 1,
            _ => return None,
        };
        Some(registers.rip + prefixes as u64 + length)
    }

    fn step(&self, mut signal: i32) -> Result<Progress, Limit> {
        let mask = self.tracee.signal_mask()?;
        let is_own_trap = signal == 0 && self.tracee.memory().array(self.tracee.registers()?.rip) == Ok([INT3]);
        loop {
            self.tracee.resume(libc::PTRACE_SINGLESTEP, std::mem::take(&mut signal))?;
            match self.tracee.wait()? {
                // A look for a spin has left it behind.
                Stop::Signal(libc::SIGSTOP) => {}
                Stop::Signal(libc::SIGTRAP) if !is_own_trap => return self.after_trap(mask),
                stop => return Ok(Err(Some(stop))),
            }
        }
    }

    /// Lets the thread run to one of these addresses, or to a watchpoint.
    fn run_to(&self, addresses: &[u64]) -> Result<Progress, Limit> {
        let (tracee, mask) = (self.tracee, self.tracee.signal_mask()?);
        let set: Vec<_> = addresses.iter().filter_map(|at| Some((*at, tracee.swap_byte(*at, INT3)?))).collect();
        let mut stop = (self.run)();
        while matches!(stop, Ok(Some(Stop::Signal(libc::SIGSTOP)))) {
            stop = (self.run)();
        }
        // The program may have replaced the code meanwhile.
        for (at, old) in set.iter().rev().filter(|(at, _)| tracee.memory().array(*at) == Ok([INT3])) {
            tracee.swap_byte(*at, *old);
        }
        let stop = stop?;
        if stop != Some(Stop::Signal(libc::SIGTRAP)) || !tracee.has_faulted()? {
            return Ok(Err(stop));
        }
        if tracee.fired_watches() == 0 {
            let registers = tracee.registers()?;
            let Some(&(rip, _)) = set.iter().find(|(at, _)| at + 1 == registers.rip) else { return Ok(Err(stop)) };
            tracee.set_registers(&Registers { rip, ..registers })?;
        }
        self.after_trap(mask)
    }

    /// `mask` is what the thread has blocked before.
    fn after_trap(&self, mask: u64) -> Result<Progress, Limit> {
        self.tracee.block_trap_again(mask)?;
        let watched = self.tracee.fired_watches();
        if watched != 0 {
            self.tracee.set_debug_register(Tracee::DEBUG_STATUS, 0)?;
        }
        Ok(Ok(watched))
    }
}

/// A bit for each watchpoint that has fired.
type Watched = u64;
/// The error is the end of the turn.
type Progress = Result<Watched, Option<Stop>>;

fn watches(traps: &[Trap]) -> impl Iterator<Item = Trap> {
    traps.iter().copied().filter(|trap| matches!(trap, Trap::Watch { .. }))
}

impl Tracee {
    /// `None` if nothing is mapped at this address.
    pub(crate) fn breakpoint(self, at: u64) -> Option<Trap> {
        self.memory().words(at & !7).ok().map(|[code]| Trap::Break { at, code })
    }

    /// Writes a byte, even into code, and returns the old one.
    pub(crate) fn swap_byte(self, at: u64, new: u8) -> Option<u8> {
        let mut word: [u8; 8] = self.memory().array(at & !7).ok()?;
        let old = std::mem::replace(&mut word[(at & 7) as usize], new);
        self.patch(at & !7, u64::from_le_bytes(word)).ok().map(|()| old)
    }

    /// Enables the watchpoints among `traps`. It must be called without any before it is called with others.
    pub(crate) fn set_watches(self, traps: &[Trap]) -> Result<(), Limit> {
        let mut control = 0;
        for (slot, trap) in watches(traps).enumerate() {
            let Trap::Watch { at, length, with_reads } = trap else { continue };
            self.set_debug_register(slot, at)?;
            let (access, size) = (if with_reads { 0b11 } else { 0b01 }, if length == 8 { 0b10 } else { length - 1 });
            control |= 1 << (2 * slot) | (size << 2 | access) << (16 + 4 * slot);
        }
        self.set_debug_register(Self::DEBUG_CONTROL, control)
    }

    /// The registers of x87 and SSE, as the instruction `fxsave` stores them.
    pub(crate) fn float_registers(self) -> Result<[u8; 512], Limit> {
        let floats = ptrace::getregset::<NT_PRFPREG>(self.0).map_err(Limit::of("read the registers of a process"))?;
        // SAFETY: the struct has only integers, without gaps, and the kernel has written all of it.
        Ok(unsafe { std::mem::transmute::<libc::user_fpregs_struct, [u8; 512]>(floats) })
    }
}

/// The registers in the order of their struct, which is also that of a core file.
pub(crate) fn register_words(registers: &Registers) -> [u64; 27] {
    // SAFETY: the struct consists of that many words.
    unsafe { std::mem::transmute::<Registers, [u64; 27]>(*registers) }
}

/// Leaves Ctrl-C and the end of the terminal to gdb. This process cleans up when gdb has ended.
pub(crate) fn ignore_terminal() {
    for signal in [libc::SIGINT, libc::SIGHUP] {
        // SAFETY: no handler is installed.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
}
