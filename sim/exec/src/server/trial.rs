//! Settles what a cluster file leaves open and only its servers can show: the date, and where clients run.
//!
//! A trial is a short run without faults. Like the set-up, it depends only on the settings and the real files.

use std::thread;

use sim::run::World;
use sim::subject::HostSet;
use sim::{NodeId, Plan};

use super::Server;
use crate::cluster::{Certificates, Cluster, Date, Suite};

/// A server may exit at its first invalid certificate, and read the next only at a better date.
const MAX_DATES: usize = 6;
/// Campaigns hardly reach it.
const SEED: u64 = u64::MAX;
/// A trial looks at its history after so many events.
const EVENTS_BETWEEN_LOOKS: u64 = 16;
/// After the first write, clients have so many timeouts to use the other servers.
const TIMEOUTS_AFTER_WRITE: u64 = 6;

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

/// The first of the `possible` numbers of client machines with which the cluster works at `date`. Clients get a machine
/// of their own only if they can do there what they can do beside the servers.
fn client_machines(cluster: &Cluster, possible: &[u8], date: Date) -> Option<u8> {
    let plan = |machines, is_patient| {
        let settled = cluster.changed(|it| (it.workload.machines, it.date) = (Some(machines), Some(date)));
        settled.plan_of_trial(is_patient)
    };
    let (&[own, beside], false) = (possible, cluster.0.may_choose_loopback()) else {
        let only = possible[possible.len() - 1];
        return trial(plan(only, true)).works().then_some(only);
    };
    let mut remote = trial(plan(own, false));
    if remote.has_failed || remote.is_complete {
        // A bug that only such clients reach must not send them away.
        return remote.works().then_some(own);
    }
    let local = trial(plan(beside, true));
    let is_slow = 2 * local.first_write_ns.unwrap_or(0) > plan(own, false).duration_ns;
    if is_slow && !remote.reach.uses_disk {
        remote = trial(plan(own, true));
    }
    let is_no_worse = !remote.reach.uses_disk
        && remote.reach.servers.len() >= local.reach.servers.len()
        && remote.reach.has_read >= local.reach.has_read;
    if remote.works() && is_no_worse { Some(own) } else { local.works().then_some(beside) }
}

/// What clients have done.
#[derive(Clone, Copy, Default)]
pub(super) struct Reach {
    /// The servers that have carried out a request.
    pub(super) servers: HostSet,
    pub(super) has_read: bool,
    /// True if a client program has written to the disk of a client machine. It may take that for the server's.
    pub(super) uses_disk: bool,
}

impl Reach {
    fn with(self, other: Self) -> Self {
        Self {
            servers: self.servers.union(other.servers),
            has_read: self.has_read || other.has_read,
            uses_disk: self.uses_disk || other.uses_disk,
        }
    }
}

#[derive(Default)]
struct Trial {
    reach: Reach,
    /// When a write has first succeeded. Without clients, there is none to wait for.
    first_write_ns: Option<u64>,
    /// True if clients have read and written, and have used every server, all through the network.
    is_complete: bool,
    has_failed: bool,
}

impl Trial {
    /// True if the clients can use the servers. A failure after an answer is left to the campaign.
    fn works(&self) -> bool {
        if self.has_failed { !self.reach.servers.is_empty() } else { self.first_write_ns.is_some() }
    }
}

fn trial(plan: Plan<Cluster>) -> Trial {
    let cluster = &plan.settings.0;
    let (asked, rest_ns) = (cluster.asked().len(), TIMEOUTS_AFTER_WRITE * cluster.timeout.0);
    let has_clients = cluster.workload.has_clients();
    let mut trial = Trial { first_write_ns: (!has_clients).then_some(u64::MAX), ..Trial::default() };
    let mut world = World::<Server>::new(plan, SEED).expect("the plan is valid for any checked settings");
    loop {
        let goes_on = (0..EVENTS_BETWEEN_LOOKS).all(|_| {
            let goes_on = world.step();
            let hosts = NodeId::all(world.plan().nodes).filter_map(|node| world.node(node)?.host.as_ref());
            trial.reach = hosts.fold(trial.reach, |reach, host| reach.with(host.clients.reach));
            goes_on
        });
        let [_, _, (_, writes)] = world.history().request_counts();
        trial.first_write_ns = trial.first_write_ns.or((writes > 0).then(|| world.now_ns()));
        trial.has_failed = world.failure().is_some();
        let Reach { servers, has_read, uses_disk } = trial.reach;
        trial.is_complete = writes > 0 && has_read && servers.len() == asked && !uses_disk;
        let has_waited = trial.first_write_ns.is_some_and(|at_ns| world.now_ns() > at_ns.saturating_add(rest_ns));
        if !goes_on || trial.is_complete || has_waited {
            return trial;
        }
    }
}
