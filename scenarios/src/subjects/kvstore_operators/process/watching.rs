//! What the checkers see of a server's log.

use kvstore_core::{Command, Operation};
use raft_core::{LogPosition, Payload};
use sim::Outputs;

use super::super::OperatedServer;
use super::super::promises::{KEPT_WRITES, Writes};
use super::super::site::Recorded;
use super::{Context, Process};

fn write_of(key: &[u8]) -> usize {
    key.iter().fold(0, |number, byte| 256 * number + usize::from(*byte))
}

impl Process {
    /// The writes in its whole log.
    pub(super) fn logged(&self) -> Writes {
        let log = self.replica.raft().log();
        let in_machine = self.replica.machine().range("".into()).map(|(key, _)| write_of(key));
        let later = log.slice(self.replica.applied().next()..=log.last_index()).iter().filter_map(|entry| {
            let Payload::Command(bytes) = &entry.payload else { return None };
            let Operation::Insert { key, .. } = Command::decode(bytes).ok()?.operation else { return None };
            Some(write_of(&key))
        });
        in_machine.chain(later).fold(Writes::default(), Writes::with)
    }

    /// The first leader on a directory of no cluster begins one.
    pub(super) fn note_election(&mut self, context: &mut Context<'_, impl Outputs<OperatedServer>>) {
        let (raft, site) = (self.replica.raft(), &mut *context.site);
        if !self.leads() || std::mem::replace(&mut self.led, raft.term().0) == raft.term().0 {
            return;
        }
        let founders = raft.membership().voters().map(|id| id.0).collect();
        let truth = &mut site.directories[self.directory].truth;
        let cluster =
            *truth.cluster.get_or_insert_with(|| site.ledger.new_cluster(founders, site.operator.is_founding()));
        let index = raft.log().last_index().previous();
        let log_end = LogPosition { index, term: raft.log().term_at(index).unwrap_or_default() };
        site.ledger.clusters[cluster].note_election(raft.term().0, log_end);
    }

    /// Tells the checkers what the server has applied, or has changed in its log.
    pub(super) fn check_log(&mut self, context: &mut Context<'_, impl Outputs<OperatedServer>>) {
        let changed = self.replica.take_log_change();
        let (raft, index) = (self.replica.raft(), self.replica.applied());
        let Recorded { writes: recorded, index: recorded_index, .. } =
            context.site.directories[self.directory].recorded;
        let has_applied = std::mem::replace(&mut self.applied.1, index) != index;
        let may_have_lost =
            changed.is_some_and(|from| from.0 <= recorded_index) || has_applied && index.0 >= recorded_index;
        if index < raft.log().base().index || !has_applied && !may_have_lost {
            return;
        }
        if let Some(lost) = recorded.beyond(self.logged()) {
            let detail = format!("a server has overwritten writes that its directory had recorded\nThey are {lost}.");
            return context.check(Err((KEPT_WRITES, detail)));
        }
        let keys = self.replica.machine().range("".into()).map(|(key, _)| write_of(key));
        self.applied.0 = keys.fold(Writes::default(), Writes::with);
        let result = context.site.ledger.check_applied(self.applied.0);
        context.check(result);
        let directory = &mut context.site.directories[self.directory];
        if index.0 >= recorded_index {
            (directory.recorded.writes, directory.recorded.index) = (self.applied.0, index.0);
        }
        if let Some((cluster, term)) = directory.truth.cluster.zip(raft.log().term_at(index)) {
            let members = (raft.membership_index() <= index).then_some(raft.membership());
            let cluster = &mut context.site.ledger.clusters[cluster];
            cluster.note_applied((self.id, self.directory), LogPosition { index, term }, members);
        }
    }
}
