//! The sockets of one machine, for TCP and UDP.

mod delivery;
mod ipv6;
mod packet;
mod tcp;

use std::collections::{BTreeMap, VecDeque};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4};

pub use self::packet::Packet;

use self::packet::Datagram;
use self::tcp::{Connection, State};
use crate::base::Choice;

const SECOND: u64 = 1_000_000_000;
const LARGEST_DATAGRAM: usize = 65_507;
/// `ip_local_port_range`.
const FREE_PORTS: (u64, u64) = (32_768, 60_999);

/// A socket of a [`Network`]. It is valid until it is closed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SocketId(u64);

/// The options of a socket that have an effect. An accepted socket has those of its listener.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct SocketOptions {
    /// `SO_KEEPALIVE`.
    pub has_keepalive: bool,
    /// `TCP_KEEPIDLE`.
    pub keepalive_idle_ns: u64,
    /// `TCP_KEEPINTVL`.
    pub keepalive_interval_ns: u64,
    /// `TCP_KEEPCNT`.
    pub keepalive_probes: u32,
    /// `TCP_USER_TIMEOUT`; 0 for none.
    pub user_timeout_ns: u64,
    /// `SO_LINGER` with a time of 0.
    pub resets_at_close: bool,
    /// `SO_REUSEPORT`. The first of the sockets on a port gets everything.
    pub shares_port: bool,
    /// `SO_REUSEADDR`. Without it, a port is in use for a minute after this side has closed a connection on it first.
    pub reuses_address: bool,
    /// `IP_MULTICAST_LOOP`.
    pub loops_multicast: bool,
    /// True for a socket of the family `AF_INET6`. Its addresses must be [converted](Network::address_from_program).
    pub is_ipv6: bool,
    /// `IPV6_V6ONLY`.
    pub is_ipv6_only: bool,
}

/// True for the addresses that stand for all machines of the network 10.0.0.0/24.
pub(crate) fn is_broadcast(address: Ipv4Addr) -> bool {
    address.is_broadcast() || address == Ipv4Addr::new(10, 0, 0, 255)
}

/// True for an address that stands for several machines.
pub(crate) fn is_shared(address: Ipv4Addr) -> bool {
    is_broadcast(address) || address.is_multicast()
}

/// What a socket is ready for.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Readiness {
    /// A read or an accept would not block.
    pub can_read: bool,
    /// A write would not block.
    pub can_write: bool,
    /// No further bytes will arrive.
    pub has_read_ended: bool,
    /// Both directions have ended, or there is no connection.
    pub has_hung_up: bool,
    /// [`Network::take_error`] would return an error.
    pub has_error: bool,
    /// Grows whenever Linux would wake those who wait for the socket. For edge-triggered polling.
    pub wakeups: u64,
}

#[derive(Clone, Debug)]
struct Socket {
    /// The port is 0 until the socket is bound.
    address: SocketAddrV4,
    /// The part of the address that its program has chosen.
    bound_to: SocketAddrV4,
    options: SocketOptions,
    role: Role,
    /// The listener of a connection that is not accepted yet.
    listener: Option<SocketId>,
    /// Without those of its connection.
    wakeups: u64,
}

#[derive(Clone, Debug)]
enum Role {
    Unconnected,
    Listener {
        backlog: usize,
        ready: VecDeque<SocketId>,
    },
    Stream(Box<Connection>),
    /// `error` is set when the peer's port has refused a datagram.
    Datagrams {
        peer: Option<SocketAddrV4>,
        queue: VecDeque<(SocketAddrV4, Vec<u8>)>,
        error: Option<ErrorKind>,
    },
}

