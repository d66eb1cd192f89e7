//! Linearizable reads in batches: one round of heartbeats confirms the leadership for all reads that wait.

use std::time::Duration;

use openraft::error::{CheckIsLeaderError, Fatal, ForwardToLeader, RaftError};
use openraft::{BasicNode, Raft};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use crate::{Bug, TypeConfig};

/// How long the first read of a batch waits for others.
const BATCH_DELAY: Duration = Duration::from_millis(1);

/// How long a batch may take. New reads wait behind it.
const BATCH_TIMEOUT: Duration = Duration::from_millis(40);

type Confirmation = Result<(), RaftError<u64, CheckIsLeaderError<u64, BasicNode>>>;

/// The handle of the task that confirms reads.
#[derive(Debug)]
pub struct Reads(mpsc::UnboundedSender<oneshot::Sender<Confirmation>>);

impl Reads {
    /// Spawns the task.
    #[must_use]
    pub fn start(raft: Raft<TypeConfig>, bug: Option<Bug>) -> Self {
        let (sender, mut waiting) = mpsc::unbounded_channel::<oneshot::Sender<Confirmation>>();
        tokio::spawn(async move {
            while let Some(first) = waiting.recv().await {
                sleep(BATCH_DELAY).await;
                let batch: Vec<_> = [first].into_iter().chain(std::iter::from_fn(|| waiting.try_recv().ok())).collect();
                let confirmation = match timeout(BATCH_TIMEOUT, raft.ensure_linearizable()).await {
                    Ok(result) => result.map(drop),
                    Err(_) if bug == Some(Bug::IgnoredTimeout) => Ok(()),
                    Err(_) => Err(RaftError::APIError(ForwardToLeader::empty().into())),
                };
                for reader in batch {
                    let _ = reader.send(confirmation.clone());
                }
            }
        });
        Self(sender)
    }

    /// Completes when the state machine has every write that was acknowledged before this call.
    ///
    /// # Errors
    /// Where this node does not lead, or cannot confirm that in time.
    #[expect(clippy::result_large_err, reason = "the error is that of openraft")]
    pub async fn confirm(&self) -> Confirmation {
        let (reader, confirmation) = oneshot::channel();
        self.0.send(reader).map_err(|_| Fatal::Stopped)?;
        confirmation.await.map_err(|_| Fatal::Stopped)?
    }
}
