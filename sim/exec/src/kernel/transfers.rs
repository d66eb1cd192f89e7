//! All calls that read or write bytes.

use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use syscalls::Sysno;
use xxhash_rust::xxh3::xxh3_64;

use super::calls::{Answer, Call, Error, Outcome, unsupported};
use super::channels::{Attached, Printed};
use super::descriptors::{FileId, Object};
use super::files::Synced;
use super::interfaces::netlink_address;
use super::packet_info::write_messages;
use super::paths::Device;
use super::polling::{READABLE, WRITABLE};
use super::senders::Sender;
use super::sockets::{error_of_send, write_address};
use super::time::Wall;
use super::{Kernel, Limit};

/// One read of a device returns at most this many bytes, and one write of a file takes at most this many.
pub(super) const MAX_BYTES: usize = 256 << 20;
/// The limit for what a machine writes to files between two boots, and the same for what it sends.
const MAX_WRITTEN: u64 = 4 << 30;
/// One try of a write to a socket or a pipe looks at this many bytes, which is more than fit.
pub(super) const MAX_STREAM_BYTES: usize = 256 << 10;
const MAX_BUFFERS: u64 = 1_024;
/// The size of a `msghdr`. In a `mmsghdr`, the number of bytes follows.
const HEADER_BYTES: u64 = 56;
/// With `O_DIRECT`, positions, addresses and lengths must be multiples of this.
const SECTOR: u64 = 512;

/// The arguments of any such call.
pub(super) struct Transfer {
    pub(super) file: FileId,
    /// The flags of the file, and those that `pwritev2` adds for one call.
    file_flags: i32,
    /// Addresses and lengths.
    buffers: Vec<(u64, usize)>,
    /// `None` for the position of the file.
    pub(super) position: Option<u64>,
    /// Those of `send` and `recv`.
    pub(super) flags: i32,
    /// Where the address of the peer is, and its length. For a read, where the length is.
    peer: (u64, u64),
    /// The address of the `msghdr`.
    header: Option<u64>,
}

impl Transfer {
    fn length(&self) -> usize {
        self.buffers.iter().fold(0, |sum, (_, length)| sum.saturating_add(*length))
    }

    /// The parts of the buffers for `count` bytes after the first `skipped`.
    fn parts(&self, mut skipped: usize, mut count: usize) -> impl Iterator<Item = (u64, usize)> {
        self.buffers.iter().map(move |&(at, length)| {
            let from = skipped.min(length);
            let taken = count.min(length - from);
            (skipped, count) = (skipped - from, count - taken);
            (at + from as u64, taken)
        })
    }
}

impl Kernel {
    /// A transfer without buffers, at the position of `file`.
    pub(super) fn plain_transfer(&self, file: FileId) -> Transfer {
        let file_flags = self.files[&file].flags;
        Transfer { file, file_flags, buffers: Vec::new(), position: None, flags: 0, peer: (0, 0), header: None }
    }

    fn check_alignment(&self, transfer: &Transfer) -> Result<(), Errno> {
        let position = transfer.position.unwrap_or(self.files[&transfer.file].position);
        let bits = transfer.buffers.iter().fold(position, |bits, (at, length)| bits | at | *length as u64);
        let is_direct = transfer.file_flags & libc::O_DIRECT != 0 && self.inode_of(transfer.file).is_some();
        if is_direct && bits % SECTOR != 0 && transfer.length() > 0 { Err(Errno::EINVAL) } else { Ok(()) }
    }

