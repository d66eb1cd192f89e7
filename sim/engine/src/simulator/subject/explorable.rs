//! Subjects for exhaustive searches.

use super::Subject;
use crate::base::Fingerprint;

/// A subject whose states an exhaustive search can compare.
///
/// The search goes back to earlier states by `Clone`. So a clone of a node or of a disk must share no mutable state
/// with the original. A derived `Clone` shares an `Rc<RefCell<_>>` or an `Arc<Mutex<_>>`, and the search then panics or
/// gives wrong results. Copy their contents in your own `Clone`.
pub trait Explorable: Subject + Clone {
    /// Hashes into `into` all state that affects the node's future behaviour, except the contents of its disk.
    ///
    /// Leave out state that only records the node's past, above all timestamps: in a search, any timer that is set may
    /// fire, and only then does the node's clock move. If something important is missing, the search misses states. If
    /// something unimportant is included, it searches states twice.
    fn fingerprint(&self, into: &mut Fingerprint);

    /// Hashes the contents of `disk` into `into`. The default hashes its `Debug` text, which is several times slower
    /// than `Hash`.
    fn fingerprint_disk(disk: &Self::Disk, into: &mut Fingerprint) {
        into.words(disk);
    }

    /// Hashes `message` into `into`. The default hashes its `Debug` text.
    fn fingerprint_message(message: &Self::Message, into: &mut Fingerprint) {
        into.words(message);
    }
}
