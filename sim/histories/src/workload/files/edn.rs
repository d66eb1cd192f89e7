//! EDN, the format in which Jepsen stores its histories (<https://github.com/edn-format/edn>).
//!
//! Jepsen writes with Clojure's printer, which goes beyond EDN: `##Inf`, ratios, hexadecimal numbers, regular
//! expressions, metadata, and maps with a namespace. These are read too. Tags, metadata and such
//! namespaces are dropped.

use std::borrow::Cow;

use super::datum::Datum;

/// The same limit as `serde_json` has.
const MAX_LEVELS: u8 = 127;

/// The line in the text that was passed, from 1, and what is wrong there.
pub(super) type Error = (usize, String);

/// Reads the value at the beginning of `text`, and returns the rest too.
pub(super) fn read(text: &str) -> Result<(Datum<'_>, &str), Error> {
    let mut parser = Parser { text, rest: text };
    Ok((parser.value(0)?, parser.rest))
}

/// Skips white space, commas, comments, and the values that `#_` discards.
pub(super) fn skip_blanks(text: &str) -> Result<&str, Error> {
    let mut parser = Parser { text, rest: text };
    parser.skip_blanks(0)?;
    Ok(parser.rest)
}

struct Parser<'a> {
    text: &'a str,
    rest: &'a str,
}

fn is_blank(char: char) -> bool {
    // Files that are joined may each have a byte-order mark.
    char.is_whitespace() || matches!(char, ',' | '\u{feff}')
}

impl<'a> Parser<'a> {
    fn error(&self, problem: String) -> Error {
        (self.text[..self.text.len() - self.rest.len()].matches('\n').count() + 1, problem)
    }

    fn incomplete() -> Error {
        (1, "the file ends in the middle of this entry".to_owned())
    }

