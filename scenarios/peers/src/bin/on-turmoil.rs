//! The workload on turmoil, over UDP. Its network carries bytes, so each message is encoded with protobuf.
//!
//! turmoil advances in steps of a millisecond, and draws latencies from a truncated exponential distribution.

use std::cell::RefCell;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::ExitCode;
use std::rc::Rc;

use peers::workload::{
    COMMAND_INTERVAL, DURATION, LATENCY, LOSS, NODES, PARTITION_DURATION, PARTITION_INTERVAL, Partition, TICK,
    first_tick, index_of,
};
use peers::{Cluster, Work};
use protobuf::Message as _;
use raft::eraftpb::Message;
use rand::RngExt;
use tokio::sync::Notify;
use tokio::time::{Instant, interval, interval_at, sleep};
use turmoil::net::UdpSocket;

const PORT: u16 = 1;
/// With this rate, the exponential distribution has about the mean of a uniform one over `LATENCY`.
const LATENCY_CURVE: f64 = 1.594;

fn main() -> ExitCode {
    peers::run_seeds(run)
}

/// The state that all hosts share.
struct Shared {
    cluster: RefCell<Cluster>,
    /// The client notifies a node to give it a command.
    commands: [Notify; NODES],
}

fn run(seed: u64) -> Work {
    let mut sim = turmoil::Builder::new()
        .rng_seed(seed)
        // This is only a time limit. The run ends when the client returns.
        .simulation_duration(2 * DURATION)
        .min_message_latency(LATENCY.start)
        .max_message_latency(LATENCY.end)
        // No message is lost to a full buffer.
        .udp_capacity(4096)
        .build();
    sim.set_message_latency_curve(LATENCY_CURVE);
    let shared = Rc::new(Shared { cluster: RefCell::new(Cluster::new(seed)), commands: Default::default() });
    for node in 0..NODES {
        let shared = shared.clone();
        sim.host(host_name(node), move || serve(node, shared.clone()));
    }
    sim.client("client", drive(shared.clone()));
    sim.run().expect("no host fails");
    shared.cluster.borrow().work()
}

fn host_name(node: usize) -> String {
    format!("node-{node}")
}

async fn serve(node: usize, shared: Rc<Shared>) -> turmoil::Result {
    let Shared { cluster, commands } = &*shared;
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).await?;
    let addresses: [SocketAddr; NODES] = std::array::from_fn(|node| (turmoil::lookup(host_name(node)), PORT).into());
    let mut ticks = interval_at(Instant::now() + first_tick(&mut cluster.borrow_mut().rng), TICK);
    let mut buffer = vec![0; 1 << 16];
    let mut outbox = Vec::new();
    loop {
        tokio::select! {
            // Otherwise tokio draws the order of the branches, and not from the seed.
            biased;
            received = socket.recv_from(&mut buffer) => {
                let message = Message::parse_from_bytes(&buffer[..received?.0])?;
                cluster.borrow_mut().deliver(message, &mut outbox);
            }
            _ = ticks.tick() => cluster.borrow_mut().tick(node, &mut outbox),
            () = commands[node].notified() => cluster.borrow_mut().propose(node, &mut outbox),
        }
        for message in outbox.drain(..) {
            // turmoil's `fail_rate` would lose more: each failure drops all messages that are on the link.
            if !cluster.borrow_mut().rng.random_bool(LOSS) {
                socket.send_to(&message.write_to_bytes()?, addresses[index_of(message.to)]).await?;
            }
        }
    }
}

/// Sends the commands and injects the partitions. One host does both, since each host takes time in every step.
async fn drive(shared: Rc<Shared>) -> turmoil::Result {
    tokio::task::spawn_local(send_commands(shared.clone()));
    tokio::task::spawn_local(inject_partitions(shared));
    sleep(DURATION).await;
    Ok(())
}

async fn send_commands(shared: Rc<Shared>) {
    let mut commands = interval(COMMAND_INTERVAL);
    loop {
        commands.tick().await;
        if let Some(leader) = shared.cluster.borrow().leader() {
            shared.commands[leader].notify_one();
        }
    }
}

async fn inject_partitions(shared: Rc<Shared>) {
    sleep(PARTITION_INTERVAL).await;
    loop {
        let partition = Partition::draw(&mut shared.cluster.borrow_mut().rng);
        partition.cut_links().for_each(|(a, b)| turmoil::partition(host_name(a), host_name(b)));
        sleep(PARTITION_DURATION).await;
        partition.cut_links().for_each(|(a, b)| turmoil::repair(host_name(a), host_name(b)));
        sleep(PARTITION_INTERVAL - PARTITION_DURATION).await;
    }
}
