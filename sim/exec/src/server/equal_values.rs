//! Values that must be equal for a key, whichever process states them and whenever: the hash of the state at an index,
//! or the leader of a term.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use sim::subject::servers::with_shared;
use sim::subject::sometimes_named;
use xxhash_rust::xxh3::xxh3_128;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Statement {
    name: String,
    key: Value,
    value: Value,
}

/// The process that makes a statement.
#[derive(Clone, Copy)]
pub(super) struct Speaker<'a> {
    pub(super) host: &'a str,
    /// True if it speaks for one of several servers. A client, or a command on a single machine, may speak for all.
    pub(super) has_peers: bool,
}

/// The first statement about a key. Values may be large, so it has only a hash and the beginning.
struct First {
    host: String,
    hash: u128,
    shown: String,
}

/// By the hash of the name and the key.
#[derive(Default)]
struct Stated(BTreeMap<u128, First>);

/// A number is the same with and without quotes, since clients in some languages must quote large ones.
fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn shown(text: &str) -> String {
    format!("{text:.200}").replace(char::is_control, " ")
}

impl Statement {
    /// An error names the statement that it contradicts.
    pub(super) fn check(&self, Speaker { host, has_peers }: Speaker<'_>) -> Result<(), String> {
        let (name, key, value) = (shown(&self.name), text_of(&self.key), text_of(&self.value));
        let (place, hash) = (xxh3_128(format!("{:?}{key}", self.name).as_bytes()), xxh3_128(value.as_bytes()));
        with_shared(|Stated(stated): &mut Stated| {
            // Keys that never repeat would test nothing. Keys with the name of a server would compare no replicas.
            let is_compared = stated.get(&place).is_some_and(|first| !has_peers || first.host != host);
            let whence =
                if has_peers { ", from different machines (keep the server's name out of the key)" } else { "" };
            sometimes_named(is_compared, &format!("two values of \"{name}\" for one key{whence}"));
            let first =
                stated.entry(place).or_insert_with(|| First { host: host.to_owned(), hash, shown: shown(&value) });
            if first.hash == hash {
                return Ok(());
            }
            Err(format!(
                "two values of \"{name}\" differ\nfor the key {}, {} has stated {}\nand {host} now states {}",
                shown(&key),
                first.host,
                first.shown,
                shown(&value)
            ))
        })
    }
}
