//! The adapter of one subject.

use std::io;
use std::path::Path;
use std::time::Duration;

use super::outputs::StepOutputs;
use super::slots::{Slot, Slots};
use super::{
    AnyAdapter, AnyDisk, AnyInput, AnyNode, AnySettings, Command, ConditionKind, DiskChange, Driver, ElectionRules,
    Handle, Leadership, Shown,
};
use crate::base::{Aside, Choice, HostSet, MAX_HOSTS, MAX_NODES, NodeId, PerNode};
use crate::histories::linearizability::Outcome;
use crate::histories::workload::{Call, Reply};
use crate::model::plan::WriteKind;
use crate::simulator::subject::{
    ClusterState, Disk, Input, LogEntry, Observation, Outputs, RequestId, Setup, Subject, name_of,
};

/// Everything of a run that has a type of the subject `S`.
#[derive(Clone, Debug)]
pub struct Adapter<S: Subject> {
    pub(super) settings: S::Settings,
    /// The settings of nodes that were upgraded.
    pub(super) upgraded: [Option<Box<S::Settings>>; MAX_HOSTS],
    /// `None` for a node that is down, and for the node that is being stepped.
    pub nodes: [Option<Box<S>>; MAX_HOSTS],
    crashed: Option<Box<S>>,
    pub(super) disks: Vec<S::Disk>,
    /// By node, the disk that a rollback would give it. Empty in a run that can have none.
    copies: Vec<Option<S::Disk>>,
    pub(super) messages: Slots<S::Message>,
    pub(super) writes: Slots<<S::Disk as Disk>::Write>,
    commands: Slots<S::Command>,
    pub(super) answers: Slots<S::Answer>,
    /// Empty unless a search makes the run.
    pub(super) saved: Vec<super::searched::Saved<S>>,
}

/// A node during its step.
struct Stepped<'a, S: Subject> {
    subject: Option<Box<S>>,
    out: StepOutputs<'a, S>,
}

impl<S: Subject> Drop for Stepped<'_, S> {
    /// Keeps a node whose step panics. If it were dropped now, a panic in its destructor would abort the process.
    #[inline(always)]
    fn drop(&mut self) {
        if self.subject.is_some() {
            std::mem::swap(&mut self.out.adapter.crashed, &mut self.subject);
        }
    }
}

impl<S: Subject> Adapter<S> {
    /// A cluster of `nodes` in which no node has started, and all disks are empty.
    pub fn new(settings: &AnySettings, nodes: u8) -> Self {
        // Not cloned: the clones of a disk may share their contents.
        let mut disks = Vec::with_capacity(nodes.into());
        for _ in 0..nodes {
            disks.push(S::Disk::default());
        }
        Self {
            settings: settings.get::<S::Settings>().clone(),
            upgraded: [const { None }; MAX_HOSTS],
            nodes: [const { None }; MAX_HOSTS],
            crashed: None,
            disks,
            copies: Vec::new(),
            messages: Slots::new(),
            writes: Slots::new(),
            commands: Slots::new(),
            answers: Slots::new(),
            saved: Vec::new(),
        }
    }

    #[inline]
    fn insert_command(&mut self, command: S::Command, is_read_call: bool) -> Command {
        let access = S::access(&command);
        Command {
            access,
            takes_effect_once: S::takes_effect_once(&command),
            is_confirmed_read: S::is_confirmed_read(&command),
            changes_nothing: is_read_call || access.is_some_and(|access| access.is_read()),
            handle: self.commands.insert(command).0,
        }
    }

    /// The settings that `node` runs with, or will start with.
    fn settings(&self, node: NodeId) -> &S::Settings {
        self.upgraded[node.index()].as_deref().unwrap_or(&self.settings)
    }

    fn new_node(&self, setup: Setup<'_, ()>, disk: &S::Disk) -> Result<Box<S>, String> {
        let Setup { node, nodes, members, now_ns, jitter, .. } = setup;
        S::start(Setup { node, nodes, members, now_ns, settings: self.settings(node), jitter }, disk).map(Box::new)
    }

