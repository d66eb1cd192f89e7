//! The same chain of three replicas under `sim` and under turmoil, without faults and without files.
//!
//! `cargo bench -p tonic-kv --features turmoil` prints virtual seconds per CPU second, for alternating runs. It needs Linux.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::plan::{Clients, Network};
use sim::program::{Node, Process, Program};
use sim::{Choice, Nemesis, Scenario};
use tonic::Status;
use tonic::transport::{Channel, Server};
use tonic_kv::protocol::kv_server::KvServer;
use tonic_kv::{Client, Replica, Store, connect, endpoint};

const PORT: u16 = 50051;
const CLIENTS: u16 = 2;
const LATENCY: Duration = Duration::from_millis(2);
const RUN: Duration = Duration::from_secs(10);
const PAIRS: usize = 5;

/// The calls that have succeeded.
static CALLS: AtomicU64 = AtomicU64::new(0);

/// The number of the client, and that of its request. Appends and reads take turns.
#[derive(Clone, Copy, Debug)]
struct Command(u16, u32);

impl Command {
    fn key(self) -> u64 {
        u64::from(self.1 / 16)
    }

    fn text(self) -> Option<String> {
        self.1.is_multiple_of(2).then(|| format!("{}.{};", self.0, self.1))
    }

    async fn call(self, client: &Client) -> Result<Outcome, Status> {
        let outcome = match self.text() {
            Some(text) => client.append(self.key(), text).await.map(|()| Outcome::Done)?,
            None => Outcome::Found(Some(Value::of(client.get(self.key()).await?.as_bytes()))),
        };
        CALLS.fetch_add(1, Ordering::Relaxed);
        Ok(outcome)
    }
}

type Connect = fn(&str) -> Channel;

/// The service of the replica with this number, from 1.
fn replica(number: u8, connect: Connect) -> KvServer<Replica> {
    KvServer::new(Replica::new(Store::default(), (number < 3).then(|| connect(&format!("n{}:{PORT}", number + 1)))))
}

fn client(connect: Connect) -> Client {
    Client { first: connect(&format!("n1:{PORT}")), last: connect(&format!("n3:{PORT}")), retries_with_new_id: false }
}

// ---- sim, with its checkers ----

struct Chain;

impl Program for Chain {
    type Settings = ();
    type Message = ();
    type Command = Command;
    type Answer = Outcome;
    type Disk = ();
    type View = ();

    const NAME: &'static str = "chain";
    const USES_TOKIO: bool = true;
    const CLIENT_HOSTS: u8 = 1;

