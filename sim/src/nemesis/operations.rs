//! Draws what an operator asks for during a run.

use super::Pace;
use sim_engine::base::{Choice, NodeId, NodeSet};
use sim_engine::model::plan::{MAX_PLANNED, Operation, OperationClass, TimedOperation};

/// Draws the initial members. Most clusters whose members change start without some of the nodes.
pub(super) fn draw_members(choice: &mut Choice, asked: &[OperationClass], nodes: u8) -> NodeSet {
    let all = NodeSet::all(nodes);
    if !asked.contains(&OperationClass::ChangeMembership) || choice.chance_ppm(250_000) {
        return all;
    }
    most_of(choice, nodes)
}

pub(super) fn draw_operations(
    choice: &mut Choice,
    asked: &[OperationClass],
    nodes: u8,
    members: NodeSet,
    duration_ns: u64,
    tempo_ns: u64,
    pace: &Pace,
) -> Vec<TimedOperation> {
    let mut operations = Vec::new();
    if asked.is_empty() {
        return operations;
    }
    let longest_gap_ns = choice.within(pace.operation_gap_ns(tempo_ns));
    let mut voters = members;
    let mut at_ns = choice.within((0, longest_gap_ns));
    while at_ns < duration_ns && operations.len() <= MAX_PLANNED {
        match choice.pick(asked) {
            OperationClass::TransferLeadership => {
                let to = NodeId(choice.below(u64::from(nodes)) as u8);
                operations.push(TimedOperation { at_ns, operation: Operation::TransferLeadership { to } });
            }
            OperationClass::ChangeMembership => {
                voters = next_voters(choice, voters, nodes);
                let operation = draw_change(choice, voters, nodes);
                // At many times there is no leader, or the previous change is not complete. So the operator asks up to
                // three times.
                for _ in 0..choice.within((1, 3)) {
                    operations.push(TimedOperation { at_ns, operation });
                    at_ns += choice.within((tempo_ns / 2, 2 * tempo_ns));
                }
            }
        }
        at_ns += choice.within((tempo_ns / 20, longest_gap_ns));
    }
    operations.retain(|timed| timed.at_ns < duration_ns);
    operations
}

/// A membership change to `voters`. Each other node becomes a learner with a chance of three in four.
pub(super) fn draw_change(choice: &mut Choice, voters: NodeSet, nodes: u8) -> Operation {
    let some = choice.below(1 << nodes) | choice.below(1 << nodes);
    Operation::ChangeMembership { voters, learners: NodeSet(!voters.0 & some as u8) }
}

/// Mostly the current voters with one or two nodes more or fewer. Sometimes a set that has little in common with them.
pub(super) fn next_voters(choice: &mut Choice, now: NodeSet, nodes: u8) -> NodeSet {
    match choice.below(10) {
        0 | 1 => most_of(choice, nodes),
        2 => NodeSet(choice.within((1, u64::from(NodeSet::all(nodes).0))) as u8),
        3..=5 => {
            let one = one_changed(choice, now, nodes);
            one_changed(choice, one, nodes)
        }
        _ => one_changed(choice, now, nodes),
    }
}

/// Adds or removes one node, but never the last one.
fn one_changed(choice: &mut Choice, voters: NodeSet, nodes: u8) -> NodeSet {
    let changed = NodeSet(voters.0 ^ 1 << choice.below(u64::from(nodes)));
    if changed.is_empty() { voters } else { changed }
}

/// Includes each node with a chance of three in four. Never empty.
fn most_of(choice: &mut Choice, nodes: u8) -> NodeSet {
    let missing = choice.below(1 << nodes) & choice.below(1 << nodes);
    let most = NodeSet(NodeSet::all(nodes).0 & !(missing as u8));
    if most.is_empty() { NodeSet::all(nodes) } else { most }
}
