//! `merge`: makes one report and one set of failures from the shards of a campaign.

use std::cmp::Reverse;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use litemap::LiteMap;
use serde::Deserialize;

use super::args::MergeArgs;
use super::checkpoint::{Identity, PROGRESS, Progress, hash_of_program};
use super::plan_hashes::PlanHashes;
use super::report::{Missing, Reporter, Sample};
use super::shard_number::Shard;
use super::tally::{Group, Tally};
use super::triage::Triage;
use crate::analysis::report::conclusion::{Cause, Gap};
use crate::analysis::run::{AnyScenario, changed_files};
use crate::command_line::args::Target;
use crate::command_line::engine::EngineArgs;
use crate::command_line::files::at;
use crate::command_line::numbers::counted;
use crate::command_line::output::warn;
use crate::command_line::protocol::{Found, Outcome};
use crate::command_line::session::Session;
use sim_engine::base::private_paths::in_project;
use sim_engine::base::sort_by_key;

/// Shards are found up to this many levels below a folder. CI systems put each job's files into folders of their own.
const MAX_LEVELS: u32 = 3;

const OTHER_PLANS: &str = "the shards ran other plans than this program draws, so this report has only their stored \
    results. This program cannot replay or shrink their seeds, but only failures that have a tape. For the others, and \
    to run a missing shard, use the program and the files of the shards";

/// The shards of one campaign.
pub(in crate::command_line) struct Shards {
    /// That of the first shard.
    identity: Identity,
    /// The folders of each shard. The one with the most seeds comes first.
    copies: LiteMap<u64, Vec<(PathBuf, Progress<Done>)>>,
}

/// The part of a [`Tally`] that says how far a shard is.
#[derive(Deserialize)]
struct Done {
    seeds: [Range<u64>; 1],
}

impl Shards {
    /// Finds the shards. A damaged one is a warning, and counts as missing.
    ///
    /// # Errors
    /// If a folder cannot be read, if there is no shard, or if shards belong to different campaigns.
    pub(in crate::command_line) fn find(args: &MergeArgs) -> Result<Self, String> {
        let mut folders = Vec::new();
        args.folders.iter().try_for_each(|folder| search(folder, MAX_LEVELS, &mut folders))?;
        sort_by_key(&mut folders, Clone::clone);
        let mut copies = LiteMap::<u64, Vec<_>>::new();
        let mut first: Option<(PathBuf, Identity)> = None;
        for folder in folders {
            let Ok(progress) = Progress::<Done>::read(&folder).inspect_err(|problem| leave_out_damaged(problem)) else {
                continue;
            };
            let Some(shard) = progress.campaign.shard else {
                leave_out(&at(&folder)("a campaign of --forever cannot be merged"));
                continue;
            };
            let (other, identity) = first.get_or_insert_with(|| (folder.clone(), progress.campaign.clone()));
            let other_plans = (!progress.campaign.has_plans_of(identity)).then(|| "other plans".to_owned());
            if let Some(difference) = progress.campaign.difference(identity).or(other_plans) {
                return Err(at(&folder)(format!(
                    "it is of another campaign than {}: it has {difference}",
                    other.display()
                )));
            }
            copies.entry(shard.index).or_default().push((folder, progress));
        }
        let (_, identity) =
            first.ok_or("no shard was found; name the folder that `fuzz --shard K/N --out DIR` has written")?;
        for (_, copies) in &mut copies {
            sort_by_key(copies, |(_, progress)| Reverse(progress.results.seeds[0].end));
        }
        Ok(Self { identity, copies })
    }

    /// What the shards have run.
    pub(in crate::command_line) fn target(&self) -> Target {
        let Identity { subject, scenario, without, narrowing, .. } = self.identity.clone();
        Target { scenario: Some(scenario), subject: Some(subject), without, narrowing }
    }

    /// The file that the shards were given with `option`. If it is not at that path, it may be where they were
    /// started, or have moved with them. [`merge`](Self::merge) notices a file that gives other plans.
    pub(in crate::command_line) fn file(&self, option: &str) -> Option<PathBuf> {
        let given = self.identity.files.get(option)?;
        let mut places = vec![given.clone()];
        places.extend(self.identity.started_in.iter().map(|folder| in_project(folder).join(given)));
        let shard = self.copies.values().flatten().next().and_then(|(folder, _)| folder.canonicalize().ok());
        let names: Vec<_> = given.iter().collect();
        for above in shard.iter().flat_map(|shard| shard.ancestors().skip(1).take(MAX_LEVELS as usize + 1)) {
            places.extend((0..names.len()).map(|first| above.join(PathBuf::from_iter(&names[first..]))));
        }
        Some(places.into_iter().find(|place| place.exists()).unwrap_or_else(|| given.clone()))
    }

