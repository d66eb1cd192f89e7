//! Fault points and knobs, as in FoundationDB.

use super::{Remark, RemarkKind, RunContext};
use crate::base::Fingerprint;

/// The fault points are divided into this many groups, by the hash of their names.
const GROUPS: usize = 64;

/// The state of the fault points and knobs of one run.
#[derive(Clone, Debug, Default)]
pub(crate) struct FaultPoints {
    /// For each group, one bit for each of its next calls, the lowest first: 1 if that call of `buggify` returns true.
    /// Empty while no group is enabled.
    next_calls: Vec<u64>,
    /// The fault points that the run has reached while some were enabled, each with its group.
    groups: Vec<(&'static str, usize)>,
    /// One bit for each group whose knobs are small.
    pub(super) small_knobs: u64,
    /// The small knobs that a timeline has named.
    shown_knobs: Vec<&'static str>,
    /// True once a node has reached a fault point or a knob.
    pub(crate) is_used: bool,
}

impl FaultPoints {
    pub(super) fn new(small_knobs: u64) -> Self {
        Self { small_knobs, ..Self::default() }
    }

    /// Enables fault points. Bit `g` of `groups` selects group `g`. In each selected group, bit `k` of `calls` is the
    /// result of the `k`-th call of `buggify` from now, counted from 0.
    pub(crate) fn enable(&mut self, groups: u64, calls: u64) {
        self.next_calls.resize(GROUPS, 0);
        let enabled = self.next_calls.iter_mut().enumerate().filter(|(group, _)| groups >> group & 1 == 1);
        enabled.for_each(|(_, next_calls)| *next_calls = calls);
    }

    /// Like [`group_of`], but hashes each name only once.
    fn group_of(&mut self, name: &'static str) -> usize {
        match self.groups.iter().find(|(known, _)| std::ptr::eq(*known, name)) {
            Some((_, group)) => *group,
            None => self.groups.push_mut((name, group_of(name))).1,
        }
    }

    /// Disables all fault points, so that `buggify` returns false.
    pub(super) fn disable(&mut self) {
        self.next_calls.clear();
    }
}

/// A fault point, as in FoundationDB: returns true now and then, so that your code can take a path that is legal but
/// rare.
///
/// ```
/// # let mut batch_size = 1_000;
/// if sim::buggify("tiny batch") {
///     batch_size = 1;
/// }
/// ```
///
/// The seed decides which points are enabled in a run, and which of their calls return true. That happens only in
/// scenarios with fault points, only while the faults last, and never outside a run.
/// Timelines show each call that returns true, and shrinking keeps only the calls that a failure needs.
#[must_use]
pub fn buggify(name: &'static str) -> bool {
    let fires = |RunContext { fault_points, remarks, .. }: &mut RunContext| {
        fault_points.is_used = true;
        if fault_points.next_calls.is_empty() {
            return false;
        }
        let group = fault_points.group_of(name);
        let calls = &mut fault_points.next_calls[group];
        let fires = std::mem::replace(calls, *calls >> 1) & 1 == 1;
        if let Some(remarks) = remarks.as_mut().filter(|_| fires) {
            remarks.push(Remark { kind: RemarkKind::Fault, says: format!("BUGGIFY {name}") });
        }
        fires
    };
    RunContext::try_with(fires).unwrap_or(false)
}

/// A size, count or interval that some runs shrink, as in FoundationDB. Runs are too short to reach most real limits.
///
/// ```
/// let most_batch_bytes = sim::knob("batch bytes", 2 << 20, 200);
/// # assert_eq!(most_batch_bytes, 2 << 20);
/// ```
///
/// It returns `small` in about one run in five of a scenario with fault points, and
/// `usual` otherwise and outside a run. The result is the same on all nodes and for the whole run, also after the
/// faults. So the protocol must work and make progress with `small`. Timelines name the small knobs, and shrinking
/// keeps only those that a failure needs.
///
/// A crate that must not depend on `sim` can take this function as a parameter, as `kvstore/core/src/limits.rs` does.
#[must_use]
pub fn knob<T>(name: &'static str, usual: T, small: T) -> T {
    RunContext::try_with(|context| context.fault_points.is_used = true);
    if is_small(name) { small } else { usual }
}

/// True if this [`knob`] is small in the run of this thread.
pub(crate) fn is_small(name: &'static str) -> bool {
    let look_up = |RunContext { fault_points, remarks, .. }: &mut RunContext| {
        let FaultPoints { small_knobs, shown_knobs, .. } = fault_points;
        let is_small = *small_knobs != 0 && *small_knobs >> group_of_knob(name) & 1 == 1;
        if let Some(remarks) = remarks.as_mut().filter(|_| is_small && !shown_knobs.contains(&name)) {
            shown_knobs.push(name);
            remarks.push(Remark { kind: RemarkKind::Fault, says: format!("BUGGIFY the knob \"{name}\" is small") });
        }
        is_small
    };
    RunContext::try_with(look_up).unwrap_or(false)
}

/// The group of a knob, in `0..GROUPS`: the top 6 bits of the hash of its name. This hash is faster than that of
/// [`group_of`], which matters because knobs are read in every step.
fn group_of_knob(name: &str) -> u64 {
    Fingerprint::of(name) >> 58
}

/// The group of a fault point, in `0..GROUPS`: the top 6 bits of the hash of its name. It is the same on every
/// computer.
fn group_of(name: &str) -> usize {
    (Fingerprint::of_words(&name) >> 58) as usize
}
