//! `raft-sim check --raft` reads log files as people have them.

use std::fs;
use std::path::Path;

use crate::shell::{folder, shell, words};

/// Line breaks in prose count as spaces.
pub(crate) fn expect(here: &Path, line: &str, code: i32, part: &str) {
    let output = shell(here, line);
    let text = words(&output.stdout) + &words(&output.stderr);
    let has_part = text.contains(part) || text.replace('\n', " ").contains(part);
    assert!(output.status.code() == Some(code) && has_part, "{line}: {}\n{text}", output.status);
}

/// Each row has a folder's files, the exit code, and a part of the output. A file is `NAME: LINE; LINE`, and `<x>`
/// stands for `raft-fact: x :end`.
pub(crate) fn expect_of_folders(test: &str, library: &str, rows: &[(&[&str], i32, &str)]) {
    for (files, code, part) in rows {
        let here = folder(test);
        for (name, lines) in files.iter().map(|file| file.split_once(": ").expect("a name")) {
            let text = lines.replace("; ", "\n").replace('<', "raft-fact: ").replace('>', " :end") + "\n";
            fs::create_dir_all(here.join(name).parent().expect("a folder")).expect("the folder is writable");
            fs::write(here.join(name), text).expect("the folder is writable");
        }
        expect(&here, &format!("raft-sim check --raft {library} ."), *code, part);
    }
}

#[test]
fn log_files_get_a_verdict_and_bad_input_gets_one_error() {
    let here = folder("check-logs");
    for (name, text) in [
        ("a", "\u{feff}starts\r\n08:00 \x1b[32mINFO\x1b[0m raft-fact: leader \x1b[3mterm\x1b[0m=2 :end\r\n"),
        ("b", "{\"msg\":\"raft-fact: leader term=2 :end\"}"),
        ("c", "raft-fact: leader term=3 :end\nI lead 2\r\nraft-fact: follower term=2"),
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
        (r"a e --pattern 'follower=follow (?<term>2)' --pattern 'applied=x(?<index>1)'", 6, "for applied, `x"),
        (r"a e --pattern 'follower=follow (?<term>2)' --pattern 'snapshot=x(?<index>1)'", 0, "Nothing was violated"),
        (r"a e --pattern 'follower=follow (?<term>2)' --pattern 'server=id (?<server>1)'", 6, "for server, `id"),
        (r"a e --pattern 'follower=follow (?<term>2)' --pattern 'server=(?<server>I) '", 0, "Nothing was violated"),
        (r"a e --pattern 'follower=follow (?<term>2)' --pattern 'follower=x(?<term>1)'", 6, "for follower, `x"),
        (r"e <(cat e) --pattern 'follower=follow (?<term>2)' --pattern 'leader=x(?<term>1)'", 6, "pattern for leaders"),
        ("--raft facts d e", 6, "and none of the others"),
        ("--raft facts a c", 0, "last_term=L :end\n      for one_vote, election_restriction"),
        ("--raft facts a c", 0, "cannot be read: 1."),
        ("--raft facts a c silent", 0, "no fact was found in silent"),
        ("--raft facts <(cat a b)", 6, "are of one server"),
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
        ("--raft facts a b --without election-safety", 6, "only the rules that are switched off"),
        ("--raft facts a b --without votes", 2, "--without: `votes` is none of election_safety, one_vote"),
        ("--tee a", 2, "--tee copies the standard input"),
        ("a b", 2, "log files need --raft"),
        ("a b --workload set", 2, "takes one history"),
    ] {
        expect(&here, &format!("raft-sim check {arguments}"), code, part);
    }
}

