//! One more voter for the settled healed set, while a client writes all the time.
//!
//! Many protocols let a new voter catch up as a learner first. Under load, there is always something that it lacks. It must
//! get its vote all the same. In some runs, nobody writes at all until it votes.

use super::HealedPhase;
use super::load::Part;
use crate::base::{Kind, NodeId};
use crate::findings::Finding;
use crate::schedule::Operation;
use crate::subject::AnyAdapter;
use crate::world::{Event, Observer, Simulator};

/// In this many of a million cases where the healed set can grow at once, it does. In the others, voters are removed
/// first.
const GROWS_PPM: u32 = 500_000;

/// The busy client sends at most this many writes in one longest election timeout.
const MOST_WRITES: u64 = 400;
/// The busy client waits while one of the nodes lacks more entries than this.
const MOST_LACKING: u64 = 64;
/// So many short rounds in a row contain a whole round of the leader's own, wherever those begin and end.
const SHORT_ROUNDS: u64 = 4;

/// A node that an operator has asked a vote for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Newcomer {
    node: NodeId,
    /// The number of the client that writes all the time.
    client: u16,
    /// True if nobody writes instead.
    is_idle: bool,
    /// What the leader had when the newcomer last had caught up with it, and the time then.
    target: u64,
    began_ns: u64,
    /// How many of the targets before this one it has reached quickly, in a row.
    short_rounds: u64,
}

impl<O: Observer> Simulator<O> {
    /// The change of members that gives a vote to a bystander which is no member. `None` if there is no such node, or
    /// if the healed set is not to grow.
    pub(super) fn draw_growth(&self, leader: NodeId) -> Option<(NodeId, Operation)> {
        let HealedPhase { bystanders, healed, has_shrunk, .. } = self.healed_phase.as_ref()?;
        let membership = self.cluster.membership_of(leader);
        let strangers =
            bystanders.difference(*healed).difference(membership.members()).difference(self.damage_budget.gone());
        let node = self.cluster.members(strangers).next()?;
        if !has_shrunk && !self.choices.of_node(Kind::HealOperation, node).chance_ppm(GROWS_PPM) {
            return None;
        }
        let (voters, learners) = (membership.voters.with(node), membership.learners);
        Some((node, Operation::ChangeMembership { voters, learners }))
    }

    /// Called after an operator has asked the leader for a vote for `node`. From now on, a client writes all the time,
    /// or none does.
    pub(super) fn begin_growing(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) {
        let (client, is_idle) = (self.add_prober(), self.draw_other_load(Part::Promotion));
        if let Some(phase) = &mut self.healed_phase {
            phase.newcomer =
                Some(Newcomer { node, client, is_idle, target: 0, began_ns: self.cluster.now_ns, short_rounds: 0 });
        }
        if !is_idle {
            self.send_busy_write(adapter);
            self.send_probe(adapter);
        }
    }

    /// True if `client` is the one that writes all the time.
    pub(crate) fn is_busy_client(&self, client: u16) -> bool {
        self.newcomer().is_some_and(|newcomer| newcomer.client == client)
    }

    /// True as long as nobody writes because a newcomer waits for its vote.
    pub(super) fn is_promotion_idle(&self) -> bool {
        self.newcomer().is_some_and(|newcomer| newcomer.is_idle)
    }

    fn newcomer(&self) -> Option<Newcomer> {
        self.healed_phase.as_ref()?.newcomer
    }

    /// Sends the next write of the busy client to the leader, before the last one can have reached the newcomer.
    pub(crate) fn send_busy_write(&mut self, adapter: &mut dyn AnyAdapter) {
        let (Some(Newcomer { client, .. }), Some(leader)) = (self.newcomer(), self.current_leader()) else { return };
        let Some(HealedPhase { election_timeout_ns, .. }) = self.healed_phase else { return };
        let network = self.client_network();
        let pause_ns = network.latency_ns.0.max(election_timeout_ns / MOST_WRITES).max(1);
        self.queue.push(self.cluster.now_ns + pause_ns, Event::ClientWakes { client });
        if self.most_lacking(leader) <= MOST_LACKING {
            self.healed_phase.iter_mut().for_each(|phase| phase.backlog += 1);
            self.send_write(adapter, client, leader);
        }
    }

    /// How many entries of the leader the newcomer or a voter of the healed set lacks, whichever lacks more.
    fn most_lacking(&self, leader: NodeId) -> u64 {
        let Some(HealedPhase { healed, newcomer: Some(Newcomer { node, .. }), .. }) = self.healed_phase else {
            return 0;
        };
        let last = |node| self.cluster.seen(node).last_index;
        let least = self.voters_of(leader, healed).chain([node]).map(last).min();
        last(leader).saturating_sub(least.unwrap_or_default())
    }

    /// Called after each event. The busy client stops once the newcomer votes.
    pub(super) fn check_newcomer(&mut self) {
        let Some(newcomer) = self.newcomer() else { return };
        let Some(leader) = self.current_leader() else { return };
        let now_ns = self.cluster.now_ns;
        let last = |node| self.cluster.seen(node).last_index;
        let next = if !self.cluster.membership_of(leader).learners.contains(newcomer.node) {
            // It votes. Or the leader did not do what the operator has asked for, as it may.
            None
        } else if last(newcomer.node) >= newcomer.target {
            let short_rounds = if self.is_short_round(newcomer.began_ns) { newcomer.short_rounds + 1 } else { 0 };
            Some(Newcomer { target: last(leader), began_ns: now_ns, short_rounds, ..newcomer })
        } else {
            return;
        };
        if let Some(phase) = &mut self.healed_phase {
            phase.newcomer = next;
        }
        if next.is_none() && newcomer.is_idle {
            self.schedule_probe();
        } else if next.is_none() {
            // The bound is for a healed set without load, so it counts from the last busy write.
            self.allow_bounds(1);
        }
    }

    fn is_short_round(&self, began_ns: u64) -> bool {
        let shortest_ns = self.cluster.schedule.recovery.as_ref().map_or(0, |heal| heal.election_timeout_ns.0);
        self.cluster.now_ns - began_ns <= shortest_ns / 2
    }

    /// Says that the newcomer is still a learner. `None` if there is no newcomer.
    pub(super) fn find_waiting_newcomer(&self, leader: NodeId) -> Option<Finding> {
        let Newcomer { node, is_idle, .. } = self.newcomer()?;
        Some(if is_idle {
            Finding::NoPromotionWhenIdle { node, leader }
        } else {
            Finding::NoPromotionUnderLoad { node, leader }
        })
    }

    /// Called when the time for the healed set is up. If the newcomer cannot follow so many writes, the busy client
    /// stops, and the healed set gets its time again. Some settings let a node get only one entry in each round trip.
    /// Returns true if the healed set goes on.
    pub(super) fn relieve_newcomer(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(Newcomer { began_ns, short_rounds, .. }) = self.newcomer() else { return false };
        if short_rounds >= SHORT_ROUNDS && self.is_short_round(began_ns) {
            return false;
        }
        if let Some(phase) = &mut self.healed_phase {
            phase.newcomer = None;
        }
        self.begin_to_settle_anew(adapter);
        true
    }
}
