//! Takes the orders of the scripts of a `sim::Test`, and decides when their part of the run is over.
//!
//! The phase of the faults lasts until all scripts have ended. Only a script ends the faults of a script.
//! A host whose process is stopped or killed runs on without its program, so that it refuses connections as Linux does.

use std::sync::Arc;

use crate::base::{HostSet, NodeId, catch_panic};
use crate::model::findings::Finding;
use crate::model::plan::{Effect, Fault, WriteError};
use crate::simulator::context::{LinkSetting, Order, ProcessFaults, RunContext, Signal};
use crate::simulator::subject::{AnyAdapter, AnyInput, AnyNode, Layout};
use crate::simulator::texts::{Caption, Detail, Note};
use crate::simulator::trace::{Source, What};
use crate::simulator::world::{Checked, FOR_GOOD, Owner, Simulator};

/// A host is not idle if it has a timer within this time. That is how long a thread may take to start.
const SOON_NS: u64 = 1_000_000;
/// The longest time that clients wait for the hosts to be idle. Some hosts never are.
const MAX_WAIT_NS: u64 = 1_000_000_000;

/// The state of the scripts. Times are nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    layout: Arc<Layout>,
    /// The clients that have not ended.
    running: HostSet,
    /// Those of them that wait for the hosts to be idle.
    waiting: HostSet,
    /// When they go on even if the hosts are not idle.
    waiting_until_ns: u64,
    /// The hosts that were asked to shut down, each with the [incarnation](super::Host::incarnation) that has to end.
    stopping: Vec<(NodeId, u32)>,
    /// The hosts that run without their program.
    empty: HostSet,
    /// The hosts on which a script has caused a crash, and not ended it. The next three sets are the same for other
    /// faults.
    crashed: HostSet,
    paused: HostSet,
    failing_disks: HostSet,
    full_disks: HostSet,
    /// The number of the next order in timelines. It follows those of the plan's faults.
    next_number: usize,
    /// True once the checks after the run were called.
    is_checked: bool,
}

impl Script {
    pub(super) fn new(layout: &Arc<Layout>, planned: usize) -> Box<Self> {
        Box::new(Self {
            layout: Arc::clone(layout),
            running: layout.clients,
            waiting: HostSet::NONE,
            waiting_until_ns: 0,
            stopping: Vec::new(),
            empty: HostSet::NONE,
            crashed: HostSet::NONE,
            paused: HostSet::NONE,
            failing_disks: HostSet::NONE,
            full_disks: HostSet::NONE,
            next_number: planned,
            is_checked: false,
        })
    }

    /// True if `node` runs without its program.
    pub(super) fn is_empty(&self, node: NodeId) -> bool {
        self.empty.contains(node)
    }

    /// Called before `node` starts again.
    pub(super) fn note_start(&mut self, node: NodeId) {
        self.empty =
            if RunContext::process(node).is_stopped { self.empty.with(node) } else { self.empty.without(node) };
    }

    /// Called when the process of `node` exits. Returns true if its program stays stopped until a script restarts it: a
    /// script has stopped it, or has broken its disk.
    pub(super) fn note_exit(&self, node: NodeId) -> bool {
        RunContext::change_process(node, |faults| {
            faults.is_stopped |= self.failing_disks.union(self.full_disks).contains(node);
        });
        RunContext::process(node).is_stopped
    }

    /// Notes that a script injects `fault`, or undoes it.
    fn note_order(&mut self, fault: &Fault, is_injected: bool) {
        let change =
            |hosts: HostSet| if is_injected { hosts.union(fault.hosts) } else { hosts.difference(fault.hosts) };
        match fault.effect {
            Effect::Crash => self.crashed = change(self.crashed),
            Effect::Kill if !is_injected => self.crashed = change(self.crashed),
            Effect::Pause => self.paused = change(self.paused),
            Effect::FailWrites { .. } => self.failing_disks = change(self.failing_disks),
            Effect::FillDisk { .. } => self.full_disks = change(self.full_disks),
            _ => {}
        }
        // The next process of the host is not paused.
        if matches!(fault.effect, Effect::Crash | Effect::Kill | Effect::Terminate) {
            self.paused = self.paused.difference(fault.hosts);
        }
    }
}

