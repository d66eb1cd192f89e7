//! Which socket may have an address, and which of several sockets on a port gets a packet.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4};

use super::tcp::State;
use super::{Network, Packet, Role, SECOND, Socket, SocketId, ipv6, is_shared};

/// `ip_local_port_range`.
const FREE_PORTS: (u64, u64) = (32_768, 60_999);
const TIME_WAIT_NS: u64 = 60 * SECOND;

/// What a socket, or a connection in TIME_WAIT, holds of a port.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Claim {
    address: SocketAddrV4,
    /// Whether the address stands for one of IPv4, and for one of IPv6.
    families: [bool; 2],
    is_ipv6: bool,
    is_ipv6_only: bool,
    is_udp: bool,
    is_listening: bool,
    reuses_address: bool,
    shares_port: bool,
}

impl Claim {
    fn is_blocked_by(&self, other: &Self) -> bool {
        let ips = [self, other].map(|claim| *claim.address.ip());
        // A socket that was on `::` still blocks `0.0.0.0` when a connection has given it the address `::1`.
        let shares_family = (0..2).any(|family| self.families[family] && other.families[family])
            || !self.is_ipv6 && !other.is_ipv6_only;
        (self.is_udp, self.address.port()) == (other.is_udp, other.address.port())
            && (ips[0] == ips[1] || ips.iter().any(Ipv4Addr::is_unspecified))
            && shares_family
            && !(self.reuses_address && other.reuses_address && !other.is_listening)
            && !(self.shares_port && other.shares_port)
    }
}

impl Socket {
    fn claim_of(&self, address: SocketAddrV4) -> Claim {
        Claim {
            address,
            families: match *address.ip() {
                Ipv4Addr::UNSPECIFIED => [Ipv4Addr::LOCALHOST, ipv6::LOOPBACK].map(|ip| self.has_family_of(ip)),
                ip => [ip != ipv6::LOOPBACK, ip == ipv6::LOOPBACK],
            },
            is_ipv6: self.options.is_ipv6,
            is_ipv6_only: self.options.is_ipv6_only,
            is_udp: self.is_udp(),
            is_listening: matches!(self.role, Role::Listener { .. }),
            reuses_address: self.options.reuses_address,
            shares_port: self.options.shares_port,
        }
    }

    /// Unlike on Linux, a connection on one of the free ports holds nothing. A server would be blamed if a client had
    /// happened to get its port.
    fn has_fixed_port(&self) -> bool {
        u64::from(self.address.port()) < FREE_PORTS.0
    }

    fn claim(&self) -> Option<Claim> {
        match &self.role {
            Role::Stream(connection) if connection.state == State::Closed || !self.has_fixed_port() => None,
            _ => Some(self.claim_of(self.address)),
        }
    }

    /// True if it is bound to `address`, or to that port of all addresses of its family.
    pub(super) fn takes(&self, address: SocketAddrV4) -> bool {
        let has_all = self.address.ip().is_unspecified() && self.has_family_of(*address.ip());
        self.address == address || has_all && self.address.port() == address.port()
    }

    /// Of the sockets that take a packet, Linux prefers the one that has connected last, then one with that very
    /// address, and then one for IPv4.
    fn preference(&self) -> (Option<u64>, bool, bool) {
        let connected = if let Role::Datagrams(udp) = &self.role { udp.peer.map(|_| udp.peer_place) } else { None };
        (connected, !self.address.ip().is_unspecified(), !self.options.is_ipv6)
    }

    /// Decides between equal sockets. The last one wins, except among those for IPv6 with `SO_REUSEPORT`.
    fn rank(&self) -> i64 {
        if self.options.is_ipv6 && self.options.shares_port { -(self.place as i64) } else { self.place as i64 }
    }
}

impl Network {
    /// Gives a socket an address. Port 0 stands for any free port.
    ///
    /// # Errors
    /// If the socket is bound, the address is another machine's, or the port is in use.
    pub fn bind(&mut self, id: SocketId, mut address: SocketAddrV4) -> Result<(), ErrorKind> {
        let own = &self.sockets[&id];
        if own.address.port() != 0 {
            return Err(ErrorKind::InvalidInput);
        }
        if !(self.is_own(*address.ip()) || own.is_udp() && is_shared(*address.ip())) {
            return Err(ErrorKind::AddrNotAvailable);
        }
        let bound_to = address;
        match address.port() {
            0 => address.set_port(self.free_port()?),
            _ => self.check_claim(id, address)?,
        }
        self.socket(id).bound_to = bound_to;
        self.set_address(id, address);
        Ok(())
    }

