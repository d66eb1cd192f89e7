//! A command may claim any size. Sums of sizes stop at the end of their range.

use proptest::prelude::*;
use raft_core::{
    AppendEntriesReply, AppendOutcome, Command, FlowStatus, Input, LogIndex, Message, NodeId, ProposalId, Raft,
    RequestVoteReply, Restored, Round, Sequence, Term, Time,
};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use crate::by_hand::lone_node::{figure_2, voters};

#[derive(Clone)]
struct Bytes(usize);

impl Command for Bytes {
    fn size_bytes(&self) -> usize {
        self.0
    }
}

fn accepted(index: u64) -> Input<Bytes> {
    let outcome = AppendOutcome::Accepted { match_index: LogIndex(index) };
    let reply = AppendEntriesReply { term: Term(1), round: Round(0), outcome };
    Input::Receive { from: NodeId(2), message: Message::AppendEntriesReply(reply) }
}

/// The steps of a leader whose follower has its first entry. Each returns the flow to that follower.
fn leader() -> impl FnMut(Input<Bytes>) -> Option<FlowStatus> {
    let mut config = figure_2(NodeId(1), voters(2));
    config.max_uncommitted_bytes = u64::MAX;
    let mut raft = Raft::new(&config, Restored::default(), Time(0), ChaCha8Rng::seed_from_u64(1)).expect("it starts");
    let now = raft.next_deadline().expect("a follower has one");
    let mut step = move |input| {
        raft.step(now, input, &mut Vec::new()).expect("the input is legal");
        raft.status().followers.pop().map(|follower| follower.flow)
    };
    step(Input::DeadlineReached);
    step(Input::Persisted { sequence: Sequence(1) });
    let vote = Message::RequestVoteReply(RequestVoteReply { term: Term(1), granted: true });
    step(Input::Receive { from: NodeId(2), message: vote });
    step(accepted(1));
    step
}

#[test]
fn a_huge_command_after_a_small_one_fills_the_window_until_it_is_acknowledged() {
    let mut step = leader();
    for size in [8, usize::MAX, 8] {
        step(Input::Propose { id: ProposalId(1), command: Bytes(size) });
    }
    assert!(matches!(step(accepted(2)), Some(FlowStatus::Replicate { appends_in_flight: 1, .. })));
    assert_eq!(step(accepted(3)), Some(FlowStatus::Replicate { appends_in_flight: 1, bytes_in_flight: 24 }));
}

fn any_size() -> impl Strategy<Value = usize> {
    prop_oneof![0..100_usize, any::<usize>(), usize::MAX - 100..]
}

proptest! {
    #![proptest_config(crate::property(200))]

    #[test]
    fn commands_of_any_sizes_leave_nothing_in_flight(sizes in prop::collection::vec(any_size(), 1..8)) {
        let mut step = leader();
        for size in &sizes {
            step(Input::Propose { id: ProposalId(1), command: Bytes(*size) });
        }
        let mut flow = None;
        for index in 2..=sizes.len() as u64 + 1 {
            flow = step(accepted(index));
        }
        prop_assert_eq!(flow, Some(FlowStatus::Replicate { appends_in_flight: 0, bytes_in_flight: 0 }));
    }
}
