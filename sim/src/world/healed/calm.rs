//! A long time under load at the end of the healed phase, for a subject with [lasting
//! faults](crate::Options::with_lasting_faults), and the checker [`CALM`].
//!
//! The nodes outside the healed set stay broken. If the quorum can spare a follower, that one is down or has a hung
//! disk for a while, and then catches up. Clients ask in rounds. A round begins only when the last one is answered, so
//! the load is never more than the cluster can take.

use super::HealedPhase;
use super::load::Part;
use super::traffic::Traffic;
use crate::base::{About, Choice, Kind, Membership, NodeId};
use crate::findings::Finding;
use crate::schedule::OutsideState;
use crate::subject::{AnyAdapter, Handle, RequestId, Response};
use crate::world::{Checked, FOR_GOOD, Observer, Simulator};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS) of a Raft with [lasting
/// faults](crate::Options::with_lasting_faults).
///
/// A cluster is calm if it has a settled leader, a healthy quorum, no open operation, and less load than it can take.
/// `docs/raft.md` has the rules for that time. Unless this checker is named, its findings are only advice.
pub const CALM: About = About {
    name: "calm",
    property: "a calm cluster keeps its leader, loses no request, answers within a few round trips, lets a follower \
               catch up, and leaves removed servers alone",
};

/// So many of a million healed phases have a calm time.
const CALM_PPM: u32 = 250_000;
/// Each request of a round adds so many round trips to its time.
const ROUND_TRIPS: u64 = 8;
/// All rounds together may be late by so many longest election timeouts.
const RESERVE: u64 = 8;
/// The possible numbers of requests in a round.
const BURSTS: [u64; 4] = [1, 1, 3, 8];
/// The requests in a longest election timeout, if answers take no time.
const RATE: (u64, u64) = (2, 10);
/// How long a follower has its fault, in longest election timeouts.
const AWAY: (u64, u64) = (2, 14);
/// The load goes on for so many timeouts after that, unless the follower has caught up.
const AFTERWARDS: u64 = 12;

/// The state of the calm time. Times are nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Calm {
    leader: NodeId,
    term: u64,
    membership: Membership,
    choice: Choice,
    /// Each sends one request in a round. A session may forget a request when a later one comes.
    clients: Vec<u16>,
    pause_ns: u64,
    /// The requests of this round that have no answer, each with its node and whether it is a confirmed read.
    open: Vec<(RequestId, NodeId, bool)>,
    /// When this round should be answered, and what is left of the [`RESERVE`].
    due_ns: u64,
    reserve_ns: u64,
    /// The follower that the quorum can spare.
    straggler: Option<NodeId>,
    /// `None` once that follower works again.
    returns_ns: Option<u64>,
    ends_ns: u64,
    /// What an answer of the current event has shown.
    problem: Option<Finding>,
}

impl<O: Observer> Simulator<O> {
    pub(super) fn draw_calm(&self) -> bool {
        self.cluster.subject.options.has_lasting_faults
            && (self.choices.of_node(Kind::HealIdle, NodeId(Part::Calm as u8)).chance_ppm(CALM_PPM)
                || self.draw_obstacles())
    }

    fn calm(&mut self) -> Option<&mut Calm> {
        self.healed_phase.as_mut()?.calm.as_deref_mut()
    }

