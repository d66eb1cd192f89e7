//! The user's probe that says whether the server of a machine leads. It runs when a fault aims at the leader.
//! Without a probe, the facts in the lines of servers say so.

use sim::__private::stated_leader;
use sim::faults::Calls;
use sim::subject::sometimes_named;

use super::tasks::Tasks;
use crate::cluster::Machine;
use crate::kernel::{Ending, Id, Kernel, Limit};

/// A campaign must have one. Otherwise these faults have had no aim.
const SUCCESS: &str = "a success of the probe `leader`";

#[derive(Default)]
pub(super) struct LeaderProbe {
    /// While it runs: its job, and the number of the call that the fault waits for.
    running: Option<(Id, u32)>,
}

impl LeaderProbe {
    /// Lets the machine count calls for a fault. Those of a leader count only once the probe has succeeded.
    pub(super) fn await_call(
        &mut self,
        (calls, nth): (Calls, u32),
        machine: Machine<'_>,
        tasks: &mut Tasks,
        kernel: &mut Kernel,
    ) -> Result<(), Limit> {
        self.stop(tasks, kernel)?;
        match &machine.cluster.leader {
            _ if machine.cluster.is_client(machine.node) => {}
            Some(task) if calls == Calls::OfLeader => {
                let (job, _) = tasks.start((task, None), machine, kernel)?;
                sometimes_named(false, SUCCESS);
                self.running = Some((job, nth));
            }
            None if calls == Calls::OfLeader && machine.cluster.raft.is_some() => {
                kernel.sites.awaited = (stated_leader() == Some(machine.node)).then_some((Calls::All, nth));
            }
            _ if calls == Calls::OfFollower => {
                kernel.sites.leader = stated_leader().map(|leader| leader.0 + 1);
                kernel.sites.awaited = kernel.sites.leader.map(|_| (calls, nth));
            }
            _ => kernel.sites.awaited = Some((calls, nth)),
        }
        Ok(())
    }

    /// The machine counts no more calls.
    pub(super) fn stop(&mut self, tasks: &mut Tasks, kernel: &mut Kernel) -> Result<(), Limit> {
        (kernel.sites.awaited, kernel.sites.caller) = (None, None);
        self.running.take().map_or(Ok(()), |(job, _)| tasks.kill(job, kernel))
    }

    pub(super) fn has(&self, job: Id) -> bool {
        self.running.is_some_and(|(own, _)| own == job)
    }

    /// Called when any job has ended.
    pub(super) fn ended(&mut self, job: Id, ending: Ending, kernel: &mut Kernel) {
        let Some((_, nth)) = self.running.take_if(|(own, _)| *own == job) else { return };
        if ending == Ending::Code(0) {
            sometimes_named(true, SUCCESS);
            log::warn!(target: "machine", "it leads, as the probe says");
            kernel.sites.awaited = Some((Calls::All, nth));
        }
    }
}
