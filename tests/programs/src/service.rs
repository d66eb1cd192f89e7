//! One `Program` for all cases with sockets and files: a register, with one client host.

use std::collections::BTreeMap;
use std::error::Error;
use std::pin::Pin;
use std::sync::{Arc, Mutex};

use sim::linearizability::{Access, Outcome};
use sim::program::{Node, Process, Program};
use sim::run::Failure;
use sim::{Campaign, Choice, Nemesis, NodeId, Scenario};

use crate::case::{Case, Command};

/// With `HOSTS` client hosts.
pub struct Service<const HOSTS: u8>;
pub type End = Result<(), Box<dyn Error + Send + Sync>>;
type Body<const HOSTS: u8> = Arc<dyn Fn(Node<Service<HOSTS>>) -> Pin<Box<dyn Future<Output = End>>> + Send + Sync>;

static BODIES: Mutex<BTreeMap<String, Box<dyn std::any::Any + Send>>> = Mutex::new(BTreeMap::new());

impl<const HOSTS: u8> Program for Service<HOSTS> {
    type Settings = String;
    type Message = ();
    type Command = Command;
    type Answer = Outcome;
    type Disk = sim::fs::Drive;
    type View = ();

    const NAME: &'static str = "service";
    const USES_TOKIO: bool = true;
    const USES_TCP: bool = true;
    const CLIENT_HOSTS: u8 = HOSTS;
    const OPTIONS: sim::Options = sim::Options::new().with_invariant();

    async fn run(node: Node<Self>) -> Result<(), String> {
        let body = BODIES.lock().unwrap()[node.settings()].downcast_ref::<Body<HOSTS>>().unwrap().clone();
        body(node).await.map_err(|error| error.to_string())?;
        std::future::pending().await
    }

    async fn run_client(node: Node<Self>) -> Result<(), String> {
        Self::run(node).await
    }

    fn node_of_host(name: &str) -> Option<NodeId> {
        (name == "primary.example").then_some(NodeId(0))
    }

    fn invariant(_: &[Option<&()>], disks: &[Self::Disk]) -> Result<(), String> {
        match disks.iter().find_map(|disk| disk.read("forbidden")) {
            Some(text) => Err(format!("a server has the forbidden file, with {}", String::from_utf8_lossy(&text))),
            None => Ok(()),
        }
    }

    fn draw_command(_: &String, client: u16, number: u32, choice: &mut Choice) -> Command {
        Case::<true>::draw_command(&"register".to_owned(), client, number, choice)
    }

    fn access(command: &Command) -> Option<Access> {
        Case::<true>::access(command)
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

/// `body` on every node. The scenario is named after the test, and `variant`.
pub fn service<const HOSTS: u8, F: Future<Output = End> + 'static>(
    nemesis: Nemesis,
    variant: impl std::fmt::Debug,
    body: impl Fn(Node<Service<HOSTS>>) -> F + Send + Sync + 'static,
) -> Scenario<Process<Service<HOSTS>>> {
    let body: Body<HOSTS> = Arc::new(move |node| Box::pin(body(node)));
    let name = format!("{} {variant:?}", std::thread::current().name().unwrap());
    BODIES.lock().unwrap().insert(name.clone(), Box::new(body));
    Scenario::from_nemesis("case", nemesis, name, (100_000_000, 200_000_000))
}

/// Like [`service`], with all checks and faults of a standard scenario.
pub fn standard<const HOSTS: u8, F: Future<Output = End> + 'static>(
    nemesis: Nemesis,
    variant: impl std::fmt::Debug,
    body: impl Fn(Node<Service<HOSTS>>) -> F + Send + Sync + 'static,
) -> Scenario<Process<Service<HOSTS>>> {
    service(nemesis, variant, body).with_liveness().with_buggify()
}

/// One server and a few clients, with these faults in each run.
pub fn under(faults: &[sim::FaultClass]) -> Nemesis {
    Nemesis { faults: faults.to_vec(), about: faults.to_vec(), clients: (2, 3), duration: (10, 15), ..calm(1) }
}

/// So many servers, without faults and without clients.
pub fn calm(nodes: u8) -> Nemesis {
    Nemesis { nodes: vec![(nodes, 1)], clients: (0, 0), ..Nemesis::plain(&[]) }
}

pub fn first_failure<S: sim::Subject>(scenario: &Scenario<S>, seeds: u64) -> Option<Failure> {
    let mut report = Campaign { seeds: 0..seeds, jobs: 1, fail_fast: true }.run(scenario, |_| true).unwrap();
    report.failures.pop().map(|(_, failure)| failure)
}

/// Some seed must fail, and its checker or its text must have all of `words`.
#[track_caller]
pub fn assert_fails<S: sim::Subject>(scenario: &Scenario<S>, seeds: u64, words: &[&str]) {
    let failure = first_failure(scenario, seeds).expect("all seeds pass");
    let text = format!("{}: {}", failure.checker, failure.detail);
    assert!(words.iter().all(|word| text.contains(word)), "{text}");
}

/// What `script` returns on a single node, for each of some seeds.
pub fn transcripts<F: Future<Output = Vec<String>> + 'static>(script: fn() -> F) -> Vec<Vec<String>> {
    let all = Arc::new(Mutex::new(Vec::new()));
    let kept = Arc::clone(&all);
    let scenario = service::<0, _>(calm(1), (), move |_| {
        let kept = Arc::clone(&kept);
        async move {
            let lines = script().await;
            kept.lock().unwrap().push(lines);
            Ok(())
        }
    });
    assert_eq!(first_failure(&scenario, 8), None);
    let all = all.lock().unwrap().clone();
    assert!(all.len() >= 8, "the script does not end");
    all
}

/// Adds an expression with its value to `lines`. Of an error, only the kind counts.
macro_rules! note {
    ($lines:ident, $result:expr) => {
        $lines.push(format!("{} = {:?}", stringify!($result), $result.map_err(|error: std::io::Error| error.kind())))
    };
}

pub(crate) use note;
