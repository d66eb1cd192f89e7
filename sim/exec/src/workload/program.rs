//! The user's client program. It reads one call on each line of its standard input, and prints the result as a line of JSON.
//!
//! Each copy asks one server. A machine starts copies as it needs them:
//!
//! | The workload | A call goes to |
//! |---|---|
//! | is `concurrent` | the one copy for its server, which may have any number of calls |
//! | has sessions | the copy of its client. That is replaced if it is busy, or asks another server |
//! | otherwise | any copy that has no call |
//!
//! Clients give calls up, so their number does not bound the busy copies. Beyond a limit, a call waits for a copy.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::{Value, json};
use sim::NodeId;
use sim::subject::servers::{ClientModel, client_model, count_refused_request};
use sim::workload::{self, Action, Call};

use super::watches::Watches;
use super::{Answer, Asked, Command, Ended, Reply, Request, note_in};
use crate::cluster::{Machine, Operation, Workload};
use crate::kernel::{Id, Kernel, Limit};

/// A call waits for a copy for at most so many timeouts. No client waits longer.
const WAIT_IN_TIMEOUTS: u64 = 4;

struct Process {
    /// `None` if the command does not name it.
    server: Option<NodeId>,
    user: User,
    /// Each with its id.
    calls: Vec<(u64, Request)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum User {
    All,
    Any,
    /// `None` stands for the probes of the machine.
    Client(Option<u16>),
    /// It is killed once it has no call.
    Nobody,
}

#[derive(Default)]
pub(crate) struct Programs {
    copies: BTreeMap<Id, Process>,
    /// The calls that wait for a copy, the oldest first. Each has the time at which it is refused.
    waiting: Vec<(u64, Request)>,
    watches: Watches,
    last_id: u64,
}

impl Programs {
    /// Gives `request` to a copy, or lets it wait for one. A call that still waits for the same client is refused.
    pub(crate) fn begin(
        &mut self,
        request: Request,
        machine: Machine<'_>,
        kernel: &mut Kernel,
        ended: &mut Ended,
    ) -> Result<(), Limit> {
        let client_of = |request: &Request| request.id.map(|id| id.client);
        let given_up = self.waiting.extract_if(.., |(_, earlier)| client_of(earlier) == client_of(&request));
        given_up.for_each(|(_, earlier)| refuse(earlier, ended));
        if !self.hand_over(&request, machine, kernel)? {
            match client_model() {
                ClientModel::Early => refuse(request, ended),
                ClientModel::Racing => {
                    self.waiting.push((kernel.now_ns() + WAIT_IN_TIMEOUTS * machine.cluster.timeout.0, request));
                }
            }
        }
        Ok(())
    }

