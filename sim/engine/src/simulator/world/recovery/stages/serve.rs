//! A service must answer new requests. Each node has a client of its own, which sends it probes. The final reads of a
//! [workload](crate::workload) come first.
//!
//! 1. The first probes are drawn like any other requests. Each kind of command among them is a goal: some node must
//!    carry out a command of that kind. A goal is sent to one node after the other. More goals come from the requests
//!    during the faults: see `earlier.rs`.
//! 2. Then all nodes get a probe at once, in a roll call. It finds a node that is stalled while the others do the work.

use super::condition::Condition;
use crate::base::{HostSet, NodeId, PerHost};
use crate::model::findings::Finding;
use crate::model::plan::Clients;
use crate::simulator::subject::{AnyAdapter, Command, ConditionKind, RequestId};
use crate::simulator::texts::{Miss, TurningPoint};
use crate::simulator::trace::history::Progress;
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::kinds::{DRAWS_FOR_RECALLED, Goal, OpenProbe};
use crate::simulator::world::recovery::prober::{PAUSES_IN_TIMEOUT, TIMEOUTS_OF_AN_ATTEMPT};
use crate::simulator::world::recovery::runner::{Poll, Stage};
use crate::simulator::world::recovery::{Reply, Responders, ResponseKind};

/// This many commands are drawn as goals.
const GOALS: u8 = 8;
/// The maximum number of draws for a recalled goal that has come up once. It is higher, so that the goal is not lost by
/// chance.
const DRAWS_FOR_FOUND: u32 = 16 * DRAWS_FOR_RECALLED;
/// While there is no progress, every node gets its turn about this often within the bound.
const TURNS_IN_BOUND: u64 = 16;

/// The stage. Times are nanoseconds.
#[derive(Clone, Debug)]
struct Serve {
    /// The nodes that get probes.
    nodes: HostSet,
    /// The number of the client of the first node. The clients of the other nodes follow it.
    first_client: u16,
    /// True while the final reads of a workload go on.
    reads_at_end: bool,
    /// The goals that are not met yet. The first one is being sent.
    goals: Vec<Goal>,
    goals_to_draw: u8,
    /// The goals from the time of the faults that no probe has met yet. They follow the drawn ones.
    recalled: Vec<Goal>,
    open: Vec<OpenProbe>,
    /// Of the kinds of commands that may be refused, those that were carried out, and those that were only refused.
    carried_out: Vec<Goal>,
    refused: Vec<Goal>,
    longest_response_ns: u64,
    /// True once some probe was carried out.
    has_served: bool,
    /// The node whose turn it is.
    next_node: NodeId,
    /// The number of turns since the last progress.
    turns: u64,
    /// For each node, the timeout of its client.
    timeouts: PerHost<ProbeTimeout>,
    /// The nodes that have responded to a probe.
    responded: HostSet,
    /// The nodes that have responded in the current roll call. `None` before the first one.
    present: Option<HostSet>,
    /// True once all nodes have got their extra probe at the recovery deadline.
    has_had_last_chance: bool,
}

/// How long a client waits for a response, in ns.
#[derive(Clone, Copy, Debug)]
struct ProbeTimeout {
    /// It doubles with each probe that follows an unanswered one.
    length_ns: u64,
    /// When the latest probe times out. 0 if it was answered, or if none was sent.
    ends_ns: u64,
}

/// What the stage leaves for the [rounds](super::rounds) and for reports.
#[derive(Clone, Debug)]
pub(in crate::simulator::world::recovery) struct Served {
    pub(super) first_client: u16,
    /// The longest time in ns that a probe has waited for its response.
    pub(super) longest_response_ns: u64,
    /// The kinds of commands that were only refused.
    pub(super) refused: Vec<Goal>,
    /// The node that has carried out a request last.
    pub(super) server: NodeId,
    /// The nodes that have responded to no probe, although several others have.
    pub(in crate::simulator::world::recovery) silent: HostSet,
}

/// Begins the stages of a service. A healthy quorum has them only for its conditions, or if a node is busy.
pub(super) fn begin(sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
    debug_assert!(sim.recovery.condition.is_none(), "the stages of a service begin once");
    if sim.exposes_raft() {
        sim.recovery.working = sim.recovery.quorum.members.into();
        sim.stop_writer();
    } else if std::mem::take(&mut sim.recovery.is_quiet) {
        sim.in_turning_point(TurningPoint::CaughtUp, |sim| {
            sim.tell_hosts_of_recovery(adapter)?;
            if sim.taped.is_some() {
                sim.reset_all_alarms(adapter);
            }
            Ok(())
        });
    }
    let busy = sim.busy_nodes(adapter);
    if sim.exposes_raft() && !sim.cluster.subject.has_conditions() && busy.is_empty() {
        return Poll::NotDue;
    }
    sim.recovery.condition = Some(Condition::new(sim, busy));
    sim.use_bound_of_service();
    // A healthy quorum has served requests already, but not the final reads.
    if !sim.has_clients() || (sim.exposes_raft() && !sim.history.has_workload()) {
        return Poll::NotDue;
    }
    Poll::begins(Serve::new(sim), sim.recovery_deadline_ns())
}

