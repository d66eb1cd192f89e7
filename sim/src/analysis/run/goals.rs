//! Checks that a campaign has reached the coverage goals of its scenario: fault classes, features and marks (rare
//! states). A simulator that stops producing some fault would otherwise pass unnoticed, since it just finds fewer bugs.

use super::any_scenario::AnyScenario;
use super::campaign::CampaignReport;
use sim_engine::base::static_name;
use sim_engine::model::plan::{Action, Effect, FaultClass, FaultCounts, Plan, WriteError};
use sim_engine::simulator::subject::{AnyPlan, Subject};
use sim_engine::simulator::trace::{Mark, Totals};

use super::scenario::Scenario;

/// A campaign of at least this many runs must have injected every fault class and exercised every feature of its
/// scenario. Anything rarer is too rare to count as tested.
pub const RUNS_THAT_MEET_ALL: u64 = 2_000;

/// A campaign of at least this many runs must have reached every mark (rare state) of its scenario.
pub const RUNS_THAT_REACH_ALL: u64 = 20_000;

/// The names of the coverage goals of `scenario` that no run of `report` has reached. A goal is listed only if the
/// campaign was long enough for it:
///
/// - fault classes and features need [`RUNS_THAT_MEET_ALL`] runs;
/// - marks need [`RUNS_THAT_REACH_ALL`] runs;
/// - [`sometimes`](crate::sometimes) assertions, and the features of a [standard](Scenario::standard) scenario, need
///   two runs;
/// - a success of each operation that clients have tried needs one run.
///
/// Faults of writes are left out if no node ever writes, and faults of messages if no node ever sends one.
pub fn never_met<S: Subject>(scenario: &Scenario<S>, report: &CampaignReport) -> Vec<&'static str> {
    all_never_met(&scenario.erased(), report).iter().map(|name| static_name(name)).collect()
}

/// Implements `never_met`.
pub(crate) fn all_never_met(scenario: &AnyScenario, report: &CampaignReport) -> Vec<String> {
    let operations = report.totals.features.requests.never_succeeded().map(|(goal, _)| goal);
    never_met_by(scenario, report).into_iter().chain(operations).collect()
}

/// The same without the operations of clients, which need other advice.
pub(crate) fn never_met_by(scenario: &AnyScenario, report: &CampaignReport) -> Vec<String> {
    let totals = &report.totals;
    let is_long = report.runs >= RUNS_THAT_MEET_ALL;
    // If the user has restricted the cluster size or the faults, some goals may be unreachable. Those are not required.
    let is_whole = scenario.source.fixed.is_whole();
    let needs_faults = is_long && (scenario.source.fixed.nodes.is_none() || scenario.source.fixed.class_bits.is_some());
    let is_missing =
        |class: &&FaultClass| needs_faults && totals.faults[**class] == 0 && !is_pointless(**class, totals);
    let faults = scenario.faults.iter().filter(is_missing).map(|class| class.name());
    let feature = |name: &str| scenario.subject().features.iter().position(|known| *known == name);
    // A feature that the subject does not know counts as never exercised.
    let exercised = |name: &str| feature(name).map_or(0, |feature| totals.features.of(feature));
    let is_asserted = |name: &str| feature(name).is_some_and(|feature| totals.features.is_asserted(feature));
    let is_needed =
        |name: &str| is_long || report.runs > 1 && (scenario.source.needs_all_features || is_asserted(name));
    let reached = |name: &str| match Mark::ALL.iter().find(|mark| mark.name() == name) {
        Some(mark) => totals.marks[*mark],
        None => exercised(name),
    };
    let features = scenario.features.iter().copied().filter(|name| is_whole && is_needed(name) && exercised(name) == 0);
    let marks: &[_] = if report.runs < RUNS_THAT_REACH_ALL || !is_whole { &[] } else { &scenario.marks };
    let is_unmet = |(_, count): &&(String, u64)| *count == 0 && report.runs > 1;
    let named = totals.features.named.0.iter().filter(is_unmet).map(|(name, _)| name.clone());
    let goals = totals.features.goals.0.iter().filter(is_unmet).map(|(name, _)| format!("the goal \"{name}\""));
    let marks = marks.iter().copied().filter(|name| reached(name) == 0);
    faults.chain(features).chain(marks).map(str::to_owned).chain(named).chain(goals).collect()
}

/// The warnings for the [expected](crate::subject::Deployment::expected) features that no run of `report` has had.
pub(crate) fn untested(scenario: &AnyScenario, report: &CampaignReport) -> Vec<String> {
    let (subject, mut warnings) = (scenario.subject(), Vec::new());
    let is_missing = |name: &str| {
        let feature = subject.features.iter().position(|known| *known == name);
        feature.is_some_and(|feature| report.totals.features.of(feature) == 0)
    };
    // Without any client operation, the servers probably never started. Every warning would then fire, to no use.
    if cfg!(feature = "os")
        && subject.platform.has_kernel
        && report.totals.operations > 0
        && let Some(deployment) = &scenario.plan(0).settings.deployment
    {
        for (name, needed, warning) in deployment.expected {
            if (name.is_empty() || is_missing(name)) && !needed.is_some_and(is_missing) {
                warnings.push((*warning).to_owned());
            }
        }
    }
    warnings
}

/// True if faults of this class had nothing to act on in any run, because the protocol never wrote or never sent a
/// message.
fn is_pointless(class: FaultClass, totals: &Totals) -> bool {
    use FaultClass::{Clog, Duplication, Loss, Reordering, StaleReplay, SwizzleClog, UnevenLatency};
    match class {
        _ if totals.events == 0 => false,
        Loss | Duplication | Reordering | StaleReplay | UnevenLatency | Clog | SwizzleClog => totals.deliveries == 0,
        _ => class.needs() == Some("Outputs::write") && !is_supported(class, &totals.faults),
    }
}

