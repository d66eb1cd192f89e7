//! One client's connection: carries out its commands in their order.
//!
//! Commands on keys that arrive together become one transaction. The next one begins when that has ended. So a retry cannot
//! change their order. Scripts that arrive together become one [`Sequence`], with the small commands between them.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes as Wire;

use super::backlog::Backlog;
use super::batch::Sequence;
use super::catalogue::LocalCall;
use super::intake::{Intake, Received};
use super::memory::Memory;
use super::multi::{Multi, Queued};
use super::operations::{self, Said};
use super::profile::Profile;
use super::replies::Replies;
use super::{AHEAD, Clients, Closed, Reason};
use crate::Bytes;
use crate::client::PROTECTED;
use crate::replica::Task;
use crate::server::scripts::{Job, Step};
use crate::server::transport::Stream;
use crate::transaction::{Call, Reply, Transaction, Watch, table};
use kvstore_core::limit_kind::LimitKind;

/// A longer command between two scripts runs on its own, so that no limit of scripts applies to it.
const SMALL_CALL: usize = 4 << 10;

pub(super) struct Connection {
    server: Clients,
    profile: Profile,
    intake: Intake,
    replies: Replies,
    multi: Multi,
    /// The commands that wait to be carried out together: `scripts` and then `calls`, or else `operations`.
    scripts: Vec<Job>,
    calls: Vec<Call>,
    operations: Vec<Task>,
}

/// A known command with the right number of arguments.
enum Parsed {
    Call(Call),
    Operation(Task),
    Local(LocalCall),
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.server.metrics.open_clients.dec();
    }
}

impl Connection {
    pub(super) fn new(server: Clients, id: u64, stream: Stream, address: SocketAddr, memory: &Arc<Memory>) -> Self {
        let local_address = stream.socket().local_addr().unwrap_or(address);
        let profile = Profile::new(id, address, local_address, server.security.clone());
        let (input, output) = tokio::io::split(stream);
        let backlog = Backlog::shared(input);
        let metrics = server.metrics.clone();
        metrics.open_clients.inc();
        Self {
            server,
            // The memory for reading ahead is shared, so it is not for strangers.
            replies: Replies::new(output, profile.is_authenticated.then(|| backlog.clone()), memory.clone(), metrics),
            profile,
            intake: Intake::new(backlog, memory.clone()),
            multi: Multi::default(),
            scripts: Vec::new(),
            calls: Vec::new(),
            operations: Vec::new(),
        }
    }

    pub(super) fn is_authenticated(&self) -> bool {
        self.profile.is_authenticated
    }

    /// Serves the client until `is_done` holds between two commands, or the connection ends.
    pub(super) async fn serve_until(&mut self, is_done: fn(&Self) -> bool) -> Result<(), Closed> {
        let refusal = loop {
            if is_done(self) {
                return Ok(());
            }
            let (commands, refusal) = match self.is_authenticated() {
                true => self.intake.gather().await,
                false => self.intake.split(AHEAD),
            };
            let has_more = commands.len() == AHEAD;
            for command in commands {
                self.take(command).await?;
            }
            self.run_waiting().await?;
            if let Some(refusal) = refusal {
                break refusal.into();
            }
            self.replies.flush().await?;
            self.intake.release();
            if !has_more && !is_done(self) {
                if !self.is_authenticated() && self.intake.needs_shared_memory() {
                    break Reason::over(LimitKind::Unauthenticated, "Protocol error: unauthenticated bulk length");
                }
                match self.intake.read().await {
                    Err(Closed::Refused(reason)) => break reason,
                    read => read?,
                }
            }
        };
        self.refuse(&refusal).await?;
        self.intake.discard_rest().await;
        Err(Closed::ByClient)
    }

    /// Refuses the client as soon as it sends anything. So a probe of the port causes no warning.
    pub(super) async fn deny(&mut self) -> Result<(), Closed> {
        self.intake.read().await?;
        self.server.note_refusal(self.profile.address, PROTECTED);
        self.replies.send(Reply::error(format!("DENIED {PROTECTED}"))).await?;
        self.replies.finish().await?;
        self.intake.discard_rest().await;
        Err(Closed::ByClient)
    }

