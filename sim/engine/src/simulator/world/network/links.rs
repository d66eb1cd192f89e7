//! The links between nodes: the latency of each message, whether it is lost, and which nodes are cut off from each
//! other.

use crate::base::{Choice, Choices, HostSet, Kind, MAX_HOSTS, NodeId};
use crate::model::plan::{Direction, Effect, Fault, FaultClass, FaultCounts, LinkLatency, Network};
use crate::simulator::context::RunContext;
use crate::simulator::subject::AnyPlan;

/// The number of messages of each type on each link that count as the first ones. The network may have other fault
/// rates for them.
const FIRST_MESSAGES: u64 = 8;

/// All links of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct Links {
    network: Network,
    /// The latencies of each link, by sender and receiver. Empty if all links have the same.
    latencies: Vec<LinkLatency>,
    choices: Choices,
    nodes: usize,
    message_kinds: usize,
    /// The state of each link and message type, by sender, receiver and type. Made when it is first used. Empty
    /// in a search.
    links: Vec<Option<Box<Link>>>,
    /// For each sender, the nodes that do not get its messages at the moment.
    closed: [HostSet; MAX_HOSTS],
    /// For each sender, the nodes that get its messages later, when a clog is over.
    clogged: [HostSet; MAX_HOSTS],
    /// The nodes that no client can reach.
    out_of_reach: HostSet,
    /// The partitions and clogs that are in force, except those of scripts.
    cuts: Vec<Fault>,
    /// For each sender, two sets of receivers: those that a script has cut off from it, and those whose messages a
    /// script holds back. Empty until a script changes a link.
    scripted: Vec<[HostSet; 2]>,
    /// Between these nodes, no message is lost, doubled or delayed.
    calm: HostSet,
    /// True if all links have the same latencies and can do nothing worse than lose a message.
    is_plain: bool,
}

/// The random numbers of one link and message type.
#[derive(Clone, Debug)]
struct Link {
    latency: Choice,
    /// False once the link has carried its [first](FIRST_MESSAGES) messages.
    is_new: bool,
    /// Each of these is made when it is first used.
    loss: Option<Box<Choice>>,
    duplication: Option<Box<Choice>>,
    reordering: Option<Box<Choice>>,
    stale: Option<Box<Choice>>,
}

/// When the copies of a message arrive, in nanoseconds from now. `None` for a copy that does not.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Arrivals {
    pub(crate) first_ns: Option<u64>,
    pub(crate) again_ns: Option<u64>,
    pub(crate) stale_ns: Option<u64>,
}

/// What happens to a message on its arrival.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Passage {
    Open,
    Cut,
    /// It is held until the clog is over, if there is room. `room` is the number of messages that the link can hold,
    /// and `is_swizzled` says to which class of faults the clog belongs.
    Clogged {
        room: u16,
        is_swizzled: bool,
    },
}

impl Link {
    #[cold]
    fn new(choices: &Choices, from: NodeId, to: NodeId, message_kind: u8) -> Box<Self> {
        Box::new(Self {
            latency: choices.of_link(Kind::Latency, from, to, message_kind),
            is_new: true,
            loss: None,
            duplication: None,
            reordering: None,
            stale: None,
        })
    }
}

/// Draws the latency of a message: by the link's `own` distribution if it has one, and otherwise within `usual_ns`.
#[inline(always)]
fn draw_latency_ns(
    stream: &mut Choice,
    own: Option<&LinkLatency>,
    usual_ns: (u64, u64),
    counts: &mut FaultCounts,
) -> u64 {
    let Some(own) = own else { return stream.within(usual_ns) };
    let delay_ns = own.draw_ns(stream);
    counts[FaultClass::UnevenLatency] += u64::from(delay_ns > usual_ns.1);
    delay_ns
}

/// The kind of a stream, and its sender, receiver and message type.
type StreamKey = (Kind, NodeId, NodeId, u8);

/// Draws whether a fault with a chance of `ppm` in a million happens. If so, returns its stream, which is made on first
/// use.
#[inline(always)]
fn draw_fault<'a>(
    stream: &'a mut Option<Box<Choice>>,
    ppm: u32,
    choices: &Choices,
    key: StreamKey,
) -> Option<&'a mut Choice> {
    #[cold]
    fn new(choices: &Choices, (kind, from, to, message_kind): StreamKey) -> Box<Choice> {
        Box::new(choices.of_link(kind, from, to, message_kind))
    }
    let stream = (ppm > 0).then(|| stream.get_or_insert_with(|| new(choices, key)))?;
    stream.chance_ppm(ppm).then_some(stream)
}

