//! Where a tape was made: what its run depends on, beside the cluster file and its programs.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Description;
use super::checkout::root_of;
use crate::kernel::Moved;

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
}

impl Origin {
    /// `file` is the canonical path from which `cluster` was read.
    pub(super) fn of(file: &Path, cluster: &Description) -> Self {
        let here = std::env::current_dir().unwrap_or_default();
        let with_fingerprint = |path: String| fingerprint(&path).map(|hash| (path, hash));
        Self {
            file: file.file_name().map(|name| name.to_string_lossy().into_owned()),
            checkout: root_of(file).filter(|root| here.starts_with(root)).map(Path::to_owned),
            processor: processor(),
            libraries: libraries(cluster).into_iter().filter_map(with_fingerprint).collect(),
        }
    }

    /// Describes what is different on this machine.
    pub(super) fn changes(&self, moved: &Moved) -> Vec<String> {
        let mut changes = Vec::new();
        let libraries = self.libraries.iter().map(|(path, hash)| (moved.real(path), hash));
        let changed: Vec<String> =
            libraries.filter(|(path, hash)| fingerprint(path).as_ref() != Some(hash)).map(|(path, _)| path).collect();
        if !changed.is_empty() {
            changes.push(format!("the tape was made with another build of {}", changed.join(", ")));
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

/// A hash of the length and the beginning of a file. All libraries of a server may have hundreds of megabytes.
fn fingerprint(path: &str) -> Option<String> {
    let (metadata, mut head) = (std::fs::metadata(path).ok().filter(std::fs::Metadata::is_file)?, Vec::new());
    File::open(path).ok()?.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
    Some(format!("{:016x}", xxh3_64_with_seed(&head, metadata.len())))
}

#[cfg(test)]
mod tests {
    use super::{Moved, Path};
    use crate::cluster::Suite;

    #[test]
    fn another_library_and_another_processor_are_named() {
        let suite = Suite::read(Path::new("../../examples/real-servers/redis.toml")).expect("Redis is in PATH");
        let mut origin = suite.0[0].0.origin.clone();
        assert_eq!(origin.changes(&Moved::default()), [""; 0]);
        origin.libraries.iter_mut().find(|(path, _)| path.contains("libc.so")).expect("it needs libc").1.clear();
        origin.processor = Some("Z80".to_owned());
        let changes = origin.changes(&Moved::default());
        assert!(changes[0].contains("libc.so") && changes[1].contains("Z80"), "{changes:?}");
    }
}
