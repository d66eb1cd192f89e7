//! The names of a campaign's files in the folder of `--out`, which other campaigns and the user may share.

use std::path::{Path, PathBuf};

use super::report::Reporter;
use super::triage::Triage;
use crate::analysis::run::AnyScenario;
use crate::support::outputs::{Place, Reason, choose, obstacle_at};
use sim_engine::base::file_name;

/// The usual name of the file that `fuzz --out` writes, and `fuzz --against` reads.
pub(super) const FILE: &str = "campaign.json";

/// The file in `folder` that the campaign writes.
pub(super) fn to_write(folder: &Path, reporter: &Reporter<'_>) -> Place {
    let check = |text: &str| match serde_json::from_str::<Triage>(text) {
        Ok(stored) => Reason::OtherCampaign.unless(stored.is_of(reporter)),
        Err(_) => Some(Reason::OtherContent),
    };
    let check_page = |text: &str| {
        Reason::OtherContent.unless(text.starts_with("<!doctype html>") && text.contains("<h2>Checkers</h2>\n<pre>"))
    };
    let obstacle = |file: &Path| obstacle_at(file, &[], &check).or_else(|| obstacle_at(&page(file), &[], &check_page));
    choose(&folder.join(FILE), &second_name(folder, &reporter.scenario), true, &obstacle)
}

/// The file in `folder` that the campaign is compared with: its own, or else one from other files.
pub(super) fn to_compare_with(folder: &Path, reporter: &Reporter<'_>) -> PathBuf {
    let files = [to_write(folder, reporter).path, second_name(folder, &reporter.scenario)];
    files.into_iter().find(|file| file.exists()).unwrap_or_else(|| folder.join(FILE))
}

fn second_name(folder: &Path, scenario: &AnyScenario) -> PathBuf {
    folder.join(format!("campaign-{}.json", file_name(&format!("{}-{}", scenario.subject().name, scenario.name))))
}

/// The page beside the file of a `campaign`: `index.html` beside `campaign.json`, with the same addition to its name.
pub(super) fn page(campaign: &Path) -> PathBuf {
    let name = campaign.file_stem().unwrap_or_default().to_string_lossy().replacen("campaign", "index", 1);
    campaign.with_file_name(name + ".html")
}
