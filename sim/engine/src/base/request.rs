//! The id of a request.

/// The id of a client's request. It stays the same when the client repeats the request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestId {
    /// The number of the client, from 0.
    pub client: u16,
    /// The number of the request among those of this client, from 0.
    pub number: u32,
}

impl RequestId {
    /// The id as one number, for a protocol with numeric request ids. `client` is in the upper 32 bits, and `number` in
    /// the lower 32.
    #[must_use]
    pub fn to_u64(self) -> u64 {
        u64::from(self.client) << 32 | u64::from(self.number)
    }

    /// The inverse of [`to_u64`](Self::to_u64).
    #[must_use]
    pub fn from_u64(number: u64) -> Self {
        Self { client: (number >> 32) as u16, number: number as u32 }
    }

    /// The numbers of the client and of its request as people see them: counted from 1, like nodes.
    pub(crate) fn shown(self) -> (u64, u64) {
        (u64::from(self.client) + 1, u64::from(self.number) + 1)
    }

    /// The name of the request in timelines and tapes: `c1 #4` for the fourth request of the first client.
    #[doc(hidden)]
    pub fn name(self) -> String {
        let (client, number) = self.shown();
        format!("c{client} #{number}")
    }
}
