//! A machine with real servers, as a subject of the simulator.
//!
//! | Concern | Files |
//! |---|---|
//! | A machine that is up, and what it keeps when it is down | `host.rs`, `boot.rs`, `drive.rs` |
//! | Its processes | `service.rs` (one for each role), `commands.rs` (set-up, probes and checks), `operations.rs`, `leader.rs`, `tasks.rs` (what those three start), `output.rs`, `last_errors.rs`, `reports.rs` (of sanitizers), `causes/` (of crashes), `aborts.rs`, `assertions.rs`, `raft_lines.rs` |
//! | Requests | `clients.rs`, `routing.rs` |
//! | What all machines of a run share | `equal_values.rs`, `milestones.rs` |
//! | From a cluster file to plans | `drawing.rs`, `trial.rs` |
//! | Before and after the faults | `set_up.rs`, `health.rs` |
//! | What a campaign has tested, and what it has cost | `coverage.rs`, `profile.rs`, `storms.rs` |

mod aborts;
mod assertions;
mod boot;
mod causes;
mod clients;
mod commands;
mod coverage;
mod drawing;
mod drive;
mod equal_values;
mod health;
mod host;
mod last_errors;
mod leader;
mod milestones;
mod operations;
mod output;
mod profile;
mod raft_lines;
mod reports;
mod routing;
mod service;
mod set_up;
mod storms;
mod tasks;
mod trial;

use std::fmt;
use std::net::Ipv4Addr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use sim::checkers::About;
use sim::choices::Choices;
use sim::linearizability::{Access, Outcome};
use sim::os::Packet;
use sim::subject::{Condition, Machine, MachineEvent};
use sim::workload::Workload;
use sim::{Choice, Input, NodeId, Options, Outputs, Setup, Subject};

use self::boot::Boot;
pub(crate) use self::drawing::scenarios_of_file;
use self::drive::Drive;
use self::host::{Host, Phase, Place, Stop};
use crate::cluster::{Cluster, FileSystemKind};
use crate::kernel::{Hardware, Kernel, Limit};
use crate::workload::{Answer, Asked, Command};

/// The default of `longest_computation`.
const LONGEST_COMPUTATION_NS: u64 = 60 * 1_000_000_000;

/// The places in [`Server::FEATURES`].
enum Feature {
    Write,
    ForcedKill,
}

/// What machines send each other.
#[derive(Clone)]
#[non_exhaustive]
pub enum Message {
    Packet(Packet),
    /// A message of a Maelstrom node.
    Line(String),
    /// The address that the name of the sender has now.
    Address(Ipv4Addr),
    /// At the end of the set-up, the sender has shut down.
    Stopped,
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Packet(packet) => packet.fmt(f),
            Self::Line(line) => write!(f, "Line {:.200}", line.replace(char::is_control, " ")),
            Self::Address(address) => write!(f, "Address {address}"),
            Self::Stopped => f.write_str("Stopped"),
        }
    }
}

/// The subject whose nodes are machines with real servers. [`scenario`](crate::scenario) makes its scenarios, and
/// [`sim::check_tape`] takes it as the type of a tape.
///
/// A run must stay on the thread that has started it. While a [`World`](sim::run::World) of it exists, that thread must start
/// no other programs: they would inherit a setting in which reading the clock crashes.
pub struct Server {
    /// What the machine starts with. A node that is only made to try its settings starts no processes.
    unstarted: Option<(Place, u64)>,
    host: Option<Host>,
    drive: Drive,
    /// When it has started, on the simulator's clock for this node.
    started_ns: u64,
    boot: Boot,
    events: Vec<MachineEvent>,
    /// True from when the cluster is ready until the next step.
    begins: bool,
    limit: Option<Limit>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("started_ns", &self.started_ns).finish_non_exhaustive()
    }
}