/// The sockets of one machine.
///
/// No function blocks: it returns [`ErrorKind::WouldBlock`] instead. After calls, [`deliver_locally`](Self::deliver_locally)
/// carries packets between the machine's own sockets, and [`take_packets`](Self::take_packets) returns those for other
/// machines. A power failure is a new `Network`, which leaves the peers' connections half-open.
///
/// # Panics
/// Functions panic if they get a socket that is closed.
#[derive(Clone, Debug)]
pub struct Network {
    address: Ipv4Addr,
    sockets: BTreeMap<SocketId, Socket>,
    created: u64,
    unsent: Vec<Packet>,
    choice: Choice,
    /// When TIME_WAIT ends, by port and [`reuses_address`](SocketOptions::reuses_address).
    time_waits: BTreeMap<(u16, bool), u64>,
    /// The multicast groups that sockets have joined.
    memberships: Vec<(SocketId, Ipv4Addr)>,
    now_ns: u64,
}

impl Network {
    /// A machine with this address beside the loopback addresses.
    #[must_use]
    pub fn new(address: Ipv4Addr, choice: Choice) -> Self {
        Self {
            address,
            sockets: BTreeMap::new(),
            created: 0,
            unsent: Vec::new(),
            choice,
            time_waits: BTreeMap::new(),
            memberships: Vec::new(),
            now_ns: 0,
        }
    }

    /// Makes a TCP socket.
    pub fn open_tcp(&mut self) -> SocketId {
        self.open(Role::Unconnected)
    }

    /// Makes a UDP socket.
    pub fn open_udp(&mut self) -> SocketId {
        self.open(Role::Datagrams { peer: None, queue: VecDeque::new(), error: None })
    }

    fn open(&mut self, role: Role) -> SocketId {
        let options = SocketOptions {
            has_keepalive: false,
            keepalive_idle_ns: 7_200 * SECOND,
            keepalive_interval_ns: 75 * SECOND,
            keepalive_probes: 9,
            user_timeout_ns: 0,
            resets_at_close: false,
            shares_port: false,
            reuses_address: false,
            loops_multicast: true,
            is_ipv6: false,
            is_ipv6_only: false,
        };
        let address = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
        self.add(Socket { address, bound_to: address, options, role, listener: None, wakeups: 0 })
    }

    fn add(&mut self, socket: Socket) -> SocketId {
        self.created += 1;
        self.sockets.insert(SocketId(self.created), socket);
        SocketId(self.created)
    }

    fn socket(&mut self, id: SocketId) -> &mut Socket {
        self.sockets.get_mut(&id).expect("the socket is not closed")
    }

    fn is_own(&self, address: Ipv4Addr) -> bool {
        address == self.address || address.is_loopback() || address.is_unspecified()
    }

