//! Paths that programs may still use. Documentation shows the modules in `subjects`.

#[cfg(feature = "tikv-raft")]
#[doc(hidden)]
pub use crate::subjects::tikv_raft;
#[doc(hidden)]
pub use crate::subjects::{kvstore_go, kvstore_subject, raft_core_subject};
