//! [`proptest`] strategies that generate plans and their parts, and a function that tests your own protocol with a
//! generated plan. Requires the feature `proptest` of this crate, and the crate `proptest` as a dependency:
//!
//! ```toml
//! [dev-dependencies]
//! proptest = "1"
//! sim = { path = "../raft-sim/sim", features = ["proptest"] }
//! ```
//!
//! A case is a [`Plan`] and a seed. [`any_plan`] generates plans for any protocol, and [`check_plan`] runs a case:
//!
//! ```
//! # use sim::subject::RequestId;
//! # use sim::{Choice, Disk, Input, Outputs, Response, Setup, Subject};
//! # struct MyProtocol(Vec<RequestId>);
//! # #[derive(Clone, Default, Debug)]
//! # struct Stored(Vec<u64>);
//! # impl Disk for Stored {
//! #     type Write = u64;
//! #     fn write(&mut self, command: &u64) {
//! #         self.0.push(*command);
//! #     }
//! # }
//! # impl Subject for MyProtocol {
//! #     type Settings = ();
//! #     type Message = ();
//! #     type Command = u64;
//! #     type Answer = ();
//! #     type Disk = Stored;
//! #     const NAME: &'static str = "store";
//! #     const MESSAGE_KINDS: &'static [&'static str] = &["None"];
//! #     fn start(_: Setup<'_, ()>, _: &Stored) -> Result<Self, String> {
//! #         Ok(Self(Vec::new()))
//! #     }
//! #     fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
//! #         match input {
//! #             Input::Request { id, command } => {
//! #                 self.0.push(id);
//! #                 out.write(command);
//! #             }
//! #             Input::Written => out.respond(self.0.remove(0), Response::Done { answer: (), index: None }),
//! #             _ => {}
//! #         }
//! #     }
//! #     fn deadline_ns(&self) -> Option<u64> {
//! #         None
//! #     }
//! #     fn message_kind(_: &()) -> u8 {
//! #         0
//! #     }
//! #     fn draw_command(_: &(), client: u16, number: u32, _: &mut Choice) -> u64 {
//! #         u64::from(client) << 32 | u64::from(number + 1)
//! #     }
//! #     fn command_digest(command: &u64) -> u64 {
//! #         *command
//! #     }
//! # }
//! use proptest::prelude::*;
//! use sim::strategies::{any_plan, check_plan};
//!
//! proptest! {
//!     // The same cases in every run. `PROPTEST_RNG_SEED` draws other ones, and `PROPTEST_CASES` sets their number.
//!     #![proptest_config(sim::strategies::config(256))]
//!
//!     # /*
//!     #[test]
//!     # */
//!     fn my_protocol_survives_any_plan(plan in any_plan(Just(())), seed: u64) {
//!         check_plan::<MyProtocol>(&plan, seed)?;
//!     }
//! }
//! # my_protocol_survives_any_plan();
//! ```
//!
//! `Just(())` are the [settings](crate::Subject::Settings) of the protocol. Any other strategy can take its place.
//!
//! # Which plans are generated
//!
//! [`any_plan_of`] takes a [`Nemesis`], the same type that scenarios use. It says which classes of faults, which sizes
//! of the cluster, how many clients and which operations there may be. The election timeouts of the protocol say how
//! long faults, gaps between them and whole runs are.
//!
//! ```
//! use proptest::prelude::*;
//! use sim::strategies::any_plan_of;
//! use sim::{FaultClass, Nemesis};
//!
//! // Each run has 1 to 7 nodes, crashes and partitions, and a heartbeat every 10 or 20 ms.
//! let nodes = (1..=7).map(|nodes| (nodes, 1)).collect();
//! let nemesis = Nemesis { nodes, ..Nemesis::plain(&[FaultClass::Crash, FaultClass::Partition]) };
//! let plans = any_plan_of(nemesis, prop_oneof![Just(10), Just(20)], (150_000_000, 300_000_000));
//! ```
//!
//! For settings that depend on the size of the cluster, change the plan with `prop_map`. The parts of a plan are
//! strategies too: [`any_nodes`], [`any_network`], [`any_disk`], [`any_clocks`], [`any_clients`], [`any_fault`],
//! [`any_faults`], [`any_operations`] and [`any_heal`].
//!
//! # What a failing case becomes
//!
//! Proptest tries simpler plans as long as they fail: shorter ones, with fewer, shorter and earlier faults, on fewer
//! nodes. It then tries smaller settings and seeds. The last failing case is saved, and the test prints how to replay
//! it ([`check_plan`]).

