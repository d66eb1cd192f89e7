//! The instructions whose results differ from run to run. They trap, and are emulated here.

use std::arch::x86_64::{__cpuid_count, CpuidResult};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use super::{Limit, Registers, Tracee};

/// Executes the instruction at which a thread has faulted, if it is `rdtsc`, `rdtscp` or `cpuid`. Returns the
/// registers after it then.
pub(crate) fn emulate_instruction(tracee: Tracee, now_ns: u64) -> Result<Option<Registers>, Limit> {
    let mut registers = tracee.registers()?;
    let ticks = (now_ns & 0xffff_ffff, now_ns >> 32);
    registers.rip += match tracee.memory().array(registers.rip) {
        Ok([0x0f, 0x31, _]) => {
            (registers.rax, registers.rdx) = ticks;
            2
        }
        Ok([0x0f, 0x01, 0xf9]) => {
            ((registers.rax, registers.rdx), registers.rcx) = (ticks, 0);
            3
        }
        Ok([0x0f, 0xa2, _]) => {
            let CpuidResult { eax, ebx, ecx, edx } = cpuid(registers.rax as u32, registers.rcx as u32);
            [registers.rax, registers.rbx, registers.rcx, registers.rdx] = [eax, ebx, ecx, edx].map(u64::from);
            2
        }
        _ => return Ok(None),
    };
    tracee.set_registers(&registers).map(|()| Some(registers))
}

/// What the real processor says, without the number of the core and without features that do not repeat.
fn cpuid(leaf: u32, part: u32) -> CpuidResult {
    const RDRAND: u32 = 1 << 30;
    const RDSEED_AND_TRANSACTIONS: u32 = 1 << 18 | 1 << 11 | 1 << 4;
    const RDPID: u32 = 1 << 22;
    // The instruction is slow, and may trap in the tracer too.
    static KNOWN: Mutex<BTreeMap<(u32, u32), CpuidResult>> = Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let real = *known.entry((leaf, part)).or_insert_with(|| __cpuid_count(leaf, part));
    match leaf {
        1 => CpuidResult { ebx: real.ebx & 0x00ff_ffff, ecx: real.ecx & !RDRAND, ..real },
        7 if part == 0 => CpuidResult { ebx: real.ebx & !RDSEED_AND_TRANSACTIONS, ecx: real.ecx & !RDPID, ..real },
        0xb | 0x1f | 0x8000_0026 => CpuidResult { edx: 0, ..real },
        0x8000_001e => CpuidResult { eax: 0, ebx: real.ebx & !0xff, ecx: real.ecx & !0xff, ..real },
        _ => real,
    }
}
