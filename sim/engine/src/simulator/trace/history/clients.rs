//! The interface to the clients of a workload, and to its checker. The crate `sim-histories` implements it.

use std::any::Any;
use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};

use super::{ShownRequest, Stamp, WorkloadVerdict};
use crate::base::{Choice, NodeId};
use crate::histories::workload::{Call, Reply, Rules};
use crate::model::findings::Failure;

/// Makes the clients for a run.
pub type NewClients = fn(Rules) -> Box<dyn WorkloadClients>;

/// The clients of a workload in one run. They draw their calls from what has happened to earlier ones, and keep the
/// input of the checker. An `index` is that of an operation in it.
pub trait WorkloadClients: Any + Debug + Send + Sync + UnwindSafe + RefUnwindSafe {
    fn rules(&self) -> Rules;

    // ---- Calls ----

    /// Draws a call. It has no effect on later ones until it is [sent](Self::sent).
    fn draw(&self, client: u16, number: u32, choice: &mut Choice) -> Call;
    /// True if the last call of `client` has got the lock.
    fn is_granted(&self, client: u16) -> bool;
    /// Called when a client sends a new call.
    fn sent(&mut self, call: &Call);
    /// Called when a call first arrives at a node. Returns the index of its operation.
    fn began(&mut self, call: &Call, node: NodeId, now: Stamp) -> u32;
    /// Called when another attempt of an unanswered operation arrives. That undoes a refusal.
    fn repeated(&mut self, client: u16, index: u32);
    /// False if `reply` must not end the operation. An error says that the reply is of the wrong kind.
    fn accepts(&self, index: u32, reply: &Reply) -> Result<bool, String>;
    /// Called when an operation gets its first answer, or the last of its attempts fails.
    fn ended(&mut self, client: u16, index: u32, reply: Reply, now: Stamp) -> Progress;
    /// Ends the sessions of the clients that run on `node`, which has crashed, or those of all clients.
    fn end_sessions(&mut self, node: Option<NodeId>, now: Stamp);
    /// Called after a node has refused an operation. The client turns to another node.
    fn end_session_of(&mut self, client: u16, index: u32, now: Stamp);

    // ---- The end of the run ----

    /// Once there is something to read, only final reads are drawn, until they have seen all. `nodes` is the size of
    /// the cluster.
    fn begin_final_reads(&mut self, nodes: u8);
    fn reads_at_end(&self) -> bool;
    fn verdict(&mut self) -> WorkloadVerdict;
    /// The verdict on a run that stops before its time. Unfinished final reads then count as ordinary ones, since
    /// further rounds might have found what they lack.
    fn verdict_so_far(&mut self) -> WorkloadVerdict;

    // ---- Reports ----

    /// The number of operations of this kind, and how many of them were carried out.
    fn count(&self, counted: Counted) -> (usize, usize);
    /// The name of an operation, and whether it has succeeded.
    fn result(&self, index: u32) -> (&'static str, bool);
    /// The history in the format of elle-cli.
    fn json_lines(&self) -> Vec<String>;
    /// The calls that an anomaly is about, the one at fault first.
    fn calls_of(&self, failure: &Failure, most: usize) -> Vec<ShownRequest>;

    fn copied(&self) -> Box<dyn WorkloadClients>;
    fn equals(&self, other: &dyn WorkloadClients) -> bool;
}

impl Clone for Box<dyn WorkloadClients> {
    fn clone(&self) -> Self {
        (**self).copied()
    }
}

impl PartialEq for dyn WorkloadClients {
    fn eq(&self, other: &Self) -> bool {
        self.equals(other)
    }
}

/// The operations that [`WorkloadClients::count`] counts.
#[derive(Clone, Copy)]
pub enum Counted {
    All,
    Reads,
    Writes,
}

/// What the reply to a final read means for the recovery.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    None,
    /// The reader has got nothing. It should wait at the same node.
    Waits,
    /// The next read is worth sending at once.
    Repeats,
    /// The same, and the time for recovery begins again.
    Advances,
}
