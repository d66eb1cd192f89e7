//! Memory that the tracer shares with the processes of a machine. It is one file.
//!
//! | Part | What is in it |
//! |---|---|
//! | First page | Code that replaces the functions of the vDSO, so that reading a clock needs no trap |
//! | Second page | The virtual time that this code reads |
//! | The next 256 KiB | Strings for calls that the tracer makes in a process |
//!
//! The vDSO is a small library that Linux maps into every process. The C library and Go call it to read the clocks without a system call.

use std::ffi::CStr;
use std::fs::File;
use std::os::fd::AsRawFd;
use std::sync::OnceLock;

use nix::errno::Errno;
use nix::sys::memfd::{MFdFlags, memfd_create};
use syscalls::Sysno;

use super::trapping::ARCH_SET_CPUID;
use super::{Caller, Limit, Stop, Tracee};

/// The real descriptor of the file in each process.
pub(super) const SHARED_FD: i32 = 0;

const PAGE: usize = 4_096;
const STRINGS: usize = 2 * PAGE;
const MAPPED_BYTES: usize = STRINGS + (256 << 10);
/// Where programs see it: in the gap below the stack, within a short jump from the vDSO.
const ADDRESS: u64 = 0x7fff_f900_0000;
/// Each read of a clock takes this long, and after `LENT_NS` it traps. So a loop that waits for the clock ends.
const READ_NS: u64 = 50;
const LENT_NS: u64 = 20_000;

// The second page has three words: the monotonic time, the limit for it, and what the wall clock adds to it. The routine `8`
// returns the time in `rax` and that page in `r9`. At the limit it makes the system call `r8d` instead, for its caller.
std::arch::global_asm!(
    ".globl sim_exec_code, sim_exec_gettimeofday, sim_exec_time, sim_exec_absent, sim_exec_code_end",
    "sim_exec_code:",
    "   mov r8d, {clock_gettime}",
    // Only the clocks 0, 1, 4, 5, 6 and 7 show the time. 0 and 5 are the wall clock.
    "   cmp edi, 7; ja 7f",
    "   mov eax, 0b11110011; bt eax, edi; jnc 7f",
    "   call 8f",
    "   mov ecx, 0b100001; bt ecx, edi; jnc 2f",
    "   add rax, [r9 + 16]",
    "2: xor edx, edx; mov ecx, 1000000000; div rcx",
    "   mov [rsi], rax; mov [rsi + 8], rdx",
    "   xor eax, eax; ret",
    "sim_exec_gettimeofday:",
    "   mov r8d, {gettimeofday}; call 8f",
    "   test rdi, rdi; jz 3f",
    "   add rax, [r9 + 16]",
    "   xor edx, edx; mov ecx, 1000; div rcx",
    "   xor edx, edx; mov ecx, 1000000; div rcx",
    "   mov [rdi], rax; mov [rdi + 8], rdx",
    "3: xor eax, eax; test rsi, rsi; jz 4f",
    "   mov [rsi], rax",
    "4: ret",
    "sim_exec_time:",
    "   mov r8d, {time}; call 8f",
    "   add rax, [r9 + 16]",
    "   xor edx, edx; mov ecx, 1000000000; div rcx",
    "   test rdi, rdi; jz 5f",
    "   mov [rdi], rax",
    "5: ret",
    "sim_exec_absent:",
    "   mov rax, -{enosys}; ret",
    "8: mov r9, {clock}; mov rax, [r9]; add rax, {read_ns}",
    "   cmp rax, [r9 + 8]; jae 6f",
    "   mov [r9], rax; ret",
    "6: pop rcx",
    "7: mov eax, r8d; syscall; ret",
    "sim_exec_code_end:",
    clock = const ADDRESS + PAGE as u64,
    read_ns = const READ_NS,
    clock_gettime = const libc::SYS_clock_gettime,
    gettimeofday = const libc::SYS_gettimeofday,
    time = const libc::SYS_time,
    enosys = const libc::ENOSYS,
);

unsafe extern "C" {
    static sim_exec_code: u8;
    static sim_exec_gettimeofday: u8;
    static sim_exec_time: u8;
    static sim_exec_absent: u8;
    static sim_exec_code_end: u8;
}

/// The position of a label in the code above.
fn offset_of(label: *const u8) -> usize {
    label.addr() - (&raw const sim_exec_code).addr()
}

