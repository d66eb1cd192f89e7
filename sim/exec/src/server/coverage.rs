//! Counts what the servers of a machine have done, so that a campaign can say what it has not tested.

use std::collections::BTreeMap;

use sim::count_feature;
use sim::subject::servers::note_goal;
use sim::subject::{Deployment, sometimes_named};

use super::host::Host;
use crate::cluster::{Cluster, Description, Goal, Operation, Protocol, Workload};
use crate::kernel::Notice;
use crate::workload::{Answer, Asked};

pub(super) const WRITE: &str = "write_before_the_faults_end";
pub(super) const FORCED_KILL: &str = "killed_after_stop_signal";
pub(super) const RESTART: &str = "server_restart";
pub(super) const DROPPED_FILE: &str = "file_replaced_or_removed";
pub(super) const CAS_TRIED: &str = "cas_tried";
pub(super) const CAS_DONE: &str = "cas_done";
pub(super) const DELETE_TRIED: &str = "delete_tried";
pub(super) const DELETE_DONE: &str = "delete_done";
pub(super) const EXCUSED_ABORT: &str = "abort_on_disk_error";
pub(super) const EMPTY_WITHOUT_LENGTH: &str = "empty_reply_without_length";

/// A campaign must have it, if a client program has answered a call.
pub(super) const CONTACT: &str = "a client program that reaches a server (workload.command must connect to {server})";

pub(super) const DEFINITIONS: &[(&str, &str)] = &[
    (WRITE, "a client's write succeeds before the faults end"),
    (FORCED_KILL, "a server does not exit in time after its stop signal, and is killed"),
    (RESTART, "a server starts again"),
    (DROPPED_FILE, "a server replaces or removes a data file, other than while it starts or stops"),
    (CAS_TRIED, "a compare-and-set of a client ends, with any result"),
    (CAS_DONE, "a compare-and-set changes a value"),
    (DELETE_TRIED, "a delete of a client ends, with any result"),
    (DELETE_DONE, "a delete succeeds"),
    (EXCUSED_ABORT, "a server aborts or panics after a disk error, and the run goes on"),
    (EMPTY_WITHOUT_LENGTH, "a get in HTTP has the status 200, but neither a body nor a length"),
];

/// No run has this feature, so its warning depends only on the condition.
const NO_FEATURE: &str = "";

/// See [`Deployment::expected`].
const EXPECTED: &[(&str, Option<&str>, &str)] = &[
    (RESTART, None, "no server was restarted, so recovery after a crash was not tested"),
    (
        DROPPED_FILE,
        None,
        "no server replaced or removed a data file, except while it started or stopped. So the removal of old logs and \
         snapshots was probably not tested. If the server has thresholds for snapshots, lower them",
    ),
    (
        NO_FEATURE,
        Some(EMPTY_WITHOUT_LENGTH),
        "some replies to a get had neither a body nor a length. They were not checked, since a server that is killed \
         after the head sends the same bytes. They may hide lost values: send Content-Length",
    ),
];

/// Called when the request of a client has ended. It has no `answer` if it has failed.
pub(super) fn note_request(asked: &Asked, answer: Option<&Answer>, workload: &Workload) {
    // No verdict depends on these counters, but stored shards have them.
    if let Some((tried, done)) = match asked.on_register().map(|command| command.operation) {
        Some(Operation::Cas) => Some((CAS_TRIED, CAS_DONE)),
        Some(Operation::Delete) => Some((DELETE_TRIED, DELETE_DONE)),
        _ => None,
    } {
        count_feature(true, tried);
        count_feature(matches!(answer, Some(Answer::Written)), done);
    }
    if answer.is_some() && workload.protocol == Protocol::Program {
        sometimes_named(false, CONTACT);
    }
}

/// The deployment of `cluster`, with the features that its campaigns should have.
pub(super) fn deployment(cluster: &Cluster) -> Deployment {
    let mut deployment = cluster.deployment();
    deployment.expected = EXPECTED;
    deployment.workload_name.clone_from(&cluster.0.workload.name);
    deployment.operations = cluster.0.workload.declared_operations();
    deployment
}

pub(super) struct Coverage {
    /// When each role has last started since the boot, on the machine's monotonic clock.
    started_ns: BTreeMap<String, u64>,
    is_first_boot: bool,
}

impl Coverage {
    pub(super) fn new(cluster: &Description, boots: u32) -> Self {
        cluster.goal.iter().for_each(|goal| note_goal(false, &goal.name));
        Self { started_ns: BTreeMap::new(), is_first_boot: boots == 1 }
    }

    /// Called when a server starts. Returns true if that is a restart.
    pub(super) fn note_start(&mut self, role: &str, now_ns: u64) -> bool {
        let is_restart = self.started_ns.insert(role.to_owned(), now_ns).is_some() || !self.is_first_boot;
        count_feature(is_restart, RESTART);
        is_restart
    }
}

impl Host {
    /// Called with each notice of the kernel.
    pub(super) fn note_coverage(&self, notice: &Notice) {
        let (Notice::Line { job, .. } | Notice::DataName { job, .. }) = notice else { return };
        // The usual set-up is a run of its own, but a first start includes it.
        let service = self.services.iter().find(|service| service.job == Some(*job));
        let Some(service) = service.filter(|_| !self.is_in_first_start()) else { return };
        let cluster = &self.place.cluster.0;
        let meet = |is_met: &dyn Fn(&Goal) -> bool| {
            cluster.goal.iter().filter(|goal| is_met(goal)).for_each(|goal| note_goal(true, &goal.name));
        };
        match notice {
            Notice::Line { text, .. } => meet(&|goal| goal.is_met_by_line(text)),
            Notice::DataName { made, held_data, .. } => {
                made.iter().for_each(|path| meet(&|goal| goal.is_met_by_path(path)));
                // A server that starts or shuts down removes lock files, and files that only probe the disk.
                let started_ns = self.coverage.started_ns[&service.role.name];
                let is_at_work = self.kernel.now_ns() > started_ns + cluster.timeout.0 && !service.is_stopping();
                count_feature(*held_data && is_at_work, DROPPED_FILE);
            }
            _ => {}
        }
    }
}
