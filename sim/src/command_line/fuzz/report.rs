//! Reports the results of a campaign: the summary, the shrunk failures, the files of `--out`, and the exit code.

use std::cell::RefCell;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use super::args::ReportArgs;
use super::campaign_files::write_page;
use super::document::Document;
use super::page::campaign_page;
use super::summary;
use super::tally::{Group, Tally};
use super::triage::Triage;
use crate::analysis::coverage::states::{self, State};
use crate::analysis::report::active_checkers;
use crate::analysis::report::active_checkers::ActiveCheckers;
use crate::analysis::report::adapter_hints::hints_at;
use crate::analysis::report::conclusion::{Cause, Conclusion, Gap};
use crate::analysis::report::ledger::{Ledger, unserved};
use crate::analysis::run::MAY_NOT_REPLAY;
use crate::analysis::run::{AnyScenario, RunReport, changed_files, check_faults};
use crate::analysis::shrink::claim::Claim;
use crate::analysis::shrink::folder::{ORIGINAL_TAPE, write_tape};
use crate::command_line::args::Target;
use crate::command_line::engine::EngineArgs;
use crate::command_line::exit;
use crate::command_line::interrupts::count_ctrl_c;
use crate::command_line::known::Known;
use crate::command_line::output::{print, print_json, tell, warn};
use crate::command_line::progress::Progress;
use crate::command_line::protocol::{Found, Outcome};
use crate::command_line::session::Session;
use crate::support::outputs::{Place, check_folder};
use sim_engine::base::{Fingerprint, run_name};
use sim_engine::simulator::subject::RealFiles;

/// Everything that a report needs besides the results.
pub(super) struct Reporter<'a> {
    pub(super) session: &'a Session,
    pub(super) args: &'a ReportArgs,
    pub(super) scenario: AnyScenario,
    /// A line about the scenario, or nothing.
    pub(super) note: String,
    /// What `--nodes` and `--faults` have left out of it.
    pub(super) narrowed: Option<String>,
    /// The options that choose the same runs again.
    pub(super) options: String,
    /// The seeds that the campaign is meant to run.
    pub(super) seeds: Range<u64>,
    pub(super) known: Known,
    /// As the sample before the campaign shows them.
    checkers: ActiveCheckers,
    /// The runs of the first seeds, which that sample has made.
    pub(super) first_runs: Vec<(RunReport, Vec<State>)>,
    pub(super) shrinks: bool,
    /// See [`Identity::is_guided`](super::checkpoint::Identity::is_guided).
    pub(super) is_guided: bool,
    /// True if the user has named the only seed, and not just a number of runs.
    pub(super) is_replay: bool,
    /// True with `--forever`.
    pub(super) is_endless: bool,
    /// The shards that have not run all their seeds.
    pub(super) missing: Vec<Missing>,
    /// The shards that another build of the program has run.
    pub(super) other_builds: Vec<u64>,
    /// True if the results are those of shards whose seeds give other plans in this program.
    pub(super) has_other_plans: bool,
    /// Why some seeds were not run.
    pub(super) left_out: Option<Gap>,
    /// `None` unless the subject is real servers.
    pub(super) real_files: Option<Arc<dyn RealFiles>>,
    /// Those of them that have changed since the shards ran.
    pub(super) changed_since_shards: Vec<String>,
    /// Doubts about the shards.
    pub(super) warnings: Vec<String>,
    interrupts: &'static AtomicU8,
}

/// Seeds of a shard that were not run.
#[derive(serde::Serialize)]
pub(super) struct Missing {
    pub(super) shard: u64,
    pub(super) seeds: Range<u64>,
}

/// The runs before a campaign that find the checkers that apply, and mistakes in the subject.
#[derive(Clone, Copy)]
pub(super) enum Sample {
    /// A few seeds. They get a tenth of the time of the campaign, if that is limited.
    Whole(Option<Duration>),
    /// One seed, for a campaign that may end before a whole sample would. [`Reporter::end_sample`] must follow.
    FirstSeed,
}

