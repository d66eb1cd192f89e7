//! What `score` has found so far: a line for each bug with the time left, and a file from which a later call goes on.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use serde::{Deserialize, Serialize};
use sim::__private::seal::Seal;

use super::bugs::Bug;
use super::report::{Control, Document, Row};
use super::trial::{Outcome, Trial};
use super::{Scored, show_progress};

/// The results so far, shared by the threads that try bugs.
pub(super) struct Progress {
    /// Where they are stored. `None` if the user names no file.
    file: Option<PathBuf>,
    begun: Instant,
    /// How many bugs are tried by this call.
    to_try: usize,
    so_far: Mutex<SoFar>,
}

/// What the file holds.
#[derive(Serialize, Deserialize, Default, Debug)]
struct SoFar {
    /// Stands for the code and the trials. Results of other ones are no use.
    basis: u64,
    control: Option<Control>,
    /// By name, with a hash of the patch.
    bugs: BTreeMap<String, (u64, Row)>,
    #[serde(skip)]
    tried: usize,
}

impl Progress {
    /// Begins, or goes on where an earlier call with the same code and trials was stopped. `file` has the results so
    /// far, and `program` is the program without any bug.
    pub(super) fn begin(file: Option<&Path>, program: &Path, trials: &[Trial]) -> Result<Self, String> {
        let file = file.map(Path::to_owned);
        let code = fs::read(program).map_err(|error| format!("{}: {error}", program.display()))?;
        let basis = hash((code, format!("{trials:?}")));
        let earlier = file.as_ref().and_then(|file| fs::read(file).ok());
        let earlier = earlier.and_then(|text| serde_json::from_slice::<SoFar>(&text).ok());
        let so_far = earlier.filter(|earlier| earlier.basis == basis);
        let so_far = Mutex::new(so_far.unwrap_or(SoFar { basis, ..SoFar::default() }));
        let progress = Self { file, begun: Instant::now(), to_try: 0, so_far };
        progress.store(&progress.lock()).map_err(|(file, error)| format!("--out: {}: {error}", file.display()))?;
        Ok(progress)
    }

    fn lock(&self) -> MutexGuard<'_, SoFar> {
        self.so_far.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Leaves out the bugs whose results are known.
    pub(super) fn still_to_try(&mut self, bugs: Vec<Bug>) -> Vec<Bug> {
        let all = bugs.len();
        let so_far = self.lock();
        let is_known = |bug: &Bug| {
            let known = so_far.bugs.get(&bug.name);
            known.is_some_and(|(patch, row)| *patch == hash_of_patch(bug) && row.problem.is_none())
        };
        let to_try: Vec<Bug> = bugs.into_iter().filter(|bug| !is_known(bug)).collect();
        drop(so_far);
        if let Some(file) = self.file.as_ref().filter(|_| to_try.len() < all) {
            show_progress(&format!("{} of {all} results are in {} already", all - to_try.len(), file.display()));
        }
        self.to_try = to_try.len();
        to_try
    }

    /// True if the code without any bug has been tried.
    pub(super) fn has_control(&self) -> bool {
        self.lock().control.is_some()
    }

    /// Takes the result of the code without any bug.
    pub(super) fn note_control(&self, outcome: &Outcome) {
        let mut so_far = self.lock();
        so_far.control = Some(Control::new(outcome));
        self.store_or_warn(&so_far);
    }

    /// Takes the result of a bug, and shows it.
    pub(super) fn note(&self, scored: &Scored) {
        let mut so_far = self.lock();
        so_far.bugs.insert(scored.bug.name.clone(), (hash_of_patch(&scored.bug), Row::new(scored)));
        so_far.tried += 1;
        let (tried, all) = (so_far.tried, self.to_try);
        let left = self.begun.elapsed() / tried as u32 * (all - tried) as u32;
        let minutes = left.as_secs().div_ceil(60).max(1);
        let estimate = if tried < all { format!(", about {minutes} min left") } else { String::new() };
        show_progress(&format!("{} ({tried} of {all}{estimate})", scored.in_a_line()));
        self.store_or_warn(&so_far);
    }

