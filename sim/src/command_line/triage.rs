//! Sorts the failures of a campaign: one entry for each distinct failure, with its shortest run, shrunk. Compares them
//! with an earlier campaign.
//!
//! Failures are distinct if their signatures differ: the checker and its message without the numbers.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::args::FuzzArgs;
use super::output::warn;
use super::session::{Session, processors};
use crate::campaign::CampaignReport;
use crate::environment::{file_name, run_name};
use crate::failure::Failure;
use crate::folder::{Original, page_of_seed, shrink_summary, write_run};
use crate::run::replay_tape;
use crate::scenario::Scenario;
use crate::shrink::{Shrinking, shrink_seed};
use crate::subject::Subject;
use crate::text_file;
use crate::trace::wrapped;

/// The file that `fuzz --out` writes, and `fuzz --against` reads. If the folder has the campaign of another protocol or
/// scenario already, the name also has those of this one: `campaign-SUBJECT-SCENARIO.json`.
const FILE: &str = "campaign.json";

/// The distinct failures of a subject in a scenario: the content of [`FILE`].
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Triage {
    version: String,
    subject: String,
    scenario: String,
    runs: u64,
    pub(super) ways: Vec<DistinctFailure>,
    /// The known failures that occurred (`--known`). The file lists them too, so that it can be the next `--known`.
    #[serde(skip)]
    pub(super) known: Vec<DistinctFailure>,
    /// What went wrong while the files were written. The results do not depend on it.
    #[serde(skip)]
    pub(super) problems: Vec<String>,
    /// The file that this was written to. `None` without `--out`, or if it could not be written.
    #[serde(skip)]
    pub(super) file: Option<PathBuf>,
}

/// What is needed to shrink failing runs.
pub(super) struct Shrinker<'a, S: Subject> {
    pub(super) session: &'a Session,
    pub(super) args: &'a FuzzArgs,
    pub(super) scenario: &'a Scenario<S>,
    /// Returns false once the user wants no more shrinking.
    pub(super) may_shrink: &'a (dyn Fn() -> bool + Sync),
}

/// A distinct failure.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DistinctFailure {
    pub(super) signature: String,
    pub(super) state: State,
    checker: String,
    pub(super) detail: String,
    /// How many runs failed like this, in the last campaign in which any did.
    pub(super) runs: u64,
    /// The run of that campaign which failed after the fewest events, and the number of these events.
    seed: u64,
    event: u64,
    pub(super) replay: String,
    /// The deliveries, timeouts, faults and client requests of the shrunk run.
    shrunk_steps: Option<usize>,
    /// How far shrinking got, as a sentence for people.
    pub(super) shrunk: Option<String>,
    pub(super) folder: Option<PathBuf>,
}

/// How a distinct failure compares with the earlier campaign.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    /// It was not in the earlier campaign.
    New,
    /// It was in the earlier campaign, and a run or its tape still fails like this.
    Ongoing,
    /// It was in the earlier campaign, and neither a run nor its tape fails like this any more.
    Fixed,
    /// It was fixed, and has come back.
    Regressed,
}

impl State {
    /// The state after this campaign. `earlier` is its state in the earlier campaign, if it was there.
    fn after(earlier: Option<Self>, is_found: bool) -> Self {
        match (earlier, is_found) {
            (None, _) => Self::New,
            (Some(Self::Fixed), true) => Self::Regressed,
            (Some(_), true) => Self::Ongoing,
            (Some(_), false) => Self::Fixed,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Ongoing => "ongoing",
            Self::Fixed => "fixed",
            Self::Regressed => "regressed",
        }
    }
}

impl DistinctFailure {
    /// True if the failure no longer occurs.
    pub(super) fn is_fixed(&self) -> bool {
        self.state == State::Fixed
    }
}

