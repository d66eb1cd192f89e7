//! The small Raft with PreVote. It has no role `PreCandidate`, and shows all that the checkers of elections need.

use sim::subject::{Candidacy, Claim, LeadershipMessage, LogEntry, Observation, PassedOn, Promise};
use sim::{Campaign, Choice, Input, Nemesis, NodeId, Outputs, Scenario, Setup, Subject};

use super::SEEDS;
use super::raft::{ELECTION_TIMEOUT_NS, Message, Mistake, Raft, Saved};

struct Asking(Raft);

impl Subject for Asking {
    type Settings = Mistake;
    type Message = Message;
    type Command = u64;
    type Answer = ();
    type Disk = Saved;

    const NAME: &'static str = "asking-raft";
    const MESSAGE_KINDS: &'static [&'static str] = &["Request Vote", "", "Append  Entries #1", "Appended"];

    fn start(setup: Setup<'_, Mistake>, disk: &Saved) -> Result<Self, String> {
        Raft::start(setup, disk).map(Self)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Request { id, command } => Input::Request { id, command },
            Input::Written => Input::Written,
            Input::DeadlineReached => Input::DeadlineReached,
            Input::Operate { .. } => return,
        };
        self.0.step(now_ns, input, &mut PassedOn::<Self, _>::new(out));
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.0.deadline_ns()
    }

    fn message_kind(message: &Message) -> u8 {
        Raft::message_kind(message)
    }

    fn draw_command(mistake: &Mistake, client: u16, number: u32, choice: &mut Choice) -> u64 {
        Raft::draw_command(mistake, client, number, choice)
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn observe(&mut self) -> Option<Observation> {
        self.0.observe()
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.0.log_entry(index)
    }

    fn claim(_: NodeId, candidate: NodeId, message: &Message) -> Option<Claim> {
        match *message {
            Message::PreVote { term, granted: true } => Some(Claim::WouldVote { term, candidate }),
            Message::Vote { term, granted: true } => Some(Promise::Vote { term, candidate }.into()),
            _ => None,
        }
    }

    fn says_of_leader(message: &Message) -> Option<LeadershipMessage> {
        let candidacy = |term, last_term, last_index: usize| Candidacy { term, last: (last_term, last_index as u64) };
        match *message {
            Message::AppendEntries { term, .. } => Some(LeadershipMessage::Leads(term)),
            Message::RequestVote { term, last_term, last_index } => {
                Some(LeadershipMessage::Campaigns(candidacy(term, last_term, last_index)))
            }
            Message::RequestPreVote { term, last_term, last_index } => {
                Some(LeadershipMessage::WouldCampaign(candidacy(term, last_term, last_index)))
            }
            _ => None,
        }
    }

    fn asks_first(mistake: &Mistake, _: NodeId) -> bool {
        mistake.has_pre_vote() && *mistake != Mistake::AsksAsCandidate(false)
    }

    fn election_timeout_ns(_: &Mistake, _: NodeId) -> Option<(u64, u64)> {
        Some(ELECTION_TIMEOUT_NS)
    }
}

fn scenario(mistake: Mistake) -> Scenario<Asking> {
    Scenario::from_nemesis("pre_votes", Nemesis::raft(), mistake, ELECTION_TIMEOUT_NS)
}

#[test]
fn a_raft_may_ask_for_pre_votes_in_the_role_candidate() {
    for is_declared in [true, false] {
        sim::check(&scenario(Mistake::AsksAsCandidate(is_declared)), SEEDS);
    }
}

#[test]
fn mistakes_of_such_a_raft_are_found() {
    for (mistake, checker) in [
        (Mistake::TrustsOnePreVote, "pre_vote"),
        (Mistake::AsksTooEarly, "election_timeout"),
        (Mistake::AsksTooLate, "election_timeout"),
    ] {
        let campaign = Campaign { seeds: 0..SEEDS, jobs: 1, fail_fast: true };
        let report = campaign.run(&scenario(mistake), |_| true).expect("a plan");
        assert_eq!(report.failures.first().map(|(_, failure)| &*failure.checker), Some(checker), "{mistake:?}");
    }
}

#[test]
fn a_tape_can_name_message_kinds_with_spaces_or_without_a_name() {
    let (plan, decisions) = (scenario(Mistake::Nothing).plan(1), sim::tape::Decisions::default());
    let tape = sim::tape::Tape { scenario: String::new(), seed: 1, expects: String::new(), plan, decisions };
    let tape = sim::spell_out::<Asking>(&tape).expect("a plan");
    let json = tape.write::<Asking>();
    assert!(json.contains(" Request Vote #1") && json.contains(" Append  Entries #1 #1"));
    assert_eq!(sim::tape::Tape::read::<Asking>(&json), Ok(tape));
}
