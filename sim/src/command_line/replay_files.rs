//! Chooses the files that `replay` writes, before it makes the run.

use std::path::{Path, PathBuf};

use super::args::ReplayArgs;
use crate::analysis::report::page::heading_of;
use crate::support::checksums::checksum;
use crate::support::outputs::{Reason, named_file};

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
        let check_page = |text: &str| match heading_of(text).filter(|_| !is_edited(text)) {
            Some(page) => Reason::OtherFailure
                .unless(!page.has_failure || is_own(&page.title) && page.replay.ends_with(&subcommand(args, argument))),
            None => Some(Reason::OtherContent),
        };
        let html = args.html.as_ref().map(|file| named_file("--html", file, &in_use, &check_page)).transpose()?;
        in_use.extend(html.as_deref());
        let check = |text: &str| Reason::OtherContent.unless(is_history(text));
        let history = args.history.as_ref().map(|file| named_file("--history", file, &in_use, &check)).transpose()?;
        Ok(Self { html, history })
    }
}

/// The last line of a page begins like this. The page may be in any folder, so it carries its own checksum.
const SEAL: &str = "<!-- checksum ";

/// `page` with its checksum.
pub(super) fn sealed(page: &str) -> String {
    format!("{page}{SEAL}{} -->\n", checksum(page))
}

/// The pages of earlier releases have no checksum.
fn is_edited(text: &str) -> bool {
    text.rsplit_once(SEAL).is_some_and(|(page, _)| sealed(page) != text)
}

/// The command in the page of a run, without the program.
pub(super) fn subcommand(args: &ReplayArgs, argument: &str) -> String {
    let until = args.until.map_or(String::new(), |time| format!(" --until {}ms", time.as_millis()));
    format!(" replay {argument}{until}")
}

/// True if `text` begins as `--history` writes it. Other tools have another order of keys, or other lines.
fn is_history(text: &str) -> bool {
    let is_entry = |line: &str| {
        let rest = line.strip_prefix("{\"index\":").map(|rest| rest.trim_start_matches(|c: char| c.is_ascii_digit()));
        rest.is_some_and(|rest| rest.starts_with(",\"time\":") && !rest.contains("{\"index\":"))
    };
    text.strip_prefix('[').is_some_and(|entries| entries == "]\n" || entries.lines().take(100).all(is_entry))
}