impl Links {
    /// The links of a plan, before any fault.
    pub(crate) fn of(plan: &AnyPlan, choices: Choices) -> Self {
        Self::new(plan.network, &plan.links, choices, plan.nodes, plan.subject().message_kinds.len())
    }

    pub(crate) fn new(
        network: Network,
        latencies: &[LinkLatency],
        choices: Choices,
        nodes: u8,
        message_kinds: usize,
    ) -> Self {
        let nodes = usize::from(nodes);
        Self {
            network,
            latencies: latencies.to_vec(),
            choices,
            nodes,
            message_kinds,
            links: vec![None; nodes * nodes * message_kinds],
            closed: [HostSet::default(); MAX_HOSTS],
            clogged: [HostSet::default(); MAX_HOSTS],
            out_of_reach: HostSet::default(),
            cuts: Vec::new(),
            scripted: Vec::new(),
            calm: HostSet::default(),
            is_plain: latencies.is_empty() && network.is_plain(),
        }
    }

    /// From now on, each message arrives once and at once. For exhaustive searches, which decide that themselves.
    pub(crate) fn stop_drawing(&mut self) {
        self.links = Vec::new();
        self.is_plain = false;
    }

    /// Uses other random numbers from now on.
    pub(crate) fn reroll(&mut self, choices: Choices) {
        self.choices = choices;
        self.links.iter_mut().for_each(|link| *link = None);
    }

    /// The chance in ppm that this link loses a message. `None` if it can do worse than that, or has its own latencies.
    #[inline(always)]
    fn plain_loss_ppm(&self, from: NodeId, to: NodeId) -> Option<u32> {
        if self.is_plain {
            return Some(self.network.loss_ppm);
        }
        (self.calm.contains(from) && self.calm.contains(to)).then_some(0)
    }

    /// A fast path for [`route`](Self::route), on a link that can only lose a message and already has its streams.
    /// Returns `None` for other links, and draws nothing then.
    #[inline(always)]
    pub(crate) fn route_plainly(
        &mut self,
        from: NodeId,
        to: NodeId,
        message_kind: u8,
        counts: &mut FaultCounts,
    ) -> Option<Arrivals> {
        let loss_ppm = self.plain_loss_ppm(from, to)?;
        let index = self.index_of(from, to, message_kind);
        let link = self.links.get_mut(index)?.as_deref_mut()?;
        if loss_ppm > 0 && link.loss.as_mut()?.chance_ppm(loss_ppm) {
            counts[FaultClass::Loss] += 1;
            return Some(Arrivals::default());
        }
        Some(Arrivals { first_ns: Some(link.latency.within(self.network.latency_ns)), ..Arrivals::default() })
    }

    #[inline(always)]
    fn index_of(&self, from: NodeId, to: NodeId, message_kind: u8) -> usize {
        (from.index() * self.nodes + to.index()) * self.message_kinds + usize::from(message_kind)
    }

    /// Decides when the copies of a message arrive, or that it is lost.
    #[inline]
    pub(crate) fn route(&mut self, from: NodeId, to: NodeId, message_kind: u8, counts: &mut FaultCounts) -> Arrivals {
        // An exhaustive search has called `stop_drawing`.
        if self.links.is_empty() {
            return Arrivals { first_ns: Some(0), ..Arrivals::default() };
        }
        if let Some(loss_ppm) = self.plain_loss_ppm(from, to) {
            let latency_ns = self.network.latency_ns;
            let link = self.link_unless_lost(from, to, message_kind, loss_ppm, counts);
            return Arrivals { first_ns: link.map(|link| link.latency.within(latency_ns)), ..Arrivals::default() };
        }
        let network = self.network;
        let choices = self.choices;
        let latency = self.latencies.get(from.index() * self.nodes + to.index()).copied();
        let Some(link) = self.link_unless_lost(from, to, message_kind, network.loss_ppm, counts) else {
            return Arrivals::default();
        };
        link.is_new = link.is_new && network.first_ppm > 0 && link.latency.drawn() < FIRST_MESSAGES;
        let network = if link.is_new { network.at_first() } else { network };
        let Network { latency_ns, duplication_ppm, reordering_ppm, reordering_ns, stale_ppm, stale_ns, .. } = network;
        let mut delay_ns = draw_latency_ns(&mut link.latency, latency.as_ref(), latency_ns, counts);
        let key = |kind| (kind, from, to, message_kind);
        let held_back_ns = draw_fault(&mut link.reordering, reordering_ppm, &choices, key(Kind::Reordering))
            .map(|reordering| reordering.within((0, reordering_ns)));
        delay_ns += held_back_ns.unwrap_or(0);
        let is_double = draw_fault(&mut link.duplication, duplication_ppm, &choices, key(Kind::Duplication)).is_some();
        let again_ns = is_double.then(|| draw_latency_ns(&mut link.latency, latency.as_ref(), latency_ns, counts));
        let stale_ns = draw_fault(&mut link.stale, stale_ppm, &choices, key(Kind::StaleReplay))
            .map(|stale| delay_ns + stale.within((stale_ns / 8, stale_ns)));
        counts[FaultClass::Reordering] += u64::from(held_back_ns.is_some());
        counts[FaultClass::Duplication] += u64::from(is_double);
        Arrivals { first_ns: Some(delay_ns), again_ns, stale_ns }
    }

