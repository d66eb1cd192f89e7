//! The subject `kvstore-go` under exhaustive search.

use std::hash::Hash;

use sim::engine::{Explorable, Fingerprint};

use super::{KvstoreGo, Settings};

impl Explorable for KvstoreGo {
    fn fingerprint(&self, into: &mut Fingerprint) {
        let Self {
            me: _,
            nodes: _,
            majority: _,
            settings: _,
            jitter: _,
            term,
            voted_for,
            role,
            votes,
            log,
            commit,
            applied,
            next,
            // `given` identifies its content.
            map: _,
            leader,
            // A search may fire any timer at any time.
            timeout_ms: _,
            deadline_ns: _,
            waiting,
            is_blocked,
            given,
            last_given,
        } = self;
        (term, voted_for, role, votes, commit, applied, next, leader).hash(into);
        (waiting, is_blocked, given, last_given).hash(into);
        into.words(log);
    }
}

/// The settings of the cluster that `explore` searches. The program has neither PreVote nor CheckQuorum.
pub(crate) fn explored_settings(_: bool) -> Settings {
    Settings { election_timeout_ms: (100, 200), heartbeat_ms: 50, majority: None, keys: 1 }
}
