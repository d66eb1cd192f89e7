//! Habits of tokio that programs get wrong, and what a report says about them.
#![allow(clippy::disallowed_methods, reason = "with `hermetic`, the sleep of a thread is virtual")]

use std::io::{self, ErrorKind};
use std::time::Duration;

use sim::net::{TcpListener, TcpStream, UdpSocket};
use sim::script::{Error, Faults};
use sim::{FaultClass, Nemesis, Test, fs};
use tokio::io::{AsyncWriteExt, Interest};

async fn pause(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

fn script(body: impl AsyncFn(Faults) -> Result<(), Error> + Send + Sync + 'static) -> Test {
    Test::new().client("app", body)
}

/// Its client only gives the hosts some time.
fn waiting() -> Test {
    script(async |_| {
        pause(100).await;
        Ok(())
    })
}

#[track_caller]
fn assert_fails_with(test: &Test, seeds: u64, text: &str) {
    let scenario = test.scenario("hosts");
    let failure = (0..seeds).find_map(|seed| sim::run_seed(&scenario, seed).unwrap().failure).expect("a seed fails");
    assert!(failure.detail.contains(text), "{}", failure.detail);
}

#[test]
fn a_kill_can_come_between_the_two_calls_of_write() {
    let test = Test::new()
        .host("db", async || -> io::Result<()> {
            assert_ne!(fs::read("vote").await.ok(), Some(Vec::new()), "the vote is lost");
            loop {
                fs::write("vote", "n2").await?;
                pause(50).await;
            }
        })
        .faults(Nemesis { faults: vec![FaultClass::ProcessCrash], ..Nemesis::network() })
        .eventually("ends", async || Ok(()));
    assert_fails_with(&test, 100, "the vote is lost");
}

#[test]
fn a_write_that_has_emptied_its_file_fills_it_although_its_future_is_dropped() {
    script(async |_| {
        fs::write("vote", "old").await?;
        let writer = tokio::spawn(fs::write("vote", "new"));
        while fs::blocking::read("vote")? == b"old" {
            tokio::task::yield_now().await;
        }
        writer.abort();
        pause(1_000).await;
        assert_eq!(fs::read("vote").await?, b"new");
        Ok(())
    })
    .check(20);
}

#[test]
fn a_stream_stays_readable_until_a_read_would_block() {
    script(async |_| {
        let stream = TcpStream::connect("db:1").await?;
        let mut results = Vec::new();
        for _ in 0..3 {
            stream.readable().await?;
            results.push(stream.try_read(&mut [0; 8]).map_err(|error| error.kind()));
        }
        assert_eq!(results, [Ok(1), Err(ErrorKind::WouldBlock), Ok(1)]);
        Ok(())
    })
    .host("db", async || -> io::Result<()> {
        let mut stream = TcpListener::bind("0.0.0.0:1").await?.accept().await?.0;
        stream.write_u8(1).await?;
        pause(1_000).await;
        stream.write_u8(2).await
    })
    .check(5);
}

#[test]
fn a_socket_can_be_ready_for_an_error() {
    script(async |_| {
        let socket = UdpSocket::bind("127.0.0.1:1").await?;
        socket.connect("127.0.0.1:2").await?;
        socket.send(b"x").await?;
        assert!(socket.ready(Interest::ERROR).await?.is_error());
        Ok(())
    })
    .check(2);
}

#[test]
fn the_error_of_a_host_names_its_line() {
    let host = async || -> Result<(), Error> {
        fs::read("settings").await?;
        Ok(())
    };
    assert_fails_with(&waiting().host("db", host), 1, "like_tokio.rs:");
}

#[test]
fn a_join_error_is_the_same_in_each_run() {
    for unwraps in [false, true] {
        let test = script(async move |_| {
            let task = tokio::spawn(pause(100));
            task.abort();
            let result = task.await;
            if unwraps {
                result.unwrap();
            } else {
                result?;
            }
            Ok(())
        });
        assert!(test.expect_failure(1).detail.to_lowercase().contains("cancelled"));
    }
}

#[test]
fn blocking_work_that_is_aborted_before_it_begins_never_does() {
    script(async |_| {
        let (begins, mut has_begun) = tokio::sync::oneshot::channel();
        let task = fs::spawn_blocking(move || begins.send(()));
        task.abort();
        let was_cancelled = task.await.is_err();
        let _so_far = has_begun.try_recv();
        pause(100).await;
        assert!(was_cancelled && has_begun.try_recv().is_err());
        Ok(())
    })
    .options(sim::Options::new().on_one_thread())
    .check(10);
}

#[cfg(feature = "hermetic")]
mod with_threads {
    use super::*;

    #[test]
    fn a_host_that_looks_for_its_file_on_the_real_disk_fails() {
        let host = async || {
            assert!(!std::path::Path::new("saved-state").exists());
            fs::blocking::write("saved-state", "1")
        };
        let test = waiting().host("db", host);
        assert_fails_with(&test, 1, "looks for \"saved-state\" on the real disk");
    }

    #[test]
    fn a_host_may_copy_a_real_file() {
        let host = async || fs::blocking::write("Cargo.toml", std::fs::read("Cargo.toml")?);
        waiting().host("db", host).check(1);
    }

    #[test]
    fn a_panic_beside_a_sleeping_thread_is_the_failure() {
        let test = script(async |_| {
            fs::spawn_blocking(|| std::thread::sleep(Duration::from_secs(1)));
            pause(100).await;
            panic!("two leaders")
        });
        assert_fails_with(&test, 1, "two leaders");
    }

    #[test]
    fn a_runtime_with_io_on_a_thread_sleeps_and_is_woken() {
        script(async |_| {
            let (sender, receiver) = tokio::sync::oneshot::channel();
            let thread = fs::spawn_blocking(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
                io::Result::Ok(runtime.block_on(async { (pause(50).await, receiver.await) }))
            });
            pause(200).await;
            sender.send(7).unwrap();
            assert_eq!(thread.await??.1?, 7);
            Ok(())
        })
        .check(10);
    }

    #[test]
    fn the_report_names_the_limit_of_an_abort() {
        let test = script(async |_| {
            let task = fs::spawn_blocking(|| std::thread::sleep(Duration::from_secs(1)));
            pause(100).await;
            task.abort();
            Ok(task.await?)
        });
        crate::store::failure_of(&test, 1, &["it has aborted a `spawn_blocking`"]);
    }
}

