//! Compares the state of a node before and after a step. Only two things need that: the trace of a recorded run, and
//! faults that wait for a leader to be elected or to commit. Most runs have neither, so this is kept apart from the
//! code that runs in every step.

use crate::base::NodeId;
use crate::model::plan::Moment;
use crate::simulator::subject::{AnyAdapter, AnyNode, LogEntry, Observation, Role, Shown};
use crate::simulator::trace::{Change, LogDetails, Source, StateChange};
use crate::simulator::world::Simulator;

/// Everything that a node shows, and the end of its log.
struct State {
    seen: Observation,
    /// The number of entries before `tail`. The step does not change them in the view.
    kept: usize,
    tail: Vec<LogEntry>,
}

/// What a node showed before a step.
pub(crate) struct Before {
    role: Role,
    commit_index: u64,
    /// `None` unless the run is recorded.
    state: Option<Box<State>>,
}

impl Simulator {
    /// Returns what `node` showed so far. Called before its step is recorded. `is_new_alarm` is true if the step has
    /// changed the node's deadline.
    #[inline(never)]
    pub(crate) fn remember(&mut self, node: NodeId, shown: &Shown, is_new_alarm: bool) -> Before {
        if is_new_alarm {
            self.trace.leads_to(Source::Alarm(node));
        }
        let seen = self.cluster.seen(node);
        let state = self.trace.is_recording().then(|| {
            let log = &self.cluster.view.nodes[node].log;
            let kept = shown.changed().map_or(u64::MAX, |now| unchanged_entries(seen, now));
            let kept = kept.min(log.len() as u64) as usize;
            Box::new(State { seen: *seen, kept, tail: log[kept..].to_vec() })
        });
        Before { role: seen.role, commit_index: seen.commit_index, state }
    }

    /// Records what the node is doing, if it says so and has not said the same before.
    pub(crate) fn tell_status(&mut self, node: NodeId, subject: &dyn AnyNode) {
        if self.trace.is_recording()
            && let Some(status) = subject.status()
            && self.hosts[node].status != status
        {
            self.hosts[node].status.clone_from(&status);
            self.trace.note_status(node, status);
        }
    }

    /// Called once the view has recorded the step. Adds what the step changed to the trace. `before` is what
    /// [`remember`](Self::remember) returned.
    #[inline(never)]
    pub(crate) fn tell_changes(&mut self, adapter: &dyn AnyAdapter, node: NodeId, before: &Before) {
        if let Some(before) = &before.state {
            self.note_changes(adapter, node, before, None);
        }
    }

    /// Like [`tell_changes`](Self::tell_changes), for a step that broke a rule. The view has only the part of the step
    /// before the violation, so this reads the state and the log from the node.
    #[cold]
    pub(crate) fn tell_failed_step(
        &mut self,
        adapter: &dyn AnyAdapter,
        node: NodeId,
        before: &Before,
        subject: &dyn AnyNode,
        shown: &Shown,
    ) {
        let Some(before) = &before.state else { return };
        let whole = [&self.cluster.view.nodes[node].log[..before.kept], &before.tail].concat();
        let before = &State { seen: before.seen, kept: 0, tail: whole };
        let now = shown.now.map(|now| {
            // Entries within the snapshot come from the committed log, or else from the node's earlier log.
            let entry = |index| match index <= now.snapshot_index {
                true => self.cluster.view.committed.at(index).or_else(|| before.tail.get(index as usize - 1).copied()),
                false => subject.log_entry(index),
            };
            State { seen: now, kept: 0, tail: (1..=now.last_index).map_while(entry).collect() }
        });
        self.note_changes(adapter, node, before, now.as_ref());
    }

    /// Adds the difference between two states to the trace. Without `now`, the later state is that of the view.
    fn note_changes(&mut self, adapter: &dyn AnyAdapter, node: NodeId, before: &State, now: Option<&State>) {
        let view = &self.cluster.view.nodes[node];
        let (seen, log) = now.map_or((&view.seen, &view.log), |now| (&now.seen, &now.tail));
        let change = StateChange::between(node, before.kept, (&before.seen, &before.tail), (seen, &log[before.kept..]));
        let changed_from = change.as_ref().and_then(|change| change.log_from);
        let entries = changed_from.map_or(&[][..], |from| &log[from as usize - 1..]).iter();
        let changed = changed_from.map(|from| (from, entries.clone().map(|entry| entry.term).collect()));
        let digests = entries.map(|entry| entry.digest).collect();
        if let Some(change) = change {
            self.trace.note_change(|| Change::State(change));
        }
        let reached = (seen.applied_index, adapter.disk(node).state().last_index);
        if changed.is_some() || self.hosts[node].shown_reached != reached {
            self.hosts[node].shown_reached = reached;
            self.trace.note_log(LogDetails { node, changed, digests, applied: reached.0, durable: reached.1 });
        }
    }

    /// Called after a step. Triggers the faults that wait for a leader to be elected or to commit.
    pub(crate) fn notice_leader(&mut self, node: NodeId, before: &Before) {
        let seen = self.cluster.seen(node);
        let leads = seen.role == Role::Leader;
        let is_new = before.role != Role::Leader;
        let commits = seen.commit_index > before.commit_index;
        if leads && is_new {
            self.notice(Moment::LeaderElected, node, node);
        }
        if leads && commits {
            self.notice(Moment::LeaderCommits, node, node);
        }
    }
}

/// A number of entries at the start of a node's log that the view keeps when the node shows `now` after `before`.
fn unchanged_entries(before: &Observation, now: &Observation) -> u64 {
    let changed = now.log_changed_from.map_or(u64::MAX, |from| from.saturating_sub(1));
    let replaced = if now.snapshot_index == before.snapshot_index {
        u64::MAX
    } else {
        before.commit_index.min(now.snapshot_index)
    };
    changed.min(replaced).min(before.last_index).min(now.last_index)
}
