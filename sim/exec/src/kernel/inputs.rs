//! Records the real files that runs read, so that a result is never taken for that of other files.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim::__private::RealFiles;
use sim::__private::private_paths::{HOME, home};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

/// In a record, a path in the project begins with this. It stands for the folder of the cluster file.
const DIR: &str = "{dir}";

/// How much a run has learnt about a path.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Seen {
    Existence,
    /// The names of the [modules](is_module) in a folder.
    Modules,
    /// The bytes of a file, or the names in a folder.
    Content,
}

/// The files of all runs of one cluster file, or of one tape.
#[derive(Debug, Default)]
pub(crate) struct Inputs {
    /// The folder of the cluster file, and the outermost one around it that belongs to the project.
    dir: PathBuf,
    project: PathBuf,
    by_path: Mutex<BTreeMap<String, Input>>,
}

#[derive(Debug)]
struct Input {
    seen: Seen,
    /// That of the first look at it. `None` if it did not exist.
    hash: Option<u64>,
    /// It is hashed again only if this has changed.
    stamp: Option<Stamp>,
    has_changed: bool,
}

/// The inode, the length, and the time of the last change, which no program can set.
type Stamp = (u64, u64, i64, i64);

#[derive(Serialize, Deserialize)]
struct Record {
    /// A hash of the host name.
    machine: u64,
    files: BTreeMap<String, (Seen, Option<u64>)>,
}

