//! A healed phase that begins without any request, for a subject that [catches up when
//! idle](crate::Options::catches_up_when_idle).
//!
//! A new write can free a follower that is stuck: it makes the leader send entries again, or compact its log and send a
//! snapshot. Here the faults and the load stop at once, and the work that is open must end without such help.

use super::HealedPhase;
use super::load::Part;
use crate::base::{Kind, NodeId};
use crate::findings::Finding;
use crate::subject::AnyAdapter;
use crate::world::{Observer, Simulator};

/// So many of a million healed phases begin like this.
const QUIET_PPM: u32 = 400_000;

impl<O: Observer> Simulator<O> {
    pub(super) fn draw_quiet(&self) -> bool {
        self.cluster.subject.options.catches_up_when_idle
            && self.choices.of_node(Kind::HealIdle, NodeId(Part::Quiet as u8)).chance_ppm(QUIET_PPM)
    }

    /// Called after each event of the quiet time. Once no work is open, the healed phase goes on as usual.
    #[cold]
    pub(super) fn check_quiet(&mut self, adapter: &mut dyn AnyAdapter) {
        let Some(HealedPhase { healed, .. }) = self.healed_phase else { return };
        if self.leader_of(healed).is_ok_and(|(leader, _)| self.find_open_work(leader).is_none()) {
            self.healed_phase.iter_mut().for_each(|phase| phase.is_quiet = false);
            self.allow_bounds(1);
            self.send_probe(adapter);
        }
    }

    /// Names a member that lacks the log of `leader`, or a request that `leader` has not ended.
    pub(super) fn find_open_work(&self, leader: NodeId) -> Option<Finding> {
        let (log, (last_term, last)) =
            (|node| &self.cluster.view.nodes[node].log, self.cluster.view.last_position(leader));
        let lacks_last = |node: &NodeId| last > 0 && log(*node).get(last as usize - 1) != log(leader).last();
        if let Some(node) = self.working_members(leader).find(lacks_last) {
            return Some(Finding::FollowerStuck { node, leader, last });
        }
        // Without an entry of its own term, a leader commits nothing (§5.4.2).
        let can_commit = last_term == self.cluster.seen(leader).term_and_vote.term;
        let (id, _) =
            self.hosts[leader].requests.first().filter(|_| can_commit && self.cluster.subject.ends_requests)?;
        Some(Finding::RequestStuck { leader, id: *id })
    }
}
