//! Finds the programs of a tape that was copied into another checkout.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use sim::__private::private_paths::{PROJECT, add_project, checkout_of, project};

use super::origin::Origin;
use super::{Cluster, Description};
use crate::kernel::{Inputs, Moved, is_below};

const ADVICE: &str = "name the cluster file with --cluster";

impl Cluster {
    /// Called for the settings of each tape that is read: see [`sim::subject::Machine::with_tapes`].
    pub(crate) fn for_tape(&self, tape: Option<&Path>, file: Option<&Path>) -> Result<Self, String> {
        let mut cluster = Description::clone(&self.0);
        let named = file.map(|file| folder_of(file).map_err(|problem| format!("--cluster: {problem}"))).transpose()?;
        let (needs_checkout, found) = (cluster.needs_checkout(), named.map_or_else(|| cluster.find_dir(tape), Ok));
        let of_same_name = found.as_ref().ok().zip(cluster.origin.file.as_ref()).map(|(dir, name)| dir.join(name));
        let todays_file = file.map(Path::to_owned).into_iter().chain(of_same_name).find(|file| file.is_file());
        // Machines see the folder of the file. If no command needs its contents, any folder will do.
        let dir = if needs_checkout { found } else { found.or_else(|_| folder_of(Path::new("."))) };
        if let Err(problem) = dir.and_then(|dir| cluster.move_to(&dir)) {
            cluster.missing = Some(problem);
            return Ok(Self(Arc::new(cluster)));
        }
        if needs_checkout && file.is_none() && !Path::new(&cluster.dir).starts_with(project()) {
            tell_once(format!("note: the tape runs the programs of {}; for others, {ADVICE}", cluster.dir));
        }
        // A tape has the folders that its maker's runs have used. After a fix, the servers may need others.
        if cluster.has_whole_path {
            cluster.path.forget_uses();
        } else {
            cluster.path.add_users();
        }
        cluster.todays_file = todays_file;
        cluster.set_view();
        if cluster.has_outdated_machines {
            tell_once("warning: the tape was made with an older model of machines, so the run may differ".to_owned());
        }
        for change in cluster.changed_programs().chain(cluster.origin.changes()) {
            tell_once(format!("warning: {change}, so the run may differ"));
        }
        Ok(Self(Arc::new(cluster)))
    }
}

impl Description {
    /// Called once the programs are found. Sets all that follows from the folder of the cluster file.
    pub(super) fn set_view(&mut self) {
        let dir = Path::new(&self.dir);
        let root = self.origin.checkout.as_deref().or(checkout_of(dir));
        let own_above = root.map_or(0, |root| depth_below(root, dir)).max(self.reach().unwrap_or(0));
        let own = dir.ancestors().take(own_above + 1).last().unwrap_or(dir);
        self.project = Self::project_around(own);
        self.project.iter().for_each(|project| add_project(project));
        self.inputs = Arc::new(Inputs::new(dir, self.project.as_deref().unwrap_or(own)));
        self.view = Moved::fixed(&self.dir, own_above);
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
        self.reach().is_some() || text.contains(PROJECT) || self.origin.checkout.as_ref().is_some_and(is_named)
    }

    /// The folder that takes the place of the recorded one, for a tape at this path.
    fn find_dir(&self, tape: Option<&Path>) -> Result<PathBuf, String> {
        let (recorded, here) = (Path::new(&self.dir), std::env::current_dir().unwrap_or_default());
        let beside = tape.and_then(|tape| folder_of(tape).ok()).unwrap_or_else(|| here.clone());
        let near = self.search_from(&beside);
        // A tape outside any checkout, such as a download, is for the current one.
        let is_loose = checkout_of(&beside).is_none()
            && near.as_ref().is_none_or(|dir| dir == recorded && !beside.starts_with(dir));
        let (start, found) = if is_loose { (&here, self.search_from(&here)) } else { (&beside, near) };
        let is_other_checkout =
            self.origin.checkout.as_ref().zip(checkout_of(start)).is_some_and(|(old, new)| old != new);
        // The file may be outside the checkout in which the command ran.
        let elsewhere = || match recorded.strip_prefix(PROJECT) {
            Ok(rest) => here.ancestors().map(|above| above.join(rest)).find(|dir| self.has_cluster_file(dir)),
            Err(_) => recorded.is_dir().then(|| recorded.to_owned()),
        };
        let Some(dir) = found.or_else(|| elsewhere().filter(|_| !is_other_checkout)) else {
            let files: Vec<&str> = self.origin.file.as_deref().into_iter().chain(self.own_files()).collect();
            let (what, start) =
                (if files.is_empty() { "its files".to_owned() } else { files.join(" or ") }, start.display());
            return Err(format!("the tape was made in {}, and cannot find {what} from {start}; {ADVICE}", self.dir));
        };
        Ok(dir.components().collect())
    }

