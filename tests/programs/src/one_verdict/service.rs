//! The Raft as the hosts of a `Test`. It stores nothing, so only the network fails.

use std::cell::Cell;
use std::io;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use sim::net::UdpSocket;
use sim::raft::Role;
use sim::{FaultClass, Nemesis, Test};
use tokio::time::{Instant, timeout, timeout_at};

use super::raft::{Command, Durable, Message, Raft, SERVERS, TIMEOUTS, Variant};

#[derive(Serialize, Deserialize)]
enum Packet {
    Peer(u8, (u64, Message)),
    Request(Command),
    /// `None` if the request has failed.
    Reply(Option<(Command, Option<u64>)>),
}

/// `classes` may be only those of the network.
pub(super) fn test(variant: Variant, classes: &[FaultClass]) -> Test {
    test_without_facts(variant, classes).raft_facts()
}

pub(super) fn test_without_facts(variant: Variant, classes: &[FaultClass]) -> Test {
    Test::new()
        .hosts("raft", SERVERS, move |number| serve(variant, number - 1))
        .workload(
            || Cell::new(0),
            async |server, key, value| call(server, &key, Some(&value)).await.map(|_| ()),
            async |server, key| call(server, &key, None).await.map(|found| found.map(|it| it.to_string())),
        )
        .faults(Nemesis::plain(classes))
        .timeout(TIMEOUTS.1)
}

fn address(id: u8) -> String {
    format!("raft-{}:7000", id + 1)
}

async fn serve(variant: Variant, id: u8) -> io::Result<()> {
    let (socket, began, mut buffer) = (UdpSocket::bind("0.0.0.0:7000").await?, Instant::now(), vec![0; 65_536]);
    let mut raft =
        Raft::<SocketAddr>::new(variant, id, Durable::default(), rand_10::random_range(TIMEOUTS.0..TIMEOUTS.1));
    loop {
        let received = timeout_at(began + raft.deadline, socket.recv_from(&mut buffer)).await;
        (raft.now, raft.timeout) = (began.elapsed(), rand_10::random_range(TIMEOUTS.0..TIMEOUTS.1));
        match received.ok().transpose()? {
            None => raft.reach_deadline(),
            Some((length, from)) => match serde_json::from_slice(&buffer[..length])? {
                Packet::Peer(peer, message) => raft.receive(peer, message),
                Packet::Request(command) if raft.role == Role::Leader => raft.propose(Some(command), Some(from)),
                Packet::Request(_) | Packet::Reply(_) => raft.replies.push((from, None)),
            },
        }
        while !raft.outbox.is_empty() {
            match raft.outbox.remove(0) {
                (to, message) if to == id => raft.receive(id, message),
                (to, message) => {
                    _ = socket.send_to(&serde_json::to_vec(&Packet::Peer(id, message))?, address(to)).await?
                }
            }
        }
        for (client, outcome) in std::mem::take(&mut raft.replies) {
            socket.send_to(&serde_json::to_vec(&Packet::Reply(outcome))?, client).await?;
        }
    }
}

/// After a failure, the next call goes to the next server.
async fn call(server: &Cell<u8>, key: &str, value: Option<&str>) -> io::Result<Option<u64>> {
    let number = |text: &str| text.parse().expect("keys and values are numbers");
    let request = serde_json::to_vec(&Packet::Request(Command { key: number(key), value: value.map(number) }))?;
    let (socket, to, mut buffer) = (UdpSocket::bind("0.0.0.0:0").await?, server.get(), [0; 200]);
    socket.send_to(&request, address(to)).await?;
    if let Ok(length) = timeout(TIMEOUTS.1, socket.recv(&mut buffer)).await
        && let Packet::Reply(Some((_, found))) = serde_json::from_slice(&buffer[..length?])?
    {
        return Ok(found);
    }
    server.set((to + 1) % SERVERS);
    Err(io::Error::other("no leader has answered"))
}

/// True if each server replies to a read, if only with a refusal.
pub(super) async fn do_all_answer() -> bool {
    let request = serde_json::to_vec(&Packet::Request(Command { key: 0, value: None })).expect("it is plain data");
    for id in 0..SERVERS {
        let socket = UdpSocket::bind("0.0.0.0:0").await.expect("a port is free");
        socket.send_to(&request, address(id)).await.expect("the host is known");
        if timeout(10 * TIMEOUTS.1, socket.recv(&mut [0; 200])).await.is_err() {
            return false;
        }
    }
    true
}
