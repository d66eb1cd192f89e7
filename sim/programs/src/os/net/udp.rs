//! UDP sockets.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4};

use super::packet::{Datagram, Packet};
use super::{Network, Readiness, Role, Socket, SocketId, ipv6, is_broadcast, is_shared};

/// The length of an IP packet has 16 bits. It counts the header of UDP, and that of IPv4 but not that of IPv6.
const LARGEST_FOR_IPV4: usize = 65_507;
const LARGEST_FOR_IPV6: usize = 65_527;
/// What a datagram takes of a receive buffer beside its bytes.
const OVERHEAD_BYTES: usize = 768;

#[derive(Clone, Debug, Default)]
pub(super) struct Udp {
    pub(super) peer: Option<SocketAddrV4>,
    /// It is higher for a socket that has got its peer later.
    pub(super) peer_place: u64,
    pub(super) queue: VecDeque<Packet>,
    /// It is set when the peer's port has refused a datagram.
    pub(super) error: Option<ErrorKind>,
    has_stopped_reading: bool,
    has_stopped_writing: bool,
}

impl Udp {
    /// Returns the next datagram and its sender.
    pub(super) fn read(&mut self, is_peek: bool) -> Result<(Vec<u8>, Option<SocketAddrV4>), ErrorKind> {
        self.error.take().map_or(Ok(()), Err)?;
        let packet = if is_peek { self.queue.front().cloned() } else { self.queue.pop_front() };
        packet.map(|packet| (packet.bytes, Some(packet.from))).ok_or(ErrorKind::WouldBlock)
    }

    /// As on Linux, this has its effect even if it fails for lack of a peer. Programs end a blocked read like that.
    pub(super) fn shut_down(&mut self, reading: bool, writing: bool) -> Result<(), ErrorKind> {
        self.has_stopped_reading |= reading;
        self.has_stopped_writing |= writing;
        self.peer.map(drop).ok_or(ErrorKind::NotConnected)
    }

    pub(super) fn readiness(&self, wakeups: u64) -> Readiness {
        Readiness {
            can_read: !self.queue.is_empty() || self.has_stopped_reading,
            can_write: true,
            has_read_ended: self.has_stopped_reading,
            has_hung_up: self.has_stopped_reading && self.has_stopped_writing,
            has_error: self.error.is_some(),
            wakeups,
        }
    }
}

impl Socket {
    fn udp(&mut self) -> &mut Udp {
        let Role::Datagrams(udp) = &mut self.role else { unreachable!("the caller has checked the kind") };
        udp
    }

    fn udp_peer(&self) -> Option<SocketAddrV4> {
        if let Role::Datagrams(udp) = &self.role { udp.peer } else { None }
    }

    fn take_datagram(&mut self, packet: Packet) {
        let (room, udp) = (self.options.receive_buffer_bytes, self.udp());
        if packet.datagram == Datagram::Refusal {
            udp.error = udp.error.or(udp.peer.map(|_| ErrorKind::ConnectionRefused));
        } else if udp.queue.iter().map(|packet| packet.bytes.len() + OVERHEAD_BYTES).sum::<usize>() < room {
            udp.queue.push_back(packet);
        } else {
            return;
        }
        self.wakeups += 1;
    }
}

impl Network {
    fn route_datagram(&mut self, id: SocketId, to: SocketAddrV4) -> Result<[SocketAddrV4; 2], ErrorKind> {
        let is_forbidden = is_broadcast(*to.ip()) && !self.options(id).may_broadcast;
        if is_forbidden { Err(ErrorKind::PermissionDenied) } else { self.route(id, to) }
    }

    pub(super) fn connect_udp(&mut self, id: SocketId, to: SocketAddrV4) -> Result<(), ErrorKind> {
        let [from, to] = self.route_datagram(id, to)?;
        // TCP draws the number of its connection here. Stored tapes rely on UDP drawing one too.
        self.choice.below(u64::MAX);
        self.set_address(id, from);
        let (place, udp) = (self.next_place(), self.socket(id).udp());
        if udp.peer.replace(to) != Some(to) {
            udp.peer_place = place;
        }
        Ok(())
    }

