//! The [facts of Raft](crate::histories::raft_facts) that the nodes of a run state in their log lines.
//!
//! They go to the checker and trigger faults. `naming.rs` finds their servers, `lanes.rs` shows them in reports, and
//! `indexes.rs` follows how far each server has come.

mod indexes;
mod lanes;
mod naming;

use std::collections::VecDeque;
use std::sync::Arc;

use self::indexes::Indexes;
use self::lanes::Lane;
use self::naming::Naming;
use crate::base::logs::{Heard, Listening};
use crate::base::{HostSet, NodeId, PerHost, Role};
use crate::histories::raft_facts::{Checker, Fact, FactCounts, Kind, Place, Quote, Reader, Speaker};
use crate::model::plan::Moment;
use crate::simulator::context::RunContext;
use crate::simulator::subject::AnyPlan;
use crate::simulator::world::{Observer, Simulator};

/// What the servers of a run have stated in their log lines so far.
#[derive(Clone, Debug)]
pub(super) struct Stated {
    checker: Checker,
    servers: PerHost<Server>,
    /// The group of the first fact. Lanes and faults follow only this one.
    first_group: Option<Option<String>>,
    indexes: Indexes,
    /// The servers that have stated a fact of the first group.
    stating: HostSet,
    /// The latest term whose leader has stated a leadership transfer.
    handed_over: Option<u64>,
    /// The latest term that had a leader, and that leader.
    latest_leader: Option<(u64, NodeId)>,
}

#[derive(Clone, Debug)]
struct Server {
    reader: Reader,
    naming: Naming,
    /// The output since the server's oldest blocking sync that is not durable yet. A crash discards these lines.
    waiting: VecDeque<Heard>,
    /// The process that has stated its latest fact.
    process: Option<u64>,
    /// The term that it leads, as far as it has said.
    leads: Option<u64>,
    commit_index: u64,
    lane: Lane,
}

impl Server {
    /// Collects the server's new output. Removes and returns all of it that precedes the first unfinished sync.
    fn take_due(&mut self) -> Vec<Heard> {
        let first_sync = |all: &VecDeque<Heard>| all.iter().position(|heard| matches!(heard, Heard::Blocks));
        for heard in Heard::take() {
            match heard {
                Heard::Unblocks => {
                    if let Some(index) = first_sync(&self.waiting) {
                        self.waiting.remove(index);
                    }
                }
                _ => self.waiting.push_back(heard),
            }
        }
        let due = first_sync(&self.waiting).unwrap_or(self.waiting.len());
        self.waiting.drain(..due).collect()
    }
}

impl Stated {
    /// `None` if the run reads no facts.
    pub(super) fn of(plan: &AnyPlan) -> Option<Box<Self>> {
        plan.subject().reads_facts().then(|| {
            let patterns = plan.settings.raft_patterns();
            let server = Server {
                reader: Reader::new(&patterns),
                naming: Naming::default(),
                waiting: VecDeque::new(),
                process: None,
                leads: None,
                commit_index: 0,
                lane: Lane::default(),
            };
            let servers = PerHost::from_fn(plan.nodes, |_| server.clone());
            Box::new(Self {
                checker: Checker::new(&patterns, true),
                servers,
                first_group: None,
                indexes: Indexes::default(),
                stating: HostSet::NONE,
                handed_over: None,
                latest_leader: None,
            })
        })
    }
}

impl<O: Observer> Simulator<O> {
    /// Called before `node` starts or is stepped, in a run that reads facts.
    #[cold]
    pub(super) fn listen_for_facts(&self) {
        Heard::listen(match self.hears_loggers() {
            true if self.cluster.subject.options.has_raft_facts => Listening::Fully,
            true => Listening::InPassing,
            false => Listening::Not,
        });
    }

    /// True if facts come through `tracing` and `log`. An exhaustive search cannot take a line back, and reads none.
    pub(super) fn hears_loggers(&self) -> bool {
        self.stated.is_some() && self.cluster.subject.platform.is_users_code && !self.cluster.is_searched
    }

    /// Reads the facts in the lines that `node` has printed since [`listen_for_facts`](Self::listen_for_facts).
    #[cold]
    pub(super) fn read_facts(&mut self, node: NodeId) {
        let due = self.stated.as_mut().map(|stated| stated.servers[node].take_due()).unwrap_or_default();
        for heard in due {
            let Some(server) = self.stated.as_mut().map(|stated| &mut stated.servers[node]) else { return };
            match heard {
                Heard::Line { process, text, is_cut } => {
                    let facts: Vec<_> = text.lines().flat_map(|line| server.reader.read(line, is_cut)).collect();
                    self.growth.work.note_line(node, &text);
                    facts.into_iter().for_each(|(fact, quoted)| self.take_fact(node, process, fact, quoted));
                }
                Heard::End(process) if server.process == Some(process) => self.forget_stated_role(node),
                _ => {}
            }
        }
        self.fail_if_contradicted();
    }

