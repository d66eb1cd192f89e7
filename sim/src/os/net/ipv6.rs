//! IPv6, as on a Linux machine whose only IPv6 address is `::1`. A socket for IPv6 also reaches IPv4 addresses, in their mapped form.
//!
//! The model stores only IPv4 addresses. One loopback address stands for `::1`.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};

use super::{Network, Socket, SocketId};

/// Stands for `::1`.
pub(super) const LOOPBACK: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 254);

impl Network {
    /// Converts an address that a program passes to a socket into the form that the other functions take.
    ///
    /// # Errors
    /// [`ErrorKind::AddrNotAvailable`] if no machine has this address, or the socket is not for its family.
    pub fn address_from_program(&self, id: SocketId, address: SocketAddr) -> Result<SocketAddrV4, ErrorKind> {
        let socket = &self.sockets[&id];
        let ip = match address.ip() {
            IpAddr::V4(ip) => Some(ip),
            _ if !socket.options.is_ipv6 => None,
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Some(Ipv4Addr::UNSPECIFIED),
            IpAddr::V6(Ipv6Addr::LOCALHOST) => Some(LOOPBACK),
            IpAddr::V6(ip) => ip.to_ipv4_mapped(),
        };
        let ip = ip.filter(|ip| ip.is_unspecified() || socket.has_family_of(*ip)).ok_or(ErrorKind::AddrNotAvailable)?;
        Ok(SocketAddrV4::new(ip, address.port()))
    }

    /// Converts an address that another function returns for a socket into the form that its program gets.
    #[must_use]
    pub fn address_for_program(&self, id: SocketId, address: SocketAddrV4) -> SocketAddr {
        let ip = match *address.ip() {
            _ if !self.sockets[&id].options.is_ipv6 => return address.into(),
            Ipv4Addr::UNSPECIFIED => Ipv6Addr::UNSPECIFIED,
            LOOPBACK => Ipv6Addr::LOCALHOST,
            ip => ip.to_ipv6_mapped(),
        };
        (ip, address.port()).into()
    }
}

impl Socket {
    /// True if the socket can use addresses of the same family as `ip`.
    pub(super) fn has_family_of(&self, ip: Ipv4Addr) -> bool {
        if ip == LOOPBACK { self.options.is_ipv6 } else { !(self.options.is_ipv6 && self.options.is_ipv6_only) }
    }
}
