//! Sets, logs, queues, locks and registers. Each bug strikes one call in eight.

use std::collections::BTreeMap;

use sim::run::run_seed;
use sim::workload::{Action, Call, Event, Guarantee, Reply, Workload};
use sim::{Choice, Nemesis, Scenario};

use super::{Bugs, Data, MS, Store};

const WORKLOADS: [Workload; 5] = [
    Workload::set(),
    Workload::set().promises(Guarantee::Eventual),
    Workload::log(),
    Workload::queue(),
    Workload::log().promises(Guarantee::AtLeastOnce),
];

/// A list of values, whose positions begin at 1.
#[derive(Default)]
struct Values<const WORKLOAD: usize>(Vec<u64>);

type Set = Bugs<Values<0>>;
type EventualSet = Bugs<Values<1>>;
type Log = Bugs<Values<2>>;
type Queue = Bugs<Values<3>>;
type LogWithCopies = Bugs<Values<4>>;

impl<const WORKLOAD: usize> Data for Values<WORKLOAD> {
    const WORKLOAD: Workload = WORKLOADS[WORKLOAD];

    fn work(&mut self, bug: &str, call: &Call, turn: usize, choice: &mut Choice) -> Option<Reply> {
        let takes_silently = bug == "never delivers the first" && call.action == Action::Dequeue;
        if turn > 0 || takes_silently && self.0.pop_if(|value| *value == 1).is_some() {
            return None;
        }
        let (values, bug) = (&mut self.0, if choice.below(8) == 0 || bug.starts_with("always") { bug } else { "" });
        Some(match call.action {
            Action::Add { value } | Action::Append { value } | Action::Enqueue { value } => {
                match bug {
                    "forgets" => {}
                    "always refuses" => return Some(Reply::Failed),
                    "retries" => values.extend([value; 2]),
                    "inserts" => values.insert(values.len().saturating_sub(1), value),
                    _ => values.push(value),
                }
                match (bug, &call.action) {
                    ("fails wrongly", _) => Reply::Failed,
                    ("wrong position", _) => Reply::Position(1),
                    ("always tells positions", _) => Reply::Position(values.len() as u64),
                    _ => Reply::Done,
                }
            }
            Action::Read if bug == "wrong reply" => Reply::Done,
            Action::Read => Reply::Values(values[..values.len().saturating_sub(usize::from(bug == "lags"))].to_vec()),
            Action::Dequeue => Reply::Value(values.pop()),
            Action::Poll { .. } if bug == "lags" => Reply::Events(Vec::new()),
            Action::Poll { from } => {
                if bug == "copies late" && !values.is_empty() {
                    values.push(*choice.pick(values));
                }
                let first = match bug {
                    "skips" | "compacts" => from.max(1) + 1,
                    "repeats" => from.saturating_sub(1),
                    "notifies early" => u64::MAX,
                    _ => from,
                };
                let entries =
                    (1..).zip(values.iter()).map(|(position, value)| Event::Entry { position, value: *value });
                let truncation = (bug == "compacts").then_some(Event::Truncated { first });
                let mut events: Vec<Event> =
                    truncation.into_iter().chain(entries.skip(first.saturating_sub(1) as usize)).collect();
                events.push(Event::Progress { position: values.len() as u64 });
                Reply::Events(events)
            }
            _ => unreachable!(),
        })
    }
}

#[test]
fn a_set_has_each_element_once_and_in_time() {
    Set::assert_clean("");
    for (bug, anomaly) in [("lags", "stale"), ("retries", "duplicated"), ("fails wrongly", "unexpected")] {
        Set::assert_found(bug, anomaly);
    }
    let report = Set::assert_found("forgets", "lost");
    assert!(report.contains(", acknowledged at ") && report.contains(" 0 duplicated, 0 unexpected"), "{report}");
}

#[test]
fn an_eventual_set_may_lag_but_not_forget() {
    EventualSet::assert_clean("lags");
    EventualSet::assert_found("forgets", "lost");
}

#[test]
fn a_store_that_acknowledges_nothing_or_replies_wrongly_does_not_pass() {
    let failure =
        |bug| (0..20).find_map(|seed| run_seed(&Set::scenario(bug), seed).expect("a valid plan").failure).expect(bug);
    assert_eq!(failure("always refuses").checker, "liveness");
    assert!(failure("wrong reply").detail.starts_with("a reply does not fit its call"));
}

#[test]
fn a_log_gives_all_readers_its_entries_in_one_order() {
    Log::assert_clean("");
    Log::assert_clean("always tells positions");
    for (bug, anomaly) in [
        ("forgets", "lost"),
        ("fails wrongly", "unexpected"),
        ("retries", "duplicated"),
        ("skips", "gap"),
        ("repeats", "backwards"),
        ("notifies early", "false-progress"),
        ("inserts", "reordered"),
        ("compacts", "truncated"),
    ] {
        Log::assert_found(bug, anomaly);
    }
    assert!(Log::assert_found("wrong position", "duplicated").contains("\nconflict: "));
}

