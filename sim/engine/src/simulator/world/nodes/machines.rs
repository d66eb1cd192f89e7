//! What surrounds each call into a node: the watchdog learns who is running, and with the feature `hermetic`, the
//! standard library sees the node's clock and entropy.

use std::cell::Cell;

use sim_system::{Machine, has_tried_real_machine, take_paths, take_refused};

use crate::base::hermetic::{
    IS_UNREAL, MISSED_FILE, Stream, describe, describe_missed, machine_of_simulator, on_new_thread, show_date,
};
use crate::base::logs::OutsideNodes;
use crate::base::panics::{print_backtrace, without_task_ids};
use crate::base::pulse::Progress;
use crate::base::{Choice, Doing, IS_HERMETIC, MAX_HOSTS, NodeId, Pulse, Scope, catch_panic, ignore_panic};
use crate::model::findings::Finding;
use crate::simulator::context::{RunContext, Stall};
use crate::simulator::subject::{AnyAdapter, AnyNode, AnySettings, Setup, SubjectInfo};
use crate::simulator::world::Simulator;

/// The largest number of real paths that a report names.
const MAX_PATHS: usize = 8;

/// The [`Machine`] of each node: the clocks and the entropy that the standard library shows to its code.
#[derive(Clone, Debug)]
pub(crate) struct Machines {
    /// The seed with which the run began.
    seed: u64,
    /// Tells the watchdog what the thread of this run is doing.
    pulse: &'static Pulse,
    /// By node. Empty without the feature `hermetic`.
    of_nodes: Vec<Machine>,
    /// The machine that code sees between the steps of nodes. The thread gets only copies of it, so its own clocks stay
    /// at 0.
    of_simulator: Machine,
    /// Changes the entropy of nodes that start from now on.
    salt: u64,
    /// True if a node has drawn entropy, or has created a hash map.
    has_drawn: bool,
    /// See [`IS_UNREAL`].
    pub(crate) is_unreal: bool,
    /// The first real paths that the subject has used. They may differ between runs of a seed, so no failure has them
    /// in its text.
    paths: Vec<String>,
}

impl Machines {
    pub(crate) fn new(seed: u64, nodes: u8, date_s: Option<u64>) -> Self {
        let of_nodes = if IS_HERMETIC { vec![Machine::new(seed, [0; 3], 0); nodes.into()] } else { Vec::new() };
        Self {
            seed,
            pulse: Pulse::unwatched(),
            of_nodes,
            of_simulator: machine_of_simulator(seed, 0).with_date(date_s),
            salt: 0,
            has_drawn: false,
            is_unreal: false,
            paths: Vec::new(),
        }
    }

    /// Changes all entropy that nodes draw from now on.
    pub(crate) fn reroll(&mut self, salt: u64) {
        self.salt = salt;
        self.of_nodes.iter_mut().for_each(|machine| machine.stir(salt));
    }

    fn enter_node(&mut self, node: NodeId, local_ns: u64) {
        let machine = &mut self.of_nodes[node.index()];
        machine.set_clocks(local_ns);
        Machine::install(Some(*machine));
    }

    fn leave_node(&mut self, node: NodeId, now_ns: u64) {
        if let Some(machine) = self.enter_simulator(now_ns) {
            self.has_drawn |= machine.has_drawn();
            self.of_nodes[node.index()] = machine;
        }
    }

    fn leave_event(&self, now_ns: u64) {
        self.enter_simulator(now_ns);
    }

    /// Installs the simulator's machine on this thread. Returns the machine that was installed before.
    #[inline(always)]
    fn enter_simulator(&self, now_ns: u64) -> Option<Machine> {
        let mut machine = self.of_simulator;
        machine.set_clocks(now_ns);
        Machine::install(Some(machine))
    }
}

impl Simulator {
    /// Marks this thread as the one that executes this run, until the result is dropped. Call it before any call into
    /// the subject.
    pub fn enter(&mut self) -> Scope {
        let mut scope = Scope::of_run(self.cluster.subject.name, self.machines.seed, self.cluster.now_ns);
        show_date(self.cluster.plan.date_s);
        self.machines.pulse = scope.pulse;
        let names = Some(self.cluster.plan.settings.names()).filter(|names| !names.all().is_empty());
        scope.names = names.map(|names| names.enter());
        self.show_progress();
        if IS_HERMETIC {
            take_paths(&mut |_| {});
        }
        scope
    }