impl Stage for Serve {
    /// Only the first client is ever woken. It is the timer for the probes of all clients.
    fn client_wakes(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter, client: u16) -> Poll {
        if client != self.first_client {
            return Poll::Waiting;
        }
        if !self.is_served() {
            self.take_turn(sim, adapter);
        } else if self.continue_roll_call(sim, adapter) {
            return self.finish(sim);
        }
        // The pause doubles with each round without progress.
        let nodes = self.nodes.len().max(1) as u64;
        let doublings = (self.turns / nodes).min(20);
        let pause_ns = (sim.timeout_ns() / PAUSES_IN_TIMEOUT).saturating_mul(1 << doublings);
        self.turns += 1;
        sim.wake_client(client, pause_ns.min(sim.bound_ns() / TURNS_IN_BOUND / nodes).max(1));
        Poll::Waiting
    }

    fn node_replies(&mut self, sim: &mut Simulator, _: &mut dyn AnyAdapter, reply: &Reply) -> Poll {
        match reply.progress {
            Progress::None => {}
            Progress::Waits => self.next_node = reply.node,
            _ => {
                self.reads_at_end = sim.reads_at_end();
                self.turns = 0;
            }
        }
        let has_advanced = match self.open.iter().position(|open| open.id == reply.id) {
            Some(index) => self.take_response(sim, index, reply),
            // The service is working off the requests that the faults have left, and probes may be waiting behind them.
            None => reply.kind == ResponseKind::Done && !self.responded.contains(reply.node),
        };
        if has_advanced || reply.progress == Progress::Advances {
            self.has_had_last_chance = false;
            sim.note_progress();
        }
        sim.last_reads.are_done |= !self.reads_at_end && !self.goals.iter().any(Goal::is_plain_read);
        if sim.last_reads.are_done && sim.has_postponed_failure() { Poll::Done } else { Poll::Waiting }
    }

    /// The service may have recovered since its last probe, so at the deadline all nodes get one more.
    fn time_is_up(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        let is_served = self.is_served();
        if !self.has_had_last_chance {
            self.present = is_served.then(HostSet::default);
            sim.in_own_event(|sim| self.nodes.iter().for_each(|node| self.send_to(sim, adapter, node, is_served)));
            self.has_had_last_chance = true;
            let attempt_ns = (TIMEOUTS_OF_AN_ATTEMPT * sim.timeout_ns()).min(sim.bound_ns() / 8);
            Poll::WakeAt(sim.cluster.now_ns.saturating_add(attempt_ns + sim.round_trip_ns() + 1))
        } else if !is_served {
            sim.last_reads.are_over = true;
            Poll::Failed(self.no_service(sim, adapter).boxed())
        } else if self.continue_roll_call(sim, adapter) {
            self.finish(sim)
        } else {
            let silent = self.missing_responses(sim);
            let more = sim.describe_stall(adapter, Miss::SilentNodes, silent);
            Poll::Failed(Finding::SilentNodes { silent, more }.boxed())
        }
    }

    fn waits_for(&self, _: &Simulator) -> Option<Finding> {
        Some(Finding::RequestsWait {})
    }
}

impl Serve {
    fn new(sim: &mut Simulator) -> Self {
        let first_client = sim.clients.len() as u16;
        let count = sim.cluster.plan.nodes;
        for _ in 0..count {
            sim.add_client();
        }
        sim.wake_client(first_client, 0);
        let attempt_ns = TIMEOUTS_OF_AN_ATTEMPT * sim.timeout_ns();
        let length_ns = match sim.cluster.plan.clients {
            Clients::Closed { timeout_ns: own_ns, .. } => own_ns.clamp(attempt_ns, 4 * attempt_ns),
            Clients::Stream { .. } | Clients::Open { .. } => attempt_ns,
        };
        sim.begin_final_reads();
        Self {
            nodes: sim.asked_hosts(),
            first_client,
            reads_at_end: sim.reads_at_end(),
            goals: sim.earlier_requests.as_ref().map(|earlier| earlier.first_goals()).unwrap_or_default(),
            goals_to_draw: GOALS,
            recalled: sim.earlier_requests.take().map(|earlier| earlier.into_goals()).unwrap_or_default(),
            open: Vec::new(),
            carried_out: Vec::new(),
            refused: Vec::new(),
            longest_response_ns: 0,
            has_served: false,
            next_node: sim.cluster.subject.first_asked(count),
            turns: 0,
            timeouts: PerHost::from_fn(count, |_| ProbeTimeout { length_ns, ends_ns: 0 }),
            responded: HostSet::default(),
            present: None,
            has_had_last_chance: false,
        }
    }

