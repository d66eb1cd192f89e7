//! The details of a stall. They are not part of a signature, so shrinking can change them.

use std::fmt::Write;

use crate::base::{HostSet, NodeId};
use crate::model::findings::Finding;

/// What a stage of the recovery phase has not achieved in its time.
#[derive(Clone, Copy)]
pub(crate) enum Miss<'a> {
    /// The problem of the finding has never ended.
    StillSo,
    /// It had ended, and has come back.
    SoAgain,
    StillSoWithWrites,
    /// Some nodes have not responded to any request.
    SilentNodes,
    /// No node has carried out a request.
    NoService {
        /// A request that was sent.
        example: Option<&'a str>,
        silent: HostSet,
        /// The reason that the subject gives.
        reason: Option<&'a str>,
        may_lack_clients: bool,
    },
    /// One request for each round that has failed, of the last `span` rounds.
    FailedRounds {
        requests: &'a [(NodeId, &'a str, FailedRequest<'a>)],
        span: u32,
    },
    /// `problem` is the last of the changes. A leader must last for `timeouts`.
    LeaderChanges {
        changes: u64,
        timeouts: u64,
        problem: &'a Finding,
    },
    NoSuccessor {
        leader: NodeId,
        term: u64,
    },
    /// The other servers have not served a write. `leadership` is the leader and the term that they state.
    FailoverUnserved {
        stopped: HostSet,
        leadership: Option<(NodeId, u64)>,
    },
    FailoverUnsettled {
        stopped: HostSet,
        problem: &'a Finding,
    },
}

/// How a request has failed.
#[derive(Clone, Copy)]
pub(crate) enum FailedRequest<'a> {
    /// The last error on its client host.
    Error(&'a str),
    NoResponse,
    GivenUp,
    NoOutcome,
    Refused,
}

impl Miss<'_> {
    /// Further lines for the finding of a stage that has had `bound_ns`.
    pub(crate) fn text(self, bound_ns: u64) -> String {
        let bound = format!("{} ms", bound_ns / 1_000_000);
        let failover = |stopped| format!("\nThe others are a quorum, and have had {bound} since {stopped:?} stopped");
        match self {
            Self::StillSo => format!("\nThat is still so after {bound} without faults."),
            Self::SoAgain => format!("\nThat is again so after {bound} without faults."),
            Self::StillSoWithWrites => format!("\nThat is still so after {bound} with further writes."),
            Self::SilentNodes => format!(
                "\nThey were sent requests for {bound}. A node that cannot serve a request may refuse it, or give it up."
            ),
            Self::NoService { example, silent, reason, may_lack_clients } => {
                let like = example.map_or(String::new(), |example| format!(" like {example}"));
                let mut text = format!("\nAll nodes were sent requests{like} for {bound}.");
                if !silent.is_empty() {
                    let _ = write!(text, " There is no answer from {silent:?}.");
                }
                if let Some(reason) = reason {
                    let _ = write!(text, "\n{reason}");
                }
                if may_lack_clients {
                    text += " If the protocol has no clients, write `type Command = sim::NoClients`.";
                }
                text
            }
            Self::FailedRounds { requests, span } => {
                let failed = requests.len();
                let head = format!(
                    "\nAfter more than {bound} without faults, requests have failed in {failed} of the last {span} rounds:"
                );
                requests.iter().fold(head, |text, (node, command, failure)| text + &failure.text(*node, command))
            }
            Self::LeaderChanges { changes, timeouts, problem } => format!(
                "\nThe leader has changed {changes} times in {bound}, and none has lasted for {timeouts} timeouts. Now {}.\n\
                 A leader that hands over on purpose can say so: raft-fact: handover term=T :end",
                problem.text()
            ),
            Self::NoSuccessor { leader, term } => {
                format!("\n{leader} no longer leads term {term}, and none has followed it in {bound}.")
            }
            Self::FailoverUnserved { stopped, leadership: Some((leader, term)) } => {
                format!("{}. By its facts, {leader} leads term {term}.", failover(stopped))
            }
            Self::FailoverUnserved { stopped, leadership: None } => {
                format!("{}. By their facts, none of them leads now.", failover(stopped))
            }
            Self::FailoverUnsettled { stopped, problem } => format!("{}: {}.", failover(stopped), problem.text()),
        }
    }
}

