//! Spreads the faults of a plan over many hosts. The nemesis draws them for at most seven nodes, and here each of these becomes a
//! [group](crate::plan::faults::GroupFault): a single host, a role, a minority of a role, or hosts at random.

use super::faults::shuffled;
use crate::base::{Choice, HostSet, MAX_NODES, NodeId};
use crate::compat::{Groups, single_nodes};
use crate::plan::Plan;
use crate::schedule::{Effect, Injection};

/// In a large cluster, the client hosts share at most so many groups.
const CLIENT_GROUPS: u8 = 2;

/// Hosts that run the same program.
#[derive(Clone, Debug)]
pub(crate) struct HostRole {
    pub(crate) name: String,
    pub(crate) hosts: HostSet,
    /// So many of them may be struck in one run. Faults of the network reach all.
    pub(crate) most_struck: usize,
}

impl<Settings> Plan<Settings> {
    /// The number of nodes for which faults are drawn.
    pub(crate) fn groups(&self) -> u8 {
        self.nodes.min(MAX_NODES as u8)
    }

    /// How many of them stand for the last `client_hosts`.
    pub(crate) fn client_groups(&self, client_hosts: u8) -> u8 {
        if self.nodes > self.groups() { client_hosts.min(CLIENT_GROUPS) } else { client_hosts }
    }
}

/// Gives groups to the faults that have none. Without `roles`, a cluster of up to seven nodes needs none, and nothing is drawn.
pub(crate) fn spread<Settings>(plan: &mut Plan<Settings>, roles: &[HostRole], client_hosts: u8, choice: &mut Choice) {
    let is_large = plan.nodes > plan.groups();
    if !is_large && roles.is_empty() {
        return;
    }
    let mut spared = HostSet::NONE;
    for role in roles {
        spared = spared.union(role.hosts.difference(some_of(role.hosts, role.most_struck, choice)));
    }
    let clients = HostSet::all(plan.nodes).difference(HostSet::all(plan.nodes.saturating_sub(client_hosts)));
    let servers = HostSet::all(plan.nodes).difference(clients);
    let for_servers = usize::from(plan.groups().saturating_sub(plan.client_groups(client_hosts))).max(1);
    // Some bugs need the same hosts to be struck again and again.
    let regroup_ppm = *choice.pick(&[0, 250_000, 1_000_000]);
    let (mut groups, mut drawn_at_ns) = (single_nodes(), None);
    plan.faults.retain_mut(|timed| {
        // Faults of the same instant belong together, such as a crash and the cut after it.
        let last_ns = drawn_at_ns.replace(timed.at_ns);
        if is_large && last_ns.is_none_or(|last_ns| last_ns != timed.at_ns && choice.chance_ppm(regroup_ppm)) {
            groups = Groups::default();
            let (of_servers, of_clients) = groups.split_at_mut(for_servers);
            deal(of_servers, &draw_parts(servers, roles, of_servers.len(), choice));
            deal(of_clients, &clients.iter().map(HostSet::only).collect::<Vec<_>>());
        }
        let spared = if timed.fault.injection().as_ref().is_some_and(harms_its_hosts) { spared } else { HostSet::NONE };
        if !is_large && spared.is_empty() {
            return true;
        }
        // The fault may name only groups that are empty or spared.
        let mut turned = groups;
        for _ in 0..for_servers {
            let fault = timed.fault.spread(turned, spared);
            if !fault.injection().is_some_and(|fault| fault.hits_nobody()) {
                timed.fault = fault;
                return true;
            }
            turned[..for_servers].rotate_left(1);
        }
        false
    });
    plan.faults.iter_mut().for_each(|timed| timed.fault.limit_groups(HostSet::all(plan.nodes)));
}

/// False for what may hit spared hosts too: links fail, and tasks and files take time, on any host.
pub(crate) fn harms_its_hosts(Injection { effect, .. }: &Injection) -> bool {
    let takes_time = matches!(effect, Effect::HoldTasks { .. } | Effect::DelayFiles { .. });
    effect.has_hosts()
        && !effect.closes_links()
        && !effect.loses_durable_data()
        && !takes_time
        && *effect != Effect::ResetConnections
}

