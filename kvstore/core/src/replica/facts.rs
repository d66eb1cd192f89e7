//! Raft's facts for raft-sim (`docs/raft-facts.md`), if the driver asks for them.

use raft_core::Effect;

use super::Replica;
use crate::bytes::Bytes;

impl<F, R> Replica<F, R> {
    /// The server calls this before the first step. `print` then gets one or more lines at a time.
    #[doc(hidden)]
    pub fn print_facts_with(&mut self, print: fn(&str)) {
        print(&self.raft.facts_at_start());
        self.fact_printer = Some(print);
    }

    #[inline]
    pub(super) fn print_facts_of(&self, effect: &Effect<Bytes>) {
        if let Some(print) = self.fact_printer
            && let Some(facts) = self.raft.facts_of(effect)
        {
            print(&facts);
        }
    }
}