    /// The link for a message. `None` if the message is lost there.
    #[inline(always)]
    fn link_unless_lost(
        &mut self,
        from: NodeId,
        to: NodeId,
        message_kind: u8,
        loss_ppm: u32,
        counts: &mut FaultCounts,
    ) -> Option<&mut Link> {
        let index = self.index_of(from, to, message_kind);
        let choices = &self.choices;
        let link = self.links[index].get_or_insert_with(move || Link::new(choices, from, to, message_kind));
        if draw_fault(&mut link.loss, loss_ppm, choices, (Kind::Loss, from, to, message_kind)).is_some() {
            counts[FaultClass::Loss] += 1;
            return None;
        }
        Some(link)
    }

    /// Changes the `arrivals` of a message as scripts have asked for its link.
    #[inline(never)]
    pub(crate) fn follow_settings(
        &mut self,
        (from, to, kind): (NodeId, NodeId, u8),
        arrivals: Arrivals,
        counts: &mut FaultCounts,
    ) -> Arrivals {
        let (_, loss_ppm) = Self::settings_of(from, to);
        if loss_ppm > 0 && self.link_unless_lost(from, to, kind, loss_ppm, counts).is_none() {
            return Arrivals::default();
        }
        Self::within_settings(from, to, arrivals)
    }

    /// Corrects `arrivals` that contradict what a script has set. The script may rely on that, whatever a tape says.
    pub(crate) fn within_settings(from: NodeId, to: NodeId, arrivals: Arrivals) -> Arrivals {
        match Self::settings_of(from, to) {
            (_, 1_000_000..) => Arrivals::default(),
            (None, _) => arrivals,
            (Some(latency_ns), _) => Arrivals {
                first_ns: arrivals.first_ns.and(Some(latency_ns)),
                again_ns: arrivals.again_ns.and(Some(latency_ns)),
                stale_ns: arrivals.stale_ns.map(|stale_ns| stale_ns.max(latency_ns)),
            },
        }
    }

    /// The latency and the loss in ppm that scripts have set for a link. Later settings override earlier ones.
    fn settings_of(from: NodeId, to: NodeId) -> (Option<u64>, u32) {
        RunContext::with(|context| {
            let settings = context.link_settings.iter().filter(|setting| setting.covers(from, to));
            settings.fold((None, 0), |(ns, ppm), setting| (setting.latency_ns.or(ns), setting.loss_ppm.unwrap_or(ppm)))
        })
    }

    /// Decides what happens to a message on its arrival.
    #[inline]
    pub(crate) fn passage(&self, from: NodeId, to: NodeId) -> Passage {
        if !self.closed[from.index()].contains(to) {
            return Passage::Open;
        }
        if !self.clogged[from.index()].contains(to) {
            return Passage::Cut;
        }
        let of_link = |cut: &Fault| match cut.effect {
            Effect::Clog { to: receivers, room, is_swizzled } if cut.hosts.contains(from) && receivers.contains(to) => {
                Some(Passage::Clogged { room, is_swizzled })
            }
            _ => None,
        };
        // A script's hold has unlimited room, and takes precedence over a clog of the plan.
        let is_scripted = self.scripted.get(from.index()).is_some_and(|[_, held]| held.contains(to));
        let by_script = Passage::Clogged { room: u16::MAX, is_swizzled: false };
        self.cuts.iter().find_map(of_link).filter(|_| !is_scripted).unwrap_or(by_script)
    }

