//! The table of system calls. A call that is not here is a limit of the simulator, unless programs must expect it to
//! be missing.

use std::io::{self, ErrorKind};

use nix::errno::Errno;
use syscalls::Sysno;

use super::files::Synced;
use super::scheduler::{NEVER, On, Thread, Wait};
use super::{Ending, Id, Kernel, Limit};
use crate::host::{Caller, Memory, arguments};

/// The calls from this number on came with Linux 2.6.37 or later.
const FIRST_RECENT: i32 = 300;

/// The call at which a thread stands.
#[derive(Clone, Copy)]
pub(super) struct Call {
    pub(super) number: Sysno,
    pub(super) arguments: [u64; 6],
    pub(super) thread: Id,
    pub(super) process: Id,
    pub(super) memory: Memory,
    pub(super) since_ns: u64,
}

impl Call {
    pub(super) fn of(id: Id, thread: &Thread) -> Result<Self, Limit> {
        let Thread { tracee, process, since_ns, ref registers, .. } = *thread;
        let number = Sysno::new(registers.orig_rax as usize).ok_or_else(|| unknown(registers.orig_rax))?;
        Ok(Self { number, arguments: arguments(registers), thread: id, process, memory: tracee.memory(), since_ns })
    }
}

fn unknown(call: impl std::fmt::Display) -> Limit {
    Limit(format!("the system call {call} is not simulated"))
}

pub(super) enum Outcome {
    Done(i64),
    /// The real kernel makes the call, before any other thread runs. It must not block.
    Real,
    Waits(Wait),
    /// The call does not return: the thread has ended, or runs another program.
    Gone,
}

pub(super) const OK: Answer = Ok(Outcome::Done(0));

pub(super) enum Error {
    /// What the program gets.
    Code(Errno),
    Limit(Limit),
}

pub(super) type Answer = Result<Outcome, Error>;

/// The error for a use of a call that is not simulated.
pub(super) fn unsupported(what: impl std::fmt::Display) -> Error {
    Error::Limit(Limit(format!("{what} is not simulated")))
}

impl From<Errno> for Error {
    fn from(code: Errno) -> Self {
        Self::Code(code)
    }
}

impl From<Limit> for Error {
    fn from(limit: Limit) -> Self {
        Self::Limit(limit)
    }
}

/// An error of a real file.
impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        match error.raw_os_error().map_or(Errno::EINVAL, Errno::from_raw) {
            // These are about the tracer's process.
            Errno::EMFILE | Errno::ENFILE | Errno::ENOMEM => Limit::of("open a real file")(error).into(),
            code => code.into(),
        }
    }
}

impl From<ErrorKind> for Error {
    fn from(kind: ErrorKind) -> Self {
        Self::Code(code_of(kind))
    }
}

/// The code for an error of a model.
pub(super) fn code_of(kind: ErrorKind) -> Errno {
    match kind {
        ErrorKind::AddrInUse => Errno::EADDRINUSE,
        ErrorKind::AddrNotAvailable => Errno::EADDRNOTAVAIL,
        ErrorKind::AlreadyExists => Errno::EEXIST,
        ErrorKind::BrokenPipe => Errno::EPIPE,
        ErrorKind::ConnectionAborted => Errno::ECONNABORTED,
        ErrorKind::ConnectionRefused => Errno::ECONNREFUSED,
        ErrorKind::ConnectionReset => Errno::ECONNRESET,
        ErrorKind::DirectoryNotEmpty => Errno::ENOTEMPTY,
        ErrorKind::FileTooLarge => Errno::EFBIG,
        ErrorKind::InvalidFilename => Errno::ENAMETOOLONG,
        ErrorKind::IsADirectory => Errno::EISDIR,
        ErrorKind::NotADirectory => Errno::ENOTDIR,
        ErrorKind::NotConnected => Errno::ENOTCONN,
        ErrorKind::NotFound => Errno::ENOENT,
        ErrorKind::PermissionDenied => Errno::EPERM,
        ErrorKind::StorageFull => Errno::ENOSPC,
        ErrorKind::TimedOut => Errno::ETIMEDOUT,
        ErrorKind::TooManyLinks => Errno::ELOOP,
        ErrorKind::Unsupported => Errno::EOPNOTSUPP,
        ErrorKind::WouldBlock => Errno::EAGAIN,
        _ => Errno::EINVAL,
    }
}

impl Kernel {
    /// Lets the real kernel make a call in place of `call`.
    pub(super) fn call_for_real(&self, call: &Call, number: Sysno, arguments: [u64; 6]) -> Result<i64, Error> {
        let thread = &self.threads[&call.thread];
        match Caller::at_trap(thread.tracee, &thread.registers).call(number, arguments)? {
            result @ 0.. => Ok(result),
            code => Err(Errno::from_raw(-code as i32).into()),
        }
    }

