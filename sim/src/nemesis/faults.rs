//! Draws the steps of a plan: faults that are injected at a given time, or by a trigger.

use super::cuts::{bridge_over, link, split};
use super::{Nemesis, Pace};
use sim_engine::base::{Choice, MAX_NODES, NodeId, NodeSet};
use sim_engine::model::plan::{
    Aim, Effect, Fault, FaultClass, MAX_PLANNED, Moment, Shape, StartOrder, Step, Trigger, WriteError,
};

/// What is needed to draw a fault.
pub(super) struct Draw {
    pub(super) nodes: u8,
    /// True if the nodes stand for groups of a larger cluster.
    pub(super) is_large: bool,
    /// The longest election timeout. The lengths of faults and the gaps between them are drawn relative to it.
    pub(super) tempo_ns: u64,
    pub(super) message_kinds: u8,
    /// The longest usual latency of a message.
    pub(super) latency_ns: u64,
    /// The longest usual time of a write.
    pub(super) write_ns: u64,
}

/// True if single faults of this class are drawn. The others are properties of the network, the disks or the clocks, or
/// `Ambush`, which makes other faults wait for a moment, or are drawn for [services](super::aimed_errors), or have
/// [a recipe](super::lost_disks).
fn is_timed(class: FaultClass) -> bool {
    use FaultClass::{
        Ambush, ClockDrift, Duplication, Loss, LostWrite, ReorderedWrites, Reordering, StaleReplay, TornWrite,
        UnevenLatency,
    };
    let is_of_network = matches!(class, Loss | Duplication | Reordering | StaleReplay | UnevenLatency);
    let is_of_disks = matches!(class, LostWrite | TornWrite | ReorderedWrites);
    !is_of_network
        && !is_of_disks
        && !matches!(class, ClockDrift | Ambush)
        && !class.needs_sockets()
        && !class.replaces_disks()
}

/// True for the faults that Raft is mainly about: servers that stop, and servers that do not hear each other or hear
/// each other late. They are drawn more often than all others.
pub(super) fn is_frequent(class: FaultClass) -> bool {
    use FaultClass::{Clog, Crash, Isolation, LinkCut, OneWayPartition, Partition, Pause};
    matches!(class, Clog | Crash | Isolation | LinkCut | OneWayPartition | Partition | Pause)
}

/// The number of extra entries in the list to pick from that each class gets if it is [frequent](is_frequent), or if
/// the scenario is about it. So it is picked five times as often as any other class.
const EXTRA_ENTRIES: usize = 4;

/// Draws the steps for a fault phase of `duration_ns`. `on` are the fault classes that are enabled in this run.
pub(super) fn draw_faults(
    choice: &mut Choice,
    on: &[FaultClass],
    nemesis: &Nemesis,
    draw: &Draw,
    duration_ns: u64,
    pace: &Pace,
) -> Vec<Step> {
    let mut timed: Vec<FaultClass> = on.iter().copied().filter(|class| is_timed(*class)).collect();
    let has_ambushes = on.contains(&FaultClass::Ambush);
    let mut faults = Vec::new();
    if timed.is_empty() && has_ambushes {
        // A fault that waits for a moment must do something: a crash, if there may be any.
        let is_possible = |class: &FaultClass| is_timed(*class) && !(draw.is_large && class.needs_raft());
        let possible = || nemesis.faults.iter().copied().filter(is_possible);
        let is_crash = |class: &FaultClass| *class == FaultClass::Crash;
        timed.extend(possible().find(is_crash).or(possible().find(|class| class.least_nodes() <= draw.nodes)));
    }
    if timed.is_empty() {
        return faults;
    }
    let main: Vec<FaultClass> =
        timed.iter().copied().filter(|class| is_frequent(*class) || nemesis.about.contains(class)).collect();
    timed.extend(main.repeat(EXTRA_ENTRIES));
    let tempo_ns = draw.tempo_ns;
    // The longest gap between faults is drawn for each run, so that there are busy runs and quiet ones. It is short
    // enough that most faults begin while the previous one lasts, or before the logs have recovered from it.
    let longest_gap_ns = pace.draw_ns(choice, pace.fault_gap_ns(tempo_ns));
    let mut at_ns = choice.within((0, longest_gap_ns));
    while at_ns < duration_ns && faults.len() <= MAX_PLANNED {
        let class = *choice.pick(&timed);
        if class == FaultClass::SwizzleClog {
            swizzle(choice, draw, at_ns, &mut faults);
        } else {
            let fault = draw.fault(choice, class);
            let is_waiting = has_ambushes && choice.chance_ppm(900_000);
            let trigger = match class {
                FaultClass::CrashInWrite | FaultClass::ProcessCrash => Some(draw.during_write(choice)),
                _ => is_waiting.then(|| draw.trigger(choice, class)),
            };
            faults.push(Step::new(at_ns, trigger, fault));
            let cut_after_crash = draw.cut_after_crash(choice, &nemesis.faults, &fault);
            faults.extend(cut_after_crash.map(|fault| Step::new(at_ns, trigger, fault)));
            if on.contains(&FaultClass::Crash) {
                faults.extend(draw.crash_during_cut(choice, has_ambushes, at_ns, &fault));
            }
            if has_ambushes && is_frequent(class) {
                faults.extend(draw.against_next_leaders(choice, at_ns, fault));
            }
        }
        at_ns += choice.within((tempo_ns / 20, longest_gap_ns));
    }
    faults
}

