//! The parts of a plan that can be removed one by one. Shrinking, `explain` and the strategies for proptest all remove them here.

use super::faults::TimedFault;
use super::operation::TimedOperation;
use super::{DiskPlan, Network, Plan};
use crate::base::{NodeId, NodeSet};

/// A part of a plan that can be removed.
#[derive(Clone, PartialEq, Debug)]
pub enum Part {
    /// Messages are lost at random.
    Loss,
    /// Messages arrive twice.
    Duplication,
    /// Messages are delayed, so that later ones overtake them.
    Reordering,
    /// Messages arrive once more, long after they first arrived.
    StaleReplay,
    /// Each link has its own distribution of latencies.
    UnevenLatency,
    /// Writes take time.
    DiskLatency,
    /// Crashes lose unfinished writes, or parts of them.
    LostWrites,
    /// Crashes leave parts of unfinished writes.
    TornWrites,
    /// Clocks run fast or slow.
    ClockDrift,
    /// A fault.
    Fault(TimedFault),
    /// An operation that an operator asks for.
    Operation(TimedOperation),
}

impl Part {
    /// The faults that last for the whole run, in the order in which shrinking removes them.
    pub(crate) const LASTING: [Self; 8] = [
        Self::UnevenLatency,
        Self::Loss,
        Self::Duplication,
        Self::Reordering,
        Self::StaleReplay,
        Self::ClockDrift,
        Self::TornWrites,
        Self::LostWrites,
    ];

    /// True for what happens to single messages.
    pub(crate) fn is_of_network(&self) -> bool {
        matches!(self, Self::Loss | Self::Duplication | Self::Reordering | Self::StaleReplay)
    }

    pub(crate) fn all_of<Settings: Clone>(plan: &Plan<Settings>) -> Vec<Self> {
        let properties = [
            (plan.network.loss_ppm > 0, Self::Loss),
            (plan.network.duplication_ppm > 0, Self::Duplication),
            (plan.network.reordering_ppm > 0, Self::Reordering),
            (plan.network.stale_ppm > 0, Self::StaleReplay),
            (!plan.links.is_empty(), Self::UnevenLatency),
            (plan.disk.write_ns.1 > 0, Self::DiskLatency),
            (plan.disk.loses, Self::LostWrites),
            (plan.disk.tears, Self::TornWrites),
            (plan.clock_drift_ppm.iter().any(|drift| *drift != 0), Self::ClockDrift),
        ];
        let properties = properties.into_iter().filter_map(|(is_on, part)| is_on.then_some(part));
        let faults = plan.faults.iter().cloned().map(Self::Fault);
        let operations = plan.operations.iter().copied().map(Self::Operation);
        properties.chain(faults).chain(operations).collect()
    }

    /// `plan` without this part.
    pub(crate) fn removed_from<Settings: Clone>(&self, plan: &Plan<Settings>) -> Plan<Settings> {
        let mut plan = plan.clone();
        self.remove_from(&mut plan);
        plan
    }

    pub(crate) fn remove_from_network(&self, network: &mut Network) {
        match self {
            Self::Loss => network.loss_ppm = 0,
            Self::Duplication => network.duplication_ppm = 0,
            Self::Reordering => (network.reordering_ppm, network.reordering_ns) = (0, 0),
            Self::StaleReplay => (network.stale_ppm, network.stale_ns) = (0, 0),
            _ => {}
        }
    }

    pub(crate) fn remove_from_disk(&self, disk: &mut DiskPlan) {
        match self {
            Self::DiskLatency => disk.write_ns = (0, 0),
            Self::LostWrites => (disk.loses, disk.tears) = (false, false),
            Self::TornWrites => disk.tears = false,
            _ => {}
        }
    }

