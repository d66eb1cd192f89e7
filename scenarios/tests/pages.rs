//! What reports say of contradictions, stalls and shrunk runs. The browser tests open the pages that this writes.

use std::fs;

use serde_json::Value;

use crate::shell::{folder, shell, words};

fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_reports_of_a_campaign_say_which_seed_each_shrunk_run_has() {
    let here = folder("pages");
    let line = "raft-sim fuzz --subject kvstore-go --nodes 4 --count 40 --out campaign; \
        raft-sim fuzz --subject kvstore-go --seeds 13..14 --out other-seed; \
        raft-sim replay 0x39 --subject kvstore-go --nodes 3 --html stall.html >stall.txt; \
        raft-sim replay 3 --scenario membership --html membership.html --trace full >membership.txt";
    assert!(shell(&here, line).status.success());
    let mut other_seeds = 0;
    let runs = ["campaign", "other-seed"].into_iter().flat_map(|name| fs::read_dir(here.join(name)).expect("a folder"));
    for run in runs.map(|entry| entry.expect("an entry").path()).filter(|run| run.is_dir()) {
        let read = |name| fs::read_to_string(run.join(name)).expect("a file");
        let [report, tape] = ["report.json", "tape.json"].map(|name| read(name).parse::<Value>().expect("JSON"));
        assert_eq!(report["shrunk_seed"], tape["seed"]);
        let [first, own] = [&report["seed"], &tape["seed"]].map(|seed| seed.as_str().expect("a seed"));
        let sentence = format!("This run has seed {own}, not {first}");
        for text in [unwrapped(&read("report.txt")), read("run.html"), read("../index.html")] {
            assert_eq!(text.contains(&sentence), own != first, "{}", run.display());
        }
        other_seeds += u32::from(own != first);
    }
    assert!(other_seeds > 0, "give the campaign other-seed a seed that is shrunk to the run of another");
}

#[test]
fn a_timeline_shows_both_sides_of_a_contradiction_as_causes() {
    let here = folder("sides");
    let late = "0x92 --without log_matching --without leader_completeness --without leader_hints --without applied";
    for (run, signature, sides) in [
        ("0x12", "two_leaders", ["n3 becomes leader of term 1", "n1 becomes leader of term 1"]),
        ("0x5", "other_entry", ["n1 gets entry 1 of term 1 (1:insert|", "n2 gets entry 1 of term 1 (1:view|"]),
        ("0xe", "elected_without_entry", ["n1 commits entry 1", "n2 becomes leader of term 2, and has no entry 1"]),
        ("0x1f", "committed_without_leader", ["n1 becomes leader of term 2, and has no entry", "n2 commits entry 1"]),
        (late, "commits_other_entry", ["n4 commits entry 1 of term 4 (3:", "n3 commits entry 1 of term 4 (2:"]),
    ] {
        let replay = format!("raft-sim replay {run} --subject kvstore-go --nodes 4");
        assert!(words(&shell(&here, &format!("{replay} --json")).stdout).contains(signature), "{run}");
        let text = words(&shell(&here, &format!("{replay} --slice")).stdout);
        let (events, list) = text.split_once("The two sides of the contradiction:\n").expect("a list");
        let list = list.split("\n\n").next().expect("its rows");
        for side in sides {
            assert!(unwrapped(list).contains(side), "{side} in {list}");
        }
        let rows = list.lines().filter(|line| !line.starts_with(&" ".repeat(21)));
        let heads: Vec<_> = rows.map(|row| format!("\n*{}", &row[1..21])).collect();
        assert!(heads.len() == 2 && heads.iter().all(|head| events.contains(head)), "{text}");
    }
}