    /// Of `sendmmsg` and `recvmmsg`, it has the first message.
    pub(super) fn transfer(&self, call: &Call, is_read: bool) -> Result<Transfer, Error> {
        use Sysno::{
            pread64, preadv, preadv2, pwrite64, pwritev, pwritev2, readv, recvfrom, recvmmsg, recvmsg, sendmmsg,
            sendmsg, sendto, writev,
        };
        let [number, b, c, d, e, f] = call.arguments;
        let file = self.file_of(call, number)?;
        let list = |at: u64, count: u64| -> Result<Vec<(u64, usize)>, Errno> {
            if count > MAX_BUFFERS {
                return Err(Errno::EINVAL);
            }
            let words = call.memory.read(at, 16 * count as usize)?;
            let pairs = words.as_chunks::<8>().0.as_chunks::<2>().0.iter().map(|pair| pair.map(u64::from_le_bytes));
            Ok(pairs.map(|[at, length]| (at, length as usize)).collect())
        };
        let mut plain = Transfer { buffers: vec![(b, c as usize)], ..self.plain_transfer(file) };
        let own_flags = if matches!(call.number, preadv2 | pwritev2) { f as i32 } else { 0 };
        plain.file_flags |= if own_flags & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0 { libc::O_DSYNC } else { 0 };
        plain.file_flags |= if own_flags & libc::RWF_APPEND != 0 { libc::O_APPEND } else { 0 };
        let known_flags = libc::RWF_DSYNC | libc::RWF_SYNC | libc::RWF_APPEND | libc::RWF_HIPRI;
        let is_for_sockets = matches!(call.number, recvfrom | sendto | recvmsg | sendmsg | recvmmsg | sendmmsg);
        let open = &self.files[&file];
        match call.number {
            _ if is_for_sockets && !open.object.is_socket() => Err(Errno::ENOTSOCK.into()),
            _ if !(if is_read { open.may_read() } else { open.may_write() }) => Err(Errno::EBADF.into()),
            readv | writev => Ok(Transfer { buffers: list(b, c)?, ..plain }),
            _ if own_flags & !known_flags != 0 => Err(Errno::EOPNOTSUPP.into()),
            preadv2 | pwritev2 if d as i64 == -1 => Ok(Transfer { buffers: list(b, c)?, ..plain }),
            pread64 | pwrite64 | preadv | pwritev | preadv2 | pwritev2 if (d as i64) < 0 => Err(Errno::EINVAL.into()),
            pread64 | pwrite64 | preadv | pwritev | preadv2 | pwritev2 if self.length_of(file).is_none() => {
                Err(Errno::ESPIPE.into())
            }
            pread64 | pwrite64 => Ok(Transfer { position: Some(d), ..plain }),
            preadv | pwritev | preadv2 | pwritev2 => Ok(Transfer { buffers: list(b, c)?, position: Some(d), ..plain }),
            recvfrom | sendto => Ok(Transfer { flags: d as i32, peer: (e, f), ..plain }),
            recvmsg | sendmsg | recvmmsg | sendmmsg => {
                let [name, name_length, buffers, count] = call.memory.words(b)?;
                let flags = if matches!(call.number, recvmsg | sendmsg) { c } else { d } as i32;
                let peer = (name, if is_read { b + 8 } else { u64::from(name_length as u32) });
                Ok(Transfer { buffers: list(buffers, count)?, flags, peer, header: Some(b), ..plain })
            }
            _ => Ok(plain),
        }
    }

    /// The result of a call that has transferred `count` bytes.
    fn transferred(call: &Call, count: usize) -> Answer {
        if matches!(call.number, Sysno::recvmmsg | Sysno::sendmmsg) {
            call.memory.write_int(call.arguments[1] + HEADER_BYTES, count as i32)?;
            return Ok(Outcome::Done(1));
        }
        Ok(Outcome::Done(count as i64))
    }

    /// `sendmmsg` and `recvmmsg`. An error after the first message only ends the call.
    pub(super) fn transfer_several(&mut self, call: &Call) -> Answer {
        let ([number, at, count, flags, timeout_at, _], is_read) = (call.arguments, call.number == Sysno::recvmmsg);
        let waits_once = is_read && (flags as i32 & libc::MSG_WAITFORONE != 0 || timeout_at != 0);
        self.file_of(call, number)?;
        loop {
            let done = self.thread(call.thread).messages;
            let flags = flags | if done > 0 && waits_once { libc::MSG_DONTWAIT as u64 } else { 0 };
            let one = Call { arguments: [number, at + done * (HEADER_BYTES + 8), 1, flags, 0, 0], ..*call };
            let answer = match is_read {
                _ if done == u64::from(count as u32).min(MAX_BUFFERS) => return Ok(Outcome::Done(done as i64)),
                true => self.read(&one),
                false => self.write(&one),
            };
            match (answer, self.threads.get_mut(&call.thread)) {
                (Ok(Outcome::Done(_)), Some(thread)) => (thread.messages, thread.progress) = (done + 1, 0),
                (Err(Error::Code(_)), _) if done > 0 => return Ok(Outcome::Done(done as i64)),
                (other, _) => return other,
            }
        }
    }

    pub(super) fn read(&mut self, call: &Call) -> Answer {
        self.read_into(call, &self.transfer(call, true)?)
    }

