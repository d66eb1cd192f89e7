//! Descriptors, and the open files that they stand for. None of them exists in the real process.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;

use nix::errno::Errno;
use sim::os::SocketId;
use syscalls::Sysno;

use super::calls::{Answer, Call, Error, OK, Outcome, unsupported};
use super::names::Listing;
use super::paths::Device;
use super::polling::Interest;
use super::time::{Timer, Wall};
use super::unix::UnixAddress;
use super::{Id, Kernel};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileId(pub(super) u64);

#[derive(Clone, Copy)]
pub(super) struct Descriptor {
    pub(super) file: FileId,
    pub(super) closes_on_exec: bool,
}

pub(super) struct OpenFile {
    pub(super) object: Object,
    /// Those of `open`.
    pub(super) flags: i32,
    /// For a directory, the number of entries that were read.
    pub(super) position: u64,
    /// The number of descriptors that stand for it, including those that are on their way through a socket.
    pub(super) holders: u32,
    /// The entries of a directory when its first one was read.
    pub(super) listing: Listing,
    /// The socket options that the program has set, by level and name.
    pub(super) options: BTreeMap<(i32, i32), Vec<u8>>,
    /// The kind of its path, once a [site](super::sites) has needed that.
    pub(super) kind: Option<u64>,
    /// The input of a socket does not show before this time: see [`backlog`](super::backlog).
    pub(super) hidden_until_ns: u64,
}

pub(super) enum Object {
    /// A file or a directory on the simulated disk.
    Disk(u64),
    /// A real file or directory, which can only be read.
    Real {
        file: File,
        path: String,
        length: u64,
    },
    /// A file that is made up, such as `/etc/hosts`, with the time of its last change.
    Text(Vec<u8>, u64),
    /// A directory of `/proc`, by its path.
    Directory(String),
    Device(Device),
    /// The standard output or the standard error of a job.
    Output {
        job: Id,
        is_error: bool,
    },
    /// An end of a pipe, or with both channels a connected Unix socket.
    Stream {
        from: Option<u64>,
        to: Option<u64>,
    },
    /// An end of a named pipe. A reader sees no hang-up before a writer has been there.
    NamedPipe {
        inode: u64,
        channel: u64,
        has_had_writer: bool,
    },
    /// A Unix socket that has no connection yet. If it listens, it has the channels of the connections that wait.
    Unix {
        address: UnixAddress,
        waiting: Option<VecDeque<[u64; 2]>>,
        wakeups: u64,
    },
    /// A Unix socket for datagrams, with its own channel and that of its peer. A channel ends with the socket that reads it.
    Datagrams {
        address: UnixAddress,
        inbox: u64,
        peer: Option<u64>,
    },
    Socket {
        id: SocketId,
        is_udp: bool,
        is_connecting: bool,
    },
    /// A netlink socket, with the reply that waits.
    Netlink(Vec<u8>),
    /// A `signalfd` for a set of signals, with the thread that has made it.
    Signals(u64, Id),
    /// An `eventfd`.
    Counter {
        value: u64,
        is_semaphore: bool,
        wakeups: u64,
    },
    Timer {
        timer: Timer,
        wall: Wall,
        /// How often it was set.
        settings: u64,
    },
    /// By descriptor and file, as in Linux.
    Epoll(BTreeMap<(i32, FileId), Interest>),
}

impl OpenFile {
    pub(super) fn has(&self, flag: i32) -> bool {
        self.flags & flag != 0
    }

    pub(super) fn may_read(&self) -> bool {
        self.flags & libc::O_ACCMODE != libc::O_WRONLY && !self.has(libc::O_PATH)
    }

    pub(super) fn may_write(&self) -> bool {
        self.flags & libc::O_ACCMODE != libc::O_RDONLY
    }
}

impl Kernel {
    pub(super) fn file(&mut self, id: FileId) -> &mut OpenFile {
        self.files.get_mut(&id).expect("the file is open")
    }

    /// The file that the caller's descriptor `number` stands for.
    pub(super) fn file_of(&self, call: &Call, number: u64) -> Result<FileId, Errno> {
        self.processes[&call.process]
            .descriptors
            .get(&(number as i32))
            .map(|descriptor| descriptor.file)
            .ok_or(Errno::EBADF)
    }

    /// The lowest number from `least` on that a process does not use.
    pub(super) fn free_number(&self, process: Id, least: i32) -> Result<i32, Errno> {
        let used = self.processes[&process].descriptors.range(least..).map(|(number, _)| *number);
        let number = least + used.zip(least..).take_while(|(used, number)| used == number).count() as i32;
        if (number as u64) < self.soft_limit(process, libc::RLIMIT_NOFILE) { Ok(number) } else { Err(Errno::EMFILE) }
    }