pub(crate) struct SharedPages {
    file: File,
    /// The tracer's mapping.
    start: *mut u8,
}

impl SharedPages {
    pub(super) fn new() -> Result<Self, Limit> {
        let file = File::from(memfd_create(c"sim", MFdFlags::MFD_CLOEXEC).map_err(Limit::of("make shared memory"))?);
        file.set_len(MAPPED_BYTES as u64).map_err(Limit::of("make shared memory"))?;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: a new mapping, at an address that the kernel chooses.
        let start =
            unsafe { libc::mmap(std::ptr::null_mut(), MAPPED_BYTES, access, libc::MAP_SHARED, file.as_raw_fd(), 0) };
        let start = Errno::result(start).map_err(Limit::of("map shared memory"))?.cast::<u8>();
        // SAFETY: the code between the two labels is readable, and shorter than a page.
        unsafe { start.copy_from(&raw const sim_exec_code, offset_of(&raw const sim_exec_code_end)) };
        Ok(Self { file, start })
    }

    pub(super) fn descriptor(&self) -> i32 {
        self.file.as_raw_fd()
    }

    fn clock(&self) -> *mut [u64; 3] {
        self.start.wrapping_add(PAGE).cast()
    }

    /// Sets the clocks before a thread runs.
    pub(crate) fn lend_time(&mut self, now_ns: u64, wall_offset_ns: u64) {
        // SAFETY: the words are in the mapping and aligned, and no tracee is running.
        unsafe { self.clock().write_volatile([now_ns, now_ns + LENT_NS, wall_offset_ns]) }
    }

    /// The monotonic time after the thread has run.
    pub(crate) fn time_ns(&self) -> u64 {
        // SAFETY: as in `lend_time`.
        unsafe { self.clock().read_volatile()[0] }
    }

    fn put_strings(&mut self, bytes: &[u8]) -> Result<(), Limit> {
        if bytes.len() > MAPPED_BYTES - STRINGS {
            return Err(Limit(format!(
                "a command and its environment have more than {} bytes",
                MAPPED_BYTES - STRINGS
            )));
        }
        // SAFETY: the bytes fit into the mapping, and no tracee is running.
        unsafe { self.start.add(STRINGS).copy_from(bytes.as_ptr(), bytes.len()) };
        Ok(())
    }

    /// Returns an address at which programs can read `path`, until the next string is lent.
    pub(crate) fn lend_path(&mut self, path: &str) -> Result<u64, Limit> {
        self.put_strings(&[path.as_bytes(), &[0]].concat()).map(|()| ADDRESS + STRINGS as u64)
    }

    /// The same for `path`, and for a list of arguments that has the text `first` and then the pointers `rest`.
    pub(crate) fn lend_arguments(&mut self, [path, first]: [&str; 2], rest: &[u64]) -> Result<[u64; 2], Limit> {
        let list = ADDRESS + STRINGS as u64;
        let strings = list + 8 * (rest.len() as u64 + 2);
        let pointers = [strings + path.len() as u64 + 1].into_iter().chain(rest.iter().copied()).chain([0]);
        let text = [path, first].into_iter().flat_map(|text| text.bytes().chain([0]));
        self.put_strings(&pointers.flat_map(u64::to_le_bytes).chain(text).collect::<Vec<u8>>())
            .map(|()| [strings, list])
    }

    /// The same for a struct.
    pub(crate) fn lend_words(&mut self, words: &[u64]) -> Result<u64, Limit> {
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        self.put_strings(&bytes).map(|()| ADDRESS + STRINGS as u64)
    }

    /// Returns the arguments of `execve` for a process that shares the tracer's memory.
    pub(super) fn lend_command(&mut self, command: &[String], environment: &[String]) -> Result<[u64; 3], Limit> {
        let lists = (self.start.addr() + STRINGS) as u64;
        let first = lists + 8 * (command.len() + environment.len() + 2) as u64;
        let (mut pointers, mut strings) = (Vec::new(), Vec::new());
        for list in [command, environment] {
            for string in list {
                pointers.extend((first + strings.len() as u64).to_le_bytes());
                strings.extend(string.bytes().chain([0]));
            }
            pointers.extend([0; 8]);
        }
        self.put_strings(&[pointers, strings].concat())?;
        Ok([first, lists, lists + 8 * (command.len() as u64 + 1)])
    }

