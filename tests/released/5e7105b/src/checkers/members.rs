//! The checker of membership changes.

use sim::checkers::membership::{Memberships, stands};
use sim::{Membership, NodeId};

use super::{N1, N2, N3, of_three, refuses, set};

fn voters(nodes: &[NodeId]) -> Membership {
    Membership { voters: set(nodes), ..Membership::default() }
}

#[test]
fn a_cluster_changes_one_voter_at_a_time() {
    let (two, one) = (voters(&[N1, N2]), voters(&[N1]));
    let mut checker = Memberships::new(3);
    assert!(checker.is_empty());
    for node in [N1, N2, N3] {
        checker.started(node, Some(of_three()));
    }
    refuses("membership", checker.clone().created(N1, (1, 1), one));
    refuses("membership", checker.proposed(N1, (2, 2), two, (1, 1)));
    checker.proposed(N1, (2, 1), two, (1, 1)).expect("it has committed in its term");
    checker.created(N1, (2, 1), two).expect("one voter less");
    refuses("membership", checker.clone().shown(N1, of_three()));
    checker.shown(N1, two).expect("the last of its log");
    refuses("membership", checker.clone().copied(N2, (2, 1), || Some(one)));
    checker.copied(N2, (2, 1), || Some(two)).expect("the same entry");
    refuses("membership", checker.audit(N2, 0, |_| None));
    assert_eq!((checker.open(N1, 1), checker.joint_at(N1)), (Some(two), None));

    checker.committed(2, 1).expect("one voter less");
    assert_eq!(checker.latest_committed(), Some(two));
    assert!(checker.may_be_needed(N1, 2) && checker.changes() > 0 && !checker.is_empty());
    checker.leads(N1, 2).expect("it has a vote");
    checker.installed(N3, 2);
    checker.truncated(N2, 2);
    checker.shown(N2, of_three()).expect("the change is gone from its log");
    refuses("membership", stands(N3, two, true));
    stands(N3, two, false).expect("it may have to commit the change");
}
