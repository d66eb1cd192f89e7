//! Settles what a cluster file leaves open and only its servers can show: the date, and where clients run.
//!
//! A trial is a short run without faults. Like the set-up, it depends only on the settings and the real files.

use std::thread;

use sim::run::World;

use super::Server;
use crate::cluster::{Certificates, Cluster, Date, Suite};

/// A server may exit at its first invalid certificate, and read the next only at a better date.
const MAX_TRIALS: usize = 4;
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
    let best_date = || {
        let mut certificates = Certificates::default();
        files.iter().filter(|_| given.is_none()).for_each(|cluster| certificates.add(&cluster.0));
        given.map_or_else(|| certificates.date(), |date| (date, Vec::new()))
    };
    let (mut date, mut notes) = best_date();
    for (place, cluster) in all.iter_mut().enumerate() {
        let possible = cluster.0.possible_client_machines();
        let (mut machines, needs_trial) = (possible[0], possible.len() > 1 || place == 0 && given.is_none());
        for _ in 0..if needs_trial { MAX_TRIALS } else { 0 } {
            let tried = date;
            machines =
                if serves(&settled(cluster, possible[0], date)) { possible[0] } else { possible[possible.len() - 1] };
            (date, notes) = best_date();
            if date == tried {
                break;
            }
        }
        *cluster = settled(cluster, machines, date);
    }
    for cluster in all {
        *cluster = cluster.changed(|cluster| (cluster.date, cluster.notes_on_date) = (Some(date), notes.clone()));
    }
}

fn settled(cluster: &Cluster, machines: u8, date: Date) -> Cluster {
    cluster.changed(|cluster| (cluster.workload.machines, cluster.date) = (Some(machines), Some(date)))
}

/// Makes a trial. Returns true if the clients can use the servers from where they are.
fn serves(cluster: &Cluster) -> bool {
    let mut world =
        World::<Server>::new(cluster.plan_of_trial(), SEED).expect("the plan is valid for any checked settings");
    let answered = |world: &World<Server>| world.history().request_counts().map(|(_, answered)| answered > 0);
    while world.step() {
        if world.events().is_multiple_of(EVENTS_BETWEEN_LOOKS) && matches!(answered(&world), [_, _, true]) {
            break;
        }
    }
    // A bug that only such clients reach must not send them away.
    let [has_answered, _, has_written] = answered(&world);
    has_written || has_answered && world.failure().is_some()
}