    /// The options of a socket.
    pub fn options(&mut self, id: SocketId) -> &mut SocketOptions {
        &mut self.socket(id).options
    }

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
        let covers = |other: &Socket| match other.address.ip().is_unspecified() {
            true => {
                [ipv6::LOOPBACK, self.address].into_iter().any(|ip| own.has_family_of(ip) && other.has_family_of(ip))
            }
            false => own.has_family_of(*other.address.ip()),
        };
        let is_in_the_way = |other: &Socket| {
            other.is_udp() == own.is_udp()
                && !matches!(other.role, Role::Stream(_))
                && !(other.options.shares_port && own.options.shares_port)
                && !(own.is_udp() && other.options.reuses_address && own.options.reuses_address)
                && other.address.port() == address.port()
                && if address.ip().is_unspecified() { covers(other) } else { other.takes(address) }
        };
        let waits = |reuses| self.time_waits.get(&(address.port(), reuses)).is_some_and(|end_ns| *end_ns > self.now_ns);
        let is_waiting = !own.is_udp() && (waits(false) || waits(true) && !own.options.reuses_address);
        let bound_to = address;
        if address.port() == 0 {
            address.set_port(self.free_port()?);
        } else if is_waiting || self.sockets.values().any(is_in_the_way) {
            return Err(ErrorKind::AddrInUse);
        }
        let socket = self.socket(id);
        (socket.address, socket.bound_to) = (address, bound_to);
        Ok(())
    }

    fn free_port(&mut self) -> Result<u16, ErrorKind> {
        let first = self.choice.within(FREE_PORTS);
        let mut ports = (first..=FREE_PORTS.1).chain(FREE_PORTS.0..first).map(|port| port as u16);
        ports
            .find(|port| self.sockets.values().all(|socket| socket.address.port() != *port))
            .ok_or(ErrorKind::AddrInUse)
    }

    /// Binds the socket if it is not bound, and returns the two ends of what it sends to `to`.
    fn route(&mut self, id: SocketId, mut to: SocketAddrV4) -> Result<[SocketAddrV4; 2], ErrorKind> {
        if self.sockets[&id].address.port() == 0 {
            // On Linux, `connect` and `bind` have different errors when no port is free.
            let port = self.free_port().or(Err(ErrorKind::AddrNotAvailable))?;
            self.socket(id).address = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port);
        }
        if to.ip().is_unspecified() {
            to.set_ip(if self.sockets[&id].options.is_ipv6 { ipv6::LOOPBACK } else { Ipv4Addr::LOCALHOST });
        }
        let mut from = self.sockets[&id].address;
        if from.ip().is_unspecified() || is_shared(*from.ip()) {
            from.set_ip(match *to.ip() {
                ipv6::LOOPBACK => ipv6::LOOPBACK,
                ip if ip.is_loopback() => Ipv4Addr::LOCALHOST,
                _ => self.address,
            });
        }
        if from.ip().is_loopback() && !self.is_own(*to.ip()) { Err(ErrorKind::InvalidInput) } else { Ok([from, to]) }
    }

    /// Lets a TCP socket accept connections. One more than `backlog` may wait.
    ///
    /// # Errors
    /// If the socket is connected, or is for UDP.
    pub fn listen(&mut self, id: SocketId, backlog: usize) -> Result<(), ErrorKind> {
        if self.sockets[&id].address.port() == 0 {
            self.bind(id, SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0))?;
        }
        match &mut self.socket(id).role {
            role @ Role::Unconnected => *role = Role::Listener { backlog, ready: VecDeque::new() },
            Role::Listener { backlog: old, .. } => *old = backlog,
            Role::Stream(_) => return Err(ErrorKind::InvalidInput),
            Role::Datagrams { .. } => return Err(ErrorKind::Unsupported),
        }
        Ok(())
    }

    /// Returns the oldest connection that waits, and the address of its peer.
    ///
    /// # Errors
    /// If there is none, or the socket does not listen.
    pub fn accept(&mut self, id: SocketId) -> Result<(SocketId, SocketAddrV4), ErrorKind> {
        let Role::Listener { ready, .. } = &mut self.socket(id).role else { return Err(ErrorKind::InvalidInput) };
        let accepted = ready.pop_front().ok_or(ErrorKind::WouldBlock)?;
        let socket = self.socket(accepted);
        socket.listener = None;
        Ok((accepted, socket.connection().ok_or(ErrorKind::ConnectionAborted)?.remote))
    }

    /// Begins to connect, or says how that has ended. For UDP, it sets the only peer.
    ///
    /// # Errors
    /// [`ErrorKind::WouldBlock`] during the handshake, and the reason if that has failed.
    pub fn connect(&mut self, id: SocketId, to: SocketAddrV4, now_ns: u64) -> Result<(), ErrorKind> {
        if let Some(connection) = self.socket(id).connection() {
            let error = match connection.state {
                State::Open => return Ok(()),
                State::SynSent | State::SynReceived => return Err(ErrorKind::WouldBlock),
                State::Closed => connection.error.unwrap_or(ErrorKind::ConnectionAborted),
            };
            self.socket(id).role = Role::Unconnected;
            return Err(error);
        }
        let ends = self.route(id, to)?;
        let (number, is_local) = (self.choice.below(u64::MAX), self.is_own(*to.ip()));
        let socket = self.socket(id);
        socket.address = ends[0];
        match &mut socket.role {
            Role::Datagrams { peer, .. } => *peer = Some(ends[1]),
            Role::Listener { .. } => return Err(ErrorKind::InvalidInput),
            role => {
                *role = Role::Stream(Box::new(Connection::new(ends, [number, 0], State::SynSent, is_local, now_ns)));
                return Err(ErrorKind::WouldBlock);
            }
        }
        Ok(())
    }

    /// Lets a UDP socket forget its peer, and the address that it has got only for that peer.
    pub fn disconnect(&mut self, id: SocketId) {
        let socket = self.socket(id);
        if let Role::Datagrams { peer, .. } = &mut socket.role {
            (*peer, socket.address) = (None, socket.bound_to);
        }
    }

    /// Sends as many bytes as there is room for, or one datagram. `to` is needed for UDP without a peer.
    ///
    /// # Errors
    /// If there is no room, or no connection. [`ErrorKind::FileTooLarge`] for a datagram that is too large.
    pub fn send(&mut self, id: SocketId, bytes: &[u8], to: Option<SocketAddrV4>) -> Result<usize, ErrorKind> {
        match &mut self.socket(id).role {
            Role::Stream(connection) => connection.write(bytes),
            Role::Datagrams { .. } if bytes.len() > LARGEST_DATAGRAM => Err(ErrorKind::FileTooLarge),
            Role::Datagrams { peer, error, .. } => {
                let to = to.or(*peer).ok_or(ErrorKind::NotConnected)?;
                error.take().map_or(Ok(()), Err)?;
                let datagram = if *peer == Some(to) { Datagram::ToPeer } else { Datagram::Plain };
                let [from, to] = self.route(id, to)?;
                let packet = Packet { from, to, header: None, datagram, bytes: bytes.to_vec() };
                if is_broadcast(*to.ip()) || to.ip().is_multicast() && self.options(id).loops_multicast {
                    self.deliver(packet.clone(), self.now_ns);
                }
                self.unsent.push(packet);
                Ok(bytes.len())
            }
            _ => Err(ErrorKind::BrokenPipe),
        }
    }

    /// Returns at most `most` bytes of a stream, which are none at its end. For UDP, returns one whole datagram and its
    /// sender. With `is_peek`, the bytes stay in the socket.
    ///
    /// # Errors
    /// If nothing has arrived, or the connection has failed.
    pub fn receive(
        &mut self,
        id: SocketId,
        most: usize,
        is_peek: bool,
    ) -> Result<(Vec<u8>, Option<SocketAddrV4>), ErrorKind> {
        match &mut self.socket(id).role {
            Role::Stream(connection) => Ok((connection.read(most, is_peek)?, None)),
            Role::Datagrams { queue, error, .. } => {
                error.take().map_or(Ok(()), Err)?;
                let datagram = if is_peek { queue.front().cloned() } else { queue.pop_front() };
                datagram.map(|(from, bytes)| (bytes, Some(from))).ok_or(ErrorKind::WouldBlock)
            }
            _ => Err(ErrorKind::NotConnected),
        }
    }

    /// Ends one direction of a connection, or both. A listener that ends reading stops listening.
    ///
    /// # Errors
    /// If there is no connection.
    pub fn shut_down(&mut self, id: SocketId, reading: bool, writing: bool) -> Result<(), ErrorKind> {
        match &mut self.socket(id).role {
            Role::Stream(connection) if connection.state != State::Closed => connection.shut_down(reading, writing),
            Role::Listener { .. } if reading => self.stop_listening(id),
            Role::Listener { .. } | Role::Datagrams { peer: Some(_), .. } => {}
            _ => return Err(ErrorKind::NotConnected),
        }
        Ok(())
    }

    fn stop_listening(&mut self, id: SocketId) {
        let socket = self.socket(id);
        (socket.role, socket.wakeups) = (Role::Unconnected, socket.wakeups + 1);
        for (_, mut waiting) in self.sockets.extract_if(.., |_, socket| socket.listener == Some(id)) {
            self.unsent
                .extend(waiting.connection().and_then(|connection| connection.abort(ErrorKind::ConnectionReset)));
        }
    }

    /// Closes a socket. Bytes that were sent are still delivered, unless some that arrived were never read.
    pub fn close(&mut self, id: SocketId) {
        let socket = self.sockets.get_mut(&id).expect("the socket is not closed");
        let (resets, port) = (socket.options.resets_at_close, socket.address.port());
        match &mut socket.role {
            Role::Stream(connection) if connection.state == State::Open && connection.unread() == 0 && !resets => {
                connection.is_orphan = true;
                // A server would be blamed if a client had happened to get its port.
                if !connection.has_peer_ended && u64::from(port) < FREE_PORTS.0 {
                    self.time_waits.insert((port, socket.options.reuses_address), self.now_ns + 60 * SECOND);
                }
                return connection.shut_down(true, true);
            }
            Role::Stream(connection) => {
                let reset = connection.abort(ErrorKind::ConnectionReset);
                self.unsent.extend(reset);
            }
            Role::Listener { .. } => self.stop_listening(id),
            _ => {}
        }
        self.sockets.remove(&id);
        self.memberships.retain(|(member, _)| *member != id);
    }

    /// Closes the sockets that are open, as the end of their process does.
    #[cfg(feature = "io")]
    pub(crate) fn close_all(&mut self) {
        let is_open = |socket: &Socket| !matches!(&socket.role, Role::Stream(connection) if connection.is_orphan);
        let open = self.sockets.iter().filter(|(_, socket)| socket.listener.is_none() && is_open(socket));
        for id in open.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.close(id);
        }
    }

    /// Lets a UDP socket join or leave a multicast group. As on Linux, all sockets of the machine then get its datagrams.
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

    #[cfg(feature = "io")]
    pub(crate) fn is_udp(&self, id: SocketId) -> bool {
        self.sockets[&id].is_udp()
    }

    /// True if a socket accepts connections.
    #[must_use]
    pub fn is_listening(&self, id: SocketId) -> bool {
        matches!(self.sockets[&id].role, Role::Listener { .. })
    }

    /// The address of a socket.
    #[must_use]
    pub fn local_address(&self, id: SocketId) -> SocketAddrV4 {
        self.sockets[&id].address
    }

    /// The address of its peer, while it is connected.
    #[must_use]
    pub fn peer_address(&self, id: SocketId) -> Option<SocketAddrV4> {
        match &self.sockets[&id].role {
            Role::Stream(connection) if connection.state == State::Open => Some(connection.remote),
            Role::Datagrams { peer, .. } => *peer,
            _ => None,
        }
    }

    /// The number of bytes that a read could return now.
    #[must_use]
    pub fn unread(&self, id: SocketId) -> usize {
        match &self.sockets[&id].role {
            Role::Stream(connection) => connection.unread(),
            Role::Datagrams { queue, .. } => queue.front().map_or(0, |(_, bytes)| bytes.len()),
            _ => 0,
        }
    }

    /// Why the connection has failed, or a datagram was refused. Each error is returned once, here or by a read or a write.
    pub fn take_error(&mut self, id: SocketId) -> Option<ErrorKind> {
        match &mut self.socket(id).role {
            Role::Stream(connection) => connection.error.take(),
            Role::Datagrams { error, .. } => error.take(),
            _ => None,
        }
    }

    /// What a socket is ready for.
    #[must_use]
    pub fn readiness(&self, id: SocketId) -> Readiness {
        let socket = &self.sockets[&id];
        let idle = Readiness { wakeups: socket.wakeups, ..Readiness::default() };
        match &socket.role {
            Role::Unconnected => Readiness { can_write: true, has_hung_up: true, ..idle },
            Role::Listener { ready, .. } => Readiness { can_read: !ready.is_empty(), ..idle },
            Role::Stream(connection) => connection.readiness(),
            Role::Datagrams { queue, error, .. } => {
                Readiness { can_read: !queue.is_empty(), can_write: true, has_error: error.is_some(), ..idle }
            }
        }
    }
}

impl Socket {
    fn connection(&mut self) -> Option<&mut Connection> {
        match &mut self.role {
            Role::Stream(connection) => Some(connection),
            _ => None,
        }
    }

    fn is_udp(&self) -> bool {
        matches!(self.role, Role::Datagrams { .. })
    }

    /// True if it is bound to `address`, or to that port of all addresses of its family.
    fn takes(&self, address: SocketAddrV4) -> bool {
        let has_all = self.address.ip().is_unspecified() && self.has_family_of(*address.ip());
        self.address == address || has_all && self.address.port() == address.port()
    }
}
