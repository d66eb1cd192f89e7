//! Fuzzes a program that has a bug in it, and measures how soon the bug shows.

use std::collections::BTreeMap;
use std::io::Read;
use std::ops::Range;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::bugs::Header;
use super::show_progress;

/// The most time that a program may take to answer. A bug can make the code loop for ever.
const TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// The most steps that a shrunk run may have to be easy to read. If it has more, other failing runs are shrunk too.
pub(super) const READABLE_STEPS: u64 = 20;
/// The most failing runs that are shrunk for a bug, beginning with the shortest.
pub(super) const MAX_SHRUNK: usize = 4;

/// What to run each program with.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Trial {
    pub(super) seeds: Range<u64>,
    /// No new seed is started after this many events in all runs together.
    pub(super) budget_events: u64,
    /// No new seed is started after this many failing ones.
    pub(super) enough: u64,
    pub(super) subject: String,
    pub(super) scenario: String,
    /// The options that choose the engine.
    pub(super) options: Vec<String>,
}

/// The result of a trial.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Outcome {
    /// The first seed.
    pub(super) seeds_from: u64,
    /// How many seeds were run, from the first on.
    pub(super) runs: u64,
    pub(super) events: u64,
    /// The failing seeds, in order.
    pub(super) detections: Vec<Detection>,
    /// The shortest shrunk run. `None` if no run failed, or none could be shrunk.
    pub(super) shrunk: Option<Shrunk>,
}

/// The size of a shrunk run, and how long shrinking took.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize)]
pub(super) struct Shrunk {
    /// The deliveries, timeouts, faults and client requests of the run.
    pub(super) steps: u64,
    /// The time to shrink one run: the longest, if several were shrunk.
    pub(super) seconds: u64,
}

/// A seed that fails.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
pub(super) struct Detection {
    pub(super) seed: u64,
    /// The checker that reported the failure.
    pub(super) checker: String,
    /// How many events the run had until then.
    pub(super) event: u64,
    /// How many events all runs had until then, in the order of seeds.
    pub(super) events_until: u64,
}

/// The fields of `fuzz --json` that a trial needs.
#[derive(Deserialize)]
struct Fuzzed {
    runs: u64,
    events: u64,
    failures: Vec<Detection>,
}

impl Trial {
    /// This trial, with the subject and the scenario that the header of a bug names, if it names any.
    pub(super) fn for_bug(&self, header: &Header) -> Self {
        let mut trial = self.clone();
        trial.subject = header.subject.clone().unwrap_or(trial.subject);
        trial.scenario = header.scenario.clone().unwrap_or(trial.scenario);
        trial
    }

    /// Fuzzes `program`, and shrinks its shortest failing runs.
    ///
    /// # Errors
    /// If the program does not start, does not end in time, or prints something unexpected. The message is one line.
    pub(super) fn run(&self, program: &Path) -> Result<Outcome, String> {
        let mut fuzz = self.command(program, "fuzz");
        fuzz.arg("--no-shrink");
        fuzz.arg("--seeds").arg(format!("{}..{}", self.seeds.start, self.seeds.end));
        fuzz.arg("--budget-events").arg(self.budget_events.to_string());
        fuzz.arg("--enough").arg(self.enough.to_string());
        let Fuzzed { runs, events, failures } = answer_of(&mut fuzz)?;
        let shrunk = self.shrink_shortest(program, &failures);
        Ok(Outcome { seeds_from: self.seeds.start, runs, events, detections: failures, shrunk })
    }

    /// Shrinks the shortest failing run. If the result is hard to read, also shrinks the next shortest ones, since
    /// another run may show the bug in fewer steps. A run that cannot be shrunk has still found the bug.
    fn shrink_shortest(&self, program: &Path, failures: &[Detection]) -> Option<Shrunk> {
        let mut by_length: Vec<&Detection> = failures.iter().collect();
        by_length.sort_by_key(|detection| detection.event);
        let mut best: Option<Shrunk> = None;
        for (number, detection) in by_length.into_iter().take(MAX_SHRUNK).enumerate() {
            if best.is_some_and(|best| best.steps <= READABLE_STEPS) {
                break;
            }
            let folder = program.with_extension(if number == 0 { "run".to_owned() } else { format!("run{number}") });
            let shrunk = match self.shrink(program, detection.seed, &folder) {
                Ok(shrunk) => shrunk,
                Err(why) => {
                    show_progress(&format!(
                        "warning: {} cannot shrink seed {}: {why}",
                        program.display(),
                        detection.seed
                    ));
                    continue;
                }
            };
            let before = best.unwrap_or(shrunk);
            best = Some(Shrunk { steps: shrunk.steps.min(before.steps), seconds: shrunk.seconds.max(before.seconds) });
        }
        best
    }

