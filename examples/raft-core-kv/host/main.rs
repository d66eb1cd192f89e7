//! Runs the store as three processes, with TCP and files. The README has the commands.

#![expect(clippy::disallowed_methods, reason = "a real program on real clocks")]

mod addresses;
mod durable_file;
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

use crate::addresses::Addresses;

const SERVERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const DEFAULT_PORT: &str = "7001";
const USAGE: &str = "usage: raft-core-kv [--id ID] [--raft-facts] FOLDER [PORT | IP:PORT,IP:PORT,IP:PORT]";

fn main() -> ExitCode {
    run().map(|()| ExitCode::SUCCESS).unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::FAILURE
    })
}

fn run() -> Result<(), Error> {
    let (mut arguments, mut words, mut id, mut prints_facts) = (env::args().skip(1), Vec::new(), None, false);
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--id" => id = Some(arguments.next().ok_or("--id needs a value: 1, 2 or 3")?),
            "--raft-facts" => prints_facts = true,
            "-h" | "--help" => {
                println!("{USAGE}\nBy default, all three servers run on loopback, from port {DEFAULT_PORT} on.");
                return Ok(());
            }
            option if option.starts_with('-') => return Err(format!("unknown option '{option}'; {USAGE}").into()),
            _ => words.push(argument),
        }
    }
    let (id, folder, addresses) = match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["serve", id, folder, addresses] => {
            end_with_supervisor();
            (Some(id), folder, addresses)
        }
        [folder] => (id.as_deref(), folder, DEFAULT_PORT),
        [folder, addresses] => (id.as_deref(), folder, addresses),
        _ => return Err(USAGE.into()),
    };
    match id {
        Some(id) => serve(id, folder, addresses, prints_facts),
        None => supervise(folder, addresses, prints_facts),
    }
}

/// Keeps all servers running, until one of them fails.
fn supervise(folder: &str, listed: &str, prints_facts: bool) -> Result<(), Error> {
    let addresses = Addresses::parse(listed)?;
    create(folder)?;
    let (ended, first_end) = mpsc::channel();
    for id in SERVERS {
        let mut command = Command::new(env::current_exe()?);
        command.args(["serve", &id.0.to_string(), folder, listed]).stdin(Stdio::piped());
        command.args(prints_facts.then_some("--raft-facts"));
        let ended = ended.clone();
        thread::spawn(move || ended.send(keep_running(id, addresses, command)));
    }
    first_end.recv()?
}

/// Starts a server again whenever a signal has ended it.
fn keep_running(id: NodeId, addresses: Addresses, mut command: Command) -> Result<(), Error> {
    loop {
        let mut child = command.spawn()?;
        println!("server {} is process {}, and serves clients on {}", id.0, child.id(), addresses.for_clients(id));
        // `wait` would close it.
        let _input = child.stdin.take();
        if child.wait()?.code().is_some() {
            return Err(format!("server {} has stopped", id.0).into());
        }
        thread::sleep(Duration::from_secs(1));
    }
}

/// The supervisor holds the other end of standard input.
fn end_with_supervisor() {
    thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(0);
    });
}

/// Runs one server in this process.
fn serve(id: &str, folder: &str, addresses: &str, prints_facts: bool) -> Result<(), Error> {
    let own = SERVERS.into_iter().find(|known| known.0.to_string() == id);
    let own = own.ok_or_else(|| format!("the id is '{id}', and must be 1, 2 or 3"))?;
    let addresses = Addresses::parse(addresses)?;
    create(folder)?;
    serving::run(own, &Path::new(folder).join(format!("server-{id}.redb")), addresses, prints_facts)
}

fn create(folder: &str) -> Result<(), String> {
    fs::create_dir_all(folder).map_err(|error| format!("{folder}: {error}"))
}
