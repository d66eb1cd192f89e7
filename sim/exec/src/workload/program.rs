//! The user's client program. It reads one call on each line of its standard input, and prints the result as a line of JSON.
//!
//! Each copy has one call at a time, and asks one server. A machine starts copies as it needs them.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sim::NodeId;

use super::{Answer, Ended, Reply, Request};
use crate::cluster::{Machine, Operation, Workload};
use crate::kernel::{Id, Kernel, Limit};

#[derive(Default)]
pub(crate) struct Programs {
    /// The copies that run, each with its call and its server. That is `None` if the command does not name it.
    jobs: BTreeMap<Id, (Option<Request>, Option<NodeId>)>,
}

impl Programs {
    /// Returns false if all copies are busy.
    pub(crate) fn begin(&mut self, request: Request, machine: Machine<'_>, kernel: &mut Kernel) -> Result<bool, Limit> {
        let workload = &machine.cluster.workload;
        let command = workload.command.as_deref().unwrap_or_default();
        let server = command.contains("{server}").then_some(request.server);
        let copies = || self.jobs.iter().filter(|(_, (_, its_server))| *its_server == server);
        let job = match copies().find(|(_, (call, _))| call.is_none()) {
            Some((job, _)) => *job,
            // One more than there are clients, for probes.
            None if copies().count() > workload.clients.into() => return Ok(false),
            None => {
                let (command, environment) =
                    Machine { server: request.server, ..machine }.command(command).map_err(Limit)?;
                kernel.spawn(&command, &environment)?
            }
        };
        let text = |name| request.command.text_of(name, workload);
        let call = match request.command.operation {
            Operation::Get => json!({"f": "get", "key": text("key")}),
            Operation::Put => json!({"f": "put", "key": text("key"), "value": text("value")}),
            Operation::Cas => {
                json!({"f": "cas", "key": text("key"), "expected": text("expected"), "value": text("value")})
            }
        };
        kernel.feed(job, &call.to_string());
        self.jobs.insert(job, (Some(request), server));
        Ok(true)
    }

    /// Takes a line that a copy has printed. Returns false if it is no JSON object, and so only text.
    pub(crate) fn take(&mut self, job: Id, line: &str, workload: &Workload, ended: &mut Ended) -> Result<bool, String> {
        let (Ok(result @ Value::Object(_)), Some((call, _))) = (serde_json::from_str(line), self.jobs.get_mut(&job))
        else {
            return Ok(false);
        };
        let request =
            call.take().ok_or_else(|| format!("the client program prints a result without a call: {line:.200}"))?;
        let reply = match (result["type"].as_str(), request.command.operation, result.get("value")) {
            (Some("ok"), Operation::Get, Some(Value::Null)) => Reply::Done(Answer::Found(None)),
            (Some("ok"), Operation::Get, Some(Value::String(value))) => {
                Reply::Done(Answer::found(value.as_bytes(), workload))
            }
            (Some("ok"), Operation::Get, Some(number @ Value::Number(_))) => {
                Reply::Done(Answer::found(number.to_string().as_bytes(), workload))
            }
            (Some("ok"), Operation::Put | Operation::Cas, _) => Reply::Done(Answer::Written),
            (Some("mismatch"), Operation::Cas, _) => Reply::Done(Answer::Mismatch),
            (Some(kind @ ("fail" | "info")), ..) => Reply::Error { text: line.to_owned(), is_definite: kind == "fail" },
            _ => {
                let command = request.command;
                return Err(format!(
                    "the client program answers `{command:?}` with {line:.200}; \"type\" must be ok (for a get, with a \"value\"), fail, info, or for a cas mismatch"
                ));
            }
        };
        ended.push((request, reply));
        Ok(true)
    }

    /// Kills the copies whose call has taken too long.
    pub(crate) fn advance(&mut self, kernel: &mut Kernel, ended: &mut Ended) -> Result<(), Limit> {
        let now_ns = kernel.now_ns();
        for (job, (call, _)) in
            self.jobs.extract_if(.., |_, (call, _)| call.is_some_and(|request| request.until_ns <= now_ns))
        {
            kernel.signal_job(job, libc::SIGKILL)?;
            ended.extend(call.map(|request| {
                (request, Reply::Silence { why: "the client program has printed no result in time", was_sent: true })
            }));
        }
        Ok(())
    }

    /// Kills all copies. Their calls never end.
    pub(crate) fn kill_all(&mut self, kernel: &mut Kernel) -> Result<(), Limit> {
        std::mem::take(&mut self.jobs).into_keys().try_for_each(|job| kernel.signal_job(job, libc::SIGKILL))
    }

    /// True if `job` is a copy that should be running.
    pub(crate) fn has(&self, job: Id) -> bool {
        self.jobs.contains_key(&job)
    }

    pub(crate) fn deadline_ns(&self) -> Option<u64> {
        self.jobs.values().filter_map(|(call, _)| *call).map(|request| request.until_ns).min()
    }
}
