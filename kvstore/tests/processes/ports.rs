//! Ports for servers.

use std::sync::atomic::{AtomicU32, Ordering};

/// Where a server listens on 127.0.0.1: for clients 1000 ports above the one for peers, for operators 2000, as is the default.
#[derive(Clone, Copy)]
pub(crate) struct Ports {
    pub(crate) peers: u16,
    pub(crate) clients: u16,
    pub(crate) admin: u16,
}

impl Ports {
    /// Ports that are free, and stay free until the server binds them: they lie below those that the system gives to
    /// outgoing connections (from 32768 on Linux), and this process hands out each of them once.
    pub(crate) fn free() -> Self {
        const LOWEST: u32 = 10_000;
        const COUNT: u32 = 7_000;
        static TRIED: AtomicU32 = AtomicU32::new(0);
        // Tests of two checkouts on one machine begin at different places.
        let first = std::process::id().wrapping_mul(7_919);
        let candidate = || {
            let number = first.wrapping_add(TRIED.fetch_add(1, Ordering::Relaxed)) % COUNT;
            let peers = u16::try_from(LOWEST + number / 1_000 * 3_000 + number % 1_000).expect("below 30,000");
            Self { peers, clients: peers + 1_000, admin: peers + 2_000 }
        };
        let is_free = |ports: &Self| [ports.peers, ports.clients, ports.admin].into_iter().all(can_bind);
        (0..COUNT).map(|_| candidate()).find(is_free).expect("free ports")
    }
}

/// It does not listen. A process that another test is starting holds a copy of the socket for a moment, and a listening
/// one would then block the port.
fn can_bind(port: u16) -> bool {
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).and_then(|()| socket.bind(([127, 0, 0, 1], port).into())).is_ok()
}
