//! A message between simulated servers. It carries the sender's report with it, where a real server sends one every few
//! hundred milliseconds.

use std::sync::Arc;

pub(super) struct Envelope<'a> {
    /// A message of Raft, or of forwarding.
    pub(super) message: &'a [u8],
    /// Empty if the sender is of an older version.
    pub(super) report: &'a [u8],
    /// Only for the audit: the sender's clock was far off.
    pub(super) is_clock_wrong: bool,
}

impl<'a> Envelope<'a> {
    /// The bytes of an envelope with these fields. The message comes first, since its first byte is its kind.
    pub(super) fn seal(mut message: Vec<u8>, report: &[u8], is_clock_wrong: bool) -> Arc<[u8]> {
        message.extend_from_slice(report);
        message.extend_from_slice(&[report.len() as u8, is_clock_wrong.into()]);
        message.into()
    }

    /// Bytes that [`seal`](Self::seal) has not made count as a bare message.
    pub(super) fn open(bytes: &'a [u8]) -> Self {
        let sealed = || {
            let (rest, &[length, is_wrong]) = bytes.split_last_chunk()?;
            let (message, report) = rest.split_at(rest.len().checked_sub(length.into())?);
            Some(Self { message, report, is_clock_wrong: is_wrong != 0 })
        };
        sealed().unwrap_or(Self { message: bytes, report: &[], is_clock_wrong: false })
    }
}
