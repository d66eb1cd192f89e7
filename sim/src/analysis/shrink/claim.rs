//! Finds the folder for the files of a failure: one that is free, or that has an earlier version of the same files.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::AnyShrunk;
use super::folder::{DISKS, ORIGINAL_PAGE, ORIGINAL_TAPE, ORIGINAL_TEXT, REPORT, TAPE, file_names};
use crate::analysis::run::AnyScenario;
use crate::stored::tape::AnyTape;
use crate::support::checksums::is_unchanged;
use crate::support::outputs::{Obstacle, Place, Reason, choose, has_entries, head_of, is_same_file, obstacle_at};
use sim_engine::base::parse_seed;
use sim_engine::base::private_paths::{HOME, PROJECT, hide, home, project};
use sim_engine::model::findings::Failure;
use sim_engine::simulator::subject::SubjectInfo;

/// What tells the files of one failure from those of all others.
pub(crate) struct Claim<'a> {
    pub(crate) subject: &'a SubjectInfo,
    pub(crate) scenario: &'a str,
    /// The cluster file of real servers.
    pub(crate) cluster: Option<PathBuf>,
    pub(crate) signature: &'a str,
    /// With this, the signatures that earlier versions gave it count too.
    pub(crate) failure: Option<&'a Failure>,
    /// For a folder whose name has no seed: the seeds by which the run is known, and the command that replays it. One
    /// of these must be in the report.
    pub(crate) run: Option<(&'a [u64], &'a str)>,
    /// The files that the command reads.
    pub(crate) in_use: &'a [&'a Path],
}

impl<'a> Claim<'a> {
    pub(crate) fn of_signature(scenario: &'a AnyScenario, signature: &'a str) -> Self {
        let (subject, cluster) = (scenario.subject(), cluster_of(scenario));
        Self { subject, scenario: scenario.name, cluster, signature, failure: None, run: None, in_use: &[] }
    }

    pub(crate) fn of_failure(scenario: &'a AnyScenario, failure: &'a Failure) -> Self {
        Self { failure: Some(failure), ..Self::of_signature(scenario, &failure.signature) }
    }

    /// For the failure that `tape` expects.
    pub(crate) fn of_tape(tape: &'a AnyTape) -> Self {
        let (subject, scenario, cluster) =
            (tape.subject(), tape.scenario.as_str(), tape.plan.settings.cluster_file().map(Path::to_owned));
        Self { subject, scenario, cluster, signature: &tape.expects, failure: None, run: None, in_use: &[] }
    }

    /// The `usual` folder, or a numbered one beside it.
    pub(crate) fn folder(&self, usual: &Path) -> Place {
        choose(usual, usual, false, &|folder| self.obstacle_in(folder))
    }

    /// The folder that the user has `named`, or else one in it.
    #[cfg(any(feature = "command-line", feature = "proptest"))]
    pub(crate) fn named_folder(&self, named: &Path, inner: &str) -> Place {
        choose(named, &named.join(inner), false, &|folder| self.obstacle_in(folder))
    }

    /// A file in `folder` that the files of this failure must not replace.
    pub(crate) fn obstacle_in(&self, folder: &Path) -> Option<Obstacle> {
        if !folder.is_dir() {
            return folder.exists().then(|| Obstacle(folder.to_owned(), Reason::OtherContent));
        }
        let report = Some(folder.join(REPORT)).filter(|file| file.is_file()).and_then(|file| head_of(&file));
        let report = report.and_then(|text| text.parse::<Value>().ok());
        let has_original = folder.join(ORIGINAL_TAPE).exists();
        let check_kind = |name, text: &str| match (name, &report) {
            (ORIGINAL_TAPE, _) | (TAPE, Some(_)) => self.check_tape(text),
            (ORIGINAL_PAGE, None) if has_original => None,
            (ORIGINAL_TEXT, _) => None,
            (_, None) => Some(Reason::OtherContent),
            (REPORT, Some(report)) => self.check_report(report),
            _ => None,
        };
        // Without a checksum, nobody knows whether a file was edited.
        let check = |name, text: &str| {
            check_kind(name, text).or_else(|| Reason::OtherContent.unless(is_unchanged(&folder.join(name))))
        };
        // No command that reads the original tape also writes it.
        let is_safe = |name| name == ORIGINAL_TAPE && self.in_use.iter().any(|it| is_same_file(it, &folder.join(name)));
        let mut names = file_names().filter(|name| !is_safe(*name));
        names.find_map(|name| obstacle_at(&folder.join(name), self.in_use, &|text| check(name, text))).or_else(|| {
            let disks = folder.join(DISKS);
            (self.subject.platform.has_kernel && has_entries(&disks) && !is_unchanged(&disks))
                .then_some(Obstacle(disks, Reason::OtherContent))
        })
    }

