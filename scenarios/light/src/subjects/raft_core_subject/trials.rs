//! Gives a copy of a leader the inputs that its contract allows, but that the simulated server never makes: batches of
//! proposals, and late news about an earlier snapshot.

use raft_core::{
    Effect, Flow, Input, InstallSnapshotReply, Message, NodeId, ProposalId, Raft, Round, SnapshotId, Time,
};
use sim::Choice;

use super::expectations::progress_of;
use super::limits::Limits;
use crate::kv::Command;

type Core = Raft<Command, Choice>;

/// A batch is tried after one in this many proposals that a leader takes.
const BATCH_EVERY: u64 = 16;
/// The number of proposals in it. They are more than the smaller limits for uncommitted bytes allow.
const BATCH: u64 = 8;

/// The trials of one server.
#[derive(Clone, Debug, Default)]
pub(super) struct Trials {
    /// The snapshot that the server has last sent a part of.
    sent: Option<SnapshotId>,
}

impl Trials {
    /// Called after `raft` has made a step with `input`, and `limits` has checked it.
    ///
    /// # Errors
    /// What a copy of `raft` does wrong.
    pub(super) fn after_step(
        &mut self,
        raft: &Core,
        limits: &Limits,
        now: Time,
        input: &Input<Command>,
        effects: &[Effect<Command>],
    ) -> Result<(), String> {
        if let Input::Propose { command, .. } = input
            && raft.log().last_index().0.is_multiple_of(BATCH_EVERY)
            && effects.iter().any(|effect| matches!(effect, Effect::Persist(_)))
        {
            try_batch(raft, limits.clone(), now, *command)?;
        }
        for effect in effects {
            if let Effect::LoadSnapshotChunk { to, snapshot, .. } = effect
                && let Some(earlier) = self.sent.replace(*snapshot).filter(|earlier| earlier != snapshot)
            {
                try_late_news(raft, now, *to, earlier)?;
            }
        }
        Ok(())
    }
}

/// A batch must keep to the limits, and change the log like the same proposals one by one.
fn try_batch(raft: &Core, mut limits: Limits, now: Time, command: Command) -> Result<(), String> {
    let proposals: Vec<_> = (0..BATCH).map(|number| (ProposalId(u64::MAX - BATCH + number), command)).collect();
    let (mut single, mut batched) = (raft.clone(), raft.clone());
    let mut expected = Vec::new();
    for (id, command) in proposals.iter().copied() {
        expected.extend(step(&mut single, now, Input::Propose { id, command })?);
    }
    let input = Input::ProposeAll { proposals };
    let effects = step(&mut batched, now, input.clone())?;
    limits.after_step(&batched, &input, &effects)?;
    let [expected, found] = [(single, expected), (batched, effects)].map(|(after, effects)| Taken {
        entries: after.log().last_index().0 - raft.log().last_index().0,
        written: effects.iter().map(entries_written).sum(),
        refused: effects.iter().filter(|effect| matches!(effect, Effect::ProposalOutcome { .. })).count(),
    });
    if found != expected {
        return Err(format!("it would treat {BATCH} proposals differently in one batch: {found:?}, not {expected:?}"));
    }
    Ok(())
}

/// What a leader has made of some proposals.
#[derive(PartialEq, Eq, Debug)]
struct Taken {
    entries: u64,
    written: usize,
    refused: usize,
}

fn entries_written(effect: &Effect<Command>) -> usize {
    let Effect::Persist(write) = effect else { return 0 };
    write.log.as_ref().map_or(0, |log| log.entries.len())
}

/// A chunk or a reply that belongs to the `earlier` snapshot must not affect the one that `to` gets now.
fn try_late_news(raft: &Core, now: Time, to: NodeId, earlier: SnapshotId) -> Result<(), String> {
    let Some(before) = transfer_to(raft, to).filter(|(current, _)| *current != earlier) else { return Ok(()) };
    let mut copy = raft.clone();
    let loaded = Input::SnapshotChunkLoaded { to, snapshot: earlier, offset: 0, data: Some([0].into()) };
    let is_part =
        |effect: &Effect<Command>| matches!(effect, Effect::Send { message: Message::InstallSnapshot(_), .. });
    if step(&mut copy, now, loaded)?.iter().any(is_part) {
        return Err(format!("it would send {to:?} a chunk of an earlier snapshot that is loaded late"));
    }
    let reply = InstallSnapshotReply { term: raft.term(), round: Round(0), snapshot: earlier, received: 1 };
    step(&mut copy, now, Input::Receive { from: to, message: Message::InstallSnapshotReply(reply) })?;
    if transfer_to(&copy, to) != Some(before) {
        return Err(format!("it would count a late reply of {to:?} about an earlier snapshot"));
    }
    Ok(())
}

/// The snapshot that `to` is getting, and how many of its bytes are acknowledged.
fn transfer_to(raft: &Core, to: NodeId) -> Option<(SnapshotId, u64)> {
    let Flow::Snapshot(transfer) = progress_of(raft, to)?.flow() else { return None };
    Some((transfer.snapshot().id(), transfer.acknowledged_bytes()))
}

fn step(raft: &mut Core, now: Time, input: Input<Command>) -> Result<Vec<Effect<Command>>, String> {
    let mut effects = Vec::new();
    raft.step(now, input, &mut effects).map_err(|error| format!("it would refuse a valid input: {error}"))?;
    Ok(effects)
}