/// Reports print this in place of a function's name if the subject's adapter has no such function.
pub(crate) const NOT_AVAILABLE: &str = "(not offered by the adapter)";

/// If a fault class never happened in this many runs, the subject is assumed not to support it.
const RUNS_THAT_SHOW_SUPPORT: u64 = 100;

/// A paragraph for the report: the fault classes of `scenario` that never happened because the subject does not support
/// them, each with the item to implement. Empty if there are none, or if the campaign is too short to tell.
pub(crate) fn unsupported_faults(scenario: &AnyScenario, report: &CampaignReport) -> String {
    if report.runs < RUNS_THAT_SHOW_SUPPORT {
        return String::new();
    }
    let is_possible = |class: &&FaultClass| scenario.subject().has_disk || **class == FaultClass::RollingUpgrade;
    let unmet =
        scenario.faults.iter().filter(is_possible).filter(|class| !is_supported(**class, &report.totals.faults));
    let lines = unmet.filter_map(|class| {
        let needed = (scenario.subject().name_in_hints)(class.needs()?);
        Some(format!("\n  {:<30} {}", needed.as_deref().unwrap_or(NOT_AVAILABLE), class.name()))
    });
    let lines: String = lines.collect();
    if lines.is_empty() {
        return lines;
    }
    format!("\nSome faults of the scenario never happened. They need more from the subject:{lines}")
}

/// True if `class` has happened, or another class that needs the same from the subject.
fn is_supported(class: FaultClass, counts: &FaultCounts) -> bool {
    FaultClass::ALL.iter().any(|other| other.needs() == class.needs() && counts[*other] > 0)
}

/// The number of plans that `check_faults` draws before it reports a fault class as missing.
const DRAWN_PLANS: u64 = 2_000;

/// Checks that the plans of `scenario` contain each class of faults that it names.
///
/// # Errors
/// If the scenario is invalid, or none of 2,000 plans contains one of its classes.
pub(crate) fn check_faults(scenario: &AnyScenario) -> Result<(), String> {
    scenario.off().map_err(|problem| format!("scenario {}: {problem}", scenario.name))?;
    let mut missing = scenario.faults.clone();
    for seed in 0..DRAWN_PLANS {
        if missing.is_empty() {
            break;
        }
        let plan = scenario.plan(seed);
        missing.retain(|class| !contains(&plan, *class));
    }
    if missing.is_empty() {
        return Ok(());
    }
    let why = if scenario.source.long_one_in == 1 {
        ". All its runs are long: give `with_long_runs` 2 or more"
    } else if missing.iter().any(|class| class.replaces_disks()) {
        ". Lost disks need three to seven nodes, the class partition, and some runs other than first starts"
    } else {
        ""
    };
    let names = missing.into_iter().map(FaultClass::name).collect::<Vec<_>>().join(", ");
    Err(format!("scenario {}: it names the faults {names}, but none of its plans contains them{why}", scenario.name))
}

/// True if faults of this class may happen in a run of `plan`.
pub(crate) fn contains(plan: &AnyPlan, class: FaultClass) -> bool {
    let Plan { network, disk, .. } = plan;
    let writes_take_time = disk.write_ns.1 > 0;
    match class {
        FaultClass::Loss => network.loss_ppm > 0,
        FaultClass::Duplication => network.duplication_ppm > 0,
        FaultClass::Reordering => network.reordering_ppm > 0,
        FaultClass::StaleReplay => network.stale_ppm > 0,
        FaultClass::UnevenLatency => !plan.links.is_empty(),
        FaultClass::Crash => plan.has(crashes),
        FaultClass::CrashInWrite => plan.has(crashes) && writes_take_time,
        FaultClass::LostWrite => disk.loses,
        FaultClass::TornWrite => disk.tears,
        FaultClass::ReorderedWrites => disk.overtakes,
        FaultClass::ShuffledRestart => plan.faults().any(|fault| match fault.effect {
            Effect::Crash => fault.hosts.len() > 1,
            effect => matches!(effect, Effect::CrashTogether { .. }),
        }),
        // The other effects of these two classes are added by scenarios, and not drawn for the class.
        FaultClass::Pause => plan.has(|effect| matches!(effect, Effect::Pause)),
        FaultClass::DiskFull => plan.has(|effect| {
            matches!(effect, Effect::FailWrites { error: WriteError::Full, .. } | Effect::FillDisk { .. })
        }),
        FaultClass::ClockDrift => plan.clock_drift_ppm.iter().any(|drift| *drift != 0),
        FaultClass::Ambush => plan.steps.iter().any(|step| matches!(step.action, Action::OnMoment(..))),
        _ => plan.faults().any(|fault| fault.effect.class() == Some(class)),
    }
}

/// True if `effect` can take a node down.
fn crashes(effect: &Effect) -> bool {
    use sim_engine::model::plan::Effect::{Crash, CrashTogether, FailWrites, Kill, LoseLog, Upgrade};
    matches!(effect, Crash | CrashTogether { .. } | FailWrites { .. } | LoseLog | Kill | Upgrade)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_fault_of_a_write_shows_that_the_subject_writes() {
        let mut counts = FaultCounts::default();
        counts[FaultClass::Crash] = 1;
        assert!(!is_supported(FaultClass::LostWrite, &counts));
        counts[FaultClass::DiskStall] = 1;
        assert!(is_supported(FaultClass::LostWrite, &counts) && !is_supported(FaultClass::TornWrite, &counts));
    }
}