    /// Gives a process a descriptor for a new open file, and returns its number as the result of the call.
    pub(super) fn install(&mut self, process: Id, object: Object, flags: i32) -> Answer {
        self.install_file(process, object, flags).map(|(number, _)| Outcome::Done(number.into()))
    }

    pub(super) fn install_file(&mut self, process: Id, object: Object, flags: i32) -> Result<(i32, FileId), Error> {
        let number = match self.free_number(process, 0) {
            Ok(number) => number,
            Err(code) => {
                self.destroy(object);
                return Err(code.into());
            }
        };
        self.last_number += 1;
        let (file, closes_on_exec) = (FileId(self.last_number), flags & libc::O_CLOEXEC != 0);
        let flags = flags & !(libc::O_CLOEXEC | libc::O_CREAT | libc::O_EXCL | libc::O_TRUNC | libc::O_NOCTTY);
        self.files.insert(
            file,
            OpenFile {
                object,
                flags,
                position: 0,
                holders: 0,
                listing: Vec::new(),
                options: BTreeMap::new(),
                kind: None,
                hidden_until_ns: 0,
            },
        );
        self.set_descriptor(process, number, Descriptor { file, closes_on_exec });
        Ok((number, file))
    }

    fn set_descriptor(&mut self, process: Id, number: i32, descriptor: Descriptor) {
        self.file(descriptor.file).holders += 1;
        let _ = self.close(process, number);
        self.process(process).descriptors.insert(number, descriptor);
    }

    pub(super) fn close(&mut self, process: Id, number: i32) -> Result<(), Error> {
        let Descriptor { file, .. } = self.process(process).descriptors.remove(&number).ok_or(Errno::EBADF)?;
        self.release(process, file);
        Ok(())
    }

    /// Drops one holder of a file.
    pub(super) fn release(&mut self, process: Id, file: FileId) {
        self.file(file).holders -= 1;
        self.unlock_at_close(process, file);
        if self.file(file).holders == 0
            && let Some(OpenFile { object, .. }) = self.files.remove(&file)
        {
            self.destroy(object);
            for other in self.files.values_mut() {
                if let Object::Epoll(interests) = &mut other.object {
                    interests.retain(|(_, watched), _| *watched != file);
                }
            }
        }
        self.has_changed = true;
    }

    pub(super) fn destroy(&mut self, object: Object) {
        match object {
            Object::Disk(inode) => self.disk.release(inode),
            Object::NamedPipe { inode, channel, .. } => {
                self.disk.release(inode);
                self.count_ends(inode, channel);
            }
            Object::Socket { id, .. } => self.network.close(id),
            Object::Stream { from, to } => {
                from.inspect(|channel| self.close_channel(*channel, true));
                to.inspect(|channel| self.close_channel(*channel, false));
            }
            Object::Datagrams { inbox, .. } => [true, false].into_iter().for_each(|end| self.close_channel(inbox, end)),
            Object::Unix { waiting, .. } => {
                for [from, to] in waiting.into_iter().flatten() {
                    self.destroy(Object::Stream { from: Some(from), to: Some(to) });
                }
            }
            _ => {}
        }
    }

    pub(super) fn close_all(&mut self, process: Id, is_meant: impl Fn(&Descriptor) -> bool) {
        let descriptors = self.processes.get(&process).map(|process| process.descriptors.clone()).unwrap_or_default();
        for (number, _) in descriptors.iter().filter(|(_, descriptor)| is_meant(descriptor)) {
            let _ = self.close(process, *number);
        }
    }

    pub(super) fn close_range(&mut self, call: &Call) -> Answer {
        let [first, last, flags, ..] = call.arguments.map(|argument| argument as u32);
        let descriptors = &mut self.process(call.process).descriptors;
        let meant = descriptors.iter_mut().filter(|(number, _)| (first..=last).contains(&(**number as u32)));
        if flags & libc::CLOSE_RANGE_CLOEXEC != 0 {
            meant.for_each(|(_, descriptor)| descriptor.closes_on_exec = true);
            return OK;
        }
        let numbers: Vec<i32> = meant.map(|(number, _)| *number).collect();
        numbers.into_iter().try_for_each(|number| self.close(call.process, number)).and(OK)
    }

    /// Copies the descriptor in the first argument to the lowest free number from `least` on.
    pub(super) fn duplicate(&mut self, call: &Call, least: i32, closes_on_exec: bool) -> Answer {
        self.add_descriptor(
            call.process,
            least,
            Descriptor { file: self.file_of(call, call.arguments[0])?, closes_on_exec },
        )
    }