impl<'a> Reporter<'a> {
    /// Checks the arguments and the scenario, so that a mistake is reported at once and not after hours.
    pub(super) fn new(
        session: &'a Session,
        args: &'a ReportArgs,
        (target, engine): (&Target, &EngineArgs),
        Found { scenario, note, .. }: Found,
        seeds: Range<u64>,
        sample: Sample,
    ) -> Result<Self, String> {
        let scenario = scenario.under(engine.engine()?);
        let known = args.known.read(scenario.source.known.clone())?;
        args.out.as_ref().map_or(Ok(()), |folder| check_folder("--out", folder))?;
        // What one seed lacks says nothing about the scenario.
        if seeds.end.saturating_sub(seeds.start) > 1 {
            check_faults(&scenario)?;
        }
        let mut first_runs = Vec::new();
        let checkers = match sample {
            Sample::Whole(time) if !scenario.subject().platform.is_slow => {
                find_checkers(&scenario, seeds.clone(), time, &mut first_runs)?
            }
            _ => find_checkers(&scenario, seeds.start..seeds.start + 1, None, &mut first_runs)?,
        };
        let (options, interrupts) = (session.options(target, engine), count_ctrl_c()?);
        Ok(Self {
            session,
            args,
            real_files: scenario
                .subject()
                .platform
                .has_kernel
                .then(|| scenario.plan(0).settings.real_files().cloned())
                .flatten(),
            changed_since_shards: Vec::new(),
            scenario,
            note,
            narrowed: target.narrowing.remark(),
            options,
            seeds,
            known,
            checkers,
            first_runs,
            shrinks: !args.no_shrink,
            is_guided: false,
            is_replay: false,
            is_endless: false,
            missing: Vec::new(),
            other_builds: Vec::new(),
            has_other_plans: false,
            left_out: None,
            warnings: Vec::new(),
            interrupts,
        })
    }

    /// Runs the seeds that [`Sample::FirstSeed`] has left out, unless the report does not need them: after a failure, it
    /// does not list the checkers.
    pub(super) fn end_sample(&mut self, tally: &Tally) -> Result<(), String> {
        let (scenario, ActiveCheckers { unanswered, hints, unrepeatable, .. }) = (&self.scenario, &self.checkers);
        match self.known_and_others(tally).1.first() {
            // One run is too little for some warnings, so a whole sample must confirm them.
            Some(Group { seed, failure, .. }) if unanswered.is_none() && hints.is_empty() && unrepeatable.is_none() => {
                let world = scenario.world(*seed).map_err(|problem| problem.to_string())?;
                self.checkers.hints = hints_at(world, failure);
            }
            _ => self.checkers = find_checkers(scenario, self.seeds.clone(), None, &mut Vec::new())?,
        }
        Ok(())
    }

    /// The checkers that have checked the runs of `tally`, and what those runs show.
    fn judge(&self, tally: &Tally, earlier: Option<&Triage>) -> (ActiveCheckers, Conclusion) {
        let (scenario, mut checkers) = (&self.scenario, self.checkers.clone());
        if cfg!(feature = "os") && scenario.subject().platform.is_slow && tally.seed_count() > 0 {
            checkers = ActiveCheckers::of(scenario, tally.seeds.iter().cloned().flatten()).unwrap_or(checkers);
            checkers.unanswered = unserved(scenario.subject(), [tally.requests, tally.reads, tally.writes]);
        }
        checkers.add_totals(&tally.report.totals);
        let (known, others) = self.known_and_others(tally);
        let mut conclusion = Ledger {
            scenario,
            report: &tally.report,
            checkers: &checkers,
            failures: &Vec::from_iter(others.iter().map(|group| &group.failure)),
            known: &Vec::from_iter(known.iter().map(|group| (&group.failure, group.runs))),
            left_out: self.left_out.clone(),
            unfinished: tally.unfinished.len() as u64,
            has_all_counts: !tally.lacks_evidence || tally.requests.0 > 0,
            is_cut: tally.next_seed() < self.seeds.end && !tally.is_endless(),
            is_replay: self.is_replay,
        }
        .conclude();
        let has_open_tapes = earlier.is_some_and(|earlier| earlier.ways.iter().any(|way| !way.is_fixed()));
        if tally.is_endless() && tally.report.runs == 0 && tally.next_seed() >= self.seeds.end && !has_open_tapes {
            let text = "an earlier build has used up the seeds, so nothing was tested. Name another --out";
            conclusion.add_gap(Cause::NothingTested, text.to_owned());
        }
        self.judge_files(&mut conclusion);
        let found: Vec<_> = tally.groups().into_iter().map(|group| &group.failure).collect();
        conclusion.warnings.extend(self.known.warnings(&found).into_iter().chain(self.warnings.clone()));
        for way in earlier.iter().flat_map(|earlier| &earlier.ways) {
            conclusion.warnings.extend(found.iter().filter_map(|failure| failure.renamed_from(&way.signature)));
        }
        (checkers, conclusion)
    }

