//! The file of a backup: a head, a snapshot, and a checksum over both. It is written and copied in pieces.

use std::io;

use raft_core::{LogIndex, LogPosition, Term};

use super::Backup;
use super::record::Running;
use crate::checksum;
use crate::codec::{Malformed, Reader, Write};
use crate::machine::StateMachine;

const MAGIC: &[u8; 8] = b"kvbackup";
const VERSION: u64 = 1;
const CHECKSUM_BYTES: u64 = 8;
const PIECE: usize = 256 << 10;

impl Backup {
    fn head(&self) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        [VERSION, self.last.index.0, self.last.term.0].into_iter().for_each(|number| bytes.integer(number));
        bytes
    }

    /// The length of the backup's file. This visits all keys, and copies none.
    #[must_use]
    pub fn file_bytes(&self) -> u64 {
        let mut count = Count(self.head().len() as u64 + 2 * CHECKSUM_BYTES);
        self.machine.encode(&mut count);
        count.0
    }

    /// Passes the bytes of the file to `take`, in pieces of a bounded size.
    ///
    /// # Errors
    /// The first error of `take`, which then gets no further piece.
    pub fn write(&self, mut take: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        let (mut of_file, mut of_snapshot) = (Running::new(), Running::new());
        let mut put = |piece: &[u8]| {
            of_file.add(piece);
            take(piece)
        };
        put(&self.head())?;
        let take_snapshot = |piece: &[u8]| {
            of_snapshot.add(piece);
            put(piece)
        };
        let mut pieces = Pieces { buffer: Vec::with_capacity(PIECE), take: take_snapshot, result: Ok(()) };
        self.machine.encode(&mut pieces);
        pieces.pass_on();
        pieces.result?;
        put(&of_snapshot.digest().to_le_bytes())?;
        take(&of_file.digest().to_le_bytes())
    }

    /// The whole file in one buffer.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = self.head();
        bytes.extend(self.machine.snapshot());
        bytes.extend(checksum(&bytes).to_le_bytes());
        bytes
    }

    /// Copies a backup of `length` bytes, and checks that it is whole.
    ///
    /// # Errors
    /// If either side fails, or the bytes are cut short or damaged.
    pub fn copy(from: &mut impl io::Read, to: &mut impl io::Write, length: u64) -> io::Result<()> {
        let (mut sum, mut buffer) = (Running::new(), vec![0; PIECE]);
        let mut left = length.saturating_sub(CHECKSUM_BYTES);
        while left > 0 {
            let piece = &mut buffer[..left.min(PIECE as u64) as usize];
            from.read_exact(piece)?;
            sum.add(piece);
            to.write_all(piece)?;
            left -= piece.len() as u64;
        }
        let mut end = [0; CHECKSUM_BYTES as usize];
        from.read_exact(&mut end)?;
        if u64::from_le_bytes(end) != sum.digest() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, Malformed::Checksum));
        }
        to.write_all(&end)
    }

    /// Reads a whole file.
    ///
    /// # Errors
    /// Where the bytes are no backup, or are damaged.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        if !bytes.starts_with(MAGIC) {
            return Err(Malformed::Nonsense("not a backup of kvstore"));
        }
        let (body, sum) = bytes.split_last_chunk().ok_or(Malformed::CutShort)?;
        if checksum(body) != u64::from_le_bytes(*sum) {
            return Err(Malformed::Checksum);
        }
        let mut reader = Reader::new(&body[MAGIC.len()..]);
        let version = reader.integer()?;
        if version != VERSION {
            return Err(Malformed::Version { found: version, known: VERSION });
        }
        let last = LogPosition { index: LogIndex(reader.integer()?), term: Term(reader.integer()?) };
        Ok(Self { last, machine: StateMachine::restore(reader.rest())? })
    }
}

struct Count(u64);

impl Write for Count {
    fn byte(&mut self, _: u8) {
        self.0 += 1;
    }

    fn raw(&mut self, bytes: &[u8]) {
        self.0 += bytes.len() as u64;
    }
}

/// Passes bytes on whenever it has a [`PIECE`]. After an error, it drops them.
struct Pieces<F> {
    buffer: Vec<u8>,
    take: F,
    result: io::Result<()>,
}

impl<F: FnMut(&[u8]) -> io::Result<()>> Pieces<F> {
    fn pass_on(&mut self) {
        if self.result.is_ok() {
            self.result = (self.take)(&self.buffer);
        }
        self.buffer.clear();
    }
}

impl<F: FnMut(&[u8]) -> io::Result<()>> Write for Pieces<F> {
    fn byte(&mut self, byte: u8) {
        self.raw(&[byte]);
    }

    fn raw(&mut self, mut bytes: &[u8]) {
        while let (Some((piece, rest)), Ok(())) = (bytes.split_at_checked(PIECE - self.buffer.len()), &self.result) {
            self.buffer.extend_from_slice(piece);
            self.pass_on();
            bytes = rest;
        }
        if self.result.is_ok() {
            self.buffer.extend_from_slice(bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, Operation};

    fn backup() -> Backup {
        let mut machine = StateMachine::default();
        for (index, length) in (1..).zip([0, 100, 3 * PIECE, PIECE - 1, 7]) {
            let insert = Operation::Insert { key: index.to_string().as_str().into(), value: vec![7; length].into() };
            machine.apply(index, Some(&Command::new(insert).encode()));
        }
        Backup { last: LogPosition { index: LogIndex(5), term: Term(3) }, machine }
    }

    #[test]
    fn the_pieces_are_small_and_make_up_the_file() {
        let (backup, mut bytes) = (backup(), Vec::new());
        let take = |piece: &[u8]| {
            assert!(piece.len() <= PIECE);
            io::Write::write_all(&mut bytes, piece)
        };
        backup.write(take).unwrap();
        assert!(bytes == backup.encode() && bytes.len() as u64 == backup.file_bytes());
    }

    #[test]
    fn no_piece_follows_an_error() {
        let mut count = 0;
        let take = |_: &[u8]| {
            count += 1;
            if count == 3 { Err(io::Error::other("full")) } else { Ok(()) }
        };
        assert!(backup().write(take).is_err());
        assert_eq!(count, 3);
    }

    #[test]
    fn a_copy_is_whole_or_fails() {
        let (mut bytes, mut copy) = (backup().encode(), Vec::new());
        let length = bytes.len() as u64;
        Backup::copy(&mut &bytes[..], &mut copy, length).unwrap();
        assert!(copy == bytes);
        assert!(Backup::copy(&mut &bytes[..bytes.len() - 1], &mut io::sink(), length).is_err());
        assert!(Backup::copy(&mut io::empty(), &mut io::sink(), 0).is_err());
        bytes[PIECE] ^= 1;
        assert!(Backup::copy(&mut &bytes[..], &mut io::sink(), length).is_err());
    }
}
