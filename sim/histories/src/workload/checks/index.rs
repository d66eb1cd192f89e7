//! The row type of all checkers' sorted tables. With one type, the sort is compiled only once.

/// Two sort keys and a payload, usually the index of an operation.
pub(super) type Row = (u64, u64, u32);

pub(super) fn sort(rows: &mut [Row]) {
    rows.sort_unstable();
}

/// The place of the first of the sorted `rows` that begins with `first`, or with a greater number.
pub(super) fn place(rows: &[Row], first: u64) -> usize {
    rows.partition_point(|row| row.0 < first)
}

/// The place of the first of the sorted `rows` that begins with `first`.
pub(super) fn find(rows: &[Row], first: u64) -> Option<usize> {
    Some(place(rows, first)).filter(|place| rows.get(*place).is_some_and(|row| row.0 == first))
}

/// The sorted `rows`, grouped by their first number.
pub(super) fn groups(rows: &[Row]) -> impl DoubleEndedIterator<Item = &[Row]> {
    rows.chunk_by(|one, other| one.0 == other.0)
}