    /// Fails if another socket keeps the socket `id` from having `address`.
    pub(super) fn check_claim(&self, id: SocketId, address: SocketAddrV4) -> Result<(), ErrorKind> {
        let own = self.sockets[&id].claim_of(address);
        let open = self.sockets.iter().filter(|(other, _)| **other != id).filter_map(|(_, socket)| socket.claim());
        let waiting = self.time_waits.iter().filter(|(_, end_ns)| **end_ns > self.now_ns).map(|(claim, _)| *claim);
        if open.chain(waiting).any(|other| own.is_blocked_by(&other)) { Err(ErrorKind::AddrInUse) } else { Ok(()) }
    }

    /// A number that is higher than all earlier ones.
    pub(super) fn next_place(&mut self) -> u64 {
        self.last_place += 1;
        self.last_place
    }

    pub(super) fn set_address(&mut self, id: SocketId, address: SocketAddrV4) {
        let (place, socket) = (self.next_place(), self.socket(id));
        if socket.address != address {
            (socket.address, socket.place) = (address, place);
        }
    }

    /// Called when a connection is over whose socket `id` has ended its stream first.
    pub(super) fn begin_time_wait(&mut self, id: SocketId, now_ns: u64) {
        let socket = &self.sockets[&id];
        if socket.has_fixed_port() {
            self.time_waits.insert(socket.claim_of(socket.address), now_ns + TIME_WAIT_NS);
        }
    }

    fn free_port(&mut self) -> Result<u16, ErrorKind> {
        let first = self.choice.within(FREE_PORTS);
        let mut ports = (first..=FREE_PORTS.1).chain(FREE_PORTS.0..first).map(|port| port as u16);
        ports
            .find(|port| self.sockets.values().all(|socket| socket.address.port() != *port))
            .ok_or(ErrorKind::AddrInUse)
    }

    /// Binds the socket if it has no port.
    pub(super) fn ensure_port(&mut self, id: SocketId) -> Result<(), ErrorKind> {
        let address = self.sockets[&id].address;
        if address.port() == 0 {
            // On Linux, `connect` and `bind` have different errors when no port is free.
            let port = self.free_port().or(Err(ErrorKind::AddrNotAvailable))?;
            self.set_address(id, SocketAddrV4::new(*address.ip(), port));
        }
        Ok(())
    }

    /// Binds the socket if it has no port, and returns the two ends of what it sends to `to`.
    pub(super) fn route(&mut self, id: SocketId, mut to: SocketAddrV4) -> Result<[SocketAddrV4; 2], ErrorKind> {
        self.ensure_port(id)?;
        let socket = &self.sockets[&id];
        if to.ip().is_unspecified() {
            to.set_ip(if socket.has_family_of(ipv6::LOOPBACK) { ipv6::LOOPBACK } else { Ipv4Addr::LOCALHOST });
        }
        let mut from = socket.address;
        if from.ip().is_unspecified() || is_shared(*from.ip()) {
            from.set_ip(match *to.ip() {
                ipv6::LOOPBACK => ipv6::LOOPBACK,
                ip if ip.is_loopback() => Ipv4Addr::LOCALHOST,
                _ => self.address,
            });
        }
        if from.ip().is_loopback() && !self.is_own(*to.ip()) { Err(ErrorKind::InvalidInput) } else { Ok([from, to]) }
    }

    /// The socket that gets a SYN or a datagram, among those that `is_willing`. With `SO_REUSEPORT`, a hash of the
    /// sender chooses among equal ones.
    pub(super) fn receiver(&mut self, packet: &Packet, is_willing: impl Fn(&Socket) -> bool) -> Option<SocketId> {
        let takers = || self.sockets.iter().filter(|(_, socket)| socket.takes(packet.to) && is_willing(socket));
        let (&id, best) = takers().max_by_key(|(_, socket)| (socket.preference(), socket.rank()))?;
        if !best.options.shares_port {
            return Some(id);
        }
        let kind = |socket: &Socket| (socket.options.shares_port, socket.is_ipv4_only, socket.preference());
        let equals = takers().filter(|(_, socket)| kind(socket) == kind(best));
        let group: Vec<SocketId> = equals.map(|(id, _)| *id).collect();
        if group.len() == 1 {
            return Some(id);
        }
        let key = *self.hash_key.get_or_insert_with(|| self.choice.below(u64::MAX));
        let sender = u64::from(packet.from.ip().to_bits()) << 16 | u64::from(packet.from.port());
        let hash = (sender ^ key).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        Some(group[(hash % group.len() as u64) as usize])
    }
}
