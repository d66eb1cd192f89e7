//! `list`: the names that other commands take or print, and what each stands for.

use std::fmt::Write;
use std::process::ExitCode;

use serde::Serialize;

use super::args::ListArgs;
use super::fuzz::{DEFINITIONS, family_of};
use super::output::{print, print_json};
use super::protocol::{AnyProtocol, Outcome};
use crate::analysis::coverage::engine;
use crate::analysis::run::AnyScenario;
use sim_engine::base::{SCREEN_WIDTH, wrapped_within};
use sim_engine::model::plan::FaultClass;
use sim_engine::model::plan::without::PARTS_OF_PLANS;
use sim_engine::simulator::checkers;
use sim_engine::simulator::trace::Mark;
use sim_engine::simulator::world::recovery::optional_stages;

#[derive(Serialize)]
struct Document {
    scenarios: Vec<Named>,
    subjects: Vec<Named>,
    faults: Vec<Named>,
    counters: Vec<Named>,
    features: Vec<Named>,
    marks: Vec<Named>,
    checkers: Vec<Named>,
    optional: Vec<Named>,
    engines: Vec<Named>,
}

#[derive(Serialize)]
struct Named {
    name: &'static str,
    about: String,
}

/// The checkers of `sim`, and then those that only one subject has.
fn all_checkers(protocols: &[AnyProtocol]) -> Vec<Named> {
    let mut all = Vec::new();
    all.extend(checkers::ALL.iter().map(|about| Named { name: about.name, about: about.property.to_owned() }));
    for protocol in protocols {
        for own in checkers::all_of(protocol.subject).skip(checkers::ALL.len()) {
            all.push(Named { name: own.name, about: format!("{} (only {})", own.property, protocol.name()) });
        }
    }
    all
}

pub(super) fn run(args: &ListArgs, protocols: &[AnyProtocol]) -> Outcome {
    let named = |name, about: &str| Named { name, about: about.to_owned() };
    let scenarios = all_scenarios(protocols);
    let subject = |protocol: &AnyProtocol| {
        named(protocol.name(), &(protocol.about.to_owned() + &missed_by(protocol, &scenarios)))
    };
    let document = Document {
        scenarios: scenarios.iter().map(|scenario| named(scenario.name, scenario.about)).collect(),
        subjects: protocols.iter().map(subject).collect(),
        faults: FaultClass::ALL.iter().map(|class| named(class.name(), class.about())).collect(),
        counters: counters(),
        features: protocols.iter().flat_map(features).collect(),
        marks: marks(protocols),
        checkers: all_checkers(protocols),
        optional: optional_stages().chain(PARTS_OF_PLANS).map(|about| named(about.name, about.property)).collect(),
        engines: engine::ALL.iter().map(|(name, about)| named(name, about)).collect(),
    };
    let default = scenarios.first().map_or("", |scenario| scenario.name);
    if args.json {
        print_json(&document)?;
    } else {
        let Document { scenarios, subjects, faults, counters, features, marks, checkers, optional, engines } =
            &document;
        let mut text = String::new();
        for (title, rows) in [
            ("Scenarios", scenarios),
            ("Subjects", subjects),
            ("Fault classes, for --faults", faults),
            ("Counters of a summary", counters),
            ("Coverage goals; 2,000 runs of a scenario named here must reach each", features),
            ("Rare states, counted in every run", marks),
            ("Checkers", checkers),
            ("Stages and parts of plans; --without takes these, checkers and fault classes", optional),
            ("Engines", engines),
        ] {
            if rows.is_empty() {
                continue;
            }
            let _ = writeln!(text, "{title}");
            for Named { name, about } in rows {
                let default = if *name == default { " (default)" } else { "" };
                // A longer name gets a line of its own.
                let gap = if name.len() > 23 { format!("\n{:25}", "") } else { String::new() };
                let _ = writeln!(
                    text,
                    "  {name:<23}{gap} {}",
                    wrapped_within(&format!("{about}{default}"), 26, SCREEN_WIDTH)
                );
            }
            text.push('\n');
        }
        print(text.trim_end())?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The sums of faults, and the other counters that every protocol has.
fn counters() -> Vec<Named> {
    let mut all: Vec<Named> = Vec::new();
    for (class, name) in FaultClass::ALL.iter().filter_map(|class| Some((class.name(), family_of(*class)?))) {
        match all.iter_mut().find(|family| family.name == name) {
            Some(family) => family.about += &format!(", {class}"),
            None => all.push(Named { name, about: format!("faults that took effect, of the classes: {class}") }),
        }
    }
    all.extend(DEFINITIONS.iter().map(|(name, about)| Named { name, about: (*about).to_owned() }));
    all
}

/// A coverage goal of `protocol`, with its definition if it has one. `place` says where it is counted.
fn defined(protocol: &AnyProtocol, name: &'static str, place: String) -> Named {
    match protocol.subject.options.definitions.iter().find(|(defined, _)| *defined == name) {
        Some((_, definition)) => Named { name, about: format!("{definition} ({place})") },
        None => Named { name, about: place },
    }
}

/// The scenarios of all protocols. One that several have is named once.
fn all_scenarios(protocols: &[AnyProtocol]) -> Vec<AnyScenario> {
    let mut all: Vec<AnyScenario> = Vec::new();
    for scenario in protocols.iter().flat_map(AnyProtocol::scenarios) {
        if all.iter().all(|known| known.name != scenario.name) {
            all.push(scenario);
        }
    }
    all
}

/// Which scenarios this protocol does not have, in brackets. Empty if it has all.
fn missed_by(protocol: &AnyProtocol, all: &[AnyScenario]) -> String {
    let own = protocol.scenarios();
    let missed = all.iter().map(|scenario| scenario.name).filter(|name| own.iter().all(|own| own.name != *name));
    let missed = missed.collect::<Vec<_>>().join(", ");
    if missed.is_empty() || own.is_empty() { String::new() } else { format!(" (takes no part in {missed})") }
}

/// The features of a protocol, each with the scenarios that must exercise it: 2,000 runs that never do are a failure.
fn features(protocol: &AnyProtocol) -> Vec<Named> {
    let scenarios = protocol.scenarios();
    let expected_by = |feature: &'static str| {
        let expecting = scenarios.iter().filter(|scenario| scenario.features.contains(&feature));
        let names = expecting.map(|scenario| scenario.name).collect::<Vec<_>>().join(", ");
        let place =
            if names.is_empty() { protocol.name().to_owned() } else { format!("{} in {names}", protocol.name()) };
        defined(protocol, feature, place)
    };
    protocol
        .subject
        .features
        .iter()
        .copied()
        .filter(|name| !protocol.subject.marks.contains(name))
        .map(expected_by)
        .collect()
}

/// The rare states that runs should reach: those of any Raft, and those of each protocol.
fn marks(protocols: &[AnyProtocol]) -> Vec<Named> {
    let generic = Mark::ALL.iter().map(|mark| Named { name: mark.name(), about: mark.about().to_owned() });
    let own = protocols.iter().flat_map(|protocol| {
        protocol.subject.marks.iter().map(|name| defined(protocol, name, format!("{} only", protocol.name())))
    });
    generic.chain(own).collect()
}
