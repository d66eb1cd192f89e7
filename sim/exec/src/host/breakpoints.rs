//! Breakpoints in the debug registers of the processor. They change no code, so other threads do not meet them.

use nix::sys::ptrace;

use super::{Limit, Stop, Tracee};

/// The number of debug registers that hold an address.
const SLOTS: usize = 4;

/// While this exists, a thread stops before the instructions at some addresses. It goes on from there without a step.
pub(crate) struct Breakpoints {
    tracee: Tracee,
    /// The register of each address.
    slots: Vec<usize>,
    /// The control register before. A debugger may have set watchpoints.
    control: u64,
    /// The signals that the thread blocks.
    mask: u64,
}

impl Breakpoints {
    pub(crate) fn set(tracee: Tracee, addresses: impl Iterator<Item = u64>) -> Result<Self, Limit> {
        let control = ptrace::read_user(tracee.0, Tracee::debug_register(Tracee::DEBUG_CONTROL));
        let control = control.map_err(Limit::of("read a debug register"))? as u64;
        let mut all = Self { tracee, slots: Vec::new(), control, mask: tracee.signal_mask()? };
        let mut free = (0..SLOTS).rev().filter(|slot| control >> (2 * slot) & 0b11 == 0);
        let mut enabled = control;
        for address in addresses {
            let slot = free.next().ok_or_else(|| Limit("a process spins in too many loops at once".to_owned()))?;
            tracee.set_debug_register(slot, address)?;
            // With zeros for its access and its size, a register is for an instruction.
            enabled = enabled & !(0xf << (16 + 4 * slot)) | 1 << (2 * slot);
            all.slots.push(slot);
        }
        tracee.set_debug_register(Tracee::DEBUG_CONTROL, enabled).map(|()| all)
    }

    /// The place of the address at which the thread stands, if that is why it has stopped.
    pub(crate) fn take_hit(&self, stop: Option<Stop>) -> Result<Option<usize>, Limit> {
        let fired = if stop == Some(Stop::Signal(libc::SIGTRAP)) { self.tracee.fired_watches() } else { 0 };
        let Some(hit) = self.slots.iter().position(|slot| fired >> slot & 1 == 1) else { return Ok(None) };
        self.tracee.set_debug_register(Tracee::DEBUG_STATUS, 0)?;
        self.tracee.block_trap_again(self.mask).map(|()| Some(hit))
    }
}

impl Drop for Breakpoints {
    fn drop(&mut self) {
        // This fails only if the thread has ended.
        let _ = self.tracee.set_debug_register(Tracee::DEBUG_CONTROL, self.control);
    }
}
