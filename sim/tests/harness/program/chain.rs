//! Shrinking of runs in which each message follows from the reply to the one before.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use sim::program::{Node, Process, Received};
use sim::shrink::{Shrinking, Shrunk, shrink_seed};
use sim::{Clients, NodeId, Plan, Scenario, run_tape};

use super::{MS, Message, Sample, Settings, plan};

/// The second node fails if it hears of a client's request with this number, or a later one.
const FATAL: u64 = 40;

/// The first node tells the second one the number of the last request, again and again, with one call at a time.
pub(super) async fn run(node: Node<Sample>) -> Result<(), String> {
    if node.id() != NodeId(0) {
        loop {
            let Received { message, reply, .. } = node.recv().await;
            if matches!(message, Message::Number(FATAL..)) {
                return Err("a fatal request".to_owned());
            }
            reply.send(message);
        }
    }
    let last = Rc::new(Cell::new(0));
    let (server, seen) = (node.clone(), Rc::clone(&last));
    node.spawn(async move {
        loop {
            seen.set(server.recv_request().await.command.number);
        }
    });
    loop {
        let _reply = node.call(NodeId(1), Message::Number(last.get()), Duration::from_secs(100)).await;
    }
}

/// Shrinks seed 0. Its client makes a request every `first_pause_ms`. Those of all other seeds do so every 5 ms.
fn shrunk(first_pause_ms: u64, most_events: u64) -> Shrunk<Settings> {
    // A plan does not know its seed. So seed 0 is recognised by its first random number, which this plan reveals.
    let first = Scenario::<Process<Sample>>::new("chain", "", &[], |choice| Plan {
        duration_ns: choice.below(u64::MAX),
        ..plan(Settings::Chain)
    });
    let drawn_first = first.plan(0).duration_ns;
    let scenario = Scenario::<Process<Sample>>::new("chain", "", &[], move |choice| {
        let pause_ns = if choice.below(u64::MAX) == drawn_first { first_pause_ms * MS } else { 5 * MS };
        let clients = Clients::Closed { count: 1, think_ns: (pause_ns, pause_ns), timeout_ns: 5 * MS };
        Plan { clients, duration_ns: 60_000 * MS, ..plan(Settings::Chain) }
    });
    let shrunk = shrink_seed(&scenario, 0, &Shrinking { most_events, ..Shrinking::usual() });
    let shrunk = shrunk.expect("a plan").expect("a failure");
    assert_eq!(run_tape::<Process<Sample>>(&shrunk.tape).expect("a plan").failure, Some(shrunk.failure.clone()));
    shrunk
}

#[test]
fn the_early_part_of_a_chain_of_calls_is_removed() {
    let Shrunk { steps: (before, after), is_done, .. } = shrunk(5, 200_000);
    assert!(before > 100 && after <= 12 && is_done, "{before} steps became {after}");
}

/// The budget of events allows only a few tries on the long run of seed 0.
#[test]
fn an_early_failure_of_another_seed_is_shrunk_before_a_late_one() {
    let Shrunk { steps: (before, after), tape, .. } = shrunk(500, 200_000);
    assert!(before > 10_000 && after <= 12 && tape.seed != 0, "{before} steps became {after}");
}
