//! Runs a thread, and ends its turn if it spins without a system call.
//!
//! A thread that has run for long is stopped and stepped: the processor's trap flag stops it after each instruction. If
//! its registers repeat, it is in a loop that changes nothing, so the number of rounds does not matter. It is then
//! parked at the smallest state of the round, a place that does not depend on real time. Otherwise the caller learns an
//! address in its loop. The thread goes on, and has noticed nothing.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

use nix::sys::ptrace::{self, regset::NT_PRFPREG};
use xxhash_rust::xxh3::xxh3_64;

use super::memory_limits::{is_allocation, is_capped};
use super::{Limit, Registers, Stop, Tracee, trapping};

/// The CPU time after which a thread is first looked at. It is four times as long before each further look.
const FIRST_LOOK_NS: u64 = 3_000_000;
/// The same for a thread that has never spun. A look costs more than `FIRST_LOOK_NS`.
const FIRST_LOOK_WITHOUT_SPINS_NS: u64 = 24_000_000;
/// A look may take `FEWEST_STEPS`, and one more for each `NS_PER_STEP` that the thread has run. It needs two rounds.
const FEWEST_STEPS: u64 = 200;
const MAX_STEPS: u64 = 100_000;
const NS_PER_STEP: u64 = 32_000;

/// The address of a loop is found in so many steps. That is as many as the first of these two further looks has.
const STEPS_FOR_ADDRESS: usize = 12_000;
const LOOKS_FOR_ADDRESS_NS: [u64; 2] = [384_000_000, 768_000_000];

/// The registers, with `rip` first, and the word in memory that the last instruction has counted in.
type State = [u64; 19];
/// The place of `rsp` in a [`State`].
const RSP: usize = 5;

/// What a look has shown of a thread whose registers do not repeat.
#[derive(Clone, Copy)]
pub(crate) struct Sighting {
    /// The CPU time of its turn so far.
    pub(crate) used_ns: u64,
    /// An instruction that it executes in each round of a loop. It does not depend on where the look began.
    pub(crate) address: Option<u64>,
    /// True if the previous look has found the same address. The loop has then had several 100,000 rounds.
    pub(crate) persists: bool,
}

/// Lets a thread run, with `signal` unless that is 0, until it stops. `None` if it was parked.
/// `expects_spin` changes only how soon a spin is noticed. `judge` is called with the thread stopped, after each look
/// that finds no spin, and breaks to park it. One such look comes after `longest_ns` of CPU time.
pub(crate) fn run(
    tracee: Tracee,
    signal: i32,
    (longest_ns, expects_spin): (u64, bool),
    judge: &dyn Fn(Sighting) -> Result<ControlFlow<()>, Limit>,
) -> Result<Option<Stop>, Limit> {
    let mut look_ns = longest_ns.min(if expects_spin { FIRST_LOOK_NS } else { FIRST_LOOK_WITHOUT_SPINS_NS });
    let (mut began_ns, mut last_address) = (None, None);
    trapping::begin();
    tracee.resume(libc::PTRACE_CONT, signal)?;
    loop {
        match tracee.try_wait()? {
            // The turn goes on, so that a loop which allocates is still looked at.
            Some(Stop::Trap)
                if is_capped()
                    && let at = tracee.registers()?
                    && is_allocation(&at) =>
            {
                tracee.allocate(&at)?;
                tracee.resume(libc::PTRACE_CONT, 0)?;
            }
            Some(stop) => return Ok(Some(stop)),
            None => {}
        }
        let cpu_ns = cpu_ns(tracee);
        let is_first = began_ns.is_none();
        let used_ns = cpu_ns.saturating_sub(*began_ns.get_or_insert(cpu_ns));
        // The end of a first thread is not reported while other threads exist. Only a signal can end it alone.
        if !is_first && is_zombie(tracee) {
            return Ok(Some(Stop::Ended(if signal == 0 { libc::SIGKILL } else { signal })));
        }
        if sim::__private::is_abandoned() {
            tracee.signal(libc::SIGSTOP);
            return tracee.wait().and(Err(Limit("nobody waits for this run".to_owned())));
        }
        if used_ns >= look_ns {
            let steps = (FEWEST_STEPS + look_ns / NS_PER_STEP).min(MAX_STEPS) as usize;
            let address = match look(tracee, if used_ns < longest_ns { steps } else { steps.max(STEPS_FOR_ADDRESS) })? {
                Look::Spins => return Ok(None),
                Look::Stopped(stop) => return Ok(Some(stop)),
                Look::Works(address) => address,
            };
            let persists = std::mem::replace(&mut last_address, address) == address;
            if judge(Sighting { used_ns, address, persists })?.is_break() {
                return Ok(None);
            }
            let further = LOOKS_FOR_ADDRESS_NS.into_iter().chain([longest_ns]).filter(|at_ns| *at_ns > look_ns);
            look_ns = further.fold(4 * look_ns, u64::min);
            // The steps have used CPU time too.
            began_ns = Some(self::cpu_ns(tracee).saturating_sub(used_ns));
            tracee.resume(libc::PTRACE_CONT, 0)?;
        }
    }
}

