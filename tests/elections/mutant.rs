//! `raft-core` with one rule of Raft broken: mutants that the election property must catch.

use raft_core::{Message, Persist, Sequence, Term, TermAndVote};
use scenarios::subjects::raft_core_subject::{RaftCore, RaftDisk, Settings, Write};
use sim::subject::PassedOn;
use sim::{Choice, Disk, Input, Outputs, Plan, Setup, Subject};
use tests::seen_as_within;

/// The bug that all nodes of a run have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Bug {
    /// A node restarts with its term, but without its vote (Figure 2).
    ForgetsVote,
    /// A candidate counts every reply as a vote (§5.2).
    CountsRefusals,
    /// A follower checks that it has the entry before the new ones, but does not compare its term (§5.3).
    IgnoresPreviousTerm,
}

impl Bug {
    const ALL: [Self; 3] = [Self::ForgetsVote, Self::CountsRefusals, Self::IgnoresPreviousTerm];

    /// The same plan for a [`Mutant`] with this bug.
    pub(crate) fn in_plan(self, plan: &Plan<Settings>) -> Plan<(Settings, u8)> {
        let plan = plan.clone();
        Plan {
            members: plan.members,
            duration_ns: plan.duration_ns,
            network: plan.network,
            links: plan.links,
            disk: plan.disk,
            clock_drift_ppm: plan.clock_drift_ppm,
            clients: plan.clients,
            steps: plan.steps,
            operations: plan.operations,
            recovery: plan.recovery,
            engine: plan.engine,
            ..Plan::new(plan.nodes, (plan.settings, self as u8))
        }
    }
}

/// One subject for all bugs, since generic code is compiled again for each subject.
#[derive(Clone, Debug)]
pub(crate) struct Mutant {
    raft: RaftCore,
    bug: Bug,
}

impl Mutant {
    /// Changes a message on arrival, so that the correct core acts as if it had the bug.
    fn misread(&self, message: &mut <Self as Subject>::Message) {
        match (self.bug, message) {
            (Bug::CountsRefusals, Message::RequestVoteReply(reply)) => reply.granted = true,
            (Bug::IgnoresPreviousTerm, Message::AppendEntries(append)) => {
                if let Some(own) = self.raft.log_entry(append.prev.index.0) {
                    append.prev.term = Term(own.term);
                }
            }
            _ => {}
        }
    }
}

fn without_vote(disk: &RaftDisk) -> RaftDisk {
    let term_and_vote = disk.term_and_vote().map(|stored| TermAndVote { term: Term(stored.term), voted_for: None });
    let mut disk = disk.clone();
    disk.write(&Write::Persist(Persist { sequence: Sequence(0), term_and_vote, snapshot: None, log: None }));
    disk
}

impl Subject for Mutant {
    type Settings = (Settings, u8);
    type Message = <RaftCore as Subject>::Message;
    type Command = <RaftCore as Subject>::Command;
    type Answer = <RaftCore as Subject>::Answer;
    type Disk = RaftDisk;

    const NAME: &'static str = "raft-core with a bug";
    const MESSAGE_KINDS: &'static [&'static str] = RaftCore::MESSAGE_KINDS;
    const FEATURES: &'static [&'static str] = RaftCore::FEATURES;
    const MARKS: &'static [&'static str] = RaftCore::MARKS;

    fn start(setup: Setup<'_, Self::Settings>, disk: &RaftDisk) -> Result<Self, String> {
        let Setup { node, nodes, members, now_ns, settings: (settings, bug), jitter } = setup;
        let bug = *Bug::ALL.iter().find(|known| **known as u8 == *bug).ok_or("no such bug")?;
        let disk = if bug == Bug::ForgetsVote { &without_vote(disk) } else { disk };
        Ok(Self { raft: RaftCore::start(Setup { node, nodes, members, now_ns, settings, jitter }, disk)?, bug })
    }

    fn step(&mut self, now_ns: u64, mut input: Input<Self>, out: &mut impl Outputs<Self>) {
        if let Input::Receive { message, .. } = &mut input {
            self.misread(message);
        }
        self.raft.step(now_ns, input.handed_on(), &mut PassedOn::<Self, _>::new(out));
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.raft.deadline_ns()
    }

    fn message_kind(message: &Self::Message) -> u8 {
        RaftCore::message_kind(message)
    }

    fn draw_command(settings: &Self::Settings, client: u16, number: u32, choice: &mut Choice) -> Self::Command {
        RaftCore::draw_command(&settings.0, client, number, choice)
    }

    seen_as_within!(raft: RaftCore);
}
