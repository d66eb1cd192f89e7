//! Lines that each rule must reject, and correct ones that come close.

use std::sync::Arc;

use proptest::prelude::*;

use super::{Checker, Fact, Kind, Patterns, Reader};
use crate::property::property;
use sim_engine::simulator::trace::fact_counts::{FactCounts, Lines};
use sim_engine::simulator::trace::quotes::{Place, Quote, Speaker};

/// Each line begins with the number of its host. Returns the text of the first finding, or an empty one.
fn check(patterns: &Patterns, is_in_order: bool, lines: &[&str]) -> (String, FactCounts) {
    check_with(patterns, if is_in_order { Lines::InOrder } else { Lines::Any }, lines)
}

/// The lines `1 crashes`, `1 loses power` and `1 is damaged` stand for faults.
pub(super) fn check_with(patterns: &Patterns, known: Lines, lines: &[&str]) -> (String, FactCounts) {
    let (mut checker, mut readers) = (Checker::new(patterns, known), vec![Reader::new(patterns); 9]);
    let mut all_names = vec![Vec::new(); 9];
    for line in lines {
        let source = usize::from(line.as_bytes()[0] - b'1');
        match &line[2..] {
            "crashes" => checker.interrupt(source),
            "is damaged" => checker.damage_disk(source),
            "loses power" => checker.lose_power(source),
            _ => {}
        }
        for (fact, text) in readers[source].read(&line[2..], false) {
            fact.iter().filter_map(|fact| fact.server.clone()).for_each(|name| all_names[source] = vec![name]);
            let names = all_names[source].clone();
            let is_stated = fact.as_ref().is_ok_and(|fact| !fact.has_library_id);
            let speaker = Arc::new(Speaker { source, sources: None, server: Some(source), names, is_stated });
            let quote = Arc::new(Quote { speaker, place: Place::Time(0), text });
            match fact {
                Ok(mut fact) => _ = checker.take(&quote, &mut fact),
                Err(problem) => checker.take_unreadable(&quote, &problem),
            }
        }
    }
    checker.finish();
    checker.check_starts();
    (checker.results.contradictions.first().map_or(String::new(), |it| it.finding.text()), checker.results.counts)
}

