//! What the contract of `raft-core` allows a driver to do, beyond the simplest way. Each start of a server draws its habits.

use std::collections::VecDeque;

use raft_core::{Config, Input, LogPosition, ProposalId, Raft, Restored, Sequence, Time};
use sim::{Choice, NodeId, Setup};

use super::audit::is_costly_start;
use super::features::Feature;
use super::ids::core_id;
use super::late_answers::LateAnswers;
use super::settings::Settings;
use super::shared_id::SharedId;
use super::snapshot_faults::Unreadable;
use crate::kv::Command;

/// One deadline in so many comes with hints.
const HINT_EVERY: usize = 16;

#[derive(Clone, Debug, Default)]
pub(super) struct Habits {
    /// Once, at a fault point, it gives the core invalid settings or input.
    may_err: bool,
    /// It collects proposals while its disk is busy, and gives them to the core together.
    batches: bool,
    batch: Vec<(ProposalId, Command)>,
    pub(super) shared_id: Option<Box<SharedId>>,
    pub(super) late: Option<Box<LateAnswers>>,
    pub(super) unreadable: Unreadable,
    /// It gives the core inputs that are never needed. This counts its deadlines.
    hints: Option<usize>,
    /// Its disk drops compacted entries one snapshot late.
    pub(super) compacts_late: bool,
    /// Its state machine goes on from its last stored state, even if the core was never told of that snapshot.
    pub(super) remembers_state: bool,
    /// The time on the machine's clock at which the core's clock shows 0.
    pub(super) origin_ns: u64,
}

impl Habits {
    /// Draws the habits of a start. They also change `config`, and what the driver makes of its disk.
    ///
    /// Clusters without snapshots have none, so the benchmark and exhaustive searches keep the simplest driver.
    pub(super) fn draw(setup: &Setup<'_, Settings>, config: &mut Config, restored: &mut Restored<Command>) -> Self {
        if setup.settings.snapshots.is_none() {
            return Self::default();
        }
        // A copy leaves the core its numbers. Only remainders are used, since they are independent of its timeouts.
        let mut choice = setup.jitter.clone();
        // The starts with batches are those with the costly checks, which know the limits of a batch.
        let batches = is_costly_start(&mut choice);
        let random = choice.below(u64::MAX);
        config.priority *= [1, 2, 3, u32::MAX][random as usize % 4];
        add_learners(setup, config);
        let mut one_in = |count: u64| choice.below(u64::MAX) % count == 1;
        change_disk(restored, &mut one_in);
        let habits = Self {
            may_err: true,
            batches,
            batch: Vec::new(),
            shared_id: (one_in(5) && !batches).then(Box::default),
            // The costly checks also know the limits that late loads could break.
            late: (one_in(4) || batches && !one_in(3)).then(|| Box::new(LateAnswers::new(config, random))),
            unreadable: Unreadable { loses_earlier: one_in(4), snapshot: None },
            // A hint makes the leader send again, which the costly checks would count against its limits.
            hints: (one_in(4) && !batches).then_some(0),
            compacts_late: one_in(4),
            remembers_state: one_in(2),
            origin_ns: if one_in(2) { setup.now_ns } else { 0 },
        };
        Feature::HighPriority.count_if(config.priority > 1);
        Feature::LargestLimits.count_if(config.max_bytes_in_flight == u64::MAX);
        Feature::NewClockOrigin.count_if(habits.origin_ns > 0 && restored.term_and_vote.term.0 > 0);
        habits
    }

    /// Called at the start, and at each deadline.
    #[inline]
    pub(super) fn errs(&mut self) -> bool {
        let errs = self.may_err && sim::buggify("invalid input");
        self.may_err &= !errs;
        errs
    }

    /// Returns the id under which the core gets a proposal, or `None` if it waits for the next batch.
    #[inline]
    pub(super) fn propose(
        &mut self,
        raft: &Raft<Command, Choice>,
        id: ProposalId,
        command: Command,
        is_writing: bool,
    ) -> Option<ProposalId> {
        if self.batches && (is_writing || !self.batch.is_empty()) {
            self.batch.push((id, command));
            return None;
        }
        Some(self.shared_id.as_mut().map_or(id, |shared| shared.share(raft, id)))
    }

    /// Called when a write is complete, and at each deadline.
    #[inline]
    pub(super) fn take_batch(&mut self) -> Option<Input<Command>> {
        (!self.batch.is_empty()).then(|| Input::ProposeAll { proposals: std::mem::take(&mut self.batch) })
    }

    /// Called when a read arrives. A timer that ticks at a fixed rate may wake the core long before its deadline.
    pub(super) fn tick_early(&self, raft: &Raft<Command, Choice>, now: Time, inputs: &mut VecDeque<Input<Command>>) {
        if self.hints.is_some() && raft.next_deadline().is_some_and(|deadline| now < deadline) {
            inputs.push_back(Input::DeadlineReached);
        }
    }

    /// Called at each deadline. Now and then it reports a member as unreachable, and the `reported` write once more,
    /// and proposes nothing.
    #[inline]
    pub(super) fn hint(
        &mut self,
        raft: &Raft<Command, Choice>,
        reported: Sequence,
        inputs: &mut VecDeque<Input<Command>>,
    ) {
        let Some(deadlines) = &mut self.hints else { return };
        *deadlines += 1;
        // A slow link cannot carry all that false hints make a leader send again.
        if deadlines.is_multiple_of(HINT_EVERY) && !sim::__private::has_slow_link() {
            let place = *deadlines / HINT_EVERY % raft.progress().count().max(1);
            inputs.extend(raft.progress().nth(place).map(|(peer, _)| Input::PeerUnreachable { peer }));
            inputs.extend([Input::Persisted { sequence: reported }, Input::ProposeAll { proposals: Vec::new() }]);
            Feature::EmptyBatch.count_if(true);
        }
    }
}

/// In some runs, the cluster begins with all nodes that do not vote as its learners.
fn add_learners(setup: &Setup<'_, Settings>, config: &mut Config) {
    if sim::knob("likeness of the first members", false, true) {
        let (voters, learners): (Vec<_>, Vec<_>) = NodeId::all(setup.nodes).partition(|it| setup.members.contains(*it));
        [config.voters, config.learners] = [voters, learners].map(|nodes| nodes.into_iter().map(core_id).collect());
        Feature::FirstLearners.count_if(!config.learners.is_empty());
    }
}

/// May drop some or all of a snapshot that was on its way, and the entries that the latest snapshot contains.
fn change_disk(restored: &mut Restored<Command>, one_in: &mut dyn FnMut(u64) -> bool) {
    let (loses_all, loses_half, drops_trailing) = (one_in(2), one_in(2), one_in(3));
    restored.staged.take_if(|_| loses_all);
    if let Some((_, received)) = restored.staged.as_mut().filter(|_| loses_half) {
        *received /= 2;
    }
    let last = restored.snapshot.as_ref().map_or(LogPosition::ORIGIN, |snapshot| snapshot.last);
    let trailing = last.index.0.saturating_sub(restored.base.index.0) as usize;
    if drops_trailing && (1..=restored.entries.len()).contains(&trailing) {
        restored.entries.drain(..trailing);
        restored.base = last;
        Feature::LaterBase.count_if(true);
    }
}
