//! Conditions on the whole cluster after the faults, and the command type of a protocol without clients.

use std::time::Duration;

use super::Subject;
use crate::base::NodeId;

/// The type of [`Subject::EVENTUALLY`] and [`Subject::AT_END`]. It returns `Ok` if the condition holds. Otherwise the
/// error should name the nodes and the values that break it.
pub type Condition<S> = fn(&ClusterState<'_, S, <S as Subject>::Settings, <S as Subject>::Disk>) -> Result<(), String>;

/// The cluster as a [`Condition`] sees it. `Node` is the subject, or the `View` of a program.
#[derive(Debug)]
#[non_exhaustive]
pub struct ClusterState<'a, Node, Settings, Disk> {
    /// All nodes, by id. `None` for a node that does not recover: a fault has destroyed its disk, or it is outside the
    /// [healthy quorum](crate::plan::RecoveryPhase) of a Raft.
    pub nodes: &'a [Option<&'a Node>],
    /// The disks of all nodes, by id.
    pub disks: &'a [Disk],
    /// The settings of the plan.
    pub settings: &'a Settings,
    /// The virtual time since the start of the run. The clocks of the nodes may show other times.
    pub now: Duration,
}

impl<'a, Node, Settings, Disk> ClusterState<'a, Node, Settings, Disk> {
    /// The nodes that have recovered, with their ids.
    pub fn running(&self) -> impl Iterator<Item = (NodeId, &'a Node)> + Clone + use<'a, Node, Settings, Disk> {
        (0..).map(NodeId).zip(self.nodes).filter_map(|(id, node)| Some((id, (*node)?)))
    }

    /// Checks the `condition` of a wrapped subject, if there is one. `inner` returns the wrapped subject of a node.
    ///
    /// # Errors
    /// The error of the condition.
    #[expect(clippy::type_complexity, reason = "`Inner` is a subject, or the view of a program")]
    pub fn check_inner<Inner>(
        &self,
        condition: Option<fn(&ClusterState<'_, Inner, Settings, Disk>) -> Result<(), String>>,
        inner: fn(&Node) -> &Inner,
    ) -> Result<(), String> {
        let Some(condition) = condition else { return Ok(()) };
        let nodes: Vec<Option<&Inner>> = self.nodes.iter().map(|node| node.map(inner)).collect();
        condition(&ClusterState { nodes: &nodes, disks: self.disks, settings: self.settings, now: self.now })
    }
}

/// Expands to the constants `EVENTUALLY` and `AT_END` of a wrapper of `$Inner`. `$inner` borrows the wrapped value.
#[macro_export]
macro_rules! conditions_of {
    ($Inner:ident, $inner:expr) => {
        const EVENTUALLY: Option<$crate::subject::Condition<Self>> = match $Inner::EVENTUALLY {
            Some(_) => Some(|cluster| cluster.check_inner($Inner::EVENTUALLY, $inner)),
            None => None,
        };
        const AT_END: Option<$crate::subject::Condition<Self>> = match $Inner::AT_END {
            Some(_) => Some(|cluster| cluster.check_inner($Inner::AT_END, $inner)),
            None => None,
        };
    };
}

/// The [`Command`](Subject::Command) and the [`Answer`](Subject::Answer) of a protocol without clients. Its runs have
/// no clients, whatever the plan says, and it need not implement [`draw_command`](Subject::draw_command).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum NoClients {}

/// False for a type without values, such as [`NoClients`].
pub(crate) const fn has_values<T>() -> bool {
    size_of::<Option<T>>() > 0
}

/// Fails the build if a subject has commands, but neither a workload nor its own `draw_command`. The default of
/// `draw_command` calls this at compile time.
pub const fn assert_draws_nothing<Command>(has_workload: bool) {
    assert!(
        has_workload || !has_values::<Command>(),
        "implement `draw_command`, or write `type Command = sim::NoClients`"
    );
}