    /// Disconnects a UDP socket from its peer. Any local address or port that was assigned automatically is released.
    pub fn disconnect(&mut self, id: SocketId) {
        let socket = self.socket(id);
        let Role::Datagrams(udp) = &mut socket.role else { return };
        udp.peer = None;
        // Linux does not take `::ffff:0.0.0.0` for a wildcard here.
        let ip = if socket.is_ipv4_only { socket.address } else { socket.bound_to };
        let address = SocketAddrV4::new(*ip.ip(), socket.bound_to.port());
        self.set_address(id, address);
    }

    pub(super) fn send_datagram(
        &mut self,
        id: SocketId,
        bytes: &[u8],
        to: Option<SocketAddrV4>,
    ) -> Result<usize, ErrorKind> {
        self.ensure_port(id)?;
        let peer = self.socket(id).udp().peer;
        let [from, to] = self.route_datagram(id, to.or(peer).ok_or(ErrorKind::NotConnected)?)?;
        if bytes.len() > if *to.ip() == ipv6::LOOPBACK { LARGEST_FOR_IPV6 } else { LARGEST_FOR_IPV4 } {
            return Err(ErrorKind::FileTooLarge);
        }
        let udp = self.socket(id).udp();
        udp.error.take().or(udp.has_stopped_writing.then_some(ErrorKind::BrokenPipe)).map_or(Ok(()), Err)?;
        let has_these_ends = |socket: &Socket| socket.address == from && socket.udp_peer() == Some(to);
        let is_to_peer = peer == Some(to) || self.sockets.values().any(has_these_ends);
        let datagram = if is_to_peer { Datagram::ToPeer } else { Datagram::Plain };
        let packet = Packet { from, to, header: None, datagram, bytes: bytes.to_vec() };
        if is_broadcast(*to.ip()) || to.ip().is_multicast() && self.options(id).loops_multicast {
            self.deliver(packet.clone(), self.now_ns);
        }
        self.unsent.push(packet);
        Ok(bytes.len())
    }

    pub(super) fn deliver_datagram(&mut self, packet: Packet) {
        let hears_sender =
            |socket: &Socket| socket.is_udp() && socket.udp_peer().is_none_or(|peer| peer == packet.from);
        if is_shared(*packet.to.ip()) {
            for id in self.sockets.ids_of(|socket| socket.takes(packet.to) && hears_sender(socket)) {
                self.socket(id).take_datagram(packet.clone());
            }
        } else if let Some(id) = self.receiver(&packet, hears_sender) {
            self.socket(id).take_datagram(packet);
        } else if packet.datagram == Datagram::ToPeer {
            let (from, to) = (packet.to, packet.from);
            self.unsent.push(Packet { from, to, header: None, datagram: Datagram::Refusal, bytes: Vec::new() });
        }
    }

    /// The destination address of the oldest unread datagram of a socket. `None` if no datagram is waiting.
    #[must_use]
    pub fn next_destination(&self, id: SocketId) -> Option<SocketAddrV4> {
        let Role::Datagrams(udp) = &self.sockets[&id].role else { return None };
        udp.queue.front().map(|packet| packet.to)
    }

    /// Lets a UDP socket join or leave a multicast group. As on Linux, all sockets of the machine then get its
    /// datagrams.
    #[cfg(feature = "io")]
    pub(crate) fn set_membership(&mut self, id: SocketId, group: Ipv4Addr, joins: bool) -> Result<(), ErrorKind> {
        match (self.memberships.iter().position(|known| *known == (id, group)), joins) {
            (None, true) if !group.is_multicast() => return Err(ErrorKind::InvalidInput),
            (None, true) => self.memberships.push((id, group)),
            (Some(place), false) => _ = self.memberships.remove(place),
            (Some(_), true) => return Err(ErrorKind::AddrInUse),
            (None, false) => return Err(ErrorKind::AddrNotAvailable),
        }
        Ok(())
    }

    /// True if the datagrams for `ip` are for this machine among others.
    pub(super) fn is_member_of(&self, ip: Ipv4Addr) -> bool {
        is_broadcast(ip) || self.memberships.iter().any(|(_, group)| *group == ip)
    }
}
