//! The event that a recorded run is executing, for debuggers.

use std::cell::Cell;

thread_local! {
    /// The number of the current event, and its virtual time in ns.
    pub(crate) static EVENT: Cell<(u64, u64)> = const { Cell::new((0, 0)) };
}

/// Called before a node handles the event. `docs/debugging.md` tells users to set a breakpoint here, so the path of the
/// function and the names of its arguments must stay.
#[inline(never)]
pub(crate) extern "C" fn event_begins(event: u64, at_ns: u64) {
    EVENT.set(std::hint::black_box((event, at_ns)));
}