    /// Tells the client and the operator why nothing follows.
    pub(super) async fn refuse(&mut self, reason: &Reason) -> Result<(), Closed> {
        self.server.note_refusal(self.profile.address, &reason.text);
        self.replies.send(reason.to_reply()).await?;
        self.replies.finish().await
    }

    /// Answers a command, or adds it to those that wait.
    async fn take(&mut self, command: Received) -> Result<(), Closed> {
        let is_exec = command.as_ref().is_ok_and(|words| words[0].eq_ignore_ascii_case(b"exec"));
        let words = command.map_err(|refusal| Reason::from(refusal).to_reply());
        let words = words.and_then(|words| self.profile.check_access(&words).map(|()| words));
        let reply = match words.and_then(|words| self.parse(&words)) {
            Ok(Parsed::Local(call)) if !self.multi.is_open() && call.is_about_scripts() => {
                match self.server.prepare_script(&call).await {
                    Ok(Step::Done(reply)) | Err(reply) => {
                        self.run_waiting().await?;
                        reply
                    }
                    Ok(script) => return self.add_script(script).await,
                }
            }
            Ok(Parsed::Local(call)) if !self.multi.is_open() || call.is_immediate() => {
                self.run_waiting().await?;
                return self.run_local(&call).await;
            }
            Ok(Parsed::Call(call)) if call.name() == "watch" => {
                self.run_waiting().await?;
                self.watch(call).await.unwrap_or_else(|error| error)
            }
            Ok(Parsed::Local(call)) => self.multi.queue(Queued::Local(call), self.replies.memory()),
            Ok(Parsed::Call(call)) if self.multi.is_open() => {
                self.multi.queue(Queued::Call(call), self.replies.memory())
            }
            Ok(Parsed::Call(call)) => {
                self.run_operations().await?;
                self.calls.push(call);
                return Ok(());
            }
            Ok(Parsed::Operation(call)) => {
                self.run_calls().await?;
                self.operations.push(call);
                return Ok(());
            }
            Err(Reply::Error(error)) if is_exec => {
                self.run_waiting().await?;
                self.multi = Multi::default();
                let reason = error.strip_prefix("ERR ").unwrap_or(&error);
                Reply::error(format!("EXECABORT Transaction discarded because of: {reason}"))
            }
            Err(error) => {
                self.run_waiting().await?;
                self.multi.fail();
                error
            }
        };
        self.replies.send(reply).await
    }

    /// Reads a command. Fails with a redirect too, if this server will not carry it out.
    fn parse(&self, words: &[Wire]) -> Result<Parsed, Reply> {
        let (name, rest) = words.split_first().ok_or_else(Reply::syntax_error)?;
        let arguments: Vec<Bytes> = rest.iter().map(|word| Bytes::from(&**word)).collect();
        if table::find(name).is_some() {
            let call = Call::parse(name, arguments)?;
            self.server.check_leader(!call.writes() && self.profile.reads_here)?;
            return Ok(Parsed::Call(call));
        }
        if !name.get(..3).is_some_and(|prefix| prefix.eq_ignore_ascii_case(b"kv.")) {
            let call = LocalCall::new(name, arguments)?;
            if call.runs_script() {
                self.server.check_leader(self.profile.reads_here)?;
            }
            return Ok(Parsed::Local(call));
        }
        if self.multi.is_open() {
            return Err(Reply::error("ERR Command not allowed inside a transaction"));
        }
        let call = operations::parse(&name[3..], &arguments)?;
        self.server.check_leader(false)?;
        Ok(Parsed::Operation(call))
    }

    async fn add_script(&mut self, script: Step) -> Result<(), Closed> {
        let is_small =
            |call: &Call| call.keys().next().is_some() && call.size_bytes() + call.arguments().len() <= SMALL_CALL;
        if self.scripts.is_empty() || !self.calls.iter().all(is_small) {
            self.run_waiting().await?;
        }
        let steps = self.calls.drain(..).map(Step::Call).chain([script]);
        self.scripts.extend(steps.map(|step| Job::new(Vec::new(), vec![step])));
        Ok(())
    }

