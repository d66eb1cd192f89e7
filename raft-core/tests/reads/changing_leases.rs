//! The rule for leases in the documentation of `Config`, and its steps to change them in a running cluster.

use std::time::Duration;

use raft_core::{Config, ReadMode, ReadOutcome};

use crate::by_hand::cluster::Cluster;

/// A change of settings that an operator makes on one server after the other.
type Step = fn(&mut Config);

const CHECK_ON: Step = |config| config.check_quorum = true;
const CHECK_OFF: Step = |config| config.check_quorum = false;
const LEASES_ON: Step = |config| config.lease_clock_drift_ppm = Some(0);
const LEASES_OFF: Step = |config| config.lease_clock_drift_ppm = None;
const LONG_TIMEOUTS: Step = |config| config.election_timeout = Duration::from_secs(1)..Duration::from_secs(2);
const SHORT_TIMEOUTS: Step = |config| config.election_timeout = Duration::from_millis(150)..Duration::from_millis(300);

/// Whether a read by lease at leader 1 misses a committed write.
///
/// Server 3 is cut off, so the lease rests on 2 alone. Then the leader is cut off, 2 restarts with `restarted`, and 3
/// campaigns. Each server starts with its steps among `settings`.
fn has_stale_read(settings: [&[Step]; 3], restarted: &[Step]) -> bool {
    let mut cluster = Cluster::of(3);
    for (id, steps) in (1..).zip(settings) {
        cluster.configure(id, |config| steps.iter().for_each(|step| step(config)));
    }
    cluster.elect(1);
    cluster.partition(&[&[1, 2], &[3]]);
    cluster.run_for_ms(2_000);
    // The lease begins as late as it can before the next campaign of 3.
    let campaign = cluster.raft(3).next_deadline().expect("a voter has a timeout");
    cluster.run_for_ms((campaign.0 - cluster.now().0 - 1) / 1_000_000);
    cluster.partition(&[&[1], &[2, 3]]);
    cluster.configure(2, |config| restarted.iter().for_each(|step| step(config)));
    for _ms in 0..10_000 {
        cluster.run_for_ms(1);
        if let Some(successor) = cluster.leaders().into_iter().find(|id| *id != 1) {
            cluster.propose(successor, 7);
            cluster.settle();
            assert_eq!(cluster.applied(successor), [7]);
            cluster.read(1, 8, ReadMode::Lease);
            return matches!(cluster.read_outcomes(1), [(8, ReadOutcome::Ready { .. })]);
        }
    }
    panic!("no successor is elected");
}

/// Whether a read can be stale while `steps` are made, in any order of servers, on a cluster that begins with `first`.
fn has_stale_read_during(first: &[Step], steps: &[Step]) -> bool {
    (0..steps.len()).any(|done| {
        let (before, after) = ([first, &steps[..done]].concat(), [first, &steps[..=done]].concat());
        // Each bit says whether a server has made the step. The last is for server 2 after its restart.
        (0..16).any(|bits| {
            let steps = |bit: u32| if bits >> bit & 1 == 1 { &after[..] } else { &before[..] };
            has_stale_read([0, 1, 2].map(steps), steps(3))
        })
    })
}

#[test]
fn a_lease_survives_the_restart_of_a_voter_that_has_no_leases_itself() {
    let (with, without) = ([CHECK_ON, LEASES_ON], [CHECK_ON]);
    assert!(!has_stale_read([&with, &without, &without], &[]));
    assert!(!has_stale_read([&with, &with, &with], &[LEASES_OFF]));
}

#[test]
fn a_lease_survives_voters_with_longer_timeouts() {
    let slower = [CHECK_ON, LONG_TIMEOUTS];
    assert!(!has_stale_read([&[CHECK_ON, LEASES_ON], &slower, &slower], &[]));
}

#[test]
fn no_read_is_stale_while_leases_are_turned_on() {
    assert!(!has_stale_read_during(&[], &[CHECK_ON, LEASES_ON]));
}

#[test]
fn no_read_is_stale_while_leases_are_turned_off() {
    assert!(!has_stale_read_during(&[CHECK_ON, LEASES_ON], &[LEASES_OFF, CHECK_OFF]));
}

#[test]
fn no_read_is_stale_while_timeouts_are_changed_with_leases_off() {
    for (from, to) in [(SHORT_TIMEOUTS, LONG_TIMEOUTS), (LONG_TIMEOUTS, SHORT_TIMEOUTS)] {
        assert!(!has_stale_read_during(&[CHECK_ON, LEASES_ON, from], &[LEASES_OFF, to, LEASES_ON]));
    }
}

#[test]
fn a_read_can_be_stale_if_a_step_is_left_out() {
    let off_at_once: Step = |config| (config.lease_clock_drift_ppm, config.check_quorum) = (None, false);
    assert!(has_stale_read_during(&[CHECK_ON, LEASES_ON], &[off_at_once]));
    assert!(has_stale_read_during(&[CHECK_ON, LEASES_ON], &[LONG_TIMEOUTS]));
}
