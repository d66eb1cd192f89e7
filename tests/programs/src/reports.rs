//! What the report of a `Test` says. This package is built with line tables.

use std::future::pending;
use std::time::Duration;

use sim::Test;
use sim::net::{TcpListener, TcpStream};
use tokio::io::AsyncReadExt;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::store::failure_of;

/// The place of the line in this file that ends with this comment.
fn place(comment: &str) -> String {
    let number = include_str!("reports.rs").lines().position(|line| line.ends_with(&format!("// {comment}")));
    format!("src/reports.rs:{}", number.unwrap() + 1)
}

fn only_signature_says_crash(text: &str) -> bool {
    text.matches("crash").count() == 1 && text.contains("like 0x0 crash/")
}

async fn read_reply() -> std::io::Result<u8> {
    let mut stream = TcpStream::connect("db:80").await?;
    stream.read_u8().await // read
}

#[test]
fn a_stall_names_the_line_at_which_each_task_waits() {
    let db = async || -> std::io::Result<()> {
        let (_listener, (_sender, mut inbox)) = (TcpListener::bind("0.0.0.0:80").await?, mpsc::channel::<()>(1));
        tokio::spawn(async {
            Notify::new().notified().await; // notify
        });
        tokio::spawn(async {
            let _ = Semaphore::new(0).acquire().await; // permit
        });
        tokio::spawn(async {
            JoinSet::from_iter([pending::<()>()]).join_next().await; // join
        });
        inbox.recv().await; // channel
        Ok(())
    };
    let test = Test::new().host("db", db).client("app", async |_| {
        timeout(Duration::from_secs(3_600), read_reply()).await??; // timeout
        Ok(())
    });
    let text = failure_of(&test, 1, &[]);
    for wait in [
        format!("app, the main task: a timer, or bytes from db, at {}, called at {}", place("read"), place("timeout")),
        format!(
            "db, the main task: something inside the node, such as a channel or another task, at {}",
            place("channel")
        ),
        format!("another task, at {}", place("notify")),
        format!("room in a channel, at {}", place("permit")),
        format!("another task, at {}", place("join")),
    ] {
        assert!(text.contains(&format!("{wait} ")), "{wait}");
    }
    assert!(!text.contains("Program"));
}

#[test]
fn a_main_task_without_a_known_line_has_that_of_its_closure() {
    let test = Test::new().client("app", async |_| pending().await); // client
    failure_of(&test, 1, &["app, the main task: something inside", "in the closure at", &place("client")]);
}

#[test]
fn a_failed_assertion_is_called_so_and_keeps_its_signature() {
    let test = Test::new().client("app", async |_| {
        assert_eq!(1 + 1, 3);
        Ok(())
    });
    assert!(only_signature_says_crash(&failure_of(&test, 1, &["assertion (panic): app: panic: assertion"])));
    let failure = test.expect_failure(1);
    assert_eq!(failure.checker, "assertion");
    assert!(failure.signature.starts_with("crash/host_panics: panic: assertion"));
}

#[test]
fn the_error_of_a_script_is_called_so_and_keeps_its_signature() {
    let test = Test::new().client("app", async |_| Err("it gives up")?);
    assert!(only_signature_says_crash(&failure_of(
        &test,
        1,
        &["script (error): the script of app stops: it gives up"]
    )));
    let failure = test.expect_failure(1);
    assert_eq!(failure.checker, "script");
    assert!(failure.signature.starts_with("crash/script_stops: it gives up, at "));
}

#[test]
fn a_stalled_call_of_the_workload_has_no_line_of_the_simulator() {
    let db = async || {
        let _listener = TcpListener::bind("0.0.0.0:80").await?;
        pending::<std::io::Result<()>>().await
    };
    let test = Test::new().host("db", db).workload(
        || (),
        async |(), _, _| read_reply().await.map(drop),
        async |(), _| read_reply().await.map(|_| None),
    );
    assert!(!failure_of(&test, 1, &["of the workload: bytes from db", &place("read")]).contains("clients.rs"));
}

#[test]
fn a_refused_connection_names_a_listener_on_loopback() {
    let test = Test::new()
        .host("db", async || TcpListener::bind("127.0.0.1:80").await?.accept().await.map(drop))
        .client("app", async |_| Ok(read_reply().await.map(drop)?));
    failure_of(&test, 1, &["connection refused", "port 80 is bound to loopback", "0.0.0.0"]);
}
