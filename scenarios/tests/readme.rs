//! The bug that the README shows with a command.

use crate::shell::{folder, shell, words};

#[test]
fn the_command_in_the_readme_shrinks_two_leaders_to_a_few_steps() {
    let (_, rest) = include_str!("../../README.md").split_once("`cargo sim shrink ").expect("a command");
    let (arguments, _) = rest.split_once('`').expect("its end");
    let text = words(&shell(&folder("readme"), &format!("raft-sim shrink {arguments}")).stdout);
    assert!(text.contains("two leaders in term 1") && text.contains("FAULT crash"), "{text}");
    assert!(text.contains(" steps to 7 in "), "{text}");
}
