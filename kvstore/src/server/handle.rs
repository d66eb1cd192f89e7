//! A server from its start to its end, for the program that runs it.

use std::sync::Arc;
use std::time::Duration;

use raft_core::{Entry, NodeId, Time};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tracing::{Level, error, event_enabled, info, trace};

use super::admin::Admin;
use super::book::Book;
use super::clients::{Clients, LONGEST_ANSWER, Scripts};
use super::commit_file;
use super::connections::Connections;
use super::disk::{self, Disk};
use super::file_limit::Shares;
use super::keepalive::longest_silence;
use super::leaderless;
use super::link::{Dialer, Links, nonce};
use super::metrics::Metrics;
use super::node::{Event, Leadership, Node, now};
use super::operators::Operators;
use super::options::Settings;
use super::peer_secret::PeerSecret;
use super::peers::Peers;
use super::ports::Ports;
use super::registry_file::{self, Keeper};
use super::reloading;
use super::rescue;
use super::security::Security;
use super::status::Status;
use super::subscribers::{Subscriber, Subscription};
use super::trials::Trials;
use crate::Bytes;
use crate::StateMachine;
use crate::registry::DirectoryId;
use crate::replica::{Outcome, Replica, Request};
use crate::storage::{Directory, Recovered, StorageError, recover};
use kvstore_core::gate::{Gate, Launch, Stop};

/// The most inputs that wait for the replica.
const QUEUE: usize = 4_096;

/// A server that runs.
#[derive(Debug)]
pub struct Server {
    events: mpsc::Sender<Event>,
    ended: watch::Receiver<Option<Result<(), String>>>,
}

impl Server {
    /// Starts a server: what its disk holds is read, its ports are open, and everything else goes on in the background of
    /// the tokio runtime that this is called on.
    ///
    /// # Errors
    /// In one line: what is wrong with its disk or its ports.
    pub async fn start(settings: Settings) -> Result<Self, String> {
        let clients = settings.listen.clients.clone();
        Self::start_announcing(settings, clients).await
    }

    /// Like [`start`](Self::start), for a server that clients reach at `announced` (`host:port`) and not where it listens.
    ///
    /// # Errors
    /// In one line: what is wrong with its disk or its ports.
    pub async fn start_announcing(settings: Settings, announced: String) -> Result<Self, String> {
        Self::start_secured(settings, announced, Security::default()).await
    }

