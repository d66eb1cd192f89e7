//! Gets the text of a history: from a file or the standard input, plain or compressed with gzip.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;

use crate::base::text_file;

/// The limit for a file, and for its text once it is unpacked.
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

/// The path `-` stands for the standard input.
pub(crate) fn read_text(path: &Path) -> io::Result<String> {
    let mut bytes = if path == "-" {
        read_all(&mut io::stdin().lock(), MOST_BYTES)?
    } else {
        let mut file = File::open(path)?;
        if file.metadata()?.len() > MOST_BYTES {
            return Err(too_large(MOST_BYTES));
        }
        read_all(&mut file, MOST_BYTES)?
    };
    if bytes.starts_with(GZIP) {
        bytes = unpack(&bytes, MOST_BYTES)?;
    }
    if bytes.get(257..262) == Some(b"ustar") && bytes[..257].contains(&0) {
        return Err(io::Error::other("it is a tar archive; unpack it first"));
    }
    match OTHER_FORMATS.iter().find(|(start, _)| bytes.starts_with(start)) {
        Some((_, problem)) => Err(io::Error::other(*problem)),
        None => Ok(text_file::decode(&bytes)),
    }
}

fn unpack(packed: &[u8], most_bytes: u64) -> io::Result<Vec<u8>> {
    read_all(&mut MultiGzDecoder::new(packed), most_bytes).map_err(|error| io::Error::other(format!("gzip: {error}")))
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
        assert_eq!(unpack(&packed, 2 << 20).unwrap().len(), (1 << 20) + 1);
        assert_eq!(
            unpack(&packed, 1 << 20).unwrap_err().to_string(),
            "gzip: the file is too large; the limit is 1 MiB"
        );
    }
}
