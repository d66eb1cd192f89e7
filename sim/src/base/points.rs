//! Fault points, faults inside processes and `sometimes` assertions. Code deep inside a node needs them, where it has no handle of the
//! simulator. So the simulator lends their state to the thread that executes the run.

use std::cell::RefCell;
use std::collections::VecDeque;

use super::process_faults::{ProcessFaults, Signal};
use super::{Fingerprint, NodeId, Order};

/// The fault points are divided into this many groups, by the hash of their names.
const GROUPS: usize = 64;

/// The state of the fault points and assertions of one run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Points {
    /// The features of the subject. `None` outside a run.
    features: Option<&'static [&'static str]>,
    /// For each group, one bit for each of its next calls, the lowest first: 1 if the call returns true. May be empty.
    next_calls: Vec<u64>,
    /// One bit for each group whose knobs are small.
    small_knobs: u64,
    /// The small knobs that a timeline has named.
    shown_knobs: Vec<&'static str>,
    /// By node. May be empty.
    of_nodes: Vec<ProcessFaults>,
    /// What scripts have asked for, the oldest first.
    orders: VecDeque<Order>,
    /// The fault points that have returned true in the current event, and other [remarks](Self::remark), in the words of a timeline.
    /// `None` unless the run is recorded.
    fired: Option<Vec<String>>,
    /// What the tasks of a stalled run wait for. Empty unless the run is recorded.
    pub(crate) waits: Vec<String>,
    /// True once a node has reached a fault point.
    pub(crate) has_fault_points: bool,
    /// For each feature, how often a `sometimes` assertion was met. `None` if none was reached. May be empty.
    pub(crate) met: Vec<Option<u64>>,
    /// The same for the assertions of real servers, sorted by name.
    pub(crate) named: Named,
}

/// How often each assertion was met, sorted by name.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Named(pub(crate) Vec<(String, u64)>);

impl Named {
    pub(crate) fn add(&mut self, name: &str, count: u64) {
        match self.0.binary_search_by(|(known, _)| known.as_str().cmp(name)) {
            Ok(place) => self.0[place].1 += count,
            Err(place) => self.0.insert(place, (name.to_owned(), count)),
        }
    }
}

thread_local! {
    static LENT: RefCell<Points> = RefCell::default();
}

/// A fault point, as in FoundationDB: returns true now and then, so that your code can take a path that is legal but rare.
///
/// ```
/// # let mut batch_size = 1_000;
/// if sim::buggify("tiny batch") {
///     batch_size = 1;
/// }
/// ```
///
/// The seed decides which points are enabled in a run, and which of their calls return true. That happens only in
/// scenarios [with fault points](crate::Scenario::with_buggify), only while the faults last, and never outside a run.
/// Timelines show each call that returns true, and shrinking keeps only the calls that a failure needs.
#[must_use]
pub fn buggify(name: &'static str) -> bool {
    let fires = |points: &RefCell<Points>| {
        let mut points = points.borrow_mut();
        points.has_fault_points = true;
        if points.next_calls.is_empty() {
            return false;
        }
        let calls = &mut points.next_calls[group_of(name)];
        let fires = std::mem::replace(calls, *calls >> 1) & 1 == 1;
        if let Some(fired) = points.fired.as_mut().filter(|_| fires) {
            fired.push(format!("BUGGIFY {name}"));
        }
        fires
    };
    LENT.try_with(fires).unwrap_or(false)
}

/// A size, count or interval that some runs shrink, as in FoundationDB. Runs are too short to reach most real limits.
///
/// ```
/// let most_batch_bytes = sim::knob("batch bytes", 2 << 20, 200);
/// # assert_eq!(most_batch_bytes, 2 << 20);
/// ```
///
/// It returns `small` in about one run in five of a scenario [with fault points](crate::Scenario::with_buggify), and `usual`
/// otherwise and outside a run. The result is the same on all nodes and for the whole run, also after the faults. So the protocol must
/// work and make progress with `small`. Timelines name the small knobs, and shrinking keeps only those that a failure needs.
#[must_use]
pub fn knob<T>(name: &'static str, usual: T, small: T) -> T {
    let _ = LENT.try_with(|points| points.borrow_mut().has_fault_points = true);
    if is_small(name) { small } else { usual }
}