    pub(super) fn read_into(&mut self, call: &Call, transfer: &Transfer) -> Answer {
        // As in ext4, the end of a file comes before the check.
        let position = transfer.position.unwrap_or(self.files[&transfer.file].position);
        if Some(position) < self.length_of(transfer.file) {
            self.check_alignment(transfer)?;
        }
        let (has, progress) = (|flag| transfer.flags & flag != 0, self.thread(call.thread).progress);
        if has(libc::MSG_ERRQUEUE | libc::MSG_OOB) {
            return Err(Errno::EAGAIN.into());
        }
        let most = transfer.length() - progress;
        let (had_changed, messages) = (self.has_changed, self.packet_info(transfer.file));
        let (bytes, Attached { sender, files }) = match self.take_bytes(transfer, most.min(MAX_BYTES)) {
            Err(Error::Code(Errno::EAGAIN)) => {
                self.has_changed = had_changed;
                return self.wait_for(call, transfer.file, READABLE, transfer.flags);
            }
            Err(Error::Code(_)) if progress > 0 => return Self::transferred(call, progress),
            other => other?,
        };
        self.inode_of(transfer.file).inspect(|inode| self.note_transfer(call.thread, *inode));
        if !bytes.is_empty() {
            self.note_data_from(call, transfer.file);
        }
        let is_short = !has(libc::MSG_PEEK) && sender.is_none() && files.is_empty() && (1..most).contains(&bytes.len());
        let goes_on = has(libc::MSG_WAITALL) && is_short;
        let is_control_cut = match transfer.header.filter(|_| !messages.is_empty()) {
            Some(header) => write_messages(call, header, &messages)?,
            None => !goes_on && self.receive_files(call, transfer.header, &files, transfer.flags)?,
        };
        let mut rest = &bytes[..];
        for (at, count) in transfer.parts(progress, bytes.len()) {
            call.memory.write(at, rest.split_off(..count).unwrap_or_default())?;
        }
        if goes_on {
            self.thread(call.thread).progress += bytes.len();
            return self.wait_for(call, transfer.file, READABLE, transfer.flags);
        }
        write_address(call, transfer.peer, &sender.unwrap_or_default())?;
        if let Some(header) = transfer.header {
            let flags = if bytes.len() > most { libc::MSG_TRUNC } else { 0 } | transfer.flags & libc::MSG_CMSG_CLOEXEC;
            call.memory.write_int(header + 48, flags | if is_control_cut { libc::MSG_CTRUNC } else { 0 })?;
        }
        Self::transferred(call, progress + if has(libc::MSG_TRUNC) { bytes.len() } else { bytes.len().min(most) })
    }

    /// Returns at most `most` bytes, or one datagram.
    pub(super) fn take_bytes(&mut self, transfer: &Transfer, most: usize) -> Result<(Vec<u8>, Attached), Error> {
        let from = |sender| Attached { sender, files: Vec::new() };
        let (now_ns, is_peek) = (self.now_ns, transfer.flags & libc::MSG_PEEK != 0);
        let at = transfer.position.unwrap_or(self.file(transfer.file).position);
        self.has_changed |= self.length_of(transfer.file).is_none();
        let file = self.file(transfer.file);
        let bytes = match &mut file.object {
            Object::Socket { .. } if file.hidden_until_ns > now_ns => return Err(Errno::EAGAIN.into()),
            &mut Object::Socket { id, .. } => {
                let (bytes, sender) = self.receive_from_network(transfer, id, most)?;
                return Ok((bytes, from(sender.map(|sender| self.encode_for(id, sender)))));
            }
            Object::Netlink(reply) if reply.is_empty() => return Err(Errno::EAGAIN.into()),
            Object::Netlink(reply) => {
                return Ok((
                    if is_peek { reply.clone() } else { std::mem::take(reply) },
                    from(Some(netlink_address(0))),
                ));
            }
            &mut Object::Signals(set, thread) => self.read_signal(thread, set, most)?,
            &mut (Object::Stream { from: Some(channel), .. }
            | Object::NamedPipe { channel, .. }
            | Object::Datagrams { inbox: channel, .. }) => {
                return Ok(self.channel(channel).read(most, is_peek)?);
            }
            Object::Directory(_) => return Err(Errno::EISDIR.into()),
            &mut Object::Disk(inode) => {
                self.read_back(inode, at..at.saturating_add(most as u64))?;
                self.disk.read(inode, at, most)?
            }
            Object::Real { file, length, .. } => {
                let mut bytes = vec![0; most.min(length.saturating_sub(at) as usize)];
                file.read_exact_at(&mut bytes, at)?;
                bytes
            }
            Object::Text(text, _) => text.iter().skip(at as usize).take(most).copied().collect(),
            Object::Device(Device::Null) => Vec::new(),
            Object::Device(Device::Zero) => vec![0; most],
            Object::Device(Device::Random) => self.random_bytes(most),
            Object::Counter { .. } | Object::Timer { .. } if most < 8 => return Err(Errno::EINVAL.into()),
            Object::Counter { value: 0, .. } => return Err(Errno::EAGAIN.into()),
            Object::Counter { value, is_semaphore, .. } => {
                let taken = if *is_semaphore { 1 } else { *value };
                *value -= taken;
                taken.to_le_bytes().to_vec()
            }
            Object::Timer { wall: wall @ Wall::Cancelled, timer, .. } => {
                *wall = Wall::Cancels;
                timer.take_expirations(now_ns);
                return Err(Errno::ECANCELED.into());
            }
            Object::Timer { timer, .. } => match timer.take_expirations(now_ns) {
                0 => return Err(Errno::EAGAIN.into()),
                count => {
                    self.rethink_waits();
                    count.to_le_bytes().to_vec()
                }
            },
            _ => return Err(Errno::EINVAL.into()),
        };
        if transfer.position.is_none() {
            self.file(transfer.file).position += bytes.len() as u64;
        }
        Ok((bytes, Attached::default()))
    }

