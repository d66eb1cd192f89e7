//! Deserializes nodes from numbers, which is how they are serialized, or from names such as `"n3"`, which reports use.

use std::fmt;

use serde::de::{self, Deserialize, Deserializer, SeqAccess, Unexpected, Visitor};

use super::hosts::MAX_HOSTS;
use super::node::MAX_NODES;

/// The number in a [`NodeId`](super::NodeId).
pub(super) fn node<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u8, D::Error> {
    read(deserializer, Nodes::One)
}

/// The bits of a [`NodeSet`](super::NodeSet).
pub(super) fn set<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u8, D::Error> {
    read(deserializer, Nodes::Set)
}

fn read<'de, D: Deserializer<'de>>(deserializer: D, nodes: Nodes) -> Result<u8, D::Error> {
    // Users also put nodes into their messages, and a binary format may not say of which type a value is.
    if deserializer.is_human_readable() { deserializer.deserialize_any(nodes) } else { u8::deserialize(deserializer) }
}

/// The index, from 0, of the node with this name in a cluster of `nodes` nodes.
pub fn index_of(name: &str, nodes: usize) -> Result<u8, String> {
    let number = name.strip_prefix('n').filter(|digits| !digits.starts_with(['+', '0']));
    match number.and_then(|digits| digits.parse::<u8>().ok()) {
        Some(number) if usize::from(number) <= nodes => Ok(number - 1),
        _ => Err(format!("{name:?} is none of the nodes \"n1\" to \"n{nodes}\"")),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Nodes {
    One,
    Set,
}

impl Nodes {
    fn of_name(self, name: &str) -> Result<u8, String> {
        match self {
            Self::One => index_of(name, MAX_HOSTS),
            Self::Set => index_of(name, MAX_NODES).map(|index| 1 << index),
        }
    }
}

impl<'de> Visitor<'de> for Nodes {
    type Value = u8;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::One => "a node such as \"n1\", or its index from 0",
            Self::Set => "a list of nodes such as [\"n1\", \"n3\"], or its bit mask",
        })
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<u8, E> {
        u8::try_from(number).map_err(|_| E::invalid_value(Unexpected::Unsigned(number), &self))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<u8, E> {
        u8::try_from(number).map_err(|_| E::invalid_value(Unexpected::Signed(number), &self))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<u8, E> {
        // As the key of a map, a number is a string in JSON.
        text.parse().or_else(|_| self.of_name(text)).map_err(E::custom)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut names: A) -> Result<u8, A::Error> {
        if self == Self::One {
            return Err(de::Error::invalid_type(Unexpected::Seq, &self));
        }
        let mut bits = 0;
        while let Some(name) = names.next_element::<String>()? {
            bits |= self.of_name(&name).map_err(de::Error::custom)?;
        }
        Ok(bits)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::{from_str, to_string};

    use crate::base::{HostSet, NodeId, NodeSet};

    #[test]
    fn names_and_numbers_mean_the_same_nodes() {
        assert_eq!(from_str::<[NodeId; 2]>(r#"["n3", 2]"#).unwrap(), [NodeId(2); 2]);
        assert_eq!(from_str::<[NodeSet; 3]>(r#"[["n5"], "n5", 16]"#).unwrap(), [NodeSet(16); 3]);
        assert_eq!(from_str::<[NodeSet; 2]>(r#"[["n3", "n1"], []]"#).unwrap(), [NodeSet(5), NodeSet(0)]);
        assert_eq!(from_str::<HostSet>(r#"["n9", "n64"]"#).unwrap(), from_str::<HostSet>("[8, 63]").unwrap());
    }

    #[test]
    fn nodes_still_work_as_keys_of_maps() {
        let map = BTreeMap::from([(NodeId(2), BTreeMap::from([(NodeId(0), NodeSet(5))]))]);
        assert_eq!(to_string(&map).unwrap(), r#"{"2":{"0":5}}"#);
        assert_eq!(from_str::<BTreeMap<_, _>>(r#"{"2":{"0":5}}"#).ok(), Some(map));
    }

    #[test]
    fn a_wrong_name_is_in_the_error() {
        for name in ["n0", "n8", "n01", "n+1", "c1", "5", ""] {
            let error = from_str::<NodeSet>(&format!("[{name:?}]")).unwrap_err().to_string();
            assert!(error.starts_with(&format!("{name:?} is none of the nodes")), "{error}");
        }
        assert!(from_str::<NodeSet>("[1]").is_err() && from_str::<NodeId>(r#"["n1"]"#).is_err());
    }
}