    pub(in crate::command_line) fn merge(self, session: &Session, args: &MergeArgs, found: Found) -> Outcome {
        let Identity { engine, ref seeds, is_guided, shard, .. } = self.identity;
        let chosen = (&self.target(), &EngineArgs::of(engine));
        let earlier_scenario = found.earlier.clone().map(|scenario| scenario.under(engine));
        let mut reporter = Reporter::new(session, &args.report, chosen, found, seeds.clone(), Sample::Whole(None))?;
        reporter.is_guided = is_guided;
        reporter.has_other_plans = !self.identity.has_plans(PlanHashes::of(&reporter.scenario));
        let program = hash_of_program();
        let mut changed = Vec::new();
        for (_, copies) in &self.copies {
            changed
                .extend(copies.iter().flat_map(|(_, progress)| progress.changed_files(reporter.real_files.as_ref())));
        }
        sort_by_key(&mut changed, Clone::clone);
        changed.dedup();
        // Another version may draw other plans. The same build does so only if it has got the wrong files.
        if reporter.has_other_plans && self.identity.program == program {
            let cause = if changed.is_empty() { String::new() } else { format!(" ({})", changed_files(&changed)) };
            return Err(format!("the shards ran other plans than these files give{cause}; merge with their files"));
        }
        reporter.changed_since_shards = changed;
        self.check_copies()?;
        // This is no error: two machines may build the same code differently.
        let foreign =
            self.copies.iter().filter(|(_, copies)| copies.iter().any(|copy| copy.1.campaign.program != program));
        reporter.other_builds = foreign.map(|(index, _)| *index).collect();
        if reporter.has_other_plans {
            reporter.warnings.push(OTHER_PLANS.to_owned());
        } else if let [first, ..] = reporter.other_builds[..] {
            reporter.warnings.push(format!(
                "another build of the program ran {} (the first is shard {first}). This report holds only if all \
                 builds have the same code",
                counted(reporter.other_builds.len() as u64, "shard")
            ));
        }
        let earlier = Triage::earlier(&reporter)?;
        let mut tally = Tally::default();
        let count = shard.map_or(0, |shard| shard.count);
        for index in 0..count {
            let mut left = Shard { index, count }.seeds(seeds);
            if let Some(results) = self.read(index, reporter.scenario.subject().features) {
                left.start = results.next_seed();
                tally.append(results);
            }
            if !left.is_empty() {
                reporter.missing.push(Missing { shard: index, seeds: left });
            }
        }
        if let Some(scenario) = earlier_scenario.filter(|_| reporter.has_other_plans) {
            tally.groups_mut().for_each(|group| add_tape(group, &scenario));
        }
        reporter.left_out = (!reporter.missing.is_empty()).then(|| gap_of(&reporter.missing));
        reporter.conclude(&tally, earlier, Vec::new())
    }

    /// Refuses copies of a shard that disagree.
    fn check_copies(&self) -> Result<(), String> {
        for [(one, first), (other, second)] in self.copies.values().flat_map(|copies| copies.array_windows()) {
            // A guided shard continues in another way after a restart.
            let must_agree = first.results.seeds == second.results.seeds && !self.identity.is_guided;
            if must_agree && first.trace_hash != second.trace_hash {
                return Err(at(one)(format!(
                    "{} has other results for the same seeds; leave one out",
                    other.display()
                )));
            }
        }
        Ok(())
    }

    /// The results of the longest copy of a shard that is not damaged.
    fn read(&self, index: u64, features: &[&'static str]) -> Option<Tally> {
        self.copies.get(&index)?.iter().find_map(|(folder, _)| {
            let tally = Progress::read(folder).and_then(|progress| progress.into_tally(folder, features));
            tally.inspect_err(|problem| leave_out_damaged(problem)).ok()
        })
    }
}

/// Gives `group` the tape of its seed in `scenario`, if that run ends as the stored one has.
fn add_tape(group: &mut Group, scenario: &AnyScenario) {
    let (tape, stored) = (scenario.failing_tape(group.seed, &group.failure.signature), &group.failure);
    let failure = tape.run_once().ok().and_then(|report| report.failure);
    if failure.is_some_and(|failure| failure.event == stored.event && failure.has_signature(&stored.signature)) {
        group.tape.get_or_insert_with(|| tape.to_json());
    }
}

/// Names the seeds that were not run, and the shards to run again.
fn gap_of(missing: &[Missing]) -> Gap {
    const MAX_LINES: usize = 10;
    let seeds = counted(missing.iter().map(|missing| missing.seeds.end - missing.seeds.start).sum(), "seed");
    let mut text = format!("there are no results for {seeds}:\n");
    for Missing { shard, seeds } in missing.iter().take(MAX_LINES) {
        text += &format!("  shard {shard} lacks the seeds {seeds:?}\n");
    }
    let shards = Vec::from_iter(missing.iter().map(|missing| missing.shard.to_string())).join(",");
    text += &format!("Shards to run again: {shards}\nUse the same options. Delete the folder of a damaged shard first");
    Gap { cause: Cause::MissingSeeds, text }
}

fn leave_out(problem: &str) {
    warn(&format!("{problem}; this folder is left out"));
}

fn leave_out_damaged(problem: &str) {
    warn(&format!("{problem}; this folder is left out: delete it before its shard runs again"));
}

/// Adds the folders with a checkpoint to `found`.
fn search(folder: &Path, levels: u32, found: &mut Vec<PathBuf>) -> Result<(), String> {
    for entry in fs::read_dir(folder).map_err(at(folder))? {
        let path = entry.map_err(at(folder))?.path();
        if path.ends_with(PROGRESS) {
            found.push(folder.to_owned());
        } else if levels > 0 && path.is_dir() {
            // The root of a volume has a `lost+found` that only root can read.
            search(&path, levels - 1, found).unwrap_or_else(|problem| leave_out(&problem));
        }
    }
    Ok(())
}