impl Triage {
    /// Groups the failures of `report`, shrinks the shortest run of each group, and writes the folders.
    ///
    /// `options` are the command-line options that repeat the same runs. `known` are the failures that `--known` lists.
    /// `earlier` is the campaign to compare with: its failures that did not occur this time are checked again. A file
    /// that cannot be written is one of the [`problems`](Self::problems).
    pub(super) fn of<S: Subject>(
        shrinker: &Shrinker<'_, S>,
        report: &CampaignReport,
        known: &[(u64, Failure)],
        options: &str,
        earlier: Option<Self>,
    ) -> Self {
        let Shrinker { session, args, scenario, .. } = shrinker;
        let mut ways = distinct_failures(session, &report.failures, options, earlier.as_ref());
        let known = distinct_failures(session, known, options, earlier.as_ref());
        let mut problems = shrinker.shrink_all(&mut ways);
        for way in earlier.into_iter().flat_map(|earlier| earlier.ways) {
            if !ways.iter().chain(&known).any(|found| found.signature == way.signature) {
                let state = State::after(Some(way.state), still_fails::<S>(&way));
                ways.push(DistinctFailure { state, ..way });
            }
        }
        let (subject, scenario) = (S::NAME.to_owned(), scenario.name.to_owned());
        let mut triage = Self {
            version: session.version.to_owned(),
            subject,
            scenario,
            runs: report.runs,
            ways,
            known,
            problems: Vec::new(),
            file: None,
        };
        if let Some(folder) = &args.out {
            match triage.write(folder) {
                Ok(file) => triage.file = Some(file),
                Err(problem) => problems.push(problem),
            }
        }
        // One cause needs one line.
        if let Some(folder) = args.out.as_ref().filter(|folder| !folder.is_dir()) {
            problems = vec![format!("--out: there is no folder {}, so nothing was written", folder.display())];
        }
        triage.problems = problems;
        triage
    }

    /// Reads the campaign that `--against` names, and creates the folder of `--out`. `fuzz` calls this before it runs
    /// anything. A folder that cannot be created is only a warning, since the results are printed too.
    ///
    /// # Errors
    /// If the folder of `--against` holds no campaign of this subject and scenario. The message is one line.
    pub(super) fn earlier<S: Subject>(args: &FuzzArgs, scenario: &str) -> Result<Option<Self>, String> {
        if let Some(folder) = &args.out
            && let Err(error) = fs::create_dir_all(folder)
        {
            warn(&format!("--out: cannot create the folder {}: {error}", folder.display()));
        }
        args.against.as_deref().map(|folder| Self::read(folder, S::NAME, scenario)).transpose()
    }

    fn read(folder: &Path, subject: &str, scenario: &str) -> Result<Self, String> {
        let own = own_file(folder, subject, scenario);
        let path = if own.exists() { own } else { folder.join(FILE) };
        let at = |problem: String| format!("--against: {}: {problem}", path.display());
        let text = text_file::read(&path)
            .map_err(|error| at(format!("{error}; name a folder that `fuzz --out` has written")))?;
        let earlier: Self = serde_json::from_str(&text).map_err(|error| at(error.to_string()))?;
        if (earlier.subject.as_str(), earlier.scenario.as_str()) != (subject, scenario) {
            return Err(at(format!(
                "this is a campaign of {} in the scenario {}, and cannot be compared with {subject} in {scenario}",
                earlier.subject, earlier.scenario
            )));
        }
        Ok(earlier)
    }

    /// Writes the file, and returns its path.
    fn write(&self, folder: &Path) -> Result<PathBuf, String> {
        let usual = folder.join(FILE);
        let is_of_another = text_file::read(&usual).is_ok_and(|text| {
            serde_json::from_str::<Self>(&text)
                .is_ok_and(|other| (&other.subject, &other.scenario) != (&self.subject, &self.scenario))
        });
        let path = if is_of_another { own_file(folder, &self.subject, &self.scenario) } else { usual };
        let at = |path: &Path, problem: String| format!("--out: cannot write {}: {problem}", path.display());
        fs::create_dir_all(folder).map_err(|error| at(folder, error.to_string()))?;
        let all = Self {
            version: self.version.clone(),
            subject: self.subject.clone(),
            scenario: self.scenario.clone(),
            runs: self.runs,
            ways: [&self.ways[..], &self.known].concat(),
            known: Vec::new(),
            problems: Vec::new(),
            file: None,
        };
        let text = serde_json::to_string_pretty(&all).map_err(|error| at(&path, error.to_string()))?;
        fs::write(&path, text + "\n").map_err(|error| at(&path, error.to_string()))?;
        Ok(path)
    }

