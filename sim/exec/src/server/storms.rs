//! Fails a run whose servers answer each other endlessly. Its virtual time would hardly pass.
//!
//! Each link between two servers has a leaky bucket. A message that the server sends fills it. Virtual time, the
//! requests of clients and large messages drain it, so heartbeats, bursts and transfers of state are no storm.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use sim::subject::servers::with_shared;
use sim::{NodeId, Outputs, Subject};

use super::host::Host;
use super::{Message, Server};

/// So many messages drain in a second, or in a timeout if that is shorter.
const PER_SECOND: u64 = 500;
const SECOND_NS: u64 = 1_000_000_000;
/// So many drain with each request.
const PER_REQUEST: u64 = 16;
/// The bucket grows by so many for each earlier request, since a server may catch up one entry at a time.
const PER_EARLIER_REQUEST: u64 = 2;
/// A message of this length carries data. In either direction, it drains enough for its header and its answer.
const LARGE_BYTES: usize = 1_024;
const PER_LARGE: u64 = 4;
/// A report shows so many flows, and so many bytes of each.
const SHOWN_FLOWS: usize = 4;
const SHOWN_BYTES: usize = 72;
/// Ports from here on are chosen by the kernel, anew for each connection.
const FIRST_EPHEMERAL_PORT: u16 = 32_768;

/// The requests that the servers of a run have got.
#[derive(Default)]
struct Demand(u64);

pub(super) fn add_demand() {
    with_shared(|demand: &mut Demand| demand.0 += 1);
}

pub(super) fn demand() -> u64 {
    with_shared(|demand: &mut Demand| demand.0)
}

#[derive(Default)]
pub(super) struct Storms {
    /// By the other server.
    links: BTreeMap<NodeId, Link>,
    /// What [`Host::calls_of_commands`] returned after the last step.
    calls: u64,
}

#[derive(Default)]
struct Link {
    bucket: Bucket,
    /// When the bucket was last less than half full, on the machine's monotonic clock.
    calm_ns: u64,
    /// The messages since then: how many, and the beginning of the last.
    flows: BTreeMap<Flow, (u64, Vec<u8>)>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Flow {
    /// The sender and the receiver, each with its port unless that is ephemeral.
    ends: [(NodeId, Option<u16>); 2],
    kind: &'static str,
}

#[derive(Default)]
struct Bucket {
    level: u64,
    /// What time and requests had allowed at the last message.
    allowed: u64,
}

impl Bucket {
    /// Counts a message. `allowed` is the number of messages that time and requests have allowed so far.
    fn count(&mut self, is_sent: bool, bytes: usize, allowed: u64) {
        let drained = allowed.saturating_sub(std::mem::replace(&mut self.allowed, allowed));
        let for_data = if bytes >= LARGE_BYTES { PER_LARGE } else { 0 };
        self.level = (self.level + u64::from(is_sent)).saturating_sub(drained + for_data);
    }
}

impl Host {
    /// The system calls so far of the set-up commands, checks and operations that are running.
    pub(super) fn calls_of_commands(&self) -> u64 {
        self.kernel.calls_of(&|job| self.commands.job == Some(job) || self.operations.has(job))
    }

    /// Called after each step. The requests of a command are unknown, so each step in which it works counts as one.
    pub(super) fn note_work_of_commands(&mut self) {
        let calls = self.calls_of_commands();
        if std::mem::replace(&mut self.storms.calls, calls) != calls {
            add_demand();
            sim::__private::note_step_of_command();
        }
    }

    /// Sends a message of a process to another machine.
    pub(super) fn send(&mut self, to: NodeId, message: Message, out: &mut dyn Outputs<Server>) {
        self.watch_for_storm([self.place.node, to], &message, out);
        out.send(to, message);
    }

    /// Counts a message that this machine sends or receives, and fails the run if it completes a storm.
    pub(super) fn watch_for_storm(
        &mut self,
        [from, to]: [NodeId; 2],
        message: &Message,
        out: &mut dyn Outputs<Server>,
    ) {
        let (cluster, now_ns, is_sent) = (&self.place.cluster.0, self.kernel.now_ns(), from == self.place.node);
        let kind = Server::MESSAGE_KINDS[usize::from(Server::message_kind(message))];
        let (ports, payload) = match message {
            _ if cluster.is_client(from) || cluster.is_client(to) => return,
            Message::Packet(packet) if kind == "Syn" || kind == "Datagram" || !packet.payload().is_empty() => {
                let ports = [packet.from.port(), packet.to.port()];
                (ports.map(|port| (port < FIRST_EPHEMERAL_PORT).then_some(port)), packet.payload())
            }
            Message::Line(line) => ([None; 2], line.as_bytes()),
            _ => return,
        };
        let (link, requests) = (self.storms.links.entry(if is_sent { to } else { from }).or_default(), demand());
        let allowed = now_ns / (cluster.timeout.0.min(SECOND_NS) / PER_SECOND) + PER_REQUEST * requests;
        link.bucket.count(is_sent, payload.len(), allowed);
        let capacity = cluster.storm_after() + PER_EARLIER_REQUEST * requests;
        if link.bucket.level < capacity / 2 {
            link.calm_ns = now_ns;
            return link.flows.clear();
        }
        let flow = link.flows.entry(Flow { ends: [(from, ports[0]), (to, ports[1])], kind }).or_default();
        *flow = (flow.0 + 1, payload[..payload.len().min(SHOWN_BYTES)].to_vec());
        if link.bucket.level > capacity {
            out.violate("runaway", link.report(now_ns, &|node| cluster.name(node)));
            // The run may go on for its final reads.
            link.bucket.level = 0;
        }
    }
}

impl Link {
    fn report(&self, now_ns: u64, name: &dyn Fn(NodeId) -> String) -> String {
        let ms = (now_ns - self.calm_ns) / 1_000_000;
        let mut text = format!("a storm of messages, which no requests of clients explain\nin the last {ms} ms:");
        let mut flows: Vec<_> = self.flows.iter().collect();
        flows.sort_by_key(|(_, (count, _))| Reverse(*count));
        for (Flow { ends, kind }, (count, last)) in flows.into_iter().take(SHOWN_FLOWS) {
            let [from, to] =
                ends.map(|(node, port)| name(node) + &port.map_or(String::new(), |port| format!(":{port}")));
            text += &format!("\n  {from} to {to}: {count} {kind}");
            if !last.is_empty() {
                text += ", such as ";
                text.extend(last.iter().map(|byte| if (b' '..=b'~').contains(byte) { char::from(*byte) } else { '.' }));
            }
        }
        text
    }
}
