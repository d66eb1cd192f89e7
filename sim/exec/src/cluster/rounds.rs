//! Dense runs: rounds of faults that strike at system calls, in bursts of requests.
//!
//! Requests and idle time both cost CPU time. So clients are busy only when something happens, and the plan skips each
//! wait once its purpose is reached. The faults are those that the nemesis has drawn for a light run.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sim::faults::{Calls, Fault, Milestone, TimedFault};
use sim::plan::{Clients, Network, Plan};
use sim::subject::{MAX_NODES, NodeSet};
use sim::{Choice, NodeId};

use super::dense_settings::{draw_settings, draw_size, needs_many_processes};
use super::{Cluster, Description, Start};

pub(super) const DURATION_IN_TIMEOUTS: u64 = 64;
/// The default of the key `requests`. With another number, each burst grows or shrinks in proportion.
const REQUESTS: u64 = 4_000;
/// A run has fewer requests if their values would have more bytes than this.
const BYTES: u64 = 32 << 20;
/// The shortest of the times that are drawn.
const SHORTEST_NS: u64 = 20_000;
/// About how long the system calls for one request take. With the shortest latencies, they keep a server busy all the time.
const WORK_NS: u64 = 40_000;
/// Threads are held for as long as so many holds, or requests, take one after the other.
const HOLDS_IN_A_ROW: u64 = 12;
/// While a round waits for the cluster, all clients together make about so many requests in a timeout.
const TRICKLE: u64 = 24;
/// The longest waits, in timeouts.
const ELECTION_IN_TIMEOUTS: u64 = 4;
const COMPACTION_IN_TIMEOUTS: u64 = 3;
const RECOVERY_IN_TIMEOUTS: u64 = 3;

/// The key `runs`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Runs {
    /// Three seeds in four are dense.
    Mixed,
    Dense,
    /// Few requests, and many faults at once.
    Light,
}

impl Runs {
    pub(super) fn is_dense(self, choice: &mut Choice) -> bool {
        let is_drawn = choice.below(4) > 0;
        self == Self::Dense || self == Self::Mixed && is_drawn
    }
}

/// Replaces the load and the faults of `plan`. They begin at `from_ns`. The run ends when its requests are used up,
/// unless its file has a `duration`.
pub(super) fn make_dense(plan: &mut Plan<Cluster>, from_ns: u64, choice: &mut Choice) {
    plan.settings = draw_settings(plan, choice);
    let cluster = Arc::clone(&plan.settings.0);
    let (timeout_ns, count) = (cluster.timeout.0, cluster.workload.clients());
    let keeps_length = cluster.faults.duration.is_some();
    // The times that a file names must stay true. And some bugs need a quiet time, in which slow timers fire.
    let skips = !keeps_length && cluster.faults.planned.is_empty() && choice.below(16) > 0;
    // Short runs try more classes and settings. A file that names a number of requests wants long ones.
    let part = if skips && cluster.faults.requests.is_none() { *choice.pick(&[1, 2, 3, 4]) } else { 1 };
    if skips {
        // About two thirds of the plan will be skipped.
        plan.duration_ns = from_ns + 3 * (plan.duration_ns - from_ns) / part;
    }
    let latency_ns = draw_size(choice, SHORTEST_NS, timeout_ns / 256);
    // A slow disk widens each window that has a sync in it.
    let write_ns = match choice.below(6) {
        0 => draw_size(choice, timeout_ns / 256, timeout_ns / 48),
        _ => draw_size(choice, latency_ns / 2, 4 * latency_ns),
    };
    // Lost and late packets slow everything down.
    let network = if choice.below(4) == 0 { plan.network } else { Network::default() };
    plan.network = Network { latency_ns: (latency_ns / 4, latency_ns), ..network };
    (plan.links, plan.disk.write_ns) = (Vec::new(), (write_ns / 4, write_ns));
    let rest_ns = timeout_ns * u64::from(count);
    // Patient clients soon all wait for the one server that does not answer.
    let least_ns = timeout_ns / if needs_many_processes(&cluster.workload) { 4 } else { 16 };
    plan.clients = Clients::Closed {
        count,
        think_ns: (rest_ns / 8, rest_ns / 2),
        timeout_ns: draw_size(choice, least_ns, 2 * timeout_ns - 1),
    };

    let think_ns = latency_ns << choice.below(4);
    let requests = cluster.faults.requests.map_or(REQUESTS, u64::from);
    // Short bursts leave time for more faults. Long ones fill logs and files.
    let most_requests = if choice.below(8) == 0 { draw_size(choice, 16, 256) } else { draw_size(choice, 2, 8) };
    let mut rounds = Rounds {
        cluster: &cluster,
        skips,
        think_ns,
        request_ns: 4 * latency_ns + write_ns + think_ns / 2 + u64::from(count) * WORK_NS,
        most_requests: (most_requests * requests / REQUESTS).max(2),
        requests_left: (requests / part).min(BYTES / u64::from(cluster.workload.value_bytes.max(1))),
        caused: None,
        lasting: Vec::new(),
        lasting_one_in: *choice.pick(&[2, 8]),
        faults: Vec::new(),
        choice,
    };
    let drawn = std::mem::take(&mut plan.faults);
    let mut groups = drawn.chunk_by(|one, other| one.at_ns == other.at_ns).cycle();
    let mut at_ns = from_ns;
    while at_ns < plan.duration_ns && (keeps_length || rounds.requests_left > 0) {
        at_ns = rounds.add(at_ns, groups.next().unwrap_or_default());
    }
    let ends_ns = at_ns.min(plan.duration_ns);
    rounds.faults.retain(|timed| timed.at_ns < ends_ns);
    (plan.faults, plan.duration_ns) = (rounds.faults, ends_ns);
}

