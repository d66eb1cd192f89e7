//! What a real program finds on ext4 after a power failure.

use std::collections::BTreeSet;

use crate::c_program::CProgram;

const EARLY_CRASH: &str = "{ class = 'crash', at = '1s', for = '1s' }";
/// After a commit of the journal, and long before old pages are written back.
const LATE_CRASH: &str = "{ class = 'crash', at = '7s', for = '1s' }";

/// For each argument, the different files that `durability.c` prints in some seeds.
fn files<const N: usize>(arguments: [&str; N], planned: &str) -> [BTreeSet<String>; N] {
    let program = CProgram::compile("simulated/durability.c");
    arguments
        .map(|argument| (0..12).map(|seed| program.simulate_once(argument, planned, seed).output().concat()).collect())
}

fn only(file: &str) -> BTreeSet<String> {
    [file.to_owned()].into()
}

#[test]
fn an_append_without_a_sync_may_be_lost_but_its_new_blocks_are_not_torn() {
    if !sim_exec::is_available() {
        return;
    }
    let [files] = files(["append"], LATE_CRASH);
    assert!(files.contains("aa") && files.len() > 1, "{files:?}");
    assert!(files.iter().all(|file| "aabb".starts_with(file.trim_end_matches('0'))), "{files:?}");
}

#[test]
fn a_sync_of_another_file_saves_an_overwrite_only_with_o_direct() {
    if !sim_exec::is_available() {
        return;
    }
    let [direct, buffered] = files(["direct", "overwrite"], EARLY_CRASH);
    assert_eq!(direct, only("bb"));
    assert!(buffered.contains("aa"), "{buffered:?}");
}

#[test]
fn a_commit_saves_a_file_that_was_truncated_written_and_closed() {
    if !sim_exec::is_available() {
        return;
    }
    let [closed, open, new] = files(["truncate-close", "truncate", "new-file-close"], LATE_CRASH);
    assert_eq!(closed, only("bb"));
    assert!(open.contains("") && new.contains(""), "{open:?} {new:?}");
}

#[test]
fn a_rename_may_be_lost_without_a_sync_of_the_directory() {
    if !sim_exec::is_available() {
        return;
    }
    let [unsynced, synced] = files(["rename", "rename-sync"], EARLY_CRASH);
    assert_eq!(Vec::from_iter(unsynced), ["aa", "bb"]);
    assert_eq!(synced, only("bb"));
}

#[test]
fn a_retried_sync_saves_only_what_was_written_again() {
    if !sim_exec::is_available() {
        return;
    }
    let planned = format!("{{ class = 'io_error', at = '1s', for = '1s' }}, {LATE_CRASH}");
    assert_eq!(files(["retry", "rewrite"], &planned), [only("aa"), only("bb")]);
}
