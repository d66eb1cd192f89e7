//! The lines that nodes log with the crates `tracing` and `log`.
//!
//! A run says where its lines go ([`Route`]), and opens that route on the thread that executes it. Lines for the timeline
//! wait in a variable of this thread until the simulator takes them, after each event.

#[cfg(feature = "logs")]
mod collecting;
mod heard;
#[cfg(feature = "logs")]
mod logger;
#[cfg(feature = "logs")]
mod overhearing;
#[cfg(feature = "logs")]
mod route;
#[cfg(feature = "logs")]
mod subscriber;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt;

#[cfg(feature = "logs")]
pub use route::Route;
#[cfg(not(feature = "logs"))]
pub use without_feature::Route;

pub use self::heard::Heard;
use self::heard::LISTENS;
pub(crate) use self::heard::Listening;
use super::NodeId;

/// Each fact of Raft begins with this.
pub const FACT_BEGINS: &str = "raft-fact:";

/// The environment variable with the least severe level that timelines show.
pub(crate) const VARIABLE: &str = "RAFT_SIM_LOG";

/// The names of the levels, from the most severe one. A level is an index into this list.
const LEVELS: [&str; 5] = ["ERROR", "WARN", "INFO", "DEBUG", "TRACE"];

/// The number of levels that `value` of [`VARIABLE`] switches on.
pub(crate) fn parse_levels(value: &str) -> Result<usize, String> {
    match LEVELS.iter().position(|name| name.eq_ignore_ascii_case(value)) {
        Some(level) => Ok(level + 1),
        None if value.eq_ignore_ascii_case("off") => Ok(0),
        None => Err(format!("{value:?} is none of off, error, warn, info, debug and trace")),
    }
}

/// The kind of event that a log line of a simulated machine reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MachineFact {
    /// A process has printed the line on its standard output.
    Stdout,
    /// A process has printed the line on its standard error.
    Stderr,
    /// One of the user's operations starts.
    Operation,
    /// A sync returns an error.
    FailedSync,
    /// A power failure has lost unsynced writes.
    LostWrites,
    /// A file has suffered bit rot, or has lost writes whose sync had failed.
    Damage,
}

/// What a node has logged.
#[derive(Clone, Debug)]
pub struct Line {
    pub node: NodeId,
    /// From 0 for an error to 4 for a trace.
    pub level: usize,
    pub fact: Option<MachineFact>,
    /// The spans, the target, the message and the fields. It has no control characters other than `\n`.
    pub text: String,
}

impl Line {
    /// True for a warning or an error.
    pub fn is_warning(&self) -> bool {
        self.level <= 1
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.node, LEVELS[self.level], self.text)
    }
}

/// The log lines of one event. Any two values are equal, so that log lines never make two runs differ.
#[derive(Clone, Debug, Default)]
pub struct Lines {
    pub kept: VecDeque<Line>,
    /// The number of earlier lines that were dropped to save memory.
    pub dropped: usize,
    /// Why the run has no log lines at all. Set only in its first event.
    pub why_missing: Option<&'static str>,
}

impl PartialEq for Lines {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Lines {}

thread_local! {
    /// The node whose lines are collected. `None` outside nodes, and unless the route leads to the timeline.
    static NODE: Cell<Option<NodeId>> = const { Cell::new(None) };
    /// `Some` once a node has evaluated the arguments of a line or a span.
    static COLLECTED: RefCell<Option<Lines>> = const { RefCell::new(None) };
    /// True while a [`SingleRun`] exists.
    static IS_SINGLE: Cell<bool> = const { Cell::new(false) };
}

/// What is logged on this thread from now on comes from `node`.
pub(crate) fn enter_node(node: NodeId) {
    NODE.set(Some(node));
}

/// Ends [`enter_node`], and returns what was logged. `None` if no node has even begun a line or a span.
pub(crate) fn take() -> Option<Lines> {
    NODE.set(None);
    COLLECTED.take()
}

/// The part of [`Carried`](crate::simulator::context::carried::Carried) for log lines.
pub(crate) struct CarriedLines(Option<NodeId>, Option<Lines>, Listening, Vec<Heard>);

impl CarriedLines {
    pub(crate) fn take() -> Self {
        Self(NODE.take(), COLLECTED.take(), LISTENS.take(), heard::HEARD.take())
    }

    pub(crate) fn put(self) {
        NODE.set(self.0);
        COLLECTED.set(self.1);
        LISTENS.set(self.2);
        heard::HEARD.set(self.3);
    }
}

/// While this exists, what is logged comes from no node.
pub(crate) struct OutsideNodes(Option<NodeId>, Listening);

impl OutsideNodes {
    #[inline]
    pub(crate) fn begin() -> Self {
        Self(NODE.take(), LISTENS.take())
    }
}

impl Drop for OutsideNodes {
    #[inline]
    fn drop(&mut self) {
        NODE.set(self.0);
        LISTENS.set(self.1);
    }
}

/// While this exists, new runs are single runs that the user has asked for. Their lines go to the user's subscriber and
/// logger.
pub struct SingleRun(bool);

impl SingleRun {
    pub fn begin() -> Self {
        Self(IS_SINGLE.replace(true))
    }
}

impl Drop for SingleRun {
    fn drop(&mut self) {
        IS_SINGLE.set(self.0);
    }
}

#[cfg(not(feature = "logs"))]
mod without_feature {
    /// Without the feature `logs`, every line goes to the user's subscriber or logger.
    #[derive(Clone, Debug, Default)]
    pub enum Route {
        #[default]
        Nowhere,
        Timeline,
    }

    impl Route {
        pub fn of_new_run() -> Self {
            Self::Nowhere
        }

        pub fn open(&self) -> impl Sized + use<> {}

        pub fn open_for_facts(&self) -> impl Sized + use<> {}
    }
}
