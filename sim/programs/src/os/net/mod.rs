//! The sockets of one machine, for TCP and UDP. `docs/services.md` says how they were compared with Linux.

mod delivery;
mod ipv6;
mod packet;
mod ports;
mod table;
mod tcp;
mod udp;

use std::collections::{BTreeMap, VecDeque};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4};

pub use self::packet::Packet;

use self::packet::ResetCause;
use self::ports::Claim;
use self::table::Table;
use self::tcp::{Connection, State};
use self::udp::Udp;
use sim_engine::base::Choice;

const SECOND: u64 = 1_000_000_000;
/// The size of a send buffer and of a receive buffer, unless a program sets it.
const BUFFER_BYTES: usize = 256 << 10;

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
    /// `SO_REUSEPORT`. A hash of the sender chooses among the sockets on a port.
    pub shares_port: bool,
    /// `SO_REUSEADDR`. Without it, a port stays in use for a minute (TIME_WAIT) after this side was the first to close
    /// a connection on it.
    pub reuses_address: bool,
    /// `IP_MULTICAST_LOOP`.
    pub loops_multicast: bool,
    /// True for a socket of the family `AF_INET6`. Its addresses must be [converted](Network::address_from_program).
    pub is_ipv6: bool,
    /// `IPV6_V6ONLY`.
    pub is_ipv6_only: bool,
    /// `SO_BROADCAST`.
    pub may_broadcast: bool,
    /// `SO_SNDBUF`, as Linux reports it. It limits the bytes that were written but not yet acknowledged.
    pub send_buffer_bytes: usize,
    /// `SO_RCVBUF`, as Linux reports it. It limits the bytes that have arrived and are not read.
    pub receive_buffer_bytes: usize,
}

/// True for the addresses that stand for all machines of the network 10.0.0.0/24.
fn is_broadcast(address: Ipv4Addr) -> bool {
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
    /// A counter that grows whenever Linux would wake the waiters of the socket. For edge-triggered polling.
    pub wakeups: u64,
}

#[derive(Clone, Debug)]
struct Socket {
    /// The port is 0 until the socket is bound.
    address: SocketAddrV4,
    /// The part of the address that its program has chosen.
    bound_to: SocketAddrV4,
    /// True for a socket of IPv6 that is bound to `::ffff:0.0.0.0`.
    is_ipv4_only: bool,
    /// It is higher for a socket that has got its address, or has begun to listen, later.
    place: u64,
    options: SocketOptions,
    role: Role,
    /// The listener of a connection that is not accepted yet.
    listener: Option<SocketId>,
    /// Without those of its connection.
    wakeups: u64,
    /// The time under which the [`Table`] has it.
    timer_ns: Option<u64>,
}

#[derive(Clone, Debug)]
enum Role {
    Unconnected,
    Listener { backlog: usize, ready: VecDeque<SocketId> },
    Stream(Box<Connection>),
    Datagrams(Udp),
}

/// The sockets of one machine.
///
/// No method blocks: it returns [`ErrorKind::WouldBlock`] instead. No method sends by itself either. After a batch of
/// calls, call [`deliver_locally`](Self::deliver_locally) to carry packets between the machine's own sockets, and
/// [`take_packets`](Self::take_packets) to get those for other machines. To simulate a power failure, replace the
/// `Network` with a new one, which leaves the peers' connections half-open.
///
/// # Panics
/// Functions panic if they get a socket that is closed.
#[derive(Clone, Debug)]
pub struct Network {
    address: Ipv4Addr,
    sockets: Table,
    created: u64,
    unsent: Vec<Packet>,
    choice: Choice,
    /// When TIME_WAIT ends.
    time_waits: BTreeMap<Claim, u64>,
    /// The resets that have ended connections with other machines, each with the time until which it is repeated.
    recent_resets: VecDeque<(u64, Packet)>,
    last_place: u64,
    /// The key of the hash for `SO_REUSEPORT`, once that was needed.
    hash_key: Option<u64>,
    /// The multicast groups that sockets have joined.
    memberships: Vec<(SocketId, Ipv4Addr)>,
    now_ns: u64,
}