    async fn run(node: Node<Self>) -> Result<(), String> {
        let listener = sim::net::TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)).await.expect("a free port");
        let service = replica(node.id().0 + 1, |address| connect(address).expect("an address"));
        Server::builder().serve_with_incoming(service, listener).await.map_err(|error| error.to_string())
    }

    async fn run_client(node: Node<Self>) -> Result<(), String> {
        let client = client(|address| connect(address).expect("an address"));
        node.for_each_command(async move |command| Ok(command.call(&client).await?)).await
    }

    fn draw_command((): &(), client: u16, number: u32, _: &mut Choice) -> Command {
        Command(client, number)
    }

    fn access(command: &Command) -> Option<Access> {
        let verb = command.text().map_or(Verb::Get, |text| Verb::Append(Value::of(text.as_bytes())));
        Some(Access { key: command.key(), verb })
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

fn run_sim(seed: u64, pause: Duration) {
    let nemesis = Nemesis { nodes: vec![(3, 1)], ..Nemesis::plain(&[]) };
    let mut plan = Scenario::<Process<Chain>>::from_nemesis("calm", nemesis, (), (100_000_000, 200_000_000)).plan(seed);
    let range = |time: Duration| (time.as_nanos() as u64, time.as_nanos() as u64);
    plan.duration_ns = range(RUN).0;
    plan.network = Network { latency_ns: range(LATENCY), ..Network::default() };
    // A command travels to the client host, and its answer travels back.
    plan.clients = Clients::Closed { count: CLIENTS, think_ns: range(pause - 2 * LATENCY), timeout_ns: range(RUN).0 };
    assert_eq!(sim::run::run_plan::<Process<Chain>>(&plan, seed).expect("a valid plan").failure, None);
}

// ---- turmoil, which checks nothing ----

mod on_turmoil {
    use std::io;
    use std::pin::Pin;
    use std::task::{Context, Poll};

    use hyper_util::rt::TokioIo;
    use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
    use tonic::transport::{Uri, server::Connected};
    use turmoil::net::{TcpListener, TcpStream};

    use super::*;

    struct Accepted(TcpStream);

    impl Connected for Accepted {
        type ConnectInfo = ();

        fn connect_info(&self) {}
    }

    impl AsyncRead for Accepted {
        fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
            Pin::new(&mut self.0).poll_read(cx, buf)
        }
    }

    impl AsyncWrite for Accepted {
        fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
            Pin::new(&mut self.0).poll_write(cx, buf)
        }

        fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            Pin::new(&mut self.0).poll_flush(cx)
        }

        fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            Pin::new(&mut self.0).poll_shutdown(cx)
        }
    }

    fn connect(address: &str) -> Channel {
        let connect = async |uri: Uri| TcpStream::connect((uri.host().expect("a host"), PORT)).await.map(TokioIo::new);
        endpoint(address).expect("an address").connect_with_connector_lazy(tower::service_fn(connect))
    }

    pub fn run(seed: u64, pause: Duration) {
        let mut builder = turmoil::Builder::new();
        builder.rng_seed(seed).min_message_latency(LATENCY).max_message_latency(LATENCY).simulation_duration(2 * RUN);
        let mut cluster = builder.build();
        for number in 1..=3 {
            cluster.host(format!("n{number}"), move || async move {
                let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)).await?;
                let incoming = futures_util::stream::unfold(listener, async |listener| {
                    Some((listener.accept().await.map(|(stream, _)| Accepted(stream)), listener))
                });
                Ok(Server::builder().serve_with_incoming(replica(number, connect), incoming).await?)
            });
        }
        cluster.client("n4", async move {
            let client = client(connect);
            for (number, client) in (0..CLIENTS).map(|number| (number, client.clone())) {
                tokio::spawn(async move {
                    for request in 0..u32::MAX {
                        tokio::time::sleep(pause).await;
                        Command(number, request).call(&client).await.expect("no faults");
                    }
                });
            }
            tokio::time::sleep(RUN).await;
            Ok(())
        });
        cluster.run().expect("no faults");
    }
}

// ---- The comparison ----

/// User and system time of all threads of this process.
fn cpu_seconds() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").expect("Linux");
    let ticks = stat.rsplit(')').next().expect("fields").split_whitespace().skip(11).take(2);
    ticks.map(|ticks| ticks.parse::<f64>().expect("a number")).sum::<f64>() / 100.0
}

/// Returns virtual seconds per CPU second, and calls per virtual second.
fn measure(run: fn(u64, Duration), pause: Duration) -> (f64, f64) {
    let (began, mut seeds) = (cpu_seconds(), 0);
    while cpu_seconds() - began < 1.0 {
        run(seeds, pause);
        seeds += 1;
    }
    let seconds = seeds as f64 * RUN.as_secs_f64();
    (seconds / (cpu_seconds() - began), CALLS.swap(0, Ordering::Relaxed) as f64 / seconds)
}

fn main() {
    for pause in [10, 100].map(Duration::from_millis) {
        println!("{CLIENTS} clients that pause for {pause:?} between calls");
        let pair = |_| {
            let (ours, theirs) = (measure(run_sim, pause), measure(on_turmoil::run, pause));
            println!("  sim {:.0} at {:.1} calls a second, turmoil {:.0} at {:.1}", ours.0, ours.1, theirs.0, theirs.1);
            ours.0 / theirs.0
        };
        let mut ratios: Vec<f64> = (0..PAIRS).map(pair).collect();
        ratios.sort_by(f64::total_cmp);
        println!("  sim / turmoil: median {:.2}, from {:.2} to {:.2}", ratios[PAIRS / 2], ratios[0], ratios[PAIRS - 1]);
    }
}