    #[allow(clippy::enum_glob_use, reason = "it is a table of these names")]
    pub(super) fn dispatch(&mut self, call: &Call) -> Answer {
        use Sysno::*;
        const HERE: u64 = libc::AT_FDCWD as u64;
        const LINK_ITSELF: u64 = libc::AT_SYMLINK_NOFOLLOW as u64;
        let [a, b, c, d, e, f] = call.arguments;
        match call.number {
            // ---- Reading, writing and waiting ----
            read | readv | pread64 | preadv | preadv2 | recvfrom | recvmsg => self.read(call),
            write | writev | pwrite64 | pwritev | pwritev2 | sendto | sendmsg => self.write(call),
            recvmmsg | sendmmsg => self.transfer_several(call),
            sendfile | splice | copy_file_range => self.copy(call),
            poll | ppoll => self.poll(call),
            select | pselect6 => self.select(call),
            epoll_create => self.create_epoll(call, 0),
            epoll_create1 => self.create_epoll(call, a),
            epoll_ctl => self.change_epoll(call),
            epoll_wait | epoll_pwait | epoll_pwait2 => self.wait_for_epoll(call),
            futex => self.futex(call),
            io_setup => self.create_context(call),
            io_destroy => self.destroy_context(call),
            io_submit => self.submit(call),
            io_cancel => self.cancel(call),
            io_getevents | io_pgetevents => self.take_events(call),

            // ---- Descriptors ----
            close => self.close(call.process, a as i32).and(OK),
            close_range => self.close_range(call),
            dup => self.duplicate(call, 0, false),
            dup2 | dup3 => self.duplicate_onto(call),
            fcntl => self.control(call),
            ioctl => self.control_device(call),
            pipe => self.create_pipe(call, a, 0),
            pipe2 => self.create_pipe(call, a, b),
            eventfd => self.create_counter(call, 0),
            eventfd2 => self.create_counter(call, b),

            // ---- Names of files ----
            open => self.open(call, (HERE, a), b as i32, c),
            creat => self.open(call, (HERE, a), libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, b),
            openat => self.open(call, (a, b), c as i32, d),
            mkdir => self.make_directory(call, (HERE, a), b),
            mkdirat => self.make_directory(call, (a, b), c),
            mknod => self.make_node(call, (HERE, a), b),
            mknodat => self.make_node(call, (a, b), c),
            unlink | rmdir => self.remove(call, (HERE, a), call.number == rmdir),
            unlinkat => self.remove(call, (a, b), c & libc::AT_REMOVEDIR as u64 != 0),
            rename => self.rename(call, [(HERE, a), (HERE, b)], 0),
            renameat => self.rename(call, [(a, b), (c, d)], 0),
            renameat2 => self.rename(call, [(a, b), (c, d)], e as u32),
            link => self.link(call, [(HERE, a), (HERE, b)], 0),
            linkat => self.link(call, [(a, b), (c, d)], e),
            symlink => self.make_symlink(call, (HERE, b)),
            symlinkat => self.make_symlink(call, (b, c)),
            readlink => self.read_link(call, (HERE, a), b, c),
            readlinkat => self.read_link(call, (a, b), c, d),
            getdents64 => self.list_directory(call),
            chdir => self.change_directory(call, (HERE, a)),
            fchdir => self.change_directory(call, (a, 0)),
            getcwd => self.current_directory(call),

            // ---- Contents and attributes of files ----
            stat => self.stat(call, (HERE, a), 0, b),
            lstat => self.stat(call, (HERE, a), LINK_ITSELF, b),
            fstat => self.stat(call, (a, 0), 0, b),
            // Rust's standard library probes for `statx` with null pointers, and the C library falls back to this call.
            newfstatat if b == 0 && d as i32 & libc::AT_EMPTY_PATH == 0 => Err(Errno::EFAULT.into()),
            newfstatat => self.stat(call, (a, b), d, c),
            statfs => self.stat_disk(call, (HERE, a)),
            fstatfs => self.stat_disk(call, (a, 0)),
            access => self.access(call, (HERE, a), b, 0),
            faccessat => self.access(call, (a, b), c, 0),
            faccessat2 => self.access(call, (a, b), c, d),
            chmod => self.change_mode(call, (HERE, a), Some(b), 0),
            fchmod => self.change_mode(call, (a, 0), Some(b), 0),
            fchmodat => self.change_mode(call, (a, b), Some(c), 0),
            chown => self.change_owner(call, (HERE, a), [b, c], 0),
            lchown => self.change_owner(call, (HERE, a), [b, c], LINK_ITSELF),
            fchown => self.change_owner(call, (a, 0), [b, c], 0),
            fchownat => self.change_owner(call, (a, b), [c, d], e),
            utime | utimes => self.change_times(call, (HERE, a), b, 0),
            futimesat => self.change_times(call, (a, b), c, 0),
            utimensat => self.change_times(call, (a, b), c, d),
            truncate | ftruncate => self.truncate(call),
            fallocate => self.allocate(call),
            lseek => self.seek(call),
            fsync | fdatasync => self.sync_descriptor(call),
            sync => self.begin_sync(call, Synced::All, 0),
            syncfs => self.file_of(call, a).map_err(Error::from).and_then(|_| self.begin_sync(call, Synced::All, 0)),
            flock => self.lock_whole_file(call),
            mmap => self.map(call),
            shmget | shmat | shmdt | shmctl => self.share_memory(call),
            msync => self.sync_mapping(call),

            // ---- Sockets ----
            socket => self.create_socket(call),
            socketpair => self.create_pair(call),
            bind => self.bind(call),
            listen => self.listen(call),
            connect => self.connect(call),
            accept => self.accept(call, 0),
            accept4 => self.accept(call, d),
            shutdown => self.shut_down(call),
            getsockname | getpeername => self.name_socket(call),
            getsockopt => self.get_option(call),
            setsockopt => self.set_option(call),

            // ---- Threads, processes and signals ----
            clone => self.create_thread(call, [a, b, c, d, e, f]),
            fork => self.create_thread(call, [0; 6]),
            vfork => self.create_thread(call, [(libc::CLONE_VM | libc::CLONE_VFORK) as u64, 0, 0, 0, 0, 0]),
            execve => self.execute(call),
            exit => self.end_thread(call),
            exit_group => {
                self.note_exit(call.thread, a as u8);
                Ok(self.end_process(call.process, Ending::Code(a as u8)).map(|()| Outcome::Gone)?)
            }
            wait4 | waitid => self.wait_for_child(call),
            set_tid_address => {
                self.thread(call.thread).exit_futex = a;
                Ok(Outcome::Real)
            }
            getppid | getpgrp | getpgid | getsid | setpgid | setsid | umask => self.process_attribute(call),
            kill | tkill | tgkill | rt_sigqueueinfo | rt_tgsigqueueinfo => self.send_signal(call),
            rt_sigaction => self.set_action(call),
            rt_sigprocmask => self.set_mask(call),
            rt_sigpending => self.list_pending(call),
            rt_sigtimedwait => self.take_signal(call),
            signalfd => self.create_signal_file(call, 0),
            signalfd4 => self.create_signal_file(call, d),
            rt_sigsuspend => Ok(Outcome::Waits(On::Time.until(NEVER).with_mask(call, a)?)),
            pause => Ok(Outcome::Waits(On::Time.until(NEVER))),

            // ---- Time ----
            clock_gettime | gettimeofday | time | clock_getres | times | getrusage => self.read_clock(call),
            adjtimex => self.describe_clock(call, a),
            clock_adjtime => self.describe_clock(call, b),
            nanosleep => self.sleep(call, libc::CLOCK_MONOTONIC as u64, 0, a),
            clock_nanosleep => self.sleep(call, a, b, c),
            sched_yield => Ok(self.yield_turn()),
            alarm | setitimer | getitimer => self.set_alarm(call),
            timer_create => self.create_alarm(call),
            timer_settime | timer_gettime | timer_getoverrun | timer_delete => self.use_alarm(call),
            timerfd_create => self.create_timer(call),
            timerfd_settime | timerfd_gettime => self.set_timer(call),

            // ---- The machine ----
            getrandom | uname | sysinfo | sched_getaffinity | getcpu | capget | sched_getparam => {
                self.describe_machine(call)
            }
            getuid | geteuid | getgid | getegid | getresuid | getresgid | getpriority => Self::describe_user(call),
            getrlimit => self.limit(call, 0, a, [0, b]),
            setrlimit => self.limit(call, 0, a, [b, 0]),
            prlimit64 => self.limit(call, a as i32, b, [c, d]),
            prctl => self.control_process(call),

            // Hints, and what only one thread at a time makes needless.
            fadvise64
            | readahead
            | sync_file_range
            | mlock
            | mlock2
            | munlock
            | mlockall
            | munlockall
            | membarrier
            | setpriority
            | sched_setaffinity
            | sched_setscheduler
            | sched_setparam
            | sched_getscheduler
            | sched_get_priority_min
            | sched_get_priority_max
            | getgroups
            | ioprio_set
            | ioprio_get => OK,
            // What only root may do.
            setuid | setgid | setreuid | setregid | setresuid | setresgid => Self::change_user(call),
            setgroups | chroot | mount | unshare | setns | ptrace | capset | settimeofday | clock_settime
            | sethostname => Err(Errno::EPERM.into()),
            getxattr | lgetxattr | fgetxattr | setxattr | lsetxattr | fsetxattr | listxattr | llistxattr
            | flistxattr | removexattr | lremovexattr | fremovexattr => Err(Errno::EOPNOTSUPP.into()),
            // Features that Linux can be built without.
            inotify_init | inotify_init1 | get_mempolicy | set_mempolicy | mbind | migrate_pages | move_pages
            | mincore | perf_event_open | semget | msgget | mq_open | mq_unlink | add_key | request_key | keyctl
            | quotactl | acct | syslog | get_robust_list | modify_ldt => Err(Errno::ENOSYS.into()),
            // Libraries try these, and then use older ones.
            other if other.id() >= FIRST_RECENT => Err(Errno::ENOSYS.into()),
            other => Err(unknown(other.name()).into()),
        }
    }
}
