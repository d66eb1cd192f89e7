//! Nodes that return under their ids with an empty disk, or with an earlier copy of their disk.
//!
//! Such a node breaks its promises through no fault of its own. So the checkers excuse that, and report the harm that
//! follows: two leaders, an entry that is overwritten, or a wrong reply.

use crate::base::NodeId;
use crate::model::plan::Effect;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::world::{Checked, Simulator};

impl Simulator {
    /// Called before `node` starts. Keeps a copy of its disk if a fault may roll it back.
    pub(crate) fn keep_disk_for_rollback(&self, adapter: &mut dyn AnyAdapter, node: NodeId) {
        let may_roll_back = self.cluster.subject.has_scripts
            || self.taped.as_ref().is_some_and(|taped| taped.is_by_hand)
            || self.cluster.plan.has(|effect| *effect == Effect::OldDisk);
        if may_roll_back && !self.script.as_ref().is_some_and(|script| script.is_empty(node)) {
            adapter.copy_disk(node);
        }
    }

    /// Cuts the power of `node`, unless it is down, and replaces its disk as `effect` says.
    pub(super) fn replace_disk(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        node: NodeId,
        effect: &Effect,
        fault: usize,
    ) -> Checked {
        self.crash(adapter, node, fault)?;
        effect.class().into_iter().for_each(|class| self.counts[class] += 1);
        adapter.replace_disk(node, *effect == Effect::OldDisk);
        if !self.cluster.view.shows_roles {
            return Ok(());
        }
        self.observer.lost_disks = self.observer.lost_disks.with(node);
        self.observe_lost_log(adapter, node, 0)
    }
}
