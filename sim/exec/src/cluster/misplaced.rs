//! Finds the keys of a cluster file that stand below the wrong table.
//!
//! TOML gives a key to the last table above it. Most tables refuse a key that they do not know, but `[env]`,
//! `[files]` and `headers` take any.

use serde::de::value::Error;
use serde::de::{Error as _, Visitor};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};
use toml::de::{DeTable, DeValue};

use super::faults::Planned;
use super::parse::DERIVED;
use super::raft::Raft;
use super::{Description, Faults, Goal, OwnCheck, OwnOperation, Role, Workload};

/// The tables that take any key.
const OPEN_TABLES: [&str; 3] = ["env", "files", "headers"];

/// A key that another table knows.
pub(super) struct Misplaced {
    /// Where it begins in the text.
    pub(super) offset: usize,
    /// Where it belongs.
    pub(super) advice: String,
}

/// The misplaced keys of `table`, which was read from `text`.
pub(super) fn find(table: &DeTable<'_>, text: &str) -> Vec<Misplaced> {
    let mut found = Vec::new();
    search(table, "", text, &mut found);
    found.sort_by_key(|key| key.offset);
    found
}

/// Each table: its name, where it stands in a file, and its keys.
fn homes() -> [(&'static str, &'static str, &'static [&'static str]); 9] {
    [
        ("", "above the first table", keys_of::<Description>()),
        ("workload", "below [workload]", keys_of::<Workload>()),
        ("faults", "below [faults]", keys_of::<Faults>()),
        ("raft", "below [raft]", keys_of::<Raft>()),
        ("role", "below [[role]]", keys_of::<Role>()),
        ("operation", "below [[operation]]", keys_of::<OwnOperation>()),
        ("check", "below [[check]]", keys_of::<OwnCheck>()),
        ("goal", "below [[goal]]", keys_of::<Goal>()),
        ("faults.planned", "in a planned fault", keys_of::<Planned>()),
    ]
}

/// `name` is the dotted name of `table`, and empty at the top level.
fn search(table: &DeTable<'_>, name: &str, text: &str, found: &mut Vec<Misplaced>) {
    let homes = homes();
    let is_open = name.rsplit('.').next().is_some_and(|last| OPEN_TABLES.contains(&last));
    for (key, value) in table {
        let (offset, key) = (key.span().start, key.get_ref().as_ref());
        let mut knowing = homes.iter().filter(|(_, _, keys)| keys.contains(&key) && !DERIVED.contains(&key));
        // A key in quotes, in a header or in an inline table is where its author wants it.
        let line = text[..offset].rsplit('\n').next().unwrap_or_default();
        if line.trim().is_empty()
            && text[offset..].starts_with(key)
            && knowing.clone().all(|(home, ..)| *home != name)
            && let Some((_, place, _)) =
                knowing.clone().find(|(home, ..)| name.starts_with(&format!("{home}."))).or(knowing.next())
        {
            let otherwise = if is_open { ". If it belongs here, put its name in quotes" } else { "" };
            let here = if name.is_empty() { "at the top level".to_owned() } else { format!("in the table {name}") };
            found.push(Misplaced {
                offset,
                advice: format!("{key} is {here}, but has its meaning only {place}{otherwise}"),
            });
        }
        // A choice may have any name. One that is misplaced is refused, since nothing uses it.
        // A pattern of an unknown kind is refused too.
        if matches!((name, key), ("", "choices") | ("raft", "patterns")) {
            continue;
        }
        let inner = if name.is_empty() { key.to_owned() } else { format!("{name}.{key}") };
        let values = match value.get_ref() {
            DeValue::Array(values) => values.as_ref(),
            _ => std::slice::from_ref(value),
        };
        for table in values.iter().filter_map(|value| value.get_ref().as_table()) {
            search(table, &inner, text, found);
        }
    }
}

/// The names of the fields of a struct.
fn keys_of<'de, T: Deserialize<'de>>() -> &'static [&'static str] {
    struct Asking<'a>(&'a mut &'static [&'static str]);

    impl<'de> Deserializer<'de> for Asking<'_> {
        type Error = Error;

        fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
            Err(Error::custom("there are no values"))
        }

        fn deserialize_struct<V: Visitor<'de>>(
            self,
            _: &'static str,
            fields: &'static [&'static str],
            visitor: V,
        ) -> Result<V::Value, Error> {
            *self.0 = fields;
            self.deserialize_any(visitor)
        }

        forward_to_deserialize_any! {
            bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
            newtype_struct seq tuple tuple_struct map enum identifier ignored_any
        }
    }

    let mut keys: &[&str] = &[];
    // It always fails, after it has named its fields.
    let _ = T::deserialize(Asking(&mut keys));
    keys
}

#[cfg(test)]
mod tests {
    use super::{DERIVED, homes};

    #[test]
    fn the_manual_names_every_key() {
        const ONLY_IN_STORED_FILES: [&str; 3] = ["excuse_aborts", "all_voters", "catch_up"];
        let page = std::fs::read_to_string("../../docs/cluster-file.md").expect("the page exists");
        let is_named = |key: &str| ["`{}`", ".{}`", "[{}]"].iter().any(|form| page.contains(&form.replace("{}", key)));
        let keys = homes().into_iter().flat_map(|(_, _, keys)| keys);
        let mut missing =
            keys.filter(|key| !DERIVED.contains(key) && !ONLY_IN_STORED_FILES.contains(key)).collect::<Vec<_>>();
        missing.retain(|key| !is_named(key));
        assert!(missing.is_empty(), "docs/cluster-file.md lacks {missing:?}");
    }
}
