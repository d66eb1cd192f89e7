//! Names for the two promised functions that return `&'static str`: `never_met` and `Subject::sizes`.

use std::sync::{Mutex, PoisonError};

/// A copy of `name` that lasts as long as the process. There is only one of each name.
pub(crate) fn static_name(name: &str) -> &'static str {
    static KNOWN: Mutex<Vec<&'static str>> = Mutex::new(Vec::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let place = known.binary_search(&name);
    place.map(|place| known[place]).unwrap_or_else(|place| *known.insert_mut(place, name.to_owned().leak()))
}