/// `facts` are separated by semicolons, and have no markers.
fn finding(facts: &str) -> String {
    let lines: Vec<_> = facts.split("; ").map(|fact| format!("{} raft-fact:{} :end", &fact[..1], &fact[1..])).collect();
    let (text, counts) = check(&Patterns::default(), false, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(counts.facts, lines.len() as u64, "{:?}", counts.warnings());
    text
}

pub(super) fn library(name: &str) -> Patterns {
    let mut patterns = Patterns::default();
    patterns.add_library(name).expect("the library is known");
    patterns
}

#[test]
fn lines_that_contradict_each_other_fail_in_any_order() {
    for (one, other, part) in [
        ("1 leader term=2", "2 Leader Term=2", "two leaders in term 2"),
        ("1 leader term=2 group=a", "2 leader group=a term=2", "two leaders in term 2"),
        ("1 voted term=2 for=b", "1 voted term=2 for=c", "after voting for"),
        (
            "1 voted term=3 for=b last_index=2 last_term=2",
            "2 voted server=b term=3 for=b last_index=9 last_term=1",
            "less up-to-date",
        ),
        (
            "1 voted term=3 for=b last_index=5 last_term=2",
            "2 leader server=b term=3 last_index=4 last_term=2",
            "less up-to-date",
        ),
        ("1 appended index=5 term=2 digest=a", "2 appended index=5 term=2 digest=b", "has had a different entry"),
        ("1 appended index=5 term=2 digest=a", "1 appended index=5 term=2 digest=b", "has had a different entry"),
        (
            "1 appended index=0 term=2 previous_term=-1",
            "2 appended index=0 term=2 previousTerm=2",
            "the entry before it",
        ),
        ("1 applied index=5 digest=a", "2 applied index=5 digest=b", "applies an entry at index 5"),
        ("1 snapshot index=5 term=1", "2 committed index=5 term=2", "committed a different one there"),
        ("1 committed index=5 in_term=2", "2 leader term=3 last_index=4", "n2 leads term 3, but its log lacks entry 5"),
        ("1 applied index=5 term=2 in_term=2", "2 leader term=3 last_index=9 last_term=1", "lacks entry 5"),
        ("1 committed index=5 term=2 in_term=4", "2 leader term=5 last_index=5 last_term=3", "lacks entry 5"),
        ("1 follower term=2 leader=a", "2 follower term=2 leader=b", "two leaders in term 2: server "),
        ("1 follower term=2 leader=a", "2 leader term=2 server=b", "two leaders in term 2: server "),
        ("1 committed index=5 term=2 in_term=2", "2 appended index=5 term=3", "that term lacked entry 5"),
        ("1 committed index=5 in_term=2", "2 appended index=3 term=3", "that term lacked entry 5"),
        ("1 committed index=5 term=2 in_term=2", "2 appended index=8 term=3 previous_term=1", "lacked entry 5"),
        ("1 appended index=5 term=2 previous_term=3", "2 leader term=2", "terms never fall"),
        ("1 applied index=5 term=3", "2 committed index=9 term=2", "n1 committed one of term 3 at index 5"),
    ] {
        for facts in [format!("{one}; {other}"), format!("{other}; {one}")] {
            assert!(finding(&facts).contains(part), "{facts}: {}", finding(&facts));
        }
    }
}

#[test]
fn repeated_missing_and_late_lines_pass() {
    for facts in [
        "1 leader term=2; 1 leader term=2; 2 leader term=1; 3 leader term=18446744073709551615",
        "1 leader term=2 group=a; 2 leader term=2 group=b; 3 leader term=2",
        "1 voted term=2 for=b; 1 voted term=2 for=b; 1 voted term=3 for=c; 2 voted term=2 for=c",
        "1 appended index=5 term=2 digest=a; 1 appended index=5 term=3 digest=b; 2 appended index=5 term=2",
        "1 appended index=5 term=2 digest=a; 2 applied index=5 term=3 digest=b; 2 applied index=1 digest=a",
        // Figure 8: the entry is of term 2, but the leader of term 3 came before its commit.
        "1 committed index=2 term=2 in_term=4; 5 leader term=3 last_index=1 last_term=1",
        "1 committed index=2 term=2; 5 leader term=3 last_index=1 last_term=1",
        "1 leader term=2 last_index=1 last_term=1; 1 committed index=2 term=2 in_term=2",
        "1 committed index=2 term=2 in_term=4; 5 appended index=2 term=3 previous_term=1",
        "1 committed index=2 term=2 in_term=2; 2 appended index=3 term=3 previous_term=2; 2 appended index=2 term=2",
        "1 leader term=2 server=a; 2 follower term=2 leader=a; 3 follower term=2 leader=none; 3 follower term=3 leader=b",
        "1 voted term=3 for=b last_index=9 last_term=1; 2 voted server=b term=3 for=b last_index=2 last_term=2",
        // It repeats its vote for the leader.
        "1 voted term=3 for=b last_index=3 last_term=3; 2 voted server=b term=3 for=b last_index=2 last_term=2",
        "1 voted term=7 for=b; 1 started term=2 vote=none; 1 leader term=9; 1 follower term=8",
        // The followers may know the leader by any name.
        "1 leader term=2; 2 follower term=2 leader=b",
    ] {
        assert_eq!(finding(facts), "", "{facts}");
    }
}

#[test]
fn a_second_vote_fails_unless_it_may_be_for_another_server_that_leads() {
    for (more, fails) in [
        ("3 leader term=2; 3 voted term=2 for=c", false),
        ("3 leader term=2", false),
        ("3 leader term=3", true),
        ("2 leader term=2; 2 voted term=2 for=b", true),
        ("1 leader term=2", true),
        ("3 leader term=2 server=c", false),
        ("3 leader term=2 server=d", true),
        ("2 follower term=2 leader=c", false),
        ("2 follower term=2 leader=b", true),
    ] {
        let votes = "1 voted term=2 for=b; 1 voted term=2 for=c";
        for facts in [format!("{votes}; {more}"), format!("{more}; {votes}")] {
            assert_eq!(!finding(&facts).is_empty(), fails, "{facts}");
        }
    }
    assert_ne!(finding("2 leader term=2; 1 voted term=2 for=n2; 1 voted term=2 for=n3"), "");
}

#[test]
fn no_cut_of_a_fact_is_read_whatever_follows_it() {
    let whole = "1 raft-fact: applied index=12 digest=abc :end";
    for end in "1 raft-fact:".len()..whole.len() {
        for next in ["", "2027 the end", "7; done", "raft-fact: applied index=1 :end"] {
            let (_, counts) = check(&Patterns::default(), true, &[&[&whole[..end], next].concat()]);
            assert_eq!((counts.facts, counts.warnings().len()), (0, 1), "{}{next}", &whole[..end]);
        }
    }
}

#[test]
fn an_unreadable_fact_is_shown_with_the_reason() {
    for (fact, reason) in [
        ("lead term=1", "`lead` is none of leader, "),
        ("leader", "needs the field `term`"),
        ("leader term=Term(1)", "is no number"),
        ("voted term=1 for=None", "is no vote"),
        ("leader term=1 term=2", "twice"),
        ("appended index=1 term=1 prev=0", "has no field `prev`, only index, term, previous_term"),
        ("applied index=1 digest=put x", "`x` is no name=value"),
    ] {
        let warnings = check(&Patterns::default(), true, &[&format!("1 raft-fact: {fact} :end")]).1.warnings();
        assert!(warnings[0].contains(reason) && warnings[0].contains(fact), "{warnings:?}");
    }
}

#[test]
fn each_library_names_its_leaders_in_its_usual_formats() {
    for (name, line) in [
        ("etcd", "raft2027/01/15 08:00:00 INFO: 8e9e became leader at term 12"),
        ("etcd", r#"{"level":"info","msg":"8e9e became leader at term 12"}"#),
        ("etcd", r#"{"log":"8e9e became leader at term 12\n"}"#),
        ("raft-rs", "\x1b[32mINFO\x1b[0m \x1b[1mbecame leader at term 12\x1b(B\x1b[m, term: 12, raft_id: 1"),
        ("raft", r#"[INFO] ["became leader at term 12"] [term=12] [region_id=4]"#),
        ("hashicorp", "[INFO]  raft: election won: term=12 tally=2"),
        ("hashicorp", r#"{"term": 12, "tally": 2, "message": "election won"}"#),
        ("HashiCorp", r#"{"@message":"election won","tally":2,"term":12}"#),
    ] {
        let (text, _) = check(&library(name), false, &[&format!("1 {line}"), &format!("2 {line}")]);
        assert_eq!(text, "two leaders in term 12: n1 and n2", "{line}");
    }
    let regions = ["1 became leader at term 6, region_id: 4", "2 became leader at term 6, region_id: 5"];
    assert_eq!(check(&library("raft-rs"), false, &regions).0, "");
}

#[test]
fn a_handover_of_hashicorp_is_read_without_a_term() {
    let line = "[DEBUG] raft: starting leadership transfer: id=b address=10.0.0.2:7000";
    let read = Reader::new(&library("hashicorp")).read(line, false);
    assert!(matches!(&read[..], [(Ok(fact), _)] if fact.kind == Kind::Handover), "{read:?}");
    for has_all_lines in [true, false] {
        assert_eq!(check(&library("hashicorp"), has_all_lines, &[&format!("1 {line}")]).0, "");
    }
}

#[test]
fn a_pattern_reads_no_number_that_may_be_cut() {
    for (next, is_cut) in [("", true), ("2027/01/15", false), ("{\"level\"", false), ("08:00:01 INFO", false)] {
        let read = Reader::new(&library("etcd")).read(&format!("became leader at term 1{next}"), is_cut);
        assert!(matches!(read[0].0, Ok(Fact { kind: Kind::Cut(_), .. })), "{read:?}");
    }
}

#[test]
fn a_cut_before_a_line_break_shows_in_the_format_or_in_earlier_terms() {
    for (name, earlier, line) in [
        ("etcd", "", r#"{"msg":"8e9e became leader at term 1"#),
        ("etcd", "became follower at term 9", "became leader at term 1"),
        ("hashicorp", "", "election won: term=1"),
        ("hashicorp", "", r#"{"message":"election won"{"term":5}"#),
        ("raft-rs", "", r#"["became leader at term 6"] [term=6] [region_id=4"#),
        ("raft-rs", "", r#"["became leader at term 6"] [raft_i[INFO] ["other"] [region_id=4]"#),
    ] {
        let (_, counts) = check(&library(name), false, &[&format!("1 {earlier}"), &format!("1 {line}")]);
        assert_eq!((counts.terms_with_leader, counts.warnings().len()), (0, 1), "{line}");
    }
}

#[test]
fn a_term_comes_from_an_earlier_line_only_if_no_line_can_be_missing() {
    let (campaigns, wins) = ("entering candidate state: node=a term=2", "election won: tally=2");
    let lines = [format!("1 {campaigns}"), format!("1 {wins}"), format!("2 {campaigns}"), format!("2 {wins}")];
    let lines = lines.each_ref().map(String::as_str);
    assert_eq!(check(&library("hashicorp"), true, &lines).0, "two leaders in term 2: n1 and n2");
    let (text, counts) = check(&library("hashicorp"), false, &lines);
    assert!(text.is_empty() && library("hashicorp").why_untested(&counts).is_some());
}

#[test]
fn a_sole_voter_has_not_led_a_term_that_it_forgets() {
    let asks = "1 [logterm: 1, index: 3] sent MsgVote request to b at term 2";
    let lines = [asks, "2 became leader at term 2", "1 became leader at term 2", "1 became follower at term 1"];
    let (text, counts) = check(&library("etcd"), true, &lines[1..]);
    assert!(text.is_empty() && counts.warnings()[0].contains("sole voter"), "{text}");
    assert_ne!(check(&library("etcd"), true, &[lines[1], lines[2], "1 became follower at term 0", lines[3]]).0, "");
    assert_ne!(check(&library("etcd"), true, &lines[1..3]).0, "");
    assert_ne!(check(&library("etcd"), true, &lines).0, "");
}

#[test]
fn a_request_for_votes_has_the_last_entry_of_the_winner_unless_it_restarts() {
    for (name, starts, asks) in [
        (
            "etcd",
            "newRaft a [peers: [], term: 3, commit: 37, applied: 0, lastindex: 37, lastterm: 3]",
            "b [logterm: 2, index: 11] sent MsgVote request to a at term 12",
        ),
        (
            "raft-rs",
            "newRaft, peers: {1}, last term: 13, last index: 37, applied: 1, commit: 37, term: 3, raft_id: 1",
            "broadcasting vote request, to: [1], log_index: 11, log_term: 2, term: 12, type: MsgRequestVote",
        ),
    ] {
        let finding = |between: &str, term: u64| {
            let lines = [
                format!("1 {starts}"),
                format!("2 {asks}"),
                format!("2 {between}"),
                format!("2 b became leader at term {term}"),
            ];
            check(&library(name), false, &lines.each_ref().map(String::as_str)).0
        };
        assert!(finding("", 12).contains("lacks entry 37"), "{name}");
        assert_eq!([finding("", 13), finding("b became follower at term 11", 12)], ["", ""], "{name}");
    }
}

#[test]
fn a_follower_of_etcd_names_its_leader_unless_a_reply_may_have_misled_it() {
    let misled = "1 a [term: 1] received a MsgVoteResp message with higher term from b [term: 2]";
    let lines = [misled, "1 raft.node: a elected leader b at term 2", "3 c became leader at term 2"];
    assert_eq!(check(&library("etcd"), false, &lines).0, "");
    assert!(check(&library("etcd"), false, &lines[1..]).0.starts_with("two leaders in term 2: server n3 names c"));
}

#[test]
fn each_library_names_its_servers_and_clusters() {
    for (name, line, id) in [
        ("etcd", r#"{"log":"INFO\t8e9e became follower at term 1\n"}"#, "8e9e"),
        ("etcd", "8e9e [commit: 5, lastindex: 5, lastterm: 2] restored snapshot [index: 5, term: 2]", "8e9e"),
        ("etcd", "raft.node: 8e9e changed leader from a to b at term 2", "8e9e"),
        ("etcd", "etcdserver: restarting member a in cluster 8e9e at commit index 5", "8e9e"),
        ("etcd", r#"{"msg":"starting local member","local-member-id":"a","cluster-id":"8e9e"}"#, "8e9e"),
        ("raft-rs", r#"["became follower at term 6"] [raft_id=7] [region_id=4]"#, "7"),
        (
            "hashicorp",
            r#"entering follower state: follower="Node at 10.0.0.1:7000 [Follower]" leader="#,
            "10.0.0.1:7000",
        ),
        ("hashicorp", r#"entering follower state: follower="Node at [::]:7000 [Follower]" leader="#, ""),
    ] {
        let read = Reader::new(&library(name)).read(line, false);
        let [(Ok(fact), _)] = &read[..] else { panic!("{line}: {read:?}") };
        assert_eq!(fact.server.as_deref().or(fact.cluster.as_deref()).unwrap_or(""), id, "{line}");
    }
}

#[test]
fn all_facts_of_a_line_are_read_or_counted_as_unreadable() {
    let mut patterns = library("etcd");
    patterns.add("follower", r"follows && term=(?<term>\d+)").expect("it is valid");
    patterns.add("server", r"id=(?<server>\d)").expect("it is valid");
    for (line, facts, warnings) in [
        ("a became leader at term 2, a became candidate at term 3, a became leader at term 3", 3, 0),
        ("term=2 id=1 follows; term=2 id=1 follows", 1, 0),
        ("term=2 follows; term=3 follows", 0, 1),
        ("id=1 id=2 raft-fact: leader term=1 :end raft-fact: leader term=2 :end", 0, 1),
    ] {
        let (_, counts) = check(&patterns, false, &[&format!("1 {line}")]);
        assert_eq!((counts.facts, counts.warnings().len()), (facts, warnings), "{line}");
    }
}

#[test]
fn a_pattern_matches_wherever_its_expression_does() {
    let starts = ["I lead", "I leads?", "xx|I lead", "(?i)i LEAD", "^é I lead", "x*I lead", r"\bI lead", "x{0}I lead"];
    let others =
        [r"\x49 lead", "[]long text I] lead", "[[:alpha:]long text] lead", "(long text)?I l{1,9}ead", "é && lead"];
    for pattern in starts.into_iter().chain(others) {
        let mut patterns = Patterns::default();
        patterns.add("leader", &format!(r"{pattern} (?<term>\d+)")).expect(pattern);
        assert_eq!(check(&patterns, false, &["1 é I lead 5"]).1.facts, 1, "{pattern}");
    }
}

proptest! {
    #![proptest_config(property(2_000))]

    #[test]
    fn leader_completeness_agrees_with_a_comparison_of_all_pairs(
        facts in prop::collection::vec((any::<bool>(), 1..6_u64, 1..6_u64, 1..4_u64), 1..8),
    ) {
        // The term of a committed entry follows from its index, so that no other rule fails.
        let lacks = |&(leads, term, last, last_term): &_, &(other_leads, in_term, index, _): &(bool, u64, u64, u64)| {
            let has = (last, last_term) == (index, index.div_ceil(2)) || last > index && last_term >= index.div_ceil(2);
            leads && !other_leads && term > in_term && !has
        };
        let line = |&(leads, term, index, last_term): &(bool, u64, u64, u64)| match leads {
            true => format!("1 leader term={term} last_index={index} last_term={last_term}"),
            false => format!("1 committed in_term={term} index={index} term={}", index.div_ceil(2)),
        };
        let found = finding(&facts.iter().map(line).collect::<Vec<_>>().join("; "));
        prop_assert_eq!(!found.is_empty(), facts.iter().any(|one| facts.iter().any(|other| lacks(one, other))));
    }
}
