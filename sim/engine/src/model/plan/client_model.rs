//! Which built-in clients a plan has.

use serde::{Deserialize, Serialize};

/// How the clients of workloads and of real servers behave. A tape draws its requests again from its seed, so it needs
/// the clients that it was made with.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClientModel {
    /// Only stored tapes have it. A compare-and-set expects the value of its client's previous request, all values have
    /// the same padding, only its owner releases a lock, and a request is refused if no client program is free.
    Early,
    /// The clients of every new plan.
    #[default]
    Racing,
}
