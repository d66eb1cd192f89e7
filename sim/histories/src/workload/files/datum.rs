//! A value of JSON or EDN.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::workload::history::FIRST_NAME;
use sim_engine::base::sort_by_key;

/// It borrows its texts from the input, which makes reading several times as fast as with `serde_json::Value`.
#[derive(Debug)]
pub(super) enum Datum<'a> {
    Nil,
    /// Less than [`FIRST_NAME`].
    Number(u64),
    /// A string, a keyword without its colon, a truth value, or any other number.
    Text(Cow<'a, str>),
    List(Box<[Datum<'a>]>),
    /// Only in EDN.
    #[cfg_attr(not(feature = "check"), expect(dead_code))]
    Set(Box<[Datum<'a>]>),
    Map(Box<[(Datum<'a>, Datum<'a>)]>),
}

impl<'a> Datum<'a> {
    pub(super) fn integer(number: i128) -> Self {
        let small = u64::try_from(number).ok().filter(|number| *number < FIRST_NAME);
        small.map_or_else(|| Self::Text(number.to_string().into()), Self::Number)
    }

    /// The value of a key in a map. `Nil` if there is none.
    pub(super) fn get(&self, name: &str) -> &Self {
        self.find(name).unwrap_or(&Self::Nil)
    }

    pub(super) fn find(&self, name: &str) -> Option<&Self> {
        let Self::Map(entries) = self else { return None };
        entries.iter().find(|(key, _)| key.is(name)).map(|(_, value)| value)
    }

    /// One of `names` that is the key of two members of this map.
    #[cfg(feature = "check")]
    pub(super) fn repeated(&self, names: &[&'static str; 8]) -> Option<&'static str> {
        let Self::Map(entries) = self else { return None };
        let mut is_seen = [false; 8];
        let mut places = entries.iter().filter_map(|(key, _)| names.iter().position(|name| key.is(name)));
        places.find(|place| std::mem::replace(&mut is_seen[*place], true)).map(|place| names[place])
    }

    /// The elements of a list or a set.
    pub(super) fn items(&self) -> Option<&[Self]> {
        if let Self::List(items) | Self::Set(items) = self { Some(items) } else { None }
    }

    /// The elements of a list of two.
    #[cfg(feature = "check")]
    pub(super) fn pair(&self) -> Option<(&Self, &Self)> {
        match self {
            Self::List(items) if items.len() == 2 => Some((&items[0], &items[1])),
            _ => None,
        }
    }

    /// True if it is the text `name`, in any letter case.
    pub(super) fn is(&self, name: &str) -> bool {
        matches!(self, Self::Text(text) if text.eq_ignore_ascii_case(name))
    }

    pub(super) fn is_nil(&self) -> bool {
        matches!(self, Self::Nil)
    }

    /// Its number, also if that is in quotes. Many servers return numbers so.
    pub(super) fn number(&self) -> Option<u64> {
        match self {
            Self::Number(number) => Some(*number),
            Self::Text(text) => {
                text.parse().ok().filter(|number: &u64| *number < FIRST_NAME && number.to_string() == *text)
            }
            _ => None,
        }
    }
}

impl fmt::Display for Datum<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<String> = match self {
            Self::Nil => return f.write_str("null"),
            Self::Number(number) => return number.fmt(f),
            // Without quotes, it could be spelled like a list.
            Self::Text(text) if text.contains([',', ':', '[', ']', '"']) => return format!("{text:?}").fmt(f),
            Self::Text(text) => return text.fmt(f),
            Self::List(items) => items.iter().map(Self::to_string).collect(),
            Self::Set(items) => {
                let mut texts: Vec<String> = items.iter().map(Self::to_string).collect();
                sort_by_key(&mut texts, |text| (text.parse::<i128>().ok(), text.clone()));
                texts
            }
            Self::Map(entries) => {
                let mut texts: Vec<String> = entries.iter().map(|(key, value)| format!("{key}: {value}")).collect();
                sort_by_key(&mut texts, String::clone);
                texts
            }
        };
        format!("[{}]", texts.join(", ")).fmt(f)
    }
}

impl<'de> Deserialize<'de> for Datum<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DatumVisitor)
    }
}

struct DatumVisitor;

impl<'de> Visitor<'de> for DatumVisitor {
    type Value = Datum<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
        Ok(Datum::Nil)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Self::Value, E> {
        Ok(Datum::Text(if value { "true" } else { "false" }.into()))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Self::Value, E> {
        Ok(Datum::integer(number.into()))
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Self::Value, E> {
        Ok(Datum::integer(number.into()))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Self::Value, E> {
        // It may be a whole number that has lost its last digits.
        if number.abs() >= FIRST_NAME as f64 {
            return Err(E::custom("a number of more than 64 bits must be in quotes"));
        }
        Ok(Datum::Text(number.to_string().into()))
    }

    fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<Self::Value, E> {
        Ok(Datum::Text(text.into()))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Datum::Text(text.to_owned().into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Self::Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = sequence.next_element()? {
            items.push(item);
        }
        Ok(Datum::List(items.into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut entries = Vec::with_capacity(8);
        while let Some(entry) = map.next_entry()? {
            entries.push(entry);
        }
        Ok(Datum::Map(entries.into()))
    }
}
