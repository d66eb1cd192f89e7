//! `fuzz --forever`: a campaign without an end, whose folder is always up to date.

use std::path::Path;

use litemap::LiteMap;

use super::checkpoint::{Checkpoints, Earlier, Identity};
use super::running::Fuzzer;
use super::tally::{Keep, Tally};
use super::triage::Triage;
use crate::analysis::run::changed_files;
use crate::command_line::output::{tell, warn};
use crate::command_line::protocol::Outcome;

/// The most distinct failures that are kept, besides those of `--known`.
const MAX_FAILURES: usize = 100;

pub(super) fn run(fuzzer: &Fuzzer<'_>, identity: Identity, out: &Path) -> Outcome {
    let (reporter, seeds) = (&fuzzer.reporter, identity.own_seeds());
    let (mut checkpoints, earlier) = Checkpoints::open(out, identity, reporter)?;
    let mut triage = Triage::read_if_there(out, reporter)?;
    let mut tally = match earlier {
        Earlier::Nothing => Tally::new(seeds.start),
        Earlier::Same(tally) => *tally,
        Earlier::Outdated { next_seed, changed } => {
            let change =
                if changed.is_empty() { "The program or its files have changed" } else { &changed_files(&changed) };
            tell(&format!("{change}: counts start from 0, and earlier failures are tried again."));
            Tally::new(next_seed)
        }
    };
    tally.keep = Keep::Examples(MAX_FAILURES + reporter.known.count());
    tell(&format!(
        "Running from seed {:#x} on. The results are in {}. Ctrl-C stops.",
        tally.next_seed(),
        out.display()
    ));
    let mut announced = LiteMap::new();
    fuzzer.run(&mut tally, seeds.end, &mut |tally, is_over| {
        if !is_over && !checkpoints.is_due() {
            return Ok(());
        }
        checkpoints.write(tally)?;
        if !is_over {
            let written = triage.take();
            announce(triage.insert(reporter.write_files(tally, written)), &mut announced);
        }
        Ok(())
    })?;
    reporter.conclude(&tally, triage, Vec::new())
}

/// Prints the failures that the last update of the folder has added.
fn announce(triage: &Triage, announced: &mut LiteMap<String, ()>) {
    triage.problems.iter().for_each(|problem| warn(problem));
    for way in triage.ways.iter().filter(|way| way.is_news() && announced.insert(way.signature.clone(), ()).is_none()) {
        tell(&format!("{} failure: {}\n  {}", way.state.name(), way.signature, way.replay));
    }
}
