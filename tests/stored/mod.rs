//! Every stored file has a test, and the tapes of our subjects still play. `README.md` names the other tests.

mod files;

use std::fs;
use std::path::Path;

use scenarios::subjects::kvstore_go::KvstoreGo;
use scenarios::subjects::kvstore_subject::KvstoreServer;
use scenarios::subjects::raft_core_subject::RaftCore;
use serde_json::Value;
use sim::Subject;
use sim::tape::{CLEAN, Tape};

fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).expect("a name")
}

/// True if a test opens `path`, which is in a folder `COMMIT/KIND`. The test of a kind takes all that it finds there.
fn has_test(kind: &str, path: &Path) -> bool {
    let others = || files::entries(path.parent().expect("a folder")).into_iter().filter(|other| other != path);
    match (kind, path.extension().and_then(|end| end.to_str())) {
        ("tapes" | "remembered" | "plans" | "histories", Some("expected")) => {
            others().any(|other| other.file_stem() == path.file_stem())
        }
        ("tapes" | "remembered" | "plans" | "histories", _) | ("clusters", Some("toml")) => true,
        ("clusters", Some("sh")) => others().any(|other| read(&other).contains(name(path))),
        ("campaigns" | "shards" | "kvstore", _) => path.is_dir(),
        _ => false,
    }
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).expect("a file")
}

#[test]
fn every_stored_file_has_a_test() {
    for kind in files::entries(&files::root()).iter().flat_map(|release| files::entries(release)) {
        assert!(kind.is_dir(), "no test opens {}", kind.display());
        for path in files::entries(&kind) {
            assert!(has_test(name(&kind), &path), "no test opens {}", path.display());
        }
    }
}

/// Plays the stored tapes of `S`, and checks that it has read all of their settings.
fn assert_tapes_play<S: Subject>() {
    let mut played = 0;
    for file in files::of_kind("tapes") {
        let json = read(&file);
        let stored: Value = json.parse().expect("JSON");
        if stored["subject"] != S::NAME {
            continue;
        }
        let tape = Tape::read::<S>(&json).expect("a tape");
        let settings = serde_json::to_value(&tape.plan.settings).expect("plain data");
        for (key, value) in stored["plan"]["settings"].as_object().expect("settings") {
            assert_eq!(&settings[key], value, "{key} of {}", file.display());
        }
        let report = sim::run_tape::<S>(&tape).expect("a valid plan");
        // A later version may find a failure in a run that has passed.
        assert!(report.totals.elections > 0, "{}", file.display());
        assert!(tape.expects == CLEAN || report.failure.is_some(), "{} has lost its bug", file.display());
        played += 1;
    }
    assert!(played > 0, "no release has a tape of {}", S::NAME);
}

#[test]
fn stored_tapes_of_our_subjects_play_with_their_settings() {
    assert_tapes_play::<RaftCore>();
    assert_tapes_play::<KvstoreServer>();
    assert_tapes_play::<KvstoreGo>();
}
