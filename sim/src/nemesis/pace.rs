//! How densely the nemesis draws faults and operations.

use sim_engine::base::Choice;
use sim_engine::model::plan::FaultClass;

/// The rates at which the nemesis draws faults and operations. Gaps are in halves of the longest election timeout.
pub(crate) struct Pace {
    /// Each run draws one of these as the chance that a class of faults is on.
    pub(super) class_ppm: [u32; 3],
    /// The classes whose chance is 7/4 of the drawn `class_ppm`.
    pub(super) favoured: &'static [FaultClass],
    /// True if [long times](Self::draw_ns) are more likely than short ones.
    favours_long_times: bool,
    /// Each run draws its longest gap between two faults from this range.
    fault_gap: (u64, u64),
    /// Each run draws its longest gap between two operations from this range.
    operation_gap: (u64, u64),
    /// In how many of a million recovery phases an operator requests an operation after the cluster has recovered.
    pub(super) then_ppm: u32,
    /// Replaces `then_ppm` in plans where nodes without a vote may stay connected. Only in those plans can the healthy
    /// quorum get a new voter.
    pub(super) then_with_bystanders_ppm: u32,
    /// In how many of a million plans with reordering each pair of a message type and a moment gets a hold.
    pub(super) hold_ppm: u32,
    /// How many of a million holds come with a cut that catches the next message of their type.
    pub(super) catch_ppm: u32,
}

impl Pace {
    /// The trace hashes that users have stored depend on these numbers.
    const DENSE: Self = Self {
        class_ppm: [200_000, 400_000, 500_000],
        favoured: &[],
        favours_long_times: false,
        fault_gap: (1, 4),
        operation_gap: (1, 8),
        then_ppm: 200_000,
        then_with_bystanders_ppm: 200_000,
        hold_ppm: 400_000,
        catch_ppm: 300_000,
    };

    /// Leaves a cluster time for progress between faults, so that it gets far enough to show a bug.
    const PACED: Self = Self {
        class_ppm: [345_000, 460_000, 550_000],
        favoured: &[FaultClass::Reordering, FaultClass::StaleReplay, FaultClass::SlowDisk],
        favours_long_times: true,
        fault_gap: (2, 6),
        operation_gap: (1, 5),
        then_ppm: 150_000,
        then_with_bystanders_ppm: 600_000,
        hold_ppm: 700_000,
        catch_ppm: 500_000,
    };

    /// `is_paced` is [`Options::paced`](crate::Options::paced).
    pub(crate) fn of(is_paced: bool) -> &'static Self {
        if is_paced { &Self::PACED } else { &Self::DENSE }
    }

    /// Draws a time that holds for a whole run, such as the longest latency. With long latencies and writes, more
    /// faults begin while something is under way.
    pub(super) fn draw_ns(&self, choice: &mut Choice, range: (u64, u64)) -> u64 {
        let drawn_ns = choice.within(range);
        if self.favours_long_times { drawn_ns.max(choice.within(range)) } else { drawn_ns }
    }

    pub(super) fn fault_gap_ns(&self, tempo_ns: u64) -> (u64, u64) {
        in_ns(self.fault_gap, tempo_ns)
    }

    pub(super) fn operation_gap_ns(&self, tempo_ns: u64) -> (u64, u64) {
        in_ns(self.operation_gap, tempo_ns)
    }
}

fn in_ns((least, most): (u64, u64), tempo_ns: u64) -> (u64, u64) {
    (least * tempo_ns / 2, most * tempo_ns / 2)
}
