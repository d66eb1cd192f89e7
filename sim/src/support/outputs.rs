//! Chooses where a result is written, so that it replaces nothing but an earlier version of itself.
//!
//! All commands and tests do it in the same way: they try the usual name, then numbered ones, and take the first that
//! has no [`Obstacle`]. Only the content of a file decides which result it belongs to. So this also works in folders
//! that earlier versions wrote, and in folders that the user has moved or copied.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use super::seal::Seal;
pub(crate) use super::whole::replace;
use super::whole::{Draft, is_stream, write};
use super::{checksums, text_file};
use sim_engine::base::private_paths::hide;

/// How much of a file is read to find out which result it belongs to: 64 MiB. No tape is longer.
const HEAD_BYTES: usize = 64 << 20;

/// Why a file must stay as it is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reason {
    /// The command reads it, or writes another result to it.
    InUse,
    /// It is another kind of file, or somebody else has written or edited it.
    OtherContent,
    /// It is a result of another failure.
    OtherFailure,
    /// It is a result of another protocol or scenario, or of a campaign with other input files.
    OtherCampaign,
}

impl Reason {
    /// This reason, or `None` if `is_own` says that the file is an earlier version of the same result.
    #[must_use]
    pub fn unless(self, is_own: bool) -> Option<Self> {
        (!is_own).then_some(self)
    }
}

/// A file that is in the way of a result.
pub(crate) struct Obstacle(pub(crate) PathBuf, pub(crate) Reason);

/// Where a result goes.
pub(crate) struct Place {
    pub(crate) path: PathBuf,
    /// A warning for the user, if `path` is not the usual name.
    pub(crate) warning: Option<String>,
}

impl Place {
    /// Prints the warning to standard error, and returns the path.
    pub(crate) fn announce(self) -> PathBuf {
        // The result is written even if nobody can be told.
        let _ = self.warning.map(|warning| writeln!(io::stderr(), "warning: {warning}"));
        self.path
    }
}

/// The first name without an obstacle: `usual`, then `other`, then `other` with `-2`, `-3` and so on. If `is_file` is
/// true, the number comes before the extension. `obstacle` must return `None` for a path that does not exist.
pub(crate) fn choose(usual: &Path, other: &Path, is_file: bool, obstacle: &dyn Fn(&Path) -> Option<Obstacle>) -> Place {
    let Some(Obstacle(kept, reason)) = obstacle(usual) else { return Place { path: usual.to_owned(), warning: None } };
    let (mut path, mut number) = (other.to_owned(), 1);
    while path == usual || obstacle(&path).is_some() {
        number += 1;
        let mut name = if is_file { other.file_stem() } else { other.file_name() }.unwrap_or_default().to_owned();
        name.push(format!("-{number}"));
        if let Some(extension) = other.extension().filter(|_| is_file) {
            name.push(".");
            name.push(extension);
        }
        path = other.with_file_name(name);
    }
    let reason = match reason {
        Reason::InUse => "this command also uses",
        Reason::OtherContent => "has other content",
        Reason::OtherFailure => "belongs to another failure",
        Reason::OtherCampaign => "belongs to another campaign",
    };
    let warning = format!("keeping {}, which {reason}; writing to {} instead", kept.display(), path.display());
    Place { path, warning: Some(warning) }
}

/// Why `file` must not be replaced, or `None` if it may be. `in_use` are the other files of the command. `check` gets
/// the text of the file, unless the file is missing or empty.
pub(crate) fn obstacle_at(file: &Path, in_use: &[&Path], check: &dyn Fn(&str) -> Option<Reason>) -> Option<Obstacle> {
    let reason = match fs::metadata(file) {
        _ if is_stream(file) => None,
        _ if in_use.iter().any(|other| is_same_file(file, other)) => Some(Reason::InUse),
        Ok(found) if found.is_dir() || found.len() > 0 => {
            head_of(file).map_or(Some(Reason::OtherContent), |text| check(&text))
        }
        _ => None,
    };
    Some(Obstacle(file.to_owned(), reason?))
}

