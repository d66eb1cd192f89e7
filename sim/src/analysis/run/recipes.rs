//! The table of recipes. Each seed gets one of those that suit its subject and its base plan, by their weights.
//!
//! `sim-exec` draws from the same table. It decides itself which recipes suit real servers, and applies them.

use super::any_scenario::RunSource;
use crate::nemesis::lost_disks::LostDisks;
use crate::nemesis::short_plans::ShortPlans;
use crate::nemesis::{
    add_busy_operator, aim_at_changes, lengthen, make_burst_run, make_long_absence, make_race_run, services,
};
use sim_engine::base::{Choice, NodeSet};
use sim_engine::model::plan::{Clients, FaultClass, Recipe};
use sim_engine::simulator::subject::AnyPlan;

/// The further faults that a recipe has room for. Each variant includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Room {
    ForNothing,
    /// Preempted tasks, failing files and signals.
    InsideProcesses,
    /// Faults that wait for a fact, a write or a socket.
    ForAimedFaults,
    /// Also a last fault, which needs a cluster that has had time to recover from the others.
    ForAll,
}

struct Row {
    recipe: Recipe,
    weight: u64,
    room: Room,
    suits: fn(&RunSource, &AnyPlan) -> bool,
    apply: fn(&RunSource, &mut AnyPlan, &mut Choice),
}

/// `docs/checkers.md` has this table for users.
const TABLE: [Row; 10] = [
    Row { recipe: Recipe::Swarm, weight: 1_000, room: Room::ForAll, suits: |_, _| true, apply: |_, _, _| {} },
    Row {
        recipe: Recipe::ShortPlans,
        weight: 2_200,
        room: Room::ForAll,
        suits: |source, plan| source.short_plans(plan).is_some(),
        apply: |source, plan, choice| {
            let (shortest_ns, longest_ns) = source.timeouts_ns(plan);
            let may_hold = source.has_fault_points == Some(true) && source.holds_tasks(plan);
            if let Some(short_plans) = source.short_plans(plan) {
                short_plans.of_service(may_hold, shortest_ns, choice).add_to(plan, longest_ns, choice);
            }
        },
    },
    Row {
        recipe: Recipe::BusyOperator,
        weight: 500,
        room: Room::ForAll,
        suits: |source, plan| {
            source.tempo_ns().is_some() && source.subject.options.has_busy_operator && !plan.operations.is_empty()
        },
        apply: |source, plan, choice| {
            add_busy_operator(plan, source.timeouts_ns(plan).1, source.has_fault_points == Some(true), choice);
        },
    },
    Row {
        recipe: Recipe::ChangingMembers,
        weight: 1_000,
        // Crashes around all facts and writes would leave no leader in office for long enough.
        room: Room::InsideProcesses,
        suits: |source, _| source.tempo_ns().is_some() && source.subject.options.has_operator_host,
        apply: |source, plan, choice| aim_at_changes(plan, &source.faults, source.timeouts_ns(plan).1, choice),
    },
    Row {
        recipe: Recipe::LongAbsence,
        weight: 8,
        room: Room::InsideProcesses,
        suits: |source, plan| {
            let has_clients = !matches!(plan.clients, Clients::Closed { count: 0, .. });
            let may_lag =
                plan.recovery.is_some() && plan.groups() > 1 && source.faults.contains(&FaultClass::Partition);
            source.tempo_ns().is_some() && source.is_raft && has_clients && may_lag
        },
        apply: |source, plan, choice| make_long_absence(plan, &source.faults, source.timeouts_ns(plan).1, choice),
    },
    Row {
        recipe: Recipe::VanishingPeer,
        weight: 270,
        room: Room::InsideProcesses,
        suits: RunSource::may_have_vanishing_peer,
        apply: RunSource::add_vanishing_peer,
    },
    Row {
        recipe: Recipe::Race,
        weight: 670,
        room: Room::ForAimedFaults,
        // A plan that no nemesis has drawn keeps its network and its clients.
        suits: |source, plan| source.has_process_faults() && source.holds_tasks(plan) && source.most_clients.is_some(),
        apply: |source, plan, choice| {
            let (servers, clients) = (source.server_groups(plan), source.most_clients.unwrap_or(0));
            make_race_run(plan, servers, clients, source.timeouts_ns(plan).0, choice);
            // The run is short, so most of the sync crashes of the base plan lay after its end.
            source.add_sync_crashes(plan, choice);
        },
    },
    Row {
        recipe: Recipe::Burst,
        weight: 240,
        room: Room::ForAimedFaults,
        // A `Program` sets its own number of clients, and a script expects its requests to succeed.
        suits: |source, plan| {
            let has_workload = plan.settings.layout().is_some() && source.subject.client_hosts > 0;
            cfg!(feature = "io") && source.has_process_faults() && has_workload && !source.subject.has_scripts
        },
        apply: |source, plan, choice| {
            let held = source.holds_tasks(plan).then(|| source.server_groups(plan));
            make_burst_run(plan, held, source.timeouts_ns(plan).0, choice);
            source.add_sync_crashes(plan, choice);
        },
    },
    Row {
        recipe: Recipe::LostDisk,
        weight: 1_500,
        room: Room::ForNothing,
        suits: |source, plan| source.lost_disks(plan).is_some(),
        apply: |source, plan, choice| {
            source.lost_disks(plan).inspect(|losses| losses.add_to(plan, source.timeouts_ns(plan).1, choice));
        },
    },
    Row {
        recipe: Recipe::Dense,
        weight: 3_000,
        room: Room::ForNothing,
        suits: |_, _| false,
        apply: |_, _, _| unreachable!("only real servers have dense runs"),
    },
];

