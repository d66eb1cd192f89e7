//! Counts what the servers of a machine have done, so that a campaign can say what it has not tested.

use std::collections::{BTreeMap, BTreeSet};

use sim::subject::servers::note_goal;
use sim::subject::{Deployment, sometimes_named};
use sim::workload::{Action, Reply};
use sim::{NodeId, count_feature};

use super::host::Host;
use crate::cluster::{Cluster, Description, Goal, Operation, Protocol, Workload};
use crate::kernel::Notice;
use crate::workload::{Answer, Asked, Request};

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
    (CAS_DONE, Some(CAS_TRIED), "no compare-and-set changed a value. To see the replies, replay with --trace full"),
    (DELETE_DONE, Some(DELETE_TRIED), "no delete succeeded. To see the replies, replay with --trace full"),
    (
        NO_FEATURE,
        Some(EMPTY_WITHOUT_LENGTH),
        "some replies to a get had neither a body nor a length. They were not checked, since a server that is killed \
         after the head sends the same bytes. They may hide lost values: send Content-Length",
    ),
];

/// A lost message or a change of leader can fail a single request. It does not pick the same kind so often in a row.
const FAILURES_OF_A_BROKEN_KIND: u32 = 3;

/// Demands that each kind of request succeeds in some run. One that always fails would fit any history.
///
/// A short campaign of a correct server may have no successful compare-and-set either, since few expect the right
/// value. So the demand begins only when a server singles a kind out: it keeps failing that, and serves all others.
#[derive(Default)]
pub(super) struct Outcomes(BTreeMap<NodeId, OfServer>);

/// How the requests from this machine to one server have ended.
#[derive(Default)]
struct OfServer {
    has_served_last: bool,
    /// The kinds that have succeeded.
    working: BTreeSet<&'static str>,
    /// For each other kind, its failures directly after a served request, since a working kind has last failed.
    failures: BTreeMap<&'static str, u32>,
}

impl OfServer {
    /// Returns true if this failure shows that the server singles `kind` out.
    fn note_failure(&mut self, kind: &'static str) -> bool {
        let has_served_last = std::mem::take(&mut self.has_served_last);
        if self.working.contains(kind) {
            self.failures.clear();
            return false;
        }
        let count = self.failures.entry(kind).or_default();
        *count += u32::from(has_served_last);
        *count >= FAILURES_OF_A_BROKEN_KIND
    }
}

impl Outcomes {
    /// Called when the request of a client has ended. It has no `answer` if it has failed.
    pub(super) fn note(
        &mut self,
        Request { asked, server, .. }: &Request,
        answer: Option<&Answer>,
        workload: &Workload,
    ) {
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
        let (kind, server) = (kind_of(asked), self.0.entry(*server).or_default());
        let has_succeeded = match answer {
            // These are right if the state is so, and the checkers see to that.
            Some(Answer::Mismatch | Answer::Reply(Reply::Busy)) => return server.has_served_last = true,
            None | Some(Answer::Accepted | Answer::Reply(Reply::Failed)) => false,
            Some(_) => true,
        };
        if has_succeeded {
            server.has_served_last = true;
            server.working.insert(kind);
        } else if !server.note_failure(kind) {
            return;
        }
        let owner = workload.name.as_ref().map_or("the workload".to_owned(), |name| format!("the workload {name}"));
        sometimes_named(has_succeeded, &format!("a successful {kind} of {owner}"));
    }
}

/// The name that the client protocol has for it.
fn kind_of(asked: &Asked) -> &'static str {
    match (asked.on_register().map(|command| command.operation), asked.call().map(|call| &call.action)) {
        (Some(Operation::Get), _) => "get",
        (Some(Operation::Put), _) => "put",
        (Some(Operation::Cas), _) => "cas",
        (Some(Operation::Delete), _) => "delete",
        (_, Some(Action::Add { .. })) => "add",
        (_, Some(Action::Read)) => "read",
        (_, Some(Action::Append { .. })) => "append",
        (_, Some(Action::Poll { .. })) => "poll",
        (_, Some(Action::Enqueue { .. })) => "enqueue",
        (_, Some(Action::Dequeue)) => "dequeue",
        (_, Some(Action::Transaction(_))) => "txn",
        (_, Some(Action::Acquire { .. })) => "acquire",
        (_, Some(Action::Release { .. })) => "release",
        _ => "call",
    }
}

/// The deployment of `cluster`, with the features that its campaigns should have.
pub(super) fn deployment(cluster: &Cluster) -> Deployment {
    let mut deployment = cluster.deployment();
    deployment.expected = EXPECTED;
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

#[cfg(test)]
mod tests {
    use super::OfServer;

    #[test]
    fn an_outage_singles_no_kind_out() {
        // A dot is a get that succeeds. A letter is a get, a cas or a delete that fails.
        for (requests, is_broken) in
            [(".c.c.c", true), (".c.d.cd.c", true), (".cccccc.", false), (".c.cg.c.gc", false), (".g.g.g", false)]
        {
            let (mut server, mut has_blamed) = (OfServer { working: ["g"].into(), ..OfServer::default() }, false);
            for kind in requests.split_inclusive(|_| true) {
                server.has_served_last |= kind == ".";
                has_blamed |= kind != "." && server.note_failure(kind);
            }
            assert_eq!(has_blamed, is_broken, "{requests}");
        }
    }
}
