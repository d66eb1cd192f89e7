//! The options of `kvstore serve`, and the settings of a server.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

use raft_core::{Config, NodeId};

use super::book::further;
use super::handshake::Secret;
use crate::cluster_files::{ClusterFiles, Timeouts};
use crate::replica::SnapshotPolicy;

/// The command-line options of `kvstore serve`.
#[derive(Clone, Debug, clap::Args)]
pub struct Options {
    /// This server's id, as the peers file has it
    #[arg(long)]
    pub id: u64,
    /// The servers of the cluster, and the address of each for its peers (peers.json)
    #[arg(long, value_name = "FILE")]
    pub peers: PathBuf,
    /// The timeouts (raft_conf.json)
    #[arg(long, value_name = "FILE")]
    pub conf: PathBuf,
    /// Where this server keeps its log and snapshots
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    /// Where it listens for clients [default: the peer's host, its port + 1000]
    #[arg(long, value_name = "ADDR")]
    pub clients: Option<String>,
    /// Where it listens for operators [default: the peer's host, its port + 2000]
    #[arg(long, value_name = "ADDR")]
    pub admin: Option<String>,
    /// File with the secret that all servers of the cluster share: at least 8 bytes
    #[arg(long, value_name = "FILE", required_unless_present = "insecure", conflicts_with = "insecure")]
    pub secret_file: Option<PathBuf>,
    /// Run without a secret: allowed on loopback addresses only
    #[arg(long)]
    pub insecure: bool,
    /// Wait until `kvstore admin add` adds this new server to the cluster
    #[arg(long)]
    pub join: bool,
    /// Forward clients' commands to the leader; `kvstore serve` does so by default
    #[arg(long)]
    pub forward: bool,
    /// Take a snapshot after N entries or 4 MiB of log, but not before the log is as large as the last snapshot, unless most
    /// data was deleted; 0: only on `kvstore admin snapshot`, and once when the format of the data changes
    #[arg(long, value_name = "N", default_value_t = 100_000)]
    pub snapshot_entries: u64,
    /// Size of a log file in MiB
    #[arg(long, value_name = "MIB", default_value_t = 64, value_parser = clap::value_parser!(u64).range(1..=1024))]
    pub segment_mib: u64,
}

/// The settings of a server.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Its id.
    pub id: NodeId,
    /// All servers that are known when it starts, with the address of each for its peers.
    pub peers: Vec<(NodeId, String)>,
    /// Its timeouts.
    pub timeouts: Timeouts,
    /// Where it keeps its files.
    pub data: PathBuf,
    /// Where it listens for its peers, clients and operators.
    pub listen: Listen,
    /// The secret that all servers of the cluster share.
    pub secret: Option<Secret>,
    /// Whether it waits to be added to a cluster.
    pub join: bool,
    /// Whether clients' commands are forwarded to the leader.
    pub forward: bool,
    /// When it takes snapshots.
    pub snapshots: SnapshotPolicy,
    /// The size of a log file in bytes.
    pub segment_bytes: u64,
}

/// Where a server listens, each as `host:port`.
#[derive(Clone, Debug)]
pub struct Listen {
    /// For its peers.
    pub peers: String,
    /// For clients.
    pub clients: String,
    /// For operators.
    pub admin: String,
}

impl Listen {
    /// The default: clients 1000 ports further than peers, operators 2000.
    #[must_use]
    pub fn from_peers(address: &str) -> Self {
        Self { peers: address.to_owned(), clients: further(address, 1_000), admin: further(address, 2_000) }
    }
}

impl Options {
    /// Reads the files that the options name, and checks the result.
    ///
    /// # Errors
    /// Returns one line that names the option or the file, and what is wrong with it.
    pub fn settings(&self) -> Result<Settings, String> {
        let files = ClusterFiles::read(Some(&self.conf), Some(&self.peers))?;
        let peers = files.peers().unwrap_or_default();
        let timeouts = files.timeouts().ok_or("--conf: no timeouts")?;
        let own = peers
            .iter()
            .find(|peer| peer.id == self.id)
            .ok_or_else(|| format!("--id: there is no P_id {} in {}", self.id, self.peers.display()))?;
        if own.host.port() > u16::MAX - 2_000 && (self.clients.is_none() || self.admin.is_none()) {
            return Err(format!(
                "{}: port {} leaves no room for the ports of clients and operators, which are 1000 and 2000 higher: give --clients \
                 and --admin",
                self.peers.display(),
                own.host.port()
            ));
        }
        let default = Listen::from_peers(own.host.address());
        let listen = Listen {
            clients: self.clients.clone().unwrap_or(default.clients),
            admin: self.admin.clone().unwrap_or(default.admin),
            ..default
        };
        let secret = match &self.secret_file {
            Some(path) => match read_secret(path)? {
                secret if secret.len() < 8 => return Err(format!("{}: a secret has 8 bytes at least", path.display())),
                secret => Some(Secret::new(&secret)),
            },
            None => {
                let all = peers.iter().map(|peer| peer.host.address());
                all.chain([&*listen.clients, &*listen.admin]).try_for_each(check_loopback)?;
                None
            }
        };
        Ok(Settings {
            id: NodeId(self.id),
            peers: peers.iter().map(|peer| (NodeId(peer.id), peer.host.address().to_owned())).collect(),
            timeouts,
            data: self.data.clone(),
            listen,
            secret,
            join: self.join,
            forward: self.forward,
            snapshots: SnapshotPolicy {
                entries: (self.snapshot_entries > 0).then_some(self.snapshot_entries),
                growth_percent: 100,
            },
            segment_bytes: self.segment_mib << 20,
        })
    }
}

