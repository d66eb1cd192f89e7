//! IPv6, as on a Linux machine whose only IPv6 address is `::1`. A socket for IPv6 also reaches IPv4 addresses, in their mapped form.
//!
//! The model stores only IPv4 addresses. One loopback address stands for `::1`.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};

use super::{Network, Socket, SocketId};

/// Stands for `::1`.
pub(super) const LOOPBACK: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 254);

impl Network {
    /// Converts an address that a program passes for the socket `id` into the IPv4 form that the other methods take.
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

    /// Like [`bind`](Self::bind), for an address as a program passes it.
    ///
    /// # Errors
    /// Those of `bind` and of [`address_from_program`](Self::address_from_program).
    pub fn bind_for_program(&mut self, id: SocketId, address: SocketAddr) -> Result<(), ErrorKind> {
        let mapped = if let IpAddr::V6(ip) = address.ip() { ip.to_ipv4_mapped() } else { None };
        if self.sockets[&id].address.port() != 0 || mapped.is_some() && self.options(id).is_ipv6_only {
            return Err(ErrorKind::InvalidInput);
        }
        let address = self.address_from_program(id, address)?;
        self.socket(id).is_ipv4_only = mapped.is_some_and(|ip| ip.is_unspecified());
        self.bind(id, address).inspect_err(|_| self.socket(id).is_ipv4_only = false)?;
        self.options(id).is_ipv6_only |= self.options(id).is_ipv6 && *address.ip() == LOOPBACK;
        Ok(())
    }

    /// The inverse of `address_from_program`: converts an IPv4 address from another method into the address family of
    /// the socket `id`.
    #[must_use]
    pub fn address_for_program(&self, id: SocketId, address: SocketAddrV4) -> SocketAddr {
        let ip = match *address.ip() {
            _ if !self.sockets[&id].options.is_ipv6 => return address.into(),
            Ipv4Addr::UNSPECIFIED if !self.sockets[&id].is_ipv4_only => Ipv6Addr::UNSPECIFIED,
            LOOPBACK => Ipv6Addr::LOCALHOST,
            ip => ip.to_ipv6_mapped(),
        };
        (ip, address.port()).into()
    }
}

/// The address as a timeline shows it.
#[cfg(feature = "logs")]
pub(super) fn shown(address: SocketAddrV4) -> SocketAddr {
    if *address.ip() == LOOPBACK { (Ipv6Addr::LOCALHOST, address.port()).into() } else { address.into() }
}

impl Socket {
    /// True if the socket can use addresses of the same family as `ip`.
    pub(super) fn has_family_of(&self, ip: Ipv4Addr) -> bool {
        if ip == LOOPBACK {
            self.options.is_ipv6 && !self.is_ipv4_only
        } else {
            !(self.options.is_ipv6 && self.options.is_ipv6_only)
        }
    }
}
