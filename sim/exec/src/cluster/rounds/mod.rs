//! Dense runs: rounds of faults that strike at system calls, in bursts of requests.
//!
//! Requests and idle time both cost CPU time. So clients are busy only when something happens, and the plan skips each
//! wait once its purpose is reached. The faults are those that the nemesis has drawn for a light run.

mod aims;
mod outages;
mod patterns;
mod raft_patterns;

use std::collections::VecDeque;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sim::faults::{CallTrigger, Calls, Effect, Fault, Milestone, Shape, Step};
use sim::plan::{Clients, Network, Plan};
use sim::subject::HostSet;
use sim::{Choice, FaultClass, NodeId};

use self::aims::Aim;
use self::outages::{adaptable, hitting, is_outage, servers, takes_out_servers};
use self::patterns::Pattern;
use super::dense_settings::{draw_settings, draw_size, needs_many_processes};
use super::{Cluster, Description, Span, Start};

pub(super) const DURATION_IN_TIMEOUTS: u64 = 64;
/// The default of the key `requests`. With another number, each burst grows or shrinks in proportion.
const REQUESTS: u64 = 4_000;
/// A run has fewer requests if their values would have more bytes than this.
const BYTES: u64 = 32 << 20;
/// The shortest of the times that are drawn.
const SHORTEST_NS: u64 = 20_000;
/// About how long the system calls for one request take. With the shortest latencies, they keep a server busy all the time.
const WORK_NS: u64 = 40_000;
/// About what an SSD needs for a page.
const LONGEST_READ_NS: u64 = 100_000;
/// Threads are held for as long as so many holds, or requests, take one after the other.
const HOLDS_IN_A_ROW: u64 = 12;
/// While a round waits for the cluster, all clients together make about so many requests in a timeout.
const TRICKLE: u64 = 24;
/// The longest waits, in timeouts.
const ELECTION_IN_TIMEOUTS: u64 = 4;
const COMPACTION_IN_TIMEOUTS: u64 = 2;
const RECOVERY_IN_TIMEOUTS: u64 = 3;

/// The key `runs`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Runs {
    /// Dense and light runs, by the weights of their recipes.
    Mixed,
    Dense,
    /// Few requests, and many faults at once.
    Light,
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
        0 if !cluster.opts_out_of(FaultClass::SlowDisk, choice) => draw_size(choice, timeout_ns / 256, timeout_ns / 48),
        _ => draw_size(choice, latency_ns / 2, 4 * latency_ns),
    };
    // Lost and late packets slow everything down.
    let network = if choice.below(4) == 0 { plan.network } else { Network::default() };
    plan.network = Network { latency_ns: (latency_ns / 4, latency_ns), ..network };
    (plan.links, plan.disk.write_ns) = (Vec::new(), (write_ns / 4, write_ns));
    // Otherwise a scan of a whole file ends before the next request comes. Like late timers, these are short pauses.
    let read_time = cluster.timer_slack.map(|_| Span((write_ns / 8).min(LONGEST_READ_NS)));
    plan.settings = plan.settings.changed(|cluster| cluster.read_time = read_time);
    let rest_ns = timeout_ns * u64::from(count);
    // Patient clients soon all wait for the one server that does not answer.
    let least_ns = timeout_ns / if needs_many_processes(&cluster.workload) { 4 } else { 16 };
    plan.clients = Clients::Closed {
        count,
        think_ns: (rest_ns / 8, rest_ns / 2),
        timeout_ns: draw_size(choice, least_ns, 2 * timeout_ns - 1),
    };

    // A burst lasts as long as its writes take. Only this pause limits the requests that fail at once, or need no disk.
    let think_ns = (latency_ns << choice.below(4)).max(write_ns / 2);
    let requests = cluster.faults.requests.map_or(REQUESTS, u64::from);
    // Short bursts leave time for more faults. Long ones fill logs and files.
    let most_requests = if choice.below(8) == 0 { draw_size(choice, 16, 256) } else { draw_size(choice, 2, 8) };
    let drawn = std::mem::take(&mut plan.steps);
    let groups = drawn.chunk_by(|one, other| one.at_ns == other.at_ns);
    let groups: Vec<Vec<Fault>> = groups.map(|group| group.iter().flat_map(Step::faults).copied().collect()).collect();
    let mut rounds = Rounds {
        cluster: &cluster,
        skips,
        ends_ns: plan.duration_ns,
        think_ns,
        request_ns: 4 * latency_ns + write_ns + think_ns / 2 + u64::from(count) * WORK_NS,
        most_requests: (most_requests * requests / REQUESTS).max(2),
        requests_left: (requests / part).min(BYTES / u64::from(cluster.workload.value_bytes.max(1))),
        pattern: Pattern::draw(&groups.concat(), &cluster, choice),
        has_outages: adaptable(&groups.concat(), &cluster).iter().copied().any(takes_out_servers),
        groups: groups.into(),
        next_aim: (from_ns == 0 && cluster.start == Start::First).then_some(Aim::FirstStart),
        plan,
        choice,
    };
    let mut at_ns = from_ns;
    while at_ns < rounds.ends_ns && (keeps_length || rounds.requests_left > 0) {
        at_ns = rounds.add(at_ns);
    }
    let ends_ns = at_ns.min(rounds.ends_ns);
    plan.retain_steps(&mut |step| step.at_ns < ends_ns);
    plan.bursts.retain(|burst| burst.at_ns < ends_ns);
    plan.duration_ns = ends_ns;
}

