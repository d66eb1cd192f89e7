//! One more voter for the settled healthy quorum, while a client writes all the time.
//!
//! Many protocols let a new voter catch up as a learner first. Under load, the learner always lacks some entries, but
//! it must still be promoted. In some runs, nobody writes at all until it is.

use super::Quorum;
use crate::base::{Kind, NodeId};
use crate::model::findings::Finding;
use crate::model::plan::Operation;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::Draw;

/// The chance that a healthy quorum that can grow does so at once, in parts per million. Otherwise voters are removed
/// first.
const GROWS_PPM: u32 = 500_000;

/// The busy client waits while one of the nodes lacks more entries than this.
const MAX_LACKING: u64 = 64;
/// So many short rounds in a row contain a whole round of the leader's own, wherever those begin and end.
const SHORT_ROUNDS: u64 = 4;

/// A node that an operator wants to make a voter.
#[derive(Clone, Copy, Debug)]
pub(in crate::simulator::world::recovery) struct Newcomer {
    node: NodeId,
    /// The number of the client that writes all the time.
    client: u16,
    /// True if nobody writes instead.
    pub(in crate::simulator::world::recovery) is_idle: bool,
    /// The leader's last index when the current round began, and the time then. A round ends, and the next one begins,
    /// when the newcomer has that index.
    target: u64,
    began_ns: u64,
    /// The number of [short](Simulator::is_short_round) rounds in a row before the current one.
    short_rounds: u64,
}

impl Newcomer {
    /// The finding that the newcomer is still a learner.
    pub(in crate::simulator::world::recovery) fn waits_under(self, leader: NodeId) -> Finding {
        match self.is_idle {
            true => Finding::NoPromotionWhenIdle { node: self.node, leader },
            false => Finding::NoPromotionUnderLoad { node: self.node, leader },
        }
    }
}

impl Simulator {
    /// The membership change that gives a vote to a bystander outside the configuration. `None` if there is no such
    /// node, or if the quorum is not to grow.
    pub(in crate::simulator::world::recovery) fn draw_growth(&self, leader: NodeId) -> Option<(NodeId, Operation)> {
        let Quorum { bystanders, members, has_shrunk, .. } = self.recovery.quorum;
        let membership = self.cluster.membership_of(leader);
        let strangers =
            bystanders.difference(members).difference(membership.members()).difference(self.damage_budget.gone());
        let node = strangers.iter().next()?;
        if !has_shrunk && !self.choices.of_node(Kind::HealOperation, node).chance_ppm(GROWS_PPM) {
            return None;
        }
        let (voters, learners) = (membership.voters.with(node), membership.learners);
        Some((node, Operation::ChangeMembership { voters, learners }))
    }

    /// Called after an operator has asked the leader to make `node` a voter. From now on, a client writes all the time,
    /// or none does.
    pub(in crate::simulator::world::recovery) fn begin_growing(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        node: NodeId,
    ) -> Newcomer {
        // Many Rafts promote a learner that has all committed entries. Under load, a lone voter always has more.
        let is_lone = self.current_leader().is_some_and(|leader| self.cluster.membership_of(leader).voters.len() == 1);
        let client = self.add_client();
        let may_wait = is_lone && !self.cluster.subject.options.promotes_by_rounds;
        let is_idle = may_wait || self.draw_other_load(Draw::LoadAtPromotion);
        let newcomer = Newcomer { node, client, is_idle, target: 0, began_ns: self.cluster.now_ns, short_rounds: 0 };
        if !is_idle {
            self.send_busy_write(adapter, &newcomer, client);
        }
        newcomer
    }

    /// Sends the leader the next write, if `client` is the busy one.
    pub(in crate::simulator::world::recovery) fn send_busy_write(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        newcomer: &Newcomer,
        client: u16,
    ) {
        let Some(leader) = self.current_leader().filter(|_| client == newcomer.client) else { return };
        self.wake_client(client, self.busy_pause_ns());
        let last = |node| self.cluster.seen(node).last_index;
        let slowest = self.working_voters(leader).map(last).fold(last(newcomer.node), u64::min);
        if last(leader).saturating_sub(slowest) <= MAX_LACKING {
            let probe = self.write_probe(adapter, client);
            self.send_probe(adapter, probe, leader, 0);
        }
    }

    /// Called after each event. Returns `None` once the newcomer votes, which stops the busy client.
    pub(in crate::simulator::world::recovery) fn watch_newcomer(&mut self, newcomer: Newcomer) -> Option<Newcomer> {
        let Some(leader) = self.current_leader() else { return Some(newcomer) };
        let last = |node| self.cluster.seen(node).last_index;
        // The newcomer is a voter now, or the leader has ignored the operator, which it may do.
        if !self.cluster.membership_of(leader).learners.contains(newcomer.node) {
            match newcomer.is_idle {
                true => self.schedule_next_write(),
                // The bound is for a quorum without load, so it counts from the last busy write.
                false => self.note_progress(),
            }
            return None;
        }
        if last(newcomer.node) < newcomer.target {
            return Some(newcomer);
        }
        let short_rounds = if self.is_short_round(newcomer.began_ns) { newcomer.short_rounds + 1 } else { 0 };
        Some(Newcomer { target: last(leader), began_ns: self.cluster.now_ns, short_rounds, ..newcomer })
    }

    /// True if the round that began at `began_ns` has taken at most half of the shortest election timeout so far.
    fn is_short_round(&self, began_ns: u64) -> bool {
        self.cluster.now_ns - began_ns <= self.recovery.plan.election_timeout_ns.0 / 2
    }

    /// True if the newcomer follows the writes so closely that any leader can promote it.
    pub(in crate::simulator::world::recovery) fn keeps_up(&self, newcomer: &Newcomer) -> bool {
        newcomer.short_rounds >= SHORT_ROUNDS && self.is_short_round(newcomer.began_ns)
    }
}