#[test]
fn a_line_belongs_to_the_server_that_it_names_or_to_the_one_of_its_source() {
    let rows: &[(&[&str], _, _)] = &[
        (&["x: <leader term=1 server=a>; <leader term=1 server=b>"], 1, "two leaders in term 1: a and b"),
        (&["x: <voted term=1 for=a server=a>; <voted term=1 for=b server=b>"], 0, "2 facts of 2 servers"),
        (&["x: db-1  | <leader term=1>; db-2  | <leader term=1>"], 1, "term 1: db-1 and db-2"),
        (
            &[
                "x: db-1  | <voted term=1 for=a>; db-2  | <voted term=1 for=b>; db-2  | <leader term=1>; <voted term=1 for=c>",
            ],
            6,
            "may be of any server of their source",
        ),
        (&["a: raft | <leader term=1>; rpc | <voted term=1 for=a>", "b: raft | <leader term=1>"], 1, "two leaders"),
        (&["a: w1 | <leader term=1>; w2 | <leader term=2>", "b: w1 | <leader term=3>"], 0, "have the prefix w1"),
        (&["a: INFO | <voted term=1 for=a>; WARN | <voted term=1 for=b>"], 1, "Possible cause: lost lines"),
        (
            &[
                "a: <leader term=1>; <follower term=2 server=x>",
                "b: <leader term=1 server=x>; <leader term=2 server=y>",
            ],
            0,
            "",
        ),
        (
            &["x: <follower term=1 server=a>; <follower term=1 server=b>; <leader term=1>"],
            6,
            "no line of a leader names its own",
        ),
        (
            &["x: <follower term=1 server=a>; <follower term=1 server=b>; <leader term=1>", "y: <leader term=1>"],
            1,
            "a server of ./x",
        ),
        (&["a.log: <leader term=2>", "a.log.1: <leader term=1>; <leader term=2>"], 6, "of one server"),
        (&["a.log: <voted term=1 for=b>", "a.log.1: <voted term=1 for=c>"], 1, "one_vote"),
        (
            &["server-n1.log: <leader term=1>", "server-n2.log: <voted term=1 for=n1>; <voted term=1 for=n3>"],
            1,
            "wrong id",
        ),
        (&["1/raft.log: <leader term=1>", "2/raft.log: <voted term=1 for=3>; <voted term=1 for=1>"], 0, "second votes"),
        (
            &["a: <leader term=1>", "b: <voted term=1 for=1>; <voted term=1 for=3>"],
            6,
            "Add server=ID to the fact `leader`",
        ),
        (&["a: <leader term=1 server=1>", "b: <voted term=1 for=1>; <voted term=1 for=3>"], 1, "one_vote"),
    ];
    expect_of_folders("check-servers", "facts", rows);
}

#[test]
fn tests_and_clusters_are_kept_apart_unless_that_could_hide_a_violation() {
    let (a, b) = ("<leader term=1 server=a>", "<leader term=1 server=b>; <follower term=1 server=a>");
    let between = |mark: &str| format!("x: {mark}; {a}; {mark}; {b}");
    let marks = ["=== RUN   TestA", "---- elects stdout ----", "<new-cluster>"].map(between);
    let parallel = format!("x: === RUN A; {a}; === RUN B; {b}; === CONT A; {b}; === RUN C; {a}; {b}");
    let named = format!("x: <leader term=1 server=c cluster=1>; <follower term=1 server=c cluster=2>; {b}");
    let rows: &[(&[&str], _, _)] = &[
        (&[&marks[0]], 0, "in 2 tests or clusters"),
        (&[&marks[1]], 0, "in 2 tests or clusters"),
        (&[&marks[2]], 0, "in 2 tests or clusters"),
        (&[&named], 0, "in 2 tests or clusters"),
        (&[&format!("x: === RUN A; {a}; === RUN B; {b}").replace('>', " cluster=1>")], 1, "In cluster 1: election"),
        (&[&marks[0].replace('>', " cluster=1>")], 0, "in 2 tests or clusters"),
        (&["a: <new-cluster>; <leader term=1>", "b: <leader term=1>"], 6, "only one server has facts in new cluster 1"),
        (&[&format!("x.1: === RUN A; {a}; === RUN B; {b}"), &format!("x: {a}; === RUN B; {b}")], 0, "in 2 tests"),
        (&[&parallel], 1, "In test A: election_safety"),
        (&[&parallel], 1, "1 more of this kind, also in test C."),
        (&[&marks[0], &format!("y: === RUN   TestA; {b}")], 0, "in 3 tests or clusters"),
        (&[&format!("x: {a}; <follower term=9 server=a>; {b}")], 1, "the term of a falls from 9 to 1 at ./x:4"),
        (&[&format!("x: {a}; <follower term=1 server=b>"), &format!("y: {b}")], 1, "check each file alone"),
        (&["a: test disk ... good; <leader term=1>", "b: <leader term=1>"], 1, "two leaders"),
        (&["a: === RUN A; <leader term=1>; === RUN B", "b: === RUN A; === RUN B; <leader term=1>"], 6, "in 2 tests"),
    ];
    expect_of_folders("check-clusters", "facts", rows);
}