    /// Called when the healed set has stayed settled. Returns true if the calm time begins. It follows the first
    /// operation, so that a server may have been removed.
    pub(super) fn begin_calm(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(HealedPhase {
            awaits_calm: true,
            settled_under: Some((leader, term)),
            planned_operation,
            has_shrunk,
            dismissed,
            election_timeout_ns: timeout_ns,
            ..
        }) = self.healed_phase
        else {
            return false;
        };
        if planned_operation.is_some() && !has_shrunk || !self.has_working_quorum(leader) {
            return false;
        }
        let mut choice = self.choices.of_node(Kind::HealIdle, NodeId(Part::CalmLoad as u8));
        let (membership, working) = (self.cluster.membership_of(leader), self.working_nodes());
        let can_spare = |node: &NodeId| *node != leader && membership.is_quorum(working.without(*node));
        let spare: Vec<NodeId> = self.working_members(leader).filter(can_spare).collect();
        let allows = |state| self.cluster.schedule.recovery.as_ref().is_some_and(|heal| heal.outside.contains(&state));
        let (may_crash, may_hang) = (allows(OutsideState::Down), allows(OutsideState::HungDisk));
        let straggler = (!spare.is_empty()).then(|| *choice.pick(&spare)).filter(|_| may_crash || may_hang);
        let (burst, is_hung) = (*choice.pick(&BURSTS), choice.chance_ppm(333_333) && may_hang || !may_crash);
        let returns_ns = self.cluster.now_ns + choice.within(AWAY) * timeout_ns;
        let calm = Calm {
            leader,
            term,
            membership,
            clients: (0..burst).map(|_| self.add_prober()).collect(),
            pause_ns: (burst * timeout_ns / choice.within(RATE)).max(1),
            open: Vec::new(),
            due_ns: 0,
            reserve_ns: RESERVE * timeout_ns,
            straggler,
            returns_ns: straggler.and(Some(returns_ns)),
            ends_ns: returns_ns + AFTERWARDS * timeout_ns,
            problem: None,
            choice,
        };
        let knows_of_removal = |(node, asked_in): &(NodeId, u64)| {
            *asked_in == term && working.contains(*node) && !self.cluster.membership_of(*node).members().contains(*node)
        };
        let dismissed = dismissed.filter(knows_of_removal).map(|(node, _)| node);
        self.traffic = Some(Traffic::new(leader, membership.members(), working, dismissed));
        if let Some(phase) = &mut self.healed_phase {
            phase.unsettle();
            (phase.awaits_calm, phase.calm) = (false, Some(Box::new(calm)));
        }
        self.in_own_event(|this| {
            this.send_round(adapter);
            let fault = if is_hung { "has a hung disk" } else { "is down" };
            let fault = || straggler.map(|node| format!(", while {node} {fault}")).unwrap_or_default();
            this.trace.turning_point(|| format!("CALM, requests come in rounds of {burst}{}", fault()));
            match straggler {
                Some(node) if is_hung => this.hang_disk(node),
                Some(node) => this.crash(adapter, node, FOR_GOOD)?,
                None => {}
            }
            Ok(())
        });
        true
    }

    /// Called when the pause before a round is over, or the time of a round.
    pub(super) fn continue_calm(&mut self, adapter: &mut dyn AnyAdapter) {
        if self.obstacles().is_some() {
            return self.in_own_event(|this| this.continue_obstacles(adapter));
        }
        let (now_ns, has_obstacles) = (self.cluster.now_ns, self.draw_obstacles());
        let Some(calm) = self.calm() else { return };
        let (leader, returns) = (calm.leader, calm.returns_ns.take_if(|at_ns| *at_ns <= now_ns).is_some());
        let late = calm.open.first().map(|&(id, node, _)| Finding::LateInCalm { node, id, round_trips: ROUND_TRIPS });
        let (straggler, is_over) = (calm.straggler.filter(|_| calm.returns_ns.is_none()), calm.ends_ns <= now_ns);
        let obstacles = (returns && has_obstacles).then(|| calm.choice.clone());
        let has_caught_up = |node| self.cluster.seen(node).last_index >= self.cluster.seen(leader).commit_index;
        let is_over = is_over || !returns && straggler.is_some_and(has_caught_up);
        self.in_own_event(|this| {
            if late.is_some() || is_over {
                return this.end_calm(adapter, late);
            }
            if let Some((node, choice)) = straggler.zip(obstacles) {
                this.begin_obstacles(leader, node, choice);
                return this.recover(adapter, node);
            }
            this.send_round(adapter);
            straggler.filter(|_| returns).map_or(Ok(()), |node| this.let_straggler_return(adapter, node))
        });
    }

    fn let_straggler_return(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        let shortest_ns = self.cluster.schedule.recovery.as_ref().map_or(0, |heal| heal.election_timeout_ns.0);
        let calm = self.healed_phase.as_mut().and_then(|phase| phase.calm.as_mut());
        if let (Some(calm), Some(traffic)) = (calm, &mut self.traffic) {
            let last_index = self.cluster.seen(node).last_index;
            let speed = traffic.slow_down(node, last_index, shortest_ns, &mut calm.choice);
            self.trace.turning_point(|| format!("{node} works again, and its link carries {speed} bytes a second"));
        }
        self.recover(adapter, node)
    }

