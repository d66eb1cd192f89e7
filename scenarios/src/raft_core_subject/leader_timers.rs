//! Checks what a leader does on time, and what it must not do before its time: heartbeats, and giving up its office.

use std::collections::{BTreeMap, VecDeque};

use raft_core::{Config, Effect, Input, Message, NodeId, Raft, RoleName, Sequence, Term, Time};
use sim::Choice;

use crate::kv::Command;

type Core = Raft<Command, Choice>;

/// A leader whose disk hangs tries to hand over once, and then steps down.
const MOST_HANDOVERS: u32 = 1;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct LeaderTimers {
    heartbeat_ns: u64,
    /// How long a leader waits for its disk.
    patience_ns: u64,
    /// The latest time so far. A clock may be set back.
    now_ns: u64,
    /// The writes that are not durable yet, and when each began.
    writes: VecDeque<(Sequence, u64)>,
    /// The term in which the server last led.
    term: Term,
    /// When each follower was last sent something in that term.
    sent_ns: BTreeMap<NodeId, u64>,
    /// Whether a transfer was under way before this timer.
    was_transferring: bool,
    /// The handovers that the leader has begun in that term while it waited for its oldest write.
    handovers: u32,
}

impl LeaderTimers {
    pub(super) fn new(config: &Config, now: Time) -> Self {
        Self {
            heartbeat_ns: config.heartbeat_interval.as_nanos() as u64,
            patience_ns: config.election_timeout.end.as_nanos() as u64,
            now_ns: now.0,
            writes: VecDeque::new(),
            term: Term(0),
            sent_ns: BTreeMap::new(),
            was_transferring: false,
            handovers: 0,
        }
    }

    pub(super) fn before_step(&mut self, raft: &Core, input: &Input<Command>) {
        self.was_transferring = matches!(input, Input::DeadlineReached) && is_transferring(raft);
    }

    /// Judges the step that `raft` has just made with `input`.
    ///
    /// # Errors
    /// What the leader does too late or too early.
    pub(super) fn after_step(
        &mut self,
        raft: &Core,
        now: Time,
        input: &Input<Command>,
        effects: &[Effect<Command>],
    ) -> Result<(), String> {
        self.now_ns = self.now_ns.max(now.0);
        self.note_writes(input, effects);
        if raft.role() != RoleName::Leader {
            return Ok(());
        }
        if std::mem::replace(&mut self.term, raft.term()) != raft.term() {
            self.sent_ns.clear();
            self.handovers = 0;
        }
        if matches!(input, Input::DeadlineReached) && !self.was_transferring && is_transferring(raft) {
            self.check_handover()?;
        }
        self.note_followers(raft, effects)?;
        raft.next_deadline().map_or(Ok(()), |deadline| self.check_heartbeats(deadline))
    }

    fn note_writes(&mut self, input: &Input<Command>, effects: &[Effect<Command>]) {
        if let Input::Persisted { sequence } = input {
            self.writes.retain(|(open, _)| open > sequence);
            self.handovers = 0;
        }
        for effect in effects {
            if let Effect::Persist(write) = effect {
                self.writes.push_back((write.sequence, self.now_ns));
            }
        }
    }

    /// A new follower counts as heard. Otherwise the leader may step down before that follower can answer.
    fn note_followers(&mut self, raft: &Core, effects: &[Effect<Command>]) -> Result<(), String> {
        self.sent_ns.retain(|known, _| raft.progress().any(|(id, _)| id == *known));
        for (id, progress) in raft.progress() {
            if !self.sent_ns.contains_key(&id) && progress.heard_at().0 < self.now_ns {
                return Err(format!("it leads, and counts {id:?} as silent before it has sent it anything"));
            }
            self.sent_ns.entry(id).or_insert(self.now_ns);
        }
        for effect in effects {
            if let Effect::Send { to, message } = effect
                && matches!(message, Message::AppendEntries(_) | Message::InstallSnapshot(_) | Message::LogLost(_))
                && let Some(sent_ns) = self.sent_ns.get_mut(to)
            {
                *sent_ns = self.now_ns;
            }
        }
        Ok(())
    }

    fn check_heartbeats(&self, deadline: Time) -> Result<(), String> {
        let is_late = |sent_ns: u64| deadline.0 > sent_ns.saturating_add(self.heartbeat_ns).max(self.now_ns);
        let Some((id, sent_ns)) = self.sent_ns.iter().find(|(_, sent_ns)| is_late(**sent_ns)) else { return Ok(()) };
        Err(format!(
            "it leads, and will send {id:?} nothing for {} ns, but its heartbeat interval is {} ns",
            deadline.0 - sent_ns,
            self.heartbeat_ns
        ))
    }

    /// The leader has begun a transfer that nobody has asked for. Only a disk that hangs is a reason for that.
    fn check_handover(&mut self) -> Result<(), String> {
        let waited_ns = self.writes.front().map_or(0, |(_, began_ns)| self.now_ns - began_ns);
        if waited_ns < self.patience_ns {
            return Err(format!("it hands over its leadership, although no write has taken more than {waited_ns} ns"));
        }
        self.handovers += 1;
        if self.handovers > MOST_HANDOVERS {
            return Err("its disk hangs and its handover has failed, but it does not step down".to_owned());
        }
        Ok(())
    }
}

fn is_transferring(raft: &Core) -> bool {
    raft.role() == RoleName::Leader && raft.status().transfer_to.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    fn timers() -> LeaderTimers {
        let usual = LeaderTimers::new(&Config::new(NodeId(1), Vec::new()), Time(1_000 * MS));
        LeaderTimers { heartbeat_ns: 50 * MS, patience_ns: 300 * MS, ..usual }
    }

    #[test]
    fn the_deadline_must_serve_the_follower_that_has_waited_longest() {
        let timers = LeaderTimers { sent_ns: [(NodeId(2), 1_000 * MS), (NodeId(3), 980 * MS)].into(), ..timers() };
        assert_eq!(timers.check_heartbeats(Time(1_030 * MS)), Ok(()));
        assert!(timers.check_heartbeats(Time(1_030 * MS + 1)).unwrap_err().contains("nothing for 50000001 ns"));
    }

    #[test]
    fn only_a_write_that_hangs_allows_a_handover_and_only_one() {
        let since = |began_ns| LeaderTimers { writes: [(Sequence(1), began_ns)].into(), ..timers() };
        assert!(timers().check_handover().is_err() && since(700 * MS + 1).check_handover().is_err());
        let mut hanging = since(700 * MS);
        assert_eq!(hanging.check_handover(), Ok(()));
        assert!(hanging.check_handover().unwrap_err().contains("does not step down"));
    }
}
