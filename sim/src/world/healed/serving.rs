//! The checker [`MEMBERS_SERVE`]: a client asks each member of the settled healed set for each kind of request, one after the other.

use super::HealedPhase;
use super::load::MOST_UNCOMMITTED;
use crate::base::{About, NodeId, NodeSet};
use crate::findings::Finding;
use crate::subject::{AnyAdapter, Command, Handle, RequestId, Response};
use crate::world::{Event, MOST_DRAWS, Observer, Simulator};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS) of a Raft.
///
/// Once the cluster has recovered, each voter and each learner that works gets a write, a [confirmed
/// read](crate::Subject::is_confirmed_read) and another read, if the subject has them. It must carry each out, or name the leader in
/// [`Response::NotLeader`]. It has five attempts, of two election timeouts each. If the leader shows an
/// [`applied_index`](crate::Observation::applied_index), each member must also apply what is committed.
pub const MEMBERS_SERVE: About = About {
    name: "members_serve",
    property: "after the faults, each voter and learner applies what is committed, and carries out or redirects each kind of request",
};

/// A busy server may refuse a request, so it is asked so often.
pub(super) const ATTEMPTS: usize = 5;
/// An attempt lasts so many election timeouts.
const PATIENCE: u64 = 2;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Write,
    ConfirmedRead,
    OtherRead,
}

impl Kind {
    const ALL: [Self; 3] = [Self::Write, Self::ConfirmedRead, Self::OtherRead];

    fn of(command: &Command) -> Self {
        match command.is_confirmed_read {
            true => Self::ConfirmedRead,
            false if command.is_read() => Self::OtherRead,
            false => Self::Write,
        }
    }
}

/// The requests that are still to be served.
#[derive(Clone, Debug)]
pub(crate) struct Serving {
    client: u16,
    /// The last one is under way.
    open: Vec<(NodeId, Kind)>,
    /// The attempts at that one, and the time of the last.
    attempts: Vec<RequestId>,
    asked_ns: u64,
    /// How many uncommitted entries the leader had at the start, or when the last attempt was over.
    backlog: u64,
}

impl<O: Observer> Simulator<O> {
    /// Called when the healed set has settled under `leader`.
    pub(super) fn begin_serving(&mut self, adapter: &mut dyn AnyAdapter, leader: NodeId) {
        if !self.cluster.subject.asks_for(MEMBERS_SERVE) {
            return;
        }
        let open = self.working_members(leader).flat_map(|node| Kind::ALL.map(|kind| (node, kind))).collect();
        let (client, asked_ns) = (self.add_prober(), self.cluster.now_ns);
        let backlog = self.backlog_of(leader);
        let Some(phase) = &mut self.healed_phase else { return };
        phase.serving = Some(Serving { client, open, attempts: Vec::new(), asked_ns, backlog });
        self.queue.push(asked_ns + PATIENCE * phase.election_timeout_ns, Event::ClientWakes { client });
        self.ask_member(adapter);
    }

    fn serving(&mut self) -> Option<&mut Serving> {
        self.healed_phase.as_mut()?.serving.as_mut()
    }

    /// Sends the next attempt. Leaves out the kinds of commands that the subject seems not to have.
    fn ask_member(&mut self, adapter: &mut dyn AnyAdapter) {
        let now_ns = self.cluster.now_ns;
        self.spare_former_members();
        while let Some(Serving { client, open, .. }) = self.serving()
            && let (client, Some(&(node, kind))) = (*client, open.last())
        {
            let id = self.clients[usize::from(client)].begin();
            let command = self.draw_command_of_kind(adapter, id, kind);
            let Some(serving) = self.serving() else { return };
            if let Some(command) = command {
                serving.attempts.push(id);
                serving.asked_ns = now_ns;
                let request = self.make_request(adapter, id, command, false);
                return self.send_after_faults(adapter, node, request, 0);
            }
            serving.open.retain(|(_, other)| *other != kind);
            serving.attempts.clear();
        }
        self.healed_phase.iter_mut().for_each(|phase| phase.serving = None);
    }

