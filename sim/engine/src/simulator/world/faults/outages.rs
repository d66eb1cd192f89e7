//! Nodes that crash, restart, and are paused.

use crate::base::{HostSet, NodeId};
use crate::model::plan::{FaultClass, Moment};
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::Caption;
use crate::simulator::trace::{Change, Source, What};
use crate::simulator::world::{Checked, Event, NEVER, Observer, Simulator};

/// `fault` is the number of an entry of the plan, or [`FOR_GOOD`](crate::simulator::world::nodes::host::FOR_GOOD). A
/// node that it takes down or pauses comes back when the same fault ends.
impl Simulator {
    // ---- Crashes ----

    /// The power of the node's host fails. Only durable writes are left.
    pub(crate) fn crash(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked {
        self.take_down(adapter, node, fault, false)
    }

    /// The node's process is killed. Its host keeps running, and with it the page cache.
    pub(crate) fn kill(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked {
        self.take_down(adapter, node, fault, self.cluster.subject.has_cache)
    }

    /// Takes a node down, unless it is down already. `keeps_cache` is true if its unfinished writes stay in the page
    /// cache.
    fn take_down(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize, keeps_cache: bool) -> Checked {
        let host = &mut self.hosts[node];
        if host.downed_by.is_some() {
            return Ok(());
        }
        let backlog = host.go_down(fault, self.cluster.now_ns);
        let is_writing = !host.writes.is_empty();
        self.paused = self.paused.without(node);
        if let Some(connections) = &mut self.connections {
            connections.break_all_to(node);
        }
        let was_running = self.cluster.running.contains(node);
        self.cluster.running = self.cluster.running.without(node);
        adapter.crash(node);
        self.end_sessions_on(node);
        self.alarms.set(node, NEVER);
        if let Some(taped) = &mut self.taped {
            taped.crashed(node);
        }
        self.counts[FaultClass::Crash] += 1;
        self.counts[FaultClass::CrashInWrite] += u64::from(is_writing);
        self.note_process(node, Change::Crashes { node });
        self.discard_backlog(adapter, backlog);
        if keeps_cache {
            self.cache_surviving_writes(adapter, node);
        } else {
            self.lose_cache(adapter, node);
            self.store_surviving_writes(adapter, node)?;
        }
        self.reveal_lie(adapter, node)?;
        self.lose_lone_commit(node);
        let subject = adapter.crashed().filter(|subject| was_running && subject.shows_state());
        self.observer.crashed(&self.cluster, node, subject)?;
        self.check_invariant(adapter, self.cluster.running)?;
        self.drop_crashed(adapter, node);
        Ok(())
    }

    /// Adds a crash or a start to the trace. A host that runs without its program is left out, so timelines show it as
    /// down.
    fn note_process(&mut self, node: NodeId, change: Change) {
        if !self.script.as_ref().is_some_and(|script| script.is_empty(node)) {
            self.trace.note_change(|| change);
        }
    }

    /// Drops the events that have waited for a paused node, which has crashed.
    fn discard_backlog(&mut self, adapter: &mut dyn AnyAdapter, backlog: Vec<Event>) {
        for event in backlog {
            self.growth.stale_to_come -= usize::from(matches!(event, Event::DeliverStaleCopy { .. }));
            match event {
                Event::Deliver { letter, .. } | Event::DeliverStaleCopy { letter, .. } => {
                    adapter.drop_message(letter.message);
                }
                Event::Request { request, .. } => adapter.drop_command(request.command),
                _ => {}
            }
        }
    }

    /// Restarts `node` if `fault` took it down.
    pub(crate) fn restart(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked {
        let host = &mut self.hosts[node];
        if host.downed_by != Some(fault) {
            return Ok(());
        }
        host.downed_by = None;
        if let Some(script) = &mut self.script {
            script.note_start(node);
        }
        self.note_process(node, Change::Starts { node });
        self.start(adapter, node)?;
        self.keep_faults_of_scripts(node);
        self.notice(Moment::Restarted, node, node);
        Ok(())
    }

    /// Crashes `nodes` at the same time, and schedules the restart of each after the time that `down_ns` returns for
    /// it.
    pub(crate) fn crash_together(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        fault: usize,
        nodes: HostSet,
        down_ns: &dyn Fn(NodeId) -> u64,
    ) -> Checked {
        let before = self.counts[FaultClass::Crash];
        for node in self.cluster.members(nodes) {
            let down_ns = down_ns(node);
            if let Some(taped) = &mut self.taped {
                taped.crashes_with_others(self.cluster.now_ns, fault, node, down_ns);
            }
            self.crash(adapter, node, fault)?;
            self.queue.push(self.cluster.now_ns.saturating_add(down_ns), Event::NodeRestarts { fault, node });
        }
        let crashed = self.counts[FaultClass::Crash] - before;
        self.counts[FaultClass::ShuffledRestart] += u64::from(crashed > 1);
        Ok(())
    }

    /// Restarts one of the nodes that [`crash_together`](Self::crash_together) took down.
    pub(crate) fn node_restarts(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked {
        if self.are_faults_over {
            return Ok(());
        }
        let ends = || What::FaultEnds {
            number: fault,
            says: Caption::CrashOf { node, crash: self.cluster.subject.platform.crash }.text(),
        };
        self.trace.note(self.cluster.now_ns, Some(node), Source::Fault(fault), ends);
        if let Some(taped) = &mut self.taped {
            taped.fault_ends(self.cluster.now_ns, fault, Some(node));
        }
        self.restart(adapter, node, fault)
    }

    /// Crashes `node` for a rolling upgrade. It restarts when the fault with the number `fault` ends, with other
    /// settings if the protocol allows that. Does nothing if the node is down already.
    pub(crate) fn upgrade(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked {
        let host = &mut self.hosts[node];
        if host.downed_by.is_some() {
            return Ok(());
        }
        let mut choice = self.choices.upgrade(node, host.incarnation);
        if adapter.upgrade(node, &mut choice) {
            self.cluster.rules[node] = adapter.election_rules(node);
            self.counts[FaultClass::RollingUpgrade] += 1;
        }
        self.crash(adapter, node, fault)
    }

    // ---- Pauses ----

    /// Pauses the process of `node`, unless it is down or paused already. Messages and writes wait for it.
    pub(crate) fn pause(&mut self, node: NodeId, fault: usize) {
        let host = &mut self.hosts[node];
        if host.downed_by.is_none() && host.paused_by.is_none() {
            host.paused_by = Some(fault);
            self.paused = self.paused.with(node);
            self.alarms.set(node, NEVER);
            self.counts[FaultClass::Pause] += 1;
            self.trace.note_change(|| Change::Pauses { node });
        }
    }

    /// Lets `node` go on if `fault` paused it.
    pub(crate) fn resume(&mut self, adapter: &dyn AnyAdapter, node: NodeId, fault: usize) {
        let host = &mut self.hosts[node];
        if host.paused_by != Some(fault) {
            return;
        }
        host.paused_by = None;
        self.paused = self.paused.without(node);
        self.trace.note_change(|| Change::GoesOn { node });
        // First the node handles what has waited for it, and then its deadline, which may have passed meanwhile.
        for event in host.backlog.drain(..) {
            self.queue.push(self.cluster.now_ns, event);
        }
        self.reset_alarm(adapter, node);
    }
}
