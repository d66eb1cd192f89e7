//! Support for implementations that write to disk inside a step and wait for the write.

use std::collections::VecDeque;

use super::{ChangeOutcome, Disk, Input, Observation, Outputs, RequestId, Response, Setup, Subject, delegate_to_inner};
use crate::base::NodeId;
use crate::schedule::WriteError;

/// Runs a subject whose steps wait for their writes. Whatever `S` asks for after a [write](Outputs::write) happens only
/// when that write is durable.
///
/// Use it for an implementation that calls `fsync` itself and continues when the call returns. Implement [`Subject`]
/// for it as usual: it writes, and in the same step sends and answers as if the write were done. It never gets
/// [`Input::Written`].
///
/// While a write is unfinished, the node does nothing else. Inputs wait in order, and deadlines pass without being
/// noticed. A crash then loses the rest of the step, and may lose the write. Until the whole step is done, the checkers
/// see the state from before the step. There is one exception: an answer to a client and a
/// [snapshot](Disk::stores_snapshot) are judged by the state after the step, but without the commits of entries that
/// are still to be written.
#[derive(Clone, Debug)]
pub struct Synchronous<S: Subject> {
    core: S,
    /// True while a write is unfinished.
    is_writing: bool,
    /// The outputs of the last step that are still to be carried out.
    rest: VecDeque<Effect<S>>,
    /// The inputs that have arrived since.
    waiting: VecDeque<Input<S>>,
    /// Set while the state is shown in the middle of a step. The log entries from this index on are still to be written.
    unwritten_from: Option<u64>,
    /// The commit index that was shown last.
    shown_commit: u64,
}

#[derive(Clone, Debug)]
enum Effect<S: Subject> {
    Send(NodeId, S::Message),
    Write(<S::Disk as Disk>::Write),
    Respond(RequestId, Response<S::Answer>),
    GiveUp(RequestId),
    EndOperation,
    GiveUpOperation,
    EndChange(ChangeOutcome),
    HearsTerm(u64),
    Exercised(u8),
    Refuse(String),
    Stop(String),
    Violate(&'static str, String),
}

/// Collects the outputs of a step.
struct CollectedOutputs<S: Subject>(VecDeque<Effect<S>>);

impl<S: Subject> Outputs<S> for CollectedOutputs<S> {
    fn send(&mut self, to: NodeId, message: S::Message) {
        self.0.push_back(Effect::Send(to, message));
    }

    fn write(&mut self, write: <S::Disk as Disk>::Write) {
        self.0.push_back(Effect::Write(write));
    }

    fn respond(&mut self, id: RequestId, response: Response<S::Answer>) {
        self.0.push_back(Effect::Respond(id, response));
    }

    fn give_up(&mut self, id: RequestId) {
        self.0.push_back(Effect::GiveUp(id));
    }

    fn end_operation(&mut self) {
        self.0.push_back(Effect::EndOperation);
    }

    fn give_up_operation(&mut self) {
        self.0.push_back(Effect::GiveUpOperation);
    }

    fn end_change(&mut self, outcome: ChangeOutcome) {
        self.0.push_back(Effect::EndChange(outcome));
    }

    fn hears_term(&mut self, term: u64) {
        self.0.push_back(Effect::HearsTerm(term));
    }

    fn exercised(&mut self, feature: u8) {
        self.0.push_back(Effect::Exercised(feature));
    }

    fn refuse(&mut self, reason: String) {
        self.0.push_back(Effect::Refuse(reason));
    }

    fn stop(&mut self, reason: String) {
        self.0.push_back(Effect::Stop(reason));
    }

    fn violate(&mut self, checker: &'static str, detail: String) {
        self.0.push_back(Effect::Violate(checker, detail));
    }
}

impl<S: Subject> Synchronous<S> {
    fn inner(&self) -> &S {
        &self.core
    }