/// The text of a file, up to [`HEAD_BYTES`]. `None` if it cannot be read.
pub(crate) fn head_of(file: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    File::open(file).ok()?.take(HEAD_BYTES as u64).read_to_end(&mut bytes).ok()?;
    Some(text_file::decode(&bytes))
}

/// Writes a result that needs no tape, and returns its file: `usual`, or a numbered one if the user has edited that.
pub(crate) fn write_unless_edited(usual: &Path, text: &str) -> Result<PathBuf, String> {
    let obstacle =
        |file: &Path| obstacle_at(file, &[], &|_| Reason::OtherContent.unless(checksums::is_unchanged(file)));
    let file = choose(usual, usual, true, &obstacle).path;
    checksums::write_with(write, &file, &hide(text)).map(|()| file)
}

/// True if both paths lead to the same file, which need not exist.
pub(crate) fn is_same_file(one: &Path, other: &Path) -> bool {
    let real = |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path)).ok();
    real(one).is_some_and(|one| Some(one) == real(other))
}

/// Chooses the output file for an `option` such as `--html`. That is `named`, unless this file must be kept: then it
/// prints a warning and chooses a numbered name. Call it before the first run.
///
/// `in_use` are the other files of the command. An existing file is kept unless it has an intact `seal`, with which the
/// caller must write the new one. `check` gets the text of such a file, and returns the reason to keep it anyway.
///
/// # Errors
/// If the file cannot be written. The message is one line, with the option and the file.
pub fn named_file(
    option: &str,
    named: &Path,
    in_use: &[&Path],
    seal: Seal,
    check: &dyn Fn(&str) -> Option<Reason>,
) -> Result<PathBuf, String> {
    let place = place_of_named(named, in_use, seal, check);
    // A pipe is not tested: opening it would wait for its reader, and closing it would end that reader.
    let opened = match &place.path {
        file if is_stream(file) => Ok(()),
        file if file.exists() => {
            File::options().append(true).open(file).and_then(|_| Draft::of(file)?.create()).map(drop)
        }
        file => try_to_create(file),
    };
    opened.map_err(|error| format!("{option}: {}: {error}", place.path.display()))?;
    Ok(place.announce())
}

/// The place that [`named_file`] chooses.
pub(crate) fn place_of_named(
    named: &Path,
    in_use: &[&Path],
    seal: Seal,
    check: &dyn Fn(&str) -> Option<Reason>,
) -> Place {
    let obstacle = |file: &Path| {
        let is_own = || seal.is_intact(file).unwrap_or(false);
        obstacle_at(file, in_use, &|text| Reason::OtherContent.unless(is_own()).or_else(|| check(text)))
    };
    choose(named, named, true, &|file| obstacle(file).filter(|_| !named.is_dir()))
}

/// Checks that the folder of an `option` such as `--out` can be written, or created. Call it before the first run.
///
/// # Errors
/// One line, with the option and the folder.
pub(crate) fn check_folder(option: &str, folder: &Path) -> Result<(), String> {
    let existing = folder.ancestors().find(|path| path.symlink_metadata().is_ok()).unwrap_or(Path::new("."));
    try_to_create(&existing.join(format!(".raft-sim-{}.tmp", std::process::id())))
        .map_err(|error| format!("{option}: cannot write to {}: {error}", folder.display()))
}

/// Creates the folder of an `option` such as `--cores`. It must be empty, because the content of such files does not
/// show which run wrote them.
///
/// # Errors
/// If the folder is not empty, or cannot be written. The message is one line, with the option and the folder.
pub fn new_folder(option: &str, folder: &Path) -> Result<(), String> {
    if has_entries(folder) {
        return Err(format!("{option}: {}: it is not empty; name a new folder", folder.display()));
    }
    check_folder(option, folder)?;
    fs::create_dir_all(folder).map_err(|error| format!("{option}: {}: {error}", folder.display()))
}

pub(crate) fn has_entries(folder: &Path) -> bool {
    fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some())
}

/// Checks that `file` can be created, and removes it again.
fn try_to_create(file: &Path) -> io::Result<()> {
    match File::create_new(file).map(drop) {
        Ok(()) => fs::remove_file(file),
        // A link to a new file, or a shard on another machine that has the same process id.
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
    }
}