    /// The real files that have changed since a run of this process read them.
    pub(super) fn changed_files(&self) -> Vec<String> {
        self.real_files.as_ref().map(|files| files.changed()).unwrap_or_default()
    }

    fn judge_files(&self, conclusion: &mut Conclusion) {
        match (&self.changed_since_shards[..], &self.changed_files()[..]) {
            ([], []) => {}
            ([], changed) if self.is_endless => {
                let text = format!("{}, so the campaign has stopped. The same command goes on", changed_files(changed));
                conclusion.add_gap(Cause::ChangedFiles, text);
            }
            ([], changed) => conclusion.warnings.push(format!("{} during the campaign", changed_files(changed))),
            (changed, _) => {
                let text = format!(
                    "{} since the shards ran, so their results are those of other files. Run them again, with \
                     another --out",
                    changed_files(changed)
                );
                conclusion.add_gap(Cause::ChangedFiles, text);
            }
        }
    }

    /// False if only the program of the shards can repeat the example of `group`.
    pub(super) fn can_repeat(&self, group: &Group) -> bool {
        !self.has_other_plans || group.tape.is_some()
    }

    /// Says which checkers were active. `checkers` are those of this program, and another version may have had fewer.
    pub(super) fn checkers_in_words(&self, checkers: &ActiveCheckers, has_names: bool) -> String {
        match self.has_other_plans {
            true => "all results are those of the shards, which do not list their checkers.".to_owned(),
            false => checkers.summary(has_names),
        }
    }

    /// How often the user has pressed Ctrl-C.
    pub(super) fn interrupts(&self) -> u8 {
        self.interrupts.load(Ordering::Relaxed)
    }

    /// The number of failing runs, without those of `--known`.
    pub(super) fn failed(&self, tally: &Tally) -> u64 {
        tally.failed(|failure| !self.known.has(failure))
    }