/// The beginning of a round, up to its faults.
struct Strike {
    /// The index of the step that waits for its call. Its faults are the first ones from that step on.
    step: usize,
    /// The number of its faults.
    faults: usize,
    /// About when they are injected.
    at_ns: u64,
    /// When the wait for their call is over.
    aimed_ns: u64,
    burst_ns: u64,
    hits_leader: bool,
}

struct Rounds<'a> {
    cluster: &'a Description,
    /// True if waits end at their milestones.
    skips: bool,
    /// The latest end of the plan.
    ends_ns: u64,
    /// The longest pause of a client in a burst.
    think_ns: u64,
    /// About how long a request takes with its pause.
    request_ns: u64,
    /// Of one client in one burst.
    most_requests: u64,
    requests_left: u64,
    /// Most rounds have this pattern, since a bug may need it many times.
    pattern: Pattern,
    /// What the nemesis has drawn. The faults of a group strike together.
    groups: VecDeque<Vec<Fault>>,
    has_outages: bool,
    next_aim: Option<Aim>,
    plan: &'a mut Plan<Cluster>,
    choice: &'a mut Choice,
}

/// Each function that adds a part of the plan returns when that ends.
impl Rounds<'_> {
    /// False if the user has opted out of `class`.
    fn allows(&self, class: FaultClass) -> bool {
        !self.cluster.opts_out_of(class, self.choice)
    }

    /// The next group whose first fault `is_wanted`, or else simply the next. With `victims`, it hits those.
    fn take(&mut self, is_wanted: fn(Fault) -> bool, victims: Option<HostSet>) -> Vec<Fault> {
        let place = self.groups.iter().position(|group| is_wanted(group[0])).unwrap_or(0);
        let Some(group) = self.groups.remove(place) else { return Vec::new() };
        self.groups.push_back(group.clone());
        group.into_iter().map(|fault| victims.map_or(fault, |nodes| hitting(fault, nodes, self.cluster))).collect()
    }

    /// Begins a round. With an `aim`, the `faults` hit the server that makes the call. Otherwise they strike at once.
    fn strike(&mut self, at_ns: u64, aim: Option<Aim>, faults: &[Fault]) -> Strike {
        let clients = u64::from(self.cluster.workload.clients());
        let requests =
            self.choice.within((self.most_requests / 2, self.most_requests)).min(2 + self.requests_left / clients);
        let (burst_ns, has_burst) = (requests * self.request_ns, !matches!(aim, Some(Aim::Background | Aim::Election)));
        let aim = aim.filter(|_| self.allows(FaultClass::Ambush));
        // Each round has a wait, since shrinking knows rounds by those.
        let no_wait = CallTrigger { calls: Calls::All, nth: 1, for_ns: 1 };
        let wait = aim.map_or(no_wait, |aim| aim.draw(self.cluster, (requests * clients, burst_ns), self.choice));
        if has_burst {
            self.requests_left = self.requests_left.saturating_sub(3 * requests * clients);
            self.add_burst(at_ns, burst_ns, self.think_ns);
        }
        let aimed_ns = self.wait(Milestone::Call, at_ns, wait.for_ns);
        // The caller takes the place of the first sender in a cut, so that must be the isolated one.
        let isolates = adaptable(faults, self.cluster)
            .iter()
            .any(|fault| matches!(fault.effect, Effect::Cut { shape: Shape::Isolated, .. }));
        let aimed = |fault: &Fault| if isolates { hitting(*fault, HostSet::all(1), self.cluster) } else { *fault };
        let step = self.plan.steps.len();
        if aim.is_some() {
            self.plan.steps.push(Step::at_call(at_ns, wait, faults.iter().map(aimed).collect()));
        } else {
            self.plan.steps.push(Step::at_call(at_ns, wait, Vec::new()));
            self.plan.steps.extend(faults.iter().map(|fault| Step::at(aimed_ns, *fault)));
        }
        // The faults mostly strike in the first half of the burst.
        let at_ns = if self.skips { aimed_ns } else { at_ns + burst_ns / 4 };
        if has_burst {
            self.add_burst(at_ns, burst_ns / 2, self.think_ns);
        }
        let hits_leader = matches!(wait.calls, Calls::Sends | Calls::OfLeader);
        Strike { step, faults: faults.len(), at_ns, aimed_ns, burst_ns, hits_leader }
    }

    /// Lets the other servers take over, and serve a burst.
    fn add_failover(&mut self, &Strike { mut at_ns, burst_ns, hits_leader, .. }: &Strike) -> u64 {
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
        if self.choice.below(4) == 0 {
            at_ns = self.add_writes(at_ns);
        }
        self.add_burst(at_ns, burst_ns, self.think_ns);
        at_ns + self.choice.within((burst_ns / 2, 2 * burst_ns))
    }

    /// Leaves an absent server behind: until the others may have given up on it, or have compacted their logs.
    fn add_writes(&mut self, at_ns: u64) -> u64 {
        let (timeout_ns, clients) = (self.cluster.timeout.0, u64::from(self.cluster.workload.clients()));
        let requests = 4 * TRICKLE + self.requests_left / 8;
        self.requests_left = self.requests_left.saturating_sub(requests / 2);
        // A compaction that is due anyway would keep all that the absent server lacks, so the load comes first.
        self.add_burst(at_ns, timeout_ns, self.think_ns.max(2 * clients * timeout_ns / requests));
        match self.choice.below(2) {
            0 => at_ns + timeout_ns,
            _ => self.wait_with_requests(Milestone::Compaction, at_ns + timeout_ns, COMPACTION_IN_TIMEOUTS),
        }
    }

    fn is_outage(&self, strike: &Strike) -> bool {
        let mut faults = self.plan.steps[strike.step..].iter().flat_map(Step::faults).take(strike.faults);
        strike.faults > 0 && !self.cluster.has_groups() && faults.all(is_outage)
    }

    fn end_outages(&mut self, strike: &Strike, at_ns: u64) {
        let faults = self.plan.steps[strike.step..].iter_mut().flat_map(Step::faults_mut).take(strike.faults);
        for fault in faults.filter(|fault| is_outage(fault)) {
            fault.for_ns = at_ns - strike.at_ns;
        }
    }

    /// Lets the plan wait for `milestone`, and returns the time at which it goes on.
    fn wait(&mut self, milestone: Milestone, at_ns: u64, for_ns: u64) -> u64 {
        if self.skips {
            self.add_fault(at_ns, Fault::new(HostSet::NONE, Effect::FastForward { at: milestone }, for_ns));
        }
        at_ns + for_ns
    }

    /// The same for a milestone that only requests show.
    fn wait_with_requests(&mut self, milestone: Milestone, at_ns: u64, timeouts: u64) -> u64 {
        let (timeout_ns, clients) = (self.cluster.timeout.0, u64::from(self.cluster.workload.clients()));
        self.add_burst(at_ns, timeouts * timeout_ns, 2 * clients * timeout_ns / TRICKLE);
        self.wait(milestone, at_ns, timeouts * timeout_ns)
    }

    fn add_burst(&mut self, at_ns: u64, for_ns: u64, think_ns: u64) {
        self.plan.add_burst(at_ns, for_ns, think_ns);
    }

    fn add_fault(&mut self, at_ns: u64, fault: Fault) {
        self.plan.steps.push(Step::at(at_ns, fault));
    }

    fn draw_server(&mut self) -> HostSet {
        HostSet::only(NodeId(self.choice.below(servers(self.cluster).len() as u64) as u8))
    }

    /// A pause may also hold single threads, or reorder what arrives meanwhile. Other faults stay as they are.
    fn vary(&mut self, fault: Fault) -> Fault {
        let [Fault { effect: Effect::Pause, for_ns, .. }] = *adaptable(&[fault], self.cluster) else { return fault };
        let may_reorder = self.allows(FaultClass::Reordering);
        let (nodes, choice, timeout_ns) = (self.draw_server(), &mut *self.choice, self.cluster.timeout.0);
        match (choice.below(4), self.cluster.nodes) {
            // Little happens while the only server is paused.
            (0, _) | (1, 1) => {
                let (one_in, longest_ns) =
                    (draw_size(choice, 1, 16) as u32, draw_size(choice, SHORTEST_NS, 4 * timeout_ns));
                let for_ns = (HOLDS_IN_A_ROW * longest_ns.max(self.request_ns)).min(4 * timeout_ns);
                Fault::new(nodes, Effect::HoldThreads { one_in, longest_ns }, for_ns)
            }
            (1 | 2, _) if may_reorder => Fault::new(
                nodes,
                Effect::ReorderingPause { apart_ns: draw_size(choice, 4 * SHORTEST_NS, timeout_ns / 256) },
                for_ns,
            ),
            _ => fault,
        }
    }
}
