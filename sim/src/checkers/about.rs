//! What each checker is called, and what it holds a run to.

use crate::base::{About, GROWTH};
use crate::findings::{Code, Failure};
use crate::subject::SubjectInfo;
use crate::workload;
use crate::world::recovery::{CALM, CHANGES_END, LEFTOVERS, MEMBERS_SERVE, SPLIT_VOTES};

/// The checkers of `sim`, and then those of `subject` itself.
pub(crate) fn all_of(subject: &SubjectInfo) -> impl Iterator<Item = &'static About> + use<> {
    let is_own = |own: &&About| super::ALL.iter().all(|about| about.name != own.name);
    super::ALL.iter().chain(subject.workload.map(|_| &workload::CHECKER)).chain(subject.checkers.iter().filter(is_own))
}

/// The property that `failure` violates. `None` if no checker has found it.
pub(crate) fn rule_of(subject: &SubjectInfo, failure: &Failure) -> Option<&'static str> {
    let own = subject.checkers.iter().filter(|_| failure.code == Code::OwnRule);
    let property = own.chain(all_of(subject)).find(|about| about.name == failure.checker)?.property;
    // The rules for any protocol come first in that of `liveness`.
    if failure.code.is_failure_to_recover() { property.split("; a Raft").next() } else { Some(property) }
}

/// The properties that the simulator itself checks.
pub(super) const OF_SIMULATOR: &[About] = &[
    About {
        name: "runaway",
        property: "no timer fires endlessly at one instant, no node reconnects endlessly without a pause, and the \
                   number of messages stays bounded",
    },
    About {
        name: "liveness",
        property: "after the faults end, clients get replies and any condition that the test declares becomes true; a \
                   Raft with a healthy quorum also elects a leader, commits on all its members, and keeps that leader",
    },
    MEMBERS_SERVE,
    CHANGES_END,
    LEFTOVERS,
    SPLIT_VOTES,
    CALM,
    About {
        name: GROWTH,
        property: "under steady load on a fixed set of keys, the memory and the disk of a node level off",
    },
    About { name: "limits", property: "no message is larger than the settings of its sender allow" },
    About { name: "honest_peers", property: "no server rejects a message from a peer as invalid" },
];

/// Joins the lists in `parts` to one. `COUNT` is the number of their items.
pub(super) const fn joined<const COUNT: usize>(parts: &[&[About]]) -> [About; COUNT] {
    let mut all = [About { name: "", property: "" }; COUNT];
    let (mut part, mut next) = (0, 0);
    while part < parts.len() {
        let mut place = 0;
        while place < parts[part].len() {
            all[next] = parts[part][place];
            (place, next) = (place + 1, next + 1);
        }
        part += 1;
    }
    all
}

/// The number of items in all lists of `parts`.
pub(super) const fn count(parts: &[&[About]]) -> usize {
    let (mut part, mut count) = (0, 0);
    while part < parts.len() {
        count += parts[part].len();
        part += 1;
    }
    count
}
