//! What the operator of a run will do, and the scenario that draws it.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::{Choice, FaultClass, Nemesis, Scenario};

use super::{MS, OperatedServer, Packet};

/// The ids of servers are from 1 to this.
const MACHINES: u8 = 5;
const MAX_STEPS: usize = 7;
/// The last is longer than any timer of a server.
const PAUSES_MS: [u64; 12] = [0, 0, 0, 300, 300, 1_000, 1_000, 2_000, 2_000, 2_000, 2_000, 12_000];

/// A mistake, or a procedure of the manual. It leaves out the servers that are no members, unless it adds one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Action {
    /// Restarts these servers.
    Restart(Vec<u64>),
    /// Starts servers on copies of their directories.
    OldCopies {
        /// Which.
        servers: Vec<u64>,
        /// The copies are from the beginning of the step so many before this one.
        age: u8,
    },
    /// Starts servers on empty directories.
    LoseVolumes {
        /// Which.
        servers: Vec<u64>,
        /// They get `--join`.
        joins: bool,
    },
    /// Restores an earlier backup in the place of this server's directory.
    RestoreOnto(u64),
    /// Starts this server on its directory from another cluster with the same ids.
    Foreign(u64),
    /// Starts all servers on their current directories again.
    PutBack,
    /// Gives a server a new directory, and runs `admin replace`.
    Replace {
        /// Which.
        server: u64,
        /// It runs already before the command. Otherwise it starts afterwards.
        is_supervised: bool,
        /// It gets `--join`.
        joins: bool,
    },
    /// Starts a server with `--join`, and runs `admin add`.
    Add {
        /// Which.
        server: u64,
        /// Its peers file names no other server.
        is_alone_in_file: bool,
    },
    /// Runs `admin remove`.
    Remove(u64),
    /// Restarts this server at another address, and runs `admin move`.
    Move(u64),
    /// Restarts all servers at other addresses, with new peers files.
    MoveAll,
    /// Stops all servers, restores the best directory, and adds two servers.
    Recover,
}

/// What the operator does at one time.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// What it is about.
    pub action: Action,
    /// These servers are stopped before the action, and started after the pause.
    pub away: Vec<u64>,
    /// Servers get SIGTERM, and not SIGKILL.
    pub is_clean: bool,
    /// The time after the action.
    pub pause_ms: u64,
}

/// The settings of [`OperatedServer`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorSettings {
    /// The servers up to this id found the cluster.
    pub founders: u64,
    /// The last of them starts only after `admin found`.
    pub has_late_founder: bool,
    /// A leader gets a write after so many tenths of a second.
    pub write_every: u64,
    /// A server takes a snapshot after so many entries.
    pub snapshot_every: u64,
    /// After these, the operator repairs the cluster.
    pub steps: Vec<Step>,
}

impl OperatorSettings {
    /// Called when a node starts, because a tape may have any settings.
    pub(super) fn check(&self, nodes: u8) -> Result<(), String> {
        let is_valid = (3..=MACHINES).contains(&nodes)
            && (1..=nodes.into()).contains(&self.founders)
            && self.write_every.min(self.snapshot_every) > 0
            && self.steps.iter().all(|step| step.pause_ms <= 60_000);
        let problem =
            "the operator needs 3 to 5 nodes, 1 founder or more, intervals above 0, and pauses of up to a minute";
        is_valid.then_some(()).ok_or(problem.to_owned())
    }

    pub(super) fn simpler(&self) -> Vec<Self> {
        let changed = |change: &dyn Fn(&mut Self)| {
            let mut simpler = self.clone();
            change(&mut simpler);
            simpler
        };
        let places = || (0..MAX_STEPS).rev();
        let shorter = places().map(|place| changed(&|it| _ = (place < it.steps.len()).then(|| it.steps.remove(place))));
        let all_there = places().map(|place| changed(&|it| _ = it.steps.get_mut(place).map(|step| step.away.clear())));
        shorter.chain(all_there).chain([changed(&|it| it.has_late_founder = false)]).collect()
    }