    fn shrink(&self, program: &Path, seed: u64, folder: &Path) -> Result<Shrunk, String> {
        let mut shrink = self.command(program, "shrink");
        shrink.arg(seed.to_string()).arg("--out").arg(folder);
        // This is the default for shrinking. As an option, it also limits the counting of variations, which can take
        // minutes and is not part of the score.
        shrink.args(["--shrink-time", "30s"]);
        answer_of(&mut shrink)
    }

    /// A command of `program` with what all commands of a trial have in common. It uses one thread, because where a
    /// campaign stops depends on the number of threads.
    fn command(&self, program: &Path, verb: &str) -> Command {
        let mut command = Command::new(program);
        command.args([verb, "--json", "--jobs", "1", "--scenario", &self.scenario, "--subject", &self.subject]);
        command.args(&self.options);
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("RAFT_SIM_")) {
            command.env_remove(name);
        }
        command
    }
}

/// Runs `command`, and reads the JSON that it prints.
fn answer_of<T: DeserializeOwned>(command: &mut Command) -> Result<T, String> {
    let output = output_of(command, TIMEOUT)?;
    serde_json::from_slice(&output).map_err(|error| format!("the program gave no valid answer: {error}"))
}

/// Runs `command`, and returns what it prints. If it takes longer than `timeout`, it is killed.
fn output_of(command: &mut Command, timeout: Duration) -> Result<Vec<u8>, String> {
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .map_err(|error| format!("the program does not start: {error}"))?;
    let stdout = child.stdout.take();
    let (ended, end) = mpsc::channel::<()>();
    let mut output = Vec::new();
    let is_late = std::thread::scope(|threads| {
        let child = &mut child;
        let watch = std::thread::Builder::new().spawn_scoped(threads, move || {
            let is_late = end.recv_timeout(timeout) == Err(mpsc::RecvTimeoutError::Timeout);
            if is_late {
                // An error means that the program has just ended by itself.
                let _ = child.kill();
            }
            is_late
        })?;
        let read = stdout.map_or(Ok(0), |mut stdout| stdout.read_to_end(&mut output));
        drop(ended);
        let is_late = watch.join().unwrap_or(true);
        read.map(|_| is_late)
    });
    if is_late.is_err() {
        let _ = child.kill();
    }
    let ended = child.wait();
    match is_late.and_then(|is_late| ended.map(|_| is_late)) {
        Ok(false) => Ok(output),
        Ok(true) => Err(format!("the program did not end within {} s", timeout.as_secs())),
        Err(error) => Err(format!("cannot read the output of the program: {error}")),
    }
}

impl Outcome {
    /// Adds the result of another trial of the same code.
    pub(super) fn add(&mut self, other: Self) {
        self.runs += other.runs;
        self.events += other.events;
        self.detections.extend(other.detections);
    }

    pub(super) fn is_detected(&self) -> bool {
        !self.detections.is_empty()
    }

    /// How many seeds in 100,000 fail.
    pub(super) fn share_per_100_000(&self) -> u64 {
        self.detections.len() as u64 * 100_000 / self.runs.max(1)
    }

    /// The most events that `percent` of all searches need to find the bug. `None` if no seed fails.
    ///
    /// A search starts at one of the seeds and runs one seed after the other until one fails. It needs the events of
    /// all these runs; in the failing run, those up to the failure. Every seed starts one search. A search that reaches
    /// the last seed continues with the first, so that every search finds something.
    pub(super) fn events_to_detection(&self, percent: u64) -> Option<u64> {
        let mut searches = self.searches();
        searches.sort_unstable();
        let rank = (searches.len() as u64 * percent).div_ceil(100).max(1);
        searches.get(rank as usize - 1).copied()
    }

