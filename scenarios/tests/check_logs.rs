//! `raft-sim check --raft` reads log files as people have them.

use std::fs;

use crate::shell::{folder, shell, words};

#[test]
fn log_files_get_a_verdict_and_bad_input_gets_one_error() {
    let here = folder("check-logs");
    for (name, text) in [
        ("a", "\u{feff}starts\r\n08:00 \x1b[32mINFO\x1b[0m raft-fact: leader \x1b[3mterm\x1b[0m=2 :end\r\n"),
        ("b", "{\"msg\":\"raft-fact: leader term=2 :end\"}"),
        ("c", "raft-fact: leader term=3 :end\nI lead 2\r\nraft-fact: leader term=2"),
        ("d", "raft-fact: leader term=2 id=4 :end\nraft-fact: voted term=2 for=d :end\nI follow 2\n"),
        ("e", "raft-fact: voted term=2 for=d :end\nI follow 2\n"),
        ("silent", "starts\n"),
    ] {
        fs::write(here.join(name), text).expect("the folder is writable");
    }
    for (arguments, code, part) in [
        (
            "--raft facts a b",
            1,
            "two leaders in term 2: a and b\n| a:2: 08:00 INFO raft-fact: leader term=2 :end\n| b:1:",
        ),
        ("--raft facts a <(gzip <b) --json", 1, r#""checker": "election_safety""#),
        (r"a c --pattern 'leader=I lead (?<term>\d+)'", 1, "| c:2: I lead 2"),
        (r"a e --pattern 'follower=follow (?<term>2)' --pattern 'applied=x(?<index>1)'", 0, "pattern for applied."),
        (r"e <(cat e) --pattern 'follower=follow (?<term>2)' --pattern 'leader=x(?<term>1)'", 6, "pattern for leaders"),
        ("--raft facts d e", 6, "and none of the others"),
        ("--raft facts a c", 0, "NOT CHECKED\n      needs raft-fact: voted term=T for=ID :end"),
        ("--raft facts a c", 0, "cannot be read: 1."),
        ("--raft facts a c silent", 0, "no fact was found in silent"),
        ("--raft facts <(cat a b)", 6, "only one file has facts"),
        ("--raft etcd a c", 6, "no line has matched a pattern"),
        (r"a c --pattern 'leader=I lead (?<term>\d+)' --pattern 'group=g(?<group>.)'", 6, "cannot be read: 2"),
        ("--raft etcd silent", 6, "no line has stated a fact"),
        ("--raft facts a ./a", 2, "./a: it is named twice"),
        ("--raft facts a <(cat silent; gzip <b)", 2, "zcat -f"),
        (r"--raft facts b <(tr -d '\n' <a)", 1, ":2: 08:00"),
        ("--raft facts a gone", 2, "gone: "),
        ("--raft paxos a b", 2, "--raft: `paxos` is none of facts, etcd, raft-rs, hashicorp"),
        ("a b --pattern 'leader=('", 2, "--pattern: the pattern `(`"),
        ("a b --pattern applied=x", 2, "needs a group (?<index>...)"),
        ("a b", 2, "log files need --raft"),
        ("a b --workload set", 2, "takes one history"),
    ] {
        let output = shell(&here, &format!("raft-sim check {arguments}"));
        let text = words(&output.stdout) + &words(&output.stderr);
        assert!(output.status.code() == Some(code) && text.contains(part), "{arguments}: {}\n{text}", output.status);
    }
}
