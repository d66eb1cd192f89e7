//! The lines of the current step, for a run that reads facts of Raft from them.

use std::cell::{Cell, RefCell};

/// What a node tells the reader of its facts. A machine has a number for each of its processes.
#[derive(Clone, Debug)]
pub enum Heard {
    /// A process has printed a line.
    Line {
        /// Its number.
        process: u64,
        /// Without the line break.
        text: String,
        /// True if no line break has followed.
        is_cut: bool,
    },
    /// The process with this number has ended.
    End(u64),
    /// A blocking sync of a service has returned before its time. Later lines wait for it, as messages do.
    Blocks,
    /// The oldest of these syncs is durable.
    Unblocks,
}

/// Which lines of `tracing` and `log` are heard.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Listening {
    #[default]
    Not,
    /// The test declares no facts. Libraries log much at the level debug, so such a line is formatted only if its
    /// message begins with a fact.
    InPassing,
    Fully,
}

thread_local! {
    pub(super) static LISTENS: Cell<Listening> = const { Cell::new(Listening::Not) };
    pub(super) static HEARD: RefCell<Vec<Heard>> = const { RefCell::new(Vec::new()) };
}

impl Heard {
    /// Called during a step. The simulator reads it when the step has ended.
    pub fn tell(self) {
        HEARD.with_borrow_mut(|all| all.push(self));
    }

    /// Like [`tell`](Self::tell), if what the node logs is heard.
    pub(crate) fn tell_listener(self) {
        if LISTENS.get() != Listening::Not {
            self.tell();
        }
    }

    /// Called before a node runs. What it prints is always heard.
    pub(crate) fn listen(to_loggers: Listening) {
        // A step that has panicked has left its lines.
        HEARD.take();
        LISTENS.set(to_loggers);
    }

    /// Ends [`listen`](Self::listen).
    pub(crate) fn take() -> Vec<Self> {
        LISTENS.set(Listening::Not);
        HEARD.take()
    }
}
