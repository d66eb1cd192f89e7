//! A Raft of one server, which shows its log to the checkers of every Raft.

use serde::{Deserialize, Serialize};
use sim::faults::{Effect, Fault, Step};
use sim::linearizability::Outcome;
use sim::program::{Node, Program, RaftView, Request, View};
use sim::subject::{Observation, Role, TermAndVote};
use sim::{Clients, FaultClass, LogEntry, NodeSet, Plan};

use super::{MS, Record, Sample, Settings, plan};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Habit {
    Sound,
    /// It answers its client before it writes the command.
    Hasty,
}

pub(super) async fn run(node: Node<Sample>, habit: Habit) -> Result<(), String> {
    let (mut term, mut log) = (0, Vec::new());
    for record in node.disk() {
        match record {
            Record::Term(found) => term = *found,
            Record::Entry(entry) => log.push(*entry),
            other => return Err(format!("who wrote {other:?}?")),
        }
    }
    let (id, mut length, found) = (node.id(), log.len() as u64, log);
    let voted = move |term| TermAndVote { term, voted_for: (term > 0).then_some(id) };
    show(&node, move |raft| {
        raft.set_log(1, found);
        raft.state.term_and_vote = voted(term);
    });
    term += 1;
    node.write(Record::Term(term)).await;
    show(&node, move |raft| raft.state = Observation { term_and_vote: voted(term), role: Role::Leader, ..raft.state });
    let mut asked = None;
    loop {
        length += 1;
        let (index, waiting) = (length, asked.take());
        let digest =
            waiting.as_ref().map_or(LogEntry::NO_COMMAND, |Request { command, .. }| Sample::command_digest(command));
        let entry = LogEntry { term, digest };
        show(&node, move |raft| raft.set_log(index, [entry]));
        let written = node.write(Record::Entry(entry));
        if habit == Habit::Hasty {
            answer(waiting, index);
            written.await;
        } else {
            written.await;
            show(&node, move |raft| (raft.state.commit_index, raft.state.applied_index) = (index, index));
            answer(waiting, index);
        }
        asked = Some(next_write(&node).await);
    }
}

/// The next request to write something. The journal cannot be read.
async fn next_write(node: &Node<Sample>) -> Request<Sample> {
    loop {
        let request = node.recv_request().await;
        if !request.command.is_read {
            return request;
        }
        request.client.refuse();
    }
}

/// Changes what the checkers of a Raft see.
fn show(node: &Node<Sample>, change: impl FnOnce(&mut RaftView) + 'static) {
    node.show(|shown| change(shown.raft.get_or_insert_default()));
}

fn answer(request: Option<Request<Sample>>, index: u64) {
    if let Some(Request { client, .. }) = request {
        client.answer_at(index, Outcome::Done);
    }
}

fn with_crashes(habit: Habit) -> Plan<Settings> {
    let crash = |at_ms| Step::at(at_ms * MS, Fault::new(NodeSet(1), Effect::Crash, 10 * MS));
    let mut plan = plan(Settings::Journal(habit));
    (plan.nodes, plan.members, plan.clock_drift_ppm) = (1, NodeSet(1), vec![0]);
    plan.clients = Clients::Closed { count: 6, think_ns: (MS, 3 * MS), timeout_ns: 100 * MS };
    plan.steps = vec![crash(300), crash(600)];
    plan
}

#[test]
fn a_log_that_is_shown_is_judged_like_that_of_any_raft() {
    for seed in 0..20 {
        let report = super::run(&with_crashes(Habit::Sound), seed);
        assert_eq!((&report.failure, report.totals.elections), (&None, 3), "seed {seed}");
        assert!(report.totals.commits > 50 && report.totals.faults[FaultClass::Crash] == 2);
    }
}

#[test]
fn an_answer_for_what_is_not_committed_is_noticed_at_once() {
    let failure = super::run(&with_crashes(Habit::Hasty), 0).failure.expect("an answer that a crash can take back");
    assert_eq!(failure.checker, "acknowledged", "{}", failure.detail);
}

#[test]
fn a_log_after_a_snapshot_begins_where_the_snapshot_ends() {
    let entry = |term| LogEntry { term, digest: 0 };
    let mut raft = RaftView::default();
    raft.set_log(1, [entry(1), entry(1), entry(1)]);
    raft.set_log(3, [entry(2)]);
    let shown = raft.observe().expect("a Raft");
    assert_eq!((shown.last_index, shown.log_changed_from, raft.log_entry(3)), (3, Some(1), Some(entry(2))));
    assert_eq!(raft.observe().and_then(|shown| shown.log_changed_from), None);
    // A leader has sent a snapshot of ten entries, and one more.
    raft.state.snapshot_index = 10;
    raft.set_log(11, [entry(4)]);
    assert_eq!(raft.observe().map(|shown| shown.last_index), Some(11));
    assert_eq!([3, 10, 11, 12].map(|index| raft.log_entry(index)), [None, None, Some(entry(4)), None]);
}
