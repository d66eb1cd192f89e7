//! Log lines for a server that finds no leader: which servers it does not hear from, or that it waits to be added.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;
use tracing::warn;

use super::admin::Admin;
use super::book::Book;
use super::node::Leadership;
use super::runs::Runs;

/// The time from the loss of a leader to the first line. The time to the next line doubles each time.
const FIRST: Duration = Duration::from_secs(5);
const LONGEST: Duration = Duration::from_secs(600);

/// Warns whenever there has been no leader for a while, until the server stops.
pub(super) async fn watch(mut leadership: watch::Receiver<Leadership>, admin: Admin) {
    let mut pause = FIRST;
    loop {
        let found = timeout(pause, leadership.wait_for(|now| now.leader.is_some())).await.map(|seen| seen.is_ok());
        match found {
            Ok(true) => {
                pause = FIRST;
                if leadership.wait_for(|now| now.leader.is_none()).await.is_err() {
                    return;
                }
            }
            Ok(false) => return,
            Err(_) => {
                let line = admin.founding().await.unwrap_or_else(|| reason(&admin.book, &admin.runs));
                warn!("{line}");
                pause = (2 * pause).min(LONGEST);
            }
        }
    }
}

fn reason(book: &Book, runs: &Runs) -> String {
    let own = book.own();
    let others = book.other_members();
    if others.is_empty() {
        return format!(
            "no leader is known. If this server is to join a cluster, run 'kvstore admin add {own} HOST:PORT' with its address"
        );
    }
    let silent: Vec<String> =
        others.iter().filter(|other| !runs.is_connected(**other)).map(ToString::to_string).collect();
    if silent.is_empty() {
        return "no leader is known, though all other members are connected".to_owned();
    }
    let (members, silent) = (others.len() + 1, silent.join(", "));
    format!("no leader is known. Of the {members} members, these are not connected to this server: {silent}")
}