    async fn run_scripts(&mut self) -> Result<(), Closed> {
        let mut sequence = Sequence::new(std::mem::take(&mut self.scripts));
        while !sequence.jobs.is_empty() {
            let replies = self.server.answer_scripts(&mut sequence).await;
            self.replies.send_all(replies).await?;
        }
        Ok(())
    }

    async fn run_waiting(&mut self) -> Result<(), Closed> {
        self.run_calls().await?;
        self.run_operations().await
    }

    async fn run_calls(&mut self) -> Result<(), Closed> {
        self.run_scripts().await?;
        if self.calls.is_empty() {
            return Ok(());
        }
        let replies = self.server.run_pipeline(std::mem::take(&mut self.calls)).await;
        self.replies.send_all(replies).await
    }

    async fn run_operations(&mut self) -> Result<(), Closed> {
        if self.operations.is_empty() {
            return Ok(());
        }
        let calls = std::mem::take(&mut self.operations);
        let answered = self.server.operate(&calls).await;
        let memory = self.replies.memory().clone();
        let _held = memory.hold_for_replies(answered.iter().filter_map(Said::value));
        for said in answered {
            match said {
                Said::Reply(reply) => self.replies.send(reply).await?,
                Said::Escaped(prefix, value) => self.replies.send_escaped(prefix, &value).await?,
            }
        }
        Ok(())
    }

    async fn run_local(&mut self, call: &LocalCall) -> Result<(), Closed> {
        let reply = match call.name {
            "exec" => self.exec().await,
            _ => self.answer(call).await,
        };
        self.replies.speaks_resp3 = self.profile.speaks_resp3;
        self.replies.backlog = self.is_authenticated().then(|| self.intake.backlog.clone());
        self.replies.send_all(vec![reply.unwrap_or_else(|error| error)]).await?;
        if call.name == "quit" {
            self.replies.finish().await?;
            return Err(Closed::ByClient);
        }
        Ok(())
    }

    async fn answer(&mut self, call: &LocalCall) -> Result<Reply, Reply> {
        match call.family() {
            "multi" => self.multi.open(),
            "discard" => self.multi.discard(),
            "unwatch" => {
                self.multi = Multi::default();
                Ok(Reply::OK)
            }
            "reset" => {
                self.multi = Multi::default();
                self.profile.reset();
                self.server.waits = true;
                Ok(Reply::status("RESET"))
            }
            "client" if call.name == "client|no-wait" => {
                self.server.waits = false;
                Ok(Reply::OK)
            }
            "cluster" => self.server.describe_cluster(call).await,
            "command" => Ok(call.describe_commands()),
            "info" | "config" | "time" => self.server.describe(call).await,
            _ => self.profile.answer(call, self.server.leadership.borrow().is_leader),
        }
    }

    async fn watch(&mut self, call: Call) -> Result<Reply, Reply> {
        if self.multi.is_open() {
            return Err(Reply::error("ERR WATCH inside MULTI is not allowed"));
        }
        let replies = self.server.transact(Transaction::new(Vec::new(), vec![call.clone()])).await;
        let watches = replies.map(|replies| Watch::from_reply(&call, replies?.first()?));
        let watches = watches.and_then(|watches| watches.ok_or_else(Reply::syntax_error));
        self.multi.watch(&call, watches, self.replies.memory())
    }

    async fn exec(&mut self) -> Result<Reply, Reply> {
        let Some(block) = self.multi.close()? else { return Ok(Reply::NilArray) };
        let replies = match block.local.iter().any(|(_, call)| call.is_about_scripts()) {
            true => self.server.transact_with_scripts(&block).await?,
            false => self.server.transact(block.transaction).await?,
        };
        let Some(replies) = replies else { return Ok(Reply::NilArray) };
        let (mut of_keys, mut all) = (replies.into_iter(), Vec::new());
        for (position, call) in block.local.iter().filter(|(_, call)| !call.is_about_scripts()) {
            all.extend(of_keys.by_ref().take(position - all.len()));
            all.push(self.answer(call).await.unwrap_or_else(|error| error));
        }
        all.extend(of_keys);
        Ok(Reply::Array(all))
    }
}
