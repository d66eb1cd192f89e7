//! The host of a driver in the simulator.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Debug};
use std::sync::Arc;

use raft_core::driver::{Action, Driver, Error, Event, Reply, Request, Storage};
use raft_core::{FlowStatus, Input as CoreInput, LogIndex, Message, Payload, ProposalId, RoleName, Status, Time};
use sim::checkers::{
    About, CHANGES_END, HUNG_DISKS, LATER_TERMS, LEADER_DUTIES, MEMBERS_SERVE, SPLIT_VOTES, STRANDED_REQUESTS,
};
use sim::engine::Fingerprint;
use sim::linearizability::{Access, Op, Outcome, Verb, Verdict};
use sim::plan::Operation;
use sim::subject::{
    ChangeOutcome, Claim, LeadershipMessage, LogEntry, Membership, NodeSet, Observation, RequestId, Role, Silence,
    TermAndVote,
};
use sim::{Choice, Input, NodeId, Options, Outputs, Response, Setup, Subject};

use crate::changes::Summary;
use crate::disk::{Disk, Write};
use crate::log::{LogCopy, command_digest, identify};
use crate::members::{changes_between, core_id, membership, sim_id};
use crate::settings::{nanos, timeouts_ns};
use crate::{AnswerOf, Application, CommandOf, RequestOf, Settings, StorageOf, messages};

/// The sizes that come down to 0 in an idle cluster.
const WORK_IN_PROGRESS: [&str; 3] =
    ["leadership transfers", "uncommitted bytes", "followers that have all entries, and something in flight"];

/// What an application can leave out without breaking a rule. A test warns if no run has it.
enum Feature {
    Snapshots,
    Members,
}

/// By [`Feature`].
pub(crate) const FEATURES: &[&str] = &["a snapshot is sent", "a change of members is done"];

/// A server of the application `A`, as the simulator runs it.
pub struct Node<A: Application> {
    driver: A::Driver,
    /// A copy of its disk, which a subject can read only at its start.
    storage: StorageOf<A>,
    unfinished: VecDeque<<StorageOf<A> as Storage<CommandOf<A>>>::Write>,
    /// The core at the last step that has started a write.
    written: Summary,
    /// Empty between steps.
    actions: Vec<Action<A::Driver>>,
    /// By the id that the driver knows.
    callers: BTreeMap<u64, Caller>,
    last_id: u64,
    /// The log of the core at the last observation.
    log: LogCopy,
    /// The members of the core at that time, in both types.
    members: (Arc<raft_core::Membership>, Membership),
    is_sticky: bool,
    promotes: bool,
}

/// Who waits for a reply.
enum Caller {
    Client {
        id: RequestId,
        has_access: bool,
    },
    /// The core reports the first entry of a change. A joint configuration or a promotion needs further ones.
    Operator {
        is_one_entry: bool,
    },
}

/// A request, and what the checkers must know of it.
#[derive(Clone)]
pub struct Drawn<R> {
    request: R,
    digest: u64,
    is_confirmed_read: bool,
}

impl<R: Debug> Debug for Drawn<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.request.fmt(f)
    }
}

/// An answer, and whether its request has an [`Application::access`].
#[derive(Clone)]
pub struct Answered<A> {
    answer: A,
    has_access: bool,
}

impl<A: Debug> Debug for Answered<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.answer.fmt(f)
    }
}

impl<A: Application> Debug for Node<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Node").field(&self.driver.raft().status()).finish()
    }
}

impl<A: Application> Node<A> {
    /// The server itself.
    pub fn driver(&self) -> &A::Driver {
        &self.driver
    }

    fn try_step(&mut self, now: Time, input: Input<Self>, out: &mut impl Outputs<Self>) -> Result<(), Error> {
        let event = self.event(input, out)?;
        self.driver.handle(now, event, &self.storage, &mut self.actions)?;
        self.actions.reverse();
        let mut changes = None;
        while let Some(action) = self.actions.pop() {
            match action {
                Action::Send(to, Message::InstallSnapshot(part)) if part.snapshot.size > A::SNAPSHOT_BYTES => {
                    let (to, size) = (sim_id(to), part.snapshot.size);
                    return Err(
                        format!("its snapshot for {to} has {size} bytes: raise Application::SNAPSHOT_BYTES").into()
                    );
                }
                Action::Send(to, message) => {
                    if matches!(message, Message::InstallSnapshot(_)) {
                        out.exercised(Feature::Snapshots as u8);
                    }
                    out.send(sim_id(to), message);
                }
                Action::Write(write) => {
                    self.unfinished.push_back(write.clone());
                    let changes = *changes.get_or_insert_with(|| self.written.update(self.driver.raft()));
                    out.write(Write::new(write, changes));
                }
                Action::Reply(id, reply) => self.reply(id, reply, out)?,
                _ => return Err("it asks for an action that this version of sim-raft-core does not know".into()),
            }
        }
        Ok(())
    }

