//! The code that only fits openraft 0.10. `v09/src/version` has the same items for 0.9, and all other modules but
//! `runtime` are compiled for both versions.

mod log_store;
pub(crate) mod network;
pub(crate) mod own_log_store;
mod state_machine;
pub(crate) mod types;

use std::rc::Rc;

pub(crate) use openraft::errors::{self, LinearizableReadError as ReadError};

use crate::host::Host;
use crate::service::Service;
use types::Raft;

/// Tells `host` of all changes of the role and of the commit index.
pub(crate) fn watch<S: Service>(host: &Rc<Host<S>>, raft: &Raft<S>) {
    let reporting = Rc::downgrade(host);
    raft.server_metrics().observe(move |metrics| {
        if let Some(host) = reporting.upgrade() {
            host.reported(metrics.state, &metrics.vote);
        }
    });
    let reporting = Rc::downgrade(host);
    raft.metrics().observe(move |metrics| {
        if let (Some(host), Some(id)) = (reporting.upgrade(), &metrics.local_committed) {
            host.reported_committed(id);
        }
    });
}

/// Called before a write. The result says whether `ForwardToLeader` means that the write will never take effect.
pub(crate) fn redirect_is_refusal<S: Service>(_: &Host<S>) -> impl Fn() -> bool {
    || true
}
