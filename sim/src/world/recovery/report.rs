//! The failures of a cluster that does not recover. Their first lines have no details of commands or tasks, so that shrinking
//! can change those.

use std::fmt::Write;

use super::errors::FailedRound;
use super::service::{Probes, ResponseKind};
use crate::base::{Failure, FailureKind, HostSet, NodeId, Violation};
use crate::subject::{AnyAdapter, AnyNode, ConditionKind, POLLS_TO_REST};
use crate::world::{NEVER, Observer, Simulator};

const STALLED: &str = "the service is stalled after the faults";
const NOT_CONVERGED: &str = "the cluster does not recover from the faults";
const FAILING: &str = "requests keep failing without any fault";
const RESTLESS: &str = "after the faults, the tasks of";
const AT_END: &str = "at the end of the run";

/// True for the failures of this phase. They mean something only in a run that the scenario could have drawn.
pub(crate) fn is_failure_to_recover(failure: &Failure) -> bool {
    matches!(&failure.checker[..], "liveness" | "invariant")
        && [STALLED, FAILING, NOT_CONVERGED, RESTLESS, AT_END].iter().any(|start| failure.detail.starts_with(start))
}

impl<O: Observer> Simulator<O> {
    /// No node carries out the probes.
    pub(super) fn fail_to_serve(&mut self, adapter: &dyn AnyAdapter, probes: &Probes) {
        let like = probes.goals.iter().find(|goal| !goal.example.is_empty());
        let like = like.map_or(String::new(), |goal| format!(" like {}", goal.example));
        let mut detail = format!("{STALLED}: no node carries out a new request\n");
        let _ = write!(detail, "All nodes were sent requests{like} for {}.", self.bound_in_words());
        if !probes.silent().is_empty() {
            let _ = write!(detail, " There is no answer from {:?}.", probes.silent());
        }
        if self.cluster.subject.is_machine {
            // Its condition knows why requests fail: a wrong port, for example.
            let nodes = HostSet::all(self.cluster.plan.nodes);
            if let Err(problem) = adapter.condition(ConditionKind::Eventually, nodes, self.cluster.now_ns) {
                let _ = write!(detail, "\n{problem}");
            }
        } else if probes.responded.is_empty() && self.cluster.subject.client_hosts == 0 {
            detail += " If the protocol has no clients, write `type Command = sim::NoClients`.";
        }
        self.fail_with_tasks(adapter, detail, probes.silent());
    }

    /// The `silent` nodes do not respond, although the service works.
    pub(super) fn fail_to_respond(&mut self, adapter: &dyn AnyAdapter, silent: HostSet) {
        let detail = format!(
            "{STALLED}: there is no answer from {silent:?}, though other nodes carry out requests\n\
             They were sent requests for {}. A node that cannot serve a request may refuse it, or give it up.",
            self.bound_in_words()
        );
        self.fail_with_tasks(adapter, detail, silent);
    }

    /// These `rounds` have failed after the bound.
    pub(super) fn fail_with_errors(&mut self, adapter: &dyn AnyAdapter, rounds: &[FailedRound]) {
        let [first, .., last] = rounds else { return };
        let span = last.number - first.number + 1;
        let is_refused = |round: &FailedRound| round.response == Some(ResponseKind::NoEffect);
        let mut detail = match last.response {
            _ if self.cluster.subject.client_hosts > 0 => FAILING.to_owned(),
            None | Some(ResponseKind::GivenUp) => {
                format!("{STALLED}: {} leaves some new requests without a response", last.request.node)
            }
            _ if span as usize == rounds.len() && rounds.iter().all(is_refused) => {
                format!("{STALLED}: the nodes refuse one kind of command for good")
            }
            _ => FAILING.to_owned(),
        };
        let (bound, failed) = (self.bound_in_words(), rounds.len());
        let _ = write!(
            detail,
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
        self.fail_with_tasks(adapter, detail, HostSet::default());
    }

    /// The condition is false after the deadline. `was_true` tells whether it has just become false.
    pub(super) fn fail_to_converge(&mut self, adapter: &dyn AnyAdapter, was_true: bool) {
        let problem = self.recovery.as_ref().and_then(|recovery| recovery.problem.as_deref()).unwrap_or_default();
        let (state, bound) = (if was_true { "again" } else { "still" }, self.bound_in_words());
        let detail =
            format!("{NOT_CONVERGED}: {}\nThat is {state} so after {bound} without faults.", problem.trim_end());
        self.fail_with_tasks(adapter, detail, HostSet::default());
    }

    /// The `tasks` of `node` have kept it busy for `limit_ns`, and for [`POLLS_TO_REST`].
    pub(super) fn fail_to_rest(&mut self, node: NodeId, tasks: &[String], limit_ns: u64) {
        let detail = format!(
            "{RESTLESS} {node} never come to rest\n\
             The node has been busy without a break for the limit of {} ms and {POLLS_TO_REST} polls. Look for a loop \
             around `yield_now`, `sleep(0)` or a closed channel in: {}. A task that polls for ever, or for longer than that, \
             must sleep between its polls.",
            limit_ns / 1_000_000,
            tasks.join(", ")
        );
        self.fail(FailureKind::Liveness, &Violation::new("liveness", detail));
    }

    pub(super) fn fail_at_end(&mut self, problem: &str) {
        self.fail(FailureKind::Safety, &Violation::new("invariant", format!("{AT_END}: {problem}")));
    }

    fn bound_in_words(&self) -> String {
        format!("{} ms", self.recovery.as_ref().map_or(0, |recovery| recovery.bound_ns) / 1_000_000)
    }

    /// Fails the run. Adds which of the `silent` nodes can never go on by themselves, and the tasks of all nodes.
    fn fail_with_tasks(&mut self, adapter: &dyn AnyAdapter, mut detail: String, silent: HostSet) {
        // The final reads have had their time. If they lack something, that says more.
        let _doubt = self.check_workload();
        let nodes = self.recovery.as_ref().map(|recovery| recovery.nodes).unwrap_or_default();
        let is_idle = |node: &NodeId| self.hosts[*node].writes.is_empty() && self.alarms.at_ns[node.index()] == NEVER;
        let idle = self.cluster.members(silent).filter(is_idle).fold(HostSet::default(), HostSet::with);
        if !idle.is_empty() {
            let _ = write!(detail, "\nThis looks like a deadlock: no timer and no write is pending on {idle:?}.");
        }
        detail += &self.faults_left_by_scripts();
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
        if !lines.is_empty() && self.cluster.subject.is_machine {
            detail += "\nThe last news from the machines:";
        } else if !lines.is_empty() {
            detail += "\nIf a node is stalled, one of these tasks may wait for ever:";
        }
        for (nodes, tasks) in lines {
            let _ = write!(detail, "\n- on {nodes:?}: {}", tasks.join(", "));
        }
        self.fail(FailureKind::Liveness, &Violation::new("liveness", detail));
    }
}
