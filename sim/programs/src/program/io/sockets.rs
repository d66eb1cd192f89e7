//! The sockets of one node, and the tasks that wait for them.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::task::Waker;

use super::dials::Dials;
use crate::os::{Network, Packet, Readiness, SocketId};
use crate::program::waits;
use sim_engine::base::{Choice, HostSet, NodeId};

/// How long a task takes to notice what another socket of the same node has sent.
const LOOPBACK_NS: u64 = 50_000;
/// A write of at most so many bytes is whole if there is room. It is the usual size of a segment on Ethernet.
const SEGMENT_BYTES: usize = 1_448;
/// So many of a million reads and long writes move only a part of the bytes. Each start of a node has one of these rates.
const PIECES_PPM: [u32; 3] = [0, 100_000, 600_000];

/// The address of a node: 10.0.0.1 for `n1`.
pub(super) fn address_of(node: NodeId) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, node.0.wrapping_add(1))
}

pub(super) fn node_at(address: Ipv4Addr) -> Option<NodeId> {
    let [10, 0, 0, number] = address.octets() else { return None };
    number.checked_sub(1).map(NodeId)
}

/// What a task waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Read,
    Write,
    Error,
}

impl Direction {
    pub(super) fn is_in(self, readiness: Readiness) -> bool {
        match self {
            Self::Read => readiness.can_read || readiness.has_error,
            Self::Write => readiness.can_write,
            Self::Error => readiness.has_error,
        }
    }
}

pub(super) struct Sockets {
    pub(super) network: Network,
    pub(super) dials: Dials,
    /// The connections that this node has made and that have brought no bytes yet, with their peers.
    unheard: Vec<(SocketId, SocketAddrV4)>,
    /// How many of the unread bytes of a stream a `peek` has shown. They have arrived, so no read stops short of them.
    peeked: Vec<(SocketId, usize)>,
    waiting: Vec<(SocketId, Direction, Waker)>,
    /// The [changes](Network::changes) of the network when none of those sockets was ready. `None` after a new wait.
    none_ready_at: Option<u64>,
    retired: Vec<Waker>,
    /// Decides how many bytes each read or write moves.
    pieces: Choice,
    pieces_ppm: u32,
    /// When the tasks must run that were woken.
    woken_ns: Option<u64>,
    /// That of the network, as of the last [`transmit`](Self::transmit).
    timer_ns: Option<u64>,
    /// When an `accept` has failed last.
    failed_accept_ns: Option<u64>,
}

impl Sockets {
    pub(super) fn new(node: NodeId, segments: Choice, mut pieces: Choice) -> Self {
        let (network, pieces_ppm) = (Network::new(address_of(node), segments), *pieces.pick(&PIECES_PPM));
        Self {
            network,
            dials: Dials::default(),
            unheard: Vec::new(),
            peeked: Vec::new(),
            waiting: Vec::new(),
            none_ready_at: None,
            retired: Vec::new(),
            pieces,
            pieces_ppm,
            woken_ns: None,
            timer_ns: None,
            failed_accept_ns: None,
        }
    }

    pub(super) fn receive(&mut self, packet: Packet, now_ns: u64) {
        #[cfg(feature = "logs")]
        if waits::is_on() && self.network.has_only_loopback(packet.to.port()) {
            log::warn!(
                target: "net",
                "port {} is bound to loopback (127.0.0.1), which other hosts do not reach: bind it to 0.0.0.0",
                packet.to.port()
            );
        }
        self.network.deliver(packet, now_ns);
        if self.wake() {
            self.woken_ns = Some(now_ns);
        }
    }

    pub(super) fn reset_connections(&mut self, peers: HostSet) {
        self.network.reset_connections(&|address| node_at(address).is_some_and(|peer| peers.contains(peer)));
        self.wake();
    }

    /// Called for an `accept` that a fault fails. It waits for a connection as in tokio, and that stays in the backlog.
    /// Only one call fails at each instant, so that time passes in a loop that tries again at once.
    pub(super) fn fail_accept(&mut self, id: SocketId, now_ns: u64) -> Result<(), ErrorKind> {
        let fails = self.network.readiness(id).can_read && self.failed_accept_ns.replace(now_ns) != Some(now_ns);
        if fails { Ok(()) } else { Err(ErrorKind::WouldBlock) }
    }

    /// Returns true if a task was woken since the last call.
    pub(super) fn take_woken(&mut self) -> bool {
        self.woken_ns.take().is_some()
    }

    /// Handles the timers that are due, and returns the packets for other machines.
    pub(super) fn transmit(&mut self, now_ns: u64) -> Vec<Packet> {
        let packets = self.network.take_packets(now_ns);
        if self.wake() {
            self.woken_ns.get_or_insert(now_ns + LOOPBACK_NS);
        }
        self.timer_ns = self.network.deadline_ns();
        packets
    }

    pub(super) fn is_timer_due(&self, now_ns: u64) -> bool {
        self.timer_ns.is_some_and(|due_ns| due_ns <= now_ns)
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        self.woken_ns.into_iter().chain(self.timer_ns).min()
    }

