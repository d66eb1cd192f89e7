//! The operator. Each step of the plan becomes a few tasks, and each task waits until it is done.
//!
//! So a run only ends if each procedure works, and if the cluster serves whenever it must.

use std::collections::{BTreeMap, VecDeque};

use kvstore_core::registry::Book;
use raft_core::{MemberRole, NodeId};

use super::MS;
use super::plans::{Action, OperatorSettings, Step};
use super::promises::Cluster;
use super::site::{Directory, Machine, Site};

/// After a step, servers get this time to meet.
const SETTLING_MS: u64 = 1_200;

/// A command of `kvstore admin`, which the operator repeats until it is done.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Order {
    Found,
    Add(u64, String),
    Replace(u64),
    Remove(u64),
    Move(u64, String),
}

#[derive(Clone, Debug)]
enum Task {
    /// Starts the founders on empty directories. With `true`, all but the last.
    Found(bool),
    /// Shelves the directories of the cluster so far, for [`Action::Foreign`].
    EndStaging,
    Begin(Step),
    Stop(Vec<u64>),
    Act(Action),
    Pause(u64),
    Start(Vec<u64>),
    /// Waits for the answer to a write, if the cluster must serve.
    Serve,
    /// Waits until the server votes on the directory that it has now.
    Join {
        server: u64,
        replaces: bool,
    },
    Ask(Order),
    Restore,
    /// Waits until the restored server answers.
    Lead,
    /// Replaces the members that are not on their current directories, or else recovers.
    Repair,
}

#[derive(Default)]
pub(super) struct Operator {
    tasks: VecDeque<Task>,
    /// When the first task has begun, and the number of acknowledgements by then.
    begun: Option<(u64, u64)>,
    founders: u64,
    order: Option<Order>,
    /// The number of the order.
    pub(super) orders: u64,
    pub(super) is_order_done: bool,
    /// For each step so far, a copy of each server's directory.
    copies: Vec<BTreeMap<u64, Directory>>,
    foreign: BTreeMap<u64, Directory>,
    /// A procedure has lost its majority midway, so the members are in doubt until the cluster is restored.
    has_given_up: bool,
}

impl Operator {
    pub(super) fn new(settings: &OperatorSettings) -> Self {
        let mut tasks = VecDeque::new();
        if settings.steps.iter().any(|step| matches!(step.action, Action::Foreign(_))) {
            tasks.extend([Task::Found(false), Task::Stop((1..=settings.founders).collect()), Task::EndStaging]);
        }
        tasks.extend([Task::Found(settings.has_late_founder), Task::Start((1..=settings.founders).collect())]);
        tasks.extend(settings.steps.iter().cloned().map(Task::Begin).chain([Task::Repair, Task::Serve]));
        Self { tasks, founders: settings.founders, ..Self::default() }
    }

    /// The order that is not done yet.
    pub(super) fn order(&self) -> Option<&Order> {
        self.order.as_ref().filter(|_| !self.is_order_done)
    }

    pub(super) fn is_founding(&self) -> bool {
        self.order == Some(Order::Found)
    }

    fn give(&mut self, order: Option<Order>) {
        if self.order != order {
            (self.order, self.orders, self.is_order_done) = (order, self.orders + 1, false);
        }
    }

    /// These come before all other tasks.
    fn next(&mut self, tasks: impl IntoIterator<Item = Task, IntoIter: DoubleEndedIterator>) {
        tasks.into_iter().rev().for_each(|task| self.tasks.push_front(task));
    }
}

impl Site {
    pub(super) fn is_finished(&self) -> bool {
        self.operator.tasks.is_empty()
    }

    /// Says what the operator still waits for.
    pub(super) fn check_finished(&self) -> Result<(), String> {
        let what = match self.operator.tasks.front() {
            None => return Ok(()),
            Some(Task::Found(_)) => "new servers found no cluster",
            Some(Task::Lead) => "a restored server does not serve",
            Some(Task::Serve) => "a majority on its current directories does not serve",
            Some(Task::Join { replaces: true, .. }) => "a server that is replaced does not come back",
            Some(Task::Join { replaces: false, .. }) => "a server that is added does not join",
            Some(Task::Ask(_)) => "a command of the operator is never done",
            Some(_) => "the operator has not finished",
        };
        let words = self.ids().zip(&self.machines).filter_map(|(id, machine)| {
            let (_, words) = machine.last_words.as_ref().filter(|(of, _)| *of == machine.directory)?;
            Some(format!("\nServer {id} has ended with: {words}"))
        });
        Err([what.to_owned()].into_iter().chain(words).collect())
    }