    pub(super) fn add_descriptor(&mut self, process: Id, least: i32, descriptor: Descriptor) -> Answer {
        let number = self.free_number(process, least)?;
        self.set_descriptor(process, number, descriptor);
        Ok(Outcome::Done(number.into()))
    }

    /// `dup2` and `dup3`.
    pub(super) fn duplicate_onto(&mut self, call: &Call) -> Answer {
        let [old, new, flags, ..] = call.arguments.map(|argument| argument as i32);
        let (file, has_flags) = (self.file_of(call, old as u64)?, call.number == Sysno::dup3);
        if new as u64 >= self.soft_limit(call.process, libc::RLIMIT_NOFILE) {
            return Err(Errno::EBADF.into());
        }
        if old != new {
            self.set_descriptor(
                call.process,
                new,
                Descriptor { file, closes_on_exec: has_flags && flags & libc::O_CLOEXEC != 0 },
            );
        } else if has_flags {
            return Err(Errno::EINVAL.into());
        }
        Ok(Outcome::Done(new.into()))
    }

    fn close_on_exec(&mut self, call: &Call, closes: bool) -> Answer {
        let descriptors = &mut self.process(call.process).descriptors;
        descriptors.entry(call.arguments[0] as i32).and_modify(|descriptor| descriptor.closes_on_exec = closes);
        OK
    }

    /// `fcntl`.
    pub(super) fn control(&mut self, call: &Call) -> Answer {
        const CHANGEABLE: i32 = libc::O_APPEND | libc::O_NONBLOCK | libc::O_DIRECT | libc::O_NOATIME;
        let [number, command, value, ..] = call.arguments.map(|argument| argument as i32);
        let id = self.file_of(call, number as u64)?;
        match command {
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC
                if value as u64 >= self.soft_limit(call.process, libc::RLIMIT_NOFILE) =>
            {
                Err(Errno::EINVAL.into())
            }
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => self.duplicate(call, value, command == libc::F_DUPFD_CLOEXEC),
            libc::F_GETFD => Ok(Outcome::Done(self.process(call.process).descriptors[&number].closes_on_exec.into())),
            libc::F_SETFD => self.close_on_exec(call, value & libc::FD_CLOEXEC != 0),
            libc::F_GETFL => Ok(Outcome::Done(self.file(id).flags.into())),
            libc::F_SETFL => {
                self.file(id).flags = self.file(id).flags & !CHANGEABLE | value & CHANGEABLE;
                OK
            }
            libc::F_GETLK
            | libc::F_SETLK
            | libc::F_SETLKW
            | libc::F_OFD_GETLK
            | libc::F_OFD_SETLK
            | libc::F_OFD_SETLKW => self.lock_range(call, id),
            libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ => Ok(Outcome::Done(super::channels::CAPACITY as i64)),
            libc::F_SETOWN => OK,
            // As in a kernel from before these commands.
            1_024.. => Err(Errno::EINVAL.into()),
            _ => Err(unsupported(format!("the command {command} of fcntl"))),
        }
    }

    /// `ioctl`. No descriptor is a terminal or a real device.
    pub(super) fn control_device(&mut self, call: &Call) -> Answer {
        let [number, command, at, ..] = call.arguments;
        let id = self.file_of(call, number)?;
        match u64::from(command as u32) {
            libc::FIOCLEX => return self.close_on_exec(call, true),
            libc::FIONCLEX => return self.close_on_exec(call, false),
            libc::FIONBIO if call.memory.int(at)? == 0 => self.file(id).flags &= !libc::O_NONBLOCK,
            libc::FIONBIO => self.file(id).flags |= libc::O_NONBLOCK,
            libc::FIONREAD => {
                let count = match self.files[&id].object {
                    Object::Socket { id, .. } => self.network.unread(id) as u64,
                    Object::Stream { from, .. } => from.map_or(0, |channel| self.channels[&channel].bytes.len() as u64),
                    Object::NamedPipe { channel, .. } => self.channels[&channel].bytes.len() as u64,
                    Object::Datagrams { inbox, .. } => self.channels[&inbox].next_length() as u64,
                    _ => self.length_of(id).ok_or(Errno::ENOTTY)?.saturating_sub(self.files[&id].position),
                };
                call.memory.write_int(at, count as i32)?;
            }
            // nginx asks for `SIGIO` here, and does not rely on it.
            libc::FIOASYNC => {}
            command @ 0x8910..0x8a00 => return self.control_interface(call, command),
            _ => return Err(Errno::ENOTTY.into()),
        }
        OK
    }
}
