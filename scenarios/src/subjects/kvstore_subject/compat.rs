//! What released versions have promised, converted to the types of [`KvstoreServer`].
//!
//! [`Settings`] cannot get a field, and [`Wish`] cannot get a variant. So in those types the number of keys and the
//! election timeout imply the mode, and a script is an update of a special key. Only this file knows that.

use std::fmt;

use kvstore::{Answer, Operation, StateMachine};
use sim::checkers::About;
use sim::linearizability::{Access, Op, Outcome, Verdict};
use sim::{
    Choice, Claim, FaultClass, Input, LogEntry, Membership, Moment, NodeId, NodeSet, Observation, OperationClass,
    Options, Outputs, Outside, PassedOn, Plan, Setup, Subject,
};

use super::plans::with_settings;
use super::{Asked, ByteDisk, ClientRequest, Commands, Kvstore, Mode, Place, ServerSettings, Wish, WrongClocks};
use crate::cluster_files::Timeouts;
use crate::subjects::raft_core_subject::Settings;
use crate::subjects::{CatalogueSubject, Focus};

type Server = super::KvstoreServer;

/// An update of this key stands for the script in its value.
const SCRIPT_KEY: &str = "redis script";

/// Adds the mode that these settings have in released versions. Old tapes rely on this rule, so it must not change.
impl From<Settings> for ServerSettings {
    fn from(cluster: Settings) -> Self {
        let commands = match cluster.keys {
            keys if !keys.is_multiple_of(3) => Commands::KeyValue,
            9 if !cluster.sessions => Commands::Drills,
            12 | 15 if !cluster.sessions => Commands::Mixed,
            _ => Commands::Scripts,
        };
        let wrong_clocks = match cluster.election_timeout_ms.1 % 6 {
            _ if commands == Commands::KeyValue => WrongClocks::Random,
            0 => WrongClocks::All,
            2 | 5 => WrongClocks::OfLeaders,
            _ => WrongClocks::Random,
        };
        Self { mode: Mode { commands, greetings: cluster.keys % 8 == 5, wrong_clocks }, cluster }
    }
}

fn with_mode(settings: &Settings) -> ServerSettings {
    settings.clone().into()
}

/// Applies `change` to settings that have no mode.
fn change(settings: &mut Settings, change: impl FnOnce(&mut ServerSettings)) {
    let mut changed = with_mode(settings);
    change(&mut changed);
    *settings = changed.cluster;
}

fn script_in(wish: &Wish) -> Option<&str> {
    match wish {
        Wish::Operate { operation: Operation::Update { key, value }, .. } if **key == *SCRIPT_KEY.as_bytes() => {
            str::from_utf8(value).ok()
        }
        _ => None,
    }
}

fn lower(asked: &Asked) -> ClientRequest {
    match script_in(&asked.wish) {
        Some(script) => ClientRequest::Script { request: asked.request, script: script.into() },
        None => ClientRequest::Plain(asked.clone()),
    }
}

fn raise(request: ClientRequest) -> Asked {
    match request {
        ClientRequest::Plain(asked) => asked,
        ClientRequest::Script { request, script } => {
            let operation = Operation::Update { key: SCRIPT_KEY.into(), value: (*script).into() };
            Asked { request, wish: Wish::Operate { operation, place: Place::Outside } }
        }
    }
}

impl fmt::Display for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (script_in(&self.wish), &self.wish) {
            (Some(script), _) => f.write_str(script),
            (None, Wish::Operate { operation, .. }) => write!(f, "{operation}"),
            (None, Wish::Read { key, path }) => write!(f, "{key}:view|{path:?}"),
        }
    }
}

impl Kvstore {
    /// The state machine, with all entries that this node has applied.
    #[must_use]
    pub fn machine(&self) -> &StateMachine {
        self.0.machine()
    }
}

impl Subject for Kvstore {
    type Settings = Settings;
    type Message = <Server as Subject>::Message;
    type Command = Asked;
    type Answer = Answer;
    type Disk = ByteDisk;

