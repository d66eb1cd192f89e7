//! A leader that a quorum answers stays in office.

use super::{N1, N2, N3, N4, assert_rejected, hosts};
use crate::base::{Membership, NodeSet};
use crate::model::findings::Finding;
use crate::simulator::checkers::steady_leader::Answers;

const NAME: &str = "steady_leader";

/// n2 has answered n1, the leader of term 5, at 1,000.
fn answered() -> Answers {
    let mut answers = Answers::default();
    answers.record_answer(N1, N2, 5, 1_000);
    answers
}

#[test]
fn a_leader_that_steps_down_although_a_quorum_answers_is_rejected() {
    let expected = Finding::StepsDownNeedlessly { leader: N1, term: 5, heard: hosts(&[N2]) };
    assert_rejected(answered().check_steps_down(N1, 5, Membership::of_all(3), 900), NAME, &expected);
}

#[test]
fn a_leader_may_step_down_if_the_last_answers_are_old_of_another_term_or_too_few() {
    answered().check_steps_down(N1, 5, Membership::of_all(3), 1_001).expect("n2 has been silent since");
    answered().check_steps_down(N1, 6, Membership::of_all(3), 900).expect("n2 has answered in term 5");
    answered().check_steps_down(N1, 5, Membership::of_all(5), 900).expect("n1 and n2 are two of five");
    answered().check_steps_down(N2, 5, Membership::of_all(3), 900).expect("nobody has answered n2");
}

#[test]
fn a_leader_without_a_vote_may_step_down_and_learners_do_not_count() {
    let of = |nodes: &[_]| nodes.iter().copied().fold(NodeSet::default(), NodeSet::with);
    let removed = Membership { voters: of(&[N2]), ..Membership::default() };
    answered().check_steps_down(N1, 5, removed, 900).expect("n1 was removed");
    let with_learner = Membership { voters: of(&[N1, N3, N4]), learners: of(&[N2]), ..Membership::default() };
    answered().check_steps_down(N1, 5, with_learner, 900).expect("n2 has no vote");
}
