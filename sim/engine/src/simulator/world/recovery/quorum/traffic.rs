//! The messages of the calm time: a link with limited bandwidth, and the rules about who gets how much.

use crate::base::{Choice, MAX_NODES, NodeId, NodeSet, PerNode};
use crate::model::findings::Finding;
use crate::simulator::subject::Observation;
use crate::simulator::world::Arrivals;
use crate::simulator::world::recovery::stages::Obstacles;

/// No message occupies the slow link for longer than the shortest election timeout divided by this. Otherwise its
/// receiver would be right to campaign (§5.6).
const MESSAGES_IN_TIMEOUT: u64 = 8;
/// The possible numbers of bytes that the link carries in that time.
pub(in crate::simulator::world::recovery) const SPEEDS: [u64; 3] = [256, 4_096, 32_768];
/// A link can easily carry the log if a snapshot has this many times the bytes of the log.
const SNAPSHOT_TO_LOG: u64 = 8;
/// A follower may get this many such snapshots in a row. One may be old, and one may have stalled.
const MAX_SNAPSHOTS: u64 = 3;
/// This many messages to or from a removed server may be left from earlier events.
const STRAY_MESSAGES: u64 = 3;

/// Counts and delays the messages between nodes during the calm time.
#[derive(Clone, Debug)]
pub(crate) struct Traffic {
    leader: NodeId,
    members: NodeSet,
    /// The nodes that work normally.
    working: NodeSet,
    /// A server that works, and whose log has the entry with which this leader has removed it.
    dismissed: Option<NodeId>,
    /// For each node outside the configuration, its messages to and from the leader.
    strays: PerNode<Strays>,
    /// The bytes that the leader has sent each member since the last snapshot crossed the slow link.
    bytes: PerNode<u64>,
    slow: Option<SlowLink>,
    /// If there are obstacles, they replace the slow link and all rules of this file.
    pub(in crate::simulator::world::recovery) obstacles: Option<Obstacles>,
}

/// The messages between the leader and a node outside its configuration.
#[derive(Clone, Copy, Debug, Default)]
struct Strays {
    /// Duplicates count too.
    to_leader: u64,
    from_leader: u64,
}

/// The messages that wait for a link with limited bandwidth.
#[derive(Clone, Debug)]
pub(in crate::simulator::world::recovery) struct Queue {
    /// The link carries `bytes` in `longest_ns`, and no message takes longer.
    bytes: u64,
    longest_ns: u64,
    /// When the queue is empty.
    free_ns: u64,
}

impl Queue {
    pub(in crate::simulator::world::recovery) fn new(bytes: u64, longest_ns: u64) -> Self {
        debug_assert!(bytes > 0, "a link carries something");
        Self { bytes, longest_ns, free_ns: 0 }
    }

    pub(in crate::simulator::world::recovery) fn bytes_per_second(&self) -> u64 {
        self.bytes * 1_000_000_000 / self.longest_ns.max(1)
    }

    /// Returns the time until a message of size `bytes` has left the queue.
    pub(in crate::simulator::world::recovery) fn push(&mut self, now_ns: u64, bytes: u64) -> u64 {
        self.free_ns = self.free_ns.max(now_ns) + self.longest_ns.saturating_mul(bytes.min(self.bytes)) / self.bytes;
        self.free_ns - now_ns
    }
}

/// The link from the leader to a follower that catches up.
#[derive(Clone, Debug)]
struct SlowLink {
    to: NodeId,
    queue: Queue,
    /// The end of the follower's log after the last event.
    last_index: u64,
    /// The snapshots in a row that were much larger than what was written meanwhile.
    snapshots: u64,
}

impl Traffic {
    pub(in crate::simulator::world::recovery) fn new(
        leader: NodeId,
        members: NodeSet,
        working: NodeSet,
        dismissed: Option<NodeId>,
    ) -> Box<Self> {
        Box::new(Self {
            leader,
            members,
            working,
            dismissed,
            strays: PerNode::default(),
            bytes: PerNode::default(),
            slow: None,
            obstacles: None,
        })
    }

    /// Limits the link to `to`, whose log ends at `last_index`. `shortest_ns` is the shortest election timeout. Returns
    /// the speed of the link in bytes a second.
    pub(in crate::simulator::world::recovery) fn slow_down(
        &mut self,
        to: NodeId,
        last_index: u64,
        shortest_ns: u64,
        choice: &mut Choice,
    ) -> u64 {
        let queue = Queue::new(*choice.pick(&SPEEDS), shortest_ns / MESSAGES_IN_TIMEOUT);
        self.bytes = PerNode::default();
        self.slow.insert(SlowLink { to, queue, last_index, snapshots: 0 }).queue.bytes_per_second()
    }

    pub(in crate::simulator::world::recovery) fn longest_message_ns(&self) -> u64 {
        self.slow.as_ref().map_or(0, |link| link.queue.longest_ns)
    }

    /// The time until the slow link is idle.
    pub(in crate::simulator::world::recovery) fn backlog_ns(&self, now_ns: u64) -> u64 {
        let of_obstacles = self.obstacles.as_ref().map_or(0, |obstacles| obstacles.backlog_ns(now_ns));
        self.slow.as_ref().map_or(of_obstacles, |link| link.queue.free_ns.saturating_sub(now_ns))
    }

