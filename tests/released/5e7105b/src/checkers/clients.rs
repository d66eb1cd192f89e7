//! The checkers of answers to clients.

use sim::RequestId;
use sim::checkers::acknowledged::Acknowledged;
use sim::checkers::linearizable_reads::LinearizableReads;
use sim::checkers::read_confirmation::Confirmations;

use super::{N1, N2, log, of_three, refuses};

const ID: RequestId = RequestId { client: 3, number: 8 };

#[test]
fn what_a_client_is_told_is_so() {
    let committed = log(&[1, 1]);
    let digest = committed[1].digest;
    let mut checker = Acknowledged::default();
    checker.invoked(ID, digest, true);
    refuses("acknowledged", checker.clone().done(ID, 1, &committed));
    checker.clone().done(ID, 2, &committed).expect("it is there");
    assert_eq!(checker.clone().done_somewhere(ID, &committed).expect("it is there"), Some(2));
    refuses("acknowledged", checker.clone().refused(ID, &committed));

    checker.asked_again(ID, digest);
    assert_eq!(checker.refused(ID, &[]).expect("one attempt of two"), None);
    assert_eq!(checker.refused(ID, &[]).expect("the other"), Some(digest));
    refuses("acknowledged", checker.committed(committed[1]));
    refuses("acknowledged", Acknowledged::buried(ID, digest, N1, &committed, &committed[..1]));
}

#[test]
fn only_a_leader_with_a_quorum_answers_reads() {
    let mut checker = LinearizableReads::default();
    checker.arrived(ID, 5, 2);
    checker.served(N1, ID, 5, Some(2)).expect("it has everything, and leads");
    refuses("linearizable_reads", checker.served(N1, ID, 4, Some(2)));
    refuses("linearizable_reads", checker.served(N1, ID, 5, Some(1)));
    checker.ended(ID);
    checker.served(N1, ID, 0, None).expect("the read has its answer");

    let mut checker = Confirmations::default();
    checker.read_came(ID, N1, 1, 10, of_three());
    refuses("read_confirmation", checker.answered(ID, N1, 1, of_three()));
    checker.sent(0, N1, N2, 11);
    checker.arrived(0, N1, N2);
    checker.sent(1, N2, N1, 12);
    checker.arrived(1, N2, N1);
    checker.answered(ID, N1, 1, of_three()).expect("a quorum has answered since");
    checker.ended(ID);
}