impl Simulator {
    /// Called before the nodes start.
    pub(super) fn begin_scripts(&mut self) {
        if self.script.as_ref().is_some_and(|script| !script.running.is_empty()) {
            self.change_processes(self.cluster.all(), &|faults| faults.is_hurried = true);
        }
    }

    /// Called after each event. Each order is an event of its own, at the same instant.
    #[inline(never)]
    pub(super) fn follow_scripts(&mut self, adapter: &mut dyn AnyAdapter) {
        while self.failure.is_none() && !self.are_faults_over {
            match RunContext::take_order() {
                Some(order) => self.take_order(adapter, order),
                None if self.may_clients_go_on(adapter) => self.let_clients_go_on(adapter),
                None => {
                    self.ends_ns = self.next_check_ns();
                    return;
                }
            }
        }
    }

    /// When [`continue_scripts`](Self::continue_scripts) is called, unless an event comes earlier.
    fn next_check_ns(&self) -> u64 {
        let Some(script) = &self.script else { return self.ends_ns };
        let now_ns = self.cluster.now_ns;
        let duration_ns = self.cluster.plan.duration_ns;
        if script.running.is_empty() {
            return if script.layout.ends_with_scripts() { now_ns + 1 } else { duration_ns.max(now_ns + 1) };
        }
        let times_ns = [script.waiting_until_ns, duration_ns, self.limit_of_scripts_ns(script)];
        // The length of a run is estimated from this time, so it must not be far.
        times_ns.into_iter().filter(|at_ns| *at_ns > now_ns).fold(now_ns + MAX_WAIT_NS, u64::min)
    }

    /// The time by which all scripts must have ended.
    fn limit_of_scripts_ns(&self, script: &Script) -> u64 {
        script.layout.within_ns + if script.layout.has_drawn_faults { self.cluster.plan.duration_ns } else { 0 }
    }

    /// Called at the end of the phase of the faults. Returns true if a script has not ended, so that the phase goes on.
    pub(super) fn continue_scripts(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(script) = self.script.as_deref().filter(|script| !script.running.is_empty()) else { return false };
        if self.cluster.now_ns >= self.limit_of_scripts_ns(script) {
            let more = Detail::EndlessScript {
                within_ns: script.layout.within_ns,
                has_drawn_faults: script.layout.has_drawn_faults,
                stopping: script.stopping.iter().map(|(node, _)| *node).collect(),
            }
            .text();
            // This notes what each task waits for, with those of the scripts first.
            for node in script.running.iter().chain(self.cluster.all().difference(script.running).iter()) {
                self.cluster.node(adapter, node).map(AnyNode::waiting_tasks);
            }
            self.fail(Finding::EndlessScript { clients: script.running, more });
            return true;
        }
        if self.cluster.now_ns >= self.cluster.plan.duration_ns {
            // The other faults of the plan end by themselves.
            self.links.calm(self.cluster.all());
            self.ambushes.clear();
            self.change_processes(self.cluster.all(), &|faults| faults.failing_appends = 0);
        }
        self.follow_scripts(adapter);
        true
    }

    /// The hosts that stand still until a script says otherwise.
    pub(super) fn halted_by_scripts(&self) -> HostSet {
        self.script.as_ref().map_or(HostSet::NONE, |script| script.crashed.union(script.paused))
    }

    /// Applies the faults that a script has injected on `node` again. Called when a fault of the plan ends there, which
    /// may have undone them.
    pub(super) fn keep_faults_of_scripts(&mut self, node: NodeId) {
        let Some(script) = self.script.as_deref() else { return };
        let Script { failing_disks, full_disks, paused, .. } = *script;
        if failing_disks.contains(node) {
            self.set_failing(node, Some((FOR_GOOD, WriteError::Io)));
        }
        if full_disks.contains(node) {
            RunContext::change_process(node, |faults| faults.room_bytes = Some(0));
        }
        if paused.contains(node) {
            self.pause(node, FOR_GOOD);
        }
    }

