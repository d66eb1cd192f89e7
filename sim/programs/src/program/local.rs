//! Values that all tasks of a node share.

/// A shared value that only one thread uses, as all tasks of a node do.
#[cfg(not(feature = "tokio"))]
pub(super) type Local<T> = std::rc::Rc<T>;

// This one is `Send` and `Sync`, so that `tokio::spawn` accepts a future that holds it. It checks the thread at each use, which plain
// programs need not pay for.
#[cfg(feature = "tokio")]
pub(super) use sim_system::Local;
