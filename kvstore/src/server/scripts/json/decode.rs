//! `cjson.decode`. Beyond JSON, it takes any bytes in strings, and all numbers that `strtod` of C reads.

use mlua::{Error, Lua, Table, Value};

use super::settings::{Setting, Settings};
use crate::server::scripts::errors;
use crate::server::scripts::meter::Meter;
use kvstore_core::limit_kind::LimitKind;

pub(super) fn decode(lua: &Lua, meter: &Meter, settings: &Settings, text: &[u8]) -> mlua::Result<Value> {
    meter.charge(text.len() as u64)?;
    if matches!(text, [0, _, ..] | [_, 0, ..]) {
        return Err(errors::of_library(lua, "JSON parser does not support UTF-16 or UTF-32"));
    }
    // As in C, the text ends at a NUL.
    let text = text.split(|byte| *byte == 0).next().unwrap_or_default();
    let mut decoder = Decoder { lua, meter, settings, text, rest: text, start: 0 };
    let value = decoder.value()?;
    match decoder.token()? {
        Token::End => Ok(value),
        other => Err(decoder.unexpected("the end", &other)),
    }
}

enum Token {
    /// One of `{}[]:,`.
    Sign(u8),
    Value(Value),
    End,
    Invalid(&'static str),
}

impl Token {
    /// The name in errors.
    fn name(&self) -> &'static str {
        match self {
            Self::Sign(b'{') => "T_OBJ_BEGIN",
            Self::Sign(b'}') => "T_OBJ_END",
            Self::Sign(b'[') => "T_ARR_BEGIN",
            Self::Sign(b']') => "T_ARR_END",
            Self::Sign(b':') => "T_COLON",
            Self::Sign(_) => "T_COMMA",
            Self::Value(Value::String(_)) => "T_STRING",
            Self::Value(Value::Number(_)) => "T_NUMBER",
            Self::Value(Value::Boolean(_)) => "T_BOOLEAN",
            Self::Value(_) => "T_NULL",
            Self::End => "T_END",
            Self::Invalid(what) => what,
        }
    }
}

/// A table whose end has not come yet.
struct Open {
    table: Table,
    end: u8,
    /// The index or name of the value that is being read.
    key: Value,
}

struct Decoder<'a> {
    lua: &'a Lua,
    meter: &'a Meter,
    settings: &'a Settings,
    text: &'a [u8],
    rest: &'a [u8],
    /// The offset of the last token, or of the mistake in it.
    start: usize,
}

impl Decoder<'_> {
    fn offset(&self) -> usize {
        self.text.len() - self.rest.len()
    }

    fn unexpected(&self, expected: &str, found: &Token) -> Error {
        let (found, place) = (found.name(), self.start + 1);
        errors::of_library(self.lua, format!("Expected {expected} but found {found} at character {place}"))
    }

    /// Reads one value. It does not recurse: a thousand levels could overflow the stack.
    fn value(&mut self) -> mlua::Result<Value> {
        let (mut open, mut token) = (Vec::new(), self.token()?);
        'values: loop {
            let mut value = match token {
                Token::Value(value) => value,
                Token::Sign(sign @ (b'[' | b'{')) => {
                    self.check_depth(open.len() + 1)?;
                    let (table, end) = (self.lua.create_table()?, if sign == b'[' { b']' } else { b'}' });
                    match self.token()? {
                        Token::Sign(sign) if sign == end => Value::Table(table),
                        first => {
                            let mut inner = Open { table, end, key: Value::Nil };
                            token = self.begin_element(&mut inner, first)?;
                            open.push(inner);
                            continue;
                        }
                    }
                }
                other => return Err(self.unexpected("value", &other)),
            };
            while let Some(mut inner) = open.pop() {
                inner.table.raw_set(&inner.key, value)?;
                match self.token()? {
                    Token::Sign(b',') => {
                        let first = self.token()?;
                        token = self.begin_element(&mut inner, first)?;
                        open.push(inner);
                        continue 'values;
                    }
                    Token::Sign(sign) if sign == inner.end => value = Value::Table(inner.table),
                    other if inner.end == b']' => return Err(self.unexpected("comma or array end", &other)),
                    other => return Err(self.unexpected("comma or object end", &other)),
                }
            }
            return Ok(value);
        }
    }

    fn check_depth(&self, depth: usize) -> mlua::Result<()> {
        if self.settings.allows_depth(Setting::DecodedDepth, depth) {
            return Ok(());
        }
        let problem = format!("Found too many nested data structures ({depth}) at character {}", self.offset());
        self.meter.note_limit(LimitKind::ScriptSize, &problem);
        Err(errors::of_library(self.lua, problem))
    }

    /// Finds the key of the element that begins with `first`, and returns the first token of its value.
    fn begin_element(&mut self, open: &mut Open, first: Token) -> mlua::Result<Token> {
        match first {
            first if open.end == b']' => {
                open.key = Value::Integer(open.key.as_integer().unwrap_or(0) + 1);
                return Ok(first);
            }
            Token::Value(name @ Value::String(_)) => open.key = name,
            other => return Err(self.unexpected("object key string", &other)),
        }
        match self.token()? {
            Token::Sign(b':') => self.token(),
            other => Err(self.unexpected("colon", &other)),
        }
    }

    fn token(&mut self) -> mlua::Result<Token> {
        self.meter.charge(1)?;
        self.rest = &self.rest[count(self.rest, |byte| b" \t\r\n".contains(byte))..];
        self.start = self.offset();
        let token;
        (token, self.rest) = match self.rest {
            [] => return Ok(Token::End),
            [b'"', ..] => return self.string(),
            [sign @ (b'{' | b'}' | b'[' | b']' | b':' | b','), rest @ ..] => (Token::Sign(*sign), rest),
            text if let Some(rest) = text.strip_prefix(b"true") => (Token::Value(Value::Boolean(true)), rest),
            text if let Some(rest) = text.strip_prefix(b"false") => (Token::Value(Value::Boolean(false)), rest),
            text if let Some(rest) = text.strip_prefix(b"null") => (Token::Value(Value::NULL), rest),
            _ => return self.number(),
        };
        Ok(token)
    }

    fn number(&mut self) -> mlua::Result<Token> {
        let (text, first) = (self.rest, self.rest[0]);
        let unsigned = &text[usize::from(first == b'-' || first == b'+')..];
        let is_word = begins_with(unsigned, "inf") || begins_with(unsigned, "nan");
        let is_invalid = first == b'+' || is_word || matches!(unsigned, [b'0', b'0'..=b'9' | b'x' | b'X', ..]);
        let is_refused = is_invalid && self.settings.get(Setting::DecodesInvalidNumbers) == 0;
        if first != b'-' && !first.is_ascii_digit() && (!is_invalid || is_refused) {
            return Ok(Token::Invalid("invalid token"));
        }
        let length = text.len() - unsigned.len() + length_of_number(unsigned);
        self.rest = &text[length..];
        // Lua reads hexadecimal fractions too, but needs a string for it.
        let number = match str::from_utf8(&text[..length]).ok().and_then(|text| text.parse().ok()) {
            Some(number) => Some(number),
            None => self.lua.coerce_number(Value::String(self.lua.create_string(&text[..length])?))?,
        };
        Ok(number
            .filter(|_| !is_refused)
            .map_or(Token::Invalid("invalid number"), |it| Token::Value(Value::Number(it))))
    }

    fn string(&mut self) -> mlua::Result<Token> {
        let mut bytes = Vec::new();
        self.rest = &self.rest[1..];
        let problem = loop {
            self.rest = match self.rest {
                [b'"', rest @ ..] => {
                    self.rest = rest;
                    return Ok(Token::Value(Value::String(self.lua.create_string(bytes)?)));
                }
                [b'\\', b'u', ..] => {
                    let Some((character, rest)) = escaped_character(self.rest) else {
                        break "invalid unicode escape code";
                    };
                    bytes.extend(character.encode_utf8(&mut [0; 4]).bytes());
                    rest
                }
                [b'\\', letter, rest @ ..] if let Some(place) = ESCAPES.1.iter().position(|known| known == letter) => {
                    bytes.push(ESCAPES.0[place]);
                    rest
                }
                [b'\\', ..] => break "invalid escape code",
                [byte, rest @ ..] => {
                    bytes.push(*byte);
                    rest
                }
                [] => break "unexpected end of string",
            };
        };
        self.start = self.offset();
        Ok(Token::Invalid(problem))
    }
}

