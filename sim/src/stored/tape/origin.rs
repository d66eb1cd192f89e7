//! The origin of a remembered tape. Later runs of the test use it to decide whether the tape still applies.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::Value;

use super::{Stored, TapeError, Written, label, parse};
use sim_engine::base::parse_seed;

/// The run of a test that has failed. The tape may be shrunk from it, or from the run of one of the next seeds.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Origin {
    #[serde(serialize_with = "write_seed", deserialize_with = "read_seed")]
    pub(crate) seed: u64,
    /// True for one of the test's further runs under random priorities.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) under_pct: bool,
    /// The settings of that run, if shrinking has simplified them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) settings: Option<Value>,
}

impl Origin {
    /// Reads the origin of a tape, and the settings of its plan.
    pub(crate) fn read(json: &str) -> Result<(Self, Value), TapeError> {
        label(json)?;
        let Written { origin, plan, .. } = parse::<Stored<Value>>(json)?;
        Ok((origin.ok_or_else(|| TapeError("missing field `origin`".to_owned()))?, plan.settings))
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn write_seed<S: Serializer>(seed: &u64, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&format!("{seed:#x}"))
}

fn read_seed<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    parse_seed(&String::deserialize(deserializer)?).map_err(de::Error::custom)
}