/// How long `fault` lasts. A wipe has no end, and counts with the time to the first request for a replacement.
pub(super) fn drawn_length_ns(fault: &Fault) -> u64 {
    if let Effect::Wipe { ask_every_ns } = fault.effect { ask_every_ns } else { fault.lasts_ns() }
}

/// Clogs some nodes one after the other, and releases them in another order.
fn swizzle(choice: &mut Choice, draw: &Draw, at_ns: u64, faults: &mut Vec<Step>) {
    let all = NodeSet::all(draw.nodes);
    let nodes = proper_subset(choice, draw.nodes);
    let room = draw.room(choice);
    let step_ns = choice.within((draw.tempo_ns / 20, draw.tempo_ns));
    let chosen: Vec<NodeId> = NodeId::all(draw.nodes).filter(|node| nodes.contains(*node)).collect();
    let (starts, ends) = (shuffled(choice, &chosen), shuffled(choice, &chosen));
    for (place, node) in (0..).zip(&starts) {
        let released = (0..).zip(&ends).find(|(_, other)| *other == node).map_or(0, |(place, _)| place);
        let for_ns = (chosen.len() as u64 - place + released) * step_ns;
        let one = NodeSet::default().with(*node);
        let at_ns = at_ns + place * step_ns;
        for (from, to) in [(one, all.difference(one)), (all.difference(one), one)] {
            faults.push(Step::at(
                at_ns,
                Fault::new(from, Effect::Clog { to: to.into(), room, is_swizzled: true }, for_ns),
            ));
        }
    }
}

