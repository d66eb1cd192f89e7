//! The bytes in entries and snapshots. All are lists of numbers.

/// Eight bytes for each number.
pub fn encode(numbers: impl IntoIterator<Item = u64>) -> Vec<u8> {
    numbers.into_iter().flat_map(u64::to_le_bytes).collect()
}

/// The numbers that [`encode`] has written.
pub fn decode(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes)
}

/// The keys and values in a snapshot or an entry. A put has one pair, and the first entry of a leader has none.
pub fn decode_pairs(bytes: &[u8]) -> impl Iterator<Item = (u64, u64)> {
    let mut numbers = decode(bytes);
    std::iter::from_fn(move || numbers.next().zip(numbers.next()))
}
