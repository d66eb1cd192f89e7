//! What a healed set must do: settle within its bound, stay as it is, and do both once more after an operator has
//! asked it for something.
//!
//! A healed set has settled when one of its nodes leads, the others agree on the term, a write that was requested since
//! the end of the faults is answered, and all nodes have committed it.

use super::HealedPhase;
use super::bound::STABLE_FOR;
use super::livelock::TIMEOUTS_WITHOUT_COMMIT;
use super::load::MOST_UNCOMMITTED;
use crate::base::{Kind, NodeId, NodeSet};
use crate::findings::Finding;
use crate::schedule::{Operation, OperationClass};
use crate::subject::{AnyAdapter, Role};
use crate::trace::{Source, What};
use crate::world::{Checked, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    // ---- After each event ----

    /// Called after each event of the healed phase. Updates the members of the healed set, and notes when the healed
    /// set has settled. If the settled healed set changes its leader or term, it must settle again. After the deadline,
    /// such a change makes the run fail.
    #[inline(never)]
    pub(crate) fn check_recovery(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        self.update_healed_set(adapter)?;
        if self.traffic.is_some() {
            return self.check_calm(adapter);
        }
        self.check_transfer();
        self.check_newcomer();
        let Some(HealedPhase { healed, settled_under, write_index, load, newcomer, is_quiet, .. }) = self.healed_phase
        else {
            return Ok(());
        };
        if is_quiet {
            self.check_quiet(adapter);
        }
        let may_settle = write_index.is_some() && load.is_none() && newcomer.is_none();
        if settled_under.is_none() {
            self.count_leaderless_terms();
        }
        match settled_under {
            None if may_settle && self.find_unsettled().is_none() => self.settle(adapter),
            Some(before) if !self.is_led_by(healed, before) => self.leader_changed(healed, before),
            _ => {}
        }
        Ok(())
    }

    /// Notes whether the node that an operator wanted to lead has become leader.
    fn check_transfer(&mut self) {
        if let Some(phase) = &mut self.healed_phase
            && let Some(to) = phase.transfer_to
            && self.cluster.seen(to).role == Role::Leader
        {
            phase.transfer_to = None;
        }
    }

    /// The healed set has settled. From now on nothing may change, and its nodes get a few last requests.
    fn settle(&mut self, adapter: &mut dyn AnyAdapter) {
        let Some(HealedPhase { healed, election_timeout_ns, .. }) = self.healed_phase else { return };
        let Ok((leader, term)) = self.leader_of(healed) else { return };
        self.trace.turning_point(|| format!("SETTLED {leader} leads t{term}"));
        self.ends_ns = self.cluster.now_ns + STABLE_FOR * election_timeout_ns;
        let backlog = self.backlog_of(leader);
        if let Some(phase) = &mut self.healed_phase {
            (phase.settled_under, phase.backlog) = (Some((leader, term)), backlog);
        }
        self.send_final_requests(adapter, leader);
        self.begin_serving(adapter, leader);
    }

    /// The healed set had settled under the leader and term `before`, and its nodes show something else now. Up to the
    /// deadline it may settle once more, since something may still have been under way. After that the run fails.
    fn leader_changed(&mut self, healed: NodeSet, before: (NodeId, u64)) {
        let problem = match self.leader_of(healed) {
            Err(problem) => problem,
            Ok((leader, term)) if (leader, term) != before => {
                Finding::OtherLeader { leader, term, before: before.0, before_term: before.1 }
            }
            Ok(_) => return,
        };
        let Some(phase) = &mut self.healed_phase else { return };
        if self.cluster.now_ns > phase.deadline_ns {
            let (leader, term) = before;
            return self.fail(Finding::Unsettled { leader, term, problem: problem.boxed() });
        }
        self.trace.turning_point(|| format!("UNSETTLED {}", problem.text()));
        phase.unsettle();
        self.ends_ns = phase.deadline_ns;
        self.schedule_probe();
    }

    // ---- At the end of the time ----

    /// Called when time is up for the healed set: first the time to settle, and then the time in which it must stay
    /// settled. Makes the run fail if the healed set has not done so. Returns true if the phase goes on, because an
    /// operator asks the healed set for something.
    pub(crate) fn end_healed_phase(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        if self.traffic.is_some() {
            self.continue_calm(adapter);
            return true;
        }
        if self.healed_phase.as_ref().is_some_and(|phase| phase.serving.is_some()) {
            return self.allow_one_timeout();
        }
        let problem = if self.has_recovered() {
            self.find_unanswered().or_else(|| self.find_unended()).or_else(|| self.find_failed_transfer())
        } else {
            self.find_unsettled()
        };
        if problem.is_some()
            && (self.relieve_newcomer(adapter) || self.ask_once_more(adapter) || self.wait_for_backlog())
        {
            return true;
        }
        if let Some(problem) = problem {
            let (verdict, mut livelock) = (self.verdict_on_healed(adapter).boxed(), String::new());
            if self.healed_phase.as_ref().is_some_and(|phase| phase.livelock_ends_ns == Some(self.ends_ns)) {
                livelock = format!(
                    "\na livelock ended the time to recover early: the nodes were busy for \
                     {TIMEOUTS_WITHOUT_COMMIT} election timeouts, and committed nothing"
                );
            }
            self.fail(Finding::NoProgress { problem: problem.boxed(), verdict, livelock });
            return false;
        }
        if let Some(HealedPhase { settled_under: Some((leader, _)), .. }) = self.healed_phase
            && self.has_working_quorum(leader)
        {
            for violation in [self.find_unapplied(leader), self.find_unfinished_change(leader)].into_iter().flatten() {
                self.fail(*violation);
            }
            if self.failure.is_none() && self.look_for_leftovers(adapter, leader) {
                return self.allow_one_timeout();
            }
        }
        self.failure.is_none()
            && (self.begin_calm(adapter) || self.operate_on_healed_set(adapter) || self.begin_calm(adapter))
    }

    /// Lets the settled healed set go on for one more election timeout. Returns true.
    fn allow_one_timeout(&mut self) -> bool {
        self.ends_ns += self.healed_phase.as_ref().map_or(1, |phase| phase.election_timeout_ns.max(1));
        true
    }

    /// Sends another write if the healed set has a new leader that has not committed the answered one. A Raft need not
    /// begin its terms with an entry of its own. Without one, a leader commits earlier entries only with its next write
    /// (§5.4.2). Returns true if the healed set gets more time.
    fn ask_once_more(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(HealedPhase {
            healed,
            write_index: Some(write_index),
            has_asked_again: false,
            settled_under: None,
            ..
        }) = self.healed_phase
        else {
            return false;
        };
        let is_behind = |(leader, _)| self.cluster.seen(leader).commit_index < write_index;
        if !self.leader_of(healed).is_ok_and(is_behind) {
            return false;
        }
        if let Some(phase) = &mut self.healed_phase {
            phase.has_asked_again = true;
        }
        self.begin_to_settle_anew(adapter);
        true
    }

    /// Requests may queue behind entries from the time of the faults, or from the load of a promotion. As long as such
    /// a backlog shrinks, the healed set gets more time. Returns true if it does.
    fn wait_for_backlog(&mut self) -> bool {
        let Some(HealedPhase { healed, newcomer: None, backlog, election_timeout_ns, .. }) = self.healed_phase else {
            return false;
        };
        let Ok((leader, _)) = self.leader_of(healed) else { return false };
        let left = self.backlog_of(leader);
        if backlog <= MOST_UNCOMMITTED || left >= backlog {
            return false;
        }
        self.healed_phase.iter_mut().for_each(|phase| phase.backlog = left);
        self.ends_ns = self.cluster.now_ns + STABLE_FOR * election_timeout_ns;
        true
    }

    pub(super) fn backlog_of(&self, leader: NodeId) -> u64 {
        let seen = self.cluster.seen(leader);
        seen.last_index.saturating_sub(seen.commit_index)
    }

    /// Gives a healed set that has not settled its whole time again, in which it must answer another write.
    pub(super) fn begin_to_settle_anew(&mut self, adapter: &mut dyn AnyAdapter) {
        let now_ns = self.cluster.now_ns;
        if let Some(phase) = &mut self.healed_phase {
            phase.write_index = None;
            phase.deadline_ns = now_ns.saturating_add(phase.bound_ns);
            self.ends_ns = phase.deadline_ns;
        }
        self.in_own_event(|this| {
            this.send_probe(adapter);
            Ok(())
        });
    }

    /// True if the healed set has settled, and the run has not failed.
    pub(crate) fn has_recovered(&self) -> bool {
        self.failure.is_none() && self.healed_phase.as_ref().is_some_and(|phase| phase.settled_under.is_some())
    }

    /// Says that a transfer of leadership has failed which an operator asked the settled healed set for. `None` if it
    /// took place.
    ///
    /// Nothing excuses a failure: the target is a voter of the healed set, has the whole log, and all nodes hear it.
    /// But a bystander that the leader does not know as a learner may have campaigned meanwhile. Then nothing is
    /// judged.
    fn find_failed_transfer(&self) -> Option<Finding> {
        let HealedPhase { transfer_to: Some(to), settled_under: Some((leader, _)), bystanders, .. } =
            *self.healed_phase.as_ref()?
        else {
            return None;
        };
        let is_disturbed = !bystanders.difference(self.cluster.membership_of(leader).learners).is_empty();
        (!is_disturbed).then_some(Finding::FailedTransfer { to, leader })
    }

    /// Says whether a healed set that has failed could have succeeded.
    fn verdict_on_healed(&self, adapter: &dyn AnyAdapter) -> Finding {
        let healed = self.healed_phase.as_ref().map(|phase| phase.healed).unwrap_or_default();
        let memberships = self.cluster.view.current_memberships(healed);
        self.damage_budget.verdict(healed, &memberships, self.cluster.holders(adapter), self.can_elect(healed))
    }

    // ---- An operation on the settled healed set ----

    /// Lets an operator ask the leader of the settled healed set for the operation of the plan. Whether the leader
    /// carries it out or not, the healed set must then settle once more. Returns false if there is nothing to ask for.
    fn operate_on_healed_set(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(phase) = &mut self.healed_phase else { return false };
        let (Some((leader, term)), Some(class)) = (phase.settled_under, phase.planned_operation.take()) else {
            return false;
        };
        let (healed, deadline_ns) = (phase.healed, self.cluster.now_ns.saturating_add(phase.bound_ns));
        let has_shrunk = phase.has_shrunk;
        let growth = if class == OperationClass::ChangeMembership { self.draw_growth(leader) } else { None };
        let (newcomer, operation) = match growth {
            Some((node, operation)) => (Some(node), operation),
            None if has_shrunk => return false,
            None => match self.draw_operation(healed, leader, class) {
                Some(operation) => (None, operation),
                None => return false,
            },
        };
        if let Some(phase) = &mut self.healed_phase {
            phase.unsettle();
            (phase.deadline_ns, phase.has_earlier_change) = (deadline_ns, false);
            phase.transfer_to = match operation {
                Operation::TransferLeadership { to } => Some(to),
                Operation::ChangeMembership { .. } => None,
            };
            if let (None, Operation::ChangeMembership { voters, .. }) = (newcomer, operation) {
                let removed = healed.intersection(self.cluster.membership_of(leader).voters).difference(voters);
                phase.dismissed = self.cluster.members(removed).next().map(|node| (node, term));
                // A node that was removed may come back.
                (phase.has_shrunk, phase.planned_operation) = (true, Some(class));
            }
        }
        self.ends_ns = deadline_ns;
        self.trace.events += 1;
        self.trace.fold(self.cluster.now_ns);
        let number = self.cluster.schedule.operations.len();
        let asks = || What::Operation { number, says: format!("──▶ {leader}  {operation}"), is_dropped: false };
        self.trace.note(self.cluster.now_ns, Some(leader), Source::Plan, asks);
        if let Err(violation) =
            self.load_transfer(adapter, leader).and_then(|()| self.step_with_operation(adapter, leader, operation))
        {
            self.fail(*violation);
        }
        match newcomer {
            Some(node) => self.begin_growing(adapter, node),
            None => self.send_probe(adapter),
        }
        self.trace.end_event(self.cluster.now_ns);
        true
    }

    /// An operation that a settled healed set can carry out: a transfer of leadership to another of its voters, or the
    /// removal of all voters outside the healed set. Where there are none, one voter of the healed set is removed.
    /// `None` if the leader is the only voter in the healed set.
    fn draw_operation(&self, healed: NodeSet, leader: NodeId, class: OperationClass) -> Option<Operation> {
        let membership = self.cluster.membership_of(leader);
        let others: Vec<NodeId> = self.voters_of(leader, healed).filter(|node| *node != leader).collect();
        if others.is_empty() {
            return None;
        }
        let other = *self.choices.of_node(Kind::HealOperation, leader).pick(&others);
        if class == OperationClass::TransferLeadership {
            return Some(Operation::TransferLeadership { to: other });
        }
        let is_healed_node = healed.intersection(membership.voters);
        let voters = if is_healed_node == membership.voters { is_healed_node.without(other) } else { is_healed_node };
        // No voter may be left, since the leader itself need not have a vote.
        (!voters.is_empty()).then_some(Operation::ChangeMembership { voters, learners: NodeSet::default() })
    }

    // ---- The state of the healed set ----

    /// Says why the healed set has not settled. `None` if it has.
    fn find_unsettled(&self) -> Option<Finding> {
        let HealedPhase { healed, write_index, is_idle, is_quiet, .. } = self.healed_phase.as_ref()?;
        let leader = match self.leader_of(*healed) {
            Ok((leader, _)) => leader,
            Err(problem) => return Some(problem),
        };
        if *is_quiet {
            return self.find_open_work(leader);
        }
        if *is_idle {
            return Some(Finding::NoRead { leader });
        }
        if self.is_promotion_idle() {
            return self.find_waiting_newcomer(leader);
        }
        let Some(write_index) = *write_index else {
            return Some(Finding::NoWrite { leader });
        };
        if self.cluster.membership_of(leader).is_joint() {
            return Some(Finding::EndlessChange { leader });
        }
        if let Some(problem) = self.find_waiting_newcomer(leader).or_else(|| self.find_unmet_goal()) {
            return Some(problem);
        }
        let committed = |node| self.cluster.seen(node).commit_index;
        let last = committed(leader);
        if last < write_index {
            return Some(Finding::WriteNotCommitted { leader, committed: last, write: write_index });
        }
        let behind = self.working_members(leader).find(|node| committed(*node) != last);
        behind.map(|node| Finding::FollowerBehind { node, own: committed(node), leader, committed: last })
    }

    /// The nodes of the healed set that vote in the configuration of `leader`. They must keep up with it.
    pub(super) fn voters_of(&self, leader: NodeId, healed: NodeSet) -> impl Iterator<Item = NodeId> + use<O> {
        let membership = self.cluster.membership_of(leader);
        self.cluster.members(healed).filter(move |node| membership.is_voter(*node))
    }

    /// The healed set and the bystanders.
    pub(crate) fn working_nodes(&self) -> NodeSet {
        self.healed_phase.as_ref().map(|phase| phase.healed.union(phase.bystanders)).unwrap_or_default()
    }

    /// False if a change that was asked for during the faults has since given the quorum of `leader` to broken nodes.
    pub(super) fn has_working_quorum(&self, leader: NodeId) -> bool {
        self.cluster.membership_of(leader).is_quorum(self.working_nodes())
    }

    /// Those voters, and then the learners in the configuration of `leader` that work normally. They must keep up with it too.
    pub(super) fn working_members(&self, leader: NodeId) -> impl Iterator<Item = NodeId> + use<O> {
        let membership = self.cluster.membership_of(leader);
        let healed = self.healed_phase.as_ref().map(|phase| phase.healed).unwrap_or_default();
        let learners = self.cluster.members(self.working_nodes()).filter(move |node| membership.is_learner(*node));
        self.voters_of(leader, healed).chain(learners)
    }

    /// True if all nodes of the healed set are in `term`, and only `leader` leads. A settled healed set is nearly
    /// always in this state, so it is checked first, before [`leader_of`](Self::leader_of).
    fn is_led_by(&self, healed: NodeSet, (leader, term): (NodeId, u64)) -> bool {
        let is_in_order = |node: NodeId| {
            let seen = self.cluster.seen(node);
            seen.term_and_vote.term == term && (seen.role == Role::Leader) == (node == leader)
        };
        healed.contains(leader) && self.cluster.members(healed).all(is_in_order)
    }

    /// The node of the healed set that leads the latest term, and this term.
    ///
    /// # Errors
    /// Where no node of the healed set leads, or a voter of the healed set is in another term.
    pub(super) fn leader_of(&self, healed: NodeSet) -> Result<(NodeId, u64), Finding> {
        let seen = |node| self.cluster.seen(node);
        let term = |node| seen(node).term_and_vote.term;
        let leader =
            self.cluster.members(healed).filter(|node| seen(*node).role == Role::Leader).max_by_key(|node| term(*node));
        let Some(leader) = leader else { return Err(Finding::NoLeader {}) };
        match self.voters_of(leader, healed).find(|node| term(*node) != term(leader)) {
            None => Ok((leader, term(leader))),
            Some(node) => Err(Finding::OtherTerm { leader, term: term(leader), node, own: term(node) }),
        }
    }
}

impl HealedPhase {
    /// The healed set must settle anew, and for that answer another write.
    pub(super) fn unsettle(&mut self) {
        (self.settled_under, self.write_index, self.backlog) = (None, None, 0);
        (self.serving, self.leftovers) = (None, None);
        self.final_requests.clear();
    }
}
