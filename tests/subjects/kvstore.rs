//! The workload of the subject `kvstore`.

use scenarios::catalogue;
use scenarios::subjects::kvstore_subject::Kvstore;
use sim::{Fault, run_seed};

/// A session keeps up to 1,024 answers until its client confirms them. Clients that never confirm would look like a leak.
#[test]
fn the_answers_that_sessions_keep_level_off_in_a_long_run() {
    let swarm = catalogue::find::<Kvstore>(catalogue::DEFAULT, None).expect("every subject takes part");
    let (seed, plan) = (0x846b, swarm.plan(0x846b));
    assert!(plan.faults.iter().any(|timed| matches!(timed.fault, Fault::MeasureGrowth {})), "the run must be long");
    assert!(plan.settings.snapshots.is_some() && !plan.settings.sessions, "clients must send unconfirmed commands");
    assert_eq!(run_seed(&swarm, seed).expect("a plan").failure, None);
}
