//! How a server learns that its own directory is out of date.
//!
//! A refusal is no proof: the peer may have met a copy of this server, and the good data may be here. The proof is a
//! state of this server that the peer knows, that comes after all work on this directory, and that the directory never
//! had.

use std::collections::BTreeMap;

use super::{Identity, REMEMBERED_RUNS, Registry};

impl Registry {
    /// Notes that the current run works with a leader. Call this again after [`renew`](Self::renew).
    pub fn note_work(&mut self) {
        self.last_work = Some(self.start);
    }

    /// For each peer that has data, the index of the entry that added it.
    #[must_use]
    pub fn peers_joined(&self) -> BTreeMap<u64, u64> {
        self.peers.iter().filter(|(_, past)| past.has_data).map(|(peer, past)| (*peer, past.joined)).collect()
    }

    /// Whether what a peer says of itself proves that this directory is out of date. As far as that peer knows, the
    /// entry at `joined` has added this server.
    #[must_use]
    pub fn is_outdated_by(&self, peer: &Identity, joined: Option<u64>) -> bool {
        let (Some(known), Some(work)) = (peer.lineages.get(&self.server), self.last_work) else { return false };
        if known.start.directory != self.start.directory {
            // An operator has replaced this server.
            let is_same_cluster = self.cluster.is_some() && self.cluster == peer.cluster;
            return is_same_cluster && self.members.contains(&self.server) && joined > Some(self.joined);
        }
        let count = match known.start.run == work.run {
            true => Some(known.start.number),
            false => known.last_counts.get(&work.run).copied(),
        };
        // After many runs, the peer has forgotten those of this directory.
        let is_far_ahead = known.earlier_runs.len() as u64 == REMEMBERED_RUNS.get()
            && known.last_counts.values().all(|count| *count > self.start.number);
        count.map_or(is_far_ahead, |count| count >= work.number) && !self.has_been(known.start)
    }

    /// Whether this directory has reached that count of that run, or may have done so and forgotten it.
    fn has_been(&self, start: super::Start) -> bool {
        match self.last_counts.get(&start.run) {
            Some(last) => *last >= start.number,
            None if start.run == self.start.run || self.earlier_runs.contains(&start.run) => true,
            None => self.earlier_runs.len() as u64 == REMEMBERED_RUNS.get() && start.number < self.start.number,
        }
    }

    /// Notes that no server may run on this directory again.
    pub fn set_out_of_date(&mut self) {
        self.is_out_of_date = true;
        // A release that does not know this mark must not open the directory either.
        self.raise_level(crate::Level::AbsoluteDeadlines);
    }

    /// True if no server may run on this directory again.
    #[must_use]
    pub fn is_out_of_date(&self) -> bool {
        self.is_out_of_date
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::{ClusterId, DirectoryId, MAX_RUNS, RunId};

    fn started(mut registry: Registry, run: u64) -> Registry {
        registry.begin(RunId(run), BTreeMap::new());
        registry
    }

    fn working(mut registry: Registry) -> Registry {
        registry.renew();
        registry.note_work();
        registry
    }

    fn first(directory: u64) -> Registry {
        let mut registry = Registry::new(2, DirectoryId(directory), vec![1, 2, 3], 0, &BTreeMap::new());
        registry.set_cluster(ClusterId(7));
        working(started(registry, directory))
    }

    /// A peer whose latest news of server 2 is `known`.
    fn peer(known: &Registry) -> Identity {
        let (lineage, lineages) = (first(99).lineage(), BTreeMap::from([(2, known.lineage())]));
        Identity { cluster: known.cluster, lineage, joined: 0, has_data: true, has_had_leader: false, lineages }
    }

    fn is_outdated(own: &Registry, known: &Registry) -> bool {
        own.is_outdated_by(&peer(known), Some(known.joined))
    }

    #[test]
    fn a_later_count_or_run_is_proof_even_after_starts_that_found_no_leader() {
        let copy = first(1);
        let many_runs = (100..).take(MAX_RUNS + 20).fold(first(1), started);
        for original in [working(first(1)), started(first(1), 10), many_runs] {
            let mut idle = started(copy.clone(), 20);
            assert!(is_outdated(&idle, &original));
            idle.renew();
            idle.renew();
            assert!(is_outdated(&started(idle, 21), &original));
        }
    }

    #[test]
    fn an_earlier_state_is_no_proof() {
        let (old, later) = (first(1), working(started(working(first(1)), 10)));
        let crash_loop = (100..).take(MAX_RUNS + 20).fold(later.clone(), started);
        for own in [started(later.clone(), 11), crash_loop] {
            assert!(!is_outdated(&own, &old) && !is_outdated(&own, &later) && !is_outdated(&own, &own));
        }
    }

    #[test]
    fn a_copy_that_a_peer_has_met_is_no_proof_against_the_original_that_has_worked_since() {
        let copy = working(started(first(1), 20));
        for original in [working(first(1)), working(started(first(1), 10))] {
            assert!(!is_outdated(&started(original, 11), &copy));
        }
    }

    #[test]
    fn another_directory_is_proof_only_if_the_same_cluster_has_added_it_later() {
        let (own, mut other) = (started(first(1), 10), first(2));
        assert!(!is_outdated(&own, &other));
        other.joined = 50;
        assert!(is_outdated(&own, &other) && !is_outdated(&started(other.clone(), 11), &own));
        assert!(!own.is_outdated_by(&peer(&other), None));
        other.cluster = Some(ClusterId(8));
        assert!(!is_outdated(&own, &other));
    }
}
