//! One `Program` for all cases, so that generic code is compiled once for each runtime, and not for each case.

use std::any::Any;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex};

use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::program::{Node, Process, Program};
use sim::{Choice, Nemesis, Scenario};

pub struct Case<const TOKIO: bool>;
pub type Plain = Node<Case<false>>;
pub type Tokio = Node<Case<true>>;
pub type End = Result<(), String>;
type Body<const TOKIO: bool> = Arc<dyn Fn(Node<Case<TOKIO>>) -> Pin<Box<dyn Future<Output = End>>> + Send + Sync>;

static BODIES: Mutex<BTreeMap<String, Box<dyn Any + Send>>> = Mutex::new(BTreeMap::new());

/// Cases whose name begins with `register` get reads and writes, all others get pings.
#[derive(Clone, Debug)]
pub enum Command {
    Ping(#[allow(dead_code)] u64),
    Read,
    Write(u64),
}

impl<const TOKIO: bool> Program for Case<TOKIO> {
    type Settings = String;
    type Message = u64;
    type Command = Command;
    type Answer = Outcome;
    type Disk = Vec<u64>;
    type View = ();

    const NAME: &'static str = if TOKIO { "tokio-case" } else { "plain-case" };
    const USES_TOKIO: bool = TOKIO;
    const OPTIONS: sim::Options = sim::Options::new().ends_requests();

    async fn run(node: Node<Self>) -> End {
        let body = BODIES.lock().unwrap()[node.settings()].downcast_ref::<Body<TOKIO>>().unwrap().clone();
        body(node).await
    }

    fn draw_command(name: &String, client: u16, number: u32, choice: &mut Choice) -> Command {
        let unique = u64::from(client) << 32 | u64::from(number);
        match (name.starts_with("register"), choice.chance_ppm(500_000)) {
            (false, _) => Command::Ping(unique),
            (true, true) => Command::Read,
            (true, false) => Command::Write(unique),
        }
    }

    fn access(command: &Command) -> Option<Access> {
        match command {
            Command::Ping(_) => None,
            Command::Read => Some(Access { key: 0, verb: Verb::Get }),
            Command::Write(new) => Some(Access { key: 0, verb: Verb::Put(digest(*new)) }),
        }
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

pub fn digest(value: u64) -> Value {
    Value::of(&value.to_le_bytes())
}

/// `body` on every node, under `Nemesis::crashes()`.
pub fn case<const TOKIO: bool, F: Future<Output = End> + 'static>(
    name: &'static str,
    body: impl Fn(Node<Case<TOKIO>>) -> F + Send + Sync + 'static,
) -> Scenario<Process<Case<TOKIO>>> {
    case_under(Nemesis::crashes(), name, body)
}

pub fn case_under<const TOKIO: bool, F: Future<Output = End> + 'static>(
    nemesis: Nemesis,
    name: &'static str,
    body: impl Fn(Node<Case<TOKIO>>) -> F + Send + Sync + 'static,
) -> Scenario<Process<Case<TOKIO>>> {
    let body: Body<TOKIO> = Arc::new(move |node| Box::pin(body(node)));
    BODIES.lock().unwrap().insert(name.to_owned(), Box::new(body));
    Scenario::from_nemesis(name, nemesis, name.to_owned(), (100_000_000, 200_000_000))
}

/// The text with which `sim::check` fails. `None` if it passes.
pub fn verdict<S: sim::Subject>(scenario: &Scenario<S>, seeds: u64) -> Option<String> {
    sim::do_not_remember();
    let panic = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| sim::check(scenario, seeds))).err()?;
    Some(panic.downcast_ref::<String>().cloned().unwrap_or_default())
}

/// `sim::check` must fail, and say all of `words`. Returns what it says, in one line.
#[track_caller]
pub fn fails_with<S: sim::Subject>(scenario: &Scenario<S>, seeds: u64, words: &[&str]) -> String {
    // Where the lines of a report break depends on the length of the paths in it.
    let in_one_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let text = in_one_line(&verdict(scenario, seeds).expect("sim::check passed"));
    for word in words {
        assert!(text.contains(&in_one_line(word)), "the report does not say {word:?}");
    }
    text
}

/// Runs the calling test again in a process of its own, under `timeout`, where it calls `body`. Returns how that ended.
pub fn in_child(seconds: u32, body: impl FnOnce()) -> (Option<i32>, String) {
    if std::env::var_os("PROGRAMS_CHILD").is_some() {
        body();
        std::process::exit(77);
    }
    let test = std::thread::current().name().unwrap().to_owned();
    let mut child = std::process::Command::new("timeout");
    child.arg(seconds.to_string()).arg(std::env::current_exe().unwrap()).args([&test, "--exact", "--nocapture"]);
    let output = child
        .env("PROGRAMS_CHILD", "1")
        .env("RAFT_SIM_REMEMBER", "0")
        .env("RUST_BACKTRACE", if test.contains("backtrace") { "1" } else { "0" })
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    println!("child: {}\n{text}", output.status);
    (output.status.code(), text)
}
