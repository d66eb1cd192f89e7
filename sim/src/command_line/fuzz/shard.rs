//! `fuzz --shard`: runs a part of the seeds, and stores the results for `merge`.

use std::path::Path;
use std::process::ExitCode;

use super::checkpoint::{Checkpoints, Earlier, Identity, folder_of_shard};
use super::running::Fuzzer;
use super::shard_number::Shard;
use super::tally::{Keep, Tally};
use crate::analysis::run::changed_files;
use crate::command_line::again::path_argument;
use crate::command_line::exit;
use crate::command_line::numbers::{counted, grouped, readable};
use crate::command_line::output::{print, print_json};
use crate::command_line::protocol::Outcome;

pub(super) fn run(fuzzer: &Fuzzer<'_>, identity: Identity, shard: Shard, out: &Path) -> Outcome {
    let seeds = identity.own_seeds();
    let folder = folder_of_shard(&out.join(format!("shard-{}-of-{}", shard.index, shard.count)));
    let (mut checkpoints, earlier) = Checkpoints::open(&folder, identity, &fuzzer.reporter)?;
    let outdated = |results: String| {
        format!("{} has results {results}; name another --out, or delete this folder to start again", folder.display())
    };
    let of_files = |changed: &[String]| outdated(format!("of other files: {}", changed_files(changed)));
    let (mut tally, is_resumed) = match earlier {
        Earlier::Nothing => (Tally::new(seeds.start), false),
        Earlier::Same(tally) => (*tally, true),
        Earlier::Outdated { changed, .. } if changed.is_empty() => {
            return Err(outdated("of another build of the program, or of other files of the scenario".to_owned()));
        }
        Earlier::Outdated { changed, .. } => return Err(of_files(&changed)),
    };
    tally.keep = Keep::Everything;
    let stored = tally.seed_count();
    if !is_resumed || tally.next_seed() < seeds.end {
        // So `merge` knows the campaign even if every shard is killed early.
        if !is_resumed {
            checkpoints.write(&mut tally)?;
        }
        fuzzer.run(&mut tally, seeds.end, &mut |tally, is_over| {
            if is_over || checkpoints.is_due() { checkpoints.write(tally) } else { Ok(()) }
        })?;
    }
    if let changed @ [_, ..] = &fuzzer.reporter.changed_files()[..] {
        return Err(of_files(changed));
    }
    let (done, left, failed) = (tally.seed_count(), seeds.end - tally.next_seed(), tally.failed(|_| true));
    if fuzzer.args.report.json {
        let mut document = serde_json::json!({
            "shard": shard, "seeds": seeds, "seeds_done": done, "seeds_stored_before": stored, "seeds_left": left,
            "failed_runs": failed, "folder": folder.to_string_lossy(),
        });
        if cfg!(feature = "os") && !tally.unfinished.is_empty() {
            document["unfinished"] = tally.unfinished.clone().into();
        }
        print_json(&document)?;
    } else {
        let before = if stored == 0 { String::new() } else { format!(" ({} before this start)", grouped(stored)) };
        let next = match left {
            0 => format!(
                "When all shards have ended: {} merge {}",
                fuzzer.reporter.session.command,
                path_argument(&out.to_string_lossy())
            ),
            _ => format!("INCOMPLETE: {} left. The same command continues.", counted(left, "seed")),
        };
        let next = super::summary::unfinished(&tally) + &next;
        let (done, wall, failed) = (grouped(done), readable(tally.wall), counted(failed, "run"));
        print(&format!("Shard {shard}, seeds {seeds:?}: {done} done{before} in {wall}, {failed} failed.\n{next}"))?;
    }
    Ok(ExitCode::from(if left == 0 { exit::CLEAN } else { exit::UNMET }))
}
