//! Checks what a core's [`Config`] promises: the limits of flow control, compaction and priorities. A core that breaks these
//! promises is still a correct Raft, so no checker of the simulator notices.

use std::collections::{BTreeMap, VecDeque};

use raft_core::{
    AppendEntries, Config, Effect, Entry, Flow, Input, LogIndex, LogPosition, Message, NodeId, ProposalOutcome, Raft,
    RejectReason, SnapshotId, Term,
};
use sim::Choice;

use super::TRAILING_BYTES;
use super::expectations::{progress_of, transfer_to};
use super::features::Feature;
use crate::kv::Command;

type Core = Raft<Command, Choice>;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct Limits {
    config: Config,
    windows: BTreeMap<NodeId, Window>,
    /// The server's term and vote before the step.
    vote: (Term, Option<NodeId>),
    /// The last index that was compacted before the step.
    base: LogIndex,
    /// Before a snapshot is reported: how many of the entries that it covers fit into [`TRAILING_BYTES`].
    fitting_entries: u64,
    /// Before a snapshot is reported: the followers' positions after which the covered entries fit into its size.
    catching_up: Vec<LogIndex>,
    /// The parts of snapshots that the core has asked for in its term, and has not sent.
    loads: Vec<Part>,
    due: Due,
}

/// The check that the input of the current step calls for.
#[derive(Clone, Copy, Debug)]
enum Due {
    Nothing,
    Uncommitted,
    /// After a snapshot up to this index.
    Compaction(LogIndex),
    SnapshotsInUse,
    Change,
    PreVote(Candidate),
    Vote(Candidate),
}

#[derive(Clone, Copy, Debug)]
struct Candidate {
    id: NodeId,
    last: LogPosition,
    priority: u32,
}

/// A part of a snapshot on its way to a follower.
#[derive(Clone, PartialEq, Debug)]
struct Part {
    to: NodeId,
    snapshot: SnapshotId,
    offset: u64,
}

/// The appends that a follower has not acknowledged. They are counted here, because the core's own count may be wrong.
#[derive(Clone, Debug, Default)]
struct Window {
    /// Their term and attempt. A leader takes the appends of earlier attempts for lost.
    attempt: (Term, u64),
    /// The last index of each, and its bytes.
    appends: VecDeque<(LogIndex, u64)>,
}

