//! What `fuzz`, `replay` and `list` print for people.

use std::fs;

use serde_json::Value;

use crate::shell::{folder, shell, words};

const FIGURE_3: [&str; 5] =
    ["election safety", "leader append-only", "log matching", "leader completeness", "state machine safety"];

fn printed(test: &str, line: &str) -> String {
    words(&shell(&folder(test), line).stdout)
}

/// The rest of the row that begins with `label`.
fn row<'a>(text: &'a str, label: &str) -> &'a str {
    text.lines().find_map(|line| line.strip_prefix("  ")?.strip_prefix(label)).expect(text).trim_start()
}

/// The lines of `text`, without those that have the path of the program.
fn without_commands(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.contains(env!("CARGO_BIN_EXE_scenarios")))
}

#[test]
fn a_summary_fits_one_screen_and_has_evidence_for_each_property_of_figure_3() {
    let text = printed("summary-screen", "raft-sim fuzz --count 20");
    assert!(text.lines().count() <= 24 && without_commands(&text).all(|line| line.len() <= 80), "{text}");
    for property in FIGURE_3 {
        assert!(row(&text, property).starts_with(|first: char| matches!(first, '1'..='9')), "{text}");
    }
    for part in ["20 from 0x0", "crashes ", "trace hash", "Nothing was violated", "fuzz --seeds 20..40"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(text.contains("the others were NOT TESTED"), "20 seeds miss some rare states: {text}");
}

#[test]
fn a_property_without_evidence_or_without_its_checker_is_marked() {
    let text = printed("summary-marked", "raft-sim --count 2 --nodes 1 --faults crash --without election_safety");
    for property in ["log matching", "state machine safety"] {
        assert!(row(&text, property).starts_with("NOT TESTED"), "a restart gives one node nothing to compare: {text}");
    }
    assert!(row(&text, "narrowed").starts_with("--nodes 1 --faults crash: "), "{text}");
    assert!(row(&text, "election safety").starts_with("NOT CHECKED"), "{text}");
    assert!(!row(&text, "leader append-only").starts_with("NOT"), "{text}");
}

#[test]
fn requests_without_a_reply_are_no_evidence_of_linearizability() {
    let line = "raft-sim fuzz --count 10 --subject kvstore-go --nodes 3 --faults crash,partition --no-shrink";
    let text = printed("summary-unanswered", line);
    assert!(text.contains("none was carried out") && row(&text, "linearizability").starts_with("NOT TESTED"), "{text}");
}

#[test]
fn merged_shards_have_the_evidence_of_the_whole_campaign_unless_they_have_not_counted_it() {
    let here = folder("summary-shards");
    shell(&here, "for k in 0 1; do raft-sim fuzz --count 4 --shard $k/2 --out out; done");
    let (merged, whole) = (shell(&here, "raft-sim merge out"), shell(&here, "raft-sim fuzz --count 4"));
    for property in FIGURE_3 {
        assert_eq!(row(&words(&merged.stdout), property), row(&words(&whole.stdout), property));
    }
    let file = here.join("out/shard-1-of-2/progress.json");
    let mut progress: Value = serde_json::from_slice(&fs::read(&file).expect("a file")).expect("JSON");
    progress["counts"].as_object_mut().expect("counts").retain(|name, _| !name.starts_with("evidence"));
    progress["campaign"].as_object_mut().expect("a campaign").remove("narrowing").expect("a new key");
    fs::write(file, progress.to_string()).expect("it can be written");
    let text = words(&shell(&here, "raft-sim merge out").stdout);
    assert!(row(&text, "log matching").starts_with("not counted") && text.contains("Nothing was violated"), "{text}");
}

#[test]
fn list_defines_each_counter_of_a_verbose_summary() {
    let list: Value = serde_json::from_str(&printed("summary-list", "raft-sim list --json")).expect("JSON");
    let all = |key: &str| list[key].as_array().expect("a list").clone();
    for goal in [all("features"), all("marks")].concat() {
        let about = goal["about"].as_str().expect("text");
        let definition = about.split(" (").next().unwrap_or_default();
        let is_only_a_place = ["raft-core ", "kvstore ", "tikv-raft "].iter().any(|name| about.starts_with(name));
        assert!(definition.contains(' ') && !is_only_a_place, "{goal}");
    }
    let defined = [all("faults"), all("counters"), all("features"), all("marks")].concat();
    let text = printed("summary-verbose", "raft-sim fuzz --count 3 --verbose");
    let counts = text
        .lines()
        .skip_while(|line| !line.starts_with("  faults"))
        .take_while(|line| !line.starts_with("  recovery") && !line.contains("hash"));
    let names = counts.flat_map(|line| line[14..].split_whitespace().step_by(2));
    let labels = ["events", "elections", "commits", "recoveries", "histories", "states"];
    let names: Vec<&str> = names.chain(labels).chain(FIGURE_3).collect();
    assert!(
        names.len() > 90 && text.contains(" NEVER") && without_commands(&text).all(|line| line.len() <= 80),
        "{text}"
    );
    for name in names {
        assert!(text.contains(name) && defined.iter().any(|counter| counter["name"] == name), "{name}");
    }
}

#[test]
fn json_names_the_active_checkers() {
    let text = printed("summary-json", "raft-sim fuzz --count 1 --without one_vote --json");
    let document: Value = serde_json::from_str(&text).expect("JSON");
    let is_active = |name: &str| document["checkers"].as_array().expect("a list").contains(&name.into());
    assert!(is_active("log_matching") && !is_active("one_vote") && !is_active("growth"), "{}", document["checkers"]);
}

#[test]
fn the_page_of_a_campaign_begins_with_a_table_of_its_failures() {
    let here = folder("summary-page");
    shell(&here, "raft-sim fuzz --subject kvstore-go --seeds 9..10 --no-shrink --out out");
    let page = fs::read_to_string(here.join("out/index.html")).expect("a page");
    let (first, rest) = page.split_once("<h2>The runs</h2>").expect(&page);
    assert!(first.contains("<a href=\"#failure-1\">election_safety</a></td><td>1</td><td>0x9</td>"), "{first}");
    assert!(rest.contains("id=\"failure-1\"") && rest.contains("log matching"), "{rest}");
}

#[test]
fn a_replay_has_a_legend_and_suggests_the_options_that_may_be_missing() {
    let text = printed("summary-replay", "raft-sim replay 38").replace('\n', " ");
    assert!(text.contains("F follower") && text.contains("such as --subject or --scenario"), "{text}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_timeline_fits_a_narrow_terminal() {
    let line = "script -qc \"stty cols 80 rows 24; NO_COLOR=1 raft-sim replay 9 --subject kvstore-go\" /dev/null";
    let text = printed("summary-terminal", line);
    assert!(text.contains("two leaders"), "{text}");
    assert!(without_commands(&text).all(|line| line.trim_end().chars().count() <= 80), "{text}");
}

#[test]
fn a_typo_gets_a_suggestion() {
    for (line, meant) in [("fuzz --seed 5", "--seeds"), ("fuz", "fuzz"), ("replay 1 --trace ful", "full")] {
        let error = words(&shell(&folder("summary-typo"), &format!("raft-sim {line}")).stderr);
        assert!(error.contains(&format!("did you mean {meant}?")) && error.lines().count() == 1, "{error}");
    }
}

#[test]
fn an_error_about_one_seed_says_how_to_run_it_and_none_suggests_a_hidden_option() {
    let error = |line: &str| words(&shell(&folder("summary-one-seed"), &format!("raft-sim {line}")).stderr);
    assert!(error("fuzz --seed 42").contains("To run one seed, use `replay SEED`"));
    assert!(error("fuzz --seeds 0x2a").contains("for that one seed, write 42..43"));
    assert!(error("fuzz --color never").contains("'--color'"));
}

#[test]
fn checkers_that_cannot_see_the_disk_say_so() {
    let here = folder("checked-in-part");
    let output = shell(&here, "raft-sim fuzz --subject kvstore-go --count 1 --no-shrink --out a --json");
    let json: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(json["checked_in_part"]["monotonic_term"][0], "Disk::term_and_vote");
    assert!(shell(&here, "grep 'Disk::term_and_vote *monotonic_term, one_vote' a/index.html").status.success());
}

#[test]
fn a_campaign_without_a_leader_is_incomplete_even_if_a_limit_leaves_one_run() {
    let line = "raft-sim fuzz --engine pct --faults none --nodes 3 --events 1 --count 9 --budget-events 1 --json";
    let output = shell(&folder("no-leader"), line);
    let json: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert!(output.status.code() == Some(6) && json["gaps"][0]["cause"] == "nothing_tested", "{json}");
}

#[test]
fn the_first_summary_recommends_a_plain_election_with_all_its_events() {
    let summary = printed("summary-intro", "raft-sim fuzz --count 2");
    let (_, arguments) = summary.trim_end().rsplit_once(" replay ").expect(&summary);
    let run = printed("summary-intro", &format!("raft-sim replay {arguments}"));
    assert!(run.lines().count() <= 50 && run.contains("1 election, 1 commit,"), "{run}");
    assert!(!run.contains("FAULT") && !run.contains(" ... "), "{run}");
}

#[test]
fn the_sums_of_faults_are_those_of_the_classes_in_the_document() {
    // A process that cannot write ends, which counts as a crash.
    let fuzz = "raft-sim fuzz --count 20 --faults io_error";
    let document: Value = printed("summary-sums", &format!("{fuzz} --json")).parse().expect("JSON");
    let crashes = document["faults"]["crash"].as_u64().expect("a count of crashes");
    let text = printed("summary-sums", fuzz).replace(',', "");
    assert!(text.contains(&format!("crashes {crashes} (including crash {crashes})")), "{text}");
}