    /// Lets `step` change a running node. The node is taken out meanwhile, so that its outputs can use the adapter.
    #[inline(always)]
    fn with_node(&mut self, driver: &mut dyn Driver, node: NodeId, step: impl FnOnce(&mut S, &mut StepOutputs<'_, S>)) {
        let subject = self.nodes[node.index()].take();
        let mut stepped = Stepped { subject, out: StepOutputs { adapter: self, driver, node } };
        if let Some(subject) = &mut stepped.subject {
            step(subject, &mut stepped.out);
            if const { S::MACHINE.is_some() }
                && let Some(machine) = S::MACHINE
            {
                let (digest, limit) = (machine.report)(subject);
                stepped.out.driver.machine_stepped(node, digest, limit, (machine.awaited_call)(subject));
            }
        }
        // The place is empty, so it needs no code that drops a node.
        std::mem::forget(std::mem::replace(&mut stepped.out.adapter.nodes[node.index()], stepped.subject.take()));
    }

    /// Checks the subject's invariant. `stepped` is the node of the current step.
    pub(super) fn invariant_with(&self, visible: HostSet, stepped: Option<(NodeId, &S)>) -> Result<(), String> {
        let _aside = Aside::new();
        let disks = self.disks_of_servers();
        S::invariant(&self.visible_nodes(visible, stepped)[..disks.len()], disks)
    }

    /// Conditions are not about client hosts.
    fn disks_of_servers(&self) -> &[S::Disk] {
        &self.disks[..self.disks.len().saturating_sub(S::CLIENT_HOSTS.into())]
    }

    fn visible_nodes<'a>(&'a self, visible: HostSet, stepped: Option<(NodeId, &'a S)>) -> [Option<&'a S>; MAX_HOSTS] {
        let mut nodes = [None; MAX_HOSTS];
        for node in NodeId::all(self.disks.len() as u8) {
            let subject = match stepped {
                Some((stepped, subject)) if stepped == node => Some(subject),
                _ => self.nodes[node.index()].as_deref(),
            };
            nodes[node.index()] = subject.filter(|subject| visible.contains(node) && S::shows_state(subject));
        }
        nodes
    }
}

impl<S: Subject> AnyAdapter for Adapter<S> {
    fn start(&mut self, setup: Setup<'_, ()>) -> Result<(), String> {
        let node = setup.node;
        self.nodes[node.index()] = Some(self.new_node(setup, &self.disks[node.index()])?);
        Ok(())
    }

