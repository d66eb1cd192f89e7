//! No summary or report hides why a server has ended, has stalled, or was not checked.

use crate::project::{Project, assert_has};

fn project() -> Option<Project> {
    Project::new("cc -g", "ailing.c")
}

/// What a campaign of one seed prints, with one space for each sequence of spaces and line breaks.
fn fuzz(project: &Project, options: &str, code: i32) -> String {
    let command = format!("./raft-sim fuzz --cluster cluster.toml --seeds 1..2 --no-shrink {options}");
    unwrapped(&project.run(&command, code))
}

fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_campaign_warns_of_empty_replies_without_a_length() {
    let Some(project) = project() else { return };
    for (ailment, warns) in [("empty", true), ("none", false)] {
        project.describe(1, ailment, "");
        assert_eq!(fuzz(&project, "", 0).contains("send Content-Length"), warns, "{ailment}");
    }
}