    /// Sends the leader a request from each client. Some rounds are one confirmed read at a follower that has the
    /// leader's log.
    fn send_round(&mut self, adapter: &mut dyn AnyAdapter) {
        let Some(mut calm) = self.healed_phase.as_mut().and_then(|phase| phase.calm.take()) else { return };
        let last = |node| self.cluster.seen(node).last_index;
        let is_fit =
            |node: &NodeId| *node != calm.leader && Some(*node) != calm.straggler && last(*node) == last(calm.leader);
        let followers: Vec<NodeId> = self.working_members(calm.leader).filter(is_fit).collect();
        let step_ns = self.round_trip_ns() + self.traffic.as_ref().map_or(0, |traffic| traffic.longest_message_ns());
        calm.due_ns = self.cluster.now_ns;
        for &client in &calm.clients {
            let request = self.new_request(adapter, client);
            let is_confirmed_read = request.command.is_confirmed_read;
            let is_relayed =
                is_confirmed_read && calm.open.is_empty() && !followers.is_empty() && calm.choice.chance_ppm(500_000);
            let node = if is_relayed { *calm.choice.pick(&followers) } else { calm.leader };
            calm.open.push((request.id, node, is_confirmed_read));
            calm.due_ns += ROUND_TRIPS * step_ns;
            self.send_after_faults(adapter, node, request, 0);
            if is_relayed {
                // A follower may hear of the last commit only with the next heartbeat.
                calm.due_ns += self.healed_phase.as_ref().map_or(0, |phase| phase.election_timeout_ns);
                break;
            }
        }
        self.ends_ns = calm.due_ns + calm.reserve_ns + 1;
        if let Some(phase) = &mut self.healed_phase {
            phase.calm = Some(calm);
        }
    }

    /// Called when a node answers a request in the healed phase. `None` if it gives the request up. A busy leader may
    /// refuse a command, but a confirmed read needs no room in its log.
    pub(crate) fn note_calm_answer(&mut self, id: RequestId, response: Option<&Response<Handle>>) {
        let now_ns = self.cluster.now_ns;
        let Some(calm) = self.calm() else { return };
        let Some(place) = calm.open.iter().position(|(open, ..)| *open == id) else { return };
        let (_, node, is_confirmed_read) = calm.open.remove(place);
        let is_lost = match response {
            Some(Response::Done { .. }) => false,
            Some(Response::NotLeader { .. }) => node == calm.leader,
            Some(Response::NoEffect) => is_confirmed_read,
            None => true,
        };
        if is_lost {
            calm.problem.get_or_insert(Finding::LostInCalm { node, id });
        }
        if calm.open.is_empty() {
            calm.reserve_ns = calm.reserve_ns.saturating_sub(now_ns.saturating_sub(calm.due_ns));
            self.ends_ns = now_ns + calm.pause_ns;
        }
    }

    /// Called after each event of the calm time.
    pub(super) fn check_calm(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        if self.obstacles().is_some() {
            return self.check_obstacles(adapter);
        }
        let Some(calm) = self.calm() else { return Ok(()) };
        let (leader, term, membership, problem) = (calm.leader, calm.term, calm.membership, calm.problem.take());
        if self.cluster.membership_of(leader) != membership {
            return self.end_calm(adapter, None);
        }
        let is_deposed = self.current_leader() != Some(leader) || self.cluster.seen(leader).term_and_vote.term != term;
        let problem = is_deposed.then_some(Finding::DeposedInCalm { leader, term }).or(problem);
        let problem = problem.or_else(|| self.traffic.as_mut()?.find_problem(&|node| self.cluster.seen(node)));
        if problem.is_some() { self.end_calm(adapter, problem) } else { Ok(()) }
    }

    /// Ends the load and the fault of the follower. The healed set must then settle once more.
    pub(super) fn end_calm(&mut self, adapter: &mut dyn AnyAdapter, problem: Option<Finding>) -> Checked {
        if let Some(problem) = problem {
            self.fail(problem);
        }
        let calm = self.healed_phase.as_mut().and_then(|phase| phase.calm.take());
        let (Some(calm), Some(traffic), None) = (calm, self.traffic.take(), &self.failure) else { return Ok(()) };
        self.send_probe(adapter);
        calm.straggler.map_or(Ok(()), |node| self.recover(adapter, node))?;
        let heal = self.cluster.schedule.recovery.as_ref();
        let bound_ns = heal.map_or(0, |heal| self.settles_within_ns(heal, self.working_nodes()));
        if let Some(phase) = &mut self.healed_phase {
            phase.bound_ns = phase.bound_ns.max(bound_ns).saturating_add(traffic.backlog_ns(self.cluster.now_ns));
        }
        // As after the load of a recovery: snapshots have grown.
        self.allow_bounds(2);
        Ok(())
    }
}
