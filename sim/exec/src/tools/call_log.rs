//! A log of system calls, like that of `strace -f -y`. A line begins with the virtual time, the event, the host and the
//! thread.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::net::Ipv4Addr;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use sim::__private::Draft;
use sim::__private::seal::{Checksum, Seal};
use sim::command_line::stepping::current_event;
use syscalls::Sysno;

use super::milliseconds;
use crate::host::{Memory, arguments};
use crate::kernel::observer::Sight;
use crate::kernel::{Id, Kernel, signal_name};

/// So many bytes of a buffer are shown.
const SHOWN_BYTES: u64 = 64;

pub(super) struct CallLog {
    draft: Draft,
    /// After an error, nothing more is written.
    file: io::Result<BufWriter<File>>,
    checksum: Checksum,
    /// The call that has just begun, and the beginning of its line.
    current: Option<(Id, Call, String)>,
    /// The calls that wait, by host and thread.
    waiting: BTreeMap<(String, Id), Call>,
}

impl CallLog {
    pub(super) fn new(path: &Path) -> io::Result<Self> {
        let draft = Draft::of(path)?;
        let file = Ok(BufWriter::new(draft.create()?));
        Ok(Self { file, draft, checksum: Checksum::default(), current: None, waiting: BTreeMap::new() })
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.end_without_result();
        let mut file = self.file?;
        file.write_all(Seal::Text.text(&self.checksum).as_bytes())?;
        file.flush()?;
        self.draft.publish()
    }

    fn write(&mut self, line: &str) {
        let line = sim::__private::private_paths::hide(line) + "\n";
        self.checksum.add(line.as_bytes());
        if let Ok(Err(error)) = self.file.as_mut().map(|file| file.write_all(line.as_bytes())) {
            self.file = Err(error);
        }
    }

    /// Called before any thread runs. A call that has neither returned nor waited never returns, or Linux answers it.
    pub(super) fn end_without_result(&mut self) {
        if let Some((_, call, head)) = self.current.take() {
            self.write(&format!("{head} {} = ?", call.text()));
        }
    }

    pub(super) fn see(&mut self, kernel: &Kernel, thread: Id, sight: Sight) {
        let ((event, at_ns), host) = (current_event(), kernel.host_name());
        let head = format!("{:>10} {event:>6} {host} {thread:<3}", milliseconds(at_ns + kernel.since_event_ns()));
        let key = (host.to_owned(), thread);
        if self.current.as_ref().is_some_and(|(_, call, _)| call.host != host) {
            self.end_without_result();
        }
        let news = match sight {
            Sight::Call => return self.current = Call::of(kernel, thread).map(|call| (thread, call, head)),
            Sight::Waits => {
                let Some((_, call, _)) = self.current.take_if(|(id, ..)| *id == thread) else { return };
                self.write(&format!("{head} {} <unfinished ...>", call.text()));
                self.waiting.insert(key, call);
                return;
            }
            Sight::Returns(result) => {
                let own = self.current.take_if(|(id, ..)| *id == thread).map(|(_, call, _)| ("", call));
                let resumed = || Some(("<... resumed> ", self.waiting.remove(&key)?));
                let Some((mark, call)) = own.or_else(resumed) else { return };
                return self.write(&format!("{head} {mark}{}", call.with_result(result)));
            }
            Sight::Signal(signal) | Sight::Crash(signal) => format!("--- {} ---", signal_name(signal)),
            Sight::End => "+++ the process ends +++".to_owned(),
            Sight::Fault(..) | Sight::Limit => return,
        };
        self.end_without_result();
        self.write(&format!("{head} {news}"));
    }
}

struct Call {
    host: String,
    number: Sysno,
    values: [u64; 6],
    /// The arguments as they were when it began.
    shown: Vec<String>,
    memory: Memory,
}

impl Call {
    fn of(kernel: &Kernel, thread: Id) -> Option<Self> {
        let (registers, memory) = (kernel.registers_of(thread).ok()?, kernel.tracee_of(thread).memory());
        let (number, values) = (Sysno::new(registers.orig_rax as usize)?, arguments(&registers));
        let mut call = Self { host: kernel.host_name().to_owned(), number, values, shown: Vec::new(), memory };
        for (place, (kind, value)) in signature(number).chars().zip(values).enumerate() {
            let int = value as i32;
            let text = match kind {
                'f' if int == libc::AT_FDCWD => Some("AT_FDCWD".to_owned()),
                'f' => Some(
                    kernel
                        .file_name_of(thread, int)
                        .map_or(int.to_string(), |name| format!("{int}<{}>", name.escape_debug())),
                ),
                'i' => Some(int.to_string()),
                'l' => Some((value as i64).to_string()),
                'o' => Some(format!("0{int:o}")),
                'g' => Some(signal_name(int)),
                'h' => Some(open_flags(int)),
                's' => memory.string(value).ok().map(|path| format!("\"{}\"", path.escape_ascii())),
                't' => memory.words(value).ok().map(|[seconds, ns]| format!("{{{seconds}.{ns:09}}}")),
                'a' => socket_address(memory, value),
                'b' | 'v' | 'm' => call.contents(kind, place, u64::MAX),
                _ => None,
            };
            call.shown.push(text.unwrap_or_else(|| if value == 0 { "0".to_owned() } else { format!("{value:#x}") }));
        }
        Some(call)
    }

    fn text(&self) -> String {
        format!("{}({})", self.number.name(), self.shown.join(", "))
    }

