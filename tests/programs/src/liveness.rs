//! Tasks of tokio that wait for each other.

use std::sync::Arc;
use std::time::Duration;

use sim::linearizability::Outcome;
use sim::program::Request;
use sim::{Campaign, Nemesis};
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::case::{End, Tokio, case_under, fails_with};
use crate::service::{standard, under};

const MS: Duration = Duration::from_millis(1);

/// The server and a background task take two locks. `is_crossed` lets them do that in opposite orders.
async fn server(node: Tokio, is_crossed: bool) -> End {
    let locks = Arc::new([Mutex::new(()), Mutex::new(())]);
    let shared = Arc::clone(&locks);
    tokio::spawn(async move {
        loop {
            sleep(300 * MS).await;
            let _first = shared[usize::from(is_crossed)].lock().await;
            sleep(20 * MS).await;
            let _second = shared[usize::from(!is_crossed)].lock().await;
        }
    });
    loop {
        let Request { client, .. } = node.recv_request().await;
        let _locks = (locks[0].lock().await, locks[1].lock().await);
        client.answer(Outcome::Done);
    }
}

#[test]
fn a_deadlock_is_reported_with_the_place_where_each_task_was_spawned() {
    let failures = |name, is_crossed| {
        let scenario = case_under(Nemesis::network(), name, move |node| server(node, is_crossed)).with_liveness();
        Campaign { seeds: 0..5, jobs: 1, fail_fast: true }.run(&scenario, |_| true).unwrap().failures
    };
    assert_eq!(failures("locks-in-order", false), []);
    let detail = &failures("locks-crossed", true)[0].1.detail;
    assert!(detail.contains("deadlock") && detail.contains(&format!("spawned at {}:", crate::this_file())), "{detail}");
}

#[test]
fn a_stall_says_what_each_task_waits_for() {
    use sim::net::{TcpListener, TcpStream};
    let scenario = standard::<0, _>(under(&[]), (), async |_| {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        let mut stream = TcpStream::connect("n1:80").await?;
        tokio::spawn(async move { tokio::io::AsyncWriteExt::write_all(&mut stream, &vec![0; 8 << 20]).await });
        tokio::spawn(sleep(Duration::from_secs(3_600)));
        tokio::spawn(async { tokio::sync::Semaphore::new(0).acquire().await.map(drop) });
        tokio::spawn(std::future::pending::<()>());
        let _unread = listener.accept().await?;
        Ok(listener.accept().await.map(drop)?)
    });
    let waits =
        [": room in the full send buffer", ": a timer", ": a lock", ": something inside", "run: a connection to"];
    fails_with(&scenario, 1, &waits);
}
