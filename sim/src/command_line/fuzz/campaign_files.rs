//! The names of a campaign's files in the folder of `--out`, which other campaigns and the user may share.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use super::report::Reporter;
use super::triage::Triage;
use crate::analysis::run::AnyScenario;
use crate::support::checksums::{is_listed, is_unchanged, write_with};
use crate::support::outputs::{Place, Reason, choose, is_same_file, obstacle_at};
use crate::support::whole::{replace, write};
use sim_engine::base::file_name;
use sim_engine::base::private_paths::hide;

/// The usual name of the file that `fuzz --out` writes, and `fuzz --against` reads.
pub(super) const FILE: &str = "campaign.json";

/// The file in `folder` that the campaign writes.
pub(super) fn to_write(folder: &Path, reporter: &Reporter<'_>) -> Place {
    find(folder, reporter).0
}

/// The file in `folder` with the latest results of the campaign, if there is one. The user may have edited it.
pub(super) fn latest(folder: &Path, reporter: &Reporter<'_>) -> Option<PathBuf> {
    find(folder, reporter).1
}

/// Returns [`to_write`] and [`latest`].
fn find(folder: &Path, reporter: &Reporter<'_>) -> (Place, Option<PathBuf>) {
    let (args, latest) = (&reporter.args, Cell::new(None));
    let is_compared = reporter.is_endless || args.against.as_ref().is_some_and(|against| is_same_file(against, folder));
    let check = |file: &Path, text: &str| match serde_json::from_str::<Triage>(text) {
        Ok(stored) if !stored.is_of(reporter) => Some(Reason::OtherCampaign),
        Ok(_) => {
            latest.set(Some(file.to_owned()));
            // The folders of early releases have no checksums. A campaign that reads such a file goes on in it.
            let is_read = is_compared || args.known.includes(file);
            Reason::OtherContent.unless(is_unchanged(file) || is_read && !is_users(file))
        }
        Err(_) => Some(Reason::OtherContent),
    };
    let obstacle = |file: &Path| {
        obstacle_at(file, &[], &|text| check(file, text))
            .or_else(|| obstacle_at(&page(file), &[], &|text| Reason::OtherContent.unless(is_page(text))))
    };
    let place = choose(&folder.join(FILE), &second_name(folder, &reporter.scenario), true, &obstacle);
    (place, latest.take())
}

fn is_page(text: &str) -> bool {
    text.starts_with("<!doctype html>") && text.contains("<h2>Checkers</h2>\n<pre>")
}

/// True if the user has edited the file of a `campaign`, or has put it there without its checksum and its page.
pub(super) fn is_users(campaign: &Path) -> bool {
    if is_listed(campaign) { !is_unchanged(campaign) } else { !page(campaign).exists() }
}

/// Writes the file that [`to_write`] has chosen.
pub(super) fn write_results(file: &Path, json: &str) -> Result<(), String> {
    write_with(replace, file, json).map_err(|problem| format!("--out: cannot write {problem}"))
}

/// Writes the page beside the file of its `campaign`.
pub(super) fn write_page(campaign: &Path, html: &str) -> Result<(), String> {
    let usual = page(campaign);
    let obstacle =
        |file: &Path| obstacle_at(file, &[], &|text| Reason::OtherContent.unless(is_page(text) && is_unchanged(file)));
    let place = choose(&usual, &usual, true, &obstacle);
    // A campaign writes its page several times.
    let file = if place.path.exists() { place.path } else { place.announce() };
    write_with(write, &file, &hide(html)).map_err(|problem| format!("--out: cannot write {problem}"))
}

/// The file in `folder` that the campaign is compared with: its own, or else one from other files.
pub(super) fn to_compare_with(folder: &Path, reporter: &Reporter<'_>) -> PathBuf {
    let of_other_files = Some(second_name(folder, &reporter.scenario)).filter(|file| file.exists());
    latest(folder, reporter).or(of_other_files).unwrap_or_else(|| folder.join(FILE))
}

fn second_name(folder: &Path, scenario: &AnyScenario) -> PathBuf {
    folder.join(format!("campaign-{}.json", file_name(&format!("{}-{}", scenario.subject().name, scenario.name))))
}

/// The page beside the file of a `campaign`: `index.html` beside `campaign.json`, with the same addition to its name.
fn page(campaign: &Path) -> PathBuf {
    let name = campaign.file_stem().unwrap_or_default().to_string_lossy().replacen("campaign", "index", 1);
    campaign.with_file_name(name + ".html")
}