    /// Counts a message of size `bytes`, and delays it if its link is the slow one.
    #[inline(never)]
    pub(crate) fn carry(&mut self, now_ns: u64, from: NodeId, to: NodeId, bytes: u64, mut all: Arrivals) -> Arrivals {
        if let Some(obstacles) = &mut self.obstacles {
            return obstacles.carry(now_ns, from, to, bytes, all);
        }
        if to == self.leader && !self.members.contains(from) {
            self.strays[from].to_leader += 1 + u64::from(all.again_ns.is_some());
        }
        if from != self.leader {
            return all;
        }
        match self.members.contains(to) {
            true => self.bytes[to] = self.bytes[to].saturating_add(bytes),
            false => self.strays[to].from_leader += 1,
        }
        if let Some(link) = self.slow.as_mut().filter(|link| link.to == to) {
            let waits_ns = link.queue.push(now_ns, bytes);
            all.first_ns = all.first_ns.map(|first_ns| first_ns + waits_ns);
        }
        all
    }

    /// Called after each event. `seen` is what a node shows.
    pub(in crate::simulator::world::recovery) fn find_problem<'a>(
        &mut self,
        seen: &dyn Fn(NodeId) -> &'a Observation,
    ) -> Option<Finding> {
        let leader = self.leader;
        if let Some(node) = self.dismissed.filter(|node| self.strays[*node].to_leader > STRAY_MESSAGES) {
            return Some(Finding::RemovedServerSpeaks { node, leader });
        }
        // A leader may answer what such a server asks.
        if let Some(node) = NodeId::all(MAX_NODES as u8)
            .find(|node| self.strays[*node].from_leader > self.strays[*node].to_leader + STRAY_MESSAGES)
        {
            return Some(Finding::SpeaksToRemovedServer { leader, node });
        }
        let link = self.slow.as_mut()?;
        let node = link.to;
        let seen = seen(node);
        // A snapshot beyond the former end of the log must have come from the leader.
        let has_installed = seen.snapshot_index > link.last_index;
        link.last_index = seen.last_index;
        if !has_installed {
            return None;
        }
        let bytes = std::mem::take(&mut self.bytes);
        // The other followers have got only log entries, so their bytes measure the log.
        let of_log = self.working.without(node).iter().map(|other| bytes[other]).max().unwrap_or(0);
        link.snapshots = if of_log > 0 && bytes[node] / SNAPSHOT_TO_LOG >= of_log { link.snapshots + 1 } else { 0 };
        (link.snapshots > MAX_SNAPSHOTS).then_some(Finding::SnapshotAfterSnapshot { node, count: link.snapshots })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Choices;
    use crate::model::findings::Code;

    const N: [NodeId; 4] = [NodeId(0), NodeId(1), NodeId(2), NodeId(3)];

    /// n1 leads three members, and has removed n4.
    fn traffic() -> Box<Traffic> {
        Traffic::new(N[0], NodeSet::all(3), NodeSet::all(4), Some(N[3]))
    }

    /// Returns when the message arrives.
    fn send(traffic: &mut Traffic, from: NodeId, to: NodeId, bytes: u64) -> Option<u64> {
        traffic.carry(0, from, to, bytes, Arrivals { first_ns: Some(1), ..Arrivals::default() }).first_ns
    }

    fn problem(traffic: &mut Traffic, snapshot_index: u64) -> Option<Code> {
        let seen = Observation { snapshot_index, last_index: snapshot_index, ..Observation::default() };
        traffic.find_problem(&|_| &seen).map(|finding| finding.code())
    }

    #[test]
    fn messages_queue_on_the_slow_link_and_none_takes_longer_than_its_limit() {
        let mut traffic = traffic();
        traffic.slow_down(N[1], 0, 800, &mut Choices::new(0).plan());
        let sent = [(N[1], u64::MAX), (N[1], 0), (N[2], 1 << 20), (N[1], 1 << 20)];
        assert_eq!(sent.map(|(to, bytes)| send(&mut traffic, N[0], to, bytes)), [101, 101, 1, 201].map(Some));
    }

    #[test]
    fn snapshots_in_a_row_are_a_problem_only_if_the_log_is_much_smaller() {
        for (log_bytes, expected) in [(100, Some(Code::SnapshotAfterSnapshot)), (200, None), (0, None)] {
            let mut traffic = traffic();
            traffic.slow_down(N[1], 0, 800, &mut Choices::new(0).plan());
            let found = [1, 2, 3, 4].map(|index| {
                send(&mut traffic, N[0], N[1], 1_000);
                send(&mut traffic, N[0], N[2], log_bytes);
                problem(&mut traffic, index)
            });
            assert_eq!(found, [None, None, None, expected], "{log_bytes}");
        }
    }

    #[test]
    fn a_leader_and_a_removed_server_leave_each_other_alone() {
        for (from, to, code) in [(N[0], N[3], Code::SpeaksToRemovedServer), (N[3], N[0], Code::RemovedServerSpeaks)] {
            let mut traffic = traffic();
            let found = [(); 4].map(|()| send(&mut traffic, from, to, 0).and_then(|_| problem(&mut traffic, 0)));
            assert_eq!(found, [None, None, None, Some(code)]);
        }
    }

    #[test]
    fn a_leader_may_answer_a_server_that_has_missed_its_removal() {
        let mut traffic = Traffic::new(N[0], NodeSet::all(3), NodeSet::all(4), None);
        for _ in 0..20 {
            traffic.carry(0, N[3], N[0], 0, Arrivals { first_ns: Some(1), again_ns: Some(2), stale_ns: None });
            send(&mut traffic, N[0], N[3], 0);
            send(&mut traffic, N[0], N[3], 0);
        }
        assert_eq!(problem(&mut traffic, 0), None);
    }
}
