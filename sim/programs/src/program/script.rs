//! The types that the client scripts of a `Test` use: `Faults` injects faults, `PerRun` shares a value
//! within one run, and `Error` wraps any error.

use std::any::type_name;
use std::fmt::{self, Debug, Display};
use std::panic::Location;
use std::time::Duration;

use super::Executor;
use super::exit::GO_ON;
use super::signal::unix::{SignalKind, signal};
use sim_engine::base::hermetic::IS_HERMETIC;
use sim_engine::base::panics::{on_any_machine, without_task_ids};
use sim_engine::base::{HostSet, in_ms};
use sim_engine::model::plan::{Effect, Fault, LONGEST_NS, WriteError};
use sim_engine::simulator::context::{LinkSetting, Order, RunContext};

pub use super::operator::Change;
pub use super::per_run::PerRun;
pub use sim_engine::simulator::subject::system::System;

/// Reports show so many characters of the `Debug` text of an error.
const LONGEST_DEBUG: usize = 300;
const DAY_NS: u64 = 86_400_000_000_000;

const IO_ERRORS: Effect = Effect::FailWrites { error: WriteError::Io, down_ns: 0 };
const NO_ROOM: Effect = Effect::FillDisk { room_bytes: 0 };

/// The faults that a client of a `Test` can cause. Each takes effect when the client next waits, and lasts until a
/// script ends it. So it can outlast the script: a host that is not restarted is still down for the workload and for
/// `eventually`.
///
/// Hosts are given by name. The name of a role stands for all of its hosts, and a text may have several
/// names, as `"proxy store-1"` has.
///
/// # Panics
/// The functions panic if no host has such a name, or if they would stop a client.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Faults(pub(super) System);

impl Faults {
    // ---- The network ----

    /// Drops all messages between `one` and `other`, including those in flight. Neither side gets an error at once: TCP
    /// retransmits, and gives up after the timeouts of Linux.
    ///
    /// A host that is named in both belongs to the smaller set. So `partition("store-1", "store")` cuts that store off
    /// from the others.
    #[track_caller]
    pub fn partition(&self, one: &str, other: &str) {
        let (one, other) = self.sides(one, other);
        inject(&[(one, Effect::Partition { peers: Some(other) })], format!("partition between {one:?} and {other:?}"));
    }

    /// Like [`partition`](Self::partition), in one direction.
    #[track_caller]
    pub fn partition_one_way(&self, from: &str, to: &str) {
        let (from, to) = self.sides(from, to);
        inject(&[(from, Effect::OneWayPartition { to })], format!("partition from {from:?} to {to:?}"));
    }

    /// Ends the partitions between `one` and `other`, in both directions.
    #[track_caller]
    pub fn repair(&self, one: &str, other: &str) {
        let (one, other) = self.sides(one, other);
        let says = format!("the partition between {one:?} and {other:?} ends");
        undo(&[(one, Effect::Partition { peers: Some(other) })], says);
    }

    /// Messages between `one` and `other` wait until they are [released](Self::release). Each link holds up to 65,535.
    #[track_caller]
    pub fn hold(&self, one: &str, other: &str) {
        let (one, other) = self.sides(one, other);
        inject(&[clog(one, other), clog(other, one)], format!("messages between {one:?} and {other:?} are held"));
    }

    /// The messages that were [held](Self::hold) arrive now, and later ones pass.
    #[track_caller]
    pub fn release(&self, one: &str, other: &str) {
        let (one, other) = self.sides(one, other);
        undo(&[clog(one, other), clog(other, one)], format!("messages between {one:?} and {other:?} are released"));
    }