    /// True once all goals are met and the final reads are over. Only the roll call is left then.
    fn is_served(&self) -> bool {
        self.goals.is_empty()
            && self.goals_to_draw == 0
            && self.recalled.is_empty()
            && self.has_served
            && !self.reads_at_end
    }

    /// Keeps track of the kinds of commands that were only refused.
    fn note_kind(&mut self, kind: &Goal, is_done: bool) {
        let is_among = |kinds: &[Goal]| kinds.iter().any(|known| kind.is_met_by(known));
        if is_among(&self.carried_out) {
            return;
        }
        if is_done {
            self.refused.retain(|goal| !goal.is_met_by(kind));
            self.carried_out.push(kind.clone());
        } else if !is_among(&self.refused) {
            self.refused.push(kind.clone());
        }
    }

    /// Ends the stage, and leaves its results for the later ones.
    fn finish(&mut self, sim: &mut Simulator) -> Poll {
        sim.note_progress();
        sim.recovery.served = Some(Served {
            first_client: self.first_client,
            longest_response_ns: self.longest_response_ns,
            refused: std::mem::take(&mut self.refused),
            server: self.next_node,
            silent: if self.responded.len() > 1 { self.nodes.difference(self.responded) } else { HostSet::NONE },
        });
        Poll::Done
    }

    /// Sends a probe to the node whose turn it is, unless its client still waits for a response.
    fn take_turn(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) {
        let node = self.next_node;
        let turns = self.turns;
        // The hosts from `first` on take turns.
        let first = sim.cluster.subject.first_asked(sim.cluster.plan.nodes).0;
        let size = sim.cluster.plan.nodes - first;
        self.next_node = NodeId(first + (node.0 - first + 1) % size);
        // Every third round has random commands. One of them may be what the goal waits for, as a pop waits for a push.
        let round = turns / u64::from(size);
        // A random write could hide a lost one, if its key is not read yet.
        let is_random = round % 3 == 2 && self.goals.iter().all(|goal| goal.name.is_some());
        if turns > 0 && turns.is_multiple_of(u64::from(size)) && !is_random && !self.goals.is_empty() {
            self.goals.rotate_left(1);
        }
        if self.nodes.contains(node) && self.timeouts[node].ends_ns <= sim.cluster.now_ns {
            self.send_to(sim, adapter, node, is_random);
        }
    }

