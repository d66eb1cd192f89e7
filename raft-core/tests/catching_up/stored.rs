//! `Restored::apply` refuses writes that do not fit. The disks of all other tests give it those that do.

use std::sync::Arc;

use raft_core::{
    Entries, Entry, LogIndex, LogWrite, Payload, Persist, PersistError, Restored, Sequence, SnapshotWrite, Term,
    TermAndVote,
};

use crate::by_hand::messages::{at, snapshot};

/// Applies a write to the entries 4 and 5, and to 3 staged bytes of a snapshot that ends at entry 10.
fn apply(change: Option<SnapshotWrite>, first: Option<u64>) -> Result<Restored<u64>, PersistError> {
    let entries = vec![Entry { term: Term(1), payload: Payload::Noop }; 2];
    let staged = Some((snapshot(at(10, 1), 1..=3, 8), 3));
    let mut stored = Restored { base: at(3, 1), entries, staged, ..Restored::default() };
    let before = format!("{stored:?}");
    let write = Persist {
        sequence: Sequence(1),
        term_and_vote: Some(TermAndVote { term: Term(2), voted_for: None }),
        snapshot: change.map(Box::new),
        log: first.map(|first| LogWrite { first: LogIndex(first), entries: Entries::empty() }),
    };
    stored.apply(&write).inspect_err(|_| assert_eq!(format!("{stored:?}"), before, "a refusal changes nothing"))?;
    Ok(stored)
}

fn chunk(last: u64, offset: u64, is_complete: bool) -> SnapshotWrite {
    SnapshotWrite::Chunk { snapshot: snapshot(at(last, 1), 1..=3, 8), offset, data: Arc::from([7; 5]), is_complete }
}

fn taken(base: u64) -> SnapshotWrite {
    SnapshotWrite::Taken { snapshot: snapshot(at(5, 1), 1..=3, 8), base: at(base, 1) }
}

#[test]
fn entries_must_join_the_log_that_the_snapshot_of_their_write_leaves() {
    for (change, fitting) in [(None, 4..=6), (Some(taken(4)), 5..=6), (Some(chunk(10, 3, true)), 11..=11)] {
        for first in (0..13).chain([u64::MAX]) {
            let last = apply(change.clone(), Some(first)).ok().map(|stored| stored.last_index().0);
            assert_eq!(last, fitting.contains(&first).then(|| first - 1), "{change:?}");
        }
    }
}

#[test]
fn only_stored_entries_are_compacted() {
    assert_eq!([2, 3, 5, 6].map(|base| apply(Some(taken(base)), None).is_ok()), [false, true, true, false]);
}

#[test]
fn a_chunk_continues_only_the_staged_bytes_of_its_own_snapshot() {
    let staged = |last, offset| Ok(apply(Some(chunk(last, offset, false)), None)?.staged.map(|(_, bytes)| bytes));
    assert_eq!([staged(10, 2), staged(11, 0)], [Ok(Some(7)), Ok(Some(5))]);
    assert_eq!(staged(10, 4), Err(PersistError::GapInSnapshot { offset: 4, staged: 3 }));
    assert_eq!(staged(11, 3), Err(PersistError::GapInSnapshot { offset: 3, staged: 0 }));
}
