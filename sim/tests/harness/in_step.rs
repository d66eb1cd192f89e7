//! `Synchronous`: a Raft of one server that writes inside its steps, as it is judged by the checkers of every Raft.

use sim::faults::{Effect, Fault, Step};
use sim::subject::{Observation, Role, TermAndVote};
use sim::{
    Choice, Clients, Disk, DiskPlan, FaultClass, Input, LogEntry, Network, NodeId, NodeSet, Outputs, Plan, Response,
    RunReport, Setup, Subject, Synchronous, run_plan,
};

const MS: u64 = 1_000_000;

/// The server writes once a step.
const PLAIN: u8 = 0;
/// It answers the client, and then writes down how far it has committed.
const MARKS: u8 = 1;
/// It writes down how far it has committed, and then answers the client.
const MARKS_FIRST: u8 = 2;
/// It answers the client before it writes the command.
const HASTY: u8 = 3;

/// Not `Clone`, as many implementations are not.
#[derive(Clone, Debug)]
struct Journal {
    habit: u8,
    state: Stored,
    role: Role,
    commit: u64,
    log_changed_from: Option<u64>,
}

#[derive(Clone, Default, Debug)]
struct Stored {
    term: u64,
    log: Vec<LogEntry>,
}

#[derive(Clone, Debug)]
enum Write {
    Term(u64),
    Entry(u64, LogEntry),
    Commit,
}

impl Disk for Stored {
    type Write = Write;

    fn write(&mut self, write: &Write) {
        match write {
            Write::Term(term) => self.term = *term,
            Write::Entry(_, entry) => self.log.push(*entry),
            Write::Commit => {}
        }
    }

    fn term_and_vote(&self) -> Option<TermAndVote> {
        Some(TermAndVote { term: self.term, voted_for: (self.term > 0).then_some(NodeId(0)) })
    }

    fn last_index(&self) -> u64 {
        self.log.len() as u64
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.log.get(index.checked_sub(1)? as usize).copied()
    }

    fn changes_log_from(write: &Write) -> Option<u64> {
        if let Write::Entry(index, _) = write { Some(*index) } else { None }
    }
}

impl Journal {
    /// Appends an entry, writes it, and commits it when the write returns. Returns its index.
    fn append(&mut self, digest: u64, out: &mut impl Outputs<Self>) -> u64 {
        let entry = LogEntry { term: self.state.term, digest };
        self.state.log.push(entry);
        let index = self.state.last_index();
        self.log_changed_from.get_or_insert(index);
        out.write(Write::Entry(index, entry));
        self.commit = index;
        index
    }
}

impl Subject for Journal {
    type Settings = u8;
    type Message = ();
    type Command = u64;
    type Answer = ();
    type Disk = Stored;

    const NAME: &'static str = "journal";
    const MESSAGE_KINDS: &'static [&'static str] = &["none"];

    fn start(setup: Setup<'_, u8>, disk: &Stored) -> Result<Self, String> {
        let habit = *setup.settings;
        Ok(Self { habit, state: disk.clone(), role: Role::Follower, commit: 0, log_changed_from: None })
    }

    fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::DeadlineReached => {
                self.state.term += 1;
                out.write(Write::Term(self.state.term));
                self.role = Role::Leader;
                self.append(LogEntry::NO_COMMAND, out);
            }
            Input::Request { id, .. } if self.role != Role::Leader => {
                out.respond(id, Response::NotLeader { leader: None });
            }
            Input::Request { id, command } => {
                let index = self.state.last_index() + 1;
                if self.habit == HASTY {
                    out.respond(id, Response::Done { answer: (), index: Some(index) });
                }
                self.append(command, out);
                if self.habit == MARKS_FIRST {
                    out.write(Write::Commit);
                }
                if self.habit != HASTY {
                    out.respond(id, Response::Done { answer: (), index: Some(index) });
                }
                if self.habit == MARKS {
                    out.write(Write::Commit);
                }
            }
            Input::Written => panic!("a server that waits for its writes is not told of them"),
            _ => {}
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        (self.role != Role::Leader).then_some(0)
    }

    fn observe(&mut self) -> Option<Observation> {
        Some(Observation {
            term_and_vote: self.state.term_and_vote()?,
            role: self.role,
            commit_index: self.commit,
            applied_index: self.commit,
            last_index: self.state.last_index(),
            log_changed_from: self.log_changed_from.take(),
            ..Observation::default()
        })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.state.log_entry(index)
    }

    fn message_kind((): &()) -> u8 {
        0
    }

    fn draw_command(_: &u8, client: u16, number: u32, _: &mut Choice) -> u64 {
        1 << 63 | u64::from(client) << 32 | u64::from(number)
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }
}

/// A busy server on a slow disk, so that several requests wait for one write. It crashes twice, and loses what is not
/// durable.
fn run(habit: u8, seed: u64) -> RunReport {
    let crash = |at_ms| Step::at(at_ms * MS, Fault::new(NodeSet::all(1), Effect::Crash, 10 * MS));
    let plan = Plan {
        duration_ns: 1_000 * MS,
        network: Network { latency_ns: (MS, 2 * MS), ..Network::default() },
        disk: DiskPlan { write_ns: (MS, 10 * MS), loses: true, ..DiskPlan::default() },
        clock_drift_ppm: vec![0],
        clients: Clients::Closed { count: 6, think_ns: (MS, 3 * MS), timeout_ns: 100 * MS },
        steps: vec![crash(300), crash(600)],
        ..Plan::new(1, habit)
    };
    run_plan::<Synchronous<Journal>>(&plan, seed).expect("a plan that makes sense")
}

fn assert_clean(habit: u8) {
    for seed in 0..20 {
        let report = run(habit, seed);
        assert_eq!(report.failure, None, "seed {seed}");
        assert!(report.totals.commits > 50 && report.totals.faults[FaultClass::CrashInWrite] > 0);
    }
}

#[test]
fn each_change_of_a_log_is_shown_once() {
    assert_clean(PLAIN);
}

#[test]
fn an_answer_is_judged_by_what_the_server_has_committed_even_if_it_writes_again() {
    assert_clean(MARKS);
    assert_clean(MARKS_FIRST);
}

#[test]
fn an_answer_before_the_write_is_noticed() {
    let failure = run(HASTY, 0).failure.expect("an answer that a crash can take back");
    assert_eq!(failure.checker, "acknowledged", "{}", failure.detail);
}
