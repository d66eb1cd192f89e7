//! A kind of command that stalls is found, however the type of commands wraps it.

use std::fmt;

use serde::{Deserialize, Serialize};
use sim::{Choice, Input, Nemesis, Outputs, Response, Scenario, Setup, Subject};

use super::{TIMEOUTS_NS, campaign, fails_with};

/// `Debug` texts, in which `OP` stands for the operation and `ID` for a unique number.
const SHAPES: [&str; 8] = [
    "Request { id: abcID-defID-fedID, op: OP }",
    "abcID OP",
    "Request(\"POST /OP/ID\")",
    "Request(OP(ID))",
    "Request { note: Some(\"a\\\"ID\"), key: \"kID\", op: OP }",
    "(ID, [OP])",
    "\"OP ID\"",
    "Request { op: \"OP\", id: ID }",
];
/// Only `command_kind` tells these apart.
const DECLARED: &str = "[ID]";

#[derive(Clone)]
struct Command {
    shape: String,
    operation: &'static str,
    id: u64,
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.shape.replace("OP", self.operation).replace("ID", &self.id.to_string()))
    }
}

/// What the server does with an audit.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Server {
    Answers,
    Ignores,
    Refuses,
}

impl Subject for Server {
    type Settings = (Self, String);
    type Message = ();
    type Command = Command;
    type Answer = ();
    type Disk = ();

    const NAME: &'static str = "bank";

    fn start(setup: Setup<'_, Self::Settings>, (): &()) -> Result<Self, String> {
        Ok(setup.settings.0)
    }

    fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let Input::Request { id, command } = input else { return };
        match (self, command.operation) {
            (Self::Ignores, "Audit") => {}
            (Self::Refuses, "Audit") => out.respond(id, Response::NoEffect),
            _ => out.respond(id, Response::Done { answer: (), index: None }),
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        None
    }

    fn draw_command((_, shape): &Self::Settings, client: u16, number: u32, choice: &mut Choice) -> Command {
        let operation = if choice.below(10) == 0 { "Audit" } else { "Deposit" };
        Command { shape: shape.clone(), operation, id: u64::from(client) << 32 | u64::from(number) }
    }

    fn command_kind(command: &Command) -> Option<&'static str> {
        (command.shape == DECLARED).then_some(command.operation)
    }
}

fn scenario(server: Server, shape: &str) -> Scenario<Server> {
    let nemesis = Nemesis { duration: (10, 10), clients: (3, 3), ..Nemesis::plain(&[]) };
    Scenario::standard("bank", nemesis, (server, shape.to_owned()), TIMEOUTS_NS)
}

#[test]
fn a_stalled_operation_is_found_inside_any_wrapper() {
    for shape in SHAPES.into_iter().chain([DECLARED]) {
        assert_eq!(campaign(&scenario(Server::Ignores, shape), 2).failures.len(), 1, "{shape}");
        assert_eq!(campaign(&scenario(Server::Answers, shape), 2).totals.recoveries, 2, "{shape}");
    }
}

#[test]
fn only_a_declared_kind_must_not_be_refused_for_good() {
    assert_eq!(campaign(&scenario(Server::Refuses, SHAPES[0]), 3).failures, []);
    fails_with(&scenario(Server::Refuses, DECLARED), &["refuse one kind"]);
}
