//! The driver of the core: it gives the core its inputs, and carries out its effects.

use std::mem;

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Effect, Entries, FatalError, Input as CoreInput, InputError,
    LogIndex, MemberChange, Message, NodeId, Payload, Persist, ProposalId, ProposalOutcome, ReadOutcome, RejectReason,
    Sequence, Snapshot, SnapshotWrite, Time,
};
use sim::plan::Operation;
use sim::{Outputs, RequestId, Response};

use super::audit::CONFIGURED;
use super::disk::identify;
use super::features::{Feature, skips_term};
use super::ids::{OPERATION, core_id, proposal_id, read_id, request_id, sim_id};
use super::late_answers::{self, Load};
use super::members::{changes_between, membership};
use super::shared_id::SHARED;
use super::snapshot_faults::damage;
use super::{RaftCore, Write, read_mode, refusals};
use crate::kv::{Answer, Command, Verb};

impl RaftCore {
    /// Called when a client's command arrives.
    #[inline(never)]
    pub(super) fn request(&mut self, now: Time, id: RequestId, command: Command, out: &mut impl Outputs<Self>) {
        if let Verb::Read(path) = command.verb {
            self.reads.push((id, command.key));
            self.habits.tick_early(&self.raft, now, &mut self.inputs);
            return self.step_with(now, CoreInput::Read { id: read_id(id), mode: read_mode(path) }, out);
        }
        let is_writing = self.is_writing();
        let Some(id) = self.habits.propose(&self.raft, proposal_id(id), command, is_writing) else {
            return self.step_again(now, out);
        };
        self.features.on_plain_input();
        self.step_core(now, CoreInput::Propose { id, command }, out);
    }

    /// Called when the operator asks for a change.
    #[cold]
    pub(super) fn operate(&mut self, now: Time, operation: Operation, out: &mut impl Outputs<Self>) {
        let input = match operation {
            Operation::TransferLeadership { to } => CoreInput::TransferLeadership { to: core_id(to) },
            Operation::ChangeMembership { voters, learners } => {
                let members = self.raft.membership();
                let changes = changes_between(members, voters, learners, self.promotes);
                let promotes = |learner| changes.contains(&MemberChange::AddVoterOnceCaughtUp(learner));
                Feature::LearnerToPromote.count_if(self.is_leader() && members.learners().any(promotes));
                CoreInput::ChangeMembership { id: OPERATION, changes }
            }
        };
        self.step_with(now, input, out);
    }

    /// Called at the deadline of the core, or of a late answer.
    #[inline(never)]
    pub(super) fn deadline_reached(&mut self, now: Time, out: &mut impl Outputs<Self>) {
        if self.habits.late.is_some() {
            self.give_late_answers(now, out);
        }
        self.queue_batch();
        self.habits.hint(&self.raft, self.last_reported, &mut self.inputs);
        if self.habits.errs() {
            refusals::check(&mut self.raft, now, self.last_asked, out);
        }
        self.step_with(now, CoreInput::DeadlineReached, out);
    }

    #[inline]
    fn queue_batch(&mut self) {
        if let Some(batch) = self.habits.take_batch() {
            self.inputs.push_back(batch);
        }
    }

    /// Whether the core waits for a write.
    #[inline]
    fn is_writing(&self) -> bool {
        self.last_reported < self.last_asked
    }

    /// Called when the oldest write is durable. Tells the core so, unless that is to be late.
    #[inline(always)]
    pub(super) fn written(&mut self, now: Time, out: &mut impl Outputs<Self>) {
        self.queue_batch();
        if self.write_before_snapshot.take_if(|before| *before == self.last_durable).is_some() {
            let input = if self.holds(late_answers::Answer::Snapshot, now) { None } else { self.report_snapshot() };
            return match input {
                Some(input) => self.step_with(now, input, out),
                None => self.step_again(now, out),
            };
        }
        self.last_durable.0 += 1;
        if self.holds(late_answers::Answer::Writes, now) {
            return self.step_again(now, out);
        }
        let input = self.report_writes();
        self.features.on_plain_input();
        self.step_core(now, input, out);
    }

