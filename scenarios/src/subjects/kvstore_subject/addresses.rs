//! The addresses of the servers, which a real server keeps in a registry outside its log. The simulated one checks that
//! its registry agrees with the log.

use std::collections::BTreeMap;

use kvstore_core::registry::Addresses;
use kvstore_core::{Bytes, StateMachine};

/// The registry of a server.
#[derive(Clone, Debug)]
pub(super) struct KnownAddresses {
    registry: Addresses,
    /// The last log index whose changes of address are in the registry.
    seen_up_to: u64,
}

/// The addresses in the state machine, by server.
fn addresses_in(machine: &StateMachine) -> BTreeMap<u64, String> {
    let text = |address: &Bytes| String::from_utf8_lossy(address).into_owned();
    machine.addresses().iter().map(|(server, address)| (*server, text(address))).collect()
}

impl KnownAddresses {
    /// The registry of a server that starts with the state machine of a snapshot.
    pub(super) fn of(snapshot_index: u64, machine: &StateMachine) -> Self {
        Self { registry: Addresses::of_log(snapshot_index, addresses_in(machine)), seen_up_to: 0 }
    }

    /// Called when a snapshot from the leader has replaced the state machine.
    pub(super) fn restored(&mut self, index: u64, machine: &StateMachine) {
        self.registry.learn(&Addresses::of_log(index, addresses_in(machine)));
        self.seen_up_to = 0;
    }

    /// Called after each step. Takes new addresses from the entries that have been applied, and returns whether any has
    /// changed.
    ///
    /// # Errors
    /// If the registry does not agree with the log.
    pub(super) fn follow(&mut self, machine: &StateMachine) -> Result<bool, String> {
        if machine.last_introduction() <= self.seen_up_to {
            return Ok(false);
        }
        let mut news: Vec<_> = machine.introductions().filter(|(index, ..)| *index > self.seen_up_to).collect();
        news.sort_unstable();
        let mut has_changed = false;
        for (index, server, address) in news {
            has_changed |= self.registry.introduce(index, server, &String::from_utf8_lossy(address));
        }
        self.seen_up_to = machine.last_introduction();
        let (known, in_log) = (&self.registry.current, addresses_in(machine));
        if *known == in_log {
            Ok(has_changed)
        } else {
            Err(format!("the log has addresses {in_log:?}, and {known:?} are known"))
        }
    }
}
