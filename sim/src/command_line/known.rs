//! Known failures: those that `--known` counts separately, so that they hide no other result.

use std::path::{Path, PathBuf};

use clap::Args as ClapArgs;

use super::fuzz;
use crate::command_line::again::option;
use crate::support::outputs::is_same_file;
use crate::support::text_file;
use sim_engine::model::findings::Failure;
use sim_engine::stored::signatures::is_signature;

/// What `--known` names.
#[derive(ClapArgs, Debug, Default)]
pub(super) struct KnownArgs {
    /// Known failures, which are counted separately and do not set the exit code: a file with one signature per line,
    /// as `fuzz` prints them, or the --out folder of an earlier campaign
    #[arg(long, value_name = "FILE|DIR")]
    known: Vec<PathBuf>,
}

/// The signatures of known failures.
#[derive(Debug, Default)]
pub(super) struct Known {
    signatures: Vec<String>,
}

impl KnownArgs {
    /// The options that name the same failures again. Empty, or with a space at the front.
    pub(super) fn options(&self) -> String {
        self.known.iter().map(|path| option("known", &path.to_string_lossy())).collect()
    }

    /// True if the file of this `campaign` is among them, or its folder.
    pub(super) fn includes(&self, campaign: &Path) -> bool {
        self.known.iter().any(|known| campaign.ancestors().take(2).any(|path| is_same_file(known, path)))
    }

    /// Reads all files, and adds the `signatures` that the scenario knows.
    ///
    /// # Errors
    /// If a file cannot be read, or holds something else. The message is one line and names the file.
    pub(super) fn read(&self, mut signatures: Vec<String>) -> Result<Known, String> {
        for path in &self.known {
            signatures.extend(read(path).map_err(|problem| format!("--known: {problem}"))?);
        }
        Ok(Known { signatures })
    }
}

fn read(path: &Path) -> Result<Vec<String>, String> {
    if path.is_dir() {
        return fuzz::signatures(path);
    }
    let at = |problem: String| format!("{}: {problem}", path.display());
    let text = text_file::read(path).map_err(|error| at(error.to_string()))?;
    if text.trim_start().starts_with('{') {
        let no_campaign = |problem| at(format!("this is no campaign.json that `fuzz --out` has written: {problem}"));
        return fuzz::signatures_in(&text).map_err(no_campaign);
    }
    let lines = (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    lines
        .map(|(number, line)| match is_signature(line) {
            true => Ok(line.to_owned()),
            false => Err(at(format!(
                "line {number} is no signature. Write one such as `election_safety/two_leaders`, from the list of \
                 distinct failures that `fuzz` prints"
            ))),
        })
        .collect()
}

impl Known {
    /// Whether the failure is a known one.
    pub(super) fn has(&self, failure: &Failure) -> bool {
        self.signatures.iter().any(|signature| failure.has_signature(signature))
    }

    /// A warning for each entry that matches several of these distinct failures, or one by an old signature.
    pub(super) fn warnings(&self, failures: &[&Failure]) -> Vec<String> {
        let warning = |entry: &String| {
            let covered = failures.iter().filter(|failure| failure.has_signature(entry));
            let causes: Vec<&str> = covered.map(|failure| failure.signature.as_str()).collect();
            let (count, list) = (causes.len(), causes.join("\", \""));
            if count > 1 {
                return Some(format!(
                    "--known: \"{entry}\" covers {count} causes. Replace it by those that you know: \"{list}\""
                ));
            }
            failures.iter().find_map(|failure| Some(format!("--known: {}", failure.renamed_from(entry)?)))
        };
        self.signatures.iter().filter_map(warning).collect()
    }

    /// The number of known signatures.
    pub(super) fn count(&self) -> usize {
        self.signatures.len()
    }
}

#[cfg(test)]
mod tests {
    use super::Known;
    use sim_engine::model::findings::{Failure, Finding};

    #[test]
    fn an_entry_that_covers_several_causes_gets_a_warning() {
        let [one, other] = ["nil map", "closed channel"].map(|cause| {
            let detail = format!("it has ended, after panic: {cause}\n| main.go:17");
            Failure::of(&Finding::Panics { message: detail }, "", 1, 0)
        });
        let known = Known { signatures: vec!["crash: it has ended: main.go:#".to_owned()] };
        assert!(known.has(&one) && known.warnings(&[&one])[0].contains(&one.signature));
        assert!(known.warnings(&[&one, &other])[0].contains("covers 2 causes"));
    }
}