    /// Each packet between `one` and `other` takes exactly `latency`, in both directions, until [`heal`](Self::heal).
    /// Packets that are under way keep their time. The latency is from a microsecond to a day.
    #[track_caller]
    pub fn set_latency(&self, one: &str, other: &str, latency: Duration) {
        let is_possible = (1_000..=DAY_NS.into()).contains(&latency.as_nanos());
        assert!(is_possible, "a latency of {latency:?}: it must be from a microsecond to a day");
        let (sides, latency_ns) = (self.sides(one, other), latency.as_nanos() as u64);
        set_links(
            LinkSetting { sides, latency_ns: Some(latency_ns), loss_ppm: None },
            &format!("latency of {}", in_ms(latency_ns)),
        );
    }

    /// Drops `percent` % (0 to 100) of the packets between `one` and `other`, in both directions, until
    /// [`heal`](Self::heal). The seed decides which packets. TCP retransmits them.
    #[track_caller]
    pub fn set_loss(&self, one: &str, other: &str, percent: u32) {
        assert!(percent <= 100, "a loss of {percent} %: it must be from 0 to 100");
        let setting = LinkSetting { sides: self.sides(one, other), latency_ns: None, loss_ppm: Some(percent * 10_000) };
        set_links(setting, &format!("loss of {percent} %"));
    }

    /// Ends all partitions, holds, latencies and losses that scripts have made.
    pub fn heal(&self) {
        RunContext::with(|context| context.link_settings.clear());
        let all = HostSet::all(self.0.0.names.all().len() as u8);
        undo(&[(all, Effect::OneWayPartition { to: all }), clog(all, all)], "all partitions and holds end".to_owned());
    }

    // ---- Processes ----

    /// Cuts the power of `hosts`. Files lose what is not durable, and peers hear nothing until the
    /// [restart](Self::restart).
    #[track_caller]
    pub fn crash(&self, hosts: &str) {
        let hosts = self.servers(hosts);
        inject(&[(hosts, Effect::Crash)], format!("crash of {hosts:?}"));
    }

    /// Sends SIGKILL. Files keep what was written. The connections of the process are closed, and new ones are refused.
    #[track_caller]
    pub fn kill(&self, hosts: &str) {
        let hosts = self.servers(hosts);
        inject(&[(hosts, Effect::Kill)], format!("SIGKILL for {hosts:?}"));
    }

    /// Sends SIGTERM, or SIGINT to a process that [handles](crate::signal) only that, and waits until it has exited. A process
    /// that handles neither is [killed](Self::kill).
    #[track_caller]
    pub fn stop(&self, hosts: &str) -> impl Future<Output = ()> + use<> {
        let hosts = self.servers(hosts);
        inject(&[(hosts, Effect::Terminate)], format!("SIGTERM for {hosts:?}"));
        hosts_are_idle()
    }

    /// Starts the programs again, and waits until the hosts are idle. A process that still runs is [killed](Self::kill) first.
    #[track_caller]
    pub fn restart(&self, hosts: &str) -> impl Future<Output = ()> + use<> {
        let hosts = self.servers(hosts);
        undo(&[(hosts, Effect::Kill)], format!("restart of {hosts:?}"));
        hosts_are_idle()
    }

    /// Suspends the hosts, as a virtual machine is. Their clocks go on, and messages wait for them.
    #[track_caller]
    pub fn pause(&self, hosts: &str) {
        let hosts = self.servers(hosts);
        inject(&[(hosts, Effect::Pause)], format!("pause of {hosts:?}"));
    }

    /// Ends a [pause](Self::pause).
    #[track_caller]
    pub fn resume(&self, hosts: &str) {
        let hosts = self.servers(hosts);
        undo(&[(hosts, Effect::Pause)], format!("end of the pause of {hosts:?}"));
    }

    // ---- Disks and clocks ----

    /// Syncs fail with an I/O error. A process that exits or panics because of that stays down until its [restart](Self::restart).
    #[track_caller]
    pub fn fail_disk(&self, hosts: &str) {
        let hosts = self.servers(hosts);
        inject(&[(hosts, IO_ERRORS)], format!("I/O errors on the disks of {hosts:?}"));
    }

