//! A small protocol that is not Raft, with its rules, its faults and a test: `cargo run --release -p sim --example
//! token_ring`.
//!
//! It is mutual exclusion by a token (Le Lann, 1977). Only the node that has the token serves clients, and it passes
//! the token on to the next node in a ring. Each time, the token gets the next number, so that a node can tell late
//! copies of a message from new ones.
//! 1. *State*: [`Node`] is one running node. [`Hand`] is its [`Disk`], all that it still has after a crash.
//! 2. *Steps*: [`Subject::step`] handles messages, deadlines and finished writes one by one, and calls [`Outputs`] to
//!    send and write.
//! 3. *The invariant*: after every event, at most one node of the cluster has the token.
//! 4. *A scenario*: a [`Nemesis`] draws a cluster and its faults from each seed, and [`sim::check`] runs seeds in a
//!    test.
//!
//! `Node<true>` has a bug: it passes the token on before its disk has stored that. Within a few seeds, a crash comes in
//! between.

use sim::FaultClass::{Crash, CrashInWrite, Duplication, Loss, LostWrite, Partition, Pause, StaleReplay};
use sim::{
    Campaign, CampaignReport, Choice, Disk, Input, Nemesis, NodeId, Outputs, Response, Scenario, Setup, Subject,
};

const TIMEOUT_NS: u64 = 200_000_000;

/// The highest number of the token that a node has seen, and whether the node still has the token.
#[derive(Clone, Copy, Default, Debug)]
struct Hand {
    number: u64,
    holds: bool,
}

impl Disk for Hand {
    type Write = Self;

    fn write(&mut self, write: &Self) {
        *self = *write;
    }
}

#[derive(Clone, Debug)]
struct Token(u64);

struct Node<const HASTY: bool> {
    next: NodeId,
    hand: Hand,
    writes_under_way: u32,
    deadline_ns: u64,
}

impl<const HASTY: bool> Node<HASTY> {
    fn set(&mut self, hand: Hand, out: &mut impl Outputs<Self>) {
        self.hand = hand;
        self.writes_under_way += 1;
        out.write(hand);
    }

    /// Sends the token that this node had last to the next node. This is repeated, since messages are lost. A node that
    /// has seen the number ignores it.
    fn pass(&self, out: &mut impl Outputs<Self>) {
        if self.hand.number > 0 && !self.hand.holds && (HASTY || self.writes_under_way == 0) {
            out.send(self.next, Token(self.hand.number + 1));
        }
    }
}

impl<const HASTY: bool> Subject for Node<HASTY> {
    type Settings = ();
    type Message = Token;
    type Command = u64;
    type Answer = u64;
    type Disk = Hand;

    const NAME: &'static str = "token-ring";
    const MESSAGE_KINDS: &'static [&'static str] = &["Token"];
    const FEATURES: &'static [&'static str] = &["passed"];
    const OPTIONS: sim::Options = sim::Options::new().with_invariant();

    /// The disk of a node that is down says whether the node will have the token.
    fn invariant(nodes: &[Option<&Self>], disks: &[Hand]) -> Result<(), String> {
        let hands = nodes.iter().zip(disks).map(|(node, disk)| node.map_or(*disk, |node| node.hand));
        let mut holders = (0..).map(NodeId).zip(hands).filter(|(_, hand)| hand.holds);
        match (holders.next(), holders.next()) {
            (Some((one, Hand { number, .. })), Some((other, Hand { number: later, .. }))) => {
                Err(format!("{one} holds token {number}, and {other} holds token {later}"))
            }
            _ => Ok(()),
        }
    }

    fn start(setup: Setup<'_, ()>, disk: &Hand) -> Result<Self, String> {
        let Setup { node, nodes, now_ns, .. } = setup;
        // At the beginning, the first node has the token.
        let hand = if node == NodeId(0) && disk.number == 0 { Hand { number: 1, holds: true } } else { *disk };
        Ok(Self { next: NodeId((node.0 + 1) % nodes), hand, writes_under_way: 0, deadline_ns: now_ns + TIMEOUT_NS })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Receive { message: Token(number), .. } if number > self.hand.number => {
                self.set(Hand { number, holds: true }, out);
            }
            Input::Written => {
                self.writes_under_way -= 1;
                self.pass(out);
            }
            Input::DeadlineReached => {
                self.deadline_ns = now_ns + TIMEOUT_NS;
                if self.hand.holds {
                    out.exercised(0);
                    self.set(Hand { holds: false, ..self.hand }, out);
                }
                self.pass(out);
            }
            Input::Request { id, .. } if self.hand.holds => {
                out.respond(id, Response::Done { answer: self.hand.number, index: None });
            }
            _ => {}
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
    }

    fn message_kind(_: &Token) -> u8 {
        0
    }

    fn draw_command(_: &(), client: u16, number: u32, _: &mut Choice) -> u64 {
        u64::from(client) << 32 | u64::from(number + 1)
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }
}

fn scenario<const HASTY: bool>() -> Scenario<Node<HASTY>> {
    let nemesis = Nemesis::plain(&[Loss, Duplication, StaleReplay, Partition, Crash, CrashInWrite, LostWrite, Pause]);
    Scenario::new("ring", "a token under faults", &nemesis.faults.clone(), move |choice| {
        let nodes = nemesis.draw_nodes(choice);
        nemesis.draw(choice, nodes, (), (TIMEOUT_NS / 2, TIMEOUT_NS))
    })
}

#[cfg_attr(test, test)]
fn main() {
    let CampaignReport { runs, totals, .. } = sim::check(&scenario::<false>(), 300);
    println!("{runs} runs, {} events, the token passed {} times: clean", totals.events, totals.features.of(0));
    let found = Campaign { seeds: 0..300, jobs: 1, fail_fast: true }.run(&scenario::<true>(), |_| true);
    let failures = found.expect("plans that make sense").failures;
    let (seed, failure) = failures.first().expect("hasty nodes are caught");
    println!("hasty: seed {seed:#x} fails after event {}: {}: {}", failure.event, failure.checker, failure.detail);
}
