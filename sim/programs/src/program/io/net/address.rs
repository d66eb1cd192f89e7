//! Host names and addresses.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};

use crate::program::io::sockets::address_of;
use crate::program::io::{NEEDS_TCP, Running};
use sim_engine::base::{HostSet, Names, NodeId};

/// An address, or a host name with a port. It is implemented for the same types as tokio's trait, and for
/// `(NodeId, u16)`.
pub trait ToSocketAddrs {
    #[doc(hidden)]
    fn resolve(&self) -> io::Result<Vec<SocketAddr>>;
}

/// The addresses of a host. The lookup takes no time.
///
/// # Errors
/// If no node has this name, or the port is missing.
pub async fn lookup_host<T: ToSocketAddrs>(host: T) -> io::Result<impl Iterator<Item = SocketAddr>> {
    host.resolve().map(Vec::into_iter)
}

/// The error for an empty list of addresses.
pub(super) fn no_address() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, "could not resolve to any address")
}

fn look_up(host: &str) -> io::Result<Vec<IpAddr>> {
    if let Ok(address) = host.trim_start_matches('[').trim_end_matches(']').parse() {
        return Ok(vec![address]);
    }
    let (running, name) = (Running::node(NEEDS_TCP)?, host.to_ascii_lowercase());
    let (io, by_id) = (running.io(), |node: &NodeId| node.to_string().eq_ignore_ascii_case(&name));
    let named = (io.node_of_host)(host).or_else(|| (io.node_of_host)(&name));
    match named.filter(|node| node.0 < io.nodes).or_else(|| NodeId::all(io.nodes).find(by_id)) {
        Some(node) => Ok(vec![address_of(node).into()]),
        None if name == "localhost" => Ok(vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]),
        None if Names::are_in_use() => {
            Err(io::Error::other(format!("no host is named {host:?}. The names are {:?}", HostSet::all(io.nodes))))
        }
        None => Err(io::Error::other(format!(
            "no node has the host name {host:?}. The names are n1 to n{}, and those of `Program::node_of_host`",
            io.nodes
        ))),
    }
}

impl ToSocketAddrs for (&str, u16) {
    fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        Ok(look_up(self.0)?.into_iter().map(|ip| (ip, self.1).into()).collect())
    }
}

impl ToSocketAddrs for (String, u16) {
    fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        (self.0.as_str(), self.1).resolve()
    }
}

impl ToSocketAddrs for str {
    fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        let parts = self.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
        let invalid = || io::Error::new(io::ErrorKind::InvalidInput, format!("{self:?} is not of the form host:port"));
        parts.ok_or_else(invalid)?.resolve()
    }
}

impl ToSocketAddrs for String {
    fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        self.as_str().resolve()
    }
}

impl ToSocketAddrs for (NodeId, u16) {
    fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        (address_of(self.0), self.1).resolve()
    }
}

impl ToSocketAddrs for [SocketAddr] {
    fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        Ok(self.to_vec())
    }
}

impl<T: ToSocketAddrs + ?Sized> ToSocketAddrs for &T {
    fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        T::resolve(self)
    }
}

macro_rules! resolves_to_itself {
    ($($Address:ty),*) => {$(
        impl ToSocketAddrs for $Address {
            fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
                Ok(vec![SocketAddr::from(*self)])
            }
        }
    )*};
}

resolves_to_itself!(SocketAddr, SocketAddrV4, SocketAddrV6, (IpAddr, u16), (Ipv4Addr, u16), (Ipv6Addr, u16));
