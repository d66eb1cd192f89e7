//! How the simulator runs a program: [`Process`] as a [`Subject`].

use std::fmt;

use super::node::{Ask, Node};
use super::{Packet, Process, Program, Says, View};
use sim_engine::base::logs::Heard;
use sim_engine::base::{About, Choice, Membership, NodeId, NodeSet};
use sim_engine::conditions_of;
use sim_engine::histories::linearizability::{Access, Op, Outcome, Verdict};
use sim_engine::histories::workload::Workload;
use sim_engine::model::plan::WriteError;
use sim_engine::simulator::context::RunContext;
use sim_engine::simulator::subject::segments::SEGMENT_KINDS;
use sim_engine::simulator::subject::{
    Claim, Disk, Input, LeadershipMessage, LogEntry, Observation, Options, Outputs, Setup, Silence, Subject,
};

/// If a timer is late by less than this, the program's clock shows the due time of the timer.
///
/// A tape delays steps by nanoseconds. That delay could decide whether the time between two ticks exceeds a round timeout.
const ON_TIME_NS: u64 = 10_000;

/// A host that another one wakes is stepped this long after its last step at the earliest. So time passes while two
/// hosts wake each other in a loop.
const WAKE_NS: u64 = 50_000;

/// The names of a program's `own` types of messages, then the [`SEGMENT_KINDS`], then empty names.
const fn with_segment_kinds(own: &[&'static str]) -> [&'static str; 256] {
    let mut kinds = [""; 256];
    let (first, rest) = kinds.split_at_mut(own.len());
    first.copy_from_slice(own);
    rest.split_at_mut(SEGMENT_KINDS.len()).0.copy_from_slice(&SEGMENT_KINDS);
    kinds
}

impl<P: Program> Process<P> {
    const KINDS_WITH_SEGMENTS: &'static [&'static str] =
        &with_segment_kinds(if P::USES_TCP { P::MESSAGE_KINDS } else { &[] });

    /// What the node shows the checkers.
    #[must_use]
    pub fn view(&self) -> &P::View {
        &self.view
    }

    /// Sets the program's clock for a step at `now_ns`. `due_ns` is the due time of the timer that causes the step, if one does.
    fn set_clock(&mut self, now_ns: u64, due_ns: Option<u64>) {
        // A write that takes no time completes in a step of its own, which must see the same time.
        if std::mem::replace(&mut self.stepped_ns, now_ns) == now_ns && due_ns.is_none() {
            return;
        }
        let is_on_time = |due_ns: &u64| now_ns.checked_sub(*due_ns).is_some_and(|late_ns| late_ns < ON_TIME_NS);
        self.node.executor().set_time(due_ns.filter(is_on_time).unwrap_or(now_ns));
    }

    /// Lets all tasks run until they wait, and carries out what they ask for.
    fn run(&mut self, out: &mut impl Outputs<Self>) {
        if !self.is_blocked {
            self.run_tasks();
            self.end_step(false, out);
        }
    }

    /// Like [`run`](Self::run), after a segment or a deadline. Many of these concern only TCP, and wake no task.
    fn run_if_woken(&mut self, out: &mut impl Outputs<Self>) {
        if let (executor, Some(io), false) = (self.node.executor(), self.node.io(), self.is_blocked) {
            let now_ns = executor.now_ns();
            if io.begin_step(now_ns)
                || self.is_woken_by_other_host()
                || executor.is_busy()
                || executor.deadline_ns().is_some_and(|due_ns| due_ns <= now_ns)
            {
                executor.run();
            }
            self.end_step(false, out);
        }
    }

    fn run_tasks(&self) {
        let executor = self.node.executor();
        self.node.io().inspect(|io| _ = io.begin_step(executor.now_ns()));
        executor.run();
    }

    /// The write at `place` among the unfinished ones is durable. After a blocking sync, what has waited for it goes first.
    fn written(&mut self, place: usize, out: &mut impl Outputs<Self>) {
        self.node.state().written(place);
        if self.node.io().is_some_and(|io| io.synced(place)) {
            self.is_blocked = false;
            Heard::Unblocks.tell_listener();
            RunContext::change_process(self.node.id(), |faults| faults.blocking_syncs -= 1);
            self.carry_out(false, out);
        }
    }

    /// Tells the program that its syncs have failed. Returns false if it stops at once, by a panic or an error.
    fn survives_failed_syncs(&mut self, out: &mut impl Outputs<Self>) -> bool {
        self.node.executor().release_tasks();
        self.node.executor().exit().note_disk_error();
        self.run_tasks();
        let survives = !self.node.asks_to_stop() && !self.has_exited();
        if survives {
            self.end_step(false, out);
        }
        survives
    }

    /// Only the hosts of a `Test` may share channels.
    fn is_woken_by_other_host(&self) -> bool {
        P::OPTIONS.may_end && self.node.executor().woken_tasks() > self.woken_tasks
    }

    fn has_exited(&self) -> bool {
        self.node.executor().exit().has_happened.get()
    }

    /// Called after the tasks have run. For `has_news`, see [`carry_out`](Self::carry_out).
    fn end_step(&mut self, has_news: bool, out: &mut impl Outputs<Self>) {
        if self.node.executor().is_ahead() {
            return;
        }
        self.carry_out(has_news, out);
        if self.node.executor().is_busy() && !self.is_blocked && !self.has_exited() {
            self.node.run_ahead();
            if !self.node.executor().is_ahead() {
                self.carry_out(true, out);
            }
        }
    }

    /// Does everything that the program has asked for, in order. Before the node shows another state, the checkers see
    /// the last one, with what was sent in it.
    ///
    /// `has_news` is true if the checkers have not yet seen the state that the node shows.
    fn carry_out(&mut self, mut has_news: bool, out: &mut impl Outputs<Self>) {
        self.node.io().inspect(|io| io.transmit(self.node.executor().now_ns()));
        if const { P::OPTIONS.may_end } {
            self.woken_tasks = self.node.executor().woken_tasks();
        }
        let mut asked = std::mem::take(&mut self.spare);
        self.node.take_asked(&mut asked);
        if const { P::Disk::HAS_FILES }
            && let Some(place) = asked.iter().position(|ask| matches!(ask, Ask::Block))
        {
            self.node.take_asked(&mut asked.split_off(place + 1));
        }
        let mut has_stopped = false;
        for ask in asked.drain(..) {
            match ask {
                Ask::Show(change) => {
                    if has_news {
                        out.show(self);
                    }
                    change(&mut self.view);
                }
                Ask::Send(to, packet) => out.send(to, packet),
                Ask::Write(record) => out.write(record),
                Ask::Respond(id, response) => out.respond(id, response),
                Ask::GiveUp(id) => out.give_up(id),
                Ask::EndOperation => out.end_operation(),
                Ask::GiveUpOperation => out.give_up_operation(),
                Ask::HearsTerm(term) => out.hears_term(term),
                Ask::Exercised(feature) => out.exercised(feature),
                Ask::Refuse(reason) => out.refuse(reason),
                Ask::Violate(checker, detail) => out.violate(checker, detail),
                Ask::Block => self.is_blocked = true,
                Ask::Stop(reason) => {
                    has_stopped = true;
                    out.stop(reason);
                }
            }
            has_news = true;
        }
        self.spare = asked;
        if has_stopped || self.is_blocked {
            return;
        }
        if self.has_exited() {
            RunContext::change_process(self.node.id(), |process| process.has_exited = true);
            out.stop("its process has exited after a disk error or a signal".to_owned());
        } else if !P::OPTIONS.may_end && self.node.executor().tasks() == 0 {
            out.stop("its program has ended, and no task is left, so it would never do anything again".to_owned());
        }
    }

    /// The program has just been started. Returns the error with which it has ended at once.
    ///
    /// Before anything else happens, the node shows the state that it has found on its disk.
    fn show_found_state(&mut self) -> Result<(), String> {
        let mut asked = std::mem::take(&mut self.spare);
        self.node.take_asked(&mut asked);
        if let Some(Ask::Stop(reason)) = asked.iter_mut().find(|ask| matches!(ask, Ask::Stop(_))) {
            return Err(std::mem::take(reason));
        }
        if matches!(asked.first(), Some(Ask::Show(_)))
            && let Ask::Show(change) = asked.remove(0)
        {
            change(&mut self.view);
        }
        self.node.take_asked(&mut asked);
        self.spare = asked;
        Ok(())
    }
}