    /// The distinct failures: those of `--known`, and the others.
    pub(super) fn known_and_others<'t>(&self, tally: &'t Tally) -> (Vec<&'t Group>, Vec<&'t Group>) {
        tally.groups().into_iter().partition(|group| self.known.has(&group.failure))
    }

    /// The folder for the example of `group`.
    pub(super) fn folder_of(&self, group: &Group) -> PathBuf {
        self.place_of(group).path
    }

    fn place_of(&self, group: &Group) -> Place {
        let kind = if self.is_guided { "guided" } else { "earlier" };
        let changed = group.tape.as_ref().map(|tape| format!("-{kind}-{:08x}", Fingerprint::of(tape) as u32));
        let usual = self.usual_folder(group.seed, &changed.unwrap_or_default());
        Claim::of_failure(&self.scenario, &group.failure).folder(&usual)
    }

    /// The folder for the run of `seed`, which fails with `signature`.
    pub(super) fn folder_of_seed(&self, seed: u64, signature: &str) -> PathBuf {
        Claim::of_signature(&self.scenario, signature).folder(&self.usual_folder(seed, "")).path
    }

    /// The folder for a run of `seed`, if nothing is in the way. `suffix` follows the name of the scenario.
    pub(super) fn usual_folder(&self, seed: u64, suffix: &str) -> PathBuf {
        let name = self.scenario.subject().name;
        match &self.args.out {
            // Scripts and earlier campaigns know these folders, so they lack the name of a cluster file.
            Some(out) => out.join(run_name(name, &(self.scenario.engine_label() + suffix), seed)),
            None => self.session.environment.run_folder(name, &(self.scenario.folder_label() + suffix), seed),
        }
    }

    /// Writes the example of `group` as a tape, and returns its path.
    pub(super) fn save_original(&self, group: &Group) -> Result<PathBuf, String> {
        if group.failure.is_preempted {
            return Err(MAY_NOT_REPLAY.to_owned());
        }
        let of_seed = || self.scenario.failing_tape(group.seed, &group.failure.signature).to_json();
        let Place { path: folder, warning } = self.place_of(group);
        // A campaign saves an example several times.
        if let Some(warning) = warning.filter(|_| !folder.exists()) {
            tell(&format!("warning: {warning}"));
        }
        write_tape(&folder, ORIGINAL_TAPE, group.tape.clone().unwrap_or_else(of_seed))
    }

    /// The command that repeats the example of `group`.
    pub(super) fn replay_of(&self, group: &Group) -> String {
        match group.tape {
            None => self.session.replay(group.seed, &self.options),
            Some(_) => self.session.replay_tape(&self.folder_of(group).join(ORIGINAL_TAPE).to_string_lossy()),
        }
    }

    /// Shrinks the failures, and writes their folders and the files of `--out`. `earlier` is the campaign to compare with.
    pub(super) fn write_files(&self, tally: &Tally, earlier: Option<Triage>) -> Triage {
        let (checkers, mut conclusion) = self.judge(tally, earlier.as_ref());
        self.write_files_until(tally, (&checkers, &mut conclusion), earlier, 1)
    }

    /// Shrinking ends with Ctrl-C number `interrupts`. The conclusion gets the earlier failures that still count.
    fn write_files_until(
        &self,
        tally: &Tally,
        (checkers, conclusion): (&ActiveCheckers, &mut Conclusion),
        earlier: Option<Triage>,
        interrupts: u8,
    ) -> Triage {
        let write = |triage: &Triage, conclusion: &Conclusion| {
            write_page(triage.file.as_ref()?, &campaign_page(self, tally, checkers, conclusion, triage)).err()
        };
        let may_shrink = &|| self.interrupts() < interrupts;
        let mut triage = Triage::of(self, tally, earlier, may_shrink, &|draft| drop(write(draft, conclusion)));
        for failure in &triage.unfixed {
            match tally.is_endless() {
                true => conclusion.add_failure(failure),
                false => conclusion.warnings.push(format!("--against: a tape still fails: {}", failure.signature)),
            }
        }
        triage.problems.extend(write(&triage, conclusion));
        triage
    }

    /// Ends the command. `problems` are files that could not be written.
    pub(super) fn conclude(&self, tally: &Tally, earlier: Option<Triage>, mut problems: Vec<String>) -> Outcome {
        let was_interrupted = self.interrupts() > 0;
        let (checkers, mut conclusion) = self.judge(tally, earlier.as_ref());
        if !self.args.json {
            // Shrinking takes a while, and nobody should wait for the results of the campaign until then.
            problems.extend(print(&summary::text(self, tally, &checkers, &conclusion)).err());
        }
        let triage =
            self.write_files_until(tally, (&checkers, &mut conclusion), earlier, 1 + u8::from(was_interrupted));
        if self.args.json {
            conclusion.warnings.iter().for_each(|warning| warn(warning));
            problems.extend(print_json(&Document::new(self, tally, &checkers, &conclusion, &triage)).err());
        } else if !triage.ways.is_empty() {
            problems.extend(print(&format!("\n{}", triage.text(self.session))).err());
        }
        problems.extend(triage.problems);
        exit::conclude(exit::of(&conclusion), &problems)
    }
}

/// The checkers that apply, as the first of `seeds` show. The runs get a tenth of `time`. Those that the campaign would
/// make too are added to `first_runs`.
fn find_checkers(
    scenario: &AnyScenario,
    seeds: Range<u64>,
    time: Option<Duration>,
    first_runs: &mut Vec<(RunReport, Vec<State>)>,
) -> Result<ActiveCheckers, String> {
    let (started, progress) = (Instant::now(), RefCell::new(Progress::new()));
    let has_time = |seed: &u64| {
        progress.borrow_mut().show(|| format!("seed {seed:#x}: finding the checkers that apply"));
        *seed == seeds.start || time.is_none_or(|time| started.elapsed() < (time / 10).max(Duration::from_secs(1)))
    };
    let (mut sample, mut rest) = (active_checkers::Sample::default(), seeds.clone().take_while(has_time));
    while sample.wants_run(scenario)
        && let Some(seed) = rest.next()
        && let Ok(run) = states::of_seed_and(scenario, seed, &mut |world, nodes| sample.offer(world, nodes, seed))
    {
        first_runs.push(run);
    }
    let made = seeds.start + first_runs.len() as u64;
    let mut seeds = seeds.clone().take_while(|seed| *seed < made || has_time(seed));
    let checkers = ActiveCheckers::with_sample(scenario, &mut seeds, sample);
    progress.borrow_mut().clear();
    checkers.map_err(|problem| problem.to_string())
}
