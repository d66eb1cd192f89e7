//! A replicated map on a small Raft, with TCP and files. It has fixed members and no snapshots.
//!
//! Start with `raft.rs`. Its log lines that begin with `raft-fact:` are all that the checkers of Raft need.

mod client;
mod machine;
mod messages;
mod network;
mod raft;
mod storage;

use std::io;
use std::path::Path;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

pub use crate::client::Client;
use crate::machine::net::TcpListener;
use crate::raft::Raft;
use crate::storage::Storage;

/// Runs the server at `address`, until its disk fails. `members` has the host and the port of each server, including
/// this one. `directory` must exist.
pub async fn serve(directory: impl AsRef<Path>, address: &str, members: &[impl AsRef<str>]) -> io::Result<()> {
    let storage = Storage::open(directory.as_ref()).await?;
    let (events, inbox) = mpsc::channel(64);
    let mut tasks = JoinSet::new();
    tasks.spawn(network::accept_all(TcpListener::bind(address).await?, events.clone()));

    let (members, mut outboxes) = (Vec::from_iter(members.iter().map(AsRef::as_ref)), Vec::new());
    for (peer, member) in members.iter().copied().filter(|member| *member != address).enumerate() {
        let outbox = network::Outbox::new(None);
        tasks.spawn(network::call_peer(peer, member.to_owned(), outbox.subscribe(), events.clone()));
        outboxes.push(outbox);
    }
    Raft::new(address.to_owned(), &members, storage, outboxes).run(inbox).await
}
