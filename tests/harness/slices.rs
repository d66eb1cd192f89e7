//! Traces of a Raft: which event sent a message, and what a slice shows.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::run::{Failure, record_seed};
use sim::subject::Role;
use sim::trace::{Change, Message, Record, Sent, Slice, What};
use sim::{FailureKind, run_plan};

/// In runs of the swarm, with every kind of fault.
#[test]
fn a_message_comes_from_the_event_that_sent_it_whatever_happened_to_it() {
    let scenario = catalogue::find::<RaftCore>("swarm", None).expect("the catalogue has it");
    for seed in 0..20 {
        let (world, report) = record_seed(&scenario, seed).expect("a plan");
        assert_eq!(report.trace_hash, run_plan::<RaftCore>(&scenario.plan(seed), seed).expect("a plan").trace_hash);
        for record in world.records() {
            let (What::Delivery(message) | What::Drop { message, .. }) = &record.what else { continue };
            let cause = &world.records()[record.cause.expect("it was sent") as usize];
            let sent = |sent: &Sent| sent.to == message.to && sent.says == message.says && sent.copies > 0;
            assert!(cause.sent.iter().any(sent), "seed {seed}: {record} of {cause}");
        }
    }
}

/// A failure of a run that did not fail, as if `checker` had noticed it in `event`.
fn as_if(checker: &str, detail: &str, event: u64) -> Failure {
    let failure = serde_json::json!({
        "kind": "safety", "checker": checker, "signature": "", "detail": detail, "event": event, "virtual_ms": 0
    });
    serde_json::from_value(failure).expect("a failure")
}

/// Quorums depend on configurations, so a failure about a quorum must show how its node came to its configuration.
#[test]
fn a_slice_shows_how_its_nodes_came_to_the_configuration_that_they_go_by() {
    let scenario = catalogue::find::<RaftCore>("membership", None).expect("the catalogue has it");
    let mut seen = 0;
    for seed in 0..10 {
        let (world, _) = record_seed(&scenario, seed).expect("a plan");
        let records = world.records();
        let configured = |record: &&Record| {
            let goes_by = |change: &Change| matches!(change, Change::State(state) if state.membership.is_some());
            record.event > 0 && record.changes.len() == 1 && record.changes.iter().any(goes_by)
        };
        let Some(last) = records.iter().rfind(configured) else { continue };
        let node = last.node.expect("a configuration is somebody's");
        let failure = as_if("election_quorum", &format!("{node} leads without a quorum"), records.len() as u64 - 1);
        let slice = Slice::of(records, &failure);
        assert!(slice.contains(last.event), "seed {seed}: {last}");
        let asked = |event: u64| matches!(records[event as usize].what, What::Operation { .. });
        seen += usize::from(slice.events().any(asked));
    }
    assert!(seen >= 5, "in {seen} of 10 an operator is seen to ask for it");
}

/// A server that should have ignored a candidate has heard a leader before. The slice must show that message, and that
/// its sender led.
#[test]
fn a_slice_shows_what_its_node_heard_from_the_leader_that_it_betrays() {
    let scenario = catalogue::find::<RaftCore>("elections", None).expect("the catalogue has it");
    let mut seen = 0;
    for seed in 0..20 {
        let (world, _) = record_seed(&scenario, seed).expect("a plan");
        let records = world.records();
        let elected = |record: &Record| {
            record.changes.iter().find_map(|change| match change {
                Change::State(state) if state.role == Some(Role::Leader) => {
                    Some((state.node, state.term?, record.event))
                }
                _ => None,
            })
        };
        let (leader, term, since) = records.iter().find_map(elected).expect("somebody leads");
        // Its own requests for votes may still be on their way.
        let leads = |message: &Message| message.from == leader && message.message == "AppendEntries";
        let is_word = |record: &&Record| matches!(&record.what, What::Delivery(message) if leads(message) && record.event > since);
        let word = records.iter().find(is_word).expect("it says so");
        let node = word.node.expect("a message comes to somebody");
        let next = records[word.event as usize + 1..].iter().find(|record| record.node == Some(node));
        let Some(next) = next.filter(|next| !is_word(next)) else { continue };
        let detail = format!("{node} votes in term {}, and has heard from the leader of term {term}", term + 1);
        let slice = Slice::of(records, &as_if("silence", &detail, next.event));
        assert!(slice.contains(word.event) && slice.contains(since), "seed {seed}: {word}");
        seen += 1;
    }
    assert!(seen >= 3, "{seen} of 20 runs have such a word, and something else after it");
}

/// Where a cluster makes no progress, messages go to and fro for ever, and explain nothing.
#[test]
fn the_slice_of_a_standstill_is_what_changed_and_not_what_went_to_and_fro() {
    let scenario = catalogue::find::<RaftCore>("replication", None).expect("the catalogue has it");
    let (world, _) = record_seed(&scenario, 1).expect("a plan");
    let records = world.records();
    let detail = "n1 has committed up to 1, and its leader n2 up to 3".to_owned();
    let mut failure = as_if("liveness", &detail, records.len() as u64 - 1);
    failure.kind = FailureKind::Liveness;
    let slice = Slice::of(records, &failure);
    assert!(slice.len() > 3 && slice.len() * 20 < records.len(), "{} of {}", slice.len(), records.len());
}