    /// Like [`fail_disk`](Self::fail_disk), but the disks are full: writes that extend a file fail.
    #[track_caller]
    pub fn fill_disk(&self, hosts: &str) {
        let hosts = self.servers(hosts);
        inject(&[(hosts, NO_ROOM)], format!("no room on the disks of {hosts:?}"));
    }

    /// [Cuts the power](Self::crash) of `hosts`, and gives them empty disks. They stay down until their
    /// [restart](Self::restart).
    #[track_caller]
    pub fn empty_disk(&self, hosts: &str) {
        let (hosts, effect) = (self.servers(hosts), Effect::EmptyDisk { is_of_majority: false });
        inject(&[(hosts, Effect::Crash), (hosts, effect)], format!("empty disks for {hosts:?}"));
    }

    /// Like [`empty_disk`](Self::empty_disk), but each host gets the files that it had when its program last started.
    #[track_caller]
    pub fn roll_back_disk(&self, hosts: &str) {
        let hosts = self.servers(hosts);
        inject(&[(hosts, Effect::Crash), (hosts, Effect::OldDisk)], format!("rollback of the disks of {hosts:?}"));
    }

    /// Ends the effects of `fail_disk` and `fill_disk` on `hosts`.
    #[track_caller]
    pub fn repair_disk(&self, hosts: &str) {
        let hosts = self.servers(hosts);
        undo(&[(hosts, IO_ERRORS), (hosts, NO_ROOM)], format!("repair of the disks of {hosts:?}"));
    }

    /// Sets the clocks forward, so that timers fire early. This may include clients.
    #[track_caller]
    pub fn move_clock_forward(&self, hosts: &str, by: Duration) {
        move_clocks(self.find(hosts), in_ns(by));
    }

    /// Sets `SystemTime` back. As on Linux, `Instant` and timers go on as before. This needs the feature `hermetic`.
    #[track_caller]
    pub fn move_clock_back(&self, hosts: &str, by: Duration) {
        if !IS_HERMETIC {
            panic!("`SystemTime` is simulated only with the feature `hermetic` of `sim`");
        }
        move_clocks(self.find(hosts), -in_ns(by));
    }

    /// The hosts at the two ends of some links.
    #[track_caller]
    fn sides(&self, one: &str, other: &str) -> (HostSet, HostSet) {
        let (from, to) = match (self.find(one), self.find(other)) {
            (from, to) if from == to => (from, to),
            (from, to) if from.len() <= to.len() => (from, to.difference(from)),
            (from, to) => (from.difference(to), to),
        };
        assert!(from.union(to).len() > 1, "there is no link between {one:?} and {other:?}: that is one host");
        (from, to)
    }

    /// The hosts of a fault that must not hit a client.
    #[track_caller]
    fn servers(&self, names: &str) -> HostSet {
        let (hosts, layout) = (self.find(names), &self.0.0);
        let clients = hosts.intersection(layout.clients.union(layout.conditions));
        assert!(
            clients.is_empty(),
            "this fault cannot strike {clients:?}: it is only for what `host` or `hosts` has added"
        );
        hosts
    }

    #[track_caller]
    fn find(&self, names: &str) -> HostSet {
        assert!(Executor::try_current().is_some(), "faults work only in the tasks of a client");
        match self.0.0.find(names) {
            Ok(hosts) => hosts,
            Err(problem) => panic!("{problem}"),
        }
    }
}

fn set_links(new: LinkSetting, what: &str) {
    RunContext::with(|RunContext { link_settings, .. }| {
        link_settings.retain(|old| old.sides != new.sides || old.loss_ppm.is_some() != new.loss_ppm.is_some());
        link_settings.push(new);
    });
    inject(&[], format!("{what} between {:?} and {:?}", new.sides.0, new.sides.1));
}

fn inject(faults: &[(HostSet, Effect)], says: String) {
    RunContext::order(Order::Inject { faults: lasting(faults), says });
}

