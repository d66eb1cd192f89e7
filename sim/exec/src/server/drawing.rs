//! Turns a cluster file into a scenario, and gives a tape the settings of today's file.

use std::path::Path;

use sim::__private::Updated;
use sim::faults::{Moment, Step};
use sim::os::Packet;
use sim::{Scenario, Subject};

use super::{Server, trial};
use crate::cluster::{Cluster, Protocol, Suite, tell_once};
use crate::host::{Limit, Sandbox};

/// The plan of a tape is fitted to so many plans of its file.
const PLANS: u64 = 512;

/// The [scenario](crate::scenario) of a cluster file, and the one that version 0.2.0 has made of it.
pub(crate) fn scenarios_of_file(file: &Path) -> Result<(Scenario<Server>, Scenario<Server>), String> {
    let at = |problem| format!("{}: {problem}", file.display());
    let mut suite = Suite::read(file, None).map_err(at)?;
    Sandbox::new(0).map_err(|Limit(problem)| problem)?;
    let earlier = Suite(suite.0.iter().map(Cluster::for_early_shards).collect());
    trial::settle(&mut suite)?;
    Ok((scenario_of(suite).map_err(at)?, scenario_of(earlier).map_err(at)?))
}

/// See [`sim::subject::Machine::with_tapes`].
pub(super) fn update(Cluster(tape): &Cluster) -> Result<Option<Updated<Cluster>>, String> {
    let Some(file) = &tape.todays_file else {
        tell_once("note: the cluster file of a tape is not found, so the tape has its own settings".to_owned());
        return Ok(None);
    };
    let at = |problem| format!("{}: {problem}", file.display());
    let Suite(mut all) = Suite::read(file, Some(tape)).map_err(at)?;
    let name = &tape.workload.name;
    let place = all.iter().position(|today| today.0.workload.name == *name).or((all.len() == 1).then_some(0));
    let lacking = || at(format!("it no longer has the workload {}", name.as_deref().unwrap_or("of the tape")));
    // The plan of the tape has its client machines.
    let today = all.swap_remove(place.ok_or_else(lacking)?).changed(|today| {
        let earlier = tape.workload.machines();
        today.workload.machines =
            today.workload.machines.or(today.possible_client_machines().contains(&earlier).then_some(earlier));
    });
    let mut own = Suite(vec![today.as_in(tape)]);
    trial::settle(&mut own)?;
    let settings = own.0.swap_remove(0);
    if settings.0.has_settings_of(tape) {
        return Ok(None);
    }
    tell_once(format!(
        "note: a tape has other settings than {}, and is played with those of that file",
        file.display()
    ));
    let mut plans = Vec::new();
    if !settings.0.has_plans_of(tape) {
        let today = today.changed(|today| today.workload.machines = settings.0.workload.machines);
        let scenario = scenario_of(Suite(vec![today])).map_err(at)?;
        plans.extend((0..PLANS).map(|seed| scenario.plan(seed)));
    }
    Ok(Some(Updated { settings, plans }))
}

fn scenario_of(suite: Suite) -> Result<Scenario<Server>, String> {
    let (mut classes, recovery) = (Vec::new(), suite.0[0].0.faults.recovery());
    for class in suite.0.iter().flat_map(|cluster| cluster.0.expected_classes()) {
        classes.extend(Some(class).filter(|class| !classes.contains(class)));
    }
    let without = suite.0[0].0.without.clone();
    let has_clients = suite.0.iter().any(|cluster| cluster.0.workload.has_clients());
    let line = Packet::KINDS.len() as u8;
    let mut scenario = Scenario::new("cluster", "the real servers of a cluster file", &classes, move |choice| {
        let mut plan = suite.draw(choice).draw_plan(line, choice);
        let is_maelstrom = plan.settings.0.workload.protocol == Protocol::Maelstrom;
        // Maelstrom's nodes send only lines.
        for trigger in plan.steps.iter_mut().filter_map(Step::trigger_mut).filter(|_| is_maelstrom) {
            if let Moment::Sent { kind } = &mut trigger.moment {
                *kind = line;
            }
        }
        plan
    });
    scenario.features = Server::FEATURES[..has_clients.into()].to_vec();
    let scenario = scenario.without(&Vec::from_iter(without.iter().map(String::as_str)));
    sim::__private::check_opt_outs(&scenario).map_err(|problem| format!("without: {problem}"))?;
    Ok(match recovery {
        Some(bound) => scenario.with_liveness_within(bound),
        None => scenario.with_liveness(),
    })
}
