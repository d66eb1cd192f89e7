//! The steps by which a leader adds or moves a server, or replaces one that has lost its data.

use raft_core::{MemberChange, NodeId};

use crate::Operation;
use crate::replica::Request;

/// What a driver does next.
#[derive(Clone, Debug)]
pub enum Step {
    /// Ask the leader. Once it has done that, call [`Change::advance`].
    Ask(Request),
    /// Look again soon.
    Wait,
    /// Nothing is left.
    Done,
}

/// A command of an operator. After a failure, the operator repeats it from its beginning.
#[derive(Clone, Debug)]
pub struct Change {
    server: NodeId,
    removes: bool,
    /// The address that is still to go into the log, so that all servers can reach the new one.
    address: Option<String>,
    last: Option<MemberChange>,
}

impl Change {
    /// Gives `server` this `address`, and then makes the `change`.
    #[must_use]
    pub fn new(server: NodeId, address: Option<String>, change: Option<MemberChange>) -> Self {
        Self { server, removes: false, address, last: change }
    }

    /// The server is no member in between. So the votes and acknowledgements that it has forgotten count for nothing.
    #[must_use]
    pub fn replace(server: NodeId, address: Option<String>) -> Self {
        Self { removes: true, ..Self::new(server, address, Some(MemberChange::AddVoterOnceCaughtUp(server))) }
    }

    /// The leader says whether the server `is_member`, and whether it still `is_followed`: a leader goes on sending the
    /// log to a removed server for a while, and remembers what that has acknowledged.
    pub fn next(&mut self, is_member: bool, is_followed: bool) -> Step {
        self.removes &= is_member;
        match (&self.address, self.last) {
            _ if self.removes => Step::Ask(Request::ChangeMembership(vec![MemberChange::Remove(self.server)])),
            (Some(address), _) => {
                let operation = Operation::Introduce { server: self.server.0, address: address.as_str().into() };
                Step::Ask(Request::Command { stamp: None, trace: 0, operation })
            }
            (None, Some(_)) if is_followed && !is_member => Step::Wait,
            (None, Some(change)) => Step::Ask(Request::ChangeMembership(vec![change])),
            (None, None) => Step::Done,
        }
    }

    /// The leader has done what the last step has asked for.
    pub fn advance(&mut self) {
        if !std::mem::take(&mut self.removes) && self.address.take().is_none() {
            self.last = None;
        }
    }
}
