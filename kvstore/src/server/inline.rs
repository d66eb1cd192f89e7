//! Commands that people type as a line of words, with the quoting rules of Redis.

use bytes::Bytes;

use super::resp::{HTTP, Refusal};
use crate::transaction::table;

const UNBALANCED: Refusal = Refusal::NoCommand("unbalanced quotes in request");

/// Splits a line into its words.
pub(super) fn split(line: &[u8]) -> Result<Vec<Bytes>, Refusal> {
    // A browser can be made to send TLS here, with lines of a web page's choice in it.
    if line.iter().any(|byte| byte.is_ascii_control() && *byte != b'\t') {
        return Err(Refusal::NoCommand("neither a command nor text"));
    }
    if is_http(line) {
        return Err(HTTP);
    }
    let (mut words, mut rest) = (Vec::new(), line.trim_ascii_start());
    while !rest.is_empty() {
        let plain = rest.iter().take_while(|byte| !matches!(byte, b' ' | b'\t' | b'"' | b'\'')).count();
        let mut word = rest[..plain].to_vec();
        rest = match &rest[plain..] {
            [quote @ (b'"' | b'\''), quoted @ ..] => unquote(*quote, quoted, &mut word)?.trim_ascii_start(),
            after => after.trim_ascii_start(),
        };
        words.push(word.into());
    }
    Ok(words)
}

/// Appends `text` up to the closing `quote` to `word`, and returns the rest. The quote must end the word.
fn unquote<'a>(quote: u8, mut text: &'a [u8], word: &mut Vec<u8>) -> Result<&'a [u8], Refusal> {
    loop {
        let (byte, rest) = match text {
            [] => return Err(UNBALANCED),
            [b'\\', code, rest @ ..] if quote == b'"' || *code == quote => unescape(*code, rest),
            [end, rest @ ..] if *end == quote => {
                return if rest.first().is_none_or(u8::is_ascii_whitespace) { Ok(rest) } else { Err(UNBALANCED) };
            }
            [byte, rest @ ..] => (*byte, rest),
        };
        word.push(byte);
        text = rest;
    }
}

/// The byte that a backslash and `code` stand for, and the text after the escape.
fn unescape(code: u8, rest: &[u8]) -> (u8, &[u8]) {
    let digit = |index: usize| char::from(*rest.get(index)?).to_digit(16);
    match (code, digit(0).zip(digit(1))) {
        (b'x', Some((high, low))) => ((high * 16 + low) as u8, &rest[2..]),
        (b'n', _) => (b'\n', rest),
        (b'r', _) => (b'\r', rest),
        (b't', _) => (b'\t', rest),
        (b'a', _) => (7, rest),
        (b'b', _) => (8, rest),
        _ => (code, rest),
    }
}

/// Whether this is a line of an HTTP request: `POST / HTTP/1.1`, or a header such as `Host: a`.
///
/// Commands in the body of a request would be carried out like typed ones, and any web page can have a browser send one here.
fn is_http(line: &[u8]) -> bool {
    // People may type `SET key HTTP/1.1`. Browsers send no such method without asking first, with `OPTIONS`.
    let is_command = |name: &[u8]| {
        table::find(name).is_some_and(|command| command.name != "get") || name.to_ascii_uppercase().starts_with(b"KV.")
    };
    let words: Vec<_> = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).take(4).collect();
    match words[..] {
        // No command has a colon in its name.
        [name, ..] if name.contains(&b':') => true,
        [method, _, version] => version.to_ascii_uppercase().starts_with(b"HTTP/") && !is_command(method),
        _ => false,
    }
}