    /// Like [`start_announcing`](Self::start_announcing), with a password for clients or with TLS.
    ///
    /// # Errors
    /// In one line: what is wrong with its disk or its ports.
    pub async fn start_secured(settings: Settings, announced: String, security: Security) -> Result<Self, String> {
        let directory = settings.data.display().to_string();
        let store = Directory::open(&settings.data).map_err(|error| format!("{directory}: {error}"))?;
        super::restoring::check_complete(&settings.data)?;
        let Ports { peers, clients, admin } = Ports::open(&settings).await?;
        let metrics = Arc::new(Metrics::default());
        let (events, inbox) = mpsc::channel(QUEUE);
        let connections = Connections::default();
        let shares = Shares::of_process();
        let addresses = [&settings.listen.peers, &announced, &settings.listen.admin].map(String::clone);
        let secret = PeerSecret { of_cluster: settings.secret.clone(), security: security.clone() };
        let trials = Trials::default();
        let reloading = Task::spawn(reloading::watch(secret.clone(), addresses, trials.clone(), metrics.clone()));
        let needs_password = secret.is_password();
        let dialer = Dialer {
            own: settings.id,
            secret,
            security: security.clone(),
            trials: trials.clone(),
            clients: announced.clone(),
            needs_loopback: settings.secret.is_none() && peers.is_on_loopback(),
            longest_silence: longest_silence(settings.timeouts),
        };
        // Probes are answered while the server reads its data.
        let (started, takes_clients) = (watch::Sender::new(None), watch::Sender::new(false));
        let operators = Operators {
            address: settings.listen.admin.clone(),
            secret: settings.secret.clone(),
            security: security.clone(),
            metrics: metrics.clone(),
            trials,
            admin: started.subscribe(),
            takes_clients: takes_clients.subscribe(),
        };
        let operators = Task::spawn(operators.listen(admin, shares.operators));

        disk::remove_temporary(&settings.data);
        let read = read_disk(store, settings.clone()).await;
        let (store, recovered) =
            read.map_err(|problem| rescue::mention(&settings.data, &format!("{directory}: {problem}")))?;
        let gate = open_gate(&settings, &recovered, needs_password)?;
        let for_keeper = events.clone();
        // If the server has stopped, nobody waits for that.
        let stored = move |is_durable| drop(for_keeper.blocking_send(Event::Stored(is_durable)));
        let keeper = Keeper::start(settings.data.clone(), gate.registry(), stored);
        let keeper = keeper.map_err(|error| format!("{directory}: {error}"))?;
        let book = Book::new(&settings.data, gate.registry().clone());
        let Dialer { own, secret, trials, longest_silence, .. } = dialer.clone();
        let for_peers = Peers {
            own,
            secret,
            book: book.clone(),
            events: events.clone(),
            metrics: metrics.clone(),
            connections: connections.clone(),
            security: security.clone(),
            trials,
            longest_silence,
            heartbeat: Duration::from_millis(settings.timeouts.heartbeat_ms),
        };
        let mut tasks = vec![Task::spawn(for_peers.listen(peers, shares.peers))];
        let origin = now();
        let rng = ChaCha8Rng::from_seed(nonce()?);
        let config = settings.config(gate.registry().founders());
        let mut replica = Replica::new(&config, settings.snapshots, recovered, store.reader(), Time(0), rng)
            .map_err(|error| format!("{directory}: {error}"))?;
        let election = Duration::from_millis(settings.timeouts.election_ms.1);
        replica.forward_tasks(u64::from_le_bytes(nonce()?), election, LONGEST_ANSWER);
        replica.discard_with(discard);
        replica.apply_long_entries_beside();
        if !settings.forward {
            replica.forward_only_reads();
        }
        if event_enabled!(target: "raft_facts", Level::TRACE) {
            replica.print_facts_with(|facts| trace!(target: "raft_facts", "{facts}"));
        }

        let (leadership, leadership_seen) = watch::channel(Leadership { is_leader: false, leader: None });
        let (disk, disk_done) = Disk::start(store, metrics.clone());
        book.set_clients(settings.id, &announced);
        book.set_operators(settings.id, &settings.listen.admin);
        info!(
            id = settings.id.0,
            peers = settings.listen.peers,
            clients = settings.listen.clients,
            admin = settings.listen.admin,
            secret = settings.secret.is_some(),
            password = security.has_password(),
            tls = security.tls().is_some(),
            "listening"
        );
        let (own, forward) = (settings.id, settings.forward);
        let for_clients = Clients {
            own,
            book: book.clone(),
            events: events.clone(),
            leadership: leadership_seen.clone(),
            metrics: metrics.clone(),
            forward,
            connections: connections.clone(),
            security,
            waits: true,
            scripts: Arc::new(Scripts::new(metrics.clone())),
            patience: (3 * election).clamp(Duration::from_secs(3), LONGEST_ANSWER),
        };
        let for_operators =
            Admin { own, book: book.clone(), events: events.clone(), metrics: metrics.clone(), connections };
        started.send_replace(Some(for_operators));
        tasks.extend([operators, reloading]);
        tasks.push(Task::spawn(for_clients.listen(clients, shares.clients, takes_clients)));
        tasks.push(Task::spawn(leaderless::watch(leadership_seen, book.clone())));
        let links = Links::new(dialer, book, events.clone(), metrics);
        let shortest_election = Duration::from_millis(settings.timeouts.election_ms.0);
        let mut node = Node::new((replica, gate), origin, (disk, keeper), links, leadership, shortest_election);
        let (ended_sender, ended) = watch::channel(None);
        start_thread(settings.id, move || {
            let result = node.run(inbox, disk_done);
            drop(tasks);
            if let Err(problem) = &result {
                error!(problem, "stopped");
            }
            node.close();
            // Nobody may wait for it any more.
            let _ = ended_sender.send(Some(result));
        })?;
        Ok(Self { events, ended })
    }

    /// What the server looks like now; `None` where it has stopped.
    pub async fn status(&self) -> Option<Status> {
        let (sender, status) = oneshot::channel();
        self.events.send(Event::Look(sender)).await.ok()?;
        status.await.ok()
    }

    /// Asks the server for something; `None` where it stops before it has an answer.
    pub async fn ask(&self, request: Request) -> Option<Outcome> {
        self.hand_in(request).await.await.ok()
    }

    /// Returns once `request` is in the server's queue, so that a later one cannot overtake it.
    pub(crate) async fn hand_in(&self, request: Request) -> oneshot::Receiver<Outcome> {
        let (answer, outcome) = oneshot::channel();
        // If the server has stopped, this drops the sender.
        let _ = self.events.send(Event::Asked { request, answer }).await;
        outcome
    }

    /// Its state, and then each command that it applies.
    pub(crate) async fn subscribe(&self) -> Subscription {
        let (subscriber, applied) = Subscriber::new();
        // As above.
        let _ = self.events.send(Event::Subscribe(subscriber)).await;
        applied
    }

