//! What a server holds for work that has not ended. The simulator checks that an idle cluster has none of it, and so
//! finds what a refused, superseded or abandoned request leaves behind.

use super::{Outbox, Replica, Space, Timekeeping};

impl<F, R> Replica<F, R> {
    /// The sizes of the work in progress, each with its name. All are 0 in an idle cluster.
    #[doc(hidden)]
    pub fn sizes_of_work(&self) -> [(&'static str, u64); 11] {
        // No `..` here: a new field must not compile until it is either measured or known to hold nothing for a
        // request.
        let Self {
            proposals,
            proposed_bytes,
            under_way,
            space,
            timekeeping,
            results,
            reads,
            outbox,
            inbox,
            claims,
            ticks,
            // The core reports its own work.
            raft: _,
            // If the disk's work is stuck, the server stops following the log or compacting it.
            waiting: _,
            writing: _,
            repeat: _,
            owes_snapshot: _,
            transfers: _,
            checking: _,
            // Each step or the driver empties these.
            effects: _,
            inputs: _,
            notices: _,
            applied_members: _,
            log_changed_from: _,
            // Its requests are counted among the others.
            applying: _,
            // These outlast requests.
            machine: _,
            log: _,
            files: _,
            policy: _,
            fact_printer: _,
            discard: _,
            applied: _,
            applied_bytes: _,
            snapshot_state_bytes: _,
            written_at_snapshot: _,
            trailing_bytes: _,
            echoes: _,
            reached: _,
            clock: _,
            is_stopped: _,
            has_lost_log: _,
        } = self;
        let is_correcting = timekeeping.as_deref().is_some_and(Timekeeping::is_correcting);
        [
            ("bytes of held commands", *proposed_bytes as u64),
            ("reserved bytes", under_way.bytes()),
            ("forwarded bytes in flight", outbox.as_ref().map_or(0, Outbox::sent_bytes) as u64),
            ("claims", claims.len() as u64),
            ("open reads", reads.len() as u64),
            ("bytes reserved on the disk", space.as_ref().map_or(0, Space::reserved_bytes)),
            ("reservations on the disk", space.as_ref().map_or(0, Space::reservations) as u64),
            ("open proposals", (proposals.len() + results.awaited()) as u64),
            ("tasks forwarded to a leader", outbox.as_ref().map_or(0, Outbox::open_tasks) as u64),
            ("tasks taken from followers", inbox.open_tasks() as u64),
            ("ticks or corrections of the time", u64::from(ticks.is_under_way) + u64::from(is_correcting)),
        ]
    }
}
