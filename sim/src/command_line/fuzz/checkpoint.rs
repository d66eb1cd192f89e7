//! The files from which a campaign continues after a stop, and which `merge` reads.
//!
//! [`PROGRESS`] has the sums, and is replaced at each checkpoint. [`RUNS`] has what grows with the number of runs, and
//! gets one more line before that. `PROGRESS` says how much of `RUNS` is valid.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::plan_hashes::PlanHashes;
use super::report::Reporter;
use super::shard_number::Shard;
use super::tally::{Details, Keep, Tally};
use crate::analysis::run::CampaignReport;
use crate::command_line::files::at;
use crate::command_line::narrowing::Narrowing;
use crate::support::outputs::{Obstacle, Reason, choose, obstacle_at, replace};
use crate::support::text_file;
use sim_engine::base::Fingerprint;
use sim_engine::model::plan::Engine;
use sim_engine::simulator::subject::RealFiles;
use sim_engine::simulator::trace::advice::Advice;
use sim_engine::simulator::trace::fact_counts::FactCounts;
use sim_engine::simulator::trace::requests::RequestTotals;
use sim_engine::simulator::trace::stages::StageCounts;
use sim_engine::simulator::trace::totals::FeatureCounts;

pub(super) const PROGRESS: &str = "progress.json";
const RUNS: &str = "runs.jsonl";
const FORMAT: u32 = 1;
/// The counts of the assertions of real servers begin with this.
const ASSERTION: &str = "assertion.";
/// Those of their goals begin with this, and end with a quotation mark.
const GOAL: &str = "assertion.the goal \"";
/// Those of their exits begin with this.
const EXIT: &str = "exit.";
const TRACEBACK: &str = "traceback.";
const RECIPE: &str = "recipe.";
/// Those of the evidence for Raft's properties begin with this.
const EVIDENCE: &str = "evidence.";
/// The time between two checkpoints.
const INTERVAL: Duration = Duration::from_secs(10);

/// Says which campaign a folder belongs to.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Identity {
    pub(super) subject: String,
    pub(super) scenario: String,
    pub(super) without: Vec<String>,
    #[serde(default)]
    pub(super) narrowing: Narrowing,
    pub(super) engine: Engine,
    /// The files that the scenario is drawn from, by the name of their option.
    pub(super) files: BTreeMap<String, PathBuf>,
    /// The folder in which their relative paths begin, from the root of the checkout. Up to version 0.2.0, it is
    /// absolute or missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) started_in: Option<String>,
    /// True only in the files of releases that had `fuzz --guided`. Such a campaign has several runs for each seed.
    pub(super) is_guided: bool,
    /// The seeds of all shards together.
    pub(super) seeds: Range<u64>,
    /// `None` for `--forever`.
    pub(super) shard: Option<Shard>,
    /// See [`PlanHashes`].
    pub(super) plans: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) plans_anywhere: Option<u64>,
    /// See [`hash_of_program`].
    pub(super) program: u64,
}

impl Identity {
    pub(super) fn has_plans(&self, other: PlanHashes) -> bool {
        self.plans == other.plans || self.plans_anywhere.is_some() && self.plans_anywhere == other.plans_anywhere
    }

    pub(super) fn has_plans_of(&self, other: &Self) -> bool {
        self.has_plans(PlanHashes { plans: other.plans, plans_anywhere: other.plans_anywhere })
    }

    /// Names an option in which the campaigns differ, with the value of this one first.
    pub(super) fn difference(&self, other: &Self) -> Option<String> {
        let options = |of: &Self| {
            [
                ("the subject", of.subject.clone()),
                ("the scenario", of.scenario.clone()),
                ("--without", format!("[{}]", of.without.join(", "))),
                ("the options", format!("[{}]", of.narrowing.options().trim_start())),
                ("the engine", format!("{:?}", of.engine)),
                ("guidance", if of.is_guided && of.shard.is_some() { "on" } else { "off" }.to_owned()),
                ("the seeds", format!("{:?}", of.seeds)),
                ("the number of shards", of.shard.map_or(0, |shard| shard.count).to_string()),
            ]
        };
        let ((name, own), (_, other)) =
            options(self).into_iter().zip(options(other)).find(|(own, other)| own != other)?;
        Some(format!("{name} {own}, not {other}"))
    }

