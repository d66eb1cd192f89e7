//! Splits the bytes that clients send into commands of the Redis protocol.
//!
//! The limits on lengths, on the number of arguments and on nesting are checked before a command is decoded.

use std::fmt;
use std::sync::LazyLock;

use bytes::{Buf, Bytes, BytesMut};
use redis_protocol::resp2::types::BytesFrame;

use crate::LONGEST_VALUE;
use crate::transaction::integer;
use kvstore_core::limit_kind::LimitKind;

/// The most arguments of one command.
pub const MAX_ARGUMENTS: usize = 250_000;
/// The longest argument, in bytes.
pub const LONGEST_ARGUMENT: usize = LONGEST_VALUE;
/// The most bytes of one command.
pub const LONGEST_COMMAND: usize = 8 << 20;
/// The longest line: of a length, or of a command as people type it.
const LONGEST_LINE: usize = 64 << 10;

/// The error for HTTP requests, which a web page can have a browser send.
pub(crate) const HTTP: Refusal = Refusal::NoCommand("this is HTTP, and the port speaks the Redis protocol");

/// The error for a command with an argument over [`LONGEST_ARGUMENT`]. The connection goes on after it.
pub(crate) const LONG_ARGUMENT: Refusal = Refusal::TooLarge("an argument is longer than 4 MiB, the limit for values");