    /// Passes one fact to the checker, updates what is known of the server, and triggers the faults that wait for it.
    /// `fact` is an error if the line `text` could not be read.
    fn take_fact(&mut self, node: NodeId, process: u64, fact: Result<Fact, String>, text: String) {
        let Some(stated) = &mut self.stated else { return };
        let naming = &mut stated.servers[node].naming;
        let place = Place::Time(self.cluster.now_ns);
        let fact = &mut match fact {
            Ok(fact) => fact,
            Err(problem) => {
                let speaker = Arc::new(Speaker { source: node.index(), ..Speaker::default() });
                return stated.checker.take_unreadable(&Quote { speaker, place, text }, &problem);
            }
        };
        naming.add_cluster_to_group(fact);
        let (speaker, is_followed) = naming.speaker(node, fact);
        let quote = Arc::new(Quote { speaker, place, text });
        if !stated.checker.take(&quote, fact) || !is_followed || fact.kind == Kind::NamesLeader {
            return;
        }
        self.growth.work.note_fact(node, fact, &quote.text);
        stated.indexes.note(node, fact);
        if *stated.first_group.get_or_insert_with(|| fact.group.clone()) != fact.group {
            return;
        }
        stated.stating = stated.stating.with(node);
        let server = &mut stated.servers[node];
        let led = server.leads;
        let committed = server.commit_index;
        server.process = Some(process);
        match fact.kind {
            Kind::Role(role) => server.leads = fact.term.filter(|_| role == Role::Leader),
            Kind::Handover => stated.handed_over = stated.handed_over.max(fact.term.or(server.leads)),
            Kind::Committed | Kind::Applied => server.commit_index = committed.max(fact.index.unwrap_or(0)),
            _ => {}
        }
        let leads = server.leads;
        let commits = server.commit_index > committed;
        stated.latest_leader = stated.latest_leader.max(leads.map(|term| (term, node)));
        if self.trace.is_recording() {
            server.lane.learn_name(fact);
            let is_candidate = |other: &NodeId| stated.servers[*other].lane.gets_vote(*other, fact);
            let candidate = NodeId::all(self.cluster.plan.nodes).find(is_candidate);
            stated.servers[node].lane.show(node, fact, candidate, &mut self.trace);
        }
        if leads != led {
            self.publish_stated_leader();
            if let Some(term) = leads {
                self.note_win(node, term);
            }
        }
        if commits {
            self.growth.work.note_advance();
        }
        if leads.is_some() && (leads != led || commits) {
            if let Some(taped) = &mut self.taped {
                taped.leads(self.cluster.now_ns, node, leads != led, commits);
            }
            self.notice(if commits { Moment::LeaderCommits } else { Moment::LeaderElected }, node, node);
        }
    }

    /// Called when the process of `node` has ended, and before it starts.
    #[cold]
    pub(super) fn forget_stated_role(&mut self, node: NodeId) {
        let Some(Stated { servers, indexes, checker, .. }) = self.stated.as_deref_mut() else { return };
        let server = &mut servers[node];
        indexes.note_end(node);
        checker.interrupt(node.index());
        server.naming.note_end_of_process();
        server.waiting.clear();
        if server.process.take().is_some() {
            server.leads = None;
            server.commit_index = 0;
            server.lane.forget(node, &mut self.trace);
            self.publish_stated_leader();
        }
    }

    /// The leader and its term, by the log lines. Of the servers that are up and say that they lead, it is the one with
    /// the latest term.
    pub(super) fn stated_leadership(&self) -> Option<(NodeId, u64)> {
        let servers = &self.stated.as_ref()?.servers;
        let up = self.cluster.all().iter().filter(|node| self.hosts[*node].downed_by.is_none());
        up.filter_map(|node| Some((node, servers[node].leads?))).max_by_key(|(_, term)| *term)
    }

    /// Like [`stated_leadership`](Self::stated_leadership), but returns the last leader if no server leads now.
    pub(super) fn latest_stated_leadership(&self) -> Option<(NodeId, u64)> {
        self.stated_leadership().or(self.stated.as_ref()?.latest_leader.map(|(term, leader)| (leader, term)))
    }

    pub(super) fn stated_leader(&self) -> Option<NodeId> {
        self.stated_leadership().map(|(leader, _)| leader)
    }

    pub(super) fn stating_servers(&self) -> HostSet {
        self.stated.as_ref().map_or(HostSet::NONE, |stated| stated.stating)
    }

    /// True if the leader of `term`, or of a later one, has stated a leadership transfer.
    pub(super) fn has_stated_handover(&self, term: u64) -> bool {
        self.stated.as_ref().is_some_and(|stated| stated.handed_over >= Some(term))
    }

    fn publish_stated_leader(&self) {
        RunContext::with(|context| context.stated_leader = self.stated_leader());
    }

    /// Called when the run ends, for whatever reason.
    #[cold]
    pub(super) fn finish_facts(&mut self) {
        self.stated.iter_mut().for_each(|stated| stated.checker.finish());
        self.fail_if_contradicted();
    }

    /// A contradiction takes the place of a crash or a stall, since it is their likely cause.
    fn fail_if_contradicted(&mut self) {
        let Some(stated) = &mut self.stated else { return };
        for contradiction in std::mem::take(&mut stated.checker.results.contradictions) {
            if !self.has_violation() && !self.observer.ignores(contradiction.finding.checker()) {
                let lines = format!("\n| {}", contradiction.lines().join("\n| "));
                self.fail_with_lines(*contradiction.finding, &lines);
                self.trace.note_quotes(&contradiction.quotes);
            }
        }
    }

    /// `None` unless the run has asked for facts, or has found some.
    pub(crate) fn fact_counts(&self) -> Option<Box<FactCounts>> {
        let counts = &self.stated.as_ref()?.checker.results.counts;
        (self.cluster.subject.options.has_raft_facts || *counts != FactCounts::default()).then(|| counts.clone().into())
    }
}
