//! What machines send each other.

use std::fmt;
use std::net::SocketAddrV4;

/// A TCP segment or a UDP datagram.
#[derive(Clone)]
#[non_exhaustive]
pub struct Packet {
    /// The socket that sent it.
    pub from: SocketAddrV4,
    /// The socket that it is for.
    pub to: SocketAddrV4,
    /// `None` for a datagram.
    pub(super) header: Option<Header>,
    /// Without a meaning for a TCP segment.
    pub(super) datagram: Datagram,
    pub(super) bytes: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Datagram {
    Plain,
    /// A connected socket has its two addresses. Linux tells no other socket that a port is closed.
    ToPeer,
    /// The ICMP message "port unreachable".
    Refusal,
}

/// The header of a TCP segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Header {
    pub(super) kind: Kind,
    /// Tells the connections between two ports apart, as initial sequence numbers do in real TCP. The end that connects draws
    /// the first number, and the other end the second, so that an old `Syn` cannot bring its connection back.
    pub(super) connection: [u64; 2],
    /// The position of the first byte in its stream, from 0. The end of the stream takes one position.
    pub(super) position: u64,
    /// The first position that the sender has not received.
    pub(super) acknowledged: u64,
    /// The first position for which the sender has no room.
    pub(super) window_end: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Syn,
    SynAck,
    /// Bytes, or only an acknowledgement.
    Data,
    /// The last bytes of the stream.
    Fin,
    /// Asks for an acknowledgement: a keepalive, or a probe of a closed window.
    Probe,
    Reset(ResetCause),
}

/// Why a machine sends a reset. Real TCP does not carry that, but timelines show it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ResetCause {
    NoListener,
    UnknownConnection,
    UnreadBytes,
    ZeroLinger,
    BytesAfterClose,
    BytesAfterShutdown,
    ListenerClosed,
    KeepaliveTimeout,
    #[cfg(feature = "io")]
    Fault,
}

impl fmt::Display for ResetCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoListener => "nothing listens on the port",
            Self::UnknownConnection => "the machine no longer has this connection",
            Self::UnreadBytes => "the socket was closed with unread bytes",
            Self::ZeroLinger => "the socket was closed with SO_LINGER 0",
            Self::BytesAfterClose => "bytes arrived after the socket was closed",
            Self::BytesAfterShutdown => "bytes arrived after the socket was shut down in both directions",
            Self::ListenerClosed => "the listener was closed before it accepted the connection",
            Self::KeepaliveTimeout => "keepalive probes got no reply",
            #[cfg(feature = "io")]
            Self::Fault => "a fault of the network has broken the connection",
        })
    }
}

/// So many bytes of a packet are shown in timelines.
const SHOWN_BYTES: usize = 48;

impl Packet {
    /// The names of the kinds of packets.
    pub const KINDS: [&'static str; 6] = ["Syn", "Data", "Ack", "Fin", "Reset", "Datagram"];

    /// An index into [`KINDS`](Self::KINDS).
    #[must_use]
    pub fn kind(&self) -> u8 {
        match self.header.map(|header| header.kind) {
            Some(Kind::Syn | Kind::SynAck) => 0,
            Some(Kind::Data) if !self.bytes.is_empty() => 1,
            Some(Kind::Data | Kind::Probe) => 2,
            Some(Kind::Fin) => 3,
            Some(Kind::Reset(_)) => 4,
            None if self.datagram == Datagram::Refusal => 4,
            None => 5,
        }
    }

    /// The application data in the packet, without headers.
    #[must_use]
    pub fn payload(&self) -> &[u8] {
        &self.bytes
    }

    /// True for a datagram that is for all machines.
    #[must_use]
    pub fn is_broadcast(&self) -> bool {
        self.header.is_none() && super::is_broadcast(*self.to.ip())
    }

    /// The answer to a segment of a connection that does not exist. A reset gets no answer.
    pub(super) fn reset(&self) -> Option<Self> {
        let header = self.header?;
        let cause = match header.kind {
            Kind::Reset(_) => return None,
            Kind::Syn => ResetCause::NoListener,
            _ => ResetCause::UnknownConnection,
        };
        let header = Header { kind: Kind::Reset(cause), position: header.acknowledged, ..header };
        Some(Self { from: self.to, to: self.from, header: Some(header), datagram: Datagram::Plain, bytes: Vec::new() })
    }
}

impl fmt::Debug for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self.header.map(|header| header.kind) {
            Some(Kind::SynAck) => "SynAck",
            Some(Kind::Probe) => "Probe",
            _ => Self::KINDS[usize::from(self.kind())],
        };
        write!(f, "{name} {}>{}", self.from.port(), self.to.port())?;
        if let Some(Header { kind: Kind::Reset(cause), .. }) = self.header {
            return write!(f, " ({cause})");
        }
        if self.datagram == Datagram::Refusal {
            return write!(f, " ({})", ResetCause::NoListener);
        }
        if self.bytes.is_empty() {
            return Ok(());
        }
        let shown = &self.bytes[..self.bytes.len().min(SHOWN_BYTES)];
        let shown: String =
            shown.iter().map(|byte| if byte.is_ascii_graphic() { *byte as char } else { '.' }).collect();
        write!(f, " {} bytes {shown}", self.bytes.len())
    }
}
