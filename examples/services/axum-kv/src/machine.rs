//! All that differs between production and simulation.

#[cfg(feature = "sim")]
pub use sim::{
    fs,
    net::{Connector, TcpListener},
};
#[cfg(not(feature = "sim"))]
pub use {
    hyper_util::client::legacy::connect::HttpConnector as Connector,
    tokio::{fs, net::TcpListener},
};
