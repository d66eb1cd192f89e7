//! Tasks, sockets and files that pile up, and nodes that dial without a pause.

use std::sync::Arc;
use std::time::Duration;

use sim::linearizability::Outcome;
use sim::net::{TcpListener, TcpStream};
use sim::{FaultClass, Nemesis, NodeId, fs};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use crate::service::{assert_fails, calm, first_failure, standard, under};

const MS: Duration = Duration::from_millis(1);

#[test]
fn a_server_must_free_the_connections_of_peers_that_have_vanished() {
    let scenario = |idle: Duration| {
        let scenario = standard::<1, _>(
            Nemesis { clients: (1, 1), ..under(&[FaultClass::Crash]) },
            idle,
            move |node| async move {
                let mut kept = None;
                while node.id() != NodeId(0) {
                    let client = node.recv_request().await.client;
                    let call = async {
                        let mut stream =
                            if let Some(stream) = kept.take() { stream } else { TcpStream::connect("n1:80").await? };
                        stream.write_u8(1).await?;
                        stream.read_u8().await.map(|_| stream)
                    };
                    kept = timeout(200 * MS, call).await.ok().and_then(Result::ok);
                    kept.as_ref().inspect(|_| client.answer(Outcome::Done));
                }
                let (listener, slots) = (TcpListener::bind("0.0.0.0:80").await?, Arc::new(Semaphore::new(4)));
                loop {
                    let (slot, mut stream) = (Arc::clone(&slots).acquire_owned().await?, listener.accept().await?.0);
                    tokio::spawn(async move {
                        while matches!(timeout(idle, stream.read_u8()).await, Ok(Ok(_)))
                            && stream.write_u8(1).await.is_ok()
                        {}
                        drop(slot);
                    });
                }
            },
        );
        scenario.without(&["linearizability"])
    };
    assert_fails(&scenario(Duration::MAX), 30, &["liveness"]);
    assert_eq!(first_failure(&scenario(500 * MS), 30), None);
}

#[test]
fn growth_names_the_places_that_make_tasks_sockets_and_files() {
    let scenario = |leaks: bool| {
        let scenario = standard::<0, _>(calm(1), leaks, move |_| async move {
            loop {
                let things = (TcpListener::bind("0.0.0.0:0").await?, fs::File::open("/").await?);
                tokio::spawn(async move { (sleep(if leaks { Duration::MAX } else { 500 * MS }).await, drop(things)) });
                sleep(4_000 * MS).await;
            }
        });
        scenario.with_long_runs(2).without(&["liveness"])
    };
    let places = ["tasks spawned", "sockets opened", "files opened"]
        .map(|things| format!("{things} at {}:", crate::this_file()));
    assert_fails(&scenario(true), 2, &["growth", &places[0], &places[1], &places[2]]);
    assert_eq!(first_failure(&scenario(false), 2), None);
}

#[test]
fn a_node_must_pause_between_its_dials() {
    // The second node refuses the port 9, and closes each connection to the port 80.
    let scenario = |addresses: [&'static str; 2], at_once: usize| {
        standard::<0, _>(calm(2), (addresses, at_once), move |node| async move {
            let listener = TcpListener::bind("0.0.0.0:80").await?;
            while node.id() != NodeId(0) {
                listener.accept().await?;
            }
            loop {
                for address in addresses.into_iter().cycle().take(at_once) {
                    if let Ok(mut stream) = TcpStream::connect(address).await {
                        let _ = stream.read_u8().await;
                    }
                }
                sleep(100 * MS).await;
            }
        })
    };
    for addresses in [["n2:9"; 2], ["n2:80"; 2], ["n2:9", "n2:10"]] {
        // A race run is too short to show it.
        assert_fails(
            &scenario(addresses, usize::MAX),
            10,
            &["runaway", "without a pause", "10.0.0.2:", &crate::this_file()],
        );
        assert_eq!(first_failure(&scenario(addresses, 5), 5), None);
    }
}
