//! Distinguishes a value that only some replica lacks from one that is gone everywhere. Both are reported as `lost`,
//! but their causes differ.

use crate::workload::{History, Op};

/// Knows which reads belong to the end of a history. An earlier read may precede the fault that has lost a value.
pub(super) struct StaleReplicas<'a> {
    history: &'a History,
    /// When the first final read began.
    first_final: Option<u64>,
    /// When the last write was acknowledged, or began if its outcome is unknown.
    last_write: u64,
}

impl<'a> StaleReplicas<'a> {
    pub(super) fn of(history: &'a History) -> Self {
        let marked = || history.ops.iter().find(|op| op.is_final).map(|op| op.called.order);
        let writes = history.ops.iter().filter(|op| op.is_write() && !op.has_failed());
        let end = |op: &Op| op.reply().map_or(op.called.order, |_| op.acknowledged());
        let last_write = writes.map(end).max().unwrap_or(0);
        Self { history, first_final: history.final_reads_began.or_else(marked), last_write }
    }

    /// A further line for the loss of a value that the operation `reader` lacks. `holder` is the last read that has the
    /// value. The text is empty unless that read belongs to the end.
    pub(super) fn remark(&self, reader: u32, holder: Option<u32>) -> String {
        let (history, lacking) = (self.history, self.history.op(reader));
        let is_at_end = |op: &Op| match self.first_final {
            _ if op.acknowledged() > lacking.called.order => true,
            Some(first) => op.acknowledged() > first,
            // Jepsen's clients each make one last read.
            None => history.is_file && op.called.order > self.last_write && op.origin.0 != lacking.origin.0,
        };
        holder.filter(|holder| *holder != reader && is_at_end(history.op(*holder))).map_or(String::new(), |holder| {
            let (reader, holder) = (history.name(reader), history.name(holder));
            format!("\n  a replica may be stale: {reader} lacks it, but {holder} has it")
        })
    }
}