    /// The state as far as it has applied the log; `None` where it has stopped.
    pub async fn state(&self) -> Option<StateMachine> {
        let (sender, state) = oneshot::channel();
        self.events.send(Event::CopyState(sender)).await.ok()?;
        state.await.ok()
    }

    /// Its log, but for what a snapshot has taken the place of; `None` where it has stopped.
    pub async fn log(&self) -> Option<Vec<Entry<Bytes>>> {
        let (sender, log) = oneshot::channel();
        self.events.send(Event::CopyLog(sender)).await.ok()?;
        log.await.ok()
    }

    /// Asks it to hand leadership over, where it leads.
    pub async fn hand_over(&self) {
        // Where nobody listens, it leads no more.
        let _ = self.events.send(Event::HandOver).await;
    }

    /// Asks it to take a snapshot.
    pub async fn take_snapshot(&self) {
        // Where nobody listens, there is nothing to compact.
        let _ = self.events.send(Event::TakeSnapshot).await;
    }

    /// Asks it to stop: where it leads, it hands leadership over first.
    pub async fn stop(&self) {
        // Where nobody listens, it has stopped.
        let _ = self.events.send(Event::Stop).await;
    }

    /// Waits until it has stopped.
    ///
    /// # Errors
    /// Why, where it was not asked to.
    pub async fn ended(&self) -> Result<(), String> {
        let mut ended = self.ended.clone();
        match ended.wait_for(Option::is_some).await {
            Ok(result) => result.clone().unwrap_or(Ok(())),
            Err(_) => Err("the server's thread is gone".to_owned()),
        }
    }
}

/// Reads the disk on a thread of its own, since that may take long.
async fn read_disk(store: Directory, settings: Settings) -> Result<(Directory, Recovered), String> {
    let read = tokio::task::spawn_blocking(move || {
        let recovered = recover_log(&store, &settings).map_err(|error| error.to_string())?;
        Ok((store, recovered))
    });
    read.await.map_err(|error| error.to_string())?
}

fn recover_log(store: &Directory, settings: &Settings) -> Result<Recovered, StorageError> {
    let begun = now();
    let recovered = recover(store, settings.id.0, settings.segment_bytes)?;
    disk::remove_half_written(&settings.data, store, &recovered);
    let report = &recovered.report;
    info!(
        id = settings.id.0,
        segments = report.segments,
        entries = report.entries,
        snapshot_bytes = report.snapshot_bytes,
        took_ms = begun.elapsed().as_millis() as u64,
        "recovered"
    );
    if let Some((file, offset)) = report.torn {
        info!(%file, offset, "left out a batch that a crash had cut: nobody was told that it was durable");
    }
    Ok(recovered)
}

/// Reads what the server remembers apart from its log, and begins a run.
fn open_gate(settings: &Settings, recovered: &Recovered, needs_password: bool) -> Result<Gate, String> {
    let (own, directory) = (settings.id.0, &settings.data);
    if !recovered.has_data() && !settings.join && rescue::find(directory).is_some() {
        let advice = format!(
            "run 'kvstore admin replace {own}', and start it with --join on an empty directory; or move the file away \
             to begin a new cluster"
        );
        return Err(rescue::mention(directory, &advice));
    }
    // Without data there is nothing to mix up: an earlier start may have had another --id.
    let registry = registry_file::load(directory, own)
        .or_else(|problem| (!recovered.has_data()).then_some(None).ok_or(problem))?;
    let launch = Launch {
        server: own,
        joins: settings.join,
        peers_file: settings.peers.iter().map(|(id, address)| (id.0, address.clone())).collect(),
        needs_password,
        directory: DirectoryId(u64::from_le_bytes(nonce()?)),
    };
    Gate::start(launch, (registry, commit_file::load(directory)), recovered, Time(0)).map_err(|stop| {
        let text = stop.text(own, &directory.display());
        if matches!(stop, Stop::Incomplete(_)) { rescue::mention(directory, &text) } else { text }
    })
}

/// A task that ends when this is dropped.
struct Task(JoinHandle<()>);

impl Task {
    fn spawn(task: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(tokio::spawn(task))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Frees `garbage` on another thread than the replica's.
fn discard(garbage: Box<dyn Send>) {
    tokio::task::spawn_blocking(move || drop(garbage));
}

fn start_thread(id: NodeId, run: impl FnOnce() + Send + 'static) -> Result<(), String> {
    let builder = std::thread::Builder::new().name(format!("replica {id}"));
    builder.spawn(run).map(drop).map_err(|error| format!("cannot start a thread: {error}"))
}