    /// A node may lose its vote after the healed set has settled, and then be cut off. Without a quorum, nobody can serve.
    fn spare_former_members(&mut self) {
        let Some(HealedPhase { settled_under: Some((leader, _)), .. }) = self.healed_phase else { return };
        let can_serve = self.has_working_quorum(leader);
        let members = self.working_members(leader).filter(|_| can_serve).fold(NodeSet::default(), NodeSet::with);
        let Some(Serving { open, attempts, .. }) = self.serving() else { return };
        if open.last().is_some_and(|(node, _)| !members.contains(*node)) {
            attempts.clear();
        }
        open.retain(|(node, _)| members.contains(*node));
    }

    fn draw_command_of_kind(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId, kind: Kind) -> Option<Command> {
        for _ in 0..MOST_DRAWS {
            let command = self.draw_command(adapter, id);
            if Kind::of(&command) == kind {
                return Some(command);
            }
            adapter.drop_command(command);
        }
        None
    }

    /// Called when a node answers a request in the healed phase.
    pub(crate) fn note_service(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId, response: &Response<Handle>) {
        let Some(HealedPhase { serving: Some(serving), settled_under: Some((leader, _)), .. }) = &mut self.healed_phase
        else {
            return;
        };
        let is_served = match response {
            Response::Done { .. } => true,
            Response::NotLeader { leader: Some(named) } => named == leader,
            Response::NotLeader { leader: None } => {
                !self.cluster.subject.options.has_leader_hints
                    && serving.open.last().is_some_and(|(node, _)| node != leader)
            }
            Response::NoEffect => false,
        };
        if is_served && serving.attempts.contains(&id) {
            serving.open.pop();
            serving.attempts.clear();
            self.ask_member(adapter);
        }
    }

    /// Called when a client of the healed phase wakes. If it is this one and its attempt is over, it makes another, or fails the run.
    pub(crate) fn continue_serving(&mut self, adapter: &mut dyn AnyAdapter, client: u16) {
        let Some(HealedPhase { settled_under: Some((leader, _)), election_timeout_ns, .. }) = self.healed_phase else {
            return;
        };
        let (now_ns, patience_ns) = (self.cluster.now_ns, PATIENCE * election_timeout_ns);
        let backlog = self.backlog_of(leader);
        let Some(serving) = self.healed_phase.as_mut().and_then(|phase| phase.serving.as_mut()) else { return };
        let (Some(&(node, kind)), true) = (serving.open.last(), serving.client == client) else { return };
        if now_ns < serving.asked_ns + patience_ns {
            return self.queue.push(serving.asked_ns + patience_ns, Event::ClientWakes { client });
        }
        // The request may wait behind entries from the time of the faults.
        let before = std::mem::replace(&mut serving.backlog, backlog);
        if before > MOST_UNCOMMITTED && backlog < before {
            return self.queue.push(now_ns + patience_ns, Event::ClientWakes { client });
        }
        if serving.attempts.len() < ATTEMPTS || !self.has_working_quorum(leader) {
            self.queue.push(now_ns + patience_ns, Event::ClientWakes { client });
            return self.ask_member(adapter);
        }
        let what = if kind == Kind::Write { "writes" } else { "reads" };
        let role = if self.cluster.membership_of(node).is_learner(node) { "learner" } else { "voter" };
        let (requests, client) = (what.to_owned(), u64::from(client) + 1);
        self.fail(Finding::MemberDoesNotServe {
            role: role.to_owned(),
            node,
            attempts: ATTEMPTS as u64,
            requests,
            client,
        });
        self.healed_phase.iter_mut().for_each(|phase| phase.serving = None);
    }

    /// Names a member that has not applied what was committed when the healed set settled.
    pub(super) fn find_unapplied(&self, leader: NodeId) -> Option<Box<Finding>> {
        let applied = |node| self.cluster.seen(node).applied_index;
        let index = self.healed_phase.as_ref()?.write_index?;
        let is_checked = self.cluster.subject.asks_for(MEMBERS_SERVE) && applied(leader) > 0;
        let node = self.working_members(leader).find(|node| is_checked && applied(*node) < index)?;
        Some(Finding::NeverApplied { node, applied: applied(node), index }.boxed())
    }
}