    /// Goes on as far as possible. Returns the action that has begun, if any.
    pub(super) fn operate(&mut self, now_ns: u64) -> Option<String> {
        let mut remark = None;
        while let Some(task) = self.operator.tasks.pop_front() {
            let is_new = self.operator.begun.is_none();
            let acknowledgements = self.main().map_or(0, |main| main.acknowledgements);
            let (begun_ns, before) = *self.operator.begun.get_or_insert((now_ns, acknowledgements));
            remark = if let Task::Act(action) = &task { Some(format!("{action:?}")) } else { remark };
            // The first may be of a write from before the task.
            if !self.pursue(&task, (is_new, now_ns.saturating_sub(begun_ns)), acknowledgements > before + 1) {
                self.operator.tasks.push_front(task);
                break;
            }
            self.operator.begun = None;
            self.operator.give(None);
        }
        remark
    }

    fn main(&self) -> Option<&Cluster> {
        self.ledger.clusters.get(self.ledger.main)
    }

    fn members(&self) -> Vec<u64> {
        let members = self.main().and_then(|main| main.members.as_ref());
        members.iter().flat_map(|members| members.members()).map(|member| member.id.0).collect()
    }

    /// True if the cluster must serve, even `without` this server.
    fn must_serve(&self, without: Option<u64>) -> bool {
        let runs = self.ids().zip(&self.machines).filter(|(id, machine)| machine.is_enabled && Some(*id) != without);
        let running = runs.map(|(id, machine)| (id, machine.directory)).collect();
        !self.operator.has_given_up && self.main().is_some_and(|main| main.must_serve(&running))
    }

    fn is_current(&self, id: u64) -> bool {
        self.main().and_then(|main| main.current.get(&id)) == Some(&self.machines[id as usize - 1].directory)
    }

    /// True if the cluster can remove this member, and go on.
    fn may_remove(&self, id: u64) -> bool {
        let members = self.members();
        let left = members
            .iter()
            .filter(|it| **it != id && self.is_current(**it) && self.machines[**it as usize - 1].is_enabled);
        members.contains(&id) && self.must_serve(Some(id)) && 2 * left.count() > members.len() - 1
    }

    /// A peers file with the addresses that these servers have now.
    fn peers_file(&self, servers: &[u64]) -> Book {
        let own = |id: u64| self.machines[id as usize - 1].peers_file.get(&id).cloned();
        servers.iter().map(|id| (*id, own(*id).unwrap_or_else(|| self.new_address(*id)))).collect()
    }

    fn new_address(&self, id: u64) -> String {
        format!("n{id}:{}", self.ledger.moves)
    }

