//! What a story has done, as text.

use std::fmt::{self, Write};
use std::ops::Range;

use super::script::Outcome;
use super::{Answer, Request, Script};
use crate::analysis::report::page::{Title, run_page};
use crate::analysis::run::AnyWorld;
use crate::interfaces::cargo_test;
use crate::trace::{Length, Slice, with_legend};
use sim_engine::base::{HostSet, NodeId, PerNode, WIDTH};
use sim_engine::simulator::subject::{Role, SubjectInfo};
use sim_engine::simulator::world::HeldMessage;

/// A run of so many entries of one term is written as `term×count`.
const LONG_RUN: usize = 4;
/// More answers in one step are only counted.
const MAX_ANSWERS: usize = 4;

/// A story that was played. Its `Display` text has each step, and the servers and answers that the step has changed.
/// It has no times and no messages, so it suits a snapshot test.
#[non_exhaustive]
pub struct Transcript {
    pub(super) name: String,
    pub(super) world: AnyWorld,
    pub(super) outcome: Outcome,
}

impl fmt::Display for Transcript {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.outcome.transcript)
    }
}

impl fmt::Debug for Transcript {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Transcript {
    /// Every event, with its time and its message.
    #[must_use]
    pub fn timeline(&self) -> String {
        with_legend(self.world.plan().nodes, self.world.records(), &Slice::default(), Length::Full, WIDTH)
    }

    /// The HTML report of the run. A failing story saves this report automatically.
    #[must_use]
    pub fn page(&self) -> String {
        let title = format!("{} in the story {}", self.world.subject().name, self.name);
        let replay = format!("cargo test {}", cargo_test::name().unwrap_or_default());
        run_page(&self.world, self.world.failure(), Title { title: &title, replay: &replay, ..Title::default() })
    }

    /// The timeline of these events.
    pub(super) fn events(&self, events: Range<u64>) -> String {
        with_legend(self.world.plan().nodes, self.world.records(), &Slice::only(events), Length::Slice, WIDTH)
    }
}

/// A transcript that is being written.
#[derive(Default)]
pub(super) struct Diary {
    pub(super) text: String,
    /// How many calls of `never` and `manages` are under way.
    pub(super) depth: usize,
    /// The last line about each server.
    states: PerNode<String>,
    /// By request, whether the text has its answer.
    is_answered: Vec<bool>,
    /// How many messages of each type each server has got through in the current step.
    delivered: Vec<((NodeId, &'static str), u64)>,
}

impl Diary {
    pub(super) fn add_step(&mut self, says: &str) {
        self.delivered.clear();
        self.add(says);
    }

    fn add(&mut self, line: &str) {
        let _ = writeln!(self.text, "{:1$}{line}", "", 2 * self.depth);
    }

    pub(super) fn count(&mut self, message: &HeldMessage, subject: &SubjectInfo) {
        let key = (message.from, subject.message_name(message.kind));
        match self.delivered.iter_mut().find(|(counted, _)| *counted == key) {
            Some((_, count)) => *count += 1,
            None => self.delivered.push((key, 1)),
        }
    }

    /// A sentence about the messages of the current step.
    pub(super) fn traffic(&self) -> String {
        let counts = self.delivered.iter().map(|((from, kind), count)| format!("{count} {kind} from {from}"));
        match Vec::from_iter(counts).join(", ") {
            all if all.is_empty() => "The step had no message to deliver.".to_owned(),
            all => format!("The messages of the step: {all}."),
        }
    }
}

impl Script<'_> {
    /// Notes what has changed since the last call. Unless it `is_shown`, the text stays as it is.
    pub(super) fn note_states(&mut self, is_shown: bool) {
        for node in self.world.cluster().all().iter() {
            let line = self.line_of(node);
            if is_shown && self.diary.states[node] != line {
                self.diary.add(&line);
            }
            self.diary.states[node] = line;
        }
        self.diary.is_answered.resize(self.requests.len(), false);
        let open = (0..self.requests.len()).filter(|place| !self.diary.is_answered[*place]).map(Request);
        let answers = Vec::from_iter(open.filter_map(|request| Some((request, self.answer(request)?))));
        for (place, (request, answer)) in answers.iter().enumerate() {
            self.diary.is_answered[request.0] = true;
            match answer {
                _ if place > MAX_ANSWERS => {}
                _ if place == MAX_ANSWERS => self.diary.add(&format!("    more answers: {}", answers.len() - place)),
                Answer::Stored => self.diary.add(&format!("    {request:?} is stored")),
                Answer::Found(Some(found)) => self.diary.add(&format!("    {request:?} finds {found:?}")),
                Answer::Found(None) => self.diary.add(&format!("    {request:?} finds no value")),
                Answer::Refused => self.diary.add(&format!("    {request:?} is refused")),
            }
        }
    }

    fn line_of(&self, node: NodeId) -> String {
        let (cluster, view) = (self.world.cluster(), &self.world.cluster().view.nodes[node]);
        if !self.is_running(node) {
            return format!("    {node}  down");
        }
        let (role, term, commit) =
            (role_in_words(view.seen.role), view.seen.term_and_vote.term, view.seen.commit_index);
        let mut line = format!("    {node}  {role:<13}  term {term}  commit {commit}  log");
        for run in view.log.chunk_by(|one, next| one.term == next.term) {
            match run.len() {
                count @ LONG_RUN.. => _ = write!(line, " {}×{count}", run[0].term),
                count => line += &format!(" {}", run[0].term).repeat(count),
            }
        }
        if view.log.is_empty() {
            line += " empty";
        }
        if view.seen.snapshot_index > 0 {
            let _ = write!(line, "  snapshot {}", view.seen.snapshot_index);
        }
        let members = cluster.membership_of(node);
        if members.voters != cluster.plan.members || !members.outgoing.is_empty() || !members.learners.is_empty() {
            let parts = [("voters", members.voters), ("outgoing", members.outgoing), ("learners", members.learners)];
            for (part, nodes) in parts.into_iter().filter(|(_, nodes)| !nodes.is_empty()) {
                let _ = write!(line, "  {part} {}", super::steps::names(HostSet::from(nodes)));
            }
        }
        line
    }

    /// `n1 is a follower in term 2`.
    pub(super) fn in_words(&self, node: NodeId) -> String {
        let seen = self.world.cluster().seen(node);
        let vote = seen.term_and_vote.voted_for.filter(|candidate| *candidate != node);
        let vote = vote.map_or(String::new(), |candidate| format!(" and has voted for {candidate}"));
        let disk = if self.stalled.contains(node) { ", with a stalled disk" } else { "" };
        match self.is_running(node) {
            true => format!("{node} is a {} in term {}{vote}{disk}", role_in_words(seen.role), seen.term_and_vote.term),
            false => format!("{node} is down"),
        }
    }
}

fn role_in_words(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}
