//! The socket options of socket(7), tcp(7), udp(7), ip(7) and ipv6(7), and what the simulator does with each.
//! `sim/exec/tests/socket_sequences/README.md` has a summary.

use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, IPPROTO_UDP, SOL_SOCKET};
use nix::errno::Errno;

/// The level and the name of an option.
pub(super) type Key = (i32, i32);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Support {
    /// It is simulated, or changes nothing that a program on this network can see. The number is its default.
    Full(i32),
    /// It is only stored. Any value but this default gets a warning.
    Stored(i32),
    /// It fails with `ENOPROTOOPT`, as in a kernel without the feature, and gets a warning.
    Refused,
    /// Setting it fails on Linux too, for a user without capabilities.
    Fails(Errno),
}

macro_rules! table {
    ($($level:ident { $($support:expr => $($name:ident)|+,)* })*) => {
        /// The name of an option and its support. `None` for one that is not in the table.
        pub(super) fn look_up(key: Key) -> Option<(&'static str, Support)> {
            use Support::{Fails, Full, Refused, Stored};
            match key {
                $($($(($level, libc::$name) => Some((stringify!($name), $support)),)+)*)*
                _ => None,
            }
        }
    };
}

table! {
    SOL_SOCKET {
        Full(0) => SO_BROADCAST | SO_KEEPALIVE | SO_LINGER | SO_RCVTIMEO | SO_REUSEADDR | SO_REUSEPORT | SO_SNDTIMEO,
        Full(256 << 10) => SO_RCVBUF | SO_SNDBUF,
        Full(0) => SO_BSDCOMPAT | SO_BUSY_POLL | SO_DEBUG | SO_DONTROUTE | SO_INCOMING_CPU | SO_INCOMING_NAPI_ID
            | SO_LOCK_FILTER | SO_NO_CHECK | SO_OOBINLINE | SO_PRIORITY | SO_SELECT_ERR_QUEUE,
        Stored(0) => SO_ATTACH_BPF | SO_ATTACH_FILTER | SO_ATTACH_REUSEPORT_CBPF | SO_ATTACH_REUSEPORT_EBPF
            | SO_BINDTODEVICE | SO_PASSCRED | SO_PASSSEC | SO_RXQ_OVFL | SO_TIMESTAMP | SO_TIMESTAMPING
            | SO_TIMESTAMPNS,
        Stored(1) => SO_RCVLOWAT,
        Stored(-1) => SO_MAX_PACING_RATE | SO_PEEK_OFF,
        Refused => SO_PEERSEC | SO_ZEROCOPY,
        Fails(Errno::EPERM) => SO_MARK | SO_RCVBUFFORCE | SO_SNDBUFFORCE,
        Fails(Errno::ENOPROTOOPT) => SO_ACCEPTCONN | SO_DOMAIN | SO_ERROR | SO_PEERCRED | SO_PROTOCOL | SO_SNDLOWAT
            | SO_TYPE,
    }
    IPPROTO_TCP {
        Full(7_200) => TCP_KEEPIDLE,
        Full(75) => TCP_KEEPINTVL,
        Full(9) => TCP_KEEPCNT,
        Full(0) => TCP_FASTOPEN | TCP_NODELAY | TCP_USER_TIMEOUT,
        Full(1) => TCP_QUICKACK,
        Full(536) => TCP_MAXSEG,
        Stored(0) => TCP_CONGESTION | TCP_CORK | TCP_DEFER_ACCEPT | TCP_FASTOPEN_CONNECT | TCP_INQ | TCP_NOTSENT_LOWAT
            | TCP_THIN_LINEAR_TIMEOUTS | TCP_WINDOW_CLAMP,
        Stored(6) => TCP_SYNCNT,
        Stored(60) => TCP_LINGER2,
        Refused => TCP_INFO | TCP_MD5SIG | TCP_ULP,
        Fails(Errno::EPERM) => TCP_REPAIR,
    }
    IPPROTO_UDP {
        Refused => UDP_CORK | UDP_GRO | UDP_SEGMENT,
    }
    IPPROTO_IP {
        Full(0) => IP_BIND_ADDRESS_NO_PORT | IP_MULTICAST_IF | IP_PKTINFO | IP_RECVOPTS | IP_RETOPTS | IP_TOS,
        Full(1) => IP_MULTICAST_ALL | IP_MULTICAST_LOOP | IP_MULTICAST_TTL,
        Full(64) => IP_TTL,
        Stored(0) => IP_FREEBIND | IP_MINTTL | IP_OPTIONS | IP_PASSSEC | IP_RECVERR | IP_RECVORIGDSTADDR | IP_RECVTOS
            | IP_RECVTTL,
        Stored(1) => IP_MTU_DISCOVER,
        Refused => IP_MTU,
        Fails(Errno::EPERM) => IP_TRANSPARENT,
        Fails(Errno::ENOPROTOOPT) => IP_HDRINCL | IP_NODEFRAG,
    }
    IPPROTO_IPV6 {
        Full(0) => IPV6_MULTICAST_IF | IPV6_RECVDSTOPTS | IPV6_RECVHOPOPTS | IPV6_RECVPKTINFO | IPV6_RECVRTHDR
            | IPV6_TCLASS | IPV6_V6ONLY,
        Full(1) => IPV6_MULTICAST_ALL | IPV6_MULTICAST_HOPS | IPV6_MULTICAST_LOOP,
        Full(64) => IPV6_UNICAST_HOPS,
        Stored(0) => IPV6_DONTFRAG | IPV6_FLOWINFO | IPV6_FREEBIND | IPV6_RECVERR | IPV6_RECVHOPLIMIT | IPV6_RECVTCLASS,
        Stored(1) => IPV6_MTU_DISCOVER,
        Refused => IPV6_ADDRFORM | IPV6_MTU,
    }
}
