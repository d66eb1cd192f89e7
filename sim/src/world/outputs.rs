//! What a node asks for in a step, carried out while it asks.

use std::collections::VecDeque;

use super::Simulator;
use crate::facts::{Observer, Verdict};
use crate::failure::{FailureKind, Violation};
use crate::node::NodeId;
use crate::subject::{Claim, Disk, Input, Outputs, Promise, RequestId, Response, Subject};

/// The simulator as a node sees it in a step.
pub(super) struct StepOutputs<'a, S: Subject, O> {
    simulator: &'a mut Simulator<S, O>,
    node: NodeId,
    /// `None` in nearly all steps, so that looking at it costs one word.
    complaints: Option<Box<Complaints>>,
}

/// What goes wrong in a step.
#[derive(Default)]
struct Complaints {
    /// The first rule that the node has broken.
    violation: Option<Box<Violation>>,
    /// Why the node refuses its input.
    refused: Option<Box<Violation>>,
    /// Why the node stops.
    stopped: Option<Box<Violation>>,
}

/// What the current step has asked for and the simulator has not done yet. The simulator has one such value for all
/// steps. It is empty between two steps.
#[derive(Clone, Debug)]
pub(super) struct Unfinished<S: Subject> {
    /// What the messages sent so far bind the node to. Judged before its next write completes.
    pub(super) claims: Vec<Claim>,
    /// Writes that take no time.
    pub(super) durable_at_once: VecDeque<<S::Disk as Disk>::Write>,
    /// Answers to clients, and whether the request only reads.
    pub(super) responses: Vec<(RequestId, Response<S::Answer>, bool)>,
}

impl<S: Subject> Unfinished<S> {
    pub(super) fn new() -> Self {
        Self { claims: Vec::new(), durable_at_once: VecDeque::new(), responses: Vec::new() }
    }
}

impl<'a, S: Subject, O: Observer<S>> StepOutputs<'a, S, O> {
    pub(super) fn new(simulator: &'a mut Simulator<S, O>, node: NodeId) -> Self {
        Self { simulator, node, complaints: None }
    }

    /// The subject has been stepped, at `local_ns` on its clock. Completes the writes that take no time, records what
    /// the node shows, and sends its answers to clients.
    #[inline(never)]
    pub(super) fn end_step(mut self, subject: &mut S, local_ns: u64) -> Verdict {
        let node = self.node;
        loop {
            if let Some(violation) = self.complaints.as_mut().and_then(|complaints| complaints.violation.take()) {
                return Err(violation);
            }
            // Before the next write: a message must not have promised what that write makes durable.
            if !self.simulator.unfinished.claims.is_empty() {
                self.simulator.judge_claims(node, subject).inspect_err(|_| self.simulator.abort_step(node, subject))?;
            }
            let Some(write) = self.simulator.unfinished.durable_at_once.pop_front() else { break };
            self.simulator.store(node, &write).inspect_err(|_| self.simulator.abort_step(node, subject))?;
            subject.step(local_ns, Input::Written, &mut self);
        }
        let Self { simulator, complaints, .. } = self;
        simulator.record_step(node, subject)?;
        if let Some(complaints) = complaints {
            return simulator.end_broken_step(*complaints);
        }
        if simulator.unfinished.responses.is_empty() { Ok(()) } else { simulator.send_responses(node, subject) }
    }

    /// The node names a node that the cluster does not have, to send it a message or a client.
    #[cold]
    fn names_a_stranger(&mut self, stranger: NodeId) {
        let detail = format!("{} names {stranger}, of a cluster of {}", self.node, self.simulator.cluster.plan.nodes);
        self.complaints().stopped.get_or_insert_with(|| Violation::new("crash", detail));
    }

    #[cold]
    fn has_no_such_kind(&mut self, kind: u8, message: &S::Message) {
        let (names, message) = (S::MESSAGE_KINDS.len(), S::describe(message));
        let detail = format!("Subject::message_kind returns {kind} for {message}, but MESSAGE_KINDS has {names} names");
        self.complaints().stopped.get_or_insert_with(|| Violation::new("crash", detail));
    }

    #[cold]
    fn complain(&mut self, violation: Box<Violation>) {
        if !self.simulator.observer.ignores(violation.checker) {
            self.complaints().violation.get_or_insert(violation);
        }
    }

    #[cold]
    fn complaints(&mut self) -> &mut Complaints {
        self.complaints.get_or_insert_default()
    }
}

