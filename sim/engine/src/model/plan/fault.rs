//! One fault: its effect, its hosts and its length. Also the functions that move a fault to other hosts.

use super::{CutLinks, Direction, Effect, Shape, StartOrder, Trigger};
use crate::base::{HostSet, MAX_HOSTS, MAX_NODES, NodeId, NodeSet};

/// An effect on some hosts, for some time. It undoes itself, so it can be removed from a plan without any other change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fault {
    /// The hosts that it hits. If its step has a trigger, that may choose others.
    pub hosts: HostSet,
    /// For a kill or a pause of real servers: the only process that it hits on each machine, as an index into the
    /// [roles](crate::subject::Deployment::roles). On a machine without that role, it hits all processes.
    pub role: Option<u8>,
    /// What it does.
    pub effect: Effect,
    /// The time until it is undone. An effect without an end, such as a step of a clock, ignores it.
    pub for_ns: u64,
}

impl Fault {
    /// `effect` on `hosts`, for `for_ns`. An effect that hits no hosts, such as a lull, takes [`HostSet::NONE`].
    #[must_use]
    pub fn new(hosts: impl Into<HostSet>, effect: Effect, for_ns: u64) -> Self {
        Self { hosts: hosts.into(), role: None, effect, for_ns }
    }

    /// Cuts links in a cluster of up to seven nodes. The nodes in `deaf[k]` receive no messages from `NodeId(k)`.
    #[must_use]
    pub fn cut(shape: Shape, deaf: &[NodeSet; MAX_NODES], for_ns: u64) -> Self {
        let senders = NodeId::all(MAX_NODES as u8).zip(deaf);
        let mut directions = senders.map(|(from, to)| Direction { from: from.into(), to: (*to).into() });
        Self::new(HostSet::NONE, Effect::Cut { shape, links: CutLinks::new(&mut directions) }, for_ns)
    }

    /// Cuts all links between `side` and `others`, in both directions. Hosts in neither set still reach both sides.
    #[must_use]
    pub fn isolation(side: HostSet, others: HostSet, for_ns: u64) -> Self {
        Self::new(HostSet::NONE, Effect::Cut { shape: Shape::Isolated, links: isolation(side, others) }, for_ns)
    }

    /// A fault that lasts until something else ends it, such as a script.
    #[doc(hidden)]
    pub fn lasting(hosts: HostSet, effect: Effect) -> Self {
        Self::new(hosts, effect, u64::MAX)
    }

    /// How long the fault lasts, including the time for which hosts stay down afterwards. 0 if its effect has no
    /// length.
    #[must_use]
    pub fn lasts_ns(&self) -> u64 {
        if self.effect.has_length() { self.for_ns.saturating_add(self.aftermath_ns()) } else { 0 }
    }

    /// Changes the length, so that [`lasts_ns`](Self::lasts_ns) returns `lasts_ns` if that is possible.
    #[doc(hidden)]
    pub fn set_lasts_ns(&mut self, lasts_ns: u64) {
        if self.effect.has_length() {
            self.for_ns = lasts_ns.saturating_sub(self.aftermath_ns());
        }
    }

    /// How long hosts stay down after `for_ns` is over. Only failed writes have such a time.
    fn aftermath_ns(&self) -> u64 {
        if let Effect::FailWrites { down_ns, .. } = self.effect { down_ns } else { 0 }
    }

    /// Calls `each` with the directions in which it closes links. `all` are the hosts of the cluster.
    #[doc(hidden)]
    pub fn for_closed_links(&self, all: HostSet, each: &mut dyn FnMut(Direction)) {
        let from = self.hosts;
        match &self.effect {
            Effect::Partition { peers } => {
                let to = peers.unwrap_or(all.difference(from));
                each(Direction { from, to });
                each(Direction { from: to, to: from });
            }
            Effect::OneWayPartition { to } | Effect::Clog { to, .. } => each(Direction { from, to: *to }),
            Effect::Cut { links, .. } => links.iter().for_each(each),
            _ => {}
        }
    }

    /// All hosts that it names, at either end of a link.
    #[doc(hidden)]
    pub fn named(&self) -> HostSet {
        let mut named = self.hosts;
        self.for_closed_links(HostSet::NONE, &mut |Direction { from, to }| named = named.union(from).union(to));
        named
    }

    /// The hosts that the fault mainly hits. For a fault that closes links, these are the smaller side of its first
    /// direction. For any other fault, they are `hosts`.
    #[doc(hidden)]
    pub fn victims(&self, all: HostSet) -> HostSet {
        let mut victims = if self.effect.closes_links() { HostSet::NONE } else { self.hosts };
        self.for_closed_links(all, &mut |Direction { from, to }| {
            if victims.is_empty() {
                victims = if from.len() <= to.len() { from } else { to };
            }
        });
        victims
    }

    /// True if the fault's effect needs hosts or links, and has none.
    #[doc(hidden)]
    pub fn hits_nobody(&self) -> bool {
        (self.effect.has_hosts() || self.effect.closes_links()) && self.victims(HostSet::all(u8::MAX)).is_empty()
    }

