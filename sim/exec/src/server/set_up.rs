//! The set-up of a cluster: one run without faults, which leaves the disks that seeds start from.
//!
//! It depends only on the settings. So each process makes it once, also for a tape.

use std::sync::{Arc, Mutex, PoisonError};

use sim::__private::is_abandoned;
use sim::NodeId;
use sim::run::{Failure, World};

use super::Server;
use super::drive::Kept;
use crate::cluster::{Cluster, Start};
use crate::kernel::SearchPath;

/// Wall clocks show this much more at the start of a seed than at the end of the set-up.
const PAUSE_NS: u64 = 60_000_000_000;
/// Each combination of choices has its own set-up. So many are kept: more than there are runs that start at once.
const MAX_KEPT: usize = 256;

/// What each server has kept, and then what a client machine starts with.
type Disks = Arc<[Kept]>;

/// Called before each run.
pub(super) fn prepare(cluster: &Cluster) -> Result<(), Failure> {
    if cluster.0.start == Start::Saved && cluster.0.missing.is_none() { saved_disks(cluster).map(drop) } else { Ok(()) }
}

/// What `node` starts with. `None` if that is an empty disk.
pub(super) fn saved_disk(cluster: &Cluster, node: NodeId) -> Option<Kept> {
    let disks = (cluster.0.start == Start::Saved).then(|| saved_disks(cluster).ok())??;
    disks.get(usize::from(node.0)).or(disks.last()).cloned()
}

/// Makes the set-up, unless this process has. Other threads wait for that.
fn saved_disks(cluster: &Cluster) -> Result<Disks, Failure> {
    type Cell = Arc<Mutex<Option<Result<Disks, Failure>>>>;
    /// By their settings. The one that was used last is at the end.
    static KNOWN: Mutex<Vec<(String, Cell)>> = Mutex::new(Vec::new());
    let cluster = &cluster.for_set_up();
    // Which folders of `PATH` are used changes as runs go on.
    let fixed = cluster.changed(|cluster| cluster.path = SearchPath::default());
    let mut settings = serde_json::to_string(&fixed.0).expect("settings are plain data");
    settings.extend(cluster.0.path.folders());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let place = known.iter().position(|(other, _)| *other == settings);
    let cell = place.map(|place| known.remove(place).1).unwrap_or_default();
    known.push((settings, Arc::clone(&cell)));
    if known.len() > MAX_KEPT {
        known.remove(0);
    }
    drop(known);
    let mut kept = cell.lock().unwrap_or_else(PoisonError::into_inner);
    kept.clone().unwrap_or_else(|| {
        let result = set_up(cluster);
        // Another run may need the set-up that this one has given up.
        *kept = (result.is_ok() || !is_abandoned()).then(|| result.clone());
        result
    })
}

fn set_up(cluster: &Cluster) -> Result<Disks, Failure> {
    let mut world =
        World::<Server>::new(cluster.plan_of_set_up(), 0).expect("the plan is valid for any checked settings");
    let is_off = |world: &World<Server>, node| world.node(NodeId(node)).is_some_and(Server::has_shut_down);
    // The first server is the last to shut down.
    while !is_off(&world, 0) && world.step() {}
    if let Some(failure) = world.failure() {
        let advice = "\nThe set-up has left no disks. To see it, up to its shutdown, write first_starts = \"all\" and replay any seed.";
        let mut failure = failure.clone();
        failure.detail += advice;
        return Err(failure);
    }
    let clock_error_ns = (world.now_ns() + PAUSE_NS) as i64;
    let servers = (0..cluster.0.nodes).filter_map(|node| Some(world.node(NodeId(node))?.drive.0.borrow().clone()));
    Ok(servers.chain([Kept::default()]).map(|kept| Kept { boots: 0, clock_error_ns, ..kept }).collect())
}
