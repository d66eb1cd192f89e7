//! Small parts that know nothing of runs: ids, random numbers, containers, text and threads.

pub(crate) mod blocks;
pub(crate) mod caller;
pub(crate) mod checker_names;
pub mod choices;
pub(crate) mod clock;
pub mod environment;
pub(crate) mod escaping;
mod fatal;
pub(crate) mod fingerprint;
pub(crate) mod hermetic;
pub(crate) mod hosts;
mod interest;
pub(crate) mod json_path;
pub(crate) mod last_words;
pub(crate) mod logs;
pub(crate) mod membership;
pub(crate) mod node;
pub(crate) mod node_names;
pub(crate) mod outputs;
pub(crate) mod panics;
pub(crate) mod parallel;
#[cfg(any(test, feature = "proptest"))]
pub(crate) mod property;
pub(crate) mod pulse;
pub mod queue;
mod request;
mod role;
pub(crate) mod sorting;
mod static_names;
pub mod text_file;
pub(crate) mod watchdog;
pub(crate) mod wrapping;

// What the files of this layer and of higher ones import.
pub(crate) use self::blocks::Blocks;
pub(crate) use self::caller::Caller;
pub(crate) use self::checker_names::{About, GROWTH, NO_BACKOFF, RUNAWAY};
pub(crate) use self::choices::{Choice, Choices, Fixed, Kind, LazyChoice, Turn};
pub(crate) use self::clock::{Clock, in_ms};
pub(crate) use self::environment::{Environment, file_name, label_of, parse_seed, run_name, short_hash};
pub(crate) use self::escaping::{one_line, quoted, visible};
pub(crate) use self::fingerprint::{Fingerprint, Seen, unordered};
pub(crate) use self::hermetic::{Aside, IS_HERMETIC};
pub(crate) use self::hosts::{HostSet, MAX_HOSTS, Names, PerHost, UsedNames, host_named};
pub(crate) use self::interest::Interest;
pub(crate) use self::json_path::path_of;
pub(crate) use self::membership::Membership;
pub(crate) use self::node::{MAX_NODES, NodeId, NodeSet, PerNode};
pub(crate) use self::panics::{catch_panic, ignore_panic};
pub(crate) use self::parallel::{Threads, boxed};
pub(crate) use self::pulse::{Doing, Pulse, Scope};
pub(crate) use self::queue::Queue;
pub use self::request::RequestId;
pub use self::role::Role;
#[cfg(feature = "command-line")]
pub(crate) use self::sorting::map_of;
pub(crate) use self::sorting::sort_by_key;
pub(crate) use self::static_names::static_name;
pub(crate) use self::text_file::without_mark;
pub(crate) use self::wrapping::{SCREEN_WIDTH, WIDTH, wrapped, wrapped_within};
