//! How many connections each port may have, so that the files of the log can still be opened.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::warn;

/// The most connections of clients.
const MAX_CLIENTS: u64 = 10_000;
/// So many open files are left for all else.
const RESERVED: u64 = 400;
/// Clients get some places under any limit.
const FEWEST_CLIENTS: u64 = 16;

/// The most connections that each port accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Shares {
    pub(super) peers: usize,
    pub(super) clients: usize,
    pub(super) operators: usize,
}

impl Shares {
    /// Raises the process's limit for open files as far as the system allows, and divides it.
    pub(super) fn of_process() -> Self {
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
        // `None` is no limit.
        let shares = Self::of(if raised.is_ok() { maximum } else { current }.unwrap_or(u64::MAX));
        if (shares.clients as u64) < MAX_CLIENTS {
            let clients = shares.clients;
            warn!(clients, "fewer clients can connect, because the limit for open files (ulimit -n) is low");
        }
        shares
    }

    /// More than half of what clients do not get is left for files, and for the connections that this server makes.
    fn of(files: u64) -> Self {
        let clients = files.saturating_sub(RESERVED).clamp(FEWEST_CLIENTS, MAX_CLIENTS);
        let rest = files.saturating_sub(clients).min(RESERVED) as usize;
        Self { peers: (rest / 4).max(4), clients: clients as usize, operators: (rest / 6).clamp(2, 64) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_leave_files_for_the_log_and_the_peers() {
        assert_eq!([64, 1_024, 1 << 20].map(|files| Shares::of(files).clients), [16, 624, 10_000]);
    }

    #[test]
    fn all_ports_together_leave_files_for_the_log() {
        for files in 64..11_000 {
            let Shares { peers, clients, operators } = Shares::of(files);
            assert!(peers + clients + operators + 28 <= files as usize, "{files}");
        }
        assert!(Shares::of(1_024).peers > crate::cluster_files::MAX_SERVERS);
    }
}
