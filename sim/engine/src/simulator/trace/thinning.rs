//! Keeps the records of a long run few, by dropping those that no reader needs.

use super::{Record, What};

/// So many of the latest records always stay.
const LATEST: usize = 100;

/// Which records a long run keeps, besides the first and the latest ones.
#[derive(Clone, Copy, Debug)]
pub struct Thinning {
    /// A run with at most so many records keeps all.
    pub above: usize,
    pub keeps: fn(&Record) -> bool,
}

impl Thinning {
    /// Called before a record is added. Returns the number of records that it has dropped.
    pub(super) fn apply(&mut self, records: &mut Vec<Record>) -> usize {
        let before = records.len();
        if before < self.above {
            return 0;
        }
        let (mut place, mut left_out) = (0, 0);
        records.retain_mut(|record| {
            let is_kept = place == 0 || place + LATEST >= before || (self.keeps)(record);
            place += 1;
            left_out += std::mem::take(&mut record.details.left_out_before);
            if is_kept {
                record.details.left_out_before = std::mem::take(&mut left_out);
            } else if record.what != What::Lapses || !record.changes.is_empty() {
                left_out += 1;
            }
            is_kept
        });
        self.above = self.above.max(2 * records.len());
        before - records.len()
    }
}