    /// The events that each search needs. Clean runs between two failing ones are assumed to be equally long.
    fn searches(&self) -> Vec<u64> {
        let Some(last) = self.detections.last() else { return Vec::new() };
        let end = self.seeds_from + self.runs;
        // The searches that find the first detection include those that start after the last one, and go on from the
        // start.
        let mut runs_before = end.saturating_sub(last.seed + 1);
        let mut events_before = self.events.saturating_sub(last.events_until);
        let (mut next, mut events_until) = (self.seeds_from, 0);
        let mut searches = Vec::with_capacity(self.runs as usize);
        for detection in &self.detections {
            let clean_runs = runs_before + detection.seed - next;
            let clean_events = events_before + (detection.events_until - events_until).saturating_sub(detection.event);
            searches.push(detection.event);
            searches.extend((1..=clean_runs).map(|run| detection.event + clean_events * run / clean_runs));
            (next, events_until) = (detection.seed + 1, detection.events_until);
            (runs_before, events_before) = (0, 0);
        }
        searches
    }

    /// The checkers that reported the failures, each with its number of failures, the most frequent first.
    pub(super) fn checkers(&self) -> Vec<(&str, u64)> {
        let mut counts = BTreeMap::new();
        for detection in &self.detections {
            *counts.entry(detection.checker.as_str()).or_insert(0) += 1;
        }
        let mut counts: Vec<_> = counts.into_iter().collect();
        counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result of eight runs, from seed 50 on. `found` has the seed, `event`, `events_until` and checker of each
    /// failure.
    fn outcome(events: u64, found: &[(u64, u64, u64, &str)]) -> Outcome {
        let detection = |(seed, event, events_until, checker): &(u64, u64, u64, &str)| Detection {
            seed: *seed,
            checker: (*checker).to_owned(),
            event: *event,
            events_until: *events_until,
        };
        let detections = found.iter().map(detection).collect();
        Outcome { seeds_from: 50, runs: 8, events, detections, shrunk: None }
    }

    #[test]
    fn every_seed_starts_a_search() {
        // Seeds 50, 51 and 54 to 56 are clean, with 100 events each.
        let outcome = outcome(535, &[(52, 10, 210, "a"), (53, 5, 215, "b"), (57, 20, 535, "a")]);
        let mut searches = outcome.searches();
        searches.sort_unstable();
        assert_eq!(searches, [5, 10, 20, 110, 120, 210, 220, 320]);
        assert_eq!(outcome.events_to_detection(50), Some(110));
        assert_eq!(outcome.events_to_detection(95), Some(320));
        assert_eq!(outcome.share_per_100_000(), 37_500);
        assert_eq!(outcome.checkers(), [("a", 2), ("b", 1)]);
    }

    #[test]
    fn a_search_that_reaches_the_end_goes_on_from_the_start() {
        // Only the first seed fails, so the searches from all others go round to it.
        let outcome = outcome(710, &[(50, 10, 10, "a")]);
        assert_eq!(outcome.events_to_detection(1), Some(10));
        assert_eq!(outcome.events_to_detection(50), Some(310));
        assert_eq!(outcome.events_to_detection(95), Some(710));
    }

    #[test]
    fn a_program_that_does_not_end_is_killed() {
        let mut sleep = Command::new("sleep");
        let killed = output_of(sleep.arg("600"), Duration::from_millis(50));
        assert_eq!(killed, Err("the program did not end within 0 s".to_owned()));
        assert_eq!(output_of(Command::new("echo").arg("x"), TIMEOUT), Ok(b"x\n".to_vec()));
    }

    #[cfg(unix)]
    #[test]
    fn a_run_that_cannot_be_shrunk_does_not_end_the_trial() {
        let (subject, scenario, options) = ("raft-core".to_owned(), "swarm".to_owned(), Vec::new());
        let trial = Trial { seeds: 50..58, budget_events: 9, enough: 9, subject, scenario, options };
        let failures = outcome(535, &[(52, 10, 210, "a"), (53, 5, 215, "b")]).detections;
        assert_eq!(trial.shrink_shortest(Path::new("false"), &failures), None);
    }

    #[test]
    fn a_bug_that_no_seed_shows_has_no_number_of_events() {
        assert_eq!(outcome(800, &[]).events_to_detection(50), None);
        assert!(!outcome(800, &[]).is_detected());
    }
}