    fn start_copy(&self, setup: Setup<'_, ()>) -> Result<Box<dyn AnyNode + '_>, String> {
        let disk = &self.disks[setup.node.index()];
        // A node changes its files directly. Any other disk changes only by the writes that the simulator carries out.
        Ok(if const { S::Disk::HAS_FILES } {
            self.new_node(setup, &disk.clone())?
        } else {
            self.new_node(setup, disk)?
        })
    }

    fn step(&mut self, driver: &mut dyn Driver, node: NodeId, now_ns: u64, input: AnyInput) -> bool {
        let mut goes_on = true;
        self.with_node(driver, node, |subject, out| {
            let input = match input {
                AnyInput::Request { id, command } => {
                    Input::Request { id, command: out.adapter.commands.remove(command) }
                }
                AnyInput::Operate(operation) => Input::Operate { operation },
                AnyInput::DeadlineReached => Input::DeadlineReached,
                AnyInput::Started => {
                    if S::OPTIONS.shows_start {
                        out.show(subject);
                    }
                    return subject.after_start(now_ns, out);
                }
                AnyInput::WriteFailed(error) => return goes_on = subject.write_failed(now_ns, error, out),
                AnyInput::Overtaken { place } => return subject.overtaken(now_ns, place, out),
                AnyInput::Machine(event) => {
                    let Some(machine) = S::MACHINE else { return };
                    (machine.notify)(subject, *event);
                    Input::DeadlineReached
                }
                AnyInput::Ready => {
                    let Some(machine) = S::MACHINE else { return };
                    (machine.begin)(subject);
                    Input::DeadlineReached
                }
            };
            subject.step(now_ns, input, out);
        });
        goes_on
    }

    fn receive(&mut self, driver: &mut dyn Driver, node: NodeId, now_ns: u64, from: NodeId, message: Handle) {
        self.with_node(
            driver,
            node,
            #[inline(always)]
            |subject, out| {
                subject.step(now_ns, Input::Receive { from, message: out.adapter.messages.remove(message) }, out);
            },
        );
    }

    fn written(&mut self, driver: &mut dyn Driver, node: NodeId, now_ns: u64) {
        self.with_node(
            driver,
            node,
            #[inline(always)]
            |subject, out| subject.step(now_ns, Input::Written, out),
        );
    }

    fn node(&self, node: NodeId) -> Option<&dyn AnyNode> {
        if let Some(subject) = &self.nodes[node.index()] { Some(&**subject) } else { None }
    }

    fn observe(&mut self, node: NodeId) -> Option<Observation> {
        S::observe(self.nodes[node.index()].as_mut()?)
    }

    fn show(&mut self, node: NodeId, seen: &Observation, into: &mut Shown) {
        if let Some(subject) = &mut self.nodes[node.index()] {
            into.deadline_ns = S::deadline_ns(subject);
            into.read::<S>(subject, seen);
        }
    }

    fn crash(&mut self, node: NodeId) {
        self.crashed = self.nodes[node.index()].take();
    }

    fn crashed(&self) -> Option<&dyn AnyNode> {
        Some(self.crashed.as_deref()?)
    }

    fn drop_crashed(&mut self) {
        self.crashed = None;
    }

    fn reset(&mut self, settings: &AnySettings) {
        // Only runs of real servers begin again. This spares other subjects the code.
        if const { S::MACHINE.is_some() } {
            *self = Self::new(settings, self.disks.len() as u8);
        }
    }

    fn invariant(&self, visible: HostSet) -> Result<(), String> {
        self.invariant_with(visible, None)
    }

    fn condition(&self, kind: ConditionKind, visible: HostSet, now_ns: u64) -> Result<(), String> {
        let condition = match kind {
            ConditionKind::Eventually => S::EVENTUALLY,
            ConditionKind::AtEnd => S::AT_END,
        };
        let Some(condition) = condition else { return Ok(()) };
        let _aside = Aside::new();
        let disks = self.disks_of_servers();
        let nodes = &self.visible_nodes(visible, None)[..disks.len()];
        condition(&ClusterState { nodes, disks, settings: &self.settings, now: Duration::from_nanos(now_ns) })
    }

    fn upgrade(&mut self, node: NodeId, choice: &mut Choice) -> bool {
        let Some(settings) = S::upgraded(&self.settings, node, choice) else { return false };
        self.upgraded[node.index()] = Some(Box::new(settings));
        true
    }

    fn election_rules(&self, node: NodeId) -> ElectionRules {
        if node.index() >= self.disks_of_servers().len() {
            return ElectionRules::default();
        }
        let settings = self.settings(node);
        ElectionRules {
            stickiness: S::silence(settings, node),
            has_pre_vote: S::asks_first(settings, node),
            check_quorum_ns: S::patience_ns(settings, node),
            election_timeout_ns: S::election_timeout_ns(settings, node),
            heartbeat_ns: S::heartbeat_ns(settings, node),
        }
    }

    fn copy_message(&mut self, message: &Handle) -> Handle {
        self.messages.insert(self.messages.get(message).clone()).0
    }

    fn drop_message(&mut self, message: Handle) {
        self.messages.discard(message);
    }

    fn describe_message(&self, message: &Handle) -> String {
        let _aside = Aside::new();
        S::describe(self.messages.get(message))
    }

    fn meaning_of(&self, message: &Handle) -> Option<String> {
        S::meaning_in_words(self.messages.get(message))
    }

    fn message_bytes(&self, message: &Handle) -> u64 {
        S::message_bytes(self.messages.get(message))
    }

    fn leadership(&self, message: &Handle) -> Leadership {
        let message = self.messages.get(message);
        Leadership::of(S::says_of_leader(message), || S::follows_leader_of(message))
    }

    fn for_each_message(&self, each: &mut dyn FnMut(u8)) {
        for slot in self.messages.all() {
            let Slot::Used(message) = slot else { continue };
            each(S::message_kind(message));
        }
    }

    fn disk(&self, node: NodeId) -> &dyn AnyDisk {
        &self.disks[node.index()]
    }

    fn shows_disks(&self) -> bool {
        self.disks.iter().any(|disk| disk.term_and_vote().is_some())
    }

    fn update_held(&self, log: &[LogEntry], held: &mut PerNode<u64>) {
        for (disk, held) in self.disks.iter().zip(held.first_mut(MAX_NODES as u8)) {
            *held = disk.holds(log, *held);
        }
    }

    fn disk_mut(&mut self, node: NodeId) -> &mut dyn AnyDisk {
        &mut self.disks[node.index()]
    }

    fn export_disk(&self, node: NodeId, folder: &Path) -> io::Result<()> {
        match S::MACHINE {
            Some(machine) => (machine.export)(&self.disks[node.index()], folder),
            None => Ok(()),
        }
    }

    fn store(&mut self, node: NodeId, write: Handle) -> DiskChange<'_> {
        let disk = &mut self.disks[node.index()];
        let stored = self.writes.get(&write);
        disk.write(stored);
        let log_from = S::Disk::changes_log_from(stored);
        self.writes.discard(write);
        DiskChange { disk, state: disk.state(), log_from }
    }

