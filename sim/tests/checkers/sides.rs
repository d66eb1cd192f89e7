//! Reads the two sides of a contradiction from the report of a run.

use std::fs;
use std::path::Path;

use sim::shrink::{Shrinking, shrink_seed, write_folder};
use sim::{Scenario, Subject};

/// Asserts that the report of `seed` lists these sides, and marks the event of each as a cause of the failure.
pub(crate) fn assert_sides<S: Subject>(scenario: &Scenario<S>, seed: u64, sides: [&str; 2]) {
    let as_it_is = Shrinking { may_go_on: &|| false, ..Shrinking::usual() };
    let run = shrink_seed(scenario, seed, &as_it_is).expect("a plan").expect("a failure");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("sides").join(sides[1]);
    write_folder::<S>(&folder, &run, "").expect("a folder");
    let report = fs::read_to_string(folder.join("report.txt")).expect("a report");
    let (events, list) = report.split_once("The two sides of the contradiction:\n").expect("a list");
    let rows: Vec<_> = list.lines().map(|row| row.split_at(21)).filter(|(time, _)| time.trim() != "").collect();
    assert!(rows.len() == 2 && rows.iter().zip(sides).all(|((_, says), side)| says.starts_with(side)), "{report}");
    assert!(rows.iter().all(|(time, _)| events.contains(&format!("*{}", &time[1..]))), "{report}");
}