    fn has_cluster_file(&self, dir: &Path) -> bool {
        self.origin.file.as_ref().is_some_and(|file| dir.join(file).is_file())
    }

    /// The nearest folder in the checkout of `start` that has the cluster file, or all the files which that names. It
    /// appends each end of the recorded path, the longest first, to `start` and to the folders above.
    fn search_from(&self, start: &Path) -> Option<PathBuf> {
        let (root, files) = (checkout_of(start), self.own_files());
        let names: Vec<&str> = self.dir.split('/').filter(|name| !name.is_empty()).collect();
        let ends: Vec<String> = (0..=names.len()).map(|first| names[first..].join("/")).collect();
        let has_cluster_file = |dir: &Path| self.has_cluster_file(dir);
        // A path such as `../bin/server` leads to its file from any sibling of the right folder.
        let is_telling =
            |dir: &Path, file: &str| !file.starts_with("..") || dir.file_name() == Path::new(&self.dir).file_name();
        let has_own_files = |dir: &Path| {
            files.iter().any(|file| is_telling(dir, file) && dir.join(file).is_file())
                && files.iter().all(|file| dir.join(file).exists())
        };
        let dirs =
            start.ancestors().flat_map(|above| ends.iter().filter_map(|end| above.join(end).canonicalize().ok()));
        let mut fitting = dirs.filter(|dir| {
            (has_cluster_file(dir) || has_own_files(dir)) && (root.is_none() || checkout_of(dir) == root)
        });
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
        let (recorded, old_root) = (PathBuf::from(&self.dir), self.origin.checkout.clone());
        let roots = old_root.as_deref().zip(checkout_of(dir));
        let alike = roots.filter(|(old, new)| recorded.strip_prefix(old).ok() == dir.strip_prefix(new).ok());
        let around = recorded.ancestors().zip(dir.ancestors()).nth(self.reach().unwrap_or(0));
        let (old, new) = alike.or(around).unwrap_or((&recorded, dir));
        let [old, new] = [old, new].map(|folder| folder.to_string_lossy().trim_end_matches('/').to_owned());
        let moved =
            |path: &str| if is_below(path, &old) { [&new, &path[old.len()..]].concat() } else { path.to_owned() };
        if Path::new(&(moved(self.dir.trim_end_matches('/')) + "/")) != dir {
            let dir = dir.display();
            return Err(format!("the tape needs the folders around {}, and those around {dir} differ", self.dir));
        }
        for (word, program) in &mut self.programs {
            let in_checkout = old_root.as_ref().and_then(|root| Path::new(&program.path).strip_prefix(root).ok());
            let wanted = relative(word).map(|file| dir.join(file));
            let wanted = wanted.or_else(|| Some(checkout_of(dir)?.join(in_checkout?)));
            program.path = moved(&program.path);
            let Some(wanted) = wanted else { continue };
            let missing =
                |_| format!("the tape needs {}, which does not exist; build it, or {ADVICE}", wanted.display());
            // A link may have led out of the first checkout.
            if Some(wanted.canonicalize().map_err(missing)?) != fs::canonicalize(&program.path).ok() {
                program.path = wanted.to_string_lossy().into_owned();
            }
        }
        self.path.folders_mut().for_each(|folder| *folder = moved(folder));
        self.origin.move_files(&moved);
        let above = |root: &Path| dir.ancestors().take(depth_below(root, &recorded) + 1).last().unwrap_or(dir);
        self.origin.checkout = old_root.map(|root| above(&root).to_owned());
        self.dir = dir.to_string_lossy().into_owned();
        self.fill_in(PROJECT, above(Path::new(PROJECT)));
        Ok(())
    }
}

/// The number of folders from `root` down to `dir`. It is 0 if `dir` is elsewhere.
fn depth_below(root: &Path, dir: &Path) -> usize {
    dir.strip_prefix(root).map_or(0, |rest| rest.components().count())
}

/// The path from the folder of the cluster file, if this word of a command is one.
fn relative(word: &str) -> Option<&str> {
    (word.contains('/') && !word.starts_with('/') && !word.starts_with(PROJECT))
        .then(|| word.trim_start_matches("{dir}/").trim_start_matches("./"))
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
pub(crate) fn tell_once(line: String) {
    static TOLD: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut told = TOLD.lock().unwrap_or_else(PoisonError::into_inner);
    if !told.contains(&line) {
        eprintln!("{line}");
        told.insert(line);
    }
}