    /// The seed with which the run began.
    pub fn first_seed(&self) -> u64 {
        self.machines.seed
    }

    /// True if a node has drawn entropy or has created a hash map. Always false without the feature `hermetic`.
    pub fn has_drawn(&self) -> bool {
        self.machines.has_drawn
    }

    /// The first real paths that the subject has used. Always empty without the feature `hermetic`.
    pub fn real_paths(&self) -> &[String] {
        &self.machines.paths
    }

    /// What the tasks of a stalled run wait for. Empty unless the run is recorded.
    pub fn waits(&self) -> &[String] {
        &self.context.stall.waits
    }

    /// True if blocking work was aborted after it had begun.
    pub fn has_aborted_thread(&self) -> bool {
        self.context.has_aborted_thread
    }

    pub fn stall_mut(&mut self) -> &mut Stall {
        &mut self.context.stall
    }

    /// Called before `node` starts: it gets a new machine.
    pub(super) fn boot(&mut self, node: NodeId) {
        let local_ns = self.cluster.local_ns(node);
        if IS_HERMETIC {
            let Machines { seed, salt, .. } = self.machines;
            // Each start of each node gets its own entropy: the node is in the high 32 bits, its incarnation below.
            let start = u64::from(node.0) << 32 | u64::from(self.hosts[node].incarnation);
            let machine = Machine::new(seed, [Stream::Node as u64, start, salt], local_ns);
            self.machines.of_nodes[node.index()] = machine.with_date(self.cluster.plan.date_s);
        }
        self.enter_node(node, local_ns);
        confine(&self.cluster.subject);
    }

    /// Called before a step of `node`, whose clock shows `local_ns`.
    #[inline(always)]
    pub(super) fn enter_node(&mut self, node: NodeId, local_ns: u64) {
        self.machines.pulse.beat(Doing::step(node));
        if IS_HERMETIC {
            self.check_refusals(None);
            self.machines.enter_node(node, local_ns);
        }
    }

    /// Called after a step of `node`.
    #[inline(always)]
    pub(super) fn leave_node(&mut self, node: NodeId) {
        if IS_HERMETIC {
            self.machines.leave_node(node, self.cluster.now_ns);
            self.check_refusals(Some(node));
        }
    }

    /// Called after each event.
    #[inline(always)]
    pub(crate) fn leave_event(&mut self) {
        self.machines.pulse.beat(Doing::EVENT);
        if IS_HERMETIC {
            self.check_refusals(None);
            self.machines.leave_event(self.cluster.now_ns);
        }
    }

    /// Tells the watchdog how far a run of real servers has come.
    pub(crate) fn show_progress(&self) {
        let Some(deployment) = &self.cluster.plan.settings.deployment else { return };
        let phase = match (self.origin_ns, self.are_faults_over) {
            (None, _) => "the cluster is not ready yet",
            (_, false) => "the faults are under way",
            (_, true) => "the cluster recovers from the faults",
        };
        self.machines.pulse.show(Progress { now_ns: self.cluster.now_ns, phase, remark: deployment.remark });
    }

    /// Called before the checkers look at the run as a whole, which may take long.
    pub(crate) fn enter_last_check(&self) {
        self.machines.pulse.beat(Doing::LAST_CHECK);
    }

    /// Called before `client` draws a command from `choice`. The same position of that stream gives the same
    /// entropy, also in a shrunk run.
    #[inline(always)]
    pub(crate) fn enter_client(&self, client: u16, choice: &Choice) {
        if IS_HERMETIC {
            let stream = [Stream::Command as u64, client.into(), choice.position()];
            let machine = Machine::new(self.machines.seed, stream, self.cluster.now_ns);
            Machine::install(Some(machine.with_date(self.cluster.plan.date_s)));
        }
    }

    /// Like [`fail_if_refused`](Self::fail_if_refused), but fast if nothing has happened.
    #[inline]
    fn check_refusals(&mut self, node: Option<NodeId>) {
        if has_tried_real_machine() || IS_UNREAL.try_with(Cell::get) == Ok(true) {
            self.fail_if_refused(node);
        }
    }

