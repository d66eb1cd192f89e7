//! Lines that each rule must reject, and correct ones that come close.

use proptest::prelude::*;

use super::{Checker, FactCounts, Kind, Patterns, Place, Reader};
use crate::base::NodeId;
use crate::base::property::property;

/// Each line begins with the number of its server. Returns the text of the first finding, or an empty one.
fn check(patterns: &Patterns, has_all_lines: bool, lines: &[&str]) -> (String, FactCounts) {
    let (mut checker, mut readers) = (Checker::default(), vec![Reader::new(patterns, has_all_lines); 9]);
    for line in lines {
        let node = NodeId(line.as_bytes()[0] - b'1');
        for (fact, text) in readers[node.index()].read(&line[2..], false) {
            checker.take(node, Place::Line(1), &fact, text);
        }
    }
    checker.finish();
    (checker.results.contradictions.first().map_or(String::new(), |it| it.finding.text()), checker.results.counts)
}

/// `facts` are separated by semicolons, and have no markers.
fn finding(facts: &str) -> String {
    let lines: Vec<_> = facts.split("; ").map(|fact| format!("{} raft-fact:{} :end", &fact[..1], &fact[1..])).collect();
    let (text, counts) = check(&Patterns::default(), false, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(counts.facts, lines.len() as u64, "{:?}", counts.warnings());
    text
}

fn library(name: &str) -> Patterns {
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
    for has_all_lines in [true, false] {
        let read = Reader::new(&library("hashicorp"), has_all_lines).read(line, false);
        assert!(matches!(&read[..], [(Ok(fact), _)] if fact.kind == Kind::Handover), "{read:?}");
        assert_eq!(check(&library("hashicorp"), has_all_lines, &[&format!("1 {line}")]).0, "");
    }
}

#[test]
fn a_pattern_reads_no_number_that_may_be_cut() {
    for (next, is_cut) in [("", true), ("2027/01/15", false), ("{\"level\"", false), ("08:00:01 INFO", false)] {
        let read = Reader::new(&library("etcd"), true).read(&format!("became leader at term 1{next}"), is_cut);
        assert!(read[0].0.as_ref().is_err_and(|why| why.contains("may be cut")), "{read:?}");
    }
}

#[test]
fn a_cut_before_a_line_break_shows_in_the_format_or_in_earlier_terms() {
    for (name, earlier, line) in [
        ("etcd", "", r#"{"msg":"8e9e became leader at term 1"#),
        ("etcd", "became follower at term 9", "became leader at term 1"),
        ("hashicorp", "", "election won: term=1"),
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
    assert!(text.is_empty() && counts.why_untested(&library("hashicorp")).is_some());
}

#[test]
fn a_sole_voter_has_not_led_a_term_that_it_forgets() {
    let asks = "1 [logterm: 1, index: 3] sent MsgVote request to b at term 2";
    let lines = [asks, "2 became leader at term 2", "1 became leader at term 2", "1 became follower at term 1"];
    assert_eq!(check(&library("etcd"), true, &lines[1..]).0, "");
    assert_ne!(check(&library("etcd"), true, &lines[1..3]).0, "");
    assert_ne!(check(&library("etcd"), true, &lines).0, "");
}

#[test]
fn a_pattern_matches_wherever_its_expression_does() {
    for pattern in ["I lead", "I leads?", "xx|I lead", "(?i)i LEAD", "^é I lead", "x*I lead", r"\bI lead", "x{0}I lead"]
    {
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