    /// Returns whether the task is done. It has taken `waited_ns` so far. `has_served` is true if the cluster has
    /// acknowledged a write that has begun meanwhile.
    fn pursue(&mut self, task: &Task, (is_new, waited_ns): (bool, u64), has_served: bool) -> bool {
        match task {
            Task::Found(is_late) => {
                let founders = Vec::from_iter(1..=self.operator.founders);
                let running = &founders[..founders.len() - usize::from(*is_late && founders.len() > 2)];
                if is_new {
                    let peers_file = self.peers_file(&founders);
                    for id in &founders {
                        self.mount(*id, Directory::default());
                        let machine = self.machine(*id);
                        (machine.peers_file, machine.is_enabled) = (peers_file.clone(), running.contains(id));
                    }
                    self.operator.give(is_late.then_some(Order::Found));
                }
                // A leader may fail before it has a follower, and another then begins anew.
                let serves = self.ledger.clusters.iter().rposition(|cluster| cluster.acknowledgements > 0);
                self.ledger.main = self.ledger.main.max(serves.unwrap_or(0));
                return serves == Some(self.ledger.main) && running.iter().all(|id| self.is_current(*id));
            }
            Task::EndStaging => {
                let founders = 1..=self.operator.founders;
                let of = |id: u64| (id, self.directories[self.machines[id as usize - 1].directory].clone());
                self.operator.foreign = founders.map(of).collect();
                (self.ledger.main, self.ledger.moves) = (self.ledger.clusters.len(), self.ledger.moves + 1);
                self.machines.iter_mut().for_each(|machine| machine.peers_file.clear());
            }
            Task::Begin(Step { action, away, is_clean, pause_ms }) => {
                let members = self.members();
                let of = |id: &u64| (*id, self.directories[self.machines[*id as usize - 1].directory].clone());
                let copies = members.iter().map(of).collect();
                self.operator.copies.push(copies);
                self.machines.iter_mut().for_each(|machine| machine.stops_cleanly = *is_clean);
                let away = Vec::from_iter(away.iter().copied().filter(|id| members.contains(id)));
                self.operator.next([
                    Task::Serve,
                    Task::Stop(away.clone()),
                    Task::Act(action.clone()),
                    Task::Pause(*pause_ms),
                    Task::Start(away),
                    Task::Pause(SETTLING_MS),
                    Task::Serve,
                ]);
            }
            Task::Stop(servers) => {
                servers.iter().for_each(|id| self.machine(*id).is_enabled = false);
                return servers.iter().all(|id| self.machine(*id).running.is_none());
            }
            Task::Start(servers) => servers.iter().for_each(|id| self.machine(*id).is_enabled = true),
            Task::Act(action) => self.act(action),
            Task::Pause(ms) => return waited_ns >= ms * MS,
            Task::Serve => return has_served || !self.must_serve(None),
            Task::Join { .. } | Task::Ask(_) if !self.must_serve(None) => self.operator.has_given_up = true,
            Task::Join { server, replaces } => return self.join(*server, *replaces),
            Task::Ask(order) => {
                self.operator.give(Some(order.clone()));
                let has_removed = matches!(order, Order::Remove(id) if !self.members().contains(id));
                let is_joint = self.main().and_then(|main| main.members.as_ref()).is_some_and(|it| it.is_joint());
                return (self.operator.is_order_done || has_removed) && !is_joint;
            }
            Task::Lead => return has_served,
            Task::Restore => self.restore_best(),
            Task::Repair => {
                let lost = self.members().into_iter().find(|id| !self.is_current(*id));
                match lost {
                    Some(server) if self.may_remove(server) => {
                        let action = Action::Replace { server, is_supervised: true, joins: true };
                        self.operator.next([Task::Act(action), Task::Repair]);
                    }
                    None if self.must_serve(None) => {}
                    _ => self.operator.next([Task::Act(Action::Recover)]),
                }
            }
        }
        true
    }

    /// Does what the manual and the server's messages say, until it is a voter on its directory.
    fn join(&mut self, server: u64, replaces: bool) -> bool {
        let machine = self.machine(server).clone();
        let is_removed = |(of, words): &(usize, String)| *of == machine.directory && words.contains("removed from");
        if machine.last_words.as_ref().is_some_and(is_removed) {
            self.mount(server, Directory::default());
        }
        let is_replaced = self.operator.is_order_done || matches!(self.operator.order, Some(Order::Add(..)));
        let is_let_in = self.directories[machine.directory].truth.cluster == Some(self.ledger.main);
        if replaces && !is_replaced && !is_let_in {
            self.operator.give(Some(Order::Replace(server)));
            return false;
        }
        self.machine(server).is_enabled = true;
        self.operator.give(Some(Order::Add(server, machine.peers_file[&server].clone())));
        self.operator.is_order_done = false;
        let members = self.main().and_then(|main| main.members.as_ref()).filter(|members| !members.is_joint());
        members.is_some_and(|it| it.role_of(NodeId(server)) == Some(MemberRole::Voter)) && self.is_current(server)
    }

