//! Some rules compare a fact with the view of the cluster. In a run, the simulator calls the rule and then records the
//! fact in the view. These methods do both for the tests.

use crate::base::{Membership, NodeId};
use crate::model::findings::{Checked, Finding};
use crate::simulator::checkers::log_matching::check_same_link;
use crate::simulator::checkers::membership::check_same_configuration;
use crate::simulator::checkers::state_machine_safety::check_same_entry;
use crate::simulator::subject::LogEntry;
use crate::simulator::world::view::{CommittedLog, Configurations, Link, LogLinks};

impl LogLinks {
    /// `node` appends `entry` at `index`, after an entry of `previous_term`. Returns true if no log has had it before.
    pub(super) fn appended(&mut self, node: NodeId, index: u64, entry: LogEntry, previous_term: u64) -> Checked<bool> {
        let link = Link { entry, previous_term, node };
        if let Some(known) = self.find(index, entry.term) {
            check_same_link(index, link, known)?;
            return Ok(false);
        }
        self.add(index, link);
        Ok(true)
    }
}

impl CommittedLog {
    /// `node` commits `entry` at `index`. Returns true if it is the first to commit at this index.
    pub(super) fn committed(&mut self, node: NodeId, index: u64, entry: LogEntry) -> Checked<bool> {
        if let Some(known) = self.at(index) {
            check_same_entry(node, index, entry, known, || Finding::CommittedBefore { known: known.term })?;
            return Ok(false);
        }
        assert_eq!(index, self.last_index() + 1, "nodes commit in order");
        self.push(entry);
        Ok(true)
    }
}

impl Configurations {
    /// `node` appends an entry with the configuration `membership`. No log has had this entry before.
    pub(super) fn created(&mut self, node: NodeId, (index, term): (u64, u64), membership: Membership) -> Checked {
        self.check_appended(node, index, membership)?;
        self.record(node, (index, term), membership);
        Ok(())
    }

    /// `node` appends an entry that another log has had before, and reports that it holds the configuration `told`.
    pub(super) fn copied(&mut self, node: NodeId, (index, term): (u64, u64), told: Option<Membership>) -> Checked {
        let Some(known) = self.known_at(index, term) else { return Ok(()) };
        check_same_configuration(node, index, known, told)?;
        self.record(node, (index, term), known);
        Ok(())
    }

    /// The entry of `term` at `index` is the next one in the committed log.
    pub(super) fn committed(&mut self, index: u64, term: u64) -> Checked {
        self.check_committed(index, term)?;
        self.record_committed(index, term);
        Ok(())
    }
}
