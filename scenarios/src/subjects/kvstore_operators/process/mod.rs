//! One run of a server: its replica and its gate, on a directory of the site.

mod connections;
mod requests;
mod watching;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use kvstore_core::gate::{Change, Effect, Gate, Launch, Stop};
use kvstore_core::registry::{DirectoryId, Registry};
use kvstore_core::replica::{Clock, Input, Output, Replica, Request, SnapshotPolicy};
use kvstore_core::storage::{Batch, FileName, FileOperation, MemoryFiles};
use kvstore_core::{Level, Operation, checksum};
use raft_core::{Config, LogIndex, RoleName, SnapshotId, Time};
use sim::{Choice, Outputs};

use super::operator::Order;
use super::promises::{Duties, Goal, Truth, Violation, Writes, check_advice};
use super::site::Site;
use super::wire::{Frame, Inbound, Link, Packet, SILENCE_NS};
use super::{MS, OperatedServer, node_of};

/// What a process can reach in a step.
pub(super) struct Context<'a, Out> {
    pub(super) site: &'a mut Site,
    pub(super) now_ns: u64,
    pub(super) writes: &'a mut VecDeque<Option<Write>>,
    pub(super) out: &'a mut Out,
}

impl<Out: Outputs<OperatedServer>> Context<'_, Out> {
    fn clock(&self) -> Clock {
        Clock { now: Time(self.now_ns), wall_ms: 1_800_000_000_000 + self.now_ns / MS }
    }

    fn write(&mut self, write: Write) {
        self.writes.push_back(Some(write));
        self.out.write(());
    }

    fn check(&mut self, result: Result<(), Violation>) {
        result.unwrap_or_else(|(checker, detail)| self.out.violate(checker.name, detail));
    }

    /// The server `id` has ended, or has not started.
    fn note_stop(&mut self, id: u64, directory: usize, stop: &Stop) {
        let (words, site) = (stop.text(id, &"DIR"), &mut *self.site);
        let others = site.machines.iter().filter(|machine| machine.directory != directory);
        let elsewhere =
            others.map(|it| site.directories[it.directory].recorded.writes).fold(Writes::default(), Writes::union);
        let own = &mut site.directories[directory];
        let is_only_copy = own.recorded.writes.beyond(elsewhere).is_some();
        // A refusal cannot bind the directories of an earlier cluster: a majority of them must serve.
        if !matches!(stop, Stop::Leaves | Stop::Broken(_)) && !own.truth.is_before(site.ledger.main) {
            own.truth.refused_at.get_or_insert(site.ledger.acknowledged());
        }
        self.out.exercised(Goal::Refusal as u8);
        self.check(if is_only_copy { check_advice(&words) } else { Ok(()) });
        self.site.machine(id).last_words = Some((directory, words));
    }
}

/// A write to a directory. It takes effect when it is durable, or not at all.
#[derive(Debug)]
pub(super) enum Write {
    Batch(Batch),
    Snapshot(SnapshotId, FileOperation),
    /// With what the checkers know of it.
    Registry(Arc<Registry>, Writes),
}

#[derive(Debug)]
pub(super) struct Process {
    id: u64,
    directory: usize,
    address: String,
    /// See [`Machine::starts`](super::site::Machine::starts).
    pub(super) starts: u64,
    replica: Replica<MemoryFiles, Choice>,
    gate: Gate,
    outputs: Vec<Output>,
    links: BTreeMap<u64, Link>,
    inbound: BTreeMap<u64, Inbound>,
    /// The writes in its state machine, and the entry up to which the checkers have seen that.
    applied: (Writes, LogIndex),
    /// See [`Truth::missed`]. The directory gets it with the next registry.
    missed: Writes,
    /// The last term that it has led.
    led: u64,
    ticks: u64,
    /// The write that a client waits for.
    write: Option<(u64, Duties)>,
    /// The number of the operator's order, its rest, and whether the replica has a request of it.
    order: Option<(u64, Change, bool)>,
}

/// Shown in timelines.
impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let raft = self.replica.raft();
        write!(f, "{:?} of term {} on directory {}", raft.role(), raft.term(), self.directory)
    }
}

