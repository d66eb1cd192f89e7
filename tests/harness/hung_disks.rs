//! A leader notices that its disk hangs only when it must write its log. So the healed phase must send it a write, even if
//! the subject does not say which of its commands are writes.

use raft_core::{Persist, Sequence};
use scenarios::subjects::raft_core_subject::{RaftCore, Settings, Write};
use sim::plan::Outside;
use sim::subject::{Observation, PassedOn};
use sim::{Choice, Clients, Input, LogEntry, Network, Outputs, Plan, Setup, Subject};

use crate::harness::healed::{FAULTS_END_NS, MS, TIMEOUTS_MS, healed, plan};

/// `raft-core` without [`Subject::access`]. If `TIDIES`, the leader begins a write of its own when the faults end. Like that of a
/// snapshot, this write holds up no client.
#[derive(Clone, Debug)]
struct Reticent<const TIDIES: bool> {
    raft: RaftCore,
    has_begun: bool,
    is_writing: bool,
}

impl<const TIDIES: bool> Subject for Reticent<TIDIES> {
    type Settings = Settings;
    type Message = <RaftCore as Subject>::Message;
    type Command = <RaftCore as Subject>::Command;
    type Answer = <RaftCore as Subject>::Answer;
    type Disk = <RaftCore as Subject>::Disk;

    const NAME: &'static str = "raft-core that does not say which commands write";
    const MESSAGE_KINDS: &'static [&'static str] = RaftCore::MESSAGE_KINDS;

    fn start(setup: Setup<'_, Settings>, disk: &Self::Disk) -> Result<Self, String> {
        Ok(Self { raft: RaftCore::start(setup, disk)?, has_begun: false, is_writing: false })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        // There were no clients, so no write of the Raft comes before this one.
        if TIDIES && !self.has_begun && now_ns > FAULTS_END_NS && self.raft.is_leader() {
            (self.has_begun, self.is_writing) = (true, true);
            out.write(Write::Persist(Persist {
                sequence: Sequence(0),
                term_and_vote: None,
                snapshot: None,
                log: None,
            }));
        } else if matches!(input, Input::Written) && std::mem::take(&mut self.is_writing) {
            return;
        }
        self.raft.step(now_ns, input.handed_on(), &mut PassedOn::<Self, _>::new(out));
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.raft.deadline_ns()
    }

    fn message_kind(message: &Self::Message) -> u8 {
        RaftCore::message_kind(message)
    }

    fn draw_command(settings: &Settings, client: u16, number: u32, choice: &mut Choice) -> Self::Command {
        RaftCore::draw_command(settings, client, number, choice)
    }

    fn command_digest(command: &Self::Command) -> u64 {
        RaftCore::command_digest(command)
    }

    fn observe(&mut self) -> Option<Observation> {
        self.raft.observe()
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.raft.log_entry(index)
    }
}

fn assert_recovers<S: Subject<Settings = Settings>>() {
    let settings = Settings { election_timeout_ms: TIMEOUTS_MS, heartbeat_ms: 40, reads: true, ..Settings::default() };
    let plan = Plan {
        network: Network { latency_ns: (MS, 5 * MS), ..Network::default() },
        clients: Clients::Closed { count: 0, think_ns: (MS, MS), timeout_ns: 300 * MS },
        ..plan(3, settings, &[Outside::HungDisk])
    };
    let mut hung = 0;
    for seed in 0..80 {
        let (world, words) = healed::<S>(plan.clone(), seed);
        assert_eq!(world.failure(), None, "seed {seed}: {words}");
        hung += u64::from(words.contains("HungDisk"));
    }
    assert!(hung > 30, "{hung} of 80 runs have a hung disk");
}

#[test]
fn a_leader_with_a_hung_disk_gets_a_write_even_if_the_first_probe_only_reads() {
    assert_recovers::<Reticent<false>>();
}

#[test]
fn a_leader_whose_disk_hangs_in_a_snapshot_gets_a_write_too() {
    assert_recovers::<Reticent<true>>();
}
