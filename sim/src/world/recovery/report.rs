//! The failures of a cluster that does not recover. Commands and tasks stand in further lines, so that shrinking can
//! change them.

use std::fmt::Write;

use super::Recovery;
use super::errors::FailedRound;
use super::service::{Probes, ResponseKind};
use crate::base::{HostSet, NodeId};
use crate::findings::Finding;
use crate::subject::{AnyAdapter, AnyNode, ConditionKind, POLLS_TO_REST};
use crate::world::{NEVER, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// No node carries out the probes.
    pub(super) fn fail_to_serve(&mut self, adapter: &dyn AnyAdapter, probes: &Probes) {
        let like = probes.goals.iter().find(|goal| !goal.example.is_empty());
        let like = like.map_or(String::new(), |goal| format!(" like {}", goal.example));
        let mut detail = format!("\nAll nodes were sent requests{like} for {}.", self.bound_in_words());
        if !probes.silent().is_empty() {
            let _ = write!(detail, " There is no answer from {:?}.", probes.silent());
        }
        if self.cluster.subject.platform.explains_stalls {
            // Its condition knows why requests fail: a wrong port, for example.
            let nodes = HostSet::all(self.cluster.schedule.nodes);
            if let Err(problem) = adapter.condition(ConditionKind::Eventually, nodes, self.cluster.now_ns) {
                let _ = write!(detail, "\n{problem}");
            }
        } else if probes.responded.is_empty() && self.cluster.subject.client_hosts == 0 {
            detail += " If the protocol has no clients, write `type Command = sim::NoClients`.";
        }
        let more = detail + &self.tasks_in_words(adapter, probes.silent());
        self.fail_to_recover(Finding::NoService { more });
    }

    /// The `silent` nodes do not respond, although the service works.
    pub(super) fn fail_to_respond(&mut self, adapter: &dyn AnyAdapter, silent: HostSet) {
        let detail = format!(
            "\nThey were sent requests for {}. A node that cannot serve a request may refuse it, or give it up.",
            self.bound_in_words()
        );
        let more = detail + &self.tasks_in_words(adapter, silent);
        self.fail_to_recover(Finding::SilentNodes { silent, more });
    }

    /// These `rounds` have failed after the bound.
    pub(super) fn fail_with_errors(&mut self, adapter: &dyn AnyAdapter, rounds: &[FailedRound]) {
        let [first, .., last] = rounds else { return };
        let span = last.number - first.number + 1;
        let is_refused = |round: &FailedRound| round.response == Some(ResponseKind::NoEffect);
        let (bound, failed) = (self.bound_in_words(), rounds.len());
        let mut detail = format!(
            "\nAfter more than {bound} without faults, requests have failed in {failed} of the last {span} rounds:"
        );
        for FailedRound { request, response, error, .. } in rounds {
            let (node, command) = (request.node, &request.kind.example);
            let _ = match (error, response) {
                (Some(error), _) => write!(detail, "\n- on {node}: {error}"),
                (None, None) => write!(detail, "\n- {node} does not respond to {command}"),
                (None, Some(ResponseKind::GivenUp)) => write!(detail, "\n- {node} gives up {command}"),
                (None, Some(ResponseKind::Unclear)) => {
                    write!(detail, "\n- {node} answers {command} without an outcome")
                }
                (None, Some(_)) => write!(detail, "\n- {node} refuses {command}"),
            };
        }
        detail += "\nIf a healthy service may refuse or drop requests, say so: ";
        detail += match self.script {
            Some(_) => "`.options(sim::Options::new().may_fail_requests())`",
            None => "`const OPTIONS: sim::Options = sim::Options::new().may_fail_requests();`",
        };
        let more = detail + &self.tasks_in_words(adapter, HostSet::NONE);
        self.fail_to_recover(match last.response {
            _ if self.cluster.subject.client_hosts > 0 => Finding::KeepsFailing { more },
            None | Some(ResponseKind::GivenUp) => Finding::DropsRequests { node: last.request.node, more },
            _ if span as usize == rounds.len() && rounds.iter().all(is_refused) => Finding::RefusesOneKind { more },
            _ => Finding::KeepsFailing { more },
        });
    }

    /// The condition is false after the deadline. `was_true` tells whether it has just become false.
    pub(super) fn fail_to_converge(&mut self, adapter: &dyn AnyAdapter, was_true: bool) {
        let Some(problem) = self.recovery.as_ref().and_then(|recovery| recovery.problem.clone()) else { return };
        let (state, bound) = (if was_true { "again" } else { "still" }, self.bound_in_words());
        let tasks = self.tasks_in_words(adapter, HostSet::NONE);
        let more = format!("\nThat is {state} so after {bound} without faults.{tasks}");
        self.fail_to_recover(Finding::NotConverged { problem: problem.boxed(), more });
    }

    pub(super) fn fail_to_catch_up(&mut self, adapter: &dyn AnyAdapter, problem: Finding) {
        let (bound, tasks) = (self.bound_in_words(), self.tasks_in_words(adapter, HostSet::NONE));
        let more = format!("\nThat is still so after {bound} without faults.{}{tasks}", self.most_frequent_lines());
        self.fail(Finding::NotConverged { problem: problem.boxed(), more });
    }

    /// Servers have repeated the lines of `cycle` for `busy_ns`. That fails the run if it still waits for something.
    pub(in crate::world) fn fail_with_livelock(&mut self, busy_ns: u64, cycle: &[String]) {
        let problem = match self.recovery.as_deref() {
            Some(Recovery { is_quiet: true, .. }) => self.find_lagging_server(),
            Some(Recovery { probes: Some(_), .. }) => Some(Finding::RequestsWait {}),
            recovery => recovery.and_then(|recovery| recovery.problem.clone()),
        };
        let Some(problem) = problem.map(Finding::boxed) else { return };
        let more = format!(
            "\nFor {} ms, they have kept printing:\n| {}\nIf such work is normal in a recovery, raise storm_after.",
            busy_ns / 1_000_000,
            cycle.join("\n| ")
        );
        self.fail_to_recover(Finding::Livelock { problem, more });
    }

    /// The `tasks` of `node` have kept it busy for `limit_ns`, and for [`POLLS_TO_REST`].
    pub(super) fn fail_to_rest(&mut self, node: NodeId, tasks: &[String], limit_ns: u64) {
        let more = format!(
            "\nThe node has been busy without a break for the limit of {} ms and {POLLS_TO_REST} polls. Look for a loop \
             around `yield_now`, `sleep(0)` or a closed channel in: {}. A task that polls for ever, or for longer than that, \
             must sleep between its polls.",
            limit_ns / 1_000_000,
            tasks.join(", ")
        );
        self.fail(Finding::Restless { node, more });
    }

    pub(super) fn fail_at_end(&mut self, problem: &str) {
        self.fail(Finding::BrokenAtEnd { problem: problem.to_owned() });
    }

    fn bound_in_words(&self) -> String {
        format!("{} ms", self.recovery.as_ref().map_or(0, |recovery| recovery.bound_ns) / 1_000_000)
    }

    fn fail_to_recover(&mut self, finding: Finding) {
        // The final reads have had their time. If they lack something, that says more.
        let _doubt = self.check_workload();
        self.fail(finding);
    }

    /// Further lines: which of the `silent` nodes can never go on by themselves, and the tasks of all nodes.
    fn tasks_in_words(&self, adapter: &dyn AnyAdapter, silent: HostSet) -> String {
        let mut detail = String::new();
        let nodes = self.recovery.as_ref().map(|recovery| recovery.nodes).unwrap_or_default();
        let is_idle = |node: &NodeId| self.hosts[*node].writes.is_empty() && self.alarms.at_ns[node.index()] == NEVER;
        let idle = self.cluster.members(silent).filter(is_idle).fold(HostSet::default(), HostSet::with);
        if !idle.is_empty() {
            let _ = write!(detail, "\nThis looks like a deadlock: no timer and no write is pending on {idle:?}.");
        }
        detail + &self.faults_left_by_scripts() + &self.waiting_tasks(adapter, nodes, silent)
    }

    /// Further lines with the tasks of `nodes`, the `silent` ones first.
    pub(crate) fn waiting_tasks(&self, adapter: &dyn AnyAdapter, nodes: HostSet, silent: HostSet) -> String {
        let mut detail = String::new();
        // Nodes with the same tasks share a line.
        let mut lines: Vec<(HostSet, Vec<String>)> = Vec::new();
        for node in self.cluster.members(silent).chain(self.cluster.members(nodes.difference(silent))) {
            let tasks = self.cluster.node(adapter, node).map(AnyNode::waiting_tasks).unwrap_or_default();
            match lines.iter_mut().find(|(_, known)| *known == tasks) {
                Some((nodes, _)) => *nodes = nodes.with(node),
                None if tasks.is_empty() => {}
                None => lines.push((HostSet::default().with(node), tasks)),
            }
        }
        if !lines.is_empty() {
            let _ = write!(detail, "\n{}:", self.cluster.subject.platform.stalled_heading);
        }
        for (nodes, tasks) in lines {
            let _ = write!(detail, "\n- on {nodes:?}: {}", tasks.join(", "));
        }
        detail
    }
}
