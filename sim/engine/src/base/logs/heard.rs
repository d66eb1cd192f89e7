//! The lines of the current step, for a run that reads Raft facts from them. A line that is read for facts is *heard*.

use std::cell::{Cell, RefCell};

/// What a node sends to the reader of its Raft facts. The processes of a machine are identified by numbers.
#[derive(Clone, Debug)]
pub enum Heard {
    /// A process has printed a line.
    Line {
        /// The number of the process.
        process: u64,
        /// The line, without its line break.
        text: String,
        /// True if the line is incomplete: no line break has followed it, or it was too long.
        is_cut: bool,
    },
    /// The process with this number has ended.
    End(u64),
    /// A blocking sync of a service has returned before its data is durable. Later lines wait for the sync, as messages
    /// do.
    Blocks,
    /// The oldest sync that was announced with `Blocks` is now durable.
    Unblocks,
}

/// Which lines of `tracing` and `log` are heard.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Listening {
    #[default]
    Not,
    /// The test declares no facts. Libraries log much at `DEBUG`, so a line of that level is formatted only if its
    /// message begins with a fact.
    InPassing,
    Fully,
}

thread_local! {
    pub(super) static LISTENS: Cell<Listening> = const { Cell::new(Listening::Not) };
    pub(super) static HEARD: RefCell<Vec<Heard>> = const { RefCell::new(Vec::new()) };
}

impl Heard {
    /// Queues this for the reader of facts. Call it during a step: the simulator reads the queue when the step has
    /// ended.
    pub fn tell(self) {
        HEARD.with_borrow_mut(|all| all.push(self));
    }

    /// Like [`tell`](Self::tell), but only if the node's log lines are read for facts.
    #[doc(hidden)]
    pub fn tell_listener(self) {
        if LISTENS.get() != Listening::Not {
            self.tell();
        }
    }

    /// Called before a node runs. `to_loggers` selects the log lines that are heard. Printed lines are always heard.
    pub(crate) fn listen(to_loggers: Listening) {
        // Discards the lines that a step has left behind if it panicked.
        HEARD.take();
        LISTENS.set(to_loggers);
    }

    /// Ends [`listen`](Self::listen), and returns what was heard.
    pub(crate) fn take() -> Vec<Self> {
        LISTENS.set(Listening::Not);
        HEARD.take()
    }
}
