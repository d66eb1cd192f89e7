//! The data for the plots of throughput and latency. It covers the whole run, even if the page has only an excerpt.

use serde::Serialize;

use sim_engine::simulator::subject::Response;
use sim_engine::simulator::trace::{Record, What};

const BUCKETS: u64 = 120;

#[derive(Serialize)]
pub(super) struct Load<'a> {
    /// The length of each bucket.
    bucket_ns: u64,
    buckets: Vec<Bucket>,
    /// When each begins, how long it lasts, and its words.
    faults: Vec<(u64, u64, &'a str)>,
}

/// The requests that end in a part of the run.
#[derive(Clone, Default, Serialize)]
struct Bucket {
    answered: u64,
    /// Refusals count here too.
    given_up: u64,
    /// The sum and the largest of the times that the answers took.
    total_ns: u64,
    longest_ns: u64,
}

impl<'a> Load<'a> {
    pub(super) fn of(records: &'a [Record]) -> Self {
        let bucket_ns = records.last().map_or(0, |last| last.at_ns) / BUCKETS + 1;
        let mut load = Self { bucket_ns, buckets: vec![Bucket::default(); BUCKETS as usize], faults: Vec::new() };
        // The requests that clients wait for, with their times.
        let mut open = Vec::new();
        let refusal = Response::<()>::NoEffect.to_string();
        for record in records {
            let bucket = &mut load.buckets[(record.at_ns / bucket_ns).min(BUCKETS - 1) as usize];
            let place = record.request().and_then(|id| open.iter().position(|(open, _)| *open == Some(id)));
            match (&record.what, place) {
                (What::Ask(_), None) => open.push((record.request(), record.at_ns)),
                (What::Answer { says, .. }, Some(place)) if !says.starts_with(&refusal) => {
                    let took_ns = record.at_ns - open.swap_remove(place).1;
                    (bucket.answered, bucket.total_ns) = (bucket.answered + 1, bucket.total_ns + took_ns);
                    bucket.longest_ns = bucket.longest_ns.max(took_ns);
                }
                (What::Answer { .. } | What::GivesUp { .. }, Some(place)) => {
                    open.swap_remove(place);
                    bucket.given_up += 1;
                }
                (What::Fault { says, .. }, _) => {
                    let shown = record.details.fault.iter();
                    load.faults.extend(shown.map(|shown| (record.at_ns, shown.fault.lasts_ns(), says.as_str())));
                }
                _ => {}
            }
        }
        load
    }
}