    /// Ends the run if `node`, or other code of the subject, has tried to use the real machine, and returns true if so.
    /// The attempt was refused, and this failure replaces any that followed from the refusal.
    #[cold]
    fn fail_if_refused(&mut self, node: Option<NodeId>) -> bool {
        self.machines.is_unreal |= IS_UNREAL.take();
        let paths = &mut self.machines.paths;
        let mut missed = None;
        take_paths(&mut |path| {
            missed = MISSED_FILE.take().or(missed.take());
            let path = String::from_utf8_lossy(path).into_owned();
            if paths.len() < MAX_PATHS && !paths.contains(&path) {
                paths.push(path);
            }
        });
        let refused = take_refused().map(|refused| describe(refused).to_owned());
        let Some(what) = refused.or_else(|| missed.as_deref().map(describe_missed)) else { return false };
        self.replace_failure(match node {
            Some(node) => Finding::UsesRealMachine { node, what },
            None => Finding::SubjectUsesRealMachine { what },
        });
        true
    }

    /// Ends the run because a node has panicked with `message`.
    pub fn fail_with_panic(&mut self, message: &str) {
        print_backtrace();
        self.trace.note_log_lines();
        let node = self.machines.pulse.doing().node();
        if !self.fail_if_refused(node) {
            // In a `Test`, each host may run other code.
            let message = without_task_ids(message);
            self.replace_failure(match node.filter(|_| self.script.is_some()) {
                Some(node) => Finding::HostPanics { node, message },
                None => Finding::Panics { message },
            });
        }
    }

    /// Fails the run in the current event. This replaces any earlier failure, and cannot be tolerated.
    fn replace_failure(&mut self, finding: Finding) {
        self.fail_at(finding, self.trace.events, self.cluster.now_ns);
    }

    /// Drops the node that has [crashed](AnyAdapter::crashed). A real crash runs no destructors, so what they do is no
    /// failure, and what they log is not shown.
    pub fn drop_crashed(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) {
        self.enter_node(node, self.cluster.local_ns(node));
        self.machines.pulse.beat(Doing::drop(node));
        let _outside = OutsideNodes::begin();
        ignore_panic(&mut || adapter.drop_crashed());
        let _ = take_refused();
        take_paths(&mut |_| {});
        self.leave_event();
        if RunContext::is_lent() {
            self.notice_wakes_by(adapter, node);
        }
    }

    /// Drops all nodes, one after the other. Called once the run is over.
    pub fn drop_nodes(&mut self, adapter: &mut dyn AnyAdapter) {
        let _scope = self.enter();
        let _ = take_refused();
        // A failure may have interrupted a crash.
        ignore_panic(&mut || adapter.drop_crashed());
        for node in NodeId::all(self.cluster.plan.nodes) {
            adapter.crash(node);
            self.drop_crashed(adapter, node);
        }
        self.context.drop_values();
    }
}

/// Denies the starting node access to real files and processors. A node that runs a real server is exempt: it needs
/// them, and confines the server itself.
fn confine(subject: &SubjectInfo) {
    if IS_HERMETIC && subject.platform.is_users_code {
        Machine::with_current(Machine::confine);
    }
}

/// Drops the nodes of `adapter`, which is part of no run. Their destructors may panic.
pub(crate) fn drop_copies(adapter: &mut dyn AnyAdapter) {
    ignore_panic(&mut || adapter.drop_crashed());
    for node in NodeId::all(MAX_HOSTS as u8) {
        if adapter.node(node).is_some() {
            adapter.crash(node);
            ignore_panic(&mut || adapter.drop_crashed());
        }
    }
}

/// Starts a node outside of any run, to see whether it accepts `settings`. Returns `Ok(true)` if it does and [names a
/// size](AnyNode::names_sizes). If the node panics or tries to use the real machine, the result is `Ok(false)`, since
/// the run itself reports that.
pub fn try_start(settings: &AnySettings, setup: Setup<'_, ()>, seed: u64, date_s: Option<u64>) -> Result<bool, String> {
    let mut setup = Some(setup);
    let mut result = Ok(false);
    on_new_thread(seed, &mut || {
        let Some(setup) = setup.take() else { return };
        let scope = Scope::of_run(settings.subject.name, seed, 0);
        show_date(date_s);
        let node = setup.node;
        let _names = settings.names().enter();
        settings.with_adapter(1, |adapter| {
            scope.pulse.beat(Doing::step(node));
            confine(&settings.subject);
            let _ = catch_panic(|| {
                result = adapter.start(setup).map(|()| adapter.node(node).is_some_and(AnyNode::names_sizes));
            });
            if take_refused().is_some() {
                result = Ok(false);
            }
            scope.pulse.beat(Doing::drop(node));
            drop_copies(adapter);
            let _ = take_refused();
        });
    });
    result
}
