//! What `stranded_requests` demands of a former leader whose proposal is still open.

use sim::checkers::{About, STRANDED_REQUESTS};
use sim::subject::{Observation, Role, TermAndVote};
use sim::{Choice, Input, Network, NodeId, Outputs, Plan, Setup, Subject, run_plan};

use crate::harness::healed::plan;
use crate::harness::toy::NoDisk;

/// A leader that steps down at its first request. It never answers, and has a timer only while it has not led yet.
/// After a timeout, its client retries if `RETRIES` is set, and otherwise sends a new request.
struct Deposed<const RETRIES: bool> {
    term_and_vote: TermAndVote,
    role: Role,
}

impl<const RETRIES: bool> Subject for Deposed<RETRIES> {
    type Settings = ();
    type Message = ();
    type Command = u32;
    type Answer = ();
    type Disk = NoDisk;

    const NAME: &'static str = "deposed";
    const CHECKERS: &'static [About] = &[STRANDED_REQUESTS];

    fn start(_: Setup<'_, ()>, _: &NoDisk) -> Result<Self, String> {
        Ok(Self { term_and_vote: TermAndVote::default(), role: Role::Follower })
    }

    fn step(&mut self, _: u64, input: Input<Self>, _: &mut impl Outputs<Self>) {
        self.term_and_vote = TermAndVote { term: 1, voted_for: Some(NodeId(0)) };
        self.role = if matches!(input, Input::DeadlineReached) { Role::Leader } else { Role::Follower };
    }

    fn deadline_ns(&self) -> Option<u64> {
        (self.term_and_vote.term == 0).then_some(1)
    }

    fn draw_command((): &(), _: u16, number: u32, _: &mut Choice) -> u32 {
        number
    }

    fn takes_effect_once(_: &u32) -> bool {
        RETRIES
    }

    fn observe(&mut self) -> Option<Observation> {
        Some(Observation { term_and_vote: self.term_and_vote, role: self.role, ..Observation::default() })
    }
}

/// The failure of a run that is long enough for one timeout of the client.
fn signature<const RETRIES: bool>() -> Option<String> {
    let network = Network { latency_ns: (1, 1), ..Network::default() };
    let plan = Plan { duration_ns: 500_000_000, network, recovery: None, ..plan(1, (), &[]) };
    run_plan::<Deposed<RETRIES>>(&plan, 0).expect("a plan").failure.map(|failure| failure.signature)
}

#[test]
fn a_retry_of_an_open_proposal_needs_no_timer() {
    assert_eq!(signature::<true>(), None);
}

#[test]
fn a_new_request_beside_an_open_proposal_needs_a_timer() {
    let signature = signature::<false>().expect("the second request is stranded");
    assert!(signature.starts_with("stranded_requests/stranded_command"), "{signature}");
}
