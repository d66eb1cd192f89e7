//! Finds the programs that a cluster runs, and notices if they are not those with which a tape was made.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Description, Task, fill, split};
use crate::kernel::{OTHER_PROGRAMS, USUAL_FOLDERS};

/// How much of a program Linux reads to find its format.
const HEAD_BYTES: u64 = 256;

/// The hash of each file that this process has looked at.
static HASHES: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Program {
    pub(super) path: String,
    sha256: String,
}

impl Description {
    /// All commands with all alternatives, each with its key.
    pub(super) fn commands(&self) -> Vec<(String, String)> {
        let mut all = Vec::new();
        for (key, template) in self.command_templates() {
            all.extend(self.forms_of(template).into_iter().map(|command| (key.clone(), command)));
        }
        all
    }

    /// The same as the file has them.
    pub(super) fn command_templates(&self) -> Vec<(String, &String)> {
        let mut all = Vec::new();
        let mut add = |prefix: &str, key: &str, commands: &mut dyn Iterator<Item = _>| {
            all.extend(commands.map(|command| (format!("{prefix}{key}"), command)));
        };
        add("", "command", &mut self.command.iter());
        add("", "upgrade", &mut self.upgrade.iter());
        add("", "rejoin", &mut self.rejoin.iter());
        add("", "setup", &mut self.setup.iter());
        add("", "cluster_setup", &mut self.cluster_setup.iter());
        add("", "ready", &mut self.ready_task().and_then(Task::command).into_iter());
        add("", "leader", &mut self.leader.iter().filter_map(Task::command));
        add("workload.", "command", &mut self.workload.command.iter());
        add("operation.", "command", &mut self.operation.iter().flat_map(|operation| &operation.command));
        add("check.", "command", &mut self.check.iter().flat_map(|check| &check.command));
        for role in &self.role {
            let prefix = format!("role.{}.", role.name);
            add(&prefix, "command", &mut [&role.command].into_iter());
            add(&prefix, "upgrade", &mut role.upgrade.iter());
            add(&prefix, "rejoin", &mut role.rejoin.iter());
            add(&prefix, "setup", &mut role.setup.iter());
            add(&prefix, "ready", &mut role.ready.iter().filter_map(Task::command));
        }
        all
    }

    /// Records the user's `PATH`, the first word of each command, and the arguments that are files below `{dir}`.
    pub(super) fn find_programs(&mut self) -> Result<(), String> {
        let mut programs = BTreeMap::new();
        for (key, command) in self.commands() {
            for (place, word) in split(&command)?.into_iter().enumerate() {
                let path = match place {
                    0 => self.program(&word).and_then(runnable).map_err(|problem| format!("{key}: {problem}"))?,
                    _ if word.starts_with("{dir}/") && Path::new(&self.with_dir(&word)).is_file() => {
                        self.with_dir(&word)
                    }
                    _ => continue,
                };
                let sha256 = hash(&path).map_err(|error| format!("{key}: {path}: {error}"))?;
                programs.insert(word, Program { path, sha256 });
            }
        }
        self.programs = programs;
        self.path.add_users();
        Ok(())
    }

    /// The `PATH` of a command whose program is at `program`. Its folder comes first, and the usual ones last.
    pub(super) fn path_for(&self, program: &str) -> String {
        let (own, mut folders) = (program.rsplit_once('/').map_or("", |(folder, _)| folder), Vec::new());
        for folder in [own, OTHER_PROGRAMS].into_iter().chain(USUAL_FOLDERS) {
            if !folders.contains(&folder) {
                folders.push(folder);
            }
        }
        folders.join(":")
    }

    pub(super) fn with_dir(&self, word: &str) -> String {
        fill(word, &mut |name| (name == "dir").then(|| self.dir.clone()))
    }

