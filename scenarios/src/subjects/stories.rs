//! The classic stories on `raft-core` and `kvstore-go`. `tests/stories` names a patch that each of them finds.

use std::time::Duration;

use sim::NodeSet;
use sim::raft::Rules;
use sim::story::{Story, Verdict};

use super::kvstore_go::{self, KvstoreGo};
use super::raft_core_subject::{RaftCore, Settings};

const SHORTEST: Duration = Duration::from_millis(150);
const LONGEST: Duration = Duration::from_millis(300);
const RULES: Rules = Rules::new(SHORTEST, LONGEST).snapshots().changes_members().learners().transfers_leadership();

/// The defaults, with reads, and with batches and snapshots that a story can fill.
fn settings() -> Settings {
    Settings { append: (64, 1 << 20), snapshots: Some((20, 2)), reads: true, keys: 1, ..Settings::default() }
}

#[test]
fn raft_core_passes_the_classics() {
    Story::new::<RaftCore>(settings(), RULES.sticky_leaders().check_quorum(LONGEST)).check_classics();
}

#[test]
fn raft_core_passes_the_classics_without_pre_vote_and_with_longer_logs() {
    let settings = Settings { pre_vote: NodeSet::default(), snapshots: Some((400, 2)), ..settings() };
    Story::new::<RaftCore>(settings, RULES.sticky_leaders().check_quorum(LONGEST)).check_classics();
}

#[test]
fn kvstore_go_fails_the_stories_of_its_bugs() {
    let settings = kvstore_go::Settings { election_timeout_ms: (150, 300), heartbeat_ms: 50, majority: None, keys: 1 };
    let longest = LONGEST + Duration::from_millis(kvstore_go::Settings::FOLLOWER_WAITS_LONGER_MS);
    let verdicts = Story::new::<KvstoreGo>(settings, Rules::new(SHORTEST, longest)).classics();
    for (story, words) in [
        // It has no disk.
        ("vote_across_a_crash", "two leaders in term 1"),
        ("duplicated_vote", "n1 has only two votes"),
        // A candidate asks again at each reply.
        ("split_vote", "without end"),
        // It takes a key for an index.
        ("figure_7", "applied (safety)"),
        ("late_reply", "index out of range"),
        // It counts an acknowledgement only when the next one arrives.
        ("late_append", "#1 was not committed"),
    ] {
        let verdict = verdicts.iter().find(|(name, _)| *name == story).map(|(_, verdict)| verdict);
        assert!(matches!(verdict, Some(Verdict::Failed(why)) if why.contains(words)), "{story}: {verdict:?}");
    }
}
