//! Where a tape was made: what its run depends on, beside the cluster file and its programs.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::{Deserialize, Serialize};
use sim::__private::private_paths::checkout_of;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Description;

/// Linkers put the build id into the first page of a library.
const HEAD_BYTES: u64 = 4096;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Origin {
    /// The name of the cluster file.
    pub(super) file: Option<String>,
    /// The root of the checkout with that file, if the command ran inside it.
    pub(super) checkout: Option<PathBuf>,
    processor: Option<String>,
    /// The [`fingerprint`] of each library that the programs are linked with, by path.
    libraries: BTreeMap<String, String>,
    /// The [`state`](cache_state) of the caches of each Python that the commands run, by the folder of its library.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    python_caches: BTreeMap<String, String>,
}

impl Origin {
    /// `file` is the canonical path from which `cluster` was read.
    pub(super) fn of(file: &Path, cluster: &Description) -> Self {
        let here = std::env::current_dir().unwrap_or_default();
        let with_fingerprint = |path: String| fingerprint(&path).map(|hash| (path, hash));
        Self {
            file: file.file_name().map(|name| name.to_string_lossy().into_owned()),
            checkout: checkout_of(file).filter(|root| here.starts_with(root)).map(Path::to_owned),
            processor: processor(),
            libraries: libraries(cluster).into_iter().filter_map(with_fingerprint).collect(),
            python_caches: python_libraries(cluster).map(|folder| (folder.clone(), cache_state(&folder))).collect(),
        }
    }

    /// Replaces each path of a library by what `moved` returns for it.
    pub(super) fn move_files(&mut self, moved: &dyn Fn(&str) -> String) {
        for files in [&mut self.libraries, &mut self.python_caches] {
            *files = files.iter().map(|(path, hash)| (moved(path), hash.clone())).collect();
        }
    }

    /// Describes what is different on this machine.
    pub(super) fn changes(&self) -> Vec<String> {
        let mut changes = Vec::new();
        let changed = self.libraries.iter().filter(|(path, hash)| fingerprint(path).as_ref() != Some(hash));
        let changed: Vec<&str> = changed.map(|(path, _)| path.as_str()).collect();
        if !changed.is_empty() {
            changes.push(format!("the tape was made with another build of {}", changed.join(", ")));
        }
        for (folder, _) in self.python_caches.iter().filter(|(folder, state)| cache_state(folder) != **state) {
            changes.push(format!("the tape was made with other caches of Python (__pycache__) in {folder}"));
        }
        if let Some((then, now)) = self.processor.clone().zip(processor()).filter(|(then, now)| then != now) {
            changes.push(format!("the tape was made on the processor {then:?}, and this is {now:?}"));
        }
        changes
    }
}

fn processor() -> Option<String> {
    let mut lines = BufReader::new(File::open("/proc/cpuinfo").ok()?).lines().map_while(Result::ok);
    lines.find_map(|line| Some(line.strip_prefix("model name")?.split_once(": ")?.1.to_owned()))
}

/// The paths that `ldd` lists for the programs. They only serve a warning, so a machine without `ldd` has none.
fn libraries(cluster: &Description) -> Vec<String> {
    let search = cluster.env.get_key_value("LD_LIBRARY_PATH").map(|(name, value)| (name, cluster.with_dir(value)));
    let programs = cluster.programs.values().map(|program| &program.path);
    let Ok(output) = Command::new("ldd").env_clear().envs(search).args(programs).output() else { return Vec::new() };
    let path_in = |line: &str| Some(line.split_once(" => ")?.1.rsplit_once(" (")?.0.to_owned());
    String::from_utf8_lossy(&output.stdout).lines().filter_map(path_in).collect()
}

/// The folders `lib/python3.*` of the installations whose programs the commands run.
fn python_libraries(cluster: &Description) -> impl Iterator<Item = String> {
    let is_python = |path: &Path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("python3"));
    let programs =
        cluster.programs.values().map(|program| PathBuf::from(&program.path)).filter(move |path| is_python(path));
    // A virtual environment has a link to the program, and a library of its own.
    let both = programs.flat_map(|path| [path.canonicalize().ok(), Some(path)]).flatten();
    let folders = both.filter_map(|path| std::fs::read_dir(path.parent()?.with_file_name("lib")).ok()).flatten();
    folders.filter_map(move |entry| {
        entry.ok().map(|entry| entry.path()).filter(|path| is_python(path))?.to_str().map(str::to_owned)
    })
}

/// A hash of the names of the cached modules and packages in a library. Python compiles those that are missing, and
/// then makes other system calls.
fn cache_state(library: &str) -> String {
    let inside = |folder: &Path| std::fs::read_dir(folder).into_iter().flatten().flatten();
    let library = Path::new(library);
    let packages =
        inside(library).chain(inside(&library.join("site-packages"))).chain(inside(&library.join("dist-packages")));
    let folders = packages.map(|entry| entry.path()).chain([library.to_owned()]);
    let names = folders.flat_map(|folder| inside(&folder.join("__pycache__"))).map(|entry| entry.file_name());
    format!("{:016x}", names.fold(0_u64, |sum, name| sum.wrapping_add(xxh3_64_with_seed(name.as_encoded_bytes(), 0))))
}

/// A hash of the length and the beginning of a file. All libraries of a server may have hundreds of megabytes.
fn fingerprint(path: &str) -> Option<String> {
    let (metadata, mut head) = (std::fs::metadata(path).ok().filter(std::fs::Metadata::is_file)?, Vec::new());
    File::open(path).ok()?.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
    Some(format!("{:016x}", xxh3_64_with_seed(&head, metadata.len())))
}

#[cfg(test)]
mod tests {
    use super::Path;
    use crate::cluster::Suite;

    #[test]
    fn other_libraries_caches_and_processors_are_named() {
        let suite = Suite::read(Path::new("../../examples/real-servers/redis.toml"), None).expect("Redis is in PATH");
        let mut origin = suite.0[0].0.origin.clone();
        assert_eq!(origin.changes(), [""; 0]);
        origin.libraries.iter_mut().find(|(path, _)| path.contains("libc.so")).expect("it needs libc").1.clear();
        origin.processor = Some("Z80".to_owned());
        origin.python_caches.insert("/usr/lib/python3".to_owned(), String::new());
        let changes = origin.changes();
        assert!(
            changes[0].contains("libc.so") && changes[1].contains("__pycache__") && changes[2].contains("Z80"),
            "{changes:?}"
        );
    }
}