/// One of the `suited` recipes, by their weights. Takes exactly one number from `choice`.
pub fn draw_recipe(suited: &[Recipe], choice: &mut Choice) -> Recipe {
    draw_row(&Vec::from_iter(TABLE.iter().filter(|row| suited.contains(&row.recipe))), choice).recipe
}

fn draw_row<'a>(rows: &[&'a Row], choice: &mut Choice) -> &'a Row {
    let mut drawn = choice.below(rows.iter().map(|row| row.weight).sum());
    let is_drawn = |row: &&Row| drawn.checked_sub(row.weight).map(|left| drawn = left).is_none();
    rows.iter().copied().find(is_drawn).expect("some recipe suits")
}

/// The number of plans from which a long run picks one.
const LONG_CANDIDATES: u8 = 6;

impl RunSource {
    /// Chooses the recipe for `seed`, and applies it to the base `plan`.
    pub(super) fn apply_recipe(&self, plan: &mut AnyPlan, seed: u64, choice: &mut Choice) -> (Recipe, Room) {
        // Long runs are rare and costly, so they go to fixed seeds. A random draw would make their number vary.
        if self.has_long_runs() && seed % self.long_one_in == self.long_one_in - 1 {
            self.make_long_run(plan, choice);
            return (Recipe::Long, Room::ForNothing);
        }
        let rows = Vec::from_iter(TABLE.iter().filter(|row| (row.suits)(self, plan)));
        let row = if let [only] = rows[..] { only } else { draw_row(&rows, choice) };
        (row.apply)(self, plan, choice);
        // The base plan has named its own recipe.
        if row.recipe != Recipe::Swarm {
            plan.recipe = Some(row.recipe);
        }
        (row.recipe, row.room)
    }

    pub(super) fn servers(&self, plan: &AnyPlan) -> u8 {
        plan.nodes.saturating_sub(self.subject.client_hosts)
    }

    fn server_groups(&self, plan: &AnyPlan) -> NodeSet {
        NodeSet::all(plan.groups().saturating_sub(plan.client_groups(self.subject.client_hosts)))
    }

    fn short_plans(&self, plan: &AnyPlan) -> Option<ShortPlans> {
        self.tempo_ns().filter(|_| self.subject.options.has_raft_facts)?;
        ShortPlans::of(&self.faults, self.servers(plan), self.fixed)
    }

    fn lost_disks(&self, plan: &AnyPlan) -> Option<LostDisks> {
        self.tempo_ns().filter(|_| plan.nodes == plan.groups() && self.faults.iter().any(|it| it.replaces_disks()))?;
        LostDisks::of(&self.faults, self.servers(plan), self.fixed)
    }

    fn may_have_vanishing_peer(&self, plan: &AnyPlan) -> bool {
        let may_crash = self.faults.contains(&FaultClass::Crash);
        self.has_process_faults() && self.subject.uses_tcp && may_crash && plan.groups() > 1
    }

    fn add_vanishing_peer(&self, plan: &mut AnyPlan, choice: &mut Choice) {
        let client_groups = plan.client_groups(self.subject.client_hosts);
        services::add_vanishing_peer(plan, client_groups, self.timeouts_ns(plan).1, choice);
    }

    /// Makes `plan` that of a long run: the best of itself and a few further draws, made longer. Bounded settings rank
    /// first, then the cluster size closest to three servers, since more cost time. If no candidate has bounded
    /// settings, the plan keeps its length. Settings are bounded if the subject promises that its memory and disk level
    /// off under them, as with compaction. A long run checks that.
    fn make_long_run(&self, plan: &mut AnyPlan, choice: &mut Choice) {
        let rank = |plan: &AnyPlan| (!plan.settings.is_bounded(), plan.nodes.abs_diff(3 + self.subject.client_hosts));
        for _ in 1..LONG_CANDIDATES {
            let other = self.usual_plan(choice);
            if rank(&other) < rank(plan) {
                *plan = other;
            }
        }
        if plan.settings.is_bounded() {
            let timeouts_ns = self.timeout_ns.or(plan.recovery.as_ref().map(|heal| heal.election_timeout_ns));
            let timeout_ns = timeouts_ns.map_or(plan.duration_ns / 10, |(_, longest_ns)| longest_ns);
            lengthen(plan, timeout_ns, &self.faults, self.subject.has_compound_writes, choice);
            plan.recipe = Some(Recipe::Long);
            // Make all knobs small. A threshold that the run never reaches, such as that of compaction, would look like
            // a leak.
            if self.is_standard && self.has_fault_points == Some(true) {
                plan.small_knobs = u64::MAX;
            }
        }
        if self.may_have_vanishing_peer(plan) && choice.chance_ppm(333_333) {
            self.add_vanishing_peer(plan, choice);
        }
    }
}