    /// Lets the hosts that check the test's conditions go on. Called once the faults of the plan have ended.
    pub(super) fn begin_conditions(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        let conditions = self.script.as_ref().map_or(HostSet::NONE, |script| script.layout.conditions);
        conditions.iter().try_for_each(|node| self.signal(adapter, node, Signal::GoOn))
    }

    /// The hosts on which scripts have not ended their faults.
    pub(super) fn hosts_broken_by_scripts(&self) -> HostSet {
        let Some(script) = self.script.as_deref() else { return HostSet::NONE };
        let sides = |all: HostSet, setting: &LinkSetting| match setting.loss_ppm {
            Some(0) => all,
            _ => all.union(setting.sides.0).union(setting.sides.1),
        };
        let with_settings = RunContext::with(|context| context.link_settings.iter().fold(HostSet::NONE, sides));
        let hosts = [with_settings, script.empty, script.failing_disks, script.full_disks, self.links.cut_by_scripts()];
        hosts.into_iter().fold(self.halted_by_scripts(), HostSet::union)
    }

    /// Calls the checks that a test makes after each run that has not failed, once. Returns true if it has called any.
    pub(super) fn check_after_run(&mut self) -> bool {
        let Some(script) = &mut self.script else { return false };
        if script.is_checked || script.layout.after.is_empty() || self.failure.is_some() {
            return false;
        }
        script.is_checked = true;
        let mut result = Ok(());
        let panic = catch_panic(|| result = script.layout.after.iter().try_for_each(|check| check()));
        if let Err(problem) = panic.and(result) {
            self.fail(Finding::BrokenAtEnd { problem });
        }
        true
    }

    // ---- Clients that wait ----

    /// True if clients wait and may go on now: every process that was told to stop has exited, and either the hosts are
    /// idle or the wait has timed out.
    fn may_clients_go_on(&mut self, adapter: &dyn AnyAdapter) -> bool {
        let Some(script) = self.script.as_deref_mut().filter(|script| !script.waiting.is_empty()) else {
            return false;
        };
        script.stopping.retain(|(node, incarnation)| self.hosts[*node].incarnation == *incarnation);
        let now_ns = self.cluster.now_ns;
        // A script may do all its work in its first step, so a fault that preempts tasks must be in force by then.
        let is_early_preemption = |effect: &Effect| matches!(effect, Effect::HoldTasks { at: Some(_), .. });
        if self.queue.peek_ns() == Some(0) && self.cluster.plan.has(is_early_preemption) {
            return false;
        }
        let is_working = |node: NodeId| {
            !self.hosts[node].writes.is_empty() || self.alarms.at_ns[node.index()] <= now_ns.saturating_add(SOON_NS)
        };
        let mut under_way = 0;
        adapter.for_each_message(&mut |_| under_way += 1);
        let has_messages = under_way > self.held_messages.len() + self.growth.stale_to_come;
        let is_idle = !has_messages && !self.cluster.all().difference(script.layout.clients).iter().any(is_working);
        script.stopping.is_empty() && (is_idle || now_ns >= script.waiting_until_ns)
    }

    fn let_clients_go_on(&mut self, adapter: &mut dyn AnyAdapter) {
        let Some(script) = self.script.as_deref_mut() else { return };
        let waiting = std::mem::take(&mut script.waiting);
        script.waiting_until_ns = 0;
        self.change_processes(self.cluster.all(), &|faults| faults.is_hurried = false);
        for node in waiting.iter() {
            self.begin_own_event(Some(node), || What::Timer);
            self.trace.add_note(Note::ScriptGoesOn(node));
            let result = self.signal(adapter, node, Signal::GoOn);
            self.end_event(result);
        }
    }

    // ---- Orders ----

    fn take_order(&mut self, adapter: &mut dyn AnyAdapter, order: Order) {
        let Some(script) = self.script.as_deref_mut() else { return };
        match order {
            Order::Waits(node) => {
                script.waiting = script.waiting.with(node);
                script.waiting_until_ns = self.cluster.now_ns + MAX_WAIT_NS;
            }
            Order::Ends(node) => {
                script.running = script.running.without(node);
                self.trace.add_note(Note::ScriptEnds(node));
            }
            Order::Inject { faults, says } => self.carry_out(adapter, &faults, true, &says),
            Order::Undo { faults, says } => self.carry_out(adapter, &faults, false, &says),
        }
    }

