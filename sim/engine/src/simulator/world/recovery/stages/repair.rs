//! The first stage ends the faults. If the voters are known, only a quorum of them works normally from here on, and all
//! other nodes stay broken. Otherwise all nodes work that no script has stopped.

use crate::base::{HostSet, NodeId};
use crate::simulator::context::RunContext;
use crate::simulator::subject::{AnyAdapter, MachineEvent};
use crate::simulator::trace::{Source, What};
use crate::simulator::world::recovery::runner::Poll;
use crate::simulator::world::{Checked, Simulator};

pub(super) fn begin(sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
    debug_assert!(sim.recovery.quorum.members.is_empty(), "this stage chooses the healthy quorum");
    sim.trace.note(sim.cluster.now_ns, None, Source::Plan, || What::Heals);
    let result = sim.end_faults(adapter).and_then(|()| match sim.exposes_raft() {
        true => sim.repair_quorum(adapter),
        false => sim.repair_all(adapter),
    });
    sim.are_faults_over = true;
    if sim.taped.is_some() {
        sim.reset_all_alarms(adapter);
    }
    sim.judge(result);
    Poll::Done
}

impl Simulator {
    /// Ends all faults of links and disks. Nodes that are down or paused stay so for now.
    fn end_faults(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        if let Some(taped) = &mut self.taped {
            taped.heals();
            self.pull_in_delayed_events();
        }
        self.links.heal_all();
        self.release_held_messages();
        self.end_holds(adapter, |_| true);
        self.ambushes.clear();
        RunContext::end_faults();
        self.settle_damage(adapter)
    }

    /// Recovers every host, except those whose disks are destroyed and those that a script has stopped.
    fn repair_all(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        let nodes = HostSet::all(self.cluster.plan.nodes).difference(self.damage_budget.gone().into());
        self.links.calm(nodes);
        self.recovery.working = nodes.difference(self.halted_by_scripts());
        for node in self.cluster.members(self.recovery.working) {
            self.recover(adapter, node)?;
            self.keep_faults_of_scripts(node);
        }
        self.recovery.is_quiet = self.must_catch_up_by_facts();
        self.tell_hosts_of_recovery(adapter)
    }

    /// Tells hosts and scripts that the faults are over, and whether their own requests must still wait.
    pub(super) fn tell_hosts_of_recovery(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        let (working, is_quiet) = (self.recovery.working, self.recovery.is_quiet);
        if self.cluster.subject.platform.ends_own_faults {
            self.notify_machines(adapter, working, if is_quiet { MachineEvent::Quiet } else { MachineEvent::Healed })?;
        }
        if is_quiet { Ok(()) } else { self.begin_conditions(adapter) }
    }

    /// Lets `node` work normally from now on. Restarts it if it is down, and resumes it if it is paused. Does nothing
    /// if its disk is destroyed.
    pub(in crate::simulator::world::recovery) fn recover(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        node: NodeId,
    ) -> Checked {
        if self.damage_budget.gone().contains(node) {
            return Ok(());
        }
        self.repair(adapter, node);
        let host = &self.hosts[node];
        if let Some(fault) = host.downed_by {
            return self.restart(adapter, node, fault);
        }
        if let Some(fault) = host.paused_by {
            self.resume(adapter, node, fault);
        }
        Ok(())
    }
}