    fn event(&mut self, input: Input<Self>, out: &mut impl Outputs<Self>) -> Result<Event<A::Driver>, Error> {
        Ok(match input {
            Input::Receive { from, message } => {
                if let Some(term) = messages::binding_term(&message, self.is_sticky) {
                    out.hears_term(term);
                }
                Event::Input(CoreInput::Receive { from: core_id(from), message })
            }
            Input::Request { id, command } => {
                let has_access = A::access(&command.request).is_some();
                Event::Request(self.open(Caller::Client { id, has_access }), command.request)
            }
            Input::Operate { operation: Operation::ChangeMembership { voters, learners } } => {
                let (now, goal) =
                    (self.driver.raft().membership(), Membership { voters, learners, ..Membership::default() });
                let changes = changes_between(now, voters, learners, self.promotes);
                let is_one_entry = now.changed(&changes).is_ok_and(|next| membership(&next) == goal);
                let id = ProposalId(self.open(Caller::Operator { is_one_entry }));
                Event::Input(CoreInput::ChangeMembership { id, changes })
            }
            Input::Operate { operation: Operation::TransferLeadership { to } } => {
                out.end_operation();
                Event::Input(CoreInput::TransferLeadership { to: core_id(to) })
            }
            Input::Written => {
                self.storage.write(&self.unfinished.pop_front().expect("only a write that was started ends"))?;
                Event::Written
            }
            Input::DeadlineReached => Event::Input(CoreInput::DeadlineReached),
        })
    }

    fn open(&mut self, caller: Caller) -> u64 {
        self.last_id += 1;
        self.callers.insert(self.last_id, caller);
        self.last_id
    }

    fn reply(&mut self, id: u64, reply: Reply<AnswerOf<A>>, out: &mut impl Outputs<Self>) -> Result<(), Error> {
        let caller =
            self.callers.remove(&id).ok_or_else(|| format!("it replies to request {id}, which is not open"))?;
        if let (Caller::Operator { .. }, Reply::Done(_)) = (&caller, &reply) {
            out.exercised(Feature::Members as u8);
        }
        match (caller, reply) {
            (Caller::Client { id, has_access }, Reply::Done(answer)) => {
                out.respond(id, Response::Done { answer: Answered { answer, has_access }, index: None });
            }
            (Caller::Client { id, .. }, Reply::NotLeader(leader)) => {
                out.respond(id, Response::NotLeader { leader: leader.map(sim_id) });
            }
            (Caller::Client { id, .. }, Reply::NoEffect) => out.respond(id, Response::NoEffect),
            (Caller::Client { id, .. }, _) => out.give_up(id),
            (Caller::Operator { is_one_entry: true }, Reply::Done(_)) => out.end_change(ChangeOutcome::Done),
            (Caller::Operator { .. }, Reply::Unknown) => out.end_change(ChangeOutcome::Unknown),
            (Caller::Operator { .. }, _) => out.end_operation(),
        }
        Ok(())
    }

    /// A slow state machine can be behind the log, and a durable one ahead of its core. The checkers allow neither.
    fn shown_applied(&self) -> LogIndex {
        let raft = self.driver.raft();
        A::applied(&self.driver).max(raft.log().base().index).min(raft.last_applied())
    }

    /// Returns the first index at which the log of the core has changed.
    fn follow_log(&mut self) -> Option<u64> {
        let log = self.driver.raft().log();
        let base = log.base().index;
        self.log.follow(base.0, log.slice(base.next()..=log.last_index()))
    }
}

impl<A: Application> Subject for Node<A> {
    type Settings = Settings;
    type Message = Message<CommandOf<A>>;
    type Command = Drawn<RequestOf<A>>;
    type Answer = Answered<AnswerOf<A>>;
    type Disk = Disk<StorageOf<A>, CommandOf<A>>;

