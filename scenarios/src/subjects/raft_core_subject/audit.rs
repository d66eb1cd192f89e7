//! The subject's own checkers. They need the core's inputs and effects, which the simulator does not see. Some take time, so
//! only some starts of a server have them. They never change what a server does.

use raft_core::{Config, Effect, Input, InputError, Raft, Restored, RoleName, Time};
use sim::checkers::{
    About, CALM, CHANGES_END, HUNG_DISKS, LATER_TERMS, LEADER_DUTIES, MEMBERS_SERVE, SPLIT_VOTES, STRANDED_REQUESTS,
};
use sim::{Choice, Outputs, Setup};

use super::RaftCore;
use super::disk_handovers::DiskHandovers;
use super::expectations::Expectation;
use super::limits::Limits;
use super::open_proposals::OpenProposals;
use super::open_reads::OpenReads;
use super::refusals::REFUSALS;
use super::settings::Settings;
use super::shadow::Shadow;
use super::snapshot_rate::SnapshotRate;
use crate::kv::Command;

const FOLLOWERS: About = About {
    name: "followers",
    property: "a leader counts exactly the replies of its term as contact, promotes a learner that has its whole log, \
               keeps its snapshots apart, and lets their transfers resume",
};
const DISK_HANDOVERS: About = About {
    name: "disk_handovers",
    property: "a leader hands over by itself only if a write hangs, and steps down if that fails",
};
const LAST_OUTCOMES: About = About {
    name: "last_outcomes",
    property: "a read ends within two election timeouts, and a deposed leader ends its proposals within ten, or at \
               once if it leaves after its removal",
};
pub(super) const CONFIGURED: About = About {
    name: "configured",
    property: "a server keeps to its settings for flow control, snapshot rates, compaction and priorities, and names \
               the snapshots that a restart or a transfer needs",
};
const LARGE_NUMBERS: About = About {
    name: "large_numbers",
    property: "a server behaves the same if its terms, indexes and clock start just below a limit such as 2^32",
};

/// The checkers of `sim` that a subject must ask for.
const ASKED: [About; 8] =
    [LEADER_DUTIES, STRANDED_REQUESTS, MEMBERS_SERVE, CHANGES_END, SPLIT_VOTES, LATER_TERMS, HUNG_DISKS, CALM];
const OWN: [About; 6] = [FOLLOWERS, DISK_HANDOVERS, LAST_OUTCOMES, CONFIGURED, LARGE_NUMBERS, REFUSALS];

pub(super) const CHECKERS: &[About] = &{
    let mut all = [FOLLOWERS; ASKED.len() + OWN.len()];
    let (asked, own) = all.split_at_mut(ASKED.len());
    asked.copy_from_slice(&ASKED);
    own.copy_from_slice(&OWN);
    all
};

/// True for one start in five. `jitter` is a copy of the core's random numbers, so the core keeps them. The remainder is
/// independent of the timeout that the core makes of the first one.
pub(super) fn is_costly_start(jitter: &mut Choice) -> bool {
    jitter.below(u64::MAX).is_multiple_of(5)
}

/// The checks of one server, from a start to the next crash.
#[derive(Clone, Debug)]
pub(super) struct Audit {
    handovers: DiskHandovers,
    proposals: OpenProposals,
    costly: Option<Box<Costly>>,
    /// Only after a restart. Without the costly checks, it ends once its indexes have passed their limit.
    shadow: Option<Box<Shadow>>,
}

/// The checks that only some starts have.
#[derive(Clone, Debug)]
struct Costly {
    /// The latest time so far. A clock may be set back.
    now: Time,
    limits: Limits,
    rate: SnapshotRate,
    reads: OpenReads,
}

impl Costly {
    #[inline(never)]
    fn after_step(
        &mut self,
        raft: &Raft<Command, Choice>,
        effects: &[Effect<Command>],
        out: &mut impl Outputs<RaftCore>,
    ) {
        let Self { now, limits, rate, reads } = self;
        report(CONFIGURED, limits.after_step(raft, effects).and(rate.after_step(raft.term(), *now, effects)), out);
        report(LAST_OUTCOMES, reads.after_step(*now, effects), out);
    }
}

