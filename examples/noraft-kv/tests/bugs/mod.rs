//! A bug of noraft, without the simulator.

use noraft::{Action, ClusterConfig, Log, LogEntries, LogPosition, Node, NodeId, Term};

/// Two nodes have a perfect network, on which each message takes one round. The leader gets one command in each round.
#[test]
fn messages_multiply_under_steady_load() {
    let ids = [0, 1].map(NodeId::new);
    let config = ClusterConfig { voters: ids.into(), ..ClusterConfig::new() };
    let log = Log::new(config, LogEntries::new(LogPosition::ZERO));
    let mut nodes = ids.map(|id| Node::restart(id, Term::ZERO, None, log.clone()));
    nodes[0].handle_election_timeout();
    let (mut in_flight, mut counts) = (Vec::new(), Vec::new());
    for _ in 0..=200 {
        let deliveries = std::mem::take(&mut in_flight).into_iter().map(|(to, message)| (to, Some(message)));
        for (at, message) in deliveries.chain([(0, None)]) {
            match message {
                Some(message) => nodes[at].handle_message(&message).expect("a valid message"),
                None => _ = nodes[at].propose_command(),
            }
            for action in nodes[at].actions_mut() {
                if let Action::BroadcastMessage(message) | Action::SendMessage(_, message) = action {
                    in_flight.push((1 - at, message));
                }
            }
        }
        counts.push(in_flight.len());
    }
    assert!(nodes[0].commit_index().get() > 190, "the follower keeps up");
    assert!(counts[100] > 90 && counts[200] > 190, "{counts:?}");
}
