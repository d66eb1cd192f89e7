//! Checks that a leader speaks to each follower in time, and gives a new follower time to answer.

use std::collections::BTreeMap;

use raft_core::{Config, Effect, Message, NodeId, Raft, RoleName, Term, Time};
use sim::Choice;

use crate::kv::Command;

type Core = Raft<Command, Choice>;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct Heartbeats {
    interval_ns: u64,
    /// The latest time so far. A clock may be set back.
    now_ns: u64,
    /// The term in which the server last led.
    term: Term,
    /// When each follower was last sent something in that term.
    sent_ns: BTreeMap<NodeId, u64>,
}

impl Heartbeats {
    pub(super) fn new(config: &Config, now: Time) -> Self {
        let interval_ns = config.heartbeat_interval.as_nanos() as u64;
        Self { interval_ns, now_ns: now.0, term: Term(0), sent_ns: BTreeMap::new() }
    }

    /// Checks the step that `raft` has just made.
    ///
    /// # Errors
    /// If a follower would wait too long, or a new one counts as silent.
    pub(super) fn after_step(&mut self, raft: &Core, now: Time, effects: &[Effect<Command>]) -> Result<(), String> {
        self.now_ns = self.now_ns.max(now.0);
        if raft.role() != RoleName::Leader {
            return Ok(());
        }
        if std::mem::replace(&mut self.term, raft.term()) != raft.term() {
            self.sent_ns.clear();
        }
        self.sent_ns.retain(|known, _| raft.progress().any(|(id, _)| id == *known));
        raft.progress().try_for_each(|(id, progress)| self.note_follower(id, progress.heard_at()))?;
        for effect in effects {
            if let Effect::Send { to, message } = effect
                && matches!(message, Message::AppendEntries(_) | Message::InstallSnapshot(_) | Message::LogLost(_))
                && let Some(sent_ns) = self.sent_ns.get_mut(to)
            {
                *sent_ns = self.now_ns;
            }
        }
        raft.next_deadline().map_or(Ok(()), |deadline| self.check_deadline(deadline))
    }

    /// A new follower counts as heard. Otherwise the leader may step down before that follower can answer.
    fn note_follower(&mut self, id: NodeId, heard_at: Time) -> Result<(), String> {
        if self.sent_ns.contains_key(&id) {
            return Ok(());
        }
        if heard_at.0 < self.now_ns {
            return Err(format!("it leads, and counts {id:?} as silent before it has sent it anything"));
        }
        self.sent_ns.insert(id, self.now_ns);
        Ok(())
    }

    fn check_deadline(&self, deadline: Time) -> Result<(), String> {
        let is_late = |sent_ns: u64| deadline.0 > sent_ns.saturating_add(self.interval_ns).max(self.now_ns);
        let Some((id, sent_ns)) = self.sent_ns.iter().find(|(_, sent_ns)| is_late(**sent_ns)) else { return Ok(()) };
        Err(format!(
            "it leads, and will send {id:?} nothing for {} ns, but its heartbeat interval is {} ns",
            deadline.0 - sent_ns,
            self.interval_ns
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn heartbeats() -> Heartbeats {
        let sent_ns = [(NodeId(2), 1_000), (NodeId(3), 980)].into();
        Heartbeats { interval_ns: 50, now_ns: 1_000, term: Term(1), sent_ns }
    }

    #[test]
    fn the_deadline_must_serve_the_follower_that_has_waited_longest() {
        assert_eq!(heartbeats().check_deadline(Time(1_030)), Ok(()));
        assert!(heartbeats().check_deadline(Time(1_031)).unwrap_err().contains("nothing for 51 ns"));
    }

    #[test]
    fn only_a_known_follower_may_count_as_silent() {
        let is_right = |id, heard_ns| heartbeats().note_follower(NodeId(id), Time(heard_ns)).is_ok();
        assert!(is_right(3, 0) && is_right(4, 1_000) && !is_right(4, 999));
    }
}
