//! How a server dials, greets and hears its peers.

use std::sync::Arc;

use kvstore_core::gate::{Connection, Greeting};
use kvstore_core::replica::Input;
use sim::{NodeId, Outputs};

use super::super::promises::Goal;
use super::super::site::Site;
use super::super::wire::{Frame, Hello, Inbound, Packet};
use super::super::{OperatedServer, node_of};
use super::{Context, Process};

impl Process {
    pub(super) fn dial(&mut self, context: &mut Context<'_, impl Outputs<OperatedServer>>) {
        for (peer, link) in self.links.iter_mut().filter(|(_, link)| link.is_due(context.now_ns)) {
            let addresses = self.gate.registry().addresses().to_dial(*peer);
            if let Some(address) = addresses.get(link.attempts % addresses.len().max(1)) {
                link.dial(context.site.new_number(), context.now_ns);
                context.out.send(node_of(*peer), Packet::Dial(link.connection, address.clone()));
            }
        }
    }

    pub(super) fn hello(&self, greeting: Arc<Greeting>, site: &Site) -> Arc<Hello> {
        Arc::new(Hello {
            greeting,
            truth: self.truth(site),
            recorded: site.directories[self.directory].recorded.writes,
        })
    }

    fn fresh_hello(&mut self, site: &Site) -> Arc<Hello> {
        let greeting = Arc::new(self.gate.greeting(&self.replica));
        self.hello(greeting, site)
    }

    /// Returns whether the connection goes on.
    fn meet(
        &mut self,
        connection: Connection,
        peer: &Hello,
        context: &mut Context<'_, impl Outputs<OperatedServer>>,
    ) -> bool {
        let clusters = self.truth(context.site).cluster.zip(peer.truth.cluster);
        if let Some((own, other)) =
            clusters.filter(|(own, other)| self.leads() && context.site.ledger.counts_as(*other, *own))
            && let Some(lacked) = peer.recorded.beyond(self.logged())
        {
            self.missed = self.missed.union(lacked);
            context.out.exercised(if own == other { Goal::Witness } else { Goal::OlderWitness } as u8);
        }
        let met = (connection, peer.greeting.clone());
        let is_accepted = self.gate.meet(&mut self.replica, context.clock(), met, &mut self.outputs).is_ok();
        if is_accepted && clusters.is_some_and(|(own, other)| own == other) {
            // A server that has recorded the writes is a witness itself, and has no word to pass on.
            self.missed = self.missed.union(peer.truth.missed.beyond(peer.recorded).unwrap_or_default());
        }
        is_accepted
    }

    pub(in super::super) fn receive(
        &mut self,
        node: NodeId,
        packet: Packet,
        context: &mut Context<'_, impl Outputs<OperatedServer>>,
    ) {
        let from = u64::from(node.0) + 1;
        let own = self.links.get(&from).map(|link| link.connection);
        let is_next = |number, place| self.inbound.get(number).is_some_and(|inbound| inbound.received == place);
        let (number, goes_on) = match packet {
            Packet::Dial(number, ref address) if *address == self.address => {
                self.inbound.insert(number, Inbound { from, received: 0, heard_ns: context.now_ns, cluster: None });
                return context.out.send(node, Packet::Welcome(number));
            }
            Packet::Welcome(number) if own == Some(number) => {
                let hello = self.fresh_hello(context.site);
                let link = self.links.entry(from).or_default();
                link.unsent = None;
                return link.send(from, Frame::Greeting(hello), context.out);
            }
            Packet::Answer(number, hello) if own == Some(number) => {
                let is_open = self.meet(Connection::Dialled, &hello, context);
                let link = self.links.entry(from).or_default();
                link.is_open = is_open;
                if let Some(hello) = link.unsent.take().filter(|_| is_open) {
                    link.send(from, Frame::Greeting(hello), context.out);
                }
                (number, is_open)
            }
            Packet::Frame(number, place, frame) if is_next(&number, place) => {
                (number, self.take_frame((from, number), frame, context))
            }
            Packet::Reset(number) => return self.close(from, number, context),
            Packet::Dial(number, _)
            | Packet::Welcome(number)
            | Packet::Frame(number, ..)
            | Packet::Answer(number, _) => (number, false),
        };
        if !goes_on {
            self.close(from, number, context);
            context.out.send(node, Packet::Reset(number));
        }
    }

    /// Returns whether the connection goes on.
    fn take_frame(
        &mut self,
        (from, number): (u64, u64),
        frame: Frame,
        context: &mut Context<'_, impl Outputs<OperatedServer>>,
    ) -> bool {
        let inbound = self.inbound.get_mut(&number).expect("the frame is its next");
        (inbound.received, inbound.heard_ns) = (inbound.received + 1, context.now_ns);
        let (is_first, cluster) = (inbound.received == 1, inbound.cluster);
        match frame {
            Frame::Greeting(hello) => {
                inbound.cluster = hello.truth.cluster;
                let is_accepted = self.meet(Connection::Accepted(number), &hello, context);
                if is_first {
                    context.out.send(node_of(from), Packet::Answer(number, self.fresh_hello(context.site)));
                }
                return is_accepted;
            }
            Frame::Raft(message) if self.gate.admits(&self.replica, number, Some(&message)) => {
                let from = raft_core::NodeId(from);
                self.replica.step(context.clock(), Input::Receive { from, message }, &mut self.outputs);
                if self.replica.raft().leader() == Some(from) && cluster.is_some() {
                    let truth = &mut context.site.directories[self.directory].truth;
                    (truth.cluster, truth.refused_at) = (cluster, None);
                }
            }
            Frame::Raft(_) => {}
        }
        true
    }

    fn close(&mut self, peer: u64, number: u64, context: &mut Context<'_, impl Outputs<OperatedServer>>) {
        if self.inbound.remove(&number).is_some() {
            self.gate.part(number);
        }
        if let Some(link) = self.links.get_mut(&peer).filter(|link| link.connection == number) {
            link.close(context.now_ns);
            self.replica.step(
                context.clock(),
                Input::PeerUnreachable { peer: raft_core::NodeId(peer) },
                &mut self.outputs,
            );
        }
    }
}