    /// The seeds that this folder is for.
    pub(super) fn own_seeds(&self) -> Range<u64> {
        self.shard.map_or(self.seeds.clone(), |shard| shard.seeds(&self.seeds))
    }
}

/// A hash of the file that this process runs.
pub(super) fn hash_of_program() -> u64 {
    std::env::current_exe().and_then(fs::read).map_or(0, Fingerprint::of)
}

/// The content of [`PROGRESS`]. `T` is a [`Tally`], or the part of it that the reader needs.
#[derive(Serialize, Deserialize)]
pub(super) struct Progress<T> {
    format: u32,
    pub(super) campaign: Identity,
    runs: u64,
    pub(super) trace_hash: u64,
    nodes: Option<(u8, u8)>,
    counts: BTreeMap<String, u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    advice: Vec<Advice>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    raft_facts: Option<Box<FactCounts>>,
    #[serde(default, skip_serializing_if = "StageCounts::is_empty")]
    stages: StageCounts,
    /// What real servers have read. Up to version 0.2.0, it is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    real_files: Option<Value>,
    #[serde(default, skip_serializing_if = "RequestTotals::is_empty")]
    requests: RequestTotals,
    /// The valid length of [`RUNS`].
    runs_bytes: u64,
    pub(super) results: T,
}

impl<T: DeserializeOwned> Progress<T> {
    pub(super) fn read(folder: &Path) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Head {
            format: u32,
        }
        let path = folder.join(PROGRESS);
        let text = text_file::read_json(&path).map_err(at(&path))?;
        let Head { format } = serde_json::from_str(&text).map_err(at(&path))?;
        if format != FORMAT {
            return Err(at(&path)(format!("it has format {format}, and this program reads format {FORMAT}")));
        }
        let progress: Self = serde_json::from_str(&text).map_err(at(&path))?;
        match progress.campaign.shard {
            Some(shard) if !shard.is_valid() => Err(at(&path)(format!("there is no shard {shard}"))),
            _ => Ok(progress),
        }
    }

    /// The real files that have changed since its runs read them. If there are none, `today` adopts them all.
    pub(super) fn changed_files(&self, today: Option<&Arc<dyn RealFiles>>) -> Vec<String> {
        today.zip(self.real_files.as_ref()).and_then(|(today, record)| today.adopt(record).err()).unwrap_or_default()
    }
}

