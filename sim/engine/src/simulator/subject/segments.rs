//! The types of TCP segments. In the message types of a subject that uses TCP, they follow the subject's own.

pub const SEGMENT_KINDS: [&str; 5] = ["Syn", "Data", "Ack", "Fin", "Reset"];

/// The index of `Data` in [`SEGMENT_KINDS`].
pub const DATA: u8 = 1;

/// The index of the `Data` segment in `kinds`, the message types of a subject that uses TCP. `None` if `kinds` is too
/// short to end with the segment types.
pub fn kind_of_data(kinds: &[&str]) -> Option<u8> {
    Some(kinds.len().checked_sub(SEGMENT_KINDS.len())? as u8 + DATA)
}
