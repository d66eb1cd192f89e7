//! The memory of a tracee. A wrong address is `EFAULT`.

use std::io::{IoSlice, IoSliceMut};

use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

const PAGE: u64 = 4_096;

#[derive(Clone, Copy)]
pub(crate) struct Memory(pub(super) Pid);

impl Memory {
    pub(crate) fn read_into(self, at: u64, bytes: &mut [u8]) -> Result<(), Errno> {
        let (len, base) = (bytes.len(), at as usize);
        let is_whole = len == 0
            || process_vm_readv(self.0, &mut [IoSliceMut::new(bytes)], &[RemoteIoVec { base, len }]) == Ok(len);
        if is_whole { Ok(()) } else { Err(Errno::EFAULT) }
    }

    pub(crate) fn read(self, at: u64, count: usize) -> Result<Vec<u8>, Errno> {
        let mut bytes = vec![0; count];
        self.read_into(at, &mut bytes).map(|()| bytes)
    }

    pub(crate) fn array<const N: usize>(self, at: u64) -> Result<[u8; N], Errno> {
        let mut bytes = [0; N];
        self.read_into(at, &mut bytes).map(|()| bytes)
    }

    pub(crate) fn int(self, at: u64) -> Result<i32, Errno> {
        self.array(at).map(i32::from_le_bytes)
    }

    pub(crate) fn words<const N: usize>(self, at: u64) -> Result<[u64; N], Errno> {
        let mut words = [[0; 8]; N];
        self.read_into(at, words.as_flattened_mut())?;
        Ok(words.map(u64::from_le_bytes))
    }

    /// A path, or another string that ends with a zero.
    pub(crate) fn string(self, mut at: u64) -> Result<Vec<u8>, Errno> {
        let mut text = Vec::new();
        while text.len() < libc::PATH_MAX as usize {
            // The next page may not be mapped.
            let part = self.read(at, (PAGE - at % PAGE).min(256) as usize)?;
            text.extend(part.iter().take_while(|byte| **byte != 0));
            if part.contains(&0) {
                return Ok(text);
            }
            at += part.len() as u64;
        }
        Err(Errno::ENAMETOOLONG)
    }

    pub(crate) fn write(self, at: u64, bytes: &[u8]) -> Result<(), Errno> {
        let (len, base) = (bytes.len(), at as usize);
        let is_whole =
            len == 0 || process_vm_writev(self.0, &[IoSlice::new(bytes)], &[RemoteIoVec { base, len }]) == Ok(len);
        if is_whole { Ok(()) } else { Err(Errno::EFAULT) }
    }

    /// Overwrites each `old` with `new`, from `at` to the end of its mapping. They have the same length.
    pub(crate) fn replace(self, at: u64, old: &[u8], new: &[u8]) -> Result<(), Errno> {
        let (start, mut bytes) = (at - at % PAGE, Vec::new());
        while let Ok(page) = self.read(start + bytes.len() as u64, PAGE as usize) {
            bytes.extend(page);
        }
        (start..)
            .zip(bytes.windows(old.len()))
            .filter(|(_, found)| *found == old)
            .try_for_each(|(at, _)| self.write(at, new))
    }

    /// Writes a result that the program may not want: nothing is written to address 0.
    pub(crate) fn offer(self, at: u64, words: &[u64]) -> Result<(), Errno> {
        if at == 0 { Ok(()) } else { self.write_words(at, words) }
    }

    pub(crate) fn write_words(self, at: u64, words: &[u64]) -> Result<(), Errno> {
        self.write(at, &words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<u8>>())
    }

    pub(crate) fn write_int(self, at: u64, value: i32) -> Result<(), Errno> {
        self.write(at, &value.to_le_bytes())
    }
}