#[inline]
fn report(checker: About, result: Result<(), String>, out: &mut impl Outputs<RaftCore>) {
    if let Err(problem) = result {
        out.violate(checker.name, problem);
    }
}

impl Audit {
    /// Draws the checks of a server that starts from `restored`.
    ///
    /// # Errors
    /// If the core does not start with large numbers.
    pub(super) fn draw(
        setup: &Setup<'_, Settings>,
        config: &Config,
        restored: &Restored<Command>,
        now: Time,
    ) -> Result<Box<Self>, String> {
        let mut choice = setup.jitter.clone();
        let is_costly = is_costly_start(&mut choice);
        let (limits, rate, reads) = (Limits::new, SnapshotRate::new, OpenReads::new);
        let costly = is_costly
            .then(|| Box::new(Costly { now, limits: limits(config), rate: rate(config), reads: reads(config) }));
        // Only a log that is compacted can have large indexes.
        let may_shift = restored.term_and_vote.term.0 > 0 && setup.settings.snapshots.is_some();
        let has_shadow = may_shift && (is_costly || restored.base.index.0 > 0);
        let start = || Shadow::start(config, restored.clone(), now, setup.jitter.clone(), &mut choice).map(Box::new);
        let shadow = has_shadow.then(start).transpose()?;
        Ok(Box::new(Self {
            handovers: DiskHandovers::new(config, now),
            proposals: OpenProposals::new(config),
            costly,
            shadow,
        }))
    }

    /// False if all these checks are switched off.
    pub(super) fn is_needed(out: &impl Outputs<RaftCore>) -> bool {
        OWN.iter().any(|checker| out.is_checked(checker.name))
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
        let expectation = if raft.role() == RoleName::Leader { Expectation::of(raft, &input) } else { None };
        self.handovers.before_step(raft, &input);
        self.proposals.before_step(&input);
        if let Some(costly) = &mut self.costly {
            costly.now = costly.now.max(now);
            costly.limits.before_step(raft, &input);
            costly.reads.before_step(costly.now, &input);
        }
        if self.shadow.is_some() {
            self.step_with_shadow(raft, now, input, effects, out)?;
        } else {
            raft.step(now, input, effects)?;
            self.check_costly(raft, effects, out);
        }
        if let Some(expectation) = expectation {
            report(FOLLOWERS, expectation.check(raft, now, effects), out);
        }
        report(DISK_HANDOVERS, self.handovers.after_step(raft, now, effects), out);
        report(LAST_OUTCOMES, self.proposals.after_step(raft, now, effects), out);
        Ok(())
    }

    /// Called when the driver has accepted or refused a snapshot, with the `effects` of that.
    pub(super) fn after_snapshot_check(
        &mut self,
        raft: &Raft<Command, Choice>,
        now: Time,
        is_sound: bool,
        effects: &[Effect<Command>],
        out: &mut impl Outputs<RaftCore>,
    ) {
        report(DISK_HANDOVERS, self.handovers.after_step(raft, now, effects), out);
        if let Some(shadow) = &mut self.shadow {
            shadow.end_check(now, is_sound);
        }
    }

    #[inline(always)]
    fn check_costly(
        &mut self,
        raft: &Raft<Command, Choice>,
        effects: &[Effect<Command>],
        out: &mut impl Outputs<RaftCore>,
    ) {
        if let Some(costly) = &mut self.costly {
            costly.after_step(raft, effects, out);
        }
    }

    #[inline(never)]
    fn step_with_shadow(
        &mut self,
        raft: &mut Raft<Command, Choice>,
        now: Time,
        input: Input<Command>,
        effects: &mut Vec<Effect<Command>>,
        out: &mut impl Outputs<RaftCore>,
    ) -> Result<(), InputError> {
        raft.step(now, input.clone(), effects)?;
        self.check_costly(raft, effects, out);
        if let Some(shadow) = &mut self.shadow
            && let Err(problem) = shadow.follow(raft, now, input, effects, |feature| out.exercised(feature as u8))
        {
            self.shadow = None;
            out.violate(LARGE_NUMBERS.name, problem);
        }
        // A wrong comparison of indexes shows only while the limit lies between them, which is brief. So every restart
        // has a shadow for that time.
        self.shadow.take_if(|shadow| shadow.is_done() || self.costly.is_none() && shadow.has_applied_index_limit());
        Ok(())
    }
}