    const NAME: &'static str = A::NAME;
    const MESSAGE_KINDS: &'static [&'static str] = Message::<()>::KINDS;
    const FEATURES: &'static [&'static str] = FEATURES;
    const CHECKERS: &'static [About] =
        &[CHANGES_END, HUNG_DISKS, LATER_TERMS, LEADER_DUTIES, MEMBERS_SERVE, SPLIT_VOTES, STRANDED_REQUESTS];
    const OPTIONS: Options = Options::new()
        .empty_when_idle(&WORK_IN_PROGRESS)
        .keeps_next_above_match()
        .outpaces_stale_voters()
        .applies_only_durable()
        .ends_requests()
        .with_limits()
        .leads_only_by_durable_votes()
        .only_members_campaign()
        .paced()
        .progresses_under_load()
        .reads_when_idle();

    fn start(mut setup: Setup<'_, Settings>, disk: &Self::Disk) -> Result<Self, String> {
        let voters = setup.members.iter().filter(|_| setup.members.contains(setup.node)).map(core_id).collect();
        let mut config = setup.settings.config::<A>(setup.node);
        (config.id, config.voters, config.learners) = (core_id(setup.node), voters, Vec::new());
        let (now, seed) = (Time(setup.now_ns), setup.jitter.below(u64::MAX));
        let driver = A::Driver::start(&config, &disk.storage, now, seed).map_err(|error| error.to_string())?;
        // The checkers would hold the core to rules that it does not have.
        if !driver.raft().has_config(&config) {
            return Err("Driver::start has changed its Config: make that change in Application::config too".to_owned());
        }
        let mut node = Self {
            written: Summary::of(driver.raft()),
            driver,
            storage: disk.storage.clone(),
            unfinished: VecDeque::new(),
            actions: Vec::new(),
            callers: BTreeMap::new(),
            last_id: 0,
            log: LogCopy::default(),
            members: Default::default(),
            is_sticky: config.check_quorum,
            promotes: setup.settings.promotes,
        };
        node.follow_log();
        Ok(node)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        // Instant writes let steps share an observation. The checkers must see an entry before it is compacted.
        if self.driver.raft().last_applied().0 > self.log.last_index() {
            out.show(self);
        }
        if let Err(error) = self.try_step(Time(now_ns), input, out) {
            out.stop(error.to_string());
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.driver.deadline().map(|time| time.0)
    }

    // ---- The state ----

    fn observe(&mut self) -> Option<Observation> {
        let (log_changed_from, raft) = (self.follow_log(), self.driver.raft());
        if !Arc::ptr_eq(&self.members.0, raft.membership()) {
            self.members = (raft.membership().clone(), membership(raft.membership()));
        }
        Some(Observation {
            term_and_vote: TermAndVote { term: raft.term().0, voted_for: raft.voted_for().map(sim_id) },
            role: match raft.role() {
                RoleName::Follower => Role::Follower,
                RoleName::PreCandidate => Role::PreCandidate,
                RoleName::Candidate => Role::Candidate,
                RoleName::Leader => Role::Leader,
            },
            commit_index: raft.commit_index().0,
            applied_index: self.shown_applied().0,
            applied: None,
            last_index: self.log.last_index(),
            log_changed_from,
            snapshot_index: self.log.base,
            membership: Some(self.members.1),
        })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.driver.raft().log().entry(LogIndex(index)).map(identify)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        match &self.driver.raft().log().entry(LogIndex(index))?.payload {
            Payload::Membership(members) => Some(membership(members)),
            Payload::Noop | Payload::Command(_) => None,
        }
    }

    fn snapshot_term(&self) -> Option<u64> {
        Some(self.driver.raft().log().base().term.0)
    }

    fn state_digest(&self) -> Option<u64> {
        A::state(&self.driver).filter(|_| A::applied(&self.driver) == self.shown_applied()).map(Fingerprint::of)
    }

    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        let followers = self.driver.raft().progress();
        followers.map(|(id, progress)| (sim_id(id), progress.match_index().0, progress.next_index().0))
    }

    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        self.driver.raft().lease_vouchers(Time(now_ns)).into_iter().map(sim_id).collect()
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        work_in_progress(&self.driver.raft().status(), self.driver.raft().uncommitted_bytes())
    }

    // ---- Messages ----

    fn message_kind(message: &Self::Message) -> u8 {
        message.kind()
    }

    fn describe(message: &Self::Message) -> String {
        messages::describe_message(message)
    }

    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        messages::claim_in(from, to, message)
    }

    fn says_of_leader(message: &Self::Message) -> Option<LeadershipMessage> {
        messages::says_of_leader(message)
    }

    fn follows_leader_of(message: &Self::Message) -> Option<u64> {
        messages::follows_leader_of(message)
    }

    fn message_bytes(message: &Self::Message) -> u64 {
        messages::bytes(message)
    }

    fn over_limit(settings: &Settings, message: &Self::Message) -> Option<String> {
        messages::over_limit(settings.configs::<A>(), message)
    }

    // ---- The rules that follow from the configuration ----

    fn silence(settings: &Settings, node: NodeId) -> Option<Silence> {
        let config = settings.config::<A>(node);
        config.check_quorum.then_some(Silence { for_ns: timeouts_ns(&config).0, outlives_restart: true })
    }

    fn asks_first(settings: &Settings, node: NodeId) -> bool {
        settings.config::<A>(node).pre_vote
    }

    fn patience_ns(settings: &Settings, node: NodeId) -> Option<u64> {
        let config = settings.config::<A>(node);
        config.check_quorum.then_some(nanos(config.election_timeout.end.saturating_add(config.heartbeat_interval)))
    }

    fn election_timeout_ns(settings: &Settings, node: NodeId) -> Option<(u64, u64)> {
        Some(timeouts_ns(&settings.config::<A>(node)))
    }

    fn heartbeat_ns(settings: &Settings, node: NodeId) -> Option<u64> {
        Some(nanos(settings.config::<A>(node).heartbeat_interval))
    }

    fn trusts_clocks(settings: &Settings) -> bool {
        settings.configs::<A>().any(|config| config.lease_clock_drift_ppm.is_some())
    }

    fn name_in_hints(item: &str) -> Option<String> {
        name_in_hints(item).map(str::to_owned)
    }

    // ---- Clients ----

    fn draw_command(settings: &Settings, client: u16, number: u32, choice: &mut Choice) -> Self::Command {
        let number = (u64::from(number) + 1) * 100_000 + u64::from(client);
        let request = A::request(number, choice);
        let (digest, is_confirmed_read) = match &request {
            Request::Command(command) => (command_digest(command), false),
            Request::Query(_) => (number, !Self::trusts_clocks(settings)),
        };
        Drawn { request, digest, is_confirmed_read }
    }

    fn command_digest(command: &Self::Command) -> u64 {
        command.digest
    }

    fn access(command: &Self::Command) -> Option<Access> {
        // The checkers tell reads from writes by their access. A key of its own relates a request to no other.
        A::access(&command.request).or_else(|| {
            let verb = match command.request {
                Request::Command(_) => Verb::Put(crate::digest(command.digest)),
                Request::Query(_) => Verb::Get,
            };
            Some(Access { key: Fingerprint::of(command.digest), verb })
        })
    }

    fn outcome(answer: &Self::Answer) -> Option<Outcome> {
        answer.has_access.then(|| A::outcome(&answer.answer))?
    }

    fn model_input(command: &Self::Command) -> Option<String> {
        A::model_input(&command.request)
    }

    fn model_output(answer: &Self::Answer) -> Option<String> {
        A::model_output(&answer.answer)
    }

    fn check_model(history: &[Op<String, String>]) -> Verdict {
        A::check_model(history)
    }

    fn takes_effect_once(command: &Self::Command) -> bool {
        matches!(&command.request, Request::Command(command) if A::takes_effect_once(command))
    }

    fn is_confirmed_read(command: &Self::Command) -> bool {
        command.is_confirmed_read
    }
}

