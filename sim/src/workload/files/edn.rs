//! EDN, the format in which Jepsen stores its histories.

use clojure_reader::edn::{self, Edn};
use clojure_reader::error::Code;

use super::datum::Datum;

/// The same limit as `serde_json` has.
const MOST_LEVELS: u8 = 127;

/// Reads the value at the beginning of `text`, and returns the rest too. An error has its line in `text`, from 1.
pub(super) fn read(text: &str) -> Result<(Datum<'_>, &str), (usize, String)> {
    let (value, rest) = edn::read(text).map_err(|error| {
        let problem = match error.code {
            Code::UnexpectedEOF => return (1, "this entry is not complete, or a key in it has no value".to_owned()),
            Code::UnmatchedDelimiter(bracket) => format!("{bracket} closes nothing"),
            Code::HashMapDuplicateKey | Code::SetDuplicateKey => "a map or a set has a key twice".to_owned(),
            Code::InvalidNumber => "a number is invalid, has more than 64 bits, or ends with N or M".to_owned(),
            code => format!("this is no valid EDN ({code:?})"),
        };
        (error.line.unwrap_or(1), problem)
    })?;
    let datum = convert(&value, MOST_LEVELS).ok_or((1, format!("values are nested more than {MOST_LEVELS} deep")))?;
    Ok((datum, rest))
}

fn convert<'a>(value: &Edn<'a>, levels: u8) -> Option<Datum<'a>> {
    let inner = |value: &Edn<'a>| convert(value, levels.checked_sub(1)?);
    Some(match value {
        Edn::Nil => Datum::Nil,
        Edn::Int(number) => Datum::integer((*number).into()),
        Edn::Key(text) | Edn::Str(text) | Edn::Symbol(text) => Datum::Text(text.clone()),
        Edn::Vector(items) | Edn::List(items) => Datum::List(items.iter().map(inner).collect::<Option<_>>()?),
        Edn::Set(items) => Datum::List(items.iter().map(inner).collect::<Option<_>>()?),
        Edn::Map(entries) => {
            Datum::Map(entries.iter().map(|(key, value)| inner(key).zip(inner(value))).collect::<Option<_>>()?)
        }
        // Newer versions of Jepsen write `#jepsen.history.Op{...}`.
        Edn::Tagged(_, value) => inner(value)?,
        other => Datum::Text(other.to_string().into()),
    })
}
