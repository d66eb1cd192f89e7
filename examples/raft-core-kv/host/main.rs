//! Runs the store as three processes on loopback, with TCP and files. The README has the commands.

#![expect(clippy::disallowed_methods, reason = "a real program on real clocks")]

mod journal;
mod network;
mod serving;

use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, fs, io, thread};

use raft_core::NodeId;
use raft_core::driver::Error;

use crate::network::Ports;

const SERVERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let result = match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["serve", id, folder, port] => serve(id, folder, port),
        [folder] if !folder.starts_with('-') => supervise(folder, "7001"),
        [folder, port] if !folder.starts_with('-') => supervise(folder, port),
        _ => Err("usage: raft-core-kv FOLDER [PORT]. The servers take six ports from PORT on, by default 7001".into()),
    };
    result.map(|()| ExitCode::SUCCESS).unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::FAILURE
    })
}

/// Keeps all servers running, until one of them fails.
fn supervise(folder: &str, port: &str) -> Result<(), Error> {
    let ports = Ports::from(port)?;
    fs::create_dir_all(folder).map_err(|error| format!("{folder}: {error}"))?;
    let (ended, first_end) = mpsc::channel();
    for id in SERVERS {
        let mut command = Command::new(env::current_exe()?);
        command.args(["serve", &id.0.to_string(), folder, port]).stdin(Stdio::piped());
        let ended = ended.clone();
        thread::spawn(move || ended.send(keep_running(id, ports, command)));
    }
    first_end.recv()?
}

/// Starts a server again whenever a signal has ended it.
fn keep_running(id: NodeId, ports: Ports, mut command: Command) -> Result<(), Error> {
    loop {
        let mut child = command.spawn()?;
        println!("server {} is process {}, and serves clients on {}", id.0, child.id(), ports.for_clients(id));
        // `wait` would close it.
        let _input = child.stdin.take();
        if child.wait()?.code().is_some() {
            return Err(format!("server {} has stopped", id.0).into());
        }
        thread::sleep(Duration::from_secs(1));
    }
}

/// One server. It ends when its standard input is closed, and so with its supervisor.
fn serve(id: &str, folder: &str, port: &str) -> Result<(), Error> {
    let own = SERVERS.into_iter().find(|known| known.0.to_string() == id).ok_or("a server's id is 1, 2 or 3")?;
    thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(0);
    });
    serving::run(own, &Path::new(folder).join(format!("server-{id}.redb")), Ports::from(port)?)
}
