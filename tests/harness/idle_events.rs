//! How many events of the swarm can show little that is new. `--nocapture` prints the shares.

use std::collections::BTreeSet;

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::run::record_seed;
use sim::trace::{Change, Record, Request, What};

const SEEDS: u64 = 200;

/// Numbers of events. Each event counts for the first field that fits, and in `all`.
#[derive(Default)]
struct Counts {
    /// The healed set has settled, and must only stay so.
    settled: u64,
    /// Events of requests that never took effect for their client.
    in_vain: u64,
    /// Heartbeats that change nothing, their timers, and their replies.
    heartbeats: u64,
    all: u64,
}

impl Counts {
    fn add(&mut self, records: &[Record]) {
        let is_served =
            |record: &&Record| matches!(&record.what, What::Answer { says, .. } if !says.starts_with("refused"));
        let served: BTreeSet<_> = records.iter().filter(is_served).filter_map(request_of).collect();
        let mut is_settled = false;
        for record in records {
            is_settled = has_remark(record, "SETTLED")
                || is_settled
                    && !["UNSETTLED", "CALM"].iter().any(|start| has_remark(record, start))
                    && !matches!(record.what, What::Operation { .. });
            self.all += 1;
            if is_settled {
                self.settled += 1;
            } else if request_of(record).is_some_and(|request| !served.contains(&request)) {
                self.in_vain += 1;
            } else if is_idle_heartbeat(record, records) {
                self.heartbeats += 1;
            }
        }
    }
}

fn request_of(record: &Record) -> Option<(u16, u32)> {
    match record.what {
        What::Ask(Request { client, number, .. })
        | What::Request(Request { client, number, .. })
        | What::Answer { client, number, .. }
        | What::GivesUp { client, number } => Some((client, number)),
        _ => None,
    }
}

fn has_remark(record: &Record, start: &str) -> bool {
    record.changes.iter().any(|change| matches!(change, Change::Remark { says } if says.starts_with(start)))
}

fn is_idle_heartbeat(record: &Record, records: &[Record]) -> bool {
    let is_heartbeat = |says: &str| says.starts_with("heartbeat");
    record.changes.is_empty()
        && match &record.what {
            What::Timer => !record.sent.is_empty() && record.sent.iter().all(|sent| is_heartbeat(&sent.says)),
            What::Delivery(reply) if reply.message == "AppendEntriesReply" => {
                record.cause.is_some_and(|cause| is_idle_heartbeat(&records[cause as usize], records))
            }
            What::Delivery(message) => is_heartbeat(&message.says),
            _ => false,
        }
}

#[test]
fn most_events_of_the_swarm_are_not_idle() {
    let scenario = catalogue::find::<RaftCore>("swarm", None).expect("the catalogue has it");
    let mut counts = Counts::default();
    for seed in 0..SEEDS {
        counts.add(record_seed(&scenario, seed).expect("a plan").0.records());
    }
    let [settled, in_vain, heartbeats] =
        [counts.settled, counts.in_vain, counts.heartbeats].map(|count| 100 * count / counts.all);
    println!("settled {settled} %, requests in vain {in_vain} %, idle heartbeats {heartbeats} %");
    assert!((1..=25).contains(&settled), "{settled} % of the events are in settled healed phases");
    assert!((1..=12).contains(&in_vain), "{in_vain} % of the events belong to requests in vain");
    assert!((1..=15).contains(&heartbeats), "{heartbeats} % of the events are idle heartbeats");
}
