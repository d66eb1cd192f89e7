//! Plans far beyond real use are refused, and large ones that users bring are not.

use sim::engine::Pct;
use sim::faults::{Effect, Fault, Step};
use sim::tape::{Decision, Decisions, Otherwise, Request, Tape};
use sim::{Clients, Engine, Nemesis, NodeSet, Plan, Scenario, run_plan, run_seed};

use crate::harness::toy::{Habit, Toy};
use crate::harness::{MS, plan};

fn changed(change: impl FnOnce(&mut Plan<u8>)) -> Plan<u8> {
    let mut plan = plan(Habit::Chats);
    change(&mut plan);
    plan
}

fn clients(count: u16) -> Clients {
    Clients::Closed { count, think_ns: (10 * MS, 20 * MS), timeout_ns: 50 * MS }
}

fn faults(count: u64) -> Vec<Step> {
    (0..count)
        .map(|number| Step::at(number * MS, Fault::new(NodeSet(1), Effect::Partition { peers: None }, 1)))
        .collect()
}

#[test]
fn huge_plans_are_refused_with_their_field() {
    for (plan, field) in [
        (changed(|plan| plan.clients = clients(u16::MAX)), "clients.count"),
        (changed(|plan| plan.clients = Clients::Open { every_ns: 1 }), "clients.every_ns"),
        (changed(|plan| plan.steps = faults(100_001)), "steps"),
        (changed(|plan| plan.engine = Engine::Pct(Pct { depth: 3, events: u64::MAX })), "engine"),
        (changed(|plan| plan.clock_drift_ppm[0] = i32::MIN), "clock_drift_ppm"),
        (changed(|plan| plan.duration_ns = 1_000_000_000_000_000), "length"),
    ] {
        assert_eq!(run_plan::<Toy>(&plan, 1).expect_err("it is too large").field, field);
    }
}

#[test]
fn many_faults_or_clients_are_no_runaway() {
    for plan in [
        changed(|plan| (plan.steps, plan.duration_ns) = (faults(15_000), 15_000 * MS)),
        changed(|plan| (plan.clients, plan.duration_ns) = (clients(5_000), 100 * MS)),
    ] {
        assert_eq!(run_plan::<Toy>(&plan, 1).expect("a plan").failure, None);
    }
}

#[test]
fn the_requests_of_a_burst_are_no_runaway() {
    let run = |has_burst: bool| {
        let mut plan = changed(|plan| {
            plan.clear_faults();
            plan.clients = Clients::Closed { count: 20, think_ns: (100 * MS, 200 * MS), timeout_ns: 1_000 * MS };
            (plan.network.latency_ns, plan.network.loss_ppm, plan.duration_ns) = ((1_000, 2_000), 0, 60 * MS);
        });
        if has_burst {
            plan.add_burst(10 * MS, 40 * MS, 10_000);
        }
        run_plan::<Toy>(&Plan { settings: Habit::Answers.settings(), ..plan }, 1).expect("a plan")
    };
    let busy = run(true);
    assert_eq!(busy.failure, None);
    assert!(busy.totals.events > 50_000 && run(false).totals.events < 1_000, "{}", busy.totals.events);
}

#[test]
fn a_huge_nemesis_is_refused_with_and_without_its_own_scenario() {
    let usual = (150 * MS, 300 * MS);
    for (nemesis, timeout_ns) in [
        (Nemesis { clients: (65_536, 65_536), open_ppm: 0, ..Nemesis::raft() }, usual),
        (Nemesis { duration: (u64::MAX, u64::MAX), ..Nemesis::raft() }, usual),
        (Nemesis { duration: (10_000_000, 10_000_000), ..Nemesis::raft() }, usual),
        (Nemesis::raft(), (1 << 62, 1 << 63)),
    ] {
        let settings = Habit::Chats.settings();
        let ready_made = Scenario::<Toy>::from_nemesis("huge", nemesis.clone(), settings, timeout_ns);
        let own = Scenario::<Toy>::new("huge", "", &[], move |choice| nemesis.draw(choice, 3, settings, timeout_ns));
        assert!(run_seed(&ready_made, 1).is_err() && run_seed(&own, 1).is_err(), "{timeout_ns:?}");
    }
}

#[test]
fn a_tape_may_last_for_a_month_if_little_happens_but_not_count_billions_of_requests() {
    let plan = changed(|plan| plan.duration_ns = 30 * 86_400_000 * MS);
    let decisions = Decisions { otherwise: Otherwise::Nothing, ..Decisions::default() };
    let mut tape = Tape { scenario: "toy".into(), seed: 1, expects: "clean".into(), plan, decisions };
    let stored = Tape::read::<Toy>(&tape.write::<Toy>()).expect("a month is allowed");
    assert_eq!(sim::run::run_tape::<Toy>(&stored).expect("a valid plan").failure, None);
    tape.decisions.values.insert(Decision::Asks(Request { client: 0, number: u32::MAX - 1, attempt: 0 }), 1);
    let problem = Tape::read::<Toy>(&tape.write::<Toy>()).expect_err("each would be drawn").to_string();
    assert!(problem.contains("4294967295 requests"), "{problem}");
}

/// Wakes once in each millisecond.
struct Ticker(u64);

impl sim::Subject for Ticker {
    type Settings = ();
    type Message = ();
    type Command = u32;
    type Answer = ();
    type Disk = ();

    const NAME: &'static str = "ticker";

    fn start(_: sim::Setup<'_, ()>, (): &()) -> Result<Self, String> {
        Ok(Self(0))
    }

    fn step(&mut self, _: u64, input: sim::Input<Self>, _: &mut impl sim::Outputs<Self>) {
        self.0 += u64::from(matches!(input, sim::Input::DeadlineReached)) * 1_000_000;
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.0)
    }

    fn draw_command((): &(), _: u16, number: u32, _: &mut sim::Choice) -> u32 {
        number
    }
}

#[test]
fn deadlines_that_all_fall_on_the_instants_of_requests_are_no_stuck_timer() {
    let mut plan = crate::harness::healed::plan(1, (), &[]);
    (plan.recovery, plan.network) =
        (None, sim::Network { latency_ns: (1_000_000, 1_000_000), ..sim::Network::default() });
    plan.clients = Clients::Stream { every_ns: 1_000_000, timeout_ns: 10_000_000 };
    assert_eq!(run_plan::<Ticker>(&plan, 1).expect("a plan").failure, None);
}