    #[inline]
    fn holds(&mut self, answer: late_answers::Answer, now: Time) -> bool {
        self.habits.late.as_mut().is_some_and(|late| late.hold(answer, now))
    }

    /// Gives the core the late answers that are due.
    #[cold]
    fn give_late_answers(&mut self, now: Time, out: &mut impl Outputs<Self>) {
        while let Some(answer) = self.habits.late.as_mut().and_then(|late| late.pop_due(now)) {
            let input = match answer {
                late_answers::Answer::Writes => {
                    Feature::JoinedWriteReport.count_if(self.last_reported.0 + 1 < self.last_durable.0);
                    Some(self.report_writes())
                }
                late_answers::Answer::Snapshot => {
                    let is_old = self.new_snapshot.as_ref().is_some_and(|it| it.last_index < self.raft.last_applied());
                    self.report_snapshot().inspect(|_| Feature::LateSnapshotReport.count_if(is_old))
                }
                late_answers::Answer::Load(load) => Some(self.load(load)),
            };
            self.inputs.extend(input);
            self.step_again(now, out);
        }
    }

    #[inline]
    fn report_writes(&mut self) -> CoreInput<Command> {
        self.last_reported = self.last_durable;
        CoreInput::Persisted { sequence: self.last_durable }
    }

    fn report_snapshot(&mut self) -> Option<CoreInput<Command>> {
        // A snapshot from the leader may have replaced it in the meantime.
        let (latest, may_repeat) = (self.raft.snapshot(), self.raft.is_snapshot_unreadable());
        let least = latest.map(|latest| if may_repeat { latest.last.index } else { latest.last.index.next() });
        self.new_snapshot.take_if(|taken| least.is_some_and(|least| taken.last_index < least));
        Feature::ReplacedSnapshot.count_if(may_repeat && self.new_snapshot.is_some());
        let taken = self.new_snapshot.as_ref()?;
        self.earlier_base = self.raft.log().base();
        let (size, checksum) = (taken.bytes.size(), taken.checksum);
        Some(CoreInput::SnapshotTaken { last_index: taken.last_index, size, checksum })
    }

    fn load(&mut self, load: Load) -> CoreInput<Command> {
        self.habits.late.iter_mut().for_each(|late| late.answered(load));
        let Load { to, snapshot, offset, length } = load;
        let data = self
            .snapshots
            .read(snapshot, offset, length)
            .filter(|_| !self.habits.unreadable.strikes(&self.raft, snapshot, self.remembered));
        CoreInput::SnapshotChunkLoaded { to, snapshot, offset, data }
    }

    /// [`step_core`](Self::step_core) for any input. The frequent ones have an inlined copy each.
    #[inline(never)]
    fn step_with(&mut self, now: Time, input: CoreInput<Command>, out: &mut impl Outputs<Self>) {
        self.features.on_input(&self.raft, &input);
        self.step_core(now, input, out);
    }

    /// Gives an input to the core, and carries out all effects. The caller has told `features` of the input: a borrow
    /// of it here would make the compiler copy it.
    #[inline(always)]
    pub(super) fn step_core(&mut self, now: Time, input: CoreInput<Command>, out: &mut impl Outputs<Self>) {
        let stepped = match &mut self.audit {
            None => self.raft.step(now, input, &mut self.effects),
            Some(audit) => audit.step(&mut self.raft, now, input, &mut self.effects, out),
        };
        if let Err(error) = stepped {
            refuse(error, out);
        }
        if !self.effects.is_empty() || !self.inputs.is_empty() {
            self.carry_out_effects(now, out);
        }
    }