    /// Injects `faults`, or undoes them, in an event of their own.
    fn carry_out(&mut self, adapter: &mut dyn AnyAdapter, faults: &[Fault], is_injected: bool, says: &str) {
        let Some(script) = self.script.as_deref_mut() else { return };
        faults.iter().for_each(|fault| script.note_order(fault, is_injected));
        let number = script.next_number;
        script.next_number += 1;
        self.begin_own_event(None, || What::Fault { number, says: Caption::ByScript(says).text() });
        self.trace.note_details(|details| details.is_by_script = true);
        let result = faults.iter().try_for_each(|fault| match is_injected {
            true => self.inject(adapter, Owner::Script, fault).map(|_| ()),
            false => self.undo(adapter, Owner::Script, fault),
        });
        if faults.iter().any(|fault| fault.effect.closes_links()) {
            self.release_held_messages();
        }
        self.end_event(result);
    }

    /// Begins an event that does not come from the queue. The caller ends it with `end_event`.
    fn begin_own_event(&mut self, node: Option<NodeId>, what: impl FnOnce() -> What) {
        self.trace.events += 1;
        self.trace.fold(self.cluster.now_ns);
        self.trace.note(self.cluster.now_ns, node, Source::Plan, what);
        self.note_large_change();
    }

    // ---- Hosts that run without their program ----

    /// Sends SIGTERM. The host runs on after its process has exited.
    pub(super) fn stop_program(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        let host = &self.hosts[node];
        let has_process = |script: &&mut Script| host.downed_by.is_none() && !script.is_empty(node);
        let Some(script) = self.script.as_deref_mut().filter(has_process) else {
            return self.kill_program(adapter, node);
        };
        script.stopping.push((node, host.incarnation));
        RunContext::change_process(node, |faults| faults.is_stopped = true);
        self.resume_at_once(adapter, node);
        self.signal(adapter, node, Signal::Terminate)
    }

    /// Ends the process of `node` at once. Its host closes its sockets, and runs on.
    pub(super) fn kill_program(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        RunContext::change_process(node, |faults| faults.is_stopped = true);
        let incarnation = self.hosts[node].incarnation;
        if self.hosts[node].downed_by.is_some() || self.script.as_ref().is_some_and(|script| script.is_empty(node)) {
            return Ok(());
        }
        self.resume_at_once(adapter, node);
        self.signal(adapter, node, Signal::Kill)?;
        // A node that waits for a blocking sync takes no signal.
        if self.hosts[node].incarnation == incarnation {
            self.kill(adapter, node, FOR_GOOD)?;
            self.restart(adapter, node, FOR_GOOD)?;
        }
        Ok(())
    }

    /// Starts the program of `node`, whatever has stopped it. A process that still runs is killed first.
    pub(super) fn restart_program(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        self.kill_program(adapter, node)?;
        RunContext::change_process(node, |faults| {
            faults.is_hurried = true;
            faults.is_stopped = false;
        });
        self.kill(adapter, node, FOR_GOOD)?;
        self.hosts[node].downed_by = Some(FOR_GOOD);
        self.restart(adapter, node, FOR_GOOD)
    }

    /// Resumes `node`, whichever fault has paused it.
    pub(super) fn resume_at_once(&mut self, adapter: &dyn AnyAdapter, node: NodeId) {
        if let Some(fault) = self.hosts[node].paused_by {
            self.resume(adapter, node, fault);
        }
    }

    /// Gives `signal` to the process of `node`, and steps the node so that it notices.
    fn signal(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, signal: Signal) -> Checked {
        RunContext::change_process(node, |faults| faults.signal = Some(signal));
        self.step_node(adapter, node, AnyInput::DeadlineReached)
    }

    fn change_processes(&self, nodes: HostSet, change: &dyn Fn(&mut ProcessFaults)) {
        nodes.iter().for_each(|node| RunContext::change_process(node, change));
    }
}
