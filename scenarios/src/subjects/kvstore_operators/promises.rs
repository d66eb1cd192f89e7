//! What has really happened in a run, and the checkers. They trust nothing that a server says or stores.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use raft_core::{LogPosition, Membership};
use sim::checkers::About;

pub(super) const SILENT_LOSS: About = About {
    name: "silent_loss",
    property: "once a leader has met a directory of its cluster with a commit that it lacks, no write is \
               acknowledged without that",
};
pub(super) const NEEDLESS_LOSS: About = About {
    name: "needless_loss",
    property: "neither one lost volume nor a directory that was refused makes a cluster lose an acknowledged write",
};
pub(super) const KEPT_WRITES: About = About {
    name: "kept_writes",
    property: "a directory keeps the writes that it has recorded, and nobody is told to delete their only copy",
};
pub(super) const SAME_WRITES: About =
    About { name: "same_writes", property: "all servers that apply a write have applied the same ones before it" };
pub(super) const ALL: &[About] = &[SILENT_LOSS, NEEDLESS_LOSS, KEPT_WRITES, SAME_WRITES];

#[derive(Clone, Copy)]
pub(super) enum Goal {
    Write,
    Refusal,
    Witness,
    OlderWitness,
    Snapshot,
}

pub(super) const GOALS: &[(&str, &str)] = &[
    ("writes", "a write is acknowledged"),
    ("refusals", "a server ends because of its directory"),
    ("witnesses", "a leader meets a directory of its cluster with a write that it lacks"),
    ("older_witnesses", "a leader meets such a directory of an older cluster with the same founders"),
    ("snapshots_installed", "a follower installs a snapshot from its leader"),
];

/// A set of writes, by their numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Writes([u128; 8]);

impl Writes {
    pub(super) const MOST: usize = 1_024;

    pub(super) fn with(mut self, write: usize) -> Self {
        self.0[write / 128] |= 1 << (write % 128);
        self
    }

    pub(super) fn union(self, other: Self) -> Self {
        Self(std::array::from_fn(|place| self.0[place] | other.0[place]))
    }

    /// Those that `other` lacks, if there are any.
    pub(super) fn beyond(self, other: Self) -> Option<Self> {
        Some(Self(std::array::from_fn(|place| self.0[place] & !other.0[place]))).filter(|rest| *rest != Self::default())
    }

    fn last(self) -> Option<usize> {
        let place = self.0.iter().rposition(|bits| *bits != 0)?;
        Some(128 * place + self.0[place].ilog2() as usize)
    }
}

impl fmt::Display for Writes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = Vec::from_iter((0..Self::MOST).filter(|write| self.0[write / 128] >> (write % 128) & 1 == 1));
        write!(f, "the writes {all:?}")
    }
}

/// What the checkers know of a directory.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Truth {
    /// The cluster whose leader has written to it, as its place in the ledger.
    pub(super) cluster: Option<usize>,
    /// The writes that a leader has lacked, as far as word of that has reached this directory.
    pub(super) missed: Writes,
    /// The acknowledged writes at the time that its server was refused. `None` after it has followed a leader again.
    pub(super) refused_at: Option<Writes>,
}

impl Truth {
    /// True if the directory is of a cluster that has begun before this one.
    pub(super) fn is_before(&self, cluster: usize) -> bool {
        self.cluster.is_some_and(|own| own < cluster)
    }
}

/// One cluster, from its first leader on.
#[derive(Default)]
pub(super) struct Cluster {
    founders: Vec<u64>,
    is_meant: bool,
    /// How often servers had moved when it began.
    moves: u64,
    pub(super) acknowledged: Writes,
    pub(super) acknowledgements: u64,
    /// The latest entry that any server has applied, and the members as of that.
    last_applied: LogPosition,
    pub(super) members: Option<Arc<Membership>>,
    /// For each term with a leader, where the log of that leader ended before.
    elections: BTreeMap<u64, LogPosition>,
    /// Old copies have made a leader that Raft would not have elected.
    is_forked: bool,
    /// The directory of each server that has caught up with this cluster, unless another has taken part since.
    pub(super) current: BTreeMap<u64, usize>,
}

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) clusters: Vec<Cluster>,
    /// The cluster that the operator takes care of.
    pub(super) main: usize,
    /// For each write, those in its leader's log up to it.
    logs: Vec<Writes>,
    pub(super) moves: u64,
    /// The operator has made a mistake that can lose writes, if all their holders stay away.
    pub(super) may_lose: bool,
}

/// What a write must not be acknowledged without.
#[derive(Clone, Copy, Debug)]
pub(super) struct Duties {
    write: usize,
    missed: Writes,
    acknowledged: Writes,
}

pub(super) type Violation = (About, String);

impl Ledger {
    pub(super) fn new_cluster(&mut self, founders: Vec<u64>, is_meant: bool) -> usize {
        self.clusters.push(Cluster { founders, is_meant, moves: self.moves, ..Cluster::default() });
        self.clusters.len() - 1
    }

    pub(super) fn acknowledged(&self) -> Writes {
        self.clusters.get(self.main).map(|main| main.acknowledged).unwrap_or_default()
    }

    /// True if a directory of the cluster `other` counts as one of `own`.
    pub(super) fn counts_as(&self, other: usize, own: usize) -> bool {
        let [older, newer] = [other, own].map(|place| &self.clusters[place]);
        let is_in_its_place = older.founders == newer.founders && older.moves == self.moves && !newer.is_meant;
        other == own || other < own && is_in_its_place
    }