/// The length of a fault that keeps servers from working, or from hearing each other. `None` for other faults.
fn length_of(fault: &mut Fault) -> Option<&mut u64> {
    use Fault::{Crash, Cut, OneWayPartition, Partition, Pause, ProcessCrash, ReorderingPause, Upgrade};
    match fault {
        Crash { down_ns, .. } | ProcessCrash { down_ns, .. } | Upgrade { down_ns, .. } => Some(down_ns),
        Pause { for_ns, .. } | ReorderingPause { for_ns, .. } => Some(for_ns),
        Partition { for_ns, .. } | OneWayPartition { for_ns, .. } | Cut { for_ns, .. } => Some(for_ns),
        _ => None,
    }
}

/// What a cluster does because of a fault.
enum Work {
    /// While the fault lasts.
    Election,
    /// When it has ended.
    Recovery,
}

struct Rounds<'a> {
    cluster: &'a Description,
    /// True if waits end at their milestones.
    skips: bool,
    /// The longest pause of a client in a burst.
    think_ns: u64,
    /// About how long a request takes with its pause.
    request_ns: u64,
    /// Of one client in one burst.
    most_requests: u64,
    requests_left: u64,
    /// The work that the last round has caused, if the next one aims at that.
    caused: Option<Work>,
    /// The outages that last through the next round: their places among the faults, and when they have struck.
    lasting: Vec<(usize, u64)>,
    lasting_one_in: u64,
    faults: Vec<TimedFault>,
    choice: &'a mut Choice,
}

