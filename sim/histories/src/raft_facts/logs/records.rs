//! Cuts a stream into records: its lines, or its objects if it is a document of JSON.

use std::io::{self, BufRead};

/// The limit for one record.
const LONGEST: usize = 32 << 20;

pub(super) struct Record<'a> {
    /// That of the line in which it begins, from 1.
    pub(super) number: u64,
    pub(super) text: &'a [u8],
    /// True unless its end was seen.
    pub(super) is_cut: bool,
}

pub(super) type Take<'a> = &'a mut dyn FnMut(Record<'_>) -> io::Result<()>;

/// `start` has the first bytes of `input`.
pub(super) fn read(start: &[u8], input: &mut dyn BufRead, take: Take<'_>) -> io::Result<()> {
    let mut lines = Lines::default();
    let mut document = is_document(start).then(Document::default);
    loop {
        let mut bytes = input.fill_buf()?;
        let length = bytes.len();
        if let Some(json) = &mut document {
            bytes = &bytes[json.add(bytes, &mut lines.feeds, take)?..];
            if !bytes.is_empty() || length == 0 {
                json.give_up(take)?;
                document = None;
            }
        }
        lines.add(bytes, take)?;
        input.consume(length);
        if length == 0 {
            return lines.end_line(&[], true, take);
        }
    }
}

/// True for an array of objects, and for an object that has several lines.
fn is_document(start: &[u8]) -> bool {
    let (is_array, object) = match start.trim_ascii_start() {
        [b'[', rest @ ..] => (true, rest.trim_ascii_start()),
        object => (false, object),
    };
    let Some(inside) = object.strip_prefix(b"{") else { return false };
    inside.trim_ascii_start().starts_with(b"\"") && (is_array || inside.starts_with(b"\n") || inside.starts_with(b"\r"))
}

fn check_length(text: &[u8], number: u64) -> io::Result<()> {
    match text.len() <= LONGEST {
        true => Ok(()),
        false => Err(io::Error::other(format!("line {number} is too long; the limit is {} MiB", LONGEST >> 20))),
    }
}

#[derive(Default)]
struct Lines {
    text: Vec<u8>,
    feeds: u64,
    /// They number the lines only of a file without line feeds.
    returns: u64,
}

impl Lines {
    fn number(&self) -> u64 {
        1 + if self.feeds > 0 { self.feeds } else { self.returns }
    }

    /// Zero bytes end a line too, since a crash or a truncation leaves runs of them.
    fn add(&mut self, mut bytes: &[u8], take: Take<'_>) -> io::Result<()> {
        while let Some(end) = memchr::memchr3(b'\n', b'\r', 0, bytes) {
            self.end_line(&bytes[..end], bytes[end] == 0, take)?;
            self.feeds += u64::from(bytes[end] == b'\n');
            self.returns += u64::from(bytes[end] == b'\r');
            bytes = &bytes[end + 1..];
        }
        self.text.extend_from_slice(bytes);
        check_length(&self.text, self.number())
    }

    /// `end` is what follows the earlier parts of the line.
    fn end_line(&mut self, end: &[u8], is_cut: bool, take: Take<'_>) -> io::Result<()> {
        if !self.text.is_empty() {
            self.text.extend_from_slice(end);
        }
        let text = if self.text.is_empty() { end } else { &self.text };
        if !text.is_empty() {
            check_length(text, self.number())?;
            take(Record { number: self.number(), text, is_cut })?;
            self.text.clear();
        }
        Ok(())
    }
}

/// An object that has begun.
struct Open {
    number: u64,
    text: Vec<u8>,
    /// Its open braces.
    depth: u64,
    is_element: bool,
}

/// Each object in an array is a record, with all that is in it. So is the rest of each outermost object.
#[derive(Default)]
struct Document {
    /// An outermost object and an element within it, or one of them.
    open: Vec<Open>,
    is_in_string: bool,
    is_escaped: bool,
    /// The last byte that is no white space.
    last: u8,
}

impl Document {
    /// Returns the number of `bytes` that are JSON.
    fn add(&mut self, bytes: &[u8], feeds: &mut u64, take: Take<'_>) -> io::Result<usize> {
        for (place, &byte) in bytes.iter().enumerate() {
            let is_element = matches!(self.last, b'[' | b',');
            if byte == b'{' && !self.is_in_string && self.open.last().is_none_or(|it| is_element && !it.is_element) {
                self.open.push(Open { number: *feeds + 1, text: Vec::new(), depth: 0, is_element });
            }
            let is_wrong = match self.open.last() {
                Some(_) => self.is_in_string && byte == b'\n',
                None => !byte.is_ascii_whitespace() && !b"[],".contains(&byte),
            };
            if is_wrong {
                return Ok(place);
            }
            *feeds += u64::from(byte == b'\n');
            self.add_to_object(byte, take)?;
            self.last = if byte.is_ascii_whitespace() { self.last } else { byte };
        }
        self.open.iter().try_for_each(|open| check_length(&open.text, open.number))?;
        Ok(bytes.len())
    }

    fn add_to_object(&mut self, byte: u8, take: Take<'_>) -> io::Result<()> {
        let Some(open) = self.open.last_mut() else { return Ok(()) };
        match byte {
            _ if self.is_in_string => {
                self.is_in_string = self.is_escaped || byte != b'"';
                self.is_escaped = !self.is_escaped && byte == b'\\';
            }
            _ if byte.is_ascii_whitespace() => {
                open.text.extend((open.text.last() != Some(&b' ')).then_some(b' '));
                return Ok(());
            }
            // The elements between such commas are records of their own.
            b',' if open.text.trim_ascii_end().ends_with(b"[") => return Ok(()),
            b'"' => self.is_in_string = true,
            b'{' => open.depth += 1,
            b'}' => open.depth -= 1,
            _ => {}
        }
        open.text.push(byte);
        match self.open.pop_if(|open| open.depth == 0) {
            Some(Open { number, text, .. }) => take(Record { number, text: &text, is_cut: false }),
            None => Ok(()),
        }
    }

    fn give_up(&mut self, take: Take<'_>) -> io::Result<()> {
        self.open.iter().try_for_each(|open| take(Record { number: open.number, text: &open.text, is_cut: true }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each record with its number, and with `!` if it is cut. The size of the buffer must make no difference.
    fn records(input: &str) -> String {
        let with_buffer = |size| {
            let mut all = Vec::new();
            let mut take = |Record { number, text, is_cut }: Record<'_>| {
                all.push(format!("{number}:{}{}", String::from_utf8_lossy(text), if is_cut { "!" } else { "" }));
                Ok(())
            };
            read(input.as_bytes(), &mut io::BufReader::with_capacity(size, input.as_bytes()), &mut take).unwrap();
            all.join("  ")
        };
        assert_eq!(with_buffer(1), with_buffer(100));
        with_buffer(100)
    }

    #[test]
    fn lines_end_at_any_line_break_and_keep_their_numbers() {
        assert_eq!(records("a\r\n\nb\rc\nd"), "1:a  3:b  3:c  4:d!");
        assert_eq!(records("a\rb\r"), "1:a  2:b");
        assert_eq!(records("a\0\0b\n{\n\"c\":1}\n"), "1:a!  1:b  2:{  3:\"c\":1}");
    }

    #[test]
    fn the_objects_of_a_document_are_its_records() {
        assert_eq!(records(r#"[{"a":"}\"\\"},{"b":[{"c":1}]}]"#), r#"1:{"a":"}\"\\"}  1:{"b":[{"c":1}]}"#);
        assert_eq!(records("{\n  \"a\": 1\n}\n{\n  \"a\": 2\n}\n"), r#"1:{ "a": 1 }  4:{ "a": 2 }"#);
        assert_eq!(
            records("{\n\"all\":[{\"a\":1},\n{\"a\":2}],\"b\":3}"),
            r#"2:{"a":1}  3:{"a":2}  1:{ "all":[ ],"b":3}"#
        );
    }

    #[test]
    fn what_follows_a_document_or_a_cut_in_it_is_read_as_lines() {
        assert_eq!(records("[{\"a\":1}] b\nc\n"), "1:{\"a\":1}  1:b  2:c");
        assert_eq!(records("[{\"a\":\"b\nc\n"), "1:{\"a\":\"b!  2:c");
        assert_eq!(records("[{\"a\":1"), "1:{\"a\":1!");
    }

    #[test]
    fn an_endless_line_is_refused() {
        for start in ["a\n", "[{\"a\":1},\n{\"a\":\""] {
            let mut input = io::BufReader::new(io::Read::chain(start.as_bytes(), io::repeat(b'x')));
            let error = read(start.as_bytes(), &mut input, &mut |_| Ok(())).unwrap_err();
            assert_eq!(error.to_string(), "line 2 is too long; the limit is 32 MiB");
        }
    }
}
