//! Names for the two promised functions that return `&'static str`: `never_met` and `Subject::sizes`.

use std::sync::{Mutex, PoisonError};

use crate::base::{MAX_HOSTS, NodeId};

/// A copy of `name` that lasts as long as the process. There is only one of each name.
pub(crate) fn static_name(name: &str) -> &'static str {
    static KNOWN: Mutex<Vec<&'static str>> = Mutex::new(Vec::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let place = known.binary_search(&name);
    place.map(|place| known[place]).unwrap_or_else(|place| *known.insert_mut(place, name.to_owned().leak()))
}

/// The name of the scenario, and the checkers that are off. A `Tape` can get no field for them, so its `scenario` has
/// both.
pub(crate) fn split_label(label: &str) -> (&str, Vec<&str>) {
    let mut parts = label.split(crate::base::WITHOUT);
    (parts.next().unwrap_or_default(), parts.collect())
}

/// For public functions that take the name of a host of the current run.
pub(crate) fn host_named(name: &str) -> Option<NodeId> {
    NodeId::all(MAX_HOSTS as u8).find(|host| host.to_string() == name)
}