impl Draw {
    /// Draws one fault of `class`, with its hosts and its length. A class without an arm of its own gives a crash.
    fn fault(&self, choice: &mut Choice, class: FaultClass) -> Fault {
        let &Self { nodes, tempo_ns, .. } = self;
        let all = NodeSet::all(nodes);
        let lasts_ns = choice.within((tempo_ns / 20, 4 * tempo_ns));
        let mut one = || NodeSet::default().with(NodeId(choice.below(u64::from(nodes)) as u8));
        let cut = |shape, deaf| Fault::cut(shape, &deaf, lasts_ns);
        match class {
            FaultClass::Partition => {
                Fault::new(proper_subset(choice, nodes), Effect::Partition { peers: None }, lasts_ns)
            }
            FaultClass::OneWayPartition => {
                let (from, to) = one_way(choice, nodes);
                Fault::new(from, Effect::OneWayPartition { to: to.into() }, lasts_ns)
            }
            FaultClass::Isolation => cut(Shape::Isolated, split(one(), all)),
            FaultClass::Bridge => {
                cut(Shape::Bridge, bridge_over(&shuffled(choice, &Vec::from_iter(NodeId::all(nodes)))))
            }
            FaultClass::Ring => cut(Shape::Ring, ring(choice, nodes)),
            FaultClass::LinkCut => cut(Shape::Link, one_link(choice, nodes)),
            FaultClass::ScatteredCuts => cut(Shape::Scattered, scattered(choice, nodes)),
            FaultClass::ClientPartition => Fault::new(some_nodes(choice, nodes), Effect::ClientPartition, lasts_ns),
            FaultClass::Clog => {
                let (from, to) = one_way(choice, nodes);
                Fault::new(from, Effect::Clog { to: to.into(), room: self.room(choice), is_swizzled: false }, lasts_ns)
            }
            FaultClass::Pause => Fault::new(some_nodes(choice, nodes), Effect::Pause, lasts_ns),
            FaultClass::LostLog => {
                Fault::new(NodeId(choice.below(u64::from(nodes)) as u8), Effect::LoseLog, lasts_ns / 8)
            }
            FaultClass::ShuffledRestart => Fault::new(
                NodeSet(some_nodes(choice, nodes).0 | choice.below(1 << nodes) as u8),
                Effect::CrashTogether {
                    apart_ns: choice.within((0, tempo_ns)),
                    order: StartOrder::new(&order(choice, nodes)),
                },
                lasts_ns / 4,
            ),
            FaultClass::RollingUpgrade => Fault::new(one(), Effect::Upgrade, lasts_ns / 8),
            FaultClass::Wipe => Fault::new(
                NodeId(choice.below(u64::from(nodes)) as u8),
                Effect::Wipe { ask_every_ns: choice.within((tempo_ns / 2, 4 * tempo_ns)) },
                0,
            ),
            FaultClass::ClockForward | FaultClass::ClockBackward => {
                // A node whose clock is set back waits until the clock has caught up. Mostly this is shorter than an
                // election timeout.
                let is_back = class == FaultClass::ClockBackward;
                let most_ns = if is_back && choice.chance_ppm(750_000) { tempo_ns / 2 } else { 4 * tempo_ns };
                let by_ns = choice.within((tempo_ns / 20, most_ns)) as i64;
                let by_ns = if is_back { -by_ns } else { by_ns };
                Fault::new(some_nodes(choice, nodes), Effect::StepClock { by_ns }, 0)
            }
            FaultClass::ClockFreeze => Fault::new(some_nodes(choice, nodes), Effect::FreezeClock, lasts_ns),
            FaultClass::DiskStall => Fault::new(some_nodes(choice, nodes), Effect::StallDisk, lasts_ns),
            FaultClass::IoError | FaultClass::DiskFull => {
                let error = if class == FaultClass::IoError { WriteError::Io } else { WriteError::Full };
                let for_ns = if error == WriteError::Io { lasts_ns / 8 } else { lasts_ns };
                let down_ns = choice.within((0, tempo_ns));
                Fault::new(some_nodes(choice, nodes), Effect::FailWrites { error, down_ns }, for_ns)
            }
            FaultClass::LyingSync => {
                Fault::new(NodeId(choice.below(u64::from(nodes)) as u8), Effect::LyingSync, lasts_ns)
            }
            FaultClass::BitRot => {
                Fault::new(NodeId(choice.below(u64::from(nodes)) as u8), Effect::BitRot, lasts_ns / 8)
            }
            FaultClass::SlowDisk => Fault::new(
                some_nodes(choice, nodes),
                Effect::SlowDisk { extra_ns: choice.within((tempo_ns / 20, tempo_ns)) },
                lasts_ns,
            ),
            FaultClass::ProcessCrash => {
                Fault::new(some_nodes(choice, nodes), Effect::Kill, self.down_ns(choice, lasts_ns))
            }
            _ => {
                let down_ns = self.down_ns(choice, lasts_ns);
                // Now and then all nodes crash. Then none of them hears from a leader before its own election timeout.
                let is_outage = choice.chance_ppm(125_000);
                let some = some_nodes(choice, nodes);
                Fault::new(if is_outage { all } else { some }, Effect::Crash, down_ns)
            }
        }
    }

    /// How long a crashed node is down. Sometimes it restarts before a message arrives that was sent before the crash.
    fn down_ns(&self, choice: &mut Choice, lasts_ns: u64) -> u64 {
        match choice.below(4) {
            0 => 0,
            1 => choice.within((0, self.latency_ns)),
            _ => lasts_ns / 2,
        }
    }

