//! Chooses the files that `replay` writes, before it makes the run.

use std::path::{Path, PathBuf};

use super::args::ReplayArgs;
use crate::analysis::report::page::heading_of;
use crate::support::outputs::{Reason, named_file};
use crate::support::seal::Seal;

/// The files for `--html` and `--history`.
pub(super) struct ReplayFiles {
    pub(super) html: Option<PathBuf>,
    pub(super) history: Option<PathBuf>,
}

impl ReplayFiles {
    /// `tape` is the file of the run, if it has one. `is_own` says whether a page with this title shows the same run.
    /// `argument` must be the same too, since options such as `--nodes` give a seed another failure.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub(super) fn choose(
        args: &ReplayArgs,
        tape: Option<&Path>,
        argument: &str,
        is_own: &dyn Fn(&str) -> bool,
    ) -> Result<Self, String> {
        let mut in_use: Vec<&Path> = tape.into_iter().chain(args.beside.as_deref()).collect();
        let check_page = |text: &str| match heading_of(text) {
            Some(page) => Reason::OtherFailure
                .unless(!page.has_failure || is_own(&page.title) && page.replay.ends_with(&subcommand(args, argument))),
            None => Some(Reason::OtherContent),
        };
        let html = args
            .html
            .as_ref()
            .map(|file| named_file("--html", file, &in_use, Seal::Markup, &check_page))
            .transpose()?;
        in_use.extend(html.as_deref());
        let history = args
            .history
            .as_ref()
            .map(|file| named_file("--history", file, &in_use, Seal::Array, &|_| None))
            .transpose()?;
        Ok(Self { html, history })
    }
}

/// The command in the page of a run, without the program.
pub(super) fn subcommand(args: &ReplayArgs, argument: &str) -> String {
    let until = args.until.map_or(String::new(), |time| format!(" --until {}ms", time.as_millis()));
    format!(" replay {argument}{until}")
}