/// Why a command is refused. The connection is closed, unless only an argument is too long.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// The bytes are not a command.
    NoCommand(&'static str),
    /// The command exceeds a limit.
    TooLarge(&'static str),
}

impl Refusal {
    pub(super) fn limit(&self) -> Option<LimitKind> {
        match self {
            Self::NoCommand(_) => None,
            Self::TooLarge(_) if *self == LONG_ARGUMENT => Some(LimitKind::ValueSize),
            Self::TooLarge(_) => Some(LimitKind::CommandSize),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge(what) if *self == LONG_ARGUMENT => write!(f, "{what}"),
            Self::NoCommand(what) | Self::TooLarge(what) => write!(f, "Protocol error: {what}"),
        }
    }
}

impl std::error::Error for Refusal {}

/// Finds the commands in a buffer that grows piece by piece.
#[derive(Clone, Debug, Default)]
pub struct Splitter {
    /// The offset up to which the buffer holds complete arguments.
    scanned: usize,
    /// How many arguments of the command follow after `scanned`; `None` if their number has not arrived.
    missing: Option<usize>,
    /// The end offset of the argument that starts at `scanned`; 0 if its length has not arrived.
    argument_end: usize,
    /// The command has an argument that is too long.
    discarded: Option<Discarded>,
}

impl Splitter {
    /// Removes the next command from `buffer` and returns its arguments; `None` if it is incomplete. An empty line is a command
    /// without arguments.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a command, or exceed a limit. If only an argument is too long, the error comes after
    /// the whole command was removed from `buffer`, piece by piece, and the next call goes on with the command after it.
    pub fn next(&mut self, buffer: &mut BytesMut) -> Result<Option<Vec<Bytes>>, Refusal> {
        if self.discarded.is_none()
            && let Some(command) = self.next_to_keep(buffer)?
        {
            return Ok(Some(command));
        }
        if let Some(discarded) = &mut self.discarded
            && discarded.remove_from(buffer)?
        {
            *self = Self::default();
            return Err(LONG_ARGUMENT);
        }
        Ok(None)
    }

    /// Whether a command has begun whose bytes are not kept.
    pub(crate) fn is_discarding(&self) -> bool {
        self.discarded.is_some()
    }

    /// Like [`next`](Self::next), but sets `discarded` and returns `None` if an argument is too long.
    fn next_to_keep(&mut self, buffer: &mut BytesMut) -> Result<Option<Vec<Bytes>>, Refusal> {
        match buffer.first() {
            None => return Ok(None),
            Some(b'*') => {}
            Some(_) => {
                let Some((line, end)) = line(buffer, 0)? else { return Ok(None) };
                let words = super::inline::split(line)?;
                buffer.advance(end);
                return Ok(Some(words));
            }
        }
        let Some(end) = self.scan(buffer)? else { return Ok(None) };
        *self = Self::default();
        let whole = buffer.split_to(end).freeze();
        if whole.starts_with(b"*-") { Ok(Some(Vec::new())) } else { arguments(&whole).map(Some) }
    }

    /// Returns the end offset of the incomplete argument (0 if unknown), and whether it is the command's last.
    pub(crate) fn argument_end(&self) -> (usize, bool) {
        (self.argument_end, self.argument_end > 0 && self.missing == Some(1))
    }

    /// Returns the end offset of the first command in `buffer`; `None` if it is incomplete.
    fn scan(&mut self, buffer: &[u8]) -> Result<Option<usize>, Refusal> {
        let mut missing = match self.missing {
            Some(missing) => missing,
            None => {
                let Some((count, end)) =
                    number(buffer, 0, MAX_ARGUMENTS, "the command has more than 250000 arguments")?
                else {
                    return Ok(None);
                };
                self.scanned = end;
                count
            }
        };
        while missing > 0 {
            self.missing = Some(missing);
            self.argument_end = 0;
            let Some((length, end)) = argument_length(buffer, self.scanned, 0)? else { return Ok(None) };
            if length > LONGEST_ARGUMENT {
                self.discarded = Some(Discarded { removed: 0, end: end + length, missing: missing - 1 });
                return Ok(None);
            }
            self.argument_end = end + length + 2;
            if !has_line_end(buffer, end + length)? {
                return Ok(None);
            }
            self.scanned = self.argument_end;
            missing -= 1;
        }
        self.missing = Some(0);
        Ok(Some(self.scanned))
    }
}

/// A command with an argument that is too long. Its bytes are removed as they come.
#[derive(Clone, Debug)]
struct Discarded {
    /// How many bytes of the command were removed.
    removed: usize,
    /// The end offset in the command of the current argument, without its line end.
    end: usize,
    /// How many arguments follow the current one.
    missing: usize,
}

impl Discarded {
    /// Removes what `buffer` has of the command. Returns whether the command is complete.
    fn remove_from(&mut self, buffer: &mut BytesMut) -> Result<bool, Refusal> {
        loop {
            self.remove(buffer, (self.end - self.removed).min(buffer.len()));
            if self.removed < self.end || !has_line_end(buffer, 0)? {
                return Ok(false);
            }
            if self.missing == 0 {
                self.remove(buffer, 2);
                return Ok(true);
            }
            let Some((length, start)) = argument_length(buffer, 2, self.removed)? else { return Ok(false) };
            self.end = self.removed + start + length;
            self.missing -= 1;
        }
    }

    fn remove(&mut self, buffer: &mut BytesMut, count: usize) {
        buffer.advance(count);
        self.removed += count;
    }
}

/// Returns the length of the argument whose `$` is at `start`, and the offset of its first byte; `None` if they have not arrived.
/// `removed` is the number of the command's bytes that stood before `buffer`.
fn argument_length(buffer: &[u8], start: usize, removed: usize) -> Result<Option<(usize, usize)>, Refusal> {
    const TOO_LONG: &str = "the command is longer than 8 MiB";
    match buffer.get(start) {
        None => return Ok(None),
        Some(b'$') => {}
        Some(other) => return Err(no_argument(*other)),
    }
    match number(buffer, start, LONGEST_COMMAND, TOO_LONG)? {
        Some((length, end)) if removed + end + length + 2 > LONGEST_COMMAND => Err(Refusal::TooLarge(TOO_LONG)),
        found => Ok(found),
    }
}

/// Whether the line end after an argument, at `end`, has arrived.
fn has_line_end(buffer: &[u8], end: usize) -> Result<bool, Refusal> {
    match buffer.get(end..end + 2) {
        None => Ok(false),
        Some(b"\r\n") => Ok(true),
        Some(_) => Err(Refusal::NoCommand("an argument is longer than it says")),
    }
}

/// Returns the line at `start` without its line end, and the offset of the next line.
fn line(buffer: &[u8], start: usize) -> Result<Option<(&[u8], usize)>, Refusal> {
    let rest = &buffer[start..];
    let longest = &rest[..rest.len().min(LONGEST_LINE)];
    match longest.iter().position(|byte| *byte == b'\n') {
        Some(end) => Ok(Some((longest[..end].strip_suffix(b"\r").unwrap_or(&longest[..end]), start + end + 1))),
        None if rest.len() >= LONGEST_LINE => Err(Refusal::TooLarge("too big inline request")),
        None => Ok(None),
    }
}

/// Returns the number after the `*` or `$` at `start`, and the offset of the next line. A negative number of arguments counts as 0.
fn number(buffer: &[u8], start: usize, most: usize, what: &'static str) -> Result<Option<(usize, usize)>, Refusal> {
    // What Redis takes. Beyond it, the errors have the words of Redis, and within it they name our own limit.
    let (valid, invalid, endless) = match buffer[start] {
        b'*' => (i64::MIN..=i32::MAX.into(), "invalid multibulk length", "too big mbulk count string"),
        _ => (0..=512 << 20, "invalid bulk length", "too big bulk count string"),
    };
    let Some((line, end)) = line(buffer, start).map_err(|_| Refusal::TooLarge(endless))? else { return Ok(None) };
    let number = integer(&line[1..]).ok().filter(|number| valid.contains(number)).ok_or(Refusal::NoCommand(invalid))?;
    let number = usize::try_from(number).unwrap_or(0);
    if number <= most { Ok(Some((number, end))) } else { Err(Refusal::TooLarge(what)) }
}

/// The error for an argument that begins with `byte`. A [`Refusal`] holds only static texts, so there is one for each byte.
fn no_argument(byte: u8) -> Refusal {
    static TEXTS: LazyLock<Vec<String>> =
        LazyLock::new(|| (0..=u8::MAX).map(|byte| format!("expected '$', got '{}'", char::from(byte))).collect());
    Refusal::NoCommand(&TEXTS[usize::from(byte)])
}

/// Decodes a complete array of bulk strings.
fn arguments(whole: &Bytes) -> Result<Vec<Bytes>, Refusal> {
    let decoded = redis_protocol::resp2::decode::decode_bytes(whole);
    let Ok(Some((BytesFrame::Array(frames), _))) = decoded else {
        return Err(Refusal::NoCommand("not an array of bulk strings"));
    };
    let argument = |frame| match frame {
        BytesFrame::BulkString(bytes) => Ok(bytes),
        _ => Err(Refusal::NoCommand("an argument is no bulk string")),
    };
    frames.into_iter().map(argument).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(input: &[u8]) -> Result<Vec<Vec<Bytes>>, Refusal> {
        let (mut splitter, mut buffer) = (Splitter::default(), BytesMut::from(input));
        let mut commands = Vec::new();
        while let Some(command) = splitter.next(&mut buffer)? {
            commands.push(command);
        }
        Ok(commands)
    }

    #[test]
    fn commands_come_out_however_they_are_cut_on_the_way() {
        let input = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\na\r\nb\n\r\n*1\r\n$4\r\nPING\r\nget  k\r\n*0\r\n";
        let expected = [vec!["SET", "k", "a\r\nb\n"], vec!["PING"], vec!["get", "k"], vec![]];
        for size in 1..input.len() {
            let (mut splitter, mut buffer) = (Splitter::default(), BytesMut::new());
            let mut commands = Vec::new();
            for piece in input.chunks(size) {
                buffer.extend_from_slice(piece);
                while let Some(command) = splitter.next(&mut buffer).unwrap() {
                    commands.push(command);
                }
            }
            assert_eq!(commands, expected, "{size}");
        }
    }

    #[test]
    fn what_claims_too_much_is_refused_before_it_has_come() {
        for claim in
            ["*250001\r\n", "*1\r\n$8388600\r\n", "*99999999999999999999999999\r\n", "*4000000000\r\n", "*1\r\n$-1\r\n"]
        {
            assert!(all(claim.as_bytes()).is_err(), "{claim}");
        }
        let many = format!("*3\r\n{}", format!("$3000000\r\n{}\r\n", "x".repeat(3_000_000)).repeat(3));
        assert_eq!(all(many.as_bytes()), Err(Refusal::TooLarge("the command is longer than 8 MiB")));
        assert!(all(&[b'x'; LONGEST_LINE]).is_err());
    }

    #[test]
    fn a_negative_number_of_arguments_is_an_empty_command() {
        assert_eq!(all(b"*-1\r\n*-3\r\nPING\r\n"), Ok(vec![vec![], vec![], vec!["PING".into()]]));
    }

    /// Returns what comes out of these pieces, and the most bytes that were kept between two of them.
    fn in_pieces<'a>(pieces: impl Iterator<Item = &'a [u8]>) -> (Vec<Result<Vec<Bytes>, Refusal>>, usize) {
        let (mut splitter, mut buffer) = (Splitter::default(), BytesMut::new());
        let (mut found, mut most_kept) = (Vec::new(), 0);
        for piece in pieces {
            buffer.extend_from_slice(piece);
            while let Some(next) = splitter.next(&mut buffer).transpose() {
                let is_last = next.as_ref().is_err_and(|refusal| *refusal != LONG_ARGUMENT);
                found.push(next);
                if is_last {
                    return (found, most_kept);
                }
            }
            most_kept = most_kept.max(buffer.len());
        }
        (found, most_kept)
    }

    fn too_long_argument() -> String {
        format!("$4194305\r\n{}\r\n", "x".repeat(LONGEST_ARGUMENT + 1))
    }

    #[test]
    fn a_command_with_a_too_long_argument_is_not_kept_and_the_next_command_is_read() {
        let long = too_long_argument();
        let input = format!("*4\r\n$3\r\nSET\r\n{long}$1\r\nv\r\n$2\r\nNX\r\n*1\r\n$4\r\nPING\r\n");
        let expected = [Err(LONG_ARGUMENT), Ok(vec!["PING".into()])];
        let (found, most_kept) = in_pieces(input.as_bytes().chunks(1_000));
        assert_eq!(found, expected);
        assert!(most_kept < 1_000, "{most_kept} bytes are kept");
        let (start, end) = input.as_bytes().split_at(input.len() - 50);
        for size in 1..=end.len() {
            assert_eq!(in_pieces(std::iter::once(start).chain(end.chunks(size))).0, expected, "{size}");
        }
    }

    #[test]
    fn arguments_that_are_not_kept_count_towards_the_limit_on_a_command() {
        let input = format!("*2\r\n{0}{0}", too_long_argument());
        let (found, _) = in_pieces(input.as_bytes().chunks(100_000));
        assert_eq!(found, [Err(Refusal::TooLarge("the command is longer than 8 MiB"))]);
    }

    #[test]
    fn any_line_of_an_http_request_is_refused_and_what_people_type_is_not() {
        for line in [
            "GET / HTTP/1.1",
            "POST /a?b=c HTTP/1.1",
            "OPTIONS * HTTP/1.1",
            "PRI * HTTP/2.0",
            "BREW / HTTP/1.0",
            "Host: 127.0.0.1:9002",
            "content-type:text/plain",
        ] {
            assert_eq!(all(format!("{line}\r\nSET a 1\r\n").as_bytes()), Err(HTTP), "{line}");
        }
        for line in ["SET a HTTP/1.1", "get HTTP/1.1", "set Host: 1", "KV.PUT a HTTP/1.1", "PING a:b"] {
            assert_eq!(all(format!("{line}\r\n").as_bytes()).map(|commands| commands.len()), Ok(1), "{line}");
        }
    }

    #[test]
    fn arrays_in_arrays_never_reach_the_parser() {
        let nested = "*1\r\n".repeat(100_000);
        assert_eq!(all(nested.as_bytes()), Err(Refusal::NoCommand("expected '$', got '*'")));
    }

    #[test]
    fn noise_is_refused_and_no_panic() {
        for seed in 0..2_000_u64 {
            let mut state = seed;
            let noise: Vec<u8> = (0..64)
                .map(|_| {
                    state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                    b"*$1\r\n0PING\xff"[(state >> 40) as usize % 11]
                })
                .collect();
            let _ = all(&noise);
        }
    }
}
