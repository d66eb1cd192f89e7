//! Spreads the faults of a plan over many hosts. The nemesis draws them for at most seven nodes. Here each of these
//! becomes a group: a single host, a role, a minority of a role, or hosts at random.

use super::faults::{drawn_length_ns, shuffled};
use sim_engine::base::{Choice, HostSet, MAX_NODES, NodeId};
use sim_engine::model::plan::{Aim, Effect, Fault, HostRole, Plan, Shape, Step};

/// For each node that the nemesis has drawn faults for, the hosts that it stands for.
type Groups = [HostSet; MAX_NODES];

/// Assigns the faults of `plan` to its hosts, and keeps them off the hosts that `roles` spare. `has_groups` is true if
/// the node ids in the faults stand for groups. Without `roles`, a cluster of up to seven nodes stays as it is, and
/// nothing is drawn.
pub(crate) fn spread<Settings>(
    plan: &mut Plan<Settings>,
    roles: &[HostRole],
    client_hosts: u8,
    has_groups: bool,
    choice: &mut Choice,
) {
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
    // Some bugs need the same hosts to be hit again and again.
    let regroup_ppm = *choice.pick(&[0, 250_000, 1_000_000]);
    let mut groups: Groups = std::array::from_fn(|node| HostSet::only(NodeId(node as u8)));
    let mut drawn_at_ns = None;
    plan.retain_steps(&mut |step| {
        // Faults of the same instant belong together, such as a crash and the cut after it.
        let last_ns = drawn_at_ns.replace(step.at_ns);
        if is_large && last_ns.is_none_or(|last_ns| last_ns != step.at_ns && choice.chance_ppm(regroup_ppm)) {
            groups = Groups::default();
            let (of_servers, of_clients) = groups.split_at_mut(for_servers);
            deal(of_servers, &draw_parts(servers, roles, of_servers.len(), choice));
            deal(of_clients, &clients.iter().map(HostSet::only).collect::<Vec<_>>());
        }
        let names_groups = (has_groups || !is_large) && may_name_groups(step);
        // A trigger can move the link between two hosts, but not the links between two groups.
        let cuts_link = step.has(|effect| matches!(effect, Effect::Cut { shape: Shape::Link, .. }));
        if let Some(trigger) = step.trigger_mut().filter(|_| is_large && cuts_link) {
            trigger.aim = Aim::Named;
        }
        if step.faults().iter().any(harms_its_hosts)
            && let Some(trigger) = step.trigger_mut()
        {
            trigger.spared = trigger.spared.union(spared);
        }
        step.retain_faults(&mut |fault| {
            let spared = if harms_its_hosts(fault) { spared } else { HostSet::NONE };
            if !is_large && spared.is_empty() {
                true
            } else if names_groups {
                turn_on_groups(fault, groups, for_servers, spared)
            } else {
                fault.hosts = fault.hosts.difference(spared);
                !fault.hits_nobody()
            }
        })
    });
}

/// True if the node ids in `step` may stand for groups. False for the steps that are drawn for real hosts.
fn may_name_groups(step: &Step) -> bool {
    let is_for_hosts = |fault: &Fault| {
        let names_further_hosts = !fault.named().is_within(HostSet::all(MAX_NODES as u8));
        names_further_hosts || fault.effect == Effect::ResetConnections || fault.effect.loses_durable_data()
    };
    !step.takes_turns() && !step.faults().iter().any(is_for_hosts)
}

/// Replaces the nodes of `fault` by their `groups`, without the `spared` hosts. If that leaves the fault without hosts,
/// rotates the first `for_servers` groups and tries again. Returns false if no rotation gives it a host.
fn turn_on_groups(fault: &mut Fault, mut groups: Groups, for_servers: usize, spared: HostSet) -> bool {
    for _ in 0..for_servers {
        let mut turned = *fault;
        turned.map_hosts(&|nodes| {
            let named = nodes.iter().filter_map(|node| groups.get(node.index()));
            named.fold(HostSet::NONE, |all, group| all.union(*group)).difference(spared)
        });
        if !turned.hits_nobody() {
            *fault = turned;
            return true;
        }
        groups[..for_servers].rotate_left(1);
    }
    false
}

/// True if the fault must be kept off spared hosts. False for the faults that may hit any host, such as failed links
/// and delays of tasks and files.
pub(crate) fn harms_its_hosts(Fault { effect, .. }: &Fault) -> bool {
    let takes_time = matches!(effect, Effect::HoldTasks { .. } | Effect::DelayFiles { .. });
    effect.has_hosts()
        && !effect.closes_links()
        && !effect.loses_durable_data()
        && !takes_time
        && *effect != Effect::ResetConnections
}

/// Divides `hosts` at random into parts, which `deal` then assigns to groups. `groups` is the number of groups.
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

/// Moves all faults towards the start of the run, by a random power of two. The larger the factor, the fewer faults are
/// kept. This is for tests with scripts: the run ends with its script, and the length of the script is unknown.
pub(crate) fn hasten<Settings>(plan: &mut Plan<Settings>, choice: &mut Choice) {
    const SHORTEST_NS: u64 = 4_000_000;
    let halvings = choice.within((0, (plan.duration_ns / SHORTEST_NS).max(1).ilog2().into()));
    plan.retain_steps(&mut |step| {
        step.faults().iter().all(|fault| drawn_length_ns(fault) == 0) || choice.below(1 + halvings) == 0
    });
    plan.steps.iter_mut().for_each(|timed| timed.at_ns >>= halvings);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::Nemesis;
    use sim_engine::base::Choices;
    use sim_engine::model::plan::Action;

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
        spread(&mut plan, &roles, 0, true, choice);
        assert_eq!(plan.validate(), Ok(()));
        (sets, plan.steps)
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
        let faults: Vec<Fault> = (0..200).flat_map(|seed| faults(seed).1).map(|step| step.faults()[0]).collect();
        let struck: Vec<HostSet> = faults.iter().copied().filter(harms_its_hosts).map(|fault| fault.hosts).collect();
        assert!(servers.union(stores).iter().all(|host| struck.contains(&HostSet::only(host))));
        assert!(struck.contains(&stores) && struck.iter().any(|some| some.is_within(stores) && some.len() == 9));
        let mut cuts = Vec::new();
        faults.iter().for_each(|fault| fault.for_closed_links(all, &mut |link| cuts.push((link.from, link.to))));
        assert!(cuts.contains(&(servers, stores)));
    }
}
