//! A register that saves its value only when it is asked to shut down.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::linearizability::{Access, Outcome};
use sim::program::{Node, Process, Program, Request};
use sim::signal::unix::{SignalKind, signal};
use sim::{Choice, Options, Scenario, fs};

use crate::case::{Case, Command, digest};
use crate::service::{assert_fails, calm, first_failure, service, under};

struct Register;

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Shutdown {
    AtSigterm,
    AtCtrlC,
    InDestructor,
    // These are wrong.
    OnlyAtHangup,
    ServesAfterSaving,
    Hangs,
}

/// Saves the value when it is dropped, if its flag is set.
struct Value(Option<u64>, bool);

impl Drop for Value {
    fn drop(&mut self) {
        if let Self(Some(value), true) = self {
            let _ = fs::blocking::write("value", value.to_string());
        }
    }
}

/// Serves requests until `signal` completes.
async fn serve(node: &Node<Register>, value: &mut Option<u64>, signal: impl Future) {
    let mut signal = std::pin::pin!(signal);
    loop {
        let Request { command, client } = tokio::select! {
            biased;
            _ = &mut signal => return,
            request = node.recv_request() => request,
        };
        client.answer(match command {
            Command::Write(new) => (*value = Some(new), Outcome::Done).1,
            _ => Outcome::Found(value.map(digest)),
        });
    }
}

impl Program for Register {
    type Settings = Shutdown;
    type Message = ();
    type Command = Command;
    type Answer = Outcome;
    type Disk = fs::Drive;
    type View = ();

    const NAME: &'static str = "graceful-register";
    const USES_TOKIO: bool = true;
    const OPTIONS: Options = Options::new().with_shutdowns();

    async fn run(node: Node<Self>) -> Result<(), String> {
        let shutdown = *node.settings();
        let found = fs::blocking::read_to_string("value").ok().and_then(|text| text.parse().ok());
        let mut value = Value(found, true);
        match shutdown {
            Shutdown::AtCtrlC => serve(&node, &mut value.0, sim::signal::ctrl_c()).await,
            Shutdown::OnlyAtHangup => serve(&node, &mut value.0, signal(SignalKind::hangup()).unwrap().recv()).await,
            _ => serve(&node, &mut value.0, signal(SignalKind::terminate()).unwrap().recv()).await,
        }
        let mut last = value.0;
        if shutdown == Shutdown::InDestructor {
            tokio::spawn(async move { (std::future::pending::<()>().await, drop(value)) });
            return Ok(());
        }
        drop(value);
        match shutdown {
            Shutdown::ServesAfterSaving => serve(&node, &mut last, node.sleep(Duration::from_millis(100))).await,
            Shutdown::Hangs => std::future::pending().await,
            _ => node.sleep(Duration::from_millis(100)).await,
        }
        Ok(())
    }

    fn draw_command(_: &Shutdown, client: u16, number: u32, choice: &mut Choice) -> Command {
        Case::<true>::draw_command(&"register".to_owned(), client, number, choice)
    }

    fn access(command: &Command) -> Option<Access> {
        Case::<true>::access(command)
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

fn register(shutdown: Shutdown) -> Scenario<Process<Register>> {
    Scenario::standard("shutdowns", under(&[]), shutdown, (100_000_000, 200_000_000))
}

#[test]
fn a_server_that_shuts_down_in_order_restarts_and_passes() {
    for shutdown in [Shutdown::AtSigterm, Shutdown::AtCtrlC, Shutdown::InDestructor] {
        assert!(sim::check(&register(shutdown), 20).totals.faults[sim::FaultClass::Crash] > 10, "{shutdown:?}");
    }
}

#[test]
fn mistakes_in_a_shutdown_are_found() {
    assert_fails(&register(Shutdown::OnlyAtHangup), 20, &["linearizability"]);
    assert_fails(&register(Shutdown::ServesAfterSaving), 20, &["linearizability"]);
    assert_fails(&register(Shutdown::Hangs), 20, &["liveness"]);
}

#[test]
fn no_signal_comes_unless_the_program_asks_for_shutdowns() {
    let scenario = service::<0, _>(calm(1), (), async |_| (sim::signal::ctrl_c().await?, Err("a signal".into())).1);
    assert_eq!(first_failure(&scenario.with_buggify(), 10), None);
}