    fn draw(nodes: u8, choice: &mut Choice) -> Self {
        let founders = u64::from(nodes.min(*choice.pick(&[1, 3, 3, 3, 3, 5])));
        // Most steps concern one server, so that they build on each other.
        let victim = choice.within((1, 3));
        let mut steps = Vec::new();
        for server in (founders + 1..=MACHINES.into()).take(*choice.pick(&[0, 1, 2])) {
            steps.push(Step::adding(server, choice.chance_ppm(500_000)));
        }
        steps.extend((0..choice.within((1, 4))).map(|_| Step::draw(founders, victim, choice)));
        // A newcomer must find servers that have moved.
        if let Some(place) = steps.iter().position(|step| step.action == Action::MoveAll) {
            let added = steps.iter().take_while(|step| matches!(step.action, Action::Add { .. })).count() as u64;
            steps.insert(place + 1, Step::adding(founders + added + 1, true));
        }
        Self {
            founders,
            has_late_founder: founders > 1 && choice.chance_ppm(200_000),
            write_every: *choice.pick(&[2, 4, 12]),
            snapshot_every: *choice.pick(&[4, 12, 1_000]),
            steps,
        }
    }
}

impl Step {
    fn adding(server: u64, is_alone_in_file: bool) -> Self {
        Self { action: Action::Add { server, is_alone_in_file }, away: Vec::new(), is_clean: true, pause_ms: 0 }
    }

    fn draw(founders: u64, victim: u64, choice: &mut Choice) -> Self {
        let all = || 1..=u64::from(MACHINES);
        let server = if choice.chance_ppm(700_000) { victim } else { choice.within((1, MACHINES.into())) };
        let servers = match choice.below(5) {
            0 => (1..=founders).collect(),
            1 | 2 => all().filter(|id| *id == server || choice.chance_ppm(500_000)).collect(),
            _ => vec![server],
        };
        let (this, that) = (choice.chance_ppm(500_000), choice.chance_ppm(700_000));
        let action = match choice.below(22) {
            0..3 => Action::Restart(servers.clone()),
            3..7 => Action::OldCopies { servers: servers.clone(), age: choice.below(3) as u8 },
            7..10 => Action::LoseVolumes { servers: servers.clone(), joins: this && !that },
            10 | 11 => Action::RestoreOnto(server),
            12 => Action::Foreign(server),
            13 | 14 => Action::PutBack,
            15 | 16 => Action::Replace { server, is_supervised: that, joins: this },
            17 => Action::Add { server: choice.within((2, MACHINES.into())), is_alone_in_file: that },
            18 => Action::Remove(server),
            19 => Action::Move(server),
            20 => Action::MoveAll,
            _ => Action::Recover,
        };
        let others = all().filter(|id| !servers.contains(id));
        // Several servers may form a majority of their own, if the others stay away for long enough.
        let away = match choice.below(if servers.len() > 1 { 2 } else { 5 }) {
            0 => others.collect(),
            1 => others.filter(|_| choice.chance_ppm(300_000)).collect(),
            _ => Vec::new(),
        };
        Self { action, away, is_clean: choice.chance_ppm(400_000), pause_ms: *choice.pick(&PAUSES_MS) }
    }
}

/// The scenario `operators`.
#[must_use]
pub fn scenario() -> Scenario<OperatedServer> {
    use FaultClass::{Crash, CrashInWrite, Isolation, OneWayPartition, Partition, Pause, SlowDisk};
    let classes = [Crash, CrashInWrite, Partition, OneWayPartition, Isolation, Pause, SlowDisk];
    let nemesis = Nemesis {
        nodes: vec![(MACHINES, 1)],
        message_kinds: Packet::KINDS.len() as u8,
        duration: (30, 80),
        clients: (0, 0),
        keeps_order: true,
        ..Nemesis::plain(&classes)
    };
    let about = "an operator follows each procedure of kvstore and makes mistakes, during crashes and partitions";
    let scenario = Scenario::new("operators", about, &classes, move |choice| {
        let nodes = nemesis.draw_nodes(choice);
        let settings = OperatorSettings::draw(nodes, choice);
        let mut plan = nemesis.draw(choice, nodes, settings, (150 * MS, 300 * MS));
        // Under all faults of the nemesis, the operator would hardly get a step done.
        let share_ppm = *choice.pick(&[20_000, 100_000, 300_000]);
        plan.steps.retain(|_| choice.chance_ppm(share_ppm));
        plan
    });
    // The operator may have all steps left when the faults end.
    scenario.with_liveness_within(Duration::from_secs(120))
}
