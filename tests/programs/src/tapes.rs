//! What follows a failing `Test`: the replay of its seed, and the test of its tape.

use std::panic::catch_unwind;
use std::process::Command;
use std::sync::Arc;

use sim::Test;
use sim::net::{TcpListener, TcpStream};
use sim::script::Error;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Mutex;

/// Grants a seat to the first client. Each handler first takes a lock that has nothing to do with it, so many `times`.
async fn serve(times: u8, is_fixed: bool) -> Result<(), Error> {
    let (listener, state) = (TcpListener::bind("0.0.0.0:80").await?, Arc::new((Mutex::new(true), Mutex::new(()))));
    loop {
        let ((mut stream, _), state) = (listener.accept().await?, state.clone());
        tokio::spawn(async move {
            let (is_free, unrelated) = &*state;
            for _ in 0..times {
                drop(unrelated.lock().await);
            }
            let looks_free = *is_free.lock().await;
            let was_free = std::mem::take(&mut *is_free.lock().await);
            stream.write_u8(u8::from(if is_fixed { was_free } else { looks_free })).await
        });
    }
}

fn booking(times: u8, is_fixed: bool) -> Test {
    Test::new().host("db", move || serve(times, is_fixed)).client("app", async |_| {
        let book = async || TcpStream::connect("db:80").await?.read_u8().await;
        let (first, second) = tokio::try_join!(book(), book())?;
        assert_ne!(first, second);
        Ok(())
    })
}

#[test]
fn the_tape_of_a_race_fails_after_further_locks_and_passes_after_the_fix() {
    let panic = catch_unwind(|| booking(0, false).check(200)).expect_err("the race is found");
    let text = panic.downcast_ref::<String>().expect("a text");
    let folder = text.lines().find_map(|line| line.strip_prefix("files:")).expect("a folder").trim();
    let folder = std::path::Path::new(&std::env::var_os("PWD").unwrap_or_default()).join(folder);
    let tape = std::fs::read_to_string(folder.join("tape.json")).expect("a tape");
    for times in [0, 1, 2, 5] {
        assert!(catch_unwind(|| booking(times, false).check_tape(&tape)).is_err(), "{times}");
    }
    booking(1, true).check_tape(&tape);
}

#[test]
#[ignore = "the next test starts it"]
fn prints_and_fails() {
    let test = Test::new().client("app", async |_| {
        println!("its own line");
        Err("it gives up")?
    });
    test.check(1);
}

#[test]
fn the_replay_of_a_seed_prints_once_and_shrinks_only_on_request() {
    let replay = |shrinks| {
        let mut test = Command::new(std::env::current_exe().expect("this program"));
        test.args(["--exact", "--ignored", "tapes::prints_and_fails"]).env_remove("RAFT_SIM_SEEDS");
        let output = test.env("RAFT_SIM_SEED", "0").env("RAFT_SIM_SHRINK", shrinks).output().expect("it starts");
        String::from_utf8(output.stdout).expect("text")
    };
    let text = replay("0");
    assert_eq!(text.matches("its own line").count(), 1, "{text}");
    assert!(text.contains("it gives up") && text.contains("original.json") && !text.contains("shrunk"), "{text}");
    assert!(replay("1").contains("shrunk"));
}