    const NAME: &'static str = Server::NAME;
    const MESSAGE_KINDS: &'static [&'static str] = Server::MESSAGE_KINDS;
    const FEATURES: &'static [&'static str] = Server::FEATURES;
    const MARKS: &'static [&'static str] = Server::MARKS;
    const OPTIONS: Options = Server::OPTIONS;
    const CHECKERS: &'static [About] = Server::CHECKERS;
    const ENDS_REQUESTS: bool = Server::ENDS_REQUESTS;
    const PACED: bool = Server::PACED;
    const APPLIES_ONLY_DURABLE: bool = Server::APPLIES_ONLY_DURABLE;
    const ONLY_MEMBERS_CAMPAIGN: bool = Server::ONLY_MEMBERS_CAMPAIGN;

    fn start(setup: Setup<'_, Settings>, disk: &ByteDisk) -> Result<Self, String> {
        let Setup { node, nodes, members, now_ns, settings, jitter } = setup;
        Server::start(Setup { node, nodes, members, now_ns, settings: &with_mode(settings), jitter }, disk).map(Self)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Request { id, command } => Input::Request { id, command: lower(&command) },
            Input::Operate { operation } => Input::Operate { operation },
            Input::Written => Input::Written,
            Input::DeadlineReached => Input::DeadlineReached,
        };
        self.0.step(now_ns, input, &mut PassedOn::<Self, _>::new(out));
    }

    fn draw_command(settings: &Settings, client: u16, number: u32, choice: &mut Choice) -> Asked {
        raise(Server::draw_command(&with_mode(settings), client, number, choice))
    }

    fn upgraded(settings: &Settings, node: NodeId, choice: &mut Choice) -> Option<Settings> {
        Server::upgraded(&with_mode(settings), node, choice).map(|upgraded| upgraded.cluster)
    }

    fn asks_first(settings: &Settings, node: NodeId) -> bool {
        Server::asks_first(&with_mode(settings), node)
    }

    fn patience_ns(settings: &Settings, node: NodeId) -> Option<u64> {
        Server::patience_ns(&with_mode(settings), node)
    }

    fn heartbeat_ns(settings: &Settings, node: NodeId) -> Option<u64> {
        Server::heartbeat_ns(&with_mode(settings), node)
    }

    fn is_bounded(settings: &Settings) -> bool {
        Server::is_bounded(&with_mode(settings))
    }

    fn trusts_clocks(settings: &Settings) -> bool {
        Server::trusts_clocks(&with_mode(settings))
    }

    fn command_digest(command: &Asked) -> u64 {
        Server::command_digest(&lower(command))
    }

    fn access(command: &Asked) -> Option<Access> {
        Server::access(&lower(command))
    }

    fn model_input(command: &Asked) -> Option<String> {
        Server::model_input(&lower(command))
    }

    fn takes_effect_once(command: &Asked) -> bool {
        command.takes_effect_once()
    }

    fn outcome(answer: &Answer) -> Option<Outcome> {
        Server::outcome(answer)
    }

    fn model_output(answer: &Answer) -> Option<String> {
        Server::model_output(answer)
    }

    fn check_model(history: &[Op<String, String>]) -> Verdict {
        Server::check_model(history)
    }

    fn message_kind(message: &Self::Message) -> u8 {
        Server::message_kind(message)
    }

    fn message_bytes(message: &Self::Message) -> u64 {
        Server::message_bytes(message)
    }

    fn describe(message: &Self::Message) -> String {
        Server::describe(message)
    }

    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        Server::claim(from, to, message)
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        self.0.sizes()
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.0.deadline_ns()
    }

    fn state_digest(&self) -> Option<u64> {
        self.0.state_digest()
    }

    fn observe(&mut self) -> Option<Observation> {
        self.0.observe()
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.0.log_entry(index)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        self.0.log_membership(index)
    }

    fn snapshot_term(&self) -> Option<u64> {
        self.0.snapshot_term()
    }

    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        self.0.lease_vouchers(now_ns)
    }

    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        self.0.observe_progress()
    }
}

impl CatalogueSubject for Kvstore {
    const ABOUT: &'static str = Server::ABOUT;
    const LONG_ONE_IN: u64 = Server::LONG_ONE_IN;
    const HAS_FAULT_POINTS: bool = Server::HAS_FAULT_POINTS;
    const SURVIVES: &'static [FaultClass] = Server::SURVIVES;
    const FOCUSES: &'static [Focus] = Server::FOCUSES;

    fn meets(class: FaultClass) -> bool {
        Server::meets(class)
    }

    fn late_messages() -> Vec<(u8, Moment)> {
        Server::late_messages()
    }

    fn performs(class: OperationClass) -> bool {
        Server::performs(class)
    }

    fn draw_settings(choice: &mut Choice) -> Settings {
        Server::draw_settings(choice).cluster
    }

    fn bring_out(focus: Focus, settings: &mut Settings, choice: &mut Choice) {
        change(settings, |settings| Server::bring_out(focus, settings, choice));
    }

    fn timeouts(settings: &Settings) -> Timeouts {
        Server::timeouts(&with_mode(settings))
    }

    fn set_timeouts(settings: &mut Settings, timeouts: Timeouts) {
        change(settings, |settings| Server::set_timeouts(settings, timeouts));
    }

    fn bench_settings(timeouts: Timeouts) -> Settings {
        Server::bench_settings(timeouts).cluster
    }

    fn lives_with(settings: &Settings) -> Vec<Outside> {
        Server::lives_with(&with_mode(settings))
    }

    fn catch_up_ns(plan: &Plan<Settings>) -> u64 {
        Server::catch_up_ns(&with_settings(plan, with_mode(&plan.settings)))
    }

    fn adjust(plan: &mut Plan<Settings>, choice: &mut Choice) {
        let mut adjusted = with_settings(plan, with_mode(&plan.settings));
        Server::adjust(&mut adjusted, choice);
        *plan = with_settings(&adjusted, adjusted.settings.cluster.clone());
    }

    fn trust_clocks(settings: &mut Settings, drift_ppm: u32) {
        change(settings, |settings| Server::trust_clocks(settings, drift_ppm));
    }
}
