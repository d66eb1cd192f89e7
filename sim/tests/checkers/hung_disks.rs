//! `hung_disks`, in whole runs of scripted servers.

use sim::run::Failure;
use sim::subject::Membership;
use sim::{NodeId, NodeSet};

use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::puppets::Act::{self, Crashes, HandsOver, Shows, Votes};
use crate::checkers::puppets::{ACT_NS, Manners, play_with, play_with_duties, shows, with_manners};
use crate::checkers::whole_runs::then;

type Script = Vec<(NodeId, Act)>;

/// The scripts have neither timers nor pre-votes.
fn manners() -> Manners {
    let without = &["election_timeout", "pre_vote"];
    Manners { asks_first: true, election_timeout_ns: Some((0, 3 * ACT_NS)), without, ..Manners::default() }
}

/// n1 enters term 2 and does not store it. The next act comes so many milliseconds later.
fn waits(ms: usize) -> Script {
    then(vec![(N1, Votes(1, None)), (N1, Shows(shows(2)))], vec![(N3, Shows(shows(0))); ms - 1])
}

fn campaigns_after(acts: Script) -> Script {
    then(acts, [(N1, Shows(shows(4).voted_for(N1).campaigns()))])
}

fn play(manners: Manners, acts: Script) -> Option<Failure> {
    with_manners(manners, || play_with_duties(Membership::of_all(3), acts))
}

#[track_caller]
fn assert_rejected(acts: Script) {
    let Failure { checker, detail, .. } = play(manners(), acts).expect("a failure");
    assert_eq!(checker, "hung_disks", "{detail}");
    assert!(detail.starts_with("n1 campaigns in term 4, but its disk hangs: term 2"), "{detail}");
}

#[test]
fn a_campaign_is_rejected_once_a_term_has_waited_longer_than_an_election_timeout() {
    assert_eq!(play(manners(), campaigns_after(waits(3))), None);
    assert_rejected(campaigns_after(waits(4)));
}

#[test]
fn a_term_of_another_server_may_be_adopted_and_does_not_hide_the_hung_disk() {
    let adopts = || then(waits(4), [(N1, Shows(shows(3).voted_for(N2)))]);
    assert_eq!(play(manners(), adopts()), None);
    assert_rejected(campaigns_after(adopts()));
}

#[test]
fn a_server_may_campaign_again_after_the_write_or_a_restart() {
    for act in [Votes(2, None), Crashes] {
        assert_eq!(play(manners(), campaigns_after(then(waits(4), [(N1, act)]))), None);
    }
}

#[test]
fn a_transfer_allows_a_campaign_but_not_in_a_later_term() {
    let asked_in = |term| campaigns_after(then(waits(4), [(N2, HandsOver(term, N1))]));
    assert_eq!(play(manners(), asked_in(3)), None);
    assert_rejected(asked_in(2));
}

#[test]
fn the_only_voter_disrupts_nobody() {
    let alone = Membership { voters: NodeSet(1), ..Membership::of_all(3) };
    let acts = then(waits(4), [(N1, Shows(shows(4).voted_for(N1).campaigns().goes_by(alone)))]);
    assert_eq!(with_manners(manners(), || play_with_duties(alone, acts)), None);
}

#[test]
fn the_rule_needs_the_declaration_pre_vote_and_a_disk_that_shows_its_term() {
    let acts = || campaigns_after(waits(4));
    assert_eq!(play_with(manners(), acts()), None);
    assert_eq!(play(Manners { asks_first: false, ..manners() }, acts()), None);
    assert_eq!(play(manners(), acts().split_off(1)), None);
}
