//! What a server makes of its directory when it starts.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::{Payload, Time};

use super::{Gate, LISTENING, Standing, Stop, after};
use crate::lineage::{Lineage, Mark};
use crate::registry::{Addresses, Book, DirectoryId, Registry};
use crate::storage::Recovered;

/// How an operator has started a server.
#[derive(Clone, Debug)]
pub struct Launch {
    pub server: u64,
    /// With `--join`, it founds no cluster.
    pub joins: bool,
    pub peers_file: Book,
    /// Peers must prove the password of clients.
    pub needs_password: bool,
    /// A random number, for a directory that has no identity yet.
    pub directory: DirectoryId,
}

impl Gate {
    /// Begins a run on a directory with this `registry`, log and `committed` command. The driver stores the new
    /// [`registry`](Self::registry) before it does anything else.
    ///
    /// # Errors
    /// Why no server runs on this directory.
    pub fn start(
        launch: Launch,
        (registry, committed): (Option<Registry>, Option<Mark>),
        recovered: &Recovered,
        now: Time,
    ) -> Result<Self, Stop> {
        let (has_data, lineage) = (recovered.has_data(), lineage_of(recovered));
        let in_file = Vec::from_iter(launch.peers_file.keys().copied());
        let founders = if launch.joins { Vec::new() } else { in_file.clone() };
        // A directory of format 1 has no record of its peers.
        let has_format_1 = registry.is_none();
        let mut registry = registry.unwrap_or_else(|| {
            let (index, addresses) = recovered.addresses();
            Registry::new(launch.server, launch.directory, founders.clone(), Addresses::of_log(index, addresses))
        });
        registry.check_log(has_data, recovered.batches()).map_err(Stop::Incomplete)?;
        if let Some(mark) = committed.filter(|mark| lineage.lacks(*mark)) {
            return Err(Stop::Incomplete(format!("the end of the log is missing: entry {} was committed", mark.index)));
        }
        if registry.is_out_of_date {
            return Err(Stop::OutOfDate { witness: None });
        }
        if registry.is_removed {
            return Err(Stop::Removed);
        }
        if let Some(stranger) = registry.restored_beside {
            return Err(Stop::RestoredBeside(stranger));
        }
        if !has_data {
            // An earlier start may have been a mistake.
            let must_join = registry.must_join;
            registry = Registry::new(launch.server, registry.directory(), founders, Addresses::default());
            registry.must_join = must_join;
        }
        let is_converted = std::mem::replace(&mut registry.is_converted, true);
        if !is_converted && has_data {
            convert(&mut registry, recovered);
        }
        let known = if has_format_1 { in_file } else { registry.pasts.keys().copied().collect() };
        let known = known.into_iter().filter(|id| has_format_1 || registry.pasts[id].directory.is_some()).collect();
        registry.set_needs_password(launch.needs_password, has_data, known);
        registry.addresses.read_peers_file(launch.peers_file);

        let founds = !has_data && !registry.must_join && !registry.founders.is_empty();
        let unmet = BTreeSet::from_iter(registry.founders.iter().copied().filter(|id| founds && *id != launch.server));
        let may_be_beside =
            registry.is_restored && lineage.latest().is_none() && registry.addresses.peers_file.len() > 1;
        let in_snapshot = recovered.machine.lineage.last_command(u64::MAX);
        Ok(Self {
            durable: Arc::new(registry.clone()),
            registry,
            storing: None,
            store_at: None,
            greet_at: now,
            committed: committed.max(in_snapshot),
            lineage,
            log_end: None,
            standing: Standing { has_data, ..Standing::default() },
            contacts: Default::default(),
            unmet,
            occupied: BTreeSet::new(),
            listens_until: (founds || may_be_beside).then(|| after(now, LISTENING)),
            leaves_at: None,
            named_at: None,
            has_had_leader: false,
            other_leader: None,
            wait: None,
            abstains: false,
            is_stopped: false,
            effects: Default::default(),
        })
    }
}

fn lineage_of(Recovered { restored, machine, .. }: &Recovered) -> Lineage {
    let in_snapshot = restored.snapshot.as_ref().map_or(0, |snapshot| snapshot.last.index.0);
    let mut lineage = machine.lineage.up_to(in_snapshot);
    let entries = (restored.base.index.0 + 1..).zip(&restored.entries);
    entries.filter(|(index, _)| *index > in_snapshot).for_each(|(index, entry)| lineage.push(index, entry));
    lineage
}

/// Takes over a directory with data that an older version has written.
fn convert(registry: &mut Registry, Recovered { restored, .. }: &Recovered) {
    registry.convert_peers();
    registry.has_unnamed_data = registry.cluster.is_none();
    registry.settle(0);
    if registry.cluster.is_some() {
        (registry.origin.founders, registry.origin.born_ms) = (registry.founders.clone(), Some(0));
    }
    registry.origin.is_meant = registry.is_restored;
    // The log may also have an earlier server with this id, and its removal.
    let in_snapshot = restored.snapshot.iter().map(|snapshot| (snapshot.last.index.0, &snapshot.membership));
    let in_log =
        (restored.base.index.0 + 1..).zip(&restored.entries).filter_map(|(index, entry)| match &entry.payload {
            Payload::Membership(members) => Some((index, members)),
            Payload::Noop | Payload::Command(_) => None,
        });
    let (own, mut was_member) = (raft_core::NodeId(registry.server()), true);
    for (index, members) in in_snapshot.chain(in_log) {
        let is_member = members.role_of(own).is_some();
        if is_member && !was_member {
            registry.joined = registry.joined.max(index);
        }
        was_member = is_member;
    }
}
