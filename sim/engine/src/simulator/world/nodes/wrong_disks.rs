//! Notices a disk from which a server may be unable to start.
//!
//! Between two writes, the log on a disk can be one that no server has had: a new snapshot may be followed by the
//! entries of a deposed leader. That is no bug if the server repairs it at its start. So it is only a
//! [moment](Moment::DiskLooksWrong) for a crash, and the checkers judge what the server loads.

use crate::base::NodeId;
use crate::model::plan::Moment;
use crate::simulator::subject::DiskChange;
use crate::simulator::world::Simulator;

impl Simulator {
    /// Called after a write that has changed the durable log of `node` from the index `from` on.
    #[inline(never)]
    pub(super) fn look_at_disk(&mut self, node: NodeId, change: &DiskChange, from: u64) {
        if self.hosts[node].downed_by.is_none() && self.looks_wrong(change, from) {
            self.hosts[node].looked_wrong_ns = self.cluster.now_ns;
            self.notice(Moment::DiskLooksWrong, node, node);
        }
    }

    fn looks_wrong(&self, DiskChange { disk, state, .. }: &DiskChange, from: u64) -> bool {
        let (view, first) = (&self.cluster.view, from.max(state.snapshot_index + 1));
        let mut previous = match first - 1 {
            0 => None,
            index if index == state.snapshot_index => view.committed.at(index),
            index => disk.entry(index),
        };
        for index in first..=state.last_index {
            let Some(entry) = disk.entry(index) else { return true };
            // Entries of one term come from one leader, in this order.
            if let Some(previous) = previous.filter(|previous| previous.term != entry.term) {
                let known = view.links.find(index, entry.term);
                if known.is_some_and(|known| known.previous_term != previous.term) {
                    return true;
                }
            }
            previous = Some(entry);
        }
        false
    }
}