    fn store_or_warn(&self, so_far: &SoFar) {
        if let Err((file, error)) = self.store(so_far) {
            show_progress(&format!("warning: the results so far are not stored: {}: {error}", file.display()));
        }
    }

    fn store(&self, so_far: &SoFar) -> Result<(), (&Path, io::Error)> {
        let Some(file) = &self.file else { return Ok(()) };
        serde_json::to_string_pretty(so_far)
            .map_err(io::Error::other)
            .and_then(|text| Seal::Object.write(file, &text))
            .map_err(|error| (file.as_path(), error))
    }

    /// The whole result for the bugs of these names.
    pub(super) fn finish(self, trial: &Trial, names: &[String]) -> Document {
        let SoFar { control, mut bugs, .. } = self.so_far.into_inner().unwrap_or_else(PoisonError::into_inner);
        let rows = names.iter().filter_map(|name| bugs.remove(name)).map(|(_, row)| row).collect();
        Document::new(trial, control.unwrap_or_default(), rows)
    }
}

/// Writes the whole result to `out`, in place of the results so far.
pub(super) fn write_whole(out: &Path, so_far: &Path, document: &Document) -> Result<(), String> {
    let problem = |error: io::Error| format!("--out: {}: {error}", out.display());
    let text = serde_json::to_string_pretty(document).map_err(|error| problem(error.into()))?;
    Seal::Object.write(out, &text).map_err(problem)?;
    // The results are safe now, and the next call notices those of other code.
    let _ = fs::remove_file(so_far);
    Ok(())
}

fn hash_of_patch(bug: &Bug) -> u64 {
    hash(fs::read(&bug.patch).unwrap_or_default())
}

fn hash(what: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    what.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::super::Attempt;
    use super::super::bugs::Header;
    use super::*;
    use std::time::Duration;

    fn trial(enough: u64) -> Trial {
        let (subject, scenario, options) = ("raft-core".to_owned(), "swarm".to_owned(), Vec::new());
        Trial { seeds: 0..9, budget_events: 9, enough, subject, scenario, options }
    }

    #[test]
    fn a_score_that_was_stopped_goes_on_with_the_bugs_that_are_left() {
        let folder = std::env::temp_dir().join(format!("raft-sim-progress-{}", std::process::id()));
        fs::create_dir_all(&folder).expect("a folder");
        let file = |name: &str| {
            fs::write(folder.join(name), name).expect("a file");
            folder.join(name)
        };
        let (program, out) = (file("program"), folder.join("score.json.part"));
        let bug = |name: &str| Bug { name: name.into(), id: name.into(), patch: file(name), header: Header::default() };
        let left = |program: &Path, trial: &Trial| {
            let mut progress = Progress::begin(Some(&out), program, std::slice::from_ref(trial)).expect("a file");
            let left = progress.still_to_try(vec![bug("E1"), bug("E2"), bug("E3")]);
            left.into_iter().map(|bug| bug.name).collect::<Vec<_>>()
        };
        let mut progress = Progress::begin(Some(&out), &program, &[trial(1)]).expect("a file");
        progress.still_to_try(vec![bug("E1"), bug("E2"), bug("E3")]);
        let scored = |name: &str, attempt: Attempt| Scored { bug: bug(name), attempt, took: Duration::ZERO };
        progress.note(&scored("E1", Attempt::Tried(Outcome::default())));
        progress.note(&scored("E2", Attempt::NoAnswer("it did not start".into())));
        drop(progress);

        assert_eq!(left(&program, &trial(1)), ["E2", "E3"]);
        assert_eq!(left(&program, &trial(2)), ["E1", "E2", "E3"], "the results are of another trial");
        let _ = fs::remove_dir_all(folder);
    }
}