/// True if this [`knob`] is small in the run of this thread.
pub(crate) fn is_small(name: &'static str) -> bool {
    let look_up = |points: &RefCell<Points>| {
        let Points { small_knobs, shown_knobs, fired, .. } = &mut *points.borrow_mut();
        let is_small = *small_knobs != 0 && *small_knobs >> group_of_knob(name) & 1 == 1;
        if let Some(fired) = fired.as_mut().filter(|_| is_small && !shown_knobs.contains(&name)) {
            shown_knobs.push(name);
            fired.push(format!("BUGGIFY the knob \"{name}\" is small"));
        }
        is_small
    };
    LENT.try_with(look_up).unwrap_or(false)
}

/// Faster than [`group_of`], since knobs are read in every step.
fn group_of_knob(name: &str) -> u64 {
    Fingerprint::of(name) >> 58
}

/// The same on every machine.
fn group_of(name: &str) -> usize {
    (Fingerprint::of_words(&name) >> 58) as usize
}

/// Asserts that `condition` is true in some run of the campaign. Use it to show that the runs reach the case that a test is
/// about.
///
/// ```
/// # let (retries, is_duplicate) = (0, false);
/// // With `const FEATURES: &[&str] = &["duplicate request"];` in the subject or program:
/// sim::sometimes(is_duplicate, "duplicate request");
/// ```
///
/// `name` is one of the protocol's [`FEATURES`](crate::Subject::FEATURES), and a true condition counts as one use of it. A
/// campaign of more than one run fails if the condition was never true. In a [standard](crate::Scenario::standard)
/// scenario, it also fails if no run got to the assertion. For a rare case, add the name to
/// [`MARKS`](crate::Subject::MARKS) too. Outside a run this function does nothing.
///
/// # Panics
/// In a run, if `name` is not among the features.
#[track_caller]
pub fn sometimes(condition: bool, name: &'static str) {
    assert!(count_feature(condition, name), "`sometimes` names {name:?}: add that name to FEATURES");
}

/// Like [`sometimes`], but returns false if `name` is not among the features. This is for a subject that another one
/// may wrap without its features.
#[doc(hidden)]
pub fn count_feature(condition: bool, name: &'static str) -> bool {
    let is_known = LENT.try_with(|points| {
        let mut points = points.borrow_mut();
        let Some(features) = points.features else { return true };
        let Some(feature) = features.iter().position(|known| *known == name) else { return false };
        points.met.resize(features.len(), None);
        *points.met[feature].get_or_insert(0) += u64::from(condition);
        true
    });
    is_known.unwrap_or(true)
}

