//! Texts that last as long as the process, for functions that return `&'static str`.

use std::sync::{Mutex, PoisonError};

/// A copy of `name` that lasts as long as the process. There is only one of each name.
pub fn static_name(name: &str) -> &'static str {
    static KNOWN: Mutex<Vec<&'static str>> = Mutex::new(Vec::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let index = known.binary_search(&name);
    index.map(|index| known[index]).unwrap_or_else(|index| *known.insert_mut(index, name.to_owned().leak()))
}
