//! Packets that arrive and leave, and the timers of connections.

use std::net::SocketAddrV4;

use super::packet::{Header, Kind, Packet, ResetCause};
use super::tcp::{Connection, State};
use super::{Network, Role, SECOND, Socket, SocketId};

impl Network {
    /// Handles a packet that has arrived from the network. If it is not addressed to this machine, it is dropped.
    pub fn deliver(&mut self, packet: Packet, now_ns: u64) {
        let to = *packet.to.ip();
        if !(self.is_own(to) || packet.header.is_none() && self.is_member_of(to)) {
            return;
        }
        let Some(header) = packet.header else { return self.deliver_datagram(packet) };
        let is_its_own = |connection: &Connection| {
            (connection.local, connection.remote) == (packet.to, packet.from) && connection.state != State::Closed
        };
        let found =
            self.sockets.iter().find(|(_, socket)| matches!(&socket.role, Role::Stream(its) if is_its_own(its)));
        let found = found.map(|(id, _)| *id).and_then(|id| Some((id, self.sockets.change(id).connection()?)));
        match found {
            Some((id, connection)) if connection.owns(header) => self.deliver_segment(id, header, packet.bytes, now_ns),
            // If the peer has forgotten the old connection, it answers this with a reset (RFC 5961).
            Some((_, connection)) if header.kind == Kind::Syn => {
                self.unsent.push(connection.segment(Kind::Probe, 0, Vec::new()));
            }
            None if header.kind == Kind::Syn => self.deliver_syn(&packet, header.connection[0], now_ns),
            _ if matches!(header.kind, Kind::Reset(_)) => {}
            _ => self.unsent.extend(self.recent_reset(packet.to, header).cloned().or_else(|| packet.reset())),
        }
    }

    /// The reset that has just ended the connection of `header` at `local`. It is also the answer to the segments that
    /// were under way, since a reset at their position could overtake the last bytes of the connection.
    fn recent_reset(&self, local: SocketAddrV4, header: Header) -> Option<&Packet> {
        let mut resets = self.recent_resets.iter().map(|(_, reset)| reset);
        resets.find(|reset| reset.from == local && reset.header.is_some_and(|own| own.connection == header.connection))
    }

    fn remember_resets(&mut self, now_ns: u64) {
        while self.recent_resets.pop_front_if(|(until_ns, _)| *until_ns <= now_ns).is_some() {}
        for packet in &self.unsent {
            if let Some(header @ Header { kind: Kind::Reset(cause), position: 1.., .. }) = packet.header
                && cause != ResetCause::UnknownConnection
                && self.recent_reset(packet.from, header).is_none()
            {
                self.recent_resets.push_back((now_ns + SECOND, packet.clone()));
            }
        }
    }

    fn has_full_backlog(&self, listener: SocketId) -> bool {
        matches!(&self.sockets[&listener].role, Role::Listener { backlog, ready } if ready.len() > *backlog)
    }

    fn deliver_segment(&mut self, id: SocketId, header: Header, bytes: Vec<u8>, now_ns: u64) {
        let is_full = self.sockets[&id].listener.is_some_and(|listener| self.has_full_backlog(listener));
        let Socket { role: Role::Stream(connection), listener, .. } = self.sockets.change(id) else { return };
        let was_open = connection.state == State::Open;
        // Other handshakes have filled the backlog since the SYN. The peer replies to the next SYN-ACK again.
        if is_full && !was_open && !matches!(header.kind, Kind::Syn | Kind::Reset(_)) {
            return;
        }
        self.unsent.extend(connection.receive(header, bytes, now_ns));
        if connection.is_in_time_wait {
            self.begin_time_wait(id, now_ns);
        } else if let Some(listener) = listener.filter(|_| !was_open && connection.state == State::Open) {
            let listener = self.socket(listener);
            listener.wakeups += 1;
            if let Role::Listener { ready, .. } = &mut listener.role {
                ready.push_back(id);
            }
        }
    }

    fn deliver_syn(&mut self, packet: &Packet, number: u64, now_ns: u64) {
        let Some(listener) = self.receiver(packet, |socket| matches!(socket.role, Role::Listener { .. })) else {
            return self.unsent.extend(packet.reset());
        };
        if !self.has_full_backlog(listener) {
            let (ends, is_local) = ([packet.to, packet.from], self.is_own(*packet.from.ip()));
            let (id, options) = ([number, self.choice.within((1, u64::MAX - 1))], self.sockets[&listener].options);
            let connection = Connection::new(ends, id, State::SynReceived, &options, is_local, now_ns);
            self.add(Socket {
                listener: Some(listener),
                ..Socket::new(packet.to, options, Role::Stream(Box::new(connection)))
            });
        }
    }

    /// Carries packets between the sockets of this machine, until none is left.
    pub fn deliver_locally(&mut self, now_ns: u64) {
        self.now_ns = now_ns;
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
        self.deliver_locally(now_ns);
        self.transmit(false, now_ns);
        self.remember_resets(now_ns);
        std::mem::take(&mut self.unsent)
    }

    fn transmit(&mut self, is_local: bool, now_ns: u64) {
        self.sockets.ring(now_ns);
        let mut next = self.sockets.pending.first().copied();
        while let Some(id) = next {
            next = self.sockets.pending.range(SocketId(id.0 + 1)..).next().copied();
            let Socket { role: Role::Stream(connection), options, listener, .. } = self.sockets.change(id) else {
                self.sockets.settle(id);
                continue;
            };
            connection.resize_buffers(options);
            let is_its_turn = connection.is_local == is_local;
            if is_its_turn {
                connection.transmit(options, now_ns, &mut self.choice, &mut self.unsent);
            }
            let listener = *listener;
            let is_unwanted = connection.state == State::Closed && (connection.is_orphan || listener.is_some());
            let is_ready =
                |listener| matches!(&self.sockets[&listener].role, Role::Listener { ready, .. } if ready.contains(&id));
            if is_unwanted && !listener.is_some_and(is_ready) {
                self.sockets.remove(id);
            } else if is_its_turn {
                self.sockets.settle(id);
            }
        }
    }

    /// The time in ns of the next TCP timer, at which the owner must call [`take_packets`](Self::take_packets) again.
    /// `None` if no timer is set.
    #[must_use]
    pub fn deadline_ns(&self) -> Option<u64> {
        self.sockets.deadline_ns()
    }
}
