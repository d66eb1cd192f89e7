//! Checks that need the core's own inputs and effects, which the simulator does not see. Most take time, so only some
//! starts of a server have them. They never change what a server does.

use raft_core::{Config, Effect, Input, InputError, Raft, Time};
use sim::{Choice, Disk, Outputs, Setup};

use super::disk_handovers::DiskHandovers;
use super::expectations::Expectation;
use super::forwarded_reads::ForwardedReads;
use super::heartbeats::Heartbeats;
use super::leader_duties::LeaderDuties;
use super::limits::Limits;
use super::open_proposals::OpenProposals;
use super::shadow::Shadow;
use super::snapshot_rate::SnapshotRate;
use super::trials::Trials;
use super::{RaftCore, RaftDisk, Settings};
use crate::kv::Command;

/// One in this many starts has the costly checks.
const ONE_IN: u64 = 5;

/// The checks of one server, from a start to the next crash.
#[derive(Clone, Debug)]
pub(super) struct Audit {
    duties: LeaderDuties,
    handovers: DiskHandovers,
    proposals: OpenProposals,
    reads: ForwardedReads,
    costly: Option<Box<CostlyChecks>>,
    /// Only after a restart. Without the costly checks, it ends once its indexes have passed their limit.
    shadow: Option<Box<Shadow>>,
}

#[derive(Clone, Debug)]
struct CostlyChecks {
    limits: Limits,
    rate: SnapshotRate,
    heartbeats: Heartbeats,
    trials: Trials,
}

impl Audit {
    /// Draws the checks of this start. Clusters without snapshots have none: their indexes cannot be large, and the
    /// benchmark and exhaustive searches, which must be fast, are among them.
    ///
    /// # Errors
    /// If the core does not start with large numbers.
    pub(super) fn draw(
        setup: &Setup<'_, Settings>,
        config: &Config,
        disk: &RaftDisk,
    ) -> Result<Option<Box<Self>>, String> {
        if setup.settings.snapshots.is_none() {
            return Ok(None);
        }
        // A copy leaves the core its numbers. The remainder is independent of the timeout that the core makes of this one.
        let (mut choice, now) = (setup.jitter.clone(), Time(setup.now_ns));
        let costly = choice.below(u64::MAX).is_multiple_of(ONE_IN).then(|| Box::new(CostlyChecks::new(config, now)));
        let is_restart = disk.term_and_vote().is_some_and(|durable| durable.term > 0);
        let has_shadow = is_restart && (costly.is_some() || disk.snapshot_index() > 0);
        let start = || Shadow::start(config, disk.restored(), now, setup.jitter.clone(), &mut choice).map(Box::new);
        let shadow = has_shadow.then(start).transpose()?;
        let (duties, handovers) = (LeaderDuties::default(), DiskHandovers::new(config, now));
        let (proposals, reads) = (OpenProposals::default(), ForwardedReads::default());
        Ok(Some(Box::new(Self { duties, handovers, proposals, reads, costly, shadow })))
    }

    /// Calls [`Raft::step`], and fails the run if a check does not hold. `effects` must be empty.
    #[inline(never)]
    pub(super) fn step(
        &mut self,
        raft: &mut Raft<Command, Choice>,
        now: Time,
        input: Input<Command>,
        effects: &mut Vec<Effect<Command>>,
        out: &mut impl Outputs<RaftCore>,
    ) -> Result<(), InputError> {
        let is_timer = matches!(input, Input::DeadlineReached);
        let expectation = Expectation::of(raft, &input);
        self.reads.before_step(raft, &input);
        self.handovers.before_step(raft, &input);
        self.proposals.before_step(&input);
        if self.costly.is_none() && self.shadow.is_none() {
            raft.step(now, input, effects)?;
        } else {
            self.costly_step(raft, now, input, effects, out)?;
        }
        let result = expectation.map_or(Ok(()), |expectation| expectation.check(raft, now));
        let result = result.and_then(|()| self.reads.after_step(raft, effects));
        let result = result.and_then(|()| self.handovers.after_step(raft, now, effects));
        let result = result.and_then(|()| self.proposals.after_step(raft, is_timer, effects));
        if let Err(problem) = result.and_then(|()| self.duties.after_step(raft, now, is_timer, effects)) {
            out.stop(problem);
        }
        Ok(())
    }

    #[cold]
    fn costly_step(
        &mut self,
        raft: &mut Raft<Command, Choice>,
        now: Time,
        input: Input<Command>,
        effects: &mut Vec<Effect<Command>>,
        out: &mut impl Outputs<RaftCore>,
    ) -> Result<(), InputError> {
        if let Some(costly) = &mut self.costly {
            costly.limits.before_step(raft);
        }
        raft.step(now, input.clone(), effects)?;
        let mut result = self.costly.as_mut().map_or(Ok(()), |costly| costly.after_step(raft, now, &input, effects));
        if let Some(shadow) = self.shadow.as_mut().filter(|_| result.is_ok()) {
            result = shadow.follow(raft, now, input, effects, |feature| out.exercised(feature as u8));
        }
        if let Err(problem) = result {
            // The shadow may have missed this step. Its next report would hide the cause.
            self.shadow = None;
            out.stop(problem);
        }
        // A wrong comparison of indexes shows only while the limit lies between them, which is brief. So every restart
        // has a shadow for that time.
        self.shadow.take_if(|shadow| self.costly.is_none() && shadow.has_applied_index_limit());
        Ok(())
    }
}

impl CostlyChecks {
    fn new(config: &Config, now: Time) -> Self {
        Self {
            limits: Limits::new(config),
            rate: SnapshotRate::new(config, now),
            heartbeats: Heartbeats::new(config, now),
            trials: Trials::default(),
        }
    }

    fn after_step(
        &mut self,
        raft: &Raft<Command, Choice>,
        now: Time,
        input: &Input<Command>,
        effects: &[Effect<Command>],
    ) -> Result<(), String> {
        self.limits.after_step(raft, input, effects)?;
        self.rate.after_step(now, effects)?;
        self.heartbeats.after_step(raft, now, effects)?;
        self.trials.after_step(raft, &self.limits, now, input, effects)
    }
}