    /// The list of distinct failures, for people. Empty if there are none. `shows_states`: with how each compares with
    /// the earlier campaign.
    pub(super) fn text(&self, session: &Session, shows_states: bool) -> String {
        if self.ways.is_empty() {
            return String::new();
        }
        let mut text = "Distinct failures (# stands for any number):\n".to_owned();
        for DistinctFailure { signature, state, shrunk, folder, .. } in &self.ways {
            let state = if shows_states { format!("{:<9}  ", state.name()) } else { String::new() };
            let _ = writeln!(text, "  {state}{signature}");
            if let Some(shrunk) = shrunk {
                let _ = writeln!(text, "    {}", wrapped(shrunk, 4));
            }
            if let Some(folder) = folder {
                let _ = writeln!(text, "    {}/", folder.display());
            }
        }
        if self.ways.iter().any(|way| way.folder.is_some()) {
            let replay = session.replay_tape("FOLDER/tape.json");
            text += &format!("Each folder has a report, a test that replays the shrunk run, and its tape:\n  {replay}");
        }
        text.truncate(text.trim_end().len());
        text
    }
}

/// The distinct ones of these failures, the most frequent first, before they are shrunk.
fn distinct_failures(
    session: &Session,
    failures: &[(u64, Failure)],
    options: &str,
    earlier: Option<&Triage>,
) -> Vec<DistinctFailure> {
    let earlier_state = |signature: &str| {
        earlier.and_then(|earlier| earlier.ways.iter().find(|way| way.signature == signature)).map(|way| way.state)
    };
    let mut groups: BTreeMap<&str, Vec<&(u64, Failure)>> = BTreeMap::new();
    for failing in failures {
        groups.entry(&failing.1.signature).or_default().push(failing);
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, group)| std::cmp::Reverse(group.len()));
    let way = |(signature, group): (&str, Vec<&(u64, Failure)>)| {
        // The run that fails after the fewest events is the easiest to read.
        let (seed, failure) = group.iter().min_by_key(|(_, failure)| failure.event)?;
        Some(DistinctFailure {
            signature: signature.to_owned(),
            state: State::after(earlier_state(signature), true),
            checker: failure.checker.clone(),
            detail: failure.detail.clone(),
            runs: group.len() as u64,
            seed: *seed,
            event: failure.event,
            replay: session.replay(*seed, options),
            shrunk_steps: None,
            shrunk: None,
            folder: None,
        })
    };
    groups.into_iter().filter_map(way).collect()
}

/// The total time for shrinking, unless `--shrink-time` says otherwise.
const DEFAULT_SHRINK_TIME: Duration = Duration::from_secs(10);

impl<S: Subject> Shrinker<'_, S> {
    /// Shrinks as many of `ways` as there is time for, from the first on, and writes the folder of each. Returns what
    /// went wrong.
    fn shrink_all(&self, ways: &mut [DistinctFailure]) -> Vec<String> {
        let Self { args, may_shrink, .. } = self;
        let mut problems = Vec::new();
        if args.no_shrink {
            return problems;
        }
        let started = Instant::now();
        let total = args.shrink_time.unwrap_or(DEFAULT_SHRINK_TIME);
        let count = ways.len() as u32;
        for (way, remaining) in ways.iter_mut().zip((1..=count).rev()) {
            if !may_shrink() {
                way.shrunk = Some("not shrunk: interrupted".to_owned());
                continue;
            }
            if way.checker == "replay" {
                way.shrunk = Some("not shrunk: two runs of this seed differ".to_owned());
                continue;
            }
            let Some(time_left) = total.checked_sub(started.elapsed()) else {
                way.shrunk = Some("not shrunk: the time for all failures was over (--shrink-time)".to_owned());
                continue;
            };
            // Each gets an equal share of the time that is left. What one does not use, the others may.
            let (begun, share) = (Instant::now(), time_left / remaining);
            let may_go_on = || begun.elapsed() < share && may_shrink();
            problems
                .extend(self.shrink(way, &may_go_on).err().map(|problem| format!("a run was not saved: {problem}")));
        }
        problems
    }

    /// Shrinks the shortest run of a distinct failure, and writes its folder.
    fn shrink(&self, way: &mut DistinctFailure, may_go_on: &(dyn Fn() -> bool + Sync)) -> Result<(), String> {
        let Self { session, args, scenario, .. } = self;
        let jobs = args.jobs.map_or_else(processors, usize::from);
        let how = Shrinking { jobs, most_events: u64::MAX, may_go_on };
        let Some(shrunk) = shrink_seed(scenario, way.seed, &how).map_err(|problem| problem.to_string())? else {
            return Ok(());
        };
        way.shrunk_steps = Some(shrunk.steps.1);
        way.shrunk = Some(shrink_summary(&shrunk));
        let folder = match &args.out {
            Some(out) => out.join(run_name(S::NAME, &scenario.folder_label(), way.seed)),
            None => session.environment.run_folder(S::NAME, &scenario.folder_label(), way.seed),
        };
        let replay_tape = session.replay_tape(&folder.join("tape.json").to_string_lossy());
        let page = page_of_seed(scenario, way.seed, &way.replay);
        let original = Original { seed: way.seed, replay: &way.replay, page };
        write_run::<S>(&folder, &shrunk, &original, Some(&replay_tape))?;
        way.folder = Some(folder);
        Ok(())
    }
}

