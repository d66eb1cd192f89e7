//! `kvstore serve`.

use std::backtrace::Backtrace;
use std::net::SocketAddr;
use std::time::Duration;

use kvstore::server::{LogOutput, Options, SecurityOptions, Server};
use tokio::signal::unix::{SignalKind, signal};
use tracing::info;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::writer::BoxMakeWriter;

use super::Problem;

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    security: SecurityOptions,
    /// Redirect clients to the leader with MOVED, instead of forwarding their commands
    #[arg(long, conflicts_with = "forward")]
    no_forward: bool,
    /// Where clients reach this server, for MOVED and CLUSTER SLOTS [default: where it listens for them]
    #[arg(long, value_name = "HOST[:PORT]")]
    announce: Option<String>,
    /// Log each vote and each entry, so that raft-sim can check Raft's rules
    #[arg(long)]
    raft_facts: bool,
    /// Stop when stdin closes. So the servers of `kvstore local` end with it, even if it is killed
    #[arg(long, hide = true)]
    stop_with_stdin: bool,
}

/// The value of `--announce` as `host:port`. The default port is that of `clients`.
fn announced(given: &str, clients: &str) -> Result<String, Problem> {
    let default_port = clients.rsplit(':').next().unwrap_or_default();
    let (host, port) = given.rsplit_once(':').filter(|_| !given.ends_with(']')).unwrap_or((given, default_port));
    let is_name = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
    let address = format!("{host}:{port}");
    let is_host =
        address.parse::<SocketAddr>().map_or(is_name && !host.is_empty(), |address| !address.ip().is_unspecified());
    if is_host && port.parse::<u16>().is_ok_and(|port| port > 0) {
        return Ok(address);
    }
    Err(Problem::Usage(format!("--announce: {given:?} is no HOST or HOST:PORT that a client can connect to")))
}

#[expect(clippy::disallowed_methods, reason = "a real server")]
async fn stdin_closed() {
    let (sender, closed) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || sender.send(std::io::copy(&mut std::io::stdin(), &mut std::io::sink())));
    let _ = closed.await;
}

pub(super) fn run(args: &Args, log: &LogOutput) -> Result<(), Problem> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|error| Problem::Failed(format!("cannot start a runtime: {error}")))?;
    let failed = |error: std::io::Error| Problem::Failed(format!("signals: {error}"));
    // First of all, since reading the options may have to wait for a name server.
    let mut hangup = runtime.block_on(async { signal(SignalKind::hangup()) }).map_err(failed)?;
    let mut settings = args.options.settings().map_err(Problem::Usage)?;
    settings.forward = !args.no_forward;
    let clients = &settings.listen.clients;
    let announced = args.announce.as_ref().map_or_else(|| Ok(clients.clone()), |given| announced(given, clients))?;
    let security = args.security.security().map_err(Problem::Usage)?;
    start_log(log, args.raft_facts)?;
    let reloaded = security.clone();
    runtime.spawn(async move {
        while hangup.recv().await.is_some() {
            info!("SIGHUP: the server goes on, and reads its passwords and certificates again");
            reloaded.reload();
        }
    });
    runtime.spawn(return_free_memory());
    let ended = runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
        let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
        let server = Server::start_secured(settings, announced, security).await.map_err(Problem::Failed)?;
        tokio::select! {
            ended = server.ended() => return ended.map_err(Problem::Failed),
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            () = stdin_closed(), if args.stop_with_stdin => {}
        }
        info!("stopping");
        server.stop().await;
        server.ended().await.map_err(Problem::Failed)
    });
    // A name lookup that hangs must not delay the end.
    runtime.shutdown_timeout(Duration::from_secs(1));
    ended
}

/// mimalloc gives free memory back after a delay, but only notices the end of that delay while the server allocates
/// much. Without this, an idle server would keep the memory of its last burst.
async fn return_free_memory() {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        mimalloc::collect(false);
    }
}

/// Sends all log lines to `log`, and panics too: the standard library's message would block on a full stderr.
fn start_log(log: &LogOutput, has_facts: bool) -> Result<(), Problem> {
    let mut filter = EnvFilter::builder()
        .with_env_var("KVSTORE_LOG")
        .with_default_directive(tracing::Level::INFO.into())
        .from_env()
        .map_err(|error| Problem::Usage(format!("KVSTORE_LOG: {error}")))?;
    if has_facts {
        filter = filter.add_directive("raft_facts=trace".parse().expect("a valid directive"));
    }
    let lines = log.clone();
    // Some rules need each fact, before the messages that follow from it. The queue of `log` delays and drops lines.
    let writer =
        if has_facts { BoxMakeWriter::new(std::io::stderr) } else { BoxMakeWriter::new(move || lines.clone()) };
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(writer)
        .with_ansi(false)
        .log_internal_errors(false)
        .init();
    let log = log.clone();
    std::panic::set_hook(Box::new(move |panic| {
        log.finish_with(&format!("kvstore: a bug: {panic}\n{}\n", Backtrace::capture()));
    }));
    Ok(())
}
