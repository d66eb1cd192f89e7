//! Gets the text of a history or a log: from a file or the standard input, plain or compressed with gzip.

use std::fs::File;
use std::io::{self, BufReader, Cursor, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;

/// The limit for a history, and for its text once it is unpacked.
const MAX_BYTES: u64 = 1 << 30;
const GZIP: &[u8] = b"\x1f\x8b";

/// A file without its compression, its byte-order mark and its encoding.
pub(crate) struct TextStream<'a> {
    /// The first few thousand bytes of `all`.
    pub(crate) start: Vec<u8>,
    /// In UTF-8, which may be invalid.
    pub(crate) all: BufReader<Box<dyn Read + 'a>>,
}

impl<'a> TextStream<'a> {
    /// # Errors
    /// Of the kind `Unsupported`, if the file is not text.
    pub(crate) fn of(input: Box<dyn Read + 'a>) -> io::Result<Self> {
        let (start, mut input) = with_start(input)?;
        if start.starts_with(GZIP) {
            input = Box::new(Gzip(MultiGzDecoder::new(input)));
        }
        let decoded = DecodeReaderBytesBuilder::new().strip_bom(true).utf8_passthru(true).build(input);
        let (start, input) = with_start(Box::new(decoded))?;
        if is_binary(&start) {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "it is compressed or binary; convert it to text"));
        }
        Ok(Self { start, all: BufReader::with_capacity(1 << 16, input) })
    }
}

/// True if a file that begins with `start` is not text. Otherwise an archive would pass as a log without facts.
///
/// Only the header counts, since a log may quote raw bytes. A log may also have the control characters of terminals,
/// and the runs of zeros that a crash or a truncation leaves.
fn is_binary(start: &[u8]) -> bool {
    // The reader of logs has better advice for text that is followed by gzip, as after `cat a.log a.log.1.gz`.
    let gzip_part = start.windows(4).position(|bytes| bytes == b"\n\x1f\x8b\x08");
    let header = &start[..gzip_part.unwrap_or(start.len()).min(256)];
    let has_control_character = header.iter().any(|byte| matches!(byte, 0x01..=0x06 | 0x10..=0x1a));
    let has_single_zero = header.windows(3).any(|bytes| matches!(bytes, [1..=255, 0, 1..=255]));
    has_control_character || has_single_zero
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

/// The path `-` stands for the standard input.
pub fn read_text(path: &Path) -> io::Result<String> {
    let input: Box<dyn Read> = if path == "-" {
        Box::new(io::stdin())
    } else {
        let file = File::open(path)?;
        if file.metadata()?.len() > MAX_BYTES {
            return Err(too_large(MAX_BYTES));
        }
        Box::new(file)
    };
    let bytes = read_all(&mut TextStream::of(input)?.all, MAX_BYTES)?;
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
            let read = read_all(&mut TextStream::of(Box::new(&file[..])).unwrap().all, MAX_BYTES).unwrap();
            assert!(read == text.as_bytes());
        }
    }

    fn text_of(file: &[u8]) -> io::Result<Vec<u8>> {
        read_all(&mut TextStream::of(Box::new(file))?.all, MAX_BYTES)
    }

    #[test]
    fn a_file_with_only_a_byte_order_mark_is_empty() {
        for file in [&b""[..], b"\xEF\xBB\xBF", b"\xFF\xFE", b"\xFE\xFF"] {
            assert_eq!(text_of(file).unwrap(), b"");
        }
    }

    #[test]
    fn a_file_that_is_not_text_is_refused() {
        for (format, file) in [
            ("xz", &b"\xfd7zXZ\0\0\x04\xe6\xd6\xb4\x46"[..]),
            ("zstd", b"\x28\xb5\x2f\xfd\x04\x58\x11\0\0a\n"),
            ("bzip2", b"BZh91AY&SY\x63\x3e\xd6\xe2\0\0\0\xc1\0\0\x10\x20"),
            ("zip", b"PK\x03\x04\x0a\0\0\0"),
            ("tar", &[&b"a.log"[..], &[0; 95], b"0000644\0", b"0000000\0"].concat()),
            ("Jepsen", b"JEPSEN\0\0\0\x01"),
            ("UTF-16 without a mark", b"a\0b\0"),
        ] {
            assert_eq!(text_of(file).unwrap_err().kind(), io::ErrorKind::Unsupported, "{format}");
        }
    }

    #[test]
    fn an_untidy_log_is_text() {
        for (what, file) in [
            ("colours", &b"\x1b[32mINFO\x1b[m\x0f\tstarts\x07\x08\r\n"[..]),
            ("Latin-1", b"Z\xFCrich\n"),
            ("a crash", b"starts\n\0\0\0\0starts\n"),
            ("a truncation", &[&[0; 5000][..], b"starts\n"].concat()),
            ("raw bytes", &[&b"starts\n".repeat(40)[..], b"key=\x01\0\x02\n"].concat()),
        ] {
            assert!(text_of(file).unwrap() == file, "{what}");
        }
    }
}