mod check;
mod remembering;
mod shrinking;
mod simpler;

use std::fmt::Debug;

use proptest::strategy::Strategy;

pub use self::check::{check_plan, check_plan_in};
use self::remembering::SeedsOfCrate;
use self::shrinking::Drawn;
use crate::nemesis::Nemesis;
use sim_engine::base::environment::TAPE;
use sim_engine::base::{Choice, Environment, MAX_NODES};
use sim_engine::model::plan::{Clients, DiskPlan, FaultClass, Network, Plan, RecoveryPhase, Step, TimedOperation};

/// Faults that every protocol for unreliable networks and machines survives. It need not trust clocks for that, or have
/// members that change.
const USUAL: &[FaultClass] = &[
    FaultClass::Loss,
    FaultClass::Duplication,
    FaultClass::Reordering,
    FaultClass::StaleReplay,
    FaultClass::Partition,
    FaultClass::OneWayPartition,
    FaultClass::Isolation,
    FaultClass::Crash,
    FaultClass::CrashInWrite,
    FaultClass::LostWrite,
    FaultClass::Pause,
    FaultClass::SlowDisk,
    FaultClass::Ambush,
];

/// The size of the cluster for parts of a plan that do not depend on it. Some classes of faults need several nodes.
const LARGEST: u8 = MAX_NODES as u8;

/// The election timeouts of the Raft paper (§9.3).
const USUAL_TIMEOUT_NS: (u64, u64) = (150_000_000, 300_000_000);

/// A proptest configuration for plans. It runs `cases` cases, the same ones each time, and allows 20,000 attempts to
/// shrink a failure. Proptest's default of four attempts per case would leave most faults in the plan.
///
/// `PROPTEST_CASES` or `RAFT_SIM_SEEDS` sets another number of cases, and `PROPTEST_RNG_SEED` or `RAFT_SIM_SEED` draws
/// other ones.
///
/// Proptest remembers the seed of a failing case in the folder `raft-sim-failures` of your crate, and tries it first in
/// later runs. [`check_plan`] stores a tape there too. To opt out of both, call
/// [`do_not_remember`](crate::do_not_remember) before this function, or set the variable `RAFT_SIM_REMEMBER` to 0.
///
/// # Panics
/// If one of these variables has an invalid value.
#[must_use]
pub fn config(cases: u32) -> proptest::test_runner::Config {
    // While a tape is replayed, the cases that proptest draws mean nothing.
    let folder = super::remembered::files::folder().filter(|_| std::env::var_os(TAPE).is_none());
    let failure_persistence = folder.map(|folder| Box::new(SeedsOfCrate(folder)) as _);
    let usual = crate::support::property::property(cases);
    let max_shrink_iters = if Environment::shrinks() == Some(false) { 0 } else { usual.max_shrink_iters };
    proptest::test_runner::Config { failure_persistence, max_shrink_iters, ..usual }
}

/// Any plan that every protocol must survive: three or five nodes and a few clients, with lost, repeated and late
/// messages, partitions, crashes, pauses and slow disks.
///
/// It suits protocols with timeouts of 150 to 300 ms. For other timeouts or faults, use [`any_plan_of`].
pub fn any_plan<T: Clone + Debug>(settings: impl Strategy<Value = T>) -> impl Strategy<Value = Plan<T>> {
    any_plan_of(Nemesis::plain(USUAL), settings, USUAL_TIMEOUT_NS)
}

/// Any plan that `nemesis` can draw. `election_timeout_ns` is the protocol's shortest and longest election timeout, as
/// for [`Nemesis::draw`].
///
/// The plan shrinks first, and then the settings.
pub fn any_plan_of<T: Clone + Debug>(
    nemesis: Nemesis,
    settings: impl Strategy<Value = T>,
    election_timeout_ns: (u64, u64),
) -> impl Strategy<Value = Plan<T>> {
    let sizes = sizes(&nemesis);
    let draw = move |choice: &mut Choice| {
        let nodes = nemesis.draw_nodes(choice);
        let mut plan = nemesis.draw(choice, nodes, (), election_timeout_ns);
        plan.ask_for_stages(0, false, &nemesis.faults);
        plan
    };
    (Drawn::new(draw, move |plan| simpler::plan(plan, &sizes)), settings)
        .prop_map(|(plan, settings)| plan.with_settings(settings))
}

/// The possible sizes of the cluster, the smallest first.
fn sizes(nemesis: &Nemesis) -> Vec<u8> {
    let mut sizes: Vec<u8> = nemesis.nodes.iter().filter(|(_, weight)| *weight > 0).map(|(nodes, _)| *nodes).collect();
    sizes.sort_unstable();
    sizes
}

