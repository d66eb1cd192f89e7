//! When a server takes part in the first election of a new cluster.
//!
//! Empty servers cannot tell a first start from one on lost volumes, but a founder that has data can. So they wait
//! until every founder has accepted them, or an operator decides. No time is long enough in place of that.

use std::time::{Duration, Instant};

use raft_core::NodeId;

use super::book::Book;
use super::node::now;

/// A server that begins a cluster alone needs nobody's word. But servers of an earlier cluster may still run, and they
/// connect again within this time.
const LISTENING: Duration = Duration::from_millis(1_500);

/// Why a server neither votes nor campaigns yet.
pub(super) enum Founding {
    WaitsForFounders,
    /// It is the only founder, on an empty or a restored directory.
    ListensUntil(Instant),
}

impl Founding {
    /// `None` if the server has a cluster, or waits to be added to one.
    pub(super) fn at_start(book: &Book) -> Option<Self> {
        let alone = Self::ListensUntil(now() + LISTENING);
        match book.founders().len() {
            // Another cluster may use the addresses in the peers file.
            _ if book.is_restored() && !book.others_in_file().is_empty() => Some(alone),
            _ if book.has_data() => None,
            0 => None,
            1 => Some(alone),
            _ => Some(Self::WaitsForFounders),
        }
    }

    /// The founders that have not accepted this server yet.
    pub(super) fn awaited(&self, book: &Book) -> Vec<u64> {
        let is_awaited = |id: &u64| *id != book.own().0 && !book.is_accepted_by(NodeId(*id));
        match self {
            Self::WaitsForFounders => book.founders().into_iter().filter(is_awaited).collect(),
            Self::ListensUntil(_) => Vec::new(),
        }
    }

    pub(super) fn is_over(&self, book: &Book) -> bool {
        match self {
            // A leader shows that the cluster is founded.
            Self::WaitsForFounders => book.has_had_leader() || self.awaited(book).is_empty(),
            Self::ListensUntil(until) => *until <= now(),
        }
    }
}

/// What the operator is told of a server that waits for these founders.
pub(super) fn waits_for(founders: &[u64]) -> String {
    let founders = founders.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
    format!(
        "this server has no data, so it needs a word from every founder of the cluster. It waits for these servers: \
         {founders}. Start them. If this server has never had data, 'kvstore admin found' lets it go on without them"
    )
}
