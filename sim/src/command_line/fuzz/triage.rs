//! Sorts the failures of a campaign: one entry for each distinct failure, with its shortest run, shrunk. Compares them
//! with an earlier campaign.
//!
//! Failures are distinct if their signatures differ.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::campaign_files::{self, FILE};
use super::report::Reporter;
use super::shrinking::{remove_example, write_folders};
use super::summary::fitted;
use super::tally::{Group, Tally};
use crate::analysis::report::nearby::{Doubts, Search};
use crate::analysis::run::AnyScenario;
use crate::analysis::shrink::claim::{Claim, cluster_of, is_same_input};
use crate::analysis::shrink::folder::{ORIGINAL_TAPE, TAPE};
use crate::command_line::files::at;
use crate::command_line::output::warn;
use crate::command_line::session::Session;
use crate::interfaces::cargo_test::updating::update;
use crate::stored::tape::{AnyTape, Evidence};
use crate::support::text_file;
use sim_engine::base::private_paths::{from_project, hide, in_project};
use sim_engine::base::sort_by_key;
use sim_engine::model::findings::Failure;
use sim_engine::simulator::subject::TapePaths;

/// The distinct failures of a subject in a scenario: the content of [`FILE`].
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Triage {
    version: String,
    subject: String,
    scenario: String,
    /// See [`files_of`]. Early versions do not write it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    files: Vec<String>,
    runs: u64,
    pub(super) ways: Vec<DistinctFailure>,
    /// The known failures that occurred (`--known`). The file lists them too, so that it can be the next `--known`.
    #[serde(skip)]
    pub(super) known: Vec<DistinctFailure>,
    /// The earlier failures that no new run had, and whose example still fails.
    #[serde(skip)]
    pub(super) unfixed: Vec<Failure>,
    /// True if reports say how each failure compares with the earlier campaign.
    #[serde(skip)]
    pub(super) compares: bool,
    /// What went wrong while the files were written. The results do not depend on it.
    #[serde(skip)]
    pub(super) problems: Vec<String>,
    /// The file that this was written to. `None` without `--out`, or if it could not be written.
    #[serde(skip)]
    pub(super) file: Option<PathBuf>,
}

/// A distinct failure.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DistinctFailure {
    pub(super) signature: String,
    pub(super) state: State,
    pub(super) checker: String,
    pub(super) detail: String,
    /// How many runs failed like this, in the last campaign in which any did.
    pub(super) runs: u64,
    /// The run of that campaign which failed after the fewest events, and the number of these events.
    pub(super) seed: u64,
    event: u64,
    pub(super) replay: String,
    /// True if only the program of the shards draws the plan of that run, so that it has no tape.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) other_plan: bool,
    /// The deliveries, timeouts, faults and client requests of the shrunk run.
    pub(super) shrunk_steps: Option<usize>,
    /// How far shrinking got, as a sentence for people.
    pub(super) shrunk: Option<String>,
    pub(super) folder: Option<PathBuf>,
    /// The tape of the run before shrinking.
    #[serde(skip)]
    pub(super) original: Option<PathBuf>,
    /// Why its tape cannot show a fix.
    #[serde(skip)]
    pub(super) doubt: Option<String>,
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
    /// It was in the earlier campaign and did not occur, but its tape gives too little evidence of a fix.
    Inconclusive,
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
            Self::Inconclusive => "inconclusive",
        }
    }
}

impl DistinctFailure {
    /// The failure of `group`, before it is shrunk.
    fn new(reporter: &Reporter<'_>, group: &Group, state: State) -> Self {
        let Group { runs, seed, failure, .. } = group;
        Self {
            signature: failure.signature.clone(),
            state,
            checker: failure.checker.clone(),
            detail: failure.detail.clone(),
            runs: *runs,
            seed: *seed,
            event: failure.event,
            replay: reporter.replay_of(group),
            other_plan: !reporter.can_repeat(group),
            shrunk_steps: None,
            shrunk: None,
            folder: None,
            original: None,
            doubt: None,
        }
    }

    /// True if the failure occurs now, and did not in the earlier campaign.
    pub(super) fn is_news(&self) -> bool {
        matches!(self.state, State::New | State::Regressed)
    }

    /// True if the failure no longer occurs.
    pub(super) fn is_fixed(&self) -> bool {
        self.state == State::Fixed
    }
}