    /// Redirects the fault to `targets`, the hosts that `trigger` has chosen. A joint crash, and cuts other than an
    /// isolation or a single link, keep their hosts. `all` are the hosts of the cluster.
    #[doc(hidden)]
    pub fn aim_at(&mut self, targets: HostSet, all: HostSet, trigger: &Trigger) {
        let others = all.difference(targets).difference(trigger.spared);
        let targets = targets.difference(trigger.spared);
        match &mut self.effect {
            Effect::OneWayPartition { to } | Effect::Clog { to, .. } => {
                (self.hosts, *to) = if trigger.aims_at_receivers { (others, targets) } else { (targets, others) };
            }
            Effect::Cut { shape: Shape::Isolated, links } => *links = isolation(targets, others),
            Effect::Cut { shape: Shape::Link, links } => {
                *links = targets.first().and_then(|target| moved_link(links, target)).unwrap_or(*links);
            }
            Effect::CrashTogether { .. } => {}
            effect if effect.loses_durable_data() => self.hosts = targets.first().map_or(self.hosts, HostSet::only),
            effect if effect.has_hosts() => self.hosts = targets,
            _ => {}
        }
    }

    /// Replaces each host that the fault names by the id that `new` returns, and removes the hosts for which it returns
    /// `None`.
    pub(crate) fn renumber(&mut self, new: &dyn Fn(NodeId) -> Option<NodeId>) {
        let of_set = |hosts: HostSet| hosts.iter().filter_map(new).collect::<HostSet>();
        self.hosts = of_set(self.hosts);
        match &mut self.effect {
            Effect::Partition { peers: Some(to) } | Effect::OneWayPartition { to } | Effect::Clog { to, .. } => {
                *to = of_set(*to);
            }
            Effect::Cut { links, .. } => {
                let renumbered = |Direction { from, to }| Direction { from: of_set(from), to: of_set(to) };
                *links = CutLinks::sorted(links.iter().map(renumbered).collect());
            }
            Effect::CrashTogether { order, .. } => {
                let before = std::mem::replace(order, StartOrder([0; MAX_HOSTS]));
                for host in NodeId::all(MAX_HOSTS as u8) {
                    new(host).inspect(|new| order.0[new.index()] = before.turn_of(host));
                }
            }
            _ => {}
        }
    }

    /// Replaces each set of hosts that it names by what `hosts_of` returns for that set.
    #[doc(hidden)]
    pub fn map_hosts(&mut self, hosts_of: &dyn Fn(HostSet) -> HostSet) {
        self.hosts = hosts_of(self.hosts);
        match &mut self.effect {
            Effect::Partition { peers: Some(to) } | Effect::OneWayPartition { to } | Effect::Clog { to, .. } => {
                *to = hosts_of(*to);
            }
            Effect::Cut { links, .. } => {
                let mapped = |Direction { from, to }| Direction { from: hosts_of(from), to: hosts_of(to) };
                let directions: Vec<Direction> = links.iter().map(mapped).collect();
                *links = CutLinks::new(&mut directions.into_iter());
            }
            Effect::CrashTogether { order, .. } => {
                let before = std::mem::replace(order, StartOrder([0; MAX_HOSTS]));
                for named in NodeId::all(MAX_HOSTS as u8).filter(|named| before.turn_of(*named) > 0) {
                    for host in hosts_of(named.into()).iter() {
                        order.0[host.index()] = before.turn_of(named);
                    }
                }
            }
            _ => {}
        }
    }

    /// Exchanges the hosts `one` and `other` wherever the fault names them.
    pub(crate) fn swap(&mut self, one: NodeId, other: NodeId) {
        let partner = |host| [(one, other), (other, one)].into_iter().find(|(from, _)| *from == host);
        self.renumber(&|host| Some(partner(host).map_or(host, |(_, to)| to)));
    }

    /// Removes `hosts` from the fault. The other hosts keep their ids.
    #[doc(hidden)]
    pub fn leave_out(&mut self, hosts: HostSet) {
        self.renumber(&|host| (!hosts.contains(host)).then_some(host));
    }

    /// Adapts the fault to a cluster without the host `gone`: removes that host, and lowers each higher id by one.
    #[doc(hidden)]
    pub fn remove_host(&mut self, gone: NodeId) {
        self.renumber(&|host| (host != gone).then(|| host.renumbered_without(gone)));
    }
}

/// The links between `side` and `others`, in both directions. With up to seven hosts, each sender gets its own entry.
fn isolation(side: HostSet, others: HostSet) -> CutLinks {
    let both = [Direction { from: side, to: others }, Direction { from: others, to: side }];
    if side.union(others).len() > MAX_NODES {
        return CutLinks::new(&mut both.into_iter());
    }
    let of_senders = |Direction { from, to }| from.iter().map(move |from| Direction { from: HostSet::only(from), to });
    CutLinks::sorted(both.into_iter().flat_map(of_senders).collect())
}

/// Moves one cut link, so that `host` is its sender. The receiver stays, and so does a cut of the way back. `None` if
/// there is no link, or if `host` is already at one of its ends.
fn moved_link(links: &CutLinks, host: NodeId) -> Option<CutLinks> {
    let first = links.iter().next()?;
    let receiver = first.to.first().filter(|receiver| *receiver != host && !first.from.contains(host))?;
    let (from, to) = (HostSet::only(host), HostSet::only(receiver));
    let back = links.iter().any(|link| link.from.contains(receiver)).then_some(Direction { from: to, to: from });
    Some(CutLinks::sorted([Direction { from, to }].into_iter().chain(back).collect()))
}
