//! The operations of clients, as the checker sees them.

use serde::{Deserialize, Serialize};

/// One operation of a client, from its call to its return.
///
/// A moment is a number that grows with time, in any unit. One operation precedes another if its return is less than
/// the other's call. A history is a slice of operations in any order, and is checked fastest if it is sorted by call.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Op<Input, Output> {
    /// The client that made the call. Only reports use it: a client may have any number of concurrent operations.
    pub client: u16,
    /// The moment of the call.
    pub called: u64,
    /// What the client asked for.
    pub input: Input,
    /// The moment of the return, and the answer. `None` if it is not known whether the operation took effect.
    pub returned: Option<(u64, Output)>,
}

impl<Input, Output> Op<Input, Output> {
    /// The answer, if there was one.
    pub fn output(&self) -> Option<&Output> {
        self.returned.as_ref().map(|(_, output)| output)
    }

    /// The moment of the return, or `u64::MAX` if the outcome is unknown.
    pub fn ended(&self) -> u64 {
        self.returned.as_ref().map_or(u64::MAX, |(at, _)| *at)
    }
}