impl Limits {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            config: config.clone(),
            windows: BTreeMap::new(),
            vote: (Term(0), None),
            base: LogIndex(0),
            fitting_entries: 0,
            catching_up: Vec::new(),
            loads: Vec::new(),
            due: Due::Nothing,
        }
    }

    /// Called before `raft` gets `input`.
    #[inline]
    pub(super) fn before_step(&mut self, raft: &Core, input: &Input<Command>) {
        self.due = match *input {
            Input::Propose { .. } | Input::ProposeAll { .. } => Due::Uncommitted,
            Input::SnapshotTaken { last_index, size, .. } => {
                self.before_snapshot(raft, last_index, size);
                Due::Compaction(last_index)
            }
            Input::DeadlineReached => Due::SnapshotsInUse,
            Input::ChangeMembership { .. } => Due::Change,
            Input::Receive { from, message: Message::PreVote(request) } => {
                Due::PreVote(Candidate { id: from, last: request.last, priority: request.priority })
            }
            Input::Receive { from, message: Message::RequestVote(request) } if !request.is_transfer => {
                Due::Vote(Candidate { id: from, last: request.last, priority: request.priority })
            }
            _ => Due::Nothing,
        };
        self.vote = (raft.term(), raft.voted_for());
        self.base = raft.log().base().index;
    }

    #[cold]
    fn before_snapshot(&mut self, raft: &Core, last_index: LogIndex, size: u64) {
        let (covered, mut bytes) = (raft.log().slice(raft.log().base().index.next()..=last_index), 0);
        let fitting = covered.iter().rev().take_while(|entry| {
            bytes += entry.size_bytes();
            bytes <= TRAILING_BYTES
        });
        self.fitting_entries = fitting.count() as u64;
        let usual = LogIndex(last_index.0.saturating_sub(self.config.trailing_entries));
        let positions = raft.progress().map(|(id, progress)| {
            transfer_to(raft, id).map_or(LogIndex(0), |(sent, _)| sent.last.index).max(progress.match_index())
        });
        let fits = |at: &LogIndex| *at < usual && size_bytes(raft.log().slice(at.next()..=usual)) <= size;
        self.catching_up = positions.filter(fits).collect();
    }

    /// Checks the step that `raft` has just made.
    ///
    /// # Errors
    /// The promise that the step breaks.
    #[inline(always)]
    pub(super) fn after_step(&mut self, raft: &Core, effects: &[Effect<Command>]) -> Result<(), String> {
        if raft.term() != self.vote.0 {
            self.loads.clear();
        }
        for effect in effects {
            match effect {
                Effect::Send { to, message: Message::AppendEntries(append) } if !append.entries.is_empty() => {
                    self.check_window(raft, *to, append)?;
                }
                Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                    self.loads.push(Part { to: *to, snapshot: *snapshot, offset: *offset });
                    self.check_chunk(
                        *to,
                        *length,
                        unacknowledged(raft, *to, *snapshot, offset + length).unwrap_or(*length),
                    )?;
                }
                Effect::Send { to, message: Message::InstallSnapshot(part) } => {
                    self.check_load(&Part { to: *to, snapshot: part.snapshot.id(), offset: part.offset })?;
                    let length = part.data.len() as u64;
                    let in_flight = unacknowledged(raft, *to, part.snapshot.id(), part.offset + length);
                    self.check_chunk(*to, length, in_flight.unwrap_or(length))?;
                }
                _ => {}
            }
        }
        let grants = |effect: &Effect<Command>| match effect {
            Effect::Send { message: Message::PreVoteReply(reply), .. } => reply.granted,
            _ => false,
        };
        // The reply to a request for a vote waits for the disk, so look at the vote itself.
        let has_voted = |id| raft.voted_for() == Some(id) && self.vote != (raft.term(), Some(id));
        match self.due {
            Due::Uncommitted => self.check_uncommitted(raft, effects),
            Due::Compaction(last) => self.check_compaction(last, raft.log().base().index),
            Due::SnapshotsInUse => check_snapshots_in_use(raft),
            Due::Change => check_change(effects),
            Due::PreVote(candidate) if effects.iter().any(grants) => self.check_priority(raft, candidate),
            Due::Vote(candidate) if has_voted(candidate.id) => self.check_priority(raft, candidate),
            Due::Nothing | Due::PreVote(_) | Due::Vote(_) => Ok(()),
        }
    }

    #[inline(never)]
    fn check_window(&mut self, raft: &Core, to: NodeId, append: &AppendEntries<Command>) -> Result<(), String> {
        let Some(progress) = progress_of(raft, to).filter(|progress| matches!(progress.flow(), Flow::Replicate(_)))
        else {
            return Ok(());
        };
        let most = self.config.max_bytes_per_append;
        Feature::LargeCommand.count_if(most > 1 && size_bytes(&append.entries) > most);
        let window = self.windows.entry(to).or_default();
        let attempt = (append.term, append.attempt);
        let continues = window.appends.back().is_some_and(|(last, _)| *last == append.prev.index);
        if std::mem::replace(&mut window.attempt, attempt) != attempt || !continues {
            window.appends.clear();
        }
        window.appends.retain(|(last, _)| *last > progress.match_index());
        let (count, bytes) = (window.appends.len(), window.appends.iter().map(|(_, bytes)| bytes).sum::<u64>());
        let (most, most_bytes) = (self.config.max_appends_in_flight, self.config.max_bytes_in_flight);
        if count >= most || bytes >= most_bytes {
            return Err(format!(
                "it sends {to:?} an append while {count} of {bytes} bytes are in flight, and its settings allow {most} \
                 and {most_bytes}"
            ));
        }
        let last = LogIndex(append.prev.index.0 + append.entries.len() as u64);
        window.appends.push_back((last, size_bytes(&append.entries)));
        Ok(())
    }

    /// The window and the rate count a part when it is asked for, so any other would be sent beyond them.
    fn check_load(&mut self, part: &Part) -> Result<(), String> {
        let Some(place) = self.loads.iter().position(|load| load == part) else {
            let Part { to, offset, .. } = part;
            return Err(format!(
                "it sends {to:?} a snapshot from byte {offset}, and has no open load of that in its term"
            ));
        };
        self.loads.swap_remove(place);
        Ok(())
    }

    fn check_chunk(&self, to: NodeId, length: u64, in_flight: u64) -> Result<(), String> {
        let (most, most_in_flight) = (self.config.snapshot_chunk_bytes, self.config.snapshot_bytes_in_flight);
        if length > most || in_flight > most_in_flight {
            return Err(format!(
                "it sends {to:?} a snapshot chunk of {length} bytes, which makes {in_flight} in flight, and its settings \
                 allow {most} and {most_in_flight}"
            ));
        }
        Ok(())
    }

    fn check_uncommitted(&self, raft: &Core, effects: &[Effect<Command>]) -> Result<(), String> {
        let is_refusal = |effect: &Effect<Command>| {
            matches!(effect, Effect::ProposalOutcome { outcome: ProposalOutcome::Rejected(_), .. })
        };
        if !effects.is_empty() && effects.iter().all(is_refusal) {
            return Ok(());
        }
        let uncommitted = raft.log().slice(raft.commit_index().next()..=raft.log().last_index());
        let (bytes, most) = (size_bytes(uncommitted), self.config.max_uncommitted_bytes);
        // An entry that is larger than the limit is taken alone.
        if uncommitted.len() > 1 && bytes > most {
            return Err(format!(
                "it takes a proposal that makes {bytes} uncommitted bytes, and its settings allow {most}"
            ));
        }
        Ok(())
    }

    /// A snapshot up to `last` has made `base` the last compacted index.
    fn check_compaction(&self, last: LogIndex, base: LogIndex) -> Result<(), String> {
        let expected = match self.config.trailing_entries {
            // A server that keeps any number of entries has a limit in bytes.
            u64::MAX => self.fitting_entries,
            entries => entries.min(last.0 - self.base.0),
        };
        let kept = last.0 - base.0;
        if kept != expected && !self.catching_up.contains(&base) {
            return Err(format!(
                "it keeps {kept} entries that its snapshot covers, and its settings ask for {expected}"
            ));
        }
        Ok(())
    }

    /// The server has just supported `candidate`.
    fn check_priority(&self, raft: &Core, candidate: Candidate) -> Result<(), String> {
        let Candidate { id, last, priority } = candidate;
        let own = self.config.priority;
        if priority < own && last == raft.log().last_position() && raft.membership().is_voter(raft.id()) {
            return Err(format!(
                "it has priority {own}, and supports {id:?} with an equal log and priority {priority}"
            ));
        }
        Ok(())
    }
}

