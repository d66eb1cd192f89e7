//! Settles what a cluster file leaves open and only its servers can show: the date, and where clients run.
//!
//! A trial is a short run without faults. Like the set-up, it depends only on the settings and the real files.

use std::thread;

use sim::Plan;
use sim::run::World;

use super::Server;
use crate::cluster::{Certificates, Cluster, Date, Suite};

/// A server may exit at its first invalid certificate, and read the next only at a better date.
const MAX_DATES: usize = 6;
/// Campaigns hardly reach it.
const SEED: u64 = u64::MAX;
/// A trial looks at its history after so many events.
const EVENTS_BETWEEN_LOOKS: u64 = 16;

/// Gives each workload of `suite` its date and its client machines.
///
/// # Errors
/// If no thread can be started.
pub(super) fn settle(suite: &mut Suite) -> Result<(), String> {
    // A debugger watches the runs of the calling thread.
    thread::scope(|threads| {
        let trials = thread::Builder::new().spawn_scoped(threads, || settle_here(&mut suite.0));
        let trials = trials.map_err(|error| format!("cannot start a thread: {error}"))?;
        trials.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        Ok(())
    })
}

fn settle_here(all: &mut [Cluster]) {
    let (given, files) = (all[0].0.date, all.to_vec());
    let certificates = |is_thorough| {
        let mut found = Certificates::default();
        files.iter().filter(|_| given.is_none()).for_each(|cluster| found.add(&cluster.0, is_thorough));
        found
    };
    let best_date = |failed: &[Date]| {
        let is_new = |date: &Date| !failed.contains(date);
        let best = |is_thorough| certificates(is_thorough).dates().into_iter().find(is_new);
        if given.is_some() { given.filter(is_new) } else { best(false).or_else(|| best(true)) }
    };
    let (mut working, mut failed) = (given, Vec::new());
    for (place, cluster) in all.iter_mut().enumerate() {
        let possible = cluster.0.possible_client_machines();
        let (mut machines, mut next) = (possible[possible.len() - 1], working.or_else(|| best_date(&failed)));
        let needs_trial = possible.len() > 1 || place == 0 && given.is_none();
        for _ in 0..if needs_trial { MAX_DATES } else { 0 } {
            let Some(date) = next else { break };
            match client_machines(cluster, &possible, date) {
                Some(count) => (machines, working) = (count, Some(date)),
                None => failed.push(date),
            }
            // The trial may have read further certificates.
            next = best_date(&failed).filter(|best| *best != date);
        }
        *cluster = cluster.changed(|cluster| cluster.workload.machines = Some(machines));
    }
    let date = working.or_else(|| best_date(&[])).unwrap_or(Date::USUAL);
    let mut notes = if given.is_some() { Vec::new() } else { certificates(false).notes(date) };
    if working.is_none() {
        notes.push(
            "the servers have failed their trial without faults. If they reject a certificate, write the key date"
                .to_owned(),
        );
    }
    for cluster in all {
        *cluster = cluster.changed(|cluster| (cluster.date, cluster.notes_on_date) = (Some(date), notes.clone()));
    }
}

/// The first of the `possible` numbers of client machines with which the cluster works at `date`.
fn client_machines(cluster: &Cluster, possible: &[u8], date: Date) -> Option<u8> {
    let plan = |machines, is_patient| {
        let settled = cluster.changed(|it| (it.workload.machines, it.date) = (Some(machines), Some(date)));
        settled.plan_of_trial(is_patient)
    };
    let &[best, other] = possible else {
        return matches!(trial(plan(possible[0], true)), Trial::Works { .. }).then_some(possible[0]);
    };
    let short_ns = plan(best, false).duration_ns;
    match trial(plan(best, false)) {
        Trial::Works { .. } => Some(best),
        Trial::Fails => None,
        // The servers may serve only their own machines, or start slowly.
        Trial::Waits => {
            let Trial::Works { after_ns } = trial(plan(other, true)) else { return None };
            let was_slow = 2 * after_ns > short_ns && matches!(trial(plan(best, true)), Trial::Works { .. });
            Some(if was_slow { best } else { other })
        }
    }
}

enum Trial {
    /// The clients can use the servers from where they are.
    Works { after_ns: u64 },
    /// The run has failed before any answer.
    Fails,
    /// No write has succeeded.
    Waits,
}

fn trial(plan: Plan<Cluster>) -> Trial {
    let has_clients = plan.settings.0.workload.has_clients();
    let mut world = World::<Server>::new(plan, SEED).expect("the plan is valid for any checked settings");
    let answered = |world: &World<Server>| world.history().request_counts().map(|(_, answered)| answered > 0);
    while world.step() {
        if world.events().is_multiple_of(EVENTS_BETWEEN_LOOKS) && matches!(answered(&world), [_, _, true]) {
            break;
        }
    }
    let works = Trial::Works { after_ns: world.now_ns() };
    match (answered(&world), world.failure().is_some()) {
        // A bug that only such clients reach must not send them away.
        ([_, _, true], _) | ([true, _, _], true) => works,
        (_, true) => Trial::Fails,
        (_, false) if has_clients => Trial::Waits,
        (_, false) => works,
    }
}
