//! All that differs between production and simulation.

use std::io;
use std::net::SocketAddr;
#[cfg(not(feature = "sim"))]
pub use {std::fs, tokio::task::spawn_blocking};

#[cfg(feature = "sim")]
pub use sim::fs::{blocking as fs, spawn_blocking};
use tonic::transport::{Channel, Endpoint};

#[cfg(not(feature = "sim"))]
pub async fn bind(address: SocketAddr) -> io::Result<tonic::transport::server::TcpIncoming> {
    tokio::net::TcpListener::bind(address).await.map(Into::into)
}

#[cfg(feature = "sim")]
pub async fn bind(address: SocketAddr) -> io::Result<sim::net::TcpListener> {
    sim::net::TcpListener::bind(address).await
}

#[cfg(not(feature = "sim"))]
pub fn connect(endpoint: &Endpoint) -> Channel {
    endpoint.connect_lazy()
}

#[cfg(feature = "sim")]
pub fn connect(endpoint: &Endpoint) -> Channel {
    endpoint.connect_with_connector_lazy(sim::net::Connector::new())
}