impl Server {
    fn boot(&mut self, mut place: Place, seed: u64) -> Result<Host, Stop> {
        if let Some(missing) = &place.cluster.0.missing {
            return Err(Limit(missing.clone()).into());
        }
        let (mut kept, mut choice) = (self.drive.0.borrow_mut(), Choices::new(seed).plan());
        if let Some(saved) = (kept.boots == 0).then(|| set_up::saved_disk(&place.cluster, place.node)).flatten() {
            *kept = saved;
        }
        if std::mem::take(&mut kept.returns_to_set_up) {
            kept.files = set_up::saved_disk(&place.cluster, place.node).and_then(|saved| saved.files);
        }
        if let Some(report) = kept.report.take() {
            return Err(Stop::Failure(report));
        }
        let cluster = place.cluster.0.clone();
        self.boot = Boot::draw(&cluster, place.node, &mut choice);
        // With other ids after a reboot, the id in an old lock file could belong to a client.
        if kept.boots == 0 {
            kept.skipped_ids = self.boot.skipped_ids;
        }
        let date_ns = cluster.date().0 * 1_000_000_000;
        let begins_ns = date_ns + cluster.begins_after.map_or(0, |time| time.0);
        let wall_ns = (begins_ns + self.started_ns + self.boot.delay_ns).saturating_add_signed(kept.clock_error_ns);
        if cluster.moves {
            place.addresses[usize::from(place.node.0)] = address(place.node, kept.boots.min(255) as u8);
        }
        kept.boots += 1;
        let (mut old, site_counts) = (kept.files.take(), std::mem::take(&mut kept.site_counts));
        let has_failed_sync = std::mem::take(&mut kept.has_failed_sync);
        drop(kept);
        old.iter_mut().for_each(|disk| drive::fail_power(disk, has_failed_sync, &mut choice));
        let disk = drive::boot_disk(&place, old, wall_ns).map_err(Stop::Failure)?;
        let hardware = Hardware {
            name: place.name(),
            boots: self.drive.0.borrow().boots,
            skipped_ids: self.drive.0.borrow().skipped_ids,
            address: place.machine().address_of(place.node),
            servers: cluster.nodes,
            cpus: cluster.cpus(),
            timer_slack_ns: cluster.timer_slack.map_or(0, |time| time.0),
            shared: cluster.shared_paths(),
            moved: cluster.view.clone(),
            path: cluster.path.clone(),
            inputs: Arc::clone(&cluster.inputs),
            date_ns,
            busy_wait_step_ns: cluster.busy_wait_step_ns(),
            longest_computation_ns: cluster.longest_computation.map_or(LONGEST_COMPUTATION_NS, |time| time.0),
            has_write_back: cluster.file_system() == FileSystemKind::Ext4,
        };
        let mut kernel = Kernel::boot(hardware, disk, (self.boot.uptime_ns, wall_ns), choice.below(u64::MAX))?;
        kernel.sites.counts = site_counts;
        Ok(Host::new(place, kernel, Drive(Rc::clone(&self.drive.0)), (choice, seed.wrapping_add(1))))
    }

    fn try_step(&mut self, now_ns: u64, input: Input<Self>, out: &mut dyn Outputs<Self>) -> Result<(), Stop> {
        let timed = profile::Step::begin();
        if let Some((place, seed)) = self.unstarted.take() {
            self.host = Some(self.boot(place, seed)?);
        }
        let Some(host) = &mut self.host else { return Ok(()) };
        let now_ns = self.boot.origin_ns() + now_ns.saturating_sub(self.started_ns);
        host.kernel.advance_to(now_ns);
        host.kernel.event_ns = now_ns;
        self.events.drain(..).try_for_each(|event| host.take_event(event))?;
        if std::mem::take(&mut self.begins) {
            host.begin()?;
        }
        host.step(now_ns, input, out)?;
        timed.end(host);
        if host.phase == Phase::Stopped {
            host.kernel.sync_all()?;
            self.halt();
        }
        Ok(())
    }

    fn has_shut_down(&self) -> bool {
        self.unstarted.is_none() && self.host.is_none()
    }

    fn halt(&mut self) {
        if let Some(mut host) = self.host.take() {
            let mut kept = self.drive.0.borrow_mut();
            kept.site_counts = std::mem::take(&mut host.kernel.sites.counts);
            kept.report = host.report();
            kept.files = Some(host.kernel.halt());
        }
    }
}

#[cfg(feature = "tools")]
impl Server {
    /// `None` unless the machine is up.
    pub(crate) fn kernel(&self) -> Option<&Kernel> {
        Some(&self.host.as_ref()?.kernel)
    }

    pub(crate) fn kernel_mut(&mut self) -> Option<&mut Kernel> {
        Some(&mut self.host.as_mut()?.kernel)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.halt();
    }
}

/// The address of a machine that has moved so often.
fn address(node: NodeId, moves: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, moves, node.0 + 1)
}

impl Subject for Server {
    type Settings = Cluster;
    type Message = Message;
    type Command = Asked;
    type Answer = Answer;
    type Disk = Drive;