impl Process {
    pub(super) fn start(
        id: u64,
        context: &mut Context<'_, impl Outputs<OperatedServer>>,
        choice: &mut Choice,
    ) -> Option<Box<Self>> {
        let (machine, number) = (context.site.machine(id).clone(), context.site.new_number());
        let (place, now) = (machine.directory, Time(context.now_ns));
        let directory = &mut context.site.directories[place];
        let recovered = directory.recover(id);
        let read = |stored: &Arc<Registry>| Registry::from_json(id, &stored.to_json()).expect("a server wrote it");
        let stored = (directory.registry.as_ref().map(read), directory.recorded.mark);
        let address = machine.peers_file[&id].clone();
        let (joins, peers_file) = (machine.joins, machine.peers_file);
        let launch = Launch { server: id, joins, peers_file, needs_password: false, directory: DirectoryId(number) };
        let gate = match Gate::start(launch, stored, &recovered, now) {
            Ok(gate) => gate,
            Err(stop) => {
                context.note_stop(id, place, &stop);
                return None;
            }
        };
        directory.registry = Some(Arc::new(gate.registry().clone()));
        let (files, missed) = (directory.files.clone(), directory.truth.missed);
        let config = Config {
            election_timeout: Duration::from_millis(250)..Duration::from_millis(500),
            heartbeat_interval: Duration::from_millis(100),
            trailing_entries: 1,
            ..Config::new(
                raft_core::NodeId(id),
                gate.registry().founders().iter().copied().map(raft_core::NodeId).collect(),
            )
        };
        let policy = SnapshotPolicy { entries: Some(context.site.every.1), growth_percent: 0 };
        let jitter = sim::choices::Choices::new(choice.below(u64::MAX) ^ number).plan();
        let replica = Replica::new(&config, policy, recovered, files, now, jitter).expect("a server wrote these files");
        context.site.machine(id).running = Some(place);
        let links = gate.first_peers(&replica).into_iter().map(|peer| (peer, Link::default())).collect();
        let (outputs, inbound, applied, led, ticks, write, order) = Default::default();
        let (directory, starts) = (place, machine.starts);
        let mut process = Self {
            id,
            directory,
            address,
            starts,
            replica,
            gate,
            outputs,
            links,
            inbound,
            applied,
            missed,
            led,
            ticks,
            write,
            order,
        };
        process.dial(context);
        Some(Box::new(process))
    }

    /// The server has stopped by itself or after SIGTERM, if that `is_clean`. Otherwise it was killed.
    pub(super) fn end(self, context: &mut Context<'_, impl Outputs<OperatedServer>>, is_clean: bool) {
        let directory = &mut context.site.directories[self.directory];
        if is_clean {
            (directory.registry, directory.truth.missed) = (Some(Arc::new(self.gate.registry().clone())), self.missed);
        }
        directory.synced = directory.recorded;
        context.site.machine(self.id).running = None;
        let opened = self.links.iter().map(|(peer, link)| (*peer, link.connection)).filter(|(_, number)| *number > 0);
        for (peer, number) in opened.chain(self.inbound.iter().map(|(number, inbound)| (inbound.from, *number))) {
            context.out.send(node_of(peer), Packet::Reset(number));
        }
    }

    pub(super) fn deadline_ns(&self) -> u64 {
        self.replica.next_deadline().into_iter().fold(self.gate.next_deadline(), Time::min).0
    }

    fn truth(&self, site: &Site) -> Truth {
        Truth { missed: self.missed, ..site.directories[self.directory].truth }
    }

    fn leads(&self) -> bool {
        self.replica.raft().role() == RoleName::Leader
    }

    /// Dials, gives a leader a write, and takes the operator's order.
    pub(super) fn tick(&mut self, context: &mut Context<'_, impl Outputs<OperatedServer>>) {
        self.ticks += 1;
        self.dial(context);
        let is_silent = |_: &u64, inbound: &mut Inbound| inbound.heard_ns + SILENCE_NS < context.now_ns;
        self.inbound.extract_if(.., is_silent).for_each(|(number, _)| self.gate.part(number));
        if self.ticks.is_multiple_of(5) {
            let directory = &mut context.site.directories[self.directory];
            directory.synced = directory.recorded;
        }
        if context.site.operator.order() == Some(&Order::Found) {
            // The operator asks until the cluster serves.
            let _ = self.gate.found();
        }
        if !self.leads() {
            self.order = None;
            return;
        }
        let truth = self.truth(context.site);
        if self.write.is_none()
            && self.ticks.is_multiple_of(context.site.every.0)
            && let Some((write, duties)) = context.site.ledger.begin_write(self.logged(), truth)
        {
            let (key, id) = ((write as u16).to_be_bytes().to_vec().into(), write as u64);
            let request =
                Request::Command { stamp: None, trace: 0, operation: Operation::Insert { key, value: "".into() } };
            self.replica.step(context.clock(), Input::Request { id, request }, &mut self.outputs);
            self.write = Some((id, duties));
        }
        if truth.cluster == Some(context.site.ledger.main) {
            self.pursue_order(context);
        }
    }

