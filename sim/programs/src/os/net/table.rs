//! The table of a machine's sockets. It tracks which of them need attention, so that idle sockets do not slow down
//! calls.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use super::{Role, Socket, SocketId};

#[derive(Clone, Debug, Default)]
pub(super) struct Table {
    all: BTreeMap<SocketId, Socket>,
    /// The sockets that may have something to send. They have no entry in `timers`.
    pub(super) pending: BTreeSet<SocketId>,
    timers: BTreeSet<(u64, SocketId)>,
    /// The sockets that may have changed since this was cleared.
    pub(super) changed: BTreeSet<SocketId>,
    /// How often a socket may have changed.
    pub(super) changes: u64,
}

impl Deref for Table {
    type Target = BTreeMap<SocketId, Socket>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl Table {
    pub(super) fn insert(&mut self, id: SocketId, socket: Socket) {
        self.all.insert(id, socket);
        self.change(id);
    }

    pub(super) fn remove(&mut self, id: SocketId) -> Option<Socket> {
        self.change(id);
        self.pending.remove(&id);
        self.changed.remove(&id);
        self.all.remove(&id)
    }

    /// The only way to change a socket.
    pub(super) fn change(&mut self, id: SocketId) -> &mut Socket {
        let socket = self.all.get_mut(&id).expect("the socket is not closed");
        if let Some(at_ns) = socket.timer_ns.take() {
            self.timers.remove(&(at_ns, id));
        }
        self.pending.insert(id);
        self.changed.insert(id);
        self.changes += 1;
        socket
    }

    pub(super) fn ids_of(&self, is_wanted: impl Fn(&Socket) -> bool) -> Vec<SocketId> {
        self.all.iter().filter(|(_, socket)| is_wanted(socket)).map(|(id, _)| *id).collect()
    }

    /// Makes the sockets pending whose timers are due.
    pub(super) fn ring(&mut self, now_ns: u64) {
        while let Some(&(_, id)) = self.timers.first().filter(|(at_ns, _)| *at_ns <= now_ns) {
            self.change(id);
        }
    }

    /// Notes that a socket has sent all that it can before its next timer.
    pub(super) fn settle(&mut self, id: SocketId) {
        let Some(socket) = self.all.get_mut(&id) else { return };
        socket.timer_ns = socket.deadline_ns();
        self.timers.extend(socket.timer_ns.map(|at_ns| (at_ns, id)));
        self.pending.remove(&id);
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        let pending = self.pending.iter().filter_map(|id| self.all[id].deadline_ns());
        pending.chain(self.timers.first().map(|(at_ns, _)| *at_ns)).min()
    }
}

impl Socket {
    fn deadline_ns(&self) -> Option<u64> {
        if let Role::Stream(connection) = &self.role { connection.deadline_ns(&self.options) } else { None }
    }
}
