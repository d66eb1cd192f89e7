//! The subcommand `bench`.

use crate::shell::{folder, shell, words};

#[test]
fn bench_says_which_checkers_are_on() {
    let here = folder("bench");
    for (subject, text, json) in
        [("raft-core", "general checkers on, its own checkers off", "general"), ("kvstore", "all checkers on", "all")]
    {
        let line = format!("raft-sim bench --subject {subject} --count 1 --virtual-seconds 1 --swarm-count 0");
        let output = words(&shell(&here, &line).stdout);
        assert!(output.lines().next().is_some_and(|title| title.ends_with(text)), "{output}");
        let document: serde_json::Value =
            serde_json::from_slice(&shell(&here, &format!("{line} --json")).stdout).expect("JSON");
        assert_eq!(document["checkers"], json);
    }
}
