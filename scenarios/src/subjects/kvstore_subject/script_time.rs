//! Scripts that ask for the time. Each sees a later time than one that ended before it began, on any server, unless a
//! leader has corrected the log's time in between.

use kvstore_core::Bytes;
use raft_core::{Payload, Raft};
use sim::Choice;
use sim::linearizability::{Model, Op, Verdict, check};

/// The text of such a script.
pub(super) const TIME: &str = "TIME";
/// The first byte of a log entry that corrects the time.
const CORRECTION: u8 = 12;
const STEPS: u64 = 10_000;

/// What a server adds to the time in its answer. `begun` is the last entry that it had applied when the script arrived.
pub(super) fn explain(begun: u64, raft: &Raft<Bytes, Choice>) -> String {
    let (log, first) = (raft.log(), raft.log().base().index.next());
    let entries = log.slice(first..=log.last_index());
    let is_correction =
        |payload: &_| matches!(payload, Payload::<Bytes>::Command(it) if it.first() == Some(&CORRECTION));
    let found = entries.iter().rposition(|entry| is_correction(&entry.payload));
    let corrected = found.map_or(first.0 - 1, |place| first.0 + place as u64);
    format!(" after entry {begun} and with no correction after entry {corrected}")
}

struct Clock;

impl Model for Clock {
    type Input = String;
    type Output = String;
    /// The earliest time that the next script may see, and an entry before the last script.
    type State = (u64, u64);

    fn initial(&self) -> Self::State {
        (0, 0)
    }

    fn step(
        &self,
        &(earliest_us, last_begun): &Self::State,
        _: &String,
        output: Option<&String>,
    ) -> Option<Self::State> {
        let Some(output) = output else { return Some((earliest_us, last_begun)) };
        let numbers: Vec<u64> = output.split(' ').filter_map(|word| word.parse().ok()).collect();
        let [time_us, begun, corrected] = numbers[..] else { return None };
        (time_us >= earliest_us || corrected > last_begun).then_some((time_us + 1, begun))
    }
}

pub(super) fn check_times(history: &[Op<String, String>]) -> Verdict {
    check(&Clock, history, STEPS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a script that is called at `called` may see 700, after another has seen 1000 and returned at 5.
    fn may_go_back(called: u64, corrected: u64) -> bool {
        let op =
            |called, answer| Op { client: 0, called, input: TIME.to_owned(), returned: Some((called + 5, answer)) };
        check_times(&[op(0, "1000 8 0".to_owned()), op(called, format!("700 9 {corrected}"))]).is_linearizable()
    }

    #[test]
    fn the_time_goes_back_only_for_a_concurrent_script_or_after_a_correction() {
        assert!(!may_go_back(6, 0) && !may_go_back(6, 8));
        assert!(may_go_back(4, 0) && may_go_back(6, 9));
    }
}