impl<P: Program> Subject for Process<P> {
    type Settings = P::Settings;
    type Message = Packet<P::Message>;
    type Command = P::Command;
    type Answer = P::Answer;
    type Disk = P::Disk;

    const NAME: &'static str = P::NAME;
    const MESSAGE_KINDS: &'static [&'static str] = match P::USES_TCP {
        true => Self::KINDS_WITH_SEGMENTS.split_at(P::MESSAGE_KINDS.len() + SEGMENT_KINDS.len()).0,
        false => P::MESSAGE_KINDS,
    };
    const OPTIONS: Options = {
        let mut options = P::OPTIONS;
        options.uses_tokio = P::USES_TOKIO;
        options.shows_decided = P::View::SHOWS_DECIDED;
        options.writes_may_overtake = P::FILES > 1 || P::Disk::HAS_FILES;
        options
    };
    const USES_TCP: bool = P::USES_TCP;
    const CLIENT_HOSTS: u8 = P::CLIENT_HOSTS;
    const FEATURES: &'static [&'static str] = P::FEATURES;
    const MARKS: &'static [&'static str] = P::MARKS;
    conditions_of!(P, Self::view);
    const WORKLOAD: Option<Workload<P::Command, P::Answer>> = P::WORKLOAD;
    const CHECKERS: &'static [About] = P::CHECKERS;

    // ---- Steps ----

    fn start(setup: Setup<'_, P::Settings>, disk: &P::Disk) -> Result<Self, String> {
        let stepped_ns = setup.now_ns;
        let mut process = Self {
            node: Node::new(setup, disk),
            view: P::View::default(),
            stepped_ns,
            woken_tasks: 0,
            spare: Vec::new(),
            is_blocked: false,
        };
        // A wrapper may have dropped the last outputs of the earlier process.
        RunContext::take_exit(process.node.id());
        if const { P::Disk::HAS_FILES } {
            RunContext::change_process(process.node.id(), |faults| faults.blocking_syncs = 0);
        }
        process.node.start_program();
        process.run_tasks();
        process.show_found_state()?;
        Ok(process)
    }

    fn after_start(&mut self, _: u64, out: &mut impl Outputs<Self>) {
        self.end_step(true, out);
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let due_ns = if matches!(input, Input::DeadlineReached) { self.deadline_ns() } else { None };
        self.set_clock(now_ns, due_ns);
        let has_signal = const { P::USES_TOKIO || P::USES_TCP }
            && matches!(input, Input::DeadlineReached)
            && self.node.state().take_signal(P::USES_TOKIO);
        let may_be_idle = const { P::USES_TCP }
            && !has_signal
            && matches!(
                input,
                Input::DeadlineReached | Input::Receive { message: Packet { says: Says::Segment(_), .. }, .. }
            );
        match input {
            Input::Receive { from, message } => self.node.receive(from, message),
            Input::Request { id, command } => self.node.receive_request(id, command),
            Input::Operate { operation } => self.node.state().receive_operation(operation),
            Input::Written => self.written(0, out),
            Input::DeadlineReached => {}
        }
        if may_be_idle { self.run_if_woken(out) } else { self.run(out) }
    }

    fn deadline_ns(&self) -> Option<u64> {
        let (executor, Some(io)) = (self.node.executor(), self.node.io()) else {
            return self.node.executor().deadline_ns();
        };
        let woken_ns = self.is_woken_by_other_host().then(|| self.stepped_ns.saturating_add(WAKE_NS));
        let others_ns = io.deadline_ns().into_iter().chain(woken_ns).min().filter(|_| !executor.is_ahead());
        executor.deadline_ns().into_iter().chain(others_ns).min().filter(|_| !self.is_blocked)
    }

    fn write_failed(&mut self, now_ns: u64, error: WriteError, out: &mut impl Outputs<Self>) -> bool {
        self.node.executor().set_time(now_ns);
        if const { P::Disk::HAS_FILES } {
            self.node.io().inspect(|io| io.syncs_failed(error));
            return self.survives_failed_syncs(out);
        }
        let goes_on = self.node.state().writes_failed(error);
        if goes_on {
            self.run(out);
        }
        goes_on
    }

    fn overtaken(&mut self, now_ns: u64, place: usize, out: &mut impl Outputs<Self>) {
        self.node.executor().set_time(now_ns);
        self.written(place, out);
        self.run(out);
    }

    fn file(write: &<P::Disk as Disk>::Write) -> Option<u8> {
        (!P::Disk::HAS_FILES).then(|| P::file(write))
    }

    // ---- Messages ----

    fn message_kind(packet: &Self::Message) -> u8 {
        packet.kind
    }

    fn describe(packet: &Self::Message) -> String {
        match &packet.says {
            Says::Plain(message) => P::describe(message),
            Says::Call(_, message) => format!("call: {}", P::describe(message)),
            Says::Reply(_, message) => format!("reply: {}", P::describe(message)),
            Says::Probe(_) => "is the call still handled?".to_owned(),
            Says::Reset(_) => "no, the connection is broken".to_owned(),
            Says::Segment(segment) => format!("{segment:?}"),
        }
    }

    fn claim(from: NodeId, to: NodeId, packet: &Self::Message) -> Option<Claim> {
        packet.message().and_then(|message| P::claim(from, to, message))
    }

    fn says_of_leader(packet: &Self::Message) -> Option<LeadershipMessage> {
        packet.message().and_then(P::says_of_leader)
    }

    fn follows_leader_of(packet: &Self::Message) -> Option<u64> {
        packet.message().and_then(P::follows_leader_of)
    }

    fn over_limit(settings: &P::Settings, packet: &Self::Message) -> Option<String> {
        packet.message().and_then(|message| P::over_limit(settings, message))
    }

    // ---- What the node shows ----

    fn observe(&mut self) -> Option<Observation> {
        if self.node.is_client_host() { None } else { self.view.observe() }
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.view.log_entry(index)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        self.view.log_membership(index)
    }

    fn coming_memberships(&self) -> impl Iterator<Item = Membership> {
        self.view.coming_memberships()
    }

    fn snapshot_term(&self) -> Option<u64> {
        self.view.snapshot_term()
    }

    fn state_digest(&self) -> Option<u64> {
        self.view.state_digest()
    }

    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        self.view.observe_progress()
    }

    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        self.view.lease_vouchers(now_ns)
    }

    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        self.view.decided(from)
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        let mut sizes = self.view.sizes();
        self.node.executor().add_sizes(&mut sizes);
        sizes
    }

    fn names_sizes(&self) -> bool {
        !self.view.sizes().is_empty()
    }

    fn status(&self) -> Option<String> {
        self.node.state().status()
    }

    fn waiting_tasks(&self) -> Vec<String> {
        self.node.state().waiting_tasks()
    }

    fn busy_tasks(&self, now_ns: u64) -> Option<(u64, u32, Vec<String>)> {
        self.node.executor().busy_tasks(now_ns)
    }

    fn invariant(nodes: &[Option<&Self>], disks: &[P::Disk]) -> Result<(), String> {
        let views: Vec<Option<&P::View>> = nodes.iter().map(|node| node.map(|node| &node.view)).collect();
        P::invariant(&views, disks)
    }

    // ---- Settings and clients ----

    fn name_in_hints(item: &str) -> Option<String> {
        P::name_in_hints(item)
    }

    fn simpler_settings(settings: &P::Settings) -> Vec<P::Settings> {
        P::simpler_settings(settings)
    }

    fn upgraded(settings: &P::Settings, node: NodeId, choice: &mut Choice) -> Option<P::Settings> {
        P::upgraded(settings, node, choice)
    }

    fn trusts_clocks(settings: &P::Settings) -> bool {
        P::trusts_clocks(settings)
    }

    fn is_bounded(settings: &P::Settings) -> bool {
        P::is_bounded(settings)
    }

    fn heartbeat_ns(settings: &P::Settings, node: NodeId) -> Option<u64> {
        P::heartbeat_ns(settings, node)
    }

    fn silence(settings: &P::Settings, node: NodeId) -> Option<Silence> {
        P::silence(settings, node)
    }

    fn asks_first(settings: &P::Settings, node: NodeId) -> bool {
        P::asks_first(settings, node)
    }

    fn patience_ns(settings: &P::Settings, node: NodeId) -> Option<u64> {
        P::patience_ns(settings, node)
    }

    fn election_timeout_ns(settings: &P::Settings, node: NodeId) -> Option<(u64, u64)> {
        P::election_timeout_ns(settings, node)
    }

    fn draw_command(settings: &P::Settings, client: u16, number: u32, choice: &mut Choice) -> P::Command {
        P::draw_command(settings, client, number, choice)
    }

    fn command_digest(command: &P::Command) -> u64 {
        P::command_digest(command)
    }

    fn access(command: &P::Command) -> Option<Access> {
        P::access(command)
    }

    fn outcome(answer: &P::Answer) -> Option<Outcome> {
        P::outcome(answer)
    }

    fn model_input(command: &P::Command) -> Option<String> {
        P::model_input(command)
    }

    fn model_output(answer: &P::Answer) -> Option<String> {
        P::model_output(answer)
    }

    fn check_model(history: &[Op<String, String>]) -> Verdict {
        P::check_model(history)
    }

    fn command_kind(command: &P::Command) -> Option<&'static str> {
        P::command_kind(command)
    }

    fn takes_effect_once(command: &P::Command) -> bool {
        P::takes_effect_once(command)
    }

    fn is_confirmed_read(command: &P::Command) -> bool {
        P::is_confirmed_read(command)
    }
}

impl<P: Program> Drop for Process<P> {
    /// Ends all tasks, as a crash does.
    fn drop(&mut self) {
        self.node.executor().stop();
    }
}

impl<P: Program> fmt::Debug for Process<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Process").field("node", &self.node).field("view", &self.view).finish()
    }
}
