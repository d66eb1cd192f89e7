//! The scenarios that come with the project.

mod bench;
mod families;
mod family;
mod intro;

use sim::Scenario;

pub use self::bench::bench_plan;
use self::families::families;
use self::family::Family;
use crate::cluster_files::ClusterFiles;
use crate::subjects::CatalogueSubject;

/// The scenario that is run when the user names none.
pub const DEFAULT: &str = "swarm";

/// All scenarios in which the subject takes part, in the order in which `raft-sim list` shows them.
///
/// With `files`, every run has the cluster size and the timeouts that the files give.
#[must_use]
pub fn all<S: CatalogueSubject>(files: Option<&ClusterFiles>) -> Vec<Scenario<S>> {
    let families = families(sim::__private::is_paced::<S>()).into_iter().filter(Family::includes::<S>);
    families.map(|family| family.scenario(files)).chain(fixed()).collect()
}

/// The scenarios with a fixed cluster, in which every subject takes part.
fn fixed<S: CatalogueSubject>() -> [Scenario<S>; 2] {
    [intro::scenario(), bench::scenario()]
}

/// The scenario with this name. `files` are as in [`all`].
///
/// # Errors
/// If there is no such scenario, or the subject takes no part in it. The message is one line, and names the scenarios
/// in which the subject does take part.
pub fn find<S: CatalogueSubject>(name: &str, files: Option<&ClusterFiles>) -> Result<Scenario<S>, String> {
    if let Some(scenario) = fixed().into_iter().find(|scenario| scenario.name == name) {
        return Ok(scenario);
    }
    let mut families = families(sim::__private::is_paced::<S>());
    let position = families.iter().position(|family| family.name == name);
    if let Some(position) = position.filter(|position| families[*position].includes::<S>()) {
        return Ok(families.swap_remove(position).scenario(files));
    }
    let known = families.iter().filter(|family| family.includes::<S>()).map(|family| family.name);
    let known = known.chain(fixed::<S>().map(|scenario| scenario.name)).collect::<Vec<_>>().join(", ");
    Err(match position {
        Some(_) => format!("{} takes no part in '{name}'; it takes part in {known}", S::NAME),
        None => format!("unknown scenario '{name}'; {} takes part in {known}", S::NAME),
    })
}
