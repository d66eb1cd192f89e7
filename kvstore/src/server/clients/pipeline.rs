//! Runs the commands of a pipeline that have arrived together.

use std::sync::Arc;

use super::Clients;
use crate::replica::growth_of;
use crate::transaction::{Call, Reply, Transaction};
use kvstore_core::limit_kind::LimitKind;

impl Clients {
    /// Returns a reply for each call. The calls are one transaction, unless a full disk refuses that: then the reads and
    /// deletions among them still run.
    pub(super) async fn run_pipeline(&self, calls: Vec<Call>) -> Vec<Reply> {
        let all = Arc::new(Transaction::new(Vec::new(), calls));
        let grows = |call: &Call| growth_of(call) > 0;
        let error = match self.transact(all.clone()).await {
            Ok(replies) => return replies.unwrap_or_default(),
            Err(error) => error,
        };
        let is_full = matches!(error, Reply::OverLimit(LimitKind::Disk, _));
        let others: Vec<Call> = all.calls().iter().filter(|call| is_full && !grows(call)).cloned().collect();
        let count = others.len();
        if count == 0 {
            return vec![error; all.calls().len()];
        }
        let replies = self.transact(Transaction::new(Vec::new(), others)).await;
        let mut replies = replies.map_or_else(|error| vec![error; count], Option::unwrap_or_default).into_iter();
        let reply = |call| if grows(call) { None } else { replies.next() };
        all.calls().iter().map(reply).map(|reply| reply.unwrap_or_else(|| error.clone())).collect()
    }
}
