//! Log lines for a server that finds no leader, with what it waits for.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;
use tracing::warn;

use super::book::Book;
use super::node::Leadership;

/// The time from the loss of a leader to the first line. The time to the next line doubles each time.
const FIRST: Duration = Duration::from_secs(5);
const LONGEST: Duration = Duration::from_secs(600);

/// Warns whenever there has been no leader for a while, until the server stops.
pub(super) async fn watch(mut leadership: watch::Receiver<Leadership>, book: Book) {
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
                warn!("{}", book.no_leader());
                pause = (2 * pause).min(LONGEST);
            }
        }
    }
}
