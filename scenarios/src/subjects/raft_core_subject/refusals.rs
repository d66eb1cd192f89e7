//! A driver that errs. The core must refuse invalid settings and input, in whatever state it is, and change nothing.

use std::hash::Hasher;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Config, Entries, Input, InstallSnapshot, LogIndex, LogPosition,
    Message, NodeId, PreVote, Raft, Restored, RoleName, Round, Sequence, Snapshot, Term, Time, TimeoutNow,
};
use sim::checkers::About;
use sim::engine::Fingerprint;
use sim::{Choice, Outputs};

use super::RaftCore;
use crate::kv::Command;

pub(super) const REFUSALS: About =
    About { name: "refusals", property: "a server refuses invalid input with a reason, and stays as it was" };

/// No server of a run.
const STRANGER: NodeId = NodeId(99);

fn snapshot_at(last: LogPosition) -> Arc<Snapshot> {
    Arc::new(Snapshot { last, membership: Arc::default(), size: 1, checksum: 0 })
}

/// Tries to start with one mistake at a time. Describes the first one with which the core starts.
#[cold]
pub(super) fn check_start(config: &Config, restored: &Restored<Command>, jitter: &Choice) -> Option<String> {
    type Mistake = fn(&mut Config, &mut Restored<Command>);
    let mistakes: [Mistake; 11] = [
        |config, _| config.voters = vec![STRANGER; 2],
        |config, _| *config = Config { learners: vec![STRANGER], ..Config::joining(config.id) },
        |config, _| config.heartbeat_interval = Duration::ZERO,
        |config, _| config.heartbeat_interval = config.election_timeout.start,
        |config, _| config.election_timeout.end = config.election_timeout.start,
        |config, _| config.lease_clock_drift_ppm = Some(1_000_000),
        |config, _| (config.lease_clock_drift_ppm, config.check_quorum) = (Some(0), false),
        |config, _| config.max_appends_in_flight = 0,
        |_, disk| disk.base.index = LogIndex(u64::MAX),
        |_, disk| disk.base.term.0 = disk.term_and_vote.term.0 + 1,
        |_, disk| disk.staged = Some((snapshot_at(disk.base), 2)),
    ];
    for mistake in mistakes {
        let (mut config, mut disk) = (config.clone(), restored.clone());
        mistake(&mut config, &mut disk);
        if !Raft::new(&config, disk.clone(), Time(0), jitter.clone()).is_err_and(|error| !error.to_string().is_empty())
        {
            return Some(format!("it would start with invalid {config:?} and {disk:?}"));
        }
    }
    None
}

/// Gives the core inputs that are invalid in its state. `last_write` is the last one that it has requested.
#[cold]
pub(super) fn check(
    raft: &mut Raft<Command, Choice>,
    now: Time,
    last_write: Sequence,
    out: &mut impl Outputs<RaftCore>,
) {
    let fingerprint = |raft: &Raft<Command, Choice>| {
        let mut fingerprint = Fingerprint::default();
        raft.fingerprint(&mut fingerprint);
        fingerprint.finish()
    };
    if !out.is_checked(REFUSALS.name) {
        return;
    }
    let (before, mut effects) = (fingerprint(raft), Vec::new());
    for input in invalid_inputs(raft, last_write) {
        if !raft.step(now, input.clone(), &mut effects).is_err_and(|error| !error.to_string().is_empty()) {
            return out.violate(REFUSALS.name, format!("it accepts {input:?}"));
        }
    }
    if !effects.is_empty() || fingerprint(raft) != before {
        out.violate(REFUSALS.name, "input that it has refused had an effect".to_owned());
    }
}

fn invalid_inputs(raft: &Raft<Command, Choice>, last_write: Sequence) -> Vec<Input<Command>> {
    let (term, later, beyond) = (raft.term(), Term(raft.term().0 + 1), raft.log().last_index().next());
    let (round, leader_commit) = (Round(0), beyond);
    let append =
        |prev| AppendEntries { term: later, attempt: 0, round, prev, entries: Entries::empty(), leader_commit };
    let last = LogPosition { index: beyond, term: later };
    let part = |term| InstallSnapshot { term, round, snapshot: snapshot_at(last), offset: 0, data: [0].into() };
    let mut messages = vec![
        Message::TimeoutNow(TimeoutNow { term: Term(u64::MAX) }),
        Message::PreVote(PreVote { term: later, last, priority: 0 }),
        Message::AppendEntries(append(LogPosition { index: LogIndex(u64::MAX), term })),
        Message::AppendEntries(append(LogPosition { index: beyond, term: Term(later.0 + 1) })),
        Message::InstallSnapshot(part(later)),
        Message::InstallSnapshot(part(term)),
    ];
    if raft.role() == RoleName::Leader {
        let reply = |round, outcome| Message::AppendEntriesReply(AppendEntriesReply { term, round, outcome });
        messages.push(reply(round, AppendOutcome::Accepted { match_index: beyond }));
        messages.push(reply(Round(u64::MAX), AppendOutcome::Heard));
    }
    let others = [
        Input::Receive { from: raft.id(), message: Message::TimeoutNow(TimeoutNow { term: later }) },
        Input::Persisted { sequence: Sequence(last_write.0 + 1) },
        Input::SnapshotTaken { last_index: raft.last_applied().next(), size: 0, checksum: 0 },
        Input::SnapshotChunkLoaded {
            to: STRANGER,
            snapshot: snapshot_at(last).id(),
            offset: 1,
            data: Some([0].into()),
        },
    ];
    messages.into_iter().map(|message| Input::Receive { from: STRANGER, message }).chain(others).collect()
}