/// The bytes that have a short escape, and the letters after their backslashes.
pub(super) const ESCAPES: (&[u8], &[u8]) = (b"\"\\/\x08\x0c\n\r\t", b"\"\\/bfnrt");

/// Reads `\uXXXX`, or a pair of surrogates.
fn escaped_character(text: &[u8]) -> Option<(char, &[u8])> {
    let unit = |at: usize| {
        let digits = text.get(at..at + 6)?.strip_prefix(br"\u")?;
        digits.iter().try_fold(0, |unit, digit| Some(unit << 4 | char::from(*digit).to_digit(16)? as u16))
    };
    let character = char::decode_utf16([unit(0)?].into_iter().chain(unit(6))).next()?.ok()?;
    Some((character, &text[6 * character.len_utf16()..]))
}

fn count(text: &[u8], holds: fn(&u8) -> bool) -> usize {
    text.iter().take_while(|byte| holds(byte)).count()
}

fn begins_with(text: &[u8], word: &str) -> bool {
    text.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word.as_bytes()))
}

/// How many bytes `strtod` reads of `text`, which follows the sign.
fn length_of_number(text: &[u8]) -> usize {
    if begins_with(text, "nan(") {
        let end = 4 + count(&text[4..], |byte| byte.is_ascii_alphanumeric() || *byte == b'_');
        return if text.get(end) == Some(&b')') { end + 1 } else { 3 };
    }
    if let Some(word) = ["infinity", "inf", "nan"].into_iter().find(|word| begins_with(text, word)) {
        return word.len();
    }
    let hexadecimal = begins_with(text, "0x").then(|| length_of_digits(&text[2..], u8::is_ascii_hexdigit, "p"));
    hexadecimal
        .flatten()
        .map(|length| 2 + length)
        .or_else(|| length_of_digits(text, u8::is_ascii_digit, "e"))
        .unwrap_or(0)
}

/// The length of digits with a point and an exponent after `letter`, if they have these. `None` if there is no digit.
fn length_of_digits(text: &[u8], is_digit: fn(&u8) -> bool, letter: &str) -> Option<usize> {
    let whole = count(text, is_digit);
    let fraction = text[whole..].strip_prefix(b".").map(|rest| count(rest, is_digit));
    let end = whole + fraction.map_or(0, |digits| 1 + digits);
    let mut exponent = 0;
    if begins_with(&text[end..], letter) {
        let start = 1 + usize::from(matches!(text.get(end + 1), Some(b'+' | b'-')));
        let digits = count(&text[end + start..], u8::is_ascii_digit);
        exponent = if digits > 0 { start + digits } else { 0 };
    }
    (whole + fraction.unwrap_or(0) > 0).then_some(end + exponent)
}