/// Time alone must not let the driver delete a snapshot of which a follower has a part.
fn check_snapshots_in_use(raft: &Core) -> Result<(), String> {
    for (to, _) in raft.progress() {
        if let Some((snapshot, 1..)) = transfer_to(raft, to)
            && snapshot.last.index >= raft.log().base().index
            && raft.snapshots_in_use().all(|id| id != snapshot)
        {
            return Err(format!("it releases the snapshot that {to:?} has begun, although its log still follows it"));
        }
    }
    Ok(())
}

/// The limit for uncommitted bytes is for commands. Under steady load, it would hold up a change of membership for ever.
fn check_change(effects: &[Effect<Command>]) -> Result<(), String> {
    match effects {
        [
            Effect::ProposalOutcome {
                outcome: ProposalOutcome::Rejected(RejectReason::TooMuchUncommitted { .. }), ..
            },
        ] => Err("it refuses a change of membership because too much is uncommitted".to_owned()),
        _ => Ok(()),
    }
}

/// The bytes of `snapshot` up to `end` that `to` has not acknowledged. `None` if the same step has ended this transfer.
fn unacknowledged(raft: &Core, to: NodeId, snapshot: SnapshotId, end: u64) -> Option<u64> {
    transfer_to(raft, to)
        .filter(|(sent, _)| *sent == snapshot)
        .map(|(_, acknowledged)| end.saturating_sub(acknowledged))
}

