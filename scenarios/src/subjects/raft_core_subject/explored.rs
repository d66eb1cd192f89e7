//! The subject `raft-core` under exhaustive search.

use std::hash::Hash;

use sim::NodeSet;
use sim::engine::{Explorable, Fingerprint};

use super::{RaftCore, Settings};

/// The settings of the cluster that `explore` searches.
pub(crate) fn explored_settings(has_pre_vote_and_check_quorum: bool) -> Settings {
    let nodes =
        if has_pre_vote_and_check_quorum { NodeSet::all(sim::subject::MAX_NODES as u8) } else { NodeSet::default() };
    Settings { pre_vote: nodes, check_quorum: nodes, keys: 1, ..Settings::default() }
}

impl Explorable for RaftCore {
    fn fingerprint(&self, into: &mut Fingerprint) {
        let Self {
            raft,
            // `applied` identifies its content.
            map: _,
            applied,
            // Only habits make use of these.
            remembered: _,
            earlier_base: _,
            last_reported: _,
            // The core knows it too.
            staged_id: _,
            // Used only within the step that fills it.
            answers: _,
            answers_from: _,
            reads,
            snapshots,
            staged,
            buffer: _,
            snapshot_every: _,
            pads_snapshots: _,
            new_snapshot,
            write_before_snapshot,
            last_asked,
            last_durable,
            promotes: _,
            has_lost_entries,
            has_stopped,
            log_changed_from: _,
            // The same as in the core.
            membership: _,
            // Only clusters with snapshots have any.
            habits: _,
            // These only count and check what happened.
            features: _,
            audit: _,
            wrong_start: _,
            effects: _,
            inputs: _,
            trailing_entries: _,
            has_compacted: _,
            is_sticky: _,
            has_heard_term: _,
            facts: _,
        } = self;
        raft.fingerprint(into);
        (applied, reads, staged, has_lost_entries, has_stopped).hash(into);
        // Only the distance between the write numbers matters, and not how many writes there were before.
        (last_asked.0 - last_durable.0, write_before_snapshot.map(|before| before.0 - last_durable.0)).hash(into);
        (snapshots, new_snapshot).hash(into);
    }

    fn fingerprint_disk(disk: &Self::Disk, into: &mut Fingerprint) {
        disk.hash(into);
    }

    fn fingerprint_message(message: &Self::Message, into: &mut Fingerprint) {
        message.hash(into);
    }
}