    fn with_result(mut self, result: i64) -> String {
        if let -4_095..0 = result {
            let code = Errno::from_raw(-result as i32);
            return format!("{} = -1 {code:?} ({})", self.text(), code.desc());
        }
        for (place, kind) in signature(self.number).char_indices().filter(|(_, kind)| kind.is_uppercase()) {
            if let Some(text) = self.contents(kind.to_ascii_lowercase(), place, result as u64) {
                self.shown[place] = text;
            }
        }
        if self.number == Sysno::mmap {
            format!("{} = {result:#x}", self.text())
        } else {
            format!("{} = {result}", self.text())
        }
    }

    /// The beginning of the buffers that an argument names, of which `most` bytes are valid.
    fn contents(&self, kind: char, place: usize, most: u64) -> Option<String> {
        let vector = |at: u64, count: u64| -> Option<Vec<[u64; 2]>> {
            (0..count.min(1_024)).map(|index| self.memory.words(at.wrapping_add(16 * index)).ok()).collect()
        };
        let (at, count) = (self.values[place], self.values[place + 1]);
        let buffers = match kind {
            'b' => vec![[at, count]],
            'v' => vector(at, count)?,
            _ => self.memory.words(at).ok().and_then(|[_, _, at, count]| vector(at, count))?,
        };
        let (mut bytes, mut total) = (Vec::new(), 0_u64);
        for [at, length] in buffers {
            let room = most.min(SHOWN_BYTES) - bytes.len() as u64;
            bytes.extend(self.memory.read(at, length.min(room) as usize).ok()?);
            total = total.saturating_add(length);
        }
        Some(format!("\"{}\"{}", bytes.escape_ascii(), if total.min(most) > SHOWN_BYTES { "..." } else { "" }))
    }
}

fn open_flags(flags: i32) -> String {
    let access = ["O_RDONLY", "O_WRONLY", "O_RDWR", "O_ACCMODE"][flags as usize & 3];
    let others = OFlag::from_bits_truncate(flags & !3).iter_names().flat_map(|(name, _)| ["|", name]);
    [access].into_iter().chain(others).collect()
}

fn socket_address(memory: Memory, at: u64) -> Option<String> {
    let [family, _, high, low, address @ ..] = memory.array::<8>(at).ok()?;
    match family.into() {
        libc::AF_INET => Some(format!("{}:{}", Ipv4Addr::from(address), u16::from_be_bytes([high, low]))),
        libc::AF_UNIX => Some(format!("\"{}\"", memory.string(at + 2).ok()?.escape_ascii())),
        _ => None,
    }
}

/// A letter for each argument of a call.
///
/// | Letters | Arguments |
/// |---|---|
/// | `i`, `l`, `x`, `o` | an `int`, a `long`, a hexadecimal and an octal number |
/// | `f`, `g`, `h` | a descriptor, a signal, the flags of `open` |
/// | `s`, `t`, `a` | a string, a `timespec`, the address of a socket |
/// | `b`, `v`, `m` | a buffer or a vector of them, before its length; a `msghdr`. In capitals if the call fills it |
#[allow(clippy::enum_glob_use, reason = "it is a table of these names")]
fn signature(call: Sysno) -> &'static str {
    use Sysno::*;
    match call {
        fork | vfork | sync | pause | sched_yield | getuid | geteuid | getgid | getegid | getppid | setsid => "",
        read => "fBl",
        write => "fbl",
        pread64 => "fBll",
        pwrite64 => "fbll",
        readv => "fVi",
        writev => "fvi",
        preadv | preadv2 => "fVil",
        pwritev | pwritev2 => "fvil",
        recvfrom => "fBlxxx",
        sendto => "fblxai",
        recvmsg => "fMx",
        sendmsg => "fmx",
        sendfile => "ffxl",
        close | dup | fsync | fdatasync | syncfs | fchdir => "f",
        listen | shutdown | flock | dup2 => "fi",
        fstat | fstatfs => "fx",
        ftruncate => "fl",
        lseek => "fli",
        fallocate => "fxll",
        fadvise64 | sync_file_range => "fllx",
        fcntl | dup3 => "fix",
        ioctl | accept | getsockname | getpeername | getdents64 => "fxx",
        accept4 | timerfd_settime => "fxxx",
        bind | connect => "fai",
        getsockopt | setsockopt => "fiixx",
        socket => "ixi",
        epoll_ctl => "fifx",
        epoll_wait | epoll_pwait => "fxii",
        poll => "xii",
        ppoll => "xitx",
        select | pselect6 => "ixxxx",
        open => "sho",
        openat => "fsho",
        unlink | rmdir | chdir => "s",
        creat | mkdir | chmod | access => "so",
        mkdirat | fchmodat | faccessat | faccessat2 => "fso",
        unlinkat => "fsx",
        stat | lstat | statfs => "sx",
        newfstatat | utimensat => "fsxx",
        statx => "fsxxx",
        truncate => "sl",
        rename | link | symlink => "ss",
        renameat => "fsfs",
        renameat2 | linkat => "fsfsx",
        symlinkat => "sfs",
        readlink => "sBl",
        readlinkat => "fsBl",
        execve => "sxx",
        mmap => "xlxxfx",
        msync | getrandom => "xlx",
        futex => "xxix",
        nanosleep => "tx",
        clock_nanosleep => "ixtx",
        clock_gettime | clock_getres | getrusage | getrlimit | setrlimit | eventfd2 | timerfd_create => "ix",
        exit | exit_group | alarm | epoll_create => "i",
        set_tid_address | uname | sysinfo | time | pipe | epoll_create1 => "x",
        pipe2 | gettimeofday | getcwd | clone3 => "xx",
        kill | tkill => "ig",
        tgkill => "iig",
        rt_sigaction => "gxx",
        rt_sigprocmask | setitimer | sched_getaffinity => "ixx",
        wait4 | prlimit64 | socketpair => "ixxx",
        _ => "xxxxxx",
    }
}