fn cpu_ns(tracee: Tracee) -> u64 {
    let text = tracee.proc_text("schedstat");
    text.split(' ').next().and_then(|number| number.parse().ok()).unwrap_or(0)
}

fn is_zombie(tracee: Tracee) -> bool {
    let text = tracee.proc_text("stat");
    text.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('Z'))
}

enum Look {
    Spins,
    /// With the address of its loop, if it has one.
    Works(Option<u64>),
    Stopped(Stop),
}

fn look(tracee: Tracee, most_steps: usize) -> Result<Look, Limit> {
    tracee.signal(libc::SIGSTOP);
    match tracee.wait()? {
        Stop::Signal(libc::SIGSTOP) => park(tracee, most_steps),
        // It has trapped just before. The signal could interrupt the call, so the call is taken back and made again.
        Stop::Trap => {
            let at = tracee.registers()?;
            tracee.set_registers(&Registers { orig_rax: u64::MAX, rax: at.orig_rax, rip: at.rip - 2, ..at })?;
            tracee.run_until(Stop::Signal(libc::SIGSTOP)).map(|()| Look::Works(None))
        }
        // The signal is dropped when it arrives.
        stop => Ok(Look::Stopped(stop)),
    }
}

fn park(tracee: Tracee, most_steps: usize) -> Result<Look, Limit> {
    let (mut registers, mut seen) = (tracee.registers()?, Vec::new());
    // Two equal rounds, of which the second ends where the first began.
    let repeats =
        |seen: &[State]| seen.len() > 2 && seen.len() % 2 == 1 && seen[..=seen.len() / 2] == seen[seen.len() / 2..];
    while !repeats(&seen) {
        match step(tracee, &mut registers)? {
            ControlFlow::Break(look) => return Ok(look),
            ControlFlow::Continue(_) if seen.len() > most_steps => return Ok(Look::Works(address_of_loop(&seen))),
            ControlFlow::Continue(state) => seen.push(state),
        }
    }
    for _ in 0..(0..seen.len()).min_by_key(|place| seen[*place]).unwrap_or(0) {
        if let ControlFlow::Break(look) = step(tracee, &mut registers)? {
            return Ok(look);
        }
    }
    Ok(Look::Spins)
}

/// Of the instructions that come in each quarter of the steps, the first one in the outermost function.
fn address_of_loop(seen: &[State]) -> Option<u64> {
    let quarters = seen.get(..STEPS_FOR_ADDRESS)?.chunks(STEPS_FOR_ADDRESS / 4);
    let places = quarters.map(|states| BTreeSet::from_iter(states.iter().map(|state| (Reverse(state[RSP]), state[0]))));
    places.reduce(|common, more| &common & &more)?.first().map(|(_, rip)| *rip)
}

