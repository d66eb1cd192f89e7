//! What a search keeps of the simulator before a move, so that it can take the move back.
//!
//! A move changes one node. So one simulator serves for all states, and only these parts of it are copied.

use crate::base::{NodeId, NodeSet};
use crate::trace::Trace;
use crate::world::network::connections::Connections;
use crate::world::recovery::Responders;
use crate::world::view::ViewBefore;
use crate::world::{Alarms, Client, Cluster, Host, Machines, Simulator};

/// The parts of a simulator that a move on one node may change.
pub(super) struct SimulatorBefore<O> {
    node: NodeId,
    now_ns: u64,
    running: NodeSet,
    view: ViewBefore,
    observer: O,
    alarms: Alarms,
    host: Host,
    machines: Machines,
    connections: Option<Box<Connections>>,
    /// `None` unless the move is a request.
    clients: Option<Vec<Client>>,
    responders: Responders,
    trace: Trace,
}

impl<O: Clone> Simulator<O> {
    /// Called before a move on `node`.
    #[inline(always)]
    pub(super) fn save(&self, node: NodeId, is_request: bool) -> SimulatorBefore<O> {
        // A new field does not compile until it is in one of these groups.
        let Self {
            cluster:
                Cluster {
                    now_ns,
                    running,
                    view,
                    plan: _,
                    subject: _,
                    clocks: _,
                    rules: _,
                    keeps_time: _,
                    is_searched: _,
                    early_ns: _,
                },
            observer,
            alarms,
            hosts,
            machines,
            connections,
            clients,
            responders,
            trace,
            // Empty between two moves. A search does not go on after a failure.
            queue: _,
            unfinished: _,
            failure: _,
            // A search has no faults of a plan, no healed phase and no tape, and its network draws nothing.
            choices: _,
            paused: _,
            links: _,
            held_messages: _,
            holds: _,
            faults: _,
            ambushes: _,
            damage_budget: _,
            slowed_by_ns: _,
            ends_ns: _,
            is_healed: _,
            healed_phase: _,
            recovery: _,
            earlier_requests: _,
            points: _,
            pause_after: _,
            is_started: _,
            taped: _,
            by_priority: _,
            turn: _,
            // Statistics, which a search does not report.
            growth: _,
            counts: _,
            features: _,
            deliveries: _,
            torn_writes_found: _,
        } = self;
        SimulatorBefore {
            node,
            now_ns: *now_ns,
            running: *running,
            view: view.save(node),
            observer: observer.clone(),
            alarms: alarms.clone(),
            host: hosts[node].clone(),
            machines: machines.clone(),
            connections: connections.clone(),
            clients: is_request.then(|| clients.clone()),
            responders: *responders,
            trace: trace.clone(),
        }
    }

    #[inline(always)]
    pub(super) fn restore(&mut self, before: SimulatorBefore<O>) {
        (self.cluster.now_ns, self.cluster.running) = (before.now_ns, before.running);
        self.cluster.view.restore(before.node, before.view);
        self.observer = before.observer;
        self.alarms = before.alarms;
        self.hosts[before.node] = before.host;
        self.machines = before.machines;
        self.connections = before.connections;
        if let Some(clients) = before.clients {
            self.clients = clients;
        }
        self.responders = before.responders;
        self.trace = before.trace;
    }
}