    /// A fault that follows a crash: the node stays cut off for a while after its restart, from all other nodes or from
    /// one of them. `None` if `fault` is no crash of a single node, or if no cut is drawn.
    fn cut_after_crash(&self, choice: &mut Choice, classes: &[FaultClass], fault: &Fault) -> Option<Fault> {
        let Fault { hosts, effect: Effect::Crash, for_ns: down_ns, .. } = *fault else { return None };
        let nodes = hosts.narrow();
        let mut shapes = vec![(Shape::Isolated, FaultClass::Isolation), (Shape::Link, FaultClass::LinkCut)];
        shapes.retain(|(_, class)| classes.contains(class));
        // Mostly the node is isolated.
        let place = usize::from(choice.chance_ppm(333_333));
        let &(shape, _) = shapes.get(place % shapes.len().max(1))?;
        let is_drawn = choice.chance_ppm(500_000);
        let after_ns = choice.within((self.tempo_ns / 4, 3 * self.tempo_ns));
        let other = NodeId(choice.below(u64::from(self.nodes)) as u8);
        let one = NodeId(nodes.0.trailing_zeros() as u8);
        let is_possible = nodes.len() == 1 && (shape == Shape::Isolated || one != other);
        let deaf = match shape {
            Shape::Link => link(one, other, true),
            _ => split(nodes, NodeSet::all(self.nodes)),
        };
        (is_drawn && is_possible).then_some(Fault::cut(shape, &deaf, down_ns + after_ns))
    }

    /// A crash that happens while some nodes do not hear each other. The node restarts soon, often just when it is
    /// asked for something, and then knows only what is on its disk.
    fn crash_during_cut(&self, choice: &mut Choice, has_ambushes: bool, at_ns: u64, cut: &Fault) -> Option<Step> {
        let is_cut =
            matches!(cut.effect, Effect::Partition { .. } | Effect::OneWayPartition { .. } | Effect::Cut { .. });
        let is_drawn = choice.chance_ppm(500_000);
        let later_ns = choice.within((0, drawn_length_ns(cut)));
        let nodes = NodeSet::default().with(NodeId(choice.below(u64::from(self.nodes)) as u8));
        let down_ns = choice.within((0, self.latency_ns / 4));
        let kind = choice.below(u64::from(self.message_kinds.max(1))) as u8;
        // A node that is cut off is the first to ask for votes, and it asks nodes that still have a leader.
        let moment = if choice.chance_ppm(500_000) { Moment::Disturbed } else { Moment::Sent { kind } };
        let is_waiting = has_ambushes && self.message_kinds > 0 && choice.chance_ppm(900_000);
        let trigger = Trigger::new(moment, Aim::Peer);
        let fault = Fault::new(nodes, Effect::Crash, down_ns);
        let timed = Step::new(at_ns + later_ns, is_waiting.then_some(trigger), fault);
        (is_cut && is_drawn).then_some(timed)
    }

    /// Repeats a fault against the next leader, and sometimes against the one after that. So each leader leaves entries
    /// in its log that the other nodes lack, and returns at another time.
    fn against_next_leaders(&self, choice: &mut Choice, at_ns: u64, fault: Fault) -> Vec<Step> {
        let count = *choice.pick(&[0, 0, 0, 0, 1, 1, 1, 2]);
        let one = |choice: &mut Choice, nth| {
            let after_ns = choice.within((0, 2 * self.tempo_ns));
            let lasts_ns = choice.within((self.tempo_ns / 2, 6 * self.tempo_ns));
            let trigger = Trigger { nth, after_ns, ..Trigger::new(Moment::LeaderElected, Aim::Leader) };
            let mut fault = fault;
            fault.set_lasts_ns(lasts_ns);
            Step::new(at_ns, Some(trigger), fault)
        };
        (1..=count).map(|nth| one(choice, nth)).collect()
    }