    /// Takes over a process that has stopped in a successful `execve`: its clocks, its `cpuid`, and the `random` bytes that the
    /// kernel gives each program.
    pub(crate) fn take_over(tracee: Tracee, random: &[u8]) -> Result<(), Limit> {
        tracee.resume(libc::PTRACE_SYSCALL, 0)?;
        if tracee.wait()? != Stop::Boundary {
            return Err(Limit("a program has stopped while it was loaded".to_owned()));
        }
        Caller::at_start(tracee, |caller| {
            let access = libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC;
            let flags = libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE;
            let arguments = [ADDRESS, MAPPED_BYTES as u64, access as u64, flags as u64, SHARED_FD as u64, 0];
            if caller.call(Sysno::mmap, arguments)? != ADDRESS as i64 {
                return Err(Limit("cannot map the clock into a process".to_owned()));
            }
            // Not every processor can do this. The user has been warned then.
            caller.call(Sysno::arch_prctl, [ARCH_SET_CPUID, 0, 0, 0, 0, 0]).map(drop)
        })?;
        // The auxiliary vector is the list of facts that Linux puts on the stack of a new program.
        let vector =
            std::fs::read(tracee.proc_file("auxv")).map_err(Limit::of("read the auxiliary vector in /proc"))?;
        for pair in vector.as_chunks::<8>().0.as_chunks::<2>().0 {
            match pair.map(u64::from_le_bytes) {
                [libc::AT_RANDOM, at] => tracee.memory().write(at, random).map_err(Limit::of("seed a program"))?,
                [libc::AT_SYSINFO_EHDR, vdso] => redirect_vdso(tracee, vdso)?,
                _ => {}
            }
        }
        Ok(())
    }
}

impl Drop for SharedPages {
    fn drop(&mut self) {
        // SAFETY: the mapping is not used again.
        unsafe { libc::munmap(self.start.cast(), MAPPED_BYTES) };
    }
}

/// Lets each function of the vDSO at `vdso` begin with a jump to its replacement.
fn redirect_vdso(tracee: Tracee, vdso: u64) -> Result<(), Limit> {
    const JUMP: u64 = 0xe9;
    const JUMP_BYTES: u64 = 5;
    let jumps = vdso_jumps();
    if jumps.is_empty() {
        return Err(Limit(
            "cannot find the functions of the vDSO: link this program dynamically with glibc".to_owned(),
        ));
    }
    for (function, replacement) in jumps {
        let at = vdso + function;
        let distance = i32::try_from(replacement.wrapping_sub(at + JUMP_BYTES) as i64)
            .map_err(|_| Limit("cannot fix the layout of memory: allow the call personality".to_owned()))?;
        let [code] = tracee.memory().words(at).map_err(Limit::of("read the vDSO"))?;
        tracee.patch(at, code & u64::MAX << (8 * JUMP_BYTES) | u64::from(distance as u32) << 8 | JUMP)?;
    }
    Ok(())
}

/// The position of each function in the vDSO, which is the same in all processes, and the address of its replacement.
fn vdso_jumps() -> &'static [(u64, u64)] {
    static JUMPS: OnceLock<Vec<(u64, u64)>> = OnceLock::new();
    let replacements: [(&CStr, *const u8); 5] = [
        (c"__vdso_clock_gettime", &raw const sim_exec_code),
        (c"__vdso_gettimeofday", &raw const sim_exec_gettimeofday),
        (c"__vdso_time", &raw const sim_exec_time),
        (c"__vdso_getcpu", &raw const sim_exec_absent),
        (c"__vdso_getrandom", &raw const sim_exec_absent),
    ];
    let jump = |(name, replacement): (&CStr, *const u8)| {
        // SAFETY: the names are C strings, the vDSO is loaded already, and no function of it is called.
        let (function, start) = unsafe {
            let vdso = libc::dlopen(c"linux-vdso.so.1".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD);
            (libc::dlsym(vdso, name.as_ptr()).addr() as u64, libc::getauxval(libc::AT_SYSINFO_EHDR))
        };
        (function != 0).then(|| (function - start, ADDRESS + offset_of(replacement) as u64))
    };
    JUMPS.get_or_init(|| replacements.into_iter().filter_map(jump).collect())
}