    /// The links on which no message arrives now: they are cut or clogged. Each has the sender first.
    #[cold]
    pub(crate) fn blocked(&self) -> Vec<(NodeId, NodeId)> {
        let mut blocked = Vec::new();
        let all = HostSet::all(self.nodes as u8);
        for from in NodeId::all(self.nodes as u8) {
            for to in self.closed_from(from).intersection(all).iter() {
                blocked.push((from, to));
            }
        }
        blocked
    }

    /// By sender: the hosts to which its links are closed.
    pub(crate) fn closed(&self) -> &[HostSet] {
        &self.closed[..self.nodes]
    }

    /// The nodes that do not get the messages of `sender` now.
    #[inline]
    pub(crate) fn closed_from(&self, sender: NodeId) -> HostSet {
        self.closed[sender.index()].without(sender)
    }

    /// True if clients can reach `node`.
    pub(crate) fn is_in_reach(&self, node: NodeId) -> bool {
        !self.out_of_reach.contains(node)
    }

    /// Begins a partition or a clog.
    pub(crate) fn cut(&mut self, fault: Fault) {
        self.cuts.push(fault);
        self.update_blocked_links();
    }

    /// Ends the partition or clog that [`cut`](Self::cut) began.
    pub(crate) fn heal(&mut self, fault: &Fault) {
        if let Some(index) = self.cuts.iter().position(|cut| cut == fault) {
            self.cuts.remove(index);
        }
        self.update_blocked_links();
    }

    /// Closes or opens the links of a partition or a clog. A script may open some of those that it has closed together.
    pub(crate) fn change_by_script(&mut self, fault: &Fault, closes: bool) {
        self.scripted.resize(self.nodes, [HostSet::NONE; 2]);
        let is_held = matches!(fault.effect, Effect::Clog { .. });
        fault.for_closed_links(HostSet::all(self.nodes as u8), &mut |Direction { from, to }| {
            for from in from.iter() {
                let closed = &mut self.scripted[from.index()][usize::from(is_held)];
                *closed = if closes { closed.union(to.without(from)) } else { closed.difference(to) };
            }
        });
        self.update_blocked_links();
    }

    /// The hosts at either end of a link that a script has cut, or whose messages it holds.
    pub(crate) fn cut_by_scripts(&self) -> HostSet {
        let receivers = self.scripted.iter().map(|[cut, held]| cut.union(*held));
        let closed = (0..).map(NodeId).zip(receivers).filter(|(_, receivers)| !receivers.is_empty());
        closed.fold(HostSet::NONE, |all, (sender, receivers)| all.union(receivers).with(sender))
    }

    /// Ends all partitions and clogs, except those of scripts.
    pub(crate) fn heal_all(&mut self) {
        self.cuts.clear();
        self.update_blocked_links();
    }

    /// From now on, no message between `nodes` is lost, doubled or delayed.
    pub(crate) fn calm(&mut self, nodes: HostSet) {
        self.calm = nodes;
        self.is_plain = false;
    }

    /// Sets the shortest and the longest latency between [calm](Self::calm) nodes.
    pub(crate) fn set_latency_ns(&mut self, latency_ns: (u64, u64)) {
        self.network.latency_ns = latency_ns;
    }