    pub(crate) fn remove_from<Settings>(&self, plan: &mut Plan<Settings>) {
        match self {
            Self::Loss | Self::Duplication | Self::Reordering | Self::StaleReplay => {
                self.remove_from_network(&mut plan.network);
            }
            Self::DiskLatency | Self::LostWrites | Self::TornWrites => self.remove_from_disk(&mut plan.disk),
            Self::UnevenLatency => plan.links.clear(),
            Self::ClockDrift => plan.clock_drift_ppm.iter_mut().for_each(|drift| *drift = 0),
            Self::Fault(fault) => {
                if let Some(place) = plan.faults.iter().position(|other| other == fault) {
                    plan.faults.remove(place);
                }
            }
            Self::Operation(operation) => {
                if let Some(place) = plan.operations.iter().position(|other| other == operation) {
                    plan.operations.remove(place);
                }
            }
        }
    }

    /// The time in milliseconds at which the part takes effect. `None` for one that lasts for the whole run.
    pub(crate) fn starts_ms(&self) -> Option<u64> {
        match self {
            Self::Fault(TimedFault { at_ns, .. }) | Self::Operation(TimedOperation { at_ns, .. }) => {
                Some(at_ns / 1_000_000)
            }
            _ => None,
        }
    }

    /// The part in words, with the numbers from `plan`. `kinds` are the subject's
    /// [`MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
    #[must_use]
    pub fn words<Settings>(&self, plan: &Plan<Settings>, kinds: &[&str]) -> String {
        let ppm = |what: &str, ppm: u32| format!("{what} {}.{:02} % of all messages", ppm / 10_000, ppm / 100 % 100);
        match self {
            Self::Loss => ppm("the network loses", plan.network.loss_ppm),
            Self::Duplication => ppm("the network doubles", plan.network.duplication_ppm),
            Self::Reordering => ppm("the network holds back", plan.network.reordering_ppm),
            Self::StaleReplay => ppm("the network delivers a late second copy of", plan.network.stale_ppm),
            Self::UnevenLatency => "each link has latencies of its own".to_owned(),
            Self::DiskLatency => {
                let (least_us, most_us) = (plan.disk.write_ns.0 / 1_000, plan.disk.write_ns.1 / 1_000);
                format!("writes take {least_us} to {most_us} µs")
            }
            Self::LostWrites => "crashes lose writes that are not complete".to_owned(),
            Self::TornWrites => "crashes leave parts of writes that are not complete".to_owned(),
            Self::ClockDrift => format!("clocks drift by {:?} ppm", plan.clock_drift_ppm),
            Self::Fault(TimedFault { at_ns, fault, trigger }) => {
                let at_ms = at_ns / 1_000_000;
                match trigger {
                    None => format!("at {at_ms} ms  {}", fault.in_words(kinds)),
                    Some(trigger) => {
                        format!(
                            "from {at_ms} ms on, {}:  {}",
                            trigger.in_words(kinds),
                            fault.in_words_for(trigger.aim, kinds)
                        )
                    }
                }
            }
            Self::Operation(TimedOperation { at_ns, operation }) => {
                format!("at {} ms  an operator asks to {operation}", at_ns / 1_000_000)
            }
        }
    }
}

impl<Settings> Plan<Settings> {
    /// Removes `gone` from a cluster of at least two, with everything that strikes only this node. The nodes after it get the next
    /// lower numbers.
    pub(crate) fn remove_node(&mut self, gone: NodeId) {
        let (before, mut pair) = (usize::from(self.nodes), 0..);
        self.links.retain(|_| pair.next().is_none_or(|pair| ![pair / before, pair % before].contains(&gone.index())));
        self.nodes -= 1;
        self.clock_drift_ppm.remove(gone.index());
        self.members = self.members.renumbered_without(gone);
        if self.members.is_empty() || self.nodes >= crate::base::MAX_NODES as u8 {
            self.members = NodeSet::all(self.nodes);
        }
        self.faults.retain_mut(|timed| {
            timed.fault.renumber_without(gone);
            !timed.fault.strikes_nobody() && timed.fault.validate(self.nodes).is_ok()
        });
        self.operations.retain_mut(|timed| {
            timed.operation.renumber_without(gone);
            timed.operation.validate(self.nodes).is_ok()
        });
    }
}
