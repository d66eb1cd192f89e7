//! Reads certificates and keys from PEM files.
//!
//! The parser of rustls skips without a word what does not begin at the start of a line, and kinds that it does not know. So it
//! gets one block at a time.

use std::path::Path;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";

struct Block {
    label: String,
    /// In Base64.
    body: String,
}

impl Block {
    fn parse<T: PemObject>(&self, label: &str) -> Option<T> {
        T::from_pem_slice(format!("{BEGIN}{label}-----\n{}\n{END}{label}-----\n", self.body).as_bytes()).ok()
    }
}

/// The parser's own message would quote a line, which may be part of a key.
fn damaged(number: usize) -> String {
    format!("the PEM format is damaged in block {number}, or the file is cut off")
}

/// All blocks of a file, whatever is between them.
fn blocks(bytes: &[u8]) -> Result<Vec<Block>, String> {
    // A sequence of ASN.1 with a long length. No text has these bytes at the start of a line.
    if bytes.split(|byte| *byte == b'\n').any(|line| matches!(line, [0x30, 0x81 | 0x82, ..])) {
        return Err("the file is binary (DER or PKCS #12), or a part of it: convert it to PEM with openssl".to_owned());
    }
    // Blocks are ASCII, so without zeros they are the same in UTF-16. PowerShell appends that to a file in UTF-8.
    let text = String::from_utf8_lossy(bytes).replace('\0', "");
    let mut blocks = Vec::new();
    for (number, piece) in text.split(BEGIN).enumerate() {
        let mut rest = piece;
        if number > 0 {
            let (label, after) = piece.split_once("-----").ok_or_else(|| damaged(number))?;
            let body;
            (body, rest) = after.split_once(&format!("{END}{label}-----")).ok_or_else(|| damaged(number))?;
            blocks.push(Block { label: label.to_owned(), body: body.to_owned() });
        }
        if rest.contains(END) {
            return Err(damaged(number + 1));
        }
    }
    Ok(blocks)
}

fn certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let mut all = Vec::new();
    for (number, block) in (1..).zip(blocks(bytes)?) {
        let command = match block.label.as_str() {
            "CERTIFICATE" | "X509 CERTIFICATE" => {
                all.push(block.parse("CERTIFICATE").ok_or_else(|| damaged(number))?);
                continue;
            }
            "TRUSTED CERTIFICATE" => "openssl x509",
            "PKCS7" | "CMS" => "openssl pkcs7 -print_certs",
            _ => continue,
        };
        return Err(format!("block {number} is of the kind {}: convert it with '{command}'", block.label));
    }
    if all.is_empty() { Err("it has no certificate in PEM format".to_owned()) } else { Ok(all) }
}

fn key(bytes: &[u8]) -> Result<PrivateKeyDer<'static>, String> {
    let first = (1..).zip(blocks(bytes)?).find(|(_, block)| block.label.ends_with("PRIVATE KEY"));
    let (number, block) = first.ok_or("it has no private key in PEM format")?;
    if block.label.contains("ENCRYPTED") || block.body.contains("ENCRYPTED") {
        return Err("the key is encrypted: decrypt it with 'openssl pkey'".to_owned());
    }
    if let "OPENSSH PRIVATE KEY" | "DSA PRIVATE KEY" = block.label.as_str() {
        return Err(format!("block {number} is of the kind {}: make a key with 'openssl genpkey'", block.label));
    }
    block.parse(&block.label).ok_or_else(|| damaged(number))
}

fn read<T>(path: &Path, parse: fn(&[u8]) -> Result<T, String>) -> Result<T, String> {
    let parsed = std::fs::read(path).map_err(|error| error.to_string()).and_then(|bytes| parse(&bytes));
    parsed.map_err(|problem| format!("{}: {problem}", path.display()))
}

/// All certificates of a file: at least one.
pub(crate) fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    read(path, certificates)
}

/// The first private key of a file.
pub(crate) fn read_key(path: &Path) -> Result<PrivateKeyDer<'static>, String> {
    read(path, key)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = include_str!("../tests/data/tls/ca.pem");
    const OTHER: &str = include_str!("../tests/data/tls/other-ca.pem");

    #[test]
    fn every_certificate_of_joined_files_is_read() {
        let expected = [ONE, OTHER].map(|text| CertificateDer::from_pem_slice(text.as_bytes()).expect("a certificate"));
        for joined in [
            format!("\u{feff}{ONE}\u{feff}{OTHER}"),
            format!("{}{OTHER}", ONE.trim_end()),
            format!("subject=one\n{ONE}  {}", OTHER.replace('\n', "\r\n  ")),
            format!("{ONE}{}", OTHER.replace('\n', " ")),
            format!("{ONE}{}{}", include_str!("../tests/data/tls/server.key"), OTHER.replace(" CERT", " X509 CERT")),
        ] {
            assert_eq!(certificates(joined.as_bytes()).as_deref(), Ok(&expected[..]), "{joined}");
        }
    }

    #[test]
    fn a_file_may_be_in_utf_16_as_a_whole_or_in_part() {
        let both = format!("{ONE}{OTHER}");
        let expected = certificates(both.as_bytes()).expect("certificates");
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            let utf16 = |text: &str| text.replace('\n', "\r\n").encode_utf16().flat_map(unit).collect::<Vec<u8>>();
            for file in [
                utf16(&format!("\u{feff}{both}")),
                [ONE.as_bytes(), &utf16(OTHER)].concat(),
                [&utf16(&format!("\u{feff}{ONE}")), OTHER.as_bytes()].concat(),
            ] {
                assert_eq!(certificates(&file).as_ref(), Ok(&expected));
            }
        }
    }

    #[test]
    fn a_certificate_that_cannot_be_read_is_named_with_its_cause() {
        let binary = CertificateDer::from_pem_slice(OTHER.as_bytes()).expect("a certificate").to_vec();
        for (second, cause) in [
            (OTHER.as_bytes()[..200].to_vec(), "damaged in block 2"),
            (OTHER.as_bytes()[3..].to_vec(), "damaged in block 2"),
            (OTHER.replacen("\nM", "\n!", 1).into(), "damaged in block 2"),
            (OTHER.replace(" CERT", " TRUSTED CERT").into(), "openssl x509"),
            (OTHER.replace("CERTIFICATE", "PKCS7").into(), "openssl pkcs7"),
            (binary, "binary"),
        ] {
            let read = certificates(&[ONE.as_bytes(), &second].concat());
            assert!(read.as_ref().is_err_and(|problem| problem.contains(cause)), "{cause}: {read:?}");
        }
    }
}
