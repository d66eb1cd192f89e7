//! `raft-core` as a server that calls `fsync` inside its steps, under [`Synchronous`].

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::linearizability::{Access, Outcome};
use sim::subject::{Claim, Membership, Observation, PassedOn};
use sim::{Choice, Disk, Input, LogEntry, NodeId, Outputs, RequestId, Response, Setup, Subject, Synchronous, run_plan};

/// Tells the core within the step that its writes are durable.
struct InStep(RaftCore);

/// Passes everything on, and counts the writes.
struct Counted<'a, O> {
    outputs: PassedOn<'a, InStep, O>,
    writes: u32,
}

impl<O: Outputs<InStep>> Outputs<RaftCore> for Counted<'_, O> {
    fn send(&mut self, to: NodeId, message: <RaftCore as Subject>::Message) {
        Outputs::<RaftCore>::send(&mut self.outputs, to, message);
    }

    fn write(&mut self, write: <<RaftCore as Subject>::Disk as Disk>::Write) {
        self.writes += 1;
        Outputs::<RaftCore>::write(&mut self.outputs, write);
    }

    fn respond(&mut self, id: RequestId, response: Response<<RaftCore as Subject>::Answer>) {
        Outputs::<RaftCore>::respond(&mut self.outputs, id, response);
    }

    fn give_up(&mut self, id: RequestId) {
        Outputs::<RaftCore>::give_up(&mut self.outputs, id);
    }

    fn end_operation(&mut self) {
        Outputs::<RaftCore>::end_operation(&mut self.outputs);
    }

    fn exercised(&mut self, feature: u8) {
        Outputs::<RaftCore>::exercised(&mut self.outputs, feature);
    }

    fn refuse(&mut self, reason: String) {
        Outputs::<RaftCore>::refuse(&mut self.outputs, reason);
    }

    fn stop(&mut self, reason: String) {
        Outputs::<RaftCore>::stop(&mut self.outputs, reason);
    }
}

impl Subject for InStep {
    type Settings = <RaftCore as Subject>::Settings;
    type Message = <RaftCore as Subject>::Message;
    type Command = <RaftCore as Subject>::Command;
    type Answer = <RaftCore as Subject>::Answer;
    type Disk = <RaftCore as Subject>::Disk;

    const NAME: &'static str = "raft-core-in-step";
    const MESSAGE_KINDS: &'static [&'static str] = RaftCore::MESSAGE_KINDS;
    const FEATURES: &'static [&'static str] = RaftCore::FEATURES;

    fn start(setup: Setup<'_, Self::Settings>, disk: &Self::Disk) -> Result<Self, String> {
        RaftCore::start(setup, disk).map(Self)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let mut counted = Counted { outputs: PassedOn::new(out), writes: 0 };
        self.0.step(now_ns, input.handed_on(), &mut counted);
        while counted.writes > 0 {
            counted.writes -= 1;
            self.0.step(now_ns, Input::Written, &mut counted);
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.0.deadline_ns()
    }

    fn message_kind(message: &Self::Message) -> u8 {
        RaftCore::message_kind(message)
    }

    fn draw_command(settings: &Self::Settings, client: u16, number: u32, choice: &mut Choice) -> Self::Command {
        RaftCore::draw_command(settings, client, number, choice)
    }

    fn command_digest(command: &Self::Command) -> u64 {
        RaftCore::command_digest(command)
    }

    fn access(command: &Self::Command) -> Option<Access> {
        RaftCore::access(command)
    }

    fn outcome(answer: &Self::Answer) -> Option<Outcome> {
        RaftCore::outcome(answer)
    }

    fn takes_effect_once(command: &Self::Command) -> bool {
        RaftCore::takes_effect_once(command)
    }

    fn trusts_clocks(settings: &Self::Settings) -> bool {
        RaftCore::trusts_clocks(settings)
    }

    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        RaftCore::claim(from, to, message)
    }

    fn observe(&mut self) -> Option<Observation> {
        self.0.observe()
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.0.log_entry(index)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        self.0.log_membership(index)
    }

    fn snapshot_term(&self) -> Option<u64> {
        self.0.snapshot_term()
    }
}

#[test]
fn a_raft_that_waits_for_its_disk_in_its_steps_is_clean() {
    let swarm = catalogue::find::<RaftCore>(catalogue::DEFAULT, None).expect("every subject takes part");
    let (mut commits, mut crashes_in_write) = (0, 0);
    for seed in 0..300 {
        // How soon such a server recovers depends on its disk.
        let plan = sim::Plan { recovery: None, ..swarm.plan(seed) };
        let report = run_plan::<Synchronous<InStep>>(&plan, seed).expect("a plan that makes sense");
        assert_eq!(report.failure, None, "seed {seed}");
        commits += report.totals.commits;
        crashes_in_write += report.totals.faults[sim::FaultClass::CrashInWrite];
    }
    assert!(commits > 3_000 && crashes_in_write > 50, "{commits} commits, {crashes_in_write} crashes in a write");
}

#[test]
#[ignore = "only for measuring: compare its cost with that of the test above, with callgrind"]
fn the_same_seeds_without_waiting() {
    let swarm = catalogue::find::<RaftCore>(catalogue::DEFAULT, None).expect("every subject takes part");
    for seed in 0..300 {
        let plan = sim::Plan { recovery: None, ..swarm.plan(seed) };
        assert_eq!(run_plan::<RaftCore>(&plan, seed).expect("a plan that makes sense").failure, None);
    }
}