    pub(super) fn write(&mut self, call: &Call) -> Answer {
        self.write_from(call, &self.transfer(call, false)?)
    }

    pub(super) fn write_from(&mut self, call: &Call, transfer: &Transfer) -> Answer {
        self.check_alignment(transfer)?;
        let is_stream = matches!(
            self.file(transfer.file).object,
            Object::Socket { .. } | Object::Stream { .. } | Object::NamedPipe { .. }
        );
        let progress = self.thread(call.thread).progress;
        let mut bytes =
            vec![0; (transfer.length() - progress).min(if is_stream { MAX_STREAM_BYTES } else { MAX_BYTES })];
        let (count, mut rest) = (bytes.len(), &mut bytes[..]);
        for (at, count) in transfer.parts(progress, count) {
            call.memory.read_into(at, rest.split_off_mut(..count).unwrap_or_default())?;
        }
        let count = match self.put_bytes(call, transfer, &bytes) {
            Err(Error::Code(Errno::EAGAIN))
                if matches!(self.files[&transfer.file].object, Object::Datagrams { .. }) =>
            {
                return self.wait_to_send(transfer.file, transfer.flags);
            }
            Err(Error::Code(Errno::EAGAIN)) => return self.wait_for(call, transfer.file, WRITABLE, transfer.flags),
            Err(Error::Code(_)) if progress > 0 => return Self::transferred(call, progress),
            Err(error) => return self.fail_to_write(call, transfer, error),
            Ok(count) => count,
        };
        self.thread(call.thread).progress += count;
        if is_stream && progress + count < transfer.length() {
            return self.wait_for(call, transfer.file, WRITABLE, transfer.flags);
        }
        self.end_write(call, transfer, progress + count)
    }

    pub(super) fn fail_to_write(&mut self, call: &Call, transfer: &Transfer, error: Error) -> Answer {
        let is_udp = matches!(self.files[&transfer.file].object, Object::Socket { is_udp: true, .. });
        if matches!(error, Error::Code(Errno::EPIPE)) && !is_udp && transfer.flags & libc::MSG_NOSIGNAL == 0 {
            self.raise(call.process, Some(call.thread), libc::SIGPIPE, Sender::KERNEL)?;
        }
        Err(error)
    }

    /// Ends a call that has written `count` bytes, after a sync if it needs one.
    pub(super) fn end_write(&mut self, call: &Call, transfer: &Transfer, count: usize) -> Answer {
        let Some(inode) = self.inode_of(transfer.file).filter(|_| transfer.file_flags & libc::O_DSYNC != 0) else {
            return Self::transferred(call, count);
        };
        let end = transfer.position.map_or(self.files[&transfer.file].position, |at| at + count as u64);
        let synced = match transfer.file_flags & libc::O_APPEND {
            0 => Synced::Part(inode, end - count as u64..end),
            _ => Synced::Data(inode),
        };
        self.begin_sync(call, synced, count as i64)
    }