    /// A word with a slash is a path from the folder of the cluster file. Any other is looked for in `PATH`.
    fn search(&self, word: &str) -> Result<String, String> {
        let word = self.with_dir(word);
        let (folders, problem): (Vec<PathBuf>, _) = match word.contains('/') {
            true => (
                vec![self.dir.clone().into()],
                format!("{} is no executable file", Path::new(&self.dir).join(&word).display()),
            ),
            false => (
                std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).collect(),
                format!("{word} is not in PATH"),
            ),
        };
        let is_executable = |path: &PathBuf| {
            fs::metadata(path).is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
        };
        let found = folders.iter().map(|folder| folder.join(&word)).find(is_executable);
        // The last name stays, since a program may behave as its name says.
        let absolute = found.and_then(|path| Some(fs::canonicalize(path.parent()?).ok()?.join(path.file_name()?)));
        absolute.and_then(|path| path.into_os_string().into_string().ok()).ok_or(problem)
    }

    /// The path of the program that a command begins with. A tape from another machine may have to look for it again.
    pub(super) fn program(&self, word: &str) -> Result<String, String> {
        match self.programs.get(word) {
            Some(Program { path, .. }) if Path::new(path).exists() => Ok(path.clone()),
            _ => self.search(word),
        }
    }

    /// Describes each program whose hash differs from the recorded one.
    pub(super) fn changed_programs(&self) -> impl Iterator<Item = String> {
        self.programs.iter().filter_map(|(word, Program { sha256, .. })| {
            let path = self.program(word).ok()?;
            let now = hash(&path).ok().filter(|now| now != sha256)?;
            Some(format!("{path} is not the program that the tape was made with (SHA-256 {now:.16}, not {sha256:.16})"))
        })
    }

    /// The real paths that servers see even below a directory of the simulated disk: the folder of the cluster file, the
    /// installations of the programs and of those in `PATH`, and the paths of `share`.
    pub(crate) fn shared_paths(&self) -> Vec<String> {
        let resolved = |path: &Path| fs::canonicalize(path).ok();
        let programs = self.programs.keys().filter_map(|word| self.program(word).ok()).map(PathBuf::from);
        let programs: Vec<PathBuf> = programs.flat_map(|path| [resolved(&path), Some(path)]).flatten().collect();
        let folders = programs.iter().filter_map(|path| path.parent()).chain(self.path.folders().map(Path::new));
        let folders = folders
            .filter_map(|folder| Some(if folder.ends_with("bin") { folder.parent()? } else { folder }.to_owned()));
        let named = self.share.iter().filter_map(|path| resolved(&Path::new(&self.dir).join(path)));
        folders
            .chain(named)
            .chain(programs.clone())
            .filter_map(|path| path.into_os_string().into_string().ok())
            .chain([self.dir.clone()])
            // All of `/tmp` would hide names that the server wants to make.
            .filter(|path| !crate::kernel::WRITABLE.contains(&path.as_str()))
            .collect()
    }
}

/// Returns `path` if Linux can execute it: it is an ELF file, or a script whose interpreter exists.
fn runnable(path: String) -> Result<String, String> {
    let mut head = Vec::new();
    let file = fs::File::open(&path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
    file.map_err(|error| format!("{path}: {error}"))?;
    let text = String::from_utf8_lossy(&head);
    let line = text.strip_prefix("#!").map(|rest| rest.trim_start_matches([' ', '\t']));
    let problem = match line.and_then(|line| line.split([' ', '\t', '\n']).next()) {
        Some(interpreter) if Path::new(interpreter).is_file() => return Ok(path),
        Some(interpreter) if interpreter.ends_with('\r') => {
            "its #! line ends with CRLF, which Linux refuses".to_owned()
        }
        Some(interpreter) => format!("its interpreter {interpreter:?} does not exist"),
        None if text.starts_with("\x7fELF") => return Ok(path),
        None if text.starts_with("\u{feff}#!") => "it has a byte-order mark before #!, which Linux refuses".to_owned(),
        None => "it is no ELF file, and does not begin with #!".to_owned(),
    };
    Err(format!("{path} cannot be executed: {problem}"))
}

/// The SHA-256 of a file.
fn hash(path: &str) -> io::Result<String> {
    let mut hashes = HASHES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = hashes.get(path) {
        return Ok(known.clone());
    }
    let (mut file, mut hasher, mut buffer) = (fs::File::open(path)?, Sha256::new(), vec![0; 1 << 16]);
    while let count @ 1.. = file.read(&mut buffer)? {
        hasher.update(&buffer[..count]);
    }
    let hash = hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect();
    Ok(hashes.entry(path.to_owned()).or_insert(hash).clone())
}
