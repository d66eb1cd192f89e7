//! The chain in simulated clusters. `RAFT_SIM_SEED=0x2a cargo test` runs one seed, `RAFT_SIM_SEEDS=10000` that many.
//!
//! Start with `hosts/mod.rs`, which uses `sim::Test`. This file implements `sim::Program`, which can also draw its own
//! commands and the size of the cluster.

#[path = "../../checks.rs"]
mod checks;
mod hosts;

use axum_kv::{Client, Config};
use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::program::{Node, Process, Program};
use sim::{Campaign, Choice, FaultClass, Nemesis, Scenario};

struct Chain;

#[derive(Clone, Copy, Debug)]
enum Command {
    Get { key: u64 },
    Put { key: u64, value: u64 },
}

impl Program for Chain {
    /// True for the planted bug.
    type Settings = bool;
    type Message = ();
    type Command = Command;
    type Answer = Outcome;
    type Disk = sim::fs::Drive;
    type View = ();

    const NAME: &'static str = "axum-kv";
    const USES_TOKIO: bool = true;
    const CLIENT_HOSTS: u8 = 1;

    async fn run(node: Node<Self>) -> Result<(), String> {
        let next = node.peers().find(|peer| *peer > node.id()).map(|next| format!("{next}:3000"));
        let config = Config {
            listen: "0.0.0.0:3000".into(),
            next,
            directory: "/".into(),
            replies_before_sync: *node.settings(),
        };
        axum_kv::serve(config).await.map_err(|error| error.to_string())
    }

    async fn run_client(node: Node<Self>) -> Result<(), String> {
        let client = Client::new("n1:3000", &format!("n{}:3000", node.nodes()));
        node.for_each_command(async move |command| match command {
            Command::Get { key } => Ok(Outcome::Found(client.get(key).await?.map(digest))),
            Command::Put { key, value } => client.put(key, value).await.map(|()| Outcome::Done),
        })
        .await
    }

    fn draw_command(_: &bool, client: u16, number: u32, choice: &mut Choice) -> Command {
        let key = choice.below(3);
        match choice.chance_ppm(500_000) {
            true => Command::Get { key },
            false => Command::Put { key, value: u64::from(client) * 1_000_000 + u64::from(number) },
        }
    }

    fn access(command: &Command) -> Option<Access> {
        Some(match *command {
            Command::Get { key } => Access { key, verb: Verb::Get },
            Command::Put { key, value } => Access { key, verb: Verb::Put(digest(value)) },
        })
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

fn digest(value: u64) -> Value {
    Value::of(&value.to_le_bytes())
}

fn scenario(replies_before_sync: bool) -> Scenario<Process<Chain>> {
    let mut nemesis = Nemesis { nodes: vec![(2, 1), (3, 1)], clients: (1, 3), ..Nemesis::crashes() };
    nemesis.faults.push(FaultClass::ProcessCrash);
    // The shortest and the longest timeout of the service in ns. They decide how long faults last.
    Scenario::standard("crashes", nemesis, replies_before_sync, (100_000_000, 200_000_000))
}

#[test]
fn clients_always_read_the_newest_value() {
    let report = sim::check(&scenario(false), 50);
    assert!(report.totals.operations > 1_000, "{}", report.totals.operations);
}

#[test]
fn a_reply_before_the_sync_is_found_and_shrunk() {
    checks::assert_found_and_shrunk(&scenario(true));
}

#[test]
fn another_process_has_the_same_hash() {
    checks::assert_one_hash(&scenario(false));
}

#[test]
#[ignore = "a measurement: see tests/bugs/EXAMPLES.md in the repository of the simulator"]
fn detection_rates() {
    let campaign = Campaign { seeds: 0..300, jobs: 2, fail_fast: false };
    let report = campaign.run(&scenario(true), |_| true).expect("valid plans");
    let found = report.failures.iter().filter(|(_, failure)| failure.checker == "linearizability").count();
    println!("rate: axum-kv/reply-before-sync linearizability {found} {}", report.runs);
    assert!(found > 0);
}
