//! What a program asks for reaches the simulator in that order, and the seed decides the order of its tasks.

use std::collections::BTreeSet;
use std::time::Duration;

use sim::choices::Choices;
use sim::plan::Operation;
use sim::program::{Decided, Executor, Incoming, Node, OperatorRequest, Process, Program, Received, Request, View};
use sim::{Choice, Disk, Input, LogEntry, NodeId, NodeSet, Outputs, RequestId, Response, Setup, Subject};

/// A request that the node drops.
const DROPPED: u64 = 0;
/// A request for which the node starts three tasks at once.
const SPAWNS: u64 = 1;

/// The node answers with the time on its clock.
const TELLS_TIME: u64 = 2;
/// The node sleeps for a millisecond, writes, and answers with the time on its clock.
const SLEEPS: u64 = 3;

/// Does something with each input.
struct Scribe;

/// What the node has shown.
#[derive(Clone, Copy, Default, Debug)]
struct Page(u64);

impl View for Page {}

const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);

impl Program for Scribe {
    type Settings = ();
    type Message = u64;
    type Command = u64;
    type Answer = u64;
    type Disk = Vec<u64>;
    type View = Page;

    const NAME: &'static str = "scribe";

    async fn run(node: Node<Self>) -> Result<(), String> {
        node.show(|page| page.0 = 1);
        node.send(N2, 1);
        drop(node.write(1));
        node.show(|page| page.0 = 2);
        node.show_status("reads its mail");
        loop {
            match node.recv_any().await {
                Incoming::Message(Received { from, message, reply }) => {
                    node.send(from, message);
                    node.show(move |page| page.0 = message);
                    node.show(move |page| page.0 = message + 1);
                    reply.send(message + 1);
                }
                Incoming::Request(Request { command: DROPPED, client }) => drop(client),
                Incoming::Request(Request { command: SPAWNS, .. }) => {
                    for number in [10, 20, 30] {
                        let sender = node.clone();
                        // As a library does that has no handle.
                        Executor::current().spawn(async move { sender.send(N2, number) });
                    }
                }
                Incoming::Request(Request { command: TELLS_TIME, client }) => {
                    client.answer(node.now().as_nanos() as u64);
                }
                Incoming::Request(Request { command: SLEEPS, client }) => {
                    node.sleep(Duration::from_millis(1)).await;
                    node.write(SLEEPS).await;
                    client.answer(node.now().as_nanos() as u64);
                }
                Incoming::Request(Request { command, client }) => {
                    node.write(command).await;
                    client.answer_at(command, 100 * command);
                }
                Incoming::Operation(OperatorRequest { operator, .. }) => drop(operator),
            }
        }
    }

    fn draw_command((): &(), _: u16, _: u32, _: &mut Choice) -> u64 {
        1
    }
}

/// Writes down what a node asks for.
struct Log<P: Program> {
    asked: Vec<String>,
    sent: Vec<<Process<P> as Subject>::Message>,
}

impl<P: Program> Default for Log<P> {
    fn default() -> Self {
        Self { asked: Vec::new(), sent: Vec::new() }
    }
}

impl<P: Program> Outputs<Process<P>> for Log<P> {
    fn send(&mut self, to: NodeId, message: <Process<P> as Subject>::Message) {
        self.asked.push(format!("{to} gets {}", Process::<P>::describe(&message)));
        self.sent.push(message);
    }

    fn write(&mut self, record: <P::Disk as Disk>::Write) {
        self.asked.push(format!("writes {record:?}"));
    }

    fn show(&mut self, node: &mut Process<P>) {
        self.asked.push(format!("shows {:?}", node.view()));
    }

    fn respond(&mut self, _: RequestId, response: Response<P::Answer>) {
        self.asked.push(format!("{response:?}"));
    }

    fn give_up(&mut self, id: RequestId) {
        self.asked.push(format!("gives up {}", id.number));
    }

    fn end_operation(&mut self) {
        self.asked.push("ends the operation".to_owned());
    }

    fn exercised(&mut self, _: u8) {}

    fn refuse(&mut self, reason: String) {
        self.asked.push(reason);
    }

    fn stop(&mut self, reason: String) {
        self.asked.push(reason);
    }
}

/// A node that has started, and what it has asked for.
fn start<P: Program<Settings = ()>>(seed: u64) -> (Process<P>, Log<P>) {
    let jitter = Choices::new(seed).plan();
    let setup = Setup { node: N1, nodes: 2, members: NodeSet::all(2), now_ns: 0, settings: &(), jitter };
    let mut process = Process::start(setup, &P::Disk::default()).expect("it starts");
    let mut log = Log::default();
    process.after_start(0, &mut log);
    (process, log)
}

fn step(process: &mut Process<Scribe>, input: Input<Process<Scribe>>) -> Vec<String> {
    step_at(1, process, input)
}

fn step_at(now_ns: u64, process: &mut Process<Scribe>, input: Input<Process<Scribe>>) -> Vec<String> {
    let mut log = Log::default();
    process.step(now_ns, input, &mut log);
    log.asked
}

