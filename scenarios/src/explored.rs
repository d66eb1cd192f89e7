//! The small clusters that `raft-sim explore` searches exhaustively.

use sim::engine::{Explorable, search_plan};
use sim::{Plan, Replayed, Subject};

use crate::subjects::kvstore_go::{self, KvstoreGo};
use crate::subjects::kvstore_subject::{KvstoreServer, ServerSettings};
use crate::subjects::raft_core_subject::{self, RaftCore, Settings};
#[cfg(feature = "tikv-raft")]
use crate::subjects::tikv_raft::{Settings as TikvSettings, TikvRaft};
#[cfg(feature = "tikv-raft")]
use crate::{cluster_files::Timeouts, subjects::CatalogueSubject};

/// A subject that `raft-sim explore` can search.
pub trait ExploredSubject: Explorable {
    /// The settings of the searched cluster. Nothing in them may depend on how much time has passed, as leases do: a
    /// search has no clock.
    fn explored_settings(has_pre_vote_and_check_quorum: bool) -> Self::Settings;
}

impl ExploredSubject for RaftCore {
    fn explored_settings(has_pre_vote_and_check_quorum: bool) -> Settings {
        raft_core_subject::explored_settings(has_pre_vote_and_check_quorum)
    }
}

impl ExploredSubject for KvstoreGo {
    fn explored_settings(has_pre_vote_and_check_quorum: bool) -> kvstore_go::Settings {
        kvstore_go::explored_settings(has_pre_vote_and_check_quorum)
    }
}

impl ExploredSubject for Replayed<KvstoreServer> {
    fn explored_settings(has_pre_vote_and_check_quorum: bool) -> ServerSettings {
        RaftCore::explored_settings(has_pre_vote_and_check_quorum).into()
    }
}

#[cfg(feature = "tikv-raft")]
impl ExploredSubject for Replayed<TikvRaft> {
    /// A server campaigns at its second tick, which is the earliest that the crate allows.
    fn explored_settings(has_pre_vote_and_check_quorum: bool) -> TikvSettings {
        let usual = TikvRaft::bench_settings(Timeouts { election_ms: (100, 200), heartbeat_ms: 20 });
        let (pre_vote, check_quorum) = (has_pre_vote_and_check_quorum, has_pre_vote_and_check_quorum);
        TikvSettings { election_ticks: (2, 3), heartbeat_ticks: 1, pre_vote, check_quorum, keys: 1, ..usual }
    }
}

/// The plan of a search by [`sim::engine::explore`], for a cluster of `nodes`. `loses` is as in [`search_plan`].
#[must_use]
pub fn plan<S: ExploredSubject>(
    nodes: u8,
    loses: bool,
    has_pre_vote_and_check_quorum: bool,
) -> Plan<<S as Subject>::Settings> {
    search_plan(nodes, S::explored_settings(has_pre_vote_and_check_quorum), loses)
}