    /// Why a file with this text must stay, unless it is a tape of this failure.
    pub(crate) fn check_tape(&self, text: &str) -> Option<Reason> {
        let tape = text.parse::<Value>().unwrap_or_default();
        let files = cluster_file(&tape["plan"]["settings"]).zip(self.cluster.as_ref());
        let is_same_cluster = files.is_none_or(|(stored, own)| is_same_input(&stored, own));
        self.check_failure(&tape, &tape["expects"]).or(Reason::OtherFailure.unless(is_same_cluster))
    }

    fn check_report(&self, report: &Value) -> Option<Reason> {
        let seed = report["seed"].as_str().and_then(|seed| parse_seed(seed).ok());
        let has_command = |replay| report["replay"].as_str().map(hide) == Some(hide(replay));
        let is_same_run = self
            .run
            .is_none_or(|(seeds, replay)| seed.is_some_and(|seed| seeds.contains(&seed)) || has_command(replay));
        self.check_failure(report, &report["failure"]["signature"]).or(Reason::OtherFailure.unless(is_same_run))
    }

    /// `stored` is a tape or a report.
    fn check_failure(&self, stored: &Value, signature: &Value) -> Option<Reason> {
        let Some((scenario, signature)) = stored["scenario"].as_str().zip(signature.as_str()) else {
            return Some(Reason::OtherContent);
        };
        Reason::OtherFailure.unless(
            stored["subject"] == self.subject.name
                && scenario == self.scenario
                && (signature == self.signature || self.failure.is_some_and(|it| it.has_signature(signature))),
        )
    }
}

/// Replaces `shrunk` with the run that its `folder` already has, if that is shorter and still fails in the same way.
/// Then returns a warning. The folder must have no obstacle.
pub(crate) fn keep_shorter(folder: &Path, shrunk: &mut AnyShrunk) -> Option<String> {
    let text_of = |name| Some(folder.join(name)).filter(|file| file.is_file()).and_then(|file| head_of(&file));
    let (report, subject) = (text_of(REPORT)?.parse::<Value>().ok()?, shrunk.tape.subject());
    let tape = AnyTape::from_json(subject, &text_of(TAPE)?).ok()?;
    let (steps, tries) = (report["steps"].as_u64()? as usize, report["tries"].as_u64()?);
    let counts_steps = subject.platform.shrinks_steps && !shrunk.failure.code.is_failure_to_recover();
    let faults = |tape: &AnyTape| (!counts_steps).then(|| tape.plan.fault_count());
    // A tape contains its cluster file, and would hide a later edit of that.
    let modified = |file: &Path| fs::metadata(file).and_then(|found| found.modified()).ok();
    let is_outdated = tape.plan.settings.cluster_file().is_some_and(|it| modified(it) > modified(&folder.join(REPORT)));
    let is_shorter = (faults(&tape), steps) < (faults(&shrunk.tape), shrunk.steps.1);
    if !is_shorter || is_outdated || tape.label() != shrunk.tape.label() {
        return None;
    }
    let failure = tape.run_once().ok()?.failure.filter(|failure| failure.signature == shrunk.failure.signature)?;
    let (tape, is_done) = (AnyTape { expects: failure.signature.clone(), ..tape }, report["is_minimal"] == true);
    let (is_cut, original) = (shrunk.is_cut && !is_done, shrunk.original.take());
    *shrunk = AnyShrunk { tape, failure, steps: (shrunk.steps.0, steps), tries, is_done, is_cut, original };
    Some(format!("keeping {}, which is shorter than the new result and still fails", folder.join(TAPE).display()))
}

/// The cluster file from which a scenario of real servers was read.
pub(crate) fn cluster_of(scenario: &AnyScenario) -> Option<PathBuf> {
    scenario.subject().platform.has_kernel.then(|| scenario.plan(0).settings.cluster_file().map(Path::to_owned))?
}

/// The cluster file that the `settings` of a tape name. Early tapes name none.
fn cluster_file(settings: &Value) -> Option<PathBuf> {
    let mut dir = settings["dir"].as_str()?.replace(PROJECT, &project().to_string_lossy());
    dir = dir.replace(HOME, &home().unwrap_or_default().to_string_lossy());
    Some(Path::new(&dir).join(settings["origin"]["file"].as_str()?))
}

/// True if a result that was made from the `stored` file is one of `own`. A file that has moved is still the same.
pub(crate) fn is_same_input(stored: &Path, own: &Path) -> bool {
    stored.file_name() == own.file_name() && (!stored.exists() || is_same_file(stored, own))
}