fn work_in_progress(status: &Status, uncommitted_bytes: u64) -> Vec<(&'static str, u64)> {
    // Other followers may be down.
    let complete = status.followers.iter().filter(|follower| follower.match_index == status.last);
    let busy = complete.filter(|follower| {
        matches!(follower.flow, FlowStatus::Replicate { appends_in_flight: 1.., .. } | FlowStatus::Snapshot { .. })
    });
    let sizes = [status.transfer_to.is_some().into(), uncommitted_bytes, busy.count() as u64];
    WORK_IN_PROGRESS.into_iter().zip(sizes).collect()
}

/// What the author of an application has in place of an item of [`Subject`].
fn name_in_hints(item: &str) -> Option<&'static str> {
    Some(match item {
        "Observation::snapshot_index" => "Input::SnapshotTaken",
        "Outputs::respond" => "Action::Reply",
        "Outputs::write" => "Action::Write",
        "Subject::access" => "Application::access",
        "Subject::asks_first" => "Config::pre_vote",
        "Subject::is_confirmed_read" => "Request::Query without leases",
        "Subject::lease_vouchers" => "Config::lease_clock_drift_ppm",
        "Subject::patience_ns" | "Subject::silence" => "Config::check_quorum",
        "Subject::state_digest" => "Application::state",
        "Subject::takes_effect_once" => "Application::takes_effect_once",
        _ => return None,
    })
}
