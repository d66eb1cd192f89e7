//! The types of TCP segments. In the message types of a subject that uses TCP, they follow the subject's own.

pub(crate) const SEGMENT_KINDS: [&str; 5] = ["Syn", "Data", "Ack", "Fin", "Reset"];

/// The index of `Data` in [`SEGMENT_KINDS`].
pub(crate) const DATA: u8 = 1;

/// The type of segments with data, among all `kinds` of messages of a subject that uses TCP.
pub(crate) fn kind_of_data(kinds: &[&str]) -> Option<u8> {
    Some(kinds.len().checked_sub(SEGMENT_KINDS.len())? as u8 + DATA)
}