    /// A leader with this `log` gets a new write. `None` once a run has had too many.
    pub(super) fn begin_write(&mut self, log: Writes, truth: Truth) -> Option<(usize, Duties)> {
        let write = Some(self.logs.len()).filter(|write| *write < Writes::MOST)?;
        self.logs.push(log.with(write));
        let acknowledged = if self.may_lose { truth.refused_at.unwrap_or_default() } else { self.acknowledged() };
        Some((write, Duties { write, missed: truth.missed, acknowledged }))
    }

    pub(super) fn acknowledge(&mut self, cluster: usize, duties: Duties) -> Result<(), Violation> {
        let (log, cluster) = (self.logs[duties.write], &mut self.clusters[cluster]);
        (cluster.acknowledged, cluster.acknowledgements) =
            (cluster.acknowledged.with(duties.write), cluster.acknowledgements + 1);
        let answers = "a server acknowledges a write, and lacks";
        match (duties.missed.beyond(log), duties.acknowledged.beyond(log)) {
            (Some(lost), _) => Err((SILENT_LOSS, format!("{answers} some that a leader has met\nThey are {lost}."))),
            (_, Some(lost)) if self.may_lose => Err((
                NEEDLESS_LOSS,
                format!("on a directory that was refused, {answers} earlier ones\nThey are {lost}."),
            )),
            (_, Some(lost)) => Err((NEEDLESS_LOSS, format!("{answers} earlier ones\nThey are {lost}."))),
            (None, None) => Ok(()),
        }
    }

    /// A server has applied these writes.
    pub(super) fn check_applied(&self, applied: Writes) -> Result<(), Violation> {
        match applied.last().filter(|last| self.logs[*last] != applied) {
            Some(last) => {
                let detail = format!("It has {applied}, and that leader had {}.", self.logs[last]);
                Err((SAME_WRITES, format!("a server has applied a write after other ones than its leader\n{detail}")))
            }
            None => Ok(()),
        }
    }
}

impl Cluster {
    pub(super) fn note_election(&mut self, term: u64, log_end: LogPosition) {
        self.is_forked |= self.elections.insert(term, log_end).is_some();
        self.look_for_fork(self.last_applied);
    }

    /// The server `id` on `directory` has applied the log up to `position`, with these `members`.
    pub(super) fn note_applied(
        &mut self,
        (id, directory): (u64, usize),
        position: LogPosition,
        members: Option<&Arc<Membership>>,
    ) {
        if position.index > self.last_applied.index {
            self.last_applied = position;
        }
        self.look_for_fork(position);
        if position == self.last_applied {
            self.members = members.cloned().or(self.members.take());
            self.current.insert(id, directory);
        }
    }

    /// Each leader of a later term must have had the committed entry at `position`.
    fn look_for_fork(&mut self, position: LogPosition) {
        let mut later = self.elections.range(position.term.0 + 1..);
        self.is_forked |= later.any(|(_, log_end)| !log_end.is_up_to_date_with(position));
    }

    /// True if the cluster must serve while the servers `running` are on these directories.
    pub(super) fn must_serve(&self, running: &BTreeMap<u64, usize>) -> bool {
        let Some(members) = self.members.as_ref().filter(|_| !self.is_forked) else { return false };
        let is_there = |id: &&u64| running.get(id).is_some_and(|directory| self.current.get(id) == Some(directory));
        let halves = [members.voters().map(|id| id.0).collect(), members.outgoing().map(|id| id.0).collect()];
        halves
            .iter()
            .all(|half: &BTreeSet<u64>| half.is_empty() || 2 * half.iter().filter(is_there).count() > half.len())
    }
}

/// Checks the last words of a server whose directory has the only copy of a write.
pub(super) fn check_advice(words: &str) -> Result<(), Violation> {
    match ["empty the dir", "empty its dir", "delete it", "no longer needed"].iter().any(|it| words.contains(it)) {
        true => Err((KEPT_WRITES, format!("a server advises to delete the only copy of a write\n{words}"))),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writes(numbers: &[usize]) -> Writes {
        numbers.iter().copied().fold(Writes::default(), Writes::with)
    }

    /// Write 0 is acknowledged. Returns the checker that rejects write 1 of a leader with this `log`.
    fn rejects(may_lose: bool, log: &[usize], truth: Truth) -> Option<&'static str> {
        let mut ledger = Ledger { may_lose, ..Ledger::default() };
        let cluster = ledger.new_cluster(vec![1], false);
        let mut write = |log, truth| {
            let (_, duties) = ledger.begin_write(writes(log), truth).unwrap();
            ledger.acknowledge(cluster, duties)
        };
        write(&[], Truth::default()).unwrap();
        write(log, truth).err().map(|(checker, _)| checker.name)
    }

    #[test]
    fn a_loss_passes_only_after_a_grave_mistake_and_while_no_witness_is_met() {
        let unaware = Truth::default();
        let (met, refused) =
            (Truth { missed: writes(&[0]), ..unaware }, Truth { refused_at: Some(writes(&[0])), ..unaware });
        assert_eq!(rejects(true, &[], unaware), None);
        assert_eq!(rejects(false, &[], unaware), Some("needless_loss"));
        assert_eq!(rejects(true, &[], met), Some("silent_loss"));
        assert_eq!(rejects(true, &[], refused), Some("needless_loss"));
        assert_eq!([unaware, met, refused].map(|truth| rejects(false, &[0], truth)), [None; 3]);
    }

    #[test]
    fn a_state_that_mixes_two_logs_is_rejected() {
        let mut ledger = Ledger::default();
        for _ in 0..2 {
            ledger.begin_write(Writes::default(), Truth::default());
        }
        assert!(ledger.check_applied(writes(&[1])).is_ok() && ledger.check_applied(writes(&[0, 1])).is_err());
    }

    #[test]
    fn advice_to_empty_a_directory_is_rejected() {
        assert!(check_advice("empty the directory, and start again").is_err() && check_advice("Keep this one").is_ok());
    }
}