    fn take(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).inspect(|rest| self.rest = rest).is_some()
    }

    /// Takes the next `least` bytes, and all up to the next delimiter.
    fn token(&mut self, least: usize) -> &'a str {
        let ends = |char| is_blank(char) || matches!(char, '(' | ')' | '[' | ']' | '{' | '}' | '"' | ';' | '\\');
        let length = self.rest[least..].find(ends).map_or(self.rest.len(), |length| least + length);
        let token;
        (token, self.rest) = self.rest.split_at(length);
        token
    }

    /// The level of what is inside a value at `level`.
    fn deeper(&self, level: u8) -> Result<u8, Error> {
        let problem = || self.error(format!("values are nested more than {MAX_LEVELS} deep"));
        if level < MAX_LEVELS { Ok(level + 1) } else { Err(problem()) }
    }

    fn skip_blanks(&mut self, level: u8) -> Result<(), Error> {
        loop {
            self.rest = self.rest.trim_start_matches(is_blank);
            match self.rest.as_bytes() {
                [b';', ..] => self.rest = self.rest.trim_start_matches(|char| char != '\n' && char != '\r'),
                [b'#', b'_', ..] => {
                    self.rest = &self.rest[2..];
                    self.value(self.deeper(level)?)?;
                }
                _ => return Ok(()),
            }
        }
    }

    fn value(&mut self, level: u8) -> Result<Datum<'a>, Error> {
        self.skip_blanks(level)?;
        match self.rest.as_bytes() {
            [] => Err(Self::incomplete()),
            [b'[', ..] => Ok(Datum::List(self.items(1, "]", level)?.into())),
            [b'(', ..] => Ok(Datum::List(self.items(1, ")", level)?.into())),
            [b'#', b'{', ..] => Ok(Datum::Set(self.items(2, "}", level)?.into())),
            [b'{', ..] => self.map(level),
            [closer @ (b']' | b')' | b'}'), ..] => Err(self.error(format!("{} closes nothing", char::from(*closer)))),
            [b'"', ..] => {
                let raw = self.quoted(1)?;
                unescape(raw).map(Datum::Text).ok_or_else(|| self.error("a string has an invalid escape".to_owned()))
            }
            [b'#', b'"', ..] => Ok(Datum::Text(self.quoted(2)?.into())),
            [b'\\', ..] => self.character(),
            [b'^', ..] => {
                self.rest = &self.rest[1..];
                self.value(self.deeper(level)?)?;
                self.value(level + 1)
            }
            // Newer versions of Jepsen write `#jepsen.history.Op{...}`.
            [b'#', b':' | b'a'..=b'z' | b'A'..=b'Z' | 0x80.., ..] => {
                self.token(1);
                self.value(self.deeper(level)?)
            }
            _ => {
                let token = self.token(0);
                atom(token).ok_or_else(|| self.error(format!("{token:.40} is no valid EDN")))
            }
        }
    }

    /// The values of a collection that opens with so many bytes.
    fn items(&mut self, opener: usize, closer: &str, level: u8) -> Result<Vec<Datum<'a>>, Error> {
        let (level, mut items) = (self.deeper(level)?, Vec::new());
        self.rest = &self.rest[opener..];
        loop {
            self.skip_blanks(level)?;
            if self.take(closer) {
                return Ok(items);
            }
            items.push(self.value(level)?);
        }
    }

    fn map(&mut self, level: u8) -> Result<Datum<'a>, Error> {
        let mut items = self.items(1, "}", level)?.into_iter();
        if items.len() % 2 == 1 {
            return Err(self.error("a key of this map has no value".to_owned()));
        }
        let mut members = Vec::with_capacity(items.len() / 2);
        members.extend(std::iter::from_fn(|| items.next().zip(items.next())));
        Ok(Datum::Map(members.into()))
    }

    /// The text of a string or a regular expression that opens with so many bytes, with its escapes.
    fn quoted(&mut self, opener: usize) -> Result<&'a str, Error> {
        let (text, mut length) = (&self.rest[opener..], 0);
        loop {
            match text.as_bytes().get(length) {
                None => return Err(Self::incomplete()),
                Some(b'"') => break,
                Some(b'\\') => length += 2,
                Some(_) => length += 1,
            }
        }
        self.rest = &text[length + 1..];
        Ok(&text[..length])
    }

    fn character(&mut self) -> Result<Datum<'a>, Error> {
        let first = self.rest[1..].chars().next().ok_or_else(Self::incomplete)?;
        let name = &self.token(1 + first.len_utf8())[1..];
        let char = match name {
            _ if name.len() == first.len_utf8() => Some(first),
            "newline" => Some('\n'),
            "return" => Some('\r'),
            "space" => Some(' '),
            "tab" => Some('\t'),
            "backspace" => Some('\u{8}'),
            "formfeed" => Some('\u{c}'),
            _ => {
                name.strip_prefix('u').and_then(code_unit).map(|unit| char::from_u32(unit.into()).unwrap_or('\u{fffd}'))
            }
        };
        let char = char.ok_or_else(|| self.error(format!("\\{name:.40} is no character")))?;
        Ok(Datum::Text(char.to_string().into()))
    }
}

/// Four hexadecimal digits.
fn code_unit(digits: &str) -> Option<u16> {
    u16::from_str_radix(digits, 16).ok().filter(|_| digits.len() == 4 && !digits.starts_with('+'))
}

fn unescape(raw: &str) -> Option<Cow<'_, str>> {
    if !raw.contains('\\') {
        return Some(raw.into());
    }
    // Two escapes may be the halves of one character.
    let (mut units, mut rest): (Vec<u16>, _) = (Vec::new(), raw);
    while let Some((plain, escaped)) = rest.split_once('\\') {
        let (unit, length) = match escaped.bytes().next()? {
            b'u' => (code_unit(escaped.get(1..5)?)?, 5),
            b'n' => (10, 1),
            b'r' => (13, 1),
            b't' => (9, 1),
            b'b' => (8, 1),
            b'f' => (12, 1),
            byte @ (b'"' | b'\\') => (byte.into(), 1),
            _ => return None,
        };
        units.extend(plain.encode_utf16().chain([unit]));
        rest = &escaped[length..];
    }
    Some((String::from_utf16_lossy(&units) + rest).into())
}

/// A keyword, a symbol or a number.
fn atom(token: &str) -> Option<Datum<'_>> {
    match token.as_bytes() {
        b"nil" => Some(Datum::Nil),
        [b'0'..=b'9', ..] | [b'+' | b'-', b'0'..=b'9', ..] => number(token.trim_start_matches('+')),
        [b':', _, ..] => Some(Datum::Text(token[1..].into())),
        b"##Inf" | b"##-Inf" | b"##NaN" | [b'#', b'\'', _, ..] => Some(Datum::Text(token.into())),
        [b':' | b'#', ..] => None,
        _ => Some(Datum::Text(token.into())),
    }
}

