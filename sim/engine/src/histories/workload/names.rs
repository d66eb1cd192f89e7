//! The names that Jepsen, Elle and Maelstrom have for workloads and guarantees, where they differ from ours.

use super::guarantees::{Guarantee, KINDS, Kind};

/// Elle's other names for levels. Those that begin with PL are Adya's.
pub(super) const OTHER_LEVELS: [(Guarantee, &str); 7] = [
    (Guarantee::StrictSerializable, "strong-serializable"),
    (Guarantee::StrictSerializable, "PL-SS"),
    (Guarantee::Serializable, "conflict-serializable"),
    (Guarantee::Serializable, "PL-3"),
    (Guarantee::RepeatableRead, "PL-2.99"),
    (Guarantee::SnapshotIsolation, "PL-SI"),
    (Guarantee::ReadCommitted, "PL-2"),
];

const LACKING_LEVELS: &str = "causal-cerone consistent-view cursor-stability forward-consistent-view \
    monotonic-atomic-view monotonic-snapshot-read monotonic-view parallel-snapshot-isolation prefix read-atomic \
    read-uncommitted ROLA session-serializable strong-read-committed strong-read-uncommitted \
    strong-session-read-committed strong-session-read-uncommitted update-serializable view-serializable 1SR PL-1 PL-2+ \
    PL-2L PL-3U PL-CS PL-FCV PL-MSR strong-PL-1 strong-PL-2 strong-session-PL-1 strong-session-PL-2";

/// Their defaults differ from ours, so these names only get a hint.
const OTHER_WORKLOADS: [(Kind, &str); 5] = [
    (Kind::Register, "cas-register linearizable-register lin-kv"),
    (Kind::Set, "set-full g-set"),
    (Kind::Queue, "total-queue"),
    (Kind::ListAppend, "append txn-list-append"),
    (Kind::Lock, "mutex"),
];

const LACKING_WORKLOADS: &str = "bank broadcast causal causal-reverse comments counter echo g-counter kafka long-fork \
    monotonic multi-register pn-counter rw-register sequential txn-rw-register unique-ids wr";

/// True if the user's `name` is `known`, in any letter case, or as a keyword of Clojure.
pub(super) fn is(known: &str, name: &str) -> bool {
    known.eq_ignore_ascii_case(&name.trim().trim_start_matches(':').replace(['_', ' '], "-"))
}

fn find(all: &'static str, name: &str) -> Option<&'static str> {
    all.split(' ').find(|known| is(known, name))
}

fn workloads() -> String {
    KINDS.map(|(_, name)| name).join(", ")
}

pub fn lacking_workload(name: &str) -> String {
    format!("the workload {name} is not supported; there are {}", workloads())
}

/// The error for a `name` that is none of our workloads.
pub(super) fn no_workload(name: &str) -> String {
    let missing = format!("there is no workload '{}'", crate::base::one_line(name));
    match (OTHER_WORKLOADS.iter().find(|(_, all)| find(all, name).is_some()), find(LACKING_WORKLOADS, name)) {
        (Some((kind, _)), _) => format!("{missing}; here its name is {}", KINDS[*kind as usize].1),
        (_, Some(name)) => lacking_workload(name),
        _ => format!("{missing}; there are {}", workloads()),
    }
}

/// The level of Elle with this name, if there is no check for it.
pub(super) fn lacking_level(name: &str) -> Option<&'static str> {
    find(LACKING_LEVELS, name)
}
