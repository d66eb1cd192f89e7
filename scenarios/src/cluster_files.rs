//! The configuration files of a real cluster, from which the simulator takes the cluster size and the timeouts.

use std::path::Path;

pub use kvstore_cluster_files::{ClusterFiles, Timeouts};

/// The largest number of heartbeats in the longest election timeout. Delays are drawn relative to that timeout, so with
/// more, so many messages are under way that the checker `runaway` would blame the protocol.
const MAX_HEARTBEATS: u64 = 500;

/// Reads the file with the timeouts (`conf`) and the file with the servers (`peers`). Either may be left out.
///
/// # Errors
/// If a file cannot be read, or has more servers or heartbeats than the simulator supports. The message is one line
/// with the file, the position, the field, and what is wrong.
pub fn read(conf: Option<&Path>, peers: Option<&Path>) -> Result<ClusterFiles, String> {
    let files = ClusterFiles::read(conf, peers)?;
    if let (Some(path), Some(Timeouts { election_ms: (_, longest_ms), heartbeat_ms })) = (conf, files.timeouts())
        && longest_ms > MAX_HEARTBEATS * heartbeat_ms
    {
        let (path, count) = (path.display(), longest_ms / heartbeat_ms);
        return Err(format!("{path}: HTout: {count} heartbeats in EToutEnd; the simulator supports {MAX_HEARTBEATS}"));
    }
    match (peers, files.peers()) {
        (Some(path), Some(servers)) if servers.len() > sim::subject::MAX_NODES => {
            let (path, count, most) = (path.display(), servers.len(), sim::subject::MAX_NODES);
            Err(format!("{path}: Peers: {count} servers, but the simulator supports at most {most}; remove some"))
        }
        _ => Ok(files),
    }
}

/// The number of servers in the cluster: 5 if no peers file was given.
#[must_use]
pub fn nodes(files: &ClusterFiles) -> u8 {
    files.peers().map_or(5, |peers| peers.len() as u8)
}