#[test]
fn the_ids_that_etcd_prints_hide_no_split_brain() {
    let life = |id: &str, cluster: u8, role: &str| {
        format!(
            "starting member {id} in cluster {cluster} at; {id} became follower at term 0; {id} became {role} at term 2"
        )
    };
    let file = |name: &str, lives: &[String]| format!("{name}: {}", lives.join("; "));
    let restored = [
        file("a", &[life("a1", 1, "leader"), life("d4", 2, "follower")]),
        file("b", &[life("b2", 1, "follower"), life("e5", 2, "leader")]),
    ];
    let split =
        [file("a", &[life("a1", 1, "leader")]), file("b", &[life("b2", 2, "leader"), life("b2", 1, "follower")])];
    let asks = "a1 [logterm: 1, index: 3] sent MsgVote request to b2 at term 2";
    let reversed = format!("a: a1 became leader at term 2; {asks}; a1 became candidate at term 2");
    let rows: &[(&[&str], _, _)] = &[
        (&[&restored[0], &restored[1]], 0, "in 2 tests or clusters"),
        (&[&split[0], &split[1]], 1, "the servers are in two clusters, 1 and 2"),
        (&["a: 08:01 a1 became leader at term 2", "b: 08:02 a1 became leader at term 2"], 1, "have the same id"),
        (&["a: 08:01 a1 became leader at term 2", "b: x 08:01 a1 became leader at term 2"], 6, "of one server"),
        (&[&reversed, "b: b2 became follower at term 2"], 6, "the lines of ./a seem to be in reverse order"),
    ];
    expect_of_folders("check-ids", "etcd", rows);
}

#[test]
fn a_contradiction_comes_with_the_facts_of_its_term_or_index() {
    let votes = "x: <candidate term=2 server=a>; <voted term=2 for=a server=c\x07>; <leader term=2 server=a>; \
        <leader term=3 server=a>; <voted term=2 for=a server=c\x07>; <leader term=2 server=b>";
    let table = [
        "The facts of term 2:",
        r"         a          b       c\u{7}",
        "  ./x:1  candidate",
        "  ./x:2                     voted for=a",
        "* ./x:3  leader",
        "* ./x:6             leader\n",
    ];
    let entries = ["a: <applied index=1 digest=x>", "b: <applied index=1 digest=x>", "c: <applied index=1 digest=y>"];
    let rows: &[(&[&str], _, _)] = &[(&[votes], 1, &*table.join("\n")), (&entries, 1, "applied digest B")];
    expect_of_folders("check-table", "facts", rows);
}

