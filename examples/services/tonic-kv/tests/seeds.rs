//! The chain in simulated clusters. `RAFT_SIM_SEED=0x2a cargo test` runs one seed, `RAFT_SIM_SEEDS=10000` that many.

#[path = "../../checks.rs"]
mod checks;

use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::program::{Node, Process, Program};
use sim::{Campaign, Choice, FaultClass, Nemesis, Scenario};
use tonic_kv::{Client, connect};

struct Chain;

#[derive(Clone, Debug)]
enum Command {
    Get { key: u64 },
    Append { key: u64, text: String },
}

impl Program for Chain {
    /// True for the planted bug.
    type Settings = bool;
    type Message = ();
    type Command = Command;
    type Answer = Outcome;
    type Disk = sim::fs::Drive;
    type View = ();

    const NAME: &'static str = "tonic-kv";
    const USES_TOKIO: bool = true;
    const CLIENT_HOSTS: u8 = 1;

    async fn run(node: Node<Self>) -> Result<(), String> {
        let next = node.peers().find(|peer| *peer > node.id()).map(|next| format!("{next}:50051"));
        tonic_kv::serve(([0, 0, 0, 0], 50051).into(), next, "/".into()).await.map_err(|error| error.to_string())
    }

    async fn run_client(node: Node<Self>) -> Result<(), String> {
        let channel = |number| connect(&format!("n{number}:50051")).map_err(|error| error.to_string());
        let client = Client { first: channel(1)?, last: channel(node.nodes())?, retries_with_new_id: *node.settings() };
        node.for_each_command(async move |command| match command {
            Command::Get { key } => {
                let value = client.get(key).await?;
                Ok(Outcome::Found((!value.is_empty()).then(|| Value::of(value.as_bytes()))))
            }
            Command::Append { key, text } => Ok(client.append(key, text).await.map(|()| Outcome::Done)?),
        })
        .await
    }

    fn draw_command(_: &bool, client: u16, number: u32, choice: &mut Choice) -> Command {
        let key = choice.below(3);
        match choice.chance_ppm(500_000) {
            true => Command::Get { key },
            false => Command::Append { key, text: format!("{client}.{number};") },
        }
    }

    fn access(command: &Command) -> Option<Access> {
        Some(match command {
            Command::Get { key } => Access { key: *key, verb: Verb::Get },
            Command::Append { key, text } => Access { key: *key, verb: Verb::Append(Value::of(text.as_bytes())) },
        })
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

fn scenario(retries_with_new_id: bool) -> Scenario<Process<Chain>> {
    let mut nemesis = Nemesis { nodes: vec![(2, 1), (3, 1)], clients: (1, 3), ..Nemesis::crashes() };
    nemesis.faults.push(FaultClass::ProcessCrash);
    // The shortest and the longest timeout of the service in ns. They decide how long faults last.
    Scenario::standard("crashes", nemesis, retries_with_new_id, (100_000_000, 200_000_000))
}

#[test]
fn each_append_takes_effect_once() {
    let report = sim::check(&scenario(false), 30);
    assert!(report.totals.operations > 500, "{}", report.totals.operations);
}

#[test]
fn a_retry_that_applies_twice_is_found_and_shrunk() {
    checks::assert_found_and_shrunk(&scenario(true));
}

#[test]
fn another_process_has_the_same_hash() {
    checks::assert_one_hash(&scenario(false));
}

#[test]
#[ignore = "a measurement: see tests/bugs/EXAMPLES.md in the repository of the simulator"]
fn detection_rates() {
    let campaign = Campaign { seeds: 0..200, jobs: 2, fail_fast: false };
    let report = campaign.run(&scenario(true), |_| true).expect("valid plans");
    let found = report.failures.iter().filter(|(_, failure)| failure.checker == "linearizability").count();
    println!("rate: tonic-kv/retry-with-new-id linearizability {found} {}", report.runs);
    assert!(found > 0);
}
