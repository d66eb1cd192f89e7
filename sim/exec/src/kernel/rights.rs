//! Descriptors that processes pass through Unix sockets, as control messages of the type `SCM_RIGHTS`: see unix(7) and cmsg(3).

use nix::errno::Errno;

use super::calls::{Call, Error, Outcome};
use super::descriptors::{Descriptor, FileId};
use super::{Id, Kernel};

/// Stands for the process that holds a descriptor which is on its way.
pub(super) const NOBODY: Id = 0;

/// Where a `msghdr` has the address of its control messages. Their length and its flags follow.
pub(super) const CONTROL_AT: u64 = 32;
/// The size of a `cmsghdr`: the length of the message, its level, and its type.
pub(super) const HEADER_BYTES: usize = 16;
const MAX_CONTROL_BYTES: u64 = 20 << 10;
/// `SCM_MAX_FD`.
const MAX_FILES: usize = 253;

/// The second word of a `cmsghdr`.
const RIGHTS: u64 = libc::SOL_SOCKET as u64 | (libc::SCM_RIGHTS as u64) << 32;

impl Kernel {
    /// The files that the `msghdr` at `header` passes. Other control messages have no effect.
    pub(super) fn files_to_send(&self, call: &Call, header: u64) -> Result<Vec<FileId>, Errno> {
        let [at, length] = call.memory.words(header + CONTROL_AT)?;
        if length > MAX_CONTROL_BYTES {
            return Err(Errno::ENOBUFS);
        }
        let (bytes, mut files) = (call.memory.read(at, length as usize)?, Vec::new());
        let mut rest = &bytes[..];
        while let Some([length, kind]) = rest.as_chunks().0.first_chunk().map(|words| words.map(u64::from_le_bytes)) {
            let body = rest.get(HEADER_BYTES..length as usize).ok_or(Errno::EINVAL)?;
            for number in body.as_chunks().0.iter().filter(|_| kind == RIGHTS) {
                files.push(self.file_of(call, u32::from_le_bytes(*number).into())?);
            }
            rest = rest.get((length as usize).next_multiple_of(8)..).unwrap_or_default();
        }
        if files.len() > MAX_FILES { Err(Errno::EINVAL) } else { Ok(files) }
    }

    /// Gives the caller descriptors for as many of `files` as its `msghdr` has room for, and closes the others. `flags` are those of
    /// the call. Returns true if any was closed.
    pub(super) fn receive_files(
        &mut self,
        call: &Call,
        header: Option<u64>,
        files: &[FileId],
        flags: i32,
    ) -> Result<bool, Error> {
        let [at, room] = header.map_or(Ok([0, 0]), |header| call.memory.words(header + CONTROL_AT))?;
        let (most, closes_on_exec) =
            ((room as usize).saturating_sub(HEADER_BYTES) / 4, flags & libc::MSG_CMSG_CLOEXEC != 0);
        let mut numbers = Vec::new();
        for (place, &file) in files.iter().enumerate() {
            if place < most
                && let Ok(Outcome::Done(number)) =
                    self.add_descriptor(call.process, 0, Descriptor { file, closes_on_exec })
            {
                numbers.extend((number as i32).to_le_bytes());
            }
            self.release(NOBODY, file);
        }
        let length = if numbers.is_empty() { 0 } else { (HEADER_BYTES + numbers.len()) as u64 };
        if length > 0 {
            call.memory.write(at, &[&length.to_le_bytes()[..], &RIGHTS.to_le_bytes(), &numbers].concat())?;
        }
        if let Some(header) = header {
            call.memory.write_words(header + CONTROL_AT + 8, &[length.next_multiple_of(8).min(room)])?;
        }
        Ok(numbers.len() < 4 * files.len())
    }
}
