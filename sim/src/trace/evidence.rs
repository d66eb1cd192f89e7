//! Counts how much the checkers of Raft's Figure 3 have had to compare.

/// The occasions on which a run could have broken each property. Election safety has [`Totals::elections`].
///
/// [`Totals::elections`]: super::Totals::elections
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Evidence {
    /// Leader append-only: steps in which a node that was leader already changed its log.
    pub(crate) leader_appends: u64,
    /// Log matching: entries that a node appended, and whose index and term a log had had before.
    pub(crate) compared_entries: u64,
    /// Leader completeness: elections after the first commit of their run.
    pub(crate) elections_after_commit: u64,
    /// State machine safety: entries that a node committed, and that had been committed before.
    pub(crate) compared_commits: u64,
}

impl Evidence {
    /// Each count, with its name in the files of campaigns.
    pub(super) fn counts(&mut self) -> [(&'static str, &mut u64); 4] {
        [
            ("leader_appends", &mut self.leader_appends),
            ("compared_entries", &mut self.compared_entries),
            ("elections_after_commit", &mut self.elections_after_commit),
            ("compared_commits", &mut self.compared_commits),
        ]
    }

    pub(super) fn add(&mut self, mut other: Self) {
        self.counts().into_iter().zip(other.counts()).for_each(|((_, sum), (_, count))| *sum += *count);
    }
}