    fn cache(&mut self, node: NodeId, write: Handle) {
        self.disks[node.index()].cache(&self.writes.remove(write));
    }

    fn tear(&mut self, write: &Handle, choice: &mut Choice) -> Option<Handle> {
        let torn = S::Disk::torn(self.writes.get(write), choice)?;
        Some(self.writes.insert(torn).0)
    }

    fn drop_write(&mut self, write: Handle) {
        self.writes.discard(write);
    }

    fn file(&self, write: &Handle) -> Option<u8> {
        S::file(self.writes.get(write))
    }

    fn is_compound(&self, write: &Handle) -> bool {
        S::Disk::HAS_COMPOUND_WRITES && S::Disk::is_compound(self.writes.get(write))
    }

    fn is_of_kind(&self, node: NodeId, write: &Handle, kind: WriteKind) -> bool {
        self.disks[node.index()].is_of_kind(self.writes.get(write), kind)
    }

    fn copy_disk(&mut self, node: NodeId) {
        while self.copies.len() < self.disks.len() {
            self.copies.push(None);
        }
        self.copies[node.index()] = Some(self.disks[node.index()].clone());
    }

    fn replace_disk(&mut self, node: NodeId, is_copied: bool) {
        let earlier = if is_copied { self.copies[node.index()].clone() } else { None };
        self.disks[node.index()].replace(earlier);
    }

    fn draw_command(&mut self, id: RequestId, choice: &mut Choice) -> Command {
        self.insert_command(S::draw_command(&self.settings, id.client, id.number, choice), false)
    }

    fn command_of(&mut self, call: Call) -> Option<Command> {
        let (workload, is_read) = (S::WORKLOAD?, call.action.is_read());
        Some(self.insert_command((workload.command_of)(call), is_read))
    }

    fn call(&self, command: &Command) -> Option<&Call> {
        (S::WORKLOAD?.call_of)(self.commands.get(&command.handle))
    }

    fn reply(&self, answer: &Handle) -> Option<Reply> {
        (S::WORKLOAD?.reply_of)(self.answers.get(answer))
    }

    fn copy_command(&mut self, command: &Command) -> Command {
        Command { handle: self.commands.insert(self.commands.get(&command.handle).clone()).0, ..*command }
    }

    fn drop_command(&mut self, command: Command) {
        self.commands.discard(command.handle);
    }

    fn describe_command(&self, command: &Command) -> String {
        let _aside = Aside::new();
        format!("{:?}", self.commands.get(&command.handle))
    }

    fn command_kind(&self, command: &Command) -> Option<&'static str> {
        S::command_kind(self.commands.get(&command.handle))
    }

    fn command_name(&self, command: &Command) -> String {
        let _aside = Aside::new();
        name_of(self.commands.get(&command.handle))
    }

    fn command_digest(&self, command: &Command) -> u64 {
        S::command_digest(self.commands.get(&command.handle))
    }

    fn model_input(&self, command: &Command) -> Option<String> {
        S::model_input(self.commands.get(&command.handle))
    }

    fn outcome(&self, answer: &Handle) -> Option<Outcome> {
        S::outcome(self.answers.get(answer))
    }

    fn model_output(&self, answer: &Handle) -> Option<String> {
        S::model_output(self.answers.get(answer))
    }

    fn take_answer(&mut self, answer: Handle, is_described: bool) -> String {
        let answer = self.answers.remove(answer);
        let _aside = Aside::new();
        if is_described { format!("{answer:?}") } else { String::new() }
    }
}