/// Reads a cluster's secret from a file, for servers and operators. White space around the secret, and a byte-order mark in
/// UTF-8, are not part of it.
///
/// # Errors
/// If the file cannot be read, or is a text in UTF-16. The message is one line and names the file.
pub fn read_secret(path: &std::path::Path) -> Result<Vec<u8>, String> {
    let bytes = std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
    // A secret of random bytes may begin like a byte-order mark, but it has few zeros, and no line end of UTF-16.
    let zeros = bytes.iter().filter(|byte| **byte == 0).count();
    let is_text = 4 * zeros >= bytes.len() || matches!(bytes[..], [.., b'\n', 0] | [.., 0, b'\n']);
    if is_text && matches!(bytes[..], [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..]) {
        return Err(format!("{}: the file is in UTF-16: save it in UTF-8", path.display()));
    }
    Ok(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes).trim_ascii().to_vec())
}

/// A name that does not resolve yet passes. It is checked when the server listens on it or connects to it.
fn check_loopback(address: &str) -> Result<(), String> {
    let resolved: Vec<SocketAddr> = match address.to_socket_addrs() {
        Ok(resolved) => resolved.collect(),
        Err(error) if error.kind() == ErrorKind::InvalidInput => return Err(format!("{address}: {error}")),
        Err(_) => return Ok(()),
    };
    check_resolved_to_loopback(address, &resolved)
}

/// Fails unless all IP addresses of `address` are on this machine, as a server without a secret needs.
pub(super) fn check_resolved_to_loopback(address: &str, resolved: &[SocketAddr]) -> Result<(), String> {
    if resolved.iter().map(SocketAddr::ip).all(|ip: IpAddr| ip.is_loopback()) {
        return Ok(());
    }
    Err(format!("--insecure: {address} is no loopback address; give all servers a --secret-file"))
}

impl Settings {
    /// `founders` are the voters that Raft begins with.
    pub(super) fn config(&self, founders: &[u64]) -> Config {
        let ms = std::time::Duration::from_millis;
        let Timeouts { election_ms, heartbeat_ms } = self.timeouts;
        let voters = founders.iter().copied().map(NodeId).collect();
        Config {
            election_timeout: ms(election_ms.0)..ms(election_ms.1),
            heartbeat_interval: ms(heartbeat_ms),
            // A follower that lacks only these is sent entries, and no snapshot.
            trailing_entries: 10_000,
            // A slow or dead follower keeps at most this much in memory, besides the log.
            max_bytes_in_flight: 8 << 20,
            ..Config::new(self.id, voters)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_the_same_from_every_editor() {
        let path = tempfile::NamedTempFile::new().expect("a file").into_temp_path();
        let read = |content: &str| {
            std::fs::write(&path, content).expect("a file");
            read_secret(&path).expect("a secret")
        };
        for content in ["open sesame 123", "open sesame 123\n", "\u{feff}open sesame 123\r\n"] {
            assert_eq!(read(content), b"open sesame 123", "{content:?}");
        }
    }

    #[test]
    fn only_loopback_addresses_may_do_without_a_secret() {
        for address in ["127.0.0.1:1", "127.0.0.2:1", "[::1]:1"] {
            assert_eq!(check_loopback(address), Ok(()), "{address}");
        }
        for address in ["0.0.0.0:1", "[::]:1", "192.0.2.1:1"] {
            assert!(check_loopback(address).is_err_and(|why| why.contains("no loopback address")), "{address}");
        }
        let mixed = ["127.0.0.1:1", "192.0.2.1:1"].map(|address| address.parse::<SocketAddr>().unwrap());
        assert!(check_resolved_to_loopback("name:1", &mixed).is_err());
    }
}