impl Triage {
    /// Lists the distinct failures of `tally`, shrinks them while `may_shrink`, and writes the files.
    ///
    /// `earlier` is the campaign to compare with: its failures that did not occur this time are checked again. A file
    /// that cannot be written is one of the [`problems`](Self::problems). `on_draft` is called if a first version
    /// of the file is written before shrinking.
    pub(super) fn of(
        reporter: &Reporter<'_>,
        tally: &Tally,
        earlier: Option<Self>,
        may_shrink: &dyn Fn() -> bool,
        on_draft: &dyn Fn(&Self),
    ) -> Self {
        let Reporter { session, args, scenario, .. } = reporter;
        let is_endless = tally.is_endless();
        // An endless campaign updates its own list. What is new stays new until the process ends.
        let last_file = earlier.as_ref().and_then(|earlier| earlier.file.clone());
        let is_update = last_file.is_some();
        let state_after = |before: Option<&DistinctFailure>, is_found| match before {
            Some(before) if is_update && is_found && before.is_news() => before.state,
            _ => State::after(before.map(|way| way.state), is_found),
        };
        let way_of = |group: &&Group| {
            let mut ways = earlier.iter().flat_map(|earlier| &earlier.ways);
            let before = ways.find(|way| group.failure.has_signature(&way.signature));
            let state = state_after(before, true);
            // An endless campaign shrinks each example once.
            let folder = is_endless.then(|| reporter.folder_of(group)).filter(|folder| folder.join(TAPE).exists());
            let has_folder = |way: &&DistinctFailure| {
                folder.is_some() && (way.seed, way.event) == (group.seed, group.failure.event) && way.folder.is_some()
            };
            let way = DistinctFailure::new(reporter, group, state);
            match before.filter(has_folder) {
                Some(before) => {
                    DistinctFailure { shrunk_steps: before.shrunk_steps, shrunk: before.shrunk.clone(), folder, ..way }
                }
                None => way,
            }
        };
        let (known, others) = reporter.known_and_others(tally);
        let failures: Vec<_> = known.iter().chain(&others).map(|group| group.failure.clone()).collect();
        if !is_endless {
            warn_of_dropped(reporter, &failures, earlier.as_ref());
        }
        let known: Vec<_> = known.iter().map(way_of).collect();
        let mut ways: Vec<_> = others.iter().map(way_of).collect();
        let with = |ways| Self {
            version: session.version.to_owned(),
            subject: scenario.subject().name.to_owned(),
            scenario: scenario.name.to_owned(),
            files: files_of(reporter),
            runs: tally.report.runs,
            compares: args.against.is_some() || is_endless,
            unfixed: Vec::new(),
            ways,
            known: known.clone(),
            problems: Vec::new(),
            file: None,
        };
        // The process may be killed while it shrinks. An endless campaign has its checkpoint for that.
        if let Some(folder) = args.out.as_ref().filter(|_| !is_endless && !ways.is_empty()) {
            let is_absent = |way: &&DistinctFailure| !failures.iter().any(|it| it.has_signature(&way.signature));
            let absent = earlier.iter().flat_map(|earlier| &earlier.ways).filter(is_absent);
            let draft = with(ways.iter().chain(absent).cloned().collect());
            let file = campaign_files::to_write(folder, reporter).path;
            if draft.write(&file, args.known.includes(&file)).is_ok() {
                on_draft(&Self { file: Some(file), ..draft });
            }
        }
        let mut problems = write_folders(reporter, others.into_iter().zip(&mut ways).collect(), may_shrink);
        let folder_of = |way: &DistinctFailure| {
            way.folder.clone().unwrap_or_else(|| reporter.folder_of_seed(way.seed, &way.signature))
        };
        let earlier_cluster = earlier.as_ref().and_then(|earlier| earlier.files.first()).map(|file| in_project(file));
        let (mut unfixed, mut replaced) = (Vec::new(), Vec::new());
        for way in earlier.into_iter().flat_map(|earlier| earlier.ways) {
            let renamed = failures.iter().find(|failure| failure.has_signature(&way.signature));
            let signature = renamed.map_or(&way.signature, |failure| &failure.signature);
            if let Some(found) = ways.iter().chain(&known).find(|found| found.signature == *signature) {
                let has_no_less = found.folder.is_some() || way.folder.is_none();
                let is_unchanged =
                    |old: &PathBuf| Claim::of_signature(scenario, &way.signature).obstacle_in(old).is_none();
                // The example of a seed that this campaign has not run is the result of another.
                let is_own = is_endless && (reporter.seeds.start..tally.next_seed()).contains(&way.seed);
                replaced.extend((is_own && has_no_less).then(|| folder_of(&way)).filter(is_unchanged));
                continue;
            }
            let folder = folder_in_against(reporter, &way, earlier_cluster.clone()).unwrap_or_else(|| folder_of(&way));
            let (failure, doubt) = match check_again(reporter, &way, &folder, may_shrink) {
                Ok(failure) => (failure, None),
                Err(doubt) => (None, (!way.is_fixed()).then_some(doubt)),
            };
            let state = if doubt.is_some() { State::Inconclusive } else { state_after(Some(&way), failure.is_some()) };
            ways.push(DistinctFailure { state, doubt, ..way });
            unfixed.extend(failure.filter(|failure| !reporter.known.has(failure)));
        }
        replaced.retain(|old| ways.iter().chain(&known).all(|way| folder_of(way) != *old));
        replaced.iter().for_each(|old| remove_example(old));
        let mut triage = Self { unfixed, ..with(ways) };
        if let Some(folder) = &args.out {
            let place = campaign_files::to_write(folder, reporter);
            let file = if last_file.as_ref() == Some(&place.path) { place.path } else { place.announce() };
            match triage.write(&file, args.known.includes(&file)) {
                Ok(()) => triage.file = Some(file),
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

    /// True if it has the same subject, scenario and files as the campaign of `reporter`.
    pub(super) fn is_of(&self, reporter: &Reporter<'_>) -> bool {
        let (Reporter { session, scenario, .. }, own) = (reporter, files_of(reporter));
        let has_same_files = if self.files.is_empty() {
            // In the campaigns of early versions, only the commands name the files.
            session.files.0.iter().filter_map(|(_, path)| path.file_name()).all(|name| {
                let spellings = [' ', '/', '\'', '='].map(|before| format!("{before}{}", name.display()));
                self.ways.iter().all(|way| spellings.iter().any(|name| way.replay.contains(name)))
            })
        } else {
            self.has_files(&own)
        };
        self.subject == scenario.subject().name && self.scenario == scenario.name && has_same_files
    }

    fn has_files(&self, files: &[String]) -> bool {
        let mut pairs = self.files.iter().zip(files);
        self.files.len() == files.len() && pairs.all(|(own, other)| is_same_input(&in_project(own), &in_project(other)))
    }

    /// True if both have the same subject, scenario and files.
    fn is_same_campaign(&self, other: &Self) -> bool {
        self.subject == other.subject && self.scenario == other.scenario && self.has_files(&other.files)
    }

    fn parse(text: &str) -> Result<Self, String> {
        crate::support::check_depth(text)?;
        serde_json::from_str(text).map_err(|error| error.to_string())
    }

    /// The signatures of the failures that are not fixed.
    fn open_signatures(&self) -> impl Iterator<Item = String> {
        self.ways.iter().filter(|way| !way.is_fixed()).map(|way| way.signature.clone())
    }

    /// Reads the campaign that `--against` names. `fuzz` calls this before it runs anything.
    ///
    /// # Errors
    /// If the folder of `--against` holds no campaign of this subject and scenario. The message is one line.
    pub(super) fn earlier(reporter: &Reporter<'_>) -> Result<Option<Self>, String> {
        let file = reporter.args.against.as_deref().map(|folder| campaign_files::to_compare_with(folder, reporter));
        let earlier = file.map(|file| Self::read(&file, &reporter.scenario));
        earlier.transpose().map_err(|problem| format!("--against: {problem}"))
    }

    /// Reads the campaign of `reporter` in `folder`. `None` if it has none.
    pub(super) fn read_if_there(folder: &Path, reporter: &Reporter<'_>) -> Result<Option<Self>, String> {
        let file = campaign_files::latest(folder, reporter);
        let mut earlier = file.map(|file| Self::read(&file, &reporter.scenario)).transpose()?;
        // The user may have moved the folder, or may name it from another place.
        for run in earlier.iter_mut().flat_map(|earlier| &mut earlier.ways).filter_map(|way| way.folder.as_mut()) {
            *run = folder.join(run.file_name().unwrap_or_default());
        }
        Ok(earlier)
    }

    fn read(path: &Path, scenario: &AnyScenario) -> Result<Self, String> {
        let (subject, scenario) = (scenario.subject().name, scenario.name);
        let at = |problem: String| format!("{}: {problem}", path.display());
        let text = text_file::read_json(path)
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

    /// Writes the file. If it `is_known`, it is an input of the campaign, and keeps the failures that did not occur.
    fn write(&self, path: &Path, is_known: bool) -> Result<(), String> {
        let mut ways = [&self.ways[..], &self.known].concat();
        let before = is_known.then(|| serde_json::from_str::<Self>(&text_file::read(path).ok()?).ok()).flatten();
        for way in before.into_iter().flat_map(|before| before.ways) {
            if ways.iter().all(|other| other.signature != way.signature) {
                ways.push(way);
            }
        }
        let all = Self {
            version: self.version.clone(),
            subject: self.subject.clone(),
            scenario: self.scenario.clone(),
            files: self.files.clone(),
            runs: self.runs,
            compares: false,
            unfixed: Vec::new(),
            ways,
            known: Vec::new(),
            problems: Vec::new(),
            file: None,
        };
        let text = serde_json::to_string_pretty(&all)
            .map_err(|error| format!("--out: cannot write {}: {error}", path.display()));
        campaign_files::write_results(path, &hide(&(text? + "\n")))
    }

    /// The list of distinct failures, for people. Empty if there are none.
    pub(super) fn text(&self, session: &Session) -> String {
        if self.ways.is_empty() {
            return String::new();
        }
        let mut text = match self.unfixed.len() {
            0 => String::new(),
            count => format!("Earlier failures whose example still FAILED: {count}.\n\n"),
        };
        text += "Distinct failures:\n";
        for DistinctFailure { signature, state, shrunk, folder, doubt, .. } in &self.ways {
            let state = if self.compares { format!("{:<9}  ", state.name()) } else { String::new() };
            let _ = writeln!(text, "  {state}{signature}");
            for remark in shrunk.iter().chain(doubt) {
                let _ = writeln!(text, "    {}", fitted(remark, 4));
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
        // After a blank line, since the list of `--no-shrink` is a file for `--known` as it is.
        let mut heading = "\n\nThe tapes of the failures that are not shrunk:";
        for tape in self.ways.iter().filter(|way| way.folder.is_none()).filter_map(|way| way.original.as_ref()) {
            let _ = write!(text, "{}\n  {}", std::mem::take(&mut heading), tape.display());
        }
        text
    }
}

/// The files that the scenario is drawn from: the cluster file of real servers, or those of options such as `--conf`.
/// Their paths begin at the root of the checkout. Up to version 0.2.0, they are absolute.
fn files_of(Reporter { session, scenario, .. }: &Reporter<'_>) -> Vec<String> {
    let stored = |path: &PathBuf| from_project(&std::path::absolute(path).unwrap_or_default()).display().to_string();
    match cluster_of(scenario) {
        Some(file) => vec![stored(&file)],
        None => session.files.0.iter().map(|(_, path)| stored(path)).collect(),
    }
}

/// A campaign replaces the list of an earlier one in its `--out`. This names each open failure that is thus dropped:
/// it is not among the new `failures`, nor in the campaign that they are `compared` with.
fn warn_of_dropped(reporter: &Reporter<'_>, failures: &[Failure], compared: Option<&Triage>) {
    let Some(out) = &reporter.args.out else { return };
    let is_kept = |way: &DistinctFailure| {
        failures.iter().any(|failure| failure.has_signature(&way.signature))
            || compared.is_some_and(|compared| compared.ways.iter().any(|other| other.signature == way.signature))
    };
    let replaced = Triage::read(&campaign_files::to_write(out, reporter).path, &reporter.scenario).ok();
    for way in replaced.iter().flat_map(|replaced| &replaced.ways).filter(|way| !way.is_fixed() && !is_kept(way)) {
        let (out, DistinctFailure { checker, replay, .. }) = (out.display(), way);
        warn(&format!(
            "this campaign replaces one in {out}, and has not checked its failure of {checker}. That run stays: \
             `{replay}`. With --against {out}, a campaign checks such failures and keeps them"
        ));
    }
}

/// The signatures of the distinct failures in the text of a campaign's file, without those that are fixed.
pub(in crate::command_line) fn signatures_in(text: &str) -> Result<Vec<String>, String> {
    Ok(Triage::parse(text)?.open_signatures().collect())
}

/// The signatures of the distinct failures in the campaigns of this folder, without those that are fixed. If the user
/// has edited the file of a campaign, its later results do not count: they would bring back what the user has removed.
///
/// # Errors
/// If the folder has no campaign, or a file is damaged. The message is one line and names the file.
pub(in crate::command_line) fn signatures(folder: &Path) -> Result<Vec<String>, String> {
    let at = |path: &Path, problem: String| format!("{}: {problem}", path.display());
    let entries = fs::read_dir(folder).map_err(|error| at(folder, error.to_string()))?;
    let is_campaign = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name == FILE || name.starts_with("campaign-") && name.ends_with(".json")
    };
    let mut files: Vec<PathBuf> = entries.filter_map(|entry| Some(entry.ok()?.path())).filter(is_campaign).collect();
    sort_by_key(&mut files, Clone::clone);
    if files.is_empty() {
        return Err(at(
            &folder.join(FILE),
            "there is no such file; name a folder that `fuzz --out` has written".into(),
        ));
    }
    let (mut edited, mut others) = (Vec::new(), Vec::new());
    for path in files {
        let text = text_file::read(&path).map_err(|error| at(&path, error.to_string()))?;
        let campaign = Triage::parse(&text).map_err(|problem| at(&path, problem))?;
        let list = if campaign_files::is_users(&path) { &mut edited } else { &mut others };
        list.push(campaign);
    }
    others.retain(|other| !edited.iter().any(|edited| edited.is_same_campaign(other)));
    Ok(edited.iter().chain(&others).flat_map(Triage::open_signatures).collect())
}

/// The folder of an earlier failure in that of `--against` or of an endless campaign, which the user may have moved.
/// `cluster` is the cluster file of that campaign.
fn folder_in_against(reporter: &Reporter<'_>, way: &DistinctFailure, cluster: Option<PathBuf>) -> Option<PathBuf> {
    let moved =
        |folder: &Path| Some(reporter.args.against.as_ref().or(reporter.args.out.as_ref())?.join(folder.file_name()?));
    let folder = match &way.folder {
        Some(folder) => moved(folder)?,
        None => {
            let claim = Claim { cluster, ..Claim::of_signature(&reporter.scenario, &way.signature) };
            let usual = claim.folder(&moved(&reporter.usual_folder(way.seed, ""))?).path;
            // Options such as `--nodes` are in the name of the folder, and that campaign may have had other ones.
            let is_its = |folder: &PathBuf| {
                folder.to_string_lossy().ends_with(&format!("-{:#x}", way.seed))
                    && text_file::read(&folder.join(ORIGINAL_TAPE)).is_ok_and(|tape| claim.check_tape(&tape).is_none())
            };
            match usual.exists() {
                true => usual,
                false => fs::read_dir(usual.parent()?).ok()?.flatten().map(|it| it.path()).filter(is_its).min()?,
            }
        }
    };
    folder.exists().then_some(folder)
}

/// Looks for an earlier failure with the tape in its `folder`, or else with its seed. `None` if it is fixed.
///
/// # Errors
/// Why it is neither found nor known to be fixed.
fn check_again(
    Reporter { session, args, scenario, .. }: &Reporter<'_>,
    way: &DistinctFailure,
    folder: &Path,
    may_go_on: &dyn Fn() -> bool,
) -> Result<Option<Failure>, String> {
    let file = folder.join(if way.folder.is_some() { TAPE } else { ORIGINAL_TAPE });
    let (mut tape, mut recorded) = if file.exists() {
        let paths = TapePaths { tape: None, cluster: session.files.get(scenario.subject().name) };
        let json = text_file::read(&file).map_err(at(&file))?;
        let tape = AnyTape::from_json_at(scenario.subject(), &json, paths).map_err(at(&file))?;
        (AnyTape { expects: way.signature.clone(), ..tape }, Evidence::read(&json).map_err(at(&file))?)
    } else if way.other_plan {
        return Err("it has no tape, and its seed gives another run in this program".to_owned());
    } else {
        (scenario.failing_tape(way.seed, &way.signature), None)
    };
    let changes = update(&mut tape, &mut recorded).map_err(at(&file))?;
    let doubts = Doubts::of(&tape, recorded.as_ref(), Search { jobs: args.jobs(), may_go_on, ..Search::USUAL })
        .map_err(at(&file))?;
    match doubts.failure() {
        Some(failure) if failure.has_signature(&way.signature) => {
            failure.renamed_from(&way.signature).inspect(|warning| warn(warning));
            Ok(Some(failure.clone()))
        }
        Some(other) => Err(format!("its run now ends with another failure: {}", other.signature)),
        None => changes.judge(doubts.conclusion(&tape)).gaps.pop().map_or(Ok(None), |gap| Err(gap.text)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_distinct_failure_is_new_ongoing_fixed_or_regressed() {
        assert_eq!(State::after(None, true), State::New);
        for open in [State::New, State::Ongoing, State::Regressed, State::Inconclusive] {
            assert_eq!(State::after(Some(open), true), State::Ongoing);
            assert_eq!(State::after(Some(open), false), State::Fixed);
        }
        assert_eq!(State::after(Some(State::Fixed), true), State::Regressed);
        assert_eq!(State::after(Some(State::Fixed), false), State::Fixed);
    }
}