    /// Carries out the collected outputs up to the next write.
    fn continue_step(&mut self, out: &mut impl Outputs<Self>) {
        self.is_writing = false;
        let mut has_answered = false;
        while let Some(effect) = self.rest.pop_front() {
            match effect {
                Effect::Send(to, message) => out.send(to, message),
                Effect::Respond(id, response) => {
                    has_answered = true;
                    out.respond(id, response);
                }
                Effect::GiveUp(id) => out.give_up(id),
                Effect::EndOperation => out.end_operation(),
                Effect::GiveUpOperation => out.give_up_operation(),
                Effect::EndChange(outcome) => {
                    has_answered = true;
                    out.end_change(outcome);
                }
                Effect::HearsTerm(term) => out.hears_term(term),
                Effect::Exercised(feature) => out.exercised(feature),
                Effect::Refuse(reason) => out.refuse(reason),
                Effect::Stop(reason) => out.stop(reason),
                Effect::Violate(checker, detail) => out.violate(checker, detail),
                Effect::Write(write) => {
                    self.is_writing = true;
                    if has_answered || S::Disk::stores_snapshot(&write) {
                        self.show_midway(&write, out);
                    }
                    return out.write(write);
                }
            }
        }
    }

    /// Shows the state in the middle of a step, before `next` and the writes after it.
    fn show_midway(&mut self, next: &<S::Disk as Disk>::Write, out: &mut impl Outputs<Self>) {
        let later =
            self.rest.iter().filter_map(|effect| if let Effect::Write(write) = effect { Some(write) } else { None });
        let changed_from = later.chain([next]).filter_map(S::Disk::changes_log_from).min();
        self.unwritten_from = Some(changed_from.unwrap_or(u64::MAX));
        out.show(self);
        self.unwritten_from = None;
    }
}

/// Leaves out the functions that judge a node by when a message arrived ([`silence`](Subject::silence),
/// [`says_of_leader`](Subject::says_of_leader), [`is_confirmed_read`](Subject::is_confirmed_read),
/// [`patience_ns`](Subject::patience_ns), [`election_timeout_ns`](Subject::election_timeout_ns),
/// [`heartbeat_ns`](Subject::heartbeat_ns)): a node that waits for its write handles a message later.
impl<S: Subject> Subject for Synchronous<S> {
    delegate_to_inner!(S);

    /// In the middle of a step, the state machine may be ahead of the applied index that is shown.
    fn state_digest(&self) -> Option<u64> {
        self.core.state_digest().filter(|_| self.unwritten_from.is_none())
    }

    fn name_in_hints(item: &str) -> Option<String> {
        let left_out = [
            "silence",
            "says_of_leader",
            "follows_leader_of",
            "is_confirmed_read",
            "patience_ns",
            "election_timeout_ns",
            "heartbeat_ns",
        ];
        S::name_in_hints(item).filter(|_| item.strip_prefix("Subject::").is_none_or(|name| !left_out.contains(&name)))
    }

    fn start(setup: Setup<'_, S::Settings>, disk: &S::Disk) -> Result<Self, String> {
        let core = S::start(setup, disk)?;
        let (rest, waiting) = (VecDeque::new(), VecDeque::new());
        Ok(Self { core, is_writing: false, rest, waiting, unwritten_from: None, shown_commit: 0 })
    }

    fn after_start(&mut self, now_ns: u64, out: &mut impl Outputs<Self>) {
        let mut collected = CollectedOutputs(VecDeque::new());
        self.core.after_start(now_ns, &mut collected);
        self.rest = collected.0;
        self.continue_step(out);
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let mut has_ended_step = false;
        match input {
            Input::Written => {
                self.continue_step(out);
                has_ended_step = true;
            }
            other => self.waiting.push_back(other.handed_on()),
        }
        while !self.is_writing
            && let Some(input) = self.waiting.pop_front()
        {
            if has_ended_step {
                out.show(self);
            }
            let mut collected = CollectedOutputs(VecDeque::new());
            self.core.step(now_ns, input, &mut collected);
            self.rest = collected.0;
            self.continue_step(out);
            has_ended_step = true;
        }
    }

    /// A node that waits inside its write cannot decide to go on.
    fn write_failed(&mut self, _: u64, _: WriteError, _: &mut impl Outputs<Self>) -> bool {
        false
    }

    fn deadline_ns(&self) -> Option<u64> {
        if self.is_writing { None } else { self.core.deadline_ns() }
    }

    fn shows_state(&self) -> bool {
        (!self.is_writing || self.unwritten_from.is_some()) && self.core.shows_state()
    }

    fn observe(&mut self) -> Option<Observation> {
        let mut now = self.core.observe()?;
        if let Some(first) = self.unwritten_from {
            let written = first.saturating_sub(1).max(now.snapshot_index).max(self.shown_commit);
            if now.applied_index > written {
                (now.applied_index, now.applied) = (written, None);
            }
            now.commit_index = now.commit_index.min(written);
        }
        self.shown_commit = now.commit_index;
        Some(now)
    }
}