impl Points {
    pub(crate) fn new(features: &'static [&'static str], small_knobs: u64) -> Self {
        Self { features: Some(features), small_knobs, ..Self::default() }
    }

    /// Keeps what the points do, for [`take_fired`](Self::take_fired).
    pub(crate) fn record(&mut self) {
        self.fired = Some(Vec::new());
    }

    /// Lets the nodes on this thread use the points, until the loan ends.
    pub(crate) fn lend(&mut self) -> Loan {
        Loan(Some(LENT.replace(std::mem::take(self))))
    }

    /// For the lent points: exchanges them, when another thread goes on with the run.
    #[cfg(all(feature = "io", feature = "tokio", tokio_unstable))]
    pub(super) fn replace_lent(points: Self) -> Self {
        LENT.replace(points)
    }

    /// For the lent points: carries out [`Fault::Buggify`](crate::faults::Fault::Buggify).
    pub(crate) fn enable(groups: u64, calls: u64) {
        LENT.with_borrow_mut(|points| {
            points.next_calls.resize(GROUPS, 0);
            let enabled = points.next_calls.iter_mut().enumerate().filter(|(group, _)| groups >> group & 1 == 1);
            enabled.for_each(|(_, next_calls)| *next_calls = calls);
        });
    }

    /// For the lent points: adds to [`named`](Self::named).
    pub(crate) fn note_named(name: &str, count: u64) {
        LENT.with_borrow_mut(|points| points.named.add(name, count));
    }

    /// For the lent points: the faults inside the process of `node`.
    #[inline]
    pub(crate) fn of_node(node: NodeId) -> ProcessFaults {
        let faults = LENT.with_borrow(|points| points.of_nodes.get(node.index()).copied().unwrap_or_default());
        if faults.is_hurried { ProcessFaults { hold: None, file_delay: None, ..faults } } else { faults }
    }

    /// For the lent points: changes those faults.
    pub(crate) fn change(node: NodeId, change: impl FnOnce(&mut ProcessFaults)) {
        LENT.with_borrow_mut(|points| {
            points.of_nodes.resize(points.of_nodes.len().max(node.index() + 1), ProcessFaults::default());
            change(&mut points.of_nodes[node.index()]);
        });
    }

    /// For the lent points: returns the signal that `node` was sent, once.
    pub(crate) fn take_signal(node: NodeId) -> Option<Signal> {
        LENT.with_borrow_mut(|points| points.of_nodes.get_mut(node.index())?.signal.take())
    }

    /// For the lent points: leaves an order for the simulator, which takes it after the current event.
    #[cfg(all(feature = "io", feature = "tokio"))]
    pub(crate) fn order(order: Order) {
        LENT.with_borrow_mut(|points| points.orders.push_back(order));
    }

    /// For the lent points: removes the oldest order.
    pub(crate) fn take_order() -> Option<Order> {
        LENT.with_borrow_mut(|points| points.orders.pop_front())
    }

    /// For the lent points: true if the run is recorded.
    #[inline]
    pub(crate) fn is_recorded() -> bool {
        LENT.with_borrow(|points| points.fired.is_some())
    }

    /// For the lent points: adds to [`waits`](Self::waits).
    pub(crate) fn add_waits(lines: &mut dyn Iterator<Item = String>) {
        LENT.with_borrow_mut(|points| points.waits.extend(lines));
    }

    /// For the lent points: adds words to the current event of a timeline.
    pub(crate) fn remark(says: &dyn Fn() -> String) {
        LENT.with_borrow_mut(|points| points.fired.iter_mut().for_each(|fired| fired.push(says())));
    }

    /// For the lent points: no call returns true from now on, and no fault strikes inside a process.
    pub(crate) fn disable_all() {
        LENT.with_borrow_mut(|points| {
            points.next_calls.clear();
            for faults in &mut points.of_nodes {
                // What a script has done lasts.
                let ProcessFaults { is_stopped, wall_lag_ns, .. } = *faults;
                *faults = ProcessFaults { is_stopped, wall_lag_ns, ..ProcessFaults::default() };
            }
        });
    }

    /// For the lent points: what they have done since the last call.
    pub(crate) fn take_fired() -> Vec<String> {
        LENT.with_borrow_mut(|points| points.fired.as_mut().map(std::mem::take).unwrap_or_default())
    }
}

/// Holds the points that the thread had before, and restores them.
pub(crate) struct Loan(Option<Points>);

impl Loan {
    /// Returns the points that were lent.
    pub(crate) fn end(mut self) -> Points {
        LENT.replace(self.0.take().unwrap_or_default())
    }
}

impl Drop for Loan {
    /// A node has panicked, and its run is over.
    fn drop(&mut self) {
        if let Some(outer) = self.0.take() {
            LENT.set(outer);
        }
    }
}
