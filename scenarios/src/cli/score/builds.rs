//! Builds the program with a bug in it, from a copy of the project.

use std::env::consts::EXE_SUFFIX;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::bugs::Bug;
use super::trial::Trial;
use crate::subjects::SubjectName;

/// The package that is built. Its program has the same name.
const PACKAGE: &str = "scenarios";

/// A copy of the project, to which one patch after the other is applied and reverted. All builds share a target folder,
/// so each compiles only what its patch changes.
#[derive(Debug)]
pub(super) struct Builds {
    copy: PathBuf,
    target: PathBuf,
    programs: PathBuf,
    profile: String,
}

/// Why there is no program with a bug.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum BrokenPatch {
    /// The patch does not fit the current code. Holds the output of `git`.
    DoesNotApply(String),
    /// The patched code does not compile. Holds the output of `cargo`.
    DoesNotBuild(String),
}

impl BrokenPatch {
    /// What is wrong, with the first error that `git` or `cargo` printed.
    pub(super) fn in_a_line(&self) -> String {
        let (what, complaint) = match self {
            Self::DoesNotApply(complaint) => ("the patch does not apply", complaint),
            Self::DoesNotBuild(complaint) => ("failed to build", complaint),
        };
        let is_error = |line: &&str| line.starts_with("error");
        let line = complaint.lines().find(is_error).or_else(|| complaint.trim().lines().next()).unwrap_or_default();
        format!("{what}: {line}")
    }
}

impl Builds {
    /// Copies the project in `source` to a folder within its target folder. An existing copy is updated, file by file,
    /// so that unchanged files are not compiled again.
    pub(super) fn new(source: &Path, profile: &str) -> Result<Self, String> {
        let folder = std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| source.join("target"), PathBuf::from);
        let folder = std::path::absolute(folder.join("score")).map_err(|error| no_current_folder(&error))?;
        let builds = Self {
            copy: folder.join("source"),
            target: folder.join("target"),
            programs: folder.join("programs"),
            profile: profile.to_owned(),
        };
        let problem = |error: io::Error| format!("cannot create a folder in {}: {error}", folder.display());
        fs::create_dir_all(&builds.copy).map_err(problem)?;
        fs::create_dir_all(&builds.programs).map_err(problem)?;
        mirror(source, &builds.copy).map_err(|error| format!("cannot copy {}: {error}", source.display()))?;
        Ok(builds)
    }

    /// Builds the program without any bug, for `trials`.
    pub(super) fn without_bugs(&self, trials: &[Trial]) -> Result<PathBuf, String> {
        self.build("control", trials).map_err(|complaint| format!("the project does not build:\n{complaint}"))
    }

    /// Builds the program with `bug` in it, and then reverts the patch.
    pub(super) fn with(&self, bug: &Bug, trial: &Trial) -> Result<PathBuf, BrokenPatch> {
        self.apply(bug, &[]).map_err(BrokenPatch::DoesNotApply)?;
        let built = self.build(&bug.name, &[trial.for_bug(&bug.header)]).map_err(BrokenPatch::DoesNotBuild);
        self.apply(bug, &["--reverse"]).map_err(BrokenPatch::DoesNotApply)?;
        built
    }

    fn apply(&self, bug: &Bug, options: &[&str]) -> Result<(), String> {
        let patch = std::path::absolute(&bug.patch).map_err(|error| error.to_string())?;
        let mut git = Command::new("git");
        // The copy lies within the project. Without this, git would take it for a part of the project's repository.
        git.current_dir(&self.copy).env("GIT_CEILING_DIRECTORIES", self.copy.parent().unwrap_or(&self.copy));
        git.args(["apply", "--recount", "--whitespace=nowarn"]).args(options).arg(patch);
        let output = git.output().map_err(|error| format!("cannot run git: {error}"))?;
        let complaint = String::from_utf8_lossy(&output.stderr).into_owned();
        if output.status.success() { Ok(()) } else { Err(complaint) }
    }

    fn build(&self, name: &str, trials: &[Trial]) -> Result<PathBuf, String> {
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        cargo.current_dir(&self.copy).arg("build").arg("--target-dir").arg(&self.target);
        cargo.args(["--quiet", "--profile", &self.profile, "--package", PACKAGE, "--no-default-features"]);
        // Without features, the build is much faster. No bug is in the subject `tikv-raft`.
        if trials.iter().any(|trial| trial.subject != SubjectName::RaftCore.name()) {
            cargo.args(["--features", "full"]);
        }
        let run = |cargo: &mut Command| cargo.output().map_err(|error| format!("cannot run cargo: {error}"));
        let mut output = run(&mut cargo)?;
        // A bug may leave unused code behind. That must not fail the build, but other flags compile every crate again.
        if let Ok(flags) = std::env::var("RUSTFLAGS")
            && !output.status.success()
        {
            output = run(cargo.env("RUSTFLAGS", flags + " --cap-lints warn"))?;
        }
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        let program = self.programs.join(format!("{name}{EXE_SUFFIX}"));
        let built = self.target.join(&self.profile).join(format!("{PACKAGE}{EXE_SUFFIX}"));
        fs::copy(built, &program).map_err(|error| error.to_string())?;
        Ok(program)
    }
}

/// The folder of the project: the current folder, or the nearest of its parents that has the project's packages.
pub(super) fn find_source() -> Result<PathBuf, String> {
    let here = std::env::current_dir().map_err(|error| no_current_folder(&error))?;
    let is_project =
        |folder: &&Path| folder.join("scenarios/Cargo.toml").is_file() && folder.join("raft-core").is_dir();
    let found = here.ancestors().find(is_project);
    found.map(Path::to_owned).ok_or_else(|| format!("--source: {} is not in the project", here.display()))
}

fn no_current_folder(error: &io::Error) -> String {
    format!("cannot find the current folder: {error}")
}

/// Makes the folder `to` equal to the folder `from`, without `target`, `.git` and symbolic links. Equal files are not
/// written, so that they keep their time and are not compiled again.
fn mirror(from: &Path, to: &Path) -> io::Result<()> {
    let mut names = Vec::new();
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (name, kind) = (entry.file_name(), entry.file_type()?);
        if name == "target" || name == ".git" || kind.is_symlink() {
            continue;
        }
        let copy = to.join(&name);
        if kind.is_dir() {
            fs::create_dir_all(&copy)?;
            mirror(&entry.path(), &copy)?;
        } else {
            let content = fs::read(entry.path())?;
            if fs::read(&copy).ok().as_ref() != Some(&content) {
                fs::write(&copy, content)?;
            }
        }
        names.push(name);
    }
    for entry in fs::read_dir(to)? {
        let entry = entry?;
        if names.contains(&entry.file_name()) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broken_patch_is_described_by_the_first_error() {
        let complaint = "warning: unused\n\nerror[E0308]: mismatched types\n --> raft-core/src/log.rs:3:4\n".to_owned();
        let line = BrokenPatch::DoesNotBuild(complaint).in_a_line();
        assert_eq!(line, "failed to build: error[E0308]: mismatched types");
        let line = BrokenPatch::DoesNotApply("error: patch failed: raft-core/src/log.rs:3\n".to_owned()).in_a_line();
        assert_eq!(line, "the patch does not apply: error: patch failed: raft-core/src/log.rs:3");
    }
}