fn number(token: &str) -> Option<Datum<'_>> {
    let integer = token.strip_suffix('N').unwrap_or(token);
    if let Ok(number) = integer.parse() {
        return Some(Datum::integer(number));
    }
    let (sign, unsigned) = integer.strip_prefix('-').map_or((1, integer), |unsigned| (-1, unsigned));
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if unsigned.splitn(2, '/').all(is_digits) {
        return Some(Datum::Text(integer.into()));
    }
    if let Some((radix, digits)) = unsigned.split_once(['x', 'X', 'r', 'R']) {
        let radix = if radix == "0" { 16 } else { radix.parse().ok().filter(|radix| (2..=36).contains(radix))? };
        return Some(Datum::integer(sign * i128::from(u64::from_str_radix(digits, radix).ok()?)));
    }
    let decimal = token.strip_suffix('M').unwrap_or(token);
    decimal.parse::<f64>().ok()?;
    // As in JSON, 1.50 is 1.5, and 1.0 is 1.
    let has_fraction = decimal.contains('.') && !decimal.contains(['e', 'E']);
    Some(Datum::Text(if has_fraction { decimal.trim_end_matches('0').trim_end_matches('.') } else { decimal }.into()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::property::property;

    #[test]
    fn all_of_edn_and_what_clojure_prints_is_read() {
        for (text, expected) in [
            ("(nil true a/b :c/d - +x <=>)", "[null, true, a/b, c/d, -, +x, <=>]"),
            ("[12N +7 -3 0x1f -2r11 1/3]", "[12, 7, -3, 31, -3, 1/3]"),
            ("[-0.25M 1.50 100.0 1E-9 10M ##Inf ##-Inf ##NaN]", "[-0.25, 1.5, 100, 1E-9, 10, ##Inf, ##-Inf, ##NaN]"),
            ("1234567890123456789012345678901234567890N", "1234567890123456789012345678901234567890"),
            (r#"["a\u00e9\ud83d\uddf3\\" "\"" "a;b" "ü\tü"]"#, "[aé🗳\\, \"\\\"\", a;b, ü\tü]"),
            (r"[\a \é \newline \u0041 \) \\ \;]", "[a, é, \n, A, ), \\, ;]"),
            ("[1 #_2 #_ #_ [3] 4 5 #_6]", "[1, 5]"),
            ("{:a #_:b 1, ; comment ]\r\n :b #{10 9} #_:c}", "[a: 1, b: [9, 10]]"),
            (r#"[#inst "2020" #a.B{:c 1} #object[java.Foo 0x10 "x"]]"#, "[2020, [c: 1], [java.Foo, 16, x]]"),
            (r#"[#"\d\)" #:n{:a 1} ^{:a 1} b ^:c d #'e/f]"#, r"[\d\), [a: 1], b, d, #'e/f]"),
        ] {
            let (datum, rest) = read(text).expect(text);
            assert_eq!((&*datum.to_string(), rest), (expected, ""));
        }
    }

    #[test]
    fn an_error_has_its_line() {
        for (text, problem) in [
            ("[\n1.2.3]", "1.2.3 is no valid EDN"),
            ("[\n##Foo]", "##Foo is no valid EDN"),
            ("[\n#_]", "] closes nothing"),
            ("{:a\n}", "a key of this map has no value"),
            ("[\n\"\\q\"]", "a string has an invalid escape"),
            ("[\n\\abc]", "\\abc is no character"),
        ] {
            assert_eq!(read(text).err(), Some((2, problem.to_owned())));
        }
    }

    #[test]
    fn nothing_is_nested_without_a_limit() {
        assert!(read(&("[".repeat(127) + &"]".repeat(127))).is_ok());
        for opener in ["[", "{", "#{", "#_", "#a ", "^", "^a "] {
            assert_eq!(read(&opener.repeat(100_000)).err(), Some((1, "values are nested more than 127 deep".into())));
        }
    }

    proptest! {
        #![proptest_config(property(2_000))]

        #[test]
        fn a_value_takes_some_of_any_text(text in r##"[\[\](){}#_\\":;^ \n'é🗳0-2urxNM./+-]{0,12}"##) {
            prop_assert!(read(&text).map_or(true, |(_, rest)| rest.len() < text.len()));
        }
    }
}
