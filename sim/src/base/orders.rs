//! What the script of a test asks the simulator for. It leaves its orders among the lent [`Points`](super::Points).

use super::{HostSet, NodeId};

#[derive(Clone, Copy, Debug)]
#[cfg_attr(not(all(feature = "io", feature = "tokio")), allow(dead_code))]
pub(crate) enum Order {
    /// The client gets [`Signal::GoOn`](super::Signal::GoOn) once the hosts are idle.
    Waits(NodeId),
    /// The script of the client has ended.
    Ends(NodeId),
    /// Changes the links from the first set to the second, and if it `is_both`, also those back.
    Links {
        from: HostSet,
        to: HostSet,
        is_both: bool,
        change: LinkChange,
    },
    Hosts(HostSet, HostChange),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(not(all(feature = "io", feature = "tokio")), allow(dead_code))]
pub(crate) enum LinkChange {
    Cut,
    Repair,
    Hold,
    Release,
    /// Repairs and releases.
    Heal,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(not(all(feature = "io", feature = "tokio")), allow(dead_code))]
pub(crate) enum HostChange {
    Crash,
    Kill,
    Stop,
    Restart,
    Pause,
    Resume,
    FailDisk,
    FillDisk,
    RepairDisk,
    MoveClock { by_ns: i64 },
}
