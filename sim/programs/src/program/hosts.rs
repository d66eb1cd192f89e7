//! The [`Program`] behind a `Test`: each node runs the code that the test has given for it.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use super::map_requests::{self as map, MapAnswer, MapCommand};
use super::operator::{Change, operate};
use super::script::{Error, Faults, hosts_are_idle, may_go_on};
use super::{Condition, Node, Program, View};
use crate::program::io::drive::Drive;
use sim_engine::base::Choice;
use sim_engine::histories::linearizability::{Access, Outcome};
use sim_engine::histories::workload::{Call, Reply, Workload};
use sim_engine::simulator::context::{Order, RunContext};
use sim_engine::simulator::subject::{Options, System};

/// One check of a condition may take so many of the longest timeouts. The condition must stay true for more than twice as long.
pub(super) const TIMEOUTS_IN_CHECK: u32 = 10;

pub(crate) type Started<'a, T> = Pin<Box<dyn Future<Output = Result<T, Error>> + 'a>>;

/// Starts the code of a user, which borrows from this value.
pub trait Start<Argument>: Send + Sync {
    fn start(&self, argument: Argument) -> Started<'_, ()>;
}

impl<Argument: 'static, F: AsyncFn(Argument) -> Result<(), Error> + Send + Sync> Start<Argument> for F {
    fn start(&self, argument: Argument) -> Started<'_, ()> {
        Box::pin(self(argument))
    }
}

/// What one node runs.
#[derive(Clone)]
pub enum Code {
    /// With its number in its role.
    Host(Arc<dyn Start<u8>>, u8),
    Client(Arc<dyn Start<Faults>>),
    /// With the time between two checks.
    Condition(Arc<dyn Start<()>>, Duration),
    /// With the role whose members it changes, and the longest timeout.
    Operator(Arc<dyn Start<Change>>, String, Duration),
    Workload(Arc<dyn Start<Node<System>>>),
}

/// With the call that has added it to the test.
pub type AddedCode = (Code, &'static std::panic::Location<'static>);

/// Why the condition of a host does not hold.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Problem(pub(super) Option<String>);

impl View for Problem {}

/// A command or an answer. `Plain` belongs to the default puts and gets, and `OfWorkload` to a [`Workload`].
#[derive(Clone)]
#[non_exhaustive]
pub enum Either<Plain, OfWorkload> {
    Plain(Plain),
    OfWorkload(OfWorkload),
}

impl<Plain: fmt::Debug, OfWorkload: fmt::Debug> fmt::Debug for Either<Plain, OfWorkload> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Plain(value) => value.fmt(f),
            Self::OfWorkload(value) => value.fmt(f),
        }
    }
}

impl Program for System {
    type Settings = Self;
    type Message = ();
    type Command = Either<MapCommand, Call>;
    type Answer = Either<MapAnswer, Reply>;
    type Disk = Drive;
    type View = Problem;

    const NAME: &'static str = "test";
    const USES_TOKIO: bool = true;
    const USES_TCP: bool = true;
    const OPTIONS: Options = {
        let mut options = Options::new().ends_requests();
        options.may_end = true;
        options
    };
    // Each test says which workload it has, if any.
    const WORKLOAD: Option<Workload<Self::Command, Self::Answer>> = Some(Workload::register().within(
        Either::OfWorkload,
        |command| if let Either::OfWorkload(call) = command { Some(call) } else { None },
        |answer| if let Either::OfWorkload(reply) = answer { Some(reply.clone()) } else { None },
    ));
    const EVENTUALLY: Option<Condition<Self>> = Some(|cluster| {
        let problem = cluster.running().find_map(|(node, problem)| Some(format!("{node}: {}", problem.0.as_ref()?)));
        problem.map_or(Ok(()), Err)
    });

    async fn run(node: Node<Self>) -> Result<(), String> {
        let system = node.settings().clone();
        let all: &Vec<AddedCode> = system.0.code.0.downcast_ref().expect("a test has made the system");
        let (code, added_at) = &all[node.id().index()];
        node.executor().waits().added_at.set((!matches!(code, Code::Workload(_))).then_some(*added_at));
        node.executor().system().get_or_init(|| system.clone());
        match code {
            _ if RunContext::process(node.id()).is_stopped => Ok(()),
            Code::Host(host, number) => host.start(*number).await.map_err(Error::report_of_host),
            Code::Client(script) => {
                hosts_are_idle().await;
                script.start(Faults(system.clone())).await.map_err(|error| error.report())?;
                RunContext::order(Order::Ends(node.id()));
                Ok(())
            }
            Code::Condition(condition, timeout) => watch(&node, &**condition, *timeout).await,
            Code::Operator(change, role, timeout) => {
                operate(&node, role, &**change, *timeout).await;
                Ok(())
            }
            Code::Workload(workload) => workload.start(node.clone()).await.map_err(|error| error.text),
        }
    }

    fn draw_command(_: &Self, client: u16, number: u32, choice: &mut Choice) -> Self::Command {
        Either::Plain(map::draw_command(client, number, choice))
    }

    fn access(command: &Self::Command) -> Option<Access> {
        if let Either::Plain(command) = command { Some(map::access(*command)) } else { None }
    }

    fn outcome(answer: &Self::Answer) -> Option<Outcome> {
        if let Either::Plain(answer) = answer { Some(map::outcome(answer)) } else { None }
    }

    /// A test has no trait in which it could show more.
    fn name_in_hints(_: &str) -> Option<String> {
        None
    }
}

/// Checks `condition` again and again, once the faults have ended.
async fn watch(node: &Node<System>, condition: &dyn Start<()>, timeout: Duration) -> Result<(), String> {
    node.show(|shown| shown.0 = Some("its first check has not ended".to_owned()));
    may_go_on().await;
    let limit = TIMEOUTS_IN_CHECK * timeout;
    loop {
        let problem = match node.timeout(limit, condition.start(())).await {
            Ok(result) => result.err().map(|error| error.text),
            Err(_) => Some(format!("its check does not end within {limit:?}, which is ten times `Test::timeout`")),
        };
        node.show(|shown| shown.0 = problem);
        node.sleep(timeout).await;
    }
}
