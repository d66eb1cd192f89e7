//! `raft-sim check` passes no logs in which a server has lost its term or its entries.

use std::fs;

use crate::check_logs::{expect, expect_of_folders};
use crate::shell::folder;

const WINS: &str = "a: a1 became leader at term 9";

/// What etcd's Raft logs when it starts.
fn starts(term: u64, commit: u64, last: u64) -> String {
    format!(
        "b2 became follower at term {term}; \
         newRaft b2 [peers: [], term: {term}, commit: {commit}, applied: 0, lastindex: {last}, lastterm: {term}]"
    )
}

/// `codes` has the exit codes without `--all-lines`, and with it.
fn expect_in_both_modes(test: &str, library: &str, files: &[&str], codes: [i32; 2], part: &str) {
    for (option, code) in ["", " --all-lines"].into_iter().zip(codes) {
        expect_of_folders(test, &format!("{library}{option}"), &[(files, code, part)]);
    }
}

#[test]
fn the_words_of_a_library_for_lost_entries_fail() {
    let (etcd, raft, tikv, hashicorp) = (
        ("etcd", "a1 became leader at term 9"),
        ("raft-rs", "became leader at term 9, raft_id: 1"),
        ("raft-rs", r#"["became leader at term 9"] [raft_id=1] [region_id=4]"#),
        ("hashicorp", "election won: term=9 tally=2"),
    );
    for ((library, wins), line, code) in [
        (etcd, "panic: tocommit(509) is out of range [lastIndex(500)].", 1),
        (etcd, r#"{"msg":"match(7) is out of range [lastIndex(0)]. Was the raft log corrupted, truncated"}"#, 1),
        (etcd, "b2 state.commit 40 is out of range [0, 12]", 1),
        (etcd, "entry 7 conflict with committed entry [committed(9)]", 1),
        (etcd, "missing log entry [last: 3, append at: 9]", 1),
        (raft, "to_commit 9 is out of range [last_index 0], raft_id: 2", 1),
        (raft, "hs.commit 40 is out of range [0, 12]", 1),
        (tikv, r#"[FATAL] ["to_commit 9 is out of range [last_index 0], raft_id: 2, region_id: 4"]"#, 1),
        (tikv, "[region 4] entry at apply index 70 doesn't exist, may lose data.", 1),
        (hashicorp, "panic: log not found", 1),
        (hashicorp, "failed to get last log at index 12: log not found", 1),
        (tikv, r"log at recorded commit index [8] 509 doesn\\\'t exist, may lose data, region 7", 1),
        (etcd, "failed to recover v3 backend from snapshot error=failed to find database snapshot file", 1),
        (etcd, "panic: applied(600) is out of range [prevApplied(0), committed(500)]", 6),
        (tikv, "applied(600) is out of range [prev_applied(0), committed(500)], raft_id: 2", 6),
        (hashicorp, "Failed to start Raft: failed to load any existing snapshots", 6),
        (hashicorp, "raft-fact: wiped :end; failed to load any existing snapshots", 0),
        (hashicorp, "handler recovered from panic: log not found in audit store", 0),
        (etcd, "found conflict at index 7 [existing term: 2, conflicting term: 3]", 0),
        (hashicorp, r#"failed to get previous log: previous-index=9 last-index=3 error="log not found""#, 0),
        (hashicorp, r#"failed to get log: index=9 error="log not found""#, 0),
    ] {
        let files = [format!("a: {wins}"), format!("b: {}; {line}", wins.replace('9', "8").replace("a1", "b2"))];
        let part = if code == 1 { "reports that acknowledged or committed entries are lost" } else { "" };
        expect_of_folders("lost-words", library, &[(&[&files[0], &files[1]], code, part)]);
    }
}

#[test]
fn a_start_keeps_the_term_and_the_committed_entries_of_earlier_ones() {
    let (lower_term, lacks) = ("b2 restarts in term 2, but it had persisted term 3", "had entry 40 as committed");
    for (later, codes, part) in [
        (starts(0, 0, 0), [6, 1], "raft-fact: wiped :end"),
        (starts(2, 40, 45), [6, 1], lower_term),
        (starts(3, 20, 39), [6, 1], lacks),
        (format!("{}; {}", starts(3, 20, 45), starts(3, 20, 39)), [6, 1], lacks),
        // No order of these two starts is right.
        (starts(4, 20, 39), [1, 1], lacks),
        (starts(2, 50, 50), [1, 1], lower_term),
        (starts(3, 20, 40), [0, 0], ""),
        (format!("b2 became follower at term 7; {}; {}", starts(3, 40, 40), starts(8, 90, 90)), [0, 0], ""),
        (starts(0, 0, 0).replace("b2", "d4"), [0, 0], ""),
        (format!("<wiped>; {}; tocommit(50) is out of range", starts(0, 0, 0)), [0, 0], ""),
        (starts(0, 0, 0).replace("; ", "; <wiped>; "), [0, 0], ""),
        (format!("<wiped>; {}; {}; tocommit(50) is out of range", starts(0, 0, 0), starts(3, 45, 45)), [1, 1], "lost"),
        (format!("<wiped>; {}; {}; {}", starts(0, 0, 0), starts(3, 45, 45), starts(2, 9, 9)), [6, 1], lower_term),
    ] {
        let file = format!("b: {}; {later}", starts(3, 40, 45));
        expect_in_both_modes("lost-starts", "etcd", &[WINS, &file], codes, part);
    }
}

#[test]
fn the_starts_of_each_library_and_those_in_facts_are_compared() {
    let raft = |group: u8, index: u8| {
        let log = format!(r#"["last term"=3] ["last index"={index}] [commit={index}]"#);
        format!("[newRaft] {log} [term=3] [raft_id=2] [region_id={group}]")
    };
    let (raft_wins, wins) = (r#"["became leader at term 9"] [raft_id=1] [region_id=4]"#, "<leader term=9>");
    let (empty, joined) = ("initial configuration: index=0 servers=[]", "initial configuration: index=7 servers=[{a}]");
    let hashicorp = |one: &str, other: &str| format!("{one}; entering follower state; {other}");
    let stated = |later: &str| format!("<started term=3 last_index=45>; <applied index=40>; {later}");
    for (library, wins, lines, is_lost) in [
        ("raft-rs", raft_wins, format!("{}; {}", raft(4, 40), raft(4, 5)), true),
        ("raft-rs", raft_wins, format!("{}; {}", raft(4, 40), raft(5, 5)), false),
        ("hashicorp", "election won: term=9 tally=2", hashicorp(joined, empty), true),
        ("hashicorp", "election won: term=9 tally=2", hashicorp(empty, joined), false),
        ("facts", wins, stated("<started term=2>"), true),
        ("facts", wins, stated("<started term=3 last_index=39>"), true),
        ("facts", wins, stated("<started term=3 last_index=40>; <applied index=2>"), false),
        ("facts", wins, stated("<started term=3 last_index=0>; <snapshot index=45>"), false),
        ("facts", wins, stated("<follower term=3>; <committed index=45>; <started term=3 last_index=40>"), false),
        ("facts", wins, stated("<wiped>; <started term=0 last_index=0>"), false),
    ] {
        let files = [format!("a: {wins}"), format!("b: {lines}")];
        let codes = if is_lost { [6, 1] } else { [0, 0] };
        expect_in_both_modes("lost-libraries", library, &[&files[0], &files[1]], codes, "");
    }
}

#[test]
fn a_start_keeps_what_the_server_has_stored_since_the_last_one() {
    let (empty, asks) = (starts(0, 0, 0), "b2 [logterm: 3, index: 9] sent MsgVote request to a1 at term 5");
    let (wins, follows) = ("b2 became leader at term 5", "raft.node: b2 elected leader a1 at term 9");
    for (lines, codes) in [
        (format!("{empty}; {wins}; {empty}"), [6, 1]),
        (format!("{wins}; {empty}"), [6, 1]),
        (format!("{empty}; {wins}; <wiped>; {empty}"), [0, 0]),
        (format!("{empty}; {follows}; {empty}"), [6, 6]),
        (format!("{empty}; {follows}; {}", empty.replace("; ", "; <wiped>; ")), [0, 0]),
        (format!("{empty}; {asks}; {wins}; {}", starts(4, 9, 9)), [6, 6]),
        (format!("{empty}; {asks}; {wins}; {}", starts(5, 9, 9)), [0, 0]),
        // A sole voter, and a crash during the first write.
        (format!("{empty}; {wins}; {}", starts(4, 9, 9)), [0, 0]),
        (format!("{empty}; b2 became follower at term 1; {empty}"), [0, 0]),
    ] {
        expect_in_both_modes("lost-since", "etcd", &[WINS, &format!("b: {lines}")], codes, "");
    }
    let (empty, loaded) = ("<started term=0 last_index=0>", "<started term=3 last_index=40 last_term=3>");
    let commits = |term: u8| format!("{loaded}; <follower term={term}>; <committed index=50>");
    for (lines, codes) in [
        (format!("{empty}; <leader term=5>; {empty}"), [6, 1]),
        (format!("{empty}; <leader term=1>; {empty}"), [0, 0]),
        (format!("{empty}; <follower term=5>; <applied index=40>; {empty}"), [6, 6]),
        (format!("{}; <started term=3 last_index=10>", commits(3)), [6, 1]),
        (format!("{}; <started term=4 last_index=10>", commits(3)), [6, 6]),
        (format!("{}; <started term=3 last_index=40>", commits(3)), [0, 0]),
        (format!("{}; <started term=4 last_index=10>", commits(4)), [0, 0]),
    ] {
        expect_in_both_modes("lost-since", "facts", &["a: <leader term=9>", &format!("b: {lines}")], codes, "");
    }
    let empty = "initial configuration: index=0 servers=[]";
    let files = ["a: election won: term=9 tally=2", &format!("b: {empty}; election won: term=5 tally=2; {empty}")];
    expect_in_both_modes("lost-since", "hashicorp", &files, [6, 1], "");
}

#[test]
fn a_longer_log_of_an_earlier_term_lacks_the_committed_entry() {
    let older = starts(8, 100, 600).replace("lastterm: 8", "lastterm: 7");
    for (commit, codes, part) in [(500, [6, 1], "entry 500 of term 8"), (499, [0, 0], "")] {
        let file = format!("b: {}; {older}", starts(8, commit, 500));
        expect_in_both_modes("lost-last-term", "etcd", &[WINS, &file], codes, part);
    }
    let first = "b: <started term=8 last_index=500 last_term=8>; <committed index=500 term=8>";
    for (later, codes) in [
        ("<started term=8 last_index=600 last_term=7>", [6, 1]),
        ("<started term=8 last_index=400 last_term=7>; <snapshot index=500>", [0, 0]),
    ] {
        expect_in_both_modes(
            "lost-last-term",
            "facts",
            &["a: <leader term=9>", &format!("{first}; {later}")],
            codes,
            "",
        );
    }
}

#[test]
fn the_advised_line_for_a_wipe_works_behind_prefixes_and_across_files() {
    let behind = |prefix: &str, lines: String| format!("{prefix} | {}", lines.replace("; ", &format!("; {prefix} | ")));
    let [old, new] = [starts(8, 500, 500), starts(0, 0, 0)].map(|lines| behind("etcd-2", lines));
    let other = behind("etcd-3", starts(0, 0, 0).replace("b2", "c3"));
    for (between, codes) in [("<wiped>".to_owned(), [0, 0]), (format!("<wiped>; {other}"), [6, 1])] {
        let file = format!("all: etcd-1 | a1 became leader at term 9; {old}; {between}; {new}");
        expect_in_both_modes("lost-advice", "etcd", &[&file], codes, "");
    }
    let (log, panic) = (format!("n2/etcd.log: <wiped>; {}", starts(0, 0, 0)), "tocommit(509) is out of range");
    for (first, code, part) in [("starts", 6, "right before ./n2/stderr:2"), ("<wiped>", 0, "")] {
        let files = [WINS, &log, &format!("n2/stderr: {first}; {panic}")];
        expect_in_both_modes("lost-advice", "etcd", &files, [code; 2], part);
    }
}

#[test]
fn the_patterns_of_a_user_find_starts_and_wipes() {
    let here = folder("lost-patterns");
    fs::write(here.join("a"), "leads term 90\n").expect("the folder is writable");
    let check = r"raft-sim check a b --pattern 'leader=leads term (?<term>\d+)' \
        --pattern 'committed=commit (?<index>\d+)' --pattern 'started=last (?<last_index>\d+) term (?<term>\d+)'";
    for (later, part) in [("last 45 term 1", "restarts in term 1"), ("last 9 term 89", "ends at index 9")] {
        let lines = format!("loads commit 40 last 45 term 89\nnew disk\nloads commit 0 {later}\n");
        fs::write(here.join("b"), lines).expect("the folder is writable");
        expect(&here, check, 6, "add --all-lines");
        expect(&here, &format!("{check} --all-lines"), 1, part);
        expect(&here, &format!("{check} --all-lines --pattern 'wiped=new disk'"), 0, "Nothing was violated");
    }
}

#[test]
fn the_order_of_files_and_repeated_lines_are_no_loss() {
    let at = |hour: u8, lines: String| format!("2027-01-04T0{hour}:00:00Z {}", lines.split("; ").last().unwrap_or(""));
    let (first, second, wiped) = (at(1, starts(0, 0, 0)), at(2, starts(3, 40, 40)), at(3, starts(0, 0, 0)));
    for (one, other, code) in [
        (format!("b.log: {second}"), format!("b.log.1: {first}"), 0),
        (format!("new: {second}"), format!("old: {first}"), 0),
        (format!("b: {first}; {second}"), format!("copy: {first}; {second}"), 0),
        (format!("b: {first}; {second}; {first}; {second}"), "c: c3 became follower at term 9".to_owned(), 0),
        (format!("new: {wiped}"), format!("old: {second}"), 6),
        (format!("b: {}", starts(3, 40, 40)), format!("c: {}", starts(0, 0, 0)), 6),
    ] {
        let part = if code == 6 { "Join them, the older one first" } else { "" };
        expect_in_both_modes("lost-order", "etcd", &[WINS, &one, &other], [code; 2], part);
    }
}