#[test]
fn json_is_read_in_any_form_and_order() {
    let here = folder("check-json");
    let events = [r#"{"id": "a", "term": 2, "event": "won"}"#, r#"{"event": "won", "term": 2, "id": "b"}"#];
    let array = format!("[{}]", events.join(","));
    for text in [events.join("\n"), array.replace('{', "{\n"), format!("{{\n\"events\": {array}}}"), array] {
        fs::write(here.join("all"), text).expect("the folder is writable");
        let line = r#"raft-sim check all --pattern 'leader="won" && "id": "(?<server>\w+)" && "term": (?<term>\d+)'"#;
        expect(&here, line, 1, "two leaders in term 2: a and b");
    }
}

#[test]
fn tests_keep_their_output_and_their_exit_code() {
    let here = folder("check-tee");
    let tests = |term: u8, code: u8| {
        format!("(printf 'raft-fact: leader term=%s server=%s :end\\n' 1 a {term} b; seq 99999; exit {code})")
    };
    expect(&here, &format!("{} | raft-sim check --tee", tests(2, 0)), 0, "99999\n\n2 facts of 2 servers");
    expect(&here, &format!("{} | raft-sim check --tee", tests(2, 7)), 7, "Nothing was violated");
    expect(&here, &format!("{} | raft-sim check --tee", tests(1, 0)), 1, "| standard input:2: ");
    expect(&here, &format!("{} | raft-sim check --tee --raft paxos", tests(2, 0)), 2, "99999\n");
}

#[test]
fn a_folder_may_have_other_files_but_must_have_some() {
    let rows: &[(&[&str], _, _)] = &[
        (&["n1/a: <leader term=1>", "n2/a: <leader term=2>", "test.jepsen: JEPSEN"], 0, "Nothing was violated"),
        (&[".hidden: <leader term=1>"], 2, ".: the folder has no file"),
    ];
    expect_of_folders("check-folders", "facts", rows);
}

#[test]
fn a_log_that_was_not_read_makes_the_check_incomplete() {
    for (third, code, part) in [
        (r"printf '\xfd7zXZ\0\0\x04' >logs/c.xz", 6, "not read: logs/c.xz (it is compressed or binary"),
        ("tar czf logs/c.tgz logs/a", 6, "not read: logs/c.tgz (it is compressed or binary"),
        (r"printf '\x04\x22\x4d\x18' >logs/c.lz4", 6, "not read: logs/c.lz4 (it is compressed or binary"),
        ("(seq 200; iconv -t UTF-16LE logs/a) >logs/c", 6, "not read: logs/c (a part of it is UTF-16"),
        ("ln -s gone logs/c", 6, "logs/c (it is a link to nothing)"),
        ("mkdir other && ln -s ../other logs/c", 6, "logs/c (it is a link to a folder"),
        ("mkdir logs/old && ln -s old logs/latest", 0, "Nothing was violated"),
        ("echo starts >logs/c", 0, "no fact was found in logs/c"),
    ] {
        let two = "mkdir logs && echo raft-fact: leader term=1 :end >logs/a && sed s/1/2/ logs/a >logs/b";
        expect(&folder("check-unread"), &format!("{two} && {third} && raft-sim check --raft facts logs"), code, part);
    }
}

#[test]
fn a_whole_fact_must_be_readable_but_a_line_may_be_cut() {
    let (a, b) = ("a: <leader term=1>", "b: <follower term=1>");
    let rows: &[(&[&str], _, _)] = &[
        (&[a, b, "c: <applied index=1 digest=[1 2]>"], 6, "INCOMPLETE: malformed facts, which were not checked: 1."),
        (&[a, b, "c: <aplied index=1>"], 6, "`aplied` is none of"),
        (&[a, b, "c: <applied index=1; <applied index=2"], 6, "no fact `applied` was checked"),
        (&[a, b, "c: <applied index=1; <applied index=2; <applied index=3>"], 0, "cannot be read: 2."),
        (&[a, b, "c: <applied ind; <follower term=1>"], 0, "cannot be read: 1."),
        (&[a, b, "c: <applied ind<follower term=1>"], 0, "cannot be read: 1."),
        (&[a, "b: <leader term=1>; <aplied index=1>"], 1, "two leaders"),
    ];
    expect_of_folders("check-unreadable", "facts", rows);
}

#[test]
fn a_win_that_cannot_be_read_is_no_pass_beside_others() {
    let (etcd, hashicorp) = ("a: a1 became leader at term 3", "a: election won: term=3 tally=2");
    for (library, one, other, code, part) in [
        ("facts", "a: <leader term=3>", "b: <follower term=2>; <leader term=3", 6, "the win at ./b:2 was not checked"),
        ("facts", "a: <leader term=3>", "b: <follower term=2>; <leader te<follower term=4>", 6, "the win at ./b:2"),
        ("etcd", etcd, "b: b2 became leader at term 3x", 6, "the win at ./b:1"),
        ("etcd", etcd, "b: b2 became leader at term %!d", 6, "the win at ./b:1"),
        ("etcd", etcd, "b: b2 became follower at term 90; b2 became leader at term 3", 6, "add --all-lines"),
        ("etcd --all-lines", etcd, "b: b2 became follower at term 90; b2 became leader at term 3", 1, "two leaders"),
        ("etcd --all-lines", etcd, "b: b2 became leader at term 2; b2 became leader at term ?", 6, "the win at ./b:2"),
        ("etcd", etcd, "b: b2 became leader at term 2; INFO: b2 became leader at te", 6, "the win at ./b:2"),
        ("etcd", etcd, "b: b2 became leader at term 2; INFO: b2 became leader", 6, "the win at ./b:2"),
        ("etcd", etcd, "b: b2 became leader at term 2; node 2 became leader; 2 became leader at 12:00", 0, ""),
        ("etcd", etcd, "b: b2 became leader at term 32027-03-01 b2 became leader at term 3", 1, "two leaders"),
        ("hashicorp", hashicorp, "b: election won: tally=2", 6, "write a pattern that finds its term"),
        ("hashicorp", hashicorp, "b: entering candidate state: term=3; election won: tally=2", 6, "add --all-lines"),
        ("hashicorp --all-lines", hashicorp, "b: entering candidate state: term=3; election won: tally=2", 1, ""),
    ] {
        expect_of_folders("check-unread-wins", library, &[(&[one, other], code, part)]);
    }
    let copied = ["a: <leader term=3>", "b.log.1: <leader ter", "b.log: <leader term=4>"];
    expect_of_folders("check-unread-wins", "facts", &[(&copied, 0, "")]);
}

#[test]
fn a_term_in_an_earlier_line_gets_only_the_advice_that_helps() {
    let here = folder("check-earlier-term");
    for name in ["a", "b"] {
        fs::write(here.join(name), "asks in term 4\nvotes for me\ntakes over\n").expect("the folder is writable");
    }
    let check = r"raft-sim check a b --pattern 'term=in term (?<term>\d+)' --pattern 'leader=takes over' \
        --pattern 'voted=votes for (?<for>\w+)'";
    let text = words(&shell(&here, check).stdout).replace('\n', " ");
    let gaps: Vec<_> = text.split("INCOMPLETE").skip(1).collect();
    assert!(gaps.len() == 2 && gaps.iter().all(|gap| gap.contains("add --all-lines")), "{text}");
    expect(&here, &format!("{check} --all-lines"), 1, "two leaders in term 4");
}

#[test]
fn facts_wait_in_a_temporary_file_unless_they_are_few() {
    let here = folder("check-spool");
    let facts = |count: u32| {
        let lines = format!("seq -f 'raft-fact: applied server=a index=%g digest=x :end' {count}");
        format!("({lines}; echo raft-fact: applied server=b index=7 digest=y :end) >all")
    };
    expect(&here, &format!("{} && TMPDIR=gone raft-sim check --raft facts all", facts(100)), 1, "| all:7: ");
    expect(&here, &format!("{} && raft-sim check --raft facts - <all", facts(20_000)), 1, "| standard input:7: ");
    expect(&here, "TMPDIR=gone raft-sim check --raft facts all", 2, "the temporary file for the facts, in gone: ");
}

#[test]
fn the_order_of_lines_hides_no_second_vote() {
    let (votes, wins) = ("<voted term=2 for=a server=c>; <voted term=2 for=b server=c>", "<leader term=2 server=b>");
    let rows: &[(&[&str], _, _)] = &[
        (&[&format!("x: {votes}; {wins}")], 1, "Possible cause: a late line"),
        (&[&format!("x: {wins}; {votes}")], 0, "second votes"),
        (&[&format!("x: {votes}"), &format!("y: {wins}")], 0, "second votes"),
        (&[&format!("x: <follower term=2 leader=b server=a>; {votes}; {wins}")], 0, "second votes"),
        (&[&format!("x: <follower term=3 server=c>; {wins}; {votes}")], 6, "reverse order"),
        (&[&format!("x: {wins}; {votes}; <leader term=1 server=a>")], 6, "reverse order"),
        (&[&format!("x: {wins}; <leader term=1 server=a>")], 0, "Nothing was violated"),
    ];
    expect_of_folders("check-order", "facts", rows);
}
