//! `list`: the names that other commands take or print, and what each stands for.

use std::fmt::Write;
use std::process::ExitCode;

use serde::Serialize;

use super::args::ListArgs;
use super::output::{print, print_json};
use super::protocol::{AnyProtocol, Outcome};
use crate::base::wrapped;
use crate::checkers;
use crate::coverage::engine;
use crate::run::AnyScenario;
use crate::schedule::FaultClass;
use crate::trace::Mark;

#[derive(Serialize)]
struct Document {
    scenarios: Vec<Named>,
    subjects: Vec<Named>,
    faults: Vec<Named>,
    features: Vec<Named>,
    marks: Vec<Named>,
    checkers: Vec<Named>,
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
        features: protocols.iter().flat_map(features).collect(),
        marks: marks(protocols),
        checkers: all_checkers(protocols),
        engines: engine::ALL.iter().map(|(name, about)| named(name, about)).collect(),
    };
    let default = scenarios.first().map_or("", |scenario| scenario.name);
    if args.json {
        print_json(&document)?;
    } else {
        let Document { scenarios, subjects, faults, features, marks, checkers, engines } = &document;
        let mut text = String::new();
        for (title, rows) in [
            ("Scenarios", scenarios),
            ("Subjects", subjects),
            ("Fault classes", faults),
            ("Features of the subjects; 2,000 runs of a scenario named here must meet each", features),
            ("Marks: rare states, counted in every run", marks),
            ("Checkers", checkers),
            ("Engines", engines),
        ] {
            if rows.is_empty() {
                continue;
            }
            let _ = writeln!(text, "{title}");
            for Named { name, about } in rows {
                let default = if *name == default { " (default)" } else { "" };
                let _ = writeln!(text, "  {name:<23} {}", wrapped(&format!("{about}{default}"), 26));
            }
            text.push('\n');
        }
        print(text.trim_end())?;
    }
    Ok(ExitCode::SUCCESS)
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
        Named { name: feature, about: format!("{} in {names}", protocol.name()) }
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
        protocol.subject.marks.iter().map(|name| Named { name, about: format!("{} only", protocol.name()) })
    });
    generic.chain(own).collect()
}
