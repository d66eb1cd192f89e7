//! Gets the text of a history or a log: from a file or the standard input, plain or compressed with gzip.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;

use crate::base::text_file;

/// The limit for a history, and for its text once it is unpacked.
const MOST_BYTES: u64 = 1 << 30;
const GZIP: &[u8] = b"\x1f\x8b";
/// The first bytes of files that are easily taken for a history, and what to do with them.
const OTHER_FORMATS: [(&[u8], &str); 6] = [
    (GZIP, "it is compressed with gzip twice; unpack it once"),
    (b"\xfd7zXZ", "it is compressed with xz; pipe it through `xz -dc`, and name the file -"),
    (b"\x28\xb5\x2f\xfd", "it is compressed with zstd; pipe it through `zstd -dc`, and name the file -"),
    (b"BZh", "it is compressed with bzip2; pipe it through `bzip2 -dc`, and name the file -"),
    (b"PK\x03\x04", "it is a zip archive; unpack it first"),
    (b"JEPSEN", "it is in the binary format of Jepsen; check the history.edn beside it"),
];

/// A file without its compression, its byte-order mark and its encoding.
pub(crate) struct TextStream<'a> {
    /// The first few thousand bytes of `all`.
    pub(crate) start: Vec<u8>,
    /// In UTF-8, which may be invalid.
    pub(crate) all: BufReader<Box<dyn Read + 'a>>,
}

impl<'a> TextStream<'a> {
    /// # Errors
    /// Of the kind `Unsupported`, if the file has one of a few other formats.
    pub(crate) fn of(input: Box<dyn Read + 'a>) -> io::Result<Self> {
        let (mut start, mut input) = with_start(input)?;
        if start.starts_with(GZIP) {
            (start, input) = with_start(Box::new(Gzip(MultiGzDecoder::new(input))))?;
        }
        let is_tar = start.get(257..262) == Some(b"ustar") && start[..257].contains(&0);
        let other = OTHER_FORMATS.iter().find(|(first, _)| start.starts_with(first)).map(|(_, problem)| *problem);
        if let Some(problem) = is_tar.then_some("it is a tar archive; unpack it first").or(other) {
            return Err(io::Error::new(io::ErrorKind::Unsupported, problem));
        }
        match start[..] {
            [0xEF, 0xBB, 0xBF, ..] => input.read_exact(&mut [0; 3])?,
            [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] => {
                let mut mark = [0; 2];
                input.read_exact(&mut mark)?;
                input = Box::new(Utf16 { input, mark, rest: Vec::new(), decoded: Cursor::default() });
            }
            _ => {}
        }
        let (start, input) = with_start(input)?;
        Ok(Self { start, all: BufReader::with_capacity(1 << 16, input) })
    }
}

/// The first bytes of `input`, and all of it.
fn with_start<'a>(mut input: Box<dyn Read + 'a>) -> io::Result<(Vec<u8>, Box<dyn Read + 'a>)> {
    let mut start = Vec::new();
    input.by_ref().take(4096).read_to_end(&mut start)?;
    Ok((start.clone(), Box::new(Cursor::new(start).chain(input))))
}

/// Names the format in errors.
struct Gzip<'a>(MultiGzDecoder<Box<dyn Read + 'a>>);

impl Read for Gzip<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes).map_err(|error| io::Error::other(format!("gzip: {error}")))
    }
}

struct Utf16<'a> {
    input: Box<dyn Read + 'a>,
    /// The byte-order mark.
    mark: [u8; 2],
    /// The first half of a surrogate pair, if the last piece has ended with one.
    rest: Vec<u8>,
    decoded: Cursor<Vec<u8>>,
}

impl Read for Utf16<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        if self.decoded.fill_buf()?.is_empty() {
            let mut piece = [&self.mark[..], &std::mem::take(&mut self.rest)].concat();
            let is_whole = self.input.by_ref().take(4096).read_to_end(&mut piece)? == 4096;
            let high = piece.len() - if self.mark[0] == 0xFF { 1 } else { 2 };
            if is_whole && piece[high] & 0xFC == 0xD8 {
                self.rest = piece.split_off(piece.len() - 2);
            }
            self.decoded = Cursor::new(text_file::decode(&piece).into_bytes());
        }
        self.decoded.read(bytes)
    }
}

/// The path `-` stands for the standard input.
pub(crate) fn read_text(path: &Path) -> io::Result<String> {
    let input: Box<dyn Read> = if path == "-" {
        Box::new(io::stdin())
    } else {
        let file = File::open(path)?;
        if file.metadata()?.len() > MOST_BYTES {
            return Err(too_large(MOST_BYTES));
        }
        Box::new(file)
    };
    let bytes = read_all(&mut TextStream::of(input)?.all, MOST_BYTES)?;
    Ok(String::from_utf8(bytes).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()))
}

fn read_all(source: &mut dyn Read, most_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if source.take(most_bytes + 1).read_to_end(&mut bytes)? as u64 > most_bytes {
        return Err(too_large(most_bytes));
    }
    Ok(bytes)
}

fn too_large(most_bytes: u64) -> io::Error {
    io::Error::other(format!("the file is too large; the limit is {} MiB", most_bytes >> 20))
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::read::GzEncoder;

    use super::*;

    #[test]
    fn the_limit_applies_to_the_unpacked_text() {
        let packed =
            read_all(&mut GzEncoder::new(&vec![b' '; (1 << 20) + 1][..], Compression::fast()), 1 << 20).unwrap();
        let unpack = |most_bytes| read_all(&mut TextStream::of(Box::new(&packed[..])).unwrap().all, most_bytes);
        assert_eq!(unpack(2 << 20).unwrap().len(), (1 << 20) + 1);
        assert_eq!(unpack(1 << 20).unwrap_err().to_string(), "the file is too large; the limit is 1 MiB");
    }

    #[test]
    fn every_encoding_gives_the_same_text_across_its_pieces() {
        let text = "a🗳\r\n".repeat(3000);
        let marked = format!("\u{feff}{text}");
        let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
        for file in [marked.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            let read = read_all(&mut TextStream::of(Box::new(&file[..])).unwrap().all, MOST_BYTES).unwrap();
            assert!(read == text.as_bytes());
        }
    }
}
