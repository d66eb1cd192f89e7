//! Small parts that know nothing of runs: ids, random numbers, containers, text and threads.

pub(crate) mod blocks;
pub mod caller;
pub mod checker_names;
pub mod choices;
pub mod clock;
pub mod environment;
pub mod escaping;
mod fatal;
pub mod fingerprint;
pub mod hermetic;
pub(crate) mod hosts;
mod interest;
pub mod last_words;
pub mod logs;
pub(crate) mod membership;
pub mod node;
pub mod node_names;
pub mod optimisation;
pub mod panics;
pub mod private_paths;
#[cfg(test)]
#[path = "../../../src/support/property.rs"]
pub(crate) mod property;
pub mod pulse;
pub mod queue;
mod request;
mod role;
mod shortage;
pub mod sorting;
mod static_names;
mod threads;
pub mod watchdog;
pub(crate) mod wrapping;

// What the files of this layer and of higher ones import.
pub(crate) use self::blocks::Blocks;
pub(crate) use self::blocks::push_to_long_list;
pub use self::caller::Caller;
pub(crate) use self::checker_names::RUNAWAY;
pub use self::checker_names::{About, GROWTH, NO_BACKOFF};
pub use self::choices::{Choice, Choices, Fixed};
pub(crate) use self::choices::{Kind, LazyChoice, Turn};
pub use self::clock::in_ms;
pub(crate) use self::clock::{Clock, Clocks};
pub use self::environment::{Environment, file_name, label_of, parse_seed, run_name, short_hash};
pub use self::escaping::{one_line, quoted, visible};
pub(crate) use self::fingerprint::unordered;
pub use self::fingerprint::{Fingerprint, Seen};
pub use self::hermetic::{Aside, IS_HERMETIC};
pub use self::hosts::{HostSet, MAX_HOSTS, Names, PerHost};
pub(crate) use self::hosts::{UsedNames, host_named};
pub use self::interest::Interest;
pub use self::membership::Membership;
pub use self::node::{MAX_NODES, NodeId, NodeSet, PerNode};
pub use self::panics::{catch_panic, ignore_panic};
pub(crate) use self::pulse::Doing;
pub use self::pulse::{Pulse, Scope};
pub(crate) use self::queue::Queue;
pub use self::request::RequestId;
pub use self::role::Role;
pub use self::shortage::start_needed_thread;
pub use self::sorting::{map_of, sort_by_key};
pub use self::static_names::static_name;
pub use self::threads::boxed;
pub use self::wrapping::{SCREEN_WIDTH, WIDTH, wrapped, wrapped_within};
pub use sim_system::has_address_space;
