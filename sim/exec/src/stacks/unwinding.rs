//! Finds the callers of a thread. `gimli` evaluates DWARF's call frame information, which needs no frame pointer.

use std::fmt;

use addr2line::gimli::{
    BaseAddresses, CfaRule, DebugFrame, EhFrame, EhFrameHdr, EvaluationResult, FrameDescriptionEntry, Location,
    Register, RegisterRule, UnwindContext, UnwindExpression, UnwindSection, Value,
};

use super::module::{Module, Modules, Reader};
use super::{Snapshot, file_name};
use crate::host::{Region, Registers};

pub(super) const MAX_FRAMES: usize = 100;

/// Numbers of registers in DWARF.
const RBP: usize = 6;
const RSP: usize = 7;
const RIP: usize = 16;

#[derive(PartialEq)]
pub(super) struct Frame<'a> {
    /// A real path. Empty for code without a file.
    pub(super) module: &'a str,
    /// An address of the module, inside the current instruction or the call.
    pub(super) address: u64,
    /// Its stack pointer, if a fault or an abort has interrupted it.
    pub(super) stack_at_fault: Option<u64>,
}

impl fmt::Display for Frame<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plus = if self.module.is_empty() { "" } else { "+" };
        write!(f, "{}{plus}{:#x}", file_name(self.module), self.address)
    }
}

/// A thread, with the registers that it has in one of its frames.
#[derive(Clone, Copy)]
struct Cursor<'a> {
    thread: &'a Snapshot,
    registers: [u64; 17],
    /// False in the innermost frame, and in one that a signal has interrupted.
    is_in_call: bool,
}

/// The innermost comes first.
pub(super) fn frames<'a>(thread: &'a Snapshot, modules: &mut Modules) -> Vec<Frame<'a>> {
    let Registers { rax, rdx, rcx, rbx, rsi, rdi, rbp, rsp, r8, r9, r10, r11, r12, r13, r14, r15, rip, .. } =
        thread.registers;
    let registers = [rax, rdx, rcx, rbx, rsi, rdi, rbp, rsp, r8, r9, r10, r11, r12, r13, r14, r15, rip];
    let (mut next, mut frames) = (Some(Cursor { thread, registers, is_in_call: false }), Vec::new());
    while let Some(cursor) = next.filter(|_| frames.len() < MAX_FRAMES) {
        let address = cursor.registers[RIP].wrapping_sub(cursor.is_in_call.into());
        let stack_at_fault =
            Some(cursor.registers[RSP]).filter(|at| !cursor.is_in_call && thread.stacks_at_faults.contains(at));
        match cursor.code_at(address) {
            Some(region) if region.has_file() => {
                let module = modules.get(&region.name);
                let address = module.address_of(address - region.addresses.start + region.offset);
                frames.push(Frame { module: &region.name, address, stack_at_fault });
                next = cursor.caller_in(module, address);
            }
            None if cursor.is_in_call => break,
            _ => {
                frames.push(Frame { module: "", address, stack_at_fault });
                next = cursor.guess_caller();
            }
        }
    }
    frames
}

