//! The checker [`MEMBERS_SERVE`]: a client asks each member of the settled healthy quorum for each kind of request, one
//! after the other.

use crate::base::{About, NodeId, NodeSet};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, Command, RequestId, Response};
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::prober::{MAX_DRAWS, TIMEOUTS_OF_AN_ATTEMPT};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS) of a Raft.
///
/// Once the cluster has recovered, each voter and each learner that works gets a write, a [confirmed
/// read](crate::Subject::is_confirmed_read) and another read, if the subject has them. It must carry each out, or name
/// the leader in [`Response::NotLeader`]. It has five attempts, of two election timeouts each.
/// A follower that has relayed a request in vain should answer
/// [`Response::NoEffect`], which does not count. If the leader shows an
/// [`applied_index`](crate::subject::Observation::applied_index), each member must also apply what is committed.
///
/// It finds a learner whose reads time out for ever, or a follower that applies nothing. Calling `give_up` for a
/// request is not enough to pass.
///
/// This checker, `changes_end` and `leftovers` also check learners. So with any of them, a learner recovers from its
/// faults along with the quorum in half of the runs, whatever `Nemesis::outside` says.
pub const MEMBERS_SERVE: About = About {
    name: "members_serve",
    property: "after the faults, each voter and learner applies what is committed, and carries out or redirects \
               each kind of request",
};

/// A busy server may refuse a request or an operation, so it gets this many attempts.
pub(in crate::simulator::world::recovery) const ATTEMPTS: usize = 5;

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
pub(super) struct Serving {
    leader: NodeId,
    client: u16,
    /// Each member with each kind of request that it has yet to serve. The last pair is being asked.
    open: Vec<(NodeId, Kind)>,
    /// The attempts for that pair.
    attempts: Vec<RequestId>,
    /// When the latest attempt was sent.
    asked_ns: u64,
}

/// Its functions return false once nothing is left to ask.
impl Serving {
    /// `None` if there is nothing to ask.
    pub(super) fn begin(sim: &mut Simulator, adapter: &mut dyn AnyAdapter, leader: NodeId) -> Option<Self> {
        if !sim.cluster.subject.asks_for(MEMBERS_SERVE) {
            return None;
        }
        let open = sim.working_members(leader).flat_map(|node| Kind::ALL.map(|kind| (node, kind))).collect();
        let client = sim.add_client();
        let asked_ns = sim.cluster.now_ns;
        sim.wake_client(client, TIMEOUTS_OF_AN_ATTEMPT * sim.timeout_ns());
        let mut serving = Self { leader, client, open, attempts: Vec::new(), asked_ns };
        serving.ask(sim, adapter).then_some(serving)
    }

    /// Sends the next attempt. Leaves out the kinds of commands that the subject seems not to have.
    fn ask(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> bool {
        // A node may lose its vote after the quorum has settled, and then be cut off. Without a quorum, none can serve.
        let can_serve = sim.has_working_quorum(self.leader);
        let members: NodeSet = sim.working_members(self.leader).filter(|_| can_serve).collect();
        if self.open.last().is_some_and(|(node, _)| !members.contains(*node)) {
            self.attempts.clear();
        }
        self.open.retain(|(node, _)| members.contains(*node));
        while let Some(&(node, kind)) = self.open.last() {
            let id = sim.begin_probe(self.client);
            if let Some(command) = sim.draw_probe(adapter, id, MAX_DRAWS, &|_, command| Kind::of(command) == kind) {
                self.attempts.push(id);
                self.asked_ns = sim.cluster.now_ns;
                sim.send_probe(adapter, (id, command), node, 0);
                return true;
            }
            self.open.retain(|(_, other)| *other != kind);
            self.attempts.clear();
        }
        false
    }

    /// Goes on to the next request if `response` serves the current one.
    pub(super) fn node_replies(
        &mut self,
        sim: &mut Simulator,
        adapter: &mut dyn AnyAdapter,
        id: RequestId,
        response: &Response<()>,
    ) -> bool {
        let is_served = match response {
            Response::Done { .. } => true,
            Response::NotLeader { leader: Some(named) } => *named == self.leader,
            Response::NotLeader { leader: None } => {
                !sim.cluster.subject.options.has_leader_hints
                    && self.open.last().is_some_and(|(node, _)| *node != self.leader)
            }
            Response::NoEffect => false,
        };
        if !is_served || !self.attempts.contains(&id) {
            return true;
        }
        self.open.pop();
        self.attempts.clear();
        self.ask(sim, adapter)
    }

    /// If `client` is the checker's own and its attempt has timed out, makes another attempt or fails the run.
    pub(super) fn client_wakes(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter, client: u16) -> bool {
        let Some(&(node, kind)) = self.open.last().filter(|_| client == self.client) else { return true };
        let waited_ns = sim.cluster.now_ns - self.asked_ns;
        let attempt_ns = TIMEOUTS_OF_AN_ATTEMPT * sim.timeout_ns();
        if waited_ns < attempt_ns {
            sim.wake_client(client, attempt_ns - waited_ns);
            return true;
        }
        if self.attempts.len() < ATTEMPTS || !sim.has_working_quorum(self.leader) {
            sim.wake_client(client, attempt_ns);
            return self.ask(sim, adapter);
        }
        let requests = if kind == Kind::Write { "writes" } else { "reads" }.to_owned();
        let role = if sim.cluster.membership_of(node).is_learner(node) { "learner" } else { "voter" }.to_owned();
        let attempts = ATTEMPTS as u64;
        // Reports number clients from 1.
        let client = u64::from(client) + 1;
        sim.fail(Finding::MemberDoesNotServe { role, node, attempts, requests, client });
        false
    }
}

impl Simulator {
    /// Names a member that has not applied the write at `index`, with which the quorum has settled.
    pub(super) fn find_unapplied(&self, leader: NodeId, index: u64) -> Option<Box<Finding>> {
        let applied = |node| self.cluster.seen(node).applied_index;
        let is_checked = self.cluster.subject.asks_for(MEMBERS_SERVE) && applied(leader) > 0;
        let node = self.working_members(leader).find(|node| is_checked && applied(*node) < index)?;
        Some(Finding::NeverApplied { node, applied: applied(node), index }.boxed())
    }
}
