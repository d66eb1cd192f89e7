//! A store of lists, with the ways in which databases weaken isolation.

use std::collections::BTreeMap;

use sim::Choice;
use sim::workload::{Action, Call, Guarantee, Reply, Step, Workload};

use super::{Bugs, Data};

const LEVELS: [Guarantee; 3] = [Guarantee::StrictSerializable, Guarantee::Serializable, Guarantee::SnapshotIsolation];

/// An open transaction: the number of commits when it began, and what it has read.
type Open = (usize, Vec<Vec<u64>>);

#[derive(Default)]
struct Lists<const LEVEL: usize> {
    /// The steps of the transactions, in the order in which they take effect.
    commits: Vec<Vec<Step>>,
    open: BTreeMap<(u16, u32), Open>,
    /// The transactions that have ended, and are not answered yet.
    replies: BTreeMap<(u16, u32), (Vec<Step>, Reply)>,
}

type Strict = Bugs<Lists<0>>;

fn key_of(step: &Step) -> u64 {
    let (Step::Read { key } | Step::Append { key, .. }) = *step else { unreachable!() };
    key
}

fn is_append(step: &Step) -> bool {
    matches!(step, Step::Append { .. })
}

/// What the step at `place` reads after `commits`. `None` for an append.
fn read(commits: &[Vec<Step>], steps: &[Step], place: usize) -> Option<Vec<u64>> {
    let earlier = commits.iter().flatten().chain(&steps[..place]).filter(|step| key_of(step) == key_of(&steps[place]));
    let values = earlier.filter_map(|step| if let Step::Append { value, .. } = step { Some(*value) } else { None });
    (!is_append(&steps[place])).then(|| values.collect())
}

fn read_all(commits: &[Vec<Step>], steps: &[Step]) -> Reply {
    Reply::Lists((0..steps.len()).filter_map(|place| read(commits, steps, place)).collect())
}

/// True if `steps` append to a key on which one of `commits` has a step that `is_meant`.
fn conflicts(steps: &[Step], commits: &[Vec<Step>], is_meant: fn(&Step) -> bool) -> bool {
    let mut theirs = commits.iter().flatten().filter(|step| is_meant(step));
    theirs.any(|other| steps.iter().any(|step| is_append(step) && key_of(step) == key_of(other)))
}

impl<const LEVEL: usize> Data for Lists<LEVEL> {
    const WORKLOAD: Workload = Workload::list_append().promises(LEVELS[LEVEL]);

    fn work(&mut self, bug: &str, call: &Call, turn: usize, choice: &mut Choice) -> Option<Reply> {
        let Action::Transaction(steps) = &call.action else { unreachable!() };
        let id = (call.client, call.number);
        let (began, lists) = self.open.entry(id).or_insert((self.commits.len(), Vec::new()));
        if turn < steps.len() && bug == "no locks" {
            lists.extend(read(&self.commits, &steps[turn..], 0));
            self.commits.push(vec![steps[turn]]);
        } else if turn < steps.len() {
            lists.extend(read(&self.commits, steps, turn));
        } else if turn == steps.len() {
            let open = (*began, std::mem::take(lists));
            let reply = self.commit(bug, steps, open, choice);
            self.replies.insert(id, (steps.clone(), reply));
        }
        // Replies are slow, so others see a commit before it is acknowledged.
        let is_slow = call.number.is_multiple_of(2);
        if choice.below(if is_slow { 32 } else { 1 }) == 0 {
            self.replies.remove(&id).map(|(_, reply)| reply)
        } else {
            None
        }
    }
}

impl<const LEVEL: usize> Lists<LEVEL> {
    fn commit(&mut self, bug: &str, steps: &[Step], (began, lists): Open, choice: &mut Choice) -> Reply {
        let (commits, mut place) = (&self.commits, self.commits.len());
        let is_open = |commit: &Vec<Step>| self.replies.values().any(|(steps, _)| steps == commit);
        let reply = match bug {
            "no locks" => return Reply::Lists(lists),
            "no snapshots" => Reply::Lists(lists),
            "snapshots" if conflicts(steps, &commits[began..], is_append) => return Reply::Failed,
            "snapshots" => read_all(&commits[..began], steps),
            "no rollback" if choice.below(8) == 0 => Reply::Failed,
            "forgets" if choice.below(8) == 0 => return read_all(commits, steps),
            // A query may miss a transaction if no client knows of it yet, and no later append depends on it.
            "replicas" if !steps.iter().any(is_append) => {
                let mut seen = commits.clone();
                for place in (0..seen.len()).rev().take(8) {
                    let is_harmless = |later: &Vec<Step>| {
                        !later.iter().any(is_append) && is_open(later)
                            || !conflicts(&seen[place], std::slice::from_ref(later), |_| true)
                    };
                    if is_open(&seen[place]) && seen[place + 1..].iter().all(is_harmless) && choice.below(2) == 0 {
                        seen.remove(place);
                    }
                }
                read_all(&seen, steps)
            }
            // Transactions are ordered by timestamps, and those of blind appends come from a slow clock.
            "slow clock" | "nearly right clock" if steps.iter().all(is_append) => {
                place = place.saturating_sub(choice.below(4) as usize);
                let is_too_old = bug != "slow clock"
                    && commits[place..].iter().any(|later| later.iter().any(is_append) && !is_open(later));
                if is_too_old || conflicts(steps, &commits[place..], |step| !is_append(step)) {
                    return Reply::Failed;
                }
                Reply::Lists(Vec::new())
            }
            "old snapshots" if !steps.iter().any(is_append) => {
                return read_all(&commits[..place.saturating_sub(2)], steps);
            }
            _ => read_all(commits, steps),
        };
        self.commits.insert(place, steps.to_vec());
        reply
    }
}

#[test]
fn each_store_is_clean_at_the_level_that_it_keeps() {
    Strict::assert_clean("");
    Bugs::<Lists<1>>::assert_clean("slow clock");
    Bugs::<Lists<2>>::assert_clean("snapshots");
}

#[test]
fn a_store_without_locks_shows_the_anomalies_that_read_committed_forbids() {
    for anomaly in ["G0", "G1b", "G1c"] {
        Strict::assert_found("no locks", anomaly);
    }
    Strict::assert_found("no rollback", "G1a");
}

#[test]
fn a_store_without_snapshots_shows_read_skew_and_lost_updates() {
    for anomaly in ["G-single", "lost-update", "internal", "incompatible-order"] {
        Strict::assert_found("no snapshots", anomaly);
    }
}

#[test]
fn snapshot_isolation_shows_write_skew_with_a_picture() {
    let report = Bugs::<Lists<1>>::assert_found("snapshots", "G2");
    assert!(report.contains("┌─▶ T1 client ") && report.contains("read-write: T2 does not see the "), "{report}");
}

#[test]
fn replicas_that_see_commits_in_other_orders_break_snapshot_isolation() {
    Bugs::<Lists<2>>::assert_found("replicas", "G-nonadjacent");
}

#[test]
fn only_strict_serializability_forbids_the_anomalies_of_real_time() {
    for (bug, anomaly) in
        [("slow clock", "G0"), ("nearly right clock", "G1c"), ("old snapshots", "G-single"), ("snapshots", "G2")]
    {
        Strict::assert_found(bug, &format!("{anomaly}-realtime"));
    }
}

#[test]
fn replicas_also_break_the_order_of_time() {
    Strict::assert_found("replicas", "G-nonadjacent-realtime");
}

#[test]
fn a_transaction_that_vanishes_is_lost_at_any_level() {
    Bugs::<Lists<1>>::assert_found("forgets", "lost");
}