    /// Recomputes `closed`, `clogged` and `out_of_reach` from all partitions and clogs that are in force.
    fn update_blocked_links(&mut self) {
        let all = HostSet::all(self.nodes as u8);
        let nodes = self.nodes;
        // Until the last loop, `closed` has only the links that drop messages.
        let dropping = &mut self.closed[..nodes];
        let clogged = &mut self.clogged[..nodes];
        for from in 0..nodes {
            [dropping[from], clogged[from]] = self.scripted.get(from).copied().unwrap_or_default();
        }
        self.out_of_reach = HostSet::NONE;
        for cut in &self.cuts {
            let closed = if matches!(cut.effect, Effect::Clog { .. }) { &mut *clogged } else { &mut *dropping };
            cut.for_closed_links(all, &mut |Direction { from: senders, to: receivers }| {
                for from in senders.intersection(all).iter() {
                    closed[from.index()] = closed[from.index()].union(receivers);
                }
            });
            if cut.effect == Effect::ClientPartition {
                self.out_of_reach = self.out_of_reach.union(cut.hosts);
            }
        }
        // A link is closed if it drops or holds messages. One that would do both drops them.
        for (closed, clogged) in dropping.iter_mut().zip(clogged) {
            let dropping = *closed;
            *closed = dropping.union(*clogged);
            *clogged = clogged.difference(dropping);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::NodeSet;

    fn links() -> Links {
        let network = Network { latency_ns: (1, 9), ..Network::default() };
        Links::new(network, &[], Choices::new(0), 5, 1)
    }

    fn open(links: &Links) -> Vec<(u8, u8)> {
        let pairs = (0..5).flat_map(|from| (0..5).map(move |to| (from, to)));
        pairs.filter(|&(from, to)| from != to && links.passage(NodeId(from), NodeId(to)) == Passage::Open).collect()
    }

    #[test]
    fn a_partition_cuts_both_ways_and_heals_whole() {
        let mut links = links();
        let split = Fault::new(NodeSet(0b00011), Effect::Partition { peers: None }, 1);
        links.cut(split);
        assert!(open(&links).iter().all(|&(from, to)| (from < 2) == (to < 2)));
        assert_eq!(open(&links).len(), 2 + 6);
        links.heal(&split);
        assert_eq!(open(&links).len(), 20);
    }

    #[test]
    fn a_one_way_partition_leaves_the_way_back_open() {
        let mut links = links();
        links.cut(Fault::lasting(NodeSet(0b00001).into(), Effect::OneWayPartition { to: NodeSet(0b11110).into() }));
        assert!(open(&links).iter().all(|&(from, _)| from != 0));
        assert_eq!(open(&links).len(), 16);
    }

    #[test]
    fn overlapping_partitions_heal_one_by_one() {
        let mut links = links();
        let (first, second) = (
            Fault::new(NodeSet(0b00001), Effect::Partition { peers: None }, 1),
            Fault::new(NodeSet(0b00010), Effect::Partition { peers: None }, 2),
        );
        links.cut(first);
        links.cut(second);
        links.heal(&first);
        assert_eq!(links.passage(NodeId(0), NodeId(2)), Passage::Open);
        assert_eq!(links.passage(NodeId(0), NodeId(1)), Passage::Cut);
    }

    #[test]
    fn what_is_lost_or_doubled_is_counted() {
        let mut links = links();
        let mut counts = FaultCounts::default();
        (links.network.duplication_ppm, links.network.loss_ppm, links.is_plain) = (500_000, 500_000, false);
        let arrivals: usize = (0..1000)
            .map(|_| links.route(NodeId(0), NodeId(1), 0, &mut counts))
            .map(|arrivals| [arrivals.first_ns, arrivals.again_ns].iter().flatten().count())
            .sum();
        let expected = 1000 - counts[FaultClass::Loss] + counts[FaultClass::Duplication];
        assert_eq!(arrivals as u64, expected);
        assert!(counts[FaultClass::Loss] > 400 && counts[FaultClass::Duplication] > 150);
    }

    #[test]
    fn a_clogged_link_holds_what_a_partition_drops() {
        let mut links = links();
        let (from, to) = (NodeSet(0b00001), NodeSet(0b00110));
        links.cut(Fault::lasting(from.into(), Effect::Clog { to: to.into(), room: 3, is_swizzled: true }));
        links.cut(Fault::lasting(from.into(), Effect::OneWayPartition { to: NodeSet(0b00100).into() }));
        let passage = |to| links.passage(NodeId(0), NodeId(to));
        let held = Passage::Clogged { room: 3, is_swizzled: true };
        assert_eq!([passage(1), passage(2), passage(3)], [held, Passage::Cut, Passage::Open]);
        assert_eq!(links.passage(NodeId(1), NodeId(0)), Passage::Open);
    }

    #[test]
    fn clients_are_cut_off_from_servers_that_hear_each_other() {
        let mut links = links();
        let fault = Fault::lasting(HostSet::all(2), Effect::ClientPartition);
        links.cut(fault);
        assert_eq!((links.is_in_reach(NodeId(1)), links.is_in_reach(NodeId(2)), open(&links).len()), (false, true, 20));
        links.heal(&fault);
        assert!(links.is_in_reach(NodeId(1)));
    }

    #[test]
    fn a_stale_message_comes_once_more_long_after() {
        let mut links = links();
        let mut counts = FaultCounts::default();
        (links.network.stale_ppm, links.network.stale_ns, links.is_plain) = (500_000, 8_000, false);
        let routed: Vec<Arrivals> = (0..1000).map(|_| links.route(NodeId(0), NodeId(1), 0, &mut counts)).collect();
        let stale: Vec<u64> = routed.iter().filter_map(|arrivals| arrivals.stale_ns).collect();
        assert!(routed.iter().all(|arrivals| arrivals.first_ns.is_some() && arrivals.again_ns.is_none()));
        assert!((400..600).contains(&stale.len()) && stale.iter().all(|ns| (1_000..=8_009).contains(ns)));
    }
}
