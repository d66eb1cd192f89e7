//! The registers of a thread, in the order that gdb assumes for Linux on x86-64.

use gdbstub::arch;

use crate::host::Registers;

/// The length of the general registers and `rip`, which `eflags` follows.
const GENERAL_BYTES: usize = 17 * 8;
/// Where the registers are that gdb cannot change: those of segments, x87 and SSE.
const FIXED: std::ops::Range<usize> = GENERAL_BYTES + 4..536;

pub(super) enum Amd64 {}

impl arch::Arch for Amd64 {
    type Usize = u64;
    type Registers = Packed;
    type BreakpointKind = usize;
    type RegId = ();
}

#[derive(Clone, Default, PartialEq, Debug)]
pub(super) struct Packed(Vec<u8>);

fn general(registers: &mut Registers) -> [&mut u64; 17] {
    let Registers { rax, rbx, rcx, rdx, rsi, rdi, rbp, rsp, r8, r9, r10, r11, r12, r13, r14, r15, rip, .. } = registers;
    [rax, rbx, rcx, rdx, rsi, rdi, rbp, rsp, r8, r9, r10, r11, r12, r13, r14, r15, rip]
}

impl Packed {
    /// `floats` are as `fxsave` stores them.
    pub(super) fn new(mut registers: Registers, floats: &[u8; 512]) -> Self {
        let mut bytes = general(&mut registers).map(|word| word.to_le_bytes()).concat();
        let Registers { eflags, cs, ss, ds, es, fs, gs, orig_rax, fs_base, gs_base, .. } = registers;
        bytes.extend([eflags, cs, ss, ds, es, fs, gs].map(|word| (word as u32).to_le_bytes()).concat());
        bytes.extend(floats[32..160].chunks(16).flat_map(|x87| &x87[..10]));
        // `fxsave` has a bit for each register of x87 that is in use, and gdb has two for each that is empty.
        let tags: u16 = (0..8).filter(|place| floats[4] >> place & 1 == 0).map(|place| 3 << (2 * place)).sum();
        let (control, status, opcode, tags) = (&floats[..2], &floats[2..4], &floats[6..8], tags.to_le_bytes());
        for field in [control, status, &tags, &floats[12..16], &floats[8..12], &floats[20..24], &floats[16..20], opcode]
        {
            bytes.extend(field.iter().chain(&[0; 2]).take(4));
        }
        // SSE, and its `mxcsr`.
        bytes.extend(floats[160..416].iter().chain(&floats[24..28]));
        bytes.extend([orig_rax, fs_base, gs_base].map(u64::to_le_bytes).concat());
        Self(bytes)
    }

    /// `registers` with the values that gdb has set. `None` if it has changed one that it cannot.
    pub(super) fn applied_to(&self, mut registers: Registers, floats: &[u8; 512]) -> Option<Registers> {
        let old = Self::new(registers, floats).0;
        // `orig_rax` follows. gdb resets it with `rip`, which is needless outside a call.
        if self.0.len() != old.len()
            || [FIXED, FIXED.end + 8..old.len()].into_iter().any(|at| self.0[at.clone()] != old[at])
        {
            return None;
        }
        for (word, bytes) in general(&mut registers).into_iter().zip(self.0.as_chunks().0) {
            *word = u64::from_le_bytes(*bytes);
        }
        Some(Registers { eflags: u32::from_le_bytes(*self.0[GENERAL_BYTES..].first_chunk()?).into(), ..registers })
    }
}

impl arch::Registers for Packed {
    type ProgramCounter = u64;

    fn pc(&self) -> u64 {
        self.0.as_chunks().0.get(16).copied().map_or(0, u64::from_le_bytes)
    }

    fn gdb_serialize(&self, write_byte: impl FnMut(Option<u8>)) {
        self.0.iter().copied().map(Some).for_each(write_byte);
    }

    fn gdb_deserialize(&mut self, bytes: &[u8]) -> Result<(), ()> {
        self.0 = bytes.to_vec();
        Ok(())
    }
}
