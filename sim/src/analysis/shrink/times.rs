//! Makes the times in a recording shorter and rounder.

use super::recording::Edit;
use super::tries::{Candidate, FailingRun, Tries};
use sim_engine::model::plan::Plan;

const MS: u64 = 1_000_000;

/// Moves events as close together as the protocol's own deadlines allow, to full milliseconds.
pub(super) fn shorten(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    // First try to shorten all gaps at once. Then shorten one gap after the other.
    let instants = failing.recording_before_heal().instants();
    let all = |gap_ns: u64| {
        let mut at_ns = 0;
        let moved = instants.windows(2).map(|pair| (pair[1] - pair[0]).min(gap_ns).next_multiple_of(MS));
        let mut ends = vec![instants.first().copied().unwrap_or(0).min(gap_ns).next_multiple_of(MS)];
        at_ns += ends[0];
        for gap_ns in moved {
            at_ns += gap_ns;
            ends.push(at_ns);
        }
        ends
    };
    for gap_ns in [MS, 10 * MS, 100 * MS, u64::MAX >> 1] {
        if let Some(shorter) = try_times(tries, &failing, &instants, &all(gap_ns)) {
            failing = shorter;
            break;
        }
    }
    shorten_each_gap(tries, failing)
}

fn shorten_each_gap(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let count = failing.recording_before_heal().instants().len();
    for place in 0..count {
        for gap_ns in [0, MS, 10 * MS, 100 * MS] {
            if tries.are_over() {
                return failing;
            }
            let instants = failing.recording_before_heal().instants();
            let Some(gap_now_ns) = instants.get(place).map(|at_ns| {
                at_ns - place.checked_sub(1).and_then(|before| instants.get(before)).copied().unwrap_or(0)
            }) else {
                return failing;
            };
            if gap_now_ns <= gap_ns {
                break;
            }
            let earlier_ns = gap_now_ns - gap_ns;
            let moved: Vec<u64> = (0..)
                .zip(&instants)
                .map(|(number, at_ns)| if number < place { *at_ns } else { at_ns - earlier_ns })
                .collect();
            if let Some(shorter) = try_times(tries, &failing, &instants, &moved) {
                failing = shorter;
                break;
            }
        }
    }
    failing
}

fn try_times(tries: &mut Tries<'_>, failing: &FailingRun, from: &[u64], to: &[u64]) -> Option<FailingRun> {
    let moved = |at_ns: u64| {
        let place = from.partition_point(|instant| *instant <= at_ns);
        let Some(before) = place.checked_sub(1) else { return at_ns.min(to.first().copied().unwrap_or(at_ns)) };
        let later_ns = to[before].saturating_add(at_ns - from[before]);
        to.get(place).map_or(later_ns, |next| later_ns.min(*next))
    };
    let (plan, recording) = failing.recording_before_heal().retimed(&failing.plan, moved);
    let last_ns =
        failing.recording.steps.last().filter(|_| failing.plan.recovery.is_none()).map_or(0, |step| step.at_ns + 1);
    let duration_ns = moved(failing.plan.duration_ns.max(last_ns));
    let shorter = tries.first(vec![Candidate::of(&Plan { duration_ns: duration_ns.max(1), ..plan }, &recording)])?;
    (shorter.before_heal() <= failing.before_heal()).then_some(shorter)
}
