//! What each checker is called, and which property it checks.

use super::{Definition, Part};
use crate::base::{About, GROWTH};
use crate::histories::workload;
use crate::model::findings::{Code, Failure};
use crate::simulator::subject::SubjectInfo;
use crate::simulator::world::recovery::{CALM, CHANGES_END, LEFTOVERS, MEMBERS_SERVE, SPLIT_VOTES};

/// The checkers of `sim`, then that of the subject's workload if it has one, and then the subject's own.
pub fn all_of(subject: &SubjectInfo) -> impl Iterator<Item = &'static About> + use<> {
    let of_workload = subject.workload.map(|_| &workload::CHECKER);
    // The subject also lists the optional checkers of `sim` that it enables. `ALL` has those already.
    let is_own = |listed: &&About| super::ALL.iter().all(|about| about.name != listed.name);
    let own = subject.checkers.iter().filter(is_own);
    super::ALL.iter().chain(of_workload).chain(own)
}

/// The property that `failure` violates. `None` if no checker has found it.
pub fn rule_of(subject: &SubjectInfo, failure: &Failure) -> Option<&'static str> {
    // A rule of the subject may have the same name as a checker of `sim`, so look there first.
    let own = subject.checkers.iter().filter(|_| failure.code == Code::OwnRule);
    let mut checkers = own.chain(all_of(subject));
    let property = checkers.find(|about| about.name == failure.checker)?.property;
    // The property of `liveness` has a part for any protocol, and then one for a Raft. These failures break the first.
    if failure.code.is_failure_to_recover() { property.split("; a Raft").next() } else { Some(property) }
}

/// The properties that the simulator itself checks.
pub(super) const OF_SIMULATOR: &[Definition] = &[
    Definition::new(
        "runaway",
        "no timer fires endlessly at one instant, no node reconnects endlessly without a pause, and the \
                   number of messages stays bounded",
    ),
    Definition::new(
        "liveness",
        "after the faults end, clients get replies and any condition that the test declares becomes true; a \
                   Raft with a healthy quorum also elects a leader, commits on all its members, and keeps that leader",
    )
    .needs(&[Part::Heal])
    .uses(&[Part::Kinds]),
    Definition::of(MEMBERS_SERVE).needs(&[Part::Asked(MEMBERS_SERVE.name), Part::Heal]),
    Definition::of(CHANGES_END)
        .needs(&[Part::Asked(CHANGES_END.name), Part::Membership, Part::Heal])
        .needs_all_entries(),
    Definition::of(LEFTOVERS).needs(&[Part::Leftovers, Part::Heal]),
    Definition::of(SPLIT_VOTES).source("Raft paper, section 5.2").needs(&[Part::Asked(SPLIT_VOTES.name), Part::Heal]),
    Definition::of(CALM).needs(&[Part::State, Part::Heal]),
    Definition::new(GROWTH, "under steady load on a fixed set of keys, the memory and the disk of a node level off")
        .needs(&[Part::LongRuns, Part::Sizes]),
    Definition::new("limits", "no message is larger than the settings of its sender allow").needs(&[Part::Limits]),
    Definition::new("honest_peers", "no server rejects a message from a peer as invalid"),
];

/// Concatenates the lists in `parts` at compile time. `COUNT` must be their total length: see [`count`].
pub(super) const fn joined<const COUNT: usize>(parts: &[&[Definition]]) -> [About; COUNT] {
    let mut all = [About { name: "", property: "" }; COUNT];
    let mut filled = 0;
    let mut part = 0;
    while part < parts.len() {
        let mut index = 0;
        while index < parts[part].len() {
            all[filled] = parts[part][index].about;
            filled += 1;
            index += 1;
        }
        part += 1;
    }
    debug_assert!(filled == COUNT, "no placeholder is left");
    all
}

/// The total length of the lists in `parts`.
pub(super) const fn count(parts: &[&[Definition]]) -> usize {
    let mut count = 0;
    let mut part = 0;
    while part < parts.len() {
        count += parts[part].len();
        part += 1;
    }
    count
}