    /// Draws what a fault waits for. In most cases this is a message, since messages say most about what a protocol is
    /// doing. All message types are equally likely, so that votes are chosen as often as the far more frequent
    /// heartbeats.
    fn trigger(&self, choice: &mut Choice, class: FaultClass) -> Trigger {
        let moment = match choice.below(8) {
            0 => Moment::WriteStarts,
            1 => Moment::LeaderElected,
            2 => Moment::LeaderCommits,
            3 => Moment::Restarted,
            _ if self.message_kinds == 0 => Moment::WriteStarts,
            _ => Moment::Sent { kind: choice.below(u64::from(self.message_kinds)) as u8 },
        };
        // Mostly the next time.
        let nth = if choice.chance_ppm(800_000) { 1 } else { 1 + choice.below(8) as u32 };
        let after_ns = match choice.below(4) {
            0 | 1 => 0,
            2 => choice.within((0, 2 * self.latency_ns)),
            _ => choice.within((0, self.tempo_ns)),
        };
        let aim = *match class {
            // Crashes and pauses mostly hit the node that causes the moment, or the receiver of its message. Half of
            // the other faults hit the leader.
            FaultClass::Crash | FaultClass::Pause => {
                &[Aim::There, Aim::There, Aim::Peer, Aim::Peer, Aim::Leader, Aim::Followers]
            }
            _ => &[Aim::There, Aim::Peer, Aim::Leader, Aim::Leader, Aim::Leader, Aim::Named],
        }
        .get(choice.below(6) as usize)
        .unwrap_or(&Aim::There);
        Trigger { nth, after_ns, ..Trigger::new(moment, aim) }
    }

    /// Draws a trigger that waits for the start of a write, and fires within the longest usual time of a write.
    fn during_write(&self, choice: &mut Choice) -> Trigger {
        let nth = 1 + choice.below(16) as u32;
        let after_ns = choice.within((0, self.write_ns));
        Trigger { nth, after_ns, ..Trigger::new(Moment::WriteStarts, Aim::There) }
    }

    /// Draws the number of messages that a clogged link can hold.
    fn room(&self, choice: &mut Choice) -> u16 {
        *choice.pick(&[1, 4, 16, 64])
    }
}

/// Draws senders, and some of the other nodes as receivers.
fn one_way(choice: &mut Choice, nodes: u8) -> (NodeSet, NodeSet) {
    let from = proper_subset(choice, nodes);
    let others = NodeSet::all(nodes).difference(from);
    let to = NodeSet(others.0 & choice.below(1 << nodes) as u8);
    (from, if to.is_empty() { others } else { to })
}

/// Puts the nodes in a ring. Each hears only its nearest neighbours, as many as make a majority together with it.
fn ring(choice: &mut Choice, nodes: u8) -> [NodeSet; MAX_NODES] {
    let order = shuffled(choice, &NodeId::all(nodes).collect::<Vec<_>>());
    let reach = (order.len() / 2).div_ceil(2);
    let mut deaf = [NodeSet::default(); MAX_NODES];
    for (place, node) in order.iter().enumerate() {
        let apart = |other: usize| place.abs_diff(other).min(order.len() - place.abs_diff(other));
        let far = order.iter().enumerate().filter(|(other, _)| apart(*other) > reach);
        deaf[node.index()] = far.fold(NodeSet::default(), |far, (_, node)| far.with(*node));
    }
    deaf
}

/// Cuts the link between two nodes, mostly in both directions.
fn one_link(choice: &mut Choice, nodes: u8) -> [NodeSet; MAX_NODES] {
    let from = choice.below(u64::from(nodes)) as u8;
    let to = (from + choice.within((1, u64::from(nodes) - 1)) as u8) % nodes;
    link(NodeId(from), NodeId(to), choice.chance_ppm(666_667))
}

/// Cuts between an eighth and a half of all links, each direction independently.
fn scattered(choice: &mut Choice, nodes: u8) -> [NodeSet; MAX_NODES] {
    let rarity = choice.within((1, 3));
    let mut deaf = [NodeSet::default(); MAX_NODES];
    for node in NodeId::all(nodes) {
        let some = (0..rarity).fold(NodeSet::all(nodes).0, |some, _| some & choice.below(1 << nodes) as u8);
        deaf[node.index()] = NodeSet(some).without(node);
    }
    deaf
}

/// For each node, its place in a random order.
fn order(choice: &mut Choice, nodes: u8) -> [u8; MAX_NODES] {
    let mut order = [0; MAX_NODES];
    for (place, node) in (0..).zip(shuffled(choice, &NodeId::all(nodes).collect::<Vec<_>>())) {
        order[node.index()] = place;
    }
    order
}

/// The nodes in a random order (Fisher and Yates).
pub(super) fn shuffled(choice: &mut Choice, nodes: &[NodeId]) -> Vec<NodeId> {
    let mut nodes = nodes.to_vec();
    for last in (1..nodes.len()).rev() {
        nodes.swap(last, choice.below(last as u64 + 1) as usize);
    }
    nodes
}

