//! The corpus of a campaign on disk: one tape for each run, in the folder `corpus` of `--out`.

use std::fs;
use std::path::{Path, PathBuf};

use crate::base::{Fingerprint, file_name, sort_by_key};
use crate::command_line::files::{at, replace};
use crate::command_line::protocol::Files;
use crate::command_line::tape_file::TapeFile;
use crate::coverage::guided::MOST_TAPES;
use crate::coverage::states::Coverage;
use crate::run::AnyScenario;
use crate::tape::AnyTape;

const FOLDER: &str = "corpus";

/// Tapes, each with its file.
pub(super) type Tapes = Vec<(PathBuf, AnyTape)>;

/// The tapes of `scenario` in the corpus of the campaign in `out`, in the order of their names. Empty if it has no corpus.
pub(super) fn read(out: &Path, scenario: &AnyScenario) -> Result<Tapes, String> {
    let folder = out.join(FOLDER);
    if folder.exists() { read_folder(&folder, scenario) } else { Ok(Vec::new()) }
}

/// Reads what `--corpus` names: the folder of a campaign, or a folder of tapes.
pub(super) fn read_named(folder: &Path, scenario: &AnyScenario) -> Result<Tapes, String> {
    let is_campaign = [FOLDER, super::campaign_files::FILE].iter().any(|name| folder.join(name).exists());
    let tapes = if is_campaign { read(folder, scenario) } else { read_folder(folder, scenario) };
    match tapes.map_err(|problem| format!("--corpus: {problem}"))? {
        tapes if tapes.is_empty() => Err(format!(
            "--corpus: {} has no tapes of {} in the scenario {}; --guided, --forever and `merge` write them to --out",
            folder.display(),
            scenario.subject().name,
            scenario.name
        )),
        tapes => Ok(tapes),
    }
}

fn read_folder(folder: &Path, scenario: &AnyScenario) -> Result<Tapes, String> {
    let mut tapes = Vec::new();
    let advise = |problem| format!("{problem}; delete this file to go on without it");
    for path in json_files(folder)? {
        let file = TapeFile::read(&path).map_err(advise)?;
        let tape = (file.subject == scenario.subject().name)
            .then(|| file.tape(scenario.subject(), &Files::default()))
            .transpose()
            .map_err(advise)?;
        tapes.extend(tape.filter(|tape| tape.scenario_name() == scenario.name).map(|tape| (path, tape)));
    }
    Ok(tapes)
}

/// The JSON files in `folder` that are not hidden, in the order of their names.
fn json_files(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(at(folder))? {
        let entry = entry.map_err(at(folder))?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if name.ends_with(".json") && !name.starts_with('.') {
            files.push(entry.path());
        }
    }
    sort_by_key(&mut files, Clone::clone);
    Ok(files)
}

/// The corpus of an unguided campaign: the seeds with the rarest states.
pub(super) fn of_seeds(scenario: &AnyScenario, coverage: &Coverage) -> Vec<AnyTape> {
    let seeds = coverage.first_seeds(u64::MAX).into_iter().take(MOST_TAPES);
    seeds.map(|seed| scenario.tape(seed, scenario.plan(seed))).collect()
}

/// Adds `tapes` to the corpus of `scenario` in `out`. Earlier tapes stay as far as there is room.
pub(super) fn add(out: &Path, scenario: &AnyScenario, tapes: &[AnyTape]) -> Result<(), String> {
    write(out, scenario, tapes, MOST_TAPES.saturating_sub(tapes.len()))
}

/// Makes `tapes`, and at most `room` earlier ones, the corpus of `scenario` in `out`. Files that this function did not write
/// for that scenario stay.
pub(super) fn write(out: &Path, scenario: &AnyScenario, tapes: &[AnyTape], room: usize) -> Result<(), String> {
    let folder = out.join(FOLDER);
    fs::create_dir_all(&folder).map_err(at(&folder))?;
    let prefix = file_name(&format!("{}-{}", scenario.subject().name, scenario.engine_label())) + "-";
    let mut old = json_files(&folder)?;
    for tape in tapes {
        let text = tape.to_json();
        let path = folder.join(format!("{prefix}{:016x}.json", Fingerprint::of(&text)));
        match old.binary_search(&path) {
            Ok(place) => drop(old.remove(place)),
            Err(_) => replace(&path, &text)?,
        }
    }
    let is_own = |path: &&PathBuf| {
        let hash = path.file_stem().and_then(|name| name.to_str()?.strip_prefix(&prefix));
        hash.is_some_and(|hash| hash.len() == 16 && hash.bytes().all(|digit| digit.is_ascii_hexdigit()))
    };
    old.iter().filter(is_own).skip(room).try_for_each(|path| fs::remove_file(path).map_err(at(path)))
}
