//! What a leader does for its client and for the operator.

use kvstore_core::gate::{Change, Step};
use kvstore_core::replica::{Input, Outcome};
use raft_core::MemberChange;
use sim::Outputs;

use super::super::OperatedServer;
use super::super::operator::Order;
use super::super::promises::Goal;
use super::{Context, Process};

/// The id of the requests of an operator. Those of writes are lower.
const OF_OPERATOR: u64 = 1 << 32;

impl Process {
    /// Does what the operators' port of a leader does.
    pub(super) fn pursue_order(&mut self, context: &mut Context<'_, impl Outputs<OperatedServer>>) {
        let (raft, number) = (self.replica.raft(), context.site.operator.orders);
        self.order.take_if(|(of, ..)| *of != number);
        let Some(order) = context.site.operator.order().filter(|_| !matches!(self.order, Some((_, _, true)))) else {
            return;
        };
        let is_connected = |id| id == self.id || self.inbound.values().any(|it| it.from == id && it.received > 0);
        let is_member = |id| raft.membership().role_of(raft_core::NodeId(id)).is_some();
        let node = raft_core::NodeId;
        let (server, mut change) = match (order, self.order.take()) {
            (Order::Found, _) => return,
            (
                Order::Replace(server) | Order::Add(server, _) | Order::Remove(server) | Order::Move(server, _),
                Some((_, change, _)),
            ) => (*server, change),
            (Order::Replace(server), _) if is_member(*server) && is_connected(*server) => return,
            (Order::Replace(server), _) => (*server, Change::replace(node(*server), None)),
            (Order::Add(server, _), _) if is_member(*server) => return,
            (Order::Add(server, address), _) => (
                *server,
                Change::new(
                    node(*server),
                    Some(address.clone()),
                    Some(MemberChange::AddVoterOnceCaughtUp(node(*server))),
                ),
            ),
            (Order::Remove(server), _) => {
                (*server, Change::new(node(*server), None, Some(MemberChange::Remove(node(*server)))))
            }
            (Order::Move(server, address), _) => (*server, Change::new(node(*server), Some(address.clone()), None)),
        };
        let step = change.next(is_member(server), raft.progress().any(|(id, _)| id.0 == server));
        match step {
            Step::Ask(request) => {
                self.order = Some((number, change, true));
                let input = Input::Request { id: OF_OPERATOR + number, request };
                self.replica.step(context.clock(), input, &mut self.outputs);
            }
            Step::Wait => self.order = Some((number, change, false)),
            Step::Done => context.site.operator.is_order_done = true,
        }
    }

    pub(super) fn answer(
        &mut self,
        id: u64,
        outcome: &Outcome,
        context: &mut Context<'_, impl Outputs<OperatedServer>>,
    ) {
        let is_done = matches!(outcome, Outcome::Done { .. } | Outcome::Changed);
        if let Some((_, duties)) = self.write.take_if(|(write, _)| *write == id).filter(|_| is_done) {
            let cluster = self.truth(context.site).cluster.expect("it has led");
            context.out.exercised(Goal::Write as u8);
            let result = context.site.ledger.acknowledge(cluster, duties);
            context.check(result);
        }
        let asked = self.order.take_if(|(number, ..)| OF_OPERATOR + *number == id);
        if let Some((number, mut change, _)) = asked.filter(|_| is_done || matches!(outcome, Outcome::Again(_))) {
            if is_done {
                change.advance();
            }
            self.order = Some((number, change, false));
        }
    }
}
