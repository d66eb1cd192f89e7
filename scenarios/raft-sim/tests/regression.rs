//! From a failing seed to a green test, for a bug that few crashes show.

use std::fs;

use crate::project::{Project, assert_has};

/// Its `shrunk/tape.json` has a crash between the two writes of an entry.
fn shrunk(options: &str) -> Option<(Project, String)> {
    let project = Project::new("cc", "journal.c")?;
    project.describe(1, "hasty", "file_system = 'ext4'");
    let file = project.folder.join("cluster.toml");
    let text = fs::read_to_string(&file).expect("it was written").replace("[]", "['crash_in_write']");
    fs::write(file, text.replace("400ms", "2s")).expect("the folder is writable");
    let found = project.run("./raft-sim fuzz --cluster cluster.toml --count 20 --fail-fast --no-shrink", 4);
    let seed = found.split_once(" replay ").and_then(|(_, rest)| rest.split(' ').next()).expect("a seed fails");
    let text = project.run(&format!("./raft-sim shrink {seed} --cluster cluster.toml --out shrunk {options}"), 4);
    Some((project, text))
}

fn tape(project: &Project) -> String {
    fs::read_to_string(project.folder.join("shrunk/tape.json")).expect("it was written")
}

/// The number before `words`.
fn number_before(text: &str, words: &str) -> u64 {
    let head = text.split_once(words).map_or("", |(head, _)| head);
    head.rsplit([' ', '(']).next().and_then(|word| word.parse().ok()).unwrap_or_else(|| panic!("{words}: {text}"))
}

#[test]
fn most_variations_of_a_test_fail_and_few_show_the_fix() {
    let Some((project, text)) = shrunk("--jobs 1") else { return };
    assert_has(&text, "to 1 fault…10 of …They have other seeds");
    assert!(number_before(&text, " variations of the run") <= 20, "{text}");
    let first = tape(&project);
    project.run("./raft-sim regress shrunk --record --jobs 3", 4);
    assert_eq!(tape(&project), first);
    project.edit("cluster.toml", "hasty", "correct");
    assert!(number_before(&project.run("./raft-sim regress shrunk/tape.json", 0), " now") <= 16);
    assert_has(&project.run("./raft-sim regress shrunk/tape.json --time 0s", 6), "INCONCLUSIVE…reached its time limit");
    project.edit("shrunk/tape.json", "\"repeats\": ", "\"repeats\": 100");
    assert_has(&project.run("./raft-sim regress shrunk/tape.json", 2), "test.repeats: 100…is not between 1 and 64");
}

#[test]
fn a_known_bug_neither_blocks_a_verdict_nor_counts_as_evidence() {
    let Some((project, _)) = shrunk("") else { return };
    let signature = "crash: n# stops: the server has ended with exit code #: the length is unlucky";
    fs::write(project.folder.join("known"), signature).expect("the folder is writable");
    project.edit("cluster.toml", "hasty", "fussy");
    let text = project.run("./raft-sim regress shrunk/tape.json --known known", 0);
    assert_has(&text, "passed…more had a known failure");
    assert_has(&project.run("./raft-sim regress shrunk/tape.json --known known --budget 6", 6), "clean…variations");
    let text = project.run("./raft-sim regress shrunk/tape.json", 6);
    assert_has(&text, "--known…crash/stops: …the length is unlucky\n  replay: ");
    let command = text.split_once("replay: ").and_then(|(_, rest)| rest.lines().next()).unwrap_or_default();
    assert_has(&project.run(command, 4), "the length is unlucky");
    project.edit("cluster.toml", "fussy", "hasty-fussy");
    assert_has(&project.run("./raft-sim regress shrunk/tape.json --known known", 4), "an entry is missing");
}

#[test]
fn an_explanation_begins_with_the_run_and_takes_few_runs() {
    let Some((project, _)) = shrunk("") else { return };
    let text = project.run("./raft-sim explain shrunk/tape.json --jobs 1", 4);
    assert_has(&text, "an entry is missing…FAULT power failure…that the failure needs…power failure");
    assert!(number_before(&text, " runs were made") <= 50, "{text}");
    assert_eq!(project.run("./raft-sim explain shrunk/tape.json --jobs 3", 4), text);
    let cut = project.run("./raft-sim explain shrunk/tape.json --time 0s", 4);
    assert_has(&cut, "FAULT power failure…reached its time limit");
}