impl Progress<Tally> {
    /// Checks the files in `folder`, and returns their results. `features` are those of the subject.
    pub(super) fn into_tally(self, folder: &Path, features: &[&'static str]) -> Result<Tally, String> {
        let Self { campaign, runs, trace_hash, nodes, counts, advice, runs_bytes, results: mut tally, .. } = self;
        let own = campaign.own_seeds();
        let starts_well = |start| start == own.start || campaign.shard.is_none();
        if !matches!(&tally.seeds[..], [done] if starts_well(done.start) && (done.start..=own.end).contains(&done.end))
        {
            return Err(at(&folder.join(PROGRESS))(format!("its seeds are not a part of {own:?}")));
        }
        tally.report = CampaignReport { runs, nodes, trace_hash, ..CampaignReport::default() };
        let totals = &mut tally.report.totals;
        totals.for_each_count(features, |name, count| *count = counts.get(&name.join(".")).copied().unwrap_or(0));
        for (key, count) in &counts {
            if let Some(name) = key.strip_prefix(GOAL).and_then(|rest| rest.strip_suffix('"')) {
                totals.features.goals.add(name, *count);
            } else if let Some(name) = key.strip_prefix(ASSERTION) {
                totals.features.named.add(name, *count);
            } else if let Some(cause) = key.strip_prefix(EXIT) {
                totals.features.exits.add(cause, *count);
            } else if let Some(message) = key.strip_prefix(TRACEBACK) {
                totals.features.traces.add(message, *count);
            } else if let Some(name) = key.strip_prefix(RECIPE) {
                totals.features.recipes.add(name, *count);
            }
        }
        (totals.features.advice, totals.features.raft_facts) = (advice, self.raft_facts);
        totals.features.stages = self.stages;
        totals.features.requests = self.requests;
        tally.report.unknown = totals.keys_left_open;
        tally.lacks_evidence = !counts.keys().any(|name| name.starts_with(EVIDENCE));
        if campaign.shard.is_some() {
            read_details(&folder.join(RUNS), runs_bytes, &mut tally)?;
        }
        Ok(tally)
    }
}

fn read_details(path: &Path, bytes: u64, tally: &mut Tally) -> Result<(), String> {
    let lines = BufReader::new(File::open(path).map_err(at(path))?.take(bytes));
    let mut check = CampaignReport::default();
    for (number, line) in (1..).zip(lines.lines()) {
        let details = serde_json::from_str(&line.map_err(at(path))?);
        let Details { hashes, failing } = details.map_err(|error| at(path)(format!("record {number}: {error}")))?;
        hashes.iter().for_each(|hash| check.count_run(*hash));
        tally.details.hashes.extend(hashes);
        tally.details.failing.extend(failing);
    }
    let expected = (tally.report.runs, tally.report.trace_hash, tally.failed(|_| true));
    if (check.runs, check.trace_hash, tally.details.failing.len() as u64) != expected {
        return Err(at(path)(format!("it does not have the runs that {PROGRESS} counts")));
    }
    Ok(())
}

/// The folder of a campaign that is running. No other process can use it meanwhile.
pub(super) struct Checkpoints {
    folder: PathBuf,
    identity: Identity,
    features: &'static [&'static str],
    real_files: Option<Arc<dyn RealFiles>>,
    runs_bytes: u64,
    last: Instant,
    _lock: File,
}

/// What a folder had when it was opened.
pub(super) enum Earlier {
    Nothing,
    /// Results that the campaign can continue.
    Same(Box<Tally>),
    /// Results of another build of the program, or of other files of the scenario.
    Outdated {
        next_seed: u64,
        /// The real files that are known to differ.
        changed: Vec<String>,
    },
}