    pub(super) fn complete(&mut self, write: Write, context: &mut Context<'_, impl Outputs<OperatedServer>>) {
        let clock = context.clock();
        let directory = &mut context.site.directories[self.directory];
        let input = match write {
            Write::Batch(batch) => {
                directory.files.carry_out_all(&batch);
                self.gate.note_batches(self.replica.batches());
                if let Some(cluster) = directory.truth.cluster {
                    let current = &mut context.site.ledger.clusters[cluster].current;
                    current.retain(|id, directory| *id != self.id || *directory == self.directory);
                }
                Input::Written
            }
            Write::Snapshot(SnapshotId { last, size, checksum }, operation) => {
                directory.files.carry_out(&operation);
                Input::SnapshotStored { last, size, checksum }
            }
            Write::Registry(registry, missed) => {
                (directory.registry, directory.truth.missed) = (Some(registry), missed);
                return self.gate.stored(clock.now, true);
            }
        };
        self.replica.step(clock, input, &mut self.outputs);
    }

    /// Called at the end of each step. Returns whether the server goes on.
    pub(super) fn flush(&mut self, context: &mut Context<'_, impl Outputs<OperatedServer>>) -> bool {
        let (clock, mut outputs) = (context.clock(), std::mem::take(&mut self.outputs));
        if self.replica.next_deadline().is_some_and(|deadline| deadline <= clock.now) {
            self.replica.step(clock, Input::DeadlineReached, &mut outputs);
        }
        if let Some(id) = self.replica.begin_snapshot_check() {
            let state = kvstore_core::replica::check_snapshot(self.replica.files_mut(), id);
            self.replica.end_snapshot_check(clock, state, &mut outputs);
        }
        self.note_election(context);
        self.replica.raise_level(clock, Level::Lineage);
        self.gate.flush(&mut self.replica, clock, &mut outputs);
        self.check_log(context);
        let mut goes_on = true;
        while let Some(effect) = self.gate.next_effect() {
            match effect {
                Effect::Record(mark) => context.site.directories[self.directory].recorded.mark = Some(mark),
                Effect::Store(registry) => context.write(Write::Registry(registry, self.missed)),
                Effect::Greet(greeting) => {
                    let hello = self.hello(greeting, context.site);
                    for (peer, link) in &mut self.links {
                        match link.is_open {
                            true => link.send(*peer, Frame::Greeting(hello.clone()), context.out),
                            false => link.unsent = Some(hello.clone()),
                        }
                    }
                }
                Effect::Waits(_) => {}
                Effect::Stop(stop) => {
                    context.note_stop(self.id, self.directory, &stop);
                    goes_on = false;
                }
            }
        }
        outputs.drain(..).for_each(|output| self.carry_out(output, context));
        self.outputs = outputs;
        goes_on
    }

    fn carry_out(&mut self, output: Output, context: &mut Context<'_, impl Outputs<OperatedServer>>) {
        match output {
            Output::Send { to, message } => {
                let link = self.links.entry(to.0).or_default();
                if link.is_open {
                    link.send(to.0, Frame::Raft(message), context.out);
                }
            }
            Output::Write(batch) => {
                // The server reads only snapshots again, and at once.
                let of_snapshots = batch.files.iter().chain(&batch.cleanup).filter(|it| it.file().snapshot().is_some());
                of_snapshots.for_each(|operation| self.replica.files_mut().carry_out(operation));
                context.write(Write::Batch(batch));
            }
            Output::StoreSnapshot { last, machine } => {
                let data: Arc<[u8]> = machine.snapshot().into();
                let id = SnapshotId { last, size: data.len() as u64, checksum: checksum(&data) };
                let operation = FileOperation::Write { file: FileName::of_snapshot(id), offset: 0, data };
                self.replica.files_mut().carry_out(&operation);
                context.write(Write::Snapshot(id, operation));
            }
            Output::Answer { id, outcome } => self.answer(id, &outcome, context),
            Output::Restored { .. } => context.out.exercised(Goal::Snapshot as u8),
            _ => {}
        }
    }
}
