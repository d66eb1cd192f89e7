//! The configuration files of a real cluster, from which the simulator takes the cluster size and the timeouts.

use std::path::Path;

pub use kvstore_cluster_files::{ClusterFiles, Timeouts};

/// Reads the file with the timeouts (`conf`) and the file with the servers (`peers`). Either may be left out.
///
/// # Errors
/// If a file cannot be read, or lists more servers than the simulator supports. The message is one line with the file,
/// the position, the field, and what is wrong.
pub fn read(conf: Option<&Path>, peers: Option<&Path>) -> Result<ClusterFiles, String> {
    let files = ClusterFiles::read(conf, peers)?;
    match (peers, files.peers()) {
        (Some(path), Some(servers)) if servers.len() > sim::MAX_NODES => {
            let (path, count, most) = (path.display(), servers.len(), sim::MAX_NODES);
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
