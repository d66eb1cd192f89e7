//! The calls that move bytes from one descriptor to another: `sendfile`, `splice` and `copy_file_range`.
//!
//! Each looks at the next bytes of the source, writes as many as fit, and then takes those from the source.

use nix::errno::Errno;
use syscalls::Sysno;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK};
use super::descriptors::{FileId, Object};
use super::polling::{READABLE, WRITABLE};
use super::transfers::{MAX_BYTES, MAX_STREAM_BYTES, Transfer};

impl Kernel {
    fn is_pipe(&self, file: FileId) -> bool {
        let object = &self.files[&file].object;
        matches!(object, Object::Stream { .. } | Object::NamedPipe { .. } | Object::Output { .. })
            && !object.is_socket()
    }

    /// One side of a copy: the descriptor `number`, at the position that is stored at `position_at` unless that is 0.
    fn side(&self, call: &Call, number: u64, position_at: u64) -> Result<Transfer, Errno> {
        let mut side = self.plain_transfer(self.file_of(call, number)?);
        if position_at != 0 {
            self.length_of(side.file).ok_or(Errno::ESPIPE)?;
            side.position = Some(call.memory.words::<1>(position_at)?[0]);
        }
        if side.position.is_some_and(|at| (at as i64) < 0) { Err(Errno::EINVAL) } else { Ok(side) }
    }

    fn check_sides(&self, call: &Call, from: FileId, to: FileId) -> Result<(), Errno> {
        let (is_file, appends) = (|file| self.length_of(file).is_some(), self.files[&to].has(libc::O_APPEND));
        match call.number {
            _ if !self.files[&from].may_read() || !self.files[&to].may_write() => Err(Errno::EBADF),
            Sysno::sendfile if is_file(from) && !appends => Ok(()),
            Sysno::splice if (self.is_pipe(from) || self.is_pipe(to)) && !appends => Ok(()),
            Sysno::copy_file_range if is_file(from) && is_file(to) => {
                if appends {
                    Err(Errno::EBADF)
                } else {
                    Ok(())
                }
            }
            _ => Err(Errno::EINVAL),
        }
    }

    pub(super) fn copy(&mut self, call: &Call) -> Answer {
        let [source, source_at, target, target_at, most, flags] = match (call.number, call.arguments) {
            (Sysno::sendfile, [target, source, source_at, most, ..]) => [source, source_at, target, 0, most, 0],
            (_, arguments) => arguments,
        };
        let (mut from, to) = (self.side(call, source, source_at)?, self.side(call, target, target_at)?);
        self.check_sides(call, from.file, to.file)?;
        let wait = |kernel: &Self, file, events| {
            let never_waits = flags as u32 & libc::SPLICE_F_NONBLOCK != 0 && kernel.is_pipe(file);
            kernel.wait_for(call, file, events, if never_waits { libc::MSG_DONTWAIT } else { 0 })
        };
        // With a position, a read leaves a file as it is.
        let position = from.position.unwrap_or(self.files[&from.file].position);
        (from.position, from.flags) = (Some(position), libc::MSG_PEEK);
        let limit = if self.length_of(to.file).is_some() { MAX_BYTES } else { MAX_STREAM_BYTES };
        let bytes = match self.take_bytes(&from, (most as usize).min(limit)) {
            Err(Error::Code(Errno::EAGAIN)) => return wait(self, from.file, READABLE),
            Ok((bytes, _)) if bytes.is_empty() => return OK,
            other => other?.0,
        };
        let count = match self.put_bytes(call, &to, &bytes[..bytes.len().min(most as usize)]) {
            Err(Error::Code(Errno::EAGAIN)) => return wait(self, to.file, WRITABLE),
            Err(error) => return self.fail_to_write(call, &to, error),
            Ok(count) => count,
        };
        from.flags = 0;
        match self.length_of(from.file) {
            None => self.discard(call, &from, count)?,
            Some(_) if source_at == 0 => self.file(from.file).position += count as u64,
            Some(_) => call.memory.write_words(source_at, &[position + count as u64])?,
        }
        call.memory.offer(target_at, &[to.position.unwrap_or(0) + count as u64])?;
        self.end_write(call, &to, count)
    }

    /// Takes `count` bytes from a pipe or a socket. Descriptors that came with them are closed.
    fn discard(&mut self, call: &Call, from: &Transfer, count: usize) -> Result<(), Error> {
        let (_, attached) = self.take_bytes(from, count)?;
        self.receive_files(call, None, &attached.files, 0).map(drop)
    }
}
