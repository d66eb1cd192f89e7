//! A server that keeps one value. It answers in the same step in which it writes, so it needs `Synchronous`, which
//! holds the answer back until the write is durable.

use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::{Choice, Disk, FaultClass, Input, Nemesis, Outputs, Response, Scenario, Setup, Subject};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Register(Option<Value>);

impl Disk for Register {
    type Write = Value;

    fn write(&mut self, value: &Value) {
        self.0 = Some(*value);
    }
}

impl Subject for Register {
    type Settings = ();
    type Message = ();
    /// A number that identifies the command, and the access.
    type Command = (u64, Access);
    type Answer = Outcome;
    type Disk = Self;

    const NAME: &'static str = "users-register";
    const MESSAGE_KINDS: &'static [&'static str] = &["none"];

    fn start(_: Setup<'_, ()>, disk: &Self) -> Result<Self, String> {
        Ok(*disk)
    }

    fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let Input::Request { id, command: (_, access) } = input else { return };
        let new = match access.verb {
            Verb::Put(value) => value,
            Verb::Append(more) => self.0.unwrap_or(Value::EMPTY).then(more),
            Verb::CompareAndSet { expected, new } if expected == self.0 => new,
            Verb::Get | Verb::Delete | Verb::CompareAndSet { expected: _, new: _ } => {
                return out.respond(id, Response::Done { answer: Outcome::Found(self.0), index: None });
            }
        };
        self.0 = Some(new);
        out.write(new);
        out.respond(id, Response::Done { answer: Outcome::Done, index: None });
    }

    fn deadline_ns(&self) -> Option<u64> {
        None
    }

    fn message_kind((): &()) -> u8 {
        0
    }

    fn draw_command((): &(), client: u16, number: u32, choice: &mut Choice) -> Self::Command {
        let name = 1 + (u64::from(client) << 32 | u64::from(number));
        let value = Value::of(&name.to_le_bytes());
        let verb = *choice.pick(&[Verb::Get, Verb::Put(value), Verb::Append(value)]);
        (name, Access { key: 0, verb })
    }

    fn command_digest((name, _): &Self::Command) -> u64 {
        *name
    }

    fn access((_, access): &Self::Command) -> Option<Access> {
        Some(*access)
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

/// One server, with crashes that lose writes.
pub(crate) fn scenario<S: Subject<Settings = ()>>() -> Scenario<S> {
    let nemesis = Nemesis { nodes: vec![(1, 1)], ..Nemesis::plain(&[FaultClass::Crash, FaultClass::LostWrite]) };
    Scenario::new("register", "one value through crashes", &nemesis.faults.clone(), move |choice| {
        nemesis.draw(choice, 1, (), (50_000_000, 100_000_000))
    })
}