fn stamp_of(path: &str) -> Option<Stamp> {
    fs::metadata(path).ok().map(|file| (file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

/// True for what Python or Java may load because a listing has it.
fn is_module(path: &Path) -> bool {
    let has_ending = path.extension().is_some_and(|end| ["py", "pyc", "so", "jar"].iter().any(|it| end == *it));
    has_ending || path.join("__init__.py").exists()
}

/// `None` if nothing is at `path`.
fn hash_of(path: &str, seen: Seen) -> Option<u64> {
    let (metadata, mut hasher) = (fs::metadata(path).ok()?, Xxh3::new());
    if seen > Seen::Existence && metadata.is_dir() {
        let mut names = Vec::from_iter(fs::read_dir(path).into_iter().flatten().flatten().map(|it| it.file_name()));
        // Editors and Python leave these beside the sources.
        names.retain(|name| !name.as_encoded_bytes().starts_with(b".") && name != "__pycache__");
        names.retain(|name| seen == Seen::Content || is_module(&Path::new(path).join(name)));
        names.sort_unstable();
        names.iter().for_each(|name| hasher.update(&[name.as_encoded_bytes(), b"/"].concat()));
    } else if let Some(mut file) =
        (seen == Seen::Content && metadata.is_file()).then(|| File::open(path).ok()).flatten()
    {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(count @ 1..) = file.read(&mut buffer) {
            hasher.update(&buffer[..count]);
        }
    }
    Some(hasher.digest())
}

fn machine() -> u64 {
    xxh3_64(&fs::read("/proc/sys/kernel/hostname").unwrap_or_default())
}

impl Input {
    fn of(path: &str, seen: Seen) -> Self {
        // The stamp comes first, so that a write during the hashing changes it.
        Self { seen, stamp: stamp_of(path), hash: hash_of(path, seen), has_changed: false }
    }

    fn refresh(&mut self, path: &str) {
        let stamp = stamp_of(path);
        if !self.has_changed && stamp != self.stamp {
            (self.stamp, self.has_changed) = (stamp, hash_of(path, self.seen) != self.hash);
        }
    }
}

impl Inputs {
    pub(crate) fn new(dir: &Path, project: &Path) -> Self {
        Self { dir: dir.to_owned(), project: project.to_owned(), by_path: Mutex::default() }
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Input>> {
        self.by_path.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Called before a process looks at the real `path`.
    pub(super) fn note(&self, path: &str, seen: Seen) {
        let mut all = self.all();
        let input = all.entry(path.to_owned()).or_insert_with(|| Input::of(path, seen));
        input.refresh(path);
        if seen > input.seen && !input.has_changed {
            *input = Input::of(path, seen);
        }
    }

    /// Called before a process lists a real `folder`. Results appear in the folders of the cluster file and of the
    /// command, and Python lists those whenever it starts. So only modules count there.
    pub(super) fn note_listing(&self, folder: &str) {
        let has_results =
            self.dir.starts_with(folder) || std::env::current_dir().is_ok_and(|it| it.starts_with(folder));
        self.note(folder, if has_results { Seen::Modules } else { Seen::Content });
    }

    /// The paths whose content a run has read.
    pub(crate) fn read_paths(&self) -> Vec<String> {
        let all = self.all();
        all.iter()
            .filter(|(_, it)| it.seen == Seen::Content && it.hash.is_some())
            .map(|(path, _)| path.clone())
            .collect()
    }

    /// The form of `path` that names the same file in another checkout, and no user.
    fn stored(&self, path: &str) -> String {
        let below = |folder: &Path| Path::new(path).strip_prefix(folder).ok().map(Path::display);
        let mut own = self.dir.ancestors().take_while(|folder| folder.starts_with(&self.project)).enumerate();
        own.find_map(|(up, folder)| Some(format!("{DIR}/{}{}", "../".repeat(up), below(folder)?)))
            .or_else(|| Some(format!("{HOME}/{}", below(&home().filter(|home| home.parent().is_some())?)?)))
            .unwrap_or_else(|| path.to_owned())
    }

    /// Undoes [`stored`](Self::stored).
    fn real(&self, stored: &str) -> String {
        let (mut folder, mut rest) = match stored.split_once('/') {
            Some((DIR, rest)) => (self.dir.clone(), rest),
            Some((HOME, rest)) => (home().unwrap_or_default(), rest),
            _ => return stored.to_owned(),
        };
        while let Some(below) = rest.strip_prefix("../") {
            folder.pop();
            rest = below;
        }
        folder.join(rest).to_string_lossy().trim_end_matches('/').to_owned()
    }
}

impl RealFiles for Inputs {
    fn changed(&self) -> Vec<String> {
        let mut all = self.all();
        all.iter_mut().for_each(|(path, input)| input.refresh(path));
        all.iter().filter(|(_, input)| input.has_changed).map(|(path, _)| path.clone()).collect()
    }

    fn record(&self) -> Value {
        let files = self.all().iter().map(|(path, input)| (self.stored(path), (input.seen, input.hash))).collect();
        serde_json::to_value(Record { machine: machine(), files }).expect("plain data")
    }

    fn adopt(&self, record: &Value) -> Result<(), Vec<String>> {
        let record = Record::deserialize(record).map_err(|_| vec!["the record of the files".to_owned()])?;
        let (mut same, mut changed, is_local) = (Vec::new(), Vec::new(), record.machine == machine());
        for (stored, (seen, hash)) in record.files {
            let path = self.real(&stored);
            let known = self.all().get_mut(&path).filter(|known| known.seen == seen).and_then(|known| {
                known.refresh(&path);
                (!known.has_changed).then_some(known.hash)
            });
            if known.unwrap_or_else(|| hash_of(&path, seen)) == hash {
                same.push((path, seen));
            } else if is_local || stored != path {
                // Another machine has its own system. Only the user's files must be the same there.
                changed.push(path);
            }
        }
        if !changed.is_empty() {
            return Err(changed);
        }
        same.iter().for_each(|(path, seen)| self.note(path, *seen));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_machine_may_have_another_system_but_no_other_project() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
        let inputs = Inputs::new(&dir.join("src"), dir);
        let own = dir.join("Cargo.toml").display().to_string();
        [&own, "/etc/passwd"].iter().for_each(|path| inputs.note(path, Seen::Content));
        let changed = |path: &str, machine| {
            let mut record = inputs.record();
            (record["files"][path][1], record["machine"]) = (1.into(), Value::from(machine));
            Inputs::new(&dir.join("src"), dir).adopt(&record).err().unwrap_or_default()
        };
        assert_eq!(changed("/etc/passwd", machine()), ["/etc/passwd"]);
        assert_eq!(changed("/etc/passwd", 0), [""; 0]);
        assert_eq!(changed("{dir}/../Cargo.toml", 0), [own]);
    }
}