/// Some of the nodes: at least one, and not all.
fn proper_subset(choice: &mut Choice, nodes: u8) -> NodeSet {
    NodeSet(choice.within((1, u64::from(NodeSet::all(nodes).0) - 1)) as u8)
}

/// Mostly one node, sometimes several, and now and then all.
fn some_nodes(choice: &mut Choice, nodes: u8) -> NodeSet {
    let one = NodeSet::default().with(NodeId(choice.below(u64::from(nodes)) as u8));
    let several = NodeSet(one.0 | choice.below(1 << nodes) as u8);
    match choice.below(10) {
        0 => NodeSet::all(nodes),
        1 | 2 => several,
        _ => one,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_engine::base::choices::Choices;

    fn heard_by(deaf: &[NodeSet; MAX_NODES], node: NodeId, nodes: u8) -> NodeSet {
        NodeId::all(nodes).filter(|from| !deaf[from.index()].contains(node)).fold(NodeSet::default(), NodeSet::with)
    }

    #[test]
    fn around_a_ring_everyone_hears_a_majority_and_no_two_the_same() {
        for seed in 0..50 {
            for nodes in 4..=7 {
                let deaf = ring(&mut Choices::new(seed).plan(), nodes);
                let heard: Vec<NodeSet> = NodeId::all(nodes).map(|node| heard_by(&deaf, node, nodes)).collect();
                assert!(heard.iter().all(|heard| 2 * heard.len() > usize::from(nodes)), "{nodes}: {heard:?}");
                assert!(heard.iter().all(|heard| heard.len() < usize::from(nodes)), "{nodes}: {heard:?}");
                let is_same = |one: usize, other: usize| one != other && heard[one] == heard[other];
                assert!((0..heard.len()).all(|one| (0..heard.len()).all(|other| !is_same(one, other))), "{heard:?}");
            }
        }
    }

    #[test]
    fn across_a_bridge_two_halves_meet_in_one_node() {
        for seed in 0..50 {
            for nodes in 3..=7 {
                let deaf = bridge_over(&shuffled(&mut Choices::new(seed).plan(), &Vec::from_iter(NodeId::all(nodes))));
                let all = NodeSet::all(nodes);
                let bridges: Vec<NodeId> =
                    NodeId::all(nodes).filter(|node| heard_by(&deaf, *node, nodes) == all).collect();
                assert_eq!(bridges.len(), 1, "{nodes}: {deaf:?}");
                assert!(NodeId::all(nodes).all(|node| deaf[node.index()].len() <= usize::from(nodes) / 2));
            }
        }
    }

    #[test]
    fn swizzled_nodes_are_all_clogged_at_once_before_any_is_released() {
        let draw = Draw { nodes: 5, is_large: false, tempo_ns: 1_000, message_kinds: 0, latency_ns: 1, write_ns: 1 };
        for seed in 0..50 {
            let mut faults = Vec::new();
            swizzle(&mut Choices::new(seed).plan(), &draw, 100, &mut faults);
            let ends = faults.iter().filter_map(|timed| match timed.faults()[0] {
                Fault { effect: Effect::Clog { .. }, for_ns, .. } => Some(timed.at_ns + for_ns),
                _ => None,
            });
            let last_start = faults.iter().map(|timed| timed.at_ns).max();
            assert!(last_start < ends.min() || faults.is_empty(), "{faults:?}");
        }
    }

    #[test]
    fn crashes_are_drawn_only_if_a_class_of_crashes_is_on() {
        use FaultClass::{Ambush, Crash, CrashInWrite};
        for class in FaultClass::ALL.iter().copied().filter(|class| !matches!(class, Crash | CrashInWrite)) {
            let nemesis = Nemesis::plain(&[class, Ambush]);
            for seed in 0..20 {
                let plan = nemesis.draw(&mut Choices::new(seed).plan(), 5, (), (150_000_000, 300_000_000));
                let crash = plan.steps.iter().find(|timed| timed.has(|effect| *effect == Effect::Crash));
                assert_eq!(crash, None, "{class:?}, seed {seed}");
            }
        }
    }
}
