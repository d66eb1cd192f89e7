//! Tapes as arguments of commands.

use std::borrow::Cow;
use std::path::Path;

use super::args::{ReplayArgs, not_with_a_tape};
use super::output::warn;
use super::protocol::Files;
use crate::analysis::shrink::folder::{ORIGINAL_TAPE, TAPE};
use crate::stored::tape::{AnyTape, Evidence, MAX_BYTES, label, warnings};
use crate::support::text_file;
use sim_engine::base::parse_seed;
use sim_engine::simulator::subject::{SubjectInfo, TapePaths};

/// What the argument `SEED|TAPE` names.
pub(super) enum SeedOrTape<'a> {
    Seed(u64),
    Tape(TapeFile<'a>),
}

impl<'a> SeedOrTape<'a> {
    /// Takes `argument` for a seed if it is a number, and otherwise reads the file of that name.
    ///
    /// # Errors
    /// If it is neither a number nor a file, or if [`TapeFile::read`] fails. The message is one line.
    pub(super) fn parse(argument: &'a str) -> Result<Self, String> {
        let path = Path::new(argument);
        match parse_seed(argument) {
            Ok(seed) => Ok(Self::Seed(seed)),
            Err(_) if !path.exists() => {
                Err(format!("'{argument}' is neither a seed (a number such as 42 or 0x2a) nor the file of a tape"))
            }
            Err(_) => TapeFile::read(path).map(Self::Tape),
        }
    }

    /// What `replay` is to run. With a tape, it refuses the options that would have no effect.
    pub(super) fn of_replay(args: &'a ReplayArgs, files: &Files) -> Result<Self, String> {
        let run = match &args.tape {
            Some(path) => Self::Tape(TapeFile::read(path)?),
            None => Self::parse(args.seed_or_tape.as_deref().unwrap_or_default())?,
        };
        let Self::Tape(file) = &run else { return Ok(run) };
        let of_target =
            args.target.scenario.as_ref().map(|_| "scenario").or(args.target.subject.as_ref().map(|_| "subject"));
        match of_target.or(files.0.iter().map(|(name, _)| *name).find(|name| *name != file.subject)) {
            Some(option) => Err(not_with_a_tape(option)),
            None => args.target.check_for_tape().map(|()| run),
        }
    }
}

/// The text of a tape, and the subject that it is for.
pub(super) struct TapeFile<'a> {
    pub(super) path: Cow<'a, Path>,
    pub(super) text: String,
    pub(super) subject: String,
}

impl<'a> TapeFile<'a> {
    /// Reads the file at `path`. In the folder of a failing run, that is the shrunk tape, or else the original one.
    ///
    /// # Errors
    /// If the file cannot be read, or is no tape. The message is one line and names the file.
    pub(super) fn read(path: &'a Path) -> Result<Self, String> {
        let mut inside = [TAPE, ORIGINAL_TAPE].map(|name| path.join(name)).into_iter();
        let path = match inside.find(|file| file.exists()) {
            Some(file) => Cow::Owned(file),
            None if path.is_dir() => return Err(format!("{}: this folder has no {TAPE}", path.display())),
            None => Cow::Borrowed(path),
        };
        let at = |problem: String| format!("{}: {problem}", path.display());
        let text = text_file::read_at_most(&path, MAX_BYTES).map_err(|error| at(error.to_string()))?;
        let label = label(&text).map_err(|problem| at(problem.to_string()))?;
        Ok(Self { path, text, subject: label.subject })
    }

    /// The tape. `subject` must be the protocol that [`subject`](Self::subject) names.
    ///
    /// # Errors
    /// If the text is not a valid tape. The message is one line, with the file and the field.
    pub(super) fn tape(&self, subject: &SubjectInfo, files: &Files) -> Result<AnyTape, String> {
        let path = self.path.display();
        let paths = TapePaths { tape: Some(&self.path), cluster: files.get(subject.name) };
        let tape = AnyTape::from_json_at(subject, &self.text, paths).map_err(|problem| format!("{path}: {problem}"))?;
        self.warnings(subject).iter().for_each(|warning| warn(&format!("{path}: {warning}")));
        Ok(tape)
    }

    /// Those that [`tape`](Self::tape) prints.
    pub(super) fn warnings(&self, subject: &SubjectInfo) -> Vec<String> {
        warnings(subject, &self.text)
    }

    /// The counts that the tape records. [`tape`](Self::tape) reports wrong ones.
    pub(super) fn evidence(&self) -> Option<Evidence> {
        Evidence::read(&self.text).ok()?
    }
}
