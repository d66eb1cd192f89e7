//! The event loop of one server. It gives the driver its events, and carries out its actions.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::{Duration, Instant};

use raft_core::driver::{Action, Driver, Error, Event, Reply, Request, Storage};
use raft_core::{Config, Input, Message, NodeId, Time};
use raft_core_kv::{Answer, Put, Server, Store, Write};

use crate::SERVERS;
use crate::addresses::Addresses;
use crate::journal::Journal;
use crate::network;

/// What other threads tell the loop.
pub enum Arrival {
    Message(NodeId, Message<Put>),
    Request(Request<Put, u64>, Sender<Reply<Answer>>),
    /// These writes are durable, and the journal is free for the next ones.
    Written(Result<(Journal, Vec<Write>), Error>),
}

/// Returns only with an error.
pub fn run(own: NodeId, file: &Path, addresses: Addresses, prints_facts: bool) -> Result<(), Error> {
    let in_file = |error: Error| format!("{}: {error}", file.display());
    let (journal, mut store) = Journal::open(file).map_err(in_file)?;
    let started = Instant::now();
    let now = || Time(started.elapsed().as_nanos() as u64);
    let election_timeout = Duration::from_millis(500)..Duration::from_secs(1);
    let config = Config { election_timeout, ..Config::new(own, SERVERS.to_vec()) };
    let mut server = Server::start(&config, &store, now(), RandomState::new().hash_one(own)).map_err(in_file)?;
    if prints_facts {
        // In one write, since other threads and servers share the output.
        server.print_facts_with(|facts| _ = io::stderr().write_all((facts + "\n").as_bytes()));
    }

    let (inbox, arrivals) = mpsc::sync_channel(1_024);
    network::listen(own, addresses, &inbox)?;
    let peers = SERVERS.into_iter().filter(|id| *id != own);
    let peers: BTreeMap<_, _> = peers.map(|id| (id, network::connect(own, id, addresses))).collect();
    let (disk, batches) = mpsc::channel::<(Journal, Option<Store>, Vec<Write>)>();
    thread::spawn(move || {
        for (mut journal, copy, writes) in batches {
            let _ = inbox.send(Arrival::Written(journal.append(copy.as_ref(), &writes).map(|()| (journal, writes))));
        }
    });

    let (mut free_journal, mut waiting, mut actions) = (Some(journal), Vec::new(), Vec::new());
    let (mut callers, mut last_id) = (BTreeMap::new(), 0);
    loop {
        let wait = Duration::from_nanos(server.deadline().map_or(u64::MAX, |at| at.0.saturating_sub(now().0)));
        let mut handle = |event, store: &Store| server.handle(now(), event, store, &mut actions);
        // A deadline that has passed goes first.
        match (!wait.is_zero()).then(|| arrivals.recv_timeout(wait).ok()).flatten() {
            None => handle(Event::Input(Input::DeadlineReached), &store)?,
            Some(Arrival::Message(from, message)) => handle(Event::Input(Input::Receive { from, message }), &store)?,
            Some(Arrival::Request(request, caller)) => {
                last_id += 1;
                callers.insert(last_id, caller);
                handle(Event::Request(last_id, request), &store)?;
            }
            Some(Arrival::Written(result)) => {
                let (journal, writes) = result.map_err(in_file)?;
                free_journal = Some(journal);
                for write in writes {
                    store.write(&write)?;
                    handle(Event::Written, &store)?;
                }
            }
        }
        for action in actions.drain(..) {
            match action {
                // A full queue loses the message, and a client may have gone.
                Action::Send(to, message) => _ = peers.get(&to).map(|queue| queue.try_send(message)),
                Action::Reply(id, reply) => _ = callers.remove(&id).map(|caller| caller.send(reply)),
                Action::Write(write) => waiting.push(write),
                _ => return Err("the driver asks for an unknown action".into()),
            }
        }
        // All writes that have waited for the disk share one commit.
        if let Some(journal) = free_journal.take_if(|_| !waiting.is_empty()) {
            let copy = journal.needs_copy().then(|| store.clone());
            disk.send((journal, copy, std::mem::take(&mut waiting)))?;
        }
        server.take_warning().inspect(|warning| eprintln!("server {}: {warning}", own.0));
    }
}