    /// Begins a roll call, or waits for its end. Returns true once every node that must respond has done so.
    fn continue_roll_call(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> bool {
        let is_over = self.nodes.iter().all(|node| self.timeouts[node].ends_ns <= sim.cluster.now_ns);
        let is_late = self.has_had_last_chance && sim.cluster.now_ns >= sim.ends_ns;
        if self.nodes.is_within(self.responded)
            || (self.present.is_some() && (is_over || is_late) && self.missing_responses(sim).is_empty())
        {
            return true;
        }
        if self.present.is_none() || (is_over && !is_late) {
            self.present = Some(HostSet::default());
            self.nodes.iter().for_each(|node| self.send_to(sim, adapter, node, true));
        }
        false
    }

    /// The nodes that must respond to a probe, and have not.
    ///
    /// In some protocols only the leader responds, and the others ignore clients. So a node must respond only if the
    /// subject guarantees that, if the node has refused requests before, or if it has responded before and two others
    /// respond now.
    fn missing_responses(&self, sim: &Simulator) -> HostSet {
        let Responders { any, refusing, .. } = sim.responders;
        let needed = match self.present.unwrap_or_default().len() {
            _ if sim.cluster.subject.options.ends_requests => self.nodes,
            0 | 1 => refusing,
            _ => any,
        };
        needed.intersection(self.nodes).difference(self.responded)
    }

    /// Sends `node` a command of the first goal, or any command if `is_random`.
    fn send_to(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter, node: NodeId, is_random: bool) {
        let id = sim.begin_probe(self.first_client + u16::from(node.0));
        let wanted = if is_random || self.reads_at_end { None } else { self.draw_for_goal(sim, adapter, id) };
        let is_new_goal = wanted.is_none() && self.goals_to_draw > 0 && !self.reads_at_end;
        let probe = sim.send_like(adapter, id, node, wanted.zip(self.goals.first()));
        if is_new_goal {
            self.goals_to_draw -= 1;
            self.goals.push(probe.kind.clone());
        }
        self.open.push(probe);
        let timeout = &mut self.timeouts[node];
        if timeout.ends_ns > 0 {
            timeout.length_ns = timeout.length_ns.saturating_mul(2);
        }
        timeout.ends_ns = sim.cluster.now_ns.saturating_add(timeout.length_ns);
    }

    /// Draws commands until one is of the first goal. If its key does not come up again, any key will do. If its name
    /// does not either, the goal is dropped. `None` if no goal is left.
    fn draw_for_goal(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter, id: RequestId) -> Option<Command> {
        loop {
            if self.goals.is_empty() && self.goals_to_draw == 0 {
                self.goals.append(&mut self.recalled);
            }
            let goal = self.goals.first_mut()?;
            if let Some(command) = sim.draw_like(adapter, goal, id) {
                if goal.max_draws == DRAWS_FOR_RECALLED {
                    goal.max_draws = DRAWS_FOR_FOUND;
                    goal.example.clear();
                }
                if goal.example.is_empty() {
                    goal.example = adapter.describe_command(&command);
                }
                return Some(command);
            }
            if goal.key.take().is_none() {
                // A word that does not come up again is data. The other quoted, or unquoted, words probably are too, so
                // keep only those that were found.
                if let Some(unfound) = self.goals.remove(0).word {
                    self.goals.retain(|goal| {
                        goal.max_draws == DRAWS_FOR_FOUND
                            || goal.word.as_ref().is_none_or(|word| word.is_quoted != unfound.is_quoted)
                    });
                }
            } else if goal.max_draws == DRAWS_FOR_RECALLED {
                // There are too many keys, so the search for the others would be wasted too.
                let unfound = self.goals.iter_mut().filter(|goal| goal.max_draws == DRAWS_FOR_RECALLED);
                unfound.for_each(|goal| goal.key = None);
            }
        }
    }

    /// Takes the `reply` to the open probe at `index`. Returns true if that is progress.
    fn take_response(&mut self, sim: &Simulator, index: usize, reply: &Reply) -> bool {
        let &Reply { node, id, kind: response, .. } = reply;
        let OpenProbe { kind, sent_ns, .. } = self.open.remove(index);
        self.longest_response_ns = self.longest_response_ns.max(sim.cluster.now_ns - sent_ns);
        self.responded = self.responded.with(node);
        self.present = self.present.map(|present| present.with(node));
        if id.number + 1 == sim.clients[usize::from(id.client)].requests() {
            self.timeouts[node].ends_ns = 0;
        }
        let before = (self.goals.len(), self.recalled.len(), self.has_served);
        let is_done = kind.is_carried_out_by(response);
        self.has_served |= is_done;
        let is_refused = response == ResponseKind::NoEffect;
        if kind.may_be_refused && (is_done || is_refused) {
            self.note_kind(&kind, is_done);
        }
        let is_accepted = is_done || (is_refused && kind.may_be_refused);
        let is_allowed_error = response == ResponseKind::GivenUp && sim.may_fail_requests();
        let is_met = |goal: &Goal| (is_accepted || (is_allowed_error && goal.word.is_some())) && goal.is_met_by(&kind);
        self.goals.retain(|goal| !is_met(goal));
        self.recalled.retain(|goal| !is_met(goal));
        // A service that refuses everything makes no progress.
        let has_advanced = before != (self.goals.len(), self.recalled.len(), self.has_served) && self.has_served;
        if has_advanced {
            self.next_node = node;
            self.turns = 0;
        }
        has_advanced
    }

    /// Describes the failure that no node carries out the probes.
    fn no_service(&self, sim: &Simulator, adapter: &dyn AnyAdapter) -> Finding {
        let silent: HostSet = self.nodes.iter().filter(|node| self.timeouts[*node].ends_ns > 0).collect();
        let explains = sim.cluster.subject.platform.explains_stalls;
        // The condition of such a subject knows why requests fail: a wrong port, for example.
        let condition = || adapter.condition(ConditionKind::Eventually, sim.cluster.all(), sim.cluster.now_ns);
        let reason = explains.then(condition).and_then(Result::err);
        let miss = Miss::NoService {
            example: self.goals.iter().map(|goal| goal.example.as_str()).find(|example| !example.is_empty()),
            silent,
            reason: reason.as_deref(),
            may_lack_clients: !explains && self.responded.is_empty() && sim.cluster.subject.client_hosts == 0,
        };
        Finding::NoService { more: sim.describe_stall(adapter, miss, silent) }
    }
}
