//! The operator of a `Test` brings back a server whose removal takes effect long after its call has failed.

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use sim::script::{Error, PerRun};
use sim::{Nemesis, Test};
use tokio::time::Instant;

const TIMEOUT: Duration = Duration::from_millis(100);

#[derive(Default)]
struct Cluster {
    removed: BTreeSet<u8>,
    /// The removals that have failed, and have had no effect yet.
    under_way: BTreeSet<u8>,
    faults_ended: Option<Instant>,
}

#[test]
fn a_server_is_added_again_after_a_late_removal() {
    static LATE_REMOVALS: AtomicUsize = AtomicUsize::new(0);
    let cluster = PerRun::new(Mutex::<Cluster>::default);
    Test::new()
        .hosts("raft", 4, async |_| pending::<Result<(), Error>>().await)
        .operator("raft", async move |change| {
            let cluster = cluster.get();
            let mut cluster = cluster.lock().expect("no holder has panicked");
            if change.joins {
                cluster.removed.remove(&change.host);
                return Ok(());
            }
            cluster.under_way.insert(change.host);
            Err("no reply")
        })
        .eventually("monitor", async move || {
            let cluster = cluster.get();
            let Cluster { removed, under_way, faults_ended } = &mut *cluster.lock().expect("no holder has panicked");
            // By then the operator has added each server at least once.
            if faults_ended.get_or_insert_with(Instant::now).elapsed() < 5 * TIMEOUT {
                Err("the removals are still under way")?;
            }
            LATE_REMOVALS.fetch_add(under_way.len(), SeqCst);
            removed.append(under_way);
            if removed.is_empty() { Ok(()) } else { Err("a server is missing")? }
        })
        .timeout(TIMEOUT)
        .faults(Nemesis::network())
        .check(20);
    assert!(LATE_REMOVALS.load(SeqCst) > 0);
}
