//! Limits that a simulator can make small, since its runs are too short to reach the real ones.
//!
//! This is for tests, and is not part of the stable interface. A server never calls [`install`].

use std::sync::OnceLock;

/// Gets the name of a limit, its usual value and a small one, and returns one of these. The choice must be the same on all
/// servers of a cluster, and for all time: some limits are part of the state machine.
pub type Knob = fn(&'static str, u64, u64) -> u64;

/// Gets the name of a limit that takes effect.
pub type Reached = fn(&'static str);

static HOOKS: OnceLock<(Knob, Reached)> = OnceLock::new();

/// Lets `knob` choose all limits in this process. Only the first call counts.
pub fn install(knob: Knob, reached: Reached) {
    HOOKS.get_or_init(|| (knob, reached));
}

/// A size, a count or a time.
pub(crate) struct Limit {
    name: &'static str,
    usual: u64,
    small: u64,
}

impl Limit {
    pub(crate) const fn new(name: &'static str, usual: u64, small: u64) -> Self {
        Self { name, usual, small }
    }

    #[inline]
    pub(crate) fn get(&self) -> u64 {
        HOOKS.get().map_or(self.usual, |(knob, _)| knob(self.name, self.usual, self.small))
    }

    /// Called when the limit takes effect.
    pub(crate) fn note_reached(&self) {
        HOOKS.get().inspect(|(_, reached)| reached(self.name));
    }

    #[inline]
    pub(crate) fn is_reached_by(&self, amount: u64) -> bool {
        let is_reached = amount >= self.small && amount >= self.get();
        if is_reached {
            self.note_reached();
        }
        is_reached
    }

    #[inline]
    pub(crate) fn is_exceeded_by(&self, amount: u64) -> bool {
        amount > 0 && self.is_reached_by(amount - 1)
    }
}
