//! The settings of a run: those of the cluster, and the test mode.

use std::fmt;

use serde::de::value::{MapAccessDeserializer, StringDeserializer};
use serde::de::{DeserializeSeed, Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::mode::Mode;
use crate::subjects::raft_core_subject::Settings;

/// The settings of [`KvstoreServer`](super::KvstoreServer). A tape has the fields of `cluster`, and `mode` beside them.
#[derive(Clone, PartialEq, Debug, Serialize)]
#[non_exhaustive]
pub struct ServerSettings {
    /// What `kvstore` has in common with `raft-core`.
    #[serde(flatten)]
    pub cluster: Settings,
    /// Which parts of the server the run tests.
    pub mode: Mode,
}

/// A tape without a `mode` gets the one that its other settings had in released versions.
impl<'de> Deserialize<'de> for ServerSettings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(SettingsVisitor)
    }
}

struct SettingsVisitor;

impl<'de> Visitor<'de> for SettingsVisitor {
    type Value = ServerSettings;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the settings of kvstore")
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<ServerSettings, A::Error> {
        let mut others = WithoutMode { fields, mode: None };
        let cluster = Settings::deserialize(MapAccessDeserializer::new(&mut others))?;
        Ok(match others.mode {
            Some(mode) => ServerSettings { cluster, mode },
            None => cluster.into(),
        })
    }
}

/// Takes the field `mode` out of a map. `#[serde(flatten)]` would buffer the others, and errors could not name them.
struct WithoutMode<A> {
    fields: A,
    mode: Option<Mode>,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for WithoutMode<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, A::Error> {
        while let Some(key) = self.fields.next_key::<String>()? {
            if key != "mode" {
                return seed.deserialize(StringDeserializer::new(key)).map(Some);
            }
            if self.mode.replace(self.fields.next_value()?).is_some() {
                return Err(A::Error::duplicate_field("mode"));
            }
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.fields.next_value_seed(seed)
    }
}