    /// Returns false if all copies are busy.
    fn hand_over(&mut self, request: &Request, machine: Machine<'_>, kernel: &mut Kernel) -> Result<bool, Limit> {
        let workload = &machine.cluster.workload;
        let Some(job) = self.choose_copy(request, machine, kernel)? else { return Ok(false) };
        self.last_id += 1;
        let (id, client) = (self.last_id, request.id.map_or(0, |id| u32::from(id.client) + 1));
        let members = match &request.asked {
            Asked::Call(call @ Call { action: Action::Poll { .. }, .. }) if workload.watch => {
                self.watches.poll((request, call), (job, id), machine.cluster.timeout.0, kernel);
                return Ok(true);
            }
            Asked::Call(call) if request.asked.on_register().is_none() => sim::__private::json_members(call),
            Asked::Ping => r#""f":"ping""#.to_owned(),
            _ => members_of(request.command(), workload),
        };
        // Programs for plain registers may rely on having no other keys.
        let has_id = workload.concurrent || workload.calls().is_some();
        kernel.feed(
            job,
            &if has_id { format!(r#"{{"id":{id},"client":{client},{members}}}"#) } else { format!("{{{members}}}") },
        );
        self.copies.entry(job).and_modify(|copy| copy.calls.push((id, request.clone())));
        Ok(true)
    }

    /// The server of the watch that `call` would continue, if its copy runs regardless of other calls.
    pub(crate) fn watched_server(&self, call: &Call) -> Option<NodeId> {
        self.copies.get(&self.watches.continued_by(call)?).filter(|copy| copy.user == User::All)?.server
    }

    fn choose_copy(
        &mut self,
        request: &Request,
        machine: Machine<'_>,
        kernel: &mut Kernel,
    ) -> Result<Option<Id>, Limit> {
        let workload = &machine.cluster.workload;
        let server = workload.names_server().then_some(request.server);
        let user = match workload.calls() {
            _ if workload.concurrent => User::All,
            Some(calls) if calls.has_sessions() => User::Client(request.id.map(|id| id.client)),
            _ => User::Any,
        };
        let mut fitting = self.copies.iter().filter(|(_, copy)| (copy.server, copy.user) == (server, user));
        let count = fitting.clone().count();
        if let Some((job, _)) = fitting.find(|(_, copy)| copy.calls.is_empty() || user == User::All) {
            return Ok(Some(*job));
        }
        // One more than there are clients, for probes.
        if count > workload.clients().into() {
            return Ok(None);
        }
        let replaced = self.copies.values_mut().filter(|copy| copy.user == user && matches!(user, User::Client(_)));
        replaced.for_each(|copy| copy.user = User::Nobody);
        let command = workload.command.as_deref().unwrap_or_default();
        let (command, environment) = Machine { server: request.server, ..machine }.command(command).map_err(Limit)?;
        let job = kernel.spawn(&command, &environment)?;
        self.copies.insert(job, Process { server, user, calls: Vec::new() });
        Ok(Some(job))
    }

    /// Takes a line that a copy has printed. Returns false if it is no JSON object, and so only text.
    pub(crate) fn take(&mut self, job: Id, line: &str, workload: &Workload, ended: &mut Ended) -> Result<bool, String> {
        let line = &*without_surrogates(line);
        let (Ok(result @ Value::Object(_)), Some(copy)) = (serde_json::from_str(line), self.copies.get_mut(&job))
        else {
            return Ok(false);
        };
        let has_ids = workload.concurrent || workload.watch;
        let place = match result["id"].as_u64().filter(|id| has_ids && (1..=self.last_id).contains(id)) {
            Some(id) => match copy.calls.iter().position(|(open, _)| *open == id) {
                Some(place) => place,
                // It is for a watch, or it is late.
                None => return self.watches.take(id, &result, line).map(|()| true),
            },
            None if has_ids => {
                return Err(format!("the client program prints a line without the \"id\" of a call: {line:.200}"));
            }
            None if copy.calls.is_empty() => {
                return Err(format!("the client program prints a result without a call: {line:.200}"));
            }
            None => 0,
        };
        let (_, request) = copy.calls.remove(place);
        let reply = reply_in((&result, line), &request.asked, workload).map_err(|problem| {
            format!("the client program answers `{:?}` with {line:.200}; {problem}", request.asked)
        })?;
        ended.push((Request { note: note_in(&result), ..request }, reply));
        Ok(true)
    }

    /// Gives up the calls that have taken too long. Kills their copies, unless those serve other calls too. Then gives
    /// waiting calls to the free copies.
    pub(crate) fn advance(
        &mut self,
        machine: Machine<'_>,
        kernel: &mut Kernel,
        ended: &mut Ended,
    ) -> Result<(), Limit> {
        let now_ns = kernel.now_ns();
        for copy in self.copies.values_mut() {
            for (_, request) in copy.calls.extract_if(.., |(_, request)| request.until_ns <= now_ns) {
                ended.push((request, Reply::NO_RESULT));
                copy.user = if copy.user == User::All { User::All } else { User::Nobody };
            }
        }
        for (job, _) in self.copies.extract_if(.., |_, copy| copy.user == User::Nobody && copy.calls.is_empty()) {
            kernel.signal_job(job, libc::SIGKILL)?;
        }
        for (until_ns, request) in std::mem::take(&mut self.waiting) {
            if until_ns <= now_ns {
                refuse(request, ended);
            } else if !self.hand_over(&request, machine, kernel)? {
                self.waiting.push((until_ns, request));
            }
        }
        self.watches.advance(now_ns, ended);
        Ok(())
    }

    /// Kills all copies. Their calls never end.
    pub(crate) fn kill_all(&mut self, kernel: &mut Kernel) -> Result<(), Limit> {
        self.waiting.clear();
        std::mem::take(&mut self.copies).into_keys().try_for_each(|job| kernel.signal_job(job, libc::SIGKILL))
    }

    /// True if `job` is a copy that should be running.
    pub(crate) fn has(&self, job: Id) -> bool {
        self.copies.contains_key(&job)
    }

    pub(crate) fn deadline_ns(&self) -> Option<u64> {
        let calls = self.copies.values().flat_map(|copy| &copy.calls);
        let of_waiting = self.waiting.iter().map(|(until_ns, _)| *until_ns);
        calls.map(|(_, request)| request.until_ns).chain(of_waiting).chain(self.watches.deadline_ns()).min()
    }
}

/// Ends a request that no copy has got.
fn refuse(request: Request, ended: &mut Ended) {
    if request.id.is_some() {
        count_refused_request();
    }
    ended.push((request, Reply::Silence { why: "all copies of the client program are busy", was_sent: false }));
}

/// Python prints half a UTF-16 pair for a byte that is no UTF-8, and `serde_json` refuses that. In such a line, each half becomes a
/// question mark. Only texts for people can have them, since keys and values are ASCII.
fn without_surrogates(line: &str) -> Cow<'_, str> {
    if !line.contains("\\u") || serde_json::from_str::<Value>(line).is_ok() {
        return line.into();
    }
    let (mut text, mut rest) = (String::new(), line);
    while let Some((before, after)) = rest.split_once('\\') {
        let code = after.strip_prefix('u').and_then(|digits| u16::from_str_radix(digits.get(..4)?, 16).ok());
        let (escape, count) = match code {
            Some(0xd800..=0xdfff) => ("?", 5),
            _ if after.starts_with('\\') => ("\\\\", 1),
            _ => ("\\", 0),
        };
        text.extend([before, escape]);
        rest = &after[count..];
    }
    (text + rest).into()
}

/// The members of the JSON object for a call on a register.
fn members_of(command: Command, workload: &Workload) -> String {
    let text = |name| command.text_of(name, workload);
    let call = match command.operation {
        Operation::Get => json!({"f": "get", "key": text("key")}),
        Operation::Delete => json!({"f": "delete", "key": text("key")}),
        Operation::Put => json!({"f": "put", "key": text("key"), "value": text("value")}),
        Operation::Cas => json!({"f": "cas", "key": text("key"), "expected": text("expected"), "value": text("value")}),
    };
    call.to_string().trim_matches(['{', '}']).to_owned()
}

/// An error says what is wrong with the result.
fn reply_in((result, line): (&Value, &str), asked: &Asked, workload: &Workload) -> Result<Reply, String> {
    let (kind, operation) =
        (result["type"].as_str().unwrap_or_default(), asked.on_register().map(|command| command.operation));
    Ok(Reply::Done(match (kind, operation, asked) {
        ("fail" | "info", ..) => return Ok(Reply::Error { text: line.to_owned(), is_definite: kind == "fail" }),
        ("ok", Some(Operation::Get), _) => match result.get("value") {
            Some(Value::Null) => Answer::Found(None),
            Some(Value::String(value)) => Answer::found(value.as_bytes(), workload),
            Some(number @ Value::Number(_)) => Answer::found(number.to_string().as_bytes(), workload),
            _ => return Err("a get needs a \"value\": a text, a number or null".to_owned()),
        },
        ("ok", Some(_), _) => Answer::Written,
        ("mismatch", Some(Operation::Cas), _) => Answer::Mismatch,
        ("ok", _, Asked::Call(call)) => Answer::Reply(sim::__private::read_reply(call, line)?),
        ("ok", ..) => Answer::Reply(workload::Reply::Done),
        ("busy", _, Asked::Call(Call { action: Action::Acquire { .. }, .. })) => Answer::Reply(workload::Reply::Busy),
        _ => {
            return Err(
                "\"type\" must be ok, fail or info; a cas may also end with mismatch, and an acquire with busy"
                    .to_owned(),
            );
        }
    }))
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_escapes_of_surrogates_are_replaced() {
        assert_eq!(super::without_surrogates(r#""a\udcff \\udcff \u00e9\n\ud"#), r#""a? \\udcff \u00e9\n\ud"#);
    }

    #[test]
    fn a_line_with_whole_pairs_stays_as_it_is() {
        let line = r#"{"note": "\ud83d\ude00"}"#;
        assert_eq!(super::without_surrogates(line), line);
    }
}
