//! The workload in a bare event loop: a binary heap, and no tasks, sockets or serialisation.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::process::ExitCode;
use std::time::Duration;

use peers::workload::{
    COMMAND_INTERVAL, DURATION, LATENCY, LOSS, NODES, PARTITION_DURATION, PARTITION_INTERVAL, Partition, TICK,
    first_tick, index_of,
};
use peers::{Cluster, Work};
use rand::RngExt;
use slab::Slab;

fn main() -> ExitCode {
    peers::run_seeds(run)
}

fn run(seed: u64) -> Work {
    let mut cluster = Cluster::new(seed);
    let mut queue = Queue::default();
    for node in 0..NODES {
        queue.schedule(micros(first_tick(&mut cluster.rng)), Event::Tick { node: node as u8 });
    }
    queue.schedule(micros(COMMAND_INTERVAL), Event::Command);
    queue.schedule(micros(PARTITION_INTERVAL), Event::Split);

    // Messages are large. They wait outside the heap, which moves its elements often.
    let mut in_flight = Slab::<raft::eraftpb::Message>::new();
    let mut partition = Partition::default();
    let mut outbox = Vec::new();
    while let Some(event) = queue.pop() {
        match event {
            Event::Deliver { slot } => {
                let message = in_flight.remove(slot as usize);
                if !partition.separates(index_of(message.from), index_of(message.to)) {
                    cluster.deliver(message, &mut outbox);
                }
            }
            Event::Tick { node } => {
                queue.schedule(micros(TICK), event);
                cluster.tick(node.into(), &mut outbox);
            }
            Event::Command => {
                queue.schedule(micros(COMMAND_INTERVAL), event);
                if let Some(leader) = cluster.leader() {
                    cluster.propose(leader, &mut outbox);
                }
            }
            Event::Split => {
                queue.schedule(micros(PARTITION_INTERVAL), event);
                queue.schedule(micros(PARTITION_DURATION), Event::Heal);
                partition = Partition::draw(&mut cluster.rng);
            }
            Event::Heal => partition = Partition::default(),
        }
        for message in outbox.drain(..) {
            if !cluster.rng.random_bool(LOSS) {
                let latency_us = cluster.rng.random_range(micros(LATENCY.start)..micros(LATENCY.end));
                queue.schedule(latency_us, Event::Deliver { slot: in_flight.insert(message) as u32 });
            }
        }
    }
    cluster.work()
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Deliver { slot: u32 },
    Tick { node: u8 },
    Command,
    Split,
    Heal,
}

/// Events by time. Events of equal time keep the order in which they were scheduled.
#[derive(Default)]
struct Queue {
    /// The key has the time in its upper half, and a sequence number in its lower half.
    heap: BinaryHeap<Reverse<(u64, Event)>>,
    now_us: u32,
    scheduled: u32,
}

impl Queue {
    fn schedule(&mut self, delay_us: u32, event: Event) {
        self.scheduled += 1;
        let key = (u64::from(self.now_us + delay_us) << 32) | u64::from(self.scheduled);
        self.heap.push(Reverse((key, event)));
    }

    /// Advances the time to the next event. Returns `None` at the end of the run.
    fn pop(&mut self) -> Option<Event> {
        let Reverse((key, event)) = self.heap.pop()?;
        self.now_us = (key >> 32) as u32;
        (self.now_us < micros(DURATION)).then_some(event)
    }
}

fn micros(duration: Duration) -> u32 {
    duration.as_micros().try_into().expect("a run lasts less than an hour")
}