    /// Carries out the effects of a step in order, and gives the core the inputs that result from them.
    #[inline(always)]
    pub(super) fn carry_out_effects(&mut self, now: Time, out: &mut impl Outputs<Self>) {
        if self.facts.is_some() {
            self.note_facts();
        }
        // The frequent effects are read where they lie: a move would copy each several times.
        let mut place = 0;
        while let Some(effect) = self.effects.get_mut(place) {
            match *effect {
                Effect::Send { to, message: Message::AppendEntries(ref mut append) } => {
                    self.features.on_append(to, append.prev.index, out);
                    let entries = mem::replace(&mut append.entries, Entries::empty());
                    out.send(sim_id(to), Message::AppendEntries(AppendEntries { entries, ..*append }));
                }
                Effect::Send {
                    to,
                    message:
                        Message::AppendEntriesReply(AppendEntriesReply {
                            term,
                            round,
                            outcome: AppendOutcome::Accepted { match_index },
                        }),
                } => {
                    let outcome = AppendOutcome::Accepted { match_index };
                    out.send(sim_id(to), Message::AppendEntriesReply(AppendEntriesReply { term, round, outcome }));
                }
                Effect::Send { to, message: Message::AppendEntriesReply(reply) } => self.send_reply(to, &reply, out),
                Effect::Persist(Persist { sequence, term_and_vote, snapshot: None, ref mut log }) => {
                    let log = log.take();
                    self.persist(Persist { sequence, term_and_vote, snapshot: None, log }, out);
                }
                Effect::Apply { first, last } => self.apply(first, last),
                Effect::ProposalOutcome { id, outcome: outcome @ ProposalOutcome::Committed { .. } }
                    if id != OPERATION && id != SHARED =>
                {
                    self.end_proposal(id, outcome, out);
                }
                _ => self.carry_out_rare_effect(now, place, out),
            }
            place += 1;
        }
        // All that they owned has been taken out. Forgetting them empties the list, and `clear` would look at each.
        mem::forget(self.effects.drain(..));
        if let Err(problem) = self.snapshots.delete_unneeded(&self.raft, self.last_durable) {
            out.violate(CONFIGURED.name, problem);
        }
        if !self.staged.is_empty() {
            self.check_received_snapshot(now, out);
        }
        if !self.inputs.is_empty() {
            self.step_again(now, out);
        }
    }

    #[cold]
    fn note_facts(&mut self) {
        if let Some(facts) = &mut self.facts {
            facts.extend(self.effects.iter().filter_map(|effect| self.raft.facts_of(effect)));
        }
    }

    /// Gives the core an input that resulted from carrying out an effect.
    #[cold]
    fn step_again(&mut self, now: Time, out: &mut impl Outputs<Self>) {
        if let Some(input) = self.inputs.pop_front().filter(|_| !self.has_stopped) {
            self.step_with(now, input, out);
        }
    }

    /// Sends a reply that acknowledges no entries.
    #[inline(never)]
    fn send_reply(&self, to: NodeId, reply: &AppendEntriesReply, out: &mut impl Outputs<Self>) {
        if skips_term(&self.raft, reply.outcome) {
            out.exercised(Feature::HintSkipsTerm as u8);
        }
        out.send(sim_id(to), Message::AppendEntriesReply(*reply));
    }