    /// Wakes the tasks whose sockets are ready. Returns true if there was one.
    fn wake(&mut self) -> bool {
        if self.none_ready_at.replace(self.network.changes()) == Some(self.network.changes()) {
            return false;
        }
        let ready = self.waiting.extract_if(.., |(id, direction, _)| direction.is_in(self.network.readiness(*id)));
        ready.map(|(_, _, waker)| waker.wake()).count() > 0
    }

    pub(super) fn wait(&mut self, id: SocketId, direction: Direction, waker: &Waker) {
        waits::note(&|| self.describe_wait(id, direction));
        if !self.waiting.iter().any(|known| (known.0, known.1) == (id, direction) && known.2.will_wake(waker)) {
            self.none_ready_at = None;
            self.waiting.push((id, direction, waker.clone()));
        }
    }

    fn describe_wait(&self, id: SocketId, direction: Direction) -> String {
        let name = |peer: SocketAddrV4| node_at(*peer.ip()).map_or(peer.ip().to_string(), |node| node.to_string());
        match (direction, self.network.peer_address(id).map(name)) {
            (Direction::Error, _) => "an error of a socket".to_owned(),
            _ if self.network.is_udp(id) => format!("a datagram to its port {}", self.network.local_address(id).port()),
            (Direction::Read, Some(peer)) => format!("bytes from {peer}"),
            (Direction::Read, None) => format!("a connection to its port {}", self.network.local_address(id).port()),
            (Direction::Write, Some(peer)) => format!("room in the full send buffer of a socket to {peer}"),
            (Direction::Write, None) => "the reply to a `connect`".to_owned(),
        }
    }

    pub(super) fn is_awaited(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// See [`Network::connect`].
    pub(super) fn connect(&mut self, id: SocketId, to: SocketAddrV4, now_ns: u64) -> Result<(), ErrorKind> {
        let result = self.network.connect(id, to, now_ns);
        match result {
            Ok(()) => self.unheard.push((id, to)),
            Err(ErrorKind::ConnectionRefused) => self.dials.note_failure(to, now_ns),
            Err(_) => {}
        }
        result
    }

    /// Returns at most `most` bytes. The seed decides how many.
    pub(super) fn read(&mut self, id: SocketId, most: usize, now_ns: u64) -> Result<Vec<u8>, ErrorKind> {
        let result = self.read_piece(id, most);
        if most > 0
            && !matches!(result, Err(ErrorKind::WouldBlock))
            && let Some(place) = self.unheard.iter().position(|(known, _)| *known == id)
        {
            let (_, to) = self.unheard.swap_remove(place);
            match &result {
                Ok(bytes) if !bytes.is_empty() => self.dials.note_success(to),
                _ => self.dials.note_failure(to, now_ns),
            }
        }
        result
    }

    fn read_piece(&mut self, id: SocketId, most: usize) -> Result<Vec<u8>, ErrorKind> {
        let there = self.network.unread(id).min(most) as u64;
        let is_short = there > 1 && self.pieces.chance_ppm(self.pieces_ppm);
        // Half of the short reads end within the first bytes, where most protocols have a length or a type.
        let longest = if is_short && self.pieces.chance_ppm(500_000) { there.min(9) } else { there };
        let piece = if is_short { self.pieces.within((1, longest - 1)) as usize } else { most };
        let peeked = self.take_peeked(id);
        let (bytes, _) = self.network.receive(id, piece.max(peeked.min(most)), false)?;
        self.peeked.extend((peeked > bytes.len()).then(|| (id, peeked - bytes.len())));
        Ok(bytes)
    }

    /// Returns at most `most` bytes, and leaves them unread.
    pub(super) fn peek(&mut self, id: SocketId, most: usize) -> Result<Vec<u8>, ErrorKind> {
        let (bytes, _) = self.network.receive(id, most, true)?;
        let peeked = self.take_peeked(id).max(bytes.len());
        self.peeked.push((id, peeked));
        Ok(bytes)
    }

    fn take_peeked(&mut self, id: SocketId) -> usize {
        self.peeked.iter().position(|(known, _)| *known == id).map_or(0, |place| self.peeked.swap_remove(place).1)
    }

    /// Sends a first part of `bytes`. The seed decides how much, as if the send buffer were nearly full.
    pub(super) fn write(&mut self, id: SocketId, bytes: &[u8]) -> Result<usize, ErrorKind> {
        let is_short = bytes.len() > SEGMENT_BYTES && self.pieces.chance_ppm(self.pieces_ppm);
        let most = if is_short {
            self.pieces.within((SEGMENT_BYTES as u64, bytes.len() as u64 - 1)) as usize
        } else {
            bytes.len()
        };
        self.network.send(id, &bytes[..most], None)
    }

    /// No task uses its sockets afterwards.
    pub(super) fn close_all(&mut self) {
        self.network.close_all();
        // Dropping a waker may drop a task, so they stay until the node is dropped.
        self.retired.extend(self.waiting.drain(..).map(|(_, _, waker)| waker));
    }

    /// Returns the wakers of the socket. Dropping one may drop a task, so do that after the borrow has ended.
    pub(super) fn close(&mut self, id: SocketId) -> Vec<Waker> {
        self.network.close(id);
        self.unheard.retain(|(known, _)| *known != id);
        self.take_peeked(id);
        self.waiting.extract_if(.., |(known, ..)| *known == id).map(|(_, _, waker)| waker).collect()
    }
}