#[test]
fn a_log_may_lag_and_with_at_least_once_also_copy_entries() {
    Log::assert_clean("lags");
    LogWithCopies::assert_clean("copies late");
    LogWithCopies::assert_found("forgets", "lost");
}

#[test]
fn a_queue_delivers_each_message_once() {
    Queue::assert_clean("");
    for (bug, anomaly) in [("forgets", "lost"), ("retries", "duplicated"), ("fails wrongly", "unexpected")] {
        Queue::assert_found(bug, anomaly);
    }
}

#[test]
fn a_run_has_no_verdict_if_an_open_dequeue_may_have_taken_a_message() {
    let unknown = |bug| {
        let runs = (0..30).map(|seed| run_seed(&Queue::scenario(bug), seed).expect("a valid plan"));
        runs.inspect(|run| assert_eq!(run.failure, None))
            .filter(|run| run.totals.recoveries > 0)
            .map(|run| run.totals.keys_left_open)
            .sum::<u64>()
    };
    assert_eq!(unknown(""), 0);
    assert!(unknown("never delivers the first") > 0);
}

#[derive(Default)]
struct Lock {
    owner: Option<u64>,
    token: u64,
    now_ns: u64,
    granted_ns: u64,
}

impl Data for Lock {
    const WORKLOAD: Workload = Workload::lock().promises(Guarantee::MutualExclusion).promises(Guarantee::Fencing);

    fn work(&mut self, bug: &str, call: &Call, _: usize, choice: &mut Choice) -> Option<Reply> {
        self.owner.take_if(|_| bug == "has a lease" && self.now_ns > self.granted_ns + 800 * MS);
        let bug = if choice.below(8) == 0 { bug } else { "" };
        Some(match call.action {
            Action::Acquire { .. } if self.owner.is_some() && bug != "expires" => Reply::Busy,
            Action::Acquire { owner } => {
                (self.owner, self.token) = (Some(owner), self.token + u64::from(bug != "reuses tokens"));
                self.granted_ns = self.now_ns;
                Reply::Token(self.token)
            }
            Action::Release { owner } => {
                self.owner.take_if(|holder| *holder == owner);
                Reply::Done
            }
            _ => unreachable!(),
        })
    }

    fn note_time(&mut self, now_ns: u64) {
        self.now_ns = now_ns;
    }
}

#[test]
fn clients_hold_a_lock_until_its_lease_ends() {
    let nemesis = Nemesis {
        nodes: vec![(1, 1)],
        faults: Vec::new(),
        duration: (20, 20),
        clients: (2, 5),
        quiet_ppm: 0,
        ..Nemesis::network()
    };
    let scenario = Scenario::<Store<Lock>>::standard("store", nemesis, "has a lease".to_owned(), (100 * MS, 200 * MS));
    let failures = (0..40).filter_map(|seed| run_seed(&scenario, seed).expect("a valid plan").failure);
    assert!(failures.filter(|failure| failure.detail.starts_with("two-holders")).count() >= 10);
}

#[test]
fn a_lock_has_one_holder_and_growing_tokens() {
    Bugs::<Lock>::assert_clean("");
    Bugs::<Lock>::assert_found("expires", "two-holders");
    Bugs::<Lock>::assert_found("reuses tokens", "stale-token");
}

/// Registers whose reads come from a replica that lags, but no further than the client has seen.
#[derive(Default)]
struct Registers {
    writes: Vec<(u64, u64)>,
    /// For each client, how many writes it must see.
    seen: BTreeMap<u16, usize>,
}

impl Data for Registers {
    const WORKLOAD: Workload = Workload::register()
        .promises(Guarantee::ReadYourWrites)
        .promises(Guarantee::MonotonicReads)
        .promises(Guarantee::MonotonicWrites)
        .promises(Guarantee::WritesFollowReads);

    fn work(&mut self, bug: &str, call: &Call, _: usize, choice: &mut Choice) -> Option<Reply> {
        let (seen, bug) = (self.seen.entry(call.client).or_default(), if choice.below(8) == 0 { bug } else { "" });
        match call.action {
            Action::Put { .. } if bug == "forgets" => {}
            Action::Put { key, value } => {
                self.writes.push((key, value));
                *seen = self.writes.len();
            }
            Action::Get { key } => {
                let lag = if choice.below(8) == 0 || bug == "ignores sessions" { choice.below(8) as usize } else { 0 };
                let applied = self.writes.len().saturating_sub(lag);
                *seen = applied.max(*seen);
                let writes = &self.writes[..if bug == "ignores sessions" { applied } else { *seen }];
                return Some(Reply::Value(writes.iter().rfind(|write| write.0 == key).map(|write| write.1)));
            }
            _ => unreachable!(),
        }
        Some(Reply::Done)
    }
}

#[test]
fn stale_registers_keep_their_session_guarantees() {
    Bugs::<Registers>::assert_clean("");
    for anomaly in ["read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads"] {
        Bugs::<Registers>::assert_found("ignores sessions", anomaly);
    }
    Bugs::<Registers>::assert_found("forgets", "lost");
}
