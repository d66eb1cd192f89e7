//! Searches within a line, eight bytes at a time. Over such short distances, `str::find` takes several times as long.
//!
//! Runs read their log lines with this too, and users' profiles do not optimise the crate `memchr`.

const ONES: u64 = u64::from_le_bytes([1; 8]);

/// The offset of the first byte that is less than `limit` once it is XORed with `flip`. `limit` is at most 128.
#[inline(always)]
fn first_below(limit: u8, flip: u8, bytes: &[u8]) -> Option<usize> {
    let mut offset = 0;
    while let Some(chunk) = bytes[offset..].first_chunk() {
        let word = u64::from_le_bytes(*chunk) ^ (ONES * u64::from(flip));
        // Such a byte borrows, which sets its highest bit. The borrow can change only later bytes.
        let found = word.wrapping_sub(ONES * u64::from(limit)) & !word & (ONES << 7);
        if found != 0 {
            return Some(offset + found.trailing_zeros() as usize / 8);
        }
        offset += 8;
    }
    Some(offset + bytes[offset..].iter().position(|byte| byte ^ flip < limit)?)
}

#[inline(always)]
pub(super) fn first_of(byte: u8, bytes: &[u8]) -> Option<usize> {
    first_below(1, byte, bytes)
}

/// The offset of the first white space of ASCII from the offset `from` on, or else the length.
#[inline(always)]
pub(super) fn end_of_word(bytes: &[u8], mut from: usize) -> usize {
    while let Some(length) = first_below(b' ' + 1, 0, &bytes[from..]) {
        if bytes[from + length].is_ascii_whitespace() {
            return from + length;
        }
        from += length + 1;
    }
    bytes.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::property::property;

    proptest! {
        #![proptest_config(property(1_000))]

        #[test]
        fn searches_agree_with_a_loop(bytes in prop::collection::vec(any::<u8>(), 0..100), byte: u8) {
            prop_assert_eq!(first_of(byte, &bytes), bytes.iter().position(|it| *it == byte));
            let space = bytes.iter().position(u8::is_ascii_whitespace);
            prop_assert_eq!(end_of_word(&bytes, 0), space.unwrap_or(bytes.len()));
        }
    }
}
