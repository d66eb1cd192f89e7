//! The parts of short plans, which depose one leader of a Raft after the other. Seeds and the shrinker both draw them.
//!
//! Each fault waits for the one before it, and then for an election or a commit. No fault has a time or names a host,
//! so such a plan depends little on timing.

use super::{Action, Aim, CutLinks, DiskPlan, Effect, Fault, Moment, Network, Shape, Step, Trigger};
use crate::base::{Choice, HostSet};

/// The smallest and the largest number of faults in a short plan.
pub const FAULTS: (u64, u64) = (2, 5);
/// How long a fault waits for its moment, in election timeouts. After that it hits the leader anyway, because some
/// Rafts log no commits.
const WAIT_IN_TIMEOUTS: u64 = 5;

pub const ISOLATION: Effect = Effect::Cut { shape: Shape::Isolated, links: CutLinks::NONE };

/// One fault of a short plan. It hits the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Outage {
    pub moment: Moment,
    pub after_ns: u64,
    pub effect: Effect,
    pub for_ns: u64,
}

/// What a short plan must know of its cluster.
#[derive(Clone, Copy, Debug)]
pub struct Scale {
    /// The longest election timeout.
    pub timeout_ns: u64,
    /// About the longest time for one commit.
    pub commit_ns: u64,
    pub all: HostSet,
    pub servers: HostSet,
}

impl Scale {
    pub fn new(network: &Network, disk: &DiskPlan, (hosts, servers): (u8, u8), timeout_ns: u64) -> Self {
        let commit_ns = 2 * (network.latency_ns.1 + disk.write_ns.1);
        Self { timeout_ns, commit_ns, all: HostSet::all(hosts), servers: HostSet::all(servers) }
    }

    /// Draws a plan with some of these `effects`.
    pub fn draw_plan(&self, effects: &[Effect], choice: &mut Choice) -> Vec<Outage> {
        (0..choice.within(FAULTS) as usize).map(|place| self.draw(effects, place, choice)).collect()
    }

    /// Draws the fault with the index `place` in a short plan. The weights aim at logs that differ: the first leader
    /// should take requests that it cannot commit, and be back when its successor is deposed. `halves` is the range of
    /// the fault's length, in half election timeouts.
    pub fn draw(&self, effects: &[Effect], place: usize, choice: &mut Choice) -> Outage {
        use Moment::{LeaderCommits, LeaderElected, WriteStarts};
        let (moments, halves) = match place {
            // The first fault does not wait for an election, since there is a leader already.
            0 => ([LeaderCommits, LeaderCommits, LeaderCommits, WriteStarts], (2, 5)),
            1 => ([LeaderElected, LeaderElected, LeaderElected, LeaderCommits], (3, 8)),
            _ => ([LeaderElected, LeaderElected, LeaderCommits, LeaderCommits], (3, 8)),
        };
        let effect =
            if effects.contains(&ISOLATION) && choice.below(2) == 0 { ISOLATION } else { *choice.pick(effects) };
        // The leader's latest entries have reached nobody, some servers, or all.
        let latest_ns = *choice.pick(&[0, 0, 0, self.commit_ns, 4 * self.commit_ns, self.timeout_ns]);
        let (after_ns, for_ns) =
            (choice.within((0, latest_ns)), (halves.0 * self.timeout_ns / 2, halves.1 * self.timeout_ns / 2));
        Outage { moment: *choice.pick(&moments), after_ns, effect, for_ns: choice.within(for_ns) }
    }

    /// The trigger and the fault of `outage`.
    pub fn parts(&self, &Outage { moment, after_ns, effect, for_ns }: &Outage) -> (Trigger, Fault) {
        // Clients reach a leader that is isolated, or cut off in one direction, so that its log grows.
        let keeps_clients = matches!(effect, Effect::Cut { .. } | Effect::OneWayPartition { .. });
        let trigger = Trigger {
            moment,
            nth: 1,
            after_ns,
            aim: if moment == Moment::WriteStarts { Aim::Leader } else { Aim::There },
            needs_compound_write: false,
            spared: if keeps_clients { self.all.difference(self.servers) } else { HostSet::NONE },
            aims_at_receivers: false,
            longest_wait_ns: Some(WAIT_IN_TIMEOUTS * self.timeout_ns),
        };
        let mut fault = Fault::new(HostSet::NONE, effect, for_ns);
        fault.aim_at(HostSet::all(1), self.all, &trigger);
        (trigger, fault)
    }

    pub fn step(&self, at_ns: u64, outage: &Outage) -> Step {
        let (trigger, fault) = self.parts(outage);
        Step { at_ns, action: Action::OnMoment(trigger, fault) }
    }
}