fn request(command: u64) -> Input<Process<Scribe>> {
    Input::Request { id: RequestId { client: 0, number: command as u32 }, command }
}

#[test]
fn a_program_shows_what_it_has_found_and_then_acts_before_any_input() {
    let (process, log) = start::<Scribe>(1);
    assert_eq!(log.asked, ["n2 gets 1", "writes 1", "shows Page(1)"]);
    assert_eq!((process.view().0, process.status().as_deref()), (2, Some("reads its mail")));
}

#[test]
fn a_client_is_answered_when_the_write_is_durable() {
    let (mut process, _) = start::<Scribe>(1);
    assert_eq!(step(&mut process, request(7)), ["writes 7"]);
    // That was the write from the start.
    assert_eq!(step(&mut process, Input::Written), [""; 0]);
    assert_eq!(step(&mut process, Input::Written), ["Done { answer: 700, index: Some(7) }"]);
}

#[test]
fn what_is_dropped_is_ended_once_and_not_by_a_crash() {
    let (mut process, _) = start::<Scribe>(1);
    assert_eq!(step(&mut process, request(0)), ["gives up 0"]);
    let operation = Operation::TransferLeadership { to: N2 };
    assert_eq!(step(&mut process, Input::Operate { operation }), ["ends the operation"]);
    // The task that has this request is dropped with the node.
    assert_eq!(step(&mut process, request(7)), ["writes 7"]);
    drop(process);
}

#[test]
fn a_message_is_judged_by_the_state_that_it_was_sent_in() {
    let (mut process, mut log) = start::<Scribe>(1);
    let message = log.sent.remove(0);
    let asked = step(&mut process, Input::Receive { from: N2, message });
    // The state that the step begins with was seen before, and the last one is seen when the step ends.
    assert_eq!(asked, ["n2 gets 1", "shows Page(2)", "shows Page(1)", "n2 gets 2"]);
    assert_eq!(process.view().0, 2);
}

#[test]
fn the_seed_decides_the_order_of_tasks_that_are_ready() {
    let order = |seed| {
        let (mut process, _) = start::<Scribe>(seed);
        step(&mut process, request(SPAWNS)).join(", ")
    };
    let orders: BTreeSet<String> = (0..100).map(order).collect();
    assert_eq!(orders.len(), 6, "{orders:?}");
    assert!((0..100).all(|seed| order(seed) == order(seed)));
}

#[test]
fn a_step_that_moves_by_nanoseconds_keeps_its_order_of_tasks() {
    for seed in 0..20 {
        let order = |now_ns| step_at(now_ns, &mut start::<Scribe>(seed).0, request(SPAWNS));
        assert_eq!(order(5_000_000), order(5_000_017));
    }
}

#[test]
fn a_timer_that_is_late_by_nanoseconds_shows_its_due_time() {
    for (fires_ns, shown_ns) in [(1_000_017, 1_000_000), (1_500_000, 1_500_000)] {
        let (mut process, _) = start::<Scribe>(1);
        step_at(0, &mut process, Input::Written);
        step_at(0, &mut process, request(SLEEPS));
        step_at(fires_ns, &mut process, Input::DeadlineReached);
        let answer = step_at(fires_ns, &mut process, Input::Written);
        assert_eq!(answer, [format!("Done {{ answer: {shown_ns}, index: None }}")]);
    }
}

#[test]
fn time_never_runs_back() {
    let (mut process, _) = start::<Scribe>(1);
    let answers = [50, 30, 60].map(|now_ns| step_at(now_ns, &mut process, request(TELLS_TIME)).concat());
    assert_eq!(answers, [50, 50, 60].map(|time| format!("Done {{ answer: {time}, index: None }}")));
}

#[test]
#[should_panic = "no task of a simulated node is running here"]
fn there_is_no_executor_outside_the_tasks_of_a_node() {
    let _ = Executor::current();
}

/// Decides what clients ask for.
struct Decider;

impl Program for Decider {
    type Settings = ();
    type Message = ();
    type Command = &'static str;
    type Answer = ();
    type Disk = ();
    type View = Decided;

    const NAME: &'static str = "decider";

    async fn run(node: Node<Self>) -> Result<(), String> {
        assert_eq!(node.decide_nothing(), 1);
        assert_eq!((node.decide(&"a"), node.decide(&"b")), (2, 3));
        std::future::pending().await
    }

    fn draw_command((): &(), _: u16, _: u32, _: &mut Choice) -> &'static str {
        "a"
    }
}

#[test]
fn decided_commands_are_shown_by_position() {
    let (process, _) = start::<Decider>(1);
    let digests = ["a", "b"].map(|command| Decider::command_digest(&command));
    assert_eq!(process.decided(1).collect::<Vec<_>>(), [LogEntry::NO_COMMAND, digests[0], digests[1]]);
    assert_eq!(process.decided(3).collect::<Vec<_>>(), [digests[1]]);
    assert!(Process::<Decider>::OPTIONS == Process::<Decider>::OPTIONS.shows_decided() && digests[0] != digests[1]);
}