/// Divides `hosts` into parts, for so many `groups`.
fn draw_parts(hosts: HostSet, roles: &[HostRole], groups: usize, choice: &mut Choice) -> Vec<HostSet> {
    let mut parts: Vec<HostSet> = roles.iter().map(|role| role.hosts.intersection(hosts)).collect();
    parts.retain(|part| !part.is_empty());
    if parts.is_empty() {
        parts.push(hosts);
    }
    let mut singles: Vec<HostSet> =
        shuffled(choice, &hosts.iter().collect::<Vec<_>>()).into_iter().map(HostSet::only).collect();
    match choice.below(5) {
        0 if parts.len() > 1 => {}
        // The largest minority of each role, and the rest of it.
        1 => {
            for place in 0..parts.len() {
                let minority = some_of(parts[place], (parts[place].len() - 1) / 2, choice);
                parts[place] = parts[place].difference(minority);
                parts.extend(Some(minority).filter(|minority| !minority.is_empty()));
            }
        }
        2 => return singles,
        // Single hosts, and the rest.
        _ => {
            singles.truncate(groups - 1);
            let rest = singles.iter().fold(hosts, |rest, single| rest.difference(*single));
            parts = [singles, vec![rest]].concat();
        }
    }
    let order: Vec<NodeId> = NodeId::all(parts.len() as u8).collect();
    shuffled(choice, &order).into_iter().map(|place| parts[place.index()]).collect()
}

/// Adds `parts` to the `groups` in turn.
fn deal(groups: &mut [HostSet], parts: &[HostSet]) {
    for (part, place) in parts.iter().zip((0..groups.len()).cycle()) {
        groups[place] = groups[place].union(*part);
    }
}

/// At most `count` of `hosts`, at random.
fn some_of(hosts: HostSet, count: usize, choice: &mut Choice) -> HostSet {
    shuffled(choice, &hosts.iter().collect::<Vec<_>>()).into_iter().take(count).collect()
}

/// Nobody knows how long a script takes, and the run ends with it. So this moves all faults towards the start, by a factor that
/// differs from run to run. The closer they come, the fewer are kept.
pub(crate) fn hasten<Settings>(plan: &mut Plan<Settings>, choice: &mut Choice) {
    const SHORTEST_NS: u64 = 4_000_000;
    let halvings = choice.within((0, (plan.duration_ns / SHORTEST_NS).max(1).ilog2().into()));
    plan.faults.retain(|timed| timed.fault.lasts_ns() == 0 || choice.below(1 + halvings) == 0);
    plan.faults.iter_mut().for_each(|timed| timed.at_ns >>= halvings);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Choices;
    use crate::plan::Nemesis;
    use crate::schedule::{Action, Step};

    /// A proxy that is spared, three servers of which one may be struck, and 20 stores.
    fn faults(seed: u64) -> ([HostSet; 3], Vec<Step>) {
        let sets = [(0, 1), (1, 4), (4, 24)].map(|(from, to)| HostSet::all(to).difference(HostSet::all(from)));
        let roles = [(0, 0), (1, 1), (2, 20)].map(|(place, most_struck): (usize, usize)| HostRole {
            name: String::new(),
            hosts: sets[place],
            most_struck,
        });
        let choice = &mut Choices::new(seed).plan();
        let mut plan = Nemesis::crashes().draw_for_groups(choice, 24, (100_000_000, 200_000_000), false);
        spread(&mut plan, &roles, 0, choice);
        assert_eq!(plan.validate(), Ok(()));
        (sets, plan.lower(0).steps)
    }

    #[test]
    fn spared_hosts_are_not_struck_even_if_a_trigger_aims_at_them() {
        for seed in 0..200 {
            let ([proxy, servers, _], steps) = faults(seed);
            let aimed = |step: &Step| {
                let mut fault = step.faults()[0];
                if let Action::OnMoment(trigger, _) = &step.action {
                    fault.aim_at(HostSet::all(24), HostSet::all(24), trigger);
                }
                [step.faults()[0], fault]
            };
            let struck = steps.iter().flat_map(aimed).filter(harms_its_hosts);
            let struck = struck.fold(HostSet::NONE, |all, fault| all.union(fault.hosts));
            assert!(struck.intersection(proxy).is_empty() && struck.intersection(servers).len() <= 1, "{struck:?}");
        }
    }

    #[test]
    fn faults_strike_each_host_alone_and_a_minority_and_a_role_and_cut_between_roles() {
        let ([_, servers, stores], all) = (faults(0).0, HostSet::all(24));
        let faults: Vec<Injection> = (0..200).flat_map(|seed| faults(seed).1).map(|step| step.faults()[0]).collect();
        let struck: Vec<HostSet> = faults.iter().copied().filter(harms_its_hosts).map(|fault| fault.hosts).collect();
        assert!(servers.union(stores).iter().all(|host| struck.contains(&HostSet::only(host))));
        assert!(struck.contains(&stores) && struck.iter().any(|some| some.is_within(stores) && some.len() == 9));
        let mut cuts = Vec::new();
        faults.iter().for_each(|fault| fault.for_closed_links(all, &mut |link| cuts.push((link.from, link.to))));
        assert!(cuts.contains(&(servers, stores)));
    }
}