impl Rounds<'_> {
    /// Adds a round with the faults of `group`. Returns when the next one begins.
    fn add(&mut self, at_ns: u64, group: &[TimedFault]) -> u64 {
        let (timeout_ns, clients) = (self.cluster.timeout.0, u64::from(self.cluster.workload.clients()));
        let requests =
            self.choice.within((self.most_requests / 2, self.most_requests)).min(2 + self.requests_left / clients);
        self.requests_left = self.requests_left.saturating_sub(3 * requests * clients);
        let burst_ns = requests * self.request_ns;
        let faults: Vec<Fault> = group.iter().map(|timed| self.vary(timed.fault)).collect();
        let (aim, waits_ns) = self.draw_aim(&faults, at_ns, requests * clients, burst_ns);
        self.add_burst(at_ns, burst_ns, self.think_ns);
        let aimed_ns = self.wait(Milestone::Call, at_ns, waits_ns);
        let first = self.faults.len() + 1;
        self.faults.extend([&aim].into_iter().chain(&faults).map(|fault| TimedFault::at(at_ns, *fault)));
        // The faults mostly strike in the first half of the burst.
        let struck_ns = if self.skips { aimed_ns } else { at_ns + burst_ns / 4 };
        self.add_burst(struck_ns, burst_ns / 2, self.think_ns);

        let mut ends_ns = struck_ns + faults.iter().map(|fault| fault.lasts_ns()).min().unwrap_or(0);
        let earlier = std::mem::take(&mut self.lasting);
        let is_outage = !faults.is_empty() && faults.iter().all(|fault| length_of(&mut { *fault }).is_some());
        if let [Fault::HoldThreads { longest_ns, for_ns, .. }] = faults[..] {
            // A hold matters only if requests overtake the thread.
            self.add_burst(struck_ns, burst_ns + for_ns, self.think_ns.max(longest_ns / 2));
            self.requests_left = self.requests_left.saturating_sub(HOLDS_IN_A_ROW * clients);
        } else if self.skips && is_outage && self.choice.below(8) > 0 {
            let can_serve = earlier.is_empty() && faults.iter().all(|fault| self.spares_majority(*fault));
            let outages: Vec<(usize, u64)> = (first..first + faults.len()).map(|place| (place, struck_ns)).collect();
            let hits_leader = matches!(aim, Fault::AtCall { calls: Calls::Sends | Calls::OfLeader, .. });
            ends_ns = match self.choice.below(8) {
                0 | 1 if can_serve && hits_leader => {
                    self.caused = Some(Work::Election);
                    self.wait(Milestone::Sync, struck_ns + 2 * burst_ns, ELECTION_IN_TIMEOUTS * timeout_ns)
                }
                0..=6 if can_serve => self.add_failover(struck_ns, burst_ns, hits_leader),
                0..=4 if self.cluster.nodes > 1 => struck_ns + self.choice.within((timeout_ns / 2, 2 * timeout_ns)),
                _ => struck_ns + draw_size(self.choice, timeout_ns / 256, timeout_ns),
            };
            self.end_outages(&outages, ends_ns);
            if self.caused.is_some() || can_serve && self.choice.below(self.lasting_one_in) == 0 {
                self.lasting = outages;
                return ends_ns;
            }
        } else if self.choice.below(8) == 0 {
            self.add_burst(struck_ns, ends_ns - struck_ns, self.think_ns.max((ends_ns - struck_ns) / requests));
        }
        self.end_outages(&earlier, ends_ns);
        self.add_burst(ends_ns.saturating_sub(burst_ns).max(at_ns), 2 * burst_ns, self.think_ns);

        // Some faults strike while the last ones are in force, or while the cluster recovers from those.
        let ends_ns = ends_ns.max(aimed_ns);
        match self.choice.below(8) {
            0 if !self.skips || !is_outage => self.choice.within((aimed_ns, ends_ns)),
            1 | 2 if !faults.is_empty() => {
                self.caused = Some(Work::Recovery);
                ends_ns
            }
            _ if self.skips => self.wait_with_requests(Milestone::Recovery, ends_ns + burst_ns, RECOVERY_IN_TIMEOUTS),
            _ => ends_ns + self.choice.within((0, 2 * timeout_ns)),
        }
    }

    /// Lets the other servers take over from `at_ns` on, and serve a burst. Returns when the outage may end.
    fn add_failover(&mut self, mut at_ns: u64, burst_ns: u64, hits_leader: bool) -> u64 {
        let (timeout_ns, clients) = (self.cluster.timeout.0, u64::from(self.cluster.workload.clients()));
        at_ns += burst_ns / 2;
        // Requests meet a leader in the moment of its election. The first candidate often loses.
        let elections = if hits_leader { *self.choice.pick(&[0, 2, 3]) } else { 0 };
        for _ in 0..elections {
            at_ns = self.wait(Milestone::Sync, at_ns + 2 * self.request_ns, ELECTION_IN_TIMEOUTS * timeout_ns);
            self.add_burst(at_ns, 4 * self.request_ns, self.think_ns / 4);
            self.requests_left = self.requests_left.saturating_sub(4 * clients);
            at_ns += 4 * self.request_ns;
        }
        at_ns = self.wait_with_requests(Milestone::Write, at_ns, ELECTION_IN_TIMEOUTS);
        let is_long = self.choice.below(3) == 0;
        // Writes go on at once without a follower, but the others give up on it only after a timeout or two.
        if is_long {
            at_ns += self.choice.within((timeout_ns, 3 * timeout_ns));
        }
        if is_long && self.choice.below(2) == 0 {
            // A compaction that is due anyway would keep all that the absent server lacks, so some load comes first.
            let (requests, for_ns) = (1 + self.requests_left / 4, COMPACTION_IN_TIMEOUTS * timeout_ns);
            self.add_burst(at_ns, for_ns, self.think_ns.max(2 * clients * for_ns / requests));
            self.requests_left -= requests / 2;
            at_ns = self.wait(Milestone::Compaction, at_ns + for_ns / 4, for_ns - for_ns / 4);
        }
        self.add_burst(at_ns, burst_ns, self.think_ns);
        at_ns + self.choice.within((burst_ns / 2, 2 * burst_ns))
    }

    /// False if `fault` stops more than half of the servers.
    fn spares_majority(&self, fault: Fault) -> bool {
        use Fault::{Crash, Pause, ProcessCrash};
        let (Crash { nodes, .. } | ProcessCrash { nodes, .. } | Pause { nodes, .. }) = fault else {
            return self.cluster.nodes > 1;
        };
        // One of two servers may take over too.
        2 * nodes.len() <= self.cluster.nodes.into()
    }

    fn end_outages(&mut self, outages: &[(usize, u64)], at_ns: u64) {
        for (place, struck_ns) in outages {
            length_of(&mut self.faults[*place].fault).into_iter().for_each(|ns| *ns = at_ns - struck_ns);
        }
    }

    /// Lets the plan wait for `milestone`, and returns the time at which it goes on.
    fn wait(&mut self, milestone: Milestone, at_ns: u64, for_ns: u64) -> u64 {
        self.faults.extend(self.skips.then(|| TimedFault::at(at_ns, Fault::fast_forward(milestone, for_ns))));
        at_ns + for_ns
    }

    /// The same for a milestone that only requests show.
    fn wait_with_requests(&mut self, milestone: Milestone, at_ns: u64, timeouts: u64) -> u64 {
        let (timeout_ns, clients) = (self.cluster.timeout.0, u64::from(self.cluster.workload.clients()));
        self.add_burst(at_ns, timeouts * timeout_ns, 2 * clients * timeout_ns / TRICKLE);
        self.wait(milestone, at_ns, timeouts * timeout_ns)
    }

    fn add_burst(&mut self, at_ns: u64, for_ns: u64, think_ns: u64) {
        self.faults.push(TimedFault::at(at_ns, Fault::Burst { think_ns, for_ns }));
    }

    /// Draws the call that the faults of a round wait for, and returns it with the longest wait.
    fn draw_aim(&mut self, faults: &[Fault], at_ns: u64, requests: u64, burst_ns: u64) -> (Fault, u64) {
        let Self { cluster, choice, caused, .. } = self;
        // An election, a restart or the transfer of a snapshot consists of calls that a server seldom makes.
        if let Some(work) = caused.take() {
            let (seen, nth, timeouts) = match work {
                Work::Election => (draw_size(choice, 2, 7), choice.within((3, 12)), ELECTION_IN_TIMEOUTS),
                Work::Recovery => (draw_size(choice, 1, 15), draw_size(choice, 1, 31), 1),
            };
            let for_ns = burst_ns + timeouts * cluster.timeout.0;
            return (Fault::AtCall { calls: Calls::Rare(seen as u32), nth: nth as u32, for_ns }, for_ns);
        }
        let is_first_start = at_ns == 0 && cluster.start == Start::First;
        let kills = faults.iter().any(|fault| {
            matches!(fault, Fault::Crash { .. } | Fault::CrashTogether { .. } | Fault::ProcessCrash { .. })
        });
        // The wait ends within the burst, so that the round is not wasted on a server that cuts no files.
        if kills && !is_first_start && choice.below(4) == 0 {
            let for_ns = choice.within((burst_ns / 2, burst_ns));
            return (Fault::AtCall { calls: Calls::Cuts, nth: 1, for_ns }, for_ns);
        }
        let (calls, nth) = match choice.below(8) {
            0..=3 if is_first_start => (Calls::Syncs, draw_size(choice, 1, 32)),
            _ if is_first_start => (Calls::Rare(1), draw_size(choice, 1, 256)),
            0 | 1 if cluster.leader.is_some() => (Calls::OfLeader, choice.within((1, requests))),
            // A few sends do not show who sends most.
            0..=3 if cluster.nodes > 1 => (Calls::Sends, 8 + choice.below(requests / 2)),
            4 => (Calls::Syncs, 1 + choice.below(requests / 16)),
            5 | 6 => (Calls::Rare(draw_size(choice, 1, 16) as u32), draw_size(choice, 1, 31)),
            _ => (Calls::All, choice.within((1, requests))),
        };
        let is_rare = is_first_start || matches!(calls, Calls::Rare(_));
        let for_ns = burst_ns
            + if is_rare {
                draw_size(choice, cluster.timeout.0 / 4, 2 * cluster.timeout.0 - 1)
            } else {
                cluster.timeout.0 / 8
            };
        (Fault::AtCall { calls, nth: nth as u32, for_ns }, for_ns)
    }

    /// A pause may also hold single threads, or reorder what arrives meanwhile. Other faults stay as they are.
    fn vary(&mut self, fault: Fault) -> Fault {
        let (choice, timeout_ns) = (&mut *self.choice, self.cluster.timeout.0);
        let Fault::Pause { for_ns, .. } = fault else { return fault };
        let nodes = NodeSet::default().with(NodeId(choice.below(self.cluster.nodes.min(MAX_NODES as u8).into()) as u8));
        match choice.below(4) {
            0 => {
                let (one_in, longest_ns) =
                    (draw_size(choice, 1, 16) as u32, draw_size(choice, SHORTEST_NS, 4 * timeout_ns));
                let for_ns = (HOLDS_IN_A_ROW * longest_ns.max(self.request_ns)).min(4 * timeout_ns);
                Fault::HoldThreads { nodes, one_in, longest_ns, for_ns }
            }
            1 | 2 => {
                Fault::ReorderingPause { nodes, for_ns, apart_ns: draw_size(choice, 4 * SHORTEST_NS, timeout_ns / 256) }
            }
            _ => fault,
        }
    }
}