    /// Takes the effect at `place`, and carries it out. This is apart to keep `carry_out_effects` fast.
    #[inline(never)]
    fn carry_out_rare_effect(&mut self, now: Time, place: usize, out: &mut impl Outputs<Self>) {
        self.features.on_rare_effect(&self.raft, &self.effects[place], self.is_writing(), out);
        let owns_nothing = Effect::Apply { first: LogIndex(0), last: LogIndex(0) };
        match mem::replace(&mut self.effects[place], owns_nothing) {
            Effect::Send { to, message } => out.send(sim_id(to), message),
            Effect::Persist(write) => self.persist(write, out),
            Effect::Apply { first, last } => self.apply(first, last),
            Effect::RestoreSnapshot(snapshot) => self.restore(&snapshot, out),
            Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                let load = Load { to, snapshot, offset, length };
                if let Some(Err(problem)) = self.habits.late.as_mut().map(|late| late.check(load)) {
                    out.violate(CONFIGURED.name, problem);
                }
                if !self.holds(late_answers::Answer::Load(load), now) {
                    let loaded = self.load(load);
                    self.inputs.push_back(loaded);
                }
            }
            Effect::ProposalOutcome { id: OPERATION, .. } | Effect::TransferOutcome { .. } => out.end_operation(),
            Effect::ProposalOutcome { id: SHARED, outcome } => {
                match self.habits.shared_id.as_mut().and_then(|shared| shared.end(&self.raft, outcome)) {
                    Some(id) => self.end_proposal(id, outcome, out),
                    None => out.stop(format!("no open proposal can end in {outcome:?}")),
                }
            }
            Effect::ProposalOutcome { id, outcome } => self.end_proposal(id, outcome, out),
            Effect::ReadOutcome { id, outcome } => self.end_read(request_id(id.0), outcome, out),
            // The follower will stop. If its disk has not lost entries, that is reported as a crash.
            Effect::FollowerLostLog { .. } => {}
            Effect::Fatal(FatalError::LogLost { .. }) if self.has_lost_entries => self.has_stopped = true,
            Effect::Fatal(error) => out.stop(error.to_string()),
            Effect::MembershipChanged { membership: members, .. } => {
                self.membership = membership(&members);
                self.forget_transfers();
            }
            Effect::RoleChanged { .. } => self.forget_transfers(),
        }
    }

    fn forget_transfers(&mut self) {
        let is_deposed = !self.is_leader();
        self.habits.late.iter_mut().for_each(|late| late.forget_transfers(is_deposed));
    }

    #[inline(always)]
    fn persist(&mut self, mut write: Persist<Command>, out: &mut impl Outputs<Self>) {
        let mut changed_from = write.log.as_ref().map(|log| log.first);
        if let Some(snapshot) = &mut write.snapshot {
            if let Err(problem) = self.check_staging(snapshot) {
                out.violate(CONFIGURED.name, problem);
            }
            changed_from = self.persist_snapshot(snapshot, write.sequence).or(changed_from);
        }
        if let Some(first) = changed_from {
            self.log_changed_from = Some(self.log_changed_from.map_or(first, |from| from.min(first)));
        }
        self.last_asked = write.sequence;
        out.write(Write::Persist(write));
    }

    /// Checks that a driver may append each chunk to what it has staged of that snapshot.
    #[cold]
    fn check_staging(&mut self, write: &SnapshotWrite) -> Result<(), String> {
        let SnapshotWrite::Chunk { snapshot, offset, .. } = write else { return Ok(()) };
        let is_same = self.staged_id.replace(snapshot.id()) == Some(snapshot.id());
        let end = if is_same { self.staged.len() as u64 } else { 0 };
        if *offset != end {
            return Err(format!("it writes a chunk at byte {offset} of a snapshot, of which {end} bytes are staged"));
        }
        Ok(())
    }

    /// Keeps the bytes of a snapshot that the core records. Returns the first log index after it, if it replaces the
    /// log.
    #[cold]
    fn persist_snapshot(&mut self, write: &mut SnapshotWrite, sequence: Sequence) -> Option<LogIndex> {
        match write {
            SnapshotWrite::Taken { snapshot, base } => {
                if let Some(taken) = self.new_snapshot.take() {
                    self.snapshots.put(snapshot.id(), taken.bytes.clone(), sequence);
                }
                self.habits.unreadable.snapshot.take_if(|lost| *lost == snapshot.id());
                self.has_compacted = true;
                if self.habits.compacts_late {
                    Feature::EarlierBase.count_if(*base != self.earlier_base);
                    *base = self.earlier_base;
                }
                None
            }
            SnapshotWrite::Chunk { snapshot, offset, data, is_complete } => {
                damage(data);
                self.staged.truncate(*offset as usize);
                self.staged.extend_from_slice(data);
                is_complete.then(|| {
                    let bytes = mem::take(&mut self.staged);
                    self.snapshots.put(snapshot.id(), bytes.into(), sequence);
                    snapshot.last.index.next()
                })
            }
        }
    }

    /// Applies committed entries to the map, and keeps the answers for [`response`](Self::response).
    #[inline(never)]
    fn apply(&mut self, first: LogIndex, last: LogIndex) {
        self.answers.clear();
        self.answers_from = first;
        for entry in self.raft.log().slice(first..=last) {
            self.applied.give(identify(entry).digest);
            self.answers.push(match &entry.payload {
                Payload::Command(_) if first.0 + self.answers.len() as u64 <= self.remembered.0 => Answer::Forgotten,
                Payload::Command(command) => self.map.apply(command),
                Payload::Noop | Payload::Membership(_) => Answer::Done,
            });
        }
    }

    /// Replaces the state machine by that of a snapshot from the leader.
    fn restore(&mut self, snapshot: &Snapshot, out: &mut impl Outputs<Self>) {
        let id = snapshot.id();
        let bytes = self.snapshots.get(id).ok_or_else(|| "its bytes are gone".to_owned());
        match bytes.and_then(|bytes| bytes.restore(snapshot)) {
            Ok((map, applied)) => {
                (self.map, self.applied, self.remembered) = (map, applied, LogIndex(0));
                Feature::EmptySnapshot.count_if(id.size == 0);
                self.answers.clear();
            }
            Err(problem) => out.stop(problem),
        }
    }

    /// Answers a client's command, now that the core has finished it.
    fn end_proposal(&self, id: ProposalId, outcome: ProposalOutcome, out: &mut impl Outputs<Self>) {
        match self.response(outcome) {
            Some(response) => out.respond(request_id(id.0), response),
            None => out.give_up(request_id(id.0)),
        }
    }

    /// Answers a client's read, now that the core has finished it.
    fn end_read(&mut self, id: RequestId, outcome: ReadOutcome, out: &mut impl Outputs<Self>) {
        let Some(place) = self.reads.iter().position(|(read, _)| *read == id) else { return };
        let (_, key) = self.reads.swap_remove(place);
        let response = match outcome {
            ReadOutcome::Ready { .. } => Response::Done { answer: self.map.look_up(key), index: None },
            ReadOutcome::NotLeader { leader } => Response::NotLeader { leader: leader.map(sim_id) },
            _ => Response::NoEffect,
        };
        out.respond(id, response);
    }

    /// Whether the session has moved on, so that the answer to the command at `index` is no longer known.
    fn has_forgotten(&self, index: LogIndex) -> bool {
        let place = index.0.checked_sub(self.answers_from.0);
        place.and_then(|place| self.answers.get(place as usize)) == Some(&Answer::Forgotten)
    }

    /// The reply to a client. `None` if this node does not know what became of the command.
    fn response(&self, outcome: ProposalOutcome) -> Option<Response<Answer>> {
        Some(match outcome {
            ProposalOutcome::Committed { index, .. } if self.has_forgotten(index) => return None,
            ProposalOutcome::Committed { index, .. } => {
                // The core has the entry applied right before this, so its answer is among the last.
                let place = index.0.checked_sub(self.answers_from.0)?;
                Response::Done { answer: *self.answers.get(place as usize)?, index: Some(index.0) }
            }
            ProposalOutcome::Rejected(RejectReason::NotLeader { leader }) => {
                Response::NotLeader { leader: leader.map(sim_id) }
            }
            ProposalOutcome::Unknown => return None,
            _ => Response::NoEffect,
        })
    }
}

#[cold]
fn refuse(error: InputError, out: &mut impl Outputs<RaftCore>) {
    out.refuse(error.to_string());
}