/// Executes one instruction, and updates `registers`. It breaks if the look ends here.
fn step(tracee: Tracee, registers: &mut Registers) -> Result<ControlFlow<Look, State>, Limit> {
    const PUSHF: u8 = 0x9c;
    const POPF: u8 = 0x9d;
    const IRET: u8 = 0xcf;
    const INT3: u8 = 0xcc;
    // A system call shows that it is no spin. `pushf` would show the program that it is stepped. After a step over one of the other
    // two, Linux takes the trap flag for the program's own and leaves it set, so the program ends by SIGTRAP.
    // A breakpoint would pass for a step.
    let code: [u8; 10] = tracee.memory().array(registers.rip).unwrap_or([PUSHF; 10]);
    let prefixes = code.iter().take_while(|byte| matches!(byte, 0x66 | 0x40..=0x4f)).count();
    if matches!(code[prefixes..], [0x0f, 0x05, ..] | [PUSHF | POPF | IRET | INT3, ..]) {
        return Ok(ControlFlow::Break(Look::Works(None)));
    }
    tracee.resume(libc::PTRACE_SINGLESTEP, 0)?;
    match tracee.wait()? {
        Stop::Signal(libc::SIGTRAP) if tracee.fired_watches() == 0 => *registers = tracee.registers()?,
        stop => return Ok(ControlFlow::Break(Look::Stopped(stop))),
    }
    let counter = counter_address(&code, registers).and_then(|at| tracee.memory().int(at).ok()).unwrap_or(0);
    let floats = ptrace::getregset::<NT_PRFPREG>(tracee.0).map_err(Limit::of("read the registers of a process"))?;
    let bytes: Vec<u8> = floats.xmm_space.iter().chain(&floats.st_space).flat_map(|word| word.to_le_bytes()).collect();
    let mut state = [registers.rip; 19];
    state[1..17].copy_from_slice(&numbered(registers));
    state[17..].copy_from_slice(&[xxh3_64(&bytes), counter as u64]);
    Ok(ControlFlow::Continue(state))
}

/// The general registers, by their numbers in instructions.
fn numbered(registers: &Registers) -> [u64; 16] {
    let Registers { rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15, .. } = *registers;
    [rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15]
}

/// The address that `code` has changed, if it begins with an `add`, `sub`, `inc` or `dec` of memory. With these, a loop makes
/// progress that no register shows. `after` are the registers after the instruction.
fn counter_address(code: &[u8], after: &Registers) -> Option<u64> {
    const FS: u8 = 0x64;
    let (prefixes, rest) =
        code.split_at(code.iter().position(|byte| !matches!(*byte, 0xf0 | 0x66 | FS | 0x40..=0x4f))?);
    // The byte ModR/M has a mode, three bits that may belong to the opcode, and a register. Mode 3 is no memory.
    let [opcode, operand @ ..0xc0, rest @ ..] = rest else { return None };
    if !matches!(
        (opcode, operand >> 3 & 7),
        (0x00 | 0x01 | 0x28 | 0x29, _) | (0x80..=0x83, 0 | 5) | (0xfe | 0xff, 0 | 1)
    ) {
        return None;
    }
    let (rex, mode) = (prefixes.last().filter(|byte| *byte & 0xf0 == 0x40).unwrap_or(&0), operand >> 6);
    let register = |number: u8, extension: u8| usize::from(number & 7) + if rex & extension == 0 { 0 } else { 8 };
    // With register 4, the byte SIB follows: a scale, an index, and the base.
    let (base, indexed, rest) = match rest {
        [sib, rest @ ..] if operand & 7 == 4 => {
            let index = Some(register(sib >> 3, 2)).filter(|index| *index != 4);
            (*sib, Some(index.map_or(0, |index| numbered(after)[index] << (sib >> 6))), rest)
        }
        _ => (*operand, None, rest),
    };
    let long = || rest.first_chunk().map(|bytes| i64::from(i32::from_le_bytes(*bytes)));
    let (start, displacement) = match mode {
        0 if base & 7 == 5 => (if indexed.is_some() { 0 } else { after.rip }, long()?),
        0 => (numbered(after)[register(base, 1)], 0),
        1 => (numbered(after)[register(base, 1)], i64::from(*rest.first()? as i8)),
        _ => (numbered(after)[register(base, 1)], long()?),
    };
    let segment = if prefixes.contains(&FS) { after.fs_base } else { 0 };
    Some(start.wrapping_add(indexed.unwrap_or(0)).wrapping_add(segment).wrapping_add_signed(displacement))
}