impl Network {
    /// A machine without sockets, which has `address` and the loopback addresses. `choice` supplies its random numbers.
    #[must_use]
    pub fn new(address: Ipv4Addr, choice: Choice) -> Self {
        Self {
            address,
            sockets: Table::default(),
            created: 0,
            unsent: Vec::new(),
            choice,
            time_waits: BTreeMap::new(),
            recent_resets: VecDeque::new(),
            last_place: 0,
            hash_key: None,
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
        self.open(Role::Datagrams(Udp::default()))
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
            may_broadcast: false,
            send_buffer_bytes: BUFFER_BYTES,
            receive_buffer_bytes: BUFFER_BYTES,
        };
        self.add(Socket::new(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0), options, role))
    }

    fn add(&mut self, socket: Socket) -> SocketId {
        self.created += 1;
        self.sockets.insert(SocketId(self.created), socket);
        SocketId(self.created)
    }

    fn socket(&mut self, id: SocketId) -> &mut Socket {
        self.sockets.change(id)
    }

    fn is_own(&self, address: Ipv4Addr) -> bool {
        address == self.address || address.is_loopback() || address.is_unspecified()
    }

    /// The options of a socket.
    pub fn options(&mut self, id: SocketId) -> &mut SocketOptions {
        &mut self.socket(id).options
    }

    /// Lets a TCP socket accept connections. As on Linux, up to `backlog + 1` connections may wait to be accepted.
    ///
    /// # Errors
    /// If the socket is connected or is for UDP, or if another one has begun to listen on its port.
    pub fn listen(&mut self, id: SocketId, backlog: usize) -> Result<(), ErrorKind> {
        match &mut self.socket(id).role {
            Role::Unconnected => {
                self.ensure_port(id).or(Err(ErrorKind::AddrInUse))?;
                self.check_claim(id, self.local_address(id))?;
                let (place, socket) = (self.next_place(), self.socket(id));
                (socket.role, socket.place) = (Role::Listener { backlog, ready: VecDeque::new() }, place);
            }
            Role::Listener { backlog: old, .. } => *old = backlog,
            Role::Stream(_) => return Err(ErrorKind::InvalidInput),
            Role::Datagrams(_) => return Err(ErrorKind::Unsupported),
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

    /// Starts a TCP handshake with `to`. Call it again to get the result. For UDP, it sets the socket's only peer.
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
        match self.sockets[&id].role {
            Role::Datagrams(_) => return self.connect_udp(id, to),
            Role::Listener { .. } => return Err(ErrorKind::InvalidInput),
            _ => {}
        }
        let ends = self.route(id, to)?;
        let (number, is_local) = (self.choice.below(u64::MAX), self.is_own(*to.ip()));
        let socket = self.socket(id);
        let connection = Connection::new(ends, [number, 0], State::SynSent, &socket.options, is_local, now_ns);
        (socket.address, socket.role) = (ends[0], Role::Stream(Box::new(connection)));
        Err(ErrorKind::WouldBlock)
    }

    /// Sends as many bytes as there is room for, or one datagram. `to` is needed for UDP without a peer.
    ///
    /// # Errors
    /// If there is no room, or no connection. [`ErrorKind::FileTooLarge`] for a datagram that is too large.
    pub fn send(&mut self, id: SocketId, bytes: &[u8], to: Option<SocketAddrV4>) -> Result<usize, ErrorKind> {
        match &mut self.socket(id).role {
            Role::Stream(connection) => connection.write(bytes),
            Role::Datagrams(_) => self.send_datagram(id, bytes, to),
            _ => Err(ErrorKind::BrokenPipe),
        }
    }

    /// For TCP, returns up to `most` bytes, and an empty vector at the end of the stream. For UDP, returns one whole
    /// datagram and its sender. With `is_peek`, the bytes stay in the socket.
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
            Role::Datagrams(udp) => udp.read(is_peek),
            _ => Err(ErrorKind::NotConnected),
        }
    }

    /// Ends one direction of a connection, or both. A listener that ends reading stops listening.
    ///
    /// # Errors
    /// If there is no connection.
    pub fn shut_down(&mut self, id: SocketId, reading: bool, writing: bool) -> Result<(), ErrorKind> {
        let socket = self.socket(id);
        match &mut socket.role {
            Role::Stream(connection) if connection.state != State::Closed => connection.shut_down(reading, writing),
            Role::Listener { .. } if reading => self.stop_listening(id),
            Role::Listener { .. } => {}
            Role::Datagrams(udp) => {
                socket.wakeups += 1;
                udp.shut_down(reading, writing)?;
            }
            _ => return Err(ErrorKind::NotConnected),
        }
        Ok(())
    }

    fn stop_listening(&mut self, id: SocketId) {
        let socket = self.socket(id);
        (socket.role, socket.wakeups) = (Role::Unconnected, socket.wakeups + 1);
        for id in self.sockets.ids_of(|socket| socket.listener == Some(id)) {
            let mut waiting = self.sockets.remove(id);
            let connection = waiting.as_mut().and_then(Socket::connection);
            self.unsent.extend(connection.and_then(|connection| connection.abort(ResetCause::ListenerClosed)));
        }
    }

    /// Closes a socket. Bytes that were written are normally still delivered. But if the socket has unread bytes or
    /// [`resets_at_close`](SocketOptions::resets_at_close), it sends only what the peer has room for, and then a reset.
    pub fn close(&mut self, id: SocketId) {
        let socket = self.sockets.change(id);
        let resets = socket.options.resets_at_close;
        match &mut socket.role {
            Role::Stream(connection) if connection.state == State::Open && connection.unread() == 0 && !resets => {
                connection.is_orphan = true;
                return connection.shut_down(true, true);
            }
            Role::Stream(connection) => {
                // Linux has sent these bytes during the write.
                if connection.state == State::Open {
                    connection.send_bytes(false, self.now_ns, &mut self.choice, &mut self.unsent);
                }
                let cause = if connection.unread() > 0 { ResetCause::UnreadBytes } else { ResetCause::ZeroLinger };
                self.unsent.extend(connection.abort(cause));
            }
            Role::Listener { .. } => self.stop_listening(id),
            _ => {}
        }
        self.sockets.remove(id);
        self.memberships.retain(|(member, _)| *member != id);
    }

    /// Closes the sockets that are open, as the end of their process does.
    #[cfg(feature = "io")]
    pub(crate) fn close_all(&mut self) {
        let is_open = |socket: &Socket| !matches!(&socket.role, Role::Stream(connection) if connection.is_orphan);
        for id in self.sockets.ids_of(|socket| socket.listener.is_none() && is_open(socket)) {
            self.close(id);
        }
    }

    /// Resets the established connections with the machines for which `is_hit` is true.
    #[cfg(feature = "io")]
    pub(crate) fn reset_connections(&mut self, is_hit: &dyn Fn(Ipv4Addr) -> bool) {
        for id in self.sockets.ids_of(|_| true) {
            if let Some(connection) = self.sockets.change(id).connection()
                && connection.state == State::Open
                && is_hit(*connection.remote.ip())
            {
                self.unsent.extend(connection.abort(ResetCause::Fault));
            }
        }
    }

    /// True if sockets wait on `port`, but none of them for other machines.
    #[cfg(all(feature = "io", feature = "logs"))]
    pub(crate) fn has_only_loopback(&self, port: u16) -> bool {
        let mut bound = self.sockets.values().filter(|socket| socket.address.port() == port).peekable();
        bound.peek().is_some() && bound.all(|socket| socket.address.ip().is_loopback())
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

    /// The address of the socket's peer. `None` if the socket is not connected.
    #[must_use]
    pub fn peer_address(&self, id: SocketId) -> Option<SocketAddrV4> {
        match &self.sockets[&id].role {
            Role::Stream(connection) if connection.state == State::Open => Some(connection.remote),
            Role::Datagrams(udp) => udp.peer,
            _ => None,
        }
    }

    /// The number of bytes that a read could return now.
    #[must_use]
    pub fn unread(&self, id: SocketId) -> usize {
        match &self.sockets[&id].role {
            Role::Stream(connection) => connection.unread(),
            Role::Datagrams(udp) => udp.queue.front().map_or(0, |packet| packet.bytes.len()),
            _ => 0,
        }
    }

    /// Why the connection has failed, or a datagram was refused. Each error is returned once, here or by a read or a write.
    pub fn take_error(&mut self, id: SocketId) -> Option<ErrorKind> {
        match &mut self.socket(id).role {
            Role::Stream(connection) => connection.error.take(),
            Role::Datagrams(udp) => udp.error.take(),
            _ => None,
        }
    }

    /// False if the [readiness](Self::readiness) of a socket has certainly not changed since the last
    /// [`forget_changes`](Self::forget_changes). A poller can then skip the socket.
    #[must_use]
    pub fn may_have_changed(&self, id: SocketId) -> bool {
        self.sockets.changed.contains(&id)
    }

    /// Makes [`may_have_changed`](Self::may_have_changed) true for this socket. Call it for a new waiter, which has not
    /// seen the socket's readiness yet.
    pub fn note_change(&mut self, id: SocketId) {
        self.sockets.change(id);
    }

    /// Makes [`may_have_changed`](Self::may_have_changed) false for all sockets. Call it after polling them.
    pub fn forget_changes(&mut self) {
        self.sockets.changed.clear();
    }

    /// A number that stays the same as long as no socket changes.
    #[cfg(feature = "io")]
    pub(crate) fn changes(&self) -> u64 {
        self.sockets.changes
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
            Role::Datagrams(udp) => udp.readiness(socket.wakeups),
        }
    }
}

impl Socket {
    fn new(address: SocketAddrV4, options: SocketOptions, role: Role) -> Self {
        let (bound_to, listener, timer_ns) = (address, None, None);
        Self { address, bound_to, is_ipv4_only: false, place: 0, options, role, listener, wakeups: 0, timer_ns }
    }

    fn connection(&mut self) -> Option<&mut Connection> {
        match &mut self.role {
            Role::Stream(connection) => Some(connection),
            _ => None,
        }
    }

    fn is_udp(&self) -> bool {
        matches!(self.role, Role::Datagrams(_))
    }
}