impl<'a> Cursor<'a> {
    fn code_at(&self, address: u64) -> Option<&'a Region> {
        self.thread.regions.iter().find(|region| region.addresses.contains(&address) && region.access.contains('x'))
    }

    fn word(&self, at: u64) -> Option<u64> {
        let mut parts = self.thread.memory.iter();
        let bytes = parts.find_map(|(start, bytes)| bytes.get(at.checked_sub(*start)? as usize..)?.first_chunk());
        bytes.copied().map(u64::from_le_bytes)
    }

    fn register(&self, register: Register) -> Option<u64> {
        self.registers.get(usize::from(register.0)).copied()
    }

    fn caller_in(self, module: &Module, address: u64) -> Option<Self> {
        let ((eh_at, eh), (index_at, index)) = (module.section(".eh_frame"), module.section(".eh_frame_hdr"));
        let (eh, debug) = (EhFrame::from(eh), DebugFrame::from(module.section(".debug_frame").1));
        let bases = BaseAddresses::default().set_eh_frame(eh_at).set_eh_frame_hdr(index_at);
        let index = EhFrameHdr::from(index).parse(&bases, 8);
        let entry = if let Ok(index) = &index
            && let Some(table) = index.table()
        {
            table.fde_for_address(&eh, &bases, address, EhFrame::cie_from_offset)
        } else {
            eh.fde_for_address(&bases, address, EhFrame::cie_from_offset)
        };
        if let Ok(entry) = entry {
            return self.caller_by(&eh, &bases, &entry, address);
        }
        match debug.fde_for_address(&bases, address, DebugFrame::cie_from_offset) {
            Ok(entry) => self.caller_by(&debug, &bases, &entry, address),
            Err(_) => self.guess_caller(),
        }
    }

    fn caller_by<'b>(
        self,
        section: &impl UnwindSection<Reader<'b>>,
        bases: &BaseAddresses,
        entry: &FrameDescriptionEntry<Reader<'b>>,
        address: u64,
    ) -> Option<Self> {
        let mut context = UnwindContext::new();
        let row = entry.unwind_info_for_address(section, bases, &mut context, address).ok()?;
        let evaluate = |expression: &UnwindExpression<usize>, first: Option<u64>| {
            let mut evaluation = expression.get(section).ok()?.evaluation(entry.cie().encoding());
            evaluation.set_max_iterations(1_000);
            first.inspect(|value| evaluation.set_initial_value(*value));
            let mut state = evaluation.evaluate();
            loop {
                state = match state.ok()? {
                    EvaluationResult::Complete => break,
                    EvaluationResult::RequiresMemory { address, .. } => {
                        evaluation.resume_with_memory(Value::Generic(self.word(address)?))
                    }
                    EvaluationResult::RequiresRegister { register, .. } => {
                        evaluation.resume_with_register(Value::Generic(self.register(register)?))
                    }
                    _ => return None,
                };
            }
            if let Location::Address { address } = evaluation.as_result().last()?.location {
                Some(address)
            } else {
                None
            }
        };
        // The canonical frame address is the stack pointer of the caller.
        let cfa = match row.cfa() {
            CfaRule::RegisterAndOffset { register, offset } => self.register(*register)?.wrapping_add_signed(*offset),
            CfaRule::Expression(expression) => evaluate(expression, None)?,
        };
        let mut registers = self.registers;
        (registers[RSP], registers[RIP]) = (cfa, 0);
        for (register, rule) in row.registers().filter(|(register, _)| usize::from(register.0) <= RIP) {
            let value = match rule {
                RegisterRule::SameValue => self.register(*register),
                RegisterRule::Offset(offset) => self.word(cfa.wrapping_add_signed(*offset)),
                RegisterRule::ValOffset(offset) => Some(cfa.wrapping_add_signed(*offset)),
                RegisterRule::Register(other) => self.register(*other),
                RegisterRule::Expression(expression) => evaluate(expression, Some(cfa)).and_then(|at| self.word(at)),
                RegisterRule::ValExpression(expression) => evaluate(expression, Some(cfa)),
                _ => None,
            };
            registers[usize::from(register.0)] = value.unwrap_or(0);
        }
        Some(Self { registers, is_in_call: !entry.is_signal_trampoline(), ..self })
    }

    /// For code without call frame information: that of a JIT compiler, stripped Go, or the target of a wild jump.
    fn guess_caller(self) -> Option<Self> {
        let (mut registers, top, frame) = (self.registers, self.registers[RSP], self.registers[RBP]);
        match self.word(top).filter(|word| !self.is_in_call && self.code_at(*word).is_some()) {
            Some(caller) => (registers[RIP], registers[RSP]) = (caller, top + 8),
            None if frame < top => return None,
            None => {
                (registers[RBP], registers[RIP], registers[RSP]) =
                    (self.word(frame)?, self.word(frame + 8)?, frame + 16);
            }
        }
        Some(Self { registers, is_in_call: true, ..self })
    }
}
