//! Links that keep their order, as connections do.

use sim::FaultClass::{
    Clog, Crash, Duplication, Isolation, Loss, OneWayPartition, Partition, Pause, SwizzleClog, UnevenLatency,
};
use sim::{
    Campaign, Choice, FaultClass, Input, Nemesis, NodeId, Outputs, Response, Scenario, Setup, Subject, run_plan,
};

use crate::harness::toy::NoDisk;

const MS: u64 = 1_000_000;

/// Numbers its messages, which are of two types by turns, and stops when a lower number arrives after a higher one.
#[derive(Clone, Debug)]
struct Counter {
    node: NodeId,
    nodes: u8,
    /// The last number sent. It starts with the time, so that a restarted server goes on above its earlier numbers.
    last: u64,
    heard: [u64; sim::subject::MAX_NODES],
    deadline_ns: u64,
}

impl Subject for Counter {
    type Settings = ();
    type Message = u64;
    type Command = u64;
    type Answer = ();
    type Disk = NoDisk;

    const NAME: &'static str = "counter";
    const MESSAGE_KINDS: &'static [&'static str] = &["even", "odd"];
    const FEATURES: &'static [&'static str] = &["gaps"];

    fn start(Setup { node, nodes, now_ns, .. }: Setup<'_, ()>, _: &NoDisk) -> Result<Self, String> {
        Ok(Self { node, nodes, last: now_ns, heard: [0; sim::subject::MAX_NODES], deadline_ns: now_ns })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Receive { from, message } => {
                let heard = std::mem::replace(&mut self.heard[usize::from(from.0)], message);
                if message <= heard {
                    out.stop(format!("{message} of {from} comes after {heard}"));
                } else if heard > 0 && message > heard + 1 {
                    out.exercised(0);
                }
            }
            Input::Request { id, .. } => out.respond(id, Response::Done { answer: (), index: None }),
            Input::DeadlineReached => {
                self.last += 1;
                self.deadline_ns = now_ns + MS;
                let others = NodeId::all(self.nodes).filter(|to| *to != self.node);
                others.for_each(|to| out.send(to, self.last));
            }
            Input::Written | Input::Operate { .. } => {}
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
    }

    fn message_kind(number: &u64) -> u8 {
        (number % 2) as u8
    }

    fn draw_command((): &(), client: u16, number: u32, _: &mut Choice) -> u64 {
        u64::from(client) << 32 | u64::from(number)
    }

    fn command_digest(command: &u64) -> u64 {
        command + 1
    }
}

fn scenario(keeps_order: bool, faults: &[FaultClass]) -> Scenario<Counter> {
    let nemesis = Nemesis { keeps_order, ..Nemesis::plain(faults) };
    Scenario::new("count", "numbers that grow", faults, move |choice| {
        let nodes = nemesis.draw_nodes(choice);
        nemesis.draw(choice, nodes, (), (20 * MS, 40 * MS))
    })
}

const OF_CONNECTIONS: &[FaultClass] =
    &[Loss, Partition, OneWayPartition, Isolation, Clog, SwizzleClog, UnevenLatency, Crash, Pause];

#[test]
fn nothing_overtakes_on_a_connection_whatever_else_goes_wrong() {
    let report = sim::check(&scenario(true, OF_CONNECTIONS), 300);
    assert!(report.totals.features.of(0) > 0, "what is lost leaves gaps");
}

#[test]
fn messages_overtake_each_other_where_there_are_no_connections() {
    let campaign = Campaign { seeds: 0..20, jobs: 1, fail_fast: false };
    let report = campaign.run(&scenario(false, OF_CONNECTIONS), |_| true).expect("plans that make sense");
    assert!(report.failures.len() > 5, "{} of 20", report.failures.len());
}

#[test]
fn a_connection_on_which_messages_come_twice_is_refused() {
    let scenario = scenario(true, &[Duplication]);
    let refused = (0..20).find_map(|seed| run_plan::<Counter>(&scenario.plan(seed), seed).err()).expect("a plan");
    assert_eq!(
        refused.to_string(),
        "plan: network.keeps_order: a message that arrives twice, or late, is out of order"
    );
}