fn undo(faults: &[(HostSet, Effect)], says: String) {
    RunContext::order(Order::Undo { faults: lasting(faults), says });
}

fn lasting(faults: &[(HostSet, Effect)]) -> Vec<Fault> {
    faults.iter().map(|(hosts, effect)| Fault::lasting(*hosts, *effect)).collect()
}

fn clog(from: HostSet, to: HostSet) -> (HostSet, Effect) {
    (from, Effect::Clog { to, room: u16::MAX, is_swizzled: false })
}

fn move_clocks(hosts: HostSet, by_ns: i64) {
    let direction = if by_ns < 0 { "back" } else { "forward" };
    let says = format!("clocks of {hosts:?} set {direction} by {}", in_ms(by_ns.unsigned_abs()));
    inject(&[(hosts, Effect::StepClock { by_ns })], says);
}

#[track_caller]
fn in_ns(by: Duration) -> i64 {
    assert!(by.as_nanos() <= LONGEST_NS.into(), "a clock moves by at most {} days", LONGEST_NS / DAY_NS);
    by.as_nanos() as i64
}

/// The number of hosts that `role` has in this run. `Test::sizes` lets the seed choose it.
///
/// # Panics
/// If there is no such role, or outside the hosts and clients of a running test.
#[must_use]
#[track_caller]
pub fn host_count(role: &str) -> u8 {
    let system = Executor::try_current().and_then(|executor| executor.system().get().cloned());
    match system.expect("`host_count` works only on a host or a client of a `Test`").0.find(role) {
        Ok(hosts) => hosts.len() as u8,
        Err(problem) => panic!("host_count: {problem}"),
    }
}

/// Completes when the simulator lets this node go on.
pub(super) fn may_go_on() -> impl Future<Output = ()> {
    let listener = signal(SignalKind::from_raw(GO_ON));
    async move {
        if let Ok(mut listener) = listener {
            listener.recv().await;
        }
    }
}

pub(super) fn hosts_are_idle() -> impl Future<Output = ()> {
    RunContext::order(Order::Waits(Executor::current().node()));
    may_go_on()
}

/// The error of a client or a condition. `?` makes one from anything that can be printed, and keeps its place in the source.
#[non_exhaustive]
pub struct Error {
    pub(super) text: String,
    /// Often it has causes that `text` lacks.
    debug: String,
    /// `None` for an error of another type, which a host has returned.
    place: Option<&'static Location<'static>>,
}

impl Error {
    /// For a failure. Only its first line decides whether another run fails in the same way.
    #[doc(hidden)]
    pub fn report(&self) -> String {
        let Self { text, debug, place } = self;
        let debug = debug.lines().next().filter(|debug| debug.trim_matches('"') != text);
        let debug = debug.map_or(String::new(), |debug| format!("\n{debug:.LONGEST_DEBUG$}"));
        format!("{text}{}{debug}", place.map_or(String::new(), |place| format!(", {}", at(place))))
    }

    #[doc(hidden)]
    pub fn of_host<E: Into<Self>>(error: E) -> Self {
        let (error, has_place) = (error.into(), type_name::<E>() == type_name::<Self>());
        Self { place: error.place.filter(|_| has_place), ..error }
    }

    /// The same for a host. The place is on the second line, since stored signatures lack it.
    pub(super) fn report_of_host(self) -> String {
        self.text + &self.place.map_or(String::new(), |place| format!("\n{}", at(place)))
    }
}

fn at(place: &Location<'_>) -> String {
    format!("at {}:{}", on_any_machine(place.file()), place.line())
}

impl<E: Display + Debug> From<E> for Error {
    #[track_caller]
    fn from(error: E) -> Self {
        Self {
            text: without_task_ids(&format!("{error:#}")),
            debug: format!("{error:?}"),
            place: Some(Location::caller()),
        }
    }
}

impl Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.report())
    }
}
