//! Finds the programs of a tape that was copied into another checkout.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::origin::Origin;
use super::{Cluster, Description};
use crate::kernel::Moved;

const ADVICE: &str = "name the cluster file with --cluster";

/// The root of the checkout that has `path`, if it is under version control.
pub(super) fn root_of(path: &Path) -> Option<&Path> {
    path.ancestors().find(|folder| [".git", ".hg", ".jj"].iter().any(|name| folder.join(name).exists()))
}

impl Cluster {
    /// Called for the settings of each tape that is read: see [`sim::subject::Machine::with_tapes`].
    pub(crate) fn for_tape(&self, tape: Option<&Path>, file: Option<&Path>) -> Result<Self, String> {
        let mut cluster = Description::clone(&self.0);
        let named = file.map(|file| folder_of(file).map_err(|problem| format!("--cluster: {problem}"))).transpose()?;
        if cluster.needs_checkout() {
            let dir = named.map_or_else(|| cluster.find_dir(tape), Ok);
            if let Err(problem) = dir.and_then(|dir| cluster.move_to(&dir)) {
                cluster.missing = Some(problem);
                return Ok(Self(Arc::new(cluster)));
            }
        } else if !Path::new(&cluster.dir).is_dir() {
            // Machines see the folder of the file. No command needs its contents, so any folder will do.
            cluster.move_to(&named.map_or_else(|| folder_of(Path::new(".")), Ok)?)?;
        }
        cluster.set_view();
        if cluster.has_outdated_machines {
            tell_once("warning: the tape was made with an older model of machines, so the run may differ".to_owned());
        }
        for change in cluster.changed_programs().chain(cluster.origin.changes(&cluster.moved)) {
            tell_once(format!("warning: {change}, so the run may differ"));
        }
        Ok(Self(Arc::new(cluster)))
    }
}

impl Description {
    /// Where the folder of the cluster file is now.
    pub(super) fn real_dir(&self) -> PathBuf {
        self.moved.real(&self.dir).into()
    }

    /// Called once the programs are found.
    pub(super) fn set_view(&mut self) {
        let real = self.real_dir();
        let below_root = |dir: &Path, root: &Path| dir.strip_prefix(root).map_or(0, |rest| rest.components().count());
        let root = self.origin.checkout.as_deref().or(root_of(Path::new(&self.dir)));
        let own_above = root.map_or(0, |root| below_root(Path::new(&self.dir), root)).max(self.reach().unwrap_or(0));
        self.view = Moved::fixed(&real.to_string_lossy(), own_above);
    }

    /// Where processes see a `path` of these settings.
    pub(super) fn seen(&self, path: &str) -> String {
        self.view.seen(&self.moved.real(path))
    }

    /// The programs, scripts and shared paths that are named relative to the cluster file.
    fn own_files(&self) -> Vec<&str> {
        let shared = self.share.iter().map(String::as_str).filter(|path| !path.starts_with('/'));
        self.programs.keys().filter_map(|word| relative(word)).chain(shared).collect()
    }

    /// How many folders above that of the cluster file its relative paths lead. `None` if it has no such paths.
    fn reach(&self) -> Option<usize> {
        let text = serde_json::to_string(self).expect("settings are plain data");
        let climb = |path: &str| {
            let names = path.split(['/', ' ', '"', ':']).take_while(|name| ["", ".", ".."].contains(name));
            names.filter(|name| *name == "..").count()
        };
        text.split("{dir}").skip(1).chain(self.own_files()).map(climb).max()
    }

    /// False if it runs only installed programs. `PATH` or a whole path may lead into the checkout too, also for a
    /// program that a shell starts.
    fn needs_checkout(&self) -> bool {
        let rest = Self { dir: String::new(), origin: Origin::default(), ..self.clone() };
        let text = serde_json::to_string(&rest).expect("settings are plain data");
        let is_named =
            |root: &PathBuf| serde_json::to_string(root).is_ok_and(|root| text.contains(root.trim_matches('"')));
        self.reach().is_some() || self.origin.checkout.as_ref().is_some_and(is_named)
    }

    /// The folder that takes the place of the recorded one, for a tape at this path.
    fn find_dir(&self, tape: Option<&Path>) -> Result<PathBuf, String> {
        let (recorded, here) = (Path::new(&self.dir), std::env::current_dir().unwrap_or_default());
        let beside = tape.and_then(|tape| folder_of(tape).ok()).unwrap_or_else(|| here.clone());
        let near = self.search_from(&beside);
        // A tape outside any checkout, such as a download, is for the current one.
        let is_loose =
            root_of(&beside).is_none() && near.as_ref().is_none_or(|dir| dir == recorded && !beside.starts_with(dir));
        let (start, found) = if is_loose { (&here, self.search_from(&here)) } else { (&beside, near) };
        let is_other_checkout = self.origin.checkout.as_ref().zip(root_of(start)).is_some_and(|(old, new)| old != new);
        let Some(dir) = found.or((!is_other_checkout && recorded.is_dir()).then(|| recorded.to_owned())) else {
            let files: Vec<&str> = self.origin.file.as_deref().into_iter().chain(self.own_files()).collect();
            let (what, start) =
                (if files.is_empty() { "its files".to_owned() } else { files.join(" or ") }, start.display());
            return Err(format!("the tape was made in {}, and cannot find {what} from {start}; {ADVICE}", self.dir));
        };
        if dir != recorded || !start.starts_with(root_of(&dir).unwrap_or(&dir)) {
            tell_once(format!("note: the tape runs the programs of {}; for others, {ADVICE}", dir.display()));
        }
        Ok(dir)
    }