impl FailedRequest<'_> {
    fn text(self, node: NodeId, command: &str) -> String {
        match self {
            Self::Error(error) => format!("\n- on {node}: {error}"),
            Self::NoResponse => format!("\n- {node} does not respond to {command}"),
            Self::GivenUp => format!("\n- {node} gives up {command}"),
            Self::NoOutcome => format!("\n- {node} answers {command} without an outcome"),
            Self::Refused => format!("\n- {node} refuses {command}"),
        }
    }
}

/// The state of a cluster that makes no progress.
pub(crate) struct StalledCluster<'a> {
    /// The silent nodes that wait for no timer and no write.
    pub(crate) idle: HostSet,
    pub(crate) broken_by_scripts: HostSet,
    /// See [`frequent_lines`].
    pub(crate) lines: Vec<(u64, &'a str)>,
    pub(crate) tasks: WaitingTasks,
}

impl StalledCluster<'_> {
    pub(crate) fn text(&self) -> String {
        let Self { idle, broken_by_scripts: broken, lines, tasks } = self;
        let mut text = String::new();
        if !idle.is_empty() {
            let _ = write!(text, "\nThis looks like a deadlock: no timer and no write is pending on {idle:?}.");
        }
        if !broken.is_empty() {
            let _ = write!(text, "\nThe script has not ended its faults on {broken:?}, so they last.");
        }
        text + &frequent_lines(lines) + &tasks.text()
    }
}

/// Quotes the log `lines` that keep coming, each with its count. Empty if there are none.
pub(crate) fn frequent_lines(lines: &[(u64, &str)]) -> String {
    const SHOWN: usize = 8;
    let head = if lines.is_empty() { "" } else { "\nThe most frequent lines of all servers together:" };
    let rows = lines.iter().take(SHOWN).map(|(count, line)| format!("\n| {count} times like {line}"));
    rows.fold(head.to_owned(), |text, row| text + &row)
}

/// What the tasks of each node wait for.
pub(crate) struct WaitingTasks {
    pub(crate) headings: &'static [&'static str],
    pub(crate) by_node: Vec<(NodeId, Vec<String>)>,
}

impl WaitingTasks {
    pub(crate) fn text(&self) -> String {
        (0..self.headings.len()).map(|list| self.list(list)).collect()
    }

    fn list(&self, list: usize) -> String {
        // Nodes with the same tasks share a line, with the thread ids of the first node.
        let mut lines: Vec<(HostSet, &[String])> = Vec::new();
        for (node, tasks) in &self.by_node {
            let end = if list + 1 == self.headings.len() { tasks.len() } else { list + 1 };
            let tasks = tasks.get(list..end).unwrap_or_default();
            match lines.iter_mut().find(|(_, known)| without_ids(known).eq(without_ids(tasks))) {
                Some((nodes, _)) => *nodes = nodes.with(*node),
                None if tasks.iter().all(String::is_empty) => {}
                None => lines.push((HostSet::only(*node), tasks)),
            }
        }
        let mut text = if lines.is_empty() { String::new() } else { format!("\n{}:", self.headings[list]) };
        for (nodes, tasks) in lines {
            let space = if tasks[0].starts_with('\n') { "" } else { " " };
            let _ = write!(text, "\n- on {nodes:?}:{space}{}", tasks.join(", "));
        }
        text
    }
}

/// The lines of `tasks`, without the ids of threads. Those differ between machines.
fn without_ids(tasks: &[String]) -> impl Iterator<Item = &str> {
    let lines = tasks.iter().flat_map(|task| task.lines());
    lines.map(|line| line.strip_prefix("thread ").map_or(line, |rest| rest.trim_start_matches(char::is_numeric)))
}
