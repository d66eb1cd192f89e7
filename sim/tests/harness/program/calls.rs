//! How calls end.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::faults::{Effect, Fault, Step};
use sim::program::{CallError, Node, Received};
use sim::{FaultClass, NodeId, NodeSet, Plan};

use super::{MS, Message, Sample, Settings, count, plan};

const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);

/// How long a call of the first node takes at most, and how long the second node thinks about it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Patience {
    within_ms: u64,
    thinks_ms: u64,
    /// True if the second node drops the request.
    drops: bool,
}

const REPLY: u8 = 0;
const TIMEOUT: u8 = 1;
const BROKEN: u8 = 2;
/// The other node has heard a request.
const HEARD: u8 = 3;

/// The first node calls the second one again and again.
pub(super) async fn run(node: Node<Sample>, patience: Patience) -> Result<(), String> {
    let Patience { within_ms, thinks_ms, drops } = patience;
    for number in 0.. {
        if node.id() == N1 {
            let begun = node.now();
            let reply = node.call(N2, Message::Number(number), Duration::from_millis(within_ms)).await;
            let took = node.now() - begun;
            assert!(took <= Duration::from_millis(within_ms), "{took:?}");
            node.exercised(match reply {
                Ok(Message::Number(reply)) if reply == number => REPLY,
                Ok(reply) => return Err(format!("{reply:?} ends call {number}")),
                Err(CallError::Timeout) => TIMEOUT,
                Err(CallError::Broken) => BROKEN,
            });
        } else {
            let Received { message, reply, .. } = node.recv().await;
            node.exercised(HEARD);
            if !drops {
                let thinks = node.sleep(Duration::from_millis(thinks_ms));
                node.spawn(async move {
                    thinks.await;
                    reply.send(message);
                });
            }
        }
    }
    Ok(())
}

/// The numbers of replies, timeouts and broken connections.
fn ends(plan: &Plan<Settings>) -> [u64; 3] {
    let report = super::run(plan, 1);
    assert_eq!(report.failure, None);
    [REPLY, TIMEOUT, BROKEN].map(|feature| count(&report, feature))
}

fn calls(within_ms: u64, thinks_ms: u64) -> Plan<Settings> {
    plan(Settings::Caller(Patience { within_ms, thinks_ms, drops: false }))
}

#[test]
fn a_call_ends_with_its_own_reply() {
    let [replies, timeouts, broken] = ends(&calls(100, 10));
    assert!(replies > 50, "{replies}");
    assert_eq!((timeouts, broken), (0, 0));
}

#[test]
fn replies_that_come_too_late_are_ignored() {
    let [replies, timeouts, broken] = ends(&calls(20, 30));
    assert!(timeouts >= 49, "{timeouts}");
    assert_eq!((replies, broken), (0, 0));
}

#[test]
fn requests_and_replies_that_arrive_twice_end_one_call() {
    let mut plan = calls(100, 10);
    plan.network.duplication_ppm = 1_000_000;
    let report = super::run(&plan, 1);
    assert_eq!(report.failure, None);
    let [replies, heard] = [REPLY, HEARD].map(|feature| count(&report, feature));
    assert!(report.totals.faults[FaultClass::Duplication] > 100 && heard + 3 > 2 * replies, "{replies}, {heard}");
}

#[test]
fn a_call_to_a_node_that_is_cut_off_times_out() {
    let mut plan = calls(100, 10);
    plan.steps = vec![Step::at(0, Fault::new(NodeSet(0b001), Effect::Partition { peers: None }, 1_000 * MS))];
    assert_eq!(ends(&plan), [0, 9, 0]);
}

/// The node is down for 20 ms, and would think for longer than the run lasts.
#[test]
fn a_caller_learns_that_the_other_node_has_restarted_long_before_its_timeout() {
    let mut plan = calls(800, 2_000);
    plan.steps = vec![Step::at(100 * MS, Fault::new(NodeSet(0b010), Effect::Crash, 20 * MS))];
    // The second call lasts until the end of the run.
    assert_eq!(ends(&plan), [0, 0, 1]);
}

#[test]
fn a_caller_learns_that_its_request_was_dropped() {
    let plan = plan(Settings::Caller(Patience { within_ms: 40, thinks_ms: 0, drops: true }));
    let [replies, timeouts, broken] = ends(&plan);
    assert!(broken > 30, "{broken}");
    assert_eq!((replies, timeouts), (0, 0));
}
