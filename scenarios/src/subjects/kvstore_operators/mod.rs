//! The subject `kvstore-operators`: kvstore's servers under a supervisor, and an operator who follows the manual and
//! makes mistakes. It tests the two promises of [`kvstore_core::gate`], where Raft's own rules no longer hold.
//!
//! | File | Its job |
//! |---|---|
//! | `plans.rs` | what the operator will do, and the scenario |
//! | `operator.rs` | does that, step by step |
//! | `site.rs` | all directories and machines, which the nodes of a run share |
//! | `promises.rs` | what has really happened, and the checkers |
//! | `process/`, `wire.rs` | one server, and its connections |

mod operator;
mod plans;
mod process;
mod promises;
mod site;
mod wire;

use std::collections::VecDeque;

use sim::checkers::About;
use sim::subject::Condition;
use sim::subject::servers::with_shared;
use sim::{Choice, Input, NoClients, NodeId, Outputs, Setup, Subject};

pub use self::plans::{Action, OperatorSettings, Step, scenario};
use self::process::{Context, Process, Write};
use self::site::Site;
pub use self::wire::Packet;

const MS: u64 = 1_000_000;
/// The supervisor and the operator look at a machine this often.
const TICK_NS: u64 = 100 * MS;

/// A machine with a supervisor. Its server has the id of the node, from 1.
#[derive(Debug)]
pub struct OperatedServer {
    id: u64,
    process: Option<Box<Process>>,
    /// The writes under way. `None` if their process has ended.
    writes: VecDeque<Option<Write>>,
    /// `None` once the operator has finished.
    tick_ns: Option<u64>,
    choice: Choice,
    /// What the operator has last begun on this machine, or waits for at the end.
    remark: String,
}

impl OperatedServer {
    /// What `raft-sim list` says of the subject.
    pub const ABOUT: &'static str =
        "that server under a supervisor, with an operator who loses, copies, restores and moves its directories";

    /// Lets the operator go on, and starts or stops the server as the operator wants.
    fn tick(&mut self, context: &mut Context<'_, impl Outputs<Self>>) {
        if let Some(remark) = context.site.operate(context.now_ns) {
            self.remark = remark;
        }
        self.tick_ns = (!context.site.is_finished()).then_some(context.now_ns + TICK_NS);
        let machine = context.site.machine(self.id);
        let (is_wanted, starts) = (machine.is_enabled && self.tick_ns.is_some(), machine.starts);
        let is_clean = machine.stops_cleanly;
        match &mut self.process {
            Some(process) if is_wanted && process.starts == starts => process.tick(context),
            Some(_) => self.end(context, is_clean),
            None => {}
        }
        if self.process.is_none() && is_wanted {
            self.process = Process::start(self.id, context, &mut self.choice);
        }
    }

    fn end(&mut self, context: &mut Context<'_, impl Outputs<Self>>, is_clean: bool) {
        if let Some(process) = self.process.take() {
            process.end(context, is_clean);
            context.writes.iter_mut().for_each(|write| *write = None);
        }
    }
}

impl Subject for OperatedServer {
    type Settings = OperatorSettings;
    type Message = Packet;
    type Command = NoClients;
    type Answer = NoClients;
    /// It only times the writes. The site has their content, since directories move.
    type Disk = ();

    const NAME: &'static str = "kvstore-operators";
    const MESSAGE_KINDS: &'static [&'static str] = Packet::KINDS;
    const CHECKERS: &'static [About] = promises::ALL;
    const FEATURES: &'static [&'static str] = &super::names::<{ promises::GOALS.len() }>(promises::GOALS);
    const OPTIONS: sim::Options = sim::Options::new().defining(promises::GOALS);

    /// No lockout: each procedure ends, and a majority on its current directories serves after each step.
    const EVENTUALLY: Option<Condition<Self>> = Some(|_| with_shared(|site: &mut Site| site.check_finished()));

    fn start(setup: Setup<'_, OperatorSettings>, (): &()) -> Result<Self, String> {
        let id = u64::from(setup.node.0) + 1;
        setup.settings.check(setup.nodes)?;
        with_shared(|site: &mut Site| {
            site.prepare(setup.settings, setup.nodes);
            site.boot(id);
        });
        let (process, writes, remark) = Default::default();
        Ok(Self { id, process, writes, tick_ns: Some(setup.now_ns + id * MS), choice: setup.jitter, remark })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let mut writes = std::mem::take(&mut self.writes);
        with_shared(|site: &mut Site| {
            let context = &mut Context { site, now_ns, writes: &mut writes, out };
            match (input, &mut self.process) {
                (Input::Receive { from, message }, Some(process)) => process.receive(from, message, context),
                (Input::Receive { from, message }, None) => message.bounce(from, context.out),
                (Input::Written, process) => {
                    if let (Some(Some(write)), Some(process)) = (context.writes.pop_front(), process) {
                        process.complete(write, context);
                    }
                }
                (Input::DeadlineReached, _) if self.tick_ns.is_some_and(|at_ns| at_ns <= now_ns) => self.tick(context),
                _ => {}
            }
            if self.process.as_mut().is_some_and(|process| !process.flush(context)) {
                self.end(context, true);
            }
        });
        self.writes = writes;
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.process.as_ref().map(|process| process.deadline_ns()).into_iter().chain(self.tick_ns).min()
    }

    fn message_kind(message: &Packet) -> u8 {
        message.kind()
    }

    fn describe(message: &Packet) -> String {
        message.to_string()
    }

    fn status(&self) -> Option<String> {
        let server = self.process.as_ref().map_or("no server".to_owned(), ToString::to_string);
        Some(if self.remark.is_empty() { server } else { format!("{server}; operator: {}", self.remark) })
    }

    fn simpler_settings(settings: &OperatorSettings) -> Vec<OperatorSettings> {
        settings.simpler()
    }
}

/// The node that runs server `id`.
fn node_of(id: u64) -> NodeId {
    NodeId(id as u8 - 1)
}
