//! Packets that arrive and leave, and the timers of connections.

use std::io::ErrorKind;

use super::packet::{Datagram, Kind, Packet};
use super::tcp::{BUFFER_BYTES, Connection, State};
use super::{Network, Role, Socket, is_broadcast, is_shared};

/// What a datagram takes of a receive buffer beside its bytes.
const DATAGRAM_OVERHEAD: usize = 768;

impl Network {
    /// Takes a packet from the network. One for another address is dropped.
    pub fn deliver(&mut self, packet: Packet, now_ns: u64) {
        let to = *packet.to.ip();
        let is_member = || is_broadcast(to) || self.memberships.iter().any(|(_, group)| *group == to);
        if !(self.is_own(to) || packet.header.is_none() && is_member()) {
            return;
        }
        let Some(header) = packet.header else { return self.deliver_datagram(packet) };
        let is_its_own = |connection: &Connection| {
            (connection.local, connection.remote) == (packet.to, packet.from) && connection.state != State::Closed
        };
        let found = self.sockets.iter_mut().find_map(|(id, socket)| {
            let listener = socket.listener;
            Some((*id, listener, socket.connection().filter(|connection| is_its_own(connection))?))
        });
        match found {
            Some((id, listener, connection)) if connection.owns(header) => {
                let was_open = connection.state == State::Open;
                self.unsent.extend(connection.receive(header, packet.bytes, now_ns));
                if let Some(listener) = listener.filter(|_| !was_open && connection.state == State::Open) {
                    let listener = self.socket(listener);
                    listener.wakeups += 1;
                    if let Role::Listener { ready, .. } = &mut listener.role {
                        ready.push_back(id);
                    }
                }
            }
            // If the peer has forgotten the old connection, it answers this with a reset (RFC 5961).
            Some((_, _, connection)) if header.kind == Kind::Syn => {
                self.unsent.push(connection.segment(Kind::Probe, 0, Vec::new()));
            }
            None if header.kind == Kind::Syn => self.deliver_syn(&packet, header.connection[0], now_ns),
            _ => self.unsent.extend(packet.reset()),
        }
    }

    fn deliver_syn(&mut self, packet: &Packet, number: u64, now_ns: u64) {
        let listener = self.sockets.iter().find_map(|(id, socket)| match &socket.role {
            Role::Listener { backlog, ready } if socket.takes(packet.to) => {
                Some((*id, socket.options, ready.len() > *backlog))
            }
            _ => None,
        });
        let Some((listener, options, is_full)) = listener else { return self.unsent.extend(packet.reset()) };
        if !is_full {
            let (ends, is_local) = ([packet.to, packet.from], self.is_own(*packet.from.ip()));
            let id = [number, self.choice.within((1, u64::MAX - 1))];
            let role = Role::Stream(Box::new(Connection::new(ends, id, State::SynReceived, is_local, now_ns)));
            self.add(Socket {
                address: packet.to,
                bound_to: packet.to,
                options,
                role,
                listener: Some(listener),
                wakeups: 0,
            });
        }
    }

    fn deliver_datagram(&mut self, packet: Packet) {
        let hears_sender = |socket: &Socket| match socket.role {
            Role::Datagrams { peer, .. } => peer.is_none_or(|peer| peer == packet.from),
            _ => false,
        };
        let found = self.sockets.values_mut().find(|socket| hears_sender(socket) && socket.takes(packet.to));
        let Some(Socket { role: Role::Datagrams { peer, queue, error }, wakeups, .. }) = found else {
            if packet.datagram == Datagram::ToPeer && !is_shared(*packet.to.ip()) {
                let (from, to) = (packet.to, packet.from);
                self.unsent.push(Packet { from, to, header: None, datagram: Datagram::Refusal, bytes: Vec::new() });
            }
            return;
        };
        if packet.datagram == Datagram::Refusal {
            *error = peer.map(|_| ErrorKind::ConnectionRefused);
        } else if queue.iter().map(|(_, bytes)| bytes.len() + DATAGRAM_OVERHEAD).sum::<usize>() < BUFFER_BYTES {
            queue.push_back((packet.from, packet.bytes));
        } else {
            return;
        }
        *wakeups += 1;
    }

    /// Carries packets between the sockets of this machine, until none is left.
    pub fn deliver_locally(&mut self, now_ns: u64) {
        loop {
            self.transmit(true, now_ns);
            let own = self.address;
            let is_local = |packet: &mut Packet| *packet.to.ip() == own || packet.to.ip().is_loopback();
            let packets: Vec<Packet> = self.unsent.extract_if(.., is_local).collect();
            if packets.is_empty() {
                return;
            }
            for packet in packets {
                self.deliver(packet, now_ns);
            }
        }
    }

    /// Handles the timers that are due, and returns the packets for other machines.
    pub fn take_packets(&mut self, now_ns: u64) -> Vec<Packet> {
        self.now_ns = now_ns;
        self.deliver_locally(now_ns);
        self.transmit(false, now_ns);
        std::mem::take(&mut self.unsent)
    }

    fn transmit(&mut self, is_local: bool, now_ns: u64) {
        let mut unwanted = Vec::new();
        for (id, socket) in &mut self.sockets {
            let Role::Stream(connection) = &mut socket.role else { continue };
            if connection.is_local == is_local {
                connection.transmit(&socket.options, now_ns, &mut self.choice, &mut self.unsent);
            }
            if connection.state == State::Closed && (connection.is_orphan || socket.listener.is_some()) {
                unwanted.push((*id, socket.listener));
            }
        }
        for (id, listener) in unwanted {
            let is_ready =
                |listener| matches!(&self.sockets[&listener].role, Role::Listener { ready, .. } if ready.contains(&id));
            if !listener.is_some_and(is_ready) {
                self.sockets.remove(&id);
            }
        }
    }

    /// When [`take_packets`](Self::take_packets) must be called again, if nothing else happens.
    #[must_use]
    pub fn deadline_ns(&self) -> Option<u64> {
        let deadline_ns = |socket: &Socket| match &socket.role {
            Role::Stream(connection) => connection.deadline_ns(&socket.options),
            _ => None,
        };
        self.sockets.values().filter_map(deadline_ns).min()
    }
}