/// The size of a cluster. Shrinks towards the smallest size that `nemesis` has.
pub fn any_nodes(nemesis: Nemesis) -> impl Strategy<Value = u8> + Clone {
    let sizes = sizes(&nemesis);
    Drawn::new(move |choice| nemesis.draw_nodes(choice), move |nodes| simpler::nodes(&sizes, *nodes))
}

/// A part of the plans that `nemesis` draws for a cluster of `nodes` nodes.
fn any_part<T: 'static>(
    nemesis: Nemesis,
    nodes: u8,
    election_timeout_ns: (u64, u64),
    part: fn(Plan<()>) -> T,
    simpler: fn(&T) -> shrinking::Groups<T>,
) -> Drawn<T> {
    Drawn::new(move |choice| part(nemesis.draw(choice, nodes, (), election_timeout_ns)), simpler)
}

/// The network of a plan. Shrinks towards one on which every message arrives once.
pub fn any_network(nemesis: Nemesis, election_timeout_ns: (u64, u64)) -> impl Strategy<Value = Network> + Clone {
    any_part(nemesis, LARGEST, election_timeout_ns, |plan| plan.network, simpler::network)
}

/// The disks of a plan. Shrink towards disks on which every write is durable at once.
pub fn any_disk(nemesis: Nemesis, election_timeout_ns: (u64, u64)) -> impl Strategy<Value = DiskPlan> + Clone {
    any_part(nemesis, LARGEST, election_timeout_ns, |plan| plan.disk, simpler::disk)
}

/// The [drift](Plan::clock_drift_ppm) of the clocks of `nodes` nodes. Shrinks towards clocks that are right.
pub fn any_clocks(nemesis: Nemesis, nodes: u8) -> impl Strategy<Value = Vec<i32>> + Clone {
    any_part(nemesis, nodes, USUAL_TIMEOUT_NS, |plan| plan.clock_drift_ppm, simpler::clocks)
}

/// The clients of a plan. Shrink towards a single one.
pub fn any_clients(nemesis: Nemesis, election_timeout_ns: (u64, u64)) -> impl Strategy<Value = Clients> + Clone {
    any_part(nemesis, LARGEST, election_timeout_ns, |plan| plan.clients, simpler::clients)
}

/// The faults of a plan for `nodes` nodes. The list shrinks towards fewer faults, and each fault like
/// [`any_fault`].
///
/// Classes such as [`FaultClass::Loss`] are not in the list: they are properties of [networks](any_network),
/// [disks](any_disk) and [clocks](any_clocks).
pub fn any_faults(
    nemesis: Nemesis,
    nodes: u8,
    election_timeout_ns: (u64, u64),
) -> impl Strategy<Value = Vec<Step>> + Clone {
    any_part(nemesis, nodes, election_timeout_ns, |plan| plan.steps, simpler::faults)
}

/// One fault of this class in a cluster of `nodes` nodes. Shrinks towards a fault that strikes earlier, at a fixed time,
/// for a shorter time and on fewer nodes.
///
/// Proptest aborts the test if `class` is a property of the network, disks or clocks instead of a single fault, or if
/// it needs more than `nodes` nodes.
pub fn any_fault(class: FaultClass, nodes: u8, election_timeout_ns: (u64, u64)) -> impl Strategy<Value = Step> + Clone {
    let nemesis = Nemesis { about: vec![class], ..Nemesis::plain(&[class]) };
    let draw = move |choice: &mut Choice| {
        let faults = nemesis.draw(choice, nodes, (), election_timeout_ns).steps;
        faults.into_iter().next().ok_or_else(|| format!("no fault of the class {} can hit {nodes} nodes", class.name()))
    };
    Drawn::fallible(draw, simpler::fault)
}

/// What an operator asks of a cluster of `nodes` nodes. Shrinks towards fewer and earlier operations.
pub fn any_operations(
    nemesis: Nemesis,
    nodes: u8,
    election_timeout_ns: (u64, u64),
) -> impl Strategy<Value = Vec<TimedOperation>> + Clone {
    any_part(nemesis, nodes, election_timeout_ns, |plan| plan.operations, simpler::operations)
}

/// The recovery phase of a plan. Shrinks towards none.
pub fn any_heal(
    nemesis: Nemesis,
    election_timeout_ns: (u64, u64),
) -> impl Strategy<Value = Option<RecoveryPhase>> + Clone {
    any_part(nemesis, LARGEST, election_timeout_ns, |plan| plan.recovery, simpler::heal)
}