impl<S: Subject, O: Observer<S>> Outputs<S> for StepOutputs<'_, S, O> {
    #[inline]
    fn send(&mut self, to: NodeId, message: S::Message) {
        if to.0 >= self.simulator.cluster.plan.nodes {
            return self.names_a_stranger(to);
        }
        let kind = S::message_kind(&message);
        if usize::from(kind) >= S::MESSAGE_KINDS.len() {
            return self.has_no_such_kind(kind, &message);
        }
        if S::HAS_LIMITS
            && let Some(excess) = S::over_limit(self.simulator.cluster.settings(self.node), &message)
        {
            let detail = format!("{} sends {to} {excess}", self.node);
            self.complain(Violation::new("limits", detail));
        }
        self.simulator.send(self.node, to, message);
    }

    #[inline]
    fn write(&mut self, write: <S::Disk as Disk>::Write) {
        self.simulator.write(self.node, write);
    }

    fn show(&mut self, subject: &mut S) {
        if let Err(violation) = self.simulator.show(self.node, subject) {
            self.complain(violation);
        }
    }

    fn respond(&mut self, id: RequestId, response: Response<S::Answer>) {
        if let Response::NotLeader { leader: Some(leader) } = &response
            && leader.0 >= self.simulator.cluster.plan.nodes
        {
            return self.names_a_stranger(*leader);
        }
        match self.simulator.hosts[self.node].answered(self.node, id) {
            Ok(is_read) => self.simulator.unfinished.responses.push((id, response, is_read)),
            Err(violation) => self.complain(violation),
        }
    }

    fn give_up(&mut self, id: RequestId) {
        if let Err(violation) = self.simulator.hosts[self.node].answered(self.node, id) {
            self.complain(violation);
        }
    }

    fn end_operation(&mut self) {
        if let Err(violation) = self.simulator.hosts[self.node].operation_ended(self.node) {
            self.complain(violation);
        }
    }

    fn exercised(&mut self, feature: u8) {
        self.simulator.features.count(feature.into());
    }

    fn refuse(&mut self, reason: String) {
        let detail = format!("{} refuses an input: {reason}", self.node);
        let violation = Violation::new("honest_peers", detail);
        if !self.simulator.observer.ignores(violation.checker) {
            self.complaints().refused = Some(violation);
        }
    }

    fn stop(&mut self, reason: String) {
        let detail = format!("{} stops: {reason}", self.node);
        self.simulator.observer.stopped(&self.simulator.cluster, self.node);
        self.complaints().stopped = Some(Violation::new("crash", detail));
    }
}

impl<S: Subject, O: Observer<S>> Simulator<S, O> {
    /// Called when a message or a write breaks a rule before the node was observed. Adds its state to the trace.
    #[cold]
    fn abort_step(&mut self, node: NodeId, subject: &mut S) {
        let before = self.remember(node, false);
        self.tell_failed_step(node, &before, subject);
    }

    /// Ends the step of a node that refuses its input, or stops.
    #[cold]
    fn end_broken_step(&mut self, Complaints { refused, stopped, .. }: Complaints) -> Verdict {
        if let Some(refused) = refused {
            return Err(refused);
        }
        if let Some(stopped) = stopped {
            self.fail(FailureKind::Crash, &stopped);
        }
        Ok(())
    }

    /// Judges what a node has sent so far in its step, and the state that it shows now.
    fn show(&mut self, node: NodeId, subject: &mut S) -> Verdict {
        self.judge_claims(node, subject)?;
        self.observe(node, subject, false)?;
        self.observer.shown_midway(&self.cluster, node, subject)
    }

    /// Reports what the messages of a node bind it to. The disk is as it was when the node sent them. `subject` may
    /// have changed in the rest of the step.
    #[inline(never)]
    fn judge_claims(&mut self, node: NodeId, subject: &S) -> Verdict {
        for place in 0..self.unfinished.claims.len() {
            let claim = self.unfinished.claims[place];
            if let Claim::Promises(Promise::Log { term, index }) = claim {
                self.observer.acknowledged(&self.cluster, node, term, index, subject)?;
                self.cluster.view.nodes[node].acknowledged.made(term, index);
            } else {
                self.observer.claimed(&self.cluster, node, claim, subject)?;
            }
            self.cluster.view.makes_promises |= matches!(claim, Claim::Promises(_));
        }
        self.unfinished.claims.clear();
        Ok(())
    }
}
