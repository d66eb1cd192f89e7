//! Makes the files in `stored/`.

use std::fs;

use crate::sequencer::{self, Sequencer};
use crate::{plans, store, tapes};

/// Writes files of the version that it is built with into `target/stored`. Run it in a checkout of a version whose
/// files must stay readable, and copy them from there.
#[test]
#[ignore = "it writes files, and checks nothing"]
fn write_stored_files() -> std::io::Result<()> {
    let folder = std::env::current_dir()?.join("target/stored");
    store::write_stored(&folder.join("kvstore"))?;
    fs::write(folder.join("plan.json"), serde_json::to_string_pretty(&plans::plan())? + "\n")?;
    fs::write(folder.join("tape.json"), tapes::tape().write::<crate::raft::Server>())?;
    let scenario = sequencer::scenario::<true>();
    let failing = (0..1_000).find_map(|seed| {
        sim::shrink_seed::<Sequencer<true>>(&scenario, seed, &sim::Shrinking::usual()).expect("a plan that makes sense")
    });
    let failing = failing.expect("one of so many seeds fails");
    fs::write(folder.join("failing.json"), failing.tape.write::<Sequencer<true>>())
}