    /// The nearest folder in the checkout of `start` that has the cluster file, or all the files which that names. It
    /// appends each end of the recorded path, the longest first, to `start` and to the folders above.
    fn search_from(&self, start: &Path) -> Option<PathBuf> {
        let (root, files) = (root_of(start), self.own_files());
        let names: Vec<&str> = self.dir.split('/').filter(|name| !name.is_empty()).collect();
        let ends: Vec<String> = (0..=names.len()).map(|first| names[first..].join("/")).collect();
        let has_cluster_file = |dir: &Path| self.origin.file.as_ref().is_some_and(|file| dir.join(file).is_file());
        // A path such as `../bin/server` leads to its file from any sibling of the right folder.
        let is_telling =
            |dir: &Path, file: &str| !file.starts_with("..") || dir.file_name() == Path::new(&self.dir).file_name();
        let has_own_files = |dir: &Path| {
            files.iter().any(|file| is_telling(dir, file) && dir.join(file).is_file())
                && files.iter().all(|file| dir.join(file).exists())
        };
        let dirs =
            start.ancestors().flat_map(|above| ends.iter().filter_map(|end| above.join(end).canonicalize().ok()));
        let mut fitting = dirs
            .filter(|dir| (has_cluster_file(dir) || has_own_files(dir)) && (root.is_none() || root_of(dir) == root));
        let nearest = fitting.next()?;
        if has_cluster_file(&nearest) && has_own_files(&nearest) {
            return Some(nearest);
        }
        // Half a match may be chance, so the same place in this checkout comes first.
        let place = self
            .origin
            .checkout
            .as_ref()
            .and_then(|old| Some(root?.join(Path::new(&self.dir).strip_prefix(old).ok()?)));
        fitting.find(|dir| Some(dir) == place.as_ref()).or(Some(nearest))
    }

    /// Takes the programs from `dir`, and from the checkout around it.
    fn move_to(&mut self, dir: &Path) -> Result<(), String> {
        let recorded = Path::new(&self.dir);
        if dir != recorded {
            let roots = self.origin.checkout.as_deref().zip(root_of(dir));
            let alike = roots.filter(|(old, new)| recorded.strip_prefix(old).ok() == dir.strip_prefix(new).ok());
            let mut pairs = recorded.ancestors().zip(dir.ancestors());
            let (seen, real) = alike.or(pairs.nth(self.reach().unwrap_or(0))).unwrap_or((recorded, dir));
            self.moved = Moved::new(seen.display().to_string(), real.display().to_string());
            if !seen.is_absolute() || self.real_dir() != dir {
                return Err(format!(
                    "the tape needs the folders around {}, and those around {} differ",
                    self.dir,
                    dir.display()
                ));
            }
        }
        let missing =
            |path: &Path| format!("the tape needs {}, which does not exist; build it, or {ADVICE}", path.display());
        for (word, program) in &mut self.programs {
            let (path, real) = (Path::new(&program.path), PathBuf::from(self.moved.real(&program.path)));
            let in_checkout = self.origin.checkout.as_ref().and_then(|root| path.strip_prefix(root).ok());
            let wanted = match (relative(word), in_checkout.zip(root_of(dir))) {
                (Some(file), _) => dir.join(file),
                (_, Some((file, root))) => root.join(file),
                _ => continue,
            };
            // A link may have led out of the first checkout.
            if Some(wanted.canonicalize().map_err(|_| missing(&wanted))?) != real.canonicalize().ok() {
                program.path = self.moved.seen(&wanted.to_string_lossy());
            }
        }
        Ok(())
    }
}

/// The path from the folder of the cluster file, if this word of a command is one.
fn relative(word: &str) -> Option<&str> {
    (word.contains('/') && !word.starts_with('/')).then(|| word.trim_start_matches("{dir}/").trim_start_matches("./"))
}

/// The canonical path of the folder of a file, or of a folder itself.
fn folder_of(path: &Path) -> Result<PathBuf, String> {
    let mut found = fs::canonicalize(path).map_err(|error| format!("{}: {error}", path.display()))?;
    if !found.is_dir() {
        found.pop();
    }
    Ok(found)
}

/// A process may read many tapes of one cluster.
fn tell_once(line: String) {
    static TOLD: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut told = TOLD.lock().unwrap_or_else(PoisonError::into_inner);
    if !told.contains(&line) {
        eprintln!("{line}");
        told.insert(line);
    }
}