    const NAME: &'static str = "cluster";
    const MESSAGE_KINDS: &'static [&'static str] = &{
        let [syn, data, ack, fin, reset, datagram] = Packet::KINDS;
        [syn, data, ack, fin, reset, datagram, "Line", "Address", "Stopped"]
    };

    /// A server that starts too slowly meets no fault while it has data, so a campaign must have the first. The others
    /// are only counted.
    const FEATURES: &'static [&'static str] = &[
        coverage::WRITE,
        coverage::FORCED_KILL,
        coverage::RESTART,
        coverage::DROPPED_FILE,
        coverage::CAS_TRIED,
        coverage::CAS_DONE,
        coverage::DELETE_TRIED,
        coverage::DELETE_DONE,
        coverage::EMPTY_WITHOUT_LENGTH,
        coverage::EXCUSED_ABORT,
    ];
    const OPTIONS: Options = Options::new().defining(coverage::DEFINITIONS).writes_may_overtake();

    const MACHINE: Option<Machine<Self>> = Some(
        Machine::new(
            |server: &mut Self, event| server.events.push(event),
            |server| {
                (server.host.as_ref().map_or(0, |host| host.kernel.digest), server.limit.take().map(|Limit(text)| text))
            },
            drive::export,
        )
        .with_deployment(coverage::deployment, set_up::prepare, |server| server.begins = true)
        .with_tapes(Cluster::for_tape, drawing::update)
        .with_awaited_call(|server| server.host.as_mut()?.kernel.sites.made.take()),
    );

    const CHECKERS: &'static [About] = &[assertions::ASSERTIONS];

    // The cluster file says which workload there is, if any.
    const WORKLOAD: Option<Workload<Asked, Answer>> =
        Some(Workload::register().within(Asked::Call, Asked::call, Answer::reply));

    const EVENTUALLY: Option<Condition<Self>> =
        Some(|cluster| health::check(cluster.running().filter_map(|(_, server)| server.host.as_ref())));

    fn start(mut setup: Setup<'_, Cluster>, drive: &Drive) -> Result<Self, String> {
        // The settings may come from a tape that somebody has edited.
        let cluster = &setup.settings.0;
        cluster.check()?;
        if setup.nodes < cluster.machines() {
            return Err(format!("they are for {} machines, and the plan has {}", cluster.machines(), setup.nodes));
        }
        let addresses = (0..setup.nodes).map(|node| address(NodeId(node), 0)).collect();
        let place = Place { cluster: setup.settings.clone(), node: setup.node, addresses };
        let (unstarted, drive) = (Some((place, setup.jitter.below(u64::MAX))), Drive(Rc::clone(&drive.0)));
        Ok(Self {
            unstarted,
            host: None,
            drive,
            started_ns: setup.now_ns,
            boot: Boot::UNSTARTED,
            events: Vec::new(),
            begins: false,
            limit: None,
        })
    }

    fn after_start(&mut self, now_ns: u64, out: &mut impl Outputs<Self>) {
        self.step(now_ns, Input::DeadlineReached, out);
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        // The server's own code runs in other processes, so a panic is never its fault.
        let result = catch_unwind(AssertUnwindSafe(|| self.try_step(now_ns, input, out))).unwrap_or_else(|panic| {
            let text = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
            Err(Limit(format!("the simulator has a bug, and panics: {}", text.unwrap_or_default())).into())
        });
        let Err(stop) = result else { return };
        self.halt();
        match stop {
            Stop::Limit(limit) => self.limit = Some(limit),
            Stop::Failure(reason) => out.stop(reason),
        }
    }

    fn overtaken(&mut self, now_ns: u64, place: usize, out: &mut impl Outputs<Self>) {
        if let Some(host) = &mut self.host {
            host.end_sync(place);
        }
        self.step(now_ns, Input::DeadlineReached, out);
    }

    fn waiting_tasks(&self) -> Vec<String> {
        self.host.iter().filter_map(Host::last_news).flatten().collect()
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.host.as_ref()?.deadline_ns()?.saturating_sub(self.boot.origin_ns()).saturating_add(self.started_ns))
    }

    fn message_kind(message: &Message) -> u8 {
        match message {
            Message::Packet(packet) => packet.kind(),
            Message::Line(_) => Packet::KINDS.len() as u8,
            Message::Address(_) => Packet::KINDS.len() as u8 + 1,
            Message::Stopped => Packet::KINDS.len() as u8 + 2,
        }
    }

    fn draw_command(cluster: &Cluster, client: u16, number: u32, choice: &mut Choice) -> Asked {
        Asked::Register(Command::draw(&cluster.0.workload, client, number, choice))
    }

    fn simpler_settings(cluster: &Cluster) -> Vec<Cluster> {
        cluster.simpler()
    }

    fn command_digest(asked: &Asked) -> u64 {
        match asked {
            Asked::Register(command) => command.value,
            Asked::Call(call) => call.digest(),
            Asked::Ping => 1,
        }
    }

    fn access(asked: &Asked) -> Option<Access> {
        if let Asked::Register(command) = asked { Some(command.access()) } else { None }
    }

    fn outcome(answer: &Answer) -> Option<Outcome> {
        answer.outcome()
    }

    /// Users of cluster files implement no trait.
    fn name_in_hints(_: &str) -> Option<String> {
        None
    }
}