    /// Returns how many of the bytes were taken.
    pub(super) fn put_bytes(&mut self, call: &Call, transfer: &Transfer, bytes: &[u8]) -> Result<usize, Error> {
        let passes_files = match self.files[&transfer.file].object {
            Object::Stream { .. } => self.threads[&call.thread].progress == 0 && !bytes.is_empty(),
            ref object => matches!(object, Object::Datagrams { .. }),
        };
        let header = transfer.header.filter(|_| passes_files);
        let files = header.map_or(Ok(Vec::new()), |header| self.files_to_send(call, header))?;
        let count = self.put_with_files(call, transfer, bytes, files.clone())?;
        files.into_iter().for_each(|file| self.file(file).holders += 1);
        self.fold(xxh3_64(&bytes[..count]));
        self.note_data_to(call, transfer.file);
        Ok(count)
    }

    fn put_with_files(
        &mut self,
        call: &Call,
        transfer: &Transfer,
        bytes: &[u8],
        files: Vec<FileId>,
    ) -> Result<usize, Error> {
        self.has_changed |= self.length_of(transfer.file).is_none();
        if self.inode_of(transfer.file).is_some_and(|inode| self.is_for_assertions(inode)) {
            self.print(self.processes[&call.process].job, Printed::Assertions, bytes);
            return Ok(bytes.len());
        }
        self.note_text(call.process, transfer.file, bytes);
        let file = self.file(transfer.file);
        let (position, appends, waits) =
            (file.position, transfer.file_flags & libc::O_APPEND != 0, !file.has(libc::O_NONBLOCK));
        match &mut file.object {
            &mut Object::Socket { id, is_udp, .. } => {
                let to = (is_udp && transfer.peer.0 != 0).then_some(transfer.peer);
                let to = to.map(|to| self.read_destination(call, (id, is_udp), to)).transpose()?;
                let count = self.network.send(id, bytes, to).map_err(error_of_send)?;
                // Such a run would take hours, since its virtual time hardly advances.
                self.sent_bytes += count as u64;
                if self.sent_bytes > MAX_WRITTEN {
                    let text =
                        "a machine has sent more than 4 GiB; look for servers that answer each other without an end";
                    return Err(Limit(text.to_owned()).into());
                }
                Ok(count)
            }
            &mut (Object::Stream { to: Some(channel), .. } | Object::NamedPipe { channel, .. }) => {
                Ok(self.channel(channel).write(bytes, Attached { sender: None, files })?)
            }
            Object::Datagrams { .. } => self.send_datagram(call, (transfer.file, transfer.peer), bytes, files),
            &mut Object::Disk(inode) => {
                self.make_room();
                let at = if appends { self.disk.metadata(inode).length } else { transfer.position.unwrap_or(position) };
                let count = match transfer.file_flags & libc::O_DIRECT {
                    0 => self.disk.write(inode, at, bytes),
                    _ => self.disk.write_direct(inode, at, bytes),
                }?;
                self.write_through(inode, at, &bytes[..count])?;
                if count < bytes.len() {
                    self.note_bad_disk(call.thread);
                } else {
                    self.note_transfer(call.thread, inode);
                }
                self.written_bytes += count as u64;
                if self.written_bytes > MAX_WRITTEN {
                    return Err(
                        Limit("a machine has written more than 4 GiB, and its disk is in memory".to_owned()).into()
                    );
                }
                if transfer.position.is_none() {
                    self.file(transfer.file).position = at + count as u64;
                }
                Ok(count)
            }
            &mut Object::Output { job, is_error } => {
                self.print(job, if is_error { Printed::Errors } else { Printed::Output }, bytes);
                Ok(bytes.len())
            }
            Object::Netlink(_) => {
                self.file(transfer.file).object = Object::Netlink(self.answer_netlink(call.process, bytes)?);
                Ok(bytes.len())
            }
            Object::Device(_) => Ok(bytes.len()),
            Object::Counter { value, wakeups, .. } => {
                let added = bytes.first_chunk().map(|word| u64::from_le_bytes(*word)).filter(|added| *added < u64::MAX);
                *value =
                    value.checked_add(added.ok_or(Errno::EINVAL)?).filter(|sum| *sum < u64::MAX).ok_or_else(|| {
                        if waits { unsupported("waiting for room in an eventfd") } else { Errno::EAGAIN.into() }
                    })?;
                *wakeups += 1;
                Ok(8)
            }
            Object::Unix { .. } => Err(Errno::ENOTCONN.into()),
            _ => Err(Errno::EINVAL.into()),
        }
    }
}
