//! The client, which tries the servers in turn to find the leader.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::messages::{Command, Outcome, Request};
use crate::network::call;

/// A client of one cluster.
pub struct Client {
    members: Vec<String>,
    /// The member that gets the next request first.
    leader: AtomicUsize,
}

impl Client {
    /// `members` has the host and the port of each server.
    #[must_use]
    pub fn new(members: &[impl AsRef<str>]) -> Self {
        Self { members: members.iter().map(|member| member.as_ref().to_owned()).collect(), leader: 0.into() }
    }

    /// Sets the value of `key`. After an error, the write may still take effect.
    pub async fn put(&self, key: String, value: String) -> io::Result<()> {
        self.execute(Command::Put { key, value }).await.map(drop)
    }

    /// Returns the value of `key`.
    pub async fn get(&self, key: String) -> io::Result<Option<String>> {
        self.execute(Command::Get { key }).await
    }

    async fn execute(&self, command: Command) -> io::Result<Option<String>> {
        let (request, first, count) = (Request::Command(command), self.leader.load(Relaxed), self.members.len());
        for member in (first..count).chain(0..first) {
            let outcome = call(&mut None, &self.members[member], &request).await.map(|reply| reply.outcome);
            if let Ok(Outcome::Applied(value)) = outcome {
                self.leader.store(member, Relaxed);
                return Ok(value);
            }
            self.leader.store((member + 1) % count, Relaxed);
            // Only a refusal allows a retry. After an error, the command could be applied twice.
            outcome?;
        }
        Err(io::Error::other("no server leads"))
    }
}
