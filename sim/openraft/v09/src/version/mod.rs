//! The code that only fits openraft 0.9. The module `version` of `sim-openraft` has the same items for 0.10.

mod log_store;
pub(crate) mod network;
mod notes;
pub(crate) mod own_log_store;
mod state_machine;
pub(crate) mod types;

use std::rc::Rc;

use openraft::LogId;
use openraft::error::Fatal;
pub(crate) use openraft::error::{self as errors, CheckIsLeaderError as ReadError};

use crate::host::Host;
use crate::service::Service;
pub(crate) use notes::Notes;
use types::Raft;

/// Tells `host` of all changes of the role, in the step in which they happen. Fails the run if openraft stops with an
/// error.
pub(crate) fn watch<S: Service>(host: &Rc<Host<S>>, raft: &Raft<S>) {
    let (reporting, mut metrics) = (Rc::clone(host), raft.server_metrics());
    let last = raft.metrics();
    metrics.mark_changed();
    host.node.spawn(async move {
        while metrics.changed().await.is_ok() {
            let metrics = metrics.borrow_and_update();
            reporting.reported(metrics.state, &metrics.vote);
        }
        if let Err(Fatal::StorageError(error)) = &last.borrow().running_state {
            reporting.node.stop(format!("openraft has stopped: {error}"));
        }
    });
}

/// Called before a write. The result says whether `ForwardToLeader` means that the write will never take effect.
pub(crate) fn redirect_is_refusal<S: Service>(host: &Host<S>) -> impl Fn() -> bool {
    let truncations = host.notes.truncations.get();
    move || S::trusts_redirects(host.node.settings()) || host.notes.truncations.get() == truncations
}

/// Called when appended entries are durable. The checkers see those of a leader only now.
///
/// Until now, openraft has waited and sent them to nobody. If a crash loses them, the restarted leader may put others in
/// their place, in the same term. That does no harm, but would look like a violation of Log Matching.
fn show_durable<S: Service>(host: &Host<S>) {
    if let Some((first, entries)) = host.notes.unshown.take() {
        host.node.show(move |shown| shown.set_log(first, entries));
    }
}

/// A leader appends a configuration only after the previous one is committed. So openraft takes the previous one for
/// committed when it truncates a configuration, and may later append another as the leader. The checkers must know that too.
fn truncate<S: Service>(host: &Host<S>, first: LogId<u64>) {
    let stored = host.stored.borrow();
    if stored.log.range(first.index..).iter().any(|record| record.membership.is_some())
        && let Some(previous) = stored.log.range(..first.index).iter().rfind(|record| record.membership.is_some())
    {
        host.save_committed(&previous.entry.log_id);
    }
    drop(stored);
    host.notes.truncations.update(|count| count + 1);
    host.truncate(first.index);
}

/// The snapshot that replaces the entries up to `id` may not be installed yet.
fn purge<S: Service>(host: &Host<S>, id: LogId<u64>) {
    host.show_received_before(id.index + 1);
    host.purge(&id);
}