fn size_bytes(entries: &[Entry<Command>]) -> u64 {
    entries.iter().map(Entry::size_bytes).sum()
}

#[cfg(test)]
mod tests {
    use raft_core::{ProposalId, Restored, Time};
    use sim::Subject;
    use sim::choices::Choices;

    use super::*;
    use crate::subjects::raft_core_subject::{RaftCore, Settings};

    /// Two servers with default settings elect a leader, which then takes three proposals at once. They are checked by the
    /// settings that `promise` makes.
    fn checked(promise: impl Fn(&mut Config)) -> Result<(), String> {
        let mut choice = Choices::new(0).plan();
        let ids = [NodeId(1), NodeId(2)];
        let mut servers = ids.map(|id| {
            let mut config = Config::new(id, ids.to_vec());
            let raft = Core::new(&config, Restored::default(), Time(0), choice.clone()).unwrap();
            promise(&mut config);
            (raft, Limits::new(&config))
        });
        let now = servers[0].0.next_deadline().unwrap();
        let command = RaftCore::draw_command(&Settings::default(), 0, 0, &mut choice);
        let proposals = (0..3).map(|id| (ids[0], Input::Propose { id: ProposalId(id), command }));
        for mut inputs in [VecDeque::from([(ids[0], Input::DeadlineReached)]), proposals.collect()] {
            while let Some((id, input)) = inputs.pop_front() {
                let ((raft, limits), mut effects) = (&mut servers[id.0 as usize - 1], Vec::new());
                limits.before_step(raft, &input);
                raft.step(now, input, &mut effects).unwrap();
                limits.after_step(raft, &effects)?;
                inputs.extend(effects.into_iter().filter_map(|effect| match effect {
                    Effect::Send { to, message } => Some((to, Input::Receive { from: id, message })),
                    Effect::Persist(write) => Some((id, Input::Persisted { sequence: write.sequence })),
                    _ => None,
                }));
            }
        }
        servers[0].1.check_chunk(ids[1], 8, 8)
    }

    #[test]
    fn a_window_may_be_full_but_not_overfull() {
        assert_eq!(checked(|config| config.max_appends_in_flight = 3), Ok(()));
        assert!(checked(|config| config.max_appends_in_flight = 2).unwrap_err().contains("while 2 of"));
    }

    #[test]
    fn no_append_follows_one_that_uses_all_bytes_in_flight() {
        assert!(checked(|config| config.max_bytes_in_flight = 1).unwrap_err().contains("while 1 of"));
    }

    #[test]
    fn a_proposal_beyond_the_uncommitted_bytes_is_reported() {
        assert!(checked(|config| config.max_uncommitted_bytes = 1).unwrap_err().contains("uncommitted"));
    }

    #[test]
    fn a_chunk_may_be_as_large_as_its_limit_but_not_larger() {
        assert_eq!(checked(|config| config.snapshot_chunk_bytes = 8), Ok(()));
        assert!(checked(|config| config.snapshot_chunk_bytes = 7).unwrap_err().contains("chunk of 8"));
    }

    #[test]
    fn compaction_keeps_the_trailing_entries_and_no_more() {
        let mut limits = Limits::new(&Config { trailing_entries: 3, ..Config::new(NodeId(1), Vec::new()) });
        limits.catching_up = vec![LogIndex(5)];
        let is_right = |last, base| limits.check_compaction(LogIndex(last), LogIndex(base)).is_ok();
        assert!(is_right(10, 7) && is_right(2, 0) && !is_right(10, 8) && !is_right(10, 6));
        assert!(is_right(10, 5) && !is_right(10, 4), "a follower that catches up may need more");
    }

    #[test]
    fn support_for_a_lower_priority_is_reported() {
        assert!(checked(|config| config.priority = 1).unwrap_err().contains("priority 0"));
    }
}