impl Checkpoints {
    /// # Errors
    /// If the folder cannot be written, is in use, is damaged, or belongs to another campaign.
    pub(super) fn open(folder: &Path, identity: Identity, reporter: &Reporter<'_>) -> Result<(Self, Earlier), String> {
        let (features, real_files) = (reporter.scenario.subject().features, reporter.real_files.clone());
        fs::create_dir_all(folder).map_err(at(folder))?;
        let lock =
            File::options().write(true).create(true).truncate(false).open(folder.join("lock")).map_err(at(folder))?;
        // Other errors mean that the file system has no locks, as on some clusters.
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(at(folder)("another process is using this folder"));
        }
        let mut opened = Self {
            folder: folder.to_owned(),
            identity,
            features,
            real_files,
            runs_bytes: 0,
            last: Instant::now(),
            _lock: lock,
        };
        if !folder.join(PROGRESS).exists() {
            return Ok((opened, Earlier::Nothing));
        }
        let advise = |problem| {
            format!("{problem}; name another --out, or delete {} to start again", folder.join(PROGRESS).display())
        };
        let progress = Progress::<Tally>::read(folder).map_err(advise)?;
        let (stored, own) = (&progress.campaign, &opened.identity);
        let other_shard =
            || stored.shard.filter(|_| stored.shard != own.shard).map(|shard| format!("the shard {shard}"));
        // A file that has moved, or that was renamed, is still the same.
        let other_file = || {
            let mut pairs = stored.files.values().zip(own.files.values()).filter(|_| !stored.has_plans_of(own));
            let (file, _) = pairs.find(|(stored, own)| stored.file_name() != own.file_name() && stored.exists())?;
            Some(format!("the file {}", file.display()))
        };
        if let Some(difference) = stored.difference(own).or_else(other_shard).or_else(other_file) {
            return Err(advise(format!("{} has a campaign with {difference}", folder.display())));
        }
        let is_same_build = stored.has_plans_of(own) && stored.program == own.program;
        let changed = progress.changed_files(opened.real_files.as_ref());
        if !is_same_build || !changed.is_empty() {
            return Ok((opened, Earlier::Outdated { next_seed: progress.results.next_seed(), changed }));
        }
        opened.runs_bytes = progress.runs_bytes;
        let mut tally = progress.into_tally(folder, features).map_err(advise)?;
        tally.details = Details::default();
        Ok((opened, Earlier::Same(Box::new(tally))))
    }

    pub(super) fn is_due(&self) -> bool {
        self.last.elapsed() >= INTERVAL
    }

    /// Stores `tally`. Its details move from memory to the disk.
    pub(super) fn write(&mut self, tally: &mut Tally) -> Result<(), String> {
        if tally.keep == Keep::Everything {
            let path = self.folder.join(RUNS);
            self.append(&path, &std::mem::take(&mut tally.details)).map_err(at(&path))?;
        }
        let mut counts = BTreeMap::new();
        tally.report.totals.for_each_count(self.features, |name, count| _ = counts.insert(name.join("."), *count));
        let FeatureCounts { named, goals, exits, traces, recipes, .. } = &tally.report.totals.features;
        for (start, all, end) in [
            (ASSERTION, named, ""),
            (GOAL, goals, "\""),
            (EXIT, exits, ""),
            (TRACEBACK, traces, ""),
            (RECIPE, recipes, ""),
        ] {
            counts.extend(all.0.iter().map(|(name, count)| (format!("{start}{name}{end}"), *count)));
        }
        let CampaignReport { runs, nodes, trace_hash, .. } = tally.report;
        let (campaign, runs_bytes) = (self.identity.clone(), self.runs_bytes);
        let FeatureCounts { advice, raft_facts, stages, requests, .. } = tally.report.totals.features.clone();
        let progress = Progress {
            format: FORMAT,
            campaign,
            runs,
            trace_hash,
            nodes,
            counts,
            advice,
            raft_facts,
            stages,
            real_files: self.real_files.as_ref().map(|files| files.record()),
            requests,
            runs_bytes,
            results: tally,
        };
        let path = self.folder.join(PROGRESS);
        replace(&path, &serde_json::to_string(&progress).map_err(at(&path))?).map_err(at(&path))?;
        self.last = Instant::now();
        Ok(())
    }

    fn append(&mut self, path: &Path, details: &Details) -> std::io::Result<()> {
        let line = serde_json::to_string(details)? + "\n";
        let mut file = File::options().write(true).create(true).truncate(false).open(path)?;
        // A killed process may have written more than its last checkpoint counts.
        file.set_len(self.runs_bytes)?;
        file.seek(SeekFrom::End(0))?;
        file.write_all(line.as_bytes())?;
        file.sync_all()?;
        self.runs_bytes += line.len() as u64;
        Ok(())
    }
}

/// The `usual` folder of a shard, or another one if a foreign file is in the way. `merge` finds it under any name.
pub(super) fn folder_of_shard(usual: &Path) -> PathBuf {
    // A killed process may have written only a part of its first `Details`.
    const START: &str = r#"{"hashes":["#;
    let check = |text: &str| Reason::OtherContent.unless(text.starts_with(START) || START.starts_with(text));
    let obstacle = |folder: &Path| match folder {
        _ if folder.is_file() => Some(Obstacle(folder.to_owned(), Reason::OtherContent)),
        _ if folder.join(PROGRESS).exists() => None,
        _ => obstacle_at(&folder.join(RUNS), &[], &check),
    };
    choose(usual, usual, false, &obstacle).announce()
}
