//! The settings of a run: those of the cluster, and the test mode.

use std::fmt;

use serde::de::value::{MapAccessDeserializer, StringDeserializer};
use serde::de::{DeserializeSeed, Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::mode::{Commands, Mode, WrongClocks};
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

/// Chooses the mode by the number of keys and the election timeout, which a seed has drawn. Tapes without a `mode` rely
/// on this rule, so it must not change.
impl From<Settings> for ServerSettings {
    fn from(cluster: Settings) -> Self {
        let commands = match cluster.keys {
            keys if !keys.is_multiple_of(3) => Commands::KeyValue,
            9 if !cluster.sessions => Commands::Drills,
            12 | 15 if !cluster.sessions => Commands::Mixed,
            _ => Commands::Scripts,
        };
        let wrong_clocks = match cluster.election_timeout_ms.1 % 6 {
            _ if commands == Commands::KeyValue => WrongClocks::Random,
            0 => WrongClocks::All,
            2 | 5 => WrongClocks::OfLeaders,
            _ => WrongClocks::Random,
        };
        Self { mode: Mode { commands, greetings: cluster.keys % 8 == 5, wrong_clocks }, cluster }
    }
}

/// A tape without a `mode` gets the one that its other settings imply.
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