/// Its host looks up a name in its first step, and its client fails once the host has closed a connection.
fn hanging_up() -> Test {
    let serve = async || -> io::Result<()> {
        sim::net::lookup_host("db:80").await.map(drop)?;
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        loop {
            listener.accept().await?.0.write_all(b"bye").await?;
        }
    };
    Test::new().host("db", serve).client("app", async |_| {
        tokio::io::copy(&mut TcpStream::connect("db:80").await?, &mut tokio::io::sink()).await?;
        panic!("the host has hung up")
    })
}

#[test]
fn the_tape_of_a_host_that_begins_with_a_lookup_plays_without_bare_segments() {
    fn play<S: sim::Subject<Settings: Clone + serde::Serialize>>(scenario: &sim::Scenario<S>) -> String {
        let shrunk = sim::shrink::shrink_seed(scenario, 0, &sim::shrink::Shrinking::usual()).unwrap().unwrap();
        let json = shrunk.tape.write::<S>();
        *std::panic::catch_unwind(|| sim::check_tape::<S>(&json)).unwrap_err().downcast().unwrap()
    }
    let text = play(&hanging_up().scenario("hosts"));
    assert!(text.contains("the host has hung up") && text.contains("3 bytes bye"), "{text}");
    assert!(!text.contains("Syn"), "{text}");
}
