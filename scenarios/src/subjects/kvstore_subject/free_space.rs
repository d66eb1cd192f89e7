//! The free space on a server's disk. At a fault point, another program takes nearly all of it for a moment.

use kvstore_core::checksum;

const AMPLE_BYTES: u64 = 1 << 40;
/// Too little for a snapshot, for entries, and for writes of clients; enough for a few writes; and enough for all of a run.
const SHORT_BYTES: [u64; 5] = [0, 200 << 10, 1 << 20, (2 << 20) + (20 << 10), 8 << 20];

#[derive(Clone, Debug)]
pub(super) struct FreeSpace {
    /// How long the disk stays short of space.
    lasts_ns: u64,
    /// When it has ample space again.
    short_until_ns: Option<u64>,
}

impl FreeSpace {
    pub(super) fn new(lasts_ns: u64) -> Self {
        Self { lasts_ns, short_until_ns: Some(0) }
    }

    /// Called before each step. `number` chooses how short of space the disk gets. Returns the free bytes if they have changed.
    pub(super) fn measure(&mut self, now_ns: u64, has_written: bool, number: u64) -> Option<u64> {
        if has_written && sim::buggify("disk short of space") {
            self.fill(now_ns);
            return Some(SHORT_BYTES[checksum(&number.to_le_bytes()) as usize % SHORT_BYTES.len()]);
        }
        // The clock may have been set back.
        let is_over = |until_ns: &mut u64| !(now_ns + 1..=now_ns + self.lasts_ns).contains(until_ns);
        self.short_until_ns.take_if(is_over).map(|_| AMPLE_BYTES)
    }

    /// Notes that the disk is short of space.
    pub(super) fn fill(&mut self, now_ns: u64) {
        self.short_until_ns = Some(now_ns + self.lasts_ns);
    }
}