    fn act(&mut self, action: &Action) {
        let members = self.members();
        let among = |servers: &[u64]| Vec::from_iter(servers.iter().copied().filter(|id| members.contains(id)));
        match action {
            Action::Restart(servers) => among(servers).into_iter().for_each(|id| self.machine(id).starts += 1),
            Action::OldCopies { servers, age } => {
                let copies = self.operator.copies.iter().rev().take(usize::from(*age) + 1).next_back().cloned();
                for (id, copy) in copies.into_iter().flatten().filter(|(id, _)| among(servers).contains(id)) {
                    self.ledger.may_lose = true;
                    self.mount(id, copy);
                }
            }
            Action::LoseVolumes { servers, joins } => {
                for id in among(servers) {
                    self.mount(id, Directory::default());
                    self.machine(id).joins |= joins;
                }
                let is_sole = |id: &u64| self.machines[*id as usize - 1].peers_file.len() == 1;
                let lost = Vec::from_iter(members.iter().filter(|id| !self.is_current(**id)));
                self.ledger.may_lose |= lost.len() > 1 || lost.into_iter().any(is_sole);
            }
            Action::RestoreOnto(id) if members.contains(id) => {
                if let Some((owner, backup)) =
                    self.operator.copies[0].first_key_value().map(|(id, it)| (*id, it.clone()))
                {
                    let restored = self.restore(&backup, owner, *id);
                    self.ledger.may_lose = true;
                    self.mount(*id, restored);
                }
            }
            Action::Foreign(id) if members.contains(id) => {
                if let Some(foreign) = self.operator.foreign.get(id).cloned() {
                    self.mount(*id, foreign);
                    let lost = members.iter().filter(|id| !self.is_current(**id));
                    // Also with a removed server, two such directories are a majority of their own cluster.
                    let is_foreign = |it: &&Machine| self.directories[it.directory].truth.is_before(self.ledger.main);
                    let most = lost.count().max(self.machines.iter().filter(is_foreign).count());
                    self.ledger.may_lose |= most > 1 || self.operator.founders == 1;
                }
            }
            Action::PutBack => {
                let current = self.main().map(|main| main.current.clone()).unwrap_or_default();
                for (id, directory) in current.into_iter().filter(|(id, _)| members.contains(id)) {
                    if !self.is_current(id) {
                        self.restart_on(id, directory);
                    }
                }
            }
            &Action::Replace { server, is_supervised, joins } if self.may_remove(server) => {
                self.mount(server, Directory::default());
                let machine = self.machine(server);
                // Alone in its peers file, a server without `--join` would found a cluster.
                (machine.is_enabled, machine.joins) = (is_supervised, joins || machine.peers_file.len() < 3);
                self.operator.next([Task::Join { server, replaces: true }]);
                self.ledger.clusters[self.ledger.main].current.remove(&server);
                self.ledger.may_lose |= members.iter().filter(|id| !self.is_current(**id)).count() > 1;
            }
            &Action::Add { server, is_alone_in_file } if self.ids().contains(&server) && !members.contains(&server) => {
                if self.must_serve(None) {
                    self.add(server, if is_alone_in_file { &[] } else { &members });
                }
            }
            Action::Remove(id) if self.may_remove(*id) => self.operator.next([Task::Ask(Order::Remove(*id))]),
            Action::Move(id) if members.contains(id) && self.must_serve(Some(*id)) => {
                self.ledger.moves += 1;
                let address = self.new_address(*id);
                self.machine(*id).peers_file.insert(*id, address.clone());
                self.machine(*id).starts += 1;
                self.operator.next([Task::Ask(Order::Move(*id, address))]);
            }
            Action::MoveAll => {
                self.ledger.moves += 1;
                let peers_file = Book::from_iter(members.iter().map(|id| (*id, self.new_address(*id))));
                for id in members {
                    let machine = self.machine(id);
                    (machine.peers_file, machine.starts) = (peers_file.clone(), machine.starts + 1);
                }
            }
            Action::Recover => {
                // The servers that were away stay stopped too.
                let starts = self.operator.tasks.iter_mut().take(2).filter(|task| matches!(task, Task::Start(_)));
                starts.for_each(|task| *task = Task::Start(Vec::new()));
                self.operator.next([Task::Stop(self.ids().collect()), Task::Restore]);
            }
            _ => {}
        }
    }

    /// Starts `server` on an empty directory with `--join`. Its peers file also names the `others`.
    fn add(&mut self, server: u64, others: &[u64]) {
        let peers_file = self.peers_file(&[others, &[server]].concat());
        self.mount(server, Directory::default());
        let machine = self.machine(server);
        (machine.peers_file, machine.joins, machine.is_enabled) = (peers_file, true, true);
        self.operator.next([Task::Join { server, replaces: false }]);
    }

    /// Makes a new cluster of the directory with the latest entry.
    fn restore_best(&mut self) {
        let main = Some(self.ledger.main);
        let current = self.main().map(|main| main.current.clone()).unwrap_or_default();
        let mounted = self.ids().zip(self.machines.iter().map(|machine| machine.directory));
        let of_cluster = mounted.chain(current).filter(|(_, place)| self.directories[*place].truth.cluster == main);
        let end = |(id, place): &(u64, usize)| {
            let last = kvstore_core::storage::Backup::of(self.directories[*place].recover(*id)).last;
            (last.term, last.index)
        };
        let Some((id, place)) = of_cluster.max_by_key(end) else { return };
        let restored = self.restore(&self.directories[place].clone(), id, id);
        (self.ledger.main, self.operator.has_given_up) = (restored.truth.cluster.expect("a new cluster"), false);
        self.mount(id, restored);
        self.machine(id).is_enabled = true;
        let others = self.ids().filter(|other| *other != id).take(2);
        let additions = others.map(|server| Task::Act(Action::Add { server, is_alone_in_file: false }));
        self.operator.next(Vec::from_iter([Task::Lead].into_iter().chain(additions)));
    }
}
