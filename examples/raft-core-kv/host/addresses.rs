//! Where the three servers listen.

use std::net::SocketAddr;

use raft_core::NodeId;
use raft_core::driver::Error;

use crate::SERVERS;

/// A server's port for peers is so much higher than its port for clients.
const PEER_OFFSET: u16 = 3;

/// The address of each server for its clients.
#[derive(Clone, Copy)]
pub struct Addresses([SocketAddr; 3]);

impl Addresses {
    /// Reads three addresses with commas between them, or the first of six ports on loopback.
    pub fn parse(text: &str) -> Result<Self, Error> {
        if !text.contains([':', ',', '.']) {
            let first = text.parse().ok().filter(|port| (1..=65_530).contains(port));
            let first: u16 = first.ok_or_else(|| format!("the port is '{text}', and must be from 1 to 65530"))?;
            return Ok(Self([0, 1, 2].map(|place| ([127, 0, 0, 1], first + place).into())));
        }
        let listed: Vec<_> = text.split(',').map(parse_one).collect::<Result<_, _>>()?;
        let addresses = Self(listed.try_into().map_err(|_| format!("'{text}' must have three addresses"))?);
        let mut all = [addresses.0, SERVERS.map(|id| addresses.for_peers(id))].concat();
        all.sort();
        match all.windows(2).find(|pair| pair[0] == pair[1]) {
            Some(pair) => {
                Err(format!("{} is used twice: a server takes PORT and PORT + {PEER_OFFSET}", pair[0]).into())
            }
            None => Ok(addresses),
        }
    }

    pub fn for_clients(self, id: NodeId) -> SocketAddr {
        self.0[id.0 as usize - 1]
    }

    pub fn for_peers(self, id: NodeId) -> SocketAddr {
        let mut address = self.for_clients(id);
        address.set_port(address.port() + PEER_OFFSET);
        address
    }
}

fn parse_one(text: &str) -> Result<SocketAddr, String> {
    let highest = u16::MAX - PEER_OFFSET;
    let is_usable = |address: &SocketAddr| !address.ip().is_unspecified() && (1..=highest).contains(&address.port());
    let problem =
        || format!("the address is '{text}', and must be a server's IP:PORT, with a port from 1 to {highest}");
    text.parse().ok().filter(is_usable).ok_or_else(problem)
}