/// The file of a campaign in a folder that has the campaign of another protocol or scenario already.
fn own_file(folder: &Path, subject: &str, scenario: &str) -> PathBuf {
    folder.join(format!("campaign-{}.json", file_name(&format!("{subject}-{scenario}"))))
}

/// The signatures of the distinct failures in the text of a campaign's file, without those that are fixed.
pub(super) fn signatures_in(text: &str) -> Result<Vec<String>, String> {
    let campaign: Triage = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let open = campaign.ways.into_iter().filter(|way| way.state != State::Fixed);
    Ok(open.map(|way| way.signature).collect())
}

/// The signatures of the distinct failures in the campaigns of this folder, without those that are fixed.
///
/// # Errors
/// If the folder has no campaign, or a file is damaged. The message is one line and names the file.
pub(super) fn signatures(folder: &Path) -> Result<Vec<String>, String> {
    let at = |path: &Path, problem: String| format!("{}: {problem}", path.display());
    let entries = fs::read_dir(folder).map_err(|error| at(folder, error.to_string()))?;
    let is_campaign = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name == FILE || name.starts_with("campaign-") && name.ends_with(".json")
    };
    let mut files: Vec<PathBuf> = entries.filter_map(|entry| Some(entry.ok()?.path())).filter(is_campaign).collect();
    files.sort();
    if files.is_empty() {
        return Err(at(
            &folder.join(FILE),
            "there is no such file; name a folder that `fuzz --out` has written".into(),
        ));
    }
    let mut signatures = Vec::new();
    for path in files {
        let text = text_file::read(&path).map_err(|error| at(&path, error.to_string()))?;
        signatures.extend(signatures_in(&text).map_err(|problem| at(&path, problem))?);
    }
    Ok(signatures)
}

/// Whether the tape of an earlier failure still fails in the same way, although no run of this campaign does. A failure
/// without a readable tape counts as fixed.
fn still_fails<S: Subject>(way: &DistinctFailure) -> bool {
    let tape = way.folder.as_ref().and_then(|folder| text_file::read(&folder.join("tape.json")).ok());
    let report = tape.and_then(|tape| replay_tape::<S>(&tape).ok());
    report.and_then(|report| report.failure).is_some_and(|failure| failure.signature == way.signature)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_distinct_failure_is_new_ongoing_fixed_or_regressed() {
        assert_eq!(State::after(None, true), State::New);
        for open in [State::New, State::Ongoing, State::Regressed] {
            assert_eq!(State::after(Some(open), true), State::Ongoing);
            assert_eq!(State::after(Some(open), false), State::Fixed);
        }
        assert_eq!(State::after(Some(State::Fixed), true), State::Regressed);
        assert_eq!(State::after(Some(State::Fixed), false), State::Fixed);
    }
}
